"""medley_tests.py -- all that makes a request wait, move or end early, at once and in random pipelines.

Wild clients send anything and hang up at any time; an operator changes settings and kills them. Strict clients check the order of their
replies and messages. MEDLEY_SECONDS sets the length of the run.
"""
import concurrent.futures
import contextlib
import itertools
import os
import random
import re
import socket
import struct
import time
from typing import Iterator

import samples
from avow import Client, Cluster, ReplyError, fresh_seed, patience
from pairs_tests import Wire, encode

SECONDS = float(os.environ.get("MEDLEY_SECONDS", "10"))
OPTIONS = ["--cache-size", "4mb", "--busy-reply-threshold", "2", "--io-threads-load", "0"]
Request = list[str]

# What a script does before its command: it takes long, reads much, meets a due key, needs its node.
DETOURS = ["for i = 1, 5e5 do end ", "redis.call('BITPOS', 'large', 1) ", "redis.call('EXISTS', 'due') ", "redis.call('TOUCH', 'cold:1') "]
SLOW_READS = ["GET due", "BITCOUNT large", "MGET cold:# cold:# cold:#", "SCAN 0 COUNT 9000 MATCH none*"]
WILD = [*SLOW_READS, *3 * ["MULTI", "EXEC", "SET due 1 PX 2", "HELLO 3"], "GET large", "CLIENT REPLY OFF", "CLIENT REPLY ON",
        "CLIENT REPLY SKIP", "CLIENT TRACKING ON", "CLIENT TRACKING ON BCAST", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES",
        "PSUBSCRIBE *", "PUBLISH any x", "WATCH due", "BLPOP queue 0.01", "BLMOVE queue queue LEFT RIGHT 0.01",
        "RPUSH queue x", "DEL queue",
        "XREAD BLOCK 10 STREAMS feed $", "XADD feed MAXLEN 9 * f v", "WAIT 2 10", "RESET", "SCRIPT KILL", "CLIENT UNBLOCK %",
        "CLIENT UNBLOCK % ERROR", "CLIENT TRACKING ON REDIRECT %", "CLIENT KILL ID % USER wild SKIPME no", "CLIENT LIST", "INFO everything"]
OPERATIONS = ["CLIENT KILL USER wild", "CLIENT PAUSE 5 WRITE", "CLIENT PAUSE 5", "SCRIPT FLUSH", "SCRIPT KILL", "SAVE", "RAFT TRANSFER",
              "CONFIG SET notify-keyspace-events KEAm", "CONFIG SET notify-keyspace-events Ex", "CONFIG SET io-threads 1",
              "CONFIG SET io-threads 3", "CONFIG SET maxmemory-clients 2mb", "CONFIG SET maxmemory-clients 0", "CONFIG RESETSTAT",
              "ACL SETUSER wild resetchannels", "ACL SETUSER wild allchannels", "ACL DELUSER wild",
              "CONFIG SET client-output-buffer-limit pubsub_200kb_0_0_normal_1mb_0_0",
              "CONFIG SET client-output-buffer-limit pubsub_0_0_0_normal_0_0_0"]
WILD_USER = "ACL SETUSER wild on nopass ~* &* +@all"
NOT_EXECUTED = (b"-BUSY", b"-TRYAGAIN", b"-ERR Error running script: Script killed", b"-CLUSTERDOWN", b"-LOADING")


class Player:
    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.nodes, self.name, self.chance = cluster.nodes, str(seed), random.Random(seed)

    def rounds(self) -> Iterator[int]:
        end = time.monotonic() + SECONDS
        return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count())

    def pick(self, lines: list[str]) -> Request:
        return samples.words(re.sub("#", lambda _: str(self.chance.randrange(10000)), self.chance.choice(lines)), "")

    def maybe_in_script(self, request: Request) -> Request:
        if self.chance.random() < 0.8:
            return request
        detours = "".join(self.chance.sample(DETOURS, self.chance.randrange(3)))
        return ["EVAL", "%sreturn redis.call(unpack(ARGV)) --%s" % (detours, request[0]), "0", *request]

    def wild_pipeline(self, own_id: int) -> bytes:
        never_end = ("BL", "BR", "BZ", "XREAD", "WAIT")
        lines = [WILD, WILD, [line for line in samples.SAMPLES if not line.startswith(never_end)], samples.SETUP]
        requests = [self.maybe_in_script(self.pick(self.chance.choice(lines))) for _ in range(self.chance.randrange(1, 20))]
        return b"".join(encode([str(own_id + self.chance.randint(-2, 1)) if word == "%" else word for word in each]) for each in requests)

    def wild(self) -> None:
        """Whatever came before, QUIT ends the connection."""
        for _ in self.rounds():
            client = Client(self.chance.choice(self.nodes).address, patience(60))
            with contextlib.closing(client), contextlib.suppress(ConnectionError, ReplyError):
                client.call("AUTH", "wild", "any")
                own_id, sent = client.call("CLIENT", "ID"), b""
                for _ in range(self.chance.randrange(1, 4)):
                    client.socket.sendall(part := self.wild_pipeline(own_id))
                    sent += part
                    time.sleep(self.chance.random() / 100)
                if self.chance.random() < 0.3:
                    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", self.chance.randrange(2), 0))
                    continue
                client.send("QUIT")
                try:
                    while client.socket.recv(1 << 20):
                        pass
                except TimeoutError:
                    raise AssertionError("client %d hangs: %r" % (own_id, sent)) from None

    def operator(self) -> None:
        for _ in self.rounds():
            for words in (self.pick(OPERATIONS), WILD_USER.split()):
                with contextlib.suppress(ReplyError, ConnectionError):
                    self.chance.choice(self.nodes).call(*(word.replace("_", " ") for word in words))
                time.sleep(0.02)

    def publisher(self) -> None:
        client = Client(self.nodes[0].address)
        for number in self.rounds():
            with contextlib.suppress(ReplyError):
                client.call("PUBLISH", "news", "<%d>" % number)
            time.sleep(0.002)

    def strict(self) -> None:
        """Each request sees all before it and none after it; no push stands inside a reply."""
        wire, heard, value = Wire(self.chance.choice(self.nodes).address), -1, 0
        wire.send(["HELLO", "3"], ["CLIENT", "NO-EVICT", "ON"], ["CLIENT", "TRACKING", self.chance.choice(["ON", "OFF"])],
                  ["SUBSCRIBE", "news"], ["HELLO", "3", "last"])
        wire.until(b"last")
        own = ["APPEND own:%s x" % self.name, *2 * ["STRLEN own:%s" % self.name]]
        for _ in self.rounds():
            commands = [self.pick(self.chance.choice([own, own, [*SLOW_READS, "SET due 1 PX 2", "PUBLISH any x"]]))
                        for _ in range(self.chance.randrange(1, 9))]
            requests, replies = [self.maybe_in_script(each) for each in commands], list[bytes]()
            wire.send(*requests)
            while len(replies) < len(requests):
                assert not wire.ended, requests
                for reply in wire.until_answered():
                    if not reply.startswith(b">"):
                        replies.append(reply)
                    elif found := re.search(rb"<(\d+)>", reply):
                        assert heard < (heard := int(found[1])), "the order of messages"
            for words, reply in zip(commands, replies, strict=True):
                assert b"\r\n>" not in reply, (requests, replies)
                if words[1].startswith("own:") and not reply.startswith(NOT_EXECUTED):
                    value += words[0] == "APPEND"
                    assert reply == b":%d\r\n" % value, (value, requests, replies)
        assert value > 0


def a_medley_of_clients_leaves_order_and_nodes_intact() -> None:
    seed = fresh_seed()
    with Cluster(3, namespaces=False, options=OPTIONS) as cluster:
        cluster.form()
        for words in (["DEBUG", "POPULATE", 10000, "cold", 1000], ["SET", "large", bytes(5 << 20) + b"x"],
                      ["DEBUG", "SET-ACTIVE-EXPIRE", 0], WILD_USER.split()):
            cluster.nodes[0].call(*words)
        roles = [Player.operator, Player.publisher, *3 * [Player.strict], *8 * [Player.wild]]
        with concurrent.futures.ThreadPoolExecutor(len(roles)) as pool:
            results = [pool.submit(role, Player(cluster, seed * 100 + i)) for i, role in enumerate(roles)]
        cluster.check_logs()
        for result in results:
            result.result()
        for node in cluster.nodes:
            assert node.terminate() == 0, node.log_tail()
        for node in cluster.nodes:
            node.start("--busy-reply-threshold", "0")
        cluster.wait_writable()
        cluster.check_equal()
        cluster.check_logs()


TESTS = [a_medley_of_clients_leaves_order_and_nodes_intact]
