"""digest_tests.py -- a state that changes by itself on one node is found, and the node healed; what
RAFT DOCTOR says.

DEBUG DAMAGE changes a bit of a row on one node alone, as memory or a disk that lies would."""
import os
import shutil
import time

from avow import Client, Cluster, ReplyError


def count_up(node, times):
    client = Client(node.address)
    for _ in range(times):
        client.call("INCR", "counter")
    client.close()


def wait_for(what, true, seconds=60):
    end = time.monotonic() + seconds
    while not true():
        assert time.monotonic() < end, what
        time.sleep(0.1)


def damage(cluster, node):
    count_up(cluster.nodes[0], 20)
    right = cluster.nodes[0].call("GET", "counter")
    assert node.call("GET", "counter") == right
    assert node.call("DEBUG", "DAMAGE", "counter") == b"OK"
    assert node.call("GET", "counter") != right


def a_node_whose_state_differs_is_quarantined_until_it_is_replaced():
    with Cluster(3, options=("--digest-every", "8"), steady_disk=True) as cluster:
        cluster.form()
        bad = cluster.leader()  # it has to hand over first
        good = [n for n in cluster.nodes if n is not bad]
        damage(cluster, bad)
        old = bad.info("raft")["raft_node_id"]
        count_up(good[0], 40)
        wait_for("quarantine", lambda: bad.info("raft")["raft_service"] == "quarantined")
        assert cluster.leader() is not bad
        assert b"quarantined" in bad.call("RAFT", "DOCTOR")
        assert b"state differs" in cluster.leader().call("RAFT", "DOCTOR")
        for restart in (False, True):
            if restart:
                bad.kill()
                bad.start()
            wait_for("quarantine", lambda: bad.info("raft").get("raft_service") == "quarantined")
            for words in (("GET", "counter"), ("SET", "a", "1"), ("INCR", "counter")):
                try:
                    raise AssertionError("a quarantined node answers %r" % bad.call(*words))
                except ReplyError as e:
                    assert "CLUSTERDOWN" in str(e) and "quarantined" in str(e), e
        count_up(good[1], 10)
        bad.kill()
        bad.wipe()
        bad.start()
        time.sleep(1)
        assert good[0].call("RAFT", "REPLACE", old, bad.peer_address, timeout=60) == b"OK"
        cluster.wait_writable()
        assert bad.info("raft")["raft_node_id"] != old
        wait_for("health", lambda: b"Nothing is wrong" in cluster.leader().call("RAFT", "DOCTOR"))
        cluster.check_equal()
        cluster.check_logs()


def with_auto_heal_a_node_whose_state_differs_comes_back_as_a_new_one():
    with Cluster(3, options=("--digest-every", "8", "--auto-heal", "yes")) as cluster:
        cluster.form()
        for bad in (cluster.leader(), cluster.nodes[0]):  # the founder among them
            old = bad.info("raft")["raft_node_id"]
            good = [n for n in cluster.nodes if n is not bad]
            damage(cluster, bad)
            count_up(good[0], 40)

            def is_back():
                try:
                    info = bad.info("raft")
                    return info["raft_node_id"] not in (old, "0") and info["raft_service"] == "full" and \
                        bad.call("GET", "counter") == good[0].call("GET", "counter")
                except (ReplyError, OSError, KeyError):
                    return False
            wait_for("node %d is back" % bad.number, is_back)
            with open("/proc/%d/comm" % bad.process.pid, encoding="ascii") as name:
                assert name.read() == os.path.basename(bad.server)[:15] + "\n"
            cluster.wait_writable()
            assert good[0].info("raft")["raft_voters"] == "3"
        cluster.check_equal()
        cluster.check_logs()


def a_node_does_not_start_anew_without_its_settings():
    with Cluster(3, options=("--digest-every", "8", "--auto-heal", "yes")) as cluster:
        cluster.form()
        good, _, bad = cluster.nodes
        for shell in ('exec "$0" <(echo maxclients 77) "$@"', 'exec "$0" - "$@" <<<"maxclients 77"'):
            bad.kill()
            bad.wrapper = ["bash", "-c", shell]
            bad.start()
            cluster.wait_writable()
            assert bad.call("CONFIG", "GET", "maxclients") == [b"maxclients", b"77"]
            assert bad.info("server")["config_file"] == ""
            old = bad.info("raft")["raft_node_id"]
            damage(cluster, bad)
            count_up(good, 40)
            wait_for("its end", lambda: not bad.running())
            assert bad.process.returncode == 1 and "its settings came from a pipe" in bad.log_tail()
            bad.start()
            wait_for("its return", lambda: bad.info("raft").get("raft_node_id", "0") not in (old, "0"))
            wait_for("health", lambda: b"Nothing is wrong" in cluster.leader().call("RAFT", "DOCTOR"))
        cluster.check_equal()


def writes_that_only_a_quarantined_voter_holds_outlive_the_leader():
    """With AVOW_OLD_SERVER the node that takes over is that build."""
    with Cluster(3, options=("--digest-every", "8")) as cluster:
        cluster.mix_in_old_build()
        cluster.form()
        one, bad, heir = cluster.nodes
        damage(cluster, bad)
        count_up(one, 40)
        wait_for("quarantine", lambda: bad.info("raft")["raft_service"] == "quarantined")
        heir.kill()
        cluster.wait_writable(nodes=[one])
        count_up(one, 40)
        one.kill()
        heir.start()
        cluster.wait_writable(nodes=[heir])
        assert heir.call("GET", "counter") == b"100"
        cluster.check_logs()


def an_older_copy_of_a_directory_is_found_out():
    with Cluster(3, options=("--auto-heal", "yes")) as cluster:
        cluster.form()
        one, two, three = cluster.nodes
        copy = os.path.join(cluster.directory, "copy")
        assert three.terminate() == 0
        shutil.copytree(three.home, copy)
        three.start()
        cluster.wait_writable()
        old = three.info("raft")["raft_node_id"]
        two.kill()
        cluster.wait_writable(nodes=[one])
        for _ in range(20):
            one.call("INCR", "counter")
        one.kill()
        three.kill()

        shutil.rmtree(three.home)
        os.rename(copy, three.home)
        two.start()
        for _ in range(2):  # it stays so when it is started again
            three.start()
            wait_for("quarantine", lambda: three.info("raft").get("raft_service") == "quarantined")
            assert b"older copy" in three.call("RAFT", "DOCTOR")
            assert b"or a copy of its directory was started" in three.call("RAFT", "DOCTOR")
            assert b"older copy" in two.call("RAFT", "DOCTOR")
            three.kill()
        three.start()
        for node in (two, three):
            try:
                raise AssertionError("acknowledged writes are forgotten: %r" % node.call("GET", "counter"))
            except ReplyError as e:
                assert str(e).startswith(("LOADING", "CLUSTERDOWN")), e

        def is_healed():
            try:
                return three.info("raft")["raft_node_id"] not in (old, "0")
            except OSError:  # it starts anew
                return False
        one.start()
        wait_for("healing", is_healed)
        cluster.wait_writable()
        for node in cluster.nodes:
            assert node.call("GET", "counter") == b"20"
        cluster.check_logs()


def the_doctor_says_what_is_wrong():
    with Cluster(3, steady_disk=True) as cluster:
        cluster.nodes[0].start()
        cluster.wait_writable(nodes=cluster.nodes[:1])
        cluster.nodes[1].start()
        assert b"belongs to no cluster" in cluster.nodes[1].call("RAFT", "DOCTOR")
        cluster.add(cluster.nodes[1])
        assert b"two voters" in cluster.nodes[0].call("RAFT", "DOCTOR")
        cluster.nodes[2].start()
        cluster.add(cluster.nodes[2])
        for node in cluster.nodes:
            wait_for("health", lambda: b"Nothing is wrong" in node.call("RAFT", "DOCTOR"))
        leader = cluster.leader()
        down, left = [n for n in cluster.nodes if n is not leader]
        number = down.info("raft")["raft_node_id"].encode()
        down.kill()
        for node in (leader, left):
            wait_for("the dead node", lambda: b"Node " + number + b" (" in node.call("RAFT", "DOCTOR"))
            text = node.call("RAFT", "DOCTOR")
            assert b"is down" in text and b"RAFT REPLACE" in text, text
        left.kill()
        wait_for("lost quorum", lambda: b"2 of 3 voters cannot be reached" in leader.call("RAFT", "DOCTOR"))
        cluster.restart_dead()
        cluster.wait_writable()
        one = cluster.followers()[0]
        number = one.info("raft")["raft_node_id"]
        assert cluster.leader().call("RAFT", "REMOVE", number) == b"OK"
        wait_for("removed", lambda: b"was removed" in one.call("RAFT", "DOCTOR"))
        wait_for("role", lambda: one.info("raft")["raft_role"] == "removed")
        try:
            raise AssertionError("a removed node answers %r" % one.call("GET", "formed"))
        except ReplyError as e:
            assert "CLUSTERDOWN" in str(e) and "removed" in str(e), e
        cluster.check_logs()


def the_doctor_names_a_voter_that_lost_its_directory():
    with Cluster(3, namespaces=False, steady_disk=True) as cluster:
        cluster.form()
        *others, emptied = cluster.nodes
        emptied.kill()
        emptied.wipe()
        emptied.start()
        cure = b"RAFT REPLACE 3 " + emptied.peer_address.encode()
        for node in others:
            wait_for("the cure", lambda: cure in node.call("RAFT", "DOCTOR"), 15)


TESTS = [the_doctor_says_what_is_wrong, the_doctor_names_a_voter_that_lost_its_directory,
         a_node_whose_state_differs_is_quarantined_until_it_is_replaced,
         with_auto_heal_a_node_whose_state_differs_comes_back_as_a_new_one,
         a_node_does_not_start_anew_without_its_settings,
         writes_that_only_a_quarantined_voter_holds_outlive_the_leader,
         an_older_copy_of_a_directory_is_found_out]
