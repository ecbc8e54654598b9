"""snapshot_tests.py -- logs that are cut, and nodes that catch up by a snapshot.

Small flushes and a small log-keep, so that a node that was away for some megabytes needs one.
AVOW_SNAPSHOT_MB says how many megabytes it misses.
"""
import datetime
import os
import random
import time

from avow import Client, Cluster, ReplyError
from shim import DELAY, FAIL, READ, BadDisk

MEGABYTES = int(os.environ.get("AVOW_SNAPSHOT_MB", "60"))
OPTIONS = ("--flush-log-bytes", "4mb", "--log-keep", "2mb", "--flush-interval", "5")
VALUE_BYTES = 10000
DISK_BYTES_MAX = 120 << 20 # of a log: what RocksDB keeps in files and buffers, beside log-keep


def write_much(node, megabytes, chance):
    client = Client(node.address, 60)
    value = chance.randbytes(VALUE_BYTES)
    count = megabytes * 1000000 // VALUE_BYTES
    for first in range(0, count, 50):
        some = range(first, min(first + 50, count))
        for i in some:
            client.send("SET", "much:%d:%d" % (chance.randrange(1000000), i), value)
        for _ in some:
            assert client.receive() == b"OK"
    client.close()


def wait_for(what, true, seconds=60):
    end = time.monotonic() + seconds
    while not true():
        assert time.monotonic() < end, what
        time.sleep(0.1)


def add(cluster, node):
    end = time.monotonic() + 60
    while True:
        try:
            assert cluster.nodes[0].call("RAFT", "ADD", node.peer_address, timeout=90) == b"OK"
            return
        except ReplyError as e:
            assert time.monotonic() < end, e
            time.sleep(0.25)


def log_says(node, text):
    with open(os.path.join(node.home, "avow.log"), errors="replace") as log:
        return text in log.read()


def log_bytes(node):
    directory = os.path.join(node.home, "log")
    return sum(os.path.getsize(os.path.join(directory, name)) for name in os.listdir(directory))


def a_laggard_and_a_new_node_catch_up_by_snapshots():
    chance = random.Random(1)
    cluster = Cluster(4, namespaces=False, options=OPTIONS)
    late = cluster.nodes.pop()
    try:
        cluster.form()
        laggard = cluster.followers()[0]
        laggard.kill()
        write_much(cluster.leader(), MEGABYTES, chance)
        laggard.start()
        wait_for("the laggard took no snapshot", lambda: log_says(laggard, "a snapshot was installed"))
        cluster.wait_writable()
        cluster.check_equal(60)

        late.start()
        add(cluster, late)
        cluster.nodes.append(late)
        wait_for("the log was not cut", lambda: log_says(late, "a snapshot was installed"))
        cluster.check_equal(60)
        for node in cluster.nodes: # each on its own: what it starts on is what it had
            node.kill()
            node.start()
            cluster.wait_writable()
        cluster.check_equal(60)
        for node in cluster.nodes:
            assert log_bytes(node) < DISK_BYTES_MAX, "node %d: %d bytes of log" % (node.number, log_bytes(node))
        cluster.check_logs()
    except BaseException:
        cluster.tell_logs()
        raise
    finally:
        if late not in cluster.nodes:
            cluster.nodes.append(late)
        cluster.close()


def who_waits_for_a_snapshot_says_so_at_once():
    """A node that stood still for long, and lives on: what it lacks comes with the snapshot alone."""
    with Cluster(3, namespaces=False, options=OPTIONS + ("--snapshot-rate", "1mb")) as cluster:
        cluster.form()
        laggard = cluster.followers()[0]
        assert laggard.call("SET", "much", "little") == b"OK"
        laggard.pause()
        write_much(cluster.leader(), MEGABYTES, random.Random(3))
        laggard.resume()
        wait_for("it awaits no snapshot", lambda: laggard.info("raft")["raft_service"] == "loading")
        for words in (("GET", "much"), ("SET", "much", "more"), ("EVAL", "return redis.call('get', 'much')", "0")):
            began = time.monotonic()
            try:
                raise AssertionError("%s: %r" % (words, laggard.call(*words)))
            except ReplyError as e:
                assert str(e).startswith("LOADING"), e
            assert time.monotonic() - began < 2, words  # quorum-wait-ms is 5000
        assert laggard.info("persistence")["loading"] == "1"
        for node in cluster.nodes:
            node.call("CONFIG", "SET", "snapshot-rate", "1gb")
        wait_for("it never came back", lambda: laggard.info("raft")["raft_service"] == "full")
        cluster.wait_ready(laggard)
        assert laggard.call("GET", "much") == b"little"
        cluster.check_equal(60)


def a_receiver_that_is_killed_again_and_again_catches_up():
    chance = random.Random(2)
    with Cluster(3, namespaces=False, options=OPTIONS) as cluster:
        cluster.form()
        laggard = cluster.followers()[0]
        laggard.kill()
        others = [node for node in cluster.nodes if node is not laggard]
        last = max(int(node.info("raft")["raft_log_last_index"]) for node in others)
        write_much(cluster.leader(), MEGABYTES, chance)
        wait_for("it needs no snapshot", lambda: all(int(node.info("raft")["raft_log_first_index"]) > last + 1 for node in others))
        for _ in range(8):
            laggard.start()
            time.sleep(chance.random())
            laggard.kill()
        laggard.start()
        cluster.wait_writable()
        cluster.check_equal(60)
        cluster.check_logs()


def seconds_between(node, first, then):
    """From one line of the node's log to another, each the last of its kind."""
    at = {}
    with open(os.path.join(node.home, "avow.log"), errors="replace") as log:
        for line in log:
            for text in (first, then):
                if text in line:
                    at[text] = datetime.datetime.fromisoformat(line.split()[0].replace("Z", "+00:00"))
    return (at[then] - at[first]).total_seconds()


BEGINS, IS_HERE, IS_IN = "receiving a snapshot", "a snapshot is here", "a snapshot was installed"


def miss_12_mb(leader, laggard, chance):
    laggard.kill()
    write_much(leader, 6, chance)
    time.sleep(6) # a flush
    write_much(leader, 6, chance)


def a_snapshot_keeps_to_its_rate():
    chance = random.Random(3)
    with Cluster(3, namespaces=False, options=OPTIONS + ("--snapshot-rate", "1mb")) as cluster:
        cluster.form()
        leader, laggard, other = cluster.leader(), *cluster.followers()
        miss_12_mb(leader, laggard, chance)
        laggard.start()
        wait_for("no snapshot was installed", lambda: log_says(laggard, IS_IN))
        assert seconds_between(laggard, BEGINS, IS_HERE) > 8, "12 MB came faster than 1 MiB a second"
        assert seconds_between(laggard, IS_HERE, IS_IN) > 8 / 32, "12 MB were verified faster than 32 MiB a second"
        cluster.check_equal(60)
        for node in cluster.nodes:
            assert node.call("CONFIG", "SET", "snapshot-rate", "100mb") == b"OK"
        miss_12_mb(leader, other, chance)
        other.start()
        wait_for("no snapshot was installed", lambda: log_says(other, IS_IN))
        assert seconds_between(other, BEGINS, IS_IN) < 8, "it was not faster by CONFIG SET"
        cluster.check_equal(60)
        cluster.check_logs()


def a_checkpoint_that_cannot_be_read_is_not_made_again_at_once():
    with Cluster(3, namespaces=False, steady_disk=True, options=(*OPTIONS, "--election-ticks", "50")) as cluster:
        leader, laggard = cluster.nodes[:2]
        disk = BadDisk(leader)
        cluster.form()
        miss_12_mb(leader, laggard, random.Random(3))
        disk.set(FAIL, READ, "state/checkpoint-%d/OPTIONS" % (1 << 32 | 1))  # of boot 1 the first; only the transfer reads it
        laggard.start()
        wait_for("no snapshot was installed", lambda: log_says(laggard, IS_IN))
        assert seconds_between(leader, "cannot read a checkpoint", "sending a snapshot") > 0.9  # two election timeouts
        cluster.check_equal(60)


def verifying_a_snapshot_does_not_delay_an_end():
    with Cluster(3, namespaces=False, options=OPTIONS) as cluster:
        cluster.form()
        leader, laggard = cluster.leader(), cluster.followers()[0]
        miss_12_mb(leader, laggard, random.Random(3))
        disk = BadDisk(laggard)
        disk.set(DELAY, READ, "state/incoming/", 20)
        laggard.start()
        wait_for("no snapshot came", lambda: log_says(laggard, IS_HERE))
        time.sleep(1)
        assert not log_says(laggard, IS_IN), "12 MB were verified in a second, on a slow disk"
        assert laggard.terminate(5) == 0
        assert not log_says(laggard, IS_IN)
        disk.heal()
        laggard.start()
        wait_for("no snapshot was installed", lambda: log_says(laggard, IS_IN))
        cluster.check_equal(60)
        cluster.check_logs()


def a_snapshot_that_cannot_keep_up_with_the_writes_is_sent_faster():
    chance = random.Random(4)
    options = ("--flush-log-bytes", "4mb", "--log-keep", "1mb", "--flush-interval", "2", "--snapshot-rate", "1mb")
    with Cluster(3, namespaces=False, options=options) as cluster:
        cluster.form()
        leader, laggard = cluster.leader(), cluster.followers()[0]
        write_much(leader, 6, chance)
        laggard.kill()
        write_much(leader, 6, random.Random(4)) # the same keys: the state does not grow
        time.sleep(3)
        write_much(leader, 6, random.Random(4))
        laggard.start()
        end = time.monotonic() + 90
        while not log_says(laggard, IS_IN):
            assert time.monotonic() < end, "no snapshot was ever in before the log pinned too much"
            write_much(leader, 6, random.Random(4)) # 6 MB while one would need six seconds
            time.sleep(0.5)
        senders = [node for node in cluster.nodes if node is not laggard]  # after a slow sync the other one leads
        assert any(log_says(node, "a snapshot was not taken") for node in senders), "it was not too slow at first"
        cluster.check_equal(60)
        cluster.check_logs()


TESTS = [a_laggard_and_a_new_node_catch_up_by_snapshots, who_waits_for_a_snapshot_says_so_at_once,
         a_receiver_that_is_killed_again_and_again_catches_up,
         a_snapshot_keeps_to_its_rate, verifying_a_snapshot_does_not_delay_an_end,
         a_checkpoint_that_cannot_be_read_is_not_made_again_at_once,
         a_snapshot_that_cannot_keep_up_with_the_writes_is_sent_faster]
