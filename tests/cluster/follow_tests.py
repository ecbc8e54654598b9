"""follow_tests.py -- REPLICAOF: a cluster follows a real redis-server until applications move to it."""
from __future__ import annotations

import contextlib
import os
import socket
import subprocess
import threading
import time
from typing import Any, Callable, Iterator

from avow import Client, Cluster, Node, ReplyError
from import_tests import IMPORT, LIBRARY, Source, check_same, contents, fill, sources, url_of

BACKLOG = ("--repl-diskless-sync-delay", "0", "--repl-backlog-size", "64mb")
PIPELINE = 200  # requests of a writer that are under way together
SCRIPT = "redis.call('RPUSH', KEYS[1], ARGV[1]); return redis.call('SPOP', KEYS[2])"


class Writer(threading.Thread):
    """Writes of all kinds, none of which may be lost or done twice."""

    def __init__(self, address: tuple[str, int], number: int) -> None:
        super().__init__(daemon=True)
        self.client, self.number, self.ended, self.count = Client(address, 60), number, False, 0
        self.error: Exception | None = None
        self.start()

    def requests(self, i: int) -> list[tuple[object, ...]]:
        n = self.number
        return [("INCR", "w:%d:counter" % n), ("RPUSH", "w:%d:log" % n, i), ("SET", "w:%d:%d" % (n, i % 3000), i),
                ("SET", "w:%d:short" % n, i, "PX", 30 + i % 50), ("HINCRBY", "w:%d:hash" % n, i % 100, i),
                ("SADD", "w:%d:set" % n, i), ("ZINCRBY", "w:%d:zset" % n, 1, i % 50),
                ("XADD", "w:%d:stream" % n, "MAXLEN", "~", 1000, "*", "i", i),
                ("XREADGROUP", "GROUP", "group", "c", "COUNT", 1, "STREAMS", "w:%d:stream" % n, ">"),
                ("MULTI",), ("INCRBY", "w:%d:from" % n, -1), ("INCRBY", "w:%d:to" % n, 1), ("EXEC",),
                ("EVAL", SCRIPT, 2, "w:%d:scripts" % n, "w:%d:set" % n, i), ("LPOP", "w:%d:log" % n),
                ("SELECT", 9), ("APPEND", "w:%d:text" % n, i % 10), ("SELECT", 0),
                ("PEXPIRE", "w:%d:%d" % (n, i % 3000), 10 ** 8), ("DEL", "w:%d:%d" % (n, (i + 7) % 3000))]

    def run(self) -> None:
        try:
            self.client.call("XGROUP", "CREATE", "w:%d:stream" % self.number, "group", "0", "MKSTREAM")
            waiting = 0
            while not self.ended:
                for request in self.requests(self.count):
                    self.client.send(*request)
                    waiting += 1
                self.count += 1
                while waiting > PIPELINE:
                    self.client.receive()
                    waiting -= 1
            for _ in range(waiting):
                self.client.receive()
        except Exception as e:
            self.error = e

    def stop(self) -> None:
        self.ended = True
        self.join(60)
        assert self.error is None, repr(self.error)


def wait_until(holds: Callable[[], Any], what: str, seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while True:
        try:
            if holds():
                return
        except (ReplyError, OSError):
            pass
        assert time.monotonic() < end, what
        time.sleep(0.02)


def is_connected(node: Node) -> bool:
    return node.info("replication").get("master_link_status") == "up"


def has_all(node: Node, source: Source) -> bool:
    text = source.client.call("INFO", "replication").decode()
    offset = dict(line.split(":", 1) for line in text.splitlines() if ":" in line)["master_repl_offset"]
    return node.info("replication").get("slave_repl_offset") == offset


def refusal(node: Node, *words: object) -> str:
    try:
        return "no error: %r" % (node.call(*words),)
    except ReplyError as e:
        return str(e)


def cut_over(cluster: Cluster, source: Source) -> float:
    """Applications move: writes are held back at the source until the cluster takes them. Returns for how long."""
    begun = time.monotonic()
    source.client.call("CLIENT", "PAUSE", 60000, "WRITE")
    wait_until(lambda: has_all(cluster.nodes[-1], source), "the cluster does not come to the end of the stream")
    assert cluster.nodes[0].call("REPLICAOF", "NO", "ONE") == b"OK"
    assert cluster.nodes[-1].call("SET", "moved", 1) == b"OK"
    took = time.monotonic() - begun
    cluster.nodes[0].call("DEL", "moved")
    return took


def a_cluster_follows_a_server_through_changes_of_its_leader() -> None:
    for program in sources():
        with Cluster(3, namespaces=False) as cluster, Source(program, *BACKLOG) as source:
            cluster.form()
            fill(source.client)
            writers = [Writer(source.address, i) for i in range(2)]
            assert cluster.nodes[1].call("REPLICAOF", *source.address) == b"OK"
            wait_until(lambda: is_connected(cluster.nodes[2]), "the cluster does not follow")
            full = source.client.call("INFO", "stats").decode().split("sync_full:")[1].split()[0]
            for _ in range(2):
                leader = cluster.leader()
                before = sum(w.count for w in writers)
                leader.kill()
                wait_until(lambda: is_connected(cluster.leader()) and sum(w.count for w in writers) > before + 500,
                           "the cluster does not go on")
                leader.start()
                cluster.wait_ready(leader)
            assert refusal(cluster.nodes[0], "SET", "a", 1).startswith("READONLY")
            assert refusal(cluster.nodes[0], "EVAL", "return redis.call('SET', 'a', 1)", 0).startswith("READONLY")
            assert cluster.nodes[2].call("ROLE")[0] == b"slave"
            time.sleep(0.5)
            for writer in writers:
                writer.stop()
            took = cut_over(cluster, source)
            stats = source.client.call("INFO", "stats").decode()
            assert stats.split("sync_full:")[1].split()[0] == full, "the whole was copied again: " + stats
            print("    %s: %d rounds of writes; cut-over: %.0f ms" % (os.path.basename(program), sum(
                w.count for w in writers), 1000 * took))
            time.sleep(0.2)  # the last short keys expire
            check_same(source.client, cluster)
            cluster.check_equal()
            cluster.check_logs()


def what_hinders_a_cluster_to_follow_is_told() -> None:
    """A source that is the cluster itself, is not there, wants a password, or has what the cluster cannot take."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--requirepass", "secret", "--databases", "32",
                                                         "--repl-diskless-sync-delay", "0") as source:
        cluster.form()
        node = cluster.nodes[0]

        def problem() -> str:
            return node.info("replication").get("master_link_problem", "")

        node.call("REPLICAOF", *node.address)
        wait_until(lambda: "NOMASTERLINK" in problem() or "this very cluster" in problem(), "no word of itself")
        assert node.call("GET", "formed") == b"1"
        assert refusal(node, "REPLICAOF", "127.0.0.1", "none").startswith("ERR"), "a port that is none"
        node.call("REPLICAOF", "127.0.0.1", 1)
        wait_until(lambda: "cannot connect" in problem(), "no word of a source that is not there")
        wait_until(lambda: int(node.info("replication").get("master_next_try_seconds", "0")) > 2,
                   "a source that is not there is asked again and again")
        source.client.call("AUTH", "secret")
        source.client.call("SET", "a", 1)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: "NOAUTH" in problem(), "no word of the password")
        node.call("CONFIG", "SET", "masterauth", "secret")
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node) and node.call("GET", "a") == b"1", "the password is not taken")
        source.client.call("SELECT", 20)
        source.client.call("SET", "far", 1)
        wait_until(lambda: "more databases" in problem(), "no word of the databases")
        assert b"more databases" in node.call("RAFT", "DOCTOR")
        assert node.call("REPLICAOF", "NO", "ONE") == b"OK"
        assert node.call("SET", "a", 2) == b"OK"


def a_silent_source_does_not_delay_the_next_replicaof() -> None:
    """Its reader would wait for it for a minute."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *BACKLOG) as source, \
            socket.create_server(("127.0.0.1", 0)) as silent:
        cluster.form()
        node = cluster.nodes[0]
        silent.settimeout(20)
        node.call("REPLICAOF", *silent.getsockname())
        with silent.accept()[0]:
            node.call("REPLICAOF", *silent.getsockname())
            with silent.accept()[0]:
                node.call("REPLICAOF", *source.address)
                wait_until(lambda: is_connected(node), "the new source is not followed", 20)


def a_stock_replica_comes_to_the_same_data() -> None:
    """redis-server --replicaof a node: a copy while clients write, then what changes, databases emptied and swapped too."""
    wanted = int(os.environ.get("AVOW_FEED_WRITES", "20000"))
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        client = Client(cluster.nodes[0].address, 60)
        client.call("FLUSHALL")
        fill(client)
        writers = [Writer(n.address, i) for i, n in enumerate(cluster.nodes[:2])]
        with Source(sources()[0], "--replicaof", "%s %d" % node.address) as replica:
            wait_until(lambda: "master_link_status:up" in replica.client.call("INFO", "replication").decode(),
                       "the replica does not follow")
            wait_until(lambda: sum(w.count for w in writers) * len(writers[0].requests(0)) > wanted,
                       "the writers do not write", 600)
            for writer in writers:
                writer.stop()
            client.call("SELECT", 9)
            client.call("FLUSHDB")
            client.call("SET", "after", 1)
            assert "state=online" in node.call("INFO", "replication").decode()
            time.sleep(0.2)  # the last short keys expire
            want = contents(client)
            wait_until(lambda: len(contents(replica.client)) == len(want), "the replica stays behind")
            wait_until(lambda: contents(replica.client) == want, "the replica differs")
            client.call("FUNCTION", "LOAD", "REPLACE", LIBRARY + " -- newer")
            wait_until(lambda: b"newer" in replica.client.call("FUNCTION", "LIST", "WITHCODE")[0][-1],
                       "the replica lacks a function")
            client.call("SWAPDB", 0, 9)
            want = contents(client)
            wait_until(lambda: contents(replica.client) == want, "the replica differs after SWAPDB")


def no_server_takes_one_copy_s_stream_for_that_of_another() -> None:
    """Redis goes on without a copy where the id is the same and the offset is in the backlog."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]

        def comes(key: str, *to: Source) -> None:
            wait_until(lambda: all(server.client.call("GET", key) == b"1" for server in to), key + " does not come")

        with Source(sources()[0], *BACKLOG, "--replicaof", "%s %d" % node.address) as first, \
                Source(sources()[0], *BACKLOG, "--replicaof", "%s %d" % first.address) as second:
            comes("formed", first, second)
            second.client.call("REPLICAOF", "127.0.0.1", 1)
            first.client.call("REPLICAOF", "127.0.0.1", 1)
            node.call("SET", "missed", 1)
            first.client.call("REPLICAOF", *node.address)
            comes("missed", first)
            node.call("MSET", "long", "x" * 1000, "later", 1)
            comes("later", first)
            second.client.call("REPLICAOF", *first.address)
            comes("later", second)
            assert second.client.call("GET", "missed") == b"1"


@contextlib.contextmanager
def strict_source(program: str, *options: str) -> Iterator[Source]:
    """It drops a replica that leaves 8 MB with it, or is silent for 3 s. Its RDB is more than sockets hold."""
    with Source(program, "--client-output-buffer-limit", "replica 8mb 0 0", "--repl-timeout", "3",
                "--repl-diskless-sync-delay", "1", *options) as source:
        for i in range(30):
            source.client.call("SET", "large:%d" % i, os.urandom(1 << 20))
        yield source


def told_by(source: Source, *words: str) -> str:
    return str(source.client.call(*words).decode())


def overload(source: Source, is_taken: Callable[[], bool]) -> None:
    for i in range(24):
        source.client.call("SET", "large:%d" % i, os.urandom(1 << 20))
        wait_until(is_taken, "the source has to keep what is written", 10)


@contextlib.contextmanager
def standing_still(node: Node, source: Source) -> Iterator[None]:
    """From when the source is asked for a copy."""
    wait_until(lambda: "slave0:" in told_by(source, "INFO", "replication"), "the source is not asked")
    node.pause()
    try:
        yield
    finally:
        node.resume()


def write_while_a_node_stands_still(node: Node, source: Source) -> None:
    def is_taken() -> bool:
        return int(told_by(source, "CLIENT", "LIST", "TYPE", "replica").split(" omem=")[1].split()[0]) < 4 << 20

    with standing_still(node, source):
        wait_until(lambda: "state=online" in told_by(source, "INFO", "replication"), "the copy is not taken", 20)
        overload(source, is_taken)
        time.sleep(4.2)
    end = time.monotonic() + 60
    while (told := node.info("replication")).get("master_link_status") == "down":
        assert time.monotonic() < end, told
    assert int(told.get("slave_repl_offset", 24 << 20)) >= 24 << 20, "the link is up before the cluster has caught up"
    source.client.call("SET", "last", 1)
    wait_until(lambda: node.call("GET", "last") == b"1", "the cluster does not come to the end of the stream")
    stats = told_by(source, "INFO", "stats")
    assert "sync_full:1\r" in stats and "sync_partial_ok:0\r" in stats, "the source was asked again"
    check_same(source.client, node.cluster)


def a_busy_source_does_not_drop_a_slow_copy() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        with strict_source(sources()[-1]) as source:
            node.call("REPLICAOF", *source.address)
            write_while_a_node_stands_still(node, source)
            assert not [name for name in os.listdir(node.home) if "spool" in name]
            source.client.call("CLIENT", "KILL", "TYPE", "replica")
            wait_until(lambda: "client-output-buffer-limit" in node.log_tail(), "no word of what ends a connection")
        node.call("REPLICAOF", "NO", "ONE")
        node.call("FLUSHALL")
        with strict_source(sources()[0], "--repl-diskless-sync", "no") as source, subprocess.Popen(
                [IMPORT, source.url(), "--to", url_of(cluster), "--follow"], stdout=subprocess.DEVNULL) as process:
            try:
                write_while_a_node_stands_still(node, source)
            finally:
                process.terminate()
        assert process.returncode == 0


def requests_that_the_leader_gives_up_are_sent_again() -> None:
    """The leader stays, but applies nothing for longer than its requests wait: in the copy, and in the stream."""
    with Cluster(3, namespaces=False, steady_disk=True, options=["--quorum-wait-ms", "300", "--election-ticks", "200"]) as cluster, \
            Source(sources()[0], "--enable-debug-command", "yes", *BACKLOG) as source:
        cluster.form()
        leader, followers = cluster.leader(), cluster.followers()

        def stall() -> None:
            for node in followers:
                node.pause()
            time.sleep(1)
            for node in followers:
                node.resume()

        source.client.call("DEBUG", "POPULATE", 200000)
        writer = Writer(source.address, 0)
        leader.call("REPLICAOF", *source.address)
        wait_until(lambda: leader.info("replication")["master_sync_in_progress"] == "1", "no copy begins")
        stall()
        wait_until(lambda: is_connected(leader), "the cluster does not follow")
        stall()
        writer.stop()
        cut_over(cluster, source)
        assert leader.log_tail(1000).count("a reader of the source was started") == 1, leader.log_tail()
        assert leader.call("EXISTS", *("key:%d" % i for i in range(200000))) == 200000
        for key in ("w:0:counter", "w:0:from"):
            assert leader.call("GET", key) == source.client.call("GET", key)


def a_copy_and_its_backlog_outlast_hand_overs() -> None:
    """The source keeps next to no backlog, so only the reader has what was written during the copy."""
    with Cluster(3, namespaces=False, steady_disk=True) as cluster, \
            Source(sources()[0], "--enable-debug-command", "yes", "--repl-diskless-sync-delay", "0") as source:
        cluster.form()
        first, second, third = cluster.leader(), *cluster.followers()

        def hand_over(to: Node) -> None:
            """A node that has much to apply may hand back before it is seen to lead."""
            def leads() -> bool:
                if cluster.leader() is not to:
                    cluster.leader().call("RAFT", "TRANSFER", to.info("raft")["raft_node_id"])
                return cluster.leader() is to
            wait_until(leads, "the leader stays")

        def readers() -> list[int]:
            return [node.log_tail(1000).count("a reader of the source was started") for node in (first, second, third)]

        source.client.call("DEBUG", "POPULATE", 300000)
        first.call("REPLICAOF", *source.address)
        wait_until(lambda: int(first.info("keyspace").get("db0", "keys=0").split(",")[0][5:]) > 50000, "no copy begins")
        hand_over(second)
        subprocess.run(["redis-benchmark", "-p", str(source.address[1]), "-n", "1500000", "-P", "200", "-c", "2", "INCR", "counter"],
                       stdout=subprocess.DEVNULL, check=True)
        wait_until(lambda: second.info("replication")["slave_repl_offset"] != "0", "the copy does not end")
        hand_over(third)
        wait_until(lambda: has_all(third, source), "the cluster does not come to the end of the stream")
        wait_until(lambda: readers()[2] == 1, "the leader does not take over from a reader that has nothing to do")
        source.client.call("SET", "last", 1)
        wait_until(lambda: third.call("GET", "last") == b"1", "the leader does not go on")
        assert "sync_full:1\r" in told_by(source, "INFO", "stats"), readers()
        assert third.call("GET", "counter") == source.client.call("GET", "counter")


def a_single_copy_leaves_no_writes_with_its_source() -> None:
    with Cluster(1, namespaces=False) as cluster, strict_source(sources()[0], "--repl-timeout", "60") as source:
        cluster.form()
        for i in range(70):  # more than avow-import has under way
            source.client.call("SETRANGE", "more:%d" % i, 0, os.urandom(2 << 20))
        want = source.client.call("GET", "large:0")
        with subprocess.Popen([IMPORT, source.url(), "--to", url_of(cluster)], stdout=subprocess.DEVNULL) as process:
            with standing_still(cluster.nodes[0], source):
                wait_until(lambda: "rdb_bgsave_in_progress:1" in told_by(source, "INFO", "persistence"), "no copy begins")
                overload(source, lambda: True)
        assert process.returncode == 0
        assert cluster.nodes[0].call("GET", "large:0") == want


def commands_that_are_too_much_only_together_are_followed() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *BACKLOG) as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("CONFIG", "SET", "apply-bytes-max", "4mb")
        for i in range(60):  # in the copy they are compressed, and fill several batches
            source.client.call("SETBIT", i, 8000000, 1)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node), "the copy does not end", 20)
        source.client.call("EVAL", "for i = 1, 30 do redis.call('COPY', i, 'copy', 'REPLACE') redis.call('INCR', 'n') end", 0)
        wait_until(lambda: has_all(node, source), "the stream does not go on")
        assert node.call("GET", "n") == b"30" and node.call("DBSIZE") == 62
        assert source.client.call("INFO", "stats").count(b"sync_full:1\r\nsync_partial_ok:0\r") == 1
        node.call("CONFIG", "SET", "apply-bytes-max", "1mb")
        source.client.call("SETBIT", "large", 40000000, 1)
        source.client.call("COPY", "large", "copy", "REPLACE")
        wait_until(lambda: "apply-bytes-max" in node.info("replication").get("master_link_problem", ""), "it is not named")


TESTS = [a_stock_replica_comes_to_the_same_data, what_hinders_a_cluster_to_follow_is_told,
         a_silent_source_does_not_delay_the_next_replicaof, no_server_takes_one_copy_s_stream_for_that_of_another,
         a_busy_source_does_not_drop_a_slow_copy, a_single_copy_leaves_no_writes_with_its_source,
         requests_that_the_leader_gives_up_are_sent_again, a_copy_and_its_backlog_outlast_hand_overs,
         a_cluster_follows_a_server_through_changes_of_its_leader, commands_that_are_too_much_only_together_are_followed]
