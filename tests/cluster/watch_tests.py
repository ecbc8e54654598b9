"""watch_tests.py -- the kernel refuses to watch a socket (shim_epoll.c): that connection ends, and nothing else."""
import contextlib
import mmap
import os
import socket
import ssl
import struct
from collections.abc import Iterator

from avow import Client, Cluster, Node, Skipped, free_ports, make_certificates, patience
from shim import SHIM
from snapshot_tests import wait_for

LIBRARY = os.path.join(os.path.dirname(SHIM), "shim_epoll.so")
CONTROL = struct.Struct("<II16sI")


class Kernel:
    """Of a node that is not running: from its next start on."""

    def __init__(self, node: Node) -> None:
        if not os.path.exists(LIBRARY):
            raise Skipped("%s is not built" % LIBRARY)
        with open(node.home + "-epoll", "w+b") as f:
            f.truncate(CONTROL.size)
            self.control = mmap.mmap(f.fileno(), CONTROL.size)
        node.wrapper = ["env", "LD_PRELOAD=" + LIBRARY, "SHIM_EPOLL_CONTROL=" + f.name,
                        "ASAN_OPTIONS=verify_asan_link_order=0:" + os.environ.get("ASAN_OPTIONS", "")]

    def refuse(self, thread: str, count: int = 1, after: int = 0) -> None:
        struct.pack_into("<I16s", self.control, 4, after, thread.encode())
        self.control[0] = count

    def has_refused(self) -> bool:
        return self.control[0] == 0

    def heal(self) -> None:
        self.control[0] = 0

    def stray_closes(self) -> int:
        return CONTROL.unpack(self.control)[3]


@contextlib.contextmanager
def started(*options: str) -> Iterator[tuple[Node, Kernel]]:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        kernel = Kernel(node)
        node.options = [*options, *make_certificates(cluster.directory + "/tls", node.host), "--tls-auth-clients", "no"]
        cluster.form()
        yield node, kernel
        assert node.call("PING") == b"PONG"
        cluster.check_logs()


def heard(port: int, said: bytes, trust: ssl.SSLContext | None = None) -> bytes:
    """All until the node ends the connection; a timeout is raised."""
    answer = b""
    with contextlib.ExitStack() as stack, contextlib.suppress(ConnectionError, ssl.SSLError):
        s = stack.enter_context(socket.create_connection(("127.0.0.1", port), patience(10)))
        if trust is not None:
            s = stack.enter_context(trust.wrap_socket(s))
        s.sendall(said)
        while more := s.recv(65536):
            answer += more
    return answer


def any_certificate() -> ssl.SSLContext:
    trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    trust.check_hostname, trust.verify_mode = False, ssl.CERT_NONE
    return trust


def a_client_that_cannot_be_watched_ends_alone() -> None:
    port = free_ports(1)[0]
    with started("--tls-port", str(port), "--io-threads", "2", "--io-threads-load", "0") as (node, kernel):
        other = Client(node.address)
        wait_for("no I/O thread", lambda: other.call("PING") and b"io_threads_active:1" in other.call("INFO"))
        for thread, said in (("avow-server", b""), ("io_thd_1", b"*2\r\n$4\r\nECHO\r\n")):
            kernel.refuse(thread)
            assert heard(node.address[1], said) == b"" and kernel.has_refused()
        kernel.refuse("handshakes")
        assert heard(port, b"") == b"" and kernel.has_refused()
        assert heard(port, b"QUIT\r\n", any_certificate()) == b"+OK\r\n"
        assert other.call("PING") == b"PONG"


def request(path: str, body: str = "") -> bytes:
    return ("%s %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nX-Avow: 1\r\n"
            "Content-Length: %d\r\n\r\n%s" % ("POST" if body else "GET", path, len(body), body)).encode()


def an_http_request_that_cannot_be_watched_ends_alone() -> None:
    """Each watch of a request is refused in turn."""
    for trust in (None, any_certificate()):
        port = free_ports(1)[0]
        with started("--http-port", str(port), "--http-tls", "yes" if trust else "no") as (_, kernel):
            for said in (request("/readyz"), request("/api/command", '{"argv": ["PING"]}')):
                for after in range(100):
                    kernel.refuse("http", after=after)
                    heard(port, said, trust)
                    if not kernel.has_refused():
                        break
                kernel.heal()
                assert 0 < after < 99
                wait_for("it is not served", lambda said=said: b" 200 " in heard(port, said, trust))


def an_http_connection_that_cannot_be_watched_is_closed_once() -> None:
    """A second close() may hit whatever has got the descriptor's number meanwhile."""
    for trust in (None, any_certificate()):
        port = free_ports(1)[0]
        with started("--http-port", str(port), "--http-tls", "yes" if trust else "no") as (_, kernel):
            kernel.refuse("http", count=100)
            assert heard(port, b"") == b""
            kernel.heal()
            assert b" 200 " in heard(port, request("/healthz"), trust)
            assert kernel.stray_closes() == 0


TESTS = [a_client_that_cannot_be_watched_ends_alone, an_http_request_that_cannot_be_watched_ends_alone,
         an_http_connection_that_cannot_be_watched_is_closed_once]
