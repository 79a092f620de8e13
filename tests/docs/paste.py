#!/usr/bin/python3
"""Pastes the commands of a page into a shell, as a reader does, and checks what they print.

usage: paste.py SOURCE DIRECTORY-OF-PROGRAMS PAGE      PAGE: one that EXPECTED names
"""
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
# In this order.
EXPECTED = {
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
}[PAGE]


def own_network() -> list[str]:
    """Runs a command where all ports of the manual are free. Without root it must do without that."""
    enter = ["unshare", "--net", "bash", "-c", 'ip link set lo up && exec "$@"', "paste"]
    permitted = subprocess.run([*enter, "true"], capture_output=True, check=False).returncode == 0
    return enter if permitted else []


blocks = re.findall(r"^```sh\n(.*?)^```", (SOURCE / PAGE).read_text(), re.M | re.S)
steps = next(block for block in blocks if re.search("terrane (serve|cluster start) --dir /tmp/", block))
example = re.search(r"--dir (/tmp/\w+)", steps)
assert example, "the commands name no directory below /tmp"
with tempfile.TemporaryDirectory(prefix="terrane-docs-") as work:
    directory = f"{work}/cluster"
    steps = steps.replace(example.group(1), directory)
    environment = dict(os.environ, PATH=f"{PROGRAMS}:{os.environ['PATH']}")
    environment.pop("TERRANE_PROXY", None)
    try:
        # The first command that fails ends the shell.
        shell = subprocess.run([*own_network(), "bash", "-e", "-v"], input=steps, text=True, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT, env=environment, timeout=150, check=False)
        print(shell.stdout)
    finally:
        subprocess.run([PROGRAMS / "terrane", "cluster", "stop", "--dir", directory], capture_output=True, check=False)
        for node in Path(directory).glob("*/pid"):  # of `terrane serve`; it removes the file when it stops
            number = int(node.read_text())
            os.kill(number, signal.SIGTERM)
            while node.exists():
                time.sleep(0.05)
assert shell.returncode == 0, f"a command failed with exit code {shell.returncode}"
position = 0
for expected in EXPECTED:
    found = re.compile(expected).search(shell.stdout, position)
    assert found, f"nothing printed matches: {expected}"
    position = found.end()
