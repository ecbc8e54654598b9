"""replay_tests.py -- writes of another server that come late (an AOF, a stream) have the effect that they had there."""
from __future__ import annotations

import contextlib
import signal
import subprocess
from typing import Iterator

from avow import Cluster
from follow_tests import BACKLOG, has_all, is_connected, wait_until
from import_tests import IMPORT, Source, check_same, sources, url_of


@contextlib.contextmanager
def following(source: Source, cluster: Cluster) -> Iterator[subprocess.Popen[str]]:
    """avow-import has the copy; in the end it comes to where the source is."""
    command = [IMPORT, source.url(), "--to", url_of(cluster), "--follow"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        try:
            assert any("the copy is complete" in line for line in process.stdout)
            yield process
            process.send_signal(signal.SIGINT)
            told = process.communicate(timeout=60)[0]
            assert process.returncode == 0, told
        finally:
            process.kill()


def a_replica_is_followed_in_the_database_of_its_stream() -> None:
    """Its primary sends no SELECT as long as the database stays the same."""
    for program in sources():
        with Source(program, *BACKLOG) as primary, Source(program, *BACKLOG) as replica, Cluster(1, namespaces=False) as cluster:
            cluster.form()
            node = cluster.nodes[0]
            replica.client.call("REPLICAOF", *primary.address)
            wait_until(lambda: b"master_link_status:up" in replica.client.call("INFO", "replication"), "no replica")

            def write(db: int) -> None:
                primary.client.call("SELECT", db)
                primary.client.call("INCR", "count")
                assert primary.client.call("WAIT", 1, 20000) == 1

            for db, other in ((9, 0), (0, 9)):
                node.call("FLUSHALL")
                write(other)
                write(db)
                with following(replica, cluster):
                    write(db)
                check_same(primary.client, cluster)
                node.call("REPLICAOF", *replica.address)
                wait_until(lambda: is_connected(node), "the cluster does not follow")
                write(db)
                wait_until(lambda: has_all(node, replica), "the write does not come")
                node.call("REPLICAOF", "NO", "ONE")
                check_same(primary.client, cluster)


TESTS = [a_replica_is_followed_in_the_database_of_its_stream]
