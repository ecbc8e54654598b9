"""directory_tests.py -- a node's directory as people treat it: others' files in it, parts that are lost or mixed up, log and
state on disks of their own; and avow-check salvage."""
import itertools
import os
import re
import shutil
import subprocess
from pathlib import Path

import disk_tests
from avow import Cluster, Node, Skipped, run
from backup_tests import archived, backup
from damage_tests import OPTIONS, fill, read_all
from digest_tests import wait_for
from recover_tests import CHECK, check
from shim import FAIL_ONCE, READ, SYNC, BadDisk, flip


def refusal(node: Node) -> str:
    done = subprocess.run(node.command(), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1, done
    return done.stderr


def restart(node: Node) -> None:
    node.kill()
    node.start()
    node.cluster.wait_ready(node)


def filled(cluster: Cluster) -> tuple[Node, Path, dict[bytes, bytes]]:
    """The only node, killed with a log that was cut; its directory; its data."""
    node = cluster.nodes[0]
    cluster.form()
    fill(node)
    data = read_all(node)
    node.kill()
    return node, Path(node.home), data


def salvage(node: Node) -> str:
    """The node runs in the new directory afterwards."""
    assert "avow-check salvage" in refusal(node)
    said = check(node, "salvage", node.home + "-new/")
    node.home += "-new"
    assert "sound" in check(node, "verify")
    restart(node)
    return said


def others_files_in_the_directory_stay() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        paths = [Path(node.home, name) for name in ("log/server.log", "state/2026/notes", "state/notes", "log/notes")]
        for path in paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text("mine")
        for in_the_way in ("log/server.log", "state/2026"):
            assert "a directory of its own" in refusal(node)
            assert paths.pop(0).read_text() == "mine"
            shutil.move(Path(node.home, in_the_way), cluster.directory)
        cluster.form()
        node.kill()
        Path(node.home, "heal").touch()
        node.start()
        assert node.info("raft")["raft_role"] == "waiting"
        assert [path.read_text() for path in paths] == ["mine", "mine"]


def folders_that_a_clean_up_removed_are_made_again() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        node.options = ["--archive-dir", cluster.directory + "/archive", "--archive-interval", "1"]
        cluster.form()
        archived(node, int(node.info("raft")["raft_commit_index"]))
        shutil.rmtree(cluster.directory + "/archive/node-1")
        Path(node.home, "state/1/ingest").rmdir()
        node.call("SET", "k", "v")
        assert node.call("SAVE") == b"OK"
        archived(node, int(node.info("raft")["raft_commit_index"]))


def a_lost_or_wrong_current_does_not_cost_the_only_state() -> None:
    with Cluster(1, namespaces=False, options=OPTIONS) as cluster:
        node, home, data = filled(cluster)
        current = home / "state/CURRENT"
        for harm in (current.unlink, lambda: current.write_text("3\n")):
            harm()
            assert re.search("CURRENT.*No other member has the state", refusal(node))
        current.write_text("1\n")
        (home / "state/HASH-KEY").write_bytes(bytes(16))
        restart(node)
        assert read_all(node) == data
        assert (home / "state/HASH-KEY").read_bytes() != bytes(16)


def the_state_of_another_cluster_is_refused() -> None:
    with Cluster(1, namespaces=False) as one, Cluster(1, namespaces=False) as other:
        for cluster in (one, other):
            cluster.form()
            assert cluster.nodes[0].terminate() == 0
        node = one.nodes[0]
        shutil.rmtree(node.home + "/state")
        shutil.move(other.nodes[0].home + "/state", node.home)
        assert "of different clusters" in refusal(node)


def a_state_without_its_log_is_refused_and_salvaged() -> None:
    with Cluster(2, namespaces=False) as cluster:
        cluster.form()
        other, node = cluster.nodes
        fill(node)
        data = read_all(node)
        node.call("SAVE")
        other.kill()
        node.kill()
        shutil.rmtree(node.home + "/log")
        Path(node.home, "log.mark").unlink()
        assert "log is empty" in refusal(node)
        node.founder = True
        assert "%d keys, and 0 entries" % len(data) in salvage(node)
        assert read_all(node) == data
        other.wipe()
        other.start()
        cluster.add(other, through=node)
        cluster.wait_writable()
        cluster.check_equal()


def salvage_passes_over_damage_in_applied_entries() -> None:
    with Cluster(1, namespaces=False, options=OPTIONS) as cluster:
        node, home, data = filled(cluster)
        node.start("--flush-interval", "3600")  # the WAL becomes a table
        cluster.wait_ready(node)
        node.kill()
        table = max(home.glob("log/*.sst"), key=lambda path: path.stat().st_size)
        flip(str(table), table.stat().st_size * 3 // 4)
        salvage(node)
        assert read_all(node) == data


def salvage_keeps_the_writes_before_the_damage() -> None:
    for is_flushed in (False, True):
        with Cluster(1, namespaces=False) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            values = [b"value %03d" % i for i in range(40)]
            for value in values:
                node.call("RPUSH", "list", value)
                if is_flushed and value == values[10]:
                    node.call("SAVE")
            node.kill()
            wal = max(Path(node.home).glob("log/*.log"))
            flip(str(wal), wal.read_bytes().index(values[30]))
            salvage(node)
            assert node.call("LRANGE", "list", 0, -1) == values[:30]
            assert node.call("RPUSH", "list", "more") == 31


def salvage_keeps_a_log_whose_mark_cannot_be_read() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SAVE")
        node.call("SET", "in the log", "only")
        node.kill()
        Path(node.home, "log.mark").unlink()
        Path(node.home, "log.mark").mkdir()
        check(node, "salvage", node.home + "-new")
        node.home += "-new"
        restart(node)
        assert node.call("GET", "in the log") == b"only"


def salvage_without_enough_descriptors_gives_no_entry_up() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SAVE")
        for _ in range(12):  # each start makes a table of the log
            node.call("INCR", "counter")
            restart(node)
        node.kill()
        for limit in range(4, 200):
            new = "%s-%d" % (node.home, limit)
            command = ["sh", "-c", 'ulimit -n %d; exec "$@"' % limit, "-", CHECK, "salvage", node.home, new]
            if subprocess.run(command, capture_output=True, timeout=60).returncode == 0:
                break
        node.home = new
        restart(node)
        assert node.call("GET", "counter") == b"12"


def salvage_gives_no_entry_up_for_a_read_that_fails_once() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SAVE")
        for i in range(4):
            node.call("SET", "key:%d" % i, "x" * 5000)  # a block each
        restart(node)  # moves them to a table
        node.kill()
        whole = check(node, "salvage", node.home + "-new").splitlines()[0]
        disk = BadDisk(node)
        for good in itertools.count():
            disk.set(FAIL_ONCE, READ, "log/", good)
            command = [*node.wrapper, CHECK, "salvage", node.home, "%s-%d" % (node.home, good)]
            done = subprocess.run(command, capture_output=True, text=True, timeout=60)
            assert done.stdout.splitlines()[:1] == [whole], (good, done)
            if disk.hits == good:
                break
        assert good > 4


def what_cannot_be_listed_is_not_taken_for_a_new_part() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.kill()
        other = Path(node.home + "-new.part")
        other.write_text("mine")
        assert "Not a directory" in check(node, "salvage", node.home + "-new", want=1)
        assert other.read_text() == "mine"


def a_wal_that_is_deleted_in_use_costs_no_write() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        log = Path(node.home, "log")
        for count in (1, 2):
            in_tables = node.info("raft")["raft_log_disk_bytes"]
            max(log.glob("*.log")).unlink()
            assert node.call("INCR", "counter") == count
            wait_for("a new table", lambda: node.info("raft")["raft_log_disk_bytes"] != in_tables)
            node.call("SET", "in the new one", count)
        restart(node)
        assert node.call("MGET", "counter", "in the new one") == [b"2", b"2"]


def a_log_that_is_deleted_in_use_stops_writes_and_is_salvaged_whole() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("INCR", "counter")
        shutil.rmtree(node.home + "/log")
        wait_for("a refusal", lambda: disk_tests.error_of(node, "INCR", "counter").startswith("MISCONF"))
        assert b"deleted or moved" in node.call("RAFT", "DOCTOR")
        acknowledged = node.call("GET", "counter")
        assert node.terminate() == 0
        salvage(node)
        assert node.call("GET", "counter") == acknowledged


def recover_takes_a_state_that_is_ahead_of_its_log() -> None:
    """A slow log disk or a kill within a snapshot's installation leaves such a directory."""
    with Cluster(2, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[1]
        node.kill()
        older = shutil.copytree(node.home, node.home + "-older", ignore=shutil.ignore_patterns("state"))
        restart(node)
        for _ in range(10):
            node.call("INCR", "counter")
        node.call("SAVE")
        for member in cluster.nodes:
            member.kill()
        shutil.move(node.home + "/state", older)
        node.home = older
        check(node, "recover", "--new-cluster", "--yes")
        restart(node)
        assert node.call("INCR", "counter") == 11


@disk_tests.needs_mounts
def a_read_only_disk_is_verified_and_salvaged() -> None:
    with Cluster(1, namespaces=False, options=OPTIONS) as cluster:
        node, home, data = filled(cluster)
        run("mount", "--bind", "-o", "ro", str(home), str(home))
        try:
            assert "sound" in check(node, "verify")
            check(node, "salvage", node.home + "-new")
        finally:
            run("umount", str(home))
        node.home += "-new"
        restart(node)
        assert read_all(node) == data


@disk_tests.needs_mounts
def log_and_state_may_have_disks_of_their_own() -> None:
    for mounted, linked in (("log", "state"), ("state", "log")):
        cluster = Cluster(1, namespaces=False, options=("--disk-reserve", "32mb"))
        node = cluster.nodes[0]
        home, elsewhere = Path(node.home), Path(cluster.directory, "elsewhere")
        elsewhere.mkdir()
        (home / linked).symlink_to(elsewhere)
        (home / mounted).mkdir()
        with cluster, disk_tests.SmallDisk(str(home / mounted), 200) as disk:
            try:
                cluster.form()
                disk.resize(30)
                wait_for("a refusal", lambda: disk_tests.error_of(node, "SET", "k", "v").startswith("MISCONF"))
                disk.resize(200)
                disk_tests.wait_written(node, 30)
                assert node.terminate() == 0
                (home / "state/1/DAMAGED").touch()
                restart(node)
                assert node.call("GET", "again") == b"1"
                node.kill()
                (home / "heal").touch()
                node.start()
                assert node.info("raft")["raft_role"] == "waiting"
                assert (home / linked).is_symlink()
            finally:
                node.kill()


def the_name_of_a_new_directory_is_synced_first() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        parent = Path(node.home, "parent")
        parent.mkdir()
        node.options = ["--dir", "%s/new/" % parent]
        BadDisk(node).set(FAIL_ONCE, SYNC)
        said = refusal(node)
        assert "%s/new//..: Input/output error" % parent in said, said


def no_cluster_is_founded_where_a_restore_was_killed() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        part = Path(node.home, "restore.part")
        part.mkdir(parents=True)
        assert "a restore or salvage into it has not ended" in refusal(node)
        part.rmdir()
        cluster.form()
        part.mkdir()  # beside a log it is only litter
        restart(node)


def a_backup_is_not_taken_for_a_node_s_directory() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node, series = cluster.nodes[0], Path(cluster.directory, "series")
        cluster.form()
        backup(node, str(series))
        node.kill()
        files = sorted(series.rglob("*"))
        for place in (series / "000001", series):
            node.home = str(place)
            done = subprocess.run(node.command("--logfile", ""), capture_output=True, text=True, timeout=60)
            assert done.returncode == 1 and "avow-check restore" in done.stderr, done
            for words in (["info"], ["recover", "--new-cluster", "--yes"], ["salvage", cluster.directory + "/new"]):
                assert "avow-check restore" in check(node, *words, want=1)
        assert sorted(series.rglob("*")) == files


def a_quarantined_node_is_recovered_only_on_purpose() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        node.kill()
        marks = [Path(node.home, name) for name in ("heal", "quarantined")]
        for mark in marks:
            mark.touch()
        for mark in marks:
            assert "quarantined" in check(node, "info")
            assert "remove the file '%s'" % mark.name in check(node, "recover", "--new-cluster", "--yes", want=1)
            mark.unlink()
        check(node, "recover", "--new-cluster", "--yes")
        restart(node)
        assert node.call("GET", "formed") == b"1"


def root_leaves_no_files_of_its_own_in_a_log() -> None:
    if os.geteuid() != 0:
        raise Skipped("needs root")
    with Cluster(1, namespaces=False) as cluster:  # whose directory only root may enter
        node = cluster.nodes[0]
        cluster.form()
        status = node.info("raft")
        node.kill()
        run("chown", "-R", "65534:65534", node.home)
        for words in (["skip", status["raft_commit_index"], "--term", status["raft_term"]], ["recover", "--new-cluster"]):
            check(node, *words, "--yes")
            assert {(path.stat().st_uid, path.stat().st_gid) for path in Path(node.home).rglob("*")} == {(65534, 65534)}


TESTS = [
    root_leaves_no_files_of_its_own_in_a_log,
    a_quarantined_node_is_recovered_only_on_purpose,
    a_backup_is_not_taken_for_a_node_s_directory,
    no_cluster_is_founded_where_a_restore_was_killed,
    the_name_of_a_new_directory_is_synced_first,
    others_files_in_the_directory_stay,
    folders_that_a_clean_up_removed_are_made_again,
    a_lost_or_wrong_current_does_not_cost_the_only_state,
    the_state_of_another_cluster_is_refused,
    a_state_without_its_log_is_refused_and_salvaged,
    salvage_passes_over_damage_in_applied_entries,
    salvage_keeps_the_writes_before_the_damage,
    salvage_keeps_a_log_whose_mark_cannot_be_read,
    salvage_without_enough_descriptors_gives_no_entry_up,
    salvage_gives_no_entry_up_for_a_read_that_fails_once,
    what_cannot_be_listed_is_not_taken_for_a_new_part,
    a_wal_that_is_deleted_in_use_costs_no_write,
    a_log_that_is_deleted_in_use_stops_writes_and_is_salvaged_whole,
    recover_takes_a_state_that_is_ahead_of_its_log,
    a_read_only_disk_is_verified_and_salvaged,
    log_and_state_may_have_disks_of_their_own,
]
