"""outage_tests.py -- clients of a node that has no majority for a while, or has left its cluster."""
from __future__ import annotations

import contextlib
import itertools
import random
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from avow import ONE_LEADER, Client, Cluster, Node, ReplyError, encode, fresh_seed
from block_tests import wait_blocked

OPTIONS = ["--quorum-wait-ms", "2000"]


@contextlib.contextmanager
def without_majority(cluster: Cluster, node: Node) -> Iterator[None]:
    others = [other for other in cluster.nodes if other is not node]
    for other in others:
        other.pause()
    try:
        yield
    finally:
        for other in others:
            other.resume()
    cluster.wait_writable()


def outcome(client: Client) -> Any:
    """The next reply; of an error its first word."""
    try:
        return client.receive()
    except ReplyError as e:
        return str(e).split()[0]


def a_new_connections_transaction_never_runs_in_pieces() -> None:
    transfer = ["MULTI", "DECR from", "EVAL redis.call('INCR','to') 0", "EXEC"]
    with Cluster(namespaces=False, options=OPTIONS) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        client = Client(node.address)
        with without_majority(cluster, node):
            client.socket.sendall(b"".join(encode(line.split()) for line in transfer))
            replies = [outcome(client)]
        replies += [outcome(client) for _ in range(3)]
        values = client.call("MGET", "from", "to")
        assert values == [None, None], (values, replies)
        assert replies == [b"OK", "CLUSTERDOWN", "CLUSTERDOWN", "CLUSTERDOWN"]


def a_watch_without_a_majority_still_guards_its_transaction() -> None:
    with Cluster(namespaces=False, options=OPTIONS) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        known, new = Client(node.address), Client(node.address)
        known.call("SET", "stock", 5)
        with without_majority(cluster, node):
            known.send("WATCH", "stock")
            new.send("WATCH", "stock")
            replies = [outcome(known), outcome(new)]
        node.call("SET", "stock", 0)
        for client in (known, new):
            for expected in (None, [b"OK"]):
                client.call("MULTI")
                client.call("SET", "stock", 4)
                assert client.call("EXEC") == expected, replies
        assert replies == [b"OK", b"OK"]


def a_spare_that_is_cut_off_invalidates_its_clients_caches() -> None:
    with Cluster(2, namespaces=False) as cluster:
        voter, spare = cluster.nodes
        voter.start()
        spare.start()
        cluster.wait_writable(nodes=[voter])
        voter.call("RAFT", "ADD", spare.peer_address, "LEARNER")
        cluster.wait_writable()
        listener, client = Client(spare.address), Client(spare.address)
        client.call("CLIENT", "TRACKING", "ON", "REDIRECT", listener.call("CLIENT", "ID"))
        listener.call("SUBSCRIBE", "__redis__:invalidate")
        client.call("GET", "k")
        with without_majority(cluster, spare):
            assert listener.receive() == [b"message", b"__redis__:invalidate", None]
            assert spare.info("raft")["raft_leader"] == "0"


def a_removed_node_lets_nobody_wait_for_ever() -> None:
    with Cluster(namespaces=False, options=ONE_LEADER) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        idle, waiting = Client(node.address), []
        for line in ("BLPOP q 0", "XREAD BLOCK 0 STREAMS s $", "WAIT 5 0", "SUBSCRIBE news", "PSYNC ? -1"):
            waiting.append(Client(node.address))
            waiting[-1].send(*line.split())
        assert any(b"FULLRESYNC" in waiting[-1].socket.recv(1 << 16) for _ in range(30))
        wait_blocked(node, 3)
        cluster.leader().call("RAFT", "REMOVE", node.info("raft")["raft_node_id"])
        for client in waiting:
            assert any(client.socket.recv(1 << 16) == b"" for _ in range(5))
        for line, reply in (("SUBSCRIBE news", "CLUSTERDOWN"), ("PUBLISH news m", "CLUSTERDOWN"), ("PING", b"PONG")):
            idle.send(*line.split())
            assert outcome(idle) == reply


class Careless:
    """Sends whole pipelines, often on a new connection, and goes on after any error."""

    NOT_EXECUTED = ("CLUSTERDOWN", "LOADING", "EXECABORT", None)

    def __init__(self, node: Node, name: str, seed: float) -> None:
        self.node, self.name, self.random = node, name, random.Random(seed)
        self.client = Client(node.address)
        self.numbers = itertools.count()
        self.done: set[int] = set()
        self.uncertain: list[list[int]] = []
        self.tickets: list[int] = []
        self.errors = 0

    def send(self, lines: list[str]) -> list[Any]:
        self.client.socket.sendall(b"".join(encode(line.split()) for line in lines))
        replies = [outcome(self.client) for _ in lines]
        self.errors += any(isinstance(reply, str) for reply in replies)
        return replies

    def push(self, number: int) -> str:
        script = f"EVAL return(redis.call(ARGV[2],KEYS[1],ARGV[1])) 1 {self.name} {number} RPUSH"
        return self.random.choice([f"RPUSH {self.name} {number}", script])

    def append(self) -> None:
        """Rising numbers, alone or two in a transaction; a read behind each."""
        lines: list[str] = []
        groups = {}
        for _ in range(self.random.randint(1, 4)):
            numbers = list(itertools.islice(self.numbers, self.random.randint(1, 2)))
            pushes = [self.push(number) for number in numbers]
            lines += pushes if len(pushes) == 1 else ["MULTI", *pushes, "EXEC"]
            groups[len(lines) - 1] = numbers
            lines.append(f"LINDEX {self.name} -1")
        replies = self.send(lines)
        for at, numbers in groups.items():
            reply, read = replies[at:at + 2]
            assert read != b"QUEUED", (lines, replies)
            if reply == "UNCERTAIN":
                self.uncertain.append(numbers)
            elif reply not in self.NOT_EXECUTED:
                assert isinstance(reply, (int, list)), (lines, replies)
                assert isinstance(read, str) or int(read) == numbers[-1], (lines, replies)
                self.done.update(numbers)

    def draw_ticket(self) -> None:
        _, last = self.send(["WATCH ticket", "GET ticket"])
        if isinstance(last, str):
            self.send(["UNWATCH"])
        elif self.send(["MULTI", f"SET ticket {int(last or 0) + 1}", "EXEC"])[2] == [b"OK"]:
            self.tickets.append(int(last or 0) + 1)

    def work(self, end: float) -> None:
        while True:
            for _ in range(self.random.randint(1, 4)):
                self.random.choice([self.append, self.draw_ticket])()
            self.client.close()
            if time.monotonic() > end:
                return
            time.sleep(0.01)
            self.client = Client(self.node.address)

    def judge(self) -> None:
        self.client = Client(self.node.address)
        looks = (self.send([f"LRANGE {self.name} 0 -1"])[0] for _ in range(200))
        final = [int(number) for number in next(look for look in looks if isinstance(look, list))]
        assert final == sorted(set(final)), "a write was executed twice, or out of order"
        whole = [numbers for numbers in self.uncertain if numbers[0] in final]
        assert set(final) == self.done.union(*whole), set(final) ^ self.done.union(*whole)


def careless_clients_come_to_no_harm_while_the_majority_comes_and_goes() -> None:
    chance = random.Random(fresh_seed())
    with Cluster(namespaces=False, options=["--quorum-wait-ms", "150"]) as cluster, ThreadPoolExecutor(24) as pool:
        for node in cluster.nodes:
            node.start()
        cluster.wait_writable(nodes=cluster.nodes[:1])
        for node in cluster.nodes[1:]:
            cluster.add(node)
        cluster.wait_writable()
        clients = [Careless(cluster.nodes[i % 3], f"list{i}", chance.random()) for i in range(24)]
        end = time.monotonic() + 6
        running = [pool.submit(client.work, end) for client in clients]
        while time.monotonic() < end:
            with without_majority(cluster, chance.choice(cluster.nodes)):
                time.sleep(chance.uniform(0.2, 0.5))
            time.sleep(0.1)
        for one in running:
            one.result()
        cluster.wait_writable()
        for client in clients:
            client.judge()
        tickets = [ticket for client in clients for ticket in client.tickets]
        assert len(tickets) == len(set(tickets)), "an update was lost"
        assert any(client.errors for client in clients) and any(client.done for client in clients)


TESTS = [
    a_new_connections_transaction_never_runs_in_pieces,
    a_watch_without_a_majority_still_guards_its_transaction,
    a_spare_that_is_cut_off_invalidates_its_clients_caches,
    a_removed_node_lets_nobody_wait_for_ever,
    careless_clients_come_to_no_harm_while_the_majority_comes_and_goes,
]
