"""import_fault_tests.py -- avow-import into a cluster that stalls or refuses."""
from __future__ import annotations

import threading

from avow import Cluster
from import_tests import Source, run_import, sources, url_of

KEYS = 20000  # more than all connections have under way


def a_copy_outlasts_a_lost_majority() -> None:
    with Cluster(3, options=["--quorum-wait-ms", "500"]) as cluster, Source(sources()[0], "--enable-debug-command", "yes") as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("DEBUG", "POPULATE", KEYS)
        source.client.call("SAVE")
        for node in cluster.nodes[:2]:
            node.pause()
            threading.Timer(2, node.resume).start()
        text = run_import(source.file("dump.rdb"), "--to", url_of(cluster))
        assert "%d keys restored" % KEYS in text and " 0 differ" in text, text
        names = ["key:%d" % i for i in range(KEYS)]
        assert cluster.nodes[0].call("MGET", *names) == source.client.call("MGET", *names)


def a_value_that_cannot_be_compared_is_not_called_absent() -> None:
    with Cluster(1) as cluster, Source(sources()[0]) as source:
        cluster.form()
        cluster.nodes[0].call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-dump")
        source.client.call("SET", "key", 1)
        source.client.call("SAVE")
        url = "redis://mover:secret@%s:%d" % cluster.nodes[0].address
        text = run_import(source.file("dump.rdb"), "--to", url, "--verify", "all", status=2)
        assert "key 'key': is restored, but cannot be compared: NOPERM" in text, text
        assert "could not be compared: 1 values" in text, text


def a_command_that_fails_within_a_transaction_is_told() -> None:
    with Cluster(1) as cluster, Source(sources()[0], "--appendonly", "yes", "--appendfsync", "always") as source:
        cluster.form()
        cluster.nodes[0].call("SET", "list", "a string")
        for words in (["MULTI"], ["INCR", "count"], ["RPUSH", "list", 1], ["EXEC"]):
            source.client.call(*words)
        text = run_import(source.file("appendonlydir"), "--to", url_of(cluster), "--replace", status=1)
        assert "is refused: WRONGTYPE" in text, text
        assert "FLUSHALL" in text and "to go on" not in text, text


TESTS = [a_copy_outlasts_a_lost_majority, a_value_that_cannot_be_compared_is_not_called_absent,
         a_command_that_fails_within_a_transaction_is_told]
