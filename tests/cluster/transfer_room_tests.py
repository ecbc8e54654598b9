"""transfer_room_tests.py -- the disk space of snapshots, backups and saves that do not finish."""
import glob
import os
import random
import shutil
import time

from avow import Client, Cluster, ReplyError
from disk_tests import SmallDisk, needs_mounts
from shim import DELAY, HANG, READ, SYNC, WRITE, BadDisk
from snapshot_tests import OPTIONS, log_says, miss_12_mb, wait_for, write_much

RESERVE_MIB = 128
SLOW_TRANSFERS = (*OPTIONS, "--disk-reserve", "%dmb" % RESERVE_MIB, "--snapshot-rate", "1mb", "--backup-rate", "1mb")
DISK_MIB = 512


def leave_once_a_table_comes(disk: SmallDisk, folder: str, mib: int) -> None:
    wait_for("the transfer does not begin", lambda: glob.glob(folder + "/**/*.sst", recursive=True))
    disk.resize(DISK_MIB - (disk.free() >> 20) + mib)


@needs_mounts
def a_snapshot_is_given_up_when_the_disk_fills() -> None:
    cluster = Cluster(3, namespaces=False, steady_disk=True, options=SLOW_TRANSFERS)
    laggard = cluster.nodes[2]
    incoming = os.path.join(laggard.home, "state", "incoming")
    with SmallDisk(laggard.home, DISK_MIB) as disk, cluster:
        cluster.form()
        miss_12_mb(cluster.nodes[0], laggard, random.Random(1))
        laggard.start()
        leave_once_a_table_comes(disk, incoming, RESERVE_MIB // 8)
        wait_for("it was not given up", lambda: log_says(laggard, "the disk has filled"), 30)
        wait_for("its files stay", lambda: not os.path.exists(incoming))
        for node in cluster.nodes[:2]:
            node.call("CONFIG", "SET", "snapshot-rate", "100mb")
        disk.resize(DISK_MIB)
        wait_for("no snapshot came", lambda: log_says(laggard, "a snapshot was installed"))
        cluster.check_equal(60)


@needs_mounts
def a_backup_is_given_up_when_the_disk_fills() -> None:
    cluster = Cluster(1, namespaces=False, steady_disk=True, options=SLOW_TRANSFERS)
    node = cluster.nodes[0]
    backups = os.path.join(cluster.directory, "backups")
    os.mkdir(backups)
    with SmallDisk(backups, DISK_MIB) as disk, cluster:
        cluster.form()
        write_much(node, 12, random.Random(1))
        client = Client(node.address, 60)
        client.send("RAFT", "BACKUP", disk.path)
        leave_once_a_table_comes(disk, disk.path, RESERVE_MIB // 2)
        try:
            raise AssertionError(client.receive())
        except ReplyError as e:
            assert "has filled meanwhile" in str(e), e
        assert disk.written() < 1000


@needs_mounts
def a_backup_that_hangs_does_not_keep_the_node_s_disk_full() -> None:
    """Its checkpoint has the files of what was deleted since."""
    cluster = Cluster(1, namespaces=False, steady_disk=True, options=(*OPTIONS, "--disk-reserve", "%dmb" % RESERVE_MIB))
    node, far = cluster.nodes[0], os.path.join(cluster.directory, "far")
    os.mkdir(far)
    with SmallDisk(node.home, 2 * DISK_MIB) as disk, cluster:
        def checkpoint_tables() -> set[str]:
            return {os.path.basename(path) for path in node.tables() if "/checkpoint" in path}

        def own_bytes() -> int:
            """Without the checkpoint's files: the trash keeps its names for them until the checkpoint goes."""
            held = checkpoint_tables()
            return sum(size for path, size in node.tables().items()
                       if "/checkpoint" not in path and not ("/trash/" in path and os.path.basename(path) in held))

        def fill_up() -> None:
            disk.settle()
            disk.resize((shutil.disk_usage(disk.path).used >> 20) + RESERVE_MIB * 3 // 4)
            wait_for("there is still room", lambda: node.info("raft")["raft_disk_space"] == "low")

        far_disk = BadDisk(node, directory=far)
        cluster.form()
        write_much(node, 120, random.Random(1))
        far_disk.set(HANG, WRITE, "backups/part-1/state/")
        client = Client(node.address, 120)
        client.send("RAFT", "BACKUP", far + "/backups")
        wait_for("nothing is copied", lambda: far_disk.hits > 0)
        node.call("FLUSHALL")
        wait_for("it is not flushed", lambda: own_bytes() < 1 << 20)
        fill_up()
        wait_for("the files stay", lambda: not checkpoint_tables(), 40)
        wait_for("the trash keeps them", lambda: own_bytes() < 1 << 20)
        cluster.wait_writable(60)
        far_disk.heal()
        try:
            raise AssertionError(client.receive())
        except ReplyError as e:
            assert "the disk of this node has filled" in str(e), e
        fill_up()
        assert node.call("RAFT", "BACKUP", far + "/backups").startswith(b"OK ")  # full from the start
        cluster.check_logs()


def the_file_of_a_killed_save_goes_at_the_next_start() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        disk, file = BadDisk(node), os.path.join(node.home, "dump.rdb")
        cluster.form()
        node.call("SAVE")
        disk.set(HANG, SYNC, "dump.rdb.part")
        node.call("BGSAVE")
        wait_for("nothing is written", lambda: os.path.exists(file + ".part") and os.path.getsize(file + ".part") > 0)
        node.kill()
        disk.heal()
        node.start()
        cluster.wait_ready(node)
        assert glob.glob(file + "*") == [file]


def a_save_ends_in_the_middle_of_a_large_list() -> None:
    """The list is read once before any of it is written: for half a minute on this disk."""
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        for _ in range(20):
            node.call("RPUSH", "list", *(os.urandom(300) for _ in range(1000)))
        disk.set(DELAY, READ, "state/checkpoint", 20)

        def begin() -> None:
            before = disk.hits
            node.call("BGSAVE")
            wait_for("nothing is read", lambda: disk.hits > before + 60)

        begin()
        node.call("BGSAVE", "CANCEL")
        wait_for("it goes on", lambda: node.info("persistence")["rdb_bgsave_in_progress"] == "0", 10)
        begin()
        assert node.terminate(10) == 0
        assert not glob.glob(node.home + "/dump.rdb*")


def the_log_gives_space_back_during_a_long_save() -> None:
    """The writes find the node at rest, when it does that in another thread."""
    with Cluster(1, namespaces=False, options=OPTIONS) as cluster:
        node = cluster.nodes[0]
        disk = BadDisk(node)
        cluster.form()
        disk.set(HANG, SYNC, "dump.rdb.part")
        node.call("BGSAVE")
        time.sleep(6)
        for _ in range(80):
            node.call("SET", "noise", os.urandom(1 << 20))
        wait_for("old entries stay", lambda: int(node.info("raft")["raft_log_disk_bytes"]) < 30 << 20, 20)
        assert node.info("persistence")["rdb_bgsave_in_progress"] == "1"


TESTS = [a_snapshot_is_given_up_when_the_disk_fills, a_backup_is_given_up_when_the_disk_fills,
         the_file_of_a_killed_save_goes_at_the_next_start, a_save_ends_in_the_middle_of_a_large_list,
         the_log_gives_space_back_during_a_long_save, a_backup_that_hangs_does_not_keep_the_node_s_disk_full]
