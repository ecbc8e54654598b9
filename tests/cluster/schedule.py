"""Runs scenarios, each in a process of its own, so that several can run side by side."""
import itertools
import os
import signal
import sys
import tempfile
import time
import traceback

import avow

RESULTS = ["passed", "failed", "skipped"]  # by the exit status of a scenario's process


def play(name, scenario, slot):
    """In the scenario's process."""
    avow.take_ports_of(slot)
    begin = time.monotonic()
    try:
        scenario()
    except avow.Skipped as e:
        print("skip %s: %s" % (name, e))
        return "skipped"
    print("ok   %s (%.1f s, CPU %.1f s)" % (name, time.monotonic() - begin, sum(os.times()[:4])))
    return "passed"


def start(name, scenario, slot, output):
    sys.stdout.flush()
    pid = os.fork()
    if pid != 0:
        return pid
    result = "failed"
    try:
        os.setpgid(0, 0)  # a signal to the runner's group must not come twice: the second would cut the cleaning short
        os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
        os.dup2(output.fileno(), 1)
        os.dup2(output.fileno(), 2)
        sys.stdout.reconfigure(line_buffering=True)
        result = play(name, scenario, slot)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(RESULTS.index(result))


def report(name, output, status, seed):
    with output:
        output.seek(0)
        print(output.read().decode(errors="replace"), end="", flush=True)
    result = dict(enumerate(RESULTS)).get(os.waitstatus_to_exitcode(status), "failed")
    if result == "failed":
        print("FAIL %s; again: tests/cluster/run --seed %d %s" % (name, seed, name), flush=True)
    return result


def run_all(scenarios, jobs, seed):
    """scenarios: (name, function) each, begun in this order. Returns their results."""
    waiting, free, running, results = iter(scenarios), list(range(jobs)), {}, []
    try:
        while True:
            for name, scenario in itertools.islice(waiting, len(free)):
                slot, output = free.pop(), tempfile.TemporaryFile()
                running[start(name, scenario, slot, output)] = name, slot, output
            if not running:
                return results
            pid, status = os.wait()
            if pid not in running:  # an orphan: the first process of a container gets them
                continue
            name, slot, output = running.pop(pid)
            free.append(slot)
            results.append(report(name, output, status, seed))
    finally:  # Ctrl-C: each takes away what it has made, and tells where it was
        for pid in running:
            os.kill(pid, signal.SIGTERM)
        for pid, (name, _, output) in running.items():
            report(name, output, os.waitpid(pid, 0)[1], seed)
