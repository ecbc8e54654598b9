"""name_tests.py -- nodes that know each other by name, as in containers: a name server stands in for that of the network."""
import contextlib
import os
import shutil
import socket
import struct
import threading
import time

from avow import Cluster, Skipped
from input_tests import refusal


RESTARTS = 10


class NameServer(threading.Thread):
    """Knows names exactly as they are written; to all others it says nothing. Aardvark, of podman's networks, is like that:
    what it does not know it hands on, to servers that a machine without the Internet does not reach."""

    def __init__(self, host, names):
        super().__init__(daemon=True)
        self.names, self.asked = names, set()
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((host, 53))
        self.socket.settimeout(0.2)
        self.ends = False
        self.start()

    def run(self):
        while not self.ends:
            try:
                query, sender = self.socket.recvfrom(4096)
            except socket.timeout:
                continue
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            kind, = struct.unpack_from(">H", query, at + 1)
            name, question = ".".join(labels), query[12:at + 5]
            self.asked.add(name)
            addresses = self.names.get(name)
            if addresses is None:
                continue
            records = [b"\xc0\x0c" + struct.pack(">HHIH", 1, 1, 1, 4) + socket.inet_aton(each) for each in addresses if kind == 1]
            self.socket.sendto(query[:2] + struct.pack(">HHHHH", 0x8180, 1, len(records), 0, 0) + question + b"".join(records), sender)

    def stop(self):
        self.ends = True
        self.join()
        self.socket.close()


def etc(node, name=""):
    """ip netns exec puts these files in the place of those in /etc."""
    return os.path.join("/etc/netns", node.namespace, name)


def named_address(node):
    return "node-%d:%d" % (node.number, node.port + 10000)


@contextlib.contextmanager
def named_nodes(count):
    """A cluster that is not started, and a name server that knows its nodes."""
    with Cluster(count, steady_disk=True) as cluster, contextlib.ExitStack() as stack:
        if not cluster.namespaces:
            raise Skipped("needs network namespaces: root")
        server = NameServer(cluster.network + ".254", {"node-%d.avow" % node.number: [node.host] for node in cluster.nodes})
        stack.callback(server.stop)
        files = {"resolv.conf": "search avow\nnameserver %s.254\n" % cluster.network, "nsswitch.conf": "hosts: files dns\n", "hosts": ""}
        for node in cluster.nodes:
            os.makedirs(etc(node))
            stack.callback(shutil.rmtree, etc(node))
            for name, text in files.items():
                with open(etc(node, name), "w") as f:
                    f.write(text)
        yield cluster, server


def start_named(cluster):
    for node in cluster.nodes:
        node.start("--announce-host", "node-%d" % node.number)
    cluster.wait_writable(nodes=cluster.nodes[:1])


def nodes_find_each_other_by_name():
    with named_nodes(3) as (cluster, server):
        start_named(cluster)
        took = []
        for node in cluster.nodes[1:]:
            began = time.monotonic()
            answer = cluster.nodes[0].call("RAFT", "ADD", named_address(node))
            assert answer == b"OK", answer
            took.append(time.monotonic() - began)
        assert min(took) < 3, "it waits for answers that never come: %s" % took  # a lost packet costs five seconds
        cluster.wait_writable()
        assert set(server.names) - {"node-1.avow"} <= server.asked, server.asked
        # One that comes back dials and is dialed at the same time, while names are asked for: that once ended a node.
        for _ in range(RESTARTS):
            node = cluster.followers()[0]
            node.kill()
            node.start("--announce-host", "node-%d" % node.number)
            cluster.wait_ready(node)
        assert all(node.running() for node in cluster.nodes)
        # The leader goes: those that are left find each other without it.
        cluster.leader().kill()
        cluster.wait_writable(nodes=[node for node in cluster.nodes if node.running()])


def a_name_that_is_added_to_the_hosts_file_counts_without_a_restart():
    with named_nodes(3) as (cluster, server):
        first, second, third = cluster.nodes
        del server.names["node-3.avow"]
        start_named(cluster)
        assert first.call("RAFT", "ADD", named_address(second)) == b"OK"
        for node in (first, second):
            with open(etc(node, "hosts"), "a") as f:
                f.write("%s node-3\n" % third.host)
        assert first.call("RAFT", "ADD", named_address(third)) == b"OK"
        cluster.wait_writable()


def each_address_of_a_name_is_tried():
    with named_nodes(2) as (cluster, server):
        for addresses in server.names.values():
            addresses.insert(0, "127.0.0.2")  # nobody listens there, and resolvers sort it first
        start_named(cluster)
        assert cluster.nodes[0].call("RAFT", "ADD", named_address(cluster.nodes[1])) == b"OK"
        cluster.wait_writable()


def nodes_meet_again_while_the_name_server_is_down():
    with named_nodes(2) as (cluster, server):
        first, second = cluster.nodes
        start_named(cluster)
        assert first.call("RAFT", "ADD", named_address(second)) == b"OK"
        cluster.wait_writable()
        server.stop()
        before = first.log_tail(1000).count("cannot connect")
        cluster.pull_cable(second)
        end = time.monotonic() + 30
        while first.log_tail(1000).count("cannot connect") < before + 2:  # both channels
            assert time.monotonic() < end, "dead connections are kept"
            time.sleep(0.1)
        cluster.plug_cable(second)
        cluster.wait_writable(60)


def a_node_whose_name_is_out_of_date_is_dialed_where_it_dials_from():
    """A new pod has a new address, and caches of the name server keep the old one while the next pod is stopped."""
    with named_nodes(2) as (cluster, server):
        first, second = cluster.nodes
        start_named(cluster)
        assert first.call("RAFT", "ADD", named_address(second)) == b"OK"
        cluster.wait_writable()
        server.names["node-2"] = []  # asked for when the search list gives nothing
        for stale in (["127.0.0.2"], [first.host], []):  # nobody is there, another node is, there is no address
            server.names["node-2.avow"] = stale
            first.kill()  # it forgets the address that worked last
            first.start("--announce-host", "node-1")
            cluster.wait_writable()
        assert b"node-2" in first.call("RAFT", "STATUS") and second.host.encode() not in first.call("RAFT", "STATUS")


def a_lookup_that_hangs_holds_up_neither_writes_nor_the_end():
    with named_nodes(2) as (cluster, _):
        first, second = cluster.nodes
        os.remove(etc(first, "hosts"))
        os.mkfifo(etc(first, "hosts"))  # as a file on a disk that stands still
        start_named(cluster)
        error = refusal(first, "RAFT", "ADD", named_address(second))
        assert error.startswith("ERR") and named_address(second) in error, error
        assert first.call("SET", "k", "v") == b"OK"
        assert first.terminate() == 0


TESTS = [nodes_find_each_other_by_name, a_name_that_is_added_to_the_hosts_file_counts_without_a_restart, each_address_of_a_name_is_tried,
         nodes_meet_again_while_the_name_server_is_down, a_node_whose_name_is_out_of_date_is_dialed_where_it_dials_from,
         a_lookup_that_hangs_holds_up_neither_writes_nor_the_end]
