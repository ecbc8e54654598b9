"""script_tests.py -- utils/start-cluster.sh in the hands of a stranger. It uses the build directory
beside it, so these run there only."""
import http.client
import json
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

from avow import Client, Skipped, free_ports
from snapshot_tests import wait_for

TOP = os.path.realpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
SCRIPT = os.path.join(TOP, "utils", "start-cluster.sh")


class Stranger:
    """Calls the script with its own --dir, which has a blank and a quote in its name."""

    def __init__(self, nodes):
        if os.path.realpath("avow-server") != os.path.join(TOP, "build", "avow-server"):
            raise Skipped("not in the directory build/ of the source tree")
        if shutil.which("redis-cli") is None:
            raise Skipped("no redis-cli")
        self.top = tempfile.mkdtemp(prefix="avow stranger's ")
        self.dir = os.path.join(self.top, "a cluster")
        ports = free_ports(nodes)
        while ports[-1] != ports[0] + nodes - 1:  # in a row
            ports = ports[1:] + free_ports(1)
        self.port = ports[0]

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.call("--clean", want=None)
        shutil.rmtree(self.top, ignore_errors=True)
        return False

    def call(self, *arguments, want=0, says=(), cwd=None, env=None, dir=None):
        environment = {k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))}
        environment.update(env or {})
        done = subprocess.run([SCRIPT, "--dir", dir or self.dir, *arguments], capture_output=True, text=True,
                              timeout=300, cwd=cwd or self.top, env=environment, stdin=subprocess.DEVNULL)
        text = done.stdout + done.stderr
        assert want is None or done.returncode == want, "%r ended with %d:\n%s" % (arguments, done.returncode, text)
        for word in says:
            assert word in text, "%r does not say %r:\n%s" % (arguments, word, text)
        return text


def cli(port, *words):
    return subprocess.run(["redis-cli", "-p", str(port), *words], capture_output=True, text=True,
                          timeout=30).stdout.strip()


def a_stranger_starts_kills_stops_and_keeps_all_data():
    with Stranger(5) as s:
        base = ["--base-port", str(s.port)]
        s.call(*base, says=["leader", "follower", "redis-cli -p %d" % s.port])
        assert cli(s.port + 2, "SET", "kept", "1") == "OK"
        s.call(*base, says=["ready"])
        s.call("--status", says=["node 3"])
        s.call("--start", "2", want=1, says=["runs already"])
        s.call("--kill", "1", says=["--start 1"])
        s.call("--kill", "1", want=1, says=["does not run", "--start 1"])
        s.call("--status", says=["down", "--start 1"])
        assert cli(s.port + 1, "GET", "kept") == "1"
        s.call("--kill", "2")
        s.call("--start", "2", says=["node 2"])
        s.call("--kill", "2")
        s.call("--kill", "3")
        s.call("--start", "3", says=["1 of 3 nodes run", "another"])
        s.call(says=["ready"])
        assert cli(s.port, "GET", "kept") == "1"
        s.call("--nodes", "5", says=["node 5", "ready"])
        assert cli(s.port + 4, "GET", "kept") == "1"
        s.call("--nodes", "3", says=["node 5", "ready"])
        s.call("--stop", says=["stopped"])
        s.call("--stop", says=["stopped"])
        s.call("--kill", "2", want=1, says=["does not run"])
        s.call("--status", says=["node 5", "down"])
        s.call(cwd="/", says=["ready"])
        s.call("--status", dir="a cluster", says=["leader"])
        assert cli(s.port + 3, "GET", "kept") == "1"
        s.call("--clean", says=["clean"])
        s.call("--clean", says=["clean"])
        assert not os.path.exists(s.dir)
        s.call("--nodes", "1", *base, says=["leader", "ready"])
        assert cli(s.port, "GET", "kept") == ""


def a_first_node_that_lost_its_data_founds_no_second_cluster():
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        assert cli(s.port, "SET", "kept", "1") == "OK"
        s.call("--kill", "1")
        for name in ("log", "state"):
            shutil.rmtree(os.path.join(s.dir, "node-1", name))
        os.unlink(os.path.join(s.dir, "node-1", "log.mark"))
        s.call("--start", "1", want=1, says=["--replace 1"])
        assert cli(s.port, "SET", "lost", "1") != "OK"
        s.call("--replace", "1")
        assert cli(s.port, "GET", "kept") == "1"


def a_stranger_s_mistakes_are_explained():
    with Stranger(3) as s:
        base = ["--base-port", str(s.port)]
        for arguments, says in [
                (["--nods", "3"], ["--nods", "usage"]), (["--nodes"], ["--nodes", "value"]),
                (["--nodes", "0"], ["--nodes", "0"]), (["--nodes", "16"], ["16"]), (["--nodes", "three"], ["three"]),
                (["--nodes", "-1"], ["-1"]), (["--base-port", "60000"], ["60000"]), (["--base-port", "x"], ["'x'"]),
                (["--base-port", "08001"], ["08001"]), (["--kill", "1", "--stop"], ["one thing"]),
                (["--stop"], ["no cluster"]), (["--status"], ["no cluster"]), (["--kill", "1"], ["no cluster"]),
                (["--start", "1"], ["no cluster"])]:
            s.call(*arguments, want=1, says=says)
        for taken in (s.port + 1, s.port + 10002):
            with socket.socket() as other:
                other.bind(("127.0.0.1", taken))
                other.listen()
                s.call(*base, want=1, says=[str(taken), "--base-port"])
        other = os.path.join(s.top, "other")
        os.mkdir(other)
        open(os.path.join(other, "precious"), "w").close()
        s.call(want=1, dir=other, says=[other, "another --dir"])
        s.call("--clean", want=1, dir=other, says=[other])
        assert os.path.exists(os.path.join(other, "precious"))
        s.call(want=1, dir=os.path.join(other, "precious"), says=["precious"])
        s.call("--nodes", "1", *base, says=["ready"])
        s.call("--base-port", str(s.port + 7), want=1, says=[str(s.port)])
        s.call("--kill", "2", want=1, says=["'2'", "1 to 1"])
        no_redis_cli = os.path.join(s.top, "bin")
        os.mkdir(no_redis_cli)
        for name in ("bash", "dirname", "realpath", "printf", "cat", "tr", "env"):
            os.symlink(shutil.which(name), os.path.join(no_redis_cli, name))
        s.call("--status", want=1, env={"PATH": no_redis_cli}, says=["redis-cli", "deps/install.sh"])
        s.call("--stop")
        with open(os.path.join(s.dir, "node-1", "avow.conf"), "a") as f:
            f.write("prot 1\n")
        s.call("--start", "1", want=1, says=["prot", "avow.log"])
        s.call(want=1, says=["prot"])


def a_stranger_adds_removes_and_replaces_nodes():
    with Stranger(4) as s:
        s.call("--base-port", str(s.port), says=["ready"])
        assert cli(s.port, "SET", "kept", "1") == "OK"
        s.call("--add", says=["node 4"])
        assert cli(s.port + 3, "GET", "kept") == "1"
        s.call("--remove", "1", says=["node 1 removed", "node-1.removed"])
        for arguments in (["--start", "1"], ["--kill", "1"], ["--remove", "1"], ["--replace", "1"]):
            s.call(*arguments, want=1, says=["node 1 was removed", "--add"])
        assert "node 1 " not in s.call("--status")
        s.call("--kill", "2")
        s.call("--remove", "3", want=1, says=["do not answer"])  # of 2, 3 and 4 one would be left
        s.call("--replace", "2", says=["node 2"])  # its directory is put aside, it is another node now
        assert cli(s.port + 1, "GET", "kept") == "1"
        s.call("--replace", "4", says=["node 4"])
        assert "raft_voters:3" in cli(s.port + 1, "INFO", "raft")
        s.call("--stop")
        s.call(says=["ready"])
        s.call("--add", says=["node 1"])  # the number is free again, the cluster is the old one
        assert cli(s.port, "GET", "kept") == "1"
        for number in ("1", "3", "4"):
            s.call("--remove", number)
        s.call("--remove", "2", want=1, says=["no other node"])
        assert cli(s.port + 1, "GET", "kept") == "1"


def what_was_put_aside_is_never_overwritten():
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        home = pathlib.Path(s.dir, "node-3")
        for life in ("first", "second"):
            (home / "life").write_text(life)
            s.call("--replace", "3")
        s.call("--kill", "3")
        shutil.rmtree(home)  # nothing to put aside
        s.call("--replace", "3")
        (home / "life").write_text("last")
        s.call("--remove", "3", says=["node-3.removed.2"])
        kept = {path.parent.name: path.read_text() for path in home.parent.glob("*/life")}
        assert kept == {"node-3.removed.1": "first", "node-3.removed.2": "second", "node-3.removed": "last"}


def a_replacement_outlasts_a_change_of_the_leader():
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        s.call("--stop")
        for number in (1, 2):  # the new node waits for a slow snapshot
            with open("%s/node-%d/avow.conf" % (s.dir, number), "a") as f:
                f.write("log-keep 1mb\nsnapshot-rate 1mb\n")
        s.call()
        clients = [Client(("127.0.0.1", s.port + i)) for i in range(2)]
        for i in range(60):
            clients[0].call("SET", i, os.urandom(200000))
        for client in clients:
            client.call("SAVE")

        def says(text):
            return text in cli(s.port, "INFO", "raft")

        with subprocess.Popen([SCRIPT, "--dir", s.dir, "--replace", "3"], stdout=subprocess.DEVNULL) as replacing:
            wait_for("it is not added", lambda: says("raft_peer_4:"))
            cli(s.port, "RAFT", "TRANSFER", "2" if says("raft_role:leader") else "1")
            for client in clients:
                client.call("CONFIG", "SET", "snapshot-rate", "1gb")
        assert replacing.returncode == 0
        wait_for("the old one keeps its seat", lambda: not says("raft_peer_3:") and says("raft_learners:0"), 10)


def a_node_that_falls_silent_has_not_said_that_all_is_done():
    """A redis-cli that gets no answer any more once it was to change the members."""
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        silent, program = os.path.join(s.top, "silent"), os.path.join(s.top, "redis-cli")
        with open(program, "w") as f:
            f.write('#!/bin/sh\ncase $* in *" RAFT RE"*) : >"$SILENT" ;; esac\n'
                    'case $* in *" RAFT "* | *" INFO "*) [ ! -e "$SILENT" ] || exit 1 ;; esac\n'
                    'exec %s "$@"\n' % shutil.which("redis-cli"))
        os.chmod(program, 0o755)
        env = {"PATH": s.top + ":" + os.environ["PATH"], "SILENT": silent}
        s.call("--remove", "3", env=env, want=1, says=["node 1 does not answer"])
        assert "raft_voters:3" in cli(s.port + 2, "INFO", "raft")
        os.unlink(silent)
        s.call("--replace", "3", env=env, want=1, says=["node 1 does not answer"])


def no_data_is_put_aside_for_a_replacement_that_has_no_room():
    """A redis-cli that makes 15 of 3 nodes."""
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        program = os.path.join(s.top, "redis-cli")
        with open(program, "w") as f:
            f.write('#!/bin/sh\n%s "$@" | sed s/raft_learners:0/raft_learners:12/\n' % shutil.which("redis-cli"))
        os.chmod(program, 0o755)
        s.call("--replace", "3", env={"PATH": s.top + ":" + os.environ["PATH"]}, want=1, says=["--remove 3"])
        assert not os.path.exists(s.dir + "/node-3.removed")


def a_node_is_known_though_its_addition_was_killed():
    with Stranger(2) as s:
        s.call("--base-port", str(s.port), "--nodes", "1")
        deaf = os.path.join(s.top, "redis-cli")  # to the new node, so that the script waits for it
        with open(deaf, "w") as f:
            f.write('#!/bin/sh\n[ "$4" = %d ] || exec %s "$@"\n' % (s.port + 1, shutil.which("redis-cli")))
        os.chmod(deaf, 0o755)
        with subprocess.Popen([SCRIPT, "--dir", s.dir, "--add"],
                              env={**os.environ, "PATH": s.top + ":" + os.environ["PATH"]}) as adding:
            wait_for("it does not start", lambda: cli(s.port + 1, "PING"))
            adding.kill()
        try:
            wait_for("the lock stays", lambda: "is at work" not in s.call("--stop", want=None))
            assert not cli(s.port + 1, "PING"), "it runs on"
        finally:
            cli(s.port + 1, "SHUTDOWN")
        s.call(says=["node 2", "ready"])


def a_stranger_s_cluster_goes_over_to_tls():
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        assert cli(s.port, "SET", "kept", "1") == "OK"
        s.call("--kill", "2")
        s.call("--tls", says=["ready", "--tls --cacert"])  # node 2 with TLS, the others without
        secure = ["--tls", "--cacert", os.path.join(s.dir, "tls", "ca.crt")]
        assert cli(s.port + 1, *secure, "GET", "kept") == "1"
        assert cli(s.port, "GET", "kept") == "1"
        s.call("--stop")
        s.call(says=["ready", "--tls --cacert"])
        assert cli(s.port, *secure, "GET", "kept") == "1"
        assert "speaks no TLS" not in cli(s.port, *secure, "RAFT", "DOCTOR")
        s.call("--status", says=["leader", "follower"])


def post(port, action, node):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("POST", "/api/chaos", json.dumps({"action": action, "node": node}),
                       {"Content-Type": "application/json", "X-Avow": "1"})
    answer = connection.getresponse()
    text = answer.read().decode()
    assert answer.status == 200, "%s of node %d: %d %s" % (action, node, answer.status, text)
    connection.close()


def nodes_die_come_back_stand_still_and_go_on_by_their_pages():
    """As with --dashboard --chaos, which cannot be had here: that would build the page."""
    with Stranger(3) as s:
        s.call("--base-port", str(s.port), says=["ready"])
        s.call("--stop")
        ports, socket_path = free_ports(3), os.path.join(s.dir, "k.sock")
        for i, port in enumerate(ports, 1):
            with open(os.path.join(s.dir, "node-%d" % i, "avow.conf"), "a") as f:
                f.write('http-port %d\nchaos yes\nchaos-socket "%s"\n' % (port, socket_path))
        keeper = subprocess.Popen([os.path.join(TOP, "build", "utils", "keeper"), socket_path, SCRIPT, "--dir", s.dir],
                                  stdin=subprocess.DEVNULL)
        try:
            s.call(says=["ready"])
            post(ports[0], "kill", 3)
            s.call("--status", says=["down", "--start 3"])
            assert cli(s.port, "SET", "while", "dead") == "OK"
            post(ports[0], "start", 3)
            assert cli(s.port + 2, "GET", "while") == "dead"
            post(ports[2], "pause", 1)
            s.call("--status", says=["paused", "--resume 1"])
            s.call("--start", "1", want=1, says=["paused", "--resume 1"])
            assert cli(s.port + 1, "SET", "while", "still") == "OK"
            post(ports[1], "resume", 1)
            assert cli(s.port, "GET", "while") == "still"
            post(ports[1], "pause", 1)
            s.call("--stop", says=["stopped"])  # one that is paused, too
            s.call("--status", says=["node 1", "down"])
        finally:
            keeper.kill()
            keeper.wait()


def a_paused_node_makes_no_majority() -> None:
    with Stranger(3) as s:
        s.call("--base-port", str(s.port))
        s.call("--pause", "2")
        wait_for("it does not stand still", lambda: "paused" in s.call("--status"))
        s.call("--replace", "3", want=1, says=["no majority"])
        assert not os.path.exists(os.path.join(s.dir, "node-3.removed"))
        s.call("--kill", "1")
        s.call("--kill", "3")
        s.call("--start", "3", says=["1 of 3 nodes run"])


def a_copy_of_a_cluster_does_not_run_on_the_original_s_data() -> None:
    with Stranger(1) as s:
        s.call("--base-port", str(s.port), "--nodes", "1")
        assert cli(s.port, "SET", "kept", "1") == "OK"
        s.call("--stop")
        copy = shutil.copytree(s.dir, os.path.join(s.top, "copy"))
        try:
            s.call(dir=copy, want=1, says=["a copy?"])
            assert not cli(s.port, "PING")
            os.unlink(os.path.join(copy, "node-1", "avow.conf"))
            s.call(dir=copy, says=["leader"])
            assert cli(s.port, "GET", "kept") == "1"
        finally:
            cli(s.port, "SHUTDOWN")


TESTS = [a_copy_of_a_cluster_does_not_run_on_the_original_s_data,
         a_paused_node_makes_no_majority,
         a_first_node_that_lost_its_data_founds_no_second_cluster,
         a_stranger_starts_kills_stops_and_keeps_all_data, a_stranger_s_cluster_goes_over_to_tls,
         a_stranger_s_mistakes_are_explained,
         a_stranger_adds_removes_and_replaces_nodes, a_replacement_outlasts_a_change_of_the_leader,
         what_was_put_aside_is_never_overwritten,
         a_node_that_falls_silent_has_not_said_that_all_is_done, a_node_is_known_though_its_addition_was_killed,
         no_data_is_put_aside_for_a_replacement_that_has_no_room,
         nodes_die_come_back_stand_still_and_go_on_by_their_pages]
