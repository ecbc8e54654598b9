"""grammar_tests.py -- every command with arguments drawn from its grammar in COMMAND DOCS: alone, in MULTI, taken back, and
in scripts that read or write. No node may end or hang, and all must hold the same state, also after a replay or a restore.

AVOW_GRAMMAR_SEED and AVOW_GRAMMAR_ROUNDS choose another or a longer run. With AVOW_OLD_SERVER one node is that build."""
from __future__ import annotations

import collections
import contextlib
import os
import random
import socket
from typing import Any

from avow import Client, Cluster, Node, ReplyError
from backup_tests import archived, backup, check
from bulk_tests import check_sound
from config_tests import refused
from snapshot_tests import wait_for

SEED = int(os.environ.get("AVOW_GRAMMAR_SEED", "1"))
ROUNDS = int(os.environ.get("AVOW_GRAMMAR_ROUNDS", "8"))
# They end, pause or lock the node by design, or name other hosts and files.
LEFT_OUT = {"shutdown", "debug", "raft", "migrate", "replicaof", "slaveof", "sync", "psync", "failover", "config|set",
            "client|pause", "client|kill", "acl|setuser", "cluster|meet", "cluster|forget", "cluster|failover", "pfselftest"}
OPTIONS = ["--cluster-enabled", "yes", "--proto-max-bulk-len", "1mb", "--client-output-buffer-limit", "normal 4mb 0 0",
           "--notify-keyspace-events", "KEAmn"]
WAITERS_MAX = 6
SESSIONS = [[], [], [["HELLO", "3"]], [["HELLO", "3"], ["CLIENT", "TRACKING", "ON"], ["PSUBSCRIBE", "*"]],
            [["AUTH", "limited", ""]], [["CLIENT", "NO-TOUCH", "ON"], ["CLIENT", "REPLY", "OFF"]]]
SMALL = ["0", "1", "1", "2", "3", "-1", "150"]
EDGES = ["-2", "65536", "2147483648", "4294967296", "9223372036854775807", "-9223372036854775808", "18446744073709551614"]
TEXTS = ["a", "a", "g", "g", "1", "", "*", "-", "+", "$", ">", "0", "1-1", "2-0", "(1", "[a", "u8", "x" * 100]
DOUBLES = ["0", "1", "13.5", "-1", "38", "1e300", "inf", "-inf", "nan"]
READS = "return redis.pcall(unpack(ARGV))"
WRITES = "redis.call('set', 'written', 1) redis.call('set', 'reply', cmsgpack.pack(redis.pcall(unpack(ARGV)), os.clock()))"
TOO_MUCH = [["SETRANGE", "much:0", "1000000", "x"], ["BITOP", "NOT", "much:0", "much:0"]]

Words = list[str]


def table(items: list[Any]) -> dict[str, Any]:
    return {name.decode(): value for name, value in zip(items[::2], items[1::2])}


def commands(docs: list[Any]) -> dict[str, dict[str, Any]]:
    found = {}
    for name, items in table(docs).items():
        facts = table(items)
        if name not in LEFT_OUT:
            found.update(commands(facts["subcommands"]) if "subcommands" in facts else {name: facts})
    return found


def filling(group: str, key: str, size: int) -> list[Words]:
    """What makes key a value for the commands of that group."""
    names = ["a", "g"] + [str(i) for i in range(size)]
    return [["DEL", key]] + {
        "hash": [["HSET", key, *(word for name in names for word in (name, "1"))]],
        "list": [["RPUSH", key, *names]],
        "set": [["SADD", key, *names]],
        "sorted-set": [["ZADD", key, *(word for i, name in enumerate(names) for word in (str(i), name))]],
        "geo": [["GEOADD", key, *(word for i, name in enumerate(names) for word in (str(i / 2), "38", name))]],
        "hyperloglog": [["PFADD", key, *names]],
        "array": [["ARSET", key, "0", *names]],
        "stream": [*(["XADD", key, "%d-%d" % divmod(i + 2, 2), "a", "1"] for i in range(size)),
                   ["XGROUP", "CREATE", key, "g", "0"], ["XREADGROUP", "GROUP", "g", "a", "COUNT", "2", "STREAMS", key, ">"]],
    }.get(group, [["SET", key, "1" * size]])


class Drawer:
    def __init__(self, chance: random.Random, groups: list[str]) -> None:
        self.chance, self.groups = chance, groups
        self.group, self.repeats = groups[0], 1

    def key(self) -> str:
        group = self.group if self.group != "generic" and self.chance.random() < 0.9 else self.chance.choice(self.groups)
        return "%s:%d" % (group, self.chance.randrange(2))

    def value(self, facts: dict[str, Any]) -> Words:
        kind, name, choice = facts["type"], facts["name"], self.chance.choice
        if kind == b"pure-token":
            return []
        if kind == b"block":
            return self.arguments(facts["arguments"])
        if kind == b"oneof":
            return self.arguments([choice(facts["arguments"])])
        if kind == b"key":
            return [self.key()]
        if self.chance.random() < 0.15:
            return [choice(EDGES + TEXTS)]
        if name.startswith(b"num"):
            return [str(self.repeats)]
        if name.startswith(b"group"):
            return ["g"]
        if self.group == "stream" and name in (b"id", b"start", b"end"):
            return [choice(["0", "1-0", "1-1", "2-0", "9-0", ">"])]
        return [choice({b"double": DOUBLES, b"string": TEXTS + SMALL, b"pattern": TEXTS}.get(kind, SMALL))]

    def arguments(self, arguments: list[Any]) -> Words:
        words = []
        for facts in map(table, arguments):
            flags = facts.get("flags", [])
            if b"optional" in flags and self.chance.random() < 0.6:
                continue
            for i in range(self.repeats if b"multiple" in flags else 1):
                if "token" in facts and (i == 0 or b"multiple_token" in flags):
                    words.append(facts["token"].decode())
                words += self.value(facts)
        return words

    def command(self, name: str, facts: dict[str, Any]) -> Words:
        self.group, self.repeats = facts["group"].decode(), self.chance.randint(1, 3)
        words = self.arguments(facts.get("arguments", []))
        if words and self.chance.random() < 0.1:
            del words[self.chance.randrange(len(words))]
        return name.split("|") + words


def send(node: Node, requests: list[Words]) -> Client:
    client = Client(node.address, 60)
    for words in requests:
        client.send(*words)
    return client


def run_to_the_end(node: Node, requests: list[Words]) -> None:
    """The node closes a connection that has finished sending after its replies, or before them at a limit."""
    try:
        with send(node, requests).socket as connection:
            connection.shutdown(socket.SHUT_WR)
            while connection.recv(1 << 20):
                pass
    except TimeoutError:
        raise AssertionError("no end of %r" % requests) from None
    except OSError:
        assert node.call("PING") == b"PONG"


def any_command_in_any_place_leaves_the_nodes_alive_and_equal() -> None:
    chance = random.Random(SEED)
    with Cluster(3, namespaces=False, options=OPTIONS) as cluster:
        cluster.nodes[2].options = ["--cache-size", "1mb"]
        archive, series = (os.path.join(cluster.directory, name) for name in ("archive", "series"))
        cluster.nodes[0].options = ["--archive-dir", archive, "--archive-interval", "1"]
        cluster.mix_in_old_build()
        cluster.form()
        backup(cluster.nodes[0], series)
        cluster.nodes[0].call("CONFIG", "SET", "apply-bytes-max", "1800kb")
        cluster.nodes[0].call("ACL", "SETUSER", "limited", "on", "nopass", "+@all", "~*:0", "%R~*:1", "~written", "&a", "db=0")
        client = send(cluster.nodes[0], [])
        for words in [["MULTI"], *TOO_MUCH]:
            client.call(*words)
        assert "taken back" in refused(client, "EXEC")
        known = commands(cluster.nodes[0].call("COMMAND", "DOCS"))
        assert len(known) > 350, len(known)
        drawer = Drawer(chance, sorted({facts["group"].decode() for facts in known.values()}))
        waiters: collections.deque[Client] = collections.deque()
        for name in chance.sample(sorted(known) * ROUNDS, len(known) * ROUNDS):
            drawn = [drawer.command(name, known[name]) for _ in range(4)]
            requests = [["EVAL", READS, "0", *drawn[0]], ["EVAL", WRITES, "0", *drawn[1]], ["MULTI"], drawn[2], ["EXEC"],
                        ["MULTI"], ["INCR", "written"], drawn[2], ["EXEC"],
                        ["MULTI"], drawn[3], *TOO_MUCH, ["EXEC"], drawn[3]]
            before = filling(drawer.group, drawer.key(), chance.choice([3, 200])) if chance.random() < 0.3 else []
            try:
                run_to_the_end(chance.choice(cluster.nodes), before + chance.choice(SESSIONS) + requests)
                waiters.append(send(chance.choice(cluster.nodes), drawn[:1]))
                assert all(node.running() for node in cluster.nodes)
            except (AssertionError, OSError) as e:
                raise AssertionError("seed %d, at or just before %r" % (SEED, drawn)) from e
            if len(waiters) > WAITERS_MAX:
                waiters.popleft().close()
        for waiter in waiters:
            waiter.close()
        cluster.check_equal()
        wait_for("the nodes charge unlike, and would find an entry full at different requests",
                 lambda: len({node.info("raft")["raft_made_bytes"] for node in cluster.nodes}) == 1, 10)
        cluster.nodes[1].kill()
        cluster.nodes[1].start()
        cluster.wait_writable(120)
        index, digest = cluster.check_equal()
        archived(cluster.nodes[0], index)
        restored = os.path.join(cluster.directory, "restored")
        check("restore", series, restored, "--archive", archive, "--to-index", str(index), "--apply")
        assert "digest " + digest.decode() in check("info", restored)
        assert "sound" in check("verify", restored)
        cluster.check_logs()
        check_sound(cluster.nodes[0])  # or no node could join by a snapshot


def a_node_in_no_cluster_has_a_slow_log() -> None:
    with Cluster(2, namespaces=False, options=["--slowlog-log-slower-than", "0"]) as cluster:
        node = cluster.nodes[1]
        node.start()
        assert node.call("ECHO", "slow") == b"slow"
        assert [b"ECHO", b"slow"] in [entry[3] for entry in node.call("SLOWLOG", "GET")]


def a_node_in_no_cluster_outlives_any_command_also_in_a_transaction() -> None:
    with Cluster(2, namespaces=False, options=[*OPTIONS, "--slowlog-log-slower-than", "0"]) as cluster:
        node = cluster.nodes[1]
        node.start()
        client = send(node, [])
        client.call("MULTI")
        assert "belongs to no cluster" in refused(client, "INFO")
        assert "EXECABORT" in refused(client, "EXEC")
        known = commands(client.call("COMMAND", "DOCS"))
        drawer = Drawer(random.Random(SEED), sorted({facts["group"].decode() for facts in known.values()}))
        for name in sorted(known):
            words = drawer.command(name, known[name])
            with contextlib.suppress(ReplyError):  # of its PING
                run_to_the_end(node, [["MULTI"], words, ["EXEC"], words])
            assert node.call("ECHO", "alive") == b"alive", words


TESTS = [any_command_in_any_place_leaves_the_nodes_alive_and_equal, a_node_in_no_cluster_has_a_slow_log,
         a_node_in_no_cluster_outlives_any_command_also_in_a_transaction]
