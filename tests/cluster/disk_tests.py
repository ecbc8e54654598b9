"""disk_tests.py -- a disk that is nearly full: writes are refused in time, nothing is lost, and all
goes on by itself when there is room again. Small disks are tmpfs mounts: root only."""
import contextlib
import os
import tempfile
import shutil
import time

from avow import ONE_LEADER, Client, Cluster, ReplyError, Skipped, is_sanitized, run, run_quietly

SMALL = ["--disk-reserve", "128mb", "--cache-size", "32mb"]
VALUE = 100000


def mount(path, size):
    return os.geteuid() == 0 and run_quietly("mount", "-t", "tmpfs", "-o", "size=%dm" % size, "tmpfs", path)


def needs_mounts(test):
    def wrapped():
        with tempfile.TemporaryDirectory() as d:
            if not mount(d, 1):
                raise Skipped("no root, or no mounts here")
            run("umount", d)
        test()
    wrapped.__name__ = test.__name__
    return wrapped


class SmallDisk:
    """A tmpfs of some MiB at path, for the time of a with."""

    def __init__(self, path, size):
        self.path, self.size = path, size

    def __enter__(self):
        if not mount(self.path, self.size):
            raise AssertionError("cannot mount a small disk on " + self.path)
        return self

    def resize(self, size):
        run("mount", "-o", "remount,size=%dm" % size, self.path)

    def free(self):
        info = os.statvfs(self.path)
        return info.f_bavail * info.f_frsize

    def written(self):
        """Bytes in files. It grows also while RocksDB writes into space that it has allocated before."""
        total = 0
        for folder, _, names in os.walk(self.path):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    total += os.path.getsize(os.path.join(folder, name))
        return total

    def settle(self):
        """Waits until RocksDB has ended what it was at, and the node, which looks twice a second, asks for no more."""
        since = time.monotonic()
        end, last = since + 60, (self.free(), self.written())
        while time.monotonic() - since < 2:
            assert time.monotonic() < end, "%d bytes are free, and it changes still" % self.free()
            time.sleep(0.05)
            now = self.free(), self.written()
            if any(abs(new - old) > 1 << 20 for new, old in zip(now, last)):
                last, since = now, time.monotonic()

    def take(self, left):
        """Somebody else's file takes all but left MiB: what RocksDB gives back changes no level then."""
        self.settle()
        size = self.free() - (left << 20)
        with open(os.path.join(self.path, "somebody-else-s"), "wb") as f:
            if size > 0:
                os.posix_fallocate(f.fileno(), 0, size)

    def give(self):
        os.unlink(os.path.join(self.path, "somebody-else-s"))

    def __exit__(self, *exception):
        for _ in range(100):
            if run_quietly("umount", self.path):
                with contextlib.suppress(OSError):  # a closed cluster could not remove a mount point, nor its parent
                    os.rmdir(self.path)
                    os.rmdir(os.path.dirname(self.path))
                return False
            time.sleep(0.05)
        raise AssertionError("cannot umount " + self.path)


def error_of(node, *words):
    try:
        return "no error but %r" % node.call(*words)
    except ReplyError as e:
        return str(e)


def fill(node, first, count):
    """SETs until one is refused. (numbers of those acknowledged, text of the refusal or None)"""
    acknowledged = []
    client = Client(node.address)
    for i in range(first, first + count):
        try:
            assert client.call("SET", "fill:%d" % i, os.urandom(VALUE)) == b"OK"
            acknowledged.append(i)
        except ReplyError as e:
            client.close()
            return acknowledged, str(e)
    client.close()
    return acknowledged, None


def assert_all_there(node, numbers):
    for i in numbers:
        value = node.call("GET", "fill:%d" % i)
        assert value is not None and len(value) == VALUE, "fill:%d is %r" % (i, value and len(value))


def wait_written(node, seconds):
    seconds *= 4 if is_sanitized() else 1  # the log that a full node missed is not small
    end = time.monotonic() + seconds
    while error_of(node, "SET", "again", "1") != "no error but b'OK'":
        assert time.monotonic() < end, error_of(node, "SET", "again", "1") + "\n" + node.log_tail()
        time.sleep(0.05)


def wait_space(node, level):
    end = time.monotonic() + 30
    while node.info("raft")["raft_disk_space"] != level:
        assert time.monotonic() < end, "%r\n%s" % (node.info("raft"), node.log_tail())
        time.sleep(0.05)


@needs_mounts
def a_full_disk_refuses_writes_and_loses_nothing():
    cluster = Cluster(count=1, namespaces=False)
    node = cluster.nodes[0]
    with SmallDisk(node.home, 640) as disk:
        try:
            cluster.form()
            acknowledged, refused = fill(node, 0, 4000)
            assert len(acknowledged) > 500, "%d writes went in" % len(acknowledged)
            assert refused is not None and refused.startswith("MISCONF"), "%r\n%s" % (refused, node.log_tail())
            assert node.running(), "the node ended:\n" + node.log_tail()

            assert error_of(node, "INCR", "counter").startswith("MISCONF")
            client = Client(node.address)
            assert client.call("MULTI") == b"OK"
            try:
                raise AssertionError("queued: %r" % client.call("SET", "a", "1"))
            except ReplyError as e:
                assert str(e).startswith("MISCONF")
            try:
                raise AssertionError("executed: %r" % client.call("EXEC"))
            except ReplyError as e:
                assert str(e).startswith("EXECABORT")
            client.close()
            assert node.call("DEL", "fill:%d" % acknowledged.pop(0)) == 1, "a delete was refused"
            assert node.info("raft")["raft_disk_space"] == "low"
            assert_all_there(node, acknowledged[-3:])

            assert node.terminate() == 0, "SIGTERM on a full disk:\n" + node.log_tail()
            node.start()
            cluster.wait_ready(node)
            more, refused = fill(node, 50000, 4000)  # the log may have been cut at the end: some room again
            acknowledged += more
            assert refused is not None and refused.startswith("MISCONF"), refused
            node.kill()
            node.start()
            cluster.wait_ready(node)
            assert_all_there(node, acknowledged)
            assert node.call("GET", "fill:0") is None, "a deleted key came back"

            disk.resize(1200)
            wait_written(node, 3)
            more, _ = fill(node, 100000, 100)
            assert len(more) == 100
            assert_all_there(node, acknowledged + more)
            cluster.check_logs()
        except BaseException:
            cluster.tell_logs()
            raise
        finally:
            cluster.close()


@needs_mounts
def a_leader_with_a_full_disk_hands_over_and_catches_up_later():
    cluster = Cluster(options=[*SMALL, *ONE_LEADER])
    first = cluster.nodes[0]
    with SmallDisk(first.home, 320) as disk:
        try:
            cluster.form()
            assert cluster.leader() is first
            acknowledged, refused = [], []
            for burst in range(12):  # through another node, which has room: a hand-over may refuse for a moment
                numbers, error = fill(cluster.nodes[1], burst * 200, 200)
                acknowledged += numbers
                if error is not None:
                    assert error.startswith("MISCONF"), error
                    refused.append(error)
                    wait_written(cluster.nodes[1], 5)
            assert len(refused) <= 3, "%d refusals, though a majority has room" % len(refused)
            assert first.running(), "the node with the full disk ended:\n" + first.log_tail()
            assert cluster.leader() is not first, "the node with the full disk still leads"
            disk.take(48)  # half of the reserve is 64; a log that is cut gives less back
            wait_space(first, "none")
            assert error_of(first, "SET", "x", "1").startswith("MISCONF")
            numbers, error = fill(cluster.nodes[1], 2400, 100)
            assert error is None, error
            acknowledged += numbers
            assert first.running(), "the node with the full disk ended:\n" + first.log_tail()
            assert_all_there(cluster.nodes[2], acknowledged[-20:])

            disk.give()
            disk.resize(2000)
            wait_written(first, 30)
            cluster.check_equal(60)
            assert_all_there(first, acknowledged[:: len(acknowledged) // 50])
            cluster.check_logs()
        except BaseException:
            cluster.tell_logs()
            raise
        finally:
            cluster.close()


LARGE_CACHE = ["--disk-reserve", "64mb", "--cache-size", "1gb",  # holds more than the disk has room for
               "--flush-interval", "3600"]


def fill_up(node, expiring=False):
    """SETs until growth is refused for a second, though the state was flushed. Keys that expire live the longer the longer that takes:
    else a slow server would never get full."""
    began = time.monotonic()
    client, value, refused_since, i = Client(node.address, 60), os.urandom(10000), None, 0
    while refused_since is None or time.monotonic() - refused_since < 1:
        words = ("EX", max(5, int(time.monotonic() - began) // 2)) if expiring else ()
        for _ in range(50):
            client.send("SET", "fill:%d" % i, value, *words)
            i += 1
        errors = 0
        for _ in range(50):
            try:
                client.receive()
            except ReplyError as e:
                assert str(e).startswith("MISCONF"), e
                errors += 1
        if errors == 0:
            refused_since = None
        elif refused_since is None:
            refused_since = time.monotonic()
        time.sleep(0.05 if errors else 0)
    client.close()
    return i


def until_taken(node, *words):
    """A command that a compaction, which takes room for a while, may hold up."""
    end = time.monotonic() + 60
    while (answer := error_of(node, *words)).startswith("MISCONF"):
        assert time.monotonic() < end, answer + "\n" + node.log_tail()
        time.sleep(0.1)
    assert answer.startswith("no error"), answer


def is_left_by_deleting(count):
    cluster = Cluster(count=count, namespaces=False, options=LARGE_CACHE)
    with contextlib.ExitStack() as disks:
        for node in cluster.nodes:
            disks.enter_context(SmallDisk(node.home, 256))
        try:
            cluster.form()
            through = cluster.nodes[-1]
            last = fill_up(through)
            for first in range(0, last, 500):
                until_taken(through, "DEL", *("fill:%d" % i for i in range(first, first + 500)))
            wait_written(through, 60)
            fill_up(through)
            until_taken(through, "FLUSHALL")
            wait_written(through, 60)
            fill_up(through, expiring=True)
            wait_written(through, 60)
            assert all(node.running() for node in cluster.nodes)
            cluster.check_equal(60)
            cluster.check_logs()
        except BaseException:
            cluster.tell_logs()
            raise
        finally:
            cluster.close()


@needs_mounts
def a_full_disk_is_left_by_deleting():
    is_left_by_deleting(1)


@needs_mounts
def three_full_disks_are_left_by_deleting():
    is_left_by_deleting(3)


@needs_mounts
def a_full_disk_is_left_by_deleting_few_large_keys_among_many():
    """Their tombstones are too few for a compaction by the count of rows."""
    cluster = Cluster(count=1, namespaces=False, options=LARGE_CACHE)
    node = cluster.nodes[0]
    with SmallDisk(node.home, 256), cluster:
        cluster.form()
        for first in range(0, 100000, 5000):
            node.call("MSET", *(word for i in range(first, first + 5000) for word in ("small:%d" % i, "")))
        last = fill_up(node)
        until_taken(node, "DEL", *("fill:%d" % i for i in range(last)))
        end = time.monotonic() + 60
        while shutil.disk_usage(node.home).free < 200 << 20:
            assert time.monotonic() < end, shutil.disk_usage(node.home)
            time.sleep(0.1)
        wait_written(node, 60)
        assert len(node.call("KEYS", "small:*")) == 100000


def wait_flushed(node):
    end, applied = time.monotonic() + 30, int(node.info("raft")["raft_last_applied"])
    while int(node.info("raft")["raft_durable_applied"]) < applied:
        assert time.monotonic() < end, node.log_tail()
        time.sleep(0.01)


@needs_mounts
def compactions_wait_for_room_also_after_a_restart():
    cluster = Cluster(count=1, namespaces=False, options=SMALL + ["--log-keep", "1mb", "--flush-interval", "1"])
    node = cluster.nodes[0]
    with SmallDisk(node.home, 1000) as disk, cluster:
        cluster.form()
        acknowledged, refused = fill(node, 0, 1600)
        assert refused is None, refused
        wait_flushed(node)
        disk.take(100)  # deletions are taken; a compaction writes 150
        tables = set(node.tables())
        for _ in range(2):
            for _ in range(5):  # files, of which four start one
                assert node.call("DEL", *("fill:%d" % acknowledged.pop() for _ in range(10))) == 10
                wait_flushed(node)
                for _ in range(40):
                    assert disk.free() > 64 << 20, node.tables()
                    time.sleep(0.005)
            node.kill()
            node.start()
            cluster.wait_ready(node)
        assert tables < set(node.tables())

        disk.give()
        wait_written(node, 10)
        wait_flushed(node)
        end = time.monotonic() + 60
        while len(node.tables()) >= 10:
            assert time.monotonic() < end, node.tables()
            time.sleep(0.1)
        assert_all_there(node, acknowledged[::20])
        cluster.check_logs()


@needs_mounts
def deleted_rows_go_when_room_returns_after_the_last_flush():
    """As it does when a compaction ends, or the log is cut."""
    cluster = Cluster(count=1, namespaces=False, options=SMALL + ["--log-keep", "1mb", "--flush-interval", "1"])
    node = cluster.nodes[0]
    with SmallDisk(node.home, 1000) as disk, cluster:
        cluster.form()
        acknowledged, refused = fill(node, 0, 1600)
        assert refused is None, refused
        wait_flushed(node)
        disk.take(100)
        assert node.call("DEL", *("fill:%d" % acknowledged.pop() for _ in range(640))) == 640
        for _ in range(2):  # the purge has a flush of its own
            wait_flushed(node)
            disk.settle()
        disk.resize(1100)  # enough to compact; to grow only once the state is known to be smaller
        wait_written(node, 30)
        assert_all_there(node, acknowledged[::20])
        cluster.check_logs()


def deleted_rows_go_after_a_restart_without_a_write():
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        keys = ["key:%d" % i for i in range(1600)]
        client = Client(node.address)
        for key in keys:
            client.send("SET", key, os.urandom(50000))
        assert all(client.receive() == b"OK" for _ in keys)
        for words in (["PING"], ["DEL", *keys[1:]]):
            client.call(*words)
            node.terminate()  # its flush is the last thing that it does
            node.start()
            cluster.wait_ready(node)
            client = Client(node.address)
        end = time.monotonic() + 10
        while sum(node.tables().values()) > 8 << 20:
            assert time.monotonic() < end, node.tables()
            time.sleep(0.1)
        assert client.call("STRLEN", keys[0]) == 50000
        cluster.check_logs()


@needs_mounts
def a_disk_that_fills_while_the_log_is_given_back_does_not_end_the_node():
    """Sizes at which the reserve is reached while RocksDB writes what stays of the log anew."""
    for size in (377, 390):
        cluster = Cluster(options=SMALL)
        first = cluster.nodes[0]
        with SmallDisk(first.home, size) as disk:
            try:
                cluster.form()
                for burst in range(12):
                    _, error = fill(cluster.nodes[1], burst * 200, 200)
                    if error is not None:
                        assert error.startswith("MISCONF"), error
                        wait_written(cluster.nodes[1], 5)
                    assert first.running(), "%d MiB: the node ended:\n%s" % (size, first.log_tail())
                disk.resize(2000)
                wait_written(first, 30)
                cluster.check_equal(60)
            except BaseException:
                cluster.tell_logs()
                raise
            finally:
                cluster.close()


@needs_mounts
def two_full_disks_of_three_refuse_writes_until_there_is_room():
    cluster = Cluster(options=SMALL)
    small = cluster.nodes[1:]
    with SmallDisk(small[0].home, 320) as one, SmallDisk(small[1].home, 320) as other:
        try:
            cluster.form()
            acknowledged, refused, through = [], None, cluster.nodes[0]
            for burst in range(12):
                numbers, error = fill(through, burst * 200, 200)
                acknowledged += numbers
                refused = error or refused
                if error is not None and not numbers:
                    break
            assert refused is not None and refused.startswith("MISCONF"), refused
            for disk in (one, other):
                disk.take(72)  # far from 128, the reserve, and from what a node needs to go on
            time.sleep(1)  # longer than levels take to be seen and told
            for node in cluster.nodes:  # also where there is room: a majority has none
                assert node.running(), "node %d ended:\n%s" % (node.number, node.log_tail())
                assert error_of(node, "SET", "x", "1").startswith("MISCONF"), error_of(node, "SET", "x", "1")
            cluster.leader()
            assert_all_there(through, acknowledged[-20:])
            assert_all_there(small[0], acknowledged[:: len(acknowledged) // 10])

            for node in small:  # an operator restarts them, which is no help
                node.kill()
                node.start()
                cluster.wait_ready(node)
            assert_all_there(small[1], acknowledged[-5:])

            one.give()
            one.resize(2000)  # one more with room is a majority
            wait_written(through, 30)
            other.give()
            other.resize(2000)
            wait_written(small[1], 30)
            cluster.check_equal(60)
            assert_all_there(small[1], acknowledged[:: len(acknowledged) // 50])
            cluster.check_logs()
        except BaseException:
            cluster.tell_logs()
            raise
        finally:
            cluster.close()


def a_reserve_that_is_not_there_stops_writes_alone():
    cluster = Cluster(count=1, namespaces=False)
    node = cluster.nodes[0]
    try:
        cluster.form()
        assert node.terminate() == 0
        node.start("--disk-reserve", "1000000gb")
        cluster.wait_ready(node)
        assert node.call("GET", "formed") == b"1"
        for words in (("SET", "a", "1"), ("DEL", "formed"), ("FLUSHALL",), ("SAVE",), ("SAVE",)):
            assert error_of(node, *words).startswith("MISCONF"), error_of(node, *words)
        assert node.terminate() == 0
        node.start()
        cluster.wait_writable()
        assert node.call("GET", "formed") == b"1"
        cluster.check_logs()
    finally:
        cluster.close()


TESTS = [
    deleted_rows_go_after_a_restart_without_a_write,
    a_full_disk_refuses_writes_and_loses_nothing, a_leader_with_a_full_disk_hands_over_and_catches_up_later,
    a_full_disk_is_left_by_deleting, three_full_disks_are_left_by_deleting,
    a_full_disk_is_left_by_deleting_few_large_keys_among_many, compactions_wait_for_room_also_after_a_restart,
    deleted_rows_go_when_room_returns_after_the_last_flush, a_disk_that_fills_while_the_log_is_given_back_does_not_end_the_node,
    two_full_disks_of_three_refuse_writes_until_there_is_room, a_reserve_that_is_not_there_stops_writes_alone,
]
