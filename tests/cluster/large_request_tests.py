"""large_request_tests.py -- a request above 1 MiB travels in parts (src/machine/parts.c), and runs as a small one does."""
from typing import Any

from acl_tests import login
from avow import Client, Cluster
from long_script_tests import reply_of
from long_transaction_tests import transaction

VALUES = (b"small", b"large" * 500000)


def reply_to(client: Client, *words: object) -> Any:
    client.send(*words)
    return reply_of(client)


def a_large_request_has_no_more_rights_than_its_user() -> None:
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        node = cluster.followers()[0]
        node.call("SET", "secret", "kept")
        for value in VALUES:
            node.call("ACL", "SETUSER", "app", "on", ">word", "~app:*", "+@all", "-flushall")
            client = login(node, "app", "word")
            for call, refusal in (("'GETDEL', 'secret'", "can't access"), ("'FLUSHALL'", "can't run")):
                script = "redis.call('SET', 'app:key', ARGV[1]) return redis.call(%s)" % call
                assert refusal in str(reply_to(client, "EVAL", script, 0, value)), call
            replies = transaction(client, [["RPUSH", "app:list", value], ["SORT", "app:list", "BY", "nosort", "GET", "secre*"]])
            assert "denied" in str(replies[1])

            client.call("MULTI")
            client.call("SET", "app:late", value)
            node.call("ACL", "SETUSER", "app", "-set")
            assert "NOPERM" in str(reply_to(client, "EXEC"))
        assert node.call("MGET", "secret", "app:late") == [b"kept", None]
        cluster.check_equal()


def a_large_request_needs_no_rights_of_the_default_user() -> None:
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        cluster.leader().call("ACL", "SETUSER", "app", "on", ">word", "~*", "+@all")
        client, other = (login(node, "app", "word") for node in cluster.followers())
        client.call("ACL", "SETUSER", "default", "reset")
        for value in VALUES:
            assert client.call("SET", "key", value) == b"OK" and other.call("GETDEL", "key") == value
            assert transaction(client, [["SET", "key", value], ["STRLEN", "key"]]) == [b"OK", len(value)]
            source = b"return 7 -- " + value  # the node stores it by a request of its own
            assert client.call("EVAL", source, 0) == 7
            assert transaction(client, [["DEL", "key"], ["EXISTS", "key", value]]) == [1, 0]
            other.send("BLPOP", "list", 0)
            client.call("RPUSH", "list", value)
            assert other.receive() == [b"list", value]


def a_large_request_of_an_import_is_taken_as_a_source_sends_it() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        client = Client(cluster.nodes[0].address)
        client.call("CLIENT", "IMPORT-SOURCE", "ON")
        for number, value in enumerate(VALUES, 1):
            assert client.call("XADD", "stream", "MAXLEN", "=", 9, "LIMIT", 100, number, "field", value) == b"%d-0" % number


TESTS = [a_large_request_has_no_more_rights_than_its_user, a_large_request_needs_no_rights_of_the_default_user,
         a_large_request_of_an_import_is_taken_as_a_source_sends_it]
