"""The application of the benchmarks of growth, and what its servers use."""
import json
import re
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

import pymongo

INTERVAL = 5  # seconds
INDEXES: list[Any] = ["email", "total", [("customer", 1), ("created", -1)], [("status", 1), ("created", -1)]]
Figure = tuple[bool, str]  # whether it meets its bar, and its text


class Interval(NamedTuple):
    p99_ms: float  # of the slowest kind of request
    errors: int
    requests: int


class Shop:
    """Its orders have 1 KB and four indexes."""

    def __init__(self, load: Path, address: str, gigabytes: float, before: tuple[str, ...] = ()) -> None:
        self.orders = round(gigabytes * 1000) * 1000
        self._command = [*before, str(load), f"mongodb://{address}/"]

    def _send(self, kind: str, clients: int, seconds: int, pause_ms: int) -> "subprocess.Popen[bytes]":
        return subprocess.Popen([*self._command, kind, *map(str, (clients, seconds, self.orders, pause_ms))], stdout=subprocess.PIPE)

    def fill(self, client: Any, is_hashed: bool) -> None:
        if is_hashed:
            client.admin.command("shardCollection", "shop.orders", key={"_id": "hashed"})
        assert json.loads(self._send("load", 3, 36_000, 0).communicate()[0])["errors"] == 0
        client.shop.orders.create_indexes([pymongo.IndexModel(key) for key in INDEXES])

    def interval(self, clients: int = 2, pause_ms: int = 10, kinds: Iterable[str] = ("read", "read-email", "update")) -> Interval:
        running = [self._send(kind, clients, INTERVAL, pause_ms) for kind in kinds]
        results = [json.loads(one.communicate()[0]) for one in running]
        return Interval(max(one["p99_ms"] for one in results), sum(one["errors"] for one in results),
                        sum(one["requests"] for one in results))


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid(3)


def written_gb(pid: int) -> float:
    return int(re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text(), re.M)[0]) / 1e9


def report(figures: list[Figure]) -> int:
    """Returns the exit code."""
    for holds, text in figures:
        print("ok    " if holds else "MISSED", text)
    return int(not all(holds for holds, _ in figures))
