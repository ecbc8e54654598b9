"""create_tests.py -- avow-cluster, as it is installed beside the server: by root and by an ordinary user."""
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any, Optional

from avow import SERVER, Client, Cluster, Skipped, free_ports, make_certificates
from snapshot_tests import wait_for

TOOL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../contrib/avow-cluster")


class Installed:
    """A folder with the programs, and one for the nodes; all of a user."""

    def __init__(self, user: Optional[str]) -> None:
        self.user = user
        self.path = os.environ["PATH"]
        self.home = tempfile.mkdtemp(prefix="avow-create-")
        self.bin = os.path.join(self.home, "bin")
        self.nodes = os.path.join(self.home, "nodes")
        os.makedirs(self.bin)
        for program in (SERVER, TOOL):
            shutil.copy(program, self.bin)
        subprocess.run(["chmod", "-R", "a+rX", self.home], check=True)
        if user:
            shutil.chown(self.home, user)

    def __enter__(self) -> "Installed":
        return self

    def __exit__(self, *_: object) -> None:
        for path in glob.glob(self.home + "/*/node-*/avow.pid"):
            try:
                os.kill(int(open(path).read()), signal.SIGKILL)
            except (ValueError, ProcessLookupError):
                pass
        shutil.rmtree(self.home, ignore_errors=True)

    def run(self, *words: str, given: str = "", directory: Optional[str] = None,
            password: Optional[str] = None) -> tuple[int, str]:
        """Exit status and all that was said."""
        command = [os.path.join(self.bin, "avow-cluster"), "--dir", directory or self.nodes, "--wait", "60", *words]
        if self.user:
            command = ["setpriv", "--reuid", self.user, "--regid", "nogroup", "--clear-groups", *command]
        env = {"PATH": self.path, "HOME": self.home, **({"REDISCLI_AUTH": password} if password else {})}
        done = subprocess.run(command, input=given, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=120, cwd=self.home, env=env)
        return done.returncode, done.stdout

    def must(self, *words: str, **options: Any) -> str:
        status, said = self.run(*words, **options)
        assert status == 0, (words, said)
        return said

    def kill(self, port: int) -> None:
        with open("%s/node-%d/avow.pid" % (self.nodes, port)) as f:
            os.kill(int(f.read()), signal.SIGKILL)
        wait_for("it still listens", lambda: not listens(port) and not listens(port + 10000))


def listens(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def check_secret(installed: Installed, secret: str) -> None:
    """It stands in its file alone: in no log, configuration or command line."""
    for path in glob.glob("/proc/[0-9]*/cmdline"):
        try:
            assert secret.encode() not in open(path, "rb").read(), path
        except OSError:
            pass
    found = subprocess.run(["grep", "-rlF", secret, installed.home], capture_output=True, text=True).stdout.split()
    assert all(os.path.basename(path) == "secret" for path in found), found
    for path in found:
        assert os.stat(path).st_mode & 0o077 == 0, path


def check_serves(host: str) -> None:
    client = Client(("127.0.0.1", int(host.split(":")[1])))
    assert client.call("SET", "by", host) == b"OK"
    client.close()


def one_command_makes_a_cluster(user: Optional[str]) -> None:
    hosts = ["127.0.0.1:%d" % port for port in free_ports(5)]
    with Installed(user) as installed:
        said = installed.must("create", *hosts[:3])
        assert "ready" in said, said
        for host in hosts[:3]:
            check_serves(host)
        secret = open(os.path.join(installed.nodes, "secret")).read()
        check_secret(installed, secret)
        assert "ready" in installed.must("create", *hosts[:3])  # again: nothing is left to do

        # A node that has joined with the secret, as on another machine, and one of this.
        other = os.path.join(installed.home, "other")
        status, said = installed.run("join", hosts[3], directory=other)
        assert status == 1 and "no secret" in said, said
        installed.must("join", hosts[3], directory=other, given=secret)
        installed.must("add", hosts[3])
        check_serves(hosts[3])
        installed.must("replace", hosts[3], hosts[4])
        check_serves(hosts[4])
        installed.must("remove", hosts[1])
        lines = installed.must("status").splitlines()
        assert sorted(re.findall(r"127\.0\.0\.1:\d+|localhost:\d+", " ".join(lines).replace("localhost", "127.0.0.1"))) == \
            sorted([hosts[0], hosts[2], hosts[4]]), lines
        assert sum("leader" in line for line in lines) == 1, lines
        check_secret(installed, secret)


def a_cluster_is_made_by_one_command() -> None:
    one_command_makes_a_cluster(None)


def a_cluster_is_made_by_an_ordinary_user() -> None:
    if os.geteuid() == 0:
        one_command_makes_a_cluster("nobody")


def any_member_is_asked_about_the_others() -> None:
    """A follower, as after a failover, and about a node that is dead."""
    hosts = ["127.0.0.1:%d" % port for port in free_ports(4)]
    with Installed(None) as installed:
        installed.must("create", *hosts[:3])
        follower, dead = [line.split()[2] for line in installed.must("status").splitlines() if "follower" in line]
        lines = installed.must("status", "--node", follower).splitlines()
        assert sorted(line.split()[3] for line in lines) == ["follower", "follower", "leader"], lines
        with open("%s/node-%s/avow.pid" % (installed.nodes, dead.split(":")[1])) as f:
            os.kill(int(f.read()), signal.SIGKILL)
        installed.must("replace", dead, hosts[3], "--node", follower)
        check_serves(hosts[3])
        assert "says" not in installed.must("add", hosts[3], "--node", follower)  # nothing is left to do


def a_node_that_does_not_vote_is_no_follower_in_its_own_status() -> None:
    ports = free_ports(2)
    first, second = ("127.0.0.1:%d" % port for port in ports)
    with Installed(None) as installed:
        installed.must("create", first)
        with open(os.path.join(installed.nodes, "secret")) as f:
            installed.must("join", second, directory=os.path.join(installed.home, "other"), given=f.read())

        def roles() -> list[str]:
            return [line.split()[3] for line in installed.must("status", "--node", second).splitlines()]

        assert roles() == ["waiting"]
        Client(("127.0.0.1", ports[0])).call("RAFT", "ADD", "127.0.0.1:%d" % (ports[1] + 10000), "LEARNER")
        wait_for("it is not shown as a learner", lambda: roles() == ["leader", "learner"])


def a_node_in_a_relative_directory_starts_from_anywhere() -> None:
    port, = free_ports(1)
    with Installed(None) as installed:
        installed.must("create", "127.0.0.1:%d" % port, directory="my nodes")
        home = os.path.realpath("%s/my nodes/node-%d" % (installed.home, port))
        with open(home + "/avow.conf") as f:
            paths = re.findall(r'"(.*)"', f.read())
        assert home in paths and all(os.path.isabs(path) for path in paths), paths


def a_port_that_another_program_has_is_left_to_it() -> None:
    port, = free_ports(1)
    with socket.create_server(("127.0.0.1", port)), Installed(None) as installed:
        status, said = installed.run("create", "127.0.0.1:%d" % port)
        assert status == 1 and "port %d is taken" % port in said, said
        for words, want in ((["create"], "which hosts"), (["create", "a b"], "is no HOST"), (["frob"], "unknown command"),
                            (["create", "127.0.0.1:70000"], "from 1 to 55535"), (["status"], "no member answers"),
                            (["--wait", "soon", "status"], "wants seconds")):
            status, said = installed.run(*words)
            assert status == 1 and want in said, (words, said)


def a_founder_that_lost_its_disk_creates_no_second_cluster() -> None:
    ports = free_ports(2)
    hosts = ["127.0.0.1:%d" % port for port in ports]
    with Installed(None) as installed:
        installed.must("create", *hosts)
        installed.kill(ports[0])
        shutil.rmtree("%s/node-%d" % (installed.nodes, ports[0]))
        status, said = installed.run("create", *hosts, "--wait", "1")
        assert status == 1 and hosts[1] + " belongs to a cluster" in said, said
        assert not listens(ports[0])
        installed.must("join", hosts[0], "--secret-file", os.path.join(installed.nodes, "secret"))
        status, said = installed.run("create", hosts[0])
        assert status == 1 and "waits for a cluster" in said, said


def a_member_that_lost_its_disk_is_not_said_to_be_added() -> None:
    ports = free_ports(3)
    hosts = ["127.0.0.1:%d" % port for port in ports]
    with Installed(None) as installed:
        installed.must("create", *hosts)
        installed.kill(ports[2])
        shutil.rmtree("%s/node-%d" % (installed.nodes, ports[2]))
        for words in (["add", hosts[2]], ["create", *hosts]):
            status, said = installed.run(*words)
            assert status == 1 and "avow-cluster replace %s %s" % (hosts[2], hosts[2]) in said, said
        assert installed.must("status").splitlines()[2].endswith("has lost its data")
        installed.must("replace", hosts[2], hosts[2])
        check_serves(hosts[2])


def the_status_is_told_without_a_majority() -> None:
    ports = free_ports(2)
    with Installed(None) as installed:
        installed.must("create", *["127.0.0.1:%d" % port for port in ports])
        client = Client(("127.0.0.1", ports[0]))
        installed.kill(ports[1])
        wait_for("it still has a leader", lambda: b"raft_leader:0" in client.call("INFO", "raft"))
        status, said = installed.run("status")
        assert status == 1 and re.search(r":%d +does not answer" % ports[1], said) and "no leader" in said, said

        installed.kill(ports[0])  # with a password, nobody is let in then
        conf = "%s/node-%d/avow.conf" % (installed.nodes, ports[0])
        subprocess.Popen([SERVER, conf, "--requirepass", "word", "--quorum-wait-ms", "200"])
        wait_for("the cause is not told", lambda: "CLUSTERDOWN" in installed.run("status", password="word")[1])


def a_replacement_that_broke_off_is_finished_or_taken_out() -> None:
    """It leaves a voter and a spare at one address; here a spare moves there."""
    for action, left in (("replace", 3), ("remove", 2)):
        ports = free_ports(4)
        hosts = ["127.0.0.1:%d" % port for port in ports]
        with Installed(None) as installed:
            installed.must("create", *hosts[:3])
            installed.must("join", hosts[3], "--secret-file", os.path.join(installed.nodes, "secret"))
            client = Client(("127.0.0.1", ports[0]))
            client.call("RAFT", "ADD", "127.0.0.1:%d" % (ports[3] + 10000), "LEARNER")
            installed.kill(ports[2])
            installed.kill(ports[3])
            subprocess.Popen([SERVER, "%s/node-%d/avow.conf" % (installed.nodes, ports[3]), "--port", str(ports[2])])
            wait_for("it is not found", lambda: client.call("INFO", "raft").count(b"address=127.0.0.1:%d," % (ports[2] + 10000)) == 2)
            roles = [line.split(None, 3)[3] for line in installed.must("status").splitlines()]
            assert roles[2:] == ["does not answer", "learner"], roles
            asked = ["--node", hosts[2]]  # as on its own machine
            installed.must(action, *[hosts[2]] * (left - 1), *asked)
            wait_for("members are left", lambda: b"raft_voters:%d\r\nraft_learners:0" % left in client.call("INFO", "raft"))


def a_member_in_protected_mode_is_told_from_a_node_that_waits() -> None:
    """Both turn away clients of other machines."""
    with Cluster(2, options=["--protected-mode", "yes"]) as cluster, Installed(None) as installed:
        if not cluster.namespaces:
            raise Skipped("no network namespaces")
        for node in cluster.nodes:
            node.start()
        member, waiting = ("%s:%d" % node.address for node in cluster.nodes)
        port, = free_ports(1)
        founder = "127.0.0.1:%d" % port
        for _ in range(5):  # the node closes while the question is being sent, or after it
            status, said = installed.run("create", founder, waiting, member, "--wait", "0")
            assert status == 1 and member + " belongs to a cluster" in said, said
            assert not listens(port)


def a_secret_goes_to_new_nodes_and_stays_with_members() -> None:
    hosts = ["127.0.0.1:%d" % port for port in free_ports(3)]
    with Installed(None) as installed:
        installed.must("create", hosts[0])
        status, said = installed.run("join", hosts[1], given="the secret of another cluster")
        assert status == 1 and "another --dir" in said, said
        options = ["--node", hosts[0], "--secret-file", os.path.join(installed.nodes, "secret")]
        installed.must("add", hosts[1], *options, directory="second")
        installed.must("replace", hosts[1], hosts[2], *options, directory="third")
        check_serves(hosts[2])


def members_are_found_at_any_loopback_address() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        raise Skipped("no IPv6") from None
    ports = free_ports(3)
    hosts = [form % port for form, port in zip(("127.0.0.1:%d", "[::1]:%d", "127.0.0.2:%d"), ports)]
    with Installed(None) as installed:
        installed.must("create", *hosts, "--wait", "090")
        said = installed.must("status", "--node", hosts[0])
        assert [line.split()[2] for line in said.splitlines()] == hosts and "does not answer" not in said, said
        installed.kill(ports[1])
        wait_for("it is not removed", lambda: installed.run("remove", hosts[1], "--node", hosts[0])[0] == 0)


def a_member_is_found_at_its_tls_port() -> None:
    if shutil.which("redis-cli") is None:
        raise Skipped("no redis-cli")
    port, = free_ports(1)
    with Installed(None) as installed:
        installed.must("create", "127.0.0.1:%d" % port)
        installed.kill(port)
        options = make_certificates(os.path.join(installed.home, "tls"))
        conf = "%s/node-%d/avow.conf" % (installed.nodes, port)
        with open(conf, "a") as f:
            f.write("port 0\ntls-port %d\ntls-auth-clients no\n" % port)
        with subprocess.Popen([SERVER, conf, *options]) as server:
            try:
                authority = options[options.index("--tls-ca-cert-file") + 1]
                wait_for("no member is found", lambda: "leader" in installed.run("status", "--cacert", authority)[1])
            finally:
                server.kill()


def members_with_two_ports_are_asked_over_tls() -> None:
    if shutil.which("redis-cli") is None:
        raise Skipped("no redis-cli")
    tls_ports = free_ports(2)
    with Cluster(2, namespaces=False) as cluster, Installed(None) as installed:
        options = make_certificates(os.path.join(installed.home, "tls"))
        for node, port in zip(cluster.nodes, tls_ports):
            node.options = [*options, "--tls-port", str(port), "--tls-auth-clients", "no"]
        cluster.form()
        words = ["--cacert", options[options.index("--tls-ca-cert-file") + 1], "--node", "127.0.0.1:%d" % tls_ports[0]]
        # A redis-cli that notes where it is sent.
        asked, cli = os.path.join(installed.home, "asked"), os.path.join(installed.home, "redis-cli")
        with open(cli, "w") as f:
            f.write('#!/bin/sh\necho "$*" >>%s\nexec %s "$@"\n' % (asked, shutil.which("redis-cli")))
        os.chmod(cli, 0o755)
        installed.path = installed.home + ":" + installed.path

        def probes_the_tls_port() -> bool:
            cluster.wait_writable()
            if cluster.nodes[0].info("raft")["raft_role"] != "leader":  # a leader is not probed
                cluster.nodes[0].call("RAFT", "TRANSFER", 1)
            said = installed.must("status", *words)
            with open(asked) as f:
                return "follower" in said and "-p %d " % tls_ports[1] in f.read()

        wait_for("the follower is not asked at its TLS port", probes_the_tls_port, 20)
        installed.must("add", "127.0.0.1:%d" % cluster.nodes[1].port, *words)  # it runs, and is not started again
        assert ",client_port=%d," % cluster.nodes[1].port in cluster.nodes[0].info("raft")["raft_peer_2"]


def close_default_user(port: int) -> None:
    client = Client(("127.0.0.1", port))
    client.call("ACL", "SETUSER", "admin", "on", ">a password", "~*", "&*", "+@all")
    client.call("AUTH", "admin", "a password")
    client.call("ACL", "SETUSER", "default", "off")
    client.close()


def members_are_changed_while_the_default_user_is_off() -> None:
    ports = free_ports(3)
    hosts = ["127.0.0.1:%d" % port for port in ports]
    with Installed(None) as installed:
        installed.must("create", hosts[0])
        close_default_user(ports[0])
        for words, password, want in ((["status"], None, "NOAUTH"), (["status", "--user", "admin"], None, "needs the password"),
                                      (["add", hosts[1], "--user", "admin", "--node", hosts[0]], "wrong", "WRONGPASS")):
            status, said = installed.run(*words, password=password)
            assert status == 1 and want in said, (words, said)
        assert not listens(ports[1])

        def as_admin(*words: str) -> str:
            return installed.must("--user", "admin", *words, password="a password")

        as_admin("add", hosts[1])
        as_admin("replace", hosts[1], hosts[2])
        assert [line.split()[2] for line in as_admin("status").splitlines()] == [hosts[0], hosts[2]]
        as_admin("remove", hosts[2])


def a_wait_for_a_copy_ends_at_ctrl_c() -> None:
    """A redis-cli that stands for a member which answers all but RAFT REPLACE."""
    with Installed(None) as installed:
        asked, cli = os.path.join(installed.home, "asked"), os.path.join(installed.bin, "redis-cli")
        with open(cli, "w") as f:
            f.write("#!/bin/sh\ncase $* in *REPLACE*) echo $$ >%s.new; mv %s.new %s; exec sleep 300 ;; esac\n"
                    "echo raft_peer_2:address=127.0.0.1:10002,voter=1,\n" % (asked, asked, asked))
        os.chmod(cli, 0o755)
        words = ["replace", "127.0.0.1:2", "127.0.0.1:3", "--node", "127.0.0.1:1", "--cacert", "none"]
        with subprocess.Popen([os.path.join(installed.bin, "avow-cluster"), *words], start_new_session=True,
                              env={"PATH": installed.bin + ":" + os.environ["PATH"], "HOME": installed.home}) as tool:
            try:
                wait_for("the member is not asked", lambda: os.path.exists(asked))
                with open(asked) as f:
                    group = os.getpgid(int(f.read()))
                os.killpg(group, signal.SIGKILL)
                assert group == tool.pid, "a terminal's signals do not reach it"
            finally:
                tool.kill()


def root_follows_links_of_the_service_with_its_rights_only() -> None:
    """The service is a mock, with its folder below the test's; it ends the tool where it would be started."""
    if os.geteuid() != 0:
        raise Skipped("no root")
    with Installed(None) as installed:
        tool, folder, of_root = installed.bin + "/avow-cluster", Path(installed.home, "etc"), Path(installed.home, "of-root")
        Path(tool).write_text(Path(TOOL).read_text().replace("/etc/avow", str(folder)).replace("/run/systemd/system", "/"))
        Path(installed.bin, "systemctl").write_text('#!/bin/sh\n[ "$1" = stop ] || { echo "would start"; exit 1; }\n')
        os.chmod(installed.bin + "/systemctl", 0o755)
        of_root.write_text("timeout 1\n")

        def join(name: str, target: Path) -> str:
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            for path in (folder / "avow.conf", folder / "secret", folder / "own"):
                path.write_text("timeout 1\n")
            for path in (folder, folder / "own"):
                shutil.chown(path, "nobody", "nogroup")
            (folder / name).unlink()
            (folder / name).symlink_to(target)
            return subprocess.run([tool, "join", "127.0.0.1:%d" % port], input=16 * "s", text=True, timeout=120,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  env={"PATH": installed.bin + ":" + installed.path, "HOME": installed.home}).stdout

        port, absent = free_ports(1)[0], Path(installed.home, "absent")
        for name, target in (("avow.conf", of_root), ("secret", of_root), ("secret", absent)):
            said = join(name, target)
            assert of_root.read_text() == "timeout 1\n" and not absent.exists(), (name, target)
            assert "cannot write %s" % (folder / name) in said, said
        for name in ("avow.conf", "secret"):
            assert "would start" in join(name, folder / "own")
            assert (folder / "secret").read_text() == 16 * "s" and "port %d\n" % port in (folder / "avow.conf").read_text()


TESTS = [a_wait_for_a_copy_ends_at_ctrl_c, root_follows_links_of_the_service_with_its_rights_only,
         members_are_changed_while_the_default_user_is_off,
         a_member_is_found_at_its_tls_port, members_with_two_ports_are_asked_over_tls,
         members_are_found_at_any_loopback_address,
         a_member_in_protected_mode_is_told_from_a_node_that_waits,
         a_secret_goes_to_new_nodes_and_stays_with_members,
         a_founder_that_lost_its_disk_creates_no_second_cluster,
         a_member_that_lost_its_disk_is_not_said_to_be_added, a_replacement_that_broke_off_is_finished_or_taken_out,
         the_status_is_told_without_a_majority,
         a_cluster_is_made_by_one_command, a_cluster_is_made_by_an_ordinary_user,
         any_member_is_asked_about_the_others,
         a_node_that_does_not_vote_is_no_follower_in_its_own_status, a_node_in_a_relative_directory_starts_from_anywhere,
         a_port_that_another_program_has_is_left_to_it]
