"""container_tests.py -- the image's entry point, contrib/avow-container, with real servers and without an engine."""
import contextlib
import os
import shutil
import socket
import subprocess
import tempfile

from avow import SERVER, Client, ReplyError, Skipped, free_ports
from snapshot_tests import wait_for

SCRIPT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../contrib/avow-container")


class Containers:
    """Node n has the name 127.0.0.n, and a folder for its volume; 1 is the founder."""

    def __init__(self) -> None:
        if shutil.which("redis-cli") is None:
            raise Skipped("no redis-cli")
        self.home = tempfile.mkdtemp(prefix="avow-container-")
        self.port, self.http_port = free_ports(2)
        self.count = 1
        self.processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Containers":
        return self

    def __exit__(self, *_: object) -> None:
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.home, ignore_errors=True)

    def volume(self, number: int) -> str:
        return "%s/data-%d" % (self.home, number)

    def start(self, number: int, *words: str, **settings: str) -> "subprocess.Popen[bytes]":
        with open(SCRIPT) as f:
            script = f.read()
        for line, value in (("port=6379", self.port), ("http_port=8080", self.http_port), ("data=/data", self.volume(number))):
            assert "\n%s\n" % line in script
            script = script.replace("\n%s\n" % line, "\n%s=%s\n" % (line.split("=")[0], value))
        env = {"PATH": os.path.dirname(os.path.abspath(SERVER)) + ":" + os.environ["PATH"],
               "AVOW_NAME": "127.0.0.%d" % number, "AVOW_SECRET_FILE": self.home + "/secret",
               "AVOW_NODES": " ".join("127.0.0.%d" % (n + 1) for n in range(self.count)), **settings}
        with open("%s/%s.out" % (self.home, words[0]), "ab") as output:
            self.processes.append(subprocess.Popen(["bash", "-c", script, "avow-container", *words], env=env,
                                                   stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        return self.processes[-1]

    def serve(self, number: int, *options: str) -> "subprocess.Popen[bytes]":
        os.makedirs(self.volume(number), exist_ok=True)
        return self.start(number, "serve", "--bind", "127.0.0.%d" % number, *options)

    def wait_said(self, action: str, text: str) -> None:
        def is_said() -> bool:
            with open("%s/%s.out" % (self.home, action)) as f:
                return text in f.read()
        wait_for("%s does not say: %s" % (action, text), is_said, 30)

    def wait_answer(self, number: int, text: str, *words: str) -> None:
        def is_answered() -> bool:
            try:
                client = Client(("127.0.0.%d" % number, self.port), 10)
                try:
                    return text in str(client.call(*words))
                finally:
                    client.close()
            except (OSError, ReplyError) as e:
                return text in str(e)
        wait_for("node %d does not answer %s to %s" % (number, text, words), is_answered, 30)


def a_cluster_with_users_is_made_larger_by_join() -> None:
    with Containers() as containers:
        containers.serve(1)
        containers.wait_answer(1, "OK", "ACL", "SETUSER", "admin", "on", ">a password", "~*", "&*", "+@all")
        containers.wait_answer(1, "NOAUTH", "ACL", "SETUSER", "default", "off")
        containers.count = 2
        second = containers.serve(2)
        join = containers.start(1, "join")
        containers.wait_said("join", "NOAUTH")
        join.terminate()
        assert join.wait(30) == 1  # as process 1 it gets the signal only if it has a trap
        assert containers.start(1, "join", AVOW_USER="admin", REDISCLI_AUTH="a password").wait(60) == 0
        containers.wait_answer(2, "NOAUTH", "GET", "k")
        with contextlib.closing(Client(("127.0.0.1", containers.port))) as admin:
            admin.call("AUTH", "admin", "a password")
            wait_for("no second voter", lambda: b"raft_voters:2" in admin.call("RAFT", "STATUS"), 30)
            admin.call("RAFT", "REMOVE", "2")
        second.terminate()
        second.wait(30)
        containers.serve(2)  # removed, it lets nobody log in to hear that
        containers.start(1, "join", AVOW_USER="admin", REDISCLI_AUTH="a password")
        containers.wait_said("join", "127.0.0.2 refuses the login")


def join_takes_no_removed_node_for_a_member() -> None:
    """Kubernetes keeps the volume of a pod that was scaled away, and gives it to the next of that name."""
    with Containers() as containers:
        containers.count = 2
        containers.serve(1)
        second = containers.serve(2)
        assert containers.start(1, "join").wait(60) == 0
        containers.wait_answer(1, "raft_voters:2", "RAFT", "STATUS")
        containers.wait_answer(1, "OK", "RAFT", "REMOVE", "2")
        second.terminate()
        second.wait(30)
        second = containers.serve(2)
        containers.wait_answer(2, "raft_role:removed", "RAFT", "STATUS")
        join = containers.start(1, "join")
        containers.wait_said("join", "was removed")
        second.terminate()
        second.wait(30)
        shutil.rmtree(containers.volume(2))
        containers.serve(2)
        assert join.wait(60) == 0
        containers.wait_answer(1, "raft_voters:2", "RAFT", "STATUS")


def join_needs_no_founder_and_takes_it_back() -> None:
    with Containers() as containers:
        containers.count = 2
        founder = containers.serve(1)
        containers.serve(2)
        assert containers.start(1, "join").wait(60) == 0
        containers.wait_answer(2, "raft_voters:2", "RAFT", "STATUS")
        containers.wait_answer(2, "OK", "RAFT", "REMOVE", "1")
        founder.terminate()
        founder.wait(30)
        containers.count = 3
        containers.serve(3)
        join = containers.start(1, "join")
        containers.wait_answer(3, "raft_voters:2", "RAFT", "STATUS")
        shutil.rmtree(containers.volume(1))
        containers.serve(1)
        assert join.wait(60) == 0
        containers.wait_answer(1, "raft_voters:3", "RAFT", "STATUS")


def join_ends_when_a_learner_votes_or_is_a_spare() -> None:
    """The new node announces a port where nothing listens, so that RAFT ADD leaves it a learner."""
    with Containers() as containers:
        containers.serve(1)
        containers.wait_answer(1, "OK", "SET", "k", "v")
        containers.count = 2
        second = containers.serve(2, "--announce-peer-port", str(free_ports(1)[0]))
        containers.wait_answer(2, "raft_role:waiting", "RAFT", "STATUS")
        with contextlib.closing(Client(("127.0.0.1", containers.port))) as operator:
            operator.send("RAFT", "ADD", "127.0.0.2:%d" % (containers.port + 10000))
            containers.wait_answer(2, "raft_node_id:2", "RAFT", "STATUS")
        join = containers.start(1, "join")
        containers.wait_said("join", "127.0.0.2 is a learner")
        assert join.poll() is None
        second.terminate()
        second.wait(30)
        containers.serve(2)
        assert join.wait(60) == 0
        containers.wait_answer(1, "raft_voters:2", "RAFT", "STATUS")
        containers.count = 3
        containers.serve(3)
        containers.wait_answer(3, "raft_role:waiting", "RAFT", "STATUS")
        containers.wait_answer(1, "OK", "RAFT", "ADD", "127.0.0.3:%d" % (containers.port + 10000), "LEARNER")
        assert containers.start(1, "join").wait(60) == 0
        containers.wait_answer(3, "raft_role:learner", "RAFT", "STATUS")


def join_takes_no_node_of_another_cluster_for_a_member() -> None:
    """As with a volume that an earlier installation left, or one on which a backup was restored."""
    with Containers() as containers:
        containers.serve(1)
        containers.wait_answer(1, "OK", "SET", "k", "v")
        containers.count = 3
        stranger = containers.serve(2, "--cluster-init", "yes")
        containers.wait_answer(2, "OK", "SET", "k", "another")
        containers.serve(3)
        containers.wait_answer(3, "raft_role:waiting", "RAFT", "STATUS")
        join = containers.start(1, "join")
        containers.wait_said("join", "the nodes belong to different clusters")
        containers.wait_said("join", ": 127.0.0.2. ")
        assert join.poll() is None
        containers.wait_answer(3, "raft_role:waiting", "RAFT", "STATUS")
        stranger.terminate()
        stranger.wait(30)
        shutil.rmtree(containers.volume(2))
        containers.serve(2)
        assert join.wait(60) == 0
        containers.wait_answer(2, "raft_voters:3", "RAFT", "STATUS")
        containers.wait_answer(2, "b'v'", "GET", "k")


def a_founder_whose_first_start_failed_founds_at_the_next() -> None:
    with Containers() as containers:
        os.makedirs(containers.volume(1))
        obstacle = containers.volume(1) + "/state"
        open(obstacle, "w").close()  # as a full disk: the log is made, the state is not
        assert containers.serve(1).wait(30) == 1
        assert os.path.exists(containers.volume(1) + "/log.mark")
        os.remove(obstacle)
        containers.serve(1)
        containers.wait_answer(1, "OK", "SET", "k", "v")


def a_server_that_does_not_listen_yet_is_healthy() -> None:
    """It opens its HTTP port when it has read its whole log."""
    with Containers() as containers:
        assert containers.start(1, "healthy").wait(30) == 0
        assert containers.start(1, "ready").wait(30) == 1
        with socket.create_server(("127.0.0.1", containers.http_port)) as listener:
            listener.settimeout(30)
            for status, want in ((b"200", 0), (b"503", 1)):
                probe = containers.start(1, "healthy")
                with listener.accept()[0] as connection:
                    connection.sendall(b"HTTP/1.0 %s so it is\r\n\r\n" % status)
                    assert probe.wait(30) == want


TESTS = [a_cluster_with_users_is_made_larger_by_join,
         join_takes_no_removed_node_for_a_member,
         join_needs_no_founder_and_takes_it_back,
         join_ends_when_a_learner_votes_or_is_a_spare,
         join_takes_no_node_of_another_cluster_for_a_member,
         a_founder_whose_first_start_failed_founds_at_the_next,
         a_server_that_does_not_listen_yet_is_healthy]
