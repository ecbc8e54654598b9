"""overload_tests.py -- clients ask for more than healthy nodes can do at once: they wait, and get no errors."""
import contextlib
import os
import select
import threading
from concurrent.futures import ThreadPoolExecutor, wait

from avow import Client, Cluster, ReplyError, encode, patience
from cold_tests import pipeline
from shim import DELAY, HANG, WRITE, BadDisk


def copies_that_fit_alone_fit_in_a_pipeline():
    with Cluster(3, namespaces=False, options=["--apply-bytes-max", "16mb"]) as cluster:
        cluster.form()
        client, size = Client(cluster.nodes[1].address, patience(60)), 1 << 20
        client.call("SET", "bits", bytes(size))
        client.call("SADD", "set", *(os.urandom(1000) for _ in range(1000)))
        client.call("SADD", "small", "member")
        for text, reply in (("BITOP OR to bits none", size), ("COPY bits to REPLACE", 1), ("SUNIONSTORE to small set", 1001),
                            ("SINTERSTORE to set set", 1000), ("ZDIFFSTORE to 2 set small", 1000)):
            assert pipeline(client, [text.split()] * 20) == [reply] * 20, text
        assert pipeline(client, [["MULTI"], ["BITOP", "NOT", "to", "bits"], ["EXEC"]] * 20)[2::3] == [[size]] * 20
        before = int(cluster.nodes[1].info("raft")["raft_commit_index"])
        pipeline(client, [["SINTERSTORE", "to", "set", "small"], ["SDIFFSTORE", "to", "small", "set"]] * 100)
        assert int(cluster.nodes[1].info("raft")["raft_commit_index"]) - before < 20  # these copy little
        cluster.check_equal()
        cluster.check_logs()


def scripts_and_transactions_that_fit_alone_run_once_and_in_order():
    """On all nodes at once, with requests in parts and reads among them, while leaders change."""
    def work(node):
        client, key, commands, expected = Client(node.address, patience(60)), "n:%d" % node.port, [], []
        for i in range(0, 180, 3):
            commands += [["EVAL", rewrite, 2, "document", key], ["MULTI"], ["GET", "document"], ["INCR", key], ["EXEC"],
                         ["SORT", "list", "ALPHA", "STORE", "sorted"], ["INCR", key], ["GET", key],
                         ["SET", "other", bytes(2500000 if i == 30 else 1)]]
            expected += [i + 1, b"OK", b"QUEUED", b"QUEUED", [document, i + 2], 100, i + 3, b"%d" % (i + 3), b"OK"]
        assert pipeline(client, commands) == expected

    rewrite = "redis.call('SET', KEYS[1], redis.call('GET', KEYS[1])) return redis.call('INCR', KEYS[2])"
    document = os.urandom(100000)
    with Cluster(3, namespaces=False, options=["--apply-bytes-max", "2mb"]) as cluster, ThreadPoolExecutor(3) as pool:
        cluster.form()
        cluster.nodes[0].call("SET", "document", document)
        cluster.nodes[0].call("RPUSH", "list", *(b"%01000d" % i for i in range(100)))
        works = [pool.submit(work, node) for node in cluster.nodes]
        while wait(works, 0.2).not_done:
            with contextlib.suppress(ReplyError):  # the last one is not over
                cluster.nodes[0].call("RAFT", "TRANSFER", timeout=patience(60))
        for each in works:
            each.result()
        assert all(int(node.info("raft")["raft_resumptions"]) > 0 for node in cluster.nodes)
        cluster.check_equal()
        cluster.check_logs()


def a_flush_that_is_slow_costs_time_and_no_error():
    """The large value fills the cache at once, so that apply waits for all of its flush."""
    with Cluster(1, namespaces=False, options=["--cache-size", "16mb", "--quorum-wait-ms", "3000"]) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        disk.set(DELAY, WRITE, "state", 200)
        client = Client(node.address, patience(60))
        client.socket.sendall(encode(["SET", "large", os.urandom(14 << 20)]) + encode(["APPEND", "next", bytes(100000)]) * 3)
        assert client.receive() == b"OK"
        assert node.call("STRLEN", "large", timeout=patience(60)) == 14 << 20
        assert [client.receive() for _ in range(3)] == [100000, 200000, 300000]
        assert disk.hits * 200 > 3000
        disk.heal()
        cluster.check_logs()


def writers_that_find_no_room_take_turns():
    """Together they bring several times what may be in flight."""
    def write(number):
        count = 0
        start.wait()
        while not end.is_set():
            assert clients[number].call("SET", "key", value) == b"OK"
            count += 1
            if count == 8:
                end.set()
        return count

    writers, value = 100, os.urandom(1000000)
    start, end = threading.Barrier(writers), threading.Event()
    with Cluster(1, namespaces=False) as cluster, ThreadPoolExecutor(writers) as pool:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        disk.set(DELAY, WRITE, "log", 2)
        clients = [Client(node.address, patience(60)) for _ in range(writers)]
        counts = list(pool.map(write, range(writers)))
        assert min(counts) >= 3, counts


def reads_and_settings_go_on_while_writers_wait_for_a_flush():
    with Cluster(1, namespaces=False, options=["--cache-size", "16mb", "--quorum-wait-ms", "60000"], steady_disk=True) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        writer, other = Client(node.address, patience(60)), Client(node.address, patience(20))
        exists = other.call("SCRIPT", "LOAD", "return redis.call('EXISTS', 'n')")
        disk.set(HANG, WRITE, "state")
        for count in range(160):
            writer.send("SET", count, bytes(100000))
            if count > 80 and not select.select([writer.socket], [], [], 2)[0]:
                break
            assert writer.receive() == b"OK"
        else:
            raise AssertionError("the cache took more than its size")
        script = Client(node.address, patience(60))
        script.send("EVAL", "return redis.call(ARGV[1], 'n')", 0, "INCR")  # it begins as a read
        assert not select.select([script.socket], [], [], 0.3)[0]
        assert other.call("EVALSHA_RO", exists, 0) == 0
        assert other.call("CONFIG", "SET", "maxmemory", "1gb") == b"OK"
        assert other.call("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"1073741824"]
        assert other.call("WATCH", count - 1) == b"OK"
        assert other.call("STRLEN", count - 1) == 100000
        disk.heal()
        assert writer.receive() == b"OK"
        assert script.receive() == 1
        cluster.check_logs()


TESTS = [copies_that_fit_alone_fit_in_a_pipeline, scripts_and_transactions_that_fit_alone_run_once_and_in_order,
         a_flush_that_is_slow_costs_time_and_no_error, writers_that_find_no_room_take_turns,
         reads_and_settings_go_on_while_writers_wait_for_a_flush]
