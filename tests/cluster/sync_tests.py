"""sync_tests.py -- the main thread syncs the log itself, and nobody waits if that takes long (src/server/run.h)."""
import random
import time
from concurrent.futures import ThreadPoolExecutor

from avow import ONE_LEADER, Client, Cluster, Node, fresh_seed, patience
from bad_disk_tests import log_count, with_bad_disks
from http_tests import HttpCluster, order
from shim import HANG, LIE, SYNC, BadDisk
from snapshot_tests import wait_for

QUIET_SECONDS = 0.06  # three times CONSENSUS_LATELY_US
IN_ONE_THREAD = (*ONE_LEADER, "--io-threads", "1")  # beside I/O threads the log writer makes all syncs


def in_place(node: Node) -> int:
    return int(node.info("raft")["raft_log_syncs_in_place"])


def make_quick(cluster: Cluster) -> None:
    """Whatever this machine's disk is like."""
    for node in cluster.nodes:
        node.disk.set(LIE, SYNC, "log/")


def syncs_in_place(cluster: Cluster, *requests: tuple[Node, str]) -> list[int]:
    """Of the leader and of all followers, while the requests are made 500 times, one after the other."""
    nodes = [cluster.leader(), *cluster.followers()]
    clients = [(Client(node.address), text.split()) for node, text in requests]
    before = [in_place(node) for node in nodes]
    time.sleep(QUIET_SECONDS)
    for _ in range(500):
        for client, words in clients:
            client.call(*words)
    counts = [in_place(node) - count for node, count in zip(nodes, before)]
    for client, _ in clients:
        client.close()
    return [counts[0], sum(counts[1:])]


def only_who_has_nothing_but_writes_syncs_in_place() -> None:
    def scenario(cluster: Cluster) -> None:
        make_quick(cluster)
        leader, follower = cluster.leader(), cluster.followers()[0]
        for origin in (leader, follower):
            counts = syncs_in_place(cluster, (origin, "INCR n"))
            assert min(counts) > 100, counts
        for other in ((leader, "GET n"), (follower, "GET n"), (leader, "PING"), (follower, "INCR n")):
            counts = syncs_in_place(cluster, other, (leader, "INCR n"))
            assert counts[0] < 50, (other[1], counts)  # a few after a pause of this machine
        assert leader.call("GET", "n") == b"3500"

        client, before = Client(leader.address), [in_place(node) for node in cluster.nodes]
        time.sleep(QUIET_SECONDS)
        for batch in range(200):
            client.socket.sendall(b"*2\r\n$4\r\nINCR\r\n$4\r\nmany\r\n" * 100)
            assert [client.receive() for _ in range(100)][-1] == 100 * (batch + 1)
        counts = [in_place(node) - count for node, count in zip(cluster.nodes, before)]
        assert max(counts) < 50, counts
    with_bad_disks(scenario, options=IN_ONE_THREAD)


def with_one_thread_no_sync_is_in_place() -> None:
    def scenario(cluster: Cluster) -> None:
        make_quick(cluster)
        assert syncs_in_place(cluster, (cluster.leader(), "INCR n")) == [0, 0]
    with_bad_disks(scenario, options=["--loops", "1"])


def a_single_voter_with_io_threads_reads_while_it_syncs() -> None:
    options = ["--io-threads", "1", "--io-threads-load", "0"]
    with Cluster(1, namespaces=False, options=options) as cluster, ThreadPoolExecutor(1) as pool:
        node = cluster.nodes[0]
        node.disk = BadDisk(node, False)
        cluster.form()
        make_quick(cluster)
        assert syncs_in_place(cluster, (node, "INCR n"))[0] >= 500
        node.call("CONFIG", "SET", "io-threads", 3)
        wait_for("no I/O thread is at work", lambda: node.info("server")["io_threads_active"] == "1", 10)
        assert syncs_in_place(cluster, (node, "INCR n"))[0] == 0
        batches = int(node.info("raft")["raft_batches"])
        node.disk.set(HANG, SYNC, "log/")
        try:
            written = pool.submit(node.call, "INCR", "n")
            wait_for("the write has not come", lambda: int(node.info("raft")["raft_batches"]) > batches, 10)
            assert node.call("GET", "n") == b"1000"
            assert not written.done()
        finally:
            node.disk.heal()
        assert written.result() == 1001


def a_single_voter_leaves_syncs_to_the_log_writer_while_others_read() -> None:
    with Cluster(1, namespaces=False, options=["--io-threads", "1"]) as cluster:
        node = cluster.nodes[0]
        node.disk = BadDisk(node, False)
        cluster.form()
        make_quick(cluster)
        count = syncs_in_place(cluster, (node, "GET n"), (node, "INCR n"))[0]
        assert count < 50, count  # a few after a pause of this machine
        assert syncs_in_place(cluster, (node, "INCR n"))[0] >= 500
        before, lone = in_place(node), Client(node.address)
        wait_for("others are connected", lambda: b"connected_clients:1\r" in lone.call("INFO", "clients"), 10)
        for number in range(1000, 1100):
            assert int(lone.call("GET", "n")) == number
            lone.call("INCR", "n")
        lone.close()
        assert in_place(node) >= before + 100


def hang_in_place(cluster: Cluster, victim: Node, meanwhile) -> bool:
    """Its next sync hangs, and its clients are served all the same. Whether that one was the main thread's.
    For ONE_LEADER: in a new term it would serve nobody until that is on its disk."""
    make_quick(cluster)
    client = Client(victim.address, patience(5))
    for _ in range(100):
        count = client.call("INCR", "n")
    cluster.wait_persisted()
    time.sleep(QUIET_SECONDS)
    before = victim.info("raft")
    time.sleep(QUIET_SECONDS)
    victim.disk.set(HANG, SYNC, "log/")
    assert client.call("INCR", "n") == count + 1
    assert client.call("GET", "n") == b"%d" % (count + 1)
    assert victim.call("EVAL", "return redis.call('INCR', 'n')", 0) == count + 2
    assert victim.info("raft")["raft_log_syncs"] == before["raft_log_syncs"], "no sync hangs"
    client.close()
    meanwhile()
    victim.disk.set(LIE, SYNC, "log/")
    if not victim.running() or log_count(victim, "stopping"):
        return True
    wait_for("the sync is not back", lambda: victim.info("raft")["raft_log_syncs"] != before["raft_log_syncs"], 10)
    return in_place(victim) > int(before["raft_log_syncs_in_place"])


def clients_are_served_while_a_sync_in_place_hangs() -> None:
    def scenario(cluster: Cluster) -> None:
        for choose in (cluster.leader, lambda: cluster.followers()[0]):
            assert any(hang_in_place(cluster, choose(), lambda: None) for _ in range(10)), "none was in place"
        cluster.check_equal()
        cluster.check_logs()
    with_bad_disks(scenario, options=IN_ONE_THREAD)


def a_node_begins_to_stop_while_its_sync_hangs() -> None:
    def scenario(cluster: Cluster) -> None:
        victim = cluster.leader()

        def stop() -> None:
            victim.process.terminate()
            wait_for("it does not stop", lambda: log_count(victim, "stopping") > 0, 10)
            cluster.wait_writable(10, [node for node in cluster.nodes if node is not victim])
        hang_in_place(cluster, victim, stop)
        assert victim.process.wait(20) == 0
        victim.start()
        cluster.check_equal()
    with_bad_disks(scenario, options=IN_ONE_THREAD)


def the_threads_change_places_again_and_again() -> None:
    """Without the shim, so that the sanitizers see it."""
    seed = fresh_seed()
    print("    seed", seed)
    chance = random.Random(seed)
    with HttpCluster(options=["--chaos", "yes", "--election-ticks", "200"]) as cluster, ThreadPoolExecutor(1) as pool:
        client, until = Client(cluster.leader().address), time.monotonic() + 8

        def count() -> int:
            expected = 0
            while time.monotonic() < until:
                expected += 1
                assert client.call("EVAL", "redis.call('RPUSH', 'l', 1) return redis.call('INCR', 'n')", 0) == expected
            return expected
        counted = pool.submit(count)
        while not counted.done():
            node = chance.choice(cluster.nodes)
            order(node, "slow_disk", ms=chance.randrange(3, 40))
            time.sleep(0.01)
            order(node, "slow_disk", ms=0)
            time.sleep(chance.random() / 10)
        client.close()
        for node in cluster.nodes:
            assert node.call("LLEN", "l") == counted.result() > 0
        print("    %d writes; syncs in place:" % counted.result(), *map(in_place, cluster.nodes))
        cluster.check_equal()


TESTS = [
    only_who_has_nothing_but_writes_syncs_in_place, with_one_thread_no_sync_is_in_place,
    clients_are_served_while_a_sync_in_place_hangs, a_node_begins_to_stop_while_its_sync_hangs,
    the_threads_change_places_again_and_again, a_single_voter_with_io_threads_reads_while_it_syncs,
    a_single_voter_leaves_syncs_to_the_log_writer_while_others_read,
]
