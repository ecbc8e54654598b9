"""migrate_tests.py -- MIGRATE: keys go from a cluster to a real redis-server, each whole at one end whatever happens."""
from __future__ import annotations

import os
import resource
import signal
import socket
import threading
import time

from avow import Client, Cluster, Node, ReplyError
from follow_tests import BACKLOG, is_connected, refusal, wait_until
from import_tests import Source, contents, fill, sources
from outage_tests import without_majority
from shim import DELAY, READ, BadDisk

MOVERS = 16  # of a node
PASSWORD = "not-for-the-log"
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")


def files_below(directory: str) -> list[str]:
    return [os.path.join(path, name) for path, _, names in os.walk(directory) for name in names]


def is_written(node: Node, word: str) -> list[str]:
    """The files of a node that hold word."""
    found = []
    for path in files_below(node.home):
        try:
            with open(path, "rb") as file:
                if word.encode() in file.read():
                    found.append(path)
        except OSError:  # compacted away meanwhile
            pass
    return found


def all_keys_move_with_their_values_and_deadlines() -> None:
    for program in sources():
        with Cluster(3, namespaces=False) as cluster, Source(program, "--requirepass", PASSWORD) as target:
            cluster.form()
            target.client.call("AUTH", PASSWORD)
            client = Client(cluster.followers()[0].address, 60)
            client.call("FLUSHALL")
            fill(client)
            client.call("FUNCTION", "FLUSH")
            want = contents(client)
            login = ("AUTH2", "default", PASSWORD)
            assert refusal(cluster.nodes[0], "MIGRATE", *target.address, "number", 0, 5000).startswith(
                "ERR Target instance replied with error: NOAUTH")
            for db in (0, 9):
                client.call("SELECT", db)
                names = client.call("KEYS", "*")
                last = names.pop()
                assert client.call("MIGRATE", *target.address, "", db, 5000, "COPY", *login, "KEYS", *names) == b"OK"
                assert client.call("DBSIZE") == len(names) + 1
                assert client.call("MIGRATE", *target.address, "", db, 5000, "REPLACE", *login, "KEYS",
                                   "none", *names) == b"OK"
                assert client.call("MIGRATE", *target.address, last, db, 5000, "AUTH", PASSWORD) == b"OK"
                assert client.call("MIGRATE", *target.address, last, db, 5000, "AUTH", PASSWORD) == b"NOKEY"
                assert client.call("DBSIZE") == 0
            got = contents(target.client)
            assert want.keys() == got.keys(), sorted(want.keys() ^ got.keys())[:10]
            for key, (kind, value, deadline) in want.items():
                assert got[key][:2] == (kind, value), key
                assert abs(got[key][2] - deadline) < 60000, key  # time to live is what is sent, as by Redis
            client.call("SLOWLOG", "GET", 100)
            assert not is_written(cluster.nodes[0], PASSWORD) and not is_written(cluster.nodes[2], PASSWORD)
            cluster.check_equal()
            cluster.check_logs()


def who_may_not_touch_a_key_does_not_move_it() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.nodes[0]
        node.call("MSET", "mine:1", 1, "yours:1", 1)
        node.call("ACL", "SETUSER", "half", "on", ">secret", "~mine:*", "%R~yours:*", "+migrate", "+multi", "+exec")
        client = Client(node.address, 60)
        client.call("AUTH", "half", "secret")

        def says(*words: object) -> str:
            try:
                return str(client.call("MIGRATE", *target.address, *words))
            except ReplyError as e:
                return str(e)

        assert says("yours:1", 0, 5000).startswith("NOPERM")
        assert says("", 0, 5000, "KEYS", "mine:1", "yours:1").startswith("NOPERM")
        assert says("mine:1", 0, 5000) == "b'OK'", "MIGRATE asks for no right to DUMP or DEL"
        assert node.call("KEYS", "*:1") == [b"yours:1"] and target.client.call("DBSIZE") == 1
        assert says("mine:1", 0, 5000, "KEYS", "a").startswith("ERR")
        assert says("mine:1", 0, 5000, "SOON").startswith("ERR syntax")
        other = Client(node.address, 60)
        other.call("MULTI")
        other.call("MIGRATE", *target.address, "yours:1", 0, 5000)
        (reply,) = other.call("EXEC")
        assert "inside a transaction" in str(reply), reply
        assert "inside a transaction" in refusal(
            node, "EVAL", "return redis.call('MIGRATE', '127.0.0.1', '%d', KEYS[1], 0, 100)" % target.address[1], 1,
            "yours:1")
        assert node.call("GET", "yours:1") == b"1"


def a_target_that_hangs_or_dies_loses_no_key_and_holds_nobody() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *DURABLE) as target:
        cluster.form()
        node = cluster.nodes[0]
        value = os.urandom(1 << 20)
        for i in range(40):
            node.call("SET", "k:%d" % i, value)
        target.process.send_signal(signal.SIGSTOP)
        answers: list[str] = []
        hung = [threading.Thread(target=lambda i=i: answers.append(refusal(  # type: ignore[misc]
            node, "MIGRATE", *target.address, "k:%d" % i, 0, 2000))) for i in range(20)]  # more than are under way at once
        for thread in hung:
            thread.start()
        served = 0
        while any(thread.is_alive() for thread in hung):
            node.call("SET", "others", "go on")
            served += 1
        assert served > 3 and len(answers) == 20, (served, answers)
        assert all(answer.startswith("IOERR") and "no answer in time" in answer for answer in answers), answers
        assert len(node.call("KEYS", "k:*")) == 40
        target.process.send_signal(signal.SIGCONT)
        target.client.call("FLUSHALL")
        node.call("CONFIG", "SET", "timeout", 1)  # of clients: one that moves keys is none
        target.process.send_signal(signal.SIGSTOP)
        answers.clear()
        slow = threading.Thread(target=lambda: answers.append(refusal(
            node, "MIGRATE", *target.address, "k:0", 0, 60000, "REPLACE")))
        slow.start()
        time.sleep(3)
        target.process.send_signal(signal.SIGCONT)
        slow.join()
        assert answers == ["no error: b'OK'"] and node.call("EXISTS", "k:0") == 0, answers
        target.client.call("FLUSHALL")
        node.call("SET", "k:0", value)
        names = ["k:%d" % i for i in range(40)]

        def kill() -> None:
            wait_until(lambda: target.client.call("DBSIZE") > 0, "no key arrives")
            target.process.kill()

        killer = threading.Thread(target=kill)
        killer.start()
        refusal(node, "MIGRATE", *target.address, "", 0, 3000, "KEYS", *names)
        killer.join()
        with Source(sources()[0], *DURABLE, "--dir", target.directory) as again:
            for name in names:
                assert value in (node.call("GET", name), again.client.call("GET", name)), name


def what_is_written_meanwhile_is_not_lost() -> None:
    """Elements pushed while their lists move are at one end or the other, each once."""
    count = 60
    with Cluster(3, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        pushed: list[list[bytes]] = [[] for _ in range(count)]
        stop = threading.Event()

        def push() -> None:
            client, number = Client(cluster.nodes[1].address, 60), 0
            while not stop.is_set():
                for i in range(count):
                    number += 1
                    client.call("RPUSH", "log:%d" % i, number)
                    pushed[i].append(b"%d" % number)

        writer = threading.Thread(target=push)
        writer.start()
        wait_until(lambda: len(pushed[-1]) > 2, "nothing is written")
        left = ["log:%d" % i for i in range(count)]
        for i in range(0, count, 20):
            answer = refusal(cluster.nodes[0], "MIGRATE", *target.address, "", 0, 10000, "REPLACE", "KEYS", *left[i:i + 20])
            assert answer == "no error: b'OK'" or "is written to each time" in answer, answer
        for name in left:  # without REPLACE one that changes stays, and the reply says so
            answer = refusal(cluster.nodes[0], "MIGRATE", *target.address, name, 5, 10000)
            assert answer in ("no error: b'OK'", "no error: b'NOKEY'") or "was written to while it was sent" in answer
            if "was written" in answer:
                target.client.call("SELECT", 5)
                target.client.call("DEL", name)
        stop.set()
        writer.join()
        target.client.call("SELECT", 0)
        for i in range(count):
            there = target.client.call("LRANGE", "log:%d" % i, 0, -1)
            target.client.call("SELECT", 5)
            there += target.client.call("LRANGE", "log:%d" % i, 0, -1)
            target.client.call("SELECT", 0)
            here = cluster.nodes[2].call("LRANGE", "log:%d" % i, 0, -1)
            assert sorted(set(there + here), key=int) == pushed[i], i
        cluster.check_equal()


def a_key_that_expires_while_it_is_read_is_not_moved() -> None:
    with Cluster(1, namespaces=False, options=["--cache-size", "4mb"]) as cluster, Source(sources()[0]) as target:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        for _ in range(20):
            node.call("RPUSH", "list", *(os.urandom(300) for _ in range(1000)))
        assert node.terminate() == 0
        node.start()
        cluster.wait_writable()
        node.call("EXPIRE", "list", 1000)
        disk.set(DELAY, READ, "state/", 20)
        client = Client(node.address, 60)
        client.send("MIGRATE", *target.address, "list", 0, 5000)
        wait_until(lambda: disk.hits > 30, "it is not read")
        node.call("PEXPIRE", "list", 1)
        wait_until(lambda: node.call("EXISTS", "list") == 0, "it does not expire")
        disk.heal()
        assert (client.receive(), target.client.call("PTTL", "list")) == (b"NOKEY", -2)


def without_a_process_for_it_migrate_is_refused() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        client.call("SET", "k", "v")
        limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        assert "no process can be started" in refusal(client, "MIGRATE", node.host, node.port, "k", 1, 1000)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)
        assert client.call("GET", "k") == b"v"


def hold(target: Source, *requests: tuple[Client, tuple[object, ...]]) -> None:
    """The keys of these MIGRATEs are read, and wait at the target until CLIENT UNPAUSE."""
    target.client.call("CLIENT", "PAUSE", 600000, "WRITE")
    for client, (key, *options) in requests:
        client.send("MIGRATE", *target.address, key, 0, 600000, *options)
    wait_until(lambda: b"blocked_clients:%d\r" % len(requests) in target.client.call("INFO", "clients"), "keys are not sent")


def answer_to(client: Client) -> str:
    try:
        return str(client.receive().decode())
    except ReplyError as e:
        return str(e)


def a_refusal_in_the_middle_is_told_as_such_and_spoils_no_other() -> None:
    with Cluster(2, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.followers()[0]
        *clients, waiting = (Client(node.address) for _ in range(MOVERS + 1))
        for i in range(MOVERS + 1):
            node.call("SET", i, 1)
        hold(target, *((client, (i,)) for i, client in enumerate(clients)))
        waiting.send("MIGRATE", *target.address, MOVERS, 0, 5000)
        wait_until(lambda: node.call("CLIENT", "LIST").count(b"cmd=migrate") == MOVERS + 1, "the last does not wait")
        cluster.leader().call("RAFT", "REMOVE", node.info("raft")["raft_node_id"])
        wait_until(lambda: "was removed" in refusal(node, "GET", 0), "it is not removed")
        target.client.call("CLIENT", "UNPAUSE")
        first, *others = (answer_to(client) for client in (waiting, *clients))
        assert first.startswith("CLUSTERDOWN") and target.client.call("DBSIZE") == MOVERS, first
        assert all(other.startswith("IOERR keys were sent, then this node said: CLUSTERDOWN") for other in others), others


def a_lost_majority_is_waited_for_once_and_not_for_each_key() -> None:
    keys = ["key:%d" % i for i in range(100)]
    with Cluster(2, namespaces=False, options=["--quorum-wait-ms", "2000"]) as cluster, \
            socket.create_server(("127.0.0.1", 0)) as listener:
        cluster.form()
        node = cluster.leader()
        client = Client(node.address, 20)
        client.call("MSET", *(word for key in keys for word in (key, 1)))
        client.send("MIGRATE", *listener.getsockname(), "", 0, 60000, "REPLACE", "KEYS", *keys)
        with listener.accept()[0] as target:
            def take(command: bytes, count: int) -> None:
                came = b""
                while came.count(command) < count:
                    more = target.recv(1 << 16)
                    assert more, came
                    came += more

            take(b"SELECT", 1)
            target.sendall(b"+OK\r\n")
            take(b"RESTORE", len(keys))
            node.call("INCR", keys[0])  # so they go on one by one
            target.sendall(b"+OK\r\n" * len(keys))
            take(b"RESTORE", 1)
            with without_majority(cluster, node):
                target.sendall(b"+OK\r\n")
                answer = answer_to(client)
        assert answer.startswith("IOERR keys were sent") and "may still be here" in answer, answer
        assert node.call("EXISTS", *keys[1:]) == len(keys) - 1


def a_key_that_had_to_stay_does_not_fail_the_next_copy() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        node.call("MSET", "busy", 1, "other", 1)
        hold(target, (client, ("busy",)))
        node.call("INCR", "busy")
        target.client.call("CLIENT", "UNPAUSE")
        assert "was written to while it was sent" in answer_to(client)
        node.call("INCR", "busy")
        assert client.call("MIGRATE", *target.address, "other", 0, 5000, "COPY") == b"OK"


def a_key_that_is_deleted_on_its_way_is_named() -> None:
    """What was popped here is at the target, too. One that expires does so at both ends."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.nodes[0]
        clients = [Client(node.address) for _ in range(3)]
        for name in ("plain", "replaced"):
            node.call("RPUSH", name, "job")
        node.call("SET", "brief", 1, "PX", 3000)
        hold(target, *zip(clients, (("plain",), ("replaced", "REPLACE"), ("brief",))))
        assert node.call("LPOP", "plain") == node.call("LPOP", "replaced") == b"job"
        wait_until(lambda: node.call("EXISTS", "brief") == 0, "it does not expire")
        target.client.call("CLIENT", "UNPAUSE")
        plain, replaced, brief = map(answer_to, clients)
        assert "'plain' was deleted while" in plain and "'replaced' was deleted while" in replaced, (plain, replaced)
        assert brief == "OK", brief


def a_migrate_under_way_takes_no_key_of_a_followed_server() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target, Source(sources()[0], *BACKLOG) as source:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        node.call("SET", "key", "ours")
        source.client.call("SET", "key", "theirs")
        hold(target, (client, ("key", "REPLACE")))
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node), "it does not follow")
        target.client.call("CLIENT", "UNPAUSE")
        answer = answer_to(client)
        assert node.call("GET", "key") == b"theirs" and answer.startswith("IOERR"), answer
        node.call("REPLICAOF", "NO", "ONE")
        assert client.call("MIGRATE", *target.address, "key", 0, 5000, "REPLACE") == b"OK"
        cluster.check_logs()


def a_user_without_a_password_is_logged_in() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        target.client.call("ACL", "SETUSER", "narrow", "on", "nopass", "~other", "+@all")
        answer = refusal(cluster.nodes[0], "MIGRATE", *target.address, "formed", 0, 5000, "AUTH2", "narrow", "")
        assert "NOPERM" in answer, answer


def a_login_is_sent_and_compared_with_all_its_bytes() -> None:
    """Each wrong login follows a right one that begins alike, whose connection is still open."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        name = "u" * 200
        target.client.call("ACL", "SETUSER", name, "on", b">one\0two", ">plain", "~*", "+@all")
        target.client.call("ACL", "SETUSER", "default", b">\0first", b">one\0two")

        def says(*login: object) -> str:
            return refusal(cluster.nodes[0], "MIGRATE", *target.address, "formed", 0, 5000, "COPY", "REPLACE", *login)

        for right, wrong in ((("AUTH", b"one\0two"), ("AUTH", b"one\0other")),
                             (("AUTH", b"\0first"), ("AUTH", b"\0other")),
                             (("AUTH2", name, b"one\0two"), ("AUTH2", name, "one")),
                             (("AUTH2", name, "plain"), ("AUTH2", name, b"plain\0more")),
                             (("AUTH2", name, "plain"), ("AUTH2", name + "\0more", "plain")),
                             (("AUTH2", name, "plain"), ("AUTH2", name + "more", "plain"))):
            assert says(*right) == "no error: b'OK'", right
            assert says(*wrong).startswith("ERR Target instance replied with error: WRONGPASS"), wrong
        assert target.client.call("GET", "formed") == b"1"


def keys_leave_a_node_at_maxmemory() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node, value = cluster.nodes[0], os.urandom(1000000)
        for key in "abc":
            node.call("SET", key, value)
        node.call("CONFIG", "SET", "maxmemory", "1mb")
        assert node.call("MIGRATE", *target.address, "a", 0, 5000, "COPY") == b"OK"
        assert node.call("MIGRATE", *target.address, "b", 0, 5000) == b"OK"
        assert target.client.call("MGET", "a", "b") == [value, value]
        assert node.call("MGET", "a", "b") == [value, None]


def one_refused_key_hides_nothing_else() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        node.call("MSET", "taken", 1, "used", 1, "popped", 1, "written", 1, "plain", 1)
        target.client.call("MSET", "taken", 2, "used", 2)
        hold(target, (client, ("", "KEYS", "taken", "used", "popped", "written", "plain")))
        node.call("DEL", "popped")
        node.call("INCR", "written")
        target.client.call("CLIENT", "UNPAUSE")
        answer = answer_to(client)
        assert answer.startswith("ERR Target instance replied with error: BUSYKEY"), answer
        assert all(part in answer for part in ("'popped' was deleted", "'written' was written", "refused 2 keys")), answer
        assert node.call("MGET", "taken", "used", "written", "plain") == [b"1", b"1", b"2", None]
        assert client.call("MIGRATE", *target.address, "written", 0, 5000, "REPLACE") == b"OK"

        many = range(256)
        node.call("MSET", *(word for key in many for word in (key, 1)))
        hold(target, (client, ("", "KEYS", *many)))
        node.call("DEL", *many)
        target.client.call("CLIENT", "UNPAUSE")
        answer = answer_to(client)
        assert answer.endswith("; %d more keys are not named" % (len(many) - answer.count("was deleted"))), answer[-200:]


def what_a_target_has_not_confirmed_stays_and_is_an_io_error() -> None:
    with Cluster(1, namespaces=False) as cluster, socket.create_server(("127.0.0.1", 0)) as listener:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        client.call("MSET", "a", 1, "b", 1, "c", 1)
        for replies, told in ((b"-BUSYKEY it is there\r\n+OK\r\n", "BUSYKEY"), (b"$-1\r\n" * 3, "neither OK nor")):
            client.send("MIGRATE", *listener.getsockname(), "", 0, 60000, "KEYS", "a", "b", "c")
            with listener.accept()[0] as target:
                target.sendall(b"+OK\r\n" + replies)
                target.shutdown(socket.SHUT_WR)
                answer = answer_to(client)
            assert answer.startswith("IOERR") and told in answer, answer
            assert client.call("EXISTS", "a", "b", "c") == 3


def no_keys_are_none_and_large_ones_are_no_client_s_output() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0]) as target:
        cluster.form()
        node, value = cluster.nodes[0], os.urandom(4 << 20)
        node.call("MSET", "", 1, "large", value)
        node.call("CONFIG", "SET", "client-output-buffer-limit", "normal 1mb 0 0")
        assert node.call("MIGRATE", *target.address, "large", 0, 60000) == b"OK"
        assert node.call("MIGRATE", *target.address, "", 0, 60000, "KEYS") == b"NOKEY"
        assert target.client.call("MGET", "", "large") == [None, value]


TESTS = [all_keys_move_with_their_values_and_deadlines, who_may_not_touch_a_key_does_not_move_it,
         a_target_that_hangs_or_dies_loses_no_key_and_holds_nobody, what_is_written_meanwhile_is_not_lost,
         a_key_that_expires_while_it_is_read_is_not_moved, without_a_process_for_it_migrate_is_refused,
         a_refusal_in_the_middle_is_told_as_such_and_spoils_no_other, a_key_that_had_to_stay_does_not_fail_the_next_copy,
         a_key_that_is_deleted_on_its_way_is_named, a_migrate_under_way_takes_no_key_of_a_followed_server,
         a_user_without_a_password_is_logged_in, keys_leave_a_node_at_maxmemory, a_login_is_sent_and_compared_with_all_its_bytes,
         a_lost_majority_is_waited_for_once_and_not_for_each_key, one_refused_key_hides_nothing_else,
         what_a_target_has_not_confirmed_stays_and_is_an_io_error, no_keys_are_none_and_large_ones_are_no_client_s_output]
