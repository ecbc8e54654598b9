"""long_transaction_tests.py -- a transaction that reads much of the store ends in a worker (src/machine/transaction_long.c)."""
import socket
from contextlib import contextmanager
from typing import Any, Iterator, Sequence

import samples
from avow import Client, Node, encode
from long_read_tests import long_reads
from long_script_tests import VARYING, beyond_memory, reply_of

Commands = Sequence[Sequence[object]]
# None is long by itself. ARGREP is never rehearsed, which would bring its rows into memory whenever the disk seems slow.
PART = 1000
MUCH = [("ARGREP", "wide", i * PART, (i + 1) * PART - 1, "EXACT", "none") for i in range(8)] * 3


@contextmanager
def with_much(nodes: int) -> Iterator[Node]:
    with beyond_memory(nodes) as node:
        node.call("ARSET", "wide", 0, *["text" * 256] * (8 * PART))
        node.call("SAVE")
        yield node


def raw_replies(node: Node, *commands: Sequence[object]) -> bytes:
    with socket.create_connection(node.address) as connection:
        connection.sendall(b"".join(map(encode, [*commands, ["QUIT"]])))
        return b"".join(iter(lambda: connection.recv(1 << 20), b""))


def transaction(client: Client, commands: Commands) -> Any:
    client.socket.sendall(b"".join(map(encode, [["MULTI"], *commands, ["EXEC"]])))
    return [reply_of(client) for _ in range(len(commands) + 2)][-1]


def in_worker(node: Node, client: Client, commands: Commands) -> Any:
    """The replies to the commands behind MUCH."""
    before = long_reads(node)
    replies = transaction(client, [*MUCH, *commands])
    assert long_reads(node) > before, commands[0]
    assert replies[:len(MUCH)] == [replies[0]] * len(MUCH)
    return replies[len(MUCH):]


def every_read_ends_a_long_transaction_as_it_ends_a_short_one() -> None:
    with with_much(1) as node:
        client = Client(node.address)
        for line in samples.SETUP:
            client.call(*samples.words(line, ""))
        reading = {name.decode().upper() for name in client.call("COMMAND", "LIST", "FILTERBY", "ACLCAT", "read")}
        lines = [line for line in samples.SAMPLES if reading & {line.split()[0], "|".join(line.split()[:2])} and
                 not line.startswith(VARYING + ("TOUCH", "OBJECT FREQ", "MEMORY", "LOLWUT", "DBSIZE", "CLUSTER"))]
        reads = [samples.words(line, "") for line in lines] + [["LLEN", "large"], ["GET", "none"]]
        assert len(reads) > 90
        for protocol in (2, 3):
            short = raw_replies(node, ["HELLO", protocol], ["MULTI"], *reads, ["EXEC"]).split(b"*%d\r\n" % len(reads), 1)[1]
            before = long_reads(node)
            assert raw_replies(node, ["HELLO", protocol], ["MULTI"], *MUCH, *reads, ["EXEC"]).endswith(short)
            assert long_reads(node) > before


def long_transactions_are_counted_and_judged_as_others() -> None:
    with with_much(3) as node:
        client = Client(node.address)
        node.call("CONFIG", "RESETSTAT")
        replies = in_worker(node, client, [["GET", "none"]] * 3 + [["LLEN", "large"], ["LLEN", "numbers"]])
        assert replies[:3] == [None] * 3 and "WRONGTYPE" in str(replies[3]) and replies[4] == 100
        info = node.info("everything")
        assert (info["errorstat_WRONGTYPE"], info["keyspace_misses"]) == ("count=1", "3")
        for name, counts in {"argrep": (len(MUCH), 0), "get": (3, 0), "llen": (2, 1), "exec": (1, 0)}.items():
            told = dict(part.split("=") for part in info["cmdstat_" + name].split(","))
            assert (int(told["calls"]), int(told["failed_calls"])) == counts, name

        client.call("COPY", "key:1", "elsewhere", "DB", 3)
        client.call("SELECT", 3)
        client.call("COPY", "elsewhere", "key:2")
        client.call("SELECT", 0)
        client.call("COPY", "wide", "wide", "DB", 3)
        client.call("SAVE")
        client.call("SELECT", 3)
        assert in_worker(node, client, [["EXISTS", "elsewhere", "key:2", "key:3"]]) == [2]
        client.call("SELECT", 0)

        around = raw_replies(node, ["SET", "new", 1], ["MULTI"], *MUCH, ["GET", "new"], ["EXEC"], ["SET", "new", 2], ["GET", "new"])
        assert around.endswith(b"$1\r\n1\r\n+OK\r\n$1\r\n2\r\n+OK\r\n")

        node.call("ACL", "SETUSER", "some", "on", "nopass", "+@all", "~wide", "~numbers")
        client.call("AUTH", "some", "any")
        assert "denied" in str(in_worker(node, client, [["SORT_RO", "numbers", "GET", "key:*"]])[0])

        tracker = Client(node.address)
        tracker.call("CLIENT", "TRACKING", "ON")
        assert in_worker(node, tracker, [["STRLEN", "key:7"]]) == [1000]
        assert node.info("stats")["tracking_total_keys"] == "2"

        listener, monitor = Client(node.address), Client(node.address)
        node.call("CONFIG", "SET", "notify-keyspace-events", "Em")
        listener.call("SUBSCRIBE", "__keyevent@0__:keymiss")
        monitor.call("MONITOR")
        assert in_worker(node, tracker, [["EXISTS", "key:7", "absent"]]) == [1]
        assert listener.receive()[-1] == b"absent"
        shown = [monitor.receive() for _ in range(len(MUCH) + 3)]
        assert b'"INFO"' in shown[0] and shown[-1].endswith(b'"EXISTS" "key:7" "absent"')


TESTS = [every_read_ends_a_long_transaction_as_it_ends_a_short_one, long_transactions_are_counted_and_judged_as_others]
