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

from cluster import REPLICA_SET, Cluster
from dataset import STUCK_SECONDS, Step
from excuses import LastCommand, code_of, excuses_for

CHECKS = ["bank", "ledger", "counter", "many", "unique", "index", "cursor", "ttl", "output", "stream", "backup",
          "crash", "error", "stuck", "keyless", "missing key", "validator", "special index", "view", "pre-image", "capped",
          "status", "lists", "real time", "rows", "lock", "outbox", "snapshot", "owners", "names",
          "poller", "sum", "token", "next batch", "large commit", "tickets"]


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
        self.last_command = LastCommand()
        self.db, self.db_without_retries = self.connect(), self.connect(retryWrites=False)
        self.db_of_set = self.connect(cluster.members, replicaSet=REPLICA_SET) if cluster.members else self.db
        self.through = {proxy: self.connect(proxy) for proxy in cluster.routers}
        self.cut_off = ""  # the proxy that is losing the metadata service
        self.began = time.monotonic()
        self.stop = threading.Event()
        self.lock = threading.Lock()
        self.findings: Counter[str] = Counter()
        self.done: Counter[str] = Counter()
        self.excused: Counter[str] = Counter()
        self.unplanted = set(CHECKS if options.plant else [])
        self.lasts_until: dict[str, float] = {}  # of each fault that has begun
        self.disturbed_until = 0.0  # by any fault of a process
        self.reshardings: Counter[str] = Counter()
        self.resharded_until: dict[str, float] = {}
        self.pause = 0.1
        self.pids = [process["pid"] for process in cluster.processes()]
        self.ticks: dict[tuple[int, str], int] = {}

    def connect(self, proxies: str | list[str] | None = None, **options: Any) -> Any:
        """The database, through a new client."""
        db = self.cluster.connect(proxies, event_listeners=[self.last_command], **options)
        self.clients.append(db.client)
        return db

    def sound_proxy(self) -> Any:
        """The database, through a proxy that has the metadata service."""
        return next(db for proxy, db in self.through.items() if proxy != self.cut_off)

    @contextmanager
    def fault(self, name: str) -> Iterator[None]:
        self.lasts_until[name] = float("inf")
        try:
            yield
        finally:
            self.lasts_until[name] = time.monotonic()

    def has_lasted(self, fault: str, since: float) -> bool:
        return since < self.lasts_until.get(fault, float("-inf"))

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
    def request(self, name: str, has_met: Callable[[str], bool] = lambda _: False) -> Iterator[Outcome]:
        """Judges and swallows an error. A write that is not `ok` afterwards may have happened or not.

        `has_met` knows further faults than those that have overlapped the request.
        """
        began, outcome = time.monotonic(), Outcome()
        self.last_command.is_repeatable = False
        try:
            yield outcome
            outcome.ok = True
            self.done[name] += 1
        except PyMongoError as error:
            text = f"{name}: code {code_of(error)} after {time.monotonic() - began:.1f} s: {error!s:.600}"
            for excuse in excuses_for(name, error, self.last_command.is_repeatable):
                if self.has_lasted(excuse.fault, began - excuse.lingers) or has_met(excuse.fault):
                    self.excused[f"{excuse.fault}: {excuse.code}"] += 1
                    self.note(f"{excuse.fault} excuses {text:.300}")
                    break
            else:
                faults = [fault for fault in list(self.lasts_until) if self.has_lasted(fault, began - 2)]
                self.expect(False, "error", f"during {faults}, {text}")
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
