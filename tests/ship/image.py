#!/usr/bin/env python3
"""image.py -- the container image, by podman with a store of its own, in the build directory.

Usage: image.py NAME:TAG FILE            makes FILE, which docker load and podman load take
       image.py --unpack FILE DIRECTORY  its files, as a container sees them, where there is no engine
No registry is asked: the base image is a debootstrap, and that of micromamba is made of this machine's.
"""
from __future__ import annotations

import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from ship import TOP, base, run

STORE = os.path.abspath("ship/podman")  # images are used again, containers are not kept
DEBIAN = "docker.io/library/debian:12-slim"
MICROMAMBA = "docker.io/mambaorg/micromamba:2"


def configure() -> None:
    """Podman as a plain Debian 12 has it, but with a store of its own."""
    os.makedirs(STORE, exist_ok=True)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    tasks = resource.getrlimit(resource.RLIMIT_NPROC)[1]
    # podman asks for more than a place like this may allow, and buildah allows itself 32768 tasks at most
    ulimits = ["%s=%d:%d" % (name, n, n)
               for name, n in (("nofile", min(files, 20000)), ("nproc", min(tasks, 32768))) if n > 0]
    with open(os.path.join(STORE, "containers.conf"), "w") as f:
        f.write('[containers]\ndefault_ulimits=%s\nlog_driver="k8s-file"\n[engine]\nruntime="runc"\n'
                'cgroup_manager="cgroupfs"\nevents_logger="file"\nhealthcheck_events=false\n'
                '[network]\nnetwork_backend="netavark"\nnetwork_config_dir="%s/net"\n' % (json.dumps(ulimits), STORE))
    with open(os.path.join(STORE, "storage.conf"), "w") as f:
        f.write('[storage]\ndriver="overlay"\ngraphroot="%s/graph"\nrunroot="/run/avow-podman"\n' % STORE)
    os.environ["CONTAINERS_CONF"] = os.path.join(STORE, "containers.conf")
    os.environ["CONTAINERS_STORAGE_CONF"] = os.path.join(STORE, "storage.conf")


def import_folder(folder: str, name: str) -> None:
    with subprocess.Popen(["tar", "-C", folder, "-c", "."], stdout=subprocess.PIPE) as packed:
        subprocess.run(["podman", "import", "-q", "-", name], stdin=packed.stdout, check=True, stdout=subprocess.DEVNULL)
    assert packed.returncode == 0


def build(name: str) -> None:
    run(os.path.join(TOP, "utils/build-dashboard.sh"))  # npm where it is set up; else the Dockerfile would do it
    images = run("podman", "images", "--format", "{{.Repository}}:{{.Tag}}").split()
    if DEBIAN not in images:
        import_folder(base(), DEBIAN)
    if MICROMAMBA not in images:
        with tempfile.TemporaryDirectory() as folder:
            run(os.path.join(TOP, "utils/debian-folder"), "lend-micromamba", folder)
            os.rename(os.path.join(folder, "usr/local/bin"), os.path.join(folder, "bin"))
            import_folder(folder, MICROMAMBA)
    print(run("podman", "build", "--isolation=chroot", "--network=host", "--pull=never", "--format=docker", "-t", name,
              TOP, timeout=1800)[-300:])


def unpack(file: str, directory: str) -> None:
    """Layer on layer; a file .wh.NAME says that NAME of those below is gone."""
    with tempfile.TemporaryDirectory(dir=os.path.dirname(os.path.abspath(directory))) as archive:
        run("tar", "x", "-C", archive, "-f", file)
        with open(os.path.join(archive, "manifest.json"), encoding="utf-8") as f:
            layers = json.load(f)[0]["Layers"]
        shutil.rmtree(directory, ignore_errors=True)
        os.makedirs(directory)
        for layer in layers:
            packed = os.path.join(archive, layer)
            gone = [name for name in run("tar", "t", "-f", packed).splitlines() if os.path.basename(name).startswith(".wh.")]
            for name in gone:
                folder, mark = os.path.split(os.path.join(directory, name))
                covered = os.listdir(folder) if mark == ".wh..wh..opq" else [mark[len(".wh."):]]
                run("rm", "-rf", "--", *(os.path.join(folder, one) for one in covered))
            run("tar", "x", "-C", directory, "--exclude=.wh.*", "-f", packed)


def main() -> None:
    name, file = sys.argv[-2:]
    if len(sys.argv) == 4 and sys.argv[1] == "--unpack":
        unpack(name, file)
        return
    configure()
    build(name)
    run("rm", "-f", "--", file)  # podman does not replace it
    run("podman", "save", "--format", "docker-archive", "-o", file, name)


if __name__ == "__main__":
    main()
