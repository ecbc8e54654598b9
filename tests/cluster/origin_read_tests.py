"""origin_read_tests.py -- a transaction that writes leaves its reads of large keys to its origin (src/machine/transaction_origin.c)."""
import contextlib
import random
import signal
import time
from collections.abc import Iterator

from avow import Client, Cluster, Node, encode, fresh_seed, patience
from import_tests import Source, sources
from long_read_tests import COUNT, send_at_once, worker_has_read, worker_ns
from long_script_tests import reply_of
from long_transaction_tests import raw_replies, transaction
from snapshot_tests import wait_for

WHOLE = [b"%d" % number for number in range(COUNT)]
ALL = ["LRANGE", "list", 0, -1]


@contextlib.contextmanager
def with_list(nodes: int) -> Iterator[Node]:
    with Cluster(nodes, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[-1]
        refill(node)
        yield node
        cluster.check_equal()
        cluster.check_logs()


def refill(node: Node) -> None:
    node.call("DEL", "list")
    node.call("RPUSH", "list", *WHOLE)
    node.call("SAVE")


def a_worker_reads_what_a_transaction_takes_out() -> None:
    with with_list(3) as node:
        client = Client(node.address)
        for text, want in [
                ("MULTI, LRANGE list 0 -1, DEL list, EXEC", [WHOLE, 1]),
                ("WATCH list, MULTI, LRANGE list 0 -1, FLUSHALL, EXEC", [WHOLE, b"OK"]),
                ("MULTI, MOVE list 1, SELECT 1, PING, LRANGE list 0 -1, DEL list, SELECT 0, EXEC", [1, b"OK", b"PONG", WHOLE, 1, b"OK"]),
                ("MULTI, LTRIM list 2000 -1, LRANGE list 0 -1, LPUSH list x, LRANGE list 0 -1, DEL list, EXEC",
                 [b"OK", WHOLE[2000:], COUNT - 1999, [b"x"] + WHOLE[2000:], 1]),
                ("MULTI, LRANGE list 0 -1, DEL list %s, EXEC" % ("x" * (2 << 20)), [WHOLE, 1])]:
            before = worker_ns(node)
            assert send_at_once(client, text + ", LLEN list, RPUSH list y")[-3:] == [want, 0, 1], text[:60]
            worker_has_read(node, before, text[:60])
            refill(node)
        assert node.info("commandstats")["cmdstat_lrange"].startswith("calls=6,")


def pushes_of_a_transaction_follow_its_late_reply() -> None:
    with with_list(1) as node:
        for before, inside, push in ((["SUBSCRIBE", "news"], ["PUBLISH", "news", "told"], b"told"),
                                     (["CLIENT", "TRACKING", "ON"], ["LSET", "list", 0, 0], b"invalidate")):
            connection, began = Client(node.address).socket, worker_ns(node)
            connection.sendall(b"".join(map(encode, [["HELLO", 3], before, ["MULTI"], ALL, inside, ["EXEC"], ["ECHO", "the-end"]])))
            replies = b""
            while not (b"the-end" in replies and push in replies):
                replies += (more := connection.recv(1 << 20))
                assert more
            worker_has_read(node, began, before[0])
            assert replies.index(b"\r\n%s\r\n" % WHOLE[-1]) < replies.index(push)


def a_transaction_whose_reply_would_not_fit_still_deletes_nothing() -> None:
    with with_list(3) as node:
        client = Client(node.address)
        node.call("CONFIG", "SET", "apply-bytes-max", "2mb")
        node.call("SET", "huge", "x" * (3 << 19))
        for reads in ([["GET", "huge"]], [ALL] * 20, [ALL, ["SETRANGE", "new", 0, "x"], *[["COPY", "huge", n] for n in range(2)]]):
            assert "apply-bytes-max" in str(transaction(client, [*reads, ["DEL", "list", "huge"]]))[:200]
            assert client.call("EXISTS", "list", "huge", "new") == 2


def the_output_limit_of_one_client_changes_no_state() -> None:
    with with_list(3) as node:
        node.call("SADD", "set", *range(100))
        node.call("DEBUG", "POPULATE", COUNT)
        node.call("SAVE")
        node.call("CONFIG", "SET", "client-output-buffer-limit", "normal 50kb 0 0")
        for left, count in ((90, COUNT // 4), (80, COUNT)):  # in the data loop, in a worker
            replies = raw_replies(node, ["MULTI"], ["SCAN", 0, "COUNT", count], ["SPOP", "set", 10], ["EXEC"], ["WAIT", 9, 0])
            assert b"-ERR" not in replies and node.call("SCARD", "set") == left


def a_node_that_stops_first_sends_what_was_taken_out() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, elements = cluster.nodes[0], [b"%1000d" % number for number in range(COUNT)]
        node.call("RPUSH", "list", *elements)
        node.call("SAVE")
        client = Client(node.address)
        send_at_once(client, "MULTI, LRANGE list 0 -1, DEL list")
        client.send("EXEC")
        wait_for("the list stays", lambda: node.call("EXISTS", "list") == 0)
        node.process.send_signal(signal.SIGTERM)
        time.sleep(0.5)
        assert client.receive() == [elements, 1]
        assert node.process.wait(patience(10)) == 0


STEPS = ["LRANGE list 0 -1", "LRANGE list {n} -{n}", "LRANGE list 0 9", "LPOS list 19{n}", "ZRANGE zset 0 -1", "ZUNION 2 zset other",
         "ZRANGEBYSCORE zset {n} +inf WITHSCORES", "GET list", "LRANGE other 0 -1", "KEYS li*", "LTRIM list 1{n} -1", "LPUSH list {n}",
         "LSET list {n} x", "RPOP list {n}", "ZREMRANGEBYRANK zset 0 1{n}", "ZADD zset {n} new", "ZREM zset {n}", "RENAME list other",
         "DEL zset", "SWAPDB 0 1", "PEXPIREAT list 1", "EVAL return(redis.call('LPOP','list')) 0", "PING"]


def random_transactions_on_large_keys_are_answered_as_by_redis(count: int = 12) -> None:
    seed = fresh_seed()
    with Source(sources()[0]) as redis, Cluster(3, namespaces=False, options=["--cache-size", "8mb"]) as cluster:
        cluster.form()
        fill = encode(["FLUSHALL"]) + encode(["RPUSH", "list", *WHOLE]) + encode(["ZADD", "zset", *sorted(WHOLE * 2)]) + encode(["SAVE"])
        for number in range(seed, seed + count):
            chance, node = random.Random(number), cluster.nodes[number % 3]
            steps = [step for _ in range(3) for step in ("MULTI", *chance.choices(STEPS, k=5), "EXEC", chance.choice(STEPS))]
            requests, replies = b"".join(encode(step.format(n=chance.randrange(100, 1000)).split()) for step in steps), []
            for client in (redis.client, Client(node.address)):
                client.socket.sendall(fill)
                assert [client.receive() for _ in range(4)] == [b"OK", COUNT, COUNT, b"OK"]
                client.socket.sendall(requests)
                replies.append([str(reply_of(client)) for _ in steps])
            assert replies[0] == replies[1], f"seed {number}"
        assert sum(map(worker_ns, cluster.nodes)) > 10_000_000
        cluster.check_equal()
        cluster.check_logs()


TESTS = [a_worker_reads_what_a_transaction_takes_out, pushes_of_a_transaction_follow_its_late_reply,
         a_transaction_whose_reply_would_not_fit_still_deletes_nothing, the_output_limit_of_one_client_changes_no_state,
         a_node_that_stops_first_sends_what_was_taken_out, random_transactions_on_large_keys_are_answered_as_by_redis]
