"""stats_tests.py -- calls, failures and errors are counted as Redis counts them: dashboards and alerts rest on that."""
from __future__ import annotations

import contextlib
import os
import re
import time

from avow import Client, Cluster, Node, ReplyError, patience
from import_tests import Source, sources

FULL = "CONFIG SET maxmemory 1;"
CASES = [
    "GET text;LPOP text;INCR text;GET;NOTHING",
    "EXEC;DISCARD;MULTI;MULTI;WATCH text;DISCARD",
    "MULTI;LPOP text;SET other 1;INCR text;EXEC",
    "MULTI;LLEN text;GET text;GETRANGE text a b;EXEC",
    "MULTI;GET;SET other 1;EXEC",
    "MULTI;EXEC now;GET text",
    "ACL SETUSER v on nopass +@all -exec ~*;AUTH v x;MULTI;GET text;EXEC;STRLEN text",
    "CLIENT SETNAME a;MULTI;CLIENT NOTHING;DISCARD;MULTI;SELECT 99;LPOP text;EXEC",
    "WATCH text;SET text 1;MULTI;INCR text;EXEC",
    "EVAL return(redis.call('LPOP','text')) 0",
    "EVAL return(redis.pcall('LPOP','text')) 0",
    r"EVAL return{err='OWN\032words'} 0;EVALSHA 0 0",
    "MULTI;EVAL return(redis.call('LPOP','text')) 0;INCR text;EXEC",
    FULL + "SET other 1;GET text",
    FULL + "MULTI;SET other 1;EXEC",
    FULL + "EVAL return(redis.call('SET','other',1)) 0",
    "ACL SETUSER u on nopass +@all -lpop ~t*;AUTH u x;LPOP text;GET other;SET other 1;AUTH nobody x",
    "SUBSCRIBE news;GET text",
    "BLPOP none 0.01;BLPOP text 0.01;XREAD BLOCK 10 STREAMS none $",
    "SELECT 99;CLIENT NOTHING;CLIENT SETNAME",
]


def counts_after(address: tuple[str, int], case: str) -> set[str]:
    with contextlib.closing(Client(address)) as control, contextlib.closing(Client(address)) as client:
        for line in ("CONFIG SET maxmemory 0", "SET text words", "CONFIG RESETSTAT"):
            control.call(*line.split())
        for line in case.split(";"):
            with contextlib.suppress(ReplyError):
                client.call(*line.split())
        info = control.call("INFO", "commandstats", "errorstats", "stats").decode()
    return set(re.findall(r"(?:cmdstat_|errorstat_|total_error_replies)\S+", re.sub(r"usec\w*=[\d.]+,", "", info)))


def commands_and_errors_are_counted_as_by_redis() -> None:
    with Source(sources()[0]) as redis, Cluster(1, namespaces=False) as cluster:
        cluster.form()
        differences = []
        for case in CASES:
            ours, theirs = counts_after(cluster.nodes[0].address, case), counts_after(redis.address, case)
            if ours != theirs:
                differences.append(f"{case}\n  here:  {sorted(ours - theirs)}\n  Redis: {sorted(theirs - ours)}")
        assert not differences, "\n".join(differences)


def figure(node: Node, name: str) -> float:
    return float(node.info("everything")[name])


def await_figure(node: Node, name: str, value: int) -> None:
    deadline = time.monotonic() + patience(10)
    while figure(node, name) != value:
        assert time.monotonic() < deadline, f"{name} is {figure(node, name)}, not {value}"
        time.sleep(0.02)


def expired_fields_and_waited_keys_are_counted_on_all_nodes() -> None:
    with Cluster(3, namespaces=False) as cluster:
        cluster.form()
        first = cluster.nodes[0]
        for key, count, kept in (("packed", 5, 1), ("rows", 3000, 1), ("whole", 2000, 0)):
            fields = [f"f{i}" for i in range(count + kept)]
            first.call("HSET", key, *(word for field in fields for word in (field, "v")))
            first.call("HPEXPIRE", key, "50", "FIELDS", str(count), *fields[:count])
        for node in cluster.nodes:
            await_figure(node, "expired_subkeys", 5005)
        with contextlib.closing(Client(first.address)) as one, contextlib.closing(Client(first.address)) as other:
            one.send("BLPOP", "a", "b", "0")
            other.send("BLPOP", "b", "c", "0")
            for node in cluster.nodes:
                await_figure(node, "total_blocking_keys", 3)
            first.call("LPUSH", "a", "x")
            await_figure(first, "total_blocking_keys", 2)
        await_figure(first, "total_blocking_keys", 0)
        first.call("CONFIG", "RESETSTAT")
        assert figure(first, "expired_subkeys") == 0


def time_of_the_data_loop_and_of_slow_commands_is_counted() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        node.call("CONFIG", "SET", "slowlog-log-slower-than", "150000")
        began = time.monotonic()
        node.call("CONFIG", "RESETSTAT")
        for seconds in ("0.4", "0.2"):
            node.call("DEBUG", "SLEEP", seconds)
        time.sleep(0.5)
        stats = {name: float(value) for name, value in node.info("stats").items()}
        busy = stats["eventloop_duration_sum"] / 1e6
        assert 0.6 <= busy < time.monotonic() - began - 0.1, "waits are not counted"
        assert stats["eventloop_cycles"] >= 3 and stats["instantaneous_eventloop_cycles_per_sec"] > 0
        assert stats["instantaneous_eventloop_duration_usec"] > 0
        assert stats["slowlog_commands_count"] == node.call("SLOWLOG", "LEN") == 2
        assert 390 < stats["slowlog_commands_time_ms_max"] < stats["slowlog_commands_time_ms_sum"] - 190


def the_time_of_a_command_stands_still_while_it_is_not_called() -> None:
    """Prometheus takes a counter that falls, however little, for one that began anew."""
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        time.sleep(0.3)
        node.call("DEBUG", "SLEEP", "0.5")
        seen = set()
        for _ in range(10):
            seen |= {line for name, line in node.info("commandstats").items() if name.startswith("cmdstat_debug")}
            time.sleep(0.1)
        assert len(seen) == 1, seen


def failed_saves_are_counted_until_one_works() -> None:
    with Cluster(1, namespaces=False) as cluster:
        cluster.form()
        node = cluster.nodes[0]
        in_the_way = os.path.join(node.home, "dump.rdb")
        os.mkdir(in_the_way)
        for failures in (1, 2):
            with contextlib.suppress(ReplyError):
                node.call("SAVE")
            assert figure(node, "rdb_saves_consecutive_failures") == failures
        os.rmdir(in_the_way)
        node.call("SAVE")
        assert figure(node, "rdb_saves_consecutive_failures") == 0


TESTS = [commands_and_errors_are_counted_as_by_redis, expired_fields_and_waited_keys_are_counted_on_all_nodes,
         time_of_the_data_loop_and_of_slow_commands_is_counted, failed_saves_are_counted_until_one_works,
         the_time_of_a_command_stands_still_while_it_is_not_called]
