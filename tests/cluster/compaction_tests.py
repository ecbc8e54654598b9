"""compaction_tests.py -- gigabytes of writes, faster than compactions, on a disk that has little to spare. Needs root, and 3 GiB of
memory for that disk."""
from __future__ import annotations

import contextlib
import os
import random
import time
from typing import Iterator, Sequence

from avow import Client, Cluster, Node, ReplyError, Skipped, is_sanitized
from disk_tests import SmallDisk, needs_mounts

DISK_MIB = 3072
VALUE_BYTES = 4096
KEYS_PER_MIB = (1 << 20) // VALUE_BYTES
NOISE = os.urandom(1 << 20)
STUCK_SECONDS = 60


def value_of(key: int, version: int) -> bytes:
    at = (key * 7919 + version * 104729) % (len(NOISE) - VALUE_BYTES)
    return NOISE[at:at + VALUE_BYTES]


def call_patiently(client: Client, words: Sequence[object], seconds: float) -> bool:
    """False: the disk was full for so long."""
    end = time.monotonic() + seconds
    while True:
        try:
            client.call(*words)
            return True
        except ReplyError as e:
            assert str(e).startswith("MISCONF"), e
        if time.monotonic() >= end:
            return False
        time.sleep(0.1)


def keys_of(mib: int) -> range:
    return range(mib * KEYS_PER_MIB, (mib + 1) * KEYS_PER_MIB)


def write(client: Client, mib: int, version: int, seconds: float = STUCK_SECONDS) -> bool:
    return call_patiently(client, ["MSET", *(word for key in keys_of(mib) for word in (key, value_of(key, version)))], seconds)


def assert_values(client: Client, mibs: range, version: int) -> None:
    for key in (random.choice(keys_of(mib)) for mib in mibs):
        assert client.call("GET", key) == value_of(key, version), key


def state_mib(node: Node) -> int:
    return sum(node.tables().values()) >> 20


@contextlib.contextmanager
def node_on_small_disk(mib: int = DISK_MIB) -> Iterator[tuple[Node, Client, SmallDisk]]:
    if is_sanitized():
        raise Skipped("a sanitized node does not outrun RocksDB")
    cluster = Cluster(count=1, namespaces=False)
    node = cluster.nodes[0]
    with SmallDisk(node.home, mib) as disk, cluster:
        cluster.form()
        yield node, Client(node.address, STUCK_SECONDS), disk
        cluster.check_logs()


@needs_mounts
def overwriting_at_full_speed_does_not_fill_the_disk() -> None:
    data, versions = range(DISK_MIB // 3), 4
    with node_on_small_disk() as (node, client, _):
        for version in range(versions):
            for mib in data:
                assert write(client, mib, version), "%d MiB of data take %d for good" % (len(data), state_mib(node))
        assert_values(client, data, versions - 1)


@needs_mounts
def a_disk_that_was_filled_at_full_speed_is_left_by_deleting() -> None:
    with node_on_small_disk() as (node, client, disk):
        filled = 0
        while write(client, filled, 0, seconds=10):
            filled += 1
        assert filled > DISK_MIB // 2, filled
        disk.take(350)  # room only for the small compactions of a tight disk
        for mib in range(filled // 3):
            assert call_patiently(client, ["DEL", *keys_of(mib)], STUCK_SECONDS)
        again = range(filled // 6)
        for mib in again:
            assert write(client, mib, 1), "%d MiB stay of %d, a third of which is deleted" % (state_mib(node), filled)
        assert_values(client, again, 1)
        assert_values(client, range(filled // 3, filled), 0)


@needs_mounts
def a_disk_full_of_sets_is_left_by_deleting() -> None:
    """Their tombstones are as large as they are, and more than the disk has room for."""
    with node_on_small_disk(1300) as (node, client, _):
        filled = 0
        while call_patiently(client, ["SADD", filled, *(os.urandom(1000) for _ in range(1000))], 3):
            filled += 1
        assert filled > 400, filled
        assert call_patiently(client, ["DEL", *range(1, filled)], STUCK_SECONDS)
        end = time.monotonic() + 2 * STUCK_SECONDS
        while state_mib(node) > 300:
            assert time.monotonic() < end, "%d MiB stay of %d" % (state_mib(node), filled)
            time.sleep(0.1)
        assert write(client, 1000, 0)
        assert len(client.call("SMEMBERS", 0)) == 1000


TESTS = [overwriting_at_full_speed_does_not_fill_the_disk, a_disk_that_was_filled_at_full_speed_is_left_by_deleting,
         a_disk_full_of_sets_is_left_by_deleting]
