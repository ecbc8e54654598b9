"""flushed_tests.py -- large values whose rows lie in files, in windows and in memory, each node's in another way."""
import functools
import operator
import random
import shutil

from avow import Client, Cluster, Skipped, patience
from cold_tests import pipeline
from import_tests import Source

ELEMENTS = 3000
UNORDERED = ("SINTER", "SDIFF", "HVALS", "SMEMBERS")


def additions(chance, n):
    size = 3000 if n % 700 == 0 else 5  # some rows are too large for a window
    return [f"ZADD {chance.choice('yz')} {chance.randrange(ELEMENTS)} m{n}", f"ZADD y {n} m{n // 2}", f"SADD s m{n}",
            f"SADD t m{2 * n}", f"HSET h {n} {str(n) * size}", f"RPUSH l {n}", f"PFADD p {n} a{n} b{n}"]


def some_command(chance):
    n, few = chance.randrange(ELEMENTS), chance.choice([1, 10, 200])
    return chance.choice([
        f"ZRANK z m{n}", f"ZREVRANK y m{n}", f"ZCOUNT z {few} {n}", f"ZRANGE y {n} {n + few}", f"ZREVRANGE z {n // 3} {n // 3 + few}",
        f"ZRANGEBYSCORE z {n} +inf LIMIT 0 {few}", f"ZREVRANGEBYSCORE y {n} 0 LIMIT 3 {few}", f"LRANGE l {n} {n + few}",
        f"LPOS l {n} RANK -1", "HVALS h", "SINTER s t", "SDIFF t s", f"SINTERCARD 2 s t LIMIT {n}", "ZINTER 3 y z s WITHSCORES",
        "ZDIFF 2 y t", "SINTERSTORE both t s", "SMEMBERS both", "ZDIFFSTORE rest 2 y z", "PFCOUNT p", f"ZREM z m{n}",
        f"SREM t m{n}", f"HDEL h {n}", f"LREM l 1 {n}", f"ZREMRANGEBYRANK y {n} {n + 10}", *additions(chance, n)])


def walks_ranks_and_joins_answer_as_redis():
    """With AVOW_OLD_SERVER one node is that build, and has to write the same rows."""
    if shutil.which("redis-server") is None:
        raise Skipped("no redis-server")
    chance = random.Random(1)
    with Source("redis-server") as redis, Cluster(3, namespaces=False) as cluster:
        cluster.nodes[1].options = ["--cache-size", "512kb"]
        cluster.mix_in_old_build()
        cluster.form()
        texts = [text for n in range(ELEMENTS) for text in additions(chance, n)]
        for step in range(12):
            node, requests = cluster.nodes[step % 2], [text.split() for text in texts]
            for words, *replies in zip(requests, pipeline(Client(node.address), requests), pipeline(redis.client, requests)):
                ours, theirs = map(sorted, replies) if words[0] in UNORDERED else replies
                assert ours == theirs, f"step {step}: {words}"
            if step % 3 == 0:
                node.call("SAVE")
            if step == 6:
                node.kill()
                node.start()
                cluster.wait_writable(nodes=[node])
            texts = [some_command(chance) for _ in range(150)]
        assert int(cluster.nodes[0].info("memory")["used_memory_row_windows"]) > 0
        cluster.check_equal()
        cluster.check_logs()


def a_script_pays_the_same_wherever_the_rows_are():
    """Its instructions, which os.clock() shows, and what it makes decide where an entry is full."""
    script = "redis.call('incr', 'runs') redis.call(unpack(ARGV)) redis.call('set', 'paid', os.clock())"
    others = ["SRANDMEMBER s 20", "SRANDMEMBER t -3", "SPOP t 2", "ZRANDMEMBER y 5", "HRANDFIELD h 9", "ZPOPMIN y", "ZPOPMAX z 3",
              "RANDOMKEY", "SCAN 0", "SSCAN s 0 COUNT 200", "SORT l LIMIT 5 5", "COPY z copy REPLACE", "LPOP l 2", "DUMP z"]
    chance = random.Random(1)
    with Cluster(3, namespaces=False) as cluster:
        cluster.nodes[1].options = ["--cache-size", "512kb"]
        cluster.mix_in_old_build()
        cluster.form()
        client = Client(cluster.nodes[0].address, patience(60))
        pipeline(client, [text.split() for n in range(ELEMENTS) for text in additions(chance, n)])
        for _ in range(4):
            client.call("SAVE")
            texts = 2 * others + [some_command(chance) for _ in range(150)]
            pipeline(client, [["EVAL", script, 0, *text.split()] for text in texts])
        cluster.check_equal()
        assert len({node.info("raft")["raft_made_bytes"] for node in cluster.nodes}) == 1
        cluster.check_logs()


def bits_of_long_strings_of_any_length():
    chance = random.Random(1)
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        for _ in range(20):
            values = [chance.randbytes(chance.choice([0, 65528, 131072]) + chance.randrange(1, 18)) for _ in range(3)]
            client.call("MSET", "a", values[0], "b", values[1], "c", values[2])
            a, b, c = numbers = [int.from_bytes(value, "little") for value in values]
            odd = functools.reduce(operator.xor, numbers)
            results = {"AND": a & b & c, "OR": a | b | c, "XOR": odd, "ONE": odd & ~(a & b & c), "DIFF": a & ~(b | c),
                       "DIFF1": ~a & (b | c), "ANDOR": a & (b | c)}
            size = max(map(len, values))
            for operation, result in results.items():
                assert client.call("BITOP", operation, "to", "a", "b", "c") == size
                assert client.call("GET", "to") == result.to_bytes(size, "little"), operation
            place = chance.randrange(8 * size)
            client.call("SET", "a", bytes(size))
            client.call("SETBIT", "a", place, 1)
            client.call("BITOP", "NOT", "b", "a")
            assert client.call("BITPOS", "a", 1) == client.call("BITPOS", "b", 0, place // 9) == place


TESTS = [walks_ranks_and_joins_answer_as_redis, a_script_pays_the_same_wherever_the_rows_are, bits_of_long_strings_of_any_length]
