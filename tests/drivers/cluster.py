"""A local cluster, controlled through the command line. It does not use the MongoDB protocol, so it can check it."""
import json
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any


def wait_until(condition: Callable[[], object], what: str) -> object:
    """Returns the first true value of the condition."""
    end = time.monotonic() + 90
    while not (value := condition()):
        assert time.monotonic() < end, f"gave up waiting until {what}"
        time.sleep(0.02)
    return value


class Cluster:
    """Has the shards s1 and s2."""

    def __init__(self, terrane: Path, directory: Path) -> None:
        self.terrane = terrane
        self.directory = directory

    def run(self, *arguments: str, exit_codes: tuple[int, ...] = (0,)) -> str:
        done = subprocess.run([str(self.terrane), *arguments, "--dir", str(self.directory)], capture_output=True, text=True)
        assert done.returncode in exit_codes, f"terrane {' '.join(arguments)}: {done.stdout}{done.stderr}"
        return done.stdout

    def ask(self, *arguments: str) -> Any:
        return json.loads(self.run(*arguments, "--json"))

    def start(self, replicas: int = 1, proxies: int = 1) -> str:
        """Returns the connection string."""
        return str(self.ask("cluster", "start", "--mongo", "--replicas", str(replicas), "--proxies", str(proxies))["mongo_uri"])

    def stop(self) -> None:
        if (self.directory / "cluster").exists():
            self.run("cluster", "stop")

    def chunks(self, *collection: str) -> list[Any]:
        return list(self.ask("chunk", "list", *collection)["chunks"])

    def begin_move(self, info: Any) -> str:
        """Moves an element of chunks() to the other shard. Returns the id of the move."""
        chunk = info["chunk"]
        target = "s2" if chunk["shard"] == "s1" else "s1"
        print(f"moving a chunk of {info['collection']} to {target}", flush=True)
        begun = self.ask("chunk", "move", info["collection"], "--chunk", chunk["range"]["min"], "--to", target)
        return str(begun["migration"]["id"])

    def finish_move(self, move: str) -> None:
        """Fails if the move is aborted."""
        self.run("move", "watch", move)

    def leader(self, shard: str) -> str:
        """The endpoint that the shard has last reported. May be empty."""
        status = json.loads(self.run("status", "--json", exit_codes=(0, 1)))  # 1: a replica is down
        return str(next(one for one in status["shards"] if one["name"] == shard)["leader_endpoint"])

    def kill_leader(self, shard: str) -> str:
        """Returns the name of the killed process when another replica leads."""
        old = wait_until(lambda: self.leader(shard), f"{shard} has a leader")
        name = next(process["name"] for process in self.ask("cluster", "status")["processes"] if process["endpoint"] == old)
        print(f"killing {name}", flush=True)
        self.run("cluster", "kill", name)
        wait_until(lambda: self.leader(shard) not in ("", old), f"{shard} has a new leader")
        return str(name)

    def print_logs(self) -> None:
        for log in sorted([*self.directory.glob("*/log"), *self.directory.glob("*/stdout")]):
            for line in log.read_text(errors="replace").splitlines()[-15:]:
                print(f"{log.parent.name}: {line}")
