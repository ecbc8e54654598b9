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
    a_pid_or_a_trace_replaces_only_its_like,
    nothing_is_saved_or_restored_into_another_node_s_state,
]
