#!/usr/bin/python3
"""Large replicas return from the log and by whole copies. `./dev bench --replicas` runs it, as root.

Three nodes with default settings are filled as fast as they can. All later writes come at a third of that rate. The parts:

  log     a follower misses writes and the arrival of a chunk, and returns without a whole copy
  start   the leader starts after kill -9, with and without the log that it keeps for an absent follower
  wipe    a follower loses its data; sender and receiver are each killed halfway through the copy
  full    a follower whose disk is 70 % full has missed more than the log keeps

Each figure stands beside its limit. After a failure, the logs stay.
"""
import argparse
import contextlib
import itertools
import os
import re
import shutil
import signal
import statistics
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymongo

from machines import probe
from nodes_of_test import Node, driver
from site_of_test import SOURCE, Site, free_address, need_namespaces

sys.path.append(str(SOURCE / "tests/support"))
from machine_faults import Disk, log_files, use_own_mounts  # noqa: E402

MB = 1_000_000
DOCUMENTS_PER_MB = 10
WRITERS = 4
LIMIT = 1.2  # of bytes received and of memory
START_LIMIT = 2
FULL = 0.7
INSTALLED = "installed a checkpoint"


def size_of(directory: Path) -> int:
    size = 0
    for folder, _, files in os.walk(directory):
        for file in files:
            with contextlib.suppress(FileNotFoundError):
                size += os.stat(f"{folder}/{file}").st_size
    return size


class Replica(Node):
    def __init__(self, site: Site, name: str, *flags: str) -> None:
        self.http_address = free_address()
        super().__init__(site, name, "--http-listen", self.http_address, *flags)
        self.data = self.directory / "s1/data"

    def metrics(self) -> dict[str, float]:
        """Those of shard s1, without the prefix. Empty if the node does not answer."""
        lines = re.findall(r'^terrane_(\w+)\{[^}]*"s1"[^}]*\} (\S+)', probe(self.http_address, "/metrics")[1], re.M)
        return {name: float(value) for name, value in lines}

    def applied(self) -> float:
        return self.metrics().get("raft_applied_position", 0)

    def resident_bytes(self) -> int:
        with contextlib.suppress(OSError):
            return int(Path(f"/proc/{self.process.pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE")
        return 0


class Load:
    """Writes incompressible megabytes: new documents, or the same ones again. It repeats a write after an error."""

    def __init__(self, collection: Any, megabytes: int, rate: float | None, overwrite: bool = False) -> None:
        self.collection, self.megabytes, self.rate, self.overwrite = collection, megabytes, rate, overwrite
        self.numbers = itertools.count()
        self.written: list[int] = []
        self.stopped = threading.Event()
        self.began = time.monotonic()
        self.threads = [threading.Thread(target=self.write, daemon=True) for _ in range(WRITERS)]
        for thread in self.threads:
            thread.start()

    def write(self) -> None:
        while (number := next(self.numbers)) < self.megabytes:
            if self.stopped.wait(self.began + number / self.rate - time.monotonic() if self.rate else 0):
                return
            first = (number % WRITERS if self.overwrite else number) * DOCUMENTS_PER_MB
            writes = [pymongo.ReplaceOne({"_id": first + i}, {"pad": os.urandom(MB // DOCUMENTS_PER_MB)}, upsert=True)
                      for i in range(DOCUMENTS_PER_MB)]
            while not self.stopped.is_set():
                try:
                    self.collection.bulk_write(writes, ordered=False)
                    self.written.append(number)
                    break
                except pymongo.errors.PyMongoError:
                    self.stopped.wait(0.1)

    def is_done(self) -> bool:
        return not any(thread.is_alive() for thread in self.threads)

    def recount(self) -> None:
        found = {one["_id"] for one in self.collection.find({}, {"_id": 1})}
        lost = {number * DOCUMENTS_PER_MB + i for number in self.written for i in range(DOCUMENTS_PER_MB)} - found
        assert not lost, f"{len(lost)} acknowledged documents of {self.collection.name} are lost"


class Trial:
    def __init__(self, site: Site, options: argparse.Namespace) -> None:
        self.site, self.options, self.passed = site, options, True
        self.patience = 120 + options.store / 5  # seconds for any one step
        first = Replica(site, "n1", *options.setting)
        self.nodes = [first, *(Replica(site, name, "--join", first.address, *options.setting) for name in ("n2", "n3"))]
        for node in self.nodes:
            node.start()
        first.await_voters(3)
        self.db = driver(site, *self.nodes).shop
        self.rate: float | None = None
        self.peak_memory = 0
        self.filling = self.load("stock", options.store)
        self.finish(self.filling)
        peak = options.store / (time.monotonic() - self.filling.began)
        self.rate = peak / 3
        self.show("peak write rate", f"{peak:.1f} MB/s")
        with self.churn(options.meanwhile) as load:
            self.finish(load)
        self.usual_memory = self.peak_memory
        self.show(f"the leader's memory at {self.rate:.1f} MB/s, with all replicas", f"{self.usual_memory / MB:.0f} MB")

    def show(self, what: str, figure: str, limit: str = "", good: bool = True) -> None:
        self.passed &= good
        print(f"| {what} | {figure} | {limit} | {'FAILED' if not good else 'ok' if limit else ''} |", flush=True)

    def show_memory(self, when: str) -> None:
        ratio = self.peak_memory / self.usual_memory
        self.show(f"the leader's memory {when}", f"{self.peak_memory / MB:.0f} MB, {ratio:.2f} times", f"{LIMIT} times", ratio <= LIMIT)

    def run(self, *words: str) -> str:
        return self.site.run(*words, "--proxy", ",".join(node.address for node in self.nodes if node.process.poll() is None))

    def leader(self) -> Replica | None:
        return next((node for node in self.nodes if node.metrics().get("raft_leader")), None)

    def roles(self) -> list[Replica]:
        """The leader comes first."""
        leader = self.wait(self.leader, "a replica leads")
        return sorted(self.nodes, key=lambda node: node is not leader)

    def wait(self, condition: Callable[[], Any], what: str, seconds: float = 0) -> Any:
        """Notes the leader's memory meanwhile."""
        end, look = time.monotonic() + self.patience + seconds, 0.0
        while not (value := condition()):
            assert time.monotonic() < end, f"gave up waiting until {what}"
            if time.monotonic() > look and (leader := self.leader()):
                self.peak_memory, look = max(self.peak_memory, leader.resident_bytes()), time.monotonic() + 0.5
            time.sleep(0.02)
        return value

    def load(self, name: str, megabytes: int, overwrite: bool = False) -> Load:
        load = Load(self.db[name], megabytes, self.rate, overwrite)
        self.site.ends.callback(load.stopped.set)
        return load

    def finish(self, load: Load) -> None:
        self.wait(load.is_done, f"{load.megabytes} MB are written", load.megabytes / (self.rate or 1))

    @contextlib.contextmanager
    def churn(self, megabytes: int) -> Iterator[Load]:
        """New documents, which no read brings into the cache. They are counted and dropped, so that the store keeps its size."""
        self.peak_memory = 0
        load = self.load("churn", megabytes)
        yield load
        load.stopped.set()
        self.finish(load)
        count = self.db.churn.estimated_document_count()  # it is exact, and reads no document
        assert count >= len(load.written) * DOCUMENTS_PER_MB, f"{len(load.written)} MB are acknowledged, but {count} documents are there"
        self.db.churn.drop()

    def await_return(self, node: Replica, meanwhile: Callable[[], object] = lambda: None) -> None:
        """Until it has applied what the leader had applied a second ago."""
        def is_back() -> bool:
            meanwhile()
            assert node.process.poll() is None, f"{node.directory.name} has ended"
            now = time.monotonic()
            if now > goal[0] + 1 and (leader := self.leader()):
                goal[:] = now, leader.applied()
            return node.applied() >= goal[1] > 0

        goal = [0.0, 0.0]
        self.wait(is_back, f"{node.directory.name} has caught up")

    def await_health(self) -> None:
        for node in self.nodes:
            self.wait(lambda: self.site.attempt("node", "maintain", node.address, "--dry-run", "--proxy", node.address).returncode == 0,
                      "any node may stop")

    def restart(self, node: Replica, *flags: str) -> None:
        """Only this start has the flags."""
        node.process.terminate()
        node.process.wait()
        usual, node.flags = node.flags, [*node.flags, *flags]
        node.start()
        node.flags = usual
        self.await_return(node)

    def log(self) -> None:
        # Its shard has one replica, so it gets only what is moved by hand.
        giver = Node(self.site, "n4", "--join", self.nodes[0].address, "--shard", "s2", *self.options.setting).start()
        self.run("collection", "create", "shop.moved")
        self.wait(lambda: len(giver.status().get("shards", [])) == 2, "the second shard is there")
        moved = self.load("moved", max(1, self.options.missed // 40))
        self.finish(moved)
        move = ["chunk", "move", "shop.moved", "--key", '{"_id": 0}', "--wait", "--yes", "--to"]
        self.run(*move, "s2")
        away = self.roles()[1]
        copies = away.log().count(INSTALLED)
        away.kill()
        with self.churn(10 * self.options.missed) as load:
            for share in (0.25, 1):
                self.wait(lambda: len(load.written) >= share * self.options.missed, "it has missed enough",
                          self.options.missed / (self.rate or 1))
                if share < 1:
                    self.run(*move, "s1")
                    giver.kill()  # or it would replace the follower after five minutes
            missed, began = len(load.written), time.monotonic()
            away.start()
            self.await_return(away)
            self.show(f"time until a follower is back that missed {missed} MB and a chunk", f"{time.monotonic() - began:.1f} s")
            copies = away.log().count(INSTALLED) - copies
            self.show("its whole copies", str(copies), "0", copies == 0)
            self.show_memory("meanwhile")
        giver.start()
        self.run("node", "retire", giver.address, "--wait")
        moved.recount()
        self.await_health()
        self.run("verify", "shop.moved")

    def time_starts(self, node: Replica) -> float:
        """The median. A clean stop comes first, so that each start has little to apply."""
        self.restart(node)
        times = []
        for _ in range(5):
            applied = node.applied()
            node.kill()
            began = time.monotonic()
            node.launch()
            while node.applied() < applied:
                assert time.monotonic() < began + self.patience, "the node does not start"
                time.sleep(0.01)
            times.append(time.monotonic() - began)
            self.await_return(node)
        return statistics.median(times)

    def start(self) -> None:
        leader, away, _ = self.roles()
        away.kill()
        usual = self.time_starts(leader)
        with self.churn(self.options.missed) as load:
            self.finish(load)
            leader = self.roles()[0]
            took = self.time_starts(leader)
            kept = size_of(leader.data / "raft/log") / MB
            self.show("log that the leader still keeps", f"{kept:.0f} MB", f"at least {load.megabytes} MB", kept >= load.megabytes)
            self.show("a start with that log", f"{took:.2f} s, {took / usual:.2f} times the {usual:.2f} s without", f"{START_LIMIT} times",
                      took <= START_LIMIT * usual)
            away.start()
            self.await_return(away)

    def wipe(self) -> None:
        leader, wiped, _ = self.roles()
        shard = next(one for one in self.wait(leader.status, "the status answers")["shards"] if one["name"] == "s1")
        by_id = {str(one["replica_id"]): node for one in shard["replicas"] for node in self.nodes if node.address == one["endpoint"]}

        def sender() -> Replica:
            senders = re.findall(r"fetches a whole copy.* from=(\d+)", wiped.log())
            assert senders, f"the log of {wiped.directory.name} names no sender"
            return by_id[senders[-1]]

        wiped.kill()
        shutil.rmtree(wiped.data)
        copies, store = wiped.log().count(INSTALLED), size_of(leader.data / "store")
        earlier = received = 0.0  # by the processes that were killed, and by all

        def share() -> float:
            nonlocal received
            metrics = wiped.metrics()
            received = max(received, earlier + metrics.get("raft_fetched_bytes_total", 0))
            return 1 if wiped.log().count(INSTALLED) > copies else received / (metrics.get("replica_copy_size_bytes") or float("inf"))

        def kill_at(goal: float, what: str, victim: Callable[[], Replica]) -> Replica:
            self.wait(lambda: share() >= goal, f"{goal:.0%} of the copy have arrived")
            node, reached = victim(), share()
            node.kill()
            self.show(f"share of the copy when the {what} is killed", f"{reached:.0%}", "below 80%", reached < 0.8)
            return node

        with self.churn(self.options.meanwhile) as load:
            began = time.monotonic()
            wiped.start()
            kill_at(0.45, "sender", sender).start()
            kill_at(0.55, "receiver", lambda: wiped)
            earlier = received
            self.finish(load)  # however fast the copy is, all of it is written meanwhile
            wiped.start()
            self.await_return(wiped, share)
            share()
            self.show(f"time until a wiped follower is back, under {load.megabytes} MB of writes", f"{time.monotonic() - began:.1f} s")
            self.show("what it has received, besides the log", f"{received / MB:.0f} MB, {received / store:.2f} times the store",
                      f"{LIMIT} times", 0 < received <= LIMIT * store)
            self.show_memory("meanwhile")

    def full(self) -> None:
        leader, away, other = self.roles()
        away.process.terminate()
        away.process.wait()
        used = size_of(away.directory)
        disk = Disk(away.directory, int(used / FULL * 1.02) + 16 * MB)  # ext4 needs some for itself
        self.site.ends.callback(disk.unmount)
        self.site.ends.callback(away.kill)
        usage = shutil.disk_usage(away.directory)
        if (ballast := int(FULL * usage.total) - (usage.total - usage.free)) > 0:
            (away.directory / "ballast").write_bytes(b"\1" * ballast)
        for node in (other, leader):
            self.restart(node, "--keep-log-bytes", "1MiB")
        needed = [file for node in (other, leader) for file in log_files(node.data)]
        load = self.load("hot", 10**6, overwrite=True)
        self.wait(lambda: not any(file.exists() for file in needed), "the log that it needs is gone")
        load.stopped.set()
        for node in (other, leader):
            self.restart(node)
        usage = shutil.disk_usage(away.directory)
        copies, began = away.log().count(INSTALLED), time.monotonic()
        load = self.load("hot", self.options.meanwhile, overwrite=True)
        away.start()
        self.await_return(away)
        load.stopped.set()
        copies = away.log().count(INSTALLED) - copies
        self.show(f"whole copies onto a disk of {usage.total / MB:.0f} MB that is {1 - usage.free / usage.total:.0%} full",
                  f"{copies} in {time.monotonic() - began:.1f} s", "1", copies == 1)
        self.await_health()
        self.run("verify", "shop.hot")

    def check(self) -> None:
        self.filling.recount()
        self.run("verify", "shop.stock")
        self.show("acknowledged documents that are lost, and replicas that differ", "0", "0")


def main() -> int:
    parts = {"log": Trial.log, "start": Trial.start, "wipe": Trial.wipe, "full": Trial.full}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--store", type=int, default=5000, metavar="MB", help="of documents on each replica")
    parser.add_argument("--missed", type=int, default=2000, metavar="MB", help="that an absent follower misses")
    parser.add_argument("--meanwhile", type=int, default=1000, metavar="MB", help="that are written during a whole copy")
    parser.add_argument("--parts", nargs="+", choices=list(parts), default=list(parts))
    parser.add_argument("--setting", action="append", default=[], type=lambda text: f"--{text}", metavar="NAME=VALUE",
                        help="for all nodes; a small store needs a small checkpoint-rate, so that kills arrive in time")
    parser.add_argument("--dir", help="where to make the directory of the run")
    options = parser.parse_args()
    if min(options.store, options.missed, options.meanwhile) < 1:
        parser.error("--store, --missed and --meanwhile must be at least 1")
    if "full" in options.parts:
        need_namespaces()
        use_own_mounts()
    pymongo.helpers._handle_exception = lambda: None  # PyMongo 3 prints a traceback when its pool meets a stopped server
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    work, passed = Path(tempfile.mkdtemp(prefix="terrane-replicas-", dir=options.dir)), False
    print("| what | figure | limit | verdict |\n|---|--:|--:|---|", flush=True)
    try:
        with contextlib.ExitStack() as ends:
            trial = Trial(Site(options.terrane.resolve(), work, work, ends), options)
            for name in (name for name in parts if name in options.parts):
                parts[name](trial)
                trial.await_health()
            trial.check()
            passed = trial.passed
    except (Exception, KeyboardInterrupt):
        traceback.print_exc(file=sys.stdout)
    for path in work.iterdir():  # gigabytes
        if passed or path.suffix != ".log":
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    work.rmdir() if passed else print(f"FAILED: see {work}")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
