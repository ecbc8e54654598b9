"""moving_tests.py -- the commands in docs/MOVING.md, run as they stand there: only the ports are the test's."""
from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from typing import Any

from avow import Client, Cluster, ReplyError, free_ports
from follow_tests import has_all, is_connected, wait_until
from import_tests import IMPORT, Source, check_same, contents, fill, sources

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs", "MOVING.md")
BLOCK = re.compile(r"<!-- run: (\S+) -->\n```sh\n(.*?)```\n", re.S)


def page() -> str:
    with open(PAGE, encoding="utf-8") as file:
        return file.read()


class Moving:
    """with Moving(options of the old server) as m: a full one, and an empty cluster."""

    def __init__(self, *options: str) -> None:
        self.options = options

    def __enter__(self) -> Moving:
        self.home = tempfile.mkdtemp(prefix="avow-moving-")
        self.cluster = Cluster(1, namespaces=False)
        self.cluster.form()
        self.node = self.cluster.nodes[0]
        self.old = Source(sources()[0], "--repl-diskless-sync-delay", "0", *self.options)
        self.ports = {"6379": self.old.address[1], "7001": self.node.port}
        os.symlink(os.path.abspath(IMPORT), os.path.join(self.home, "avow-import"))
        return self

    def __exit__(self, *failure: Any) -> None:
        self.old.__exit__()
        self.cluster.__exit__(*failure)
        shutil.rmtree(self.home)

    def run(self, name: str, **variables: str) -> str:
        text = dict(BLOCK.findall(page()))[name]
        for port, ours in self.ports.items():
            text = re.sub(r"\b%s\b" % port, str(ours), text)
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", text], text=True, timeout=120, cwd=self.home, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
            env={**os.environ, "PATH": self.home + ":" + os.environ["PATH"], "OLD": "127.0.0.1", "NODE": "127.0.0.1", **variables})
        assert done.returncode == 0, "%s: %d\n%s\n%s" % (name, done.returncode, text, done.stdout)
        return done.stdout


def the_commands_for_moving_are_all_run() -> None:
    with open(os.path.abspath(__file__), encoding="utf-8") as file:
        run = set(re.findall(r"\.run\(\"(\w+)\"", file.read()))
    blocks = BLOCK.findall(page())
    assert run == {name for name, _ in blocks} and len(run) == len(blocks), (run, [name for name, _ in blocks])
    loose = re.findall(r"`(?:redis-cli|avow-import|redis-server) [^`]*`", BLOCK.sub("", page()))
    assert not loose, "commands that no test runs: %s" % loose


def a_copy_as_the_page_says() -> None:
    with Moving("--appendonly", "yes") as m:
        fill(m.old.client)
        assert " 0 differ" in m.run("server")
        check_same(m.old.client, m.cluster)
        m.old.client.call("SAVE")
        for name in ("dump.rdb", "appendonlydir"):
            os.symlink(m.old.file(name), os.path.join(m.home, name))
        with open(os.path.join(m.home, "users.acl"), "w", encoding="utf-8") as file:
            file.write("user ann on >secret ~* +get\n")
        m.node.call("FLUSHALL")
        assert "users: 1" in m.run("snapshot")
        check_same(m.old.client, m.cluster)
        m.node.call("FLUSHALL")
        subprocess.run(["gzip", "-kf", os.path.join(m.home, "dump.rdb")], check=True)
        m.run("pipe")
        check_same(m.old.client, m.cluster)
        m.node.call("FLUSHALL")
        m.run("log")
        check_same(m.old.client, m.cluster)
        assert b"ann" in m.node.call("ACL", "USERS")


def a_cut_over_as_the_page_says() -> None:
    with Moving("--requirepass", "secret") as m:
        m.old.client.call("AUTH", "secret")
        fill(m.old.client)
        assert "role:slave" in m.run("follow", PASSWORD="secret", REDISCLI_AUTH="")
        wait_until(lambda: is_connected(m.node), "the cluster does not follow")
        wait_until(lambda: has_all(m.node, m.old), "the cluster stays behind")
        m.run("cut", REDISCLI_AUTH="secret")
        check_same(m.old.client, m.cluster)
        assert m.node.call("SET", "a", 1) == b"OK"


def the_cut_over_waits_for_the_copy() -> None:
    """Until something is written to a source that has a replica, both offsets are 0."""
    with Moving("--repl-diskless-sync-delay", "2") as m:
        m.old.client.call("SET", "old", 1)
        m.run("follow", PASSWORD="")
        m.run("cut")
        assert m.node.call("GET", "old") == b"1"
        m.old.client.call("CLIENT", "UNPAUSE")
        try:
            raise AssertionError("the old server takes a write: %r" % m.old.client.call("SET", "late", 1))
        except ReplyError as error:
            assert str(error).startswith("NOREPLICAS"), error


def from_sentinel_and_from_a_cluster_as_the_page_says() -> None:
    bus = free_ports(2)
    options = [("--cluster-enabled", "yes", "--cluster-port", str(port)) for port in bus]
    with Moving(*options[0]) as m, Source(sources()[0], *options[1]) as other:
        old = m.old.client
        old.call("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        other.client.call("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        old.call("CLUSTER", "MEET", *other.address, bus[1])
        for client in (old, other.client):
            wait_until(lambda client=client: b"cluster_state:ok" in client.call("CLUSTER", "INFO"),  # type: ignore[misc]
                       "the old cluster does not form")
        old.call("SET", "b", 1)  # slot 3300
        other.client.call("SET", "a", 1)  # slot 15495
        text = m.run("cluster")
        assert "2 keys restored" in text and " 0 differ" in text, text
        assert m.node.call("MGET", "a", "b") == [b"1", b"1"]
    with Moving() as m, tempfile.TemporaryDirectory(prefix="avow-sentinel-") as directory:
        m.old.client.call("SET", "a", 1)
        m.ports["26379"] = free_ports(1)[0]
        path = os.path.join(directory, "sentinel.conf")
        with open(path, "w", encoding="utf-8") as file:
            file.write("port %d\nbind 127.0.0.1\ndir %s\nsentinel monitor mymaster 127.0.0.1 %d 1\n" % (
                m.ports["26379"], directory, m.ports["6379"]))
        with subprocess.Popen([sources()[0], path, "--sentinel"], stdout=subprocess.DEVNULL) as sentinel:
            try:
                wait_until(lambda: subprocess.run(["redis-cli", "-p", str(m.ports["26379"]), "PING"], check=False,
                                                  capture_output=True).stdout == b"PONG\n", "Sentinel does not start")
                m.run("sentinel")
            finally:
                sentinel.kill()
        assert m.node.call("GET", "a") == b"1"


def the_way_back_as_the_page_says() -> None:
    with Moving() as m:
        m.node.call("MSET", "one", 1, "two", 2, "three", 3)
        m.node.call("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
        m.run("migrate")
        assert m.old.client.call("MGET", "one", "two", "three") == [b"1", b"2", None]
        m.run("save")
        with Source(sources()[0], "--dir", m.home, "--dbfilename", "dump.rdb") as loaded:
            assert loaded.client.call("GET", "three") == b"3" and loaded.client.call("FCALL", "f", 0) == 1
        assert os.path.getsize(os.path.join(m.home, "functions.rdb")) > 50
        m.run("back")
        want = contents(Client(m.node.address, 60))
        wait_until(lambda: contents(m.old.client) == want, "the old server does not follow")


TESTS = [the_commands_for_moving_are_all_run, a_copy_as_the_page_says, a_cut_over_as_the_page_says,
         the_cut_over_waits_for_the_copy, from_sentinel_and_from_a_cluster_as_the_page_says, the_way_back_as_the_page_says]
