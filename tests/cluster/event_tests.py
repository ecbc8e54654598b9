"""event_tests.py -- keyspace events (notify-keyspace-events) where a request runs more than once, or misses keys."""
from __future__ import annotations

import contextlib

from avow import Client, Cluster, ReplyError
from import_tests import Source, sources
from snapshot_tests import wait_for

FILLING = ["FLUSHALL", "SET text 1", "SADD set a", "RPUSH list 1 2 3", "SET weight:2 5", "HSET row:3 field 1"]
MISSES = [
    "GETRANGE no a b", "LPOS no a RANK 0", "ZRANGE no + +", "HSCAN no a", "XRANGE no a b", "BITFIELD no GET a 0", "SORT no BY",
    "SET no 1 GET EXAT -1", "COPY no no", "BITOP NONE to no", "ZRANGESTORE no no 0 a", "XREAD STREAMS no other > 0",
    "SUNION no text other", "PFCOUNT no text other", "ZINTERSTORE no 3 no text other", "XREADGROUP GROUP g c STREAMS no other 0 0",
    "XINFO STREAM no", "XAUTOCLAIM no g c 0 a", "XACK no g 0", "LINDEX no a", "MGET no text no other", "SINTER no set other",
    "SUNIONSTORE no no set", "SET no 1 GET", "BITOP OR to no text other", "SORT no BY weight:*", "SORT list BY weight:*",
    "SORT_RO list BY row:*->field GET # GET weight:* GET constant", "SORT list BY nosort LIMIT 1 2 GET row:*->other",
    "SORT list BY weight:* GET no:* STORE to", "SORT list BY weight:* STORE weight:1",
]


def events(listener: Client, writer: Client) -> list[str]:
    """Those since the last call, as "db event key"."""
    writer.call("SET", "end", 1)
    told = []
    while (message := listener.receive())[3] != b"end":
        told.append("%s %s" % (message[2].decode().removeprefix("__keyevent@").replace("__:", " "), message[3].decode()))
    return told


def a_read_that_runs_again_tells_its_misses_once() -> None:
    with Cluster(1, namespaces=False, options=["--notify-keyspace-events", "E$xm"]) as cluster:
        cluster.form()
        client, listener = (Client(cluster.nodes[0].address) for _ in range(2))
        listener.call("PSUBSCRIBE", "__keyevent@*")
        for _ in range(2):  # the first run also stores the source
            client.call("EVAL", "redis.call('select', 3) redis.call('get', 'a') redis.call('set', 'b', 1)", 0)
            assert events(listener, client) == ["3 keymiss a", "3 set b"]
            client.call("EVAL", "redis.call('get', 'a') redis.call('get', 'b')", 0)
            assert events(listener, client) == ["0 keymiss a", "0 keymiss b"]
        client.call("WATCH", "a")
        assert events(listener, client) == [], "it reads nothing for its client"
        client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
        client.call("SET", "k", "v", "PX", 1)
        wait_for("it does not expire", lambda: client.call("GET", "k") is None)
        assert events(listener, client).count("0 keymiss k") == 1
        keys = ["%01000d" % i for i in range(1500)]  # more than are held back for a script
        client.call("MGET", *keys)
        assert events(listener, client) == ["0 keymiss " + key for key in keys]
        client.call("EVAL", "redis.call('mget', unpack(ARGV))", 0, *keys)
        assert events(listener, client) == ["0 keymiss " + key for key in keys]


def misses_at(address: tuple[str, int]) -> dict[str, list[str]]:
    """The events of each of MISSES: alone, in a transaction, and in a script."""
    told = {}
    with contextlib.closing(Client(address)) as client, contextlib.closing(Client(address)) as listener:
        client.call("CONFIG", "SET", "notify-keyspace-events", "EAm")
        listener.call("PSUBSCRIBE", "__keyevent@*")
        for case in (form % miss for miss in MISSES for form in ("%s", "MULTI;%s;EXEC", "EVAL return(redis.call(unpack(ARGV))) 0 %s")):
            for line in FILLING:
                client.call(*line.split())
            events(listener, client)
            for line in case.split(";"):
                with contextlib.suppress(ReplyError):
                    client.call(*line.split())
            told[case] = events(listener, client)
    return told


def misses_are_told_as_by_redis() -> None:
    with Source(sources()[0]) as redis, Cluster(1, namespaces=False, steady_disk=True) as cluster:
        cluster.form()
        ours, theirs = misses_at(cluster.nodes[0].address), misses_at(redis.address)
        differences = [f"{case}\n  here:  {ours[case]}\n  Redis: {theirs[case]}" for case in ours if ours[case] != theirs[case]]
        assert not differences, "\n".join(differences)


TESTS = [a_read_that_runs_again_tells_its_misses_once, misses_are_told_as_by_redis]
