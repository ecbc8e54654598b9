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
    nothing_is_saved_or_restored_into_another_node_s_state,
]
