"""backup_tests.py -- docs/BACKUP.md's runbooks for backups: made, restored, restored to a point in time."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time

import shim
from avow import ONE_LEADER, Client, Cluster, ReplyError, Skipped, is_sanitized, patience
from disk_tests import SmallDisk, needs_mounts
from memory_tests import resident_mb
from snapshot_tests import OPTIONS as SMALL_LOGS
from snapshot_tests import log_says, wait_for

CHECK = os.environ.get("AVOW_CHECK", "./avow-check")


def check(*words, want=0):
    done = subprocess.run([CHECK, *words], capture_output=True, text=True, timeout=120)
    assert done.returncode == want, "%s: %d\n%s%s" % (words, done.returncode, done.stdout, done.stderr)
    return done.stdout + done.stderr


def backup(node, directory):
    """RAFT BACKUP's answer as a dictionary."""
    answer = node.call("RAFT", "BACKUP", directory, timeout=120).decode()
    assert answer.startswith("OK "), answer
    return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", answer)}


class Writer(threading.Thread):
    """Writes steps one after the other, each atomically: SET step:<i>, INCR steps. How many were acknowledged."""

    def __init__(self, node):
        super().__init__(daemon=True)
        self.client, self.acknowledged, self.ends, self.slowest = Client(node.address), 0, False, 0.0
        self.failed = None
        self.times = []
        self.start()

    def run(self):
        try:
            while not self.ends:
                began = time.monotonic()
                for words in (["MULTI"], ["SET", "step:%d" % self.acknowledged, "v" * 100], ["INCR", "steps"], ["EXEC"]):
                    self.client.send(*words)
                answers = [self.client.receive() for _ in range(4)]
                assert answers[3][1] == self.acknowledged + 1, answers
                self.acknowledged += 1
                self.times.append(time.monotonic() - began)
        except BaseException as e:  # told by stop()
            self.failed = e

    def stop(self):
        self.ends = True
        self.join()
        self.client.close()
        if self.failed is not None:
            raise self.failed
        return self.acknowledged


def fill(node, prefix, count):
    client = Client(node.address)
    for i in range(count):
        client.send("SET", "%s:%d" % (prefix, i), "value %d " % i + "x" * 1000)
        client.send("RPUSH", "%s:list:%d" % (prefix, i % 50), i)
    for _ in range(2 * count):
        client.receive()
    client.close()


class Restored:
    """with Restored(cluster, backup, options) as node: a server that runs on what was restored."""

    def __init__(self, source, *options, into=None):
        self.source, self.options, self.into = source, options, into

    def __enter__(self):
        self.cluster = Cluster(1, namespaces=False)
        self.node = self.cluster.nodes[0]
        self.node.founder = False
        self.node.home = self.into or os.path.join(self.cluster.directory, "restored")
        self.said = check("restore", self.source, self.node.home, *self.options)
        assert "sound" in check("verify", self.node.home)
        self.node.start()
        self.cluster.wait_ready(self.node)
        return self.node

    def __exit__(self, kind, *more):
        try:
            if kind is None:
                assert self.node.call("SET", "restored", "and written") == b"OK"
                self.cluster.check_logs()
        finally:
            self.cluster.__exit__(kind, *more)


def flip(path):
    with open(path, "r+b") as f:
        whole = f.read() or b"\0"  # a checkpoint of RocksDB 9 may have an empty file
        f.seek(len(whole) // 2)
        f.write(bytes([whole[len(whole) // 2] ^ 0x10]))


def refuses_every_damage(source, directory):
    """Of a copy of the backup: each file, one byte changed; each file gone."""
    copy = os.path.join(directory, "damaged")
    for name in [os.path.relpath(os.path.join(top, f), source) for top, _, files in os.walk(source) for f in files]:
        for harm in (flip, os.unlink):
            shutil.copytree(source, copy)
            harm(os.path.join(copy, name))
            into = os.path.join(directory, "never")
            check("restore", copy, into, want=1)
            assert not os.path.exists(into) and not os.path.exists(into + ".part"), (name, harm)
            if not (name == "MANIFEST" and harm is os.unlink):
                assert "WRONG" in check("verify", copy, want=1), (name, harm)
            shutil.rmtree(copy)
    os.mkdir(copy)
    os.symlink("MANIFEST", os.path.join(copy, "MANIFEST"))  # cannot be looked at, as on a disk that fails
    assert "MANIFEST: Too many levels of symbolic links" in check("verify", copy, want=1)
    shutil.rmtree(copy)


def refuses_places(node, directory):
    link = os.path.join(directory, "link")
    os.symlink("/tmp", link)
    os.makedirs(os.path.join(directory, "used", "by-others"))
    for place in ("relative", node.home, os.path.join(node.home, "backups"), os.path.dirname(node.home), link,
                  os.path.join(directory, "used"), "/no/such/parent", "/", directory + "/..", directory + "/x\ny"):
        try:
            answer = node.call("RAFT", "BACKUP", place)
        except ReplyError as e:
            assert str(e).startswith("ERR "), e
        else:
            raise AssertionError("a backup went to %r: %r" % (place, answer))


def backups_are_made_under_load_and_restored():
    with Cluster(options=["--flush-interval", "1"]) as cluster:
        cluster.form()
        cluster.restart_often(cluster.nodes[2])
        places = os.path.join(cluster.directory, "backups")
        os.makedirs(places)
        series = os.path.join(places, "series")
        fill(cluster.nodes[0], "first", 8000)
        cluster.check_equal()
        source = cluster.nodes[2]
        source.call("SAVE")
        refuses_places(source, places)

        # Both while writes go on.
        writer = Writer(cluster.nodes[0])
        while writer.acknowledged < 50:
            time.sleep(0.01)
        held = source.call("GET", "steps")
        quiet = len(writer.times)
        first = backup(source, series)
        print("    p99 of %d writes before the backup: %.1f ms, of %d during it: %.1f ms" % (
            quiet, 1000 * sorted(writer.times[:quiet])[quiet * 99 // 100], len(writer.times) - quiet,
            1000 * sorted(writer.times[quiet:])[(len(writer.times) - quiet) * 99 // 100]))
        # What did not change is shared. A compaction writes every file anew: of these it falls behind one at most.
        later = [backup(source, series) for _ in range(3)]
        assert later[0]["index"] > first["index"], (first, later)
        assert sum(other["shared"] > other["bytes"] // 2 > 0 for other in later) >= 2, later
        wrote = writer.stop()

        # And one of a cluster at rest, by the leader, in a series of its own.
        fill(cluster.nodes[0], "last", 200)
        cluster.check_equal()
        digest = cluster.nodes[0].call("DEBUG", "DIGEST")
        last = backup(source, series)
        other = os.path.join(places, "other")
        leader = cluster.leader()
        backup(leader, other)  # on a fast machine it may never have flushed by now: it does that itself
        assert "sound" in check("verify", series)
        assert "sound" in check("verify", other)
        cluster.check_logs()

        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.home)

        with Restored(os.path.join(series, "000001")) as node:
            steps = int(node.call("GET", "steps"))
            assert int(held) <= steps <= wrote, (held, steps, wrote)
            assert node.call("EXISTS", *["step:%d" % i for i in range(steps)]) == steps
            assert node.call("EXISTS", "step:%d" % steps, "last:0") == 0
            assert node.call("GET", "first:7999") == b"value 7999 " + b"x" * 1000
        with Restored(series) as node:
            assert node.call("DEBUG", "DIGEST") == digest
            assert int(node.call("GET", "steps")) == wrote
            assert node.call("SET", "and", "on") == b"OK"
            assert node.call("RAFT", "BACKUP", os.path.join(places, "of the new one")).startswith(b"OK")
            try:
                node.call("RAFT", "BACKUP", series)
                raise AssertionError("another cluster's backup went into the series")
            except ReplyError as e:
                assert "another cluster" in str(e), e
        with Restored(other) as node:
            assert node.call("DEBUG", "DIGEST") == digest
        # To an entry: the last backup's log is not needed, the second's state is not old enough.
        with Restored(series, "--to-index", str(first["index"])) as node:
            assert int(node.call("GET", "steps")) == steps
        check("restore", series, os.path.join(places, "never"), "--to-index", "1", want=1)
        check("restore", series, os.path.join(places, "never"), "--to-index", str(last["index"] + 1), want=1)
        check("restore", series, places, want=1)
        refuses_every_damage(os.path.join(series, "%06d" % last["backup"]), places)


@needs_mounts
def volumes_of_their_own_take_backups_and_restores() -> None:
    """A mount point can be neither replaced nor removed, and has lost+found in it."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        places = [os.path.join(cluster.directory, name) for name in ("backups", "restored")]
        for place in places:
            os.mkdir(place)
        with SmallDisk(places[0], 600), SmallDisk(places[1], 600):
            for place in places:
                os.mkdir(os.path.join(place, "lost+found"))
            backup(cluster.nodes[0], places[0])
            with Restored(places[0], into=places[1]) as node:
                assert node.call("GET", "formed") == b"1"
            assert sorted(os.listdir(places[1]))[-4:] == ["lost+found", "output", "secret", "state"], os.listdir(places[1])
        cluster.check_logs()


def archived(node, index, seconds=30):
    """Waits until the node has archived its log up to there."""
    end = time.monotonic() + seconds
    while int(node.info("raft")["raft_archive_index"]) < index:
        assert time.monotonic() < end, node.info("raft")
        time.sleep(0.05)


def a_node_that_is_stopped_archives_the_rest():
    """As who stops everything right after a mistake, and restores the moment before it."""
    with Cluster(options=["--archive-interval", "3600"]) as cluster:
        archive, series, empty = (os.path.join(cluster.directory, name) for name in ("archive", "series", "empty"))
        cluster.options += ["--archive-dir", archive]
        cluster.form()
        leader = cluster.leader()
        backup(leader, series)
        leader.call("SET", "late", 1)
        time.sleep(0.2)
        point = ("--to-time", str(int(time.time() * 1000)))
        time.sleep(0.2)
        leader.call("FLUSHALL")
        assert "ends before your time" in check("restore", series, empty + "-1", "--archive", archive, *point)
        for node in cluster.nodes:
            node.process.terminate()
        assert [node.process.wait(20) for node in cluster.nodes] == [0, 0, 0]
        assert "a restore ends at entry" in check("verify", series, "--archive", archive)
        restored = Restored(series, "--archive", archive, *point)
        with restored as node:
            assert node.call("GET", "late") == b"1" and "ends before" not in restored.said, restored.said
        os.mkdir(empty)  # a disk that is not mounted
        assert "has no archive" in check("restore", series, empty + "-2", "--archive", empty, want=1)


def any_point_is_restored():
    with Cluster(options=["--flush-interval", "1", "--log-keep", "1mb", "--archive-interval", "1"]) as cluster:
        archive = os.path.join(cluster.directory, "archive")
        series = os.path.join(cluster.directory, "series")
        cluster.options += ["--archive-dir", archive]
        cluster.form()
        source = cluster.nodes[1]
        cluster.restart_often(source)
        fill(cluster.nodes[0], "first", 500)
        cluster.check_equal()
        source.call("SAVE")
        backup(source, series)

        # Points to come back to: what was there, at which entry, at which time. Behind each, much is overwritten, and
        # the log is cut.
        points = []
        for i in range(4):
            fill(cluster.nodes[0], "between", 3000)
            cluster.nodes[0].call("SET", "point", i)
            cluster.nodes[0].call("HSET", "hash", "field%d" % i, i)
            index, _ = cluster.check_equal()
            time.sleep(0.5)
            points.append((index, time.time(), source.call("DEBUG", "DIGEST")))
            time.sleep(0.5)
            for node in cluster.nodes:
                archived(node, index)
                node.call("SAVE")
            if i == 1:
                backup(cluster.nodes[2], series)
        cluster.nodes[0].call("FLUSHALL")
        last, _ = cluster.check_equal()
        for node in cluster.nodes:
            archived(node, last)
            end = time.monotonic() + 20
            while int(node.info("raft")["raft_log_first_index"]) < points[2][0]:
                assert time.monotonic() < end, node.info("raft")
                node.call("SAVE")
                time.sleep(0.2)
            assert node.info("raft")["raft_archive_gaps"] == "0"
        cluster.check_logs()
        for node in cluster.nodes:
            node.kill()
            shutil.rmtree(node.home)

        def holds(i, *options):
            with Restored(*options) as node:
                assert node.call("DEBUG", "DIGEST") == points[i][2], (i, options)
                assert node.call("GET", "point") == b"%d" % i
                assert node.call("HLEN", "hash") == i + 1

        oldest = os.path.join(series, "000001")
        as_text = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(points[2][1])) + ".%03dZ" % (points[2][1] % 1 * 1000)
        holds(3, oldest, "--archive", archive, "--to-index", str(points[3][0]))
        holds(3, oldest, "--apply", "--archive", archive, "--to-index", str(points[3][0]))
        holds(0, series, "--archive", os.path.join(archive, "node-3"), "--to-index", str(points[0][0]))
        holds(1, oldest, "--archive", archive, "--to-time", str(int(points[1][1] * 1000)))
        holds(2, series, "--archive", archive, "--to-time", as_text)
        mistake = int(re.search(r"index=(\d+) .*FLUSHALL", check("log", series, "--archive", archive)).group(1))
        holds(3, series, "--archive", archive, "--to-index", str(mistake - 1))
        one = json.loads(check("log", series, "--archive", archive, "--json", "--from", str(points[0][0]), "--count", "1"))
        assert one["index"] == points[0][0], one
        with Restored(series, "--archive", archive) as node:  # everything, the mistake too
            assert node.call("DBSIZE") <= 1

        # A hole is not passed over: one segment of each node is lost.
        for name in os.listdir(archive):
            held = sorted(os.listdir(os.path.join(archive, name)))
            for segment in held:
                first_index, last_index = (int(n) for n in re.findall(r"-(\d{20})", segment))
                if first_index <= points[2][0] <= last_index:
                    os.unlink(os.path.join(archive, name, segment))
        never = os.path.join(cluster.directory, "never")
        for point in (["--to-index", str(points[3][0])], ["--to-time", as_text], []):
            said = check("restore", oldest, never, "--archive", archive, *point, want=1)
            assert "are missing" in said, said
        assert "are missing; --from" in check("log", oldest, "--archive", archive, want=1)
        hole = int(re.search(r"--to-index (\d+)", said).group(1))
        with Restored(oldest, "--archive", archive, "--to-index", str(hole)) as node:
            assert node.call("GET", "point") in (b"1", b"2")
        assert points[1][0] <= hole < points[2][0]


def a_mistake_is_found_anywhere_in_a_transaction():
    """Also in one that takes several entries."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        client = Client(node.address)
        for value, mistake in (("v", "FLUSHDB"), ("v" * (3 << 20), "FLUSHALL")):
            for words in (["MULTI"], *(["SET", i, "v"] for i in range(20)), ["SET", "k", value], ["AUTH", "hidden"], [mistake], ["EXEC"]):
                client.send(*words)
            assert [client.receive() for _ in range(24)][-1] == b"QUEUED"
            with contextlib.suppress(ReplyError):
                client.receive()
        assert node.terminate() == 0
        text = check("log", node.home)
        assert re.search(r"index=\d+ .*EXEC SET 0 v; SET 1 v; .*; SET k v; .*FLUSHDB$", text, re.M), text
        assert re.search(r"index=\d+ .*; SET 19 v; SET k v+\.\.\.\(3145728 bytes\); .*FLUSHALL$", text, re.M), text
        assert "hidden" not in text
        entries = [json.loads(line) for line in check("log", node.home, "--json").splitlines()]
        assert sum(request.endswith(("FLUSHDB", "FLUSHALL")) for entry in entries for request in entry.get("requests", [])) == 2


def a_backup_without_a_leader_says_what_it_may_lack():
    with Cluster(2, namespaces=False) as cluster, tempfile.TemporaryDirectory() as series:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SET", "k", "v")
        assert re.fullmatch(rb"OK( \w+=\d+)+", node.call("RAFT", "BACKUP", series, timeout=120))
        cluster.nodes[1].kill()
        wait_for("it still has a leader", lambda: node.info("raft")["raft_leader"] == "0")
        assert re.fullmatch(rb"OK( \w+=\d+)+ \(.*writes may be missing\)", node.call("RAFT", "BACKUP", series, timeout=120))


def a_save_without_a_leader_warns_in_the_log() -> None:
    with Cluster(2, namespaces=False) as cluster:
        cluster.form()
        leader, node = cluster.leader(), cluster.followers()[0]
        cluster.wait_ready(node)
        leader.kill()
        wait_for("it still has a leader", lambda: node.info("raft")["raft_leader"] == "0")
        assert node.call("SAVE") == b"OK"
        wait_for("the log does not tell", lambda: "a save without a leader" in node.log_tail(100))


def a_node_that_is_behind_saves_nothing_and_its_backup_says_so() -> None:
    with Cluster(3, namespaces=False, steady_disk=True, options=ONE_LEADER) as cluster:
        leader, node = cluster.nodes[0], cluster.nodes[2]
        node.options = ["--quorum-wait-ms", "300"]
        disk = shim.BadDisk(node)
        cluster.form()
        cluster.check_equal()
        disk.set(shim.HANG, shim.SYNC, "log")
        writer = Client(leader.address)
        for key in range(400):
            writer.call("SET", key, os.urandom(50000))
        for words in (("SAVE",), ("BGSAVE",), ("SYNC",), ("PSYNC", "?", -1)):
            try:
                raise AssertionError("%s: %r" % (words, node.call(*words)))
            except ReplyError as e:
                assert str(e).startswith("LOADING this node is behind"), (words, e)
        series, asking = cluster.directory + "/series", Client(node.address, 120)
        asking.send("RAFT", "BACKUP", series)
        wait_for("no backup begins", lambda: os.path.exists(series))
        disk.heal()
        assert asking.receive().endswith(b"behind the others: acknowledged writes may be missing)")
        cluster.check_equal()
        wait_for("it stays behind", lambda: node.info("raft")["raft_behind"] == "0")
        assert node.call("SAVE") == b"OK" and os.path.getsize(node.home + "/dump.rdb") > 400 * 50000


def the_time_of_the_last_backup_outlives_a_restart() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]

        def time_after_restart() -> int:
            node.kill()
            node.start()
            cluster.wait_ready(node)
            return int(node.info("raft")["raft_backup_last_time"])

        assert node.info("raft")["raft_backup_last_time"] == "0"
        before = int(time.time())
        backup(node, cluster.directory + "/series")
        wait_for("it is not told", lambda: node.info("raft")["raft_backups"] == "1")
        told = int(node.info("raft")["raft_backup_last_time"])
        assert before <= told <= time.time()
        assert time_after_restart() == told
        for text in ("", "yesterday\n"):
            with open(node.home + "/last-backup", "w") as f:
                f.write(text)
            assert time_after_restart() == 0


def the_rate_counts_bytes_and_not_files() -> None:
    """A step may copy a second's worth. However slow the machine, some two small files follow each other sooner."""
    with Cluster(1, namespaces=False, options=["--backup-rate", "1mb"]) as cluster:
        cluster.form()
        node, series = cluster.nodes[0], cluster.directory + "/series"
        node.call("SET", "noise", os.urandom(3 << 19))
        made = backup(node, series)
        written = sorted(entry.stat().st_mtime for entry in os.scandir(series + "/000001/state"))
        assert min(later - earlier for earlier, later in zip(written, written[1:])) < 0.5, written
        assert made["ms"] >= 1500, made


def a_snapshot_calls_a_backup_off():
    with Cluster(namespaces=False, options=["--flush-interval", "1", "--log-keep", "1mb", "--backup-rate", "1mb"]) as cluster:
        cluster.form()
        series = os.path.join(cluster.directory, "series")
        client = Client(cluster.nodes[0].address)
        for i in range(100):  # does not compress: a backup takes ten seconds
            client.call("SET", "bulk:%d" % i, os.urandom(100000))
        client.close()
        cluster.check_equal()
        late = cluster.nodes[2]
        late.call("SAVE")
        late.kill()
        fill(cluster.nodes[0], "missed", 3000)
        time.sleep(1)  # what somebody lacks who was heard within an election timeout stays in the log
        fill(cluster.nodes[0], "last", 1)  # the log is cut after a flush, and all before may have been flushed by now
        for node in cluster.nodes[:2]:
            node.call("SAVE")
        late.start()
        try:
            answer = late.call("RAFT", "BACKUP", series, timeout=60)
            raise AssertionError("nothing called it off: %r" % answer)
        except ReplyError as e:
            assert "gets a snapshot" in str(e), e
        cluster.check_equal()
        end = time.monotonic() + 10  # INFO tells what the consensus half has mailed last
        while late.info("raft")["raft_snapshots_installed"] == "0":
            assert time.monotonic() < end, "no snapshot was installed"
            time.sleep(0.05)
        assert os.listdir(series) == ["SERIES"]
        assert "no backup is whole" in check("verify", series, want=1)
        try:  # one at a time
            first = Client(late.address)
            first.send("RAFT", "BACKUP", series)
            while late.info("raft")["raft_backup_ms"] == "0":
                time.sleep(0.01)
            first.close()
            late.call("RAFT", "BACKUP", series)
            raise AssertionError("two at once")
        except ReplyError as e:
            assert "under way" in str(e), e
        # Nobody waits for its answer, but it is made.
        end = time.monotonic() + 60
        while late.info("raft")["raft_backups"] == "0":
            assert time.monotonic() < end, late.info("raft")
            time.sleep(0.1)
        assert "sound" in check("verify", series)
        cluster.check_logs()


def an_archive_that_cannot_be_written_is_told():
    with Cluster(1, namespaces=False, options=["--flush-interval", "1", "--log-keep", "1mb", "--archive-interval", "1"]) as cluster:
        node = cluster.nodes[0]
        archive = os.path.join(cluster.directory, "archive")
        open(archive, "w").close()  # a file is in the way
        cluster.options += ["--archive-dir", archive]
        node.start()
        cluster.wait_writable()
        fill(node, "kept", 3000)
        end = time.monotonic() + 20
        while b"has not been archived" not in node.call("RAFT", "DOCTOR"):
            assert time.monotonic() < end, node.call("RAFT", "DOCTOR")
            time.sleep(0.1)
        node.call("SAVE")
        time.sleep(1)
        assert node.info("raft")["raft_log_first_index"] == "1"  # nothing is lost yet
        os.unlink(archive)
        archived(node, int(node.info("raft")["raft_commit_index"]))
        assert b"archived" not in node.call("RAFT", "DOCTOR")

        # For so long that the log is cut all the same: the gap is told, by the next life too.
        shutil.move(archive, archive + ".away")
        open(archive, "w").close()
        end = time.monotonic() + patience(60)
        while node.info("raft")["raft_archive_gaps"] == "0":
            assert time.monotonic() < end, node.info("raft")
            fill(node, "lost", 4000)
            node.call("SAVE")
            if int(node.info("raft")["raft_log_first_index"]) > 1 and os.path.isfile(archive):
                time.sleep(1)
        gap_end = int(node.info("raft")["raft_log_first_index"])
        while int(node.info("raft")["raft_log_first_index"]) == gap_end:
            assert time.monotonic() < end, node.info("raft")
            fill(node, "more", 4000)
            node.call("SAVE")
        time.sleep(1)  # it looks at its archive again, and at the log that was cut once more
        os.unlink(archive)
        shutil.move(archive + ".away", archive)
        archived(node, int(node.info("raft")["raft_commit_index"]))
        assert node.info("raft")["raft_archive_gaps"] == "1"
        lacks = re.search(rb"lacks entries .*", node.call("RAFT", "DOCTOR")).group(0)
        cluster.check_logs()
        assert node.terminate() == 0
        node.start()
        cluster.wait_writable()
        archived(node, int(node.info("raft")["raft_commit_index"]))
        assert lacks in node.call("RAFT", "DOCTOR"), node.call("RAFT", "DOCTOR")


def a_time_at_which_the_archive_failed_is_restored() -> None:
    with Cluster(1, namespaces=False, options=["--archive-interval", "1"]) as cluster:
        node = cluster.nodes[0]
        archive, series = (os.path.join(cluster.directory, name) for name in ("archive", "series"))
        cluster.options += ["--archive-dir", archive]
        cluster.form()
        archived(node, backup(node, series)["index"])
        os.rename(archive, archive + ".away")
        node.call("SET", "key", "before the point")
        time.sleep(0.2)
        point = str(int(time.time() * 1000))
        time.sleep(0.2)
        node.call("SET", "key", "behind it")
        wait_for("it does not fail", lambda: int(node.info("raft")["raft_archive_failing_ms"]) > 2000)
        os.rename(archive + ".away", archive)
        archived(node, int(node.info("raft")["raft_commit_index"]))
        with Restored(series, "--archive", archive, "--to-time", point) as restored:
            assert restored.call("GET", "key") == b"before the point"


def a_disk_for_backups_that_hangs_holds_up_nothing_else():
    """The log is cut, and a node that was away gets its snapshot, while a backup and the archive wait."""
    with Cluster(3, namespaces=False, steady_disk=True, options=["--log-keep", "1mb", "--flush-log-bytes", "8mb"]) as cluster:
        leader, away = cluster.nodes[:2]
        far = os.path.join(cluster.directory, "far")
        os.mkdir(far)
        leader.options = ["--archive-dir", far + "/archive", "--archive-interval", "1"]
        disk = shim.BadDisk(leader, directory=far)
        cluster.form()
        away.kill()
        writer = Writer(leader)
        disk.set(shim.HANG, shim.WRITE)
        asking = Client(leader.address)
        asking.send("RAFT", "BACKUP", far + "/backups")
        end = time.monotonic() + patience(60)
        while b"has not been archived" not in leader.call("RAFT", "DOCTOR"):
            assert time.monotonic() < end, leader.call("RAFT", "DOCTOR")
            time.sleep(0.1)
        writer.stop()
        missed = int(leader.info("raft")["raft_commit_index"])
        while int(leader.info("raft")["raft_log_first_index"]) <= missed:
            assert time.monotonic() < end, "the log is not cut"
            leader.call("SET", "large", "v" * 1000000)
            time.sleep(0.01)
        away.start()
        cluster.wait_ready(away)
        assert away.info("raft")["raft_snapshots_installed"] == "1"
        disk.heal()
        with contextlib.suppress(ReplyError):  # the entries that it still lacked are gone
            assert asking.receive().startswith(b"OK ")
        backup(leader, far + "/backups")
        check("verify", far + "/backups")
        archived(leader, int(leader.info("raft")["raft_commit_index"]))
        cluster.check_equal()


def a_backup_that_hangs_does_not_keep_a_snapshot_out():
    with Cluster(3, namespaces=False, steady_disk=True, options=SMALL_LOGS) as cluster:
        leader, late = cluster.nodes[0], cluster.nodes[2]
        far = os.path.join(cluster.directory, "far")
        os.mkdir(far)
        disk = shim.BadDisk(late, directory=far)
        cluster.form()
        disk.set(shim.HANG, shim.WRITE, "backups/part-3/state/")
        asking = Client(late.address)
        asking.send("RAFT", "BACKUP", far + "/backups")
        wait_for("nothing is copied", lambda: disk.hits > 0)
        late.pause()
        for i in range(60):  # more than is kept for a slow member, or waits in sockets
            leader.call("SET", "large:%d" % (i % 2), os.urandom(1000000))
        missed = int(leader.info("raft")["raft_commit_index"])
        while int(leader.info("raft")["raft_log_first_index"]) <= missed:
            leader.call("SET", "large:0", "v" * 1000000)
        late.resume()
        wait_for("no snapshot was installed", lambda: log_says(late, "a snapshot was installed"), patience(20))
        cluster.wait_writable()
        disk.heal()
        try:
            raise AssertionError("nothing called it off: %r" % asking.receive())
        except ReplyError as e:
            assert "gets a snapshot" in str(e), e
        assert not [name for name in os.listdir(late.home + "/state") if name.startswith("checkpoint")]
        backup(late, far + "/backups")
        check("verify", far + "/backups")
        cluster.check_equal()
        cluster.check_logs()


def an_archive_is_not_continued_by_a_directory_that_was_put_back() -> None:
    with Cluster(1, namespaces=False, options=["--archive-interval", "1"]) as cluster:
        node = cluster.nodes[0]
        archive, series, copy = (os.path.join(cluster.directory, name) for name in ("archive", "series", "copy"))
        node.options = ["--archive-dir", archive]

        def live(word: str, more: int) -> list[bytes]:
            """The backup is made after ten of the writes."""
            node.start()
            cluster.wait_ready(node)
            for i in range(10 + more):
                if i == 10:
                    backup(node, series)
                node.call("RPUSH", "list", word)
            return [word.encode()] * (10 + more)

        cluster.form()
        assert node.terminate() == 0
        shutil.copytree(node.home, copy)
        old = live("old", 10)
        assert node.terminate() == 0
        shutil.rmtree(node.home)
        os.rename(copy, node.home)
        new = live("new", 20)
        wait_for("the other entries are told", lambda: log_says(node, "of the archive is not that of the log"))
        assert b"has not been archived" in node.call("RAFT", "DOCTOR")
        with Restored(series + "/000001", "--archive", archive) as restored:
            assert restored.call("LRANGE", "list", 0, -1) == old
        said = subprocess.run([CHECK, "restore", series, copy, "--archive", archive], capture_output=True, text=True, timeout=120)
        assert "put back to an older copy" in said.stdout + said.stderr, said

        os.rename(archive + "/node-1", archive + "-old")
        archived(node, int(node.info("raft")["raft_commit_index"]))
        with Restored(series, "--archive", archive) as restored:
            assert restored.call("LRANGE", "list", 0, -1) == new
        assert "is not that of" in check("restore", series + "/000001", copy + "-2", "--archive", archive, want=1)


def write_and_archive(node, *words) -> None:
    node.call(*words)
    archived(node, int(node.info("raft")["raft_commit_index"]))


def nothing_is_restored_into_a_backup_of_a_series() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node, top = cluster.nodes[0], os.path.realpath(cluster.directory)
        series = top + "/series"
        cluster.form()
        node.call("SET", "key", "saved")
        backup(node, series)
        backup(node, top + "/other")
        assert node.terminate() == 0
        os.symlink(series, top + "/link")
        os.symlink(series + "/000001/state", top + "/deep")
        before = sorted(os.walk(top))
        for target in (series + "/000009", series + "/000009/", series + "/000001/log/new", top + "/link/000009",
                       top + "/deep/../../000009", top + "/deep/new", os.path.relpath(series + "/part-2"), top + "/other/000009"):
            assert "lies in a series of backups" in check("restore", series, target, want=1), target
        assert sorted(os.walk(top)) == before
        with Restored(series, into=series + "/trial") as restored:
            assert restored.call("GET", "key") == b"saved"
        assert "sound" in check("verify", series)


def relative_paths_work_below_a_closed_directory() -> None:
    if os.geteuid() != 0:
        raise Skipped("only root can be another user")
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        work = cluster.directory + "/closed/work"
        os.makedirs(work)
        os.chmod(os.path.dirname(work), 0o700)
        backup(cluster.nodes[0], work + "/series")
        shutil.copy(CHECK, work + "/avow-check")
        subprocess.run(["chown", "-R", "nobody", work], check=True)
        for words in (("restore", "series", "restored"), ("salvage", "restored", "salvaged")):
            subprocess.run(["./avow-check", *words], cwd=work, user="nobody", stdout=subprocess.DEVNULL, check=True)
        assert "sound" in check("verify", work + "/salvaged")


def nothing_is_written_under_a_name_of_a_series_or_a_state() -> None:
    """The series would count it as damaged, or remove it; the node would remove it."""
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        series, disk = cluster.directory + "/series", cluster.directory + "/disk"
        os.makedirs(node.home, exist_ok=True)
        os.mkdir(disk)
        os.symlink(disk, node.home + "/state")
        cluster.form()
        backup(node, series)
        taken = [(series + "/000009", "lies in a series of backups"), (series + "/part-1", "lies in a series of backups")]
        taken += [(disk + name, "lies in a node's state") for name in ("/2027", "/1/new", "/incoming")]
        for place, cause in taken:
            try:
                raise AssertionError("%s: %r" % (place, node.call("RAFT", "BACKUP", place)))
            except ReplyError as e:
                assert cause in str(e), (place, e)
        for place in (series + "/weekly", disk + "/backups", cluster.directory + "/000009"):
            assert backup(node, place)["backup"] == 1
        assert node.terminate() == 0
        for place, cause in taken:
            assert cause in check("salvage", node.home, place, want=1), place
            assert not os.path.exists(place), place
        check("salvage", node.home, disk + "/salvaged")
        assert "sound" in check("verify", series)


def what_a_disk_missed_while_it_was_away_is_archived_again() -> None:
    """Meanwhile the node writes into the mount point. To it that is as if its segments had been moved elsewhere."""
    with Cluster(1, namespaces=False, options=["--archive-interval", "1"]) as cluster:
        node = cluster.nodes[0]
        archive, series = (os.path.join(cluster.directory, name) for name in ("archive", "series"))
        cluster.options += ["--archive-dir", archive]
        cluster.form()
        backup(node, series)
        write_and_archive(node, "RPUSH", "list", "before")
        before = int(node.info("raft")["raft_archive_index"])
        os.rename(archive, archive + ".disk")
        os.mkdir(archive)
        for _ in range(2):
            write_and_archive(node, "RPUSH", "list", "away")
        os.rename(archive, archive + ".below")
        os.rename(archive + ".disk", archive)
        assert int(min(os.listdir(archive + ".below/node-1")).split("-")[1]) > before
        for _ in range(2):
            write_and_archive(node, "RPUSH", "list", "back")
        with Restored(series, "--archive", archive) as restored:
            assert restored.call("LRANGE", "list", 0, -1) == [b"before", b"away", b"away", b"back", b"back"]
        assert node.info("raft")["raft_archive_gaps"] == "0"


def a_gap_is_told_until_the_segments_before_it_are_removed() -> None:
    with Cluster(1, namespaces=False, options=[*SMALL_LOGS, "--archive-interval", "1"]) as cluster:
        node = cluster.nodes[0]
        archive = os.path.join(cluster.directory, "archive")
        cluster.options += ["--archive-dir", archive]
        cluster.form()
        write_and_archive(node, "SET", "key", "before")
        before, missed = os.listdir(archive + "/node-1"), int(node.info("raft")["raft_archive_index"]) + 1
        os.rename(archive, archive + ".disk")
        os.mkdir(archive)
        while int(node.info("raft")["raft_log_first_index"]) <= missed:
            write_and_archive(node, "SET", "key", os.urandom(4 << 20))
        os.rename(archive, archive + ".below")
        os.rename(archive + ".disk", archive)
        for _ in range(3):
            write_and_archive(node, "SET", "key", "back")
        assert b"lacks entries %d to" % missed in node.call("RAFT", "DOCTOR")
        for name in before:
            os.unlink(os.path.join(archive, "node-1", name))
        wait_for("it is still told", lambda: b"lacks entries" not in node.call("RAFT", "DOCTOR"), 120)
        assert node.info("raft")["raft_archive_gaps"] == "1"


def the_archive_of_a_new_node_begins_behind_its_snapshot() -> None:
    with Cluster(2, namespaces=False, options=[*SMALL_LOGS, "--archive-interval", "1"]) as cluster:
        first, new = cluster.nodes
        new.options = ["--archive-dir", cluster.directory + "/archive"]
        first.start()
        cluster.wait_writable(nodes=[first])
        while first.info("raft")["raft_log_first_index"] == "1":
            first.call("SET", "key", os.urandom(1 << 20))
        new.start()
        cluster.add(new)
        cluster.wait_writable()
        write_and_archive(new, "SET", "key", "behind")
        assert new.info("raft")["raft_archive_gaps"] == "0"
        assert b"archive" not in new.call("RAFT", "DOCTOR")


def a_segment_that_a_kill_left_unfinished_is_removed() -> None:
    with Cluster(1, namespaces=False, options=["--archive-interval", "1"]) as cluster:
        node, archive = cluster.nodes[0], cluster.directory + "/archive"
        cluster.options += ["--archive-dir", archive]
        disk, folder = shim.BadDisk(node, directory=archive), archive + "/node-1/"

        def unfinished():
            return {name for name in os.listdir(folder) if name.endswith(".tmp")}

        cluster.form()
        write_and_archive(node, "SET", "key", "first")
        disk.set(shim.HANG, shim.WRITE)
        node.call("SET", "key", "second")
        wait_for("no segment is begun", unfinished)
        node.call("SET", "key", "third")  # so the segment gets another name next time
        node.kill()
        disk.heal()
        others = {"notes.tmp", "%016x-%020d-%020d.segment.tmp" % (1, 1, 1)}  # another cluster's node may be writing
        for name in others:
            os.mknod(folder + name)
        node.start()
        cluster.wait_writable()
        write_and_archive(node, "SET", "key", "fourth")
        assert unfinished() == others, unfinished()


def a_long_archive_is_listed_in_little_memory() -> None:
    """Of a month at the default interval."""
    with Cluster(1, namespaces=False, steady_disk=True) as cluster:
        node, archive = cluster.nodes[0], cluster.directory + "/archive"
        node.options = ["--archive-dir", archive, "--archive-interval", "1"]
        cluster.form()
        write_and_archive(node, "SET", "key", "first")
        before, name = resident_mb(node, "VmHWM"), node.info("raft")["raft_cluster"]
        assert node.terminate() == 0
        for index in range(1000, 301000):
            os.mknod("%s/node-1/%s-%020d-%020d.segment" % (archive, name, index, index))
        node.start()
        cluster.wait_writable()
        write_and_archive(node, "SET", "key", "second")
        grown = resident_mb(node, "VmHWM") - before
        assert grown < 44 or is_sanitized(), "%d MB more" % grown


TESTS = [backups_are_made_under_load_and_restored, volumes_of_their_own_take_backups_and_restores,
         a_snapshot_calls_a_backup_off, any_point_is_restored, a_node_that_is_stopped_archives_the_rest,
         an_archive_that_cannot_be_written_is_told, a_time_at_which_the_archive_failed_is_restored,
         a_disk_for_backups_that_hangs_holds_up_nothing_else, a_backup_that_hangs_does_not_keep_a_snapshot_out,
         a_mistake_is_found_anywhere_in_a_transaction, a_backup_without_a_leader_says_what_it_may_lack,
         an_archive_is_not_continued_by_a_directory_that_was_put_back, the_time_of_the_last_backup_outlives_a_restart,
         the_rate_counts_bytes_and_not_files, what_a_disk_missed_while_it_was_away_is_archived_again,
         a_gap_is_told_until_the_segments_before_it_are_removed, the_archive_of_a_new_node_begins_behind_its_snapshot,
         a_segment_that_a_kill_left_unfinished_is_removed, a_long_archive_is_listed_in_little_memory,
         a_save_without_a_leader_warns_in_the_log, a_node_that_is_behind_saves_nothing_and_its_backup_says_so,
         nothing_is_restored_into_a_backup_of_a_series, nothing_is_written_under_a_name_of_a_series_or_a_state,
         relative_paths_work_below_a_closed_directory]
