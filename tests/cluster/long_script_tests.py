"""long_script_tests.py -- scripts that read much of the store run beside the data loop (src/machine/script_long.c)."""
import contextlib
import select
import time
from typing import Any, Callable, Iterator

import samples
from avow import Client, Cluster, Node, ReplyError, encode, patience
from long_read_tests import worker_ns

COUNT = 20000
LONG = "redis.call('BITCOUNT', 'large') "
ENDLESS = LONG + "while true do redis.call('SORT_RO', 'numbers', 'BY', 'key:*', 'ALPHA', 'GET', 'key:*') end"
EACH = "local n = 0 for i = 0, ARGV[1] - 1 do n = n + redis.call('STRLEN', 'key:' .. i) end return n"
SCAN = "local at, n = 0, 0 repeat local r = redis.call('SCAN', at, 'MATCH', 'key:*') at, n = r[1], n + #r[2] until at == '0' return n"
VARYING = ("RANDOMKEY", "HRANDFIELD", "SRANDMEMBER", "ZRANDMEMBER", "TIME", "TTL", "PTTL", "XINFO CONSUMERS", "XPENDING", "OBJECT IDLETIME",
           "INFO", "SLOWLOG", "COMMANDLOG", "LASTSAVE")  # by chance or by the clock
LIBRARY = """#!lua name=lib
redis.register_function('size', function() %s return redis.call('STRLEN', 'large') end)
redis.register_function('endless', function() %s end)""" % (LONG, ENDLESS)


@contextlib.contextmanager
def beyond_memory(nodes: int) -> Iterator[Node]:
    with Cluster(nodes, namespaces=False, options=["--cache-size", "4mb"]) as cluster:
        cluster.form()
        node = cluster.nodes[-1]
        node.call("DEBUG", "POPULATE", COUNT, "key", 1000)
        node.call("SET", "large", "text" * (2 << 20))
        node.call("RPUSH", "numbers", *range(100))
        node.call("FUNCTION", "LOAD", LIBRARY)
        node.call("SAVE")
        yield node
        cluster.check_logs()


def reply_of(client: Client) -> Any:
    try:
        return client.receive()
    except ReplyError as error:
        return str(error)


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + patience(20)
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.002)


def start(node: Node, client: Client, *words: object) -> Client:
    """Until a worker has begun."""
    before = worker_ns(node, ("script",))
    client.send(*words)
    until(lambda: worker_ns(node, ("script",)) > before + 200_000)
    return client


def in_worker(node: Node, client: Client, *words: object) -> Any:
    return reply_of(start(node, client, *words))


def every_command_answers_a_long_script_as_a_short_one() -> None:
    script = "if KEYS[1] then " + LONG + "end return redis.pcall(unpack(ARGV))"
    with beyond_memory(1) as node:
        client = Client(node.address)
        for line in samples.SETUP:
            client.call(*samples.words(line, ""))
        for line in samples.SAMPLES:
            words = samples.words(line, "")
            client.send("EVAL_RO", script, 0, *words)
            short, long = reply_of(client), in_worker(node, client, "EVAL_RO", script, 1, "large", *words)
            assert long == short or (line.startswith(VARYING) and type(long) is type(short)), (line, long, short)


def long_scripts_are_counted_and_judged_as_others() -> None:
    with beyond_memory(3) as node:
        client = Client(node.address)
        assert in_worker(node, client, "EVAL", EACH, 0, COUNT) == COUNT * 1000
        assert in_worker(node, client, "EVAL", SCAN, 0) == COUNT
        assert in_worker(node, client, "FCALL", "size", 0) == 8 << 20
        client.call("COPY", "key:1", "elsewhere", "DB", 3)
        assert in_worker(node, client, "EVAL", LONG + "redis.call('SELECT', 3) return redis.call('KEYS', '*')", 0) == [b"elsewhere"]
        assert in_worker(node, client, "EVAL", LONG + "return redis.call('INCR', 'counter')", 0) == 1
        assert node.cluster.nodes[0].call("GET", "counter") == b"1"

        node.call("CONFIG", "RESETSTAT")
        failing = LONG + "for i = 1, 3 do redis.call('GET', 'none') end redis.pcall('GET') redis.call('LLEN', 'large')"
        assert in_worker(node, client, "EVAL", failing, 0).startswith("WRONGTYPE")
        info = node.info("everything")
        assert (info["errorstat_WRONGTYPE"], info["errorstat_ERR"], info["keyspace_misses"]) == ("count=1", "count=1", "3")
        for name, counts in {"bitcount": (1, 0, 0), "get": (3, 1, 0), "llen": (1, 0, 1), "eval": (1, 0, 1)}.items():
            told = dict(part.split("=") for part in info["cmdstat_" + name].split(","))
            assert tuple(int(told[field]) for field in ("calls", "rejected_calls", "failed_calls")) == counts, name

        node.call("ACL", "SETUSER", "some", "on", "nopass", "+@all", "~large", "~key:1")
        client.call("AUTH", "some", "any")
        assert in_worker(node, client, "EVAL", LONG + "return redis.call('STRLEN', 'key:1')", 0) == 1000
        assert "can't access" in in_worker(node, client, "EVAL", LONG + "return redis.pcall('STRLEN', 'key:2')", 0)
        assert b"key:2" in node.call("ACL", "LOG")[0]

        monitor = Client(node.address)
        monitor.call("MONITOR")
        client.call("EVAL", LONG + "redis.call('TYPE', 'large')", 0)
        assert [monitor.receive().split(b'"')[1] for _ in range(3)] == [b"EVAL", b"BITCOUNT", b"TYPE"]


def an_endless_script_in_a_worker_keeps_nobody_waiting_and_can_be_ended() -> None:
    with beyond_memory(1) as node:
        node.call("CONFIG", "SET", "busy-reply-threshold", 500)
        script, function = start(node, Client(node.address), "EVAL", ENDLESS, 0), Client(node.address)
        function.send("FCALL", "endless", 0)
        until(lambda: node.log_tail().count("a script reads for long") == 2)
        assert node.call("INCR", "counter") == 1 and len(node.call("KEYS", "key:*")) == COUNT
        assert node.call("FUNCTION", "STATS")[1][:2] == [b"name", b"endless"]

        writer = Client(node.address)  # waits for one of the two threads
        writer.send("EVAL", LONG + "redis.call('INCR', 'counter')", 0)
        until(lambda: node.log_tail().count("a script reads for long") == 3)
        node.call("CLIENT", "PAUSE", 100000, "WRITE")
        for kind, client in (("FUNCTION", function), ("SCRIPT", script)):
            assert node.call(kind, "KILL") == b"OK" and "killed by user" in reply_of(client)
        assert reply_of(writer).startswith("TRYAGAIN") and node.call("GET", "counter") == b"1"
        node.call("CLIENT", "UNPAUSE")

        start(node, script, "EVAL", ENDLESS, 0)
        node.call("CLIENT", "KILL", "TYPE", "normal")
        other = Client(node.address)
        other.send("SCRIPT", "KILL")
        assert reply_of(other).startswith("NOTBUSY")
        start(node, other, "EVAL", ENDLESS, 0)
        assert node.terminate() == 0, node.log_tail()


def a_script_that_has_waited_behind_a_long_one_writes_nothing_in_a_pause() -> None:
    with beyond_memory(1) as node:
        client, writer = Client(node.address), "return redis.call('INCR', 'counter')"
        for source in (ENDLESS, writer):
            node.call("SCRIPT", "LOAD", source)
        start(node, client, "EVAL", ENDLESS, 0).send("EVAL", writer, 0)
        sent = len(encode(["EVAL", ENDLESS, 0]) + encode(["EVAL", writer, 0]))
        until(lambda: b"tot-net-in=%d " % sent in node.call("CLIENT", "LIST"))
        node.call("CLIENT", "PAUSE", 100000, "WRITE")
        assert node.call("SCRIPT", "KILL") == b"OK" and "killed by user" in reply_of(client)
        assert str(reply_of(client)).startswith("TRYAGAIN") and node.call("GET", "counter") is None
        node.call("CLIENT", "UNPAUSE")
        assert client.call("EVAL", writer, 0) == 1


def reads_that_pile_up_behind_a_script_leave_room_for_other_clients() -> None:
    with beyond_memory(1) as node:
        request, count = encode(["EXISTS", *1000 * ["k" * 1000]]), 80  # more than all readers may have in flight
        client, sent = start(node, Client(node.address), "EVAL_RO", ENDLESS, 0), 0
        while sent < count * len(request) and select.select([], [client.socket], [], 1)[1]:
            sent += client.socket.send(request[sent % len(request):])
        assert node.call("LLEN", "numbers") == 100
        assert node.call("SCRIPT", "KILL") == b"OK" and "killed by user" in reply_of(client)
        client.socket.sendall((count * request)[sent:])
        assert [client.receive() for _ in range(count)] == count * [0]


TESTS = [every_command_answers_a_long_script_as_a_short_one, long_scripts_are_counted_and_judged_as_others,
         an_endless_script_in_a_worker_keeps_nobody_waiting_and_can_be_ended,
         a_script_that_has_waited_behind_a_long_one_writes_nothing_in_a_pause,
         reads_that_pile_up_behind_a_script_leave_room_for_other_clients]
