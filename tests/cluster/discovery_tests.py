"""discovery_tests.py -- the addresses that clients of Redis Cluster and of Sentinel are given are those of the nodes."""
from __future__ import annotations

import contextlib
import logging
import re
import socket
from typing import Any

from avow import ONE_LEADER, Client, Cluster, Node, ReplyError, Skipped, free_ports, redis_py
from backup_tests import backup, check
from io_threads_tests import client_over, connects
from settings_tests import forwarded
from shed_tests import refusal, sheds
from snapshot_tests import wait_for
from tls_tests import Secure, certificate


def sentinel_list(node: Node, kind: str) -> list[dict[bytes, Any]]:
    return [dict(zip(told[::2], told[1::2])) for told in node.call("SENTINEL", kind, *(["any"] if kind != "MASTERS" else []))]


def ports_in(cluster_nodes: str) -> set[int]:
    return {int(port) for port in re.findall(r":(\d+)@", cluster_nodes)}


def each_node_may_have_any_ports() -> None:
    with Cluster(3, namespaces=False, options=[*ONE_LEADER, "--cluster-enabled", "yes"]) as cluster:
        tls = cluster.directory + "/tls"
        secure = [Secure(cluster, node, tls) for node in reversed(cluster.nodes)]
        peer_ports, sentinel_ports = (dict(zip(cluster.nodes, free_ports(3))) for _ in range(2))
        for node in cluster.nodes:
            node.options += ["--peer-port", str(peer_ports[node]), "--sentinel-port", str(sentinel_ports[node])]
            node.start()
        cluster.wait_writable(nodes=cluster.nodes[:1])
        for node in cluster.nodes[1:]:
            assert cluster.nodes[0].call("RAFT", "ADD", "%s:%d" % (node.host, peer_ports[node])) == b"OK"
            cluster.wait_ready(node)  # it votes a moment before it serves
        cluster.restart_often(cluster.nodes[2], 1)
        ports = {node.port for node in cluster.nodes}
        wait_for("wrong ports", lambda: all(ports_in(node.call("CLUSTER", "NODES").decode()) == ports for node in cluster.nodes), 10)
        for asked in secure:
            node = asked.node
            assert {int(port) for port in re.findall(rb"@(\d+)", node.call("CLUSTER", "NODES"))} == {*peer_ports.values()}
            assert node.call("CLUSTER", "COUNT-FAILURE-REPORTS", node.call("CLUSTER", "MYID")) == 0
            assert {int(told[b"port"]) for kind in ("MASTERS", "REPLICAS") for told in sentinel_list(node, kind)} <= ports
            assert {int(told[1]) for told in node.call("ROLE")[2]} == ports - {node.port}
            assert {int(told[b"port"]) for told in sentinel_list(node, "SENTINELS")} == {*sentinel_ports.values()} - {sentinel_ports[node]}
            assert ports_in(asked.cli(*certificate(tls), "CLUSTER", "NODES")) == {other.port for other in secure}
        cluster.check_logs()


def cluster_forget_takes_the_id_of_a_node() -> None:
    with Cluster(3, namespaces=False, options=["--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        first, _, last = cluster.nodes
        name = last.call("CLUSTER", "MYID")
        wait_for("it is not listed", lambda: name in first.call("CLUSTER", "NODES"))
        last.kill()
        assert refusal(first, "CLUSTER", "FORGET", "f" * 40) == "ERR Unknown node " + "f" * 40
        assert first.call("CLUSTER", "FORGET", name) == b"OK"
        wait_for("it is still a member", lambda: first.info("raft")["raft_voters"] == "2")


def a_cluster_is_formed_over_ipv6_with_the_commands_of_redis() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        raise Skipped("there is no IPv6") from None
    with Cluster(3, namespaces=False, options=["--cluster-enabled", "yes", "--protected-mode", "yes", *ONE_LEADER]) as cluster:
        first, second, third = cluster.nodes
        for node in cluster.nodes:
            node.host = "::1"
            node.start()
        cluster.wait_writable(nodes=[first])
        assert first.call("RAFT", "ADD", "[::1]:%d" % (second.port + 10000)) == b"OK"
        assert first.call("CLUSTER", "MEET", "::1", third.port) == b"OK"
        cluster.wait_writable()
        assert second.call("CLUSTER", "FAILOVER") == b"OK"
        leader = [b"::1", b"%d" % second.port]
        wait_for("it does not lead", lambda: second.info("raft")["raft_role"] == "leader"
                 and second.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") == leader)
        wait_for("they are not listed", lambda: len(second.call("CLUSTER", "REPLICAS", second.call("CLUSTER", "MYID"))) == 2)
        assert b" ::1:%d@%d myself,master " % (second.port, second.port + 10000) in second.call("CLUSTER", "NODES")
        assert second.call("RAFT", "CLOCK", "NOW") == b"OK"
        client = Client(second.address)
        assert b" laddr=[::1]:%d " % second.port in client.call("CLIENT", "INFO")
        assert second.call("CLIENT", "KILL", "[::1]:%d" % client.socket.getsockname()[1]) == b"OK"
        assert client.socket.recv(1) == b""


def sentinel_names_a_node_that_announces_no_host() -> None:
    """Alone, it has no peer to tell it its address."""
    with Cluster(1, options=["--bind", "0.0.0.0", "--announce-host", ""]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        assert node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") == [node.host.encode(), b"%d" % node.port]
        assert sentinel_list(node, "MASTERS")[0][b"ip"] == node.host.encode()


def an_announce_host_that_is_no_host_is_named() -> None:
    with Cluster(2, namespaces=False) as cluster:
        first, second = cluster.nodes
        first.start("--announce-host", first.peer_address)
        second.start()
        cluster.wait_writable(nodes=[first])
        warning = "announce-host: '%s' is not a host name" % first.peer_address
        assert warning in first.log_tail(1000)
        assert warning in first.call("RAFT", "DOCTOR").decode()
        assert "must be host:peer-port" in refusal(first, "RAFT", "ADD", second.peer_address + ":1")
        assert "Invalid node address" in refusal(first, "CLUSTER", "MEET", second.peer_address, 1)
        operator = Client(first.address)
        operator.socket.settimeout(60)
        assert "the announce-host of node 1" in refusal(operator, "RAFT", "ADD", second.peer_address)
        first.kill()
        first.start()
        cluster.wait_writable()
        assert first.call("RAFT", "ADD", second.peer_address) == b"OK"


def an_announce_host_that_the_new_node_cannot_reach_is_named() -> None:
    with Cluster(2, namespaces=False) as cluster:
        first, second = cluster.nodes
        first.start("--announce-host", "127.0.0.2")
        second.start()
        cluster.wait_writable(nodes=[first])
        told = refusal(first, "RAFT", "ADD", second.peer_address)
        assert "must reach node 1 at 127.0.0.2:%d; check announce-host" % (first.port + 10000) in told, told
        assert b"it can reach this node: announce-host" in first.call("RAFT", "DOCTOR")
        first.kill()
        first.start("--announce-host", "")  # the address stays
        cluster.wait_writable(nodes=[first])
        assert refusal(first, "RAFT", "ADD", second.peer_address) == told
        first.kill()
        first.start()
        cluster.add(second)
        cluster.wait_writable()


def the_doctor_tells_why_a_member_is_not_reached() -> None:
    with Cluster(3, namespaces=False, options=ONE_LEADER) as cluster:
        cluster.form()
        first, _, third = cluster.nodes

        def wait_for_advice(text: str) -> None:
            wait_for("the doctor does not say: " + text, lambda: text.encode() in first.call("RAFT", "DOCTOR"))

        third.kill()
        wait_for_advice("The last attempt to connect: Connection refused.")
        third.start("--cluster-secret", "another secret")
        wait_for_advice("the same cluster-secret.\n   -> a node runs there, but refuses this one")
        third.kill()
        peer_port = str(third.port + 10000)
        third.start("--port", peer_port, "--peer-port", str(third.port), "--announce-peer-port", peer_port)
        wait_for_advice("this is a port for clients")
        third.kill()
        third.wipe()
        third.start()
        wait_for_advice("an empty node answers in its place")
        assert refusal(first, "RAFT", "REPLACE", 2, third.peer_address).endswith("RAFT REPLACE 3 " + third.peer_address)
        assert first.call("RAFT", "ADD", "localhost:%d" % (third.port + 10000)) == b"OK"  # by another name
        wait_for_advice("Node 4 is at its address.\n   -> if that was added in its place: RAFT REMOVE 3")


def nodes_meet_on_any_address_of_bind() -> None:
    with Cluster(3, namespaces=False) as cluster:
        for node, addresses in zip(cluster.nodes, ("127.0.0.2 127.0.0.1", "-::1 127.0.0.1", "-127.0.0.1 127.0.0.3")):
            node.options = ["--bind", addresses]
        cluster.form()
        cluster.check_equal()
        assert all("cannot use an address" not in node.log_tail(1000) for node in cluster.nodes)


def a_node_restored_elsewhere_leaves_the_old_address() -> None:
    """Else its clients would be sent to the cluster of the backup, and no new member would find it."""
    with Cluster(1, namespaces=False, options=["--announce-host", "127.0.0.2"]) as old, \
            Cluster(2, namespaces=False, options=["--announce-host", ""]) as new:
        old.form()
        backup(old.nodes[0], old.directory + "/series")
        node = new.nodes[0]
        check("restore", old.directory + "/series", node.home)
        node.start()
        new.wait_ready(node)
        assert node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") == [b"127.0.0.1", b"%d" % node.port]
        new.nodes[1].start()
        new.add(new.nodes[1])
        for member in new.nodes:
            new.restart_often(member, 1)
        assert new.nodes[1].call("GET", "formed") == b"1"
        new.check_logs()


def a_node_that_is_cut_off_or_removed_draws_no_clients() -> None:
    """It is the first in the clients' lists."""
    redis = redis_py()
    logging.getLogger("redis.cluster").disabled = True  # a traceback for each node that it passes over
    with Cluster(3, options=["--cluster-enabled", "yes"], steady_disk=True) as cluster:
        if not cluster.namespaces:
            raise Skipped("a partition needs network namespaces")
        cluster.form()
        first, *others = cluster.nodes

        def check_clients() -> None:
            cluster.wait_writable(nodes=others)
            assert redis.Sentinel([node.address for node in cluster.nodes]).discover_master("mymaster") != first.address
            assert first.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") is None
            assert refusal(first, "SENTINEL", "MASTER", "any").split()[0] in ("IDONTKNOW", "ERR")
            seeds = [redis.cluster.ClusterNode(*node.address) for node in cluster.nodes]
            assert redis.RedisCluster(startup_nodes=seeds).set("k", "v")

        for other in others:
            cluster.cut(first.number, other.number)
            cluster.cut(other.number, first.number)
        wait_for("it names itself", lambda: first.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") is None, 10)
        check_clients()
        cluster.heal()
        cluster.wait_writable()
        assert sentinel_list(first, "MASTERS")[0][b"flags"] == b"master"
        others[0].call("RAFT", "REMOVE", 1)
        wait_for("it does not learn of its removal", lambda: first.info("raft")["raft_service"] == "removed")
        check_clients()


def listed_ports(node: Node) -> list[set[int]]:
    """By each command that lists nodes."""
    shard, = node.call("CLUSTER", "SHARDS")
    others = [{int(told[b"port"]) for told in sentinel_list(node, "SENTINELS")}, {int(told[1]) for told in node.call("ROLE")[2]}]
    return [ports_in(node.call("CLUSTER", "NODES").decode()), {told[1] for told in node.call("CLUSTER", "SLOTS")[0][2:]},
            {told[3] for told in shard[3]}, *(ports | {node.port} for ports in others),
            {int(told[b"port"]) for told in sentinel_list(node, "REPLICAS") + sentinel_list(node, "MASTERS")}]


def a_follower_that_hangs_is_not_listed() -> None:
    """Of four, so that two followers are left that have nothing to say to each other."""
    def wait_listed(nodes: list[Node]) -> None:
        def are_listed() -> bool:
            with contextlib.suppress(ReplyError):  # an election
                return all(ports == {node.port for node in nodes} for asked in nodes for ports in listed_ports(asked))
            return False
        wait_for("the lists are not those of the nodes that run", are_listed, 30)

    with Cluster(4, namespaces=False, options=["--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        hanging, *others = *cluster.followers(), cluster.leader()
        wait_listed(cluster.nodes)
        hanging.pause()
        wait_listed(others)
        hanging.resume()
        wait_listed(cluster.nodes)


def a_node_that_starts_or_is_empty_lets_sentinel_clients_ask_the_next() -> None:
    redis = redis_py()
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        node, *others = cluster.nodes
        for one in cluster.nodes:
            one.kill()
        node.start()
        assert node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") is None
        assert node.call("CLIENT", "SETINFO", "LIB-NAME", "any") == b"OK"
        node.kill()
        node.wipe()
        for one in cluster.nodes:
            one.start()
        cluster.wait_writable(nodes=others)
        assert node.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "any") is None
        sentinel = redis.Sentinel([one.address for one in cluster.nodes])
        assert sentinel.master_for("mymaster").set("k", "v") and sentinel.discover_slaves("mymaster")


def form_with_sentinels(cluster: Cluster) -> list[tuple[str, int]]:
    addresses = [("127.0.0.1", port) for port in free_ports(len(cluster.nodes))]
    for node, (_, port) in zip(cluster.nodes, addresses):
        node.options += ["--sentinel-port", str(port)]
    cluster.form()
    return addresses


def an_open_sentinel_names_the_leader_and_its_changes_without_the_password() -> None:
    redis = redis_py()
    with Cluster(3, namespaces=False, options=["--sentinel-open", "yes"], steady_disk=True) as cluster:
        addresses = form_with_sentinels(cluster)
        leader, node = cluster.leader(), cluster.followers()[0]
        admin, listener = Client(node.address), Client(addresses[node.number - 1])
        assert listener.call("PSUBSCRIBE", "*") == [b"psubscribe", b"*", 1]
        admin.call("CONFIG", "SET", "notify-keyspace-events", "KEA")
        admin.call("ACL", "SETUSER", "default", ">secret", "resetchannels", "&+*")
        for own in ({}, {"password": "of the former Sentinels"}):
            assert redis.Sentinel(addresses, sentinel_kwargs=own).master_for("mymaster", password="secret").set("k", "v")
        assert admin.call("PUBLISH", "+switch-master", "private") == admin.call("PUBSUB", "NUMPAT") == 0
        leader.kill()
        assert listener.receive()[3].startswith(b"mymaster 127.0.0.1 %d 127.0.0.1 " % leader.port)
        assert listener.call("PUNSUBSCRIBE") == [b"punsubscribe", b"*", 0]


def switch(old: int, new: int) -> list[bytes]:
    return [b"message", b"+switch-master", b"mymaster 127.0.0.1 %d 127.0.0.1 %d" % (old, new)]


def a_leader_that_is_heard_before_it_is_reached_is_told_when_it_is() -> None:
    with Cluster(3, namespaces=False, options=ONE_LEADER, steady_disk=True) as cluster:
        old, node, new = cluster.nodes
        inner, outer = free_ports(1)[0], new.port + 10000
        new.options += ["--peer-port", str(inner), "--announce-peer-port", str(outer)]
        with forwarded(outer, inner):
            cluster.form()
        node.kill()
        node.start()
        cluster.wait_ready(node)
        listener = Client(node.address)
        listener.call("SUBSCRIBE", "+switch-master")
        assert old.call("RAFT", "TRANSFER", new.number) == b"OK"
        wait_for("it does not hear the leader", lambda: "leader=%d" % new.number in node.log_tail())
        with forwarded(outer, inner):
            told = listener.receive()
        assert told == switch(old.port, new.port), told


def a_founder_that_announces_no_host_tells_of_its_successor() -> None:
    """When it began to lead, it knew no address of its own."""
    with Cluster(2, namespaces=False, options=[*ONE_LEADER, "--announce-host", ""], steady_disk=True) as cluster:
        old, new = cluster.nodes
        cluster.form()
        listener = Client(old.address)
        listener.call("SUBSCRIBE", "+switch-master")
        assert old.call("RAFT", "TRANSFER", new.number) == b"OK"
        assert listener.receive() == switch(old.port, new.port)


def a_switch_is_told_over_tls_with_the_ports_of_tls() -> None:
    with Cluster(2, namespaces=False, options=[*ONE_LEADER, "--tls-auth-clients", "no"], steady_disk=True) as cluster:
        old, new = (Secure(cluster, node, cluster.directory + "/tls") for node in cluster.nodes)
        cluster.form()
        plain, secured = (client_over(connect()) for connect in connects(old.node, old.port, old.ca))
        for listener in (plain, secured):
            listener.call("SUBSCRIBE", "+switch-master")
        assert old.node.call("RAFT", "TRANSFER", new.node.number) == b"OK"
        told = [plain.receive(), secured.receive()]
        assert told == [switch(old.node.port, new.node.port), switch(old.port, new.port)], told


def an_open_sentinel_has_nothing_else_whatever_the_password() -> None:
    allowed = {"auth", "hello", "info", "ping", "psubscribe", "punsubscribe", "quit", "role", "subscribe", "unsubscribe",
               "client|id", "client|getname", "client|setname", "client|setinfo"}
    with Cluster(1, namespaces=False, options=["--sentinel-open", "yes"]) as cluster:
        client = Client(form_with_sentinels(cluster)[0])
        admin = Client(cluster.nodes[0].address)
        names = {name.decode() for name in admin.call("COMMAND", "LIST") if not name.startswith(b"sentinel")}
        for password in ("", "secret"):
            admin.call("CONFIG", "SET", "requirepass", password)
            assert client.call("AUTH", "secret") == b"OK" and b"sentinel" in client.call("HELLO", 2, "AUTH", "default", "secret")
            for name in names - allowed:
                assert refusal(client, *name.split("|")).startswith("ERR unknown command"), name
        assert client.call("ROLE") == [b"sentinel", [b"mymaster"]]
        assert re.findall(rb"(\w+):", client.call("INFO", "everything")) == [b"redis_version", b"redis_mode", b"sentinel_masters"]
        assert "at most 256" in refusal(client, "SUBSCRIBE", "c" * 257)
        assert [client.call("SUBSCRIBE", i)[2] for i in range(1, 33)] == list(range(1, 33))
        assert "at most 32" in refusal(client, "SUBSCRIBE", "more")
        assert cluster.nodes[0].terminate() == 0


def the_sentinel_port_asks_for_the_password_by_default() -> None:
    with Cluster(1, namespaces=False) as cluster:
        address = form_with_sentinels(cluster)[0]
        cluster.nodes[0].call("CONFIG", "SET", "requirepass", "secret")
        client = Client(address)
        assert refusal(client, "SENTINEL", "MASTERS").startswith("NOAUTH")
        assert client.call("AUTH", "secret") == b"OK" and client.call("GET", "formed") == b"1"


def a_sentinel_client_with_a_password_passes_over_a_node_that_sheds() -> None:
    redis = redis_py()
    with Cluster(3, namespaces=False, options=ONE_LEADER) as cluster:
        addresses = form_with_sentinels(cluster)
        first, admin = (Client(node.address) for node in cluster.nodes[:2])
        admin.call("CONFIG", "SET", "requirepass", "secret")
        first.call("AUTH", "secret")
        admin.call("RAFT", "REMOVE", 1)
        wait_for("it does not learn of its removal", lambda: b"raft_service:removed" in first.call("INFO", "raft"))
        assert refusal(Client(addresses[0]), "AUTH", "secret").startswith("CLUSTERDOWN")
        first.call("CONFIG", "SET", "shed-clients-after-ms", 1000)
        wait_for("it does not shed", lambda: sheds(first))
        admin.call("SET", "k", "v")
        sentinel = redis.Sentinel(addresses, sentinel_kwargs={"password": "secret"})
        assert sentinel.master_for("mymaster", password="secret").get("k") == b"v"
        assert refusal(cluster.nodes[0], "AUTH", "secret").startswith("CLUSTERDOWN")


def the_doctor_of_a_lone_or_removed_node_makes_nothing_up() -> None:
    with Cluster(3, namespaces=False, options=ONE_LEADER) as cluster:
        cluster.form()
        first, second, last = cluster.nodes
        assert first.call("RAFT", "REMOVE", 3) == b"OK"
        wait_for("it does not learn of its removal", lambda: last.info("raft")["raft_service"] == "removed")
        told = last.call("RAFT", "DOCTOR").decode()
        assert "was removed" in told and "is down" not in told and "members is under way" not in told, told
        wait_for("the change does not end", lambda: b"members is under way" not in second.call("RAFT", "DOCTOR")
                 and second.info("raft")["raft_voters"] == "2")
        first.kill()
        second.kill()
        second.start()
        told = second.call("RAFT", "DOCTOR").decode()
        assert "No leader" in told and "members is under way" not in told, told


TESTS = [a_node_restored_elsewhere_leaves_the_old_address, nodes_meet_on_any_address_of_bind, each_node_may_have_any_ports,
         an_announce_host_that_is_no_host_is_named, an_announce_host_that_the_new_node_cannot_reach_is_named,
         the_doctor_tells_why_a_member_is_not_reached,
         sentinel_names_a_node_that_announces_no_host, a_node_that_is_cut_off_or_removed_draws_no_clients,
         a_node_that_starts_or_is_empty_lets_sentinel_clients_ask_the_next, the_sentinel_port_asks_for_the_password_by_default,
         an_open_sentinel_names_the_leader_and_its_changes_without_the_password, an_open_sentinel_has_nothing_else_whatever_the_password,
         a_sentinel_client_with_a_password_passes_over_a_node_that_sheds,
         a_leader_that_is_heard_before_it_is_reached_is_told_when_it_is, a_cluster_is_formed_over_ipv6_with_the_commands_of_redis,
         a_switch_is_told_over_tls_with_the_ports_of_tls, cluster_forget_takes_the_id_of_a_node, a_follower_that_hangs_is_not_listed,
         the_doctor_of_a_lone_or_removed_node_makes_nothing_up, a_founder_that_announces_no_host_tells_of_its_successor]
