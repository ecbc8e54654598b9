"""service_tests.py -- what a service manager is told (sd_notify): start, what is waited for, end."""
import os
import re
import signal
import socket
import subprocess
import tempfile
import time

from avow import Cluster, free_ports
from backup_tests import archived, backup
from disk_tests import needs_mounts
from input_tests import fails_with
from recover_tests import CHECK
from snapshot_tests import log_says, wait_for

PATIENCE = 10  # SERVICE_PATIENCE_US


class Manager:
    """A socket for NOTIFY_SOCKET in a file, and what has come there."""

    def __init__(self, node):
        self.path = os.path.join(node.home, "notify")
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(self.path)
        node.wrapper = ["env", "NOTIFY_SOCKET=" + self.path]
        self.told = []

    def wait(self, text, seconds=30):
        """Until something that begins so has come; what came since the last call, in order."""
        end, told = time.monotonic() + seconds, []
        while True:
            self.socket.settimeout(max(0.01, end - time.monotonic()))
            try:
                told.append(self.socket.recv(4096).decode())
            except socket.timeout:
                raise AssertionError("not told %r, but %r" % (text, told)) from None
            self.told.append(told[-1])
            if told[-1].startswith(text):
                return told


def the_service_manager_is_told_how_far_a_node_is():
    with Cluster(3) as cluster:
        managers = [Manager(node) for node in cluster.nodes]
        cluster.nodes[0].start()
        assert managers[0].wait("READY=1")[-2] == "STATUS=serving"
        cluster.wait_writable(nodes=cluster.nodes[:1])
        assert cluster.nodes[0].info("server")["process_supervised"] == "systemd"
        for node, manager in zip(cluster.nodes[1:], managers[1:]):
            began = time.monotonic()
            node.start()
            # systemctl start must end, so that somebody can introduce it
            assert manager.wait("READY=1")[0].startswith("STATUS=waiting to be introduced"), manager.told
            assert time.monotonic() - began < PATIENCE / 2
            cluster.add(node)
            manager.wait("STATUS=serving")
        # Most are gone: one that starts alone tells what it waits for, and holds up nobody for long.
        for node in cluster.nodes[1:]:
            assert node.terminate() == 0
        for manager in managers[1:]:
            manager.wait("STOPPING=1")
        managers[0].wait("STATUS=no leader")
        cluster.nodes[0].kill()
        began = time.monotonic()
        cluster.nodes[0].start()
        assert managers[0].wait("READY=1", PATIENCE + 10)[0].startswith("STATUS=waiting for a majority"), managers[0].told
        assert time.monotonic() - began > PATIENCE - 1, managers[0].told
        cluster.nodes[1].start()
        managers[0].wait("STATUS=serving")
        assert managers[0].told.count("READY=1") == 2, managers[0].told  # once a start
        # Nobody listens any more: that disturbs nothing.
        managers[1].socket.close()
        cluster.nodes[1].terminate()
        cluster.nodes[1].start()
        cluster.wait_ready(cluster.nodes[1])
        cluster.check_logs()


def a_log_file_that_was_renamed_is_opened_anew() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        cluster.form()
        path = os.path.join(node.home, "avow.log")
        os.rename(path, path + ".1")
        node.process.send_signal(signal.SIGHUP)
        end = time.monotonic() + 10
        while not os.path.exists(path):
            assert time.monotonic() < end, "there is no new log"
            time.sleep(0.02)
        assert node.terminate() == 0
        with open(path) as f:
            assert "stopped" in f.read()


def a_log_file_that_cannot_be_opened_anew_goes_on() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        path = os.path.join(node.home, "logs")
        os.mkdir(path)
        os.symlink("logs.1/it", os.path.join(node.home, "avow.log"))
        node.options = ["--logfile", path + "/it"]
        cluster.form()
        os.rename(path, path + ".1")
        node.process.send_signal(signal.SIGHUP)
        wait_for("it does not say so", lambda: log_says(node, "a new one cannot be opened"))
        assert node.terminate() == 0
        assert log_says(node, "stopped")


def a_fresh_volume_founds_a_cluster() -> None:
    """contrib/avow-container, with a server that only says how it is started: ext4 has lost+found at its root."""
    top = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    with tempfile.TemporaryDirectory() as directory:
        data, server = os.path.join(directory, "data"), os.path.join(directory, "avow-server")
        os.makedirs(os.path.join(data, "lost+found"))
        with open(server, "w") as f:
            f.write("#!/bin/sh\necho \"$@\"\n")
        os.chmod(server, 0o755)
        with open(os.path.join(top, "contrib/avow-container")) as f:
            script = f.read().replace("\ndata=/data\n", "\ndata=%s\n" % data)
        env = {"PATH": directory + ":" + os.environ["PATH"], "AVOW_NODES": "alone", "AVOW_NAME": "alone",
               "AVOW_SECRET_FILE": os.path.join(directory, "secret")}

        def started() -> str:
            return subprocess.run(["bash", "-c", script, "avow-container", "serve"], env=env, capture_output=True, text=True,
                                  timeout=30, check=True).stdout
        assert "--cluster-init yes" in started()
        open(os.path.join(data, "dump.rdb"), "w").close()
        assert "--cluster-init yes" in started()
        open(os.path.join(data, "apply.mark"), "w").close()
        assert "--cluster-init" not in started()


def closed_streams_and_a_small_stack_do_no_harm() -> None:
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        node.wrapper = ["sh", "-c", 'ulimit -Ss 512 && exec "$@" <&- >&- 2>&-', "sh"]
        archive, series, restored = (os.path.join(cluster.directory, name) for name in ("archive", "series", "restored"))
        node.options = ["--archive-dir", archive, "--archive-interval", "1"]
        cluster.form()
        nested = "local function f() return string.gsub('a', 'a', f) end return select(2, pcall(f))"
        assert b"stack overflow" in node.call("EVAL", nested, 0)
        assert {os.readlink("/proc/%d/fd/%d" % (node.process.pid, fd)) for fd in range(3)} == {"/dev/null"}
        backup(node, series)
        node.call("EVAL", "redis.call('SET', 'k', 'v') " + nested, 0)
        archived(node, int(node.info("raft")["raft_commit_index"]))
        subprocess.run(node.wrapper + [CHECK, "restore", series, restored, "--archive", archive, "--apply"], check=True, timeout=60)


def threads_of(node):
    tasks = "/proc/%d/task" % node.process.pid
    return {open(os.path.join(tasks, task, "comm")).read().strip() for task in os.listdir(tasks)}


def a_lone_node_needs_no_consensus_thread_until_others_come():
    """One thread serves clients with two wakes a write fewer; others must be answered whatever a command takes."""
    with Cluster(2) as cluster:
        first, second = cluster.nodes
        first.start()
        cluster.wait_writable(nodes=[first])
        assert "consensus" not in threads_of(first)
        second.start()
        cluster.add(second)
        cluster.wait_writable()
        assert "consensus" in threads_of(first)
        first.terminate()
        first.start()
        cluster.wait_writable()
        assert "consensus" in threads_of(first)
        cluster.check_logs()


# The node gets a /dev of its own, in which log is the socket $1.
OWN_DEV = """set -e; mount -t tmpfs none "$0"; touch "$0/null" "$0/urandom"; mkdir "$0/shm"
for name in null urandom shm; do mount --bind "/dev/$name" "$0/$name"; done
ln -s "$1" "$0/log"; mount --rbind "$0" /dev; shift; exec "$@" """


@needs_mounts
def a_syslog_that_stalls_does_not_stop_the_log_file() -> None:
    with Cluster(1, namespaces=False, options=("--syslog-enabled", "yes")) as cluster, \
            socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as daemon:
        node, dev, path = cluster.nodes[0], cluster.directory + "/dev", cluster.directory + "/syslog"
        os.mkdir(dev)
        daemon.bind(path)
        daemon.settimeout(30)
        node.wrapper = ["unshare", "--mount", "sh", "-c", OWN_DEV, dev, path]

        def overflow(last: str) -> None:
            for _ in range(4):  # more than the socket and the node's buffers hold
                node.call("EVAL", "for i = 1, 200 do redis.log(redis.LOG_WARNING, string.rep('x', 900)) end", 0)
            wait_for("the file stands still", lambda: node.call("DEBUG", "LOG", last) and log_says(node, last), 10)

        def hear(text: bytes) -> bytes:
            while text not in (line := daemon.recv(4096)):
                pass
            return line

        cluster.form()
        assert re.match(rb"<134>.* redis\[%d\]: server: starting " % node.process.pid, hear(b"starting"))
        overflow("first stall")
        hear(b"lines dropped count=")
        node.call("DEBUG", "LOG", "it reads again")
        hear(b"it reads again")
        overflow("second stall")
        assert node.terminate() == 0


def a_unixsocket_names_its_clients_and_is_taken_over_only_from_the_dead() -> None:
    def ask(*words: str) -> str:
        return subprocess.run(["redis-cli", "-s", path, *words], capture_output=True, text=True, timeout=30).stdout.strip()

    with Cluster(1, namespaces=False) as cluster:
        node, path = cluster.nodes[0], os.path.join(cluster.directory, "socket-").ljust(90, "x")
        node.options = ["--unixsocket", path]
        cluster.form()
        node.kill()
        node.start()
        cluster.wait_ready(node)
        other = ["--port", str(free_ports(1)[0]), "--dir", cluster.directory, "--unixsocket"]
        fails_with([*other, path], "another process listens there")
        fails_with([*other, os.path.join(node.home, "avow.log")], "a file that is no socket")
        fails_with([*other, path + "x" * 60], "the path is longer")
        told = dict(field.split("=") for field in ask("CLIENT", "INFO").split())
        assert (told["addr"], told["laddr"], told["flags"]) == (path + ":0", path + ":0", "U"), told
        assert ask("CLIENT", "KILL", path + ":0") == "OK"
        assert ask("CLIENT", "KILL", "127.0.0.1:1") == "ERR No such client"
        assert ask("SHUTDOWN", "ABORT") == "ERR No shutdown in progress."
        assert ask("SHUTDOWN", "SAVE", "NOSAVE") == "ERR syntax error"
        ask("SHUTDOWN", "NOSAVE", "NOW")
        assert node.process.wait(30) == 0 and not os.path.exists(path)


TESTS = [a_log_file_that_was_renamed_is_opened_anew, a_log_file_that_cannot_be_opened_anew_goes_on,
         a_syslog_that_stalls_does_not_stop_the_log_file, a_fresh_volume_founds_a_cluster,
         a_lone_node_needs_no_consensus_thread_until_others_come,
         closed_streams_and_a_small_stack_do_no_harm,
         the_service_manager_is_told_how_far_a_node_is,
         a_unixsocket_names_its_clients_and_is_taken_over_only_from_the_dead]
