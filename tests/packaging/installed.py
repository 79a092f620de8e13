#!/usr/bin/python3
"""Installs Terrane into a temporary directory, and uses only what is there: the programs for a cluster, and the C++ client for
three applications, which are built outside the repository. With --fetch, these get the client through FetchContent instead.

usage: installed.py SOURCE BUILD [--fetch]
"""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from repository import make_repository

SOURCE, BUILD = (Path(argument).resolve() for argument in sys.argv[1:3])


def run(*command: str | Path, env: dict[str, str] | None = None) -> str:
    print("+", *command, flush=True)
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False, env=env)
    print(done.stdout, flush=True)
    done.check_returncode()
    return done.stdout


def program_of_the_manual() -> str:
    found = re.search(r"```cpp\n(.*?)```", (SOURCE / "docs/guide/clients.md").read_text(), re.S)
    assert found, "docs/guide/clients.md has no program in C++"
    return found.group(1)


with tempfile.TemporaryDirectory(prefix="terrane-installed-") as directory:
    work = Path(directory)
    run("cmake", "--install", BUILD, "--prefix", "/usr", env=dict(os.environ, DESTDIR=str(work)))
    for file in ("etc/terrane/terrane.toml", "usr/lib/systemd/system/terrane@.service",
                 *(f"usr/share/doc/{package}/{name}" for package in ("terrane", "libterrane-dev") for name in ("LICENSE", "NOTICE"))):
        assert (work / file).is_file(), f"{file} is not installed"
    completion = run("bash", "-c", f". {work}/usr/share/bash-completion/completions/terrane && complete -p terrane")
    assert "_terrane" in completion
    service = (work / "usr/lib/systemd/system/terrane.service").read_text()
    assert "ExecStart=/usr/bin/terrane serve --config /etc/terrane/terrane.toml\n" in service, service
    expected = {"terrane", "terrane-meta", "terrane-shard", "terrane-proxy", "terrane-node", "terrane-mongod"}
    others = {path.name for path in (work / "usr/bin").iterdir()} - expected
    assert not others, f"usr/bin has programs that no user needs: {others}"
    # No library brings these files along, and the image has only what the package depends on.
    depends, = re.findall(r'TERRANE_PACKAGE_DEPENDS "(.*)"', (BUILD / "CPackConfig.cmake").read_text())
    assert {"ca-certificates", "tzdata"} <= set(depends.split(", ")), depends

    application = work / "application"
    shutil.copytree(SOURCE / "tests/packaging/application", application)
    (application / "orders.cc").write_text(program_of_the_manual())
    client = f"-DTERRANE_URL={make_repository(SOURCE, work / 'repository')}" if "--fetch" in sys.argv else f"-DCMAKE_PREFIX_PATH={work}/usr"
    run("cmake", "-G", "Ninja", "-S", application, "-B", work / "build", client)
    run("cmake", "--build", work / "build", "--parallel", "2")

    terrane, cluster = work / "usr/bin/terrane", work / "cluster"
    try:
        run(terrane, "cluster", "start", "--dir", cluster)
        proxy = (cluster / "p1/endpoint").read_text().strip()
        environment = dict(os.environ, TERRANE_PROXY=proxy)
        run(terrane, "collection", "create", "shop.orders", "--shard-key", '{"_id": "hashed"}', env=environment)
        run(terrane, "insert", "shop.orders", '{"_id": 1, "total": 12.5}', env=environment)
        found = run(terrane, "find", "shop.orders", '{"_id": 1}', env=environment)
        assert json.loads(found) == {"_id": 1, "total": 12.5}
        assert '"v": 1} after 3 calls' in run(work / "build/counted", proxy, "shop.orders")
        assert run(work / "build/with_stubs", proxy) == "2 2\n"
        assert len(run(work / "build/orders", env=environment).splitlines()) == 50
        assert run(terrane, "count", "shop.cpp", env=environment).split()[0] == "100"
    finally:
        run(terrane, "cluster", "stop", "--dir", cluster)
