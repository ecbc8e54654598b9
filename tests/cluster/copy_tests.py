"""copy_tests.py -- processes on copies of the directories of a cluster that runs, as from images of its disks."""

import os
import shutil
import time
from pathlib import Path

from avow import Cluster, Node, ReplyError, Skipped, can_use_namespaces, patience
from recover_tests import check
from snapshot_tests import log_says, wait_for

MARK = "refused-as-copy"


def six_machines() -> Cluster:
    if not can_use_namespaces():
        raise Skipped("needs network namespaces")
    return Cluster(count=6)


def wait_connected(node: Node, number: int) -> None:
    links = {f"connected node={to} channel={channel}" for to in {1, 2, 3} - {number} for channel in ("control", "data")}
    wait_for("it does not reach all", lambda: all(log_says(node, link) for link in links))


def form_three(cluster: Cluster) -> tuple[list[Node], list[Node]]:
    """The members, and the machines that are left. The cluster ends the processes of all."""
    everyone = cluster.nodes
    cluster.nodes = everyone[:3]
    try:
        cluster.form()
    finally:
        cluster.nodes = everyone
    for node in everyone[:3]:
        wait_connected(node, node.number)
    return everyone[:3], everyone[3:]


def copy_directory(original: Node, to: Node) -> None:
    shutil.copytree(original.home, to.home, dirs_exist_ok=True, ignore=shutil.ignore_patterns("avow.log", "output"))


def take_images(cluster: Cluster, originals: list[Node], copies: list[Node]) -> None:
    for original, copy in zip(originals, copies):
        original.pause()
        copy_directory(original, copy)
        original.resume()
    cluster.wait_writable(nodes=originals)


def check_doctor_names_the_copy(copy: Node, number: int) -> None:
    finding = b"1. Two processes run as node %d" % number
    wait_for("the doctor names no copy", lambda: copy.call("RAFT", "DOCTOR").startswith(finding))
    said = copy.call("RAFT", "DOCTOR")
    assert not any(harm in said for harm in (b"REPLACE", b"recover", b"majority", b"is down", b"sees more")), said


def write_until_ended(members: list[Node], copies: list[Node]) -> int:
    """Returns the count of acknowledged writes. No copy may serve meanwhile."""
    count = 0
    end = time.monotonic() + patience(60)
    while any(copy.running() for copy in copies):
        assert time.monotonic() < end, "a copy runs on"
        count += 1
        assert members[count % len(members)].call("INCR", "count") == count
        for copy in copies:
            try:
                raise AssertionError("copy %d serves: %r" % (copy.number, copy.call("GET", "count")))
            except (ReplyError, OSError):
                time.sleep(0.1)
    for copy in copies:
        assert copy.process.returncode == 1
        assert log_says(copy, "is a copy of a node that still runs"), copy.log_tail()
    return count


def check_unharmed(members: list[Node], count: int) -> None:
    for node in members:
        assert node.call("GET", "count") == b"%d" % count
        assert not log_says(node, "older copy"), node.log_tail(50)
        assert b"Two processes" not in node.call("RAFT", "DOCTOR")


def images_of_all_nodes_end_and_harm_nobody() -> None:
    """With the settings of their originals: only the source of a connection tells them apart."""
    with six_machines() as cluster:
        members, copies = form_three(cluster)
        take_images(cluster, members, copies)
        for original, copy in zip(members, copies):
            copy.start("--announce-host", original.host)
            check_doctor_names_the_copy(copy, original.number)
        count = write_until_ended(members, copies)
        check_unharmed(members, count)

        # A service manager starts it again, also at a moment when its original is down.
        assert members[1].terminate() == 0
        copies[1].start(wait=False)
        assert copies[1].process.wait(patience(30)) == 1
        assert MARK in copies[1].log_tail(1) and "avow-check recover" in copies[1].log_tail(1)
        members[1].start()
        cluster.wait_writable(nodes=members)
        check_unharmed(members, count)

        # Both ways out that the message names.
        check(copies[0], "recover", "--new-cluster", "--yes")
        copies[0].start()
        cluster.wait_writable(nodes=copies[:1])
        assert copies[0].call("MGET", "formed", "count") == [b"1", None]
        for name in ("log", "state"):
            shutil.rmtree(Path(copies[1].home, name))
        Path(copies[1].home, "log.mark").unlink()
        copies[1].start()
        cluster.add(copies[1], through=copies[0])
        assert not any(Path(copy.home, MARK).exists() for copy in copies[:2])
        check_unharmed(members, count)
        cluster.check_logs()


def an_image_becomes_a_cluster_of_its_own() -> None:
    """Without announce-host, the only address that it knows of itself is that of its original."""
    with six_machines() as cluster:
        members, (image, added, _) = form_three(cluster)
        for _ in range(20):  # a new member has to acknowledge entries while the old addresses are the newest in its log
            members[0].call("SET", "large", os.urandom(1 << 20))
        take_images(cluster, members[1:2], [image])
        check(image, "recover", "--new-cluster", "--yes")
        image.start("--announce-host", "")
        cluster.wait_writable(nodes=[image])
        assert image.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[0] == image.host.encode()
        added.start()
        cluster.add(added, through=image)
        assert added.call("MGET", "formed", "probe") == [b"1", b"%d" % image.number]
        assert members[0].call("GET", "probe") == b"2"
        assert not log_says(added, "node=2 address=" + members[1].host), added.log_tail(50)
        cluster.check_logs()


def images_do_not_find_each_other_while_a_member_is_down() -> None:
    """The search for that member would lead by the hints to its image, and two of them are a majority."""
    with six_machines() as cluster:
        members, copies = form_three(cluster)
        take_images(cluster, members, copies)
        members[2].kill()
        cluster.wait_writable(nodes=members[:2])
        hints = " ".join([copies[0].peer_address] * 7 + [copies[2].peer_address])  # its turn comes after a refusal
        cluster.cut(6, 1)  # else it passes for a node that has moved
        cluster.cut(6, 2)
        copies[2].start()
        for copy in copies[:2]:
            copy.start("--peer", hints)
        count = write_until_ended(members[:2], copies[:2])
        assert not log_says(copies[2], "connected node="), copies[2].log_tail()
        members[2].start()
        cluster.wait_writable(nodes=members)
        check_unharmed(members, count)
        cluster.check_logs()


def a_copy_of_before_the_last_start_is_kept_out() -> None:
    with Cluster(count=4, namespaces=False) as cluster:
        members, (copy,) = form_three(cluster)
        first, original, third = members
        assert original.terminate() == 0
        copy_directory(original, copy)
        Path(original.home, "avow.log").unlink()
        original.start()
        cluster.wait_writable(nodes=members)
        wait_connected(original, 2)
        copy.start()
        check_doctor_names_the_copy(copy, 2)
        check_unharmed(members, write_until_ended(members, [copy]))
        assert all(log_says(node, "two processes run as node 2") for node in (first, third))
        assert not log_says(original, "connection lost")
        cluster.check_logs()


def a_node_moves_away_from_a_process_that_hangs() -> None:
    """The system keeps its connections up. At its next start the old directory is the copy."""
    with Cluster(count=4, namespaces=False) as cluster:
        members, (moved,) = form_three(cluster)
        members[2].pause()
        copy_directory(members[2], moved)
        moved.start()
        cluster.wait_writable(nodes=[moved])
        wait_connected(moved, 3)
        members[2].kill()
        members[2].start()
        now = [*members[:2], moved]
        check_unharmed(now, write_until_ended(now, members[2:]))
        cluster.check_logs()


def the_secret_is_changed_node_by_node() -> None:
    with Cluster(namespaces=False) as cluster:
        cluster.form()
        leader, (first, second) = cluster.leader(), cluster.followers()
        for count, (node, serving) in enumerate([(first, leader), (second, first), (leader, leader)], 1):
            assert node.terminate() == 0
            node.start("--cluster-secret", "a new one")
            cluster.wait_writable(nodes=[serving])
            assert serving.call("INCR", "count") == count
        cluster.check_equal()
        check_unharmed(cluster.nodes, 3)
        cluster.check_logs()


TESTS = [
    images_of_all_nodes_end_and_harm_nobody,
    an_image_becomes_a_cluster_of_its_own,
    images_do_not_find_each_other_while_a_member_is_down,
    a_copy_of_before_the_last_start_is_kept_out,
    a_node_moves_away_from_a_process_that_hangs,
    the_secret_is_changed_node_by_node,
]
