#!/usr/bin/python3
"""Runs the programs of docs/guide/clients.md, as they stand there, against a local cluster.

Each runs twice: the second time its documents are there already, and one of them has 5 MB.

usage: run_clients.py SOURCE TERRANE
"""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

SOURCE, TERRANE = (Path(argument).resolve() for argument in sys.argv[1:3])
PAGE = (SOURCE / "docs/guide/clients.md").read_text()
LARGE = 5_000_000  # bytes; gRPC clients take 4 MB unless told otherwise


def block(language: str) -> str:
    found = re.search(rf"```{language}\n(.*?)```", PAGE, re.S)
    assert found, f"docs/guide/clients.md has no program in {language}"
    return found.group(1)


def run(*command: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None) -> None:
    print("+", *command, flush=True)
    subprocess.run(command, check=True, cwd=cwd, env=env)


def enlarge(collection: str, work: Path, environment: dict[str, str]) -> None:
    """Puts a large document in the place of one that the program reads."""
    large = work / "large.json"
    large.write_text(json.dumps({"_id": 80, "customer": "c-80", "total": 120, "note": "x" * LARGE}))
    run(TERRANE, "delete", collection, '{"_id": 80}', env=environment)
    run(TERRANE, "import", "--collection", collection, large, env=environment)


with tempfile.TemporaryDirectory(prefix="terrane-clients-") as directory:
    work = Path(directory)
    cluster = work / "cluster"
    try:
        run(TERRANE, "cluster", "start", "--dir", cluster, "--shards", "2")
        environment = dict(os.environ, TERRANE_PROXY=(cluster / "p1/endpoint").read_text().strip())
        (work / "proto").symlink_to(SOURCE / "proto")
        run("sh", "-ec", block("sh"), cwd=work)
        (work / "client.py").write_text(block("python"))
        (work / "client.js").write_text(block("javascript"))
        for name in ("package.json", "package-lock.json"):
            shutil.copy(SOURCE / "tests/clients" / name, work)
        run("npm", "ci", "--no-audit", "--no-fund", "--silent", cwd=work)
        for program, collection in ((("/usr/bin/python3", "client.py"), "shop.python"), (("node", "client.js"), "shop.javascript")):
            run(*program, cwd=work, env=environment)
            enlarge(collection, work, environment)
            run(*program, cwd=work, env=environment)
    finally:
        run(TERRANE, "cluster", "stop", "--dir", cluster)
