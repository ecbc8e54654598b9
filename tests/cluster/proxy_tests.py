"""proxy_tests.py -- contrib/haproxy.cfg as it stands, but for its addresses: clients with one address outlive nodes."""
import os
import re
import shutil
import subprocess
import time
from typing import Any

from avow import Client, Cluster, Node, ReplyError, Skipped, free_ports, redis_py
from manual_tests import blocks

EXAMPLE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../contrib/haproxy.cfg")


class Proxy:
    def __init__(self, nodes: list[Node], http_ports: list[int]) -> None:
        self.port, = free_ports(1)
        text = open(EXAMPLE).read().replace("127.0.0.1:6380", "127.0.0.1:%d" % self.port)
        for i, node in enumerate(nodes):
            line = "server db%d db%d:6379" % (i + 1, i + 1)
            assert line in text, line
            text = text.replace(line, "server db%d %s:%d port %d" % (i + 1, node.host, node.port, http_ports[i]))
        assert not re.search(r"\bdb\d:", text), text
        self.path = os.path.join(nodes[0].home, "haproxy.cfg")
        with open(self.path, "w") as f:
            f.write(text)

    def __enter__(self) -> "Proxy":
        checked = subprocess.run(["haproxy", "-c", "-f", self.path], capture_output=True, text=True)
        assert checked.returncode == 0 and "WARNING" not in checked.stderr + checked.stdout, checked
        self.process = subprocess.Popen(["haproxy", "-db", "-f", self.path], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def call(self, *words: str, seconds: float = 30) -> Any:
        """By new connections, until one has the answer."""
        end = time.monotonic() + seconds
        while True:
            try:
                client = Client(("127.0.0.1", self.port), 5)
                try:
                    return client.call(*words)
                finally:
                    client.close()
            except (OSError, EOFError, ReplyError):
                if time.monotonic() > end:
                    raise
                time.sleep(0.05)


def clients_of_a_proxy_outlive_nodes() -> None:
    if shutil.which("haproxy") is None:
        raise Skipped("haproxy is not there")
    with Cluster(3, namespaces=False) as cluster:
        http_ports = free_ports(3)
        for node, port in zip(cluster.nodes, http_ports):
            node.options = ["--http-port", str(port)]
        cluster.form()
        with Proxy(cluster.nodes, http_ports) as proxy:
            for i, node in enumerate(cluster.nodes):
                assert proxy.call("SET", "k%d" % i, "v") == b"OK"
                node.kill()
                assert proxy.call("GET", "k%d" % i) == b"v"
                node.start()
                cluster.wait_writable()
            # Without a majority no node is ready, and nobody is sent to one.
            for node in cluster.nodes[:2]:
                node.kill()
            end = time.monotonic() + 30
            while True:
                client = Client(("127.0.0.1", proxy.port), 10)
                try:
                    client.call("PING")
                except (OSError, EOFError):
                    break
                finally:
                    client.close()
                assert time.monotonic() < end
                time.sleep(0.2)
            cluster.nodes[0].start()
            assert proxy.call("GET", "k2") == b"v"
            cluster.nodes[1].start()
            cluster.wait_writable()


def a_list_of_nodes_finds_one_that_is_ready() -> None:
    """The example of docs/CLIENTS.md, as it stands there."""
    redis = redis_py()
    code = blocks()["connect"]
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        names: dict[str, Any] = {}
        exec(code, names)
        names["NODES"] = [node.address for node in cluster.nodes]
        assert names["connect"]().set("k", "v")
        cluster.nodes[0].kill()
        cluster.wait_writable(nodes=cluster.nodes[1:])
        assert names["connect"]().get("k") == b"v"
        names["NODES"] = [cluster.nodes[0].address]
        try:
            names["connect"]()
            raise AssertionError("a dead node is ready")
        except redis.ConnectionError:
            pass


TESTS = [clients_of_a_proxy_outlive_nodes, a_list_of_nodes_finds_one_that_is_ready]
