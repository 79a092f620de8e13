#!/usr/bin/python3
"""Measures what a global unique index costs on eight shards, and fails if a figure misses its bar.

Each shard has one replica, and each write waits for its sync. The collections are hashed by _id. The sides of a row take turns.
"""
import argparse
import contextlib
import functools
import json
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymongo

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests" / "support"))

from load_process import LoadGenerator  # noqa: E402
from mongodb_servers import ServerError, mongodb_servers  # noqa: E402
from shop_orders import insert  # noqa: E402
from terrane_side import terrane_cluster  # noqa: E402

CLIENTS, ORDERS, LOOKUPS = 16, 20_000, 30
BATCH = 100  # as in shop_client.cc


class Shops:
    """A cluster with a database for each kind of index on `code`: `unique`, `plain` or `none`."""

    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace, uri: str) -> None:
        self._options, self._uri = options, uri
        self._client: Any = stack.enter_context(pymongo.MongoClient(uri))
        self._client.admin.command("balancerStop")
        self._made: set[str] = set()

    def collection(self, index: str, name: str) -> Any:
        collection = self._client[index][name]
        if collection.full_name not in self._made:
            self._made.add(collection.full_name)
            self._client.admin.command("shardCollection", collection.full_name, key={"_id": "hashed"})
            if name == "orders":
                insert(collection, [{"_id": n, "code": f"code-{n}", "views": 0, "text": "x" * 400} for n in range(ORDERS)], ordered=False)
            if index != "none":
                collection.create_index("code", unique=index == "unique")
        return collection

    def rate(self, index: str, kind: str, clients: int = CLIENTS, measure: Callable[[float], None] = time.sleep) -> float:
        self.collection(index, "events" if kind.startswith("insert") else "orders")
        load = LoadGenerator(self._options.load, f"{self._uri}{index}?w=majority&journal=true", ORDERS)
        result = load.run(kind, clients, lambda: measure(self._options.seconds))
        if result.errors:
            raise ServerError(f"{result.errors} requests of the kind {kind} have failed")
        return result.rate


class TerraneShops(Shops):
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace, shards: int) -> None:
        program = options.programs / "terrane"
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="unique-", dir=options.dir)))
        super().__init__(stack, options, stack.enter_context(terrane_cluster(program, directory, shards, 1, "--http")))
        self._processes = json.loads(subprocess.check_output([program, "cluster", "status", "--json", "--dir", directory]))["processes"]

    def _served(self) -> list[list[bytes]]:
        counters = []
        for process in self._processes:
            if process["role"] == "shard":
                with urllib.request.urlopen(f"http://{process['http_endpoint']}/metrics") as page:
                    counters.append(re.findall(rb"^terrane_shard_(?:reads|writes)_total.*", page.read(), re.M))
        return counters

    def shards_asked(self, request: Callable[[Any, Any], object], order: int) -> int:
        """By the shards' own counters of reads and writes."""
        orders, before = self.collection("unique", "orders"), self._served()
        if not request(orders, {"code": f"code-{order}"}):
            raise ServerError(f"order {order} was not found by its code")
        return sum(old != new for old, new in zip(before, self._served()))

    def _cpu_seconds(self) -> float:
        return sum(time.clock_gettime(~process["pid"] << 3 | 2) for process in self._processes)  # as clock_getcpuclockid(3)

    def cpu_us(self, kind: str, clients: int = CLIENTS) -> float:
        """Of all servers, for one request."""
        cores = 0.0

        def measure(seconds: float) -> None:
            nonlocal cores
            began, before = time.monotonic(), self._cpu_seconds()
            time.sleep(seconds)
            cores = (self._cpu_seconds() - before) / (time.monotonic() - began)

        rate = self.rate("unique", kind, clients, measure)
        return 1e6 * cores / rate


class Rows:
    def __init__(self, stack: contextlib.ExitStack, options: argparse.Namespace) -> None:
        self._options = options
        self._eight = TerraneShops(stack, options, 8)
        self.missed = False
        print("| row | measured | against | ratio | bar |\n|---|--:|--:|--:|---|", flush=True)

    def _print(self, cells: str, good: bool) -> None:
        print(f"| {cells}{'' if good else ': MISSED'} |", flush=True)
        self.missed |= not good

    def _compare(self, name: str, ours: Callable[[], float], theirs: Callable[[], float], unit: str, bar: float) -> None:
        """The ratio is the median of those of the rounds."""
        figures: dict[Callable[[], float], list[float]] = {ours: [], theirs: []}
        for turn in range(self._options.rounds):
            for side in (theirs, ours) if turn % 2 else (ours, theirs):
                figures[side].append(side())
        ratios = [one / other for one, other in zip(*figures.values())]
        ratio, medians = statistics.median(ratios), " | ".join(f"{statistics.median(side):,.0f} {unit}" for side in figures.values())
        bound, good = ("at least", ratio >= bar) if unit == "/s" else ("at most", ratio <= bar)
        self._print(f"{name} | {medians} | {ratio:.2f} ({min(ratios):.2f} to {max(ratios):.2f}) | {bound} {bar}", good)

    def lookups(self) -> None:
        requests: dict[str, Callable[[Any, Any], object]] = {
            "find": lambda orders, query: list(orders.find(query)),
            "aggregate": lambda orders, query: list(orders.aggregate([{"$match": query}, {"$group": {"_id": "$views"}}])),
            "retryable updateOne": lambda orders, query: orders.update_one(query, {"$inc": {"views": 1}}).modified_count}
        for number, (name, request) in enumerate(requests.items()):
            # Idle shards also count a read now and then.
            passes = [[self._eight.shards_asked(request, number * LOOKUPS + n) for n in range(LOOKUPS)] for _ in range(4)]
            asked = list(map(min, *passes))
            self._print(f"shards asked by value, {name} | {min(asked)} to {max(asked)} | | | at most 2", set(asked) <= {1, 2})

    def updates(self) -> None:
        self._compare("updates of another field, against a plain index", lambda: self._eight.rate("unique", "update"),
                      lambda: self._eight.rate("plain", "update"), "/s", 0.95)

    def cpu(self) -> None:
        with contextlib.ExitStack() as stack:
            two = TerraneShops(stack, self._options, 2)
            for kind in "read", "read-by-code", "update", "update-by-code":
                self._compare(f"CPU time, {kind}, against two shards", functools.partial(self._eight.cpu_us, kind),
                              functools.partial(two.cpu_us, kind), "µs", 1.5)
                # Requests that meet on a shard share its syncs and system calls.
                self._compare("the same with equally many clients for each shard", functools.partial(self._eight.cpu_us, kind, 4 * CLIENTS),
                              functools.partial(two.cpu_us, kind), "µs", 1.5)

    def inserts(self) -> None:
        with contextlib.ExitStack() as stack:
            servers = stack.enter_context(mongodb_servers(shards=8, directory=self._options.dir))
            mongodb = Shops(stack, self._options, servers.uri)
            for name, kind, clients, documents in [("single inserts", "insert-code", CLIENTS, 1),
                                                   (f"inserts in ordered batches of {BATCH}", "insert-ordered", 4, BATCH),
                                                   (f"inserts in unordered batches of {BATCH}", "insert-unordered", 4, BATCH)]:
                self._compare(f"{name}, {clients} clients, against MongoDB without the index",
                              lambda: documents * self._eight.rate("unique", kind, clients),
                              lambda: documents * mongodb.rate("none", kind, clients), "/s", 1)


ROWS = {"lookups": Rows.lookups, "updates": Rows.updates, "cpu": Rows.cpu, "inserts": Rows.inserts}


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=list(ROWS), help="default: all")
    parser.add_argument("--rounds", type=int, default=5, help="of each row (default 5)")
    parser.add_argument("--seconds", type=float, default=1.5, help="of each side in a round (default 1.5)")
    parser.add_argument("--programs", type=Path, required=True, help="directory with terrane and its servers")
    parser.add_argument("--load", type=Path, help="the program terrane-bench-load (default: in --programs)")
    parser.add_argument("--dir", type=Path, help="where data goes (default: a new directory under /tmp)")
    options = parser.parse_args()
    options.programs = options.programs.resolve()
    options.load = (options.load or options.programs / "terrane-bench-load").absolute()
    if not (options.rounds > 0 and options.seconds > 0):
        parser.error("--rounds and --seconds must be greater than 0")
    for program in options.programs / "terrane", options.load, *(["mongod", "mongos"] if "inserts" in options.rows else []):
        if not shutil.which(program):
            parser.error(f"cannot find {program}; `./dev bench --unique` provides it")
    return options


def main() -> int:
    options = parse_arguments()
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    try:
        with contextlib.ExitStack() as stack:
            rows = Rows(stack, options)
            for name in options.rows:
                ROWS[name](rows)
    except (ServerError, OSError, pymongo.errors.PyMongoError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    return int(rows.missed)


if __name__ == "__main__":
    sys.exit(main())
