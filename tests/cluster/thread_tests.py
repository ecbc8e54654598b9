"""thread_tests.py -- the system allows no more threads (shim_threads.c): a node that runs goes on without them."""
import contextlib
import glob
import mmap
import os
import random
import struct

from avow import Cluster, Node, Skipped
from backup_tests import backup
from shed_tests import refusal
from shim import SHIM
from snapshot_tests import log_says, wait_for, write_much

LIBRARY = os.path.join(os.path.dirname(SHIM), "shim_threads.so")
ANY = -1


class Limit:
    """Of a node that is not running: from its next start on."""

    def __init__(self, node: Node) -> None:
        if not os.path.exists(LIBRARY):
            raise Skipped("%s is not built" % LIBRARY)
        with open(node.home + "-threads", "w+b") as f:
            f.truncate(4)
            self.control = mmap.mmap(f.fileno(), 4)
        self.allow(ANY)
        node.wrapper = ["env", "LD_PRELOAD=" + LIBRARY, "SHIM_THREADS_CONTROL=" + f.name,
                        "ASAN_OPTIONS=verify_asan_link_order=0:" + os.environ.get("ASAN_OPTIONS", "")]

    def allow(self, count: int) -> None:
        struct.pack_into("i", self.control, 0, count)


def count_threads(node: Node, prefix: str) -> int:
    count = 0
    for path in glob.glob("/proc/%d/task/*/comm" % node.process.pid):
        with contextlib.suppress(OSError), open(path) as f:
            count += f.read().startswith(prefix)
    return count


def more_io_threads_than_the_system_allows_are_refused() -> None:
    with Cluster(1, namespaces=False, options=["--io-threads", "2", "--io-threads-load", "0"]) as cluster:
        node = cluster.nodes[0]
        limit = Limit(node)
        cluster.form()
        limit.allow(2)
        assert "cannot start 4 more threads" in refusal(node, "CONFIG", "SET", "io-threads", "6")
        assert node.call("CONFIG", "GET", "io-threads")[1] == b"2"
        wait_for("the two that began stay", lambda: count_threads(node, "io_thd") == 1)
        limit.allow(ANY)
        assert node.call("CONFIG", "SET", "io-threads", "6") == b"OK"
        assert count_threads(node, "io_thd") == 5
        assert node.call("SET", "k", "v") == b"OK"
        assert node.terminate() == 0


def saves_backups_and_scrubs_need_no_new_thread() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        limit = Limit(node)
        cluster.form()
        limit.allow(0)
        write_much(node, 1, random.Random(1))
        assert node.call("SAVE") == b"OK"
        assert node.call("RAFT", "SCRUB") == b"OK"
        backup(node, cluster.directory + "/backups")
        assert node.terminate() == 0


def a_node_joins_by_a_snapshot_without_a_new_thread() -> None:
    with Cluster(2, namespaces=False, options=["--log-keep", "1mb", "--loops", "2"]) as cluster:
        first, second = cluster.nodes
        limits = [Limit(node) for node in cluster.nodes]
        for node in cluster.nodes:
            node.start()
        cluster.wait_writable(nodes=[first])
        second.info("raft")  # it has started
        for limit in limits:
            limit.allow(0)
        write_much(first, 4, random.Random(2))
        first.call("SAVE")
        wait_for("the log was not cut", lambda: int(first.info("raft")["raft_log_first_index"]) > 1, 20)
        cluster.add(second, through=first)
        cluster.wait_ready(second)
        assert log_says(second, "a snapshot was installed")
        assert second.call("SET", "k", "v") == b"OK"
        assert count_threads(first, "consensus") == 0
        limits[0].allow(ANY)
        wait_for("the thread is not tried again", lambda: count_threads(first, "consensus") == 1, 30)


TESTS = [more_io_threads_than_the_system_allows_are_refused, saves_backups_and_scrubs_need_no_new_thread,
         a_node_joins_by_a_snapshot_without_a_new_thread]
