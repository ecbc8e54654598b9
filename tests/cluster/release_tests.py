"""release_tests.py -- what earlier releases wrote (tests/releases) opens whole: directories, backups, archives."""
from __future__ import annotations

import glob
import json
import os
import shutil
import subprocess
from typing import Any, Dict

import contents
from avow import Client, Cluster, Node
from backup_tests import Restored, check

RELEASES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "releases")
NEWER = "after the backup"  # the one key that is in the log alone


def expect(node: Node, wanted: Dict[str, Any], what: str) -> None:
    client = Client(node.address, 30)
    try:
        found = contents.read(client.call)
    finally:
        client.close()
    for name in sorted({*wanted, *found}):
        assert wanted.get(name) == found.get(name), (what, name, wanted.get(name), found.get(name))


def check_directory(home: str, wanted: Dict[str, Any]) -> None:
    """As it is, after it was written anew by this version, and after another restart."""
    with Cluster(1, namespaces=False) as cluster:
        node = cluster.nodes[0]
        node.home = home
        for what in ("as it was", "started again"):
            node.start()
            cluster.wait_ready(node)
            expect(node, wanted, what)
            assert node.call("SET", "number", 2**62) == b"OK"
            assert node.call("SAVE") == b"OK"
            expect(node, wanted, what + ", saved")
            node.kill()
        cluster.check_logs()


def what_earlier_releases_wrote_opens_whole() -> None:
    archives = sorted(glob.glob(os.path.join(RELEASES, "*.tar.xz")))
    assert archives
    for archive in archives:
        with Cluster(1, namespaces=False) as place:
            kept = os.path.join(place.directory, "kept")
            os.mkdir(kept)
            subprocess.run(["tar", "-xJf", archive, "-C", kept], check=True)
            with open(os.path.join(kept, "contents.json"), encoding="ascii") as f:
                wanted = json.load(f)
            older = {name: value for name, value in wanted.items() if NEWER not in name}
            assert len(older) == len(wanted) - 1 > 20
            backups = os.path.join(kept, "backups")
            assert "sound" in check("verify", backups)
            with Restored(backups) as node:
                expect(node, older, "backup")
            for options in ([], ["--apply"]):
                with Restored(backups, "--archive", os.path.join(kept, "archive"), *options) as node:
                    expect(node, wanted, "backup and archive %s" % options)
            shutil.copytree(os.path.join(kept, "node"), os.path.join(place.directory, "node"))
            check_directory(os.path.join(place.directory, "node"), wanted)
        print("    %s: %d keys and more" % (os.path.basename(archive), len(wanted)))


TESTS = [what_earlier_releases_wrote_opens_whole]
