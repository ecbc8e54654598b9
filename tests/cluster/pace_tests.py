"""pace_tests.py -- nodes that apply more slowly than others write (src/node/pace.h)."""
import time

from avow import Client, Cluster, Node, ReplyError, patience


def slow_down(cluster: Cluster, node: Node) -> None:
    """Each copy of the set fills its cache, and is flushed before the next."""
    node.terminate()
    node.start("--cache-size", "256kb", "--quorum-wait-ms", "100")
    cluster.wait_ready(node)


def with_a_set(cluster: Cluster) -> Node:
    cluster.form()
    leader = cluster.leader()
    leader.call("SADD", "set", *("%0200d" % number for number in range(2000)))
    return leader


def a_leader_writes_no_faster_than_its_followers_apply() -> None:
    with Cluster(3, namespaces=False, steady_disk=True) as cluster:
        leader = with_a_set(cluster)
        for node in cluster.followers():
            slow_down(cluster, node)
        client, end = Client(leader.address), time.monotonic() + patience(60)
        while int(leader.info("raft")["raft_paced_ms"]) < 500:
            assert time.monotonic() < end, "it is never slowed"
            assert client.call("SUNIONSTORE", "copy", "set") == 2000
        for node in cluster.followers():
            node.terminate()
            node.start()
        cluster.check_equal()


def a_node_with_a_backlog_tells_its_clients_so() -> None:
    """Apply fills its cache again after each flush, which must not keep it from reading them."""
    with Cluster(3, namespaces=False, steady_disk=True) as cluster:
        leader = with_a_set(cluster)
        node = cluster.followers()[0]
        slow_down(cluster, node)
        client, writer = Client(node.address), Client(leader.address)
        node.pause()
        for _ in range(800):
            writer.call("SUNIONSTORE", "copy", "set")
        node.resume()
        refusals = 0
        while refusals < 10:
            try:
                client.call("SCARD", "copy")
            except ReplyError as error:
                refusals += str(error).startswith("CLUSTERDOWN this node is behind")
            else:
                raise AssertionError("a read waited for the backlog, after %d refusals" % refusals)


TESTS = [a_leader_writes_no_faster_than_its_followers_apply, a_node_with_a_backlog_tells_its_clients_so]
