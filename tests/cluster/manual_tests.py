"""manual_tests.py -- the commands of the manual: each block is run as it stands there, here or where RUN_BY says."""
from __future__ import annotations

import glob
import os
import re
import subprocess
import tempfile

from avow import Skipped, can_use_namespaces

TOP = os.path.realpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
PAGES = [os.path.join(TOP, "README.md"), *sorted(glob.glob(TOP + "/docs/**/*.md", recursive=True))]
PROGRAM = re.compile(r"(?:\$ )?(utils/\S+|redis-cli|avow-\w+|apt|apt-get|curl|docker|echo|kubectl|make|systemctl)\b")
# Indented commands, which have no marker: by their program.
RUN_BY = {
    "avow-cluster": "tests/cluster/create_tests.py",
    "avow-import": "tests/cluster/import_tests.py",
    "kubectl": "tests/ship/check-statefulset",
    "utils/bench/big": ".ci/run",
    "utils/bench/compare": ".ci/run",
    "utils/bench/run": ".ci/run",
    "utils/test.sh": ".ci/run",
}


def read(path: str) -> str:
    with open(path, encoding="utf-8") as f:
        return f.read()


def blocks() -> dict[str, str]:
    """Those with a marker, of all pages."""
    found = [block for page in PAGES
             for block in re.findall(r"<!-- run: (\S+) -->\n```\w+\n(.*?)```\n", read(page), re.S)]
    assert len(found) == len(dict(found)), "two blocks of one name"
    return dict(found)


def every_command_of_the_manual_is_run() -> None:
    tests = "".join(read(path) for path in glob.glob(TOP + "/tests/*/*_tests.py") + [TOP + "/tests/ship/check-release"])
    run = set(re.findall(r"(?:\.run\(|blocks\(\)\[|page_block )\"?(\w+)", tests))
    assert set(blocks()) == run & set(blocks()), "run by no test: %s" % (set(blocks()) - run)
    for page in PAGES:
        text = read(page)
        for mark, kind in re.findall(r"(.*)\n```(sh|console|python)\n", text):
            assert mark.startswith("<!-- run: "), "%s: a block (%s) without a marker behind: %s" % (page, kind, mark)
        for program in re.findall(r"\n\n    (?:\$ )?(\S+)", re.sub(r"(?ms)^```.*?^```", "", text)):
            if PROGRAM.match(program):
                assert program in RUN_BY, "%s: no test runs %s" % (page, program)
                assert os.path.exists(os.path.join(TOP, RUN_BY[program])), "%s: %s" % (page, program)


def expected(line: str) -> str:
    """What may differ from run to run: processes, and who leads."""
    pattern = re.sub(r"pid\\ \\\.\\\.\\\.", r"pid\\ \\d+", re.escape(line))
    return re.sub(r"(?:leader|follower)(?:\\ )+term\\ \d+", r"(?:leader|follower) +term \\d+", pattern)


def the_readme_s_two_minutes() -> None:
    """Both blocks, in a network and a directory of their own; what the second shows is what comes."""
    if os.path.realpath("avow-server") != os.path.join(TOP, "build", "avow-server"):
        raise Skipped("not in the directory build/ of the source tree")
    if not can_use_namespaces():
        raise Skipped("needs network namespaces: root")
    steps = [part.partition("\n") for part in ("\n" + blocks()["minutes"]).split("\n$ ")[1:]]
    with tempfile.TemporaryDirectory(prefix="avow-readme-") as directory:
        script = 'ip link set lo up; redis-cli() { command redis-cli --no-raw "$@"; }\n' + blocks()["start"]
        script += "".join("echo '=== next'\n%s\n" % command for command, _, _ in steps)
        where = " --dir %s/cluster" % directory
        script = script.replace("utils/start-cluster.sh", "utils/start-cluster.sh" + where)
        done = subprocess.run(["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child", "bash", "-euc", script],
                              cwd=TOP, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=300, env={k: v for k, v in os.environ.items() if not k.startswith(("MAKE", "MFLAGS"))})
        said = done.stdout.replace(where, "").split("=== next\n")
        assert done.returncode == 0 and len(said) == len(steps) + 1, done.stdout
        for (command, _, want), got in zip(steps, said[1:]):
            lines = zip(want.strip().splitlines(), got.strip().splitlines() + [""] * 9)
            assert all(re.fullmatch(expected(one.strip()), other.strip()) for one, other in lines), (command, want, got)


TESTS = [every_command_of_the_manual_is_run, the_readme_s_two_minutes]
