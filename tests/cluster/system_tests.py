"""system_tests.py -- files and descriptors that fail: told as what they are, and nothing else is harmed."""
import contextlib
import http.client
import os
import resource
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

from avow import SERVER, Cluster, Node, free_ports, make_certificates, patience
from import_tests import IMPORT, url_of
from input_tests import fails_with
from watch_tests import any_certificate


@contextlib.contextmanager
def dashboard() -> Iterator[tuple[Node, Path, http.client.HTTPSConnection]]:
    with Cluster(1, namespaces=False) as cluster:
        node, page, port = cluster.nodes[0], Path(cluster.directory, "page"), free_ports(1)[0]
        page.mkdir()
        node.options = ["--http-port", str(port), "--http-dir", str(page), "--http-tls", "yes",
                        *make_certificates(cluster.directory + "/tls", node.host)]
        cluster.form()
        browser = http.client.HTTPSConnection(node.host, port, timeout=patience(10), context=any_certificate())
        with contextlib.closing(browser):
            yield node, page, browser
        assert node.call("PING") == b"PONG"


def a_file_of_the_dashboard_may_be_overwritten_while_it_is_sent() -> None:
    with dashboard() as (_, page, browser):
        whole = os.urandom(15 << 20)  # more than the sockets take
        (page / "large.js").write_bytes(whole)
        browser.request("GET", "/large.js")
        answer = browser.getresponse()
        (page / "large.js").write_bytes(b"")
        assert answer.read() == whole


def a_file_of_the_dashboard_that_cannot_be_opened_is_not_missing() -> None:
    with dashboard() as (node, page, browser):
        def get(path: str) -> tuple[int, bytes]:
            browser.request("GET", path)
            answer = browser.getresponse()
            return answer.status, answer.read()

        (page / "index.html").write_bytes(b"page")
        assert get("/") == (200, b"page")
        before = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, before[1]))
        answer = get("/")
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, before)
        assert answer == (503, b"the file cannot be read: Too many open files\n"), answer
        assert get("/") == (200, b"page")
        assert get("/none.js")[0] == 404


def in_shell(line: str, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["sh", "-c", line, "sh", *words], capture_output=True, text=True, timeout=patience(10),
                          check=False)


def an_import_takes_no_socket_for_a_closed_standard_stream() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, aof = cluster.nodes[0], Path(cluster.directory, "commands.aof")
        aof.write_bytes(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n")
        node.call("FLUSHALL")
        node.call("CONFIG", "RESETSTAT")
        assert in_shell('exec "$@" 2>&-', IMPORT, str(aof), "--to", url_of(cluster)).returncode == 0
        assert node.call("GET", "k") == b"v"
        assert node.info("stats")["total_error_replies"] == "0", node.info("errorstats")
        done = in_shell('exec "$@" <&-', IMPORT, "-", "--to", url_of(cluster))
        assert done.returncode == 1 and "the standard input is empty" in done.stderr, done


def a_node_that_cannot_go_to_the_background_says_why() -> None:
    with Cluster(1, namespaces=False) as cluster:
        done = in_shell('ulimit -n 4 && exec "$@"', SERVER, "--dir", cluster.directory, "--daemonize", "yes")
        assert done.returncode == 1 and "daemonize: Too many open files" in done.stderr, done


def a_unixsocket_that_takes_no_connection_is_left_to_its_process() -> None:
    """One has a full queue, as of a server that is stopped; one is for datagrams."""
    with Cluster(1, namespaces=False) as cluster:
        for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
            path = os.path.join(cluster.directory, kind.name)
            with socket.socket(socket.AF_UNIX, kind) as owner, socket.socket(socket.AF_UNIX, kind) as waiting:
                owner.bind(path)
                if kind == socket.SOCK_STREAM:
                    owner.listen(0)
                waiting.connect(path)
                fails_with(["--bind", "127.0.0.1", "--port", str(free_ports(1)[0]), "--dir", cluster.nodes[0].home,
                            "--cluster-init", "yes", "--unixsocket", path], "another process listens there")


TESTS = [a_file_of_the_dashboard_may_be_overwritten_while_it_is_sent,
         a_file_of_the_dashboard_that_cannot_be_opened_is_not_missing,
         an_import_takes_no_socket_for_a_closed_standard_stream, a_node_that_cannot_go_to_the_background_says_why,
         a_unixsocket_that_takes_no_connection_is_left_to_its_process]
