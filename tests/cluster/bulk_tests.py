"""bulk_tests.py -- commands that delete thousands of elements at once (src/keyspace/object_span.h)."""
import random
import subprocess
import time
from typing import Iterator

from avow import Client, Cluster, Node, ReplyError, fresh_seed
from upgrade_tests import CHECK

Words = tuple[object, ...]
FILL = """for i = tonumber(ARGV[1]), ARGV[1] + 3999 do
    local value = string.rep('v', i % 19) .. i % 500
    redis.call(i % 3 == 0 and 'LPUSH' or 'RPUSH', 'list', value)
    redis.call('ZADD', 'zset', i * 7 % 9000, 'm' .. i % 12000)
    redis.call('XADD', 'stream', i .. '-0', 'f', value)
end"""
# Writes where it has just deleted, then makes more than apply-bytes-max: all of it is taken back.
UNDONE = """redis.call('LTRIM', 'list', 1100, -1101) redis.call('LPUSH', 'list', 'a') redis.call('RPUSH', 'list', 'b')
local first = redis.call('ZRANGE', 'zset', 0, 0, 'WITHSCORES')
redis.call('ZREMRANGEBYRANK', 'zset', 0, 1999) redis.call('ZADD', 'zset', first[2], first[1])
redis.call('XTRIM', 'stream', 'MAXLEN', 10) redis.call('XGROUP', 'DESTROY', 'stream', 'g')
for i = 1, 20 do redis.call('SET', 'large' .. i, string.rep('x', 1000000)) end"""


def answer(client: Client, *words: object) -> object:
    try:
        return client.call(*words)
    except ReplyError as e:
        return str(e)


def round_of(chance: random.Random, first: int) -> Iterator[Words]:
    def some() -> int:
        return chance.choice([0, 1023, 1024, chance.randrange(1025, 2500)])
    yield "EVAL", FILL, 0, first
    yield "XGROUP", "CREATE", "stream", "g", 0
    yield "XREADGROUP", "GROUP", "g", "many", "COUNT", 1500, "STREAMS", "stream", ">"
    yield "XREADGROUP", "GROUP", "g", "few", "COUNT", 9, *chance.choice([(), ("CLAIM", 10 ** 9)]), "STREAMS", "stream", ">"
    yield chance.choice([("SAVE",), ("PING",)])
    yield "EVAL", UNDONE, 0
    if chance.random() < 0.4:
        yield "LREM", "list", 0, "vvv%d" % chance.randrange(500)
        yield "LINSERT", "list", "AFTER", "v" * (first % 19) + str(first % 500), "between"
        yield "XDEL", "stream", *(first + chance.randrange(4000) for _ in range(20))
    yield "LTRIM", "list", some(), -1 - some()
    low = some()
    yield chance.choice([("ZREMRANGEBYRANK", "zset", low, low + some()), ("ZREMRANGEBYSCORE", "zset", low, low + 2 * some())])
    yield "XGROUP", "DESTROY", "stream", "g"
    yield "XTRIM", "stream", *chance.choice([("MAXLEN", some()), ("MAXLEN", "~", some(), "LIMIT", 1000 + some()),
                                             ("MINID", first + some()), ("MINID", "~", first + some())])
    yield from looks()


def looks() -> Iterator[Words]:
    yield "LRANGE", "list", 0, -1
    yield "LINDEX", "list", 700
    yield "ZREVRANGE", "zset", 0, -1, "WITHSCORES"
    yield "ZRANGE", "zset", 900, 901
    yield "XREVRANGE", "stream", "+", "-"
    yield "XINFO", "STREAM", "stream"
    yield from (("MEMORY", "USAGE", key) for key in ("zset", "stream"))


def check_sound(node: Node) -> None:
    assert node.terminate() == 0, node.log_tail()
    done = subprocess.run([CHECK, "verify", node.home], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def deleting_a_range_equals_deleting_one_by_one() -> None:
    """Feature level 7 deletes one by one. Each of the three nodes has another part of the rows in memory."""
    seed = fresh_seed()
    chance = random.Random(seed)
    with Cluster(3, namespaces=False) as cluster, Cluster(1, namespaces=False, options=["--feature-level", "7"]) as model:
        cluster.nodes[1].options, cluster.nodes[2].options = ["--cache-size", "0"], ["--cache-size", "2mb"]
        for each in (cluster, model):
            each.form()
            each.nodes[0].call("CONFIG", "SET", "apply-bytes-max", "16mb")
        expected = Client(model.nodes[0].address)
        for n in range(12):
            node = cluster.nodes[n % 3]
            client = Client(node.address)
            for words in round_of(chance, 1 + 4000 * n):
                got = answer(client, *words)
                assert got == answer(expected, *words), (seed, n, words)
                assert UNDONE not in words or "taken back" in str(got), got
            node.kill()
            node.start()
            cluster.wait_ready(node)
        cluster.check_equal()
        for node in cluster.nodes:
            assert [node.call(*words) for words in looks()] == [expected.call(*words) for words in looks()], seed
        for node in cluster.nodes:
            check_sound(node)


def a_large_trim_changes_few_rows() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for n in range(10):
            node.call("EVAL", FILL, 0, 1 + 4000 * n)
        node.call("XGROUP", "CREATE", "stream", "g", 0)
        node.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")
        node.call("RPUSH", "kept", *node.call("LRANGE", "list", 10000, -10001))
        node.call("SAVE")
        assert node.call("XTRIM", "stream", "MAXLEN", 20000) == 20000
        assert node.call("XGROUP", "DESTROY", "stream", "g") == 1
        node.call("LTRIM", "list", 10000, -10001)
        assert int(node.info("memory")["used_memory_row_cache_dirty"]) < 50000  # 120,000 rows are gone
        assert node.call("MEMORY", "USAGE", "list") == node.call("MEMORY", "USAGE", "kept")


def a_stream_whose_last_id_was_set_back_stays_whole() -> None:
    """The ids of its next entries lie below deleted ones of the node before."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("EVAL", "for i = 1, 2000 do redis.call('XADD', 'stream', i .. '-0', 'f', 'v') end", 0)
        node.call("XDEL", "stream", 1999, 2000)
        node.call("XSETID", "stream", 1998)
        node.call("XADD", "stream", "1998-1", "f", "new")
        node.call("RESTORE", "copy", 0, node.call("DUMP", "stream"))
        assert node.call("XRANGE", "copy", "-", "+") == node.call("XRANGE", "stream", "-", "+")
        assert node.call("XTRIM", "copy", "MAXLEN", 1) == 1998
        node.call("COPY", "stream", "untrimmed")
        assert node.call("XTRIM", "stream", "MAXLEN", 1) == 1998
        assert node.call("XRANGE", "stream", "-", "+") == [[b"1998-1", [b"f", b"new"]]]
        check_sound(node)


def state_bytes(node: Node) -> int:
    return sum(node.tables().values())


def flushall_gives_the_disk_back_again_and_again() -> None:
    """Two databases and a large hash are buried at once, so their ranges overlap; new objects lie right behind them."""
    chance = random.Random(fresh_seed())
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for turn in range(3):
            client = Client(node.address, 60)
            for db in (1, 0):
                client.call("SELECT", db)
                client.call("EVAL", "for i = 1, 17000 do redis.call('SET', i, i, 'EX', 1000 + i) redis.call('HSET', 'hash', i, i) end", 0)
                for i in range(10):
                    client.call("SET", "large:%d" % i, chance.randbytes(1 << 20))
            client.call("SAVE")
            assert state_bytes(node) > 20 << 20
            for words in (["MULTI"], ["DEL", "hash"], ["FLUSHALL"], ["EVAL", FILL, 0, 1], ["SET", "new", turn, "EX", 1000], ["EXEC"]):
                client.call(*words)
            digest = client.call("DEBUG", "DIGEST")
            if turn == 1:  # before the purge is on disk
                node.kill()
                node.start()
                cluster.wait_ready(node)
            end = time.monotonic() + 60
            while node.info("memory")["lazyfree_pending_objects"] != "0" or state_bytes(node) > 4 << 20:
                assert time.monotonic() < end, "%d bytes stay" % state_bytes(node)
                time.sleep(0.1)
            check_sound(node)
            node.start()
            cluster.wait_ready(node)
            assert node.call("DEBUG", "DIGEST") == digest
        cluster.check_logs()


TESTS = [deleting_a_range_equals_deleting_one_by_one, a_large_trim_changes_few_rows,
         a_stream_whose_last_id_was_set_back_stays_whole, flushall_gives_the_disk_back_again_and_again]
