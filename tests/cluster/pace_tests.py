"""pace_tests.py -- nodes that apply more slowly than others write (src/node/pace.h)."""
import os
import select
import time

import shim
from avow import ONE_LEADER, Client, Cluster, Node, ReplyError, patience
from disk_tests import SmallDisk, needs_mounts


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
        others = [node for node in cluster.nodes if node is not leader]
        for node in others:
            slow_down(cluster, node)
        client, end = Client(leader.address), time.monotonic() + patience(60)
        while int(leader.info("raft")["raft_paced_ms"]) < 500:
            assert time.monotonic() < end, "it is never slowed"
            assert client.call("SUNIONSTORE", "copy", "set") == 2000
        for node in others:
            node.terminate()
            node.start()
        cluster.check_equal()


def a_node_with_a_backlog_tells_its_clients_so() -> None:
    """Apply fills its cache again after each flush, which must not keep it from reading them."""
    with Cluster(3, namespaces=False, steady_disk=True) as cluster:
        leader = with_a_set(cluster)
        node = next(node for node in cluster.followers() if node is not leader)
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
                refusals += str(error).startswith("LOADING this node is behind")
            else:
                raise AssertionError("a read waited for the backlog, after %d refusals" % refusals)
        try:
            client.call("SET", "refused", "v")
        except ReplyError as error:
            assert str(error).startswith("LOADING this node is behind"), error
        assert node.info("raft")["raft_behind"] == "1" and node.info("persistence")["loading"] == "1"
        assert "This node is behind the others" in node.call("RAFT", "DOCTOR").decode()
        node.terminate()
        node.start()
        cluster.wait_ready(node)
        assert node.call("EXISTS", "refused") == 0


def the_leader_names_a_node_that_stays_late() -> None:
    with Cluster(3, namespaces=False, steady_disk=True, options=ONE_LEADER) as cluster:
        leader = with_a_set(cluster)
        node = cluster.followers()[0]
        finding = "Node %s has been late in applying the log" % node.info("raft")["raft_node_id"]
        Client(node.address).send("DEBUG", "SLEEP", patience(60))
        end = time.monotonic() + patience(30)
        while finding not in leader.call("RAFT", "DOCTOR").decode():
            assert time.monotonic() < end, leader.call("RAFT", "DOCTOR")
            leader.call("INCR", "counter")
            time.sleep(0.1)
        node.kill()


@needs_mounts
def a_backlog_does_not_fill_the_disk() -> None:
    """20 MB of data are written again and again, while the node's flushes stand still."""
    cluster = Cluster(3, namespaces=False, steady_disk=True, options=["--disk-reserve", "64mb", "--log-keep", "4mb"])
    node = cluster.nodes[1]
    node.options = ["--cache-size", "4mb"]
    with SmallDisk(node.home, 320) as disk, cluster:
        flushes = shim.BadDisk(node)
        cluster.form()
        flushes.set(shim.HANG, shim.SYNC, "state")
        client = Client(cluster.nodes[0].address)
        for number in range(3500):
            client.call("SET", number % 200, os.urandom(100000))
        assert disk.free() > 64 << 20, node.log_tail()
        assert "no room for more entries" in node.log_tail(1000)
        flushes.heal()
        for _ in range(300):  # flushes, compactions, the log's rewrite and a snapshot now want room at once
            assert disk.free() > 1 << 20, node.log_tail()
            time.sleep(0.01)
        cluster.wait_writable(patience(60))
        cluster.check_equal()


def a_learner_with_a_backlog_votes_only_when_a_voter_is_missing() -> None:
    with Cluster(4, namespaces=False, steady_disk=True, options=["--election-ticks", "100"]) as cluster:
        leader, *voters, learner = cluster.nodes
        for node in cluster.nodes:
            node.start()
        cluster.wait_writable(nodes=[leader])
        for node in voters:
            cluster.add(node)
        leader.call("RAFT", "ADD", learner.peer_address, "LEARNER")
        cluster.wait_writable()
        Client(learner.address).send("DEBUG", "SLEEP", patience(120))
        end = time.monotonic() + patience(30)
        while "has been late in applying the log" not in leader.call("RAFT", "DOCTOR").decode():
            assert time.monotonic() < end
            leader.call("INCR", "counter")
            time.sleep(0.1)
        operator = Client(leader.address)
        operator.send("RAFT", "PROMOTE", learner.number)
        assert not select.select([operator.socket], [], [], 3)[0], operator.receive()
        voters[0].kill()
        assert operator.receive() == b"OK"


def a_new_node_votes_when_it_has_applied_the_log() -> None:
    with Cluster(2, namespaces=False, steady_disk=True) as cluster:
        leader, new = cluster.nodes
        leader.start()
        cluster.wait_writable(nodes=[leader])
        end = time.monotonic() + 2
        while time.monotonic() < end:
            leader.call("EVAL", "for i = 1, 1000 do redis.call('INCR', 'n') end", 0)
        written = int(leader.info("raft")["raft_last_applied"])
        new.start()
        time.sleep(1)
        cluster.add(new)
        assert int(new.info("raft")["raft_last_applied"]) >= written


TESTS = [a_leader_writes_no_faster_than_its_followers_apply, a_node_with_a_backlog_tells_its_clients_so,
         the_leader_names_a_node_that_stays_late, a_backlog_does_not_fill_the_disk,
         a_learner_with_a_backlog_votes_only_when_a_voter_is_missing, a_new_node_votes_when_it_has_applied_the_log]
