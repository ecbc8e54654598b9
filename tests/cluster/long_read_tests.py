"""long_read_tests.py -- reads of very many rows, which run beside the data loop (src/command/long_read.h)."""
import glob
import select
import socket
import time
from typing import Any

from avow import Client, Cluster, Node, ReplyError, encode, patience
from snapshot_tests import wait_for

COUNT = 20000
FILL = """for i = tonumber(ARGV[1]), ARGV[2] do
    redis.call('SET', 'key:' .. i, i) redis.call('HSET', 'hash', i, i) redis.call('RPUSH', 'list', i)
    redis.call('SADD', 'set', 'm' .. i) redis.call('ZADD', 'zset', i / 3, 'm' .. i) redis.call('XADD', 'stream', i .. '-0', 'f', i)
    redis.call('ARSET', 'array', i * 2, i) redis.call('GEOADD', 'places', i / 1000, i / 2000, i)
end"""
CHANGES = ["DEL key:7", "SET new 1", "HDEL hash 5", "HSET hash 6 x", "HEXPIRE hash 1000 FIELDS 1 9", "LTRIM list 1500 -1", "LPUSH list x",
           "SREM set m1", "SADD other m2 x", "ZREMRANGEBYRANK zset 10 1500", "ZADD zset 20 x", "XDEL stream 9", "SETBIT string 9 1"]
READS = ["KEYS *", "HGETALL hash", "HKEYS hash", "LRANGE list 0 -1", "LPOS list 19999", "SMEMBERS set", "SUNION set other none",
         "SDIFF set other", "SINTERCARD 2 set set", "ZREVRANGEBYSCORE zset +inf 1 WITHSCORES", "ZINTER 2 zset set WITHSCORES",
         "XRANGE stream - +", "XINFO STREAM stream FULL COUNT 0", "DUMP zset", "DUMP stream", "GET string", "BITCOUNT string",
         "SCAN 0 COUNT 30000 TYPE string", "CLUSTERSCAN 0 COUNT 30000", "ZSCAN zset 0 COUNT 30000",
         "XREAD BLOCK 0 STREAMS none stream stream $ 5 19000", "SORT set ALPHA DESC LIMIT 5 9", "BITPOS zeros 1", "GETRANGE string 9 -9",
         "GEOSEARCH places FROMLONLAT 10 5 BYRADIUS 5000 km ASC COUNT 9", "GEORADIUS places 10 5 5000 km WITHDIST",
         "ARGETRANGE array 0 50000", "ARSCAN array 0 50000", "AROP array 0 50000 SUM", "ARGREP array - + EXACT 19999",
         "XPENDING stream g IDLE 99999999 - + 1", "SORT list BY key:* DESC LIMIT 0 9 GET # GET key:*",
         "SORT_RO zset BY nosort GET #", "DIGEST string", "LCS string new IDX", "DEBUG DIGEST",
         "DEBUG DIGEST-VALUE new hash none string"]


def long_reads(node: Node) -> int:
    return int(node.info("raft")["raft_long_reads"])


def worker_ns(node: Node, workers: tuple[str, ...] = ("long", "huge")) -> int:
    """How long the threads of those names have run. The kernel adds a thread's time late, when it stops running:
    also after its reply has come."""
    total = 0
    for task in glob.glob("/proc/%d/task/*" % node.process.pid):
        with open(task + "/comm") as name, open(task + "/schedstat") as times:
            if name.read().strip() in workers:
                total += int(times.read().split()[0])
    return total


def worker_has_read(node: Node, before_ns: int, what: str) -> None:
    wait_for("no worker has read: " + what, lambda: worker_ns(node) > before_ns + 500_000)


def fill(node: Node) -> None:
    """In parts: under a sanitizer one script for all takes longer than a client waits."""
    for before in range(0, COUNT, 1000):
        node.call("EVAL", FILL, 0, before + 1, before + 1000)


def filled(cluster: Cluster) -> Node:
    cluster.form()
    node = cluster.nodes[-1]
    fill(node)
    node.call("SET", "string", "text" * (2 << 20))
    node.call("SET", "zeros", bytes(8 << 20) + b"x")
    node.call("XGROUP", "CREATE", "stream", "g", 0)
    node.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")
    node.call("SAVE")
    for words in CHANGES:
        node.call(*words.split())
    return node


def a_worker_answers_long_reads_as_the_data_loop_does() -> None:
    """In a transaction with a CLIENT command they run in the data loop."""
    with Cluster(3, namespaces=False, options=["--cache-size", "8mb"]) as cluster:
        node = filled(cluster)
        client = Client(node.address)
        for words in map(str.split, READS):
            before = long_reads(node)
            client.send(*words)
            client.send("GET", "new")
            got = client.receive()
            assert client.receive() == b"1"
            assert send_at_once(client, "MULTI, %s, CLIENT GETNAME, EXEC" % " ".join(words))[-1] == [got, None], words
            assert long_reads(node) > before, words
            assert send_at_once(client, "MULTI, %s, DEL none, EXEC" % " ".join(words))[-1] == [got, 0], words
        before = long_reads(node)
        draws = [client.call("SRANDMEMBER", "set", 2000) for _ in range(2)]
        assert long_reads(node) > before and draws[0] != draws[1]
        assert len(set(draws[0])) == 2000 and all(client.call("SMISMEMBER", "set", *draws[0]))
        client.call("XACK", "stream", "g", 1)
        before = long_reads(node)
        pending = client.call("XPENDING", "stream", "g", "-", "+", COUNT, "c")
        assert long_reads(node) > before and [each[0] for each in pending] == [b"%d-0" % i for i in range(2, COUNT + 1)]
        assert all(0 < each[2] < 3600000 for each in pending), "idle times"
        client.call("XTRIM", "stream", "MAXLEN", 0)
        before = long_reads(node)
        groups = client.call("XINFO", "STREAM", "stream", "FULL", "COUNT", 0)[-1]
        assert long_reads(node) > before and len(groups[0][groups[0].index(b"pending") + 1]) == COUNT - 1
        dump, _ = send_at_once(client, "MULTI, DUMP zset, CLIENT GETNAME, EXEC")[-1]
        client.call("RESTORE", "idle", 0, dump, "IDLETIME", 5000)
        client.call("SAVE")
        before = long_reads(node)
        facts = dict(fact.split(b":") for fact in client.call("DEBUG", "OBJECT", "idle").split()[1:])
        assert long_reads(node) > before and int(facts[b"serializedlength"]) == len(dump) - 11, facts
        assert 5000 <= int(facts[b"lru_seconds_idle"]) < 5600, facts
        cluster.check_logs()


def send_at_once(client: Client, text: str) -> list[Any]:
    """The replies to commands, apart by commas, that are sent at once."""
    commands = [words.split() for words in text.split(",")]
    client.socket.sendall(b"".join(map(encode, commands)))
    return [client.receive() for _ in commands]


def long_reads_leave_the_loop_between_writes_in_transactions_and_with_tracking() -> None:
    with Cluster(3, namespaces=False, options=["--slowlog-log-slower-than", "0"]) as cluster:
        cluster.form()
        node = cluster.nodes[-1]
        client, whole = Client(node.address), [b"%d" % i for i in range(COUNT)]
        client.call("RPUSH", "list", *whole)
        client.call("SAVE")
        reads, queued = "MULTI, LRANGE list 0 -1, LLEN list, LRANGE list 1 -1, EXEC", [b"OK"] + 3 * [b"QUEUED"]
        for text, want in [
                ("LPOP list, LRANGE list 0 -1, LPUSH list 0, LRANGE list 0 -1, PING", [b"0", whole[1:], COUNT, whole, b"PONG"]),
                (reads, queued + [[whole, COUNT, whole[1:]]]),
                ("LPOP list, %s, LPUSH list 0" % reads, [b"0"] + queued + [[whole[1:], COUNT - 1, whole[2:]], COUNT]),
                ("CLIENT TRACKING ON, LRANGE list 0 -1", [b"OK", whole])]:
            before = long_reads(node)
            assert send_at_once(client, text) == want, text
            assert long_reads(node) > before, text
        assert node.info("commandstats")["cmdstat_lrange"].startswith("calls=7,")
        assert sum(entry[3][0] == b"LRANGE" for entry in node.call("SLOWLOG", "GET", 128)) == 7
        assert send_at_once(client, "LRANGE list 0 -1, BLPOP none 0.01") == [whole, None]
        cluster.check_logs()


def long_reads_outlive_their_keys_and_their_clients() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = filled(cluster)
        whole = node.call("DUMP", "zset")
        before = int(node.info("stats")["keyspace_hits"])
        clients = [Client(node.address) for _ in range(70)]  # more than the worker queues
        for client in clients:
            client.send("DUMP", "zset")
        end = time.monotonic() + patience(30)
        while int(node.info("stats")["keyspace_hits"]) < before + len(clients):
            assert time.monotonic() < end
        for client in clients[::2]:
            client.close()
        node.call("FLUSHALL")
        node.call("SAVE")
        assert all(client.receive() == whole for client in clients[1::2])
        while node.info("memory")["lazyfree_pending_objects"] != "0":
            assert time.monotonic() < end + patience(30), "graves that were viewed stay"
            time.sleep(0.05)
        fill(node)
        node.call("SAVE")
        for client in clients[1::2]:
            client.send("KEYS", "*")
        assert node.terminate() == 0, node.log_tail()
        cluster.check_logs()


def a_walk_that_nobody_waits_for_ends() -> None:
    """The pattern takes millions of steps for each key: minutes in all."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("EVAL", "for i = 1, ARGV[1] do redis.call('SET', ARGV[2] .. i, i) end", 0, COUNT, "a" * 3000)
        node.call("SAVE")

        def walking(*words: object) -> Client:
            client, before, end = Client(node.address), worker_ns(node), time.monotonic() + 30
            client.send(*words, "*" + "a" * 1500 + "b")
            while worker_ns(node) < before + 100_000_000:
                assert time.monotonic() < end, "no worker has begun"
                time.sleep(0.05)
            return client

        clients = [walking("KEYS"), walking("SCAN", 0, "COUNT", COUNT, "MATCH")]
        assert node.call("CLIENT", "KILL", "TYPE", "normal") >= len(clients)
        before, end = 0, time.monotonic() + 10
        while before != (before := worker_ns(node)):
            assert time.monotonic() < end, "the workers go on"
            time.sleep(0.5)
        clients.append(walking("KEYS"))
        assert node.terminate() == 0, node.log_tail()
        cluster.check_logs()


def large_values_are_read_beside_any_number_of_walks() -> None:
    """The pattern takes millions of steps for each of the long keys."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, whole = cluster.nodes[0], [b"%d" % i for i in range(COUNT)]
        node.call("EVAL", "for i = 1, ARGV[1] do redis.call('SET', ARGV[2] .. i, i) end", 0, COUNT, "a" * 4000)
        node.call("RPUSH", "list", *whole)
        node.call("SAVE")
        walkers = [Client(node.address) for _ in range(200)]
        for client in walkers:
            client.send("KEYS", "*" + "a" * 2000 + "b")
        wait_for("no worker has begun", lambda: worker_ns(node) > 100_000_000)
        assert node.call("LRANGE", "list", 0, -1) == whole
        assert not select.select([client.socket for client in walkers], [], [], 0)[0], "a walk has ended"
        assert node.terminate() == 0, node.log_tail()


def very_many_cold_keys_or_elements_are_looked_up_by_a_worker() -> None:
    """They are more than the cache holds."""
    with Cluster(1, namespaces=False, options=["--cache-size", "512kb"]) as cluster:
        cluster.form()
        node, numbers, m = cluster.nodes[0], range(12000), "m" * 100
        client = Client(node.address)
        client.call("DEBUG", "POPULATE", len(numbers) - 9, "key", 200)
        client.call("HSET", "hash", *(word for number in numbers[9:] for word in (m + str(number), -number)))
        client.call("SADD", "set", *(m + str(number) for number in numbers if number % 100))
        client.call("ZADD", "zset", *(word for number in numbers[9:] for word in (number, m + str(number))))
        client.call("SET", "new", 1)
        for command, prefix in (("MGET", "key:"), ("EXISTS", "key:"), ("TOUCH", "key:"), ("HMGET hash", m), ("SMISMEMBER set", m),
                                ("ZMSCORE zset", m)):
            read = " ".join([command, *(prefix + str(number) for number in numbers)])
            want = send_at_once(client, "MULTI, %s, CLIENT GETNAME, EXEC" % read)[-1][0]
            for text, replies in ((read, [want]), ("MULTI, %s, GET new, EXEC" % read, [b"OK", b"QUEUED", b"QUEUED", [want, b"1"]])):
                node.call("DEBUG", "RELOAD")
                before = long_reads(node)
                assert send_at_once(client, text) == replies, text[:30]
                assert long_reads(node) > before, text[:30]
            assert send_at_once(client, "DEL none, %s, DEL none" % read) == [0, want, 0], command
        cluster.check_logs()


def keys_that_a_worker_reads_count_as_used() -> None:
    with Cluster(1, namespaces=False, options=["--cache-size", "4mb"]) as cluster:
        cluster.form()
        node, names = cluster.nodes[0], ["key:%d" % number for number in range(100)]
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", 0, "lfu-decay-time", 0)
        node.call("DEBUG", "POPULATE", len(names), "key", 200000)
        node.call("SAVE")
        before, uses = long_reads(node), [node.call("OBJECT", "FREQ", name) for name in names]
        assert all(value.startswith(b"value:%d" % i) for i, value in enumerate(node.call("MGET", *names)))
        assert long_reads(node) > before
        assert [node.call("OBJECT", "FREQ", name) for name in names] == [count + 1 for count in uses]


def a_reply_that_took_long_to_make_can_be_read() -> None:
    """Above 256 MiB of unsent replies a client has 5 s to take some."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node, size, count = cluster.nodes[0], 60000, 5000
        node.call("CONFIG", "SET", "apply-bytes-max", "1gb")
        node.call("SET", "key", "x" * size)
        with socket.create_connection(node.address, 120) as connection:
            connection.sendall(b"MULTI\r\nDEBUG SLEEP 5.5\r\nMGET" + b" key" * count + b"\r\nEXEC\r\nQUIT\r\n")
            time.sleep(7)
            assert sum(map(len, iter(lambda: connection.recv(1 << 20), b""))) > size * count


def a_worker_lists_the_keys_of_a_large_slot() -> None:
    with Cluster(2, namespaces=False, options=["--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        node = cluster.nodes[1]
        node.call("DEBUG", "POPULATE", COUNT, "{foo}")
        node.call("SAVE")
        client, before = Client(node.address), worker_ns(node)
        for line in ("DEL {foo}:0", "SET {foo}:new v", "SET {foo}:due v PX 1", "SELECT 1", "SET {foo}:elsewhere v"):
            client.call(*line.split())
        time.sleep(0.01)
        words = ["CLUSTER", "GETKEYSINSLOT", 12182]
        client.socket.sendall(encode([*words, 2 * COUNT]) + encode(["PING"]))
        names = client.receive()
        worker_has_read(node, before, "the slot")
        assert client.receive() == b"PONG"
        assert sorted(names) == sorted([b"{foo}:new", *(b"{foo}:%d" % i for i in range(1, COUNT))])
        for count in (0, 10, 1000, COUNT - 1):
            assert client.call(*words, count) == names[:count]
        assert node.info("commandstats")["cmdstat_cluster|getkeysinslot"].startswith("calls=5,")
        client.call("MULTI")
        client.call(*words, COUNT)
        assert client.call("EXEC") == [names]


def an_unblock_behind_a_long_read_ends_the_wait_that_follows() -> None:
    """CLIENT UNBLOCK waits while the XREAD is on its way, and finds a WAIT that began in the same turn."""
    with Cluster(1, namespaces=False, options=["--cache-size", "8mb"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for _ in range(0, COUNT, 1000):
            node.call("EVAL", "for i = 1, 1000 do redis.call('XADD', 'stream', '*', 'f', i) end", 0)
        node.call("SAVE")
        client, other = Client(node.address), Client(node.address, patience(10))
        number = client.call("CLIENT", "ID")
        for how in ("TIMEOUT", "ERROR") * 3:
            client.socket.sendall(b"PING\r\nXREAD BLOCK 0 STREAMS stream 0\r\nWAIT 1 0\r\n")
            assert client.receive() == b"PONG"
            while other.call("CLIENT", "UNBLOCK", number, how) == 0:
                pass
            assert len(client.receive()[0][1]) == COUNT
            try:
                assert client.receive() == 0 and how == "TIMEOUT"
            except ReplyError as error:
                assert str(error).startswith("UNBLOCKED") and how == "ERROR", error
        cluster.check_logs()


TESTS = [large_values_are_read_beside_any_number_of_walks, very_many_cold_keys_or_elements_are_looked_up_by_a_worker,
         a_worker_answers_long_reads_as_the_data_loop_does, long_reads_outlive_their_keys_and_their_clients,
         long_reads_leave_the_loop_between_writes_in_transactions_and_with_tracking,
         a_walk_that_nobody_waits_for_ends, a_reply_that_took_long_to_make_can_be_read, a_worker_lists_the_keys_of_a_large_slot,
         keys_that_a_worker_reads_count_as_used,
         an_unblock_behind_a_long_read_ends_the_wait_that_follows]
