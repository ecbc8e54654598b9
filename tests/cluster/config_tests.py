"""config_tests.py -- configurations as people have them: stock files, users, renamed commands, a socket file."""
from __future__ import annotations

import os
import socket
import subprocess
import tempfile
import time
import urllib.request

from avow import SERVER, Client, Cluster, Node, ReplyError, Skipped, free_ports
from import_tests import Source, sources
from snapshot_tests import wait_for

STOCK = ["/etc/redis/redis.conf", "/etc/valkey/valkey.conf"]  # of the distribution's packages

REDIS_5 = """bind 127.0.0.1; protected-mode yes; port 6379; tcp-backlog 511; timeout 0; tcp-keepalive 300; daemonize no;
    supervised no; pidfile /var/run/redis_6379.pid; loglevel notice; logfile ""; databases 16; always-show-logo yes; save 900 1;
    save 300 10; save 60 10000; stop-writes-on-bgsave-error yes; rdbcompression yes; rdbchecksum yes; dbfilename dump.rdb; dir ./;
    replica-serve-stale-data yes; replica-read-only yes; repl-diskless-sync no; repl-diskless-sync-delay 5;
    repl-disable-tcp-nodelay no; replica-priority 100; lazyfree-lazy-eviction no; lazyfree-lazy-expire no;
    lazyfree-lazy-server-del no; replica-lazy-flush no; appendonly no; appendfilename "appendonly.aof"; appendfsync everysec;
    no-appendfsync-on-rewrite no; auto-aof-rewrite-percentage 100; auto-aof-rewrite-min-size 64mb; aof-load-truncated yes;
    aof-use-rdb-preamble yes; lua-time-limit 5000; slowlog-log-slower-than 10000; slowlog-max-len 128;
    latency-monitor-threshold 0; notify-keyspace-events ""; hash-max-ziplist-entries 512; hash-max-ziplist-value 64;
    list-max-ziplist-size -2; list-compress-depth 0; set-max-intset-entries 512; zset-max-ziplist-entries 128;
    zset-max-ziplist-value 64; hll-sparse-max-bytes 3000; stream-node-max-bytes 4096; stream-node-max-entries 100;
    activerehashing yes; client-output-buffer-limit normal 0 0 0; client-output-buffer-limit replica 256mb 64mb 60;
    client-output-buffer-limit pubsub 32mb 8mb 60; hz 10; dynamic-hz yes; aof-rewrite-incremental-fsync yes;
    rdb-save-incremental-fsync yes"""


def refused(client: Client, *words: object) -> str:
    try:
        client.call(*words)
    except ReplyError as e:
        return str(e)
    raise AssertionError("%r is not refused" % (words,))


def write(node: Node, name: str, text: str) -> str:
    path = os.path.join(node.home, name)
    with open(path, "w", encoding="utf-8", newline="\r\n") as file:
        file.write(text)
    return path


def start_with(node: Node, path: str) -> None:
    """command() puts directives behind the program; the file stands before them."""
    whole = node.command

    def command(*extra: str) -> list[str]:
        words = whole(*extra)
        at = words.index(node.server) + 1
        return words[:at] + [path] + words[at:]

    node.command = command
    node.start()


def a_protected_configuration_stays_protected() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        users = write(node, "users.acl", "user default off\nuser ann on >secret ~* &* +@all\n")
        included = write(node, "more.conf", "maxmemory 100mb\nrename-command FLUSHALL \"\"\nrename-command CONFIG settings\n")
        path = write(node, "redis.conf", "include %s\naclfile %s\nunixsocket %s\nunixsocketperm 700\n"
                                         % (included, users, os.path.join(node.home, "redis.sock")))
        start_with(node, path)
        client = Client(node.address, 30)
        end = time.monotonic() + 20
        while not refused(client, "GET", "x").startswith("NOAUTH"):
            assert time.monotonic() < end
            time.sleep(0.05)
        assert client.call("AUTH", "ann", "secret") == b"OK"
        assert refused(client, "FLUSHALL").startswith("ERR unknown command")
        assert refused(client, "CONFIG", "GET", "maxmemory").startswith("ERR unknown command")
        assert client.call("SETTINGS", "GET", "maxmemory") == [b"maxmemory", b"104857600"]
        local = socket.socket(socket.AF_UNIX)
        local.connect(os.path.join(node.home, "redis.sock"))
        local.sendall(b"AUTH ann secret\r\nSET x 1\r\n")
        assert local.recv(64).startswith(b"+OK")
        local.close()
        assert os.stat(os.path.join(node.home, "redis.sock")).st_mode & 0o777 == 0o700
        client.call("ACL", "SETUSER", "ann", ">other")
        assert node.terminate() == 0
        node.start()  # users are the cluster's now
        client = Client(node.address, 30)
        assert client.call("AUTH", "ann", "other") == b"OK"
        end = time.monotonic() + 20
        while "the file has other users than the cluster" not in node.log_tail(100):
            assert time.monotonic() < end, node.log_tail()
            time.sleep(0.1)


def a_first_start_that_fails_loses_no_password() -> None:
    """It has made the cluster, and found a port taken. Without a cache the next one has no room for requests at first."""
    with Cluster(1, namespaces=False, options=["--requirepass", "first"]) as cluster:
        node = cluster.nodes[0]
        with socket.create_server(("127.0.0.1", node.port + 10000)):
            node.start(wait=False)
            assert node.process.wait(30) == 1
        for starts, password in enumerate(("first", "first", "second"), 1):
            node.start("--cache-size", "0" if starts == 1 else "64mb")
            wait_for("it is never ready", lambda: node.log_tail(100).count("server: ready") == starts)
            client = Client(node.address, 30)
            assert refused(client, "GET", "x").startswith("NOAUTH")
            assert client.call("AUTH", password) == b"OK"
            if starts == 2:  # from now on the file does not count
                assert client.call("CONFIG", "SET", "requirepass", "second") == b"OK"
            node.kill()


def the_distribution_s_own_file_starts_a_node() -> None:
    files = [path for path in STOCK if os.path.exists(path)]
    if not files:
        raise Skipped("there is none of " + ", ".join(STOCK))
    for path in files:
        with Cluster(1) as cluster:
            node = cluster.nodes[0]
            node.options = ["--daemonize", "no"]
            start_with(node, path)
            cluster.wait_writable()
            assert node.call("SET", "x", 1) == b"OK"


def the_settings_of_redis_5_start_a_node() -> None:
    """What the file of 5.0 sets, under the names of its time; no package has that version any more."""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        path = write(node, "redis.conf", "".join(line.strip() + "\n" for line in REDIS_5.split(";")))
        node.options = ["--daemonize", "no", "--pidfile", os.path.join(node.home, "pid")]
        start_with(node, path)
        cluster.wait_writable()
        assert node.call("CONFIG", "GET", "hash-max-ziplist-entries") == [b"hash-max-ziplist-entries", b"512"]
        assert node.call("CONFIG", "GET", "slowlog-max-len") == [b"slowlog-max-len", b"128"]


def every_directive_that_a_server_can_write_is_taken() -> None:
    """Also those that CONFIG GET * hides, and what other versions have."""
    for program in sources():
        with tempfile.NamedTemporaryFile() as file:
            with Source(program, "--enable-debug-command", "yes", configuration=file.name) as source:
                source.client.call("DEBUG", "CONFIG-REWRITE-FORCE-ALL")
            with open(file.name, "a") as rewritten:
                rewritten.write("list-max-ziplist-entries 512\nlist-max-ziplist-value 64\nlua-replicate-commands yes\n"
                                "repl-diskless-load flushdb\nshutdown-on-sigterm safe failover\nhash-min-template-entries 3\n")
            checked = subprocess.run([SERVER, file.name, "--port", "6379", "--check-config"],
                                     capture_output=True, text=True, timeout=60)
            assert checked.returncode == 0, checked.stderr


def a_secret_with_what_an_editor_added_begins_no_cluster() -> None:
    for content, want in ((b"\xef\xbb\xbfa long secret", "byte order mark"), ("a long secret".encode("utf-16"), "NUL"),
                          (b"a long\nsecret", "one line"), (b" a long secret", "blanks"),
                          ("a long\u00a0secret".encode(), "no-break space")):
        with tempfile.TemporaryDirectory() as directory:
            path = os.path.join(directory, "the-secret")
            with open(path, "wb") as file:
                file.write(content)
            port, = free_ports(1)
            done = subprocess.run([SERVER, "--dir", directory, "--port", str(port), "--bind", "127.0.0.1", "--cluster-init",
                                   "--cluster-secret-file", path], capture_output=True, text=True, timeout=60, check=False)
            assert done.returncode == 1 and want in done.stderr + done.stdout, done


def a_node_goes_to_the_background_when_it_serves() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        pid = os.path.join(node.home, "avow.pid")
        words = node.command("--daemonize", "yes", "--pidfile", pid)
        done = subprocess.run(words, capture_output=True, text=True, timeout=30, check=False)
        assert done.returncode == 0, done
        with open(pid, encoding="ascii") as file:
            process = int(file.read())
        try:
            Client(node.address, 5).close()
            again = subprocess.run(words, capture_output=True, text=True, timeout=30, check=False)
            assert again.returncode == 1 and "in use" in again.stderr + again.stdout, again
            assert os.path.exists(pid)
        finally:
            os.kill(process, 15)
            end = time.monotonic() + 20
            while os.path.exists(pid) and time.monotonic() < end:
                time.sleep(0.05)
    missing = subprocess.run([SERVER, "--daemonize", "yes", "--dir", "/nonexistent/x"], capture_output=True, text=True,
                             timeout=30, check=False)
    assert missing.returncode == 1, missing


def what_starts_redis_founds_a_cluster() -> None:
    many_keys = "user ann on nopass +@all " + " ".join("~key%d" % i for i in range(4090))
    for text, request, reply in (
            ("databases 1", "CONFIG GET databases", [b"databases", b"16"]),
            ("databases 32\ndatabases 20", "CONFIG GET databases", [b"databases", b"20"]),
            ('user ann on "(~a) +get)" (+set ~f(x):*)', "ACL DRYRUN ann SET f(x):1 v", b"OK"),
            (many_keys, "ACL DRYRUN ann GET key4089", b"OK"),
            ("user ann on +@all\nacl-pubsub-default allchannels", "ACL DRYRUN ann PUBLISH news v", b"OK")):
        with Cluster(1, namespaces=False) as cluster:
            node = cluster.nodes[0]
            start_with(node, write(node, "redis.conf", text + "\nuser bob on resetchannels +@all\n"))
            cluster.wait_writable()
            assert node.call(*request.split()) == reply, text
            assert b"no permissions" in node.call("ACL", "DRYRUN", "bob", "PUBLISH", "news", "v")
            cluster.check_logs()


def a_user_that_a_new_cluster_refuses_is_named() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        start_with(node, write(node, "redis.conf", 'user "ann lee" on\n'))
        wait_for("the log is silent", lambda: 'is in force name="ann lee"' in node.log_tail())
        node.kill()
        write(node, "redis.conf", "user ann on\n")
        node.start()
        cluster.wait_writable()
        assert node.call("ACL", "USERS") == [b"ann", b"default"]


def users_of_a_file_arrive_by_their_own_rules() -> None:
    """Not by the words of ACL LIST, which may be no valid rules, or name a category that later versions add to."""
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        start_with(node, write(node, "redis.conf", """user ann on %R~* %W~* ~a +get
            user bob on "(+get '~it\\\\'s')" "(+set ~a)b)"\n"""))
        cluster.wait_writable()
        assert node.call("ACL", "DRYRUN", "ann", "GET", "k") == b"OK"
        assert node.call("ACL", "DRYRUN", "bob", "GET", "it's") == b"OK"
        assert node.call("ACL", "DRYRUN", "bob", "SET", "a)b", 1) == b"OK"
        assert b"no permissions" in node.call("ACL", "DRYRUN", "bob", "GET", "its")


def a_running_cluster_gets_more_databases() -> None:
    with Cluster(2, namespaces=False) as cluster:
        cluster.form()
        client = Client(cluster.nodes[1].address, 30)
        assert client.call("CONFIG", "SET", "databases", 256) == b"OK"
        assert client.call("MOVE", "formed", 255) == 1
        assert "immutable" in refused(client, "CONFIG", "SET", "databases", 32)
        assert "between" in refused(client, "CONFIG", "SET", "databases", 257)
        cluster.restart_often(cluster.nodes[0], 1)
        for node in cluster.nodes:
            client = Client(node.address, 30)
            assert [client.call("SELECT", 255), client.call("GET", "formed")] == [b"OK", b"1"]
            assert node.info("everything")["db255"].startswith("keys=1,")
        cluster.check_equal()
        cluster.check_logs()


def renamed_commands_do_not_hinder_the_node_itself() -> None:
    port, = free_ports(1)
    renames = [word for name in ("DBSIZE", "DEL", "DUMP") for word in ("--rename-command", name, "")]
    with Cluster(1, namespaces=False, options=["--http-port", str(port), *renames]) as cluster, Cluster(1, namespaces=False) as target:
        cluster.form()
        target.form()
        with urllib.request.urlopen("http://127.0.0.1:%d/readyz" % port, timeout=30) as answer:
            assert answer.read() == b"ready\n"
        client = Client(cluster.nodes[0].address, 30)
        assert refused(client, "DEL", "formed").startswith("ERR unknown command")
        assert client.call("MIGRATE", *target.nodes[0].address, "formed", 1, 20000) == b"OK"
        assert client.call("EXISTS", "formed") == 0


def the_cache_grows_and_shrinks_while_the_node_runs() -> None:
    with Cluster(1, namespaces=False, options=["--cache-size", "2mb"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        names = [["%d:%d" % (batch, i) for i in range(500)] for batch in range(20)]

        def write(value: bytes) -> None:
            for batch in names:
                client.call("MSET", *(word for name in batch for word in (name, value)))

        def cached() -> int:
            return int(node.info("memory")["used_memory_row_cache"])

        write(b"a" * 1000)
        wait_for("within the first size", lambda: cached() < 3 << 20)
        assert client.call("CONFIG", "SET", "cache-size", "64mb") == b"OK"
        wait_for("the state is read without a request", lambda: cached() > 10 << 20)
        write(b"b" * 1000)
        assert client.call("CONFIG", "SET", "cache-size", "1mb") == b"OK"
        wait_for("unflushed rows go too", lambda: cached() < 2 << 20)
        assert all(client.call("MGET", *batch) == [b"b" * 1000] * len(batch) for batch in names)
        cluster.check_logs()


def a_lowered_maxclients_is_shown() -> None:
    with Cluster(1, namespaces=False, options=["--maxclients", "4294967295"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        in_force = node.info("clients")["maxclients"].encode()
        assert int(in_force) < 4294967295
        assert node.call("CONFIG", "GET", "maxclients") == [b"maxclients", in_force]


def a_keep_alive_of_a_day_does_not_fill_the_log() -> None:
    with Cluster(1, namespaces=False, options=["--tcp-keepalive", "86400"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        assert node.terminate() == 0
        assert "tcp-keepalive" not in node.log_tail(1000)


def a_rewritten_file_keeps_owner_and_mode_behind_a_link() -> None:
    if os.geteuid() != 0:
        raise Skipped("no root, which this takes to give a file away")
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        path = write(node, "real.conf", "timeout 100\n")
        os.chown(path, 1234, 5678)
        os.chmod(path, 0o640)
        os.symlink(path, path + ".link")
        start_with(node, path + ".link")
        cluster.wait_writable()
        assert node.call("CONFIG", "SET", "timeout", 200) == node.call("CONFIG", "REWRITE") == b"OK"
        with open(path, encoding="utf-8") as file:
            assert file.readline() == "timeout 200\n"
        after = os.stat(path)
        assert (after.st_uid, after.st_gid, after.st_mode & 0o777) == (1234, 5678, 0o640), after


TESTS = [the_cache_grows_and_shrinks_while_the_node_runs, every_directive_that_a_server_can_write_is_taken,
         renamed_commands_do_not_hinder_the_node_itself,
         a_running_cluster_gets_more_databases, what_starts_redis_founds_a_cluster, a_user_that_a_new_cluster_refuses_is_named,
         a_protected_configuration_stays_protected, the_distribution_s_own_file_starts_a_node,
         the_settings_of_redis_5_start_a_node, a_first_start_that_fails_loses_no_password,
         a_secret_with_what_an_editor_added_begins_no_cluster,
         a_rewritten_file_keeps_owner_and_mode_behind_a_link,
         a_keep_alive_of_a_day_does_not_fill_the_log,
         users_of_a_file_arrive_by_their_own_rules,
         a_lowered_maxclients_is_shown,
         a_node_goes_to_the_background_when_it_serves]
