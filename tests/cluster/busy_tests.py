"""busy_tests.py -- other clients are served in the middle of a request: a script that takes long, a read that waits for an expiry."""
import os
import re
import select
import time

import shim
from avow import Client, Cluster, Node, ReplyError, encode, is_sanitized, patience
from config_tests import refused
from follow_tests import BACKLOG, has_all, wait_until
from import_tests import Source, sources

SOON = ["--busy-reply-threshold", "1"]
SPIN = "for i = 1, 3e7 do end "
ENDLESS = "while true do end"


def is_busy(client: Client) -> bool:
    try:
        client.call("PING")
    except ReplyError as error:
        assert str(error).startswith("BUSY"), error
        return True
    return False


def await_busy(client: Client) -> None:
    end = time.monotonic() + patience(10)
    while not is_busy(client):
        assert time.monotonic() < end, "no script runs"


def make_due(node: Node) -> None:
    node.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    node.call("SET", "due", 1, "PX", 20)
    time.sleep(0.03)


def bytes_until(client: Client, last: bytes) -> bytes:
    got = b""
    while last not in got:
        part = client.socket.recv(1 << 16)
        assert part, got[-200:]
        got += part
    return got


def a_busy_script_may_meet_a_key_that_is_due() -> None:
    """Its run is dropped, and it runs again behind the entry that deletes the key."""
    with Cluster(3, namespaces=False, options=SOON) as cluster:
        cluster.form()
        node = cluster.leader()
        caller, other = Client(node.address), Client(node.address)
        late = node.call("SCRIPT", "LOAD", SPIN + "return redis.call('EXISTS', 'due')")
        endless = node.call("SCRIPT", "LOAD", "redis.call('GET', 'due') while true do end")
        for _ in range(3):
            make_due(node)
            caller.send("EVALSHA", late, 0)
            await_busy(other)
            while is_busy(other):
                pass
            assert caller.receive() == 0
        make_due(node)
        caller.send("EVALSHA", endless, 0)
        await_busy(other)
        assert other.call("SCRIPT", "KILL") == b"OK"
        assert b"Script killed by user" in bytes_until(caller, b"\r\n"), "one kill is enough"
        cluster.check_logs()


def a_busy_script_keeps_its_client_s_caching() -> None:
    with Cluster(1, namespaces=False, options=SOON) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        caller, other = Client(node.address), Client(node.address)
        caller.socket.sendall(b"HELLO 3\r\nCLIENT TRACKING ON OPTIN\r\nCLIENT CACHING YES\r\n")
        caller.send("EVAL", SPIN + "redis.call('GET', 'cached') return 'done'", 0)
        await_busy(other)
        other.call("HELLO", 2)
        bytes_until(caller, b"done")
        node.call("SET", "cached", 1)
        caller.send("PING")
        assert b"cached" in bytes_until(caller, b"PONG")


def the_stream_of_a_source_waits_for_a_busy_script() -> None:
    """To look for the cold rows of its writes would free the commands of the script's transaction."""
    with Cluster(1, namespaces=False, options=[*SOON, "--cache-size", "4mb"]) as cluster, \
            Source(sources()[0], *BACKLOG, "--enable-debug-command", "yes") as source:
        node, disk, keys = cluster.nodes[0], shim.BadDisk(cluster.nodes[0]), iter(range(20000))

        def write() -> None:
            source.client.call("MSET", *(word for _ in range(20) for word in ("key:%d" % (next(keys) * 47 % 20000), "new")))

        cluster.form()
        source.client.call("DEBUG", "POPULATE", 20000, "key", 1000)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: node.call("DBSIZE") == 20000, "the cluster does not follow")
        node.call("SAVE")
        disk.set(shim.DELAY, shim.READ, "state", 1)
        caller, other = Client(node.address), Client(node.address)
        for _ in range(3):
            for _ in range(10):
                write()
                wait_until(lambda: has_all(node, source), "the cluster falls behind")
            for words in (["WATCH", "none"], ["MULTI"], ["EVAL_RO", SPIN + "return 1", 0], ["EXISTS", *range(20)], ["ECHO", "last"]):
                caller.call(*words)
            caller.send("EXEC")
            await_busy(other)
            write()
            assert caller.receive() == [1, 0, b"last"]
        wait_until(lambda: has_all(node, source), "the stream does not go on")
        cluster.check_logs()


def messages_keep_their_order_around_a_read_that_waits() -> None:
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        subscriber, other, publisher = Client(node.address), Client(node.address), Client(cluster.leader().address)
        subscriber.socket.sendall(b"HELLO 3\r\nSUBSCRIBE news\r\n")
        bytes_until(subscriber, b"news")
        count = 60
        for _ in range(40):
            make_due(node)
            subscriber.socket.sendall(encode(["GET", "due"]))
            for i in range(count):
                publisher.call("PUBLISH", "news", "<%d>" % i)
                if i % 2:
                    other.call("PING")
            got = bytes_until(subscriber, b"<%d>" % (count - 1))
            assert list(map(int, re.findall(rb"<(\d+)>", got))) == list(range(count))


def a_stop_ends_a_busy_script_that_reads() -> None:
    with Cluster(1, namespaces=False, options=SOON) as cluster:
        node = cluster.nodes[0]
        for by_signal in (False, True):
            cluster.form()
            caller, other = Client(node.address), Client(node.address)
            caller.send("EVAL_RO", ENDLESS, 0)
            await_busy(other)
            if by_signal:
                node.process.terminate()
            else:
                other.send("SHUTDOWN", "NOSAVE")
            assert node.process.wait(patience(10)) == 0
        cluster.check_logs()


def a_pause_ends_while_a_script_is_busy() -> None:
    """It holds SCRIPT KILL back."""
    with Cluster(1, namespaces=False, options=[*SOON, "--script-instructions-max", "1000000000000"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        caller, other = Client(node.address), Client(node.address, patience(10))
        for words in (["MULTI"], ["CLIENT", "PAUSE", 100], ["EVAL", ENDLESS, 0]):
            caller.call(*words)
        caller.send("EXEC")
        await_busy(other)
        other.send("SCRIPT", "KILL")
        assert bytes_until(other, b"\r\n").startswith(b"-UNKILLABLE")


def a_migrate_under_way_waits_for_a_busy_script() -> None:
    with Cluster(1, namespaces=False, options=SOON) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.nodes[0]
        client, caller, other = (Client(node.address) for _ in range(3))
        client.call("SET", "key", 1)
        target.client.call("CLIENT", "PAUSE", 600000, "WRITE")
        client.send("MIGRATE", *target.address, "key", 0, 600000)
        wait_until(lambda: b"blocked_clients:1" in target.client.call("INFO", "clients"), "the key is not sent")
        caller.send("EVAL_RO", ENDLESS, 0)
        await_busy(other)
        target.client.call("CLIENT", "UNPAUSE")
        wait_until(lambda: target.client.call("EXISTS", "key") == 1, "the key does not arrive")
        time.sleep(0.2)
        assert other.call("SCRIPT", "KILL") == b"OK"
        assert client.receive() == b"OK" and client.call("EXISTS", "key") == 0


def a_login_during_a_busy_script_leaves_no_verdict_for_the_next() -> None:
    """It had asked the leader before the script began, and was let in without the answer."""
    with Cluster(3, namespaces=False, options=[*SOON, "--quorum-wait-ms", "60000"]) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        others = [n for n in cluster.nodes if n is not node]
        caller, client, other = (Client(node.address) for _ in range(3))
        endless = caller.call("SCRIPT", "LOAD", ENDLESS)
        client.call("DBSIZE")
        for n in others:
            n.pause()
        for who, words in ((caller, ["EVALSHA_RO", endless, 0]), (client, ["AUTH", "default", "any"])):
            who.socket.sendall(encode(["PING"]) + encode(words))
            assert who.receive() == b"PONG"
        for n in others:
            n.resume()
        await_busy(other)
        client.send("SCRIPT", "KILL")
        assert [client.receive(), client.receive()] == [b"OK", b"OK"]
        other.call("DBSIZE")
        for n in others:
            n.pause()
        client.send("AUTH", "default", "any")
        assert not select.select([client.socket], [], [], 0.3)[0], "answered without a majority"
        for n in others:
            n.resume()
        assert client.receive() == b"OK"


def requests_during_a_busy_script_leave_no_memory_behind() -> None:
    with Cluster(1, namespaces=False, options=SOON) as cluster:
        cluster.form()
        node = cluster.nodes[0]

        def resident_bytes() -> int:
            with open("/proc/%d/statm" % node.process.pid) as pages:
                return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

        caller, other = Client(node.address), Client(node.address)
        caller.send("EVAL_RO", ENDLESS, 0)
        await_busy(other)
        before = resident_bytes()
        for _ in range(300):
            other.socket.sendall(b"AUTH" + b" a" * 20000 + b"\r\n")
            assert bytes_until(other, b"\r\n").startswith(b"-ERR")
        grown = resident_bytes() - before
        assert grown < 32 << 20 or is_sanitized(), grown
        assert other.call("SCRIPT", "KILL") == b"OK"
        cluster.check_logs()


def one_who_is_refused_after_a_pause_is_not_blocked() -> None:
    with Cluster(1, namespaces=False, options=SOON) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client, caller = Client(node.address), Client(node.address)
        caller.call("CLIENT", "PAUSE", 600000, "WRITE")
        client.send("SET", "key", 1)
        wait_until(lambda: node.info("clients")["blocked_clients"] == "1", "the write is not held")
        for words in (["MULTI"], ["CLIENT", "UNPAUSE"], ["EVAL_RO", SPIN, 0], ["EXEC"]):
            caller.call(*words)
        assert bytes_until(client, b"\r\n").startswith(b"-BUSY")
        assert node.info("clients")["blocked_clients"] == "0"


def a_script_that_is_meant_for_the_debugger_changes_nothing() -> None:
    """redis-cli --ldb does not look at the reply of SCRIPT DEBUG, and Redis would take the changes back."""
    script = ["EVAL", "return redis.call('INCR', 'k')", 0]
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        assert "no debugger" in refused(client, "SCRIPT", "DEBUG", "yes")
        assert client.call("GET", "k") is None
        assert "not executed" in refused(client, *script)
        assert client.call(*script) == 1
        for count, words in enumerate((["SCRIPT", "DEBUG", "NO"], ["RESET"]), 2):
            refused(client, "SCRIPT", "DEBUG", "YES")
            client.call(*words)
            assert client.call(*script) == count


def every_level_of_redis_log_can_be_seen() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for setting in ("notice", "debug"):
            node.call("CONFIG", "SET", "loglevel", setting)
            node.call("EVAL_RO", "for level = 0, 3 do redis.log(level, ARGV[1] .. level) end", 0, setting)
        wait_until(lambda: "text=debug3" in node.log_tail(100), "the lines are not written", 10)
        assert re.findall(r"text=(\w+)", node.log_tail(100)) == ["notice2", "notice3", "debug0", "debug1", "debug2", "debug3"]


TESTS = [a_busy_script_may_meet_a_key_that_is_due, a_busy_script_keeps_its_client_s_caching,
         the_stream_of_a_source_waits_for_a_busy_script, messages_keep_their_order_around_a_read_that_waits,
         a_stop_ends_a_busy_script_that_reads, a_pause_ends_while_a_script_is_busy,
         a_migrate_under_way_waits_for_a_busy_script,
         a_login_during_a_busy_script_leaves_no_verdict_for_the_next,
         requests_during_a_busy_script_leave_no_memory_behind,
         one_who_is_refused_after_a_pause_is_not_blocked,
         a_script_that_is_meant_for_the_debugger_changes_nothing, every_level_of_redis_log_can_be_seen]
