"""event_tests.py -- keyspace events (notify-keyspace-events) where a request runs more than once."""
from __future__ import annotations

from avow import Client, Cluster
from snapshot_tests import wait_for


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
        keys = ["%01000d" % i for i in range(1500)]  # more than are held back
        client.call("MGET", *keys)
        assert events(listener, client) == ["0 keymiss " + key for key in keys]


TESTS = [a_read_that_runs_again_tells_its_misses_once]
