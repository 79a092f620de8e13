#!/usr/bin/python3
"""Starts the clusters of docs/operations/install.md and docs/reference/separate-processes.md from the settings that the pages
print. Their machines are loopback addresses. A driver must reach each of them.

usage: installation.py SOURCE DIRECTORY-OF-PROGRAMS
"""
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

from pymongo import MongoClient

SOURCE, PROGRAMS = (Path(argument).resolve() for argument in sys.argv[1:3])
MACHINES = (1, 2, 3)
START_LIMIT = 60  # seconds

NODES = "docs/operations/install.md"
SEPARATE = "docs/reference/separate-processes.md"


def found(page: str, pattern: str, what: str) -> str:
    match = re.search(pattern, (SOURCE / page).read_text(), re.M | re.S)
    assert match, f"{page} has no {what}"
    return match.group(1)


node_settings = textwrap.dedent(found(NODES, r"^ +```toml\n(.*?)^ +```", "settings of terrane serve"))
role_settings: dict[str, str] = dict(
    re.findall(r"^`(\w+)\.toml`:\n\n```toml\n(.*?)^```", (SOURCE / SEPARATE).read_text(), re.M | re.S))
assert set(role_settings) == {"meta", "shard", "proxy"}, f"{SEPARATE} has settings for {sorted(role_settings)}"
drivers = found(NODES, r"Drivers connect to `mongodb://(db.*?)`", "address for drivers").split(",")
first_use = found(SEPARATE, r"^### 4\. First use\n\n```sh\n(.*?)^```", "first use")


def on_loopback(text: str) -> str:
    return re.sub(r"\bdb(\d)\b", r"127.73.0.\1", text)


def for_machine(text: str, machine: int, directory: Path) -> str:
    """What the page tells a person to change."""
    text = text.replace('listen = "db1:', f'listen = "db{machine}:').replace("replica = 1\n", f"replica = {machine}\n")
    text = text.replace("0.0.0.0", f"db{machine}")  # all machines are this one
    return on_loopback(text).replace("/var/lib/terrane", str(directory))


class Cluster:
    def __init__(self, work: Path, proxy: str) -> None:
        self.work, self.proxy = work, on_loopback(proxy)
        self.processes: list[subprocess.Popen[bytes]] = []

    def start(self, machine: int, name: str, settings: str) -> None:
        directory = self.work / f"db{machine}"
        directory.mkdir(parents=True, exist_ok=True)
        file = directory / f"{name}.toml"
        file.write_text(for_machine(settings, machine, directory))
        with open(directory / f"{name}.log", "wb") as errors:
            self.processes.append(subprocess.Popen([PROGRAMS / f"terrane-{name}", "--config", file], stderr=errors))

    def found(self) -> None:
        end = time.monotonic() + START_LIMIT
        while not all("waits" in log.read_text() for log in self.work.glob("db*/node.log")):
            assert time.monotonic() < end, f"the nodes do not listen after {START_LIMIT} s"
            time.sleep(0.1)
        subprocess.run([str(PROGRAMS / "terrane"), "init", "--proxy", self.proxy], check=True)

    def await_health(self, *signs: str) -> None:
        status = [str(PROGRAMS / "terrane"), "status", "--proxy", self.proxy]
        end = time.monotonic() + START_LIMIT
        while True:
            said = subprocess.run(status, capture_output=True, text=True, check=False)
            if said.returncode == 0 and all(sign in said.stdout for sign in signs):
                return
            assert all(process.poll() is None for process in self.processes), "a process has ended"
            assert time.monotonic() < end, f"not healthy after {START_LIMIT} s:\n{said.stdout}{said.stderr}"
            time.sleep(0.1)

    def use(self) -> None:
        environment = dict(os.environ, PATH=f"{PROGRAMS}:{os.environ['PATH']}", TERRANE_PROXY=self.proxy)
        commands = re.sub(r"^export TERRANE_PROXY=.*", "", first_use, flags=re.M)
        subprocess.run(["bash", "-e", "-v"], input=commands, text=True, env=environment, check=True)
        for count, address in enumerate(drivers, 1):
            with MongoClient(on_loopback(address)) as client:
                client.shop.orders.insert_one({"customer": address})
                assert client.shop.orders.count_documents({}) == count, f"{address} lacks documents"

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, error: object, *_: object) -> None:
        if error:
            for log in sorted(self.work.glob("db*/*.log")):
                print(f"--- {log.relative_to(self.work)}\n" + "\n".join(log.read_text().splitlines()[-5:]))
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait()


with tempfile.TemporaryDirectory(prefix="terrane-install-") as work:
    with Cluster(Path(work, "nodes"), "db3:7420") as cluster:
        for machine in MACHINES:
            cluster.start(machine, "node", node_settings)
        cluster.found()
        cluster.await_health("3 of 3 nodes", "3 replicas")
        cluster.use()
    with Cluster(Path(work, "roles"), "db3:7002") as cluster:
        for machine in MACHINES:
            for name, text in role_settings.items():
                cluster.start(machine, name, text)
        cluster.await_health("3 of 3 nodes", "3 replicas")
        cluster.use()
