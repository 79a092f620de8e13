"""A node with data gets a second one, under a light load. Exits with 1 if a figure misses its bar.

The orders have 1 KB and four indexes. The clock stops when the shards are even, no move or fold is left, and the first node has
freed its space. All settings are the defaults, but the cache and the chunks follow the size of the data, and folds do not wait.
CPU time and written bytes are what exceeds those of the requests.
"""
import argparse
import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from shop import INTERVAL, Figure, Interval, Shop, cpu_seconds, report, written_gb

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/production"))
from nodes_of_test import Node, driver  # noqa: E402
from site_of_test import Site  # noqa: E402

CALM = 6  # intervals without work; a fold may begin a little after the last move


def stored_gb(node: Node) -> float:
    """A file with two names counts once."""
    return int(subprocess.run(["du", "-sb", node.directory], capture_output=True, text=True).stdout.split()[0]) / 1e9


def plain_copy_rate(node: Node, copy: Path) -> float:
    files = sorted(Path(node.directory).rglob("*.sst"), key=os.path.getsize)[-16:]
    began = time.monotonic()
    with copy.open("wb") as out:
        subprocess.run(["cat", *files], stdout=out)  # a compaction may have removed one
        os.fsync(out.fileno())
    rate = copy.stat().st_size / 1e6 / (time.monotonic() - began)
    copy.unlink()
    return rate


class Doubling:
    def __init__(self, site: Site, options: argparse.Namespace) -> None:
        self._site, self._options = site, options
        self._nodes: list[Node] = []
        self._pinned: list[tuple[str, ...]] = [(), ()]
        if options.saturated:
            cores = [str(core) for core in sorted(os.sched_getaffinity(0))]
            self._pinned = [("taskset", "-c", ",".join(half)) for half in (cores[:len(cores) // 2], cores[len(cores) // 2:])]
        self.first = self.add_node()
        self._shop = Shop(options.load, self.first.mongo_address, options.gigabytes, self._pinned[1])

    def add_node(self, *flags: str) -> Node:
        cache = f"{max(round(100 * self._options.gigabytes), 64)}MiB"
        self._nodes.append(Node(self._site, f"n{len(self._nodes) + 1}", "--cache", cache, *flags).start(self._pinned[len(self._nodes)]))
        return self._nodes[-1]

    def fill(self) -> None:
        self.first.run("settings", "set", "balancer.chunk_mb", str(max(round(100 * self._options.gigabytes), 1)))
        self.first.run("settings", "set", "balancer.fold_after_seconds", "0")
        self._shop.fill(driver(self._site, self.first), self._options.key == "hashed")

    def interval(self) -> Interval:
        if self._options.saturated:
            return self._shop.interval(clients=4 * len(os.sched_getaffinity(0)), pause_ms=0)
        if not self._options.quiet:
            return self._shop.interval(self._options.clients, self._options.pause)
        time.sleep(INTERVAL)
        return Interval(0, 0, 0)

    def used(self) -> tuple[float, float]:
        """CPU seconds and written GB of all nodes."""
        pids = [node.process.pid for node in self._nodes]
        return sum(map(cpu_seconds, pids)), sum(map(written_gb, pids))

    def moved_gb(self) -> float:
        return sum(int(shard["bytes"]) for shard in self.first.ask("balancer", "status")["shards"] if shard["name"] == "s2") / 1e9

    def is_done(self, stored_before: float) -> bool:
        moved = self.moved_gb()
        is_freed = stored_before - stored_gb(self.first) > 0.7 * moved
        return moved > 0.45 * self._shop.orders / 1e6 and is_freed and not self.first.status().get("active_migrations", True)


def measure(site: Site, options: argparse.Namespace) -> list[Figure]:
    doubling = Doubling(site, options)
    doubling.fill()
    for _ in range(CALM):
        doubling.interval()
    before = doubling.used()
    usual_p99 = statistics.median(doubling.interval().p99_ms for _ in range(CALM))
    usual = [(new - old) / (CALM * INTERVAL) for old, new in zip(before, doubling.used())]
    limit, stored_before = plain_copy_rate(doubling.first, site.work / "copy"), stored_gb(doubling.first)

    before, began = doubling.used(), time.monotonic()
    second = doubling.add_node("--join", doubling.first.address, "--shard", "s2")
    intervals, calm, took = [], 0, 0.0
    while calm < CALM and time.monotonic() < began + 300 + 120 * options.gigabytes:
        intervals.append(doubling.interval())
        calm = calm + 1 if doubling.is_done(stored_before) else 0
        took = time.monotonic() - began if calm <= 1 else took
        print(f"{time.monotonic() - began:5.0f} s: p99 {intervals[-1].p99_ms:.1f} ms, stored {stored_gb(doubling.first):.1f} and "
              f"{stored_gb(second):.1f} GB", file=sys.stderr, flush=True)
    seconds, moved = time.monotonic() - began, max(doubling.moved_gb(), 0.001)
    cpu, written = ((new - old - rate * seconds) / moved for old, new, rate in zip(before, doubling.used(), usual))
    rate, errors = 1000 * moved / took, sum(one.errors for one in intervals)
    p99 = statistics.quantiles([one.p99_ms for one in intervals], n=10)[-1]
    ended = (calm == CALM and errors == 0, f"the shards are {'even' if calm == CALM else 'not even'} after {took:.0f} s; {errors} errors")
    if options.saturated:
        return [ended, (rate >= 30, f"{rate:.0f} MB/s, while requests kept the first node's cores {usual[0]:.2f} s busy in each second")]
    return [ended,
            (rate >= (90 if options.quiet else 60), f"{rate:.0f} MB/s; a plain copy reaches {limit:.0f}"),
            (cpu <= 20, f"{cpu:.0f} CPU seconds for each moved GB"),
            (written <= 2, f"{written:.1f} GB written for each moved GB"),
            (p99 <= 2 * usual_p99 + 5, f"p99 of {usual_p99:.1f} ms before; nine in ten intervals stay below {p99:.1f} ms")]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --doubling", description=__doc__)
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--load", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--gigabytes", type=float, default=10, help="of orders; the disk needs 2.5 times as much")
    parser.add_argument("--key", choices=["hashed", "none"], default="hashed", help="none: the balancer must spread the collection")
    parser.add_argument("--clients", type=int, default=2, help="for each of the three kinds of request")
    parser.add_argument("--pause", type=int, default=10, help="milliseconds between the requests of a client")
    load = parser.add_mutually_exclusive_group()
    load.add_argument("--quiet", action="store_true", help="without requests")
    load.add_argument("--saturated", action="store_true", help="the first node gets half of the cores, and requests without pauses")
    options = parser.parse_args()
    if options.saturated and len(os.sched_getaffinity(0)) < 2:
        parser.error("--saturated needs two cores")
    if shutil.disk_usage(tempfile.gettempdir()).free < 2.5e9 * options.gigabytes:
        parser.error(f"--gigabytes: {tempfile.gettempdir()} needs {2.5 * options.gigabytes:g} GB of free space")
    with contextlib.ExitStack() as ends:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="terrane-doubling-")))
        figures = measure(Site(options.terrane.resolve(), work, work, ends), options)
    sys.exit(report(figures))


if __name__ == "__main__":
    main()
