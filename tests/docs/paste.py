#!/usr/bin/python3
"""Pastes the commands of a page into a shell, as a reader does, and checks what they print.

usage: paste.py SOURCE DIRECTORY-OF-PROGRAMS PAGE      PAGE: one that EXPECTED names
"""
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

SOURCE, PROGRAMS = (Path(argument).resolve() for argument in sys.argv[1:3])
PAGE = sys.argv[3]
TUTORIAL = "docs/guide/tutorial.md"
DISASTERS = "docs/operations/disasters.md"
# In this order.
EXPECTED = {
    DISASTERS: [
        r"shard s3 is removed, and other shards serve its 1 chunk\n  kept +all writes up to",
        r"rolled back without s4: s1 owns",
        r"shard s4 is removed",
        r"rebuilt 1 collection with 3 chunks from 2 shards: s1, s2",
        r"\n4\n",
        r"cluster \S+ is stopped",
    ],
    "README.md": [
        r"node 1 of cluster \S+ serves at 127\.0\.0\.1:7420",
        r"shop\.orders: \d+ chunks on 1 shard",
        r"inserted 1 document",
        r"matched 1, modified 1",
        r'\{"_id": 1, "customer": "c-17", "total": 13\.5\}',
        r"node 2 of cluster \S+ serves at 127\.0\.0\.1:7421",
        r"-> s2",
        r"no problem found",
    ],
    "docs/operations/replicas.md": [
        r"3 metadata nodes, 2 shards with 6 replicas in all, 1 proxy",
        r"s1-a is stopped",
        r"s1-a is running",
        r"replica +endpoint +role",
        r"cluster \S+ is stopped",
    ],
    "docs/guide/transactions.md": [r"committed 2 operations: inserted 1, matched 1, modified 1"],
    TUTORIAL: [
        r"\{'_id': 700, 'name': 'c-700', 'visits': 0\}",
        r"500\}, \+inf\) +s2 ",
        r"source +s1 .* 500 documents, sum (\w+)\n +target +s2 .* 500 documents, sum \1\n",
        r"rolled back: s1 owns the chunk again",
        r"500\}, \+inf\) +s1 ",
        r"\n([1-9]\d*) acknowledged, \1 stored",
        r"no problem found: 2 chunks, 1000 documents",
    ],
}[PAGE]
# A reader pauses between blocks. The test waits for a write instead, so that each owner of the chunk gets some.
AWAIT_WRITE = """
trap 'touch stop' EXIT
visited() { terrane find shop.customers '{"visits": {"$gt": 0}}'; }
before=$(visited)
while [ ! -e stop ] && [ "$(visited)" = "$before" ]; do kill -0 $!; sleep 0.1; done
"""


def own_network() -> list[str]:
    """Runs a command where all ports of the manual are free. Without root it must do without that."""
    enter = ["unshare", "--net", "bash", "-c", 'ip link set lo up && exec "$@"', "paste"]
    permitted = subprocess.run([*enter, "true"], capture_output=True, check=False).returncode == 0
    return enter if permitted else []


def tutorial_steps(blocks: list[str]) -> str:
    """Joins all blocks. They use this program's Python, which has PyMongo."""
    writer = next(number for number, block in enumerate(blocks) if " &\n" in block)
    return f'python3() {{ "{sys.executable}" "$@"; }}\n' + "".join(blocks[:writer]) + AWAIT_WRITE.join(blocks[writer:])


def on_own_address(steps: str) -> str:
    """Keeps the tutorial away from other servers where it cannot have its own network."""
    host = f"127.74.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"
    settings = f"TERRANE_LISTEN={host}:7420 TERRANE_PROXY={host}:7420 TERRANE_MONGO_LISTEN={host}:27017 TERRANE_HTTP_LISTEN=off"
    return f"export {settings}\n" + steps.replace("127.0.0.1", host)


network = own_network()
blocks = re.findall(r"^```sh\n(.*?)^```", (SOURCE / PAGE).read_text(), re.M | re.S)
if PAGE == TUTORIAL:
    steps = tutorial_steps(blocks) if network else on_own_address(tutorial_steps(blocks))
elif PAGE == DISASTERS:
    steps = "".join(blocks)
else:
    steps = next(block for block in blocks if re.search("terrane (serve|cluster start) --dir /tmp/", block))
example = re.search(r"(?:--dir|mkdir) (/tmp/\w+)", steps)
assert example, "the commands name no directory below /tmp"
with tempfile.TemporaryDirectory(prefix="terrane-docs-") as work:
    directory = f"{work}/cluster"
    steps = steps.replace(example.group(1), directory)
    environment = dict(os.environ, PATH=f"{PROGRAMS}:{os.environ['PATH']}")
    environment.pop("TERRANE_PROXY", None)
    try:
        # The first command that fails ends the shell.
        shell = subprocess.run([*network, "bash", "-e", "-v"], input=steps, text=True, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, env=environment, timeout=150, check=False)
        print(shell.stdout)
    finally:
        subprocess.run([PROGRAMS / "terrane", "cluster", "stop", "--dir", directory], capture_output=True, check=False)
        for node in Path(directory).glob("*/pid"):  # of `terrane serve`; it removes the file when it stops
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the page has just stopped it
                os.kill(int(node.read_text()), signal.SIGTERM)
                while node.exists():
                    time.sleep(0.05)
assert shell.returncode == 0, f"a command failed with exit code {shell.returncode}"
position = 0
for expected in EXPECTED:
    found = re.compile(expected).search(shell.stdout, position)
    assert found, f"nothing printed matches: {expected}"
    position = found.end()
