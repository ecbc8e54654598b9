"""tracking_tests.py -- a client's cache is right if it drops what CLIENT TRACKING invalidates."""
import contextlib
from typing import Sequence

from avow import Client, Cluster, Node, ReplyError, encode, patience

Commands = Sequence[Sequence[object]]


class Tracker(Client):
    def __init__(self, node: Node, *options: str) -> None:
        super().__init__(node.address)
        self.listener = Client(node.address)
        self.call("CLIENT", "TRACKING", "ON", "REDIRECT", self.listener.call("CLIENT", "ID"), *options)
        self.listener.call("SUBSCRIBE", "__redis__:invalidate")

    def told(self) -> list[object]:
        """Of all writes that have been answered."""
        self.call("DBSIZE")
        self.listener.send("PING")
        return [message[2] for message in iter(self.listener.receive, [b"pong", b""])]


def in_exec(commands: Commands) -> Commands:
    return [["MULTI"], *commands, ["EXEC"]]


def in_script(commands: Commands) -> Commands:
    return [["EVAL", " ".join("redis.call%r" % (tuple(words),) for words in commands), 0]]


def reads_and_writes_of_one_request_count_in_their_order() -> None:
    """With NOLOOP a client keeps what it has read behind its own write."""
    write, read = ["INCR", "k"], ["GET", "k"]
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        for options in ([], ["NOLOOP"]):
            tracker = Tracker(cluster.followers()[0], *options)
            for steps, own, foreign in (([write, read], 0, 1), ([read, write], 1, 0), ([write, read, write, read], 1, 1)):
                for commands in (steps, in_exec(steps), in_script(steps), in_exec(in_script(steps)),
                                 in_exec([steps[0], *in_script(steps[1:])])):
                    for words in commands:
                        tracker.call(*words)
                    assert tracker.told() == [[b"k"]] * (0 if options else own), (options, commands)
                    cluster.nodes[0].call(*write)
                    assert tracker.told() == [[b"k"]] * foreign, (options, commands)
        tracker.call("EVAL", "redis.call('INCR', 'k') for i = 1, 300 do redis.call('GET', ARGV[1]) end", 0, "k" * 60000)
        assert tracker.told() == [None], "too many names to keep: it drops all"
        cluster.check_equal()


def a_node_that_is_cut_off_invalidates_all_keys() -> None:
    """It still answers PING, by which libraries judge whether their cache is good."""
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        for choose in (cluster.leader, lambda: cluster.followers()[0]):
            node = choose()
            tracker, others = Tracker(node), [other for other in cluster.nodes if other is not node]
            tracker.call("GET", "k")
            for other in others:
                other.pause()
            assert tracker.listener.receive() == [b"message", b"__redis__:invalidate", None]
            for other in others:
                other.resume()
            cluster.wait_writable()


def client_caching_is_for_the_next_request_or_the_rest_of_its_transaction() -> None:
    """Also if that request is refused. As Redis 7.0 does."""
    cases = (("SAY, GET k", True), ("SAY, CLIENT ID, GET k", True), ("SAY, MULTI, GET j, GET k, EXEC", True),
             ("SAY, NOSUCH, GET k", False), ("SAY, GET, GET k", False), ("SAY, MULTI, EXEC now, GET k", False),
             ("MULTI, SAY, GET j, GET k, EXEC", True), ("MULTI, SAY, SET j 1, GET k, EXEC", True),
             ("MULTI, GET k, SAY, EXEC", False), ("MULTI, SAY, GET j, EXEC, GET k", False),
             ("SAY, MULTI, CLIENT TRACKING OFF, ON, GET k, EXEC", False))
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        for mode, word in (("OPTIN", "YES"), ("OPTOUT", "NO")):
            for text, is_meant in cases:
                tracker = Tracker(node, mode)
                long = {"SAY": "CLIENT CACHING " + word,
                        "ON": "CLIENT TRACKING ON %s REDIRECT %d" % (mode, tracker.call("CLIENT", "GETREDIR"))}
                for words in text.split(", "):
                    with contextlib.suppress(ReplyError):
                        tracker.call(*long.get(words, words).split())
                node.call("SET", "k", 1)
                assert tracker.told() == [[b"k"]] * (is_meant == (mode == "OPTIN")), (mode, text)


def a_node_with_a_busy_script_invalidates_all_keys() -> None:
    """It applies nothing, while the others take writes."""
    with Cluster(3, namespaces=False, options=["--busy-reply-threshold", "1"]) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        tracker, caller = Tracker(node), Client(node.address)
        tracker.listener.socket.settimeout(patience(10))
        tracker.call("GET", "k")
        caller.send("EVAL_RO", "while true do end", 0)
        assert tracker.listener.receive() == [b"message", b"__redis__:invalidate", None]
        assert node.call("SCRIPT", "KILL") == b"OK"
        tracker.call("GET", "k")
        cluster.leader().call("SET", "k", 1)
        assert tracker.told() == [[b"k"]]
        cluster.check_logs()


def each_of_two_busy_scripts_in_a_row_invalidates_all_keys() -> None:
    """A read between them is answered."""
    with Cluster(3, namespaces=False, options=["--busy-reply-threshold", "1"]) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        tracker, endless = Tracker(node), encode(["EVAL_RO", "while true do end", 0])
        tracker.listener.socket.settimeout(patience(10))
        tracker.call("GET", "k")
        tracker.socket.sendall(endless + encode(["GET", "k"]) + endless)
        for _ in range(2):
            assert tracker.listener.receive() == [b"message", b"__redis__:invalidate", None]
            assert node.call("SCRIPT", "KILL") == b"OK"
        cluster.check_logs()


def a_watched_key_is_not_tracked() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        tracker = Tracker(cluster.nodes[0])
        tracker.call("WATCH", "watched")
        tracker.call("GET", "read")
        cluster.nodes[0].call("MSET", "watched", 1, "read", 1)
        assert tracker.told() == [[b"read"]]


TESTS = [reads_and_writes_of_one_request_count_in_their_order, a_node_that_is_cut_off_invalidates_all_keys,
         client_caching_is_for_the_next_request_or_the_rest_of_its_transaction,
         a_node_with_a_busy_script_invalidates_all_keys, each_of_two_busy_scripts_in_a_row_invalidates_all_keys,
         a_watched_key_is_not_tracked]
