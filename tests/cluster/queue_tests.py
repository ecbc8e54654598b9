"""queue_tests.py -- the ends of large objects, whose rows come from windows, readers or files (src/kv/kv_windows.h)."""
import random
import shutil

from avow import Client, Cluster, Skipped
from cold_tests import bytes_read, need_read_counts, pipeline, value
from import_tests import Source

ELEMENTS = 6000
CALL = "return redis.call(unpack(ARGV))"


def additions(n: int, score: int) -> list[str]:
    return [f"RPUSH l {n % 500}", f"ZADD z {score} m{n}", f"XADD x {n} f {'v' * (n % 200 + 1)}"]


def some_command(chance: random.Random, last: int) -> str:
    few = chance.choice([1, 1, 1, 2, 20])
    ids = " ".join(str(chance.randrange(last - ELEMENTS, last) + 1) for _ in range(few))
    consumer = chance.choice("abc")
    return chance.choice([
        f"LPOP l {few}", "RPOPLPUSH l l", f"LTRIM l 0 -{few}", f"LREM l {few} {last % 500}", "LRANGE l 0 140", "LRANGE l -3 -1",
        f"ZPOPMIN z {few}", f"ZPOPMAX z {few}", f"ZREVRANGE z {few - 1} 30", "ZRANGEBYSCORE z -inf +inf LIMIT 0 2",
        f"ZINCRBY z {few * 100} m{chance.randrange(last)}", "ZCOUNT z 2000 4000",
        f"XTRIM x MAXLEN {ELEMENTS - 500}", f"XDEL x {ids}", "XRANGE x - + COUNT 3", "XREVRANGE x + - COUNT 3",
        f"XREADGROUP GROUP g {consumer} COUNT {few * 8} STREAMS x >", f"XREADGROUP GROUP g {consumer} COUNT 2 STREAMS x 0",
        f"XACK x g {ids}", f"XCLAIM x g {consumer} 0 {ids}", f"XAUTOCLAIM x g {consumer} 0 0 COUNT {few}", "XPENDING x g"])


def queues_and_rankings_answer_as_redis_through_flushes_and_kills() -> None:
    """With AVOW_OLD_SERVER one node is that build, and has to write the same rows."""
    if shutil.which("redis-server") is None:
        raise Skipped("no redis-server")
    chance, last = random.Random(1), ELEMENTS
    with Source("redis-server") as redis, Cluster(3, namespaces=False) as cluster:
        cluster.nodes[1].options = ["--cache-size", "1mb"]
        cluster.mix_in_old_build()
        cluster.form()
        texts = [text for n in range(1, last + 1) for text in additions(n, n)] + ["XGROUP CREATE x g 0"]
        for step in range(24):
            node = cluster.nodes[step % 3]
            requests: list[list[object]] = [[*(["EVAL", CALL, 0] if chance.random() < 0.2 else []), *text.split()] for text in texts]
            for text, ours, theirs in zip(texts, pipeline(Client(node.address), requests), pipeline(redis.client, requests)):
                assert ours == theirs, f"step {step}, {text}: {ours!r}, but Redis {theirs!r}"
            chance.choice(cluster.nodes).call("SAVE")
            if step % 7 == 3:
                node.kill()
                node.start()
                cluster.wait_writable(nodes=[node])
            texts = []
            for last in range(last + 1, last + 200):
                texts += additions(last, chance.randrange(ELEMENTS)) + [some_command(chance, last) for _ in range(2)]
        cluster.check_equal()
        cluster.check_logs()


def the_top_of_a_ranking_is_found_without_passing_what_was_above_it() -> None:
    need_read_counts()
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for first in range(0, 40000, 1000):
            node.call("ZADD", "z", *(word for i in range(first, first + 1000) for word in (i, value(i, 100))))
        node.call("SAVE")
        assert node.call("ZREMRANGEBYRANK", "z", 32000, -1) == 8000
        node.call("SAVE")
        node.kill()
        node.start("--cache-size", "2mb")  # a state that fits would be read as a whole
        cluster.wait_writable()
        before = bytes_read(node)[0]
        assert node.call("ZPOPMAX", "z") == [value(31999, 100), b"31999"]
        read = bytes_read(node)[0] - before
        assert read < 8000 * 100 / 2, f"it read {read} bytes"
        node.call("ZADD", "z", 35000, "new")
        assert node.call("ZREVRANGE", "z", 0, 1) == [b"new", value(31998, 100)]


TESTS = [queues_and_rankings_answer_as_redis_through_flushes_and_kills,
         the_top_of_a_ranking_is_found_without_passing_what_was_above_it]
