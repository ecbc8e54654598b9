"""import_tests.py -- avow-import: files of a real redis-server, and one that runs, into a cluster.

AVOW_SOURCE_SERVERS=PROGRAM:PROGRAM... names further servers (redis-server 8, valkey-server 9) to copy from."""
from __future__ import annotations

import gzip
import lzma
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from typing import Any

from avow import Client, Cluster, ReplyError, Skipped, end_on_signals
from memory_tests import resident_mb
from shim import HANG, SYNC, BadDisk
from snapshot_tests import log_says, wait_for

IMPORT = os.environ.get("AVOW_IMPORT", "./avow-import")
LIBRARY = "#!lua name=lib\nredis.register_function('twice', function(k, a) return a[1] * 2 end)"


class Source:
    """A server of Redis or Valkey, in a directory of its own.

    Its AOF, if it has one, holds all that it has answered: with the default `appendfsync everysec` it would put
    writes off for up to 2 s while a sync runs."""

    def __init__(self, program: str, *options: str, configuration: str | None = None, port: int = 0) -> None:
        end_on_signals()
        self.directory = tempfile.mkdtemp(prefix="avow-source-")
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            self.address: tuple[str, int] = ("127.0.0.1", port or probe.getsockname()[1])
        with open(os.path.join(self.directory, "output"), "wb") as output:
            self.process = subprocess.Popen(
                [program, *([configuration] if configuration else []), "--port", str(self.address[1]), "--bind", "127.0.0.1",
                 "--dir", self.directory, "--save", "", "--appendfsync", "no", *options],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self.client = self._connect()

    def _connect(self) -> Client:
        end = time.monotonic() + 20
        while True:
            try:
                return Client(self.address, 60)
            except OSError:
                if time.monotonic() > end or self.process.poll() is not None:
                    raise
                time.sleep(0.05)

    def __enter__(self) -> Source:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def wait_loaded(self) -> None:
        """It listens before it has read its file, and answers LOADING meanwhile."""
        wait_for("the file is not loaded", lambda: b"\nloading:0" in self.client.call("INFO", "persistence"))

    def url(self) -> str:
        return "redis://%s:%d" % self.address

    def file(self, name: str) -> str:
        return os.path.join(self.directory, name)


def sources() -> list[str]:
    program = shutil.which("redis-server")
    found = ([program] if program else []) + [p for p in os.environ.get("AVOW_SOURCE_SERVERS", "").split(":") if p]
    if not found:
        raise Skipped("there is no redis-server to copy from")
    return found


def fill(client: Client, count: int = 200) -> None:
    """Keys of all types, small and large, packed and not, with and without deadlines, in two databases."""
    for db in (0, 9):
        client.call("SELECT", db)
        for i in range(count):
            client.call("SET", "s:%d" % i, "v" * i)
        client.call("SET", "number", "12345")
        client.call("SET", b"\xff\x00 \r\n binary", b"\x00\xff" * 5000)
        client.call("SET", "session", "x", "PX", 100000000)
        for size in (3, 2000):
            words = [str(i) for i in range(size)]
            client.call("RPUSH", "list:%d" % size, *words)
            client.call("SADD", "numbers:%d" % size, *words)
            client.call("SADD", "set:%d" % size, *["m" + w for w in words])
            client.call("HSET", "hash:%d" % size, *[x for w in words for x in ("f" + w, w * 3)])
            client.call("ZADD", "zset:%d" % size, *[x for w in words for x in (int(w) / 7, "m" + w)])
        for i in range(300):
            client.call("XADD", "stream", "%d-1" % (i + 1), "field", i)
        client.call("XDEL", "stream", "5-1", "300-1")
        client.call("XGROUP", "CREATE", "stream", "group", "0")
        client.call("XREADGROUP", "GROUP", "group", "consumer", "COUNT", 10, "STREAMS", "stream", ">")
        client.call("SET", "gone", "x", "PX", 1)
    client.call("SELECT", 0)
    client.call("FUNCTION", "LOAD", LIBRARY)


READ = {b"string": ("GET",), b"list": ("LRANGE", 0, -1), b"set": ("SMEMBERS",), b"hash": ("HGETALL",),
        b"zset": ("ZRANGE", 0, -1, "WITHSCORES"), b"stream": ("XRANGE", "-", "+")}


def contents(client: Client, dbs: tuple[int, ...] = (0, 9)) -> dict[tuple[int, bytes], Any]:
    """Every key with its value, as clients see it."""
    found: dict[tuple[int, bytes], Any] = {}
    for db in dbs:
        client.call("SELECT", db)
        for key in client.call("KEYS", "*"):
            kind = client.call("TYPE", key)
            if kind == b"none":  # gone since, as in a replica that begins to load
                continue
            command, *rest = READ[kind]
            value = client.call(command, key, *rest)
            if kind == b"set":
                value = sorted(value)
            elif kind == b"hash":
                value = sorted(zip(value[::2], value[1::2]))
            elif kind == b"zset":  # newer servers write 0.1 as 0.10000000000000001
                value = [(member, float(score)) for member, score in zip(value[::2], value[1::2])]
            elif kind == b"stream":
                value = [value, client.call("XPENDING", key, "group")]
            found[db, key] = (kind, value, client.call("PEXPIRETIME", key))
    return found


def run_import(*arguments: object, status: int = 0) -> str:
    done = subprocess.run([IMPORT, *map(str, arguments)], capture_output=True, text=True, timeout=120, check=False)
    text = done.stdout + done.stderr
    assert done.returncode == status, "ended with %d:\n%s" % (done.returncode, text)
    return text


def url_of(cluster: Cluster) -> str:
    return "redis://%s:%d" % cluster.nodes[-1].address


def check_same(source: Client, cluster: Cluster) -> None:
    want, got = contents(source), contents(Client(cluster.nodes[0].address, 60))
    got.pop((0, b"formed"), None)
    got.pop((0, b"probe"), None)
    assert want.keys() == got.keys(), sorted(want.keys() ^ got.keys())[:10]
    for key, value in want.items():
        assert got[key] == value, "%r: %.500r, not %.500r" % (key, got[key], value)


def a_dump_file_arrives_whole_and_again_changes_nothing() -> None:
    for program in sources():
        with Cluster(3) as cluster, Source(program) as source:
            cluster.form()
            fill(source.client)
            source.client.call("SAVE")
            text = run_import(source.file("dump.rdb"), "--to", url_of(cluster), "--verify", "all")
            assert " 0 differ" in text, text
            check_same(source.client, cluster)
            assert cluster.nodes[1].call("FCALL", "twice", 0, 21) == 42
            cluster.nodes[0].call("SET", "number", "changed")
            text = run_import(source.file("dump.rdb"), "--to", url_of(cluster), "--replace")
            check_same(source.client, cluster)
            cluster.nodes[0].call("SET", "number", "changed")
            source.client.call("FUNCTION", "FLUSH")
            source.client.call("SAVE")
            text = run_import(source.file("dump.rdb"), "--to", url_of(cluster), status=2)
            assert "key 'number': was there with another value, which stays" in text, text
            assert cluster.nodes[0].call("GET", "number") == b"changed"
            cluster.check_equal()


def an_append_only_directory_arrives() -> None:
    program = sources()[0]
    with Cluster(1) as cluster, Source(program, "--appendonly", "yes") as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        fill(source.client, 50)
        source.client.call("BGREWRITEAOF")
        end = time.monotonic() + 20
        while "aof_rewrite_in_progress:1" in source.client.call("INFO", "persistence").decode():
            assert time.monotonic() < end
            time.sleep(0.05)
        source.client.call("SELECT", 9)
        source.client.call("INCR", "number")
        source.client.call("DEL", "s:1")
        directory = source.file("appendonlydir")
        log = max(name for name in os.listdir(directory) if name.endswith("incr.aof"))
        with open(os.path.join(directory, log), "ab") as file:
            file.write(b"*3\r\n$3\r\nSET\r\n$1\r\na")  # killed in the middle of a write
        text = run_import(directory, "--to", url_of(cluster))
        assert text.count("its last command") == 1, text
        check_same(source.client, cluster)
        text = run_import(directory, "--to", url_of(cluster), status=1)
        assert "--replace allows that" in text, text


def a_server_that_runs_is_followed_until_the_cut_over() -> None:
    for program in sources():
        with Cluster(3) as cluster, Source(program, "--repl-diskless-sync-delay", "0") as source:
            cluster.form()
            cluster.nodes[0].call("FLUSHALL")
            fill(source.client)
            stop = threading.Event()

            def write(address: tuple[str, int] = source.address, stop: threading.Event = stop) -> None:
                client = Client(address, 60)
                count = 0
                while not stop.is_set():
                    client.call("INCR", "counter")
                    client.call("RPUSH", "log", count)
                    client.call("SET", "short", count, "PX", 50)
                    count += 1

            writer = threading.Thread(target=write)
            writer.start()
            with open(source.file("told"), "w+", encoding="utf-8") as told:
                process = subprocess.Popen([IMPORT, source.url(), "--to", url_of(cluster), "--follow"],
                                           stdout=told, stderr=told)
                try:
                    end = time.monotonic() + 60
                    while cluster.nodes[0].call("LLEN", "log") < 100:
                        assert time.monotonic() < end and process.poll() is None, told.name
                        time.sleep(0.1)
                finally:
                    stop.set()
                    writer.join()
                process.send_signal(signal.SIGINT)
                status = process.wait(60)
                told.seek(0)
                assert status == 0, told.read()
            time.sleep(0.1)  # the last short key expires
            check_same(source.client, cluster)


def a_server_that_forbids_psync_is_scanned() -> None:
    program = sources()[0]
    with Cluster(1) as cluster, Source(program) as source:
        cluster.form()
        fill(source.client, 50)
        source.client.call("ACL", "SETUSER", "reader", "on", ">secret", "~*", "+@all", "-psync", "-sync")
        url = "redis://reader:secret@%s:%d" % source.address
        text = run_import(url, "--to", url_of(cluster), "--verify", "all")
        assert "going on by SCAN" in text and " 0 differ" in text, text
        check_same(source.client, cluster)


def damaged_files_are_named_before_a_key_is_sent() -> None:
    program = sources()[0]
    with Cluster(1) as cluster, Source(program) as source:
        cluster.form()
        fill(source.client, 50)
        source.client.call("SET", "short", "nineteen characters")  # a longer one would be compressed
        source.client.call("SAVE")
        with open(source.file("dump.rdb"), "rb") as file:
            whole = file.read()
        before = cluster.nodes[0].call("DBSIZE")
        for damaged, says in ((whole[:len(whole) // 2], "ends in the middle"),
                              (whole.replace(b"nineteen", b"Nineteen"), "damaged"),
                              (b"", "is empty"), (b"PK\x03\x04" + whole, "is a zip archive"),
                              (gzip.compress(whole), "gzip -dc"), (lzma.compress(whole), "xz -dc"),
                              (b'{"error": "access denied"}', "neither an RDB file nor an AOF")):
            with open(source.file("bad.rdb"), "wb") as file:
                file.write(damaged)
            text = run_import(source.file("bad.rdb"), "--to", url_of(cluster), status=1)
            assert says in text, text
            assert cluster.nodes[0].call("DBSIZE") == before
        text = run_import(source.file("none.rdb"), status=1, *("--to", url_of(cluster)))
        assert "there is no such file" in text, text


def a_saved_file_is_loaded_by_redis() -> None:
    """As a nightly script does it: BGSAVE, wait for LASTSAVE, copy the file."""
    program = sources()[0]
    with Cluster(3) as cluster:
        cluster.form()
        node = cluster.nodes[-1]
        client = Client(cluster.nodes[0].address, 60)
        client.call("FLUSHALL")
        fill(client)
        before = node.call("LASTSAVE")
        time.sleep(1.1)
        assert node.call("BGSAVE") == b"Background saving started"
        end = time.monotonic() + 30
        while node.call("LASTSAVE") == before:
            assert time.monotonic() < end, node.info("persistence")
            time.sleep(0.05)
        assert node.info("persistence")["rdb_last_bgsave_status"] == "ok"
        directory = tempfile.mkdtemp(prefix="avow-loaded-")
        try:
            shutil.copy(os.path.join(node.home, "dump.rdb"), directory)
            with Source(program, "--dir", directory, "--dbfilename", "dump.rdb") as loaded:
                loaded.wait_loaded()
                want, got = contents(client), contents(loaded.client)
                assert want == got, sorted(k for k in want.keys() | got.keys() if want.get(k) != got.get(k))[:10]
                assert loaded.client.call("FCALL", "twice", 0, 21) == 42
        finally:
            shutil.rmtree(directory)
        cluster.nodes[0].call("SET", "after", "1")
        assert cluster.nodes[0].call("SAVE") == b"OK"
        cluster.check_equal()


def a_save_holds_neither_all_keys_nor_a_large_one_in_memory() -> None:
    program = sources()[0]
    with Cluster(1, options=["--cache-size", "8mb"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        client.call("XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM")
        for first in range(0, 1000, 50):  # 32 MB of strings, 16 MB in each of the others
            pairs = [(i, os.urandom(16000)) for i in range(first, first + 50)]
            client.call("MSET", *(word for i, each in pairs for word in (i, each, -i - 1, each)))
            client.call("RPUSH", "list", *(each for _, each in pairs))
            client.call("HSET", "hash", *(word for pair in pairs for word in pair))
            for i, each in pairs:
                client.call("XADD", "stream", i + 1, "f", each)
        assert node.terminate() == 0
        node.start()
        cluster.wait_writable()
        before = resident_mb(node)
        assert node.call("SAVE") == b"OK"
        grown = resident_mb(node, "VmHWM") - before
        assert grown < 25, "%d MB more" % grown
        with Source(program, "--dir", node.home, "--dbfilename", "dump.rdb") as loaded:
            loaded.wait_loaded()
            is_same = contents(Client(node.address)) == contents(loaded.client)
            assert is_same


def a_save_leaves_little_for_one_sync() -> None:
    """Syncs of the log would wait behind it."""
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        disk, part = BadDisk(node), os.path.join(node.home, "dump.rdb.part")
        cluster.form()
        for i in range(200):
            node.call("SET", i, os.urandom(100000))
        disk.set(HANG, SYNC, "dump.rdb.part")
        node.call("BGSAVE")
        wait_for("nothing is written", lambda: os.path.exists(part) and os.path.getsize(part) >= 4 << 20)
        time.sleep(0.3)
        size = os.path.getsize(part)
        disk.heal()
        assert size < 6 << 20, size
        wait_for("the save does not end", lambda: os.path.exists(os.path.join(node.home, "dump.rdb")))


def redis_cli_copies_the_data_as_a_file() -> None:
    program, cli = sources()[0], shutil.which("redis-cli")
    if cli is None:
        raise Skipped("there is no redis-cli")
    with Cluster(1) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address, 60)
        fill(client)
        for i in range(20):  # more than the socket takes at once
            client.call("SET", "large:%d" % i, os.urandom(1 << 20))
        with tempfile.TemporaryDirectory(prefix="avow-copied-") as directory:
            command = [cli, "-h", node.host, "-p", str(node.port), "--rdb", os.path.join(directory, "dump.rdb")]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
            assert done.returncode == 0 and "success" in done.stderr + done.stdout, done
            with Source(program, "--dir", directory, "--dbfilename", "dump.rdb") as loaded:
                loaded.wait_loaded()
                assert contents(client) == contents(loaded.client)
            path = os.path.join(directory, "functions.rdb")
            command = [cli, "-h", node.host, "-p", str(node.port), "--functions-rdb", path]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
            assert done.returncode == 0, done
            node.call("FUNCTION", "FLUSH")
            run_import(path, "--to", url_of(cluster))
            assert node.call("FCALL", "twice", 0, 21) == 42


def sync_waits_in_line_while_another_save_runs() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()

        def wait_for_line(count: int) -> None:
            wait_for("not %d in line" % count, lambda: node.info("clients")["blocked_clients"] == str(count), 10)

        disk.set(HANG, SYNC, "dump.rdb.part")
        node.call("BGSAVE")
        wait_for("no save hangs", lambda: disk.hits > 0)
        node.call("SET", "late", "not-in-that-save")
        clients = [Client(node.address) for _ in range(16)]
        last_id = clients[-1].call("CLIENT", "ID")
        for client in clients:
            client.send("SYNC")
        wait_for_line(16)
        for command in ("SYNC", "SAVE", "BGSAVE"):
            try:
                raise AssertionError("%s: %r" % (command, node.call(command)))
            except ReplyError as e:
                assert str(e) == "ERR Background save already in progress", (command, e)
        assert node.call("CLIENT", "UNBLOCK", last_id) == 0
        for client in clients[:-2]:
            client.close()
        wait_for_line(2)
        disk.heal()
        for client in clients[-2:]:
            with client.socket, client.socket.makefile("rb") as stream:
                size, file = stream.readline(), stream.read()
            assert size == b"$%d\r\n" % len(file) and file.startswith(b"REDIS") and b"not-in-that-save" in file
        assert node.info("persistence")["rdb_saves"] == "3"
        wait_for_line(0)
        cluster.check_logs()


def a_file_that_redis_left_is_kept() -> None:
    """AvowDB is started where Redis ran: the old file is named, and no SAVE writes over it."""
    old = b"REDIS0010\xfa\x09redis-ver\x067.0.15\xff" + bytes(8)
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        path = os.path.join(node.home, "dump.rdb")
        with open(path, "wb") as file:
            file.write(old)
        cluster.form()
        wait_for("the file is not named", lambda: log_says(node, "data of Redis is in the directory"))
        for _ in range(2):
            assert node.call("SAVE") == b"OK"
            with open(path + ".redis", "rb") as file:
                assert file.read() == old
        with open(path, "wb") as file:
            file.write(old)
        try:
            node.call("SAVE")
            raise AssertionError("a second file of Redis was written over")
        except ReplyError as e:
            assert "move one of them away" in str(e), e
        with open(path, "rb") as file:
            assert file.read() == old


def users_of_an_acl_file_arrive() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        path = os.path.join(cluster.directory, "users.acl")
        with open(path, "w", encoding="utf-8-sig", newline="\r\n") as file:
            file.write("# people\nuser ann on >secret ~a:* +@read (~b:* +@write)\n\nuser bob off\n")
        with open(os.path.join(cluster.directory, "empty.aof"), "wb"):
            pass
        text = run_import(os.path.join(cluster.directory, "empty.aof"), "--to", url_of(cluster), "--users", path)
        assert "users: 2" in text, text
        client = Client(cluster.nodes[0].address, 30)
        assert client.call("AUTH", "ann", "secret") == b"OK"
        assert client.call("SET", "b:1", 1) == b"OK"
        try:
            client.call("SET", "a:1", 1)
            raise AssertionError("ann may write a:1")
        except ReplyError as e:
            assert str(e).startswith("NOPERM"), e


def users_of_an_acl_file_have_its_rights_and_no_others() -> None:
    """The file takes its rights from the user that imports it, before its last line."""
    with Cluster(1) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("ACL", "SETUSER", "worker", "on", "nopass", "~*", "+@all")
        users, log = os.path.join(cluster.directory, "users.acl"), os.path.join(cluster.directory, "empty.aof")
        with open(users, "w", encoding="ascii") as file, open(log, "wb"):
            file.write("user default on >secret ~app:* +get\nUSER admin on >secret +acl\n"
                       "user worker on (~a(1)b +set) %s-get\n" % ("+get " * 5000))
        assert "users: 3" in run_import(log, "--to", url_of(cluster), "--users", users)
        admin = Client(node.address)
        admin.call("AUTH", "admin", "secret")
        rules = dict(line.decode().split(" ", 2)[1:] for line in admin.call("ACL", "LIST"))
        assert rules["default"].endswith(" ~app:* resetchannels -@all +get"), rules
        assert rules["worker"].endswith(" resetchannels -@all (~a(1)b resetchannels -@all +set)"), rules
        assert "nopass" not in rules["worker"] and "~*" not in rules["worker"], rules


def rules_that_only_the_old_server_knows_are_left_out() -> None:
    """Every command and category of each source, unless the target has it; a mistake is still refused."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, users = cluster.nodes[0], os.path.join(cluster.directory, "users.acl")

        def send(line: str, to: str = url_of(cluster), status: int = 0) -> str:
            with open(users, "w", encoding="ascii") as file:
                file.write(line)
            return run_import("/dev/null", "--to", to, "--users", users, status=status)

        text = send("user ann on +get -VADD +@search (+json.set +set ~a -trimslots) (+vsim|key)\n")
        assert "line 1, user 'ann': left out" in text and ": -VADD +@search +json.set -trimslots +vsim|key\n" in text, text
        rules = node.call("ACL", "LIST")[0]
        assert rules.endswith(b" resetchannels -@all +get (~a resetchannels -@all +set) (resetchannels -@all)"), rules
        text = send("user ann on ~* +@all -vadd -flushal\n", status=1)
        assert "'-flushal'" in text and "sends the users alone" in text and node.call("ACL", "LIST")[0] == rules, text
        assert "names no user" in send("")
        for program in sources():
            with Source(program) as source:
                names = source.client.call("COMMAND", "LIST") + [b"@" + name for name in source.client.call("ACL", "CAT")]
                line = "user all ~* +@all " + " ".join("-" + name.decode() for name in names)
                send(line)
                if b"VADD" in map(bytes.upper, names):
                    assert "left out" not in send("user bob ~* +@all -vadd", source.url())
                    assert b"-vadd" in source.client.call("ACL", "LIST")[0]


TESTS = [rules_that_only_the_old_server_knows_are_left_out,
         users_of_an_acl_file_have_its_rights_and_no_others, a_save_leaves_little_for_one_sync,
         a_dump_file_arrives_whole_and_again_changes_nothing, an_append_only_directory_arrives,
         a_server_that_runs_is_followed_until_the_cut_over, a_server_that_forbids_psync_is_scanned,
         damaged_files_are_named_before_a_key_is_sent, a_saved_file_is_loaded_by_redis,
         a_save_holds_neither_all_keys_nor_a_large_one_in_memory, sync_waits_in_line_while_another_save_runs,
         redis_cli_copies_the_data_as_a_file, a_file_that_redis_left_is_kept, users_of_an_acl_file_arrive]
