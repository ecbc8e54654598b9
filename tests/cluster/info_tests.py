"""info_tests.py -- what clients, exporters and balancers read from INFO and ROLE of Redis."""
import os
import socket
import time

from avow import ONE_LEADER, SERVER, Client, Cluster
from config_tests import refused
from http_tests import HttpCluster, samples
from snapshot_tests import wait_for

# INFO everything of Redis 7.0.15, but for statistics by command, error and database.
FIELDS = """
    redis_version redis_git_sha1 redis_git_dirty redis_build_id redis_mode os arch_bits monotonic_clock
    multiplexing_api atomicvar_api gcc_version process_id process_supervised run_id tcp_port server_time_usec
    uptime_in_seconds uptime_in_days hz configured_hz lru_clock executable config_file io_threads_active
    connected_clients cluster_connections maxclients client_recent_max_input_buffer client_recent_max_output_buffer
    blocked_clients tracking_clients clients_in_timeout_table used_memory used_memory_human used_memory_rss
    used_memory_rss_human used_memory_peak used_memory_peak_human used_memory_peak_perc used_memory_overhead
    used_memory_startup used_memory_dataset used_memory_dataset_perc allocator_allocated allocator_active
    allocator_resident total_system_memory total_system_memory_human used_memory_lua used_memory_vm_eval
    used_memory_lua_human used_memory_scripts_eval number_of_cached_scripts number_of_functions number_of_libraries
    used_memory_vm_functions used_memory_vm_total used_memory_vm_total_human used_memory_functions
    used_memory_scripts used_memory_scripts_human maxmemory maxmemory_human maxmemory_policy allocator_frag_ratio
    allocator_frag_bytes allocator_rss_ratio allocator_rss_bytes rss_overhead_ratio rss_overhead_bytes
    mem_fragmentation_ratio mem_fragmentation_bytes mem_not_counted_for_evict mem_replication_backlog
    mem_total_replication_buffers mem_clients_slaves mem_clients_normal mem_cluster_links mem_aof_buffer
    mem_allocator active_defrag_running lazyfree_pending_objects lazyfreed_objects loading async_loading
    current_cow_peak current_cow_size current_cow_size_age current_fork_perc current_save_keys_processed
    current_save_keys_total rdb_changes_since_last_save rdb_bgsave_in_progress rdb_last_save_time
    rdb_last_bgsave_status rdb_last_bgsave_time_sec rdb_current_bgsave_time_sec rdb_saves rdb_last_cow_size
    rdb_last_load_keys_expired rdb_last_load_keys_loaded aof_enabled aof_rewrite_in_progress aof_rewrite_scheduled
    aof_last_rewrite_time_sec aof_current_rewrite_time_sec aof_last_bgrewrite_status aof_rewrites
    aof_rewrites_consecutive_failures aof_last_write_status aof_last_cow_size module_fork_in_progress
    module_fork_last_cow_size total_connections_received total_commands_processed instantaneous_ops_per_sec
    total_net_input_bytes total_net_output_bytes total_net_repl_input_bytes total_net_repl_output_bytes
    instantaneous_input_kbps instantaneous_output_kbps instantaneous_input_repl_kbps instantaneous_output_repl_kbps
    rejected_connections sync_full sync_partial_ok sync_partial_err expired_keys expired_stale_perc
    expired_time_cap_reached_count expire_cycle_cpu_milliseconds evicted_keys evicted_clients
    total_eviction_exceeded_time current_eviction_exceeded_time keyspace_hits keyspace_misses pubsub_channels
    pubsub_patterns pubsubshard_channels latest_fork_usec total_forks migrate_cached_sockets
    slave_expires_tracked_keys active_defrag_hits active_defrag_misses active_defrag_key_hits
    active_defrag_key_misses total_active_defrag_time current_active_defrag_time tracking_total_keys
    tracking_total_items tracking_total_prefixes unexpected_error_replies total_error_replies
    dump_payload_sanitizations total_reads_processed total_writes_processed io_threaded_reads_processed
    io_threaded_writes_processed reply_buffer_shrinks reply_buffer_expands role connected_slaves
    master_failover_state master_replid master_replid2 master_repl_offset second_repl_offset repl_backlog_active
    repl_backlog_size repl_backlog_first_byte_offset repl_backlog_histlen used_cpu_sys used_cpu_user
    used_cpu_sys_children used_cpu_user_children used_cpu_sys_main_thread used_cpu_user_main_thread cluster_enabled
""".split()


def replicas(node):
    info = node.info("replication")
    return [dict(pair.split("=") for pair in info["slave%d" % i].split(",")) for i in range(int(info["connected_slaves"]))]


def info_has_the_fields_of_redis_and_says_the_same_server_on_every_node():
    with Cluster(3) as cluster:
        cluster.form()
        nodes = cluster.nodes
        for node in nodes:
            info = node.info("everything")
            assert [name for name in FIELDS if name not in info] == []
        assert len({node.info("server")["run_id"] for node in nodes}) == 1
        assert len({node.info("server")["node_run_id"] for node in nodes}) == 3
        before = nodes[0].info("server")["run_id"]

        node = nodes[0]
        node.call("CONFIG", "RESETSTAT")
        node.call("SET", "there", "1")
        for key in ("there", "there", "gone"):
            node.call("GET", key)
        node.call("GETEX", "gone")
        node.call("WATCH", "there", "gone")
        stats = node.info("stats")
        assert (stats["keyspace_hits"], stats["keyspace_misses"]) == ("2", "2")

        for node in nodes:
            assert len(replicas(node)) == 2
            assert {int(r["port"]) for r in replicas(node)} == {n.port for n in nodes if n is not node}
            role = node.call("ROLE")
            assert role[0] == b"master"
            assert [int(r[1]) for r in role[2]] == [int(r["port"]) for r in replicas(node)]
        cluster.leader().call("SET", "there", "2")
        assert cluster.leader().call("WAIT", "2", "5000") == 2
        nodes[2].kill()
        end = time.monotonic() + 20
        while len(replicas(nodes[0])) != 1 or len(replicas(nodes[1])) != 1:
            assert time.monotonic() < end, "a dead node is still called a replica"
            time.sleep(0.1)
        nodes[2].start()
        cluster.wait_writable()
        assert nodes[2].info("server")["run_id"] == before


def one_setting_chooses_between_the_answers_of_redis_7_0_and_later_ones() -> None:
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        node, client = cluster.nodes[0], Client(cluster.nodes[1].address)
        assert node.info("server")["redis_version"] == "8.8.0" and b"8.8.0" in node.call("HELLO")
        assert refused(client, "JSON.GET", "k").endswith("(AvowDB has no JSON documents)")
        for fields, consumers, error in ((20, 0, "UNBLOCKED"), (32, 1, "NOGROUP")):
            client.call("XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
            assert len(client.call("XINFO", "STREAM", "s")) == fields
            assert client.call("XREADGROUP", "GROUP", "g", "c", "STREAMS", "s", ">") is None
            assert len(client.call("XINFO", "CONSUMERS", "s", "g")) == consumers
            client.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "s", ">")
            wait_for("it does not wait", lambda: cluster.nodes[1].info("clients")["blocked_clients"] == "1")
            node.call("DEL", "s")
            assert refused(client, "PING").startswith(error) and client.receive() == b"PONG"
            node.call("CONFIG", "SET", "newer-replies", "yes")
        cluster.check_equal()


def slots_and_times_to_live_are_counted_across_a_kill() -> None:
    with Cluster(1, namespaces=False, options=["--cluster-enabled", "yes"]) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("MSET", *(word for i in range(2000) for word in ("{tag}%d" % i, "v")))
        node.call("SET", "a", "v", "EX", 1000)
        node.call("SAVE")
        node.call("SET", "{tag}b", "v", "EX", 3000)
        node.kill()
        node.start()
        cluster.wait_writable()
        client = Client(node.address)
        slot = client.call("CLUSTER", "KEYSLOT", "tag")
        assert client.call("CLUSTER", "COUNTKEYSINSLOT", slot) == 2001
        assert client.call("CLUSTER", "SLOT-STATS", "ORDERBY", "KEY-COUNT", "LIMIT", 1) == [[slot, [b"key-count", 2001]]]
        assert 1900000 < int(node.info("keyspace")["db0"].split("avg_ttl=")[1]) <= 2000000
        assert len({client.call("RANDOMKEY") for _ in range(200)}) > 150
        script = "redis.call('INCR', 'n') local keys = {} for i = 1, 200 do keys[i] = redis.call('RANDOMKEY') end return keys"
        assert len(set(client.call("EVAL", script, 0))) > 150


def codes_of_errors_that_scripts_make_up_break_no_reader() -> None:
    with HttpCluster(1) as cluster:
        node = cluster.nodes[0]
        node.call("CONFIG", "RESETSTAT")
        # The first two are cut in the middle of a letter.
        for code in ("\u0436" * 12, "\u0436" * 11 + "\u00e4", "\u00c4", "\u00d6", "a:b", "a#b"):
            refused(node, "EVAL", "return {err = ARGV[1]}", 0, (code + " text").encode())
        lines = node.call("INFO", "errorstats").decode().split()[2:]
        assert lines == ["errorstat_%s?:count=2" % ("\u0436" * 11), "errorstat_\u00c4:count=1", "errorstat_\u00d6:count=1",
                         "errorstat_a_b:count=2"], lines
        metrics = samples(node)
        assert [metrics['avow_errors_total{code="%s"}' % code] for code in ("?" * 23, "??", "a:b")] == [2, 2, 1]


def info_tells_of_the_process_and_of_full_copies() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        info = node.info("server")
        assert info["process_supervised"] == "no" and os.path.isabs(info["executable"]), info
        assert os.path.samefile(info["executable"], SERVER)
        for count, words in enumerate((["SYNC"], ["PSYNC", "?", "-1"]), 1):
            with socket.create_connection(node.address, 20) as replica:
                replica.sendall(" ".join(words).encode() + b"\r\n")
                assert any(line.startswith(b"$") for line in replica.makefile("rb"))
            assert node.info("stats")["sync_full"] == str(count)
        node.call("CONFIG", "RESETSTAT")
        assert node.info("stats")["sync_full"] == "0"

        def children_s() -> float:
            return sum(float(value) for name, value in node.info("cpu").items() if name.endswith("_children"))

        with socket.create_server(("127.0.0.1", 0)) as source:
            source.settimeout(20)
            node.call("REPLICAOF", *source.getsockname())
            with source.accept()[0]:
                node.call("REPLICAOF", "NO", "ONE")
                wait_for("the time of the process that followed is not told", lambda: children_s() > 0)


def a_node_that_nobody_asks_learns_of_changed_members() -> None:
    """A transaction cannot wait for the list, and any other INFO would fetch it."""
    with Cluster(namespaces=False, options=ONE_LEADER) as cluster:
        cluster.form()
        leader, (node, gone) = cluster.leader(), cluster.followers()
        client = Client(node.address)
        wait_for("it does not know all", lambda: node.info("raft")["raft_voters"] == "3")
        time.sleep(0.3)  # a node that has joined asks until it knows the leader's address
        leader.call("RAFT", "REMOVE", gone.info("raft")["raft_node_id"])

        def knows() -> bool:
            return b"raft_voters:2" in [client.call(*line.split()) for line in ("MULTI", "INFO raft", "EXEC")][2][0]

        wait_for("a transaction tells of the members of before", knows, 10)


TESTS = [a_node_that_nobody_asks_learns_of_changed_members,
         slots_and_times_to_live_are_counted_across_a_kill,
         codes_of_errors_that_scripts_make_up_break_no_reader,
         info_tells_of_the_process_and_of_full_copies,
         one_setting_chooses_between_the_answers_of_redis_7_0_and_later_ones,
         info_has_the_fields_of_redis_and_says_the_same_server_on_every_node]
