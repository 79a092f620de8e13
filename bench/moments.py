"""Measures what it costs that each batch shows one moment, beside a release without that rule. Exits with 1 if a figure misses its bar.

Both clusters have four shards with one replica, and take turns. The CPU time is that of all their processes, without that of the
writes, which is measured just before.
"""
import argparse
import base64
import contextlib
import functools
import itertools
import multiprocessing
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Executor, ProcessPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import bson
import pymongo

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/production"))
from grpc_client import GrpcClient  # noqa: E402
from monitoring import fetch  # noqa: E402
from site_of_test import Cluster, Site  # noqa: E402

DOCUMENTS, MATCHES = 4000, 20
WRITERS, WRITES_A_SECOND = 10, 1000
MATCHING, OTHERS = range(MATCHES), range(MATCHES, DOCUMENTS)
MOST_ROUNDS = 3
NOISE = 1.05  # the bar for "no more than before"


@functools.cache
def orders_at(address: str) -> Any:
    client: Any = pymongo.MongoClient(address)
    return client.shop.orders


def write(address: str, ids: range, seconds: float) -> int:
    """Runs in a process of its own. Returns the number of writes."""
    orders, began = orders_at(address), time.monotonic()
    for done in itertools.count():
        if time.monotonic() - began > seconds:
            break
        orders.update_one({"_id": ids[done % len(ids)]}, {"$inc": {"views": 1}})
        time.sleep(max(0, began + (done + 1) * WRITERS / WRITES_A_SECOND - time.monotonic()))
    return done


class Cost(NamedTuple):
    cpu_us: float  # of a search
    syncs: float  # for each write; without writes, for each second
    writes_a_second: float


class Side:
    def __init__(self, ends: contextlib.ExitStack, terrane: Path, writers: Executor, seconds: float) -> None:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="terrane-moments-")))
        self._cluster = Cluster(Site(terrane.resolve(), work, work, ends), "--shards", "4", "--replicas", "1", secured=False)
        self._writers, self._seconds = writers, seconds
        self._cluster.run("balancer", "off")
        self._cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": "hashed"}', "--chunks", "4")
        self.shop = self._cluster.mongo().shop
        for collection in self.shop.orders, self.shop.unsharded:
            collection.insert_many([{"_id": n, "customer": n // MATCHES, "views": 0, "text": "x" * 200} for n in range(DOCUMENTS)])
            collection.create_index("customer")

    def _syncs(self) -> int:
        pages = (fetch(f"http://{one['http_endpoint']}/metrics") for one in self._cluster.processes.values() if one["role"] == "shard")
        return sum(int(re.findall(r"^terrane_raft_log_syncs_total\S* (\d+)$", page, re.M)[0]) for page in pages)

    def _cpu_seconds(self) -> float:
        # As clock_getcpuclockid(3).
        return sum(time.clock_gettime(~process["pid"] << 3 | 2) for process in self._cluster.processes.values())

    def _run(self, search: Callable[[Any], object] | None, written: range | None) -> tuple[float, int, int]:
        """Returns CPU seconds, searches and writes."""
        address = self._cluster.processes["p1"]["mongo_endpoint"]
        before, end, searches = self._cpu_seconds(), time.monotonic() + self._seconds, 0
        writing = [self._writers.submit(write, address, written[n::WRITERS], self._seconds) for n in range(WRITERS)] if written else []
        while search and time.monotonic() < end:
            assert search(self.shop)
            searches += 1
        writes = sum(one.result() for one in writing)
        return self._cpu_seconds() - before, searches, writes

    def cost(self, search: Callable[[Any], object], written: range | None) -> Cost:
        of_writes, _, writes_alone = self._run(None, written) if written else (0.0, 0, 1)
        syncs = self._syncs()
        of_both, searches, writes = self._run(search, written)
        syncs = self._syncs() - syncs
        of_searches = of_both - writes * of_writes / writes_alone
        return Cost(1e6 * of_searches / searches, syncs / (writes or self._seconds), writes / self._seconds)

    def rounds(self) -> list[int]:
        """Of searches beside matching writes. Only gRPC tells a client how often its request was sent again."""
        client, rounds = GrpcClient(self._cluster.site, self._cluster.proxy, secured=False), []
        request = {"collection": "shop.orders", "filter": base64.b64encode(bson.encode({"customer": 0})).decode()}

        def search(_: Any) -> bool:
            found = sum(len(page.documents) for page in client.call("Documents/Find", request))
            rounds.append(1 + int(client.trailers.get("terrane-resent", 0)))
            return found == MATCHES

        for _ in range(8):
            self._run(search, MATCHING)
        return rounds


def of_four_shards(shop: Any) -> bool:
    return len(list(shop.orders.find({"customer": 0}))) == MATCHES


def of_one_shard(shop: Any) -> bool:
    return len(list(shop.unsharded.find({"customer": 0}))) == MATCHES


def of_one_document(shop: Any) -> bool:
    return shop.orders.find_one({"_id": 0}) is not None


class Table:
    def __init__(self, ours: Side, earlier: Side, rounds: int) -> None:
        self._ours, self._earlier, self._rounds = ours, earlier, rounds
        self.missed = False
        print("| row | now | before | ratio | at most |\n|---|--:|--:|--:|--:|", flush=True)

    def _row(self, cells: str, good: bool) -> None:
        print(f"| {cells}{'' if good else ': MISSED'} |", flush=True)
        self.missed |= not good

    def _ratio(self, name: str, pairs: list[tuple[float, float]], form: str, bar: float) -> None:
        """The median of the ratios of the rounds."""
        ratios = [ours / earlier for ours, earlier in pairs]
        ratio, medians = statistics.median(ratios), " | ".join(form.format(statistics.median(side)) for side in zip(*pairs))
        self._row(f"{name} | {medians} | {ratio:.2f} ({min(ratios):.2f} to {max(ratios):.2f}) | {bar}", ratio <= bar)

    def _compare(self, name: str, search: Callable[[Any], object], written: range | None, bar: float) -> list[tuple[Cost, Cost]]:
        pairs = []
        for turn in range(self._rounds):
            costs = {side: side.cost(search, written) for side in [self._ours, self._earlier][::1 if turn % 2 else -1]}
            pairs.append((costs[self._ours], costs[self._earlier]))
        if written:
            name = name.format(f"{statistics.median(ours.writes_a_second for ours, _ in pairs):,.0f}")
        self._ratio(name, [(ours.cpu_us, earlier.cpu_us) for ours, earlier in pairs], "{:.0f} µs", bar)
        return pairs

    def measure(self) -> None:
        for side in self._ours, self._earlier:
            side.cost(of_four_shards, OTHERS)  # the writers connect
        pairs = self._compare("four shards, beside {} writes a second that do not match", of_four_shards, OTHERS, 1.1)
        self._ratio("syncs for each of those writes", [(ours.syncs, earlier.syncs) for ours, earlier in pairs], "{:.2f}", NOISE)
        now, before = (statistics.median(side.cost(of_four_shards, None).syncs for _ in range(3)) for side in (self._ours, self._earlier))
        self._row(f"syncs a second during searches alone | {now:.1f} | {before:.1f} | | as before", now <= before)
        self._compare("four shards, beside {} writes a second that match", of_four_shards, MATCHING, 2)
        rounds = self._ours.rounds()
        figures = f"{max(rounds)}; {statistics.mean(rounds):.2f}"
        self._row(f"most and mean rounds of {len(rounds):,} such searches | {figures} | | | {MOST_ROUNDS}", max(rounds) <= MOST_ROUNDS)
        self._compare("a search of one shard", of_one_shard, None, NOISE)
        self._compare("a read by the shard key", of_one_document, None, NOISE)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", required=True, type=Path, metavar="PROGRAM", help="./dev bench --moments gives it")
    parser.add_argument("--earlier", required=True, type=Path, metavar="PROGRAM", help="the same of the other side")
    parser.add_argument("--rounds", type=int, default=11, help="of each row (default 11)")
    parser.add_argument("--seconds", type=float, default=0.5, help="of each measurement (default 0.5)")
    options = parser.parse_args()
    if not (options.rounds > 0 and options.seconds > 0):
        parser.error("--rounds and --seconds must be greater than 0")
    with contextlib.ExitStack() as ends:
        writers = ends.enter_context(ProcessPoolExecutor(WRITERS, multiprocessing.get_context("spawn")))
        ours, earlier = (Side(ends, terrane, writers, options.seconds) for terrane in (options.terrane, options.earlier))
        table = Table(ours, earlier, options.rounds)
        table.measure()
    return int(table.missed)


if __name__ == "__main__":
    sys.exit(main())
