"""network_tests.py -- links between nodes that carry less than clients offer."""

import os
from concurrent.futures import ThreadPoolExecutor

from avow import Client, Cluster, Node, Skipped, can_use_namespaces, run, run_quietly

MIB = 1 << 20
OVERHEAD_MAX = 1.25  # headers of packets and frames, heartbeats, what TCP repeats


def narrow(cluster: Cluster, megabits: int) -> None:
    """What each node sends to the others together; its clients' traffic is not limited."""
    for node in cluster.nodes:
        tc = ["ip", "netns", "exec", node.namespace, "tc"]
        if not run_quietly(*tc, *"qdisc add dev eth0 root handle 1: htb".split()):
            raise Skipped("this kernel cannot limit bandwidth")
        run(*tc, *f"class add dev eth0 parent 1: classid 1:1 htb rate {megabits}mbit".split())
        run(*tc, *f"qdisc add dev eth0 parent 1:1 bfifo limit {megabits * 125 * 50}".split())  # 50 ms
        for other in cluster.nodes:
            run(*tc, *f"filter add dev eth0 parent 1: protocol ip u32 match ip dst {other.host} flowid 1:1".split())


def new_cluster() -> Cluster:
    if not can_use_namespaces():
        raise Skipped("needs network namespaces")
    return Cluster(3, steady_disk=True)


def received(node: Node) -> int:
    with open(f"/proc/{node.process.pid}/net/dev") as devices:
        return next(int(line.split(":")[1].split()[0]) for line in devices if "eth0:" in line)


def a_narrow_link_carries_each_write_once() -> None:
    """An entry of 1 MiB takes longer here than the leader waits for an answer."""
    with new_cluster() as cluster:
        cluster.form()
        narrow(cluster, 32)
        value = os.urandom(4 * MIB)
        for origin in (cluster.leader(), cluster.followers()[0]):
            before = {node: received(node) for node in cluster.nodes if node is not origin}
            assert origin.call("SET", "large", value) == b"OK"
            cluster.check_equal()
            for node, count in before.items():
                times = (received(node) - count) / len(value)
                assert 1 <= times <= OVERHEAD_MAX, f"node {node.number} got it {times:.2f} times"


def publishers_wait_for_a_narrow_link() -> None:
    """Entries wait behind messages, so little of what was answered may still be under way."""
    count, text = 400, b"x" * (64 << 10)
    with new_cluster() as cluster:
        cluster.form()
        narrow(cluster, 100)
        leader, follower = cluster.leader(), cluster.followers()[0]
        listener, publishers = Client(follower.address), [Client(leader.address) for _ in range(40)]
        listener.call("SUBSCRIBE", "news")
        with ThreadPoolExecutor() as pool:
            heard = pool.submit(lambda: [int(listener.receive()[2].rstrip(b"x")) for _ in range(count)])
            before = received(follower)
            for first in range(0, count, len(publishers)):
                for number, publisher in enumerate(publishers, first):
                    publisher.send("PUBLISH", "news", b"%d%s" % (number, text))
                for publisher in publishers:
                    publisher.receive()
            under_way = count * len(text) - (received(follower) - before)
            assert under_way < 12 * MIB, under_way
            assert sorted(heard.result()) == list(range(count))


TESTS = [a_narrow_link_carries_each_write_once, publishers_wait_for_a_narrow_link]
