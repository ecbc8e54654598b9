"""stats_tests.py -- calls, failures and errors are counted as Redis counts them: dashboards and alerts rest on that."""
from __future__ import annotations

import contextlib
import re

from avow import Client, Cluster, ReplyError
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


TESTS = [commands_and_errors_are_counted_as_by_redis]
