#!/usr/bin/python3
"""What an application sees of a rolling restart and of killed leaders: three nodes of Terrane, then a replica set of the mongod
on the PATH. Both have their default settings, and so has the driver. `./dev bench --restarts` runs it."""
import argparse
import contextlib
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Protocol

import pymongo

from checked_traffic import Period, Traffic
from nodes_of_test import three_nodes
from site_of_test import Site, free_address, wait_until


class Side(Protocol):
    uri: str

    def process(self, index: int) -> "subprocess.Popen[bytes]": ...
    def start(self, index: int) -> None: ...
    def leader(self) -> int: ...
    def await_health(self) -> None: ...


class Terrane:
    def __init__(self, site: Site) -> None:
        self.nodes = three_nodes(site)
        self.uri = f"mongodb://{','.join(node.mongo_address for node in self.nodes)}"

    def process(self, index: int) -> "subprocess.Popen[bytes]":
        return self.nodes[index].process

    def start(self, index: int) -> None:
        self.nodes[index].start()

    def leader(self) -> int:
        return [node.address for node in self.nodes].index(self.nodes[0].status()["shards"][0]["leader_endpoint"])

    def await_health(self) -> None:
        for node in self.nodes:
            node.run("node", "maintain", node.address, "--dry-run", "--wait")


class Mongodb:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.addresses = [free_address() for _ in range(3)]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        for index in range(3):
            self.start(index)
        for index in range(3):
            self.ask(index, "ping")
        members = [{"_id": index, "host": address} for index, address in enumerate(self.addresses)]
        self.ask(0, "replSetInitiate", {"_id": "rs", "members": members})
        self.await_health()
        self.uri = f"mongodb://{','.join(self.addresses)}/?replicaSet=rs"

    def ask(self, index: int, *command: Any) -> Any:
        client: Any = pymongo.MongoClient(self.addresses[index], directConnection=True, serverSelectionTimeoutMS=90_000)
        with client:
            return client.admin.command(*command)

    def process(self, index: int) -> "subprocess.Popen[bytes]":
        return self.processes[index]

    def start(self, index: int) -> None:
        (self.site.work / f"m{index}").mkdir(exist_ok=True)
        self.processes[index] = self.site.spawn(
            ["mongod", "--replSet", "rs", "--dbpath", f"m{index}", "--bind_ip", "127.0.0.1", "--port", self.addresses[index].split(":")[1],
             "--nounixsocket", "--wiredTigerCacheSizeGB", "1"], f"m{index}.log")

    def leader(self) -> int:
        return self.addresses.index(self.ask(0, "hello")["primary"])

    def await_health(self) -> None:
        def serves(index: int) -> bool:
            hello = self.ask(index, "hello")
            return "primary" in hello and bool(hello["isWritablePrimary"] or hello["secondary"])

        wait_until(lambda: all(map(serves, range(3))), "all members serve")


def restart(side: Side, traffic: Traffic, index: int, kill: bool) -> Period:
    traffic.end_period()
    process = side.process(index)
    process.kill() if kill else process.terminate()
    process.wait()
    seen = traffic.end_period()  # the others serve without it
    side.start(index)
    side.await_health()
    time.sleep(1)  # the driver returns to it
    later = traffic.end_period()
    return Period(seen.requests + later.requests, max(seen.longest, later.longest), seen.errors + later.errors)


def report(name: str, what: str, periods: list[Period]) -> None:
    longest = [1000 * period.longest for period in periods]
    errors = [error for period in periods for error in period.errors]
    print(f"| {name} | {len(periods)} {what} | {sum(period.requests for period in periods)} | {len(errors)} | "
          f"{statistics.median(longest):.0f} ms | {max(longest):.0f} ms |", *errors[:3], sep="\n", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", type=Path, required=True)
    parser.add_argument("--rounds", type=int, default=1, help="of restarting all three")
    parser.add_argument("--kills", type=int, default=20)
    options = parser.parse_args()
    if min(options.rounds, options.kills) < 1:
        parser.error("--rounds and --kills must be at least 1")
    pymongo.helpers._handle_exception = lambda: None  # PyMongo 3 prints a traceback when its pool meets a stopped server
    print("| database | event | requests | errors | longest request, median of the events | longest of all |\n|---|---|--:|--:|--:|--:|")
    kinds: list[type[Terrane] | type[Mongodb]] = [Terrane, Mongodb]
    for kind in kinds:
        with tempfile.TemporaryDirectory(prefix="terrane-restarts-") as work, contextlib.ExitStack() as ends:
            side: Side = kind(Site(options.terrane.resolve(), Path(work), Path(work), ends))
            traffic = Traffic(side.uri, workers=4, pause=0.005)
            report(kind.__name__, "restarts", [restart(side, traffic, index % 3, kill=False) for index in range(3 * options.rounds)])
            report(kind.__name__, "kills", [restart(side, traffic, side.leader(), kill=True) for _ in range(options.kills)])
            traffic.finish()


if __name__ == "__main__":
    main()
