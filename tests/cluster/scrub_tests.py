"""scrub_tests.py -- a node reads its whole state now and then, and tells what is wrong with it."""
from __future__ import annotations

import contextlib
import glob
import os
import random
import resource
import shutil
import time

from avow import Client, Cluster, Node, ReplyError
from disk_tests import SmallDisk, needs_mounts
from shim import flip
from snapshot_tests import OPTIONS, log_says, miss_12_mb, wait_for, write_much

SLOW = ("--scrub-rate", "1mb")


def figure(node: Node, name: str) -> int:
    return int(node.info("raft")["raft_" + name])


def outcome(client: Client) -> str:
    with contextlib.closing(client):
        try:
            return client.receive().decode()
        except ReplyError as e:
            return str(e)


def begin_scrub(node: Node) -> Client:
    client = Client(node.address, 60)
    client.send("RAFT", "SCRUB")
    return client


def checkpoints(node: Node) -> list[str]:
    return glob.glob(node.home + "/state/checkpoint-*")


def largest_table(node: Node) -> tuple[str, int]:
    return max(node.tables().items(), key=lambda table: table[1])


def a_bad_block_that_nobody_reads_is_found_and_remembered() -> None:
    with Cluster(3, namespaces=False, options=("--cache-size", "1mb", "--log-keep", "1mb")) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        write_much(node, 4, random.Random(1))
        assert [outcome(begin_scrub(each)) for each in cluster.nodes] == ["OK"] * 3
        assert abs(figure(node, "scrub_last_time") - time.time()) < 60
        path, size = largest_table(node)
        flip(path, size // 2)
        node.call("CONFIG", "SET", "scrub-interval", "1")
        wait_for("it is not found", lambda: figure(node, "scrub_failed") == 1)
        assert "checksum" in outcome(begin_scrub(node))
        wait_for("it is not logged", lambda: log_says(node, "state is not sound"))
        assert node.call("PING") == b"PONG"

        node.kill()
        node.start()
        assert figure(node, "scrub_failed") == 1 and figure(node, "scrubs") == 0
        assert os.path.basename(path) in node.call("RAFT", "DOCTOR").decode()

        node.kill()
        shutil.rmtree(node.home + "/state")  # as RAFT DOCTOR says
        node.start()
        cluster.wait_ready(node)
        assert figure(node, "scrub_failed") == 0 and outcome(begin_scrub(node)) == "OK"
        assert len({each.call("DEBUG", "DIGEST") for each in cluster.nodes}) == 1


def a_wrong_row_and_a_lost_file_are_found_and_cost_the_only_voter_nothing() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("ZADD", "ranks", "1", "one", "2", "two")
        assert outcome(begin_scrub(node)) == "OK"
        path, _ = largest_table(node)
        os.rename(path, path + ".away")
        assert os.path.basename(path) in outcome(begin_scrub(node)) and figure(node, "scrub_failed") == 1
        os.rename(path + ".away", path)
        assert outcome(begin_scrub(node)) == "OK" and figure(node, "scrub_failed") == 0

        node.call("DEBUG", "DAMAGE", "ranks")
        node.call("SET", "later", "1")
        assert 'in database 0, key "ranks" makes no sense' in outcome(begin_scrub(node))
        assert b"restore a backup" in node.call("RAFT", "DOCTOR")
        node.kill()
        node.start()
        cluster.wait_ready(node)
        assert node.call("DEL", "ranks") == 1 and outcome(begin_scrub(node)) == "OK"
        assert checkpoints(node) == []


def a_lack_of_descriptors_is_no_fault_of_the_state() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        assert client.call("RAFT", "SCRUB") == b"OK"
        limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        client.send("RAFT", "SCRUB")
        assert "Too many open files" in outcome(client)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)
        assert figure(node, "scrub_failed") == 0 and outcome(begin_scrub(node)) == "OK"
        assert checkpoints(node) == []


def a_scrub_that_was_missed_or_cut_off_comes_after_the_start() -> None:
    with Cluster(1, namespaces=False, options=SLOW) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        write_much(node, 20, random.Random(1))
        node.call("CONFIG", "SET", "scrub-interval", "1")
        wait_for("none begins", lambda: checkpoints(node))
        node.call("CONFIG", "SET", "scrub-interval", "0")
        wait_for("it goes on", lambda: figure(node, "scrub_in_progress") == 0, 10)
        assert figure(node, "scrubs") == 0 and checkpoints(node) == []

        waiting = begin_scrub(node)
        wait_for("none begins", lambda: checkpoints(node))
        assert "another client waits" in outcome(begin_scrub(node))
        node.call("CONFIG", "SET", "scrub-rate", "1gb")
        assert outcome(waiting) == "OK"

        node.call("CONFIG", "SET", "scrub-rate", "1mb")
        with contextlib.closing(begin_scrub(node)):
            wait_for("none begins", lambda: checkpoints(node))
            assert node.terminate(10) == 0
        node.start("--scrub-interval", "2", "--scrub-rate", "1gb")
        wait_for("none comes", lambda: figure(node, "scrubs") > 0)
        assert figure(node, "scrub_failed") == 0


def a_snapshot_ends_a_scrub() -> None:
    with Cluster(3, namespaces=False, options=(*OPTIONS, *SLOW, "--snapshot-rate", "1mb")) as cluster:
        cluster.form()
        laggard, chance = cluster.nodes[2], random.Random(1)
        write_much(laggard, 30, chance)
        miss_12_mb(cluster.nodes[0], laggard, chance)
        laggard.start()
        waiting = begin_scrub(laggard)
        wait_for("none begins", lambda: checkpoints(laggard))
        for node in cluster.nodes[:2]:
            node.call("CONFIG", "SET", "snapshot-rate", "1gb")
        assert "a snapshot replaces" in outcome(waiting)
        cluster.check_equal(60)
        assert figure(laggard, "scrubs") == 0 and checkpoints(laggard) == []
        cluster.check_logs()


@needs_mounts
def a_scrub_lets_go_of_its_files_before_writes_are_refused() -> None:
    cluster = Cluster(1, namespaces=False, steady_disk=True, options=(*SLOW, "--disk-reserve", "64mb"))
    node = cluster.nodes[0]
    with SmallDisk(node.home, 512) as disk, cluster:
        cluster.form()
        write_much(node, 20, random.Random(1))
        waiting = begin_scrub(node)
        wait_for("none begins", lambda: checkpoints(node))
        disk.resize(512 - (disk.free() >> 20) + 120)
        assert "too full" in outcome(waiting) and checkpoints(node) == []
        assert "too full" in outcome(begin_scrub(node)) and figure(node, "scrub_failed") == 0
        assert node.call("SET", "more", "1") == b"OK"


TESTS = [a_bad_block_that_nobody_reads_is_found_and_remembered,
         a_wrong_row_and_a_lost_file_are_found_and_cost_the_only_voter_nothing, a_lack_of_descriptors_is_no_fault_of_the_state,
         a_scrub_that_was_missed_or_cut_off_comes_after_the_start, a_snapshot_ends_a_scrub,
         a_scrub_lets_go_of_its_files_before_writes_are_refused]
