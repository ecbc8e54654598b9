"""shed_tests.py -- shed-clients-after-ms: a node that cannot serve sends its clients to the others."""
from __future__ import annotations

import time

from avow import ONE_LEADER, Client, Cluster, Node, ReplyError, Skipped, encode, redis_py
from block_tests import wait_blocked
from outage_tests import outcome, without_majority
from snapshot_tests import wait_for

PATIENT = ["--quorum-wait-ms", "600000"]  # no reply here comes by this timeout


def begin_shedding(cluster: Cluster) -> None:
    for node in cluster.nodes:
        node.call("CONFIG", "SET", "shed-clients-after-ms", 1000)


def sheds(client: Client) -> bool:
    return b"raft_sheds_clients:1" in client.call("INFO", "raft")


def is_closed(client: Client) -> bool:
    return client.socket.recv(1 << 16) == b""


def refusal(client: Client | Node, *words: str) -> str:
    try:
        raise AssertionError(client.call(*words))
    except ReplyError as e:
        return str(e)


def a_shedding_node_ends_the_users_of_data_and_keeps_its_operators() -> None:
    with Cluster(namespaces=False, options=PATIENT) as cluster:
        cluster.form()
        begin_shedding(cluster)
        node = cluster.leader()
        idle, blocked, subscriber, reader, writer, operator = (Client(node.address) for _ in range(6))
        idle.call("SET", "k", "v")
        subscriber.call("SUBSCRIBE", "news")
        blocked.send("BLPOP", "q", 0)
        wait_blocked(node, 1)
        assert not sheds(operator)
        with without_majority(cluster, node):
            time.sleep(0.05)
            reader.send("GET", "k")
            writer.send("INCR", "n")
            told = outcome(writer)
            assert outcome(reader) == "CLUSTERDOWN" and told in ("UNCERTAIN", "CLUSTERDOWN")
            assert all(is_closed(client) for client in (idle, blocked, subscriber, reader, writer))
            assert sheds(operator) and operator.call("PING") == b"PONG"
            for line in ("SET k other", "GET k", "EVAL return(1) 0", "SUBSCRIBE news", "PUBLISH news m"):
                assert refusal(node, *line.split()).startswith("CLUSTERDOWN"), line
            operator.call("CONFIG", "SET", "shed-clients-after-ms", 0)
            wait_for("it goes on shedding", lambda: not sheds(operator))
            patient = Client(node.address)
            patient.send("GET", "k")
        assert patient.receive() == b"v"
        assert told == "UNCERTAIN" or node.call("GET", "n") is None
        wait_for("the waiter stays", lambda: node.call("RPUSH", "q", "e") and node.call("LLEN", "q"))


def clients_of_redis_cluster_are_told_moved_before_they_are_closed() -> None:
    with Cluster(namespaces=False, options=[*PATIENT, "--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        begin_shedding(cluster)
        node, others = cluster.leader(), cluster.followers()
        first, second, queuing, operator = (Client(node.address) for _ in range(4))
        for client in (first, second, queuing):
            client.call("GET", "k")
        with without_majority(cluster, node):
            wait_for("it does not shed", lambda: sheds(operator))
            time.sleep(0.3)
            told = {refusal(first, "GET", "foo"), refusal(second, "EVAL", "return 1", "1", "foo")}
            assert told == {f"MOVED 12182 {other.host}:{other.port}" for other in others}
            assert is_closed(first) and is_closed(second)
            queuing.socket.sendall(b"".join(encode(line.split()) for line in ("WATCH n", "MULTI", "INCR n", "EXEC")))
            assert [outcome(queuing) for _ in range(4)] == [b"OK", b"OK", "MOVED", "MOVED"]
            port = operator.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any")[1]
            assert int(port) in [other.port for other in others]
        assert not sheds(operator) and node.call("GET", "n") is None


def a_client_without_the_password_learns_no_address() -> None:
    with Cluster(namespaces=False, options=[*PATIENT, "--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        begin_shedding(cluster)
        node, others = cluster.leader(), cluster.followers()
        operator = Client(node.address)
        operator.call("CONFIG", "SET", "requirepass", "secret")
        for other in others:
            other.kill()
        wait_for("it does not shed", lambda: sheds(operator))
        assert refusal(node, "GET", "k").startswith("CLUSTERDOWN")
        assert refusal(operator, "GET", "k").startswith("MOVED")
        for login in ("AUTH", "AUTH default", "HELLO 3 SETNAME n AUTH default"):
            client = Client(node.address)
            assert refusal(client, *login.split(), "wrong").startswith("CLUSTERDOWN")
            assert refusal(client, *login.split(), "secret").startswith("MOVED 0 ")
            assert refusal(client, "INFO").startswith("NOAUTH")
        for guess in range(20):
            refusal(node, "AUTH", str(guess))
        assert refusal(node, "AUTH", "secret").startswith("CLUSTERDOWN")  # guesses are limited here, too


def a_full_disk_sends_clients_to_the_leader_unless_a_majority_is_full() -> None:
    with Cluster(namespaces=False, options=["--cluster-enabled", "yes"], steady_disk=True) as cluster:
        cluster.form()
        leader, (first, second) = cluster.leader(), cluster.followers()
        first.kill()
        first.start("--disk-reserve", "1000000gb", "--shed-clients-after-ms", "500")
        operator = Client(first.address)
        wait_for("it finds no leader", lambda: first.info("raft")["raft_leader"] != "0")
        wait_for("it does not shed", lambda: sheds(operator))
        assert [refusal(first, "GET", "foo") for _ in range(2)] == [f"MOVED 12182 {leader.host}:{leader.port}"] * 2
        second.kill()
        second.start("--disk-reserve", "1000000gb")
        wait_for("it goes on shedding", lambda: not sheds(operator))
        assert first.call("GET", "formed") == b"1"


def an_ordinary_failover_sheds_nobody() -> None:
    with Cluster(namespaces=False, options=["--shed-clients-after-ms", "5000"]) as cluster:
        cluster.form()
        leader, node = cluster.leader(), cluster.followers()[0]
        client, subscriber = Client(node.address), Client(node.address)
        subscriber.call("SUBSCRIBE", "news")
        time.sleep(5)  # the time counts from the loss of the leader, not from the start
        leader.pause()
        assert client.call("INCR", "n") == 1 and client.call("PUBLISH", "news", "m") == 1
        assert subscriber.receive() == [b"message", b"news", b"m"]


def a_sentinel_client_leaves_a_leader_that_is_cut_off() -> None:
    redis = redis_py()
    with Cluster(options=PATIENT) as cluster:
        if not cluster.namespaces:
            raise Skipped("a partition needs network namespaces")
        cluster.form()
        begin_shedding(cluster)
        node, others = cluster.leader(), cluster.followers()
        client = redis.Sentinel([one.address for one in (node, *others)]).master_for("mymaster", socket_timeout=30)

        def writes() -> bool:
            try:
                return bool(client.set("k", "v"))
            except redis.RedisError:
                return False

        assert writes()
        for other in others:
            cluster.cut(node.number, other.number)
            cluster.cut(other.number, node.number)
        wait_for("the client stays", writes, 20)


def requests_that_wait_on_a_node_end_when_it_learns_of_its_removal() -> None:
    """Also without the setting."""
    with Cluster(namespaces=False, options=[*PATIENT, *ONE_LEADER]) as cluster:
        cluster.form()
        leader, node = cluster.leader(), cluster.followers()[0]
        reader, writer = Client(node.address), Client(node.address)
        assert reader.call("PING") == writer.call("PING")
        number = node.info("raft")["raft_node_id"]
        node.pause()
        leader.call("RAFT", "REMOVE", number)
        reader.send("GET", "k")
        writer.send("INCR", "n")
        leader.pause()
        node.resume()
        time.sleep(0.1)
        leader.resume()
        assert outcome(reader) in ("CLUSTERDOWN", None) and outcome(writer) in ("UNCERTAIN", "CLUSTERDOWN")


TESTS = [
    a_shedding_node_ends_the_users_of_data_and_keeps_its_operators,
    clients_of_redis_cluster_are_told_moved_before_they_are_closed,
    a_client_without_the_password_learns_no_address,
    a_full_disk_sends_clients_to_the_leader_unless_a_majority_is_full,
    an_ordinary_failover_sheds_nobody,
    a_sentinel_client_leaves_a_leader_that_is_cut_off,
    requests_that_wait_on_a_node_end_when_it_learns_of_its_removal,
]
