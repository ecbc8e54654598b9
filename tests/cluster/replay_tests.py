"""replay_tests.py -- writes of another server that come late (an AOF, a stream) have the effect that they had there."""
from __future__ import annotations

import contextlib
import random
import signal
import subprocess
import time
from typing import Any, Iterator

from acl_tests import login, refused
from avow import Client, Cluster
from follow_tests import BACKLOG, has_all, is_connected, wait_until
from grammar_tests import EDGES, SEED, Drawer, commands, filling
from import_tests import IMPORT, LIBRARY, READ, Source, check_same, run_import, sources, url_of

LOGGED = ("--appendonly", "yes")
LIFE_MS = 1500
DRAWS = 30  # of each command
NOT_DRAWN = {b"server", b"connection", b"cluster", b"transactions", b"scripting"}  # groups
DIGESTS = ["IFDEQ", "IFDNE"]  # Redis 8.8 answers a wrong one twice


@contextlib.contextmanager
def following(source: Source | None, cluster: Cluster, url: str = "", status: int = 0,
              says: str = "") -> Iterator[subprocess.Popen[str]]:
    """avow-import has the copy; in the end it comes to where the source is."""
    command = [IMPORT, url or source.url(), "--to", url_of(cluster), "--follow"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            assert any("the copy is complete" in line for line in process.stdout)
            yield process
            process.send_signal(signal.SIGINT)
            told = process.communicate(timeout=60)[0]
            assert process.returncode == status and says in told, told
        finally:
            process.kill()


def another_cluster_is_followed_to_its_last_write() -> None:
    """Its log has more entries than the stream has bytes, and then far fewer."""
    with Cluster(1, namespaces=False) as source, Cluster(1, namespaces=False) as target:
        source.form()
        target.form()
        old, new = source.nodes[0], target.nodes[0]
        for i in range(300):
            old.call("SET", "early", i)
        with following(None, target, url_of(source)):
            old.call("SET", "late", 1)
        assert new.call("MGET", "early", "late") == [b"299", b"1"]
        with following(None, target, url_of(source)):
            old.call("EVAL", "for i = 1, 50000 do redis.call('SET', i, string.rep('x', 200)) end", 0)
        assert new.call("DBSIZE") == old.call("DBSIZE")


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
    with Cluster(1, steady_disk=True) as cluster, Source(sources()[0], *BACKLOG) as source:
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
        assert b"config|set" in node.call("ACL", "LOG")[0]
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


def an_exec_too_many_is_passed_over_as_redis_does() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        with open(cluster.directory + "/appendonly.aof", "wb") as file:
            file.write(b"*1\r\n$4\r\nexec\r\n*2\r\n$4\r\nINCR\r\n$5\r\ncount\r\n")
        run_import(file.name, "--to", url_of(cluster))
        assert cluster.nodes[0].call("GET", "count") == b"1"


def write_by_grammar(client: Client) -> None:
    """All that a server passes on, in the forms that it gives it. Without numbers at which servers overflow."""
    def is_passed_on(name: str) -> bool:
        return name in ("pfcount", "publish", "spublish") or b"write" in client.call("COMMAND", "INFO", name)[0][2]

    known = {name: facts for name, facts in sorted(commands(client.call("COMMAND", "DOCS")).items())
             if facts["group"] not in NOT_DRAWN and name != "pfdebug" and is_passed_on(name)}
    assert len(known) > 90, len(known)
    drawer = Drawer(random.Random(SEED), sorted({facts["group"].decode() for facts in known.values()}))
    for name in known:
        drawn = [drawer.command(name, known[name]) for _ in range(DRAWS)]
        for words in [*(w for i in "01" for w in filling(drawer.group, "%s:%s" % (drawer.group, i), 200)), *drawn]:
            if not set(words) & {*EDGES, *DIGESTS} and len(words) > 1 and words[1] not in ("NX", "XX"):
                for each in (["MULTI"], words, ["EXEC"]):  # nothing waits there
                    refused(client, *each)


def write_what_is_not_drawn(client: Client) -> None:
    client.call("FUNCTION", "LOAD", LIBRARY)
    functions = client.call("FUNCTION", "DUMP")
    client.call("SET", "dumped", "value")
    for words in (["RESTORE", "restored", 0, client.call("DUMP", "dumped"), "IDLETIME", 100], ["FUNCTION", "DELETE", "lib"],
                  ["FUNCTION", "RESTORE", functions], ["FUNCTION", "LOAD", "REPLACE", LIBRARY], ["FUNCTION", "FLUSH", "ASYNC"],
                  ["MULTI"], ["FUNCTION", "LOAD", LIBRARY], ["INCR", "count"], ["EXEC"], ["SWAPDB", 0, 1], ["FLUSHDB", "ASYNC"],
                  ["SWAPDB", 1, 0], ["SCRIPT", "LOAD", "return 1"], ["SCRIPT", "FLUSH"],
                  ["EVAL", "redis.call('INCR', 'count') redis.call('PUBLISH', 'other', 1)", 0],
                  ["XADD", "capped", "MAXLEN", "~", 10, "LIMIT", 1000, "*", "field", 1],
                  ["PFADD", "visitors", "a"], ["PFCOUNT", "visitors"]):
        client.call(*words)


def lasting_values(client: Client) -> dict[bytes, Any]:
    """But for the count that Redis keeps in a HyperLogLog."""
    values = {}
    for key in client.call("KEYS", "*"):
        kind = client.call("TYPE", key)
        if kind in READ and client.call("TTL", key) == -1:
            value = client.call(READ[kind][0], key, *READ[kind][1:])
            if kind == b"zset":
                value[1::2] = map(float, value[1::2])
            values[key] = (value[:8] + value[16:] if kind == b"string" and value.startswith(b"H") else
                           sorted(value) if kind in (b"set", b"hash") else value)
    return values


def all_that_a_source_passes_on_is_followed() -> None:
    for program in sources():
        with Cluster(1, namespaces=False) as cluster, Cluster(1) as copy, Source(program, *BACKLOG, *LOGGED) as source:
            cluster.form()
            node = cluster.nodes[0]
            node.call("REPLICAOF", *source.address)
            wait_until(lambda: is_connected(node), "the cluster does not follow")
            listener = Client(node.address)
            listener.call("SUBSCRIBE", "news")
            write_by_grammar(source.client)
            write_what_is_not_drawn(source.client)
            source.client.call("PUBLISH", "news", "the end")
            wait_until(lambda: has_all(node, source) or node.info("replication").get("master_link_problem"), "no end")
            assert is_connected(node), node.info("replication")
            assert listener.receive() == [b"message", b"news", b"the end"]
            node.call("REPLICAOF", "NO", "ONE")
            copy.form()
            copy.nodes[0].call("FLUSHALL")
            assert "RAFT REPLAY" not in run_import(source.file("appendonlydir"), "--to", url_of(copy))
            for client in (Client(node.address), Client(copy.nodes[0].address)):
                wait_until(lambda: lasting_values(client) == lasting_values(source.client), "the values differ", 10)
                assert client.call("FCALL", "twice", 0, 21) == 42


TESTS = [all_that_a_source_passes_on_is_followed, an_exec_too_many_is_passed_over_as_redis_does,
         a_replica_is_followed_in_the_database_of_its_stream, a_log_moves_deadlines_that_have_passed_since,
         a_late_stream_moves_deadlines_that_have_passed_since, a_log_goes_into_an_older_cluster_with_a_warning,
         an_import_source_reads_what_is_due_and_needs_the_right_to_configure,
         a_command_of_a_log_may_have_over_a_million_arguments, another_cluster_is_followed_to_its_last_write]
