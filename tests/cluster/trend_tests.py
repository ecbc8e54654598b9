"""trend_tests.py -- what a read costs does not grow with what was deleted: each kind of object is used as a
queue, a window or a pool of constant size, with flushes between the rounds.

Counted is the work: deleted rows that walks come over (`row_cache_passed`), and the processor's time of the
server, which a busy machine changes less than the time that a client waits.
"""
import glob
import itertools
from typing import Callable, Iterator, NamedTuple

from avow import Client, Cluster, Node
from memory_tests import server_pid

SIZE = 2000  # elements that stay: kept in rows, and more than a small walk's image takes
CHURN = 3000  # that come and go in a round
ROUNDS = 7
READS = 50
PASSED_MAX = 256  # deleted rows that a read may come over, of up to 20,000
COST_RATIO_MAX = 1.5
COST_NOISE_US = 40
PIPELINE = 500

Words = tuple[object, ...]


class Case(NamedTuple):
    add: Callable[[int], Words]     # the i-th element
    remove: Callable[[int], Words]  # one element; the i-th, where it can be named
    reads: list[Words]


CASES = {
    "queue in a sorted set": Case(
        lambda i: ("ZADD", "zq", i, "job:%d" % i), lambda i: ("ZPOPMIN", "zq"),
        [("ZRANGE", "zq", 0, 0), ("ZRANGE", "zq", "-inf", "+inf", "BYSCORE", "LIMIT", 0, 1), ("ZRANK", "zq", "none")]),
    "stack in a sorted set": Case(
        lambda i: ("ZADD", "zs", -i, "job:%d" % i), lambda i: ("ZPOPMAX", "zs"), [("ZREVRANGE", "zs", 0, 0)]),
    "window by score": Case(
        lambda i: ("ZADD", "zw", i, "hit:%d" % i), lambda i: ("ZREMRANGEBYSCORE", "zw", "-inf", i),
        [("ZCOUNT", "zw", "-inf", "+inf"), ("ZRANGE", "zw", 0, 0), ("ZRANDMEMBER", "zw")]),
    "window by rank": Case(
        lambda i: ("ZADD", "zr", i, "hit:%d" % i), lambda i: ("ZREMRANGEBYRANK", "zr", 0, 0),
        [("ZRANGE", "zr", 0, 0), ("ZSCAN", "zr", 0)]),
    "queue in a list": Case(
        lambda i: ("RPUSH", "lq", "job:%d" % i), lambda i: ("LPOP", "lq"),
        [("LINDEX", "lq", 0), ("LRANGE", "lq", 0, 1), ("LINDEX", "lq", -1)]),
    "list cut at its end": Case(
        lambda i: ("LPUSH", "lt", "line:%d" % i), lambda i: ("LTRIM", "lt", 0, SIZE - 1), [("LRANGE", "lt", -1, -1)]),
    "stream with MAXLEN": Case(
        lambda i: ("XADD", "xm", "MAXLEN", SIZE, "%d-1" % (i + 1), "f", "v"), lambda i: ("XLEN", "xm"),
        [("XRANGE", "xm", "-", "+", "COUNT", 1), ("XREAD", "COUNT", 1, "STREAMS", "xm", 0)]),
    "stream whose entries are deleted": Case(
        lambda i: ("XADD", "xd", "%d-1" % (i + 1), "f", "v"), lambda i: ("XDEL", "xd", "%d-1" % (i + 1)),
        [("XRANGE", "xd", "-", "+", "COUNT", 1)]),
    "pool in a set": Case(
        lambda i: ("SADD", "sp", "member:%d" % i), lambda i: ("SPOP", "sp"), [("SSCAN", "sp", 0), ("SRANDMEMBER", "sp")]),
    "set": Case(
        lambda i: ("SADD", "sr", "member:%d" % i), lambda i: ("SREM", "sr", "member:%d" % i), [("SSCAN", "sr", 0), ("SRANDMEMBER", "sr")]),
    "hash": Case(
        lambda i: ("HSET", "h", "field:%d" % i, "v"), lambda i: ("HDEL", "h", "field:%d" % i), [("HSCAN", "h", 0), ("HRANDFIELD", "h")]),
    "keys": Case(
        lambda i: ("SET", "key:%d" % i, "v"), lambda i: ("DEL", "key:%d" % i), [("SCAN", 0), ("RANDOMKEY",)]),
}


def send_all(client: Client, commands: Iterator[Words]) -> None:
    while part := list(itertools.islice(commands, PIPELINE)):
        for words in part:
            client.send(*words)
        for _ in part:
            client.receive()


def churn(client: Client, case: Case, first: int, count: int) -> None:
    send_all(client, (words for i in range(first, first + count) for words in (case.add(i), case.remove(i - SIZE))))


def server_us(node: Node) -> float:
    """Processor time of the threads that run commands."""
    total = 0
    for thread in glob.glob("/proc/%d/task/*" % server_pid(node)):
        with open(thread + "/comm") as name, open(thread + "/schedstat") as stat:
            total += int(stat.read().split()[0]) if name.read() == "avow-server\n" else 0
    return total / 1000


def cost(node: Node, client: Client, words: Words) -> tuple[float, float]:
    """Processor time in us, and deleted rows come over, of one read. A first one comes over what is new."""
    client.call(*words)
    passed = int(node.info("stats")["row_cache_passed"])
    began = server_us(node)
    for _ in range(READS):
        client.call(*words)
    us = server_us(node) - began
    return us / READS, (int(node.info("stats")["row_cache_passed"]) - passed) / READS


def filled(cluster: Cluster) -> tuple[Node, Client]:
    cluster.form()
    client = Client(cluster.nodes[0].address, 120)
    for case in CASES.values():
        send_all(client, (case.add(i) for i in range(SIZE)))
    client.call("SAVE")
    return cluster.nodes[0], client


def reads_cost_the_same_whatever_was_deleted() -> None:
    """A second node stays at the beginning, and the two are measured alternately: a machine's speed drifts."""
    with Cluster(1, namespaces=False) as used, Cluster(1, namespaces=False) as unused:
        (node, client), beginning, bad = filled(used), filled(unused), []
        costs: dict[Words, list[tuple[float, float]]] = {read: [] for case in CASES.values() for read in case.reads}
        for n in range(ROUNDS):
            for name, case in CASES.items():
                churn(client, case, SIZE + n * CHURN, CHURN)
                for read in case.reads:
                    us, passed = cost(node, client, read)
                    if n >= ROUNDS - 3:
                        costs[read].append((us, cost(*beginning, read)[0]))
                    if passed > PASSED_MAX:
                        bad.append("%s, round %d: %s comes over %.0f deleted rows" % (name, n, read, passed))
            if n % 2 == 1:
                client.call("SAVE")
        for read, pairs in costs.items():
            us, first = min(pairs, key=lambda pair: pair[0] - pair[1] * COST_RATIO_MAX)
            print("    %-60s %6.0f us, at the beginning %6.0f" % (" ".join(map(str, read)), us, first))
            if us > first * COST_RATIO_MAX + COST_NOISE_US:
                bad.append("%s takes %.0f us, at the beginning %.0f" % (read, us, first))
        assert not bad, "\n".join(bad)


TESTS = [reads_cost_the_same_whatever_was_deleted]
