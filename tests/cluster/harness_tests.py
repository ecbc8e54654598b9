"""The harness itself: a program that is told to end takes its servers and their directories along."""
import glob
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from import_tests import sources

BULK = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "utils", "bench", "bulk")


def children_of(pid: int) -> list[int]:
    return [int(child) for path in glob.glob("/proc/%d/task/*/children" % pid) for child in pathlib.Path(path).read_text().split()]


def a_benchmark_that_is_told_to_end_leaves_nothing() -> None:
    sources()
    for number in (signal.SIGTERM, signal.SIGHUP):
        with tempfile.TemporaryDirectory() as place, subprocess.Popen(
                ["env", "--default-signal", "TMPDIR=" + place, sys.executable, "-u", BULK],
                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as benchmark:
            try:
                assert benchmark.stdout is not None and b"AvowDB" in benchmark.stdout.readline()
                servers = children_of(benchmark.pid)
                assert len(servers) == 2 and len(os.listdir(place)) == 2
            finally:
                while benchmark.poll() is None:  # the later ones come while it cleans up
                    benchmark.send_signal(number)
                    time.sleep(0.001)
            left = [pid for pid in servers if os.path.exists("/proc/%d" % pid)]
            for pid in left:
                os.kill(pid, signal.SIGKILL)
            assert (left, os.listdir(place)) == ([], []), number


TESTS = [a_benchmark_that_is_told_to_end_leaves_nothing]
