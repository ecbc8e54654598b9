"""tls_tests.py -- clients over TLS: with and without certificates, expired, of a wrong authority; bytes that are none."""
from __future__ import annotations

import contextlib
import os
import random
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable

from avow import SERVER, Client, Cluster, Node, ReplyError, free_ports, make_certificates, fresh_seed, redis_py
from config_tests import refused
from follow_tests import is_connected, wait_until
from import_tests import IMPORT, Source, check_same, fill, run_import, sources
from snapshot_tests import wait_for
from workload import Load

HERE = os.path.dirname(os.path.abspath(__file__))
MAKE = os.path.join(HERE, "..", "..", "utils", "make-certificates")
TLS_PORT = 7100  # of nodes in a namespace of their own


def make(directory: str, *arguments: str) -> str:
    subprocess.run([MAKE, *arguments[:-1], directory, arguments[-1]], check=True, stdout=subprocess.DEVNULL)
    return directory


def certificate(directory: str, name: str = "client") -> list[str]:
    return ["--cert", "%s/%s.crt" % (directory, name), "--key", "%s/%s.key" % (directory, name)]


class Secure:
    """A node with a TLS port, and redis-cli for it."""

    def __init__(self, cluster: Cluster, node: Node, directory: str) -> None:
        self.node, self.ca = node, directory + "/ca.crt"
        self.port = TLS_PORT if cluster.namespaces else free_ports(1)[0]
        node.options += ["--tls-port", str(self.port), *make_certificates(directory)]

    def cli(self, *words: str, ca: str | None = None) -> str:
        """What redis-cli says, options before the command."""
        done = subprocess.run(["redis-cli", "-h", self.node.host, "-p", str(self.port), "--tls", "--cacert",
                               ca or self.ca, *words], capture_output=True, text=True, timeout=30)
        return (done.stdout + done.stderr).strip()

    def wait_log(self, text: str) -> None:
        end = time.monotonic() + 20
        while text not in self.node.log_tail(200):
            assert time.monotonic() < end, "'%s' is not in:\n%s" % (text, self.node.log_tail())
            time.sleep(0.1)


def with_node(scenario: Callable[[Cluster, Secure, str], None]) -> None:
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(1) as cluster:
        node = cluster.nodes[0]
        secure = Secure(cluster, node, make(directory, node.host))
        node.start()
        cluster.wait_writable()
        scenario(cluster, secure, directory)


def clients_are_let_in_by_their_certificates() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        good = certificate(directory)
        other = make(directory + "/other", secure.node.host)
        member = "%s:%d" % (secure.node.host, secure.port)
        status = subprocess.run([os.path.join(HERE, "..", "..", "contrib", "avow-cluster"), "--node", member, "--cacert",
                                 secure.ca, *good, "status"], capture_output=True, text=True, timeout=60,
                                env=dict(os.environ, PATH=os.path.dirname(os.path.abspath(SERVER)) + ":" + os.environ["PATH"]))
        assert status.returncode == 0 and "leader" in status.stdout, status
        assert secure.cli(*good, "SET", "tls", "1") == "OK"
        assert secure.node.call("GET", "tls") == b"1"
        for words in ([], certificate(other)):
            assert "PONG" not in secure.cli(*words, "PING"), words
        assert "certificate verify failed" in secure.cli(*good, "PING", ca=other + "/ca.crt")
        secure.wait_log("no TLS connection")
        assert secure.node.call("CONFIG", "SET", "tls-auth-clients", "optional") == b"OK"
        assert secure.cli("PING") == "PONG"
        assert "PONG" not in secure.cli(*certificate(other), "PING")
        assert secure.node.call("CONFIG", "SET", "tls-auth-clients", "no") == b"OK"
        assert secure.cli("PING") == "PONG"

    with_node(scenario)


def new_authorities_shut_old_clients_out_and_mistakes_change_nothing() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        other = make(directory + "/other", secure.node.host)
        old, new = certificate(directory), certificate(other)
        try:
            secure.node.call("CONFIG", "SET", "tls-ca-cert-file", "/nowhere")
            raise AssertionError("a file that is not there was taken")
        except Exception as e:
            assert "/nowhere: No such file" in str(e), e
        assert secure.cli(*old, "PING") == "PONG"
        assert secure.node.call("CONFIG", "SET", "tls-ca-cert-file", other + "/ca.crt") == b"OK"
        assert secure.cli(*new, "PING") == "PONG"
        assert "PONG" not in secure.cli(*old, "PING")

    with_node(scenario)


def new_files_are_taken_while_the_node_runs() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        def serial() -> str:
            return secure.node.info("tls")["tls_server_cert_serial"]

        def wait_serial(old: str) -> None:
            end = time.monotonic() + 20
            while serial() == old:
                assert time.monotonic() < end, secure.node.log_tail()
                time.sleep(0.1)

        good = certificate(directory)
        first = serial()
        left = int(secure.node.info("tls")["tls_server_cert_expires_in_seconds"])
        assert 364 * 86400 < left <= 365 * 86400, left
        open_one = subprocess.Popen(["redis-cli", "-h", secure.node.host, "-p", str(secure.port), "--tls", "--cacert",
                                     secure.ca, *good], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        open_one.stdin.write("PING\n")
        open_one.stdin.flush()
        assert open_one.stdout.readline() == "PONG\n"

        os.unlink(directory + "/server.crt")  # a key without its certificate, for a moment
        subprocess.run([MAKE, "--days", "3", directory, secure.node.host], check=True, stdout=subprocess.DEVNULL)
        secure.node.process.send_signal(signal.SIGHUP)
        wait_serial(first)
        assert secure.cli(*good, "PING") == "PONG"
        doctor = secure.node.call("RAFT", "DOCTOR").decode()
        assert "The certificate in tls-cert-file expires in" in doctor, doctor

        with open(directory + "/server.key", "w", encoding="utf-8") as key:
            key.write("no key\n")
        secure.node.call("CONFIG", "SET", "tls-auto-reload-interval", "1")
        secure.wait_log("the certificates in use stay")
        assert "not a private key" in secure.node.call("RAFT", "DOCTOR").decode()
        assert secure.cli(*good, "PING") == "PONG"
        second = serial()
        os.unlink(directory + "/server.crt")
        subprocess.run([MAKE, directory, secure.node.host], check=True, stdout=subprocess.DEVNULL)
        wait_serial(second)  # by itself
        assert "certificate" not in secure.node.call("RAFT", "DOCTOR").decode().lower()
        out, _ = open_one.communicate("PING\n", timeout=20)
        assert out == "PONG\n", "the open connection was lost"

    with_node(scenario)


def sign_for_later(directory: str, seconds: int) -> None:
    """Makes later.crt of server.key, as an authority does whose clock is ahead."""
    with open(directory + "/ca.cnf", "w", encoding="utf-8") as settings, open(directory + "/index", "wb"):
        settings.write("[ca]\ndefault_ca=it\n[it]\ndatabase=index\nserial=serial\npolicy=any\n[any]\ncommonName=supplied\n")
    start = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + seconds))
    for words in ("req -new -key server.key -subj /CN=later -out later.csr",
                  "ca -batch -config ca.cnf -create_serial -cert ca.crt -keyfile ca.key -md sha256 -outdir . -days 365 "
                  "-in later.csr -out later.crt -startdate " + start):
        subprocess.run(["openssl", *words.split()], cwd=directory, check=True, capture_output=True)


def refused_files_are_tried_again() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        def is_refused() -> bool:
            return b"are not in use" in node.call("RAFT", "DOCTOR")

        node, path = secure.node, directory + "/server.crt"
        node.call("CONFIG", "SET", "tls-auto-reload-interval", "1")
        first = node.info("tls")["tls_server_cert_serial"]
        sign_for_later(directory, 5)
        os.rename(directory + "/later.crt", path)
        wait_for("its date has come in vain", lambda: node.info("tls")["tls_server_cert_serial"] != first)
        assert node.log_tail(200).count("not valid before") <= 1
        os.rename(path, path + ".away")
        wait_for("nobody misses it", is_refused)
        os.rename(path + ".away", path)
        wait_for("it is back in vain", lambda: not is_refused())

    with_node(scenario)


def issue(directory: str, name: str, issuer: str, days: int, extension: str) -> None:
    """NAME.crt; NAME.key, encrypted; and NAME.pem, with the issuer behind it."""
    words = ("req -x509 -newkey rsa:2048 -passout pass:sesame -keyout {0}.key -out {0}.crt -subj /CN={0} -days {2} -addext {3} "
             "-CA {1}.crt -CAkey {1}.key -passin pass:sesame").format(name, issuer, days, extension)
    subprocess.run(["openssl", *words.split()], cwd=directory, check=True, capture_output=True)
    with open("%s/%s.pem" % (directory, name), "wb") as chain:
        subprocess.run(["cat", name + ".crt", issuer + ".crt"], cwd=directory, check=True, stdout=chain)


def an_intermediate_authority_is_sent_along_and_its_end_is_told() -> None:
    """With an encrypted key, and a group for Diffie-Hellman."""
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(2, namespaces=False) as cluster:
        secure = Secure(cluster, cluster.nodes[0], directory)
        issue(directory, "middle", "ca", 3, "basicConstraints=critical,CA:TRUE")
        issue(directory, "leaf", "middle", 365, "basicConstraints=critical,CA:FALSE")
        subprocess.run("openssl genpkey -genparam -algorithm DH -pkeyopt group:ffdhe3072 -out dh.pem".split(), cwd=directory, check=True)
        for node in cluster.nodes:
            node.options += ["--tls-cert-file", directory + "/leaf.pem", "--tls-key-file", directory + "/leaf.key",
                             "--tls-key-file-pass", "sesame", "--tls-ca-cert-file", secure.ca, "--tls-replication", "required"]
        cluster.form()
        node, good = secure.node, certificate(directory)
        assert secure.cli(*good, "PING") == "PONG"
        assert "the chain of tls-cert-file or tls-client-cert-file expires in" in node.call("RAFT", "DOCTOR").decode()
        assert 0 < int(node.info("tls")["tls_chain_cert_expires_in_seconds"]) <= 3 * 86400
        for name, value, why in (("tls-key-file-pass", "other", "is wrong"), ("tls-key-file-pass", "", "is not set"),
                                 ("tls-dh-params-file", secure.ca, "no Diffie-Hellman parameters")):
            assert why in refused(Client(node.address), "CONFIG", "SET", name, value)
        node.call("CONFIG", "SET", "tls-dh-params-file", directory + "/dh.pem")
        assert secure.cli(*good, "PING") == "PONG"


def clients_are_the_users_that_their_certificates_name() -> None:
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(3) as cluster:
        make(directory, "--user", "ann", "x")
        nodes = [Secure(cluster, node, directory) for node in cluster.nodes]
        cluster.form()
        first, other = nodes[0], nodes[2]
        ann = certificate(directory, "ann")
        for node in nodes:
            node.node.call("CONFIG", "SET", "tls-auth-clients-user", "CN")
        assert other.cli(*ann, "ACL", "WHOAMI") == "default"
        entry = other.node.call("ACL", "LOG")[0]
        assert entry[3] == b"tls-cert" and entry[9] == b"ann", entry
        assert other.node.info("stats")["acl_access_denied_tls_cert"] == "1"
        for _ in range(10):  # in force everywhere with the OK
            assert first.node.call("ACL", "SETUSER", "ann", "on", "~*", "+@all") == b"OK"
            assert other.cli(*ann, "ACL", "WHOAMI") == "ann"
            assert first.node.call("ACL", "SETUSER", "ann", "off") == b"OK"
            assert other.cli(*ann, "ACL", "WHOAMI") == "default"
        first.node.call("ACL", "SETUSER", "urn:avow:ann", "on", "~*", "+@all")
        other.node.call("CONFIG", "SET", "tls-auth-clients-user", "uri")
        assert other.cli(*ann, "ACL", "WHOAMI") == "urn:avow:ann"
        assert other.cli(*certificate(directory), "ACL", "WHOAMI") == "default"
        if cluster.namespaces:  # with the same ports on all
            assert "port=%d" % other.port in other.cli(*ann, "INFO", "replication")
            assert "port=%d" % other.node.port in other.node.call("INFO", "replication").decode()
        first.node.kill()
        nodes[1].node.kill()
        assert "CLUSTERDOWN" in other.cli(*ann, "PING")


def a_certificate_s_user_may_kill_a_busy_script() -> None:
    def scenario(_: Cluster, secure: Secure, directory: str) -> None:
        make(directory, "--user", "ann", "x")
        secure.node.call("CONFIG", "SET", "tls-auth-clients-user", "CN", "busy-reply-threshold", 1)
        secure.node.call("ACL", "SETUSER", "ann", "on", "~*", "+@all")
        caller = Client(secure.node.address)
        caller.send("EVAL_RO", "while true do end", 0)
        wait_for("the script is busy", lambda: "BUSY" in secure.cli(*certificate(directory), "PING"))
        assert secure.cli(*certificate(directory, "ann"), "SCRIPT", "KILL") == "OK"
        try:
            raise AssertionError(caller.receive())
        except ReplyError as e:
            assert "killed" in str(e), e

    with_node(scenario)


def tls_between_nodes_is_switched_on_under_load() -> None:
    def restart_all(cluster: Cluster, load: Load, *options: str) -> None:
        for node in cluster.nodes:
            node.options = list(options)
            assert node.terminate() == 0
            node.start()
            cluster.wait_ready(node)
            load.wait_progress(20)

    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(3) as cluster:
        files = make_certificates(directory)
        cluster.form()
        with Load(cluster, seed=1) as load:
            load.wait_progress()
            restart_all(cluster, load, *files, "--tls-replication", "yes")
            restart_all(cluster, load, *files, "--tls-replication", "required")
            for node in cluster.nodes:
                last = [line for line in node.log_tail(2000).splitlines() if "peer: connected" in line][-2:]
                assert len(last) == 2 and all("tls=yes" in line for line in last), last
                assert "speaks no TLS" not in node.call("RAFT", "DOCTOR").decode()
            for _ in range(2):
                leader = cluster.leader()
                leader.kill()
                load.wait_progress(20)
                leader.start()
                cluster.wait_ready(leader)
            load.wait_progress(20)
        print("   ", load.judge(), load.counts)


def http_is_served_in_tls() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        node, port = secure.node, 7200 if cluster.namespaces else free_ports(1)[0]
        node.options += ["--http-port", str(port), "--http-tls", "yes"]
        assert node.terminate() == 0
        node.start()
        cluster.wait_ready(node)
        trust = ssl.create_default_context(cafile=secure.ca)
        for path, want in (("healthz", b"ok"), ("readyz", b"ready"), ("metrics", b"avow_tls_certificate_expires")):
            with urllib.request.urlopen("https://%s:%d/%s" % (node.host, port, path), timeout=20, context=trust) as r:
                assert want in r.read()
        node.call("ACL", "SETUSER", "ann", "on", ">secret", "+@all")
        question = urllib.request.Request("https://%s:%d/api/login" % (node.host, port),
                                          b'{"user": "ann", "password": "secret"}',
                                          {"Content-Type": "application/json", "X-Avow": "1"})
        with urllib.request.urlopen(question, timeout=20, context=trust) as r:
            cookies = r.headers.get_all("Set-Cookie")
            assert cookies and all("; Secure" in cookie for cookie in cookies), cookies
        plain = socket.create_connection((node.host, port), 20)
        plain.sendall(b"GET /healthz HTTP/1.0\r\n\r\n")
        plain.settimeout(20)
        try:
            assert b"ok" not in plain.recv(100)
        except ConnectionResetError:
            pass

    with_node(scenario)


def data_is_copied_over_tls_and_followed() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        port = free_ports(1)[0]
        ours = certificate(directory)
        with tls_source(directory, port) as source:
            fill(source.client)
            words = ["rediss://127.0.0.1:%d" % port, "--to", "rediss://%s:%d" % (secure.node.host, secure.port)]
            assert "certificate" in run_import(*words, *ours, status=1)  # of an authority that the system lacks
            words += ["--cacert", secure.ca, *ours]
            assert " 0 differ" in run_import(*words, "--verify", "all")
            check_same(source.client, cluster)
            source.client.call("SELECT", 0)
            source.client.call("SET", "late", "1")
            with subprocess.Popen([IMPORT, *words, "--follow", "--replace"]) as process:
                end = time.monotonic() + 60
                while secure.node.call("GET", "late") != b"1" and time.monotonic() < end:
                    time.sleep(0.1)
                process.send_signal(signal.SIGINT)
                assert process.wait(60) == 0
            assert secure.node.call("GET", "late") == b"1"

    with_node(scenario)


def the_importer_names_what_is_wrong_with_a_file() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        secure.node.call("SET", "k", "v")
        secure.node.call("SAVE")
        good = {"--cacert": secure.ca, "--cert": directory + "/client.crt", "--key": directory + "/client.key"}
        other = directory + "/other"

        def run_with(option: str, path: str, status: int = 1) -> str:
            words = [word for pair in {**good, option: path}.items() for word in pair]
            return run_import(secure.node.home + "/dump.rdb", "--to", "rediss://%s:%d" % (secure.node.host, secure.port),
                              "--replace", *words, status=status)

        for option, path in good.items():
            with open(path, "rb") as f:
                pem = f.read()
            for content, status, words in ((b"\xef\xbb\xbf" + pem.replace(b"\n", b"\r\n"), 0, " 0 differ"),
                                           (b"", 1, "other: the file is empty"), (b"text", 1, "other: none in PEM form")):
                with open(other, "wb") as f:
                    f.write(content)
                assert words in run_with(option, other, status), (option, words)
            assert "is a directory" in run_with(option, directory)
            assert "No such file" in run_with(option, directory + "/none")
        for making, words in ((["pkey", "-in", good["--key"], "-aes256", "-passout", "pass:secret"], "it is encrypted"),
                              (["genpkey", "-algorithm", "ed25519"], "not that of the certificate")):
            subprocess.run(["openssl", *making, "-out", other], check=True)
            assert words in run_with("--key", other)

    with_node(scenario)


def tls_source(directory: str, port: int, *options: str) -> Source:
    source = Source(sources()[0], "--tls-port", str(port), "--tls-cert-file", directory + "/server.crt", "--tls-key-file",
                    directory + "/server.key", "--tls-ca-cert-file", directory + "/ca.crt", *options)
    source.client.call("PING")  # it listens on both ports by then
    return source


def a_refused_or_silent_handshake_is_named() -> None:
    """To avow-import, REPLICAOF and MIGRATE. The node has no certificate at first."""
    wanted = "asks for a client certificate"
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(1, namespaces=False) as cluster:
        make(directory, "localhost")
        node, port = cluster.nodes[0], free_ports(1)[0]
        node.options = ["--tls-ca-cert-file", directory + "/ca.crt"]
        cluster.form()

        def migrate(to: int, timeout_ms: int) -> str:
            try:
                return repr(node.call("MIGRATE", "rediss://127.0.0.1", to, "formed", 0, timeout_ms, timeout=30))
            except ReplyError as e:
                return str(e)

        with socket.create_server(("127.0.0.1", 0)) as silent:
            assert "no answer in time" in migrate(silent.getsockname()[1], 100)
        to, stranger = ("--to", "rediss://localhost:%d" % port), certificate(make(directory + "/other", "localhost"))
        for version in ("TLSv1.2", "TLSv1.3"):
            with tls_source(directory, port, "--tls-protocols", version) as server:
                for words in (["--insecure"], ["--cacert", directory + "/ca.crt", *stranger]):
                    assert wanted in run_import("/dev/null", *to, *words, status=1)
                assert "rediss://" in run_import("/dev/null", "--to", "redis://127.0.0.1:%d" % port, status=1)
                assert wanted in migrate(port, 20000)
                node.call("REPLICAOF", "rediss://127.0.0.1", port)
                wait_until(lambda: wanted in node.info("replication").get("master_link_problem", ""), "no cause is named")
                node.call("REPLICAOF", "NO", "ONE")
                server.client.call("CONFIG", "SET", "requirepass", "secret")
                run_import("/dev/null", "--to", "rediss://:secret@localhost:%d" % port, "--insecure", *certificate(directory))


def plain_text_and_tls_on_each_other_s_port_end() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        plain = Client((secure.node.host, secure.port), 20)
        plain.send("PING")
        assert plain.socket.recv(100).startswith(b"-ERR this port speaks TLS")
        assert plain.socket.recv(100) == b""
        secure.wait_log("plain text on the TLS port")
        for i in range(100):  # what looks like TLS and is none
            with socket.create_connection((secure.node.host, secure.port), 20) as stranger:
                stranger.sendall(b"\x16\x03\x01" + bytes([i % 3, i]) + os.urandom(200))
        silent = [socket.create_connection((secure.node.host, secure.port), 20) for _ in range(600)]
        assert secure.cli(*certificate(directory), "PING") == "PONG", "silent strangers are in the way"
        secure.port, port = secure.node.port, secure.port
        assert "wrong version number" in secure.cli("PING")
        secure.port = port
        secure.wait_log("TLS on the port without it")
        assert silent[0].recv(1) == b"", "who says nothing is not disconnected"
        for stranger in silent:
            stranger.close()

    with_node(scenario)


def client_hello() -> bytes:
    """A good one, as OpenSSL makes it."""
    out = ssl.MemoryBIO()
    trust = ssl.create_default_context()
    trust.check_hostname = False
    with contextlib.suppress(ssl.SSLWantReadError):
        trust.wrap_bio(ssl.MemoryBIO(), out, server_hostname="avow").do_handshake()
    return out.read()


def mutilated(hello: bytes, chance: random.Random) -> bytes:
    """Cut off, with wrong bytes or a wrong length, or none at all."""
    kind = chance.randrange(4)
    if kind == 0:
        return hello[:chance.randrange(1, len(hello))]
    if kind == 1:
        return b"\x16\x03" + chance.randbytes(chance.randrange(600))
    changed = bytearray(hello)
    for _ in range(chance.randrange(1, 9)):
        changed[chance.randrange(1, len(changed) if kind == 2 else 50)] = chance.randrange(256)
    return bytes(changed)


def any_bytes_before_a_handshake_is_over_end() -> None:
    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        seed = int(os.environ.get("AVOW_HELLO_SEED", fresh_seed()))
        print("    AVOW_HELLO_SEED=%d" % seed)
        chance, hello = random.Random(seed), client_hello()
        strangers = []
        for _ in range(400):
            stranger = socket.create_connection((secure.node.host, secure.port), 30)
            strangers.append(stranger)
            with contextlib.suppress(ConnectionError):  # it may end in the middle
                for piece in (mutilated(hello, chance), chance.randbytes(chance.randrange(40))):
                    stranger.sendall(piece)
            if chance.randrange(2):
                with contextlib.suppress(OSError):  # ENOTCONN: the node has ended it already
                    stranger.shutdown(socket.SHUT_WR)
        assert secure.cli(*certificate(directory), "PING") == "PONG", "strangers are in the way"
        for stranger in strangers:  # each ends, at the latest by the time limit of a handshake
            with contextlib.suppress(ConnectionError):
                while stranger.recv(65536):
                    pass
            stranger.close()
        secure.wait_log("no TLS connection")
        assert secure.cli(*certificate(directory), "PING") == "PONG"
        cluster.check_logs()

    with_node(scenario)


def a_node_without_good_certificates_does_not_start() -> None:
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory:
        make(directory, "127.0.0.1")
        port = free_ports(1)[0]
        for name, value, why in (("tls-cert-file", "/nowhere.crt", "No such file"),
                                 ("tls-key-file", directory + "/client.key", "not the key of the certificate")):
            options = {"tls-cert-file": directory + "/server.crt", "tls-key-file": directory + "/server.key",
                       "tls-ca-cert-file": directory + "/ca.crt", name: value}
            words = [word for pair in options.items() for word in ("--" + pair[0], pair[1])]
            done = subprocess.run([SERVER, "--port", "0", "--tls-port", str(port), "--dir", directory, *words],
                                  capture_output=True, text=True, timeout=30)
            assert done.returncode == 1, done
            assert name in done.stderr and value in done.stderr and why in done.stderr, done.stderr


def redis_py_works_without_a_plain_port() -> None:
    redis = redis_py()

    def scenario(cluster: Cluster, secure: Secure, directory: str) -> None:
        node = secure.node
        assert node.terminate() == 0
        command = node.command
        node.command = lambda *extra: command(*extra, "--port", "0", "--peer-port", str(node.port + 10000))
        node.start(wait=False)
        client = redis.Redis(host=node.host, port=secure.port, ssl=True, ssl_ca_certs=secure.ca,
                             ssl_certfile=directory + "/client.crt", ssl_keyfile=directory + "/client.key",
                             socket_timeout=20)
        end = time.monotonic() + 20
        while True:
            try:
                client.set("py", "x" * 1000000)
                break
            except redis.RedisError:
                assert time.monotonic() < end, node.log_tail()
                time.sleep(0.1)
        with client.pipeline() as pipeline:
            for i in range(10000):
                pipeline.set("p%d" % i, i)
            assert all(pipeline.execute())
        assert len(client.get("py")) == 1000000
        assert len(client.mget(["py"] * 50)) == 50
        client.close()

    with_node(scenario)



def a_cluster_follows_and_moves_keys_over_tls() -> None:
    """REPLICAOF and MIGRATE of rediss://host, with this node's own certificate and authorities."""
    with tempfile.TemporaryDirectory(prefix="avow-tls-") as directory, Cluster(1, namespaces=False) as cluster:
        make(directory, "elsewhere")  # servers of Redis do not ask whose name it is, either
        port = free_ports(1)[0]
        pair = ("--tls-cert-file", directory + "/server.crt", "--tls-key-file", directory + "/server.key")
        authority = ("--tls-ca-cert-file", directory + "/ca.crt")
        with Source(sources()[0], "--tls-port", str(port), *pair, *authority) as source:
            cluster.form()
            node = cluster.nodes[0]
            fill(source.client, 20)
            node.call("REPLICAOF", "rediss://127.0.0.1", port)
            wait_until(lambda: "certificate" in node.info("replication").get("master_link_problem", ""),
                       "a certificate of a strange authority is taken")
            node.call("REPLICAOF", "127.0.0.1", port)
            wait_until(lambda: "rediss://" in node.info("replication").get("master_link_problem", ""),
                       "no word of TLS")
            assert node.terminate() == 0
            node.options = [*pair, *authority]
            node.start()
            cluster.wait_ready(node)
            node.call("REPLICAOF", "rediss://127.0.0.1", port)
            wait_until(lambda: is_connected(node), "the cluster does not follow")
            told = node.info("replication")
            assert (told["master_host"], told["master_link_tls"]) == ("127.0.0.1", "1"), told
            check_same(source.client, cluster)
            node.call("REPLICAOF", "NO", "ONE")
            node.call("SET", "moved", "1")
            source.client.call("SELECT", 0)
            assert node.call("MIGRATE", "rediss://127.0.0.1", port, "moved", 0, 20000) == b"OK"
            assert source.client.call("GET", "moved") == b"1" and node.call("GET", "moved") is None


TESTS = [
    clients_are_let_in_by_their_certificates,
    new_authorities_shut_old_clients_out_and_mistakes_change_nothing,
    new_files_are_taken_while_the_node_runs,
    refused_files_are_tried_again,
    an_intermediate_authority_is_sent_along_and_its_end_is_told,
    clients_are_the_users_that_their_certificates_name,
    a_certificate_s_user_may_kill_a_busy_script,
    tls_between_nodes_is_switched_on_under_load,
    http_is_served_in_tls,
    data_is_copied_over_tls_and_followed,
         the_importer_names_what_is_wrong_with_a_file,
    a_cluster_follows_and_moves_keys_over_tls,
    a_refused_or_silent_handshake_is_named,
    plain_text_and_tls_on_each_other_s_port_end,
    any_bytes_before_a_handshake_is_over_end,
    a_node_without_good_certificates_does_not_start,
    redis_py_works_without_a_plain_port,
]
