"""poison_tests.py -- scripts that want 100 GB, or run for ever, and requests that make much of little: each ends
with an error, all nodes live, and live through it again when they start anew from the log."""
import ctypes
import glob
import os
import re
import resource
import signal
import subprocess
import time

from avow import Client, Cluster, Node, ReplyError, Skipped, is_sanitized

CHECK = os.environ.get("AVOW_CHECK", "./avow-check")

# Each begins with a write, so that it runs in the log, on every node.
FOR_EVER = {
    "a loop": "while true do end",
    "a tail call": "local function f() return f() end return f()",
    "pcall": "while true do pcall(function() while true do end end) end",
    "reading a large set": "while true do redis.call('sintercard', 2, 'set', 'set') end",
    "looking for keys": "while true do redis.call('keys', 'none*') end",
    "a large string": "while true do redis.call('bitcount', 'text') end",
    "patterns": "return string.find(string.rep('a', 100000), string.rep('a-', 100) .. 'b')",
    "format": "while true do string.format('%99.99f', 1e308) end",
}
TOO_LARGE = {
    "doubling": "local s = 'x' while true do s = s .. s end",
    "rep": "return string.rep('x', 1e11)",
    "a table": "local t = {} while true do t[#t + 1] = string.rep('x', 100000) .. #t end",
    "table.concat": "local t = {} for i = 1, 100000 do t[i] = string.rep('x', 1000) end return table.concat(t)",
    "cjson": "local t = {} for i = 1, 30 do t = {t, t} end return cjson.encode(t)",
    "cmsgpack": "local v = string.rep('x', 1000000) local t = {} for i = 1, 100000 do t[i] = v end "
                "return cmsgpack.pack(t)",
    "struct": "return struct.pack('c100000000000', 'x')",
    "many keys": "for i = 1, 1e9 do redis.call('set', 'k' .. i, string.rep('v', 10000)) end",
    "one key": "local v = string.rep('v', 100000) while true do redis.call('append', 'a', v) end",
    "a set again and again": "for i = 1, 1e9 do redis.call('sunionstore', 'to' .. i, 'set') end",
    "messages": "local v = string.rep('v', 100000) while true do redis.call('publish', 'c', v) end",
}
DEEP = {
    "recursion": "local function f() return 1 + f() end return f()",
    "coroutines": "local function f() return coroutine.wrap(f)() end return f()",
    "cjson.decode": "return cjson.decode(string.rep('[', 100000))",
    "cmsgpack.unpack": "return cmsgpack.unpack(string.rep('\\145', 100000))",
    "unpack": "return unpack({}, 1, 1e8)",
}


def error_of(node, *words):
    try:
        return "no error but %.100r" % node.call(*words, timeout=300 if is_sanitized() else 60)
    except ReplyError as e:
        return str(e)


def poison(cluster, node):
    keys = node.call("DBSIZE")
    for kind in (FOR_EVER, TOO_LARGE, DEEP):
        for name, script in kind.items():
            error = error_of(node, "EVAL", "redis.call('set', 'x', 'y') " + script, "0")
            assert not error.startswith("no error"), "%s: %s" % (name, error)
            assert kind is not FOR_EVER or "was not executed" in error, "%s: %s" % (name, error)
            was_taken_back = "was not executed" in error
            for n in cluster.nodes:
                assert n.running(), "%s: node %d ended:\n%s" % (name, n.number, n.log_tail())
                assert n.call("EXISTS", "x") == (0 if was_taken_back else 1), "%s: %s" % (name, error)
            node.call("DEL", "x")
            assert node.call("DBSIZE") == keys, name
    error = error_of(node, "FUNCTION", "LOAD", "#!lua name=l\nwhile true do end")
    assert error == "ERR FUNCTION LOAD timeout", error


def scripts_that_run_for_ever_or_want_100_gb_end_and_all_nodes_live():
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        node = next(n for n in cluster.nodes if n is not cluster.leader())
        node.call("CONFIG", "SET", "script-instructions-max", "20000000", "script-memory-max", "33554432",
                  "script-writes-max", "33554432")
        node.call("SADD", "set", *["m%d" % i for i in range(5000)])
        node.call("SETRANGE", "text", "4000000", "x")
        poison(cluster, node)
        cluster.check_equal()
        for n in cluster.nodes:
            n.kill()
        cluster.restart_dead()
        cluster.wait_writable(60)
        assert node.call("SCARD", "set") == 5000 and node.call("EXISTS", "x") == 0
        cluster.check_equal(60)
        cluster.check_logs()


# With 60 elements of 1 MB in each of list, set, hash, zset and stream, and a string of 30 MB.
MUCH_OF_LITTLE = [
    ["SORT", "ones", "BY", "nosort", "GET", "big*", "STORE", "to"],
    ["SUNIONSTORE", "to", "set"], ["ZUNIONSTORE", "to", "1", "zset"], ["ZRANGESTORE", "to", "zset", "0", "-1"],
    ["COPY", "list", "to"], ["COPY", "stream", "to"], ["BITOP", "NOT", "to", "big1"], ["LPOP", "list", "59"],
    ["SPOP", "set", "59"], ["ZPOPMIN", "zset", "59"], ["XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">"],
    ["EVAL", "redis.call('set','x','y') local t = {} for i = 1, 60 do t[i] = 'big1' end "
             "return #redis.call('mget', unpack(t))", "0"],
    ["EVAL", "local t = {} for i = 1, 60 do t[i] = 'big1' end return #redis.call('mget', unpack(t))", "0"],
    ["EVAL", "redis.call('set','x','y') return #redis.call('xrange', 'stream', '-', '+')", "0"],
]
MUCH_IN_EXEC = [
    [["COPY", "big1", "c%d" % i] for i in range(70)], [["GET", "big1"]] * 70, [["LRANGE", "list", "0", "-1"]],
    [["DUMP", "hash"]], [["SRANDMEMBER", "set", "-1000"]], [["HRANDFIELD", "hash", "-1000", "WITHVALUES"]],
]


def fill(node):
    node.call("SET", "big1", "x" * 30000000)
    node.call("RPUSH", "ones", *["1"] * 70)
    for i in range(60):
        value = "%02d" % i + "x" * 1000000
        for words in (["RPUSH", "list", value], ["SADD", "set", value], ["HSET", "hash", str(i), value],
                      ["ZADD", "zset", str(i), value], ["XADD", "stream", "*", "f", value]):
            node.call(*words)
    node.call("XGROUP", "CREATE", "stream", "g", "0")


def requests_that_make_much_of_little_end_and_all_nodes_live():
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        node = next(n for n in cluster.nodes if n is not cluster.leader())
        node.call("CONFIG", "SET", "apply-bytes-max", "32mb")
        fill(node)
        keys = node.call("DBSIZE")
        for words in MUCH_OF_LITTLE:
            error = error_of(node, *words)
            assert "more than apply-bytes-max" in error, "%s: %s" % (words[:3], error)
            assert node.call("DBSIZE") == keys, words[:3]
        for commands in MUCH_IN_EXEC:
            client = Client(node.address, 60)
            client.call("MULTI")
            for words in [["SET", "x", "y"]] + commands:
                assert client.call(*words) == b"QUEUED", words
            try:
                raise AssertionError("%s: %.100r" % (commands[0], client.call("EXEC")))
            except ReplyError as e:
                assert "more than apply-bytes-max" in str(e), "%s: %s" % (commands[0], e)
            client.close()
            assert node.call("DBSIZE") == keys, commands[0]
        for n in cluster.nodes:
            assert n.running(), "node %d ended:\n%s" % (n.number, n.log_tail())
            n.kill()
        cluster.restart_dead()
        cluster.wait_writable(60)
        assert node.call("DBSIZE") == keys
        cluster.check_equal(60)
        cluster.check_logs()


# More than a node may have, though the settings allow it: nothing takes this entry back, it ends every node.
POISON = ["EVAL", "redis.call('set', 'x', 'y') local s = string.rep('x', 100000000) return #(s .. s .. s .. s)", "0"]
ROOM = 250 << 20  # for it, of address space


def address_space(node: Node) -> int:
    with open("/proc/%d/status" % node.process.pid) as f:
        return next(int(line.split()[1]) << 10 for line in f if line.startswith("VmSize:"))


def wait_end(node: Node, seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while node.running():
        assert time.monotonic() < end, "node %d goes on:\n%s" % (node.number, node.log_tail())
        time.sleep(0.05)


def skip(node: Node, *words: str) -> tuple[int, str]:
    done = subprocess.run([CHECK, "skip", node.home, *words], capture_output=True, text=True)
    return done.returncode, done.stdout + done.stderr


def an_entry_that_ends_every_node_is_skipped_by_order():
    if is_sanitized():
        raise Skipped("a sanitizer needs more address space than there is")
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        limit = "--as=%d" % (max(address_space(n) for n in cluster.nodes) + ROOM)
        for n in cluster.nodes:
            subprocess.run(["prlimit", "--pid", str(n.process.pid), limit], check=True)
            n.wrapper = ["prlimit", limit]
        first = cluster.nodes[0]
        first.call("CONFIG", "SET", "script-memory-max", "4gb")
        first.call("SET", "before", "1")
        doctor = first.call("RAFT", "DOCTOR")
        assert b"MiB of memory; cache-size" in doctor, doctor
        try:
            raise AssertionError("an answer: %r" % first.call(*POISON))
        except (ConnectionError, ReplyError):
            pass
        for start in range(3):  # as a service manager does
            for n in cluster.nodes:
                wait_end(n)
            if start < 2:
                for n in cluster.nodes:
                    n.start(wait=False)
        told = [re.findall(r"while it applied entry (\d+)", n.log_tail(1000)) for n in cluster.nodes]
        index = told[0][0]
        assert all(set(t) == {index} for t in told), told
        assert "ended while an entry was applied index=" + index in first.log_tail(1000)

        code, text = skip(first, index)
        assert code == 1 and "EVAL" in text and "Nothing was changed" in text, text
        order = re.search(r"--term \d+ --yes", text).group(0).split()
        assert skip(first, index, "--yes")[0] == 1  # which one is not said
        assert "another term" in skip(first, index, "--term", "999", "--yes")[1]
        for n in cluster.nodes[:2]:
            assert skip(n, index, *order)[0] == 0
        assert "skipped already" in skip(first, index, *order)[1]
        for n in cluster.nodes:
            n.start(wait=False)
        cluster.wait_writable(60, cluster.nodes[:2])
        forgotten = cluster.nodes[2]
        wait_end(forgotten)
        assert skip(forgotten, index, *order)[0] == 0
        forgotten.start()
        cluster.wait_writable(60)
        for n in cluster.nodes:
            assert n.call("MGET", "before", "x") == [b"1", None]
        cluster.check_equal()
        assert forgotten.terminate() == 0
        code, text = skip(forgotten, index, *order)  # the state is beyond it
        assert code == 1 and "has applied" in text, text


def a_fatal_signal_in_any_thread_leaves_a_report_in_the_log() -> None:
    if is_sanitized():
        raise Skipped("the sanitizer reports them")
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        for number, thread in ((signal.SIGSEGV, "avow-server"), (signal.SIGBUS, "flush")):
            node.start()
            cluster.wait_writable()
            pid = node.process.pid
            resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))
            task = min(int(path.split("/")[4]) for path in glob.glob("/proc/%d/task/*/comm" % pid) if open(path).read() == thread + "\n")
            assert ctypes.CDLL(None).tgkill(pid, task, int(number)) == 0
            assert node.process.wait(30) == -number
            with open(os.path.join(node.home, "avow.log")) as log:
                assert re.search(r"panic: signal %d from pid %d\n.*avow-server\(" % (number, os.getpid()), log.read())


TESTS = [a_fatal_signal_in_any_thread_leaves_a_report_in_the_log,
         an_entry_that_ends_every_node_is_skipped_by_order, scripts_that_run_for_ever_or_want_100_gb_end_and_all_nodes_live,
         requests_that_make_much_of_little_end_and_all_nodes_live]
