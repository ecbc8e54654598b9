"""evict_tests.py -- a cache: with a policy, all nodes evict alike and no write is refused."""
from avow import Client, Cluster
from snapshot_tests import wait_for

MAXMEMORY = 1 << 20
VALUE = b"x" * 1000


def used(node: object) -> int:
    return int(node.info("memory")["used_memory_dataset"])  # type: ignore[attr-defined]


def a_cache_evicts_alike_on_all_nodes() -> None:
    with Cluster(3) as cluster:
        cluster.form()
        first = cluster.nodes[0]
        assert first.call("CONFIG", "SET", "maxmemory", MAXMEMORY, "maxmemory-policy", "allkeys-lru",
                          "notify-keyspace-events", "Ee") == b"OK"
        events, told, reader = (Client(first.address) for _ in range(3))
        events.call("PSUBSCRIBE", "__keyevent@0__:evicted")
        number = told.call("CLIENT", "ID")
        told.call("SUBSCRIBE", "__redis__:invalidate")
        assert reader.call("CLIENT", "TRACKING", "ON", "REDIRECT", number) == b"OK"
        assert reader.call("SET", "read", VALUE) == b"OK"
        assert reader.call("GET", "read") == VALUE

        def write(count: int, name: str) -> None:
            node = next(node for node in cluster.followers() if node.running())
            client = Client(node.address)
            for start in range(0, count, 100):
                for i in range(start, start + 100):
                    client.send("SET", "%s:%d" % (name, i), VALUE)
                for _ in range(100):
                    assert client.receive() == b"OK"  # never OOM
            client.close()

        write(5000, "a")
        assert events.receive()[2] == b"__keyevent@0__:evicted"
        assert told.receive() == [b"message", b"__redis__:invalidate", [b"read"]]
        leader = cluster.leader()
        leader.kill()
        cluster.wait_writable(nodes=[node for node in cluster.nodes if node.running()])
        write(3000, "b")  # its successor goes on
        leader.start()
        cluster.wait_ready(leader)
        cluster.wait_writable()
        cluster.check_equal()
        wait_for("within maxmemory", lambda: all(MAXMEMORY // 2 < used(node) <= MAXMEMORY for node in cluster.nodes))
        assert int(cluster.leader().info("stats")["evicted_keys"]) > 0


def keys_that_are_read_on_a_follower_stay() -> None:
    with Cluster(3, options=["--lfu-log-factor", "0", "--lfu-decay-time", "0"]) as cluster:
        cluster.form()
        leader, reader = cluster.leader(), cluster.followers()[0]
        assert leader.call("CONFIG", "SET", "maxmemory", 4 * MAXMEMORY, "maxmemory-policy", "allkeys-lfu") == b"OK"

        def write(prefix: str) -> list[str]:
            names = ["%s:%d" % (prefix, i) for i in range(200)]
            assert leader.call("MSET", *[word for name in names for word in (name, VALUE)]) == b"OK"
            return names

        def all_have_counted() -> bool:
            reader.call("MGET", *hot)
            return all(node.call("OBJECT", "FREQ", hot[-1]) >= 12 for node in cluster.nodes)

        hot = write("hot")
        wait_for("reads count on all nodes", all_have_counted)
        for batch in range(60):
            write("cold%d" % batch)
        wait_for("within maxmemory", lambda: used(leader) <= 4 * MAXMEMORY)
        assert leader.call("EXISTS", *hot) == len(hot)


TESTS = [a_cache_evicts_alike_on_all_nodes, keys_that_are_read_on_a_follower_stay]
