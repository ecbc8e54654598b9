"""large_value_tests.py -- values that no entry of the log holds move in piece by piece: avow-import and REPLICAOF."""
from __future__ import annotations

import contextlib
import subprocess
import time
from typing import Any, Iterator

from avow import Client, Cluster, Node, Skipped
from follow_tests import BACKLOG, cut_over, is_connected, wait_until
from import_tests import IMPORT, Source, contents, run_import, sources, url_of

COUNT = 33000  # elements: just too many to stay whole
PART = ":avow-import-part"
FILL = """for i = 1, ARGV[1] do
    redis.call('HSET', 'hash', 'f' .. i, i)
    redis.call('SADD', 'set', i)
    redis.call('ZADD', 'zset', i / 7, 'm' .. i)
    redis.call('RPUSH', 'list', i .. string.rep('x', 40))
    redis.call('XADD', 'stream', i .. '-1', 'f', i)
end
redis.call('SETRANGE', 'string', 9000000, 'end')
redis.call('EXPIRE', 'zset', 100000)
redis.call('XGROUP', 'CREATE', 'stream', 'group', 0)
for i = 1, 9 do redis.call('XREADGROUP', 'GROUP', 'group', 'c' .. i % 2, 'COUNT', 1000, 'STREAMS', 'stream', '>') end
redis.call('XDEL', 'stream', '1-1', '5000-1', ARGV[1] .. '-1')"""
LIST = "for i = 1, 5000 do redis.call('RPUSH', 'list', i .. string.rep('x', 8000)) end"  # 313 pieces
NUMBERS = "local n = {} for i, e in ipairs(redis.call('LRANGE', 'list', 0, -1)) do n[i] = tonumber(e:match('%d+')) end return n"


@contextlib.contextmanager
def moving(program: str, script: str, nodes: int = 1, options: tuple[str, ...] = ()) -> Iterator[tuple[Source, Cluster]]:
    with Cluster(nodes, namespaces=False, options=options) as cluster, Source(program, *BACKLOG, "--enable-debug-command", "yes") as source:
        cluster.form()
        cluster.nodes[0].call("FLUSHALL")
        source.client.call("EVAL", script, 0, COUNT)
        source.client.call("SAVE")
        yield source, cluster


def digest(node: Node) -> Any:
    return node.call("DEBUG", "DIGEST")


def values_above_the_bounds_of_an_entry_arrive_by_every_way() -> None:
    for program in sources():
        with moving(program, FILL, options=("--apply-rows-max", "10000", "--apply-bytes-max", "4mb")) as (source, cluster):
            node, to = cluster.nodes[0], ("--to", url_of(cluster))
            source.client.call("MOVE", "set", 9)
            source.client.call("SAVE")
            text = run_import(source.file("dump.rdb"), *to, "--verify", "all")
            assert "db 0: 5 keys restored" in text and "6 values, 0 differ" in text, text
            is_same = contents(Client(node.address)) == contents(source.client)
            assert is_same
            want = digest(node)
            for way in ([], ["--scan"]):
                node.call("FLUSHALL")
                run_import(source.url(), *way, *to)
                assert digest(node) == want, way
            node.call("FLUSHALL")
            node.call("REPLICAOF", *source.address)
            wait_until(lambda: is_connected(node), "the copy does not end")
            cut_over(cluster, source)
            assert digest(node) == want


def a_large_value_that_is_there_is_compared_and_stays() -> None:
    with moving(sources()[0], FILL) as (source, cluster):
        node, arguments = cluster.nodes[0], (source.file("dump.rdb"), "--to", url_of(cluster))
        run_import(*arguments)
        want = digest(node)
        assert "6 were there with the same value" in run_import(*arguments)
        for changes, keys in (
                ("HSET hash f77 0; SMOVE set other 77; SADD set x; ZINCRBY zset 1 m77; LSET list -9 x; SETBIT string 7000000 1; "
                 "XDEL stream 30000-1; DEL other", 6),
                ("HSET hash x 0; SADD set x; ZADD zset 1 x; RPUSH list x; APPEND string x; XACK stream group 2-1", 6),
                ("HEXPIRE hash 1000 FIELDS 1 f77; SET set x; XGROUP CREATE stream more 0", 3)):
            for change in changes.split("; "):
                node.call(*change.split())
            changed = digest(node)
            text = run_import(*arguments, status=2)
            assert "%d were there with another value" % keys in text and digest(node) == changed, text
            run_import(*arguments, "--replace")
            assert digest(node) == want


def fields_may_expire_between_the_pieces_of_a_hash() -> None:
    """Redis and Valkey have forms of their own for such hashes."""
    script = """for i = 1, ARGV[1] do for _, key in ipairs({'some', 'all'}) do
        redis.call('HSET', key, i, i)
        if key == 'all' or i % 3 > 0 then redis.call('HPEXPIRE', key, key == 'some' and i % 3 == 1 and 1e9 or 3000, 'FIELDS', 1, i) end
    end end"""
    if len(sources()) < 2:
        raise Skipped("AVOW_SOURCE_SERVERS names no newer server")
    for program in sources()[1:]:
        with moving(program, "return") as (source, cluster):
            source.client.call("DEBUG", "SET-ACTIVE-EXPIRE", 0)
            source.client.call("EVAL", script, 0, COUNT)
            source.client.call("SAVE")
            time.sleep(3)
            text = run_import(source.file("dump.rdb"), "--to", url_of(cluster), "--verify", "all")
            assert "1 keys restored (1 hashes); 1 expired" in text and " 0 differ" in text, text
            ask = ("HPEXPIRETIME", "some", "FIELDS", 2, 1, 3)
            assert cluster.nodes[0].call(*ask) == source.client.call(*ask)
            assert cluster.nodes[0].call("KEYS", "*") == [b"some"] and cluster.nodes[0].call("HLEN", "some") == COUNT // 3 * 2


@contextlib.contextmanager
def importing(source: Source, cluster: Cluster) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([IMPORT, source.file("dump.rdb"), "--to", url_of(cluster)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def hold_in_the_middle(node: Node) -> None:
    """Writes are paused, and let through for moments until the part is there."""
    def has_part() -> bool:
        client = Client(node.address)
        client.call("CLIENT", "UNPAUSE")
        client.call("CLIENT", "PAUSE", 60000, "WRITE")
        return client.call("LLEN", "list" + PART) > 0
    wait_until(has_part, "no pieces come")
    assert node.call("EXISTS", "list") == 0


def pieces_are_added_once_through_kills_and_stalls() -> None:
    with moving(sources()[0], LIST, 3, ("--quorum-wait-ms", "500")) as (source, cluster):
        *others, node = cluster.nodes
        node.call("CLIENT", "PAUSE", 60000, "WRITE")
        with importing(source, cluster) as process:
            hold_in_the_middle(node)
            for other in others:
                other.pause()
            node.call("CLIENT", "UNPAUSE")
            time.sleep(1.5)
            node.kill()
            cluster.restart_dead()
            text = process.communicate(timeout=90)[0]
            assert process.returncode == 0 and "1 keys restored" in text, (process.returncode, text)
        cluster.wait_ready(node)
        assert node.call("KEYS", "*") == [b"list"] and node.call("EVAL", NUMBERS, 0) == list(range(1, 5001))
        cluster.check_equal()


def half_a_value_never_has_its_name() -> None:
    with moving(sources()[0], LIST) as (source, cluster):
        node, arguments = cluster.nodes[0], (source.file("dump.rdb"), "--to", url_of(cluster))
        for deed, says, left in ((("DEL", "list" + PART), "fewer elements", []), (("SET", "list", 1), "a client wrote it", [b"list"])):
            node.call("CLIENT", "PAUSE", 60000, "WRITE")
            with importing(source, cluster) as process:
                hold_in_the_middle(node)
                other = Client(node.address)
                other.send(*deed)
                node.call("CLIENT", "UNPAUSE")
                text = process.communicate(timeout=90)[0]
                assert process.returncode == 2 and says in text and node.call("KEYS", "*") == left, text
        assert node.call("GETDEL", "list") == b"1"
        node.call("CONFIG", "SET", "maxmemory", "5mb")
        assert "key 'list': OOM" in run_import(*arguments, status=2) and node.call("DBSIZE") == 0
        node.call("CONFIG", "SET", "maxmemory", 0)
        node.call("RPUSH", "list" + PART, "of a run that was killed")
        run_import(*arguments)
        assert node.call("KEYS", "*") == [b"list"] and node.call("EVAL", NUMBERS, 0) == list(range(1, 5001))


def a_target_that_takes_no_pieces_gets_the_value_whole() -> None:
    script = "for i = 1, ARGV[1] do redis.call('SADD', 'set', i) end"
    for level, rule, says in (("10", "+rename", "feature level"), ("11", "-renamenx", "NOPERM")):
        with moving(sources()[0], script, options=("--feature-level", level)) as (source, cluster):
            node = cluster.nodes[0]
            node.call("ACL", "SETUSER", "default", rule)
            text = run_import(source.file("dump.rdb"), "--to", url_of(cluster), "--verify", "all")
            assert "are sent whole" in text and says in text and "1 values, 0 differ" in text, text
            assert node.call("KEYS", "*") == [b"set"] and node.call("DEL", "set") == 1
            node.call("REPLICAOF", *source.address)
            wait_until(lambda: is_connected(node), "the copy does not end")
            assert node.call("SCARD", "set") == COUNT


TESTS = [values_above_the_bounds_of_an_entry_arrive_by_every_way, a_large_value_that_is_there_is_compared_and_stays,
         fields_may_expire_between_the_pieces_of_a_hash, pieces_are_added_once_through_kills_and_stalls, half_a_value_never_has_its_name,
         a_target_that_takes_no_pieces_gets_the_value_whole]
