"""A cluster of nodes on machines of their own, all with the same settings, under an application's traffic."""
import contextlib
import http.client
import json
import os
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from checked_traffic import Traffic
from network_of_test import Network
from site_of_test import Site, wait_until

REPLACE_AFTER = 6  # seconds


def probe(address: str, path: str) -> tuple[int, str]:
    """0 if nothing listens."""
    with contextlib.closing(http.client.HTTPConnection(address, timeout=10)) as connection:
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        except OSError:
            return 0, ""


class BareMachines:
    """Their network, and the means to run a node on each."""

    def __init__(self, site: Site, count: int) -> None:
        self.site = site
        self.names = [f"db{number}" for number in range(1, count + 1)]
        self.network = Network(site, *self.names)
        self.network.enter()
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def serve(self, name: str, *flags: str, **variables: str) -> None:
        self.processes[name] = self.site.spawn(
            [*self.network.on(name), str(self.site.terrane), "serve", "--dir", str(self.site.work / name), "--listen", "0.0.0.0:7420",
             "--mongo-listen", "0.0.0.0:27017", "--http-listen", "0.0.0.0:7480", "--insecure", *flags], f"{name}.log", **variables)

    def kill(self, *names: str) -> None:
        for name in names:
            self.processes[name].kill()
        for name in names:
            self.processes.pop(name).wait()

    def attempt(self, *words: str, at: list[str] | None = None) -> subprocess.CompletedProcess[str]:
        return self.site.attempt(*words, "--proxy", ",".join(f"{name}:7420" for name in at or self.processes))

    def run(self, *words: str) -> str:
        done = self.attempt(*words)
        assert done.returncode == 0, f"terrane {' '.join(words)}: {done.stdout}{done.stderr}"
        return done.stdout

    def status(self) -> Any:
        """Empty if the cluster does not answer."""
        return json.loads(self.attempt("status", "--json", "--deadline", "2s").stdout or "{}")

    def history(self) -> list[str]:
        return [event["text"] for event in json.loads(self.run("node", "history", "--json", "--limit", "500"))["events"]]

    def node_at(self, name: str) -> Any:
        return next(node for node in self.status()["nodes"] if node["address"] == self.address_of(name))

    def address_of(self, name: str) -> str:
        return f"{self.network.addresses[name]}:7420"

    def holders(self, shard: str) -> list[str]:
        """"" is the metadata service. The leader comes first."""
        status: Any = wait_until(self.status, "the cluster answers")
        nodes = status["nodes"]
        roles = [(not role["leader"], node["address"]) for node in nodes for role in node["roles"] if role["shard"] == shard]
        return [name for _, address in sorted(roles) for name in self.names if self.address_of(name) == address]

    def has_all_copies(self, shards: int, nodes: int | None = None) -> bool:
        """Whether each group has three voters on running machines, and is up to date."""
        status = self.status()
        if not status or status["problems"] or len(status["shards"]) != shards or nodes not in (None, len(status["nodes"])):
            return False
        running = {self.address_of(name) for name in self.processes}
        groups = [status["metadata"], *(shard["replicas"] for shard in status["shards"])]
        if not all(len(group) == 3 and all(one["endpoint"] in running and not one["learner"] for one in group) for group in groups):
            return False
        return all(probe(f"{name}:7480", "/ready")[0] == 200 for name in self.processes)


class Machines(BareMachines):
    """The first three found the cluster. The application knows all."""

    def __init__(self, site: Site, count: int) -> None:
        super().__init__(site, count)
        self.start(*self.names[:3])
        self.run("init", "--deadline", "60s")
        # Only so that the test needs neither five minutes nor gigabytes.
        for setting, value in (("nodes.replace_after_seconds", REPLACE_AFTER), ("balancer.least_mb", 1), ("balancer.rest_seconds", 0)):
            self.run("settings", "set", setting, str(value))
        self.run("collection", "create", "shop.orders", "--chunks", "8")
        self.traffic = Traffic(f"mongodb://{','.join(self.names)}")
        site.ends.callback(self.traffic.stopped.set)
        self.traffic.orders.create_index("of")
        self.traffic.orders.insert_many({"pad": os.urandom(5000)} for _ in range(int(os.environ.get("TEST_DOCUMENTS", 2000))))

    def start(self, *names: str) -> None:
        for name in names:
            self.serve(name, "--join", "db1:7420,db2:7420,db3:7420", "--cache", "64MiB")

    @contextlib.contextmanager
    def step(self, what: str, shards: int, nodes: int | None = None, without_errors: bool = True) -> Iterator[None]:
        """Waits after the block until all copies are there, and prints what the application has seen."""
        self.traffic.end_period()
        began = time.monotonic()
        yield
        try:
            wait_until(lambda: self.has_all_copies(shards, nodes), f"all copies are there after: {what}")
        except AssertionError:
            print(*(self.attempt(*words).stdout for words in (["status"], ["node", "plan"], ["node", "history"])),
                  {name: probe(f"{name}:7480", "/ready") for name in self.processes})
            raise
        took = time.monotonic() - began
        seen = self.traffic.end_period()
        print(f"{what}: all copies after {took:.1f} s; {seen.requests} requests, {len(seen.errors)} errors, "
              f"longest {seen.longest * 1000:.0f} ms", *seen.errors[:3], sep="\n    ", flush=True)
        assert not (without_errors and seen.errors)

    def finish(self) -> None:
        print(f"all {self.traffic.finish()} acknowledged inserts are there", *self.history(), sep="\n    ")
        self.run("verify", "shop.orders")
        self.run("check")
