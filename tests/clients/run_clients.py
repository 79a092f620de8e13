#!/usr/bin/python3
"""Runs the programs of docs/guide/clients.md and docs/reference/grpc.md, as they stand there, against a local cluster.

Those of the reference run twice: the second time their documents are there already, and one of them has 5 MB.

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
GUIDE, REFERENCE = "docs/guide/clients.md", "docs/reference/grpc.md"
LARGE = 5_000_000  # bytes; gRPC clients take 4 MB unless told otherwise


def block(page: str, language: str) -> str:
    found = re.search(rf"```{language}\n(.*?)```", (SOURCE / page).read_text(), re.S)
    assert found, f"{page} has no program in {language}"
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
        run("sh", "-ec", block(GUIDE, "sh"), cwd=work)
        run(TERRANE, "collection", "create", "shop.parts", env=environment)
        printed = subprocess.check_output(["/usr/bin/python3", "-c", block(GUIDE, "python")], cwd=work, env=environment, text=True)
        assert block(GUIDE, "text") == "...\n" + printed, f"the program of {GUIDE} printed {printed}"
        (work / "client.py").write_text(block(REFERENCE, "python"))
        (work / "client.js").write_text(block(REFERENCE, "javascript"))
        for name in ("package.json", "package-lock.json"):
            shutil.copy(SOURCE / "tests/clients" / name, work)
        run("npm", "ci", "--no-audit", "--no-fund", "--silent", cwd=work)
        for program, collection in ((("/usr/bin/python3", "client.py"), "shop.python"), (("node", "client.js"), "shop.javascript")):
            run(*program, cwd=work, env=environment)
            enlarge(collection, work, environment)
            run(*program, cwd=work, env=environment)
    finally:
        run(TERRANE, "cluster", "stop", "--dir", cluster)
