"""Judges the answers and errors of all threads."""
import argparse
import os
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path
from random import Random
from typing import Any

from pymongo.errors import PyMongoError

from cluster import Cluster
from dataset import STUCK_SECONDS, Step

# A request, and a part of an error that the documentation announces for it.
DOCUMENTED = [
    ("cursor", "the index that this search read was dropped"),  # indexes.md
]
CHECKS = ["bank", "ledger", "counter", "many", "unique", "index", "cursor", "ttl", "output", "stream", "backup",
          "crash", "error", "stuck", "keyless", "missing key", "validator", "special index", "view", "pre-image", "capped",
          "status", "lists", "real time", "rows", "lock", "outbox", "snapshot", "owners"]


def difference(seen: Iterable[Any], right: Iterable[Any]) -> str:
    have, want = Counter(map(repr, seen)), Counter(map(repr, right))
    missing, extra = list(want - have), list(have - want)
    if not missing and not extra:
        return ""
    return f"{len(missing)} missing {str(missing[:2]):.250}, {len(extra)} surplus {str(extra[:2]):.250}"


@dataclass
class Outcome:
    ok: bool = False


class Run:
    """What the threads share: the cluster, the findings and the pace."""

    def __init__(self, cluster: Cluster, options: argparse.Namespace) -> None:
        self.cluster, self.options = cluster, options
        self.clients: list[Any] = []
        self.db, self.db_without_retries = self.connect(), self.connect(retryWrites=False)
        self.began = time.monotonic()
        self.stop = threading.Event()
        self.lock = threading.Lock()
        self.findings: Counter[str] = Counter()
        self.done: Counter[str] = Counter()
        self.excused: Counter[str] = Counter()
        self.unplanted = set(CHECKS if options.plant else [])
        self.disturbed_until = 0.0
        self.reshardings: Counter[str] = Counter()
        self.resharded_until: dict[str, float] = {}
        self.drains_until = 0.0
        self.pause = 0.1
        self.pids = [process["pid"] for process in cluster.processes()]
        self.ticks: dict[tuple[int, str], int] = {}

    def connect(self, **options: Any) -> Any:
        """The database, through a new client."""
        db = self.cluster.connect(**options)
        self.clients.append(db.client)
        return db

    def may_be_resharded(self, name: str, since: float) -> bool:
        return since < self.resharded_until.get(name, 0)

    def note(self, text: str) -> None:
        with self.lock, (self.cluster.directory.parent / "journal").open("a") as journal:
            print(f"{datetime.now(timezone.utc):%H:%M:%S.%f} {text}", file=journal)

    def expect(self, good: object, check: str, text: str) -> None:
        if good:
            return
        self.note(f"FOUND {check}: {text}")
        with self.lock:
            self.findings[check] += 1
            if self.findings[check] <= 5:
                print(f"{time.monotonic() - self.began:6.1f} s {check}: {text:.700}", flush=True)

    def expect_same(self, seen: Iterable[Any], right: Iterable[Any], check: str, text: str) -> None:
        differs = difference(seen, right)
        self.expect(not differs, check, f"{text}: {differs}")

    def plant(self, check: str) -> bool:
        """With --plant, true once for each check."""
        with self.lock:
            due = check in self.unplanted
            self.unplanted.discard(check)
            return due

    @contextmanager
    def request(self, name: str, excuse: Callable[[str], bool] = lambda _: False) -> Iterator[Outcome]:
        """Judges and swallows an error. A write that is not `ok` afterwards may have happened or not."""
        began, outcome = time.monotonic(), Outcome()
        try:
            yield outcome
            outcome.ok = True
            self.done[name] += 1
        except PyMongoError as error:
            text = str(error).split(", full error")[0]
            documented = excuse(text) or any(name.startswith(start) and part in text for start, part in DOCUMENTED)
            if documented or began < self.disturbed_until:
                self.excused["documented" if documented else "fault"] += 1
                self.note(f"excused {name}: {text:.300}")
            else:
                self.expect(False, "error", f"{name}: code {getattr(error, 'code', None)}: {text}")
        self.expect(time.monotonic() - began < STUCK_SECONDS, "stuck", name)

    def repeat(self, name: str, make: Callable[[Random], Step], slowness: float) -> threading.Thread:
        def loop() -> None:
            try:
                step = make(Random(f"{self.options.seed} {name}"))
                while not self.stop.wait(min(self.pause * slowness, 5)):
                    step()
            except Exception:
                self.expect(False, "thread", f"{name}: {traceback.format_exc(limit=-2)}")

        thread = threading.Thread(target=loop, name=name, daemon=True)
        thread.start()
        return thread

    def cpu_seconds(self) -> float:
        for pid in self.pids:
            with suppress(OSError):
                fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")")[-1].split()
                # An id is used again in a long run, but with another start time.
                self.ticks[pid, fields[19]] = int(fields[11]) + int(fields[12])
        return sum(self.ticks.values()) / os.sysconf("SC_CLK_TCK") + sum(os.times()[:4])

    def pace(self) -> float:
        """Adjusts the pauses until the time is over. Returns how many cores all processes have used."""
        began, first = time.monotonic(), self.cpu_seconds()
        last, minutes = first, 0
        while time.monotonic() - began < self.options.seconds:
            time.sleep(1)
            now = self.cpu_seconds()
            self.pause = min(max(self.pause * (max(now - last, 0.01) / self.options.cores) ** 0.5, 0.005), 5)
            last = now
            if time.monotonic() - began > 60 * (minutes + 1):
                minutes += 1
                print(f"minute {minutes}: {self.done.copy().total()} requests", flush=True)
        return (last - first) / (time.monotonic() - began)
