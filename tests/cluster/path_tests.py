"""path_tests.py -- settings and targets that name a place which something else takes: nothing is overwritten or removed."""
import os
import shutil
import subprocess
from pathlib import Path

from avow import Cluster, Node, ReplyError
from backup_tests import backup, check


def attempt(node: Node, *words: str, want: int = 1) -> str:
    """What a start says, with relative paths from the cluster's directory. One that would serve only checks its settings."""
    command = node.command(*words, *([] if want == 1 else ["--check-config"]))
    command[:1] = [os.path.abspath(shutil.which(node.server)), "avow.conf"]
    Path(node.cluster.directory, "avow.conf").open("a").close()
    done = subprocess.run(command, cwd=node.cluster.directory, capture_output=True, text=True, timeout=20, check=False)
    assert done.returncode == want, done
    return done.stderr


def contents(top: str) -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for path in Path(top).rglob("*") if path.name != "avow.conf"}


def stopped_with_series(cluster: Cluster) -> Node:
    node = cluster.nodes[0]
    cluster.form()
    backup(node, cluster.directory + "/series")
    assert node.terminate() == 0
    return node


def no_setting_names_a_place_that_a_store_takes() -> None:
    with Cluster(1, namespaces=False) as cluster:
        own = [("--archive-dir", "node-1/state/2027", "a node's state"),
               ("--archive-dir", "node-1/state/1/deep/archive/", "a node's state"),
               ("--archive-dir", "node-1/state/none/../incoming", "a node's state"),
               ("--archive-dir", "node-1/heal/", "its own data under 'heal'"),
               ("--archive-dir", "node-1/dump.rdb.part", "its own data under 'dump.rdb.part'"),
               ("--unixsocket", "node-1/heal", "its own data under 'heal'"),
               ("--pidfile", "node-1/./quarantined", "its own data under 'quarantined'"),
               ("--pidfile", "node-1/state/CURRENT", "a node's state"),
               ("--raft-trace", "node-1/log/CURRENT", "a node's Raft log"),
               ("--logfile", "node-1/log/6379.log", "a node's Raft log")]
        os.rmdir(cluster.nodes[0].home)
        for directive, path, cause in own:  # at the first start, when none of it is there
            assert cause in attempt(cluster.nodes[0], directive, path), path
        os.mkdir(cluster.nodes[0].home)
        node = stopped_with_series(cluster)
        os.symlink("node-1/state/1", cluster.directory + "/link")
        for name, target in (("dangling", "node-1/state/2027"), ("node-1/chain", "../dangling/"),
                             ("absolute", node.home + "/log/6379.log")):
            os.symlink(target, os.path.join(cluster.directory, name))
        Path(node.home, "state/1/users.acl").write_text("user default on nopass\n")
        before = contents(cluster.directory)
        for directive, path, cause in own + [("--archive-dir", "link", "a node's state"),
                                             ("--logfile", "dangling", "a node's state"),
                                             ("--logfile", "absolute", "a node's Raft log"),
                                             ("--archive-dir", "node-1/chain/archive", "a node's state"),
                                             ("--aclfile", "link/users.acl", "a node's state"),
                                             ("--archive-dir", "series/part-1", "a series of backups"),
                                             ("--dir", "series/part-1/", "a series of backups"),
                                             ("--dir", "node-1/state/6380", "a node's state")]:
            said = attempt(node, directive, path)
            assert cause in said and directive[2:] in said, (path, said)
        assert "a node's state" in attempt(node, "--dir", "second", "--archive-dir", "node-1/state/2027")
        assert contents(cluster.directory) == before


def paths_that_work_are_at_most_warned_of() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = stopped_with_series(cluster)
        for name in ("CURRENT", "HASH-KEY"):  # one alone makes no state
            Path(cluster.directory, name.lower()).mkdir()
            Path(cluster.directory, name.lower(), name).touch()
        for words in (("--archive-dir", "node-1/archive"), ("--archive-dir", "node-1"), ("--archive-dir", "series"),
                      ("--archive-dir", "current/2027"), ("--archive-dir", "hash-key/2027"), ("--archive-dir", "part-1"),
                      ("--logfile", "node-1/log/avow.log"), ("--pidfile", "node-1/state/pid"), ("--dir", "series/trial"),
                      ("--logfile", "/dev/null", "--aclfile", "/dev/null"),
                      ("--cluster-secret", "", "--cluster-secret-file", "node-1/secret")):
            assert attempt(node, *words, want=0) == "", words
        for words, warning in ((("--archive-dir", "node-1/state/archive"), "lies in the node's folder 'state'"),
                               (("--archive-dir", "node-1/log/"), "lies in the node's folder 'log'"),
                               (("--archive-dir", "series/000001/archive"), "lies in a series of backups"),
                               (("--dir", "series/000002"), "lies in a series of backups"),
                               (("--dir", ".", "--dbfilename", "avow.conf"), "SAVE would take the place of the configuration"),
                               (("--dbfilename", "avow.log"), "SAVE would take the place of logfile")):
            assert warning in attempt(node, *words, want=0), words
        node.start("--archive-dir", node.home + "/state/archive")
        cluster.wait_writable()
        assert b"lies in the node's folder 'state'" in node.call("RAFT", "DOCTOR")


def log_and_state_do_not_share_a_folder() -> None:
    """As after two moves to one new disk. The state would replace the log's CURRENT, or remove its folder."""
    with Cluster(1, namespaces=False) as cluster:
        node = stopped_with_series(cluster)
        log, state, disk = Path(node.home, "log"), Path(node.home, "state"), Path(cluster.directory, "disk")
        state.rename(disk)
        state.symlink_to(disk)
        log.rename(disk / "6379")
        log.symlink_to(disk / "6379")
        assert "'log' in dir" in attempt(node)
        (disk / "6379").rename(disk / "log")
        log.unlink()
        log.symlink_to(disk / "log")
        state.unlink()
        state.symlink_to(disk / "log")
        assert "are one folder" in attempt(node)
        state.unlink()
        state.symlink_to(disk)
        node.start()
        cluster.wait_writable()
        assert node.call("GET", "formed") == b"1"


def nothing_is_written_into_a_file_of_settings() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node, top = cluster.nodes[0], Path(cluster.directory)
        files = {"avow.conf": "include more.conf\n", "more.conf": "timeout 0\n", "users.acl": "user default on nopass\n",
                 "secret": "12345\n"}
        for name, text in files.items():
            (top / name).write_text(text)
        os.link(top / "users.acl", top / "linked")
        reads = ["--aclfile", str(top / "users.acl"), "--cluster-secret", "", "--cluster-secret-file", str(top / "secret")]
        for directive in ("--logfile", "--pidfile", "--raft-trace"):
            for name in (*files, "linked"):
                assert "would write into" in attempt(node, *reads, directive, name), (directive, name)
        assert {name: (top / name).read_text() for name in files} == files


def a_pid_or_a_trace_replaces_only_its_like() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node, top = stopped_with_series(cluster), Path(cluster.directory)
        dump, pid, trace = top / "old.rdb", top / "pid", top / "trace"
        dump.write_text("REDIS0010")
        assert "a file that is no trace" in attempt(node, "--raft-trace", str(dump))
        (top / "nowhere").symlink_to("/dev/null")
        for path in (dump, top / "nowhere"):
            node.start("--pidfile", str(path), "--raft-trace", str(trace))  # the second time over the first trace
            cluster.wait_writable()
            assert node.terminate() == 0
            assert os.path.lexists(path), path
        assert dump.read_text() == "REDIS0010"
        assert "something else than a pid" in node.log_tail(1000)
        for stale, later in (("4194304\n", None), ("\0" * 6, "1\n")):
            pid.write_text(stale)
            node.start("--pidfile", str(pid))
            cluster.wait_writable()
            assert int(pid.read_text()) == node.process.pid
            if later:
                pid.write_text(later)  # by a second node with the same setting
            assert node.terminate() == 0
            assert (pid.read_text() if pid.exists() else None) == later


def nothing_is_saved_or_restored_into_another_node_s_state() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = stopped_with_series(cluster)
        other = cluster.directory + "/other"
        shutil.copytree(node.home, other)
        before = contents(other)
        for target in (other + "/state/2", other + "/state/1/new/"):
            assert "a node's state" in check("salvage", node.home, target, want=1)
            assert "a node's state" in check("restore", cluster.directory + "/series", target, want=1)
        node.start()
        cluster.wait_writable()
        try:
            raise AssertionError(node.call("RAFT", "BACKUP", other + "/state/2027"))
        except ReplyError as e:
            assert "a node's state" in str(e), e
        assert contents(other) == before


TESTS = [
    no_setting_names_a_place_that_a_store_takes,
    paths_that_work_are_at_most_warned_of,
    log_and_state_do_not_share_a_folder,
    nothing_is_written_into_a_file_of_settings,
    a_pid_or_a_trace_replaces_only_its_like,
    nothing_is_saved_or_restored_into_another_node_s_state,
]
