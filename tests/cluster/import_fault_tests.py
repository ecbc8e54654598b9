"""import_fault_tests.py -- avow-import into a cluster that stalls or refuses, from a source that refuses or changes."""
from __future__ import annotations

import contextlib
import functools
import os
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from avow import Client, Cluster, Skipped, encode
from busy_tests import ENDLESS, SOON, await_busy
from follow_tests import BACKLOG, wait_until
from import_tests import IMPORT, LIBRARY, Source, run_import, sources, url_of
from replay_tests import following

KEYS = 20000  # more than all connections have under way


def a_copy_outlasts_a_lost_majority() -> None:
    with Cluster(3) as cluster, Source(sources()[0], "--enable-debug-command", "yes") as source:
        cluster.nodes[-1].options = ["--quorum-wait-ms", "500"]  # for the import, not for the test's own requests
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("DEBUG", "POPULATE", KEYS)
        source.client.call("SAVE")
        for node in cluster.nodes[:2]:
            node.pause()
            threading.Timer(2, node.resume).start()
        text = run_import(source.file("dump.rdb"), "--to", url_of(cluster))
        assert "%d keys restored" % KEYS in text and " 0 differ" in text, text
        names = ["key:%d" % i for i in range(KEYS)]
        assert cluster.nodes[0].call("MGET", *names) == source.client.call("MGET", *names)


def a_copy_outlasts_a_restart_of_its_node() -> None:
    """The import is stopped meanwhile, so that it goes on by writing to connections that are gone."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--enable-debug-command", "yes", "--rdbcompression", "no") as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("FLUSHALL")
        source.client.call("DEBUG", "POPULATE", KEYS, "key", 4000)
        source.client.call("SAVE")
        with subprocess.Popen([IMPORT, source.file("dump.rdb"), "--to", url_of(cluster)], stdout=subprocess.PIPE) as process:
            try:
                wait_until(lambda: node.call("DBSIZE") > KEYS / 4, "no keys come")
                process.send_signal(signal.SIGSTOP)
                time.sleep(0.5)
                assert node.terminate() == 0
                node.start()
                process.send_signal(signal.SIGCONT)
                assert process.wait(90) == 0, process.returncode
            finally:
                process.kill()
        assert node.call("DBSIZE") == KEYS


def a_value_that_cannot_be_compared_is_not_called_absent() -> None:
    with Cluster(1) as cluster, Source(sources()[0]) as source:
        cluster.form()
        cluster.nodes[0].call("ACL", "SETUSER", "mover", "on", ">secret", "~*", "+@all", "-dump")
        source.client.call("SET", "key", 1)
        source.client.call("SAVE")
        url = "redis://mover:secret@%s:%d" % cluster.nodes[0].address
        text = run_import(source.file("dump.rdb"), "--to", url, "--verify", "all", status=2)
        assert "key 'key': is restored, but cannot be compared: NOPERM" in text, text
        assert "could not be compared: 1 values" in text, text


def a_command_that_fails_within_a_transaction_is_told(*options: str) -> None:
    with Cluster(1, options=options) as cluster, Source(sources()[0], "--appendonly", "yes") as source:
        cluster.form()
        cluster.nodes[0].call("SET", "list", "a string")
        for words in (["MULTI"], ["INCR", "count"], ["RPUSH", "list", 1], ["EXEC"]):
            source.client.call(*words)
        text = run_import(source.file("appendonlydir"), "--to", url_of(cluster), "--replace", status=1)
        assert "is refused: WRONGTYPE" in text, text
        assert "needs an empty cluster" in text and "to go on" not in text, text


def a_source_that_closes_idle_connections_is_followed_to_the_end() -> None:
    with Cluster(1) as cluster, Source(sources()[0], *BACKLOG, "--timeout", "1") as source:
        cluster.form()

        def call(*words: object) -> Any:
            """The source closes the test's connections too."""
            with contextlib.closing(Client(source.address)) as client:
                return client.call(*words)

        with following(source, cluster):
            wait_until(lambda: call("CLIENT", "LIST", "TYPE", "normal").count(b"\n") == 1, "idle ones stay")
            wait_until(lambda: call("SET", "last", 1), "it takes no write")
        assert cluster.nodes[0].call("GET", "last") == b"1"


def a_node_may_restart_or_close_connections_while_the_source_is_quiet(*options: str) -> None:
    with Cluster(1, options=["--timeout", "1", *options]) as cluster, Source(sources()[0], *BACKLOG) as source:
        cluster.form()
        node = cluster.nodes[0]

        def is_alone() -> bool:
            return node.info("clients")["connected_clients"] == "1"

        with following(source, cluster):
            source.client.call("SELECT", 12)
            for count in (1, 2):
                source.client.call("RPUSH", count, "x")
                wait_until(lambda: node.info("keyspace").get("db12", "").startswith("keys=%d," % count), "it is not followed", 20)
                wait_until(is_alone, "idle ones stay")
            node.kill()
            source.client.call("FUNCTION", "LOAD", LIBRARY)
            source.client.call("RPUSH", 1, "y")
            node.start()
        assert node.call("EVAL", "redis.call('SELECT', 12) return redis.call('LRANGE', 1, 0, -1)", 0) == [b"x", b"y"]
        assert node.call("FCALL", "twice", 0, 21) == 42


def failures_and_restarts_are_handled_without_batches_too() -> None:
    a_command_that_fails_within_a_transaction_is_told("--feature-level", "11")
    a_node_may_restart_or_close_connections_while_the_source_is_quiet("--feature-level", "11")


def serve_keys_that_end(listener: socket.socket, payload: bytes) -> None:
    """A source before 7.0. Its keys are named by what PTTL says of them just behind their DUMP."""
    requests = Client.__new__(Client)
    requests.socket, requests.buffer = listener.accept()[0], bytearray()
    replies = {b"INFO": b"$12\r\n\ndb0:keys=3\n\r\n", b"SELECT": b"+OK\r\n", b"DUMP": b"$%d\r\n%s\r\n" % (len(payload), payload),
               b"SCAN": b"*2\r\n$1\r\n0\r\n*3\r\n$2\r\n-2\r\n$2\r\n-1\r\n$1\r\n0\r\n"}
    with requests.socket, contextlib.suppress(ConnectionError):
        while True:
            name, *more = requests.receive()
            requests.socket.sendall(b":%s\r\n" % more[0] if name == b"PTTL" else replies.get(name, b"-ERR unknown command\r\n"))


def a_key_that_ends_while_it_is_scanned_does_not_live_for_ever() -> None:
    with Cluster(1) as cluster, socket.create_server(("127.0.0.1", 0)) as listener:
        cluster.form()
        node = cluster.nodes[0]
        threading.Thread(target=serve_keys_that_end, args=(listener, node.call("DUMP", "formed")), daemon=True).start()
        node.call("FLUSHALL")
        run_import("redis://%s:%d" % listener.getsockname(), "--scan", "--to", url_of(cluster))
        assert node.call("KEYS", "*") == [b"-1"]


def functions_that_a_source_does_not_show_are_told_as_missing() -> None:
    with Cluster(1) as cluster, Source(sources()[0]) as source:
        cluster.form()
        source.client.call("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@all", "-function")
        text = run_import("redis://reader:secret@%s:%d" % source.address, "--scan", "--to", url_of(cluster), status=2)
        assert "are left out: NOPERM" in text, text


def functions_that_changed_their_library_are_replaced() -> None:
    def load(client: Client, **functions: str) -> None:
        client.call("FUNCTION", "FLUSH")
        for library, name in functions.items():
            client.call("FUNCTION", "LOAD", f"#!lua name={library}\nredis.register_function('{name}', function() return '{library}' end)")

    with Cluster(1) as cluster, Source(sources()[0]) as source:
        cluster.form()
        node = Client(cluster.nodes[0].address)
        load(source.client, a="f", b="g", c="h")
        source.client.call("SAVE")
        for origin in ([source.file("dump.rdb")], ["redis://%s:%d" % source.address, "--scan"]):
            load(node, a="g", b="f")
            run_import(*origin, "--replace", "--to", url_of(cluster))
            assert [node.call("FCALL", name, 0) for name in "fgh"] == [b"a", b"b", b"c"]
        load(node, other="f")
        text = run_import(source.file("dump.rdb"), "--replace", "--to", url_of(cluster), status=2)
        assert "Function f already exists" in text and "3, 1 differ" in text, text
        assert [node.call("FCALL", name, 0) for name in "fgh"] == [b"other", b"b", b"c"]


def a_pipe_is_read_whole_or_named() -> None:
    """The last one ends with the mark that `redis-cli --rdb -` leaves."""
    with Cluster(1) as cluster, Source(sources()[0]) as source:
        cluster.form()
        source.client.call("SET", "large", os.urandom(1 << 20))
        source.client.call("SAVE")
        whole = Path(source.file("dump.rdb")).read_bytes()
        for name, sent, place, status, says in (
                ("-", b"", "/var/tmp", 1, "the standard input is empty"),
                ("-", whole[:-100], "/var/tmp", 1, "ends in the middle"),
                ("-", whole, source.file("none"), 1, "cannot be kept in"),
                ("/dev/stdin", whole + b"0f" * 20, "/var/tmp", 0, "1 keys restored")):
            assert cluster.nodes[0].call("EXISTS", "large") == 0
            done = subprocess.run([IMPORT, name, "--to", url_of(cluster)], input=sent, capture_output=True, check=False,
                                  env={**os.environ, "TMPDIR": place})
            assert done.returncode == status and says.encode() in done.stdout + done.stderr, done
        assert cluster.nodes[0].call("GET", "large") == source.client.call("GET", "large")


def a_manifest_is_never_guessed() -> None:
    with Cluster(1) as cluster, Source(sources()[0], "--appendonly", "yes") as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("SET", "key", 1)
        home, to = Path(source.file("appendonlydir")), ("--to", url_of(cluster))
        assert "without a manifest" in run_import(source.directory, *to, status=1)
        (home / "other.aof.manifest").write_text("")
        assert "several manifests" in run_import(home, *to, status=1)
        assert "names no file" in run_import(home / "other.aof.manifest", *to, status=1)
        run_import(home / "appendonly.aof.manifest", *to)
        assert cluster.nodes[0].call("GETDEL", "key") == b"1"
        (home / "other.aof.manifest").rename(home / "temp-appendonly.aof.manifest")
        run_import(home, *to)
        assert cluster.nodes[0].call("GETDEL", "key") == b"1"
        (home / "new.aof").write_text("")
        assert "0 keys and commands" in run_import(home / "new.aof", *to)


def one_file_of_a_log_is_not_taken_for_all_of_it() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--appendonly", "yes") as source:
        cluster.form()
        source.client.call("SET", "key", 1)
        folder, words = Path(source.file("appendonlydir")), ("--to", url_of(cluster), "--replace")
        parts = [*folder.glob("*.base.rdb"), *folder.glob("*.incr.aof")]
        assert ["only a part of an AOF" in run_import(path, *words) for path in (*parts, folder)] == [True, True, False]


def a_damaged_command_of_an_aof_is_never_run() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        node, log = cluster.nodes[0], Path(cluster.directory, "log.aof")
        node.call("FLUSHALL")
        first, second = encode(["SET", "key", "first"]), encode(["SET", "key", "second"])
        for whole, damaged in ((b"ond\r\n", bytes(5)), (b"$6\r", b"$6\0"), (b"$6\r", b"$6"), (b"$6", b"$06"), (b"$6", b"$+6")):
            log.write_bytes(first + second.replace(whole, damaged) + first)
            assert "a command is expected" in run_import(log, "--to", url_of(cluster), status=1)
            assert node.call("DBSIZE") == 0
        for torn in (second[:-5] + bytes(4000), second[:-5] + bytes(5), second[:-1], second[:-9]):
            log.write_bytes(first + torn)
            assert "its last command" in run_import(log, "--to", url_of(cluster))
            assert node.call("GETDEL", "key") == b"first"


def a_wrong_file_of_users_is_named_before_a_key_is_sent() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        log, users = Path(cluster.directory, "log.aof"), Path(cluster.directory, "users.acl")
        log.write_bytes(b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n")
        arguments = (log, "--to", url_of(cluster), "--users", users)
        assert "No such file" in run_import(*arguments, status=1)
        for text, says in (("user ann on\n".encode("utf-16"), "UTF-16"), ("user ann on\n".encode("utf-16-be"), "UTF-16"),
                           (b"# ours\n\nuser ann on\nuser\n", "line 4: 'user NAME RULES' is expected")):
            users.write_bytes(text)
            assert says in run_import(*arguments, status=1)
        assert cluster.nodes[0].call("DBSIZE") == 0 and cluster.nodes[0].call("ACL", "USERS") == [b"default"]
        users.write_text("user ann on\n")
        assert "users: 1" in run_import("/dev/null", *arguments[1:])


def keys_of_a_refused_database_go_into_no_other() -> None:
    with Cluster(1) as cluster, Source(sources()[0], "--databases", "32") as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("FLUSHALL")
        source.client.call("SET", "key", "of 0")
        source.client.call("SELECT", 20)
        source.client.call("MSET", "key", "of 20", "other", 1)
        source.client.call("SAVE")
        assert "more databases" in run_import(source.file("dump.rdb"), "--to", url_of(cluster), "--replace", status=1)
        wait_until(lambda: node.info("clients")["connected_clients"] == "1", "its connections stay")
        assert node.call("MGET", "key", "other") == [b"of 0", None]


def an_import_waits_for_a_busy_script() -> None:
    """The script runs when the import connects, or begins while that waits for its file."""
    with Cluster(1, options=SOON) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        users = Path(cluster.directory, "users.acl")
        users.write_text("user ann on\n")
        moved = encode(["SET", "key", 1, "PXAT", 1000]) + encode(["PERSIST", "key"])
        for is_first, sent, more in ((True, moved, ()), (False, moved, ()), (True, b"", ("--users", str(users)))):
            node.call("FLUSHALL")
            node.call("CONFIG", "RESETSTAT")
            caller, other = Client(node.address), Client(node.address)
            if is_first:
                caller.send("EVAL_RO", ENDLESS, 0)
                await_busy(other)
            with subprocess.Popen([IMPORT, "-" if sent else "/dev/null", "--to", url_of(cluster), "--replace", *more],
                                  stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as process:
                if not is_first:
                    wait_until(lambda: "cmdstat_config|get" in node.info("commandstats"), "it does not connect")
                    caller.send("EVAL_RO", ENDLESS, 0)
                    await_busy(other)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.communicate(sent, timeout=0.5)
                other.call("SCRIPT", "KILL")
                assert process.wait(60) == 0
            assert node.call("GET", "key") == b"1" if sent else b"ann" in node.call("ACL", "USERS")


def a_log_may_end_at_any_byte() -> None:
    first = encode(["SET", "n", 1])
    whole = first + b"#TS:1700000000\r\n" + encode(["MULTI"]) + encode(["INCR", "n"]) + encode(["EXEC"])
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        log = Path(cluster.directory, "log.aof")
        for size in (*range(len(first), len(whole), 3), len(whole)):
            log.write_bytes(whole[:size])
            run_import(log, "--to", url_of(cluster), "--replace")
            assert cluster.nodes[0].call("GETDEL", "n") == (b"2" if size == len(whole) else b"1"), size


def progress_is_of_all_files_of_a_log() -> None:
    """A terminal gets a line at the first command after a second; the manifest takes that long."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        manifest, (screen, terminal) = Path(cluster.directory, "a.manifest"), os.openpty()
        os.mkfifo(manifest)
        Path(cluster.directory, "a.aof").write_bytes(encode(["INCR", "n"]))
        with subprocess.Popen([IMPORT, manifest, "--to", url_of(cluster), "--replace"], stdout=terminal, stderr=terminal) as process:
            os.close(terminal)
            with open(manifest, "w", encoding="ascii") as file:
                time.sleep(1)
                file.write("# four times\n" + "file a.aof seq 1 type i\n" * 4)
            assert process.wait(60) == 0
        with open(screen, "rb", buffering=0) as shown:
            assert b", 25 %, " in shown.readline()


def what_the_target_refuses_is_named_and_comes_with_the_next_run() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as source:
        cluster.form()
        node, words = cluster.nodes[0], (source.file("dump.rdb"), "--to", url_of(cluster))
        source.client.call("MSET", "small", 1, "large", os.urandom(2 << 20), "packed", bytes(2 << 20))
        source.client.call("RPUSH", "pieces", *(os.urandom(1 << 20) for _ in range(9)))
        source.client.call("SAVE")
        node.call("CONFIG", "SET", "proto-max-bulk-len", "1mb", "maxmemory", 1)
        text = run_import(*words, status=2)
        assert "key 'small': OOM" in text and "4 refused" in text, text
        node.call("FLUSHALL")
        node.call("CONFIG", "SET", "maxmemory", 0)
        text = run_import(*words, status=2)
        assert text.count("than proto-max-bulk-len") == 3 and node.call("KEYS", "*") == [b"small"], text
        node.call("CONFIG", "SET", "proto-max-bulk-len", "512mb")
        assert "3 keys restored" in run_import(*words, "--verify", "all")


def a_target_that_evicts_does_not_have_everything() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--enable-debug-command", "yes") as source:
        cluster.form()
        node = cluster.nodes[0]
        source.client.call("DEBUG", "POPULATE", 600, "key", 10000)
        source.client.call("SAVE")
        log = Path(source.file("log.aof"))
        log.write_bytes(b"".join(encode(["SET", "key:%d" % i, bytes(10000)]) for i in range(600)))
        for origin in ([source.file("dump.rdb")], [log], [source.url(), "--scan"]):
            node.call("FLUSHALL")
            words = (*origin, "--to", url_of(cluster), "--verify", "none", "--replace")
            node.call("CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "allkeys-lru")
            assert "evicts keys" in run_import(*words, status=2)
            node.call("CONFIG", "SET", "maxmemory", "100mb")
            assert "evicts" not in run_import(*words) and node.call("DBSIZE") == 600  # earlier evictions do not count


def a_second_ctrl_c_breaks_off_what_the_first_would_finish() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], "--repl-diskless-sync-delay", "600") as source:
        cluster.form()
        source.client.call("SET", "key", 1)
        command = [IMPORT, source.url(), "--to", url_of(cluster), "--follow"]

        def interrupt(process: subprocess.Popen[str]) -> None:
            process.send_signal(signal.SIGINT)
            assert process.stderr and any("Ctrl-C again" in line for line in process.stderr)

        def has_ended_at_a_signal(process: subprocess.Popen[str]) -> bool:
            process.send_signal(signal.SIGINT)
            return process.poll() is not None

        for breaks_off in (True, False):  # while it waits for the copy
            wait_until(lambda: b"connected_slaves:0" in source.client.call("INFO"), "the last run is still connected")
            with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as process:
                try:
                    wait_until(lambda: b"wait_bgsave" in source.client.call("INFO"), "no copy is asked for")
                    interrupt(process)
                    if breaks_off:
                        wait_until(functools.partial(has_ended_at_a_signal, process), "it goes on")
                    else:
                        source.client.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
                    told = process.communicate(timeout=60)[1]
                finally:
                    process.kill()
            assert (process.returncode, "broken off" in told) == (int(breaks_off), breaks_off), told
            assert cluster.nodes[0].call("EXISTS", "key") == int(not breaks_off)


def signals_end_an_import_that_is_process_1() -> None:
    """As in a container."""
    alone = ["unshare", "--pid", "--fork", "--kill-child"]
    if subprocess.run([*alone, "true"], capture_output=True, check=False).returncode != 0:
        raise Skipped("no namespace of processes")
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        for number in (signal.SIGINT, signal.SIGTERM):
            with Source(sources()[0], "--repl-diskless-sync-delay", "600") as source, \
                    subprocess.Popen([*alone, IMPORT, source.url(), "--to", url_of(cluster)]) as parent:
                try:
                    wait_until(lambda: b"wait_bgsave" in source.client.call("INFO"), "no copy is asked for")
                    child = Path("/proc/%d/task/%d/children" % (parent.pid, parent.pid)).read_text()
                    os.kill(int(child), number)
                    assert parent.wait(60) == 128 + number
                finally:
                    parent.kill()


TESTS = [a_target_that_evicts_does_not_have_everything, a_second_ctrl_c_breaks_off_what_the_first_would_finish,
         a_pipe_is_read_whole_or_named, a_manifest_is_never_guessed, a_wrong_file_of_users_is_named_before_a_key_is_sent,
         what_the_target_refuses_is_named_and_comes_with_the_next_run,
         progress_is_of_all_files_of_a_log, a_log_may_end_at_any_byte,
         a_copy_outlasts_a_lost_majority, a_copy_outlasts_a_restart_of_its_node, a_value_that_cannot_be_compared_is_not_called_absent,
         a_command_that_fails_within_a_transaction_is_told, a_source_that_closes_idle_connections_is_followed_to_the_end,
         a_node_may_restart_or_close_connections_while_the_source_is_quiet, failures_and_restarts_are_handled_without_batches_too,
         a_key_that_ends_while_it_is_scanned_does_not_live_for_ever, functions_that_a_source_does_not_show_are_told_as_missing,
         keys_of_a_refused_database_go_into_no_other, an_import_waits_for_a_busy_script, functions_that_changed_their_library_are_replaced,
         a_damaged_command_of_an_aof_is_never_run, one_file_of_a_log_is_not_taken_for_all_of_it,
         signals_end_an_import_that_is_process_1]
