"""waiting_tests.py -- a node that waits, for whatever, leaves the processor to others."""
import random
import time

from avow import ONE_LEADER, Client, Cluster, Node
from digest_tests import count_up, damage
from snapshot_tests import OPTIONS, wait_for, write_much

LOOK_SECONDS = 1.0
SHARE_MAX = 0.3  # of a processor: heartbeats take a hundredth, a loop that never sleeps all that it gets


def main_thread_seconds(node: Node) -> float:
    with open("/proc/%d/schedstat" % node.process.pid) as times:
        return int(times.read().split()[0]) / 1e9


def rest(nodes: list[Node], when: str) -> None:
    """Work that ends, such as a flush, is passed over."""
    for _ in range(5):
        before = [main_thread_seconds(node) for node in nodes]
        time.sleep(LOOK_SECONDS)
        shares = [(main_thread_seconds(node) - then) / LOOK_SECONDS for node, then in zip(nodes, before)]
        if max(shares) < SHARE_MAX:
            return
    raise AssertionError("%s: parts of a processor: %s" % (when, shares))


def asking(node: Node, *commands: str) -> list[Client]:
    """A client for each command, whose reply is not awaited; ";" joins those of a pipeline."""
    clients = [Client(node.address) for _ in commands]
    for client, pipeline in zip(clients, commands):
        for command in pipeline.split(";"):
            client.send(*command.split())
    return clients


def nodes_rest_while_a_snapshot_travels() -> None:
    with Cluster(2, namespaces=False, options=OPTIONS + ("--snapshot-rate", "1mb")) as cluster:
        first, new = cluster.nodes
        first.start()
        new.start()
        cluster.wait_writable(nodes=[first])
        clients = asking(new, "GET a", "SET a 1", "SUBSCRIBE +switch-master")
        rest(cluster.nodes, "an empty node")
        write_much(first, 30, random.Random(1))
        first.call("SAVE")
        wait_for("the log is whole", lambda: int(first.info("raft")["raft_log_first_index"]) > 10)
        clients += asking(first, "RAFT ADD " + new.peer_address)
        wait_for("it awaits no snapshot", lambda: new.info("raft").get("raft_service") == "loading")
        clients += asking(new, "GET a", "SET a 1")
        rest(cluster.nodes, "a node joins")
        assert new.info("raft")["raft_service"] == "loading"
        cluster.check_logs()


def nodes_rest_while_their_clients_wait() -> None:
    with Cluster(3, namespaces=False, options=["--quorum-wait-ms", "60000"]) as cluster:
        cluster.form()
        leader, (one, other) = cluster.leader(), cluster.followers()
        blocking = ["BLPOP none 0;PING", "XREAD BLOCK 0 STREAMS none $;PING", "SET a 1;WAIT 5 0;PING", "SUBSCRIBE news", "MONITOR"]
        clients = [client for node in cluster.nodes for client in asking(node, *blocking)]
        rest(cluster.nodes, "blocked clients")
        one.call("CLIENT", "PAUSE", 3000)
        clients += asking(one, "GET a", "SET a 1")
        rest(cluster.nodes, "paused clients")
        other.kill()
        rest([leader, one], "a dead follower")
        leader.pause()
        clients += asking(one, "GET a;GET b", "SET a 1;GET a", "SAVE", "SENTINEL MASTERS")
        rest([one], "no majority")
        leader.resume()
        cluster.check_logs()


def nodes_rest_when_they_are_out_of_service() -> None:
    with Cluster(4, namespaces=False, options=[*ONE_LEADER, "--digest-every", "8"]) as cluster:
        cluster.form()
        leader, (removed, bad, _) = cluster.leader(), cluster.followers()
        leader.call("RAFT", "REMOVE", removed.info("raft")["raft_node_id"])
        damage(cluster, bad)
        count_up(leader, 40)
        wait_for("quarantine", lambda: bad.info("raft")["raft_service"] == "quarantined")
        clients = [asking(node, "GET a", "SET a 1") for node in (removed, bad)]
        rest(cluster.nodes, "%d nodes that do not serve" % len(clients))


TESTS = [nodes_rest_while_a_snapshot_travels, nodes_rest_while_their_clients_wait, nodes_rest_when_they_are_out_of_service]
