"""import_source_tests.py -- avow-import from servers that have a part or nothing of the data, and into its own source."""
from __future__ import annotations

import contextlib
import os
import socket
import struct
import subprocess
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest import mock

from avow import Client, Cluster, ReplyError, Skipped, encode, free_ports
from follow_tests import is_connected, told_by, wait_until
from import_tests import IMPORT, Source, run_import, sources, url_of

AT_ONCE = ("--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes")


def replica_of(port: int) -> Source:
    return Source(sources()[0], *AT_ONCE, "--replicaof", "127.0.0.1", str(port))


def an_import_never_writes_to_its_source() -> None:
    with Source(sources()[0], *AT_ONCE) as primary, replica_of(primary.address[1]) as replica:
        primary.client.call("ACL", "SETUSER", "copier", "on", ">secret", "+psync", "+replconf", "+ping")
        wait_until(lambda: "master_link_status:up" in told_by(replica, "INFO"), "the replica does not follow")
        without_info = "redis://copier:secret@%s:%d" % primary.address
        for source in ([primary.url(), "--follow"], [primary.url(), "--scan"], [replica.url()], [without_info, "--follow"]):
            assert "the source is the target" in run_import(*source, "--replace", "--to", primary.url(), status=1)
    with Cluster(2) as cluster:
        cluster.form()
        other_node = "redis://%s:%d" % cluster.nodes[0].address
        assert "the source is the target" in run_import(other_node, "--follow", "--to", url_of(cluster), status=1)


def a_scan_does_not_make_its_source_evict() -> None:
    """Replies count towards maxmemory. Large values: alone in a database, behind one of small values, and among those."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *AT_ONCE, "--rdbcompression", "no") as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        for db, small, large in ((0, 3000, 0), (1, 0, 150), (2, 600, 150)):
            source.client.call("SELECT", db)
            source.client.call("DEBUG", "POPULATE", small, "small", 10)
            source.client.call("DEBUG", "POPULATE", large, "large", 200000)
        used = int(told_by(source, "INFO", "memory").split("used_memory:")[1].split()[0])
        source.client.call("CONFIG", "SET", "maxmemory", used + (12 << 20), "maxmemory-policy", "allkeys-lru")
        text = run_import(source.url(), "--scan", "--to", url_of(cluster))
        assert "\nevicted_keys:0\r" in told_by(source, "INFO", "stats")
        assert all("db %d: %d keys restored" % row in text for row in enumerate((3000, 150, 750))), text


def the_default_target_is_not_the_old_server() -> None:
    with Cluster(1) as cluster:
        if not cluster.namespaces:
            raise Skipped("port 6379 is the test's only in a namespace")
        node, log = cluster.nodes[0], Path(cluster.directory, "log.aof")
        log.write_bytes(b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n")
        inside = ["ip", "netns", "exec", node.namespace]

        def call(*words: str) -> str:
            done = subprocess.run([*inside, *words], capture_output=True, text=True, timeout=60, check=False)
            return done.stdout + done.stderr

        with subprocess.Popen([*inside, sources()[0], "--dir", cluster.directory, "--save", ""],
                              stdout=subprocess.DEVNULL) as old:
            try:
                wait_until(lambda: call("redis-cli", "PING") == "PONG\n", "the old server does not start")
                assert "is no node of AvowDB" in call(IMPORT, str(log))
                assert call("redis-cli", "DBSIZE") == "0\n"
            finally:
                old.kill()
        node.port = 6379
        node.start("--bind", "0.0.0.0")
        cluster.wait_writable()
        call(IMPORT, str(log), "--replace")
        assert node.call("GET", "n") == b"1"


def a_server_without_the_data_is_not_copied_as_empty() -> None:
    with Cluster(1) as cluster:
        cluster.form()
        to = ("--to", url_of(cluster))
        with replica_of(free_ports(1)[0]) as replica:
            assert "a replica without keys" in run_import(replica.url(), *to, status=1)
        with Source(sources()[0], *AT_ONCE) as primary, replica_of(primary.address[1]) as replica:
            primary.client.call("SET", "left", 1)
            wait_until(lambda: all(text in told_by(replica, "INFO") for text in ("keys=1", "status:up")),
                       "the replica does not follow")
            primary.process.kill()
            wait_until(lambda: "status:down" in told_by(replica, "INFO"), "the link stays")
            assert "its data may be old" in run_import(replica.url(), *to)
            assert cluster.nodes[0].call("GET", "left") == b"1"
        slowly = ("--key-load-delay", "100000", "--loading-process-events-interval-bytes", "1024", "--rdbcompression", "no")
        with Source(sources()[0], *AT_ONCE, *slowly) as source:
            source.client.call("DEBUG", "POPULATE", 1000, "key", 1024)
            Client(source.address).send("DEBUG", "RELOAD")
            wait_until(lambda: "\nloading:1" in told_by(source, "INFO"), "it does not load")
            assert "still loading" in run_import(source.url(), *to, status=1)
        for program in sources():
            port, settings = free_ports(1)[0], Path(cluster.directory, "sentinel.conf")
            settings.write_text("port %d\nbind 127.0.0.1\ndir %s\n" % (port, cluster.directory))
            with subprocess.Popen([program, settings, "--sentinel"], stdout=subprocess.DEVNULL) as sentinel:
                try:
                    url = "redis://127.0.0.1:%d" % port
                    wait_until(lambda url=url: "is a Sentinel" in run_import(url, *to, status=1), "it is not named")
                finally:
                    sentinel.kill()


@contextlib.contextmanager
def redis_cluster(program: str) -> Iterator[tuple[Source, Source]]:
    """Key b (slot 3300) is on the first primary, a (15495) on the second."""
    bus = free_ports(2)
    options = [(*AT_ONCE, "--cluster-enabled", "yes", "--cluster-port", str(port)) for port in bus]
    with Source(program, *options[0]) as one, Source(program, *options[1]) as two:
        one.client.call("CLUSTER", "ADDSLOTSRANGE", 0, 4095, 8192, 12287)
        two.client.call("CLUSTER", "ADDSLOTSRANGE", 4096, 8191, 12288, 16383)
        for epoch, node in enumerate((one, two), 1):
            node.client.call("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        one.client.call("CLUSTER", "MEET", *two.address, bus[1])
        wait_until(lambda: all(b"cluster_state:ok" in node.client.call("CLUSTER", "INFO") for node in (one, two)),
                   "the old cluster does not form")
        one.client.call("SET", "b", 1)
        two.client.call("SET", "a", 1)
        yield one, two


def a_redis_cluster_is_copied_whole_or_that_is_told() -> None:
    with Cluster(1) as cluster, redis_cluster(sources()[-1]) as (one, two):
        cluster.form()
        node, to = cluster.nodes[0], ("--to", url_of(cluster))
        assert "--cluster copies all" in run_import(two.url(), *to)
        assert node.call("MGET", "a", "b") == [b"1", None]
        for way in ([], ["--scan"]):
            node.call("FLUSHALL")
            text = run_import(two.url(), "--cluster", *way, *to)
            assert text.count(": 8192 slots") == 2 and "2 keys restored" in text, text
        node.call("FLUSHALL")

        # Key a moves to the first primary when that is copied, and the second is not yet.
        first, second = (server.client.call("CLUSTER", "MYID") for server in (one, two))
        two.client.call("CONFIG", "SET", "repl-diskless-sync-delay", 60)
        with subprocess.Popen([IMPORT, one.url(), "--cluster", *to], stderr=subprocess.PIPE, stdout=subprocess.DEVNULL,
                              text=True) as run:
            try:
                wait_until(lambda: "wait_bgsave" in told_by(two, "INFO"), "the second primary is not asked")
                one.client.call("CLUSTER", "SETSLOT", 15495, "IMPORTING", second)
                two.client.call("CLUSTER", "SETSLOT", 15495, "MIGRATING", first)
                assert "slot 15495 of" in run_import(one.url(), "--cluster", *to, status=1)
                two.client.call("MIGRATE", *one.address, "a", 0, 5000)
                for server in (one, two):
                    server.client.call("CLUSTER", "SETSLOT", 15495, "NODE", first)
                two.client.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
                text = run.communicate(timeout=60)[1]
            finally:
                run.kill()
        assert run.returncode == 1 and "keys may be missing" in text, text
        assert node.call("MGET", "a", "b") == [None, b"1"]
        run_import(one.url(), "--cluster", *to)
        assert node.call("MGET", "a", "b") == [b"1", b"1"]


def a_redis_cluster_is_not_copied_by_a_view_that_lacks_a_primary() -> None:
    with Cluster(1, namespaces=False) as cluster, redis_cluster(sources()[0]) as (one, two):
        cluster.form()
        words = ("--cluster", "--to", url_of(cluster))
        with Source(sources()[0], *AT_ONCE, "--cluster-enabled", "yes", "--cluster-port", str(bus := free_ports(1)[0])) as three:
            for node in (one, two):
                node.client.call("CLUSTER", "DELSLOTS", 16383)
            three.client.call("CLUSTER", "ADDSLOTS", 16383)
            for node in (one, two):
                node.client.call("CLUSTER", "MEET", *three.address, bus)
            wait_until(lambda: all("slots_assigned:16384" in told_by(node, "CLUSTER", "INFO") for node in (one, two, three)),
                       "the third primary does not join")
            assert "no primary" not in run_import(one.url(), *words)
            third = three.client.call("CLUSTER", "MYID")
            one.client.call("CLUSTER", "FORGET", third)
            assert "keys would be missing" in run_import(one.url(), *words, status=1)
            two.client.call("CLUSTER", "FORGET", third)
            assert "1 of 16384 slots have no primary" in run_import(one.url(), *words)


def a_scan_leaves_the_order_of_eviction_as_it_is() -> None:
    for program in sources():
        with Source(program) as source:
            try:
                source.client.call("CLIENT", "NO-TOUCH", "OFF")
            except ReplyError:
                continue
            source.client.call("RESTORE", "cold", 0, sealed(b"\x00\x01v"), "IDLETIME", 5000)
            with Cluster(1, namespaces=False) as cluster:
                cluster.form()
                assert "1 keys restored" in run_import(source.url(), "--scan", "--to", url_of(cluster))
            assert source.client.call("OBJECT", "IDLETIME", "cold") > 4000


def a_followed_source_that_has_not_all_writes_is_told() -> None:
    """At the address of the source another server answers, while the old connection is silent; or a replica is cut off."""
    def end(url: str, cluster: Cluster, meanwhile: Callable[[], object]) -> tuple[int, str]:
        with subprocess.Popen([IMPORT, url, "--to", url_of(cluster), "--follow"], stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE, text=True) as run:
            try:
                assert run.stderr
                told = next(line for line in run.stderr if "following" in line)
                meanwhile()
                run.terminate()
                told += run.communicate(timeout=60)[1]
            finally:
                run.kill()
        return run.returncode, told

    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *AT_ONCE) as old, contextlib.ExitStack() as others:
        cluster.form()

        def replace() -> None:
            old.client.call("CONFIG", "SET", "port", free_ports(1)[0])  # its connections stay
            new = Source(sources()[0], port=old.address[1])
            others.enter_context(new).client.call("SET", "new", 1)

        def cut_off() -> None:
            old.process.kill()
            wait_until(lambda: "status:down" in told_by(replica, "INFO"), "the link stays")

        with replica_of(old.address[1]) as replica:
            wait_until(lambda: "status:up" in told_by(replica, "INFO"), "the replica does not follow")
            status, told = end(old.url(), cluster, replace)
            assert status == 1 and "the copy is complete" in told and "another server" in told, told
            old.client.call("SET", "formed", "in another way")
            wait_until(lambda: replica.client.call("DBSIZE") == 1, "the replica does not follow")
            status, told = end(replica.url(), cluster, cut_off)
            assert status == 2 and "the copy is NOT complete" in told and "its data may be old" in told, told


def long_passwords_are_sent_whole() -> None:
    longest_masterauth, token = "p" * 512, "t" * 3000
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *AT_ONCE) as source:
        cluster.form()
        node, url, to = cluster.nodes[0], "redis://%s:%d" % source.address, ("--to", url_of(cluster))
        source.client.call("SET", "a", 1)
        source.client.call("ACL", "SETUSER", "default", ">" + longest_masterauth, ">" + token)
        with mock.patch.dict(os.environ, REDISCLI_AUTH=token * 6):
            assert "more than 16384 bytes" in run_import(url, *to, status=1)
        with mock.patch.dict(os.environ, REDISCLI_AUTH=token):
            run_import(url, *to)
        assert node.call("GETDEL", "a") == b"1"
        node.call("CONFIG", "SET", "masterauth", longest_masterauth)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node) and node.call("GET", "a") == b"1", "the password is not taken")


def sealed(value: bytes) -> bytes:
    """The payload of a DUMP."""
    value, crc = value + b"\x0a\x00", 0
    for byte in value:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return value + struct.pack("<Q", crc)


@contextlib.contextmanager
def server_of(rdb: bytes, dumps: dict[bytes, bytes], stream: bytes = b"") -> Iterator[tuple[str, int]]:
    """It gives the file and the stream to a replica, and these keys to SCAN."""
    info = b"\ndb0:keys=1\nmaster_repl_offset:0\n"
    replies = {b"INFO": b"$%d\r\n%s\r\n" % (len(info), info), b"SELECT": b"+OK\r\n", b"PEXPIRETIME": b":-1\r\n",
               b"PSYNC": b"+FULLRESYNC %s 0\r\n$%d\r\n%s" % (b"1" * 40, len(rdb), rdb + stream),
               b"SCAN": b"*2\r\n$1\r\n0\r\n" + encode(list(dumps))}

    def answer(connection: socket.socket) -> None:
        requests = Client.__new__(Client)
        requests.socket, requests.buffer = connection, bytearray()
        takes_rdb = not rdb.startswith(b"VALKEY")
        with connection, contextlib.suppress(ConnectionError):
            while True:
                name, *more = requests.receive()
                takes_rdb = takes_rdb or more == [b"version", b"9.0.0"]
                if name == b"PSYNC" and not takes_rdb:
                    return
                if name == b"DUMP":
                    connection.sendall(b"$%d\r\n%s\r\n" % (len(dumps[more[0]]), dumps[more[0]]))
                elif more[:1] != [b"ACK"]:
                    connection.sendall(replies.get(name, b"-ERR unknown command\r\n"))

    def accept() -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield listener.getsockname()
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def what_stands_between_keys_is_passed_over_by_every_way_in() -> None:
    """Of LRU and LFU, of cluster mode and of modules; and the seconds and text scores of old versions."""
    fields = b"\x01\x05\x02\x81" + bytes(8) + b"\x03" + bytes(4) + b"\x04" + bytes(8) + b"\x05\x02ab\x05\xc0\x07\x00"
    module, metadata = b"\x81" + b"i" * 8 + fields, b"\xf3\x02" + (b"name" + fields) * 2
    scores, aux = b"\x03\x01a\x031.5\x01b\xfe\x01c\xff", b"\xf7\x81" + b"i" * 8 + b"\x02\x01" + fields
    keys = b"\xfd" + struct.pack("<I", 2 ** 31 - 1) + b"\xf8\x80\x00\x01\x00\x00\x03\x01z" + scores + b"\xf9\xff\x00\x01f\x01v"
    dumps = {b"z": sealed(b"\x03" + scores), b"f": sealed(metadata + b"\x00\x01v"), b"m": sealed(metadata + b"\x07" + module)}
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, path, to = cluster.nodes[0], Path(cluster.directory, "file"), ("--to", url_of(cluster), "--verify", "all")
        node.call("FLUSHALL")

        def check(deadline: int = 2 ** 31 - 1) -> None:
            assert node.call("ZRANGE", "z", 0, -1, "WITHSCORES") == [b"c", b"-inf", b"a", b"1.5", b"b", b"inf"]
            assert [node.call("EXPIRETIME", "z"), node.call("TTL", "f"), node.call("GET", "f")] == [deadline, -1, b"v"]
            assert node.call("DBSIZE") == 2
            node.call("FLUSHALL")

        left_out, end = "key 'm': left out: a module's value", aux + b"\xff" + bytes(8)
        for head in (b"REDIS0013" + aux + b"\xfe\x00\xf4\x7f\xff\x02\x01" + metadata, b"VALKEY080\xf3\x03job\x02\x00\x05\x09\x7f\xff"):
            rdb = head + b"\xfc" + struct.pack("<Q", 2 ** 42) + b"\x07\x01m" + module + keys + end
            for commands in (b"", encode(["SET", "f", "v"])):
                path.write_bytes(rdb + commands)
                assert left_out in run_import(path, *to, status=2)
                check()
            with server_of(rdb, dumps) as address:
                url = "redis://%s:%d" % address
                assert left_out in run_import(url, *to, status=2)
                check()
                assert left_out in run_import(url, "--scan", *to, status=2)
                check(deadline=-1)
                node.call("REPLICAOF", *address)
                wait_until(lambda: "key 'm' of database 0 has a module's" in node.info("replication").get("master_link_problem", ""),
                           "the key is not named")
            with server_of(head + keys + end, dumps) as address:
                node.call("REPLICAOF", *address)
                wait_until(lambda: is_connected(node), "the cluster does not follow")
                node.call("REPLICAOF", "NO", "ONE")
                check()
        path.write_bytes(b"REDIS0099\xe0\x01\x02" + keys + end)
        assert "opcode 224 of RDB version 99" in run_import(path, *to, status=1)


def length(number: int) -> bytes:
    return b"\x80" + struct.pack(">I", number)


def strings(*texts: bytes) -> bytes:
    return b"".join(length(len(text)) + text for text in texts)


def listpack(*elements: bytes | int) -> bytes:
    """As a string of an RDB; of numbers below 128 and texts below 64 bytes."""
    body = b"".join(bytes([e, 1]) if isinstance(e, int) else bytes([0x80 | len(e), *e, len(e) + 1]) for e in elements)
    return strings(struct.pack("<IH", len(body) + 7, len(elements)) + body + b"\xff")


def hashes_with_templates_come_as_plain_ones() -> None:
    many = [b"%d" % i for i in range(40000)]  # goes in pieces
    names, values = strings(b"7", b"name"), b"\xc0\x2a" + strings(b"ada")
    head = b"REDIS0015\xf2\x05\x02" + names + b"\xf2\x00" + length(len(many)) + strings(*many) + b"\xfe\x00"
    keys = b"\x1e\x01a" + listpack(5, 42, b"ada") + b"\x20\x01b\x05" + values + b"\x20\x01c\x00" + strings(*many[::-1])
    keys, end = keys + b"\x1e\x01e" + listpack(5, 5, 5), b"\xff" + bytes(8)
    own = {b"a": b"\x1d\x00" + listpack(7, b"name") + listpack(5, 42, b"ada"), b"b": b"\x1f\x01\x02" + names + values,
           b"c": b"\xf3\x00\x1f\x00" + listpack(7, b"name") + values, b"d": b"\x04\x02" + strings(b"7", b"42", b"name", b"ada")}
    small = {b"7": b"42", b"name": b"ada"}
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, path, to = cluster.nodes[0], Path(cluster.directory, "file"), ("--to", url_of(cluster), "--verify", "all")

        def check(want: dict[bytes, dict[bytes, bytes]]) -> None:
            found = {key: node.call("HGETALL", key) for key in node.call("KEYS", "*")}
            assert {key: dict(zip(pairs[::2], pairs[1::2])) for key, pairs in found.items()} == want
            node.call("FLUSHALL")

        node.call("FLUSHALL")
        in_file = {b"a": small, b"b": small, b"c": dict(zip(many, many[::-1])), b"e": dict.fromkeys(small, b"5")}
        path.write_bytes(head + b"\xfc" + struct.pack("<Q", 2 ** 42) + keys + end)
        assert "4 hashes" in run_import(path, *to)
        assert [node.call("PEXPIRETIME", key) for key in "ab"] == [2 ** 42, -1]
        check(in_file)
        with server_of(head + keys + end, {key: sealed(value) for key, value in own.items()}) as address:
            run_import("redis://%s:%d" % address, "--scan", *to)
            check(dict.fromkeys(own, small))
            node.call("REPLICAOF", *address)
            wait_until(lambda: is_connected(node), "the cluster does not follow")
            node.call("REPLICAOF", "NO", "ONE")
            check(in_file)
        restores = b"".join(encode(["RESTORE", key, 0, value + b"\x0f\x00" + bytes(8), "REPLACE"]) for key, value in own.items())
        path.write_bytes(restores)
        run_import(path, *to)
        check(dict.fromkeys(own, small))
        with server_of(head + keys + end, {}, restores) as address, subprocess.Popen(
                [IMPORT, "redis://%s:%d" % address, *to[:2], "--follow"], stdout=subprocess.DEVNULL) as process:
            try:
                wait_until(lambda: node.call("EXISTS", "d") == 1, "the stream is not followed")
            finally:
                process.terminate()
        assert process.returncode == 0
        check({**in_file, **dict.fromkeys(own, small)})
        passed_on = b"".join(encode(["RESTORE", key, 0, own[key] + b"\x0f\x00" + bytes(8), "REPLACE"]) for key in (b"a", b"b", b"d"))
        with server_of(head + keys + end, {}, passed_on) as address:
            node.call("REPLICAOF", *address)
            wait_until(lambda: is_connected(node) and node.call("EXISTS", "d") == 1, "REPLICAOF waits at a template")
            node.call("REPLICAOF", "NO", "ONE")
        check({**in_file, b"d": small})
        for wrong, says in ((b"\x20\x01d\x06" + values, "a template that is not there"), (b"\xf2\x05\x00", "the same id"),
                            (b"\x1e\x01d" + listpack(5, 42), "fewer values"), (b"\x1e\x01d" + listpack(b"x"), "be unpacked"),
                            (b"\x1f\x01d\x02", "an unknown form"), (b"\xf2\x06" + length(2 ** 32 - 1) + names, "byte ")):
            path.write_bytes(head + keys + wrong + end)
            assert says in run_import(path, *to, status=1), says
        path.write_bytes(encode(["RESTORE", "a", 0, sealed(own[b"a"]).replace(b"ada", b"bob")]))
        assert "checksum" in run_import(path, *to, status=1)
        check({})


def an_address_means_what_it_says_or_is_refused() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *AT_ONCE, "--bind", "127.0.0.1", "-::1") as source:
        cluster.form()
        port, to = source.address[1], ("--to", url_of(cluster))
        source.client.call("ACL", "SETUSER", "u@x", "on", ">p:/@% é", "~*", "+@all")
        try:
            Client(("::1", port)).close()
            host = "[::1]"
        except OSError:
            host = "[127.0.0.1]"
        run_import(f"redis://u%40x:p%3A%2f%40%25%20%C3%A9@{host}:{port}/", *to)
        for address, says in ((f"u%40x:p@{host}:{port}", "WRONGPASS"), (f"{host}:{port + 2 ** 32}", "no port"),
                              (f"{host}:{port}/1", "all databases are copied"), (f"{host[:-1]}:{port}", "names no host"),
                              *((f":{secret}@{host}:{port}", "a wrong %XX") for secret in ("%00a", "%-1", "%4", "%zz"))):
            assert says in run_import("redis://" + address, *to, status=1), address


def a_login_without_a_colon_or_a_password_is_that_of_redis_cli() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *AT_ONCE) as source:
        cluster.form()
        at, to = "@%s:%d" % source.address, ("--to", url_of(cluster))
        run_import("redis://default" + at, *to)  # no password is asked for
        source.client.call("ACL", "SETUSER", "open", "on", "nopass", "~*", "+@all")
        source.client.call("ACL", "SETUSER", "reader", "on", ">other", "~*", "+@all")
        source.client.call("ACL", "SETUSER", "default", ">" + "s@" * 100)
        run_import("redis://" + "s%40" * 100 + at, *to)
        run_import("redis://open:" + at, *to)
        assert "WRONGPASS" in run_import("redis://reader" + at, *to, status=1)
        with mock.patch.dict(os.environ, REDISCLI_AUTH="other"):
            run_import("redis://reader" + at, *to)


def deadlines_of_fields_come_from_a_server_that_runs() -> None:
    for program in sources():
        with Cluster(1, namespaces=False) as cluster, Source(program, *AT_ONCE) as source:
            try:
                source.client.call("HSETEX", "hash", "PXAT", 2 ** 42, "FIELDS", 1, "a", 1)
            except ReplyError:
                continue
            cluster.form()
            node, ask = cluster.nodes[0], ("HPEXPIRETIME", "hash", "FIELDS", 2, "a", "b")
            run_import(source.url(), "--to", url_of(cluster), "--verify", "all")
            assert node.call(*ask) == [2 ** 42, -2]
            node.call("REPLICAOF", *source.address)
            wait_until(lambda: is_connected(node), "the cluster does not follow")
            source.client.call("HSETEX", "hash", "EX", 1000, "FIELDS", 1, "b", 1)
            wait_until(lambda: node.call(*ask) == source.client.call(*ask), "the deadlines differ")


TESTS = [a_redis_cluster_is_not_copied_by_a_view_that_lacks_a_primary, a_scan_leaves_the_order_of_eviction_as_it_is,
         a_followed_source_that_has_not_all_writes_is_told,
         deadlines_of_fields_come_from_a_server_that_runs, a_scan_does_not_make_its_source_evict,
         long_passwords_are_sent_whole, an_import_never_writes_to_its_source, the_default_target_is_not_the_old_server,
         what_stands_between_keys_is_passed_over_by_every_way_in, hashes_with_templates_come_as_plain_ones,
         an_address_means_what_it_says_or_is_refused, a_login_without_a_colon_or_a_password_is_that_of_redis_cli,
         a_server_without_the_data_is_not_copied_as_empty, a_redis_cluster_is_copied_whole_or_that_is_told]
