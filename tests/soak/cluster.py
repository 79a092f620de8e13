"""A local cluster for a soak run."""
from __future__ import annotations

import json
import subprocess
from pathlib import Path
from typing import Any

from pymongo import MongoClient

from dataset import Doc, SHARDS, STUCK_SECONDS

CLOCK_FILE = "jump"


def findings_in(output: str) -> list[str]:
    """Of `terrane verify --json`."""
    return [event["text"] for event in map(json.loads, output.splitlines()) if event.get("kind") == "FINDING"]


class Cluster:
    def __init__(self, terrane: Path, directory: Path, replicas: int, faults: list[str], small: bool = False) -> None:
        """A small one has only what a move needs."""
        self.terrane, self.directory, self.replicas, self.faults = terrane, directory, replicas, faults
        self.shards, self.metadata, self.proxies = (2, 1, 1) if small else (len(SHARDS), replicas, 2)
        self.uri = ""

    def __enter__(self) -> Cluster:
        try:
            self.uri = self.ask("cluster", "start", "--shards", self.shards, "--replicas", self.replicas, "--metadata", self.metadata,
                                "--proxies", self.proxies, "--mongo", "--wait", "80s",
                                *["--netns"] * ("partition" in self.faults))["mongo_uri"]
            if "clock" in self.faults:
                self.restart_shards_with([f"--test-clock-jump={CLOCK_FILE}"])
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.run("cluster", "stop")

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        texts = [json.dumps(word) if isinstance(word, dict) else str(word) for word in words]
        return subprocess.run([self.terrane, *texts, "--json", "--dir", str(self.directory)], capture_output=True,
                              text=True, input="", timeout=STUCK_SECONDS, check=False)

    def ask(self, *words: object) -> Any:
        done = self.run(*words)
        if done.returncode:
            raise RuntimeError(f"terrane {words}: {done.stderr} {done.stdout}")
        return json.loads(done.stdout.splitlines()[-1])

    def restart_shards_with(self, flags: list[str]) -> None:
        with (self.directory / "cluster").open("a") as file:
            file.writelines(f"flag role=shard {flag}\n" for flag in flags)
        self.ask("cluster", "restart")

    def processes(self) -> list[Doc]:
        return list(self.ask("cluster", "status")["processes"])

    def connect(self, **options: Any) -> Any:
        client: Any = MongoClient(self.uri, socketTimeoutMS=STUCK_SECONDS * 1000, tz_aware=True,
                                  localThresholdMS=1000, heartbeatFrequencyMS=2000, **options)
        return client.t
