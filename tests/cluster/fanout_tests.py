"""fanout_tests.py -- one large request whose words go to many connections is held once, and each gets every byte."""
from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Iterator

from avow import Client, Cluster, Node, encode
from follow_tests import wait_until

RECEIVERS = 24
SIZE = 8 << 20  # more than a socket takes at once
EXEC = encode(["EXEC"])


def large() -> bytes:
    return os.urandom(SIZE // 2).hex().encode()


@contextlib.contextmanager
def receivers_of(node: Node) -> Iterator[list[Client]]:
    with contextlib.ExitStack() as stack:
        receivers = [stack.enter_context(contextlib.closing(Client(node.address))) for _ in range(RECEIVERS)]
        for receiver in receivers:
            receiver.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        yield receivers


def read_through(client: Client, end: bytes) -> bytes:
    """All that comes, until it ends so."""
    got, client.buffer = client.buffer, bytearray()
    while not got.endswith(end):
        data = client.socket.recv(1 << 20)
        assert data, "closed by the server"
        got += data
    return bytes(got)


def speak_resp3(client: Client, *words: object) -> None:
    client.socket.sendall(encode(["HELLO", 3]) + encode(words) + encode(["ECHO", "ready"]))
    read_through(client, b"ready\r\n")


def used_memory(node: Node) -> int:
    return int(node.info("memory")["used_memory"])


def write_without_copies(node: Node, *words: object) -> None:
    """The request, the log and the stores take some copies of their own. Workers free large buffers."""
    before = used_memory(node)
    node.call(*words)
    wait_until(lambda: used_memory(node) - before < RECEIVERS * SIZE * 2 // 3, "each receiver has a copy")


def invalidation(*keys: bytes) -> bytes:
    return b">2\r\n$10\r\ninvalidate\r\n" + encode(keys)


def monitors_share_a_large_line() -> None:
    with Cluster(1, namespaces=False, steady_disk=True) as cluster:
        cluster.form()
        node, value = cluster.nodes[0], large()
        with receivers_of(node) as monitors:
            for monitor in monitors:
                monitor.call("MONITOR")
            write_without_copies(node, "SET", "key", value)
            node.call("ECHO", "end")
            for monitor in monitors:
                lines = [line.partition(b"] ")[2] for line in read_through(monitor, b'"end"\r\n').split(b"\r\n")]
                assert [line for line in lines if b"INFO" not in line] == [b'"SET" "key" "%s"' % value, b'"ECHO" "end"', b""]


def subscribers_share_the_event_of_a_large_key() -> None:
    with Cluster(1, namespaces=False, steady_disk=True, options=["--notify-keyspace-events", "K$"]) as cluster:
        cluster.form()
        node, key = cluster.nodes[0], large()
        wanted = encode(["pmessage", "__keyspace*", b"__keyspace@0__:" + key, "set"])
        with receivers_of(node) as subscribers:
            for subscriber in subscribers:
                subscriber.call("PSUBSCRIBE", "__keyspace*")
            write_without_copies(node, "SET", key, 1)
            for subscriber in subscribers:
                assert read_through(subscriber, b"set\r\n") == wanted


def trackers_share_a_large_invalidation() -> None:
    """Those that have read the key, then those of a prefix; the one that writes is not told, by its wish."""
    with Cluster(1, namespaces=False, steady_disk=True) as cluster:
        cluster.form()
        node, key = cluster.nodes[0], large() + b"."
        with receivers_of(node) as trackers:
            for tracker in trackers:
                speak_resp3(tracker, "CLIENT", "TRACKING", "ON")
                assert tracker.call("EXISTS", key) == 0
            write_without_copies(node, "SET", key, 1)
            for tracker in trackers:
                assert read_through(tracker, b".\r\n") == invalidation(key)
        with receivers_of(node) as trackers:
            for tracker in trackers:
                speak_resp3(tracker, "CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP")
            write_without_copies(node, "SET", key, 2)
            for tracker in trackers:
                assert read_through(tracker, b".\r\n") == invalidation(key)
            assert trackers[0].call("DEL", key) == 1
            assert trackers[0].call("PING") == b"PONG"
            assert read_through(trackers[1], b".\r\n") == invalidation(key)


def begin_to_follow(client: Client) -> None:
    assert client.call("PSYNC", "?", -1).startswith(b"FULLRESYNC")
    size = b""
    while not size:
        size = client._line().strip()
    while len(client.buffer) < int(size[1:]):
        client._fill()
    del client.buffer[:int(size[1:])]


def replicas_share_large_values_and_patches() -> None:
    """A value that some replicas have not taken yet is not sent to another once its key has changed."""
    with Cluster(1, namespaces=False, steady_disk=True) as cluster:
        cluster.form()
        node, client = cluster.nodes[0], Client(cluster.nodes[0].address)
        with contextlib.closing(client), receivers_of(node) as followers:
            for follower in followers:
                begin_to_follow(follower)
            prompt, first, tail, second = followers[0], large() + b".", large() + b",", large() + b";"
            sent = [encode(["SET", "key", first]), encode(["APPEND", "key", tail])]
            for words in (["SET", "key", first], ["APPEND", "key", tail]):
                write_without_copies(node, *words)
                assert encode(words) in read_through(prompt, EXEC)
            for follower in followers[2:]:
                stream = read_through(follower, b",\r\n" + EXEC)
                assert stream.partition(sent[0])[2].endswith(sent[1] + EXEC)
            client.call("SET", "key", second)
            assert read_through(prompt, EXEC).endswith(encode(["SET", "key", second]) + EXEC)
        wait_until(lambda: node.info("replication")["connected_slaves"] == "0", "replicas stay")
        assert node.terminate() == 0


TESTS = [monitors_share_a_large_line, subscribers_share_the_event_of_a_large_key, trackers_share_a_large_invalidation,
         replicas_share_large_values_and_patches]
