"""outage_tests.py -- transactions that begin while a node has no majority, and go on when it is back."""
from __future__ import annotations

import contextlib
from collections.abc import Iterator

from avow import Client, Cluster, Node, ReplyError, encode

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


def outcome(client: Client) -> object:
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


TESTS = [a_new_connections_transaction_never_runs_in_pieces, a_watch_without_a_majority_still_guards_its_transaction]
