"""pubsub_tests.py -- messages between the nodes of a cluster, and what they know of each other's subscribers."""
import time

from avow import Client, Cluster
from http_tests import HttpCluster, order


def with_cluster(test):
    def wrapped():
        cluster = Cluster(namespaces=False)
        try:
            cluster.form()
            test(cluster)
            cluster.check_logs()
        finally:
            cluster.close()
    wrapped.__name__ = test.__name__
    return wrapped


def subscribe(node, word, *names):
    client = Client(node.address)
    client.send(word, *names)
    for _ in names:
        client.receive()
    return client


def wait_count(node, channel, want, seconds=10):
    end = time.time() + seconds
    while time.time() < end:
        got = node.call("PUBSUB", "NUMSUB", channel)[1]
        if got == want:
            return
        time.sleep(0.01)
    raise AssertionError("node %d says %d subscribers of %s, not %d" % (node.number, got, channel, want))


def wait_patterns(node, want, seconds=10):
    end = time.time() + seconds
    while node.call("PUBSUB", "NUMPAT") != want:
        assert time.time() < end, "node %d does not learn of the %d patterns" % (node.number, want)
        time.sleep(0.01)


@with_cluster
def a_message_comes_behind_what_it_speaks_of(cluster):
    a, others = cluster.nodes[0], cluster.nodes[1:]
    listeners = [(node, subscribe(node, "SUBSCRIBE", "news")) for node in cluster.nodes]
    for node in cluster.nodes:
        wait_count(node, "news", 3)
    writer = Client(a.address)
    readers = [Client(node.address) for node in others]
    for i in range(300):
        writer.call("SET", "version", i)
        if i % 3 == 0:  # through the log
            for words in (("MULTI",), ("SET", "version", i), ("PUBLISH", "news", i)):
                writer.call(*words)
            count = writer.call("EXEC")[1]
        else:
            count = writer.call("PUBLISH", "news", i)
        assert count == 3, "published to %d" % count
        for (node, listener), reader in zip(listeners[1:], readers):
            message = listener.receive()
            assert message == [b"message", b"news", b"%d" % i], "node %d heard %r" % (node.number, message)
            got = int(reader.call("GET", "version"))
            assert got >= i, "node %d heard of %d and reads %d" % (node.number, i, got)
    for i in range(300):
        assert listeners[0][1].receive()[2] == b"%d" % i


@with_cluster
def messages_of_one_publisher_keep_their_order(cluster):
    listeners = [subscribe(node, "PSUBSCRIBE", "n*") for node in cluster.nodes]
    writer = Client(cluster.nodes[1].address)
    for i in range(5000):
        writer.send("PUBLISH", "news", i)
    for i in range(5000):
        writer.receive()
    for listener in listeners:
        for i in range(5000):
            assert listener.receive() == [b"pmessage", b"n*", b"news", b"%d" % i]


@with_cluster
def counts_follow_subscribers_and_nodes(cluster):
    a, b, c = cluster.nodes
    first = subscribe(b, "SUBSCRIBE", "x", "y")
    second = subscribe(c, "SUBSCRIBE", "x")
    subscribe_pattern = subscribe(c, "PSUBSCRIBE", "*")
    wait_count(a, "x", 2)
    wait_count(a, "y", 1)
    assert sorted(a.call("PUBSUB", "CHANNELS")) == [b"x", b"y"]
    wait_patterns(a, 1)
    assert a.call("PUBLISH", "x", "1") == 3
    second.close()
    wait_count(a, "x", 1)
    wait_count(b, "x", 1)
    b.kill()
    for node in (a, c):
        wait_count(node, "x", 0)
        wait_count(node, "y", 0)
    b.start()
    cluster.wait_writable()
    assert b.call("PUBSUB", "NUMSUB", "x") == [b"x", 0]
    wait_patterns(b, 1)  # it is told anew
    third = subscribe(b, "SUBSCRIBE", "x")
    wait_count(c, "x", 1)
    assert c.call("PUBLISH", "x", "2") == 2
    assert third.receive() == [b"message", b"x", b"2"]
    first.close()
    subscribe_pattern.close()


@with_cluster
def publish_in_a_script_counts_the_subscribers_of_all_nodes(cluster):
    a, b, c = cluster.nodes
    listeners = [subscribe(a, "SSUBSCRIBE", "news"), subscribe(a, "SUBSCRIBE", "news"), subscribe(b, "SUBSCRIBE", "news"),
                 subscribe(b, "PSUBSCRIBE", "n*")]
    wait_count(c, "news", 2)
    wait_patterns(c, 1)
    body = "local n = redis.call('PUBLISH', 'ne' .. 'ws', 'x') redis.call('rpush', 'counts', n) return {n, #ARGV}"
    assert [c.call("EVAL", body, 0) for _ in range(2)] == [[3, 0]] * 2  # begun as a read, then known to write
    assert c.call("EVALSHA", c.call("SCRIPT", "LOAD", body), 0, "news", "news") == [3, 2]
    c.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(_, ARGV) %s end)" % body)
    assert c.call("FCALL", "f", 0) == [3, 0]
    client = Client(c.address)
    assert [client.call(*words) for words in (["MULTI"], ["EVAL", body, 0], ["EXEC"])][2] == [[3, 0]]
    listeners.append(subscribe(c, "SUBSCRIBE", *range(1000)))  # too many to go with a script
    by_arguments = "return redis.call(ARGV[1], ARGV[2], 'x')"
    for name, channel, count in (("publish", "news", 3), ("publish", "no", 1), ("publish", "x", 0), ("spublish", "news", 1)):
        assert c.call("EVAL", by_arguments, 0, name, channel) == count, (name, channel)
    for listener in listeners:
        listener.close()
    a.kill()
    a.start()
    cluster.wait_ready(a)
    assert a.call("LRANGE", "counts", 0, -1) == [b"3"] * 5
    cluster.check_equal()


@with_cluster
def the_keys_that_each_script_declares_are_tracked(cluster):
    node = cluster.followers()[0]
    client, listener = Client(node.address), Client(node.address)
    client.call("CLIENT", "TRACKING", "ON", "REDIRECT", listener.call("CLIENT", "ID"))
    listener.call("SUBSCRIBE", "__redis__:invalidate")
    reads = "redis.call('GET', 'a') redis.call('GET', 'b')"
    client.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() %s end)" % reads)
    scripts = [("EVAL", reads), ("EVAL_RO", reads), ("EVALSHA", client.call("SCRIPT", "LOAD", reads)), ("FCALL", "f"),
               ("EVAL", reads + " redis.call('INCR', 'n')"), ("EVAL", "redis.call('INCR', 'n') " + reads)]
    for begin, end in (("PING", "PING"), ("MULTI", "EXEC")):
        client.call(begin)
        for key, script in enumerate(scripts):
            client.call(*script, 1, key)
        client.call(end)
        for key in range(len(scripts)):
            node.call("SET", key, "v")
            assert listener.receive()[2] == [b"%d" % key]
    client.close()
    listener.close()


def counts_heal_after_the_last_frames_were_lost() -> None:
    with HttpCluster(options=["--chaos", "yes"]) as cluster:
        c = cluster.leader()
        a, b = (node for node in cluster.nodes if node is not c)
        listener = subscribe(a, "SUBSCRIBE", "old")
        wait_count(b, "old", 1)
        wait_count(c, "old", 1)
        order(a, "cut", to=b.number)  # frames are dropped, the connections stay
        listener.call("SUBSCRIBE", "new")
        listener.call("UNSUBSCRIBE", "old")
        wait_count(c, "old", 0)
        order(a, "heal")
        wait_count(b, "new", 1, seconds=30)
        wait_count(b, "old", 0, seconds=30)
        listener.close()


TESTS = [a_message_comes_behind_what_it_speaks_of, messages_of_one_publisher_keep_their_order,
         counts_follow_subscribers_and_nodes, publish_in_a_script_counts_the_subscribers_of_all_nodes,
         the_keys_that_each_script_declares_are_tracked, counts_heal_after_the_last_frames_were_lost]
