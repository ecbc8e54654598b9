"""memory_tests.py -- memory and answers are bounded, whatever clients offer and whatever stands still.

AVOW_OFFER_MB says how many megabytes are offered while there is no majority (default 1500; the issue's
bar is 10000: AVOW_OFFER_MB=10000 tests/cluster/run offered).
"""
import os
import selectors
import signal
import socket
import time

from avow import Client, Cluster, ReplyError, Skipped, encode, is_sanitized
from bad_disk_tests import with_bad_disks
from shim import HANG, SYNC, WRITE
from snapshot_tests import wait_for

OFFER_MB = int(os.environ.get("AVOW_OFFER_MB", "1500"))
VALUE_BYTES = 10 << 20
CLIENTS = 150
QUORUM_WAIT = 2
ANSWER_SECONDS = 3 * QUORUM_WAIT + 8  # unread, then admitted; a second copy of a value takes time on a busy machine

# Beside what the process takes at rest: the row cache, what is in flight (64 MiB, twice while it is
# encoded), unfinished requests of all clients (256 MiB) and one more, entries in memory.
BOUND_MB = 64 + 128 + 256 + 2 * (VALUE_BYTES >> 20) + 64


def resident_mb(node, field="VmRSS"):
    if is_sanitized():
        raise Skipped("a sanitizer's own memory would count as the server's")
    with open("/proc/%d/status" % server_pid(node)) as f:
        for line in f:
            if line.startswith(field + ":"):
                return int(line.split()[1]) / 1024
    raise AssertionError("no " + field)


def server_pid(node):
    """Of avow-server itself: what starts it may be another process."""
    children = open("/proc/%d/task/%d/children" % (node.process.pid, node.process.pid)).read().split()
    return int(children[0]) if children and not node.wrapper else node.process.pid


class Offer:
    """Many clients that each send a large SET, wait for the answer, and send the next."""

    def __init__(self, node, clients, total):
        self.head = b"*3\r\n$3\r\nSET\r\n$%d\r\n%%s\r\n$%d\r\n" % (8, VALUE_BYTES)
        self.value = os.urandom(1 << 20) * (VALUE_BYTES >> 20) + b"\r\n"
        self.selector = selectors.DefaultSelector()
        self.left, self.sent, self.answers, self.slowest = total, 0, {}, 0.0
        for number in range(clients):
            s = socket.create_connection(node.address)
            s.setblocking(False)
            self._begin(s, number)

    def _begin(self, s, number):
        state = {"number": number, "out": memoryview(self.head % (b"key:%04d" % number)), "next": memoryview(self.value),
                 "since": time.monotonic(), "in": b""}
        self.selector.register(s, selectors.EVENT_READ | selectors.EVENT_WRITE, state)

    def _write(self, s, state):
        count = s.send(state["out"][:1 << 18])
        self.sent += count
        state["out"] = state["out"][count:]
        if not state["out"]:
            state["out"], state["next"] = state["next"], b""
        if not state["out"]:
            self.selector.modify(s, selectors.EVENT_READ, state)

    def _read(self, s, state):
        state["in"] += s.recv(4096)
        if not state["in"].endswith(b"\r\n"):
            return
        word = state["in"].split()[0].decode()
        self.answers[word] = self.answers.get(word, 0) + 1
        self.slowest = max(self.slowest, time.monotonic() - state["since"])
        self.selector.unregister(s)
        if self.sent < self.left:
            self._begin(s, state["number"])
        else:
            s.close()

    def step(self, seconds=0.05):
        for key, events in self.selector.select(seconds):
            if events & selectors.EVENT_READ:
                self._read(key.fileobj, key.data)
            elif events & selectors.EVENT_WRITE and key.data["out"]:
                self._write(key.fileobj, key.data)
        return bool(self.selector.get_map())

    def close(self):
        for key in list(self.selector.get_map().values()):
            key.fileobj.close()


def much_offered_without_a_majority_takes_bounded_memory_and_time():
    with Cluster(3, namespaces=False, options=("--cache-size", "64mb", "--quorum-wait-ms", str(QUORUM_WAIT * 1000))) as cluster:
        cluster.form()
        survivor = cluster.leader()
        others = [n for n in cluster.nodes if n is not survivor]
        for node in others:
            node.kill()
        time.sleep(0.5)
        at_rest, most, looked = resident_mb(survivor), 0, 0
        offer = Offer(survivor, CLIENTS, OFFER_MB << 20)
        end = time.monotonic() + 60 + OFFER_MB / 20
        while offer.step():
            assert time.monotonic() < end, "clients wait: %r, %d MB sent" % (offer.answers, offer.sent >> 20)
            if time.monotonic() > looked + 0.1:
                looked = time.monotonic()
                most = max(most, resident_mb(survivor))
        print("    %d MB offered by %d clients: %.0f MB at rest, %.0f at most (bound %d more); slowest answer %.1f s; %r" %
              (offer.sent >> 20, CLIENTS, at_rest, most, BOUND_MB, offer.slowest, offer.answers))
        assert most < at_rest + BOUND_MB, "%.0f MB" % most
        assert offer.slowest < ANSWER_SECONDS, "an answer took %.1f s" % offer.slowest
        assert set(offer.answers) <= {"-CLUSTERDOWN", "-UNCERTAIN"}, offer.answers
        for node in others:
            node.start()
        cluster.wait_writable()
        cluster.check_equal(60)
        cluster.check_logs()


REPLY_BYTES, READERS, ASKED_AT_ONCE = 1 << 20, 200, 100
UNSENT_MB, UNSENT_HARD_MB = 256, 1024


def clients_that_do_not_read_their_replies_take_bounded_memory():
    """20 GB are asked for by clients that read nothing; others are served meanwhile, and those go."""
    with Cluster(1, namespaces=False, options=("--cache-size", "64mb")) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        assert node.call("SET", "large", os.urandom(REPLY_BYTES)) == b"OK"
        at_rest, most, slowest = resident_mb(node), 0, 0
        deaf = []
        for _ in range(READERS):
            s = socket.create_connection(node.address)
            s.sendall(b"*2\r\n$3\r\nGET\r\n$5\r\nlarge\r\n" * ASKED_AT_ONCE)
            deaf.append(s)
        client, begin = Client(node.address, 20), time.monotonic()
        while time.monotonic() < begin + 15:
            since = time.monotonic()
            assert client.call("SET", "small", "x") == b"OK"
            slowest = max(slowest, time.monotonic() - since)
            most = max(most, resident_mb(node))
            time.sleep(0.02)
        closed = int(node.info("stats")["client_output_buffer_limit_disconnections"])
        begin = time.monotonic()
        for _ in range(50):
            assert len(client.call("GET", "large")) == REPLY_BYTES
        read_s = time.monotonic() - begin
        print("    %d MB asked for and not read: %.0f MB at rest, %.0f at most (bound %d more), %d closed; "
              "slowest SET beside it %.2f s, 50 MB read in %.1f s" %
              (READERS * ASKED_AT_ONCE, at_rest, most, UNSENT_HARD_MB + BOUND_MB, closed, slowest, read_s))
        assert most < at_rest + UNSENT_HARD_MB + BOUND_MB, "%.0f MB" % most
        assert closed > 0, "nobody was closed"
        assert slowest < 3, "a SET took %.1f s" % slowest
        wait_for("unsent replies of clients that take nothing stay", lambda: resident_mb(node) < at_rest + UNSENT_MB + BOUND_MB, 20)
        for s in deaf:
            s.close()
        cluster.check_logs()


def count_whole_replies(sockets, size):
    """Reads all side by side. A reply is whole with size bytes."""
    left, whole, room = dict.fromkeys(sockets, size), 0, bytearray(1 << 20)
    with selectors.DefaultSelector() as selector:
        for s in sockets:
            selector.register(s, selectors.EVENT_READ)
        while selector.get_map():
            events = selector.select(30)
            assert events, "no reply comes"
            for key, _ in events:
                got = key.fileobj.recv_into(room)
                left[key.fileobj] -= got
                if got == 0 or left[key.fileobj] == 0:
                    whole += got > 0
                    selector.unregister(key.fileobj)
    return whole


def a_crowd_that_reads_gets_its_large_replies_in_bounded_memory():
    """2 GB for readers that one entry wakes, then as much for GETs; I/O threads pass little at a time."""
    count, value = 200, os.urandom(10 << 20)
    bulk = len(b"$%d\r\n\r\n" % len(value)) + len(value)
    entry = len(b"*1\r\n*2\r\n$1\r\ns\r\n*1\r\n*2\r\n$3\r\n1-1\r\n*2\r\n$1\r\nf\r\n") + bulk
    with Cluster(1, namespaces=False, options=("--io-threads", "2", "--io-threads-load", "0")) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        assert node.call("SET", "large", value) == b"OK"
        at_rest = resident_mb(node)
        crowd = [socket.create_connection(node.address) for _ in range(count)]
        for s in crowd:
            s.sendall(b"XREAD BLOCK 0 STREAMS s $\r\n")
        wait_for("the readers do not wait", lambda: int(node.info("clients")["blocked_clients"]) == count)
        assert node.call("XADD", "s", "1-1", "f", value) == b"1-1"
        assert count_whole_replies(crowd, entry) == count
        for s in crowd:
            s.sendall(b"GET large\r\n")
        assert count_whole_replies(crowd, bulk) == count
        most = resident_mb(node, "VmHWM")
        assert most < at_rest + UNSENT_HARD_MB, "%.0f MB" % most
        for s in crowd:
            s.close()
        cluster.check_logs()


def pipelines_of_writes_that_return_large_values_are_slowed_and_not_closed():
    """2 GB each time, from a node that has made no such reply before. The small replies of one script say nothing of another."""
    count, depth, value = 50, 13, os.urandom(3 << 20)
    bulk = len(b"$%d\r\n\r\n" % len(value)) + len(value)
    script = "redis.call('incr', 'n') return redis.call('lrange', KEYS[1], 0, -1)"
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        assert node.call("SET", "string", value) == b"OK"
        assert node.call("RPUSH", "list", *[value[:30000]] * 100) == 100
        for _ in range(20):
            assert node.call("EVAL", "redis.call('incr', 'n') return redis.call('llen', KEYS[1])", 1, "list") == 100
            assert node.call("EVAL", script, 1, "none") == []  # a new one would be rehearsed, one at a time
        elements = len(encode([value[:30000]] * 100))
        for request, size in ((b"GETEX string\r\n", bulk), (encode(["EVAL", script, 1, "list"]), elements),
                              (b"SET n 1\r\nLRANGE list 0 -1\r\n", len(b"+OK\r\n") + elements)):
            crowd = [socket.create_connection(node.address) for _ in range(count)]
            for s in crowd:
                s.sendall(request * depth)
            assert node.call("SET", "small", "x") == b"OK"  # behind all of them that is in the log
            assert count_whole_replies(crowd, depth * size) == count, request
            for s in crowd:
                s.close()
        cluster.check_logs()


def clients_that_stop_in_the_middle_of_large_requests_hold_nobody_up_for_long():
    """Each of them holds its share of what may be unfinished; when that is used up, the oldest are closed."""
    with Cluster(1, namespaces=False, options=("--cache-size", "64mb")) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        half = []
        for _ in range(40):
            s = socket.create_connection(node.address)
            s.settimeout(1)
            s.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (20 << 20))
            try:
                s.sendall(bytes(15 << 20))
            except TimeoutError:
                pass # not read any more
            half.append(s)
        assert resident_mb(node) < 64 + 128 + 256 + 150, "%.0f MB" % resident_mb(node)
        begin = time.monotonic()
        assert node.call("SET", "small", "x") == b"OK"
        assert time.monotonic() - begin < 1
        for i in range(3):
            assert node.call("SET", "large:%d" % i, bytes(5 << 20), timeout=60) == b"OK"
        took = time.monotonic() - begin
        assert took < 30, "%.1f s" % took
        print("    3 large values beside 40 halves: %.1f s, %.0f MB" % (took, resident_mb(node)))
        for s in half:
            s.close()
        begin = time.monotonic()
        assert node.call("SET", "large", bytes(5 << 20)) == b"OK"
        assert time.monotonic() - begin < 2
        cluster.check_logs()


def a_flush_that_never_ends_is_said_to_clients_after_a_while():
    def scenario(cluster):
        victim = cluster.followers()[0]
        victim.disk.set(HANG, WRITE | SYNC, "state/")
        value = bytes(100000)
        other = cluster.leader()
        for i in range(200): # more than half of its cache, and apply stands still there
            assert other.call("SET", "k:%d" % i, value) == b"OK"
        said = {}

        def refused():
            for words in (("SET", "a", "b"), ("GET", "a"), ("DEL", "a")):
                begin = time.monotonic()
                try:
                    victim.call(*words, timeout=20)
                except ReplyError as e:
                    said[words[0]] = str(e).split()[0], time.monotonic() - begin
            return {what for what, _ in said.values()} == {"MISCONF"} and len(said) == 3
        wait_for("nothing was said of the disk: %r" % said, refused, 30)
        assert all(took < QUORUM_WAIT + 1 for _, took in said.values()), said
        assert victim.call("PING") == b"PONG"
        assert b"raft_role" in victim.call("INFO", "raft")
        assert other.call("SET", "others", "go on") == b"OK"
        victim.disk.heal()
        cluster.wait_writable(30)
        cluster.check_equal(60)
        cluster.check_logs()
    with_bad_disks(scenario, options=("--cache-size", "8mb", "--quorum-wait-ms", str(QUORUM_WAIT * 1000)))


def a_short_answer_about_large_objects_takes_little_memory():
    members, size = 3000, 16000
    with Cluster(1, options=["--cache-size", "8mb", "--enable-debug-command", "yes"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client, bits = Client(node.address), 0
        for _ in range(members // 100):  # 48 MB in each
            values = [os.urandom(size) for _ in range(100)]
            client.call("SADD", "one", *values)
            client.call("SADD", "other", *values)
            client.call("APPEND", "string", b"".join(values))
            bits += int.from_bytes(b"".join(values), "big").bit_count()
        digest = client.call("DEBUG", "DIGEST-VALUE", "one")
        dumped = 2 + members * (2 + size)  # each length takes two bytes
        for command, is_right in [(["SINTERCARD", 2, "one", "other"], lambda reply: reply == members),
                                  (["ZDIFF", 2, "one", "other"], lambda reply: reply == []),
                                  (["BITCOUNT", "string"], lambda reply: reply == bits),
                                  (["DEBUG", "DIGEST-VALUE", "other"], lambda reply: reply == digest),
                                  (["DEBUG", "OBJECT", "one"], lambda reply: b"serializedlength:%d " % dumped in reply)]:
            assert node.terminate() == 0
            node.start()
            cluster.wait_writable()
            before = resident_mb(node)
            with open("/proc/%d/clear_refs" % server_pid(node), "w") as f:
                f.write("5")  # forgets the peak of the start
            reply = node.call(*command)
            grown = resident_mb(node, "VmHWM") - before
            assert is_right(reply), (command, reply)
            assert grown < 30, "%s: %d MB more" % (command, grown)


def form_with_large_strings(cluster):
    """The node, and how many strings of 60,000 bytes it has."""
    cluster.form()
    node, count = cluster.nodes[0], 3000
    for keys in range(500, count + 1, 500):  # 180 MB
        node.call("DEBUG", "POPULATE", keys, "key", 60000)
    return node, count


def a_worker_that_looks_up_large_strings_keeps_few_of_them():
    with Cluster(1, options=["--cache-size", "4mb"]) as cluster:
        node, count = form_with_large_strings(cluster)
        node.call("RPUSH", "numbers", *range(count))
        node.call("SAVE")
        script = "for i = 1, 1 do return {redis.call('EXISTS', unpack(ARGV))} end"  # is rehearsed first
        for command, size in [(["SORT_RO", "numbers", "BY", "key:*->field"], count),
                              (["EVAL_RO", script, 0, *("key:%d" % i for i in range(count))], 1)]:
            assert node.terminate() == 0
            node.start()
            cluster.wait_writable()
            before = resident_mb(node, "VmHWM")
            assert len(node.call(*command)) == size
            grown = resident_mb(node, "VmHWM") - before
            assert node.info("raft")["raft_long_reads"] == "1"
            assert grown < 100, "%s: %d MB more" % (command[0], grown)


def a_script_that_writes_keeps_few_of_the_rows_that_it_reads():
    """All nodes run it, and run it again at a restart: none would get past it."""
    with Cluster(1, options=["--cache-size", "4mb"]) as cluster:
        node, count = form_with_large_strings(cluster)
        node.call("SAVE")
        script = """redis.call('INCR', 'runs')
            local bytes = 0
            for i = 0, ARGV[1] - 1 do bytes = bytes + redis.call('STRLEN', 'key:' .. i) end
            return bytes"""
        assert node.terminate() == 0
        node.start()
        cluster.wait_writable()
        before = resident_mb(node, "VmHWM")
        assert node.call("EVAL", script, 0, count) == count * 60000
        grown = resident_mb(node, "VmHWM") - before
        assert grown < 100 or is_sanitized(), "%d MB more" % grown


def the_allocator_tells_what_it_holds():
    if is_sanitized():
        raise Skipped("a sanitizer has an allocator of its own")
    with Cluster(1) as cluster:
        cluster.form()
        assert b"jemalloc statistics" in cluster.nodes[0].call("MEMORY", "MALLOC-STATS")


MEMORY_GROUPS = "/sys/fs/cgroup/memory"  # of control groups' first version


def a_node_that_the_system_kills_for_its_memory_comes_back():
    """The kernel ends it in the middle of writes, without a word; all that was acknowledged is there."""
    group = "%s/avow-test-%d" % (MEMORY_GROUPS, os.getpid())
    try:
        os.mkdir(group)
        with open(group + "/memory.swappiness", "w") as f:
            f.write("0")
    except OSError as e:
        raise Skipped("no memory group can be made here: %s" % e) from e
    try:
        with Cluster(namespaces=False) as cluster:
            cluster.form()
            victim = cluster.leader()
            other = next(n for n in cluster.nodes if n is not victim)
            client = Client(other.address, 60)
            with open(group + "/cgroup.procs", "w") as f:
                f.write(str(server_pid(victim)))
            with open(group + "/memory.limit_in_bytes", "w") as f:
                f.write(str(int(resident_mb(victim) + 24) << 20))
            written, value = 0, os.urandom(100000)
            while victim.running():
                assert written < 10000, "a gigabyte, and the node lives within its limit"
                try:
                    assert client.call("SET", "key:%d" % written, value) == b"OK"
                    written += 1
                except ReplyError as e:
                    assert "UNCERTAIN" in str(e) or "not executed" in str(e), e
            assert victim.process.wait() == -signal.SIGKILL
            cluster.wait_writable(nodes=[n for n in cluster.nodes if n is not victim])
            victim.start()
            cluster.wait_ready(victim)
            reader = Client(victim.address, 60)
            for i in range(written):
                assert reader.call("GET", "key:%d" % i) == value, "key:%d of %d" % (i, written)
            reader.close()
            client.close()
            cluster.check_equal()
    finally:
        os.rmdir(group)


def an_empty_node_reports_little_memory_also_after_large_requests():
    if is_sanitized():
        raise Skipped("a sanitizer's own memory would count as the server's")
    large = b"x" * (10 << 20)
    with Cluster(1) as cluster:
        cluster.form()
        node = cluster.nodes[0]

        def used_mb():
            return int(node.call("INFO", "memory").split(b"used_memory:")[1].split()[0]) >> 20

        at_rest = used_mb()
        assert at_rest < 64, at_rest
        client, listener = Client(node.address), Client(node.address)
        listener.call("SUBSCRIBE", "news")
        for words in [("MULTI",), ("PUBLISH", "news", large), ("EXEC",), ("ZADD", "z", 1, large), ("GET", large),
                      ("SET", large, "v", "PX", 1), ("HSET", "h", "f", large), ("DEBUG", "RELOAD"), ("HGET", "h", "f"),
                      ("EVAL", "return redis.call('PUBLISH', 'nobody', ARGV[1])", 0, large), ("DEL", "z", "h")]:
            client.call(*words)
        client.send("CLIENT", "REPLY", "SKIP")
        client.send("ECHO", large)
        client.call("PING")
        listener.close()

        def has_given_back():
            client.call("INCR", "small")
            client.call("DEBUG", "RELOAD")
            return used_mb() < at_rest + 9

        wait_for("the memory of the large requests stays", has_given_back)


TESTS = [
    an_empty_node_reports_little_memory_also_after_large_requests,
    the_allocator_tells_what_it_holds,
    a_short_answer_about_large_objects_takes_little_memory,
    a_worker_that_looks_up_large_strings_keeps_few_of_them,
    a_script_that_writes_keeps_few_of_the_rows_that_it_reads,
    much_offered_without_a_majority_takes_bounded_memory_and_time,
    clients_that_do_not_read_their_replies_take_bounded_memory,
    a_crowd_that_reads_gets_its_large_replies_in_bounded_memory,
    pipelines_of_writes_that_return_large_values_are_slowed_and_not_closed,
    clients_that_stop_in_the_middle_of_large_requests_hold_nobody_up_for_long,
    a_flush_that_never_ends_is_said_to_clients_after_a_while,
    a_node_that_the_system_kills_for_its_memory_comes_back,
]
