"""settings_tests.py -- settings that no other scenario needs, from their text to what a client sees of them."""
from __future__ import annotations

import contextlib
import os
import select
import shutil
import socket
import socketserver
import ssl
import tempfile
import threading
import time
from collections.abc import Iterator

from avow import Client, Cluster, Node, ReplyError, free_ports, make_certificates, run
from follow_tests import is_connected, wait_until
from import_tests import Source, sources


def a_spare_takes_the_place_of_a_dead_voter() -> None:
    with Cluster(4, namespaces=False, options=["--replace-dead-after-ms", "1500"]) as cluster:
        first, second, third, spare = cluster.nodes
        for node in cluster.nodes:
            node.start()
        cluster.wait_writable(nodes=[first])
        cluster.add(second)
        cluster.add(third)
        assert first.call("RAFT", "ADD", spare.peer_address, "LEARNER") == b"OK"
        first.call("SET", "k", "kept")
        wait_until(lambda: spare.info("raft")["raft_role"] == "learner", "the spare is no learner")
        first.kill()
        wait_until(lambda: all("voter=0" in node.info("raft")["raft_peer_1"] for node in (second, third, spare)),
                   "the dead voter keeps its vote")
        wait_until(lambda: all(b"members is under way" not in node.call("RAFT", "DOCTOR") for node in (third, spare)),
                   "the old voters still count")
        second.kill()
        cluster.wait_writable(nodes=[third, spare])
        first.start()
        wait_until(lambda: "voter=1" in third.info("raft")["raft_peer_1"], "the one that is back replaces nobody")
        cluster.wait_writable(nodes=[first])
        assert first.call("GET", "k") == b"kept"


def a_lease_spares_rounds_and_ends_before_another_node_leads() -> None:
    with Cluster(namespaces=False, options=["--read-lease", "yes"]) as cluster:
        cluster.form()
        for value in (b"1", b"2", b"3"):
            leader = cluster.leader()
            other = next(node for node in cluster.nodes if node is not leader)
            client = Client(leader.address)

            def reads_alone() -> bool:
                before = int(leader.info("raft")["raft_messages_sent"])
                for _ in range(200):
                    client.call("GET", "k")
                return int(leader.info("raft")["raft_messages_sent"]) - before < 100

            assert value != b"1" or any(reads_alone() for _ in range(10))
            leader.pause()
            wait_until(lambda: other.call("SET", "k", value) == b"OK", "nobody takes over")
            client.send("GET", "k")
            leader.resume()
            assert client.receive() == value
            cluster.wait_writable()


@contextlib.contextmanager
def forwarded(port: int, to: int) -> Iterator[None]:
    """As a container's published port. The connections that stand outlive it."""
    class Forward(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", to)) as inner:
                other = {inner: self.request, self.request: inner}
                while data := (ready := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    other[ready].sendall(data)

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = daemon_threads = True

    with Server(("127.0.0.1", port), Forward) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def nodes_reach_each_other_at_announced_peer_ports() -> None:
    with Cluster(namespaces=False) as cluster, contextlib.ExitStack() as stack:
        for node, inner in zip(cluster.nodes, free_ports(3)):
            node.options += ["--peer-port", str(inner), "--announce-peer-port", str(node.port + 10000)]
            stack.enter_context(forwarded(node.port + 10000, inner))
        cluster.form()
        for node in cluster.nodes:
            node.kill()
            node.start()
            cluster.wait_writable()
        for node in cluster.nodes:
            known = {line.split(",")[0] for name, line in node.info("raft").items() if name.startswith("raft_peer_")}
            assert known == {"address=" + other.peer_address for other in cluster.nodes if other is not node}


def check_wrong_announcement(cluster: Cluster, port: int) -> None:
    first, new = cluster.nodes
    first.start()
    cluster.wait_writable(nodes=[first])
    new.start("--announce-peer-port", str(port))
    try:
        raise AssertionError(first.call("RAFT", "ADD", new.peer_address))
    except ReplyError as e:
        assert "node 2 announces 127.0.0.1:%d, and is not reached there" % port in str(e), e
    assert first.call("ROLE")[2] == []
    new.kill()
    new.start()
    cluster.add(new)
    cluster.wait_writable()


def a_new_node_that_announces_the_address_of_another_is_named() -> None:
    with Cluster(2, namespaces=False) as cluster:
        check_wrong_announcement(cluster, cluster.nodes[0].port + 10000)


def a_new_node_that_announces_a_silent_address_is_named() -> None:
    """Nobody refuses a connection, as behind a firewall or with a name that is not known."""
    with Cluster(2, namespaces=False) as cluster, socket.create_server(("127.0.0.1", 0)) as silent:
        check_wrong_announcement(cluster, silent.getsockname()[1])


def nodes_that_only_hints_lead_to_stay_connected() -> None:
    """What each announces is not reached by the others: a name while its server is down, an address for clients outside."""
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        for node in cluster.nodes:
            node.kill()
        hints = " ".join(node.peer_address for node in cluster.nodes)
        for node, closed in zip(cluster.nodes, free_ports(3)):
            node.start("--announce-peer-port", str(closed), "--peer", hints)
        cluster.wait_writable()
        time.sleep(2)  # of dozens of changes, if they go to and fro
        for node in cluster.nodes:
            assert node.log_tail(100000).count("a peer has a new address") <= 12, node.log_tail()
        cluster.check_equal()


def a_source_is_followed_with_a_replicas_rights_alone() -> None:
    with Source(sources()[0], "--repl-diskless-sync-delay", "0") as source, Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        source.client.call("SET", "before", 1)
        source.client.call("ACL", "SETUSER", "replica", "on", ">a secret", "+psync", "+replconf", "+ping")
        source.client.call("CONFIG", "SET", "requirepass", "another")
        node.call("CONFIG", "SET", "masteruser", "replica", "masterauth", "a secret")
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node), "it does not follow", 20)
        source.client.call("SET", "after", 2)
        wait_until(lambda: node.call("MGET", "before", "after") == [b"1", b"2"], "keys are missing")


def a_share_of_maxmemory_bounds_clients_but_not_replication() -> None:
    large = os.urandom(8 << 20)
    options = ["--maxmemory", "100mb", "--maxmemory-clients", "2%"]
    with Source(sources()[0], "--repl-diskless-sync-delay", "0") as source, Source(sources()[0]) as replica, \
            Cluster(1, namespaces=False, options=options) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        modest = Client(node.address)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node), "it does not follow")
        source.client.call("SET", "large", large)
        wait_until(lambda: node.call("STRLEN", "large") == len(large), "the value does not arrive")
        node.call("REPLICAOF", "NO", "ONE")
        replica.client.call("REPLICAOF", *node.address)
        wait_until(lambda: replica.client.call("EXISTS", "large"), "the replica gets no copy")
        node.call("COPY", "large", "copy")
        wait_until(lambda: replica.client.call("EXISTS", "copy"), "the replica gets no change")
        assert node.info("stats")["evicted_clients"] == "0"
        greedy = Client(node.address)
        greedy.send("GET", "large")
        assert greedy.socket.recv(1) == b""
        assert node.info("stats")["evicted_clients"] == "1"
        assert modest.call("GETRANGE", "large", 0, (1 << 20) - 1) == large[:1 << 20]


def nodes_use_encrypted_keys_a_second_certificate_and_a_folder_of_authorities() -> None:
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as top:
        os.mkdir(top + "/authorities")
        options = ["--tls-replication", "required", "--tls-ca-cert-file", "", "--tls-ca-cert-dir", top + "/authorities"]
        for prefix in ("tls", "tls-client"):
            own = f"{top}/{prefix}"
            make_certificates(own)
            run("openssl", "pkey", "-in", own + "/server.key", "-aes256", "-passout", "pass:of " + prefix, "-out", own + "/locked.key")
            shutil.copy(own + "/ca.crt", f"{top}/authorities/{prefix}.crt")
            options += [f"--{prefix}-cert-file", own + "/server.crt", f"--{prefix}-key-file", own + "/locked.key",
                        f"--{prefix}-key-file-pass", "of " + prefix]
        run("openssl", "rehash", top + "/authorities")
        with Cluster(2, namespaces=False, options=options) as cluster:
            cluster.form()
            told = cluster.nodes[0].info("tls")
            assert len({told["tls_server_cert_serial"], told["tls_client_cert_serial"], "none"}) == 3, told
            cluster.nodes[0].call("SET", "k", "v")
            assert cluster.nodes[1].call("GET", "k") == b"v"


class TlsClient:
    """Of one protocol version, with a certificate; it offers the session of its last visit."""

    def __init__(self, node: Node, port: int, version: ssl.TLSVersion) -> None:
        self.address = (node.host, port)
        self.context = ssl.create_default_context(cafile=node.home + "/tls/ca.crt")
        self.context.load_cert_chain(node.home + "/tls/client.crt", node.home + "/tls/client.key")
        self.context.minimum_version = self.context.maximum_version = version
        self.session: ssl.SSLSession | None = None

    def visit(self) -> tuple[str, bool]:
        """The cipher, empty if it is refused, and whether the session was resumed."""
        try:
            with self.context.wrap_socket(socket.create_connection(self.address, 30), server_hostname="localhost",
                                          session=self.session) as s:
                s.sendall(b"PING\r\n")
                assert s.recv(7) == b"+PONG\r\n"
                self.session = s.session
                return (s.cipher() or ("",))[0], bool(s.session_reused)
        except (ssl.SSLError, ConnectionResetError):
            return "", False


def versions_ciphers_and_sessions_follow_their_settings() -> None:
    short, long = "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"
    with Cluster(1, namespaces=False) as cluster:
        node, (port,) = cluster.nodes[0], free_ports(1)
        node.options += ["--tls-port", str(port), *make_certificates(node.home + "/tls"),
                         "--tls-ciphers", f"{short}:{long}", "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256"]
        cluster.form()
        old, new = (TlsClient(node, port, version) for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3))
        old.context.set_ciphers(f"{long}:{short}")
        for is_resumed in (False, True):
            assert old.visit() == (long, is_resumed)
            assert new.visit() == ("TLS_AES_128_GCM_SHA256", is_resumed)
        node.call("CONFIG", "SET", "tls-session-caching", "no", "tls-prefer-server-ciphers", "yes")
        for _ in range(2):
            assert old.visit() == (short, False)
            assert new.visit() == ("TLS_AES_128_GCM_SHA256", False)
        node.call("CONFIG", "SET", "tls-protocols", "TLSv1.3")
        assert new.visit()[0] and not old.visit()[0]


TESTS = [
    a_spare_takes_the_place_of_a_dead_voter,
    a_lease_spares_rounds_and_ends_before_another_node_leads,
    nodes_reach_each_other_at_announced_peer_ports,
    a_new_node_that_announces_the_address_of_another_is_named,
    a_new_node_that_announces_a_silent_address_is_named,
    nodes_that_only_hints_lead_to_stay_connected,
    a_source_is_followed_with_a_replicas_rights_alone,
    a_share_of_maxmemory_bounds_clients_but_not_replication,
    nodes_use_encrypted_keys_a_second_certificate_and_a_folder_of_authorities,
    versions_ciphers_and_sessions_follow_their_settings,
]
