"""oracle_tests.py -- reads of large values, beside writes, flushes, purges, scrubs and kills, say what Redis says at some moment
between their request and their reply.

One client writes, so the writes have one order. Afterwards a redis-server runs them again, and each read is tried on it between
those that it may have met. AVOW_ORACLE_SECONDS gives the long form.
"""
from __future__ import annotations

import contextlib
import hashlib
import os
import random
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from avow import Client, Cluster, Node, ReplyError, Skipped, fresh_seed, patience
from import_tests import Source

SECONDS = float(os.environ.get("AVOW_ORACLE_SECONDS", "6"))
SIZES = (30, 600, 5000, 25000)  # names of elements, of the keys 0 to 3 of each type
CACHES = ("6mb", "1mb", "64mb")
OPTIONS = ("--flush-interval", "1", "--log-keep", "1mb", "--scrub-interval", "2", "--scrub-rate", "1gb", "--quorum-wait-ms", "60000")
UNORDERED = ("SMEMBERS", "SINTER", "SUNION", "SDIFF", "HKEYS", "HVALS", "KEYS")
ANY_KEY = ("SWAPDB", "FLUSHDB", "FLUSHALL", "KEYS", "DBSIZE")
AWAY = ("LOADING", "CLUSTERDOWN", "TRYAGAIN")
SCRIPT = "return{#redis.call(ARGV[1],KEYS[1]),redis.call('EXISTS',KEYS[1])}"

Command = list[str]


def some_write(chance: random.Random, step: int) -> str:
    k, other, kind = chance.randrange(4), chance.randrange(4), chance.choice("hszlxb")
    n, few = chance.randrange(SIZES[k]), chance.choice([1, 1, 5, 40, SIZES[k] // 3])
    numbers = chance.sample(range(SIZES[k]), min(few, SIZES[k]))
    names = " ".join(f"m{i}" for i in numbers)
    if chance.random() < 0.06:
        return chance.choice([
            f"DEL {kind}:{k}", f"RENAME {kind}:{k} {kind}:{other}", f"COPY {kind}:{k} {kind}:{other} REPLACE",
            f"COPY {kind}:{k} {kind}:{k} DB 1 REPLACE", f"MOVE {kind}:{k} 1", f"PEXPIREAT {kind}:{k} {chance.choice([1, 10**13])}",
            f"SUNIONSTORE s:{other} s:{k} s:1", f"ZRANGESTORE z:{other} z:{k} {n // 9} {n}", f"ZREMRANGEBYRANK z:{k} {n // 2} {n}",
            f"LTRIM l:{k} {n // 4} -{n // 4 + 1}", f"XTRIM x:{k} MAXLEN {n // 20}", "SWAPDB 0 1",
            chance.choice(["FLUSHDB", "FLUSHALL"] + 8 * [f"PERSIST {kind}:{k}"])])
    return chance.choice(2 * [
        f"HSET h:{k} " + " ".join(f"m{i} {i}-{step}" for i in numbers), f"SADD s:{k} {names}",
        f"ZADD z:{k} " + " ".join(f"{(i + step) % 997} m{i}" for i in numbers), f"{chance.choice('LR')}PUSH l:{k} {names}",
        f"XADD x:{k} {step + 1}-0 f {str(step) * min(few, 300)}", f"SETRANGE b:{k} {n * 200} {str(step) * few}",
        "MSET " + " ".join(f"k:{i} {step}" for i in numbers)] + [
        f"HDEL h:{k} {names}", f"SREM s:{k} {names}", f"ZREM z:{k} {names}", f"ZPOP{chance.choice(['MIN', 'MAX'])} z:{k} {few}",
        f"{chance.choice('LR')}POP l:{k} {2 * few}", f"LREM l:{k} 2 m{n}", f"LINSERT l:{k} AFTER m{n} m{few}", f"LSET l:{k} {n} m0",
        f"XDEL x:{k} {chance.randrange(step + 1)}-0", f"SMOVE s:{k} s:{other} m{n}", "DEL " + " ".join(f"k:{i}" for i in numbers)])


def some_read(chance: random.Random) -> str:
    k, other = chance.randrange(4), chance.randrange(4)
    n, few = chance.randrange(SIZES[k]), chance.choice([1, 20, 300, SIZES[k]])
    return chance.choice([
        f"HVALS h:{k}", f"HLEN h:{k}", f"HMGET h:{k} " + " ".join(f"m{n + i}" for i in range(min(few, 2000))), f"SMEMBERS s:{k}",
        f"SINTER s:{k} s:{other}", f"SDIFF s:{k} s:{other}", f"SISMEMBER s:{k} m{n}", f"SORT s:{k} ALPHA LIMIT {n // 4} 10",
        f"ZRANK z:{k} m{n}", f"ZCOUNT z:{k} {n % 997} +inf", f"ZRANGE z:{k} {n // 4} {n // 4 + few} WITHSCORES",
        f"ZREVRANGEBYSCORE z:{k} {n % 997} 0 LIMIT 3 {few}", f"LRANGE l:{k} {n // 4} {n // 4 + few}", f"LINDEX l:{k} {-n // 4}",
        f"LPOS l:{k} m{n} COUNT 0", f"XRANGE x:{k} - + COUNT {few}", f"XREVRANGE x:{k} + - COUNT {few}", f"GET b:{k}",
        f"BITCOUNT b:{k}", f"GETRANGE b:{k} {n * 100} {n * 100 + few}", "KEYS *7", "DBSIZE",
        "MGET " + " ".join(f"k:{n + i}" for i in range(min(few, 2000))), f"EVAL_RO {SCRIPT} 1 s:{k} SMEMBERS",
        f"EVAL_RO {SCRIPT} 1 h:{k} HKEYS"])


def keys_of(commands: list[Command]) -> set[str]:
    """With "*" for all."""
    return {word for words in commands for word in words if word[1:2] == ":"} | {"*" for words in commands if words[0] in ANY_KEY}


def digest(words: Command, reply: object) -> str:
    if isinstance(reply, list) and words[0] in UNORDERED:
        reply = sorted(reply)
    text = repr(reply)
    return text if len(text) < 60 else hashlib.sha1(text.encode()).hexdigest()


def receive(client: Client) -> object:
    try:
        return client.receive()
    except ReplyError as e:
        return e


def run_pipeline(client: Client, commands: list[Command]) -> list[str]:
    for words in commands:
        client.send(*words)
    return [digest(words, receive(client)) for words in commands]


def run_read(client: Client, commands: list[Command]) -> list[str]:
    """Several as a transaction."""
    if len(commands) == 1:
        return [digest(commands[0], client.call(*commands[0]))]
    for words in [["MULTI"], *commands]:
        client.call(*words)
    return [digest(words, reply) for words, reply in zip(commands, client.call("EXEC"))]


@dataclass
class Read:
    node: int
    commands: list[Command]
    replies: list[str]
    first: int  # it has met at least so many writes,
    last: int  # and at most so many


@dataclass
class History:
    end: float
    writes: list[Command] = field(default_factory=list)  # sent
    replies: list[str] = field(default_factory=list)
    reads: list[Read] = field(default_factory=list)

    def write(self, node: Node, chance: random.Random) -> None:
        with contextlib.closing(Client(node.address, patience(90))) as client:
            while time.monotonic() < self.end:
                some = [some_write(chance, len(self.writes) + i).split() for i in range(chance.choice([1, 3, 10]))]
                self.writes += some
                self.replies += run_pipeline(client, some)

    def read(self, node: Node, chance: random.Random) -> None:
        while time.monotonic() < self.end:
            try:
                with contextlib.closing(Client(node.address, patience(90))) as client:
                    for _ in range(10):
                        commands, first = [some_read(chance).split() for _ in range(chance.choice([1, 1, 1, 3]))], len(self.replies)
                        replies = run_read(client, commands)
                        self.reads.append(Read(node.number, commands, replies, first, len(self.writes)))
            except (ConnectionError, ReplyError) as e:
                assert isinstance(e, ConnectionError) or any(word in str(e) for word in AWAY), e
                time.sleep(0.05)

    def judge(self, redis: Client) -> None:
        coming, waiting = sorted(self.reads, key=lambda read: -read.first), []
        changed: set[str] = set()
        for done, words in enumerate([*self.writes, ["PING"]]):
            while coming and coming[-1].first == done:
                waiting.append((coming[-1], keys_of(coming.pop().commands)))
            waiting = [(read, keys) for read, keys in waiting
                       if not (read.first == done or "*" in changed or "*" in keys or not keys.isdisjoint(changed)) or
                       run_read(redis, read.commands) != read.replies]
            for read, _ in waiting:
                assert done < read.last, f"no state of Redis gives {str(read)[:600]} ... {read.replies}"
            theirs, changed = run_pipeline(redis, [words]), keys_of([words])
            assert self.replies[done:done + 1] in ([], theirs), f"write {done}: {words[:9]}: {self.replies[done]}, not {theirs}"


def reads_beside_all_background_work_are_those_of_redis() -> None:
    if shutil.which("redis-server") is None:
        raise Skipped("no redis-server")
    chance = random.Random(fresh_seed())
    with Source("redis-server") as redis, Cluster(3, namespaces=False, options=OPTIONS) as cluster, ThreadPoolExecutor(7) as pool:
        for node, size in zip(cluster.nodes, chance.sample(CACHES, 3)):
            node.options = ["--cache-size", size]
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        history = History(time.monotonic() + SECONDS)
        clients = [pool.submit(history.write, cluster.nodes[0], random.Random(chance.random()))]
        clients += [pool.submit(history.read, node, random.Random(chance.random())) for node in 2 * cluster.nodes]
        while time.monotonic() + 3 < history.end:
            time.sleep(2 * chance.random())
            chance.choice(cluster.nodes).cool()
            victim = chance.choice(cluster.nodes[1:])
            assert victim.info("raft")["raft_scrub_failed"] == "0", victim.log_tail()
            victim.kill()
            time.sleep(chance.choice([0, 0, 2]))
            victim.start()
            cluster.wait_ready(victim, patience(60))
        for client in clients:
            client.result()
        history.judge(redis.client)
        assert len(history.reads) > 10 and len(history.writes) > 10
        assert len({node.call("DEBUG", "DIGEST") for node in cluster.nodes}) == 1
        assert [node.call("RAFT", "SCRUB") for node in cluster.nodes] == [b"OK"] * 3
        assert not any("not sound" in node.log_tail(100000) for node in cluster.nodes)
        cluster.check_logs()
        print(f"{len(history.writes)} writes, {len(history.reads)} reads")


TESTS = [reads_beside_all_background_work_are_those_of_redis]
