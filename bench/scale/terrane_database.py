"""Terrane: `terrane serve`, or a process for each role. Elections have their default times."""
import json
import re
import subprocess
import time
import urllib.request
from typing import Any

from database import Database, Layout
from options import Options
from process import Meter, Process

REST_SECONDS = 600
RESTING_CORES = 0.1
RESTING_BYTES_PER_SECOND = 100_000
CHECKS = "scrub"  # this thread never rests


class Terrane(Database):
    name = "Terrane"

    def __init__(self, options: Options, layout: Layout) -> None:
        super().__init__(options, layout)
        self.shards: dict[str, list[Process]] = {}
        self._http_addresses: dict[Process, str] = {}

    def _start(self) -> str:
        mongo_address = self._free_address()
        proxy_flags = ["--mongo-listen", mongo_address, *([] if self.layout.refuses_overload else ["--max-queue-time", "0ms"])]
        if self.layout.shards:
            self.metadata = self._run_program("metadata", ["terrane-meta"], self._free_address(), "--cluster", "scale")
            for _ in range(self.layout.shards):
                self._start_shard()
            self.proxy = self._run_program("proxy", ["terrane-proxy"], self._free_address(), "--metadata", self.metadata.address,
                                           *proxy_flags)
        else:
            self.metadata = self.proxy = self._run_replica("node", ["terrane", "serve"], self._free_address(), *proxy_flags)
            self.shards["s1"] = [self.proxy]
        return f"mongodb://{mongo_address}/"

    def _prepare(self) -> None:
        probe = self.connect(self.uri, serverSelectionTimeoutMS=500)
        self.until("all shards", lambda: len(probe.admin.command("listShards")["shards"]) == len(self.shards))
        probe.close()

    def _run_program(self, name: str, program: list[str], address: str, *flags: object) -> Process:
        path = self.options.programs / program[0]
        return self._run(name, address, lambda directory: [path, *program[1:], "--dir", directory, "--listen", address, *flags])

    def _run_replica(self, name: str, program: list[str], address: str, *flags: object) -> Process:
        http_address = self._free_address()
        replica = self._run_program(name, program, address, "--http-listen", http_address, "--cache", f"{self.layout.cache_mib}MiB",
                                    *self.layout.shard_flags, *flags)
        self._http_addresses[replica] = http_address
        self.replicas.append(replica)
        return replica

    def _start_shard(self) -> str:
        name = f"s{len(self.shards) + 1}"
        addresses = {number + 1: self._free_address() for number in range(self.layout.replicas)}
        members = ",".join(f"{number}={address}" for number, address in addresses.items())
        self.shards[name] = [self._run_replica(f"{name}-{number}", ["terrane-shard"], address, "--metadata", self.metadata.address,
                                               "--cluster", "scale", "--name", name, "--replica", number, "--members", members)
                             for number, address in addresses.items()]
        return name

    def add_shard(self) -> str:
        name = self._start_shard()
        self._prepare()
        return name

    def cli(self, *arguments: object) -> str:
        """Runs the command `terrane` for this cluster, and returns its output."""
        words = list(map(str, arguments))
        result = subprocess.run([self.options.programs / "terrane", *words, "--proxy", self.proxy.address],
                                stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if result.returncode:
            raise ChildProcessError(f"terrane {' '.join(words)}: {(result.stderr or result.stdout).strip()}")
        return result.stdout

    def moves(self, *flags: str) -> list[Any]:
        return list(json.loads(self.cli("move", "list", "--json", *flags))["migrations"])

    def copies_of_orders(self) -> int:
        chunks = [info["chunk"] for info in json.loads(self.cli("chunk", "list", "shop.orders", "--json"))["chunks"]]
        return len({(chunk["shard"], chunk["copy_id"]) for chunk in chunks})

    def metric(self, replica: Process, name: str) -> float:
        """Of the replica's shard; a node has the same metrics for the metadata service."""
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self._http_addresses[replica]}/metrics", timeout=60) as page:
            values = re.findall(rf'(?m)^terrane_{name}{{[^}}]*"s\d+"[^}}]*}} (\S+)', page.read().decode())
        if not values:
            raise ChildProcessError(f"{replica.directory.name} has no metric terrane_{name}")
        return float(values[0])

    def leader(self) -> Process:
        leaders: list[Process] = []

        def find() -> bool:
            leaders[:] = [replica for replica in self.replicas if not replica.killed and self.metric(replica, "raft_leader")]
            return len(leaders) == 1

        self.until("a leader", find)
        return leaders[0]

    def backlog(self) -> str:
        positions = [self.metric(replica, "raft_applied_position") for replica in self.replicas]
        return f"the replicas have applied {', '.join(f'{position:,.0f}' for position in positions)} entries"

    def settle(self, window_seconds: float = 0.7) -> None:
        def rests() -> bool:
            meters = [Meter(replica) for replica in self.replicas if not replica.killed]
            time.sleep(window_seconds)
            return all(used.cpu_us - used.cpu_by_thread[CHECKS] < RESTING_CORES * window_seconds * 1e6
                       and used.written_bytes < RESTING_BYTES_PER_SECOND * window_seconds for used in map(Meter.read, meters))

        self.until("the end of flushes and compactions", rests, REST_SECONDS, pause=0)

    def restart(self, replica: Process) -> None:
        """The only replica of the shard with the orders. Its cache is empty afterwards, and its documents are in tables."""
        replica.restart()
        self.until("the restart", lambda: self.db.orders.find_one({"_id": -1}) is None)
        self.settle()

    def flush(self) -> None:
        self.settle()
        self.restart(self.leader())  # no command flushes
