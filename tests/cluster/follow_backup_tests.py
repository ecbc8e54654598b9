"""follow_backup_tests.py -- saves, backups and restores of a cluster that follows a server."""
from __future__ import annotations

import subprocess
from pathlib import Path

import shim
from avow import Client, Cluster, Node, ReplyError
from backup_tests import Restored, backup
from follow_tests import is_connected, refusal, wait_until
from import_tests import Source, sources

OPTIONS = ("--repl-diskless-sync-delay", "0", "--enable-debug-command", "yes")


def half_a_copy_is_not_saved() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *OPTIONS, "--rdbcompression", "no") as source:
        cluster.form()
        node = cluster.nodes[0]
        node.call("SAVE")
        file = Path(node.home, "dump.rdb")
        whole = file.read_bytes()
        source.client.call("DEBUG", "POPULATE", 2000, "key", 20000)
        source.client.call("CONFIG", "SET", "rdb-key-save-delay", 50000)
        node.call("REPLICAOF", *source.address)
        try:
            wait_until(lambda: refusal(node, "DBSIZE").startswith("LOADING"), "no copy begins")
            assert "in the middle of a copy" in refusal(node, "SAVE")
            assert "in the middle of a copy" in refusal(node, "RAFT", "BACKUP", cluster.directory + "/series")
            done = subprocess.run(["redis-cli", "-p", str(node.port), "--rdb", cluster.directory + "/taken.rdb"],
                                  capture_output=True, text=True, timeout=60, check=False)
            assert done.returncode != 0 and "in the middle of a copy" in done.stderr, done
            assert file.read_bytes() == whole
        finally:
            node.call("REPLICAOF", "NO", "ONE")  # the source ends its child with the connection
        assert node.call("SAVE") == b"OK"
        wait_until(lambda: "only a part of the source's data" in node.log_tail(100), "the log does not tell")


def the_doctor_knows_of_half_a_copy_and_of_too_much_data() -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *OPTIONS, "--rdbcompression", "no") as source:
        cluster.form()
        node = cluster.nodes[0]

        def tells(words: str) -> bool:
            return words in node.call("RAFT", "DOCTOR").decode()

        def begin_copy() -> None:
            source.client.call("CONFIG", "SET", "rdb-key-save-delay", 50000)
            node.call("REPLICAOF", *source.address)
            wait_until(lambda: refusal(node, "DBSIZE").startswith("LOADING"), "no copy begins")

        source.client.call("DEBUG", "POPULATE", 500, "key", 20000)
        begin_copy()
        node.call("REPLICAOF", "NO", "ONE")
        assert tells("only a part")
        node.call("REPLICAOF", "NO", "ONE")
        assert not tells("only a part")
        begin_copy()
        node.call("REPLICAOF", "127.0.0.1", 1)
        assert tells("only a part")

        source.client.call("CONFIG", "SET", "rdb-key-save-delay", 0)
        node.call("REPLICAOF", *source.address)
        wait_until(lambda: is_connected(node), "it does not follow")
        assert not tells("REPLICAOF")
        node.call("CONFIG", "SET", "maxmemory", "1mb")
        assert tells("after REPLICAOF NO ONE writes that grow are refused")
        node.call("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        assert tells("after REPLICAOF NO ONE keys are evicted")
        node.call("REPLICAOF", "NO", "ONE")
        assert not tells("REPLICAOF")


def begin_copy_while_backup_waits(at: str) -> None:
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *OPTIONS, "--rdbcompression", "no") as source:
        node = cluster.nodes[0]
        series = Path(cluster.directory, "series")
        disk = shim.BadDisk(node, directory=cluster.directory)
        cluster.form()
        source.client.call("DEBUG", "POPULATE", 2000, "key", 20000)
        source.client.call("CONFIG", "SET", "rdb-key-save-delay", 50000)
        disk.set(shim.HANG, shim.SYNC, at)
        asking = Client(node.address)
        asking.send("RAFT", "BACKUP", str(series))
        wait_until(lambda: disk.hits > 0, "no backup begins")
        node.call("REPLICAOF", *source.address)
        try:
            wait_until(lambda: refusal(node, "DBSIZE").startswith("LOADING"), "no copy begins")
            disk.heal()
            raise AssertionError(f"half a copy was backed up: {asking.receive()!r}")
        except ReplyError as e:
            assert "in the middle of a copy" in str(e), e
        finally:
            node.call("REPLICAOF", "NO", "ONE")
        assert [path.name for path in series.iterdir()] == ["SERIES"]


def a_copy_that_begins_during_a_backup_is_not_backed_up() -> None:
    begin_copy_while_backup_waits("series")  # the state has a part of it
    begin_copy_while_backup_waits("node-1/state/checkpoint")  # the log behind the state has


def follow_and_back_up(node: Node, source: Source, series: str, value: bytes) -> None:
    source.client.call("SET", "key", value)
    node.call("REPLICAOF", *source.address)
    wait_until(lambda: is_connected(node), "it does not follow")
    backup(node, series)
    node.call("REPLICAOF", "NO", "ONE")
    source.client.call("FLUSHALL")


def what_is_restored_is_not_replaced_by_the_source() -> None:
    """Also if the cluster came from a restore itself."""
    with Cluster(1, namespaces=False) as cluster, Source(sources()[0], *OPTIONS) as source:
        cluster.form()
        follow_and_back_up(cluster.nodes[0], source, cluster.directory + "/first", b"one")
        with Restored(cluster.directory + "/first") as first:
            assert first.info("replication")["role"] == "master" and first.call("GET", "key") == b"one"
            follow_and_back_up(first, source, cluster.directory + "/second", b"two")
        with Restored(cluster.directory + "/second") as second:
            assert second.call("APPEND", "key", "!") == 4


TESTS = [half_a_copy_is_not_saved, a_copy_that_begins_during_a_backup_is_not_backed_up,
         what_is_restored_is_not_replaced_by_the_source, the_doctor_knows_of_half_a_copy_and_of_too_much_data]
