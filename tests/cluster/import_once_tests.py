"""import_once_tests.py -- avow-import runs each command of an AOF or a stream once, whatever happens to its connections."""
from __future__ import annotations

import contextlib
import select
import signal
import socket
import socketserver
import threading
import time
from pathlib import Path
from typing import Iterable, Iterator, Sequence

from avow import Client, Cluster, encode
from follow_tests import BACKLOG, told_by, wait_until
from import_tests import Source, check_same, run_import, sources, url_of
from replay_tests import following

PUSHES = "for i = 1, 700 do redis.call('SELECT', i % 3) redis.call('RPUSH', 'list', redis.call('INCR', 'count')) end"


def aof_of(cluster: Cluster, commands: Iterable[Sequence[object]]) -> Path:
    path = Path(cluster.directory, "made.aof")
    path.write_bytes(b"".join(encode(words) for words in commands))
    return path


def followed_commands_run_once_through_stalls_and_kills() -> None:
    """The node has proposed batches whose replies never come: some are committed later, some are lost."""
    with Cluster(3) as cluster, Source(sources()[0], *BACKLOG) as source:
        *others, node = cluster.nodes
        node.options = ["--quorum-wait-ms", "500"]  # for the import, not for the test's own requests
        cluster.form()
        with following(source, cluster):
            for killed in ([], [node], cluster.nodes):
                for other in others:
                    other.pause()
                for _ in range(10):
                    source.client.call("EVAL", PUSHES, 0)
                time.sleep(1.2)
                for victim in killed:
                    victim.kill()
                cluster.restart_dead()
                cluster.wait_writable(30)
        check_same(source.client, cluster)
        cluster.check_equal()


@contextlib.contextmanager
def breaking_relay(source: Source, size: int) -> Iterator[str]:
    """Its URL. Each connection ends behind so many bytes of the source."""
    def relay(near: socket.socket, *_: object) -> None:
        left = size
        with socket.create_connection(source.address) as far, contextlib.suppress(ConnectionError):
            while left > 0 and (data := (ready := select.select([near, far], [], [])[0][0]).recv(left)):
                (near if ready is far else far).sendall(data)
                left -= len(data) if ready is far else 0

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield "redis://%s:%d" % server.server_address
        server.shutdown()


def a_stream_goes_on_where_its_connection_broke() -> None:
    """Within commands and transactions, and in any database."""
    for program in sources():
        with Cluster(1) as cluster, Source(program, *BACKLOG) as source, breaking_relay(source, 30011) as url:
            cluster.form()
            with following(source, cluster, url):
                for _ in range(5):
                    source.client.call("EVAL", PUSHES, 0)
            check_same(source.client, cluster)
            stats = dict(line.split(":") for line in told_by(source, "INFO", "stats").split() if ":" in line)
            assert stats["sync_full"] == "1" and int(stats["sync_partial_ok"]) >= 9, stats


def a_stream_with_a_gap_is_not_followed_on() -> None:
    with Cluster(1) as cluster, Source(sources()[0], *BACKLOG, "--repl-backlog-size", "16kb") as source:
        cluster.form()
        with following(source, cluster, status=1, says="repl-backlog-size is too small") as process:
            process.send_signal(signal.SIGSTOP)
            source.client.call("CLIENT", "KILL", "TYPE", "replica")
            for _ in range(5):
                source.client.call("EVAL", PUSHES, 0)
            process.send_signal(signal.SIGCONT)
        assert cluster.nodes[0].call("EXISTS", "count") == 0


def a_followed_transaction_is_seen_whole_or_not_at_all() -> None:
    with Cluster(1) as cluster, Source(sources()[0], *BACKLOG) as source:
        cluster.form()
        client, seen = Client(cluster.nodes[0].address), set()
        with following(source, cluster):
            source.client.call("EVAL", "for i = 1, 200000 do redis.call('INCR', 'count') end", 0)
            wait_until(lambda: seen.add(client.call("GET", "count")) or b"200000" in seen, "it does not come")
        assert seen <= {None, b"200000"}, seen


def a_log_ends_at_its_refused_command_or_open_transaction() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        for middle, status, says in ((["LPUSH", "count", 1], 1, "LPUSH is refused: WRONGTYPE"), (["MULTI"], 0, "")):
            cluster.nodes[0].call("FLUSHALL")
            counting = [["INCR", "count"]] * 5000
            assert says in run_import(aof_of(cluster, [*counting, middle, *counting]), "--to", url_of(cluster), status=status)
            assert cluster.nodes[0].call("GET", "count") == b"5000"


def commands_that_together_make_too_much_for_one_entry_all_run() -> None:
    with Cluster(3) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("CONFIG", "SET", "apply-bytes-max", "4mb")
        for size, status, count in ((1 << 20, 0, b"12"), (5 << 20, 1, b"1")):
            node.call("FLUSHALL")
            copies = [words for i in range(12) for words in (["INCR", "count"], ["COPY", "large", i])]
            text = run_import(aof_of(cluster, [["SET", "large", "x" * size], *copies]), "--to", url_of(cluster), status=status)
            assert node.call("GET", "count") == count and ("apply-bytes-max" in text) == bool(status), text
        cluster.check_equal()


def commands_go_one_by_one_where_batches_cannot_be_used() -> None:
    for level, rule, more, says in ((11, "+raft", [], "unknown subcommand"), (12, "-raft", [], "NOPERM"),
                                    (12, "+raft", [["MULTI"], ["INCR", "count"], ["DISCARD"]], "not all commands")):
        with Cluster(1, options=["--feature-level", str(level)]) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            node.call("FLUSHALL")
            node.call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", rule)
            text = run_import(aof_of(cluster, [["INCR", "count"], *more]), "--to", "redis://mover:secret@%s:%d" % node.address)
            assert "without RAFT REPLAY" in text and says in text and node.call("GET", "count") == b"1", text


TESTS = [followed_commands_run_once_through_stalls_and_kills, a_followed_transaction_is_seen_whole_or_not_at_all,
         a_log_ends_at_its_refused_command_or_open_transaction, commands_that_together_make_too_much_for_one_entry_all_run,
         commands_go_one_by_one_where_batches_cannot_be_used, a_stream_goes_on_where_its_connection_broke,
         a_stream_with_a_gap_is_not_followed_on]
