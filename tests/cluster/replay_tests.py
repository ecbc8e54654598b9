"""replay_tests.py -- writes of another server that come late (an AOF, a stream) have the effect that they had there."""
from __future__ import annotations

import contextlib
import signal
import subprocess
import time
from typing import Iterator

from acl_tests import login, refused
from avow import Client, Cluster
from follow_tests import BACKLOG, has_all, is_connected, wait_until
from import_tests import IMPORT, Source, check_same, run_import, sources, url_of

LOGGED = ("--appendonly", "yes", "--appendfsync", "always")
LIFE_MS = 1500


@contextlib.contextmanager
def following(source: Source, cluster: Cluster) -> Iterator[subprocess.Popen[str]]:
    """avow-import has the copy; in the end it comes to where the source is."""
    command = [IMPORT, source.url(), "--to", url_of(cluster), "--follow"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            assert any("the copy is complete" in line for line in process.stdout)
            yield process
            process.send_signal(signal.SIGINT)
            told = process.communicate(timeout=60)[0]
            assert process.returncode == 0, told
        finally:
            process.kill()


def a_replica_is_followed_in_the_database_of_its_stream() -> None:
    """Its primary sends no SELECT as long as the database stays the same."""
    for program in sources():
        with Source(program, *BACKLOG) as primary, Source(program, *BACKLOG) as replica, Cluster(1, namespaces=False) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            replica.client.call("REPLICAOF", *primary.address)
            wait_until(lambda: b"master_link_status:up" in replica.client.call("INFO", "replication"), "no replica")

            def write(db: int) -> None:
                primary.client.call("SELECT", db)
                primary.client.call("INCR", "count")
                assert primary.client.call("WAIT", 1, 20000) == 1

            for db, other in ((9, 0), (0, 9)):
                node.call("FLUSHALL")
                write(other)
                write(db)
                with following(replica, cluster):
                    write(db)
                check_same(primary.client, cluster)
                node.call("REPLICAOF", *replica.address)
                wait_until(lambda: is_connected(node), "the cluster does not follow")
                write(db)
                wait_until(lambda: has_all(node, replica), "the write does not come")
                node.call("REPLICAOF", "NO", "ONE")
                check_same(primary.client, cluster)


def begin_short_lives(client: Client, prefix: str) -> None:
    for name in ("session", "renamed", "ends"):
        client.call("SET", prefix + name, 1, "PX", LIFE_MS)
    client.call("RPUSH", prefix + "list", "a", "b")
    client.call("PEXPIRE", prefix + "list", LIFE_MS)


def prolong(client: Client, prefix: str) -> None:
    """All but one."""
    assert client.call("EXPIRE", prefix + "session", 1000) == 1
    client.call("RENAME", prefix + "renamed", prefix + "kept")
    client.call("PERSIST", prefix + "kept")
    client.call("INCR", prefix + "ends")
    for words in (["MULTI"], ["LSET", prefix + "list", 0, "c"], ["EXPIRE", prefix + "list", 1000], ["EXEC"]):
        client.call(*words)


def a_log_moves_deadlines_that_have_passed_since() -> None:
    for program in sources():
        with Cluster(3) as cluster, Source(program, *LOGGED) as source:
            cluster.form()
            cluster.nodes[0].call("FLUSHALL")
            begin_short_lives(source.client, "base:")
            source.client.call("BGREWRITEAOF")
            prolong(source.client, "base:")
            begin_short_lives(source.client, "log:")
            prolong(source.client, "log:")
            wait_until(lambda: b"aof_rewrite_in_progress:0" in source.client.call("INFO", "persistence"), "no new base")
            time.sleep(LIFE_MS / 1000)
            text = run_import(source.file("appendonlydir"), "--to", url_of(cluster), "--verify", "all")
            assert " 0 differ" in text and "IMPORT-SOURCE" not in text, text
            check_same(source.client, cluster)
            assert len(cluster.nodes[1].call("KEYS", "*")) == 6
            cluster.check_equal()


def a_late_stream_moves_deadlines_that_have_passed_since() -> None:
    with Cluster(1) as cluster, Source(sources()[0], *BACKLOG) as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("FLUSHALL")
        with following(source, cluster) as process:
            begin_short_lives(source.client, "")
            wait_until(lambda: node.call("PTTL", "list") > 0, "the keys do not come")
            process.send_signal(signal.SIGSTOP)
            prolong(source.client, "")
            wait_until(lambda: node.call("KEYS", "*") == [], "clients see keys that are due")
            time.sleep(0.3)  # in which the leader would delete them
            process.send_signal(signal.SIGCONT)
        check_same(source.client, cluster)
        assert node.call("LRANGE", "list", 0, -1) == [b"c", b"b"]


def an_import_source_reads_what_is_due_and_needs_the_right_to_configure() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-config|set")
        assert refused(login(node, "app", "secret"), "CLIENT", "IMPORT-SOURCE", "ON").startswith("NOPERM")
        for end in (["CLIENT", "IMPORT-SOURCE", "OFF"], ["RESET"]):
            client = Client(node.address)
            client.call("CLIENT", "IMPORT-SOURCE", "ON")
            client.call("EVAL", "return redis.call('SET', KEYS[1], 'v', 'PXAT', 1000)", 1, "key")
            assert client.call("GET", "key") == b"v" and node.call("GET", "key") is None
            client.call(*end)
            assert client.call("GET", "key") is None


def a_log_goes_into_an_older_cluster_with_a_warning() -> None:
    with Cluster(1, options=["--feature-level", "9"]) as cluster, Source(sources()[0], *LOGGED) as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("SET", "key", "value")
        text = run_import(source.file("appendonlydir"), "--to", url_of(cluster))
        assert "refuses CLIENT IMPORT-SOURCE" in text and "newer version" in text, text
        check_same(source.client, cluster)


def a_command_of_a_log_may_have_over_a_million_arguments() -> None:
    with Cluster(1) as cluster, Source(sources()[0], *LOGGED) as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("SADD", "set", *["same"] * (1 << 20), "last")
        run_import(source.file("appendonlydir"), "--to", url_of(cluster))
        check_same(source.client, cluster)


TESTS = [a_replica_is_followed_in_the_database_of_its_stream, a_log_moves_deadlines_that_have_passed_since,
         a_late_stream_moves_deadlines_that_have_passed_since, a_log_goes_into_an_older_cluster_with_a_warning,
         an_import_source_reads_what_is_due_and_needs_the_right_to_configure,
         a_command_of_a_log_may_have_over_a_million_arguments]
