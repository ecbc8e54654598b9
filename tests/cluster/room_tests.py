"""room_tests.py -- reads that are dropped and wait, because too much of other replies is unsent (src/server/outlet.h)."""
from __future__ import annotations

import contextlib
import re
import socket
import time
from collections.abc import Iterator

from avow import Client, Cluster, Node
from event_tests import events
from snapshot_tests import wait_for

LARGE = b"v" * (1 << 20)


@contextlib.contextmanager
def one_node(*options: str) -> Iterator[Node]:
    with Cluster(1, namespaces=False, options=options) as cluster:
        cluster.form()
        assert cluster.nodes[0].call("SET", "large", LARGE) == b"OK"
        yield cluster.nodes[0]
        cluster.check_logs()


@contextlib.contextmanager
def no_room(node: Node) -> Iterator[None]:
    """Three clients leave 540 MiB unread. Reads wait 2 s for them at most: a slow run passes without a wait."""
    with contextlib.ExitStack() as stack:
        for _ in range(3):
            client = stack.enter_context(contextlib.closing(Client(node.address)))
            client.send("MGET", *["large"] * 180)
            assert client.socket.recv(1) == b"*"
        yield
        assert node.call("GET", "formed") == b"1"  # what was sent before has had its turn


def blocked(node: Node, command: str) -> Client:
    client = Client(node.address)
    client.send(*command.split())
    wait_for("it does not wait", lambda: node.info("clients")["blocked_clients"] == "1")
    return client


def a_woken_reader_that_has_finished_sending_gets_its_entry() -> None:
    with one_node() as node:
        reader = blocked(node, "XREAD BLOCK 0 STREAMS s $")
        with no_room(node):
            node.call("XADD", "s", "1-1", "f", LARGE)
            reader.socket.shutdown(socket.SHUT_WR)
        assert reader.receive() == [[b"s", [[b"1-1", [b"f", LARGE]]]]]
        assert reader.socket.recv(1) == b""


def counts(node: Node) -> list[str]:
    """Of the transaction below."""
    info = node.info("everything")
    calls = [re.sub(r"usec\w*=[\d.]+,", "", info["cmdstat_" + name]) for name in ("strlen", "llen")]
    return [*calls, info["errorstat_WRONGTYPE"], info["keyspace_misses"]]


def a_transaction_that_runs_again_is_counted_once() -> None:
    """First it waits for room, then for the expiry of its key."""
    with one_node() as node:
        client = Client(node.address)
        client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        for key, value in (("large", LARGE), ("expired", None)):
            client.call("SET", "expired", 1, "PX", 1)
            time.sleep(0.01)
            client.call("CONFIG", "RESETSTAT")
            for line in ("MULTI", "STRLEN none", "LLEN large", "GET " + key):
                client.call(*line.split())
            with no_room(node) if value else contextlib.nullcontext():
                client.send("EXEC")
            assert client.receive()[2] == value
            assert counts(node) == ["calls=1,rejected_calls=0,failed_calls=0", "calls=1,rejected_calls=0,failed_calls=1", "count=1",
                                    "1" if value else "2"], (key, counts(node))


def a_woken_reader_tells_no_misses_again() -> None:
    with one_node("--notify-keyspace-events", "E$m") as node:
        client, listener = Client(node.address), Client(node.address)
        listener.call("PSUBSCRIBE", "__keyevent@*")
        for number, room in enumerate((contextlib.nullcontext(), no_room(node))):
            reader = blocked(node, "XREAD BLOCK 0 STREAMS s%d none $ $" % number)
            with room:
                node.call("XADD", "s%d" % number, "1-1", "f", LARGE)
            assert reader.receive()[0][1] == [[b"1-1", [b"f", LARGE]]]
            assert events(listener, client) == ["0 keymiss s%d" % number, "0 keymiss none"]


def a_read_of_many_keys_that_waits_tells_its_misses_once() -> None:
    with one_node("--notify-keyspace-events", "E$m") as node:
        client, listener = Client(node.address), Client(node.address)
        listener.call("PSUBSCRIBE", "__keyevent@*")
        keys = ["%01000d" % i for i in range(1500)]
        its_id = client.call("CLIENT", "ID")
        with no_room(node):
            client.send("MGET", *keys, "large")
            wait_for("it is not read", lambda: "cmd=mget" in node.call("CLIENT", "LIST", "ID", its_id).decode())
        assert client.receive() == [None] * len(keys) + [LARGE]
        assert events(listener, client) == ["0 keymiss " + key for key in keys]


TESTS = [
    a_woken_reader_that_has_finished_sending_gets_its_entry,
    a_transaction_that_runs_again_is_counted_once,
    a_woken_reader_tells_no_misses_again,
    a_read_of_many_keys_that_waits_tells_its_misses_once,
]
