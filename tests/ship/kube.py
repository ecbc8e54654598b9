"""kube.py -- a Kubernetes to test in: the real control plane, and a stand-in for what runs on its machines.

Real: etcd, API server, controllers, scheduler, kubectl. Stand-ins: kubelet and runtime (Pod), the cluster's name server,
and the provisioner of volumes. Every image is this machine's root, read-only, with avow-server and avow-container.
No limit of memory or processor is enforced, and no seccomp profile. It needs namespaces of its own for network,
processes and mounts.
"""
from __future__ import annotations

import base64
import collections
import http.client
import itertools
import json
import os
import secrets
import shutil
import signal
import socket
import ssl
import struct
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from ship import TOP, run, wait

Object = dict[str, Any]
GATEWAY = "10.77.0.1"
NAME_AGE = 2  # seconds until the name server tells of a change
START_PAUSE = 4  # seconds to attach a volume and pull an image
RESTART_PAUSE = 10  # the kubelet's first


def write(path: str, text: str) -> None:
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write(text)


def background(work: Callable[[], object]) -> None:
    def guarded() -> None:
        try:
            work()
        except Exception:
            traceback.print_exc()
            os._exit(1)  # what follows would be no result
    threading.Thread(target=guarded, daemon=True).start()


class Kubernetes:
    def __init__(self, home: str, server: str) -> None:
        self.home, self.token = home, secrets.token_hex(16)
        self.numbers = itertools.count(2)
        self.pods: dict[str, Pod] = {}
        self.volumes: set[str] = set()
        self.stuck: set[str] = set()  # names of pods that do not start
        self.name_ages: dict[str, float] = {}  # by the pod that asks, instead of NAME_AGE
        self.history: collections.deque[tuple[float, list[Object]]] = collections.deque([(0, [])], 1000)
        run("mount", "-t", "tmpfs", "tmpfs", "/run")
        os.makedirs("/run/image/usr/bin")
        for program in (server, TOP + "/contrib/avow-container"):
            shutil.copy(program, "/run/image/usr/bin")
        run("sh", "-ec", "ip link add pods type bridge; ip link set pods address 02:00:00:00:00:01 up;"
            "ip address add %s/16 dev pods" % GATEWAY)
        self.start_control_plane()
        for name in ("machine-%d" % n for n in range(5)):
            room = {"cpu": "8", "memory": "32Gi", "pods": "110"}
            self.api("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
                "status": {"capacity": room, "allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}})
        background(self.watch)
        background(self.serve_names)

    def start_control_plane(self) -> None:
        def start(program: str, options: str) -> None:
            with open("%s/%s.log" % (self.home, program), "w") as log:
                subprocess.Popen([program, *options.split()], cwd=self.home, stdout=log, stderr=log)
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kube", "-addext",
            "subjectAltName=IP:127.0.0.1", "-keyout", "key", "-out", "crt", cwd=self.home)
        self.tls = ssl.create_default_context(cafile=self.home + "/crt")
        write(self.home + "/tokens", self.token + ",admin,1,system:masters\n")
        os.environ.update(KUBECONFIG=self.home + "/config", KUBECACHEDIR=self.home + "/cache")
        write(self.home + "/config", json.dumps({
            "clusters": [{"name": "it", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "crt"}}],
            "users": [{"name": "it", "user": {"token": self.token}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}], "current-context": "it"}))
        start("etcd", "--data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379")
        start("kube-apiserver", "--etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address " + GATEWAY +
              " --tls-cert-file crt --tls-private-key-file key --token-auth-file tokens --authorization-mode RBAC"
              " --service-account-key-file crt --service-account-signing-key-file key --service-account-issuer kube"
              " --service-cluster-ip-range 10.96.0.0/16 --disable-admission-plugins TaintNodesByCondition")
        wait(lambda: "items" in self.api("GET", "/api/v1/nodes"), 120, 0.5)
        common = "--kubeconfig config --leader-elect=false --secure-port 0"
        start("kube-controller-manager", common + " --controllers *,-node-lifecycle-controller --root-ca-file crt")
        start("kube-scheduler", common)

    def api(self, method: str, path: str, body: Object | None = None) -> Object:
        connection = http.client.HTTPSConnection("127.0.0.1", 6443, context=self.tls, timeout=60)
        try:
            connection.request(method, path, body and json.dumps(body), {
                "Authorization": "Bearer " + self.token,
                "Content-Type": "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"})
            return json.load(connection.getresponse())
        finally:
            connection.close()

    def watch(self) -> None:
        while True:
            for claim in self.api("GET", "/api/v1/persistentvolumeclaims")["items"]:
                self.provision(claim)
            for pod in self.api("GET", "/api/v1/pods")["items"]:
                uid = pod["metadata"]["uid"]
                if uid not in self.pods and "nodeName" in pod["spec"]:
                    self.pods[uid] = Pod(self, pod)
                    background(self.pods[uid].live)
                if uid in self.pods and "deletionTimestamp" in pod["metadata"]:
                    self.pods[uid].deleted.set()
            self.history.append((time.monotonic(), self.api("GET", "/apis/discovery.k8s.io/v1/endpointslices")["items"]))
            time.sleep(0.3)

    def provision(self, claim: Object) -> None:
        """As a fresh ext4: it belongs to root, and has lost+found."""
        meta = claim["metadata"]
        path = "%s/pvc-%s" % (self.home, meta["uid"])
        if path not in self.volumes:
            self.volumes.add(path)
            os.makedirs(path + "/lost+found", 0o700)
            self.api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": os.path.basename(path)}, "spec": {
                "capacity": claim["spec"]["resources"]["requests"], "accessModes": claim["spec"]["accessModes"],
                "hostPath": {"path": path}, "claimRef": {key: meta[key] for key in ("namespace", "name", "uid")}}})

    def endpoints(self, namespace: str, service: str, age: float) -> list[Object]:
        """The ready ones, as they were so many seconds ago."""
        slices = next((then for at, then in reversed(list(self.history)) if at <= time.monotonic() - age), [])
        return [endpoint for one in slices for endpoint in one["endpoints"] or [] if endpoint["conditions"]["ready"]
                and (one["metadata"]["namespace"], one["metadata"]["labels"]["kubernetes.io/service-name"]) == (namespace, service)]

    def serve_names(self) -> None:
        """It knows POD.SERVICE.NAMESPACE.svc.cluster.local, and asks nobody else."""
        server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        server.bind((GATEWAY, 53))
        while True:
            query, asker = server.recvfrom(512)
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            age = next(self.name_ages.get(pod.meta["name"], NAME_AGE) for pod in list(self.pods.values()) if pod.address == asker[0])
            found = [endpoint["addresses"][0] for endpoint in self.endpoints(labels[2], labels[1], age)
                     if endpoint.get("hostname") == labels[0]] if labels[3:] == ["svc", "cluster", "local"] else []
            records = [b"\xc0\x0c" + struct.pack("!HHIH", 1, 1, 5, 4) + socket.inet_aton(address)
                       for address in found if query[at + 1:at + 3] == b"\0\1"]
            head = struct.pack("!5H", 0x8580 if found else 0x8583, 1, len(records), 0, 0)
            server.sendto(query[:2] + head + query[12:at + 5] + b"".join(records), asker)


class Pod:
    """What a kubelet does for a pod of one container. Each pod has a new address."""

    def __init__(self, kube: Kubernetes, pod: Object) -> None:
        self.kube, self.spec, self.meta = kube, pod["spec"], pod["metadata"]
        self.container, = self.spec["containers"]
        number = next(kube.numbers)
        self.net, self.address = "pod%d" % number, "10.77.%d.%d" % divmod(number, 256)
        self.files, self.root = "/run/%s/files" % self.net, "/run/%s/root" % self.net
        self.log = "%s/%s.%s.%d.log" % (kube.home, self.meta["namespace"], self.meta["name"], number)
        self.scope = "/api/v1/namespaces/" + self.meta["namespace"]
        self.deleted = threading.Event()
        self.exits: list[int] = []
        self.pid = 0

    def live(self) -> None:
        time.sleep(START_PAUSE)
        while self.meta["name"] in self.kube.stuck and not self.deleted.wait(0.1):
            pass
        self.prepare()
        while not self.deleted.is_set():
            self.exits.append(self.run_container())
            if self.exits[-1] == 0 and self.spec["restartPolicy"] == "OnFailure":
                break
            self.report("Running", False)
            self.deleted.wait(RESTART_PAUSE)
        run("sh", "-ec", "ip link delete {0}; ip netns delete {0}; umount -R {1}".format(self.net, self.root))
        self.report("Succeeded" if self.exits[-1:] == [0] else "Failed", False)
        self.deleted.wait()
        self.kube.api("DELETE", "%s/pods/%s" % (self.scope, self.meta["name"]),
                      {"gracePeriodSeconds": 0, "preconditions": {"uid": self.meta["uid"]}})

    def report(self, phase: str, ready: bool) -> None:
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self.kube.api("PATCH", "%s/pods/%s/status" % (self.scope, self.meta["name"]), {
            "metadata": {"uid": self.meta["uid"]},
            "status": {"phase": phase, "podIP": self.address, "podIPs": [{"ip": self.address}],
                       "conditions": [{"type": "Ready", "status": str(ready), "lastTransitionTime": now}]}})

    def prepare(self) -> None:
        run("sh", "-ec", "ip netns add {0}; ip link add {0} type veth peer eth0 netns {0}; ip link set {0} master pods up;"
            "ip -n {0} address add {1}/16 dev eth0; ip -n {0} link set eth0 up; ip -n {0} link set lo up".format(self.net, self.address))
        domain, self.host = self.meta["namespace"] + ".svc.cluster.local", self.spec.get("hostname", self.meta["name"])
        full = "%s.%s.%s" % (self.host, self.spec["subdomain"], domain) if "subdomain" in self.spec else ""
        write(self.files + "/etc/hosts", "127.0.0.1 localhost\n%s %s %s\n" % (self.address, full, self.host))
        write(self.files + "/etc/resolv.conf",
              "search %s svc.cluster.local cluster.local\nnameserver %s\noptions ndots:5\n" % (domain, GATEWAY))
        volumes = {volume["name"]: volume for volume in self.spec.get("volumes", [])}
        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in self.container.get("volumeMounts", [])
                  if "projected" not in volumes[mount["name"]]}
        for path in (self.root, *(self.files + path for path in mounts)):
            os.makedirs(path)
        run("mount", "-t", "overlay", "-o", "ro,lowerdir=%s:/run/image:/" % self.files, "overlay", self.root)
        run("mount", "--bind", "/dev", self.root + "/dev")
        group = self.spec["securityContext"].get("fsGroup", 0)
        for path, volume in mounts.items():
            if "secret" in volume:
                source = self.files + "-" + volume["name"]
                os.makedirs(source + "/..1")
                os.symlink("..1", source + "/..data")
                for key, value in self.secret(volume["secret"]["secretName"]).items():
                    os.symlink("..data/" + key, source + "/" + key)
                    write(source + "/" + key, value)
                    os.chown(source + "/" + key, 0, group)
                    os.chmod(source + "/" + key, volume["secret"]["defaultMode"])
            else:
                claim = self.kube.api("GET", "%s/persistentvolumeclaims/%s" % (self.scope, volume["persistentVolumeClaim"]["claimName"]))
                source = "%s/%s" % (self.kube.home, claim["spec"]["volumeName"])
                if (os.stat(source).st_gid, os.stat(source).st_mode & 0o2770) != (group, 0o2770):
                    run("sh", "-ec", "chgrp -R %d .; chmod -R ug+rwX .; find . -type d -exec chmod g+s {} +" % group, cwd=source)
            run("mount", "--bind", source, self.root + path)

    def secret(self, name: str) -> dict[str, str]:
        data = self.kube.api("GET", "%s/secrets/%s" % (self.scope, name)).get("data", {})
        return {key: base64.b64decode(value).decode() for key, value in data.items()}

    def environment(self) -> dict[str, str]:
        found = {"PATH": "/usr/sbin:/usr/bin", "HOSTNAME": self.host, "HOME": "/data"}
        for service in self.kube.api("GET", self.scope + "/services")["items"]:
            name, address = service["metadata"]["name"].upper().replace("-", "_"), service["spec"]["clusterIP"]
            if address != "None":
                port = service["spec"]["ports"][0]["port"]
                found |= {name + "_SERVICE_HOST": address, name + "_SERVICE_PORT": str(port),
                          name + "_PORT": "tcp://%s:%d" % (address, port)}
        for one in self.container["env"]:
            if "value" in one:
                found[one["name"]] = one["value"]
            elif (key := one["valueFrom"]["secretKeyRef"])["key"] in (secret := self.secret(key["name"])):
                found[one["name"]] = secret[key["key"]]
            else:
                assert key["optional"]
        return found

    def as_user(self) -> list[str]:
        who = self.spec["securityContext"]
        return ["setpriv", "--reuid=%d" % who["runAsUser"], "--regid=%d" % who["runAsGroup"], "--no-new-privs",
                "--groups=%d" % who.get("fsGroup", who["runAsGroup"]), "--bounding-set=-all"]

    def execute(self, *words: str) -> "subprocess.CompletedProcess[str]":
        """As `kubectl exec`."""
        return subprocess.run(["nsenter", "-t", str(self.pid), "-m", "-n", "-p", "-u", "-r", "-w", *self.as_user(), *words],
                              env=self.env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def passes(self, probe: Object) -> bool:
        if "exec" in probe:
            return self.execute("timeout", str(probe["timeoutSeconds"]), *probe["exec"]["command"]).returncode == 0
        port, = (port["containerPort"] for port in self.container["ports"] if port["name"] == probe["httpGet"]["port"])
        connection = http.client.HTTPConnection(self.address, port, timeout=probe["timeoutSeconds"])
        try:
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def run_container(self) -> int:
        self.env = self.environment()
        with open(self.log, "a") as log:
            process = subprocess.Popen(
                ["nsenter", "--net=/run/netns/" + self.net, "unshare", "--uts", "--pid", "--kill-child", "--mount-proc",
                 "--root", self.root, "sh", "-c", 'echo $HOSTNAME >/proc/sys/kernel/hostname && exec "$@"', "sh", *self.as_user(),
                 "avow-container", *self.container["args"]], env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        while process.poll() is None and not (child := run("ps", "-o", "pid=", "--ppid", str(process.pid), want=None)):
            time.sleep(0.01)
        if process.returncode is not None:
            return process.returncode
        self.pid = int(child)
        probes = {name: self.container[name] for name in ("readinessProbe", "livenessProbe") if name in self.container}
        due = {name: time.monotonic() + 1 for name in probes}
        failures, ready = dict.fromkeys(probes, 0), "readinessProbe" not in probes
        self.report("Running", ready)
        while process.poll() is None and not self.deleted.wait(0.1):
            for name in (name for name in probes if due[name] <= time.monotonic()):
                due[name] += probes[name]["periodSeconds"]
                failures[name] = 0 if self.passes(probes[name]) else failures[name] + 1
                failed = failures[name] >= probes[name]["failureThreshold"]
                if name == "livenessProbe" and failed:
                    return self.stop(process)
                if name == "readinessProbe" and (failed if ready else failures[name] == 0):
                    ready = not ready
                    self.report("Running", ready)
        return self.stop(process)

    def stop(self, process: "subprocess.Popen[bytes]") -> int:
        end = time.monotonic() + self.spec["terminationGracePeriodSeconds"]
        if process.poll() is None and "lifecycle" in self.container:
            self.execute(*self.container["lifecycle"]["preStop"]["exec"]["command"])
        if process.poll() is None:
            os.kill(self.pid, signal.SIGTERM)
        try:
            return process.wait(end - time.monotonic())
        except subprocess.TimeoutExpired:
            os.kill(self.pid, signal.SIGKILL)
            return process.wait()
