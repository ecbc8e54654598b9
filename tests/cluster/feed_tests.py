"""feed_tests.py -- a stock replica gets the changes of large values as commands, and comes to the same data."""
from __future__ import annotations

import contextlib
import os
import random
import time
from typing import Any, Iterator

from acl_tests import refused
from avow import Client, Cluster, Node
from follow_tests import told_by, wait_until
from grammar_tests import SEED, Drawer, commands, filling, table
from import_tests import READ, Source, sources
from shim import DELAY, FAIL, HANG, SYNC, WRITE, BadDisk

SIZE = 350  # elements, of more than 4 KiB together
DRAWS = int(os.environ.get("AVOW_FEED_DRAWS", "12"))
GROUPS = ["bitmap", "generic", "geo", "hash", "list", "set", "sorted-set", "stream", "string"]
# Redis 7.0 takes no value that these have changed.
NEWER = {"hexpire", "hexpireat", "hpexpire", "hpexpireat", "hgetex", "hsetex", "xcfgset", "xidmprecord", "xnack", "IDMP", "IDMPAUTO"}
EVERYDAY = """HSET hash:0 f #; HINCRBY hash:0 n 2; HINCRBYFLOAT hash:0 x 0.1; HDEL hash:0 #; EXPIRE hash:0 100#00; SADD set:0 m#;
SPOP set:0 2; SMOVE set:0 set:1 m#; ZINCRBY sorted-set:0 1.5 a; ZPOPMIN sorted-set:0 2; BZPOPMAX sorted-set:0 0; GEOADD geo:0 13.# 38 p;
RPUSH list:0 # x; BLPOP list:0 0; LMOVE list:0 list:1 LEFT RIGHT; RPOPLPUSH list:1 list:1; LMPOP 1 list:1 LEFT COUNT 2; LREM list:0 1 x;
APPEND string:0 #; SETBIT string:0 # 1; GETEX string:0 EX 1000; PERSIST string:0; XADD stream:0 MAXLEN 350 * f #;
XREADGROUP GROUP g c# COUNT 3 STREAMS stream:0 >; XREADGROUP GROUP g c# STREAMS stream:0 0; XAUTOCLAIM stream:0 g d 0 0 COUNT 2;
XACK stream:0 g #-1; XDEL stream:0 15#-0; XGROUP CREATE stream:0 g# $"""
# Not all servers read these numbers.
ODD = [["LREM", "list:0", -2 ** 63, "7"], ["ZADD", "sorted-set:0", "0x10", "hex", "1e-320", "tiny", "-infinity", "low"],
       ["ZREMRANGEBYSCORE", "sorted-set:0", "(", " 5"], ["ZREMRANGEBYSCORE", "sorted-set:0", "300", "1e999"]]
CALL = "return redis.pcall(unpack(ARGV))"


def pipeline(client: Client, requests: list[list[Any]]) -> None:
    for words in requests:
        client.send(*words)
    for _ in requests:
        client.receive()


def fill(client: Client, group: str) -> None:
    size = 15 * SIZE if group in ("string", "bitmap", "generic") else SIZE
    pipeline(client, [words for i in "01" for words in filling(group, "%s:%s" % (group, i), size)])


class Moment(int):
    """Redis takes no time of delivery that is ahead of its own clock, as that of the log can be by a little."""

    def __eq__(self, other: Any) -> bool:
        return abs(self - other) <= 100


def groups_of(client: Client, key: bytes) -> Any:
    stream = table(client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0))
    return [stream["last-generated-id"], stream["entries-added"],
            [(g["name"], g["last-delivered-id"], [(p[0], p[1], Moment(p[2]), p[3]) for p in g["pending"]], [c[1] for c in g["consumers"]])
             for g in map(table, stream["groups"])]]


def value_of(client: Client, key: bytes) -> Any:
    kind = client.call("TYPE", key)
    if kind == b"none":
        return None
    value = client.call(READ[kind][0], key, *READ[kind][1:])
    if kind in (b"hash", b"zset"):
        value = dict(zip(value[::2], map(float, value[1::2]) if kind == b"zset" else value[1::2]))
    return [sorted(value) if kind == b"set" else value, kind == b"stream" and groups_of(client, key), client.call("PEXPIRETIME", key)]


def check_replicas(client: Client, replicas: list[Source], pattern: str = "*") -> None:
    """As the manual says: a replica that has a new key has all before it. Keys may expire during a look."""
    mark = client.call("INCR", "mark")
    for replica in replicas:
        wait_until(lambda: replica.client.call("GET", "mark") == b"%d" % mark, "the replica stays behind")
        for key in {*client.call("KEYS", pattern), *replica.client.call("KEYS", pattern)}:
            is_passing = 0 <= client.call("PTTL", key) < 10000 or 0 <= replica.client.call("PTTL", key) <= 100
            assert is_passing or value_of(replica.client, key) == value_of(client, key), (key, replica.process.args[0])


@contextlib.contextmanager
def replicas_of(node: Node, programs: list[str]) -> Iterator[list[Source]]:
    """Each gets one full copy, and no command that it refuses."""
    with contextlib.ExitStack() as stack:
        replicas = [stack.enter_context(Source(program, "--replicaof", "%s %d" % node.address)) for program in programs]
        yield replicas
        assert node.log_tail(1000).count("a replica has the data") == len(programs)
        for replica in replicas:
            with open(replica.file("output"), errors="replace") as log:
                errors = [line for line in log if "CRITICAL" in line]
            assert not errors, errors


def everyday(client: Client, number: int) -> None:
    """By turns alone, in a transaction, and in scripts."""
    requests = [line.split() for line in EVERYDAY.replace("#", str(number)).split(";")]
    pipeline(client, [requests, [["MULTI"], *requests, ["EXEC"]], [["EVAL", CALL, 0, *words] for words in requests]][number % 3])


def everyday_changes_of_large_values_go_once_and_not_whole() -> None:
    """Some are made before the state of the file is fixed, some while it is written, some later."""
    with Cluster(3, namespaces=False, options=["--apply-bytes-max", "1mb"]) as cluster:
        node = cluster.nodes[2]
        disk = BadDisk(node)
        node.options = ["--flush-interval", "1"]
        cluster.form()
        client, waiter = Client(cluster.nodes[0].address), Client(cluster.nodes[1].address)
        for group in GROUPS:
            fill(client, group)
        cluster.wait_ready(node)
        disk.set(HANG, SYNC, "state/")
        client.call("INCR", "mark")
        wait_until(lambda: disk.hits > 0, "no flush")  # the save needs the next one
        everyday(Client(node.address), 1)
        with replicas_of(node, sources()[:1]) as replicas:
            wait_until(lambda: b"wait_bgsave" in node.call("INFO", "replication"), "no replica")
            everyday(Client(node.address), 2)
            disk.set(DELAY, SYNC, "dump.rdb.part", 2000)
            wait_until(lambda: os.path.exists(node.home + "/dump.rdb.part"), "no file")
            everyday(Client(node.address), 3)
            disk.heal()
            check_replicas(client, replicas)
            waiter.send("XREADGROUP", "GROUP", "g3", "w", "BLOCK", 0, "STREAMS", "stream:0", ">")
            wait_until(lambda: cluster.nodes[1].info("clients")["blocked_clients"] == "1", "it does not wait")
            for number in range(4, 10):
                everyday(client, number)
                assert "taken back" in refused(client, "EVAL", "while 1 do redis.call('RPUSH', 'list:0', ARGV[1]) end", 0, "x" * 9999)
            check_replicas(client, replicas)
            assert "cmdstat_restore" not in told_by(replicas[0], "INFO", "commandstats")
        cluster.check_equal()


def any_write_on_large_values_reaches_stock_replicas() -> None:
    with Cluster(1, namespaces=False, options=["--proto-max-bulk-len", "1mb"]) as cluster:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        known = {name: facts for name, facts in sorted(commands(client.call("COMMAND", "DOCS")).items())
                 if facts["group"].decode() in GROUPS and name not in NEWER and b"write" in client.call("COMMAND", "INFO", name)[0][2]}
        assert len(known) > 90, len(known)
        drawer = Drawer(random.Random(SEED), GROUPS)
        with replicas_of(cluster.nodes[0], sources()) as replicas:
            fill(client, "list")
            fill(client, "sorted-set")
            check_replicas(client, replicas)
            pipeline(client, ODD)
            check_replicas(client, replicas)
            for name, facts in known.items():
                drawn = [words for words in (drawer.command(name, facts) for _ in range(DRAWS)) if not NEWER & set(words)]
                fill(client, drawer.group)
                check_replicas(client, replicas, "mark")
                for words in drawn:
                    refused(client, "EVAL", CALL, 0, *words)  # nothing waits there
                try:
                    check_replicas(client, replicas, "*" if drawer.group == "generic" else drawer.group + ":*")
                except AssertionError as e:
                    raise AssertionError("after %r" % drawn) from e


def a_replica_whose_save_fails_asks_once_a_second() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        disk.set(FAIL, WRITE, "dump.rdb.part")
        began = time.monotonic()
        with replicas_of(node, sources()[:1]) as replicas:
            wait_until(lambda: disk.hits >= 4, "it does not ask again")
            assert time.monotonic() - began > 2, "it asks without a pause"
            disk.heal()
            check_replicas(Client(node.address), replicas)


def a_client_that_wants_no_replies_gets_its_file_and_leaves_nothing() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for mode, words in (("OFF", ["SYNC"]), ("SKIP", ["SYNC"]), ("OFF", ["PSYNC", "?", "-1"])):
            client = Client(node.address, 20)
            client.send("CLIENT", "REPLY", mode)
            client.send(*words)
            with client.socket, client.socket.makefile("rb") as stream:
                assert any(line.startswith(b"$") for line in stream) and stream.read(5) == b"REDIS"
            wait_until(lambda: node.info("clients")["connected_clients"] == "1", "its connection stays")


def links_of_replication_are_neither_idle_nor_normal_clients() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--repl-diskless-sync-delay", "0") as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("CONFIG", "SET", "timeout", 1)
        replica, idle = Client(node.address), Client(node.address)
        replica.send("PSYNC", "?", "-1")
        wait_until(lambda: b"state=online" in node.call("INFO", "replication"), "the file is not sent")
        idle.call("CLIENT", "SETNAME", "idle")
        wait_until(lambda: b"name=idle" not in node.call("CLIENT", "LIST"), "an idle client stays")
        assert b"state=online" in node.call("INFO", "replication")
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: node.info("replication")["master_link_status"] == "up", "it does not follow")
        link = node.call("CLIENT", "LIST", "TYPE", "master").split()[0]
        node.call("CLIENT", "KILL", "TYPE", "normal")
        assert link in node.call("CLIENT", "LIST").split()


def a_slow_reader_of_a_file_is_not_idle() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SET", "more than sockets hold", os.urandom(32 << 20))
        node.call("CONFIG", "SET", "timeout", 1)
        reader = Client(node.address)
        reader.call("CLIENT", "SETNAME", "reader")
        reader.send("SYNC")
        while (first := reader.socket.recv(1)) == b"\n":
            pass
        assert first == b"$"
        for _ in range(2):
            idle = Client(node.address)
            idle.call("CLIENT", "SETNAME", "idle")
            wait_until(lambda: b"name=idle" not in node.call("CLIENT", "LIST"), "an idle client stays")
        assert b"name=reader" in node.call("CLIENT", "LIST")


TESTS = [everyday_changes_of_large_values_go_once_and_not_whole, any_write_on_large_values_reaches_stock_replicas,
         a_replica_whose_save_fails_asks_once_a_second, a_client_that_wants_no_replies_gets_its_file_and_leaves_nothing,
         links_of_replication_are_neither_idle_nor_normal_clients, a_slow_reader_of_a_file_is_not_idle]
