"""pipeline_tests.py -- long pipelines that mix data, messages and the state of a connection (ARCHITECTURE §3.10)."""
import hashlib
import random
import socket
import struct
import time

from avow import ONE_LEADER, Client, Cluster, encode, fresh_seed
from import_tests import Source, sources
from pairs_tests import Wire
from pubsub_tests import subscribe, wait_count

Address = tuple[str, int]

# Requests are apart by ";". {k} is one of a few keys, {n} a rising number.
ANYWHERE = [
    "SET {k} {n}", "INCR {k}", "GET {k}", "GET {k}", "MGET a b", "STRLEN {k}", "DBSIZE", "LPOP {k}", "PING", "ECHO {n}",
    "SELECT 0", "SELECT 1", "RPUSH list {n};BLPOP list 0", "PUBLISH news {n}", "PUBLISH news {n}", "SPUBLISH nobody {n}",
    "XADD stream {n} f v", "XREAD COUNT 1 STREAMS stream 0", "XREAD STREAMS stream $", "XREADGROUP GROUP g c STREAMS stream >",
    "EVAL return(redis.call('get',KEYS[1])) 1 {k}", "EVAL_RO return(redis.call('get',KEYS[1])) 1 {k}",
    "EVAL return(redis.call('append',KEYS[1],1)) 1 {k}", "EVAL return(redis.call('publish','news',ARGV[1])) 0 {n}",
    "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 {k} get",
    "CLIENT SETNAME n{n}", "CLIENT GETNAME", "AUTH me secret", "UNWATCH",
]
OUTSIDE_MULTI = [
    "CLIENT REPLY SKIP", "CLIENT REPLY OFF;WATCH {k};SET {k} 1;CLIENT REPLY ON", "CLIENT REPLY SKIP;HELLO 2", "CLIENT REPLY SKIP;HELLO 3",
    "WATCH {k}", "EXEC", "GET", "MULTI;SET {k} 0;DISCARD", "CLIENT CACHING YES", "CONFIG GET maxmemory", "SCRIPT FLUSH",
    "ACL SETUSER me -incr", "ACL SETUSER me +incr", "MULTI;ACL SETUSER me +incr;EXEC",
    "ACL SETUSER me -spublish", "ACL SETUSER me +spublish", "BLPOP none 0.001",
    "SCRIPT FLUSH;EVAL_RO return 0;SCRIPT EXISTS " + hashlib.sha1(b"return").hexdigest(),
]
BEGIN = ("FLUSHALL;ACL SETUSER me on >secret +@all ~* &*;AUTH me secret;"
         "XGROUP CREATE stream g 0 MKSTREAM;SELECT 1;XGROUP CREATE stream g 0 MKSTREAM")
END = "CLIENT REPLY ON;PUBLISH news end;ECHO the-end"


def draw_pipeline(chance: random.Random) -> list[list[str]]:
    """Of a few kinds of requests each time: barriers among all of them would leave little in flight together."""
    inside = chance.sample(ANYWHERE, 6)
    outside = inside + chance.sample(OUTSIDE_MULTI, 2)
    steps = [BEGIN]
    for _ in range(60):
        is_transaction = chance.random() < 0.2
        steps += ["MULTI", *chance.choices(inside, k=chance.randrange(4)), "EXEC"] if is_transaction else [chance.choice(outside)]
    return [line.format(k=chance.choice("ab"), n=n).split() for n, step in enumerate([*steps, END]) for line in step.split(";")]


def replies(address: Address, pipeline: list[list[str]], chance: random.Random) -> list[bytes]:
    wire, cut = Wire(address), chance.randrange(len(pipeline))
    with wire.socket:
        wire.send(*pipeline[:cut])
        time.sleep(chance.random() / 200)
        wire.send(*pipeline[cut:])
        return wire.until(b"the-end")


def heard(listener: Client) -> list[bytes]:
    return list(iter(lambda: listener.receive()[-1], b"end"))


def listeners_on_all(cluster: Cluster) -> list[Client]:
    listeners = [subscribe(node, "SUBSCRIBE", "news") for node in cluster.nodes]
    for node in cluster.nodes:
        wait_count(node, "news", len(listeners))
    return listeners


def random_pipelines_are_answered_as_by_redis(count: int = 150) -> None:
    seed = fresh_seed()
    with Source(sources()[0], "--hz", "500") as redis, Cluster(namespaces=False) as cluster:
        cluster.form()
        ours = listeners_on_all(cluster)
        theirs = [subscribe(redis, "SUBSCRIBE", "news") for _ in ours]
        for number in range(seed, seed + count):
            chance, origin = random.Random(number), number % len(ours)
            pipeline = draw_pipeline(chance)
            expected = [reply.replace(b"NOPERM User me", b"NOPERM this user")  # as 7.0 says it
                        for reply in replies(redis.address, pipeline, chance)]
            got = replies(cluster.nodes[origin].address, pipeline, chance)
            assert got == expected, f"seed {number}: {[pair for pair in zip(got, expected) if pair[0] != pair[1]][:3]}"
            for place, (our, their) in enumerate(zip(ours, theirs)):
                order = list if place == origin else sorted  # elsewhere a message of the log may overtake
                assert order(heard(our)) == order(heard(their)), f"seed {number}"
        cluster.check_equal()
        cluster.check_logs()


def announced_writes(count: int) -> bytes:
    return b"".join(encode(["SET", "version", i]) + encode(["PUBLISH", "news", i]) for i in range(count))


def messages_between_writes_keep_their_order_on_all_nodes() -> None:
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        listeners = listeners_on_all(cluster)
        for node in cluster.nodes:
            writer = Client(node.address)
            writer.socket.sendall(announced_writes(2000) + encode(["PUBLISH", "news", "end"]))
            assert [writer.receive() for _ in range(4000)] == [b"OK", 3] * 2000
            for listener in listeners:
                assert heard(listener) == [b"%d" % i for i in range(2000)]

        leader = cluster.leader()
        leader.call("CONFIG", "SET", "notify-keyspace-events", "E$")
        for listener in listeners:
            listener.call("SUBSCRIBE", "__keyevent@0__:set")
        writer = Client(leader.address)
        writer.socket.sendall(announced_writes(50) + encode(["PUBLISH", "news", "end"]))
        for listener in listeners:
            assert heard(listener) == [text for i in range(50) for text in (b"version", b"%d" % i)]


def the_writes_of_a_client_that_dies_are_announced() -> None:
    for options in ([], ["--io-threads", "2", "--io-threads-load", "0"]):
        with Cluster(namespaces=False, options=options) as cluster:
            cluster.form()
            node, listener = cluster.nodes[1], listeners_on_all(cluster)[0]
            for _ in range(10):
                writer = Client(node.address)
                writer_id = writer.call("CLIENT", "ID")
                writer.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                writer.socket.sendall(announced_writes(5000))
                writer.receive()
                writer.close()
                end = time.monotonic() + 20
                while node.call("CLIENT", "LIST", "ID", writer_id):
                    assert time.monotonic() < end, "its connection stays"
                written = int(node.call("GETDEL", "version")) + 1
                node.call("PUBLISH", "news", "end")
                assert written - len(heard(listener)) in (0, 1)  # it may end between a write and its message


def waits_for_one_entry_end_each_by_its_own_terms() -> None:
    """Only the first of them asks the leader; it may leave, or never be content."""
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        node, absent = cluster.followers()
        absent.kill()
        node.call("SET", "k", "v")
        leaving, endless, brief, *others = (Client(node.address) for _ in range(30))
        leaving.send("WAIT", 2, 0)
        endless.send("WAIT", 9, 0)
        for client in others:
            client.send("WAIT", 2, 0)
        assert brief.call("WAIT", 2, 500) == 1
        leaving.close()
        absent.start()
        assert [client.receive() for client in others] == [2] * len(others)
        absent.kill()
        brief.call("SET", "k", "later")
        assert brief.call("WAIT", 2, 500) == 1, "what holds of an earlier entry was taken for this one"


def wait_counts_no_members_that_were_removed() -> None:
    with Cluster(namespaces=False, options=ONE_LEADER, steady_disk=True) as cluster:
        cluster.form()
        client = Client(cluster.leader().address)
        for node in cluster.followers():
            assert client.call("RAFT", "REMOVE", node.number) == b"OK"
        client.call("SET", "k", "v")
        assert client.call("WAIT", 1, 50) == 0
        assert client.call("WAITAOF", 1, 1, 50) == [1, 0]


def waits_behind_a_stuck_one_tell_all_members_that_have_their_write() -> None:
    with Cluster(5, namespaces=False) as cluster:
        cluster.form()
        node, absent, *_ = cluster.followers()
        absent.kill()
        clients = [Client(node.address) for _ in range(200)]
        for number, client in enumerate(clients):
            client.call("SET", "k", number)
            client.send("WAIT", 4, 2000 * (number % 2))
        assert {client.receive() for client in clients[1::2]} == {3}
        absent.start()
        assert {client.receive() for client in clients[::2]} == {4}


TESTS = [
    waits_behind_a_stuck_one_tell_all_members_that_have_their_write,
    random_pipelines_are_answered_as_by_redis,
    messages_between_writes_keep_their_order_on_all_nodes,
    the_writes_of_a_client_that_dies_are_announced,
    waits_for_one_entry_end_each_by_its_own_terms,
    wait_counts_no_members_that_were_removed,
]
