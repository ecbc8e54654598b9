"""turnover_tests.py -- more nodes come and go than a node's tables of addresses and ports hold. AVOW_TURNOVER sets how many."""
from __future__ import annotations

import contextlib
import os

from avow import ONE_LEADER, Client, Cluster, Node
from shed_tests import refusal
from snapshot_tests import wait_for

ROUNDS = int(os.environ.get("AVOW_TURNOVER", "36"))


def check_neighbours(new: Node, old: Node) -> None:
    """Messages reach the new node's clients, and the old one knows its address."""
    with contextlib.closing(Client(new.address, 30)) as client:
        client.send("BLPOP", "queue", 0)
        old.call("RPUSH", "queue", "job")
        assert client.receive() == [b"queue", b"job"]
        client.call("SUBSCRIBE", "news")
        wait_for("the subscriber is not known", lambda: old.call("PUBLISH", "news", "hello") == 1, 10)
        assert client.receive() == [b"message", b"news", b"hello"]
    wait_for("the address is not known", lambda: b":%d@" % new.number in old.call("CLUSTER", "NODES"), 10)


def nodes_find_each_other_after_many_replacements() -> None:
    """So little is written that the log keeps every configuration."""
    with Cluster(4, namespaces=False, steady_disk=True, options=[*ONE_LEADER, "--cluster-enabled", "yes"]) as cluster:
        for node in cluster.nodes:
            node.options = ["--announce-port", str(node.number)]  # none that others could guess
        cluster.form()
        founder, *others = cluster.nodes
        for i in range(ROUNDS):
            node = others[i % len(others)]
            assert founder.call("RAFT", "REMOVE", node.info("raft")["raft_node_id"]) == b"OK"
            node.kill()
            node.wipe()
            node.start()
            cluster.add(node)
            cluster.wait_writable()
            check_neighbours(node, founder)
        for node in cluster.nodes:
            node.kill()
        for node in others:
            node.start()
        cluster.wait_writable(nodes=others)
        founder.start()
        cluster.wait_writable()
        cluster.check_equal()
        cluster.check_logs()


def the_largest_cluster_tells_how_to_replace_a_member() -> None:
    with Cluster(15, namespaces=False, options=[*ONE_LEADER, "--auto-heal", "yes"], steady_disk=True) as cluster:
        cluster.form()
        first, lost = cluster.nodes[0], cluster.nodes[2]
        assert b"free place" not in first.call("RAFT", "DOCTOR")
        lost.kill()
        lost.wipe()
        lost.start()
        wait_for("no advice", lambda: b"first RAFT REMOVE it, then RAFT ADD" in first.call("RAFT", "DOCTOR"))
        advice = "first RAFT REMOVE 3, then RAFT ADD " + lost.peer_address
        wait_for("no way is told", lambda: refusal(first, "RAFT", "REPLACE", 3, lost.peer_address).endswith(advice))
        assert first.call("RAFT", "REMOVE", 3) == b"OK"
        assert first.call("RAFT", "ADD", lost.peer_address) == b"OK"
        cluster.wait_writable()


TESTS = [nodes_find_each_other_after_many_replacements, the_largest_cluster_tells_how_to_replace_a_member]
