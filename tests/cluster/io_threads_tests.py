"""io_threads_tests.py -- connections at I/O threads behave as those of the data loop: order, ends, limits; plain and in TLS."""
from __future__ import annotations

import contextlib
import os
import re
import socket
import ssl
import struct
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from avow import Client, Cluster, Node, ReplyError, free_ports, is_sanitized, patience
from long_read_tests import worker_ns
from tls_tests import make

CLIENTS = 12
ROUNDS = 10 if is_sanitized() else 40
LARGE = 3 << 20
Connect = Callable[[], socket.socket]


def client_over(connection: socket.socket) -> Client:
    client = Client.__new__(Client)
    client.socket, client.buffer = connection, bytearray()
    return client


def connects(node: Node, tls_port: int, ca: str) -> list[Connect]:
    def plain() -> socket.socket:
        return socket.create_connection(node.address, 60)

    def secured() -> socket.socket:
        context = ssl.create_default_context(cafile=ca)
        context.check_hostname = False
        return context.wrap_socket(socket.create_connection((node.host, tls_port), 60))
    return [plain, secured]


def encode(*words: object) -> bytes:
    parts = [w if isinstance(w, bytes) else str(w).encode() for w in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts)


def replies_of(client: Client, count: int) -> list[object]:
    got: list[object] = []
    for _ in range(count):
        try:
            got.append(client.receive())
        except ReplyError as e:
            got.append(str(e).split()[0])
    return got


def pipelines_are_answered_in_order(connect: Connect, name: str) -> None:
    """Reads, writes, barriers, a transaction, an error, in one write that is cut anywhere."""
    client = client_over(connect())
    for n in range(ROUNDS):
        key = "%s:%d" % (name, n)
        requests = [("SET", key, n), ("GET", key), ("PING", n), ("INCR", key), ("WATCH", key), ("MULTI",),
                    ("INCR", key), ("GET", key), ("EXEC",), ("NOSUCH",), ("RPUSH", key + "l", "a", "b"),
                    ("BLPOP", key + "l", 0), ("GET", key), ("DEL", key, key + "l"), ("EXISTS", key)]
        wanted = [b"OK", b"%d" % n, b"%d" % n, n + 1, b"OK", b"OK", b"QUEUED", b"QUEUED", [n + 2, b"%d" % (n + 2)],
                  "ERR", 2, [(key + "l").encode(), b"a"], b"%d" % (n + 2), 2, 0]
        data = b"".join(encode(*r) for r in requests)
        cut = n * 37 % len(data)
        client.socket.sendall(data[:cut])
        client.socket.sendall(data[cut:])
        got = replies_of(client, len(requests))
        assert got == wanted, "%s: %r, not %r" % (key, got, wanted)
    client.close()


def messages_come_in_order(connect: Connect, name: str) -> None:
    subscriber, publisher = client_over(connect()), client_over(connect())
    assert subscriber.call("SUBSCRIBE", name) == [b"subscribe", name.encode(), 1]
    count = 20 * ROUNDS
    publisher.socket.sendall(b"".join(encode("PUBLISH", name, i) for i in range(count)))
    assert replies_of(publisher, count) == [1] * count
    assert [subscriber.receive()[2] for _ in range(count)] == [b"%d" % i for i in range(count)]
    subscriber.close()
    publisher.close()


def changes_are_told_to_those_who_cache(connect: Connect, name: str) -> None:
    """The invalidation comes behind the reply of the read that it concerns."""
    reader, writer = client_over(connect()), client_over(connect())
    listener = client_over(connect())
    number = listener.call("CLIENT", "ID")
    listener.call("SUBSCRIBE", "__redis__:invalidate")
    assert reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", number) == b"OK"
    for n in range(ROUNDS):
        reader.call("GET", name)
        writer.call("SET", name, n)
        assert listener.receive()[2] == [name.encode()]
    for client in (reader, writer, listener):
        client.close()


def large_values_come_whole(connect: Connect, name: str) -> None:
    """To a client that reads late; then it says QUIT, and still gets all."""
    value = os.urandom(LARGE)
    client = client_over(connect())
    assert client.call("SET", name, value) == b"OK"
    client.socket.sendall(encode("GET", name) * 3 + encode("QUIT"))
    time.sleep(0.05)
    assert replies_of(client, 4) == [value, value, value, b"OK"]
    assert client.socket.recv(1) == b""
    client.close()


def one_who_has_finished_sending_is_answered(connect: Connect, name: str) -> None:
    if isinstance(probe := connect(), ssl.SSLSocket):  # there the end of sending is the end of all
        probe.close()
        return
    client = client_over(probe)
    client.socket.sendall(encode("INCR", name) * 100)
    client.socket.shutdown(socket.SHUT_WR)
    assert replies_of(client, 100) == list(range(1, 101))
    assert client.socket.recv(1) == b""
    client.close()


def one_who_is_gone_gets_nothing(connect: Connect, name: str) -> None:
    """Neither of those who waited and closed or reset pops what others push."""
    control = client_over(connect())
    for n in range(4):
        waiting = connect()
        waiting.sendall(encode("BLPOP", name, 0) + (encode("PING") if n < 2 else b""))
        wait_for(lambda: blocked(control) == 1, "it waits")
        if n % 2:
            waiting.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        waiting.close()
        wait_for(lambda: blocked(control) == 0, "its end is noticed")
    assert control.call("RPUSH", name, "a") == 1
    assert control.call("LLEN", name) == 1
    control.close()


def killed_clients_are_closed(connect: Connect, name: str) -> None:
    """In the middle of a pipeline, by CLIENT KILL; and one that takes no replies, by its limit."""
    control, victim = client_over(connect()), client_over(connect())
    number = victim.call("CLIENT", "ID")
    victim.socket.sendall(encode("PING") * 1000)
    assert control.call("CLIENT", "KILL", "ID", number) == 1
    wait_closed(victim)
    control.call("SET", name, os.urandom(1 << 20))
    control.call("CONFIG", "SET", "client-output-buffer-limit", "normal 2000000 0 0")
    greedy = client_over(connect())
    number = greedy.call("CLIENT", "ID")
    greedy.socket.sendall(encode("GET", name) * 50)
    wait_for(lambda: control.call("CLIENT", "LIST", "ID", number) == b"", "it is over its limit")
    wait_closed(greedy)
    control.call("CONFIG", "SET", "client-output-buffer-limit", "normal 0 0 0")
    control.close()


def blocked(control: Client) -> int:
    return int(control.call("INFO", "clients").split(b"blocked_clients:")[1].split()[0])


def wait_for(holds: Callable[[], bool], what: str, seconds: float = 30) -> None:
    end = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < end, "not so within %d s: %s" % (seconds, what)
        time.sleep(0.01)


def wait_closed(client: Client) -> None:
    try:
        while client.socket.recv(1 << 20):
            pass
    except OSError:
        pass
    client.close()


SCENES = [pipelines_are_answered_in_order, messages_come_in_order, changes_are_told_to_those_who_cache, large_values_come_whole,
          one_who_has_finished_sending_is_answered, one_who_is_gone_gets_nothing, killed_clients_are_closed]


def side_by_side(tasks: Sequence[Callable[[], None]]) -> None:
    failures: list[BaseException] = []

    def run(task: Callable[[], None]) -> None:
        try:
            task()
        except BaseException as e:  # told by the main thread
            failures.append(e)
    threads = [threading.Thread(target=run, args=(task,)) for task in tasks]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if failures:
        raise failures[0]


def with_node(scenario: Callable[[Node, list[Connect]], None]) -> None:
    with tempfile.TemporaryDirectory(prefix="avow-io-") as directory, \
            Cluster(1, namespaces=False, options=["--io-threads", "4", "--io-threads-load", "0"]) as cluster:
        node, port = cluster.nodes[0], free_ports(1)[0]
        make(directory, node.host)
        node.options = ["--tls-port", str(port), "--tls-cert-file", directory + "/server.crt", "--tls-key-file",
                        directory + "/server.key", "--tls-ca-cert-file", directory + "/ca.crt", "--tls-auth-clients", "no"]
        node.start()
        cluster.wait_writable()
        scenario(node, connects(node, port, directory + "/ca.crt"))
        assert node.running(), node.log_tail()
        cluster.check_logs()


def connections_at_io_threads_behave_as_all() -> None:
    def scenario(node: Node, ways: list[Connect]) -> None:
        for scene in SCENES:
            for number, connect in enumerate(ways):
                scene(connect, "%s:%d" % (scene.__name__, number))
        side_by_side([partial(pipelines_are_answered_in_order, ways[n % 2], "side:%d" % n) for n in range(CLIENTS)])
        threads = node.call("INFO", "threads").decode().split()
        assert len([line for line in threads if line.startswith("io_thread_")]) == 4, threads
        assert int(node.info("stats")["io_threaded_reads_processed"]) > 0
        assert node.info("server")["io_threads_active"] == "1"
    with_node(scenario)


def subscribers_share_a_large_message() -> None:
    """Their own copies would take more than all clients may hold."""
    texts = [b"%d" % i * 20000 for i in range(3)] + [os.urandom(4 << 20), b"between", os.urandom(100000), b"end"]
    wanted = b"".join(encode("message", "wide", text) for text in texts)

    def scenario(node: Node, ways: list[Connect]) -> None:
        subscribers = [client_over(ways[i % 10 == 0]()) for i in range(400)]
        for subscriber in subscribers:
            subscriber.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            subscriber.call("SUBSCRIBE", "wide")
        publisher = client_over(ways[0]())
        assert [publisher.call("PUBLISH", "wide", text) for text in texts] == [len(subscribers)] * len(texts)
        assert int(node.info("memory")["used_memory"]) < 256 << 20
        for subscriber in subscribers:
            with subscriber.socket as connection, connection.makefile("rb") as stream:
                assert stream.read(len(wanted)) == wanted
    with_node(scenario)


def connections_move_in_the_middle_of_their_pipelines() -> None:
    """To I/O threads and back, while they are at work: nothing is lost, doubled or out of order."""
    def scenario(node: Node, ways: list[Connect]) -> None:
        ends = threading.Event()

        def move() -> None:
            count = 0
            while not ends.is_set():
                node.call("CONFIG", "SET", "io-threads", 1 + count % 4)
                count += 1
                time.sleep(0.01)
        mover = threading.Thread(target=move)
        mover.start()
        try:
            side_by_side([partial(pipelines_are_answered_in_order, ways[n % 2], "moved:%d" % n) for n in range(CLIENTS)] +
                         [partial(large_values_come_whole, ways[n], "large:%d" % n) for n in range(2)])
        finally:
            ends.set()
            mover.join()
    with_node(scenario)


@contextlib.contextmanager
def at_a_thread(*more: str, wrapper: Sequence[str] = ()) -> Iterator[tuple[Node, Callable[[], Client]]]:
    """Over a Unix socket, which takes some 200 KB and then nothing more."""
    options = ["--io-threads", "2", "--io-threads-load", "0", "--busy-reply-threshold", "1"]
    with Cluster(1, namespaces=False, options=options) as cluster:
        node, path = cluster.nodes[0], cluster.directory + "/socket"

        def connect() -> Client:
            connection = socket.socket(socket.AF_UNIX)
            connection.settimeout(patience(10))
            connection.connect(path)
            return client_over(connection)
        node.options, node.wrapper = ["--unixsocket", path, *more], list(wrapper)
        cluster.form()
        wait_for(lambda: b"io-thread=1" in node.call("CLIENT", "INFO"), "connections move to the thread")
        yield node, connect
        cluster.check_logs()


def a_connection_comes_back_while_its_script_is_busy() -> None:
    """With unsent replies. The script then comes to a write, and its first run is dropped."""
    with at_a_thread() as (node, connect):
        client, value, script = connect(), os.urandom(LARGE), "for i = 1, 2e7 do end return redis.call('INCR', 'runs')"
        node.call("SET", "large", value)
        node.call("SCRIPT", "LOAD", script)
        client.send("GET", "large")
        time.sleep(0.2)
        node.call("CONFIG", "SET", "io-threads", 1)
        client.send("EVAL", script, 0)
        wait_for(lambda: "a script takes long" in node.log_tail(), "the script is busy")
        time.sleep(0.2)
        assert replies_of(client, 2) == [value, 1]


def a_connection_that_ends_on_its_way_back_gets_all_replies() -> None:
    """Of some of these the socket is full, and the thread has the rest."""
    with at_a_thread() as (node, connect):
        value = os.urandom(1 << 19)
        clients = {size: connect() for size in range(1 << 14, len(value), 1 << 14)}
        node.call("SET", "value", value)
        for size, client in clients.items():
            client.send("GETRANGE", "value", 0, size - 1)
        time.sleep(0.2)
        node.call("CONFIG", "SET", "io-threads", 1)
        for client in clients.values():
            client.socket.shutdown(socket.SHUT_WR)
        time.sleep(0.2)
        for size, client in clients.items():
            assert client.receive() == value[:size] and client.socket.recv(1) == b""


def stop_behind_late_replies(has_finished: bool) -> None:
    """Each is the only copy of its value. Of some the socket is full, and the thread has the end."""
    with at_a_thread() as (node, connect):
        value = os.urandom(5 << 20)
        clients = {size: connect() for size in range(len(value) - 1000, len(value) - 500000, -1 << 16)}
        node.call("CONFIG", "SET", "cache-size", "4mb")
        node.call("MSET", *(word for size in clients for word in (size, value[:size])))
        node.call("SAVE")
        for size, client in clients.items():
            number = client.call("CLIENT", "ID")
            client.send("GETDEL", size)
            client.buffer += client.socket.recv(1)
            if has_finished:
                client.socket.shutdown(socket.SHUT_WR)
            while len(client.buffer) < size - 600000 or re.search(rb" obl=[1-9]", node.call("CLIENT", "LIST", "ID", number)):
                client.buffer += client.socket.recv(1 << 14)
        node.process.terminate()
        time.sleep(1)
        for size, client in clients.items():
            assert client.receive() == value[:size]
        assert node.process.wait(patience(10)) == 0


def a_waiting_client_whose_end_comes_with_bytes_is_gone() -> None:
    """So much is behind its BLPOP that the data loop reads no more of it."""
    with at_a_thread() as (node, connect):
        client, control = connect(), connect()
        number = client.call("CLIENT", "ID")
        client.send("BLPOP", "list", 0)
        wait_for(lambda: blocked(control) == 1, "it waits")
        client.socket.sendall(b"\n" * (1 << 16))
        wait_for(lambda: b" qbuf=65536 " in control.call("CLIENT", "LIST", "ID", number), "that is read ahead")
        node.pause()
        client.send("PING")
        client.close()
        node.resume()
        wait_for(lambda: blocked(control) == 0, "its end is noticed", patience(10))
        assert control.call("RPUSH", "list", "a") == 1 and control.call("LLEN", "list") == 1


def a_closed_connection_that_lingers_has_a_client_s_descriptor() -> None:
    """A flush that finds none left ends the node."""
    with at_a_thread("--maxclients", "20", wrapper=["prlimit", "--nofile=256"]) as (node, connect):
        control, clients = connect(), []

        def is_let_in() -> bool:
            clients.append(connect())
            with contextlib.suppress(ReplyError, OSError):
                return clients[-1].call("PING") == b"PONG"
            return False
        control.call("SET", "large", os.urandom(1 << 20))
        while is_let_in():
            assert len(clients) < 200, "sockets without a bound"
            number = clients[-1].call("CLIENT", "ID")
            clients[-1].send("GET", "large")
            clients[-1].socket.recv(1)
            for _ in range(10):  # turns in which the socket fills
                control.call("PING")
            assert control.call("CLIENT", "KILL", "ID", number) == 1
        assert control.call("SAVE") == b"OK"
        for client in clients:
            client.close()
        wait_for(is_let_in, "the descriptors come back")


def a_node_that_stops_waits_for_late_replies_at_a_thread() -> None:
    stop_behind_late_replies(has_finished=False)


def a_node_that_stops_waits_for_late_replies_of_closed_connections() -> None:
    stop_behind_late_replies(has_finished=True)


def a_closed_connection_lingers_while_its_client_reads_slowly() -> None:
    """Too little in ten seconds for the kernel to tell of room. Of some the thread has the end."""
    with at_a_thread() as (node, connect):
        value = os.urandom(1 << 19)
        clients = {size: connect() for size in range(1 << 17, len(value), 1 << 14)}
        node.call("SET", "value", value)
        for size, client in clients.items():
            client.send("GETRANGE", "value", 0, size - 1)
            client.socket.shutdown(socket.SHUT_WR)
        time.sleep(1)
        for client in clients.values():
            while len(client.buffer) < 80000:
                client.buffer += client.socket.recv(1 << 14)
        time.sleep(10)
        for size, client in clients.items():
            assert client.receive() == value[:size] and client.socket.recv(1) == b""


def bytes_that_a_thread_gives_back_are_counted_once() -> None:
    """It has a part of a reply, and requests behind one that waits."""
    with at_a_thread() as (node, connect):
        client, value = connect(), os.urandom(LARGE)
        node.call("SET", "large", value)
        first, rest = encode("GET", "large") + encode("BLPOP", "list", 0), encode("EXISTS", "k" * 150000)
        client.socket.sendall(first)
        wait_for(lambda: blocked(Client(node.address)) == 1, "it waits")
        client.socket.sendall(rest)
        time.sleep(0.2)
        node.call("CONFIG", "SET", "io-threads", 1)
        client.send("PING")
        time.sleep(0.2)
        node.call("RPUSH", "list", "x")
        assert replies_of(client, 4) == [value, [b"list", b"x"], 0, b"PONG"]
        counts = re.findall(rb"tot-net-(?:in|out)=(\d+)", client.call("CLIENT", "INFO"))
        assert list(map(int, counts)) == [len(first + rest + encode("PING") + encode("CLIENT", "INFO")),
                                          len(b"$%d\r\n%s\r\n" % (LARGE, value) + encode("list", "x") + b":0\r\n+PONG\r\n")], counts


def readers_bring_the_rows_of_a_busy_node_from_the_system_s_memory() -> None:
    """Values that take ten times the cache. Readers of a slow disk are those named "read"."""
    count, step = 8000, 200
    with at_a_thread("--cache-size", "1mb") as (node, connect):
        client, padding = connect(), os.urandom(1300)

        def for_all(*request: object) -> list[object]:
            replies = []
            for first in range(0, count, step):
                client.socket.sendall(b"".join(encode(request[0], i, *request[1:]) for i in range(first, first + step)))
                replies += replies_of(client, step)
            return replies

        def are_read_by_them() -> bool:
            before = worker_ns(node, ("entry",))
            assert for_all("GET") == [padding] * count
            return worker_ns(node, ("entry",)) - before > count * 500
        assert for_all("SET", padding) == [b"OK"] * count
        for _ in range(3):
            wait_for(are_read_by_them, "readers bring the rows")
            padding += b"!"
            assert for_all("APPEND", "!") == [len(padding)] * count
        node.call("CONFIG", "SET", "io-threads", 1)
        wait_for(lambda: not are_read_by_them(), "the data loop reads them itself")


TESTS = [connections_at_io_threads_behave_as_all, connections_move_in_the_middle_of_their_pipelines,
         a_connection_comes_back_while_its_script_is_busy, a_connection_that_ends_on_its_way_back_gets_all_replies,
         a_node_that_stops_waits_for_late_replies_at_a_thread, a_waiting_client_whose_end_comes_with_bytes_is_gone,
         a_closed_connection_that_lingers_has_a_client_s_descriptor,
         a_node_that_stops_waits_for_late_replies_of_closed_connections,
         a_closed_connection_lingers_while_its_client_reads_slowly, subscribers_share_a_large_message,
         bytes_that_a_thread_gives_back_are_counted_once, readers_bring_the_rows_of_a_busy_node_from_the_system_s_memory]
