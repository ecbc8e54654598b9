"""cold_tests.py -- on a slow disk the readers fetch rows, not the thread that serves all clients (src/node/fetch.c)."""
import contextlib
import functools
import os
import random
import select
import signal
import time
from typing import Callable, Iterator

import samples
from avow import Client, Cluster, Node, ReplyError, Skipped
from import_tests import Source, sources
from shim import DELAY, READ, BadDisk
from snapshot_tests import wait_for

ROWS = 2000  # of each kind, a block each
ASKED = 200
OBJECTS = 30
LONG_BYTES = 500000
ELEMENTS = 200  # of an object: more than are packed
LARGE, LARGE_BYTES = 20000, 500  # elements of an object that is larger than the cache, and each
WALKS = 60


def value(name: object, size: int = 4000) -> bytes:
    return random.Random(str(name)).randbytes(size)


def need_read_counts() -> None:
    if not os.path.exists("/proc/self/io"):
        raise Skipped("the kernel does not count what threads read")


def bytes_read(node: Node, counter: str = "rchar") -> tuple[int, int]:
    """From files, with "read_bytes" from the disk: by the main thread, and by all."""
    def of(directory: str) -> int:
        with open(directory + "/io") as file:
            return int(dict(line.split(": ") for line in file)[counter])
    process = "/proc/%d" % node.process.pid
    return of("%s/task/%d" % (process, node.process.pid)), of(process)


def is_fetched(node: Node, what: str, do: Callable[[], object], counter: str = "rchar") -> None:
    before = bytes_read(node, counter)
    do()
    main, everybody = (now - then for now, then in zip(bytes_read(node, counter), before))
    assert everybody > 100000, "%s: only %d bytes were read" % (what, everybody)
    assert main < everybody / 5, "%s: the main thread read %d of %d bytes" % (what, main, everybody)


def is_fetched_from_disk(node: Node, what: str, do: Callable[[], object]) -> None:
    """The main thread may read the same again, from the system's memory."""
    def do_on_disk() -> None:
        before = bytes_read(node, "read_bytes")
        do()
        if bytes_read(node, "read_bytes") == before:
            raise Skipped("the files are in memory, not on a disk")

    node.cool()
    is_fetched(node, what, do_on_disk, "read_bytes")


def let_readers_rest(node: Node, seconds: float = 0.02) -> None:
    before = None
    while before != (before := bytes_read(node)):
        time.sleep(seconds)


def pipeline(client: Client, requests: list[list[object]]) -> list[object]:
    for words in requests:
        client.send(*words)
    return [client.receive() for _ in requests]


def fill(client: Client) -> None:
    for first in range(0, ROWS, 100):
        numbers = range(first, first + 100)
        client.call("MSET", *(word for i in numbers for word in ("key:%d" % i, value(i))))
        client.call("HSET", "hash", *(word for i in numbers for word in (i, value(i))))
    for i in range(OBJECTS):
        client.call("RPUSH", "list:%d" % i, *(value((i, j), 80) for j in range(ELEMENTS)))
        client.call("HSET", "small:%d" % i, *(word for j in range(ELEMENTS) for word in (j, value((i, j), 80))))
    client.call("RPUSH", "ids", *range(ROWS))
    client.call("SET", "long", value("long", LONG_BYTES))
    client.call("SADD", "set", *(value(i, 200) for i in range(ROWS)))
    client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
    pipeline(client, [["SET", "due:%d" % i, value(i), "PX", 1] for i in range(ASKED)])
    client.call("SAVE")


@contextlib.contextmanager
def slow_node(fill_with: Callable[[Client], None], read_ms: int | None = 1, cache_size: str = "4mb",
              steady_disk: bool = False) -> Iterator[Node]:
    """It has no row in memory, and each read of its state takes read_ms.

    None leaves reads to the real disk, for writes that need hundreds. Those wait only a second for a reader (prepare.c),
    and on a busy machine any sleep takes milliseconds."""
    need_read_counts()
    with Cluster(1, namespaces=False, options=["--cache-size", cache_size], steady_disk=steady_disk) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        fill_with(Client(node.address))
        assert node.terminate(30) == 0
        disk = BadDisk(node)
        node.start()
        cluster.wait_writable()
        if read_ms is not None:
            disk.set(DELAY, READ, "state/", read_ms)
        yield node
        disk.heal()
        cluster.check_logs()


def the_data_loop_leaves_cold_rows_to_the_readers() -> None:
    with slow_node(fill) as node:
        client = Client(node.address)
        parts = (range(first, first + ASKED) for first in range(0, ROWS, ASKED))

        def mget() -> None:
            numbers = next(parts)
            assert client.call("MGET", *("key:%d" % i for i in numbers)) == [value(i) for i in numbers]

        def hmget() -> None:
            assert client.call("HMGET", "hash", *range(ASKED)) == [value(i) for i in range(ASKED)]

        def transaction(command: str, reply: int) -> None:
            replies = pipeline(client, [["MULTI"], *([command, "key:%d" % i] for i in next(parts)), ["EXEC"]])
            assert replies[-1] == [reply] * ASKED

        def walks() -> None:
            words = [word for i in range(OBJECTS) for word in (["LRANGE", "list:%d" % i, 5, 5], ["HVALS", "small:%d" % i])]
            replies = pipeline(client, [["MULTI"], *words, ["EXEC"]])[-1]
            assert isinstance(replies, list)
            assert replies[::2] == [[value((i, 5), 80)] for i in range(OBJECTS)]
            assert [len(reply) for reply in replies[1::2]] == [ELEMENTS] * OBJECTS

        def wholes() -> None:
            replies = pipeline(client, [["MULTI"], ["GET", "long"], ["SMEMBERS", "set"], ["PING"], ["EXEC"]])[-1]
            assert isinstance(replies, list)
            assert replies[0] == value("long", LONG_BYTES) and len(replies[1]) == ROWS

        def expiry() -> None:
            before = int(node.info("stats")["expired_keys"])
            client.call("DEBUG", "SET-ACTIVE-EXPIRE", 1)
            wait_for("keys did not expire", lambda: int(node.info("stats")["expired_keys"]) == before + ASKED)

        is_fetched(node, "the first MGET", mget)
        is_fetched(node, "HMGET", hmget)
        is_fetched(node, "a transaction that reads", lambda: transaction("STRLEN", len(value(0))))
        is_fetched(node, "a transaction that writes", lambda: transaction("DEL", 1))
        is_fetched(node, "walks of small objects", walks)
        is_fetched(node, "a long string and a whole set", wholes)
        is_fetched(node, "expiry", expiry)
        is_fetched(node, "RANDOMKEY", lambda: [client.call("RANDOMKEY") for _ in range(ASKED)])


def keys_that_scripts_and_sort_find_are_left_to_the_readers() -> None:
    def each(command: str) -> str:
        """What a power and a number as text cost is counted outside of the Lua state."""
        return "local n = 0 for i = ARGV[1], ARGV[1] + 49 do n = n + redis.call('%s', 'key:' .. i) ^ 1 end return n" % command

    def side_by_side(reply: object, *words: object) -> None:
        for one in clients:
            one.send(*words, next(firsts), 50)
        assert [one.receive() for one in clients] == [reply] * len(clients)

    with slow_node(fill) as node:
        clients, firsts = [Client(node.address) for _ in range(3)], iter(range(0, ROWS, 50))
        node.call("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function(_, ARGV) %s end)" % each("EXISTS"))
        for command in ("STRLEN", "DEL"):  # the node learns that its disk is slow, and which script writes
            side_by_side(50 if command == "DEL" else 50 * 4000, "EVAL", each(command), 0)
        is_fetched(node, "a script that reads", lambda: side_by_side(50 * 4000, "EVAL", each("STRLEN"), 0))
        is_fetched(node, "a script that writes", lambda: side_by_side(50, "EVAL", each("DEL"), 0))
        is_fetched(node, "a function", lambda: side_by_side(50, "FCALL", "f", 0))
        is_fetched(node, "SORT", lambda: side_by_side(50, "SORT", "ids", "GET", "key:*", "STORE", "sorted", "LIMIT"))


def a_rehearsed_script_may_call_any_command() -> None:
    """Only the rehearsal calls it, in which DEL replies 1. A cold key makes each one sleep, so that the next one is due."""
    def fill_samples(client: Client) -> None:
        pipeline(client, [samples.words(line, "") for line in samples.SETUP])
        fill(client)

    source = """local %s = redis.call('DEL', 'none') == 0 or {redis.call('GET', 'key:%d'), redis.pcall(unpack(ARGV))}"""
    with slow_node(fill_samples) as node:
        client = Client(node.address)
        before = bytes_read(node)[1]
        for i, line in enumerate(samples.SAMPLES):
            assert client.call("EVAL", source % ("x" * (i + 1), i), 0, *samples.words(line, "")) is None  # a new shape
        assert bytes_read(node)[1] - before > len(samples.SAMPLES) * 4000 * 0.9, "not all were rehearsed"
        assert client.call("LRANGE", "list", 0, -1) == b"a b c a b 3".split()


def fill_large(client: Client) -> None:
    for first in range(0, LARGE, 500):
        numbers = range(first, first + 500)
        values = [value(i, LARGE_BYTES) for i in numbers]
        pipeline(client, [["RPUSH", "list", *values], ["APPEND", "string", b"".join(values)],
                          ["ZADD", "zset", *(word for pair in zip(numbers, values) for word in pair)],
                          ["HSET", "hash", *(word for pair in zip(numbers, values) for word in pair)],
                          ["MSET", *(word for pair in zip(numbers, values) for word in pair)],
                          *(["XADD", "stream", i + 1, "f", each] for i, each in zip(numbers, values))])
    client.call("SAVE")


def walks_in_large_objects_are_rehearsed_by_the_readers() -> None:
    def element(i: int) -> bytes:
        return value(i, LARGE_BYTES)

    chance = random.Random(1)
    walks: dict[str, Callable[[int], bool]] = {
        "LRANGE": lambda i: client.call("LRANGE", "list", i, i + 1) == [element(i), element(i + 1)],
        "ZRANGE": lambda i: client.call("ZRANGE", "zset", i, i) == [element(i)],
        "ZRANK": lambda i: client.call("ZRANK", "zset", element(i)) == i,
        "XREAD": lambda i: client.call("XREAD", "BLOCK", 0, "COUNT", 1, "STREAMS", "stream", i)[0][1][0][1][1] == element(i),
        "GETRANGE": lambda i: client.call("GETRANGE", "string", i * LARGE_BYTES, i * LARGE_BYTES + 9) == element(i)[:10],
        "HRANDFIELD": lambda i: len(client.call("HRANDFIELD", "hash", 2)) == 2,
        "SCAN": lambda i: len(client.call("SCAN", chance.getrandbits(51))[1]) > 0,
        "LSET": lambda i: client.call("LSET", "list", i, element(i)) == b"OK",
        "a transaction that writes": lambda i: pipeline(
            client, [["MULTI"], ["SET", "other", 1], ["LINDEX", "list", i], ["EXEC"]])[-1] == [b"OK", element(i)],
    }

    def walk(name: str) -> None:
        for _ in range(WALKS):
            assert walks[name](chance.randrange(LARGE - 1)), name

    with slow_node(fill_large) as node:
        client = Client(node.address)
        client.call("SET", "other", 0)
        client.call("EXISTS", "list", "zset", "stream", "string", "hash")
        for name in walks:
            is_fetched(node, name, functools.partial(walk, name))


def walks_of_writes_are_rehearsed_by_the_readers() -> None:
    """Two clients write by turns, each time to another cold key."""
    keys, count = 24, 600
    writes: dict[str, tuple[str, Callable[[str], list[object]], object]] = {
        "ZADD": ("z", lambda key: ["ZADD", key, 5, value(500, 80)], 0),
        "ZPOPMAX": ("z", lambda key: ["ZPOPMAX", key], [value(count - 1, 80), b"%d" % (count - 1)]),
        "LREM": ("l", lambda key: ["LREM", key, 1, value(200, 80)], 1),
        "LTRIM": ("l", lambda key: ["LTRIM", key, 0, count // 2], b"OK"),
        "XADD": ("x", lambda key: ["XADD", key, "MAXLEN", count - 50, count + 1, "f", "v"], b"%d-0" % (count + 1)),
        "XREADGROUP": ("x", lambda key: ["XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "COUNT", 1, "STREAMS", key, ">"], None),
        "SPOP": ("s", lambda key: ["SPOP", key], None),
    }

    def fill_keys(client: Client) -> None:
        values = [value(i, 80) for i in range(count)]
        for name, (kind, _, _) in writes.items():
            for key in ("%s:%d" % (name, i) for i in range(keys)):
                requests: dict[str, list[list[object]]] = {
                    "z": [["ZADD", key, *(word for pair in enumerate(values) for word in pair)]],
                    "l": [["RPUSH", key, *values]],
                    "s": [["SADD", key, *values, *range(2 * count)]],
                    "x": [*(["XADD", key, i + 1, "f", each] for i, each in enumerate(values)), ["XGROUP", "CREATE", key, "g", 300]],
                }
                pipeline(client, requests[kind])
        fill(client)

    def by_turns(name: str) -> None:
        _, make, wanted = writes[name]
        for i in range(keys):
            reply = writers[i % 2].call(*make("%s:%d" % (name, i)))
            assert reply == wanted if wanted is not None else reply, (name, reply)

    with slow_node(fill_keys) as node:
        writers = [Client(node.address), Client(node.address)]
        for i in range(ASKED):  # the node learns that its disk is slow
            writers[i % 2].call("PERSIST", "key:%d" % i)
        for name in writes:
            is_fetched(node, name, functools.partial(by_turns, name))


def a_reader_goes_ahead_of_who_consumes_a_large_queue() -> None:
    """Each step waits until the readers rest, so nothing depends on who is faster."""
    def popped(step: int) -> list[bytes]:
        return [value(i, LARGE_BYTES) for i in range(step * count, (step + 1) * count)]

    def popped_last(step: int) -> list[bytes]:
        return [value(LARGE - 1 - i, LARGE_BYTES) for i in range(step * count, (step + 1) * count)]

    count, steps, far = 100, 20, 70  # steps beyond all that was read ahead
    consumers: dict[str, Callable[[int], bool]] = {
        "LPOP": lambda i: client.call("LPOP", "list", count) == popped(i),
        "RPOP": lambda i: client.call("RPOP", "list", count) == popped_last(i),
        "BRPOP": lambda i: pipeline(client, [["BRPOP", "list", 0]] * count) == [[b"list", each] for each in popped_last(steps + i)],
        "ZPOPMIN": lambda i: client.call("ZPOPMIN", "zset", count)[::2] == popped(i),
        "ZPOPMAX": lambda i: client.call("ZPOPMAX", "zset", count)[::2] == popped_last(i),
        "XREADGROUP": lambda i: [fields[1] for _, fields in client.call(
            "XREADGROUP", "GROUP", "g", "c", "COUNT", count, "STREAMS", "stream", ">")[0][1]] == popped(i),
        "XAUTOCLAIM": lambda i: [fields[1] for _, fields in client.call(
            "XAUTOCLAIM", "stream", "claimed", "d", 0, (far + i) * count + 1, "COUNT", count)[1]] == popped(far + i),
        "what is pending": lambda i: [fields[1] for _, fields in client.call(
            "XREADGROUP", "GROUP", "old", "c", "COUNT", count, "STREAMS", "stream", (2 * far + i) * count)[0][1]] == popped(2 * far + i),
        "XTRIM": lambda i: client.call("XTRIM", "stream", "MINID", (far // 2 + i) * count + 1) >= count,
    }

    def consume(name: str, first: int, end: int) -> None:
        for step in range(first, end):
            assert consumers[name](step), (name, step)
            let_readers_rest(node)

    def fill_with_groups(client: Client) -> None:
        fill_large(client)
        pipeline(client, [["XGROUP", "CREATE", "stream", group, 0] for group in ("g", "claimed", "old")])
        pipeline(client, [["XREADGROUP", "GROUP", group, "c", "STREAMS", "stream", ">"] for group in ("claimed", "old")])

    with slow_node(fill_with_groups, read_ms=0, cache_size="48mb") as node:  # few flushes, so no compaction
        client = Client(node.address)
        let_readers_rest(node, 0.5)  # the compaction of what was filled in
        for name in consumers:
            consume(name, 0, 3)
            is_fetched(node, name, functools.partial(consume, name, 3, steps))


def a_reader_brings_what_the_first_large_step_of_a_consumer_takes() -> None:
    """No trail has begun yet, and the keys are too large for a rehearsal."""
    count = 1000  # too few for a span
    steps: dict[str, Callable[[], int]] = {
        "LPOP": lambda: len(client.call("LPOP", "list", count)),
        "BLMPOP": lambda: len(client.call("BLMPOP", 0, 2, "none", "list", "RIGHT", "COUNT", count)[1]),
        "ZPOPMAX": lambda: len(client.call("ZPOPMAX", "zset", count)) // 2,
        "XTRIM": lambda: client.call("XTRIM", "stream", "MINID", count + 1),
        "XREADGROUP": lambda: len(client.call("XREADGROUP", "GROUP", "g", "c", "COUNT", count, "STREAMS", "stream", ">")[0][1]),
    }

    def step(name: str) -> None:
        assert steps[name]() == count, name

    def fill_with_group(client: Client) -> None:
        fill_large(client)
        client.call("XGROUP", "CREATE", "stream", "g", LARGE // 2)

    with slow_node(fill_with_group, read_ms=None, cache_size="48mb") as node:
        client = Client(node.address)
        let_readers_rest(node, 0.5)  # the compaction of what was filled in
        for name in steps:
            let_readers_rest(node)
            is_fetched_from_disk(node, name, functools.partial(step, name))


def others_go_on_beside_a_small_write_that_waits_for_the_disk() -> None:
    """A stall of this machine may use up the time of the read, so there are several attempts."""
    def rounds_beside(number: int) -> int:
        writer.call("PERSIST", "key:%d" % (number - 50))  # the node learns that writes need its disk
        other.call("INCR", "hot")
        writer.send("GETSET", "key:%d" % number, "new")
        writer.send("GET", "key:%d" % number)
        rounds = 0
        while not select.select([writer.socket], [], [], 0)[0]:
            assert other.call("INCR", "hot") == int(other.call("GET", "hot"))
            rounds += 1
        assert [writer.receive(), writer.receive()] == [value(number), b"new"]
        return rounds

    with slow_node(fill, read_ms=200, steady_disk=True) as node:
        writer, other = Client(node.address), Client(node.address)
        writer.call("MGET", *("key:%d" % i for i in range(64)))  # the node learns that its disk is slow
        assert any(rounds_beside(ROWS - 1 - 100 * i) >= 5 for i in range(5)), "the other client waits for it"


def values_just_below_a_long_read_are_rehearsed_whole() -> None:
    size, part = 3500000, 35000
    members = [value(i, part) for i in range(size // part)]

    def fill_values(client: Client) -> None:
        for key in ("get", "mget", "getrange"):
            client.call("SET", key, value(key, size))
        client.call("MSET", "a", value("a", size // 4), "b", value("b", size // 4))
        client.call("SADD", "members", *members)
        fill(client)

    with slow_node(fill_values, read_ms=None, cache_size="32mb") as node:
        client = Client(node.address, 60)
        requests: dict[str, Callable[[object], bool]] = {
            "GET get": lambda reply: reply == value("get", size),
            "MGET mget": lambda reply: reply == [value("mget", size)],
            "GETRANGE getrange 1 -1": lambda reply: reply == value("getrange", size)[1:],
            "SMEMBERS members": lambda reply: isinstance(reply, list) and set(reply) == set(members),
            "BITOP XOR to a b": lambda reply: reply == size // 4,
        }

        def ask(words: str) -> None:
            assert requests[words](client.call(*words.split())), words

        for words in requests:
            is_fetched_from_disk(node, words, functools.partial(ask, words))


def a_reader_scans_the_large_sources_of_a_write() -> None:
    count, size = 100, 130000
    writes = {"COPY copy to": 1, "SUNIONSTORE to union": count, "SORT sort ALPHA LIMIT 0 1 STORE to": 1}

    def fill_sources(client: Client) -> None:
        for key in ("copy", "union", "sort"):
            client.call("SADD", key, *(value((key, i), size) for i in range(count)))
        fill(client)

    with slow_node(fill_sources, read_ms=None, cache_size="64mb") as node:
        client = Client(node.address, 60)

        def write(words: str) -> None:
            assert client.call(*words.split()) == writes[words], words

        for words in writes:
            is_fetched_from_disk(node, words, functools.partial(write, words))


def a_reader_brings_all_rows_that_a_copy_reads() -> None:
    """DUMP needs only the scores of a sorted set, and not the order of a hash's deadlines."""
    count = 1000
    names = [value(i, 200) for i in range(count)]

    def fill_sources(client: Client) -> None:
        client.call("ZADD", "zset", *(word for pair in enumerate(names) for word in pair))
        client.call("HSETEX", "timed", "EX", 100000, "FIELDS", count, *(word for name in names for word in (name, 1)))
        fill(client)

    with slow_node(fill_sources, cache_size="64mb") as node:
        client = Client(node.address)
        client.call("EXISTS", *("key:%d" % i for i in range(ASKED)))
        for key, size in (("zset", "ZCARD"), ("timed", "HLEN")):
            is_fetched(node, key, functools.partial(client.call, "COPY", key, key + ":copy"))
            assert client.call(size, key + ":copy") == count


def members_that_are_popped_are_not_looked_up() -> None:
    """Their rows lie by hash, a block each; those of their scores lie together."""
    with slow_node(fill_large) as node:
        client = Client(node.address)
        client.call("ZRANGE", "zset", 1000, 1000)
        remove = "redis.call('ZREMRANGEBYSCORE', KEYS[1], ARGV[1], ARGV[2])"
        take = "redis.call('ZREM', KEYS[1], unpack(redis.call('ZRANGEBYSCORE', KEYS[1], ARGV[1], ARGV[2])))"
        for count, words in ((ASKED, ["ZPOPMIN", "zset", ASKED]), (ASKED, ["ZREMRANGEBYSCORE", "zset", 5000, 5000 + ASKED - 1]),
                             (2000, ["EVAL", remove, 1, "zset", 8000, 9999]), (ASKED, ["EVAL", take, 1, "zset", 15000, 15000 + ASKED - 1])):
            before = bytes_read(node)[1]
            client.call(*words)
            read = bytes_read(node)[1] - before
            assert read < 4 * count * LARGE_BYTES, "%s read %d bytes" % (words[0], read)
        client.call("CONFIG", "SET", "script-instructions-max", 100000)
        try:
            client.call("EVAL", remove + "; while true do end", 1, "zset", 12000, 12000 + ASKED)
            raise AssertionError("the script ended")
        except ReplyError as error:
            assert "instructions" in str(error), error
        assert client.call("ZCARD", "zset") == LARGE - 3 * ASKED - 2000
        members = [value(i, LARGE_BYTES) for i in (ASKED - 1, ASKED, 5000, 9999, 10000, 12001)]
        assert client.call("ZMSCORE", "zset", *members) == [None, b"%d" % ASKED, None, None, b"10000", b"12001"]


def a_worker_reads_the_rows_of_what_was_deleted() -> None:
    def fill_two(client: Client) -> None:
        fill(client)
        client.call("SELECT", 1)
        fill(client)

    def purged(*words: object) -> None:
        client.call(*words)
        wait_for("graves stay", lambda: node.info("memory")["lazyfree_pending_objects"] == "0")

    with slow_node(fill_two) as node:
        client = Client(node.address)
        is_fetched(node, "objects", lambda: purged("DEL", "set", "long"))
        client.call("SELECT", 1)
        client.call("MOVE", "set", 0)
        is_fetched(node, "a database", lambda: purged("FLUSHDB"))
        client.call("SELECT", 0)
        assert sorted(client.call("SMEMBERS", "set")) == sorted(value(i, 200) for i in range(ROWS))


def the_readers_fetch_the_keys_that_may_be_evicted() -> None:
    def fill_timed(client: Client) -> None:
        for first in range(0, LARGE, 500):
            pipeline(client, [["SET", i, value(i, 1000), "EX", 100000 + i] for i in range(first, first + 500)])
        client.call("SAVE")

    def used() -> int:
        return int(node.info("memory")["used_memory_dataset"])

    def evict(policy: str, steps: int) -> None:
        for _ in range(steps):
            limit = used() - 50000
            node.call("CONFIG", "SET", "maxmemory-policy", policy, "maxmemory", limit)
            wait_for("nothing is evicted", functools.partial(lambda most: used() <= most, limit))
            let_readers_rest(node)

    with slow_node(fill_timed) as node:
        node.call("EXISTS", *range(LARGE - ASKED, LARGE))  # the node learns that its disk is slow
        is_fetched(node, "by the index", lambda: evict("volatile-ttl", 10))
        gone = LARGE - node.call("DBSIZE")
        assert node.call("EXISTS", *range(gone)) == 0
        evict("allkeys-lru", 3)
        is_fetched(node, "by a walk", lambda: evict("allkeys-lru", 10))


def all_nodes_fetch_the_rows_of_a_large_write_while_others_go_on() -> None:
    need_read_counts()
    with Cluster(3, namespaces=False, options=["--cache-size", "32mb"]) as cluster:
        cluster.form()
        fill(Client(cluster.nodes[0].address))
        cluster.check_equal()
        for node in cluster.nodes:
            assert node.terminate(30) == 0
        disks = [BadDisk(node) for node in cluster.nodes]
        for node in cluster.nodes:
            node.start()
        cluster.wait_writable()
        for disk in disks:
            disk.set(DELAY, READ, "state/", 20)
        writer, others = Client(cluster.nodes[0].address), [Client(node.address) for node in cluster.nodes]
        others[0].call("MSET", "rounds", 0, "is_written", 0)
        before = [bytes_read(node)[1] for node in cluster.nodes]
        writer.send("MSET", "is_written", 1, *(word for i in range(ROWS) for word in ("key:%d" % i, i)))
        writer.send("GET", "key:7")
        rounds, read = 0, [0, 0, 0]
        while True:
            so_far = [bytes_read(node)[1] - then for node, then in zip(cluster.nodes, before)]
            if any(other.call("INCR", "rounds") and other.call("GET", "is_written") == b"1" for other in others):
                break
            rounds, read = rounds + 1, so_far
        assert [writer.receive(), writer.receive()] == [b"OK", b"7"]
        assert rounds >= 10, "the others were served %d times before it" % rounds
        assert min(read) > ROWS * len(value(0)) / 4, "bytes that each node read before it: %s" % read
        for disk in disks:
            disk.heal()
        cluster.check_equal()
        cluster.check_logs()


def the_readers_fetch_the_keys_that_a_replica_lacks() -> None:
    with slow_node(lambda client: None) as node, Source(sources()[0], "--replicaof", "%s %d" % node.address) as replica:
        client, count = Client(node.address), 4 * ROWS

        def resume() -> None:
            replica.process.send_signal(signal.SIGCONT)
            wait_for("the replica stays behind", lambda: replica.client.call("GET", "key:%d" % (count - 1)) is not None)

        wait_for("the replica does not follow", lambda: b"master_link_status:up" in replica.client.call("INFO"))
        replica.process.send_signal(signal.SIGSTOP)
        pipeline(client, [["SET", "key:%d" % i, value(i)] for i in range(count)])
        client.call("DEBUG", "RELOAD")
        let_readers_rest(node, 0.3)
        is_fetched(node, "the feed", resume)
        assert pipeline(replica.client, [["GET", "key:%d" % i] for i in range(count)]) == [value(i) for i in range(count)]


TESTS = [the_readers_fetch_the_keys_that_a_replica_lacks,
         the_data_loop_leaves_cold_rows_to_the_readers, walks_in_large_objects_are_rehearsed_by_the_readers,
         keys_that_scripts_and_sort_find_are_left_to_the_readers, a_rehearsed_script_may_call_any_command,
         walks_of_writes_are_rehearsed_by_the_readers, others_go_on_beside_a_small_write_that_waits_for_the_disk,
         members_that_are_popped_are_not_looked_up, all_nodes_fetch_the_rows_of_a_large_write_while_others_go_on,
         a_worker_reads_the_rows_of_what_was_deleted, a_reader_goes_ahead_of_who_consumes_a_large_queue,
         the_readers_fetch_the_keys_that_may_be_evicted, values_just_below_a_long_read_are_rehearsed_whole,
         a_reader_scans_the_large_sources_of_a_write, a_reader_brings_all_rows_that_a_copy_reads,
         a_reader_brings_what_the_first_large_step_of_a_consumer_takes]
