"""A local cluster for a soak run."""
from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from pymongo import MongoClient

from dataset import Doc, SHARDS, STUCK_SECONDS

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from machine_faults import Disk, Preload, preload_environment  # noqa: E402

CLOCK_FILE = "jump"
REPLICA_SET, MEMBERS = "soak", ["p3", "p4"]  # the other proxies pose as mongos
PRELOAD_FILE = Path("faults")  # in the directory of each process
NEED_NETWORK = {"partition", "one-way", "no-metadata"}
NEED_PRELOAD = {"slow-disk", "hanging-sync", "hanging-read", "wrong-clock"}
DISK_BYTES = 32 << 30  # the image is sparse


def findings_in(output: str) -> list[str]:
    """Of `terrane verify --json`."""
    return [event["text"] for event in map(json.loads, output.splitlines()) if event.get("kind") == "FINDING"]


class Cluster:
    def __init__(self, terrane: Path, directory: Path, replicas: int, faults: list[str], small: bool = False) -> None:
        """A small one has only what a move needs."""
        self.terrane, self.directory, self.replicas, self.faults = terrane, directory, replicas, faults
        self.shards, self.metadata, self.proxies = (2, 1, 1) if small else (len(SHARDS), replicas, 4)
        self.namespaces = ""
        self.routers: list[str] = []  # this list and the next: addresses for drivers
        self.members: list[str] = []
        self.environment = dict(os.environ)
        self.preloads: dict[str, Preload] = {}
        self.disks: dict[str, Disk] = {}

    def __enter__(self) -> Cluster:
        try:
            started = self.ask("cluster", "start", "--shards", self.shards, "--replicas", self.replicas, "--metadata", self.metadata,
                               "--proxies", self.proxies, "--mongo", "--wait", "80s", *["--netns"] * bool(NEED_NETWORK & {*self.faults}))
            self.namespaces = started.get("namespaces", "")
            if {"power", *NEED_PRELOAD} & {*self.faults}:
                self.equip_replicas()
            if self.proxies > 1:
                self.form_replica_set()
                self.restart_with([f"--test-clock-jump={CLOCK_FILE}"], "shard", "proxy")
            for process in self.processes():
                if process["role"] == "proxy":
                    (self.members if process["name"] in MEMBERS else self.routers).append(self.mongo_address(process))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.run("cluster", "stop")
        for disk in self.disks.values():
            disk.remove()

    def equip_replicas(self) -> None:
        """Gives them disks and clocks that can fail."""
        names = [process["name"] for process in self.processes() if process["role"] != "proxy"]
        self.ask("cluster", "stop")
        for name in names:
            directory = self.directory / name
            if NEED_PRELOAD & {*self.faults}:
                self.environment |= preload_environment(self.terrane, PRELOAD_FILE)
                self.preloads[name] = Preload(self.directory / f"{name}.faults")
                (directory / PRELOAD_FILE).symlink_to(f"../{name}.faults")
            if "power" in self.faults:
                (directory / "log").rename(self.directory / f"{name}.log")  # so that a power cut takes no lines
                (directory / "log").symlink_to(f"../{name}.log")
                self.disks[name] = Disk(directory, DISK_BYTES)
        self.ask("cluster", "start", "--mongo", "--wait", "80s")

    def form_replica_set(self) -> None:
        """It takes effect at the next restart."""
        for name in (process["name"] for process in self.processes() if process["role"] == "proxy"):
            (self.directory / name / "proxy.toml").write_text(f'mongo-replica-set = "{REPLICA_SET}"\n' * (name in MEMBERS))
        with (self.directory / "cluster").open("a") as file:
            file.write("flag role=proxy --config=proxy.toml\n")

    def mongo_address(self, proxy: Doc) -> str:
        return (self.directory / str(proxy["name"]) / "mongo-endpoint").read_text().strip()

    def command(self, *words: object) -> list[str]:
        texts = [json.dumps(word) if isinstance(word, dict) else str(word) for word in words]
        return [str(self.terrane), *texts, "--json", "--dir", str(self.directory)]

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(*words), capture_output=True, text=True, input="", timeout=STUCK_SECONDS, check=False,
                              env=self.environment)

    def try_to_ask(self, *words: object) -> Doc:
        """Empty if there is no answer."""
        return dict(json.loads(["{}", *self.run(*words).stdout.splitlines()][-1]))

    def ask(self, *words: object) -> Any:
        done = self.run(*words)
        if done.returncode:
            raise RuntimeError(f"terrane {words}: {done.stderr} {done.stdout}")
        return json.loads(done.stdout.splitlines()[-1])

    def restart_with(self, flags: list[str], *roles: str) -> None:
        with (self.directory / "cluster").open("a") as file:
            file.writelines(f"flag role={role} {flag}\n" for flag in flags for role in roles)
        self.ask("cluster", "restart")

    def processes(self) -> list[Doc]:
        return list(self.ask("cluster", "status")["processes"])

    def on(self, process: Doc) -> list[str]:
        """A command that runs another one in the network of this process."""
        return ["nsenter", f"--net=/var/run/netns/{self.namespaces.replace('*', process['name'])}"]

    def connect(self, proxies: str | list[str] | None = None, **options: Any) -> Any:
        """With the driver's default settings, apart from a limit for requests that are stuck."""
        client: Any = MongoClient(proxies or self.routers, socketTimeoutMS=STUCK_SECONDS * 1000, tz_aware=True, **options)
        return client.t
