"""acl_tests.py -- users are the same on all nodes: made, changed and deleted on one, in force on the
others with the OK; kept over kill -9; no password in any file."""
import os
import socket
import subprocess
import time

from avow import Client, Cluster, ReplyError
from snapshot_tests import wait_for


def refused(client, *words):
    """The error, or None."""
    try:
        client.call(*words)
        return None
    except ReplyError as e:
        return str(e)


def receive_error(client):
    try:
        return client.receive()
    except ReplyError as e:
        return e


def login(node, user, password):
    client = Client(node.address)
    assert client.call("AUTH", user, password) == b"OK"
    return client


def with_three(scenario, options=()):
    with Cluster(3, options=options) as cluster:
        cluster.form()
        scenario(cluster)
        cluster.check_logs()


def a_user_is_everywhere_with_the_ok():
    def scenario(cluster):
        first, second, third = cluster.nodes
        for i in range(100):
            assert first.call("ACL", "SETUSER", "u%d" % i, "on", ">p%d" % i, "~k*", "+@all") == b"OK"
            client = login(cluster.nodes[1 + i % 2], "u%d" % i, "p%d" % i)
            assert client.call("SET", "k", str(i)) == b"OK"
            assert "NOPERM" in refused(client, "GET", "other")
            # what is forbidden on one node is not done on another, whose client is logged in already
            assert cluster.nodes[(i + 2) % 3].call("ACL", "SETUSER", "u%d" % i, "-set") == b"OK"
            assert "NOPERM" in refused(client, "SET", "k", "x")
            assert third.call("GET", "k") == b"%d" % i
            # a password that was taken back opens nothing any more
            assert first.call("ACL", "SETUSER", "u%d" % i, "<p%d" % i) == b"OK"
            assert "WRONGPASS" in refused(Client(second.address), "AUTH", "u%d" % i, "p%d" % i)
            client.close()
        assert len({node.call("DEBUG", "DIGEST") for node in cluster.nodes}) == 1
    with_three(scenario)


def a_database_that_is_forbidden_is_so_on_every_way():
    """Queued, in scripts, and for clients that wait already: on a follower, changed on the leader."""
    def scenario(cluster):
        root, other = Client(cluster.leader().address), cluster.followers()[0]
        assert root.call("ACL", "SETUSER", "d", "on", ">pw", "~*", "&*", "+@all", "db=0,1") == b"OK"
        client, waits, queues = [login(other, "d", "pw") for _ in range(3)]
        assert client.call("SELECT", "1") == b"OK"
        assert client.call("SET", "k", "v") == b"OK"
        assert "NOPERM" in refused(client, "SELECT", "2")
        assert "NOPERM" in refused(client, "MOVE", "k", "2")
        assert "NOPERM" in refused(client, "FLUSHALL")
        assert "No permissions to access database" in refused(
            client, "EVAL", "redis.call('select', 2) return redis.call('set', 'k', 'x')", "0")
        assert client.call("EVAL", "return redis.call('get', KEYS[1])", "1", "k") == b"v"
        assert waits.call("SELECT", "1") == queues.call("SELECT", "1") == b"OK"
        assert queues.call("MULTI") == b"OK"
        assert queues.call("SET", "queued", "1") == b"QUEUED"
        waits.send("BLPOP", "list", "0")
        end = time.monotonic() + 30
        while b"blocked_clients:1" not in other.call("INFO", "clients"):
            assert time.monotonic() < end
            time.sleep(0.02)
        assert root.call("ACL", "SETUSER", "d", "db=0") == b"OK"
        assert "NOPERM" in str(queues.call("EXEC")[0])
        assert root.call("SELECT", "1") == b"OK"
        assert root.call("RPUSH", "list", "a") == 1
        assert "NOPERM" in str(receive_error(waits))
        assert root.call("LRANGE", "list", "0", "-1") == [b"a"]
        assert root.call("EXISTS", "queued") == 0
    with_three(scenario)


def connections_of_a_deleted_user_are_closed_on_every_node():
    def scenario(cluster):
        cluster.nodes[0].call("ACL", "SETUSER", "gone", "on", ">pw", "~*", "&*", "+@all")
        clients = [login(node, "gone", "pw") for node in cluster.nodes for _ in range(3)]
        clients[0].call("SUBSCRIBE", "c")
        assert cluster.nodes[1].call("ACL", "DELUSER", "gone") == 1
        for client in clients[1:]:  # at once nothing is done for it; it is closed when the node gets to it
            try:
                raise AssertionError("it still writes: %r" % client.call("SET", "k", "1"))
            except (ReplyError, OSError, EOFError):
                pass
        end = time.monotonic() + 10
        for client in clients:
            try:
                while time.monotonic() < end:
                    client.call("PING")
                raise AssertionError("it is still there")
            except (ReplyError, OSError, EOFError):
                pass
        assert all("user=gone" not in node.call("CLIENT", "LIST").decode() for node in cluster.nodes)
    with_three(scenario)


def a_client_that_reads_slowly_hears_nothing_new_once_its_right_is_gone():
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("ACL", "SETUSER", "u", "on", ">p", "+@all", "~*", "&*")
        subscriber, monitor, replica = (login(node, "u", "p") for _ in range(3))
        subscriber.call("SUBSCRIBE", "channel")
        monitor.call("MONITOR")
        replica.send("PSYNC", "?", -1)
        wait_for("the replica has its copy", lambda: "state=online" in node.call("INFO", "replication").decode())
        for i in range(12):  # more than their sockets take
            assert node.call("PUBLISH", "channel", b"x" * 1000000) == 1
            node.call("SET", i, os.urandom(1000000))
        node.call("ACL", "SETUSER", "u", "resetchannels")
        assert node.call("PUBLISH", "channel", "secret") == 0
        node.call("ACL", "DELUSER", "u")
        node.call("SET", "secret", 1)
        assert node.info("replication")["connected_slaves"] == "0"
        assert b'"secret" "1"' not in monitor.socket.makefile("rb").read()


def nothing_is_pushed_of_what_follows_the_loss_of_a_right() -> None:
    """Also when a node applies the change and what follows it in one turn."""
    def scenario(cluster: Cluster) -> None:
        first = cluster.nodes[0]
        root = Client(first.address)
        root.call("CONFIG", "SET", "notify-keyspace-events", "KA")
        for change, then in ((("SETUSER", "u", "resetchannels"), ("PUBLISH", "news", "secret")),
                             (("DELUSER", "u"), ("SET", "secret", 1))):
            root.call("ACL", "SETUSER", "u", "on", ">p", "+@all", "~*", "&*")
            clients = [login(node, "u", "p") for node in cluster.nodes]
            for client in clients:
                client.call("PSUBSCRIBE", "*")
            for words in (("MULTI",), ("ACL", *change), then, ("EXEC",)):
                root.call(*words)
            for client in clients:
                assert b"secret" not in client.buffer + client.socket.makefile("rb").read()

        root.call("ACL", "SETUSER", "u", "on", ">p", "+@all", "~*", "&*")
        tracker, monitor, told = login(first, "u", "p"), login(first, "u", "p"), Client(first.address)
        tracker.call("CLIENT", "TRACKING", "ON", "REDIRECT", told.call("CLIENT", "ID"))
        tracker.call("GET", "secret")
        told.call("SUBSCRIBE", "__redis__:invalidate")
        monitor.call("MONITOR")
        for words in (("MULTI",), ("ACL", "DELUSER", "u"), ("EVAL", "redis.call('set', 'sec' .. 'ret', 2)", 0), ("EXEC",)):
            root.call(*words)
        assert b"secret" not in monitor.buffer + monitor.socket.makefile("rb").read()
        assert told.call("PING") == [b"pong", b""]
    with_three(scenario)


def a_change_of_one_user_leaves_the_subscriptions_of_others_unexamined() -> None:
    """That costs subscriptions times patterns. Shown by one that its user could not have made: it stays, as in Redis."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("ACL", "SETUSER", "u", "on", ">p", "+@all")
        client = Client(node.address)
        for words in (("MULTI",), ("SUBSCRIBE", "news"), ("AUTH", "u", "p"), ("EXEC",)):
            client.call(*words)
        node.call("ACL", "SETUSER", "other", "on")
        assert node.call("PUBLISH", "news", 1) == 1
        node.call("ACL", "SETUSER", "u", "&other")
        assert node.call("PUBLISH", "news", 2) == 0


def say_passwords(node):
    """In all the ways in which a request may bring one into the log; each is answered as ever."""
    client = Client(node.address)
    for words, answers in [
            ([("AUTH", "kept", "open-sesame"), ("ACL", "WHOAMI")], [b"OK", b"kept"]),
            ([("SET", "k", "1"), ("HELLO", "2", "AUTH", "kept", "open-sesame"), ("PING",)], [b"OK", None, b"PONG"]),
            ([("CONFIG", "SET", "masterauth", "open-sesame"), ("CONFIG", "GET", "masterauth")],
             [b"OK", [b"masterauth", b"open-sesame"]]),
            ([("MIGRATE", "host", "1", "no-key", "0", "9", "AUTH2", "kept", "open-sesame"),
              ("ACL", "DRYRUN", "kept", "AUTH", "kept", "open-sesame")], [b"NOKEY", b"OK"])]:
        assert client.call("MULTI") == b"OK"
        for command in words:
            assert client.call(*command) == b"QUEUED"
        for got, want in zip(client.call("EXEC"), answers):
            assert want is None or got == want, (words, got)
    assert client.call("MIGRATE", "host", "1", "no-key", "0", "9", "AUTH", "open-sesame") == b"NOKEY"
    assert client.call("MULTI") == b"OK"
    client.call("AUTH", "kept", "open-sesame!")
    assert "WRONGPASS" in str(client.call("EXEC")[0])
    client.send("SET", "k", "2")
    client.send("ACL", "DRYRUN", "kept", "HELLO", "3", "AUTH", "kept", "open-sesame")
    assert [client.receive(), client.receive()] == [b"OK", b"OK"]  # the second rides in the log
    client.call("CONFIG", "SET", "masterauth", "")
    client.close()


def users_outlive_a_kill_and_no_file_has_their_password():
    def scenario(cluster):
        cluster.nodes[0].call("ACL", "SETUSER", "kept", "on", ">open-sesame", "~*", "+@all", "-flushall")
        assert "ERR" in refused(Client(cluster.nodes[0].address), "ACL", "SETUSER", "kept", "(+get >open-sesame)")
        say_passwords(cluster.nodes[1])
        before = cluster.nodes[0].call("ACL", "LIST")
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        for node in cluster.nodes:
            cluster.wait_ready(node)
            assert node.call("ACL", "LIST") == before
            client = login(node, "kept", "open-sesame")
            assert "NOPERM" in refused(client, "FLUSHALL")
            client.close()
        found = subprocess.run(["grep", "-rl", "open-sesame", cluster.directory], capture_output=True, text=True)
        assert found.stdout == "", found.stdout
    with_three(scenario)


def requirepass_is_the_default_users_password_on_all_nodes():
    def scenario(cluster):
        clients = [Client(node.address) for node in cluster.nodes]
        assert clients[0].call("CONFIG", "SET", "requirepass", "open-sesame") == b"OK"
        other = login(cluster.nodes[1], "default", "open-sesame")
        kept = other.call("CONFIG", "GET", "requirepass")[1]
        assert clients[0].call("CONFIG", "SET", "requirepass", "other") == b"OK"
        assert clients[0].call("CONFIG", "SET", "requirepass", kept) == b"OK"  # what was read sets it back
        found = subprocess.run(["grep", "-rl", "open-sesame", cluster.directory], capture_output=True, text=True)
        assert found.stdout == "", found.stdout
        for node in cluster.nodes:
            client = Client(node.address)
            assert "NOAUTH" in refused(client, "GET", "k")
            assert client.call("AUTH", "open-sesame") == b"OK"
            assert client.call("SET", "k", "1") == b"OK"
            assert "NOAUTH" in refused(Client(node.address), "GET", "k")
        assert clients[0].call("CONFIG", "SET", "requirepass", "") == b"OK"
    with_three(scenario)


def a_client_that_has_only_waited_stays_in_when_a_password_is_set() -> None:
    def scenario(cluster: Cluster) -> None:
        root, clients, waiting = Client(cluster.nodes[0].address), [], []
        for node in cluster.nodes:
            for words in (("BLPOP", "list", 0.01), ("XREAD", "BLOCK", 10, "STREAMS", "stream", "$")):
                clients.append(Client(node.address))
                assert clients[-1].call(*words) is None
            waiting.append(Client(node.address))
            waiting[-1].send("BLPOP", "list", 0)
            wait_for("it does not wait", lambda node=node: node.info("clients")["blocked_clients"] == "1")
        assert root.call("CONFIG", "SET", "requirepass", "pw") == b"OK"
        root.call("RPUSH", "list", "a", "a", "a")
        assert [client.receive() for client in waiting] == [[b"list", b"a"]] * 3
        for client in clients + waiting:
            assert client.call("GET", "k") is None
        assert root.call("CONFIG", "SET", "requirepass", "") == b"OK"
    with_three(scenario)


def answer(client, *words):
    """Errors as text, behind a '-'."""
    try:
        return client.call(*words)
    except ReplyError as e:
        return "-" + str(e)


def is_error(reply, code=""):
    return str(reply).startswith("-" + code)


def what_is_changed_on_one_node_counts_on_the_others_at_once():
    """A change on the leader, and the question to a follower behind its OK: what that has not applied yet counts."""
    def scenario(cluster):
        leader = cluster.leader()
        root, rounds = Client(leader.address), 6

        def passwords(other, i):
            assert root.call("CONFIG", "SET", "requirepass", "pw") == b"OK"
            clients = [Client(other.address) for _ in range(3)]
            for client, words in zip(clients, [("GET", "k"), ("SET", "k", "1"), ("INFO",)]):
                assert is_error(answer(client, *words), "NOAUTH"), words
                assert is_error(answer(client, *words), "NOAUTH"), words  # and is not let in by having asked
            assert root.call("CONFIG", "SET", "requirepass", "") == b"OK"
            for client, words in zip(clients, [("GET", "k"), ("SET", "k", "1"), ("INFO",)]):
                assert not is_error(answer(client, *words)), words
            assert root.call("ACL", "SETUSER", "u", "reset", "on", ">p%d" % i, "+@all", "~*", "&*") == b"OK"
            assert clients[0].call("AUTH", "u", "p%d" % i) == b"OK"
            assert root.call("ACL", "SETUSER", "u", "resetpass", ">other") == b"OK"
            for words in [("AUTH", "u", "p%d" % i), ("HELLO", "2", "AUTH", "u", "p%d" % i)]:
                assert is_error(answer(Client(other.address), *words), "WRONGPASS"), words
            return clients[0]

        def rights(client):
            for words in [("GET", "k"), ("SET", "k", "1"), ("CONFIG", "GET", "port"), ("CLIENT", "LIST"), ("INFO", "server"),
                          ("PUBLISH", "c", "m"), ("RAFT", "DIGEST"), ("SUBSCRIBE", "c")]:
                assert root.call("ACL", "SETUSER", "u", "-" + words[0]) == b"OK"
                assert is_error(answer(client, *words), "NOPERM"), words
                assert root.call("ACL", "SETUSER", "u", "+" + words[0]) == b"OK"
                assert not is_error(answer(client, *words)), words

        def limits(other):
            value = "x" * ((1 << 20) + 1)
            assert root.call("CONFIG", "SET", "proto-max-bulk-len", 1 << 20) == b"OK"
            try:
                assert is_error(answer(Client(other.address), "SET", "k", value), "ERR Protocol")
            except ConnectionError:
                pass  # it was closed before all of the value was sent
            assert root.call("CONFIG", "SET", "proto-max-bulk-len", 1 << 21) == b"OK"
            assert answer(Client(other.address), "SET", "k", value) == b"OK"

        for i in range(rounds):
            other = cluster.followers()[i % 2]
            rights(passwords(other, i))
            limits(other)
    with_three(scenario)


class LocalClient(Client):
    """Over the unix socket of a node."""

    def __init__(self, path):  # pylint: disable=super-init-not-called
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(30)
        self.socket.connect(path)
        self.buffer = bytearray()


def without_a_majority_nobody_is_judged_but_on_the_machine():
    """A right password is not called wrong, one taken back opens nothing; the unix socket is for those who have to look."""
    def scenario(cluster):
        first, second, third = cluster.nodes
        path = os.path.join(third.home, "s")
        third.terminate()
        third.start("--unixsocket", path, "--unixsocketperm", "700")
        cluster.wait_writable()
        first.call("ACL", "SETUSER", "admin", "on", ">pw", "~*", "&*", "+@all")
        client = login(third, "admin", "pw")  # it has the user now
        first.kill()
        second.kill()
        for password in ("pw", "other"):
            for words in (("AUTH", "admin", password), ("HELLO", "2", "AUTH", "admin", password)):
                assert is_error(answer(Client(third.address), *words), "CLUSTERDOWN"), words
        assert b"raft_role" in client.call("INFO", "raft")  # who is in may look
        assert client.call("PING") == b"PONG"
        late = LocalClient(path)
        assert is_error(answer(late, "AUTH", "admin", "other"), "WRONGPASS")
        assert late.call("AUTH", "admin", "pw") == b"OK"
        assert late.call("ACL", "WHOAMI") == b"admin"
        assert b"raft_role" in late.call("INFO", "raft")
        assert is_error(answer(late, "GET", "k"), "CLUSTERDOWN")
        cluster.restart_dead()
        cluster.wait_writable()
        assert login(third, "admin", "pw").call("GET", "k") is None
    with_three(scenario, ("--quorum-wait-ms", "1000"))


def the_client_that_locks_the_default_user_stays_in():
    """As a script does that sets a new cluster up: else nobody could make the user that takes its place."""
    with Cluster(2) as cluster:
        cluster.form()
        for node, rule in zip(cluster.nodes, (">secret", "off")):
            first = Client(node.address)
            assert first.call("ACL", "SETUSER", "default", rule) == b"OK"
            assert is_error(answer(Client(node.address), "GET", "k"), "NOAUTH")
            assert answer(first, "ACL", "SETUSER", "default", "on", "nopass") == b"OK"


def setuser_leaves_out_rules_that_only_other_servers_know() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        client.call("ACL", "SETUSER", "ann", "on", ">-vadd", "+get", "-VADD", "+@search", "(+json.set +set ~a)",
                    "(+vsim|key", "+del", "~b", "-trimslots)")
        client.call("MULTI")
        client.call("ACL", "SETUSER", "ann", "+ft.search", "+ping")
        assert client.call("EXEC") == [b"OK"]
        rules = client.call("ACL", "LIST")[0]
        assert rules.endswith(b" -@all +get +ping (~a resetchannels -@all +set) (~b resetchannels -@all +del)"), rules
        assert login(cluster.nodes[0], "ann", "-vadd").call("PING") == b"PONG"
        for mistake in ("-flushal", "-@serach", "-json.set-flushall"):
            assert "'%s'" % mistake in refused(client, "ACL", "SETUSER", "ann", "+@all", "-vadd", mistake)
        assert client.call("ACL", "LIST")[0] == rules
        named = "'-VADD +@search +json.set +vsim|key -trimslots'"
        wait_for("no line in the log", lambda: named in cluster.nodes[0].log_tail(100))


TESTS = [
    setuser_leaves_out_rules_that_only_other_servers_know,
    the_client_that_locks_the_default_user_stays_in,
    a_user_is_everywhere_with_the_ok,
    a_database_that_is_forbidden_is_so_on_every_way,
    connections_of_a_deleted_user_are_closed_on_every_node,
    a_client_that_reads_slowly_hears_nothing_new_once_its_right_is_gone,
    nothing_is_pushed_of_what_follows_the_loss_of_a_right,
    a_change_of_one_user_leaves_the_subscriptions_of_others_unexamined,
    users_outlive_a_kill_and_no_file_has_their_password,
    requirepass_is_the_default_users_password_on_all_nodes,
    a_client_that_has_only_waited_stays_in_when_a_password_is_set,
    what_is_changed_on_one_node_counts_on_the_others_at_once,
    without_a_majority_nobody_is_judged_but_on_the_machine,
]
