#!/usr/bin/python3
"""Sends reads and updates to Terrane and to a real MongoDB for an hour, with far more data than fits into their caches.

Both run at the same time, each with its clients on its own half of the cores. The run has six parts. It fails if a request
of Terrane fails, or if Terrane's last part has less than 0.9 of the rate of its second part.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import datetime
import os
import re
import signal
import struct
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator

import pymongo
from bson.raw_bson import RawBSONDocument

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests" / "support"))

from load_process import LoadGenerator, LoadResult  # noqa: E402
from mongodb_servers import ServerError, mongodb_build, mongodb_servers  # noqa: E402
from shop_orders import BATCH, EPOCH, create_indexes, make_orders  # noqa: E402
from terrane_side import terrane_node  # noqa: E402

CACHE_MIB = 256  # the least that MongoDB takes
CLIENTS = 16
PARTS = 6
LEAST_SHARE = 0.9
TEMPLATES = 50_000


@dataclasses.dataclass(frozen=True)
class Side:
    name: str
    uri: str
    directory: Path
    cores: list[int]


@dataclasses.dataclass(frozen=True)
class Part:
    load: LoadResult
    memory_mb: float
    disk_mb: float


def renumbered(template: bytes, number: int, orders: int) -> Any:
    """Gives an order another _id, customer and time, which are its first fields. Encoding millions would take minutes."""
    created = int(EPOCH.replace(tzinfo=datetime.timezone.utc).timestamp() + 60 * number) * 1000
    head = struct.pack("<4s5si10si9sq", template, b"\x10_id", number, b"\x10customer", number * 7919 % (orders // 10),
                       b"\x09created", created)
    return RawBSONDocument(head + template[len(head):])


def fill(side: Side, templates: list[bytes], orders: int) -> None:
    client: Any = pymongo.MongoClient(side.uri)
    with client:
        for first in range(0, orders, BATCH):
            batch = [renumbered(templates[number % TEMPLATES], number, orders) for number in range(first, first + BATCH)]
            client.shop.orders.insert_many(batch, ordered=False)
        create_indexes(client.shop.orders)


def disk_mb(directory: Path) -> float:
    blocks = 0
    for folder, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                blocks += Path(folder, name).stat().st_blocks
    return blocks * 512 / 1e6


def memory_mb(uri: str) -> float:
    client: Any = pymongo.MongoClient(uri)
    with client:
        status = Path(f"/proc/{client.admin.command('serverStatus')['pid']}/status").read_text()
    return int(re.findall(r"VmRSS:\s*(\d+)", status)[0]) * 1024 / 1e6


def run_part(side: Side, load: Path, orders: int, seconds: float) -> Part:
    os.sched_setaffinity(0, side.cores)  # of this thread, and so of its child
    result = LoadGenerator(load, side.uri, orders).run("mixed", CLIENTS, lambda: time.sleep(seconds))
    return Part(result, memory_mb(side.uri), disk_mb(side.directory))


@contextlib.contextmanager
def both_sides(terrane: Path, parent: Path | None) -> Iterator[list[Side]]:
    cores = sorted(os.sched_getaffinity(0))
    half = len(cores) // 2
    if half == 0:
        raise ServerError("each database needs a core of its own")
    our_cores, their_cores = cores[:half], cores[half:2 * half]
    with tempfile.TemporaryDirectory(prefix="endurance-", dir=parent) as work, contextlib.ExitStack() as stack:
        ours, theirs = Path(work, "terrane"), Path(work, "mongodb")
        theirs.mkdir()
        os.sched_setaffinity(0, our_cores)
        our_uri = stack.enter_context(terrane_node(terrane, ours, f"{CACHE_MIB}MiB"))
        os.sched_setaffinity(0, their_cores)
        their_uri = stack.enter_context(mongodb_servers(replicas=1, directory=theirs, cache_gb=CACHE_MIB / 1024)).uri
        os.sched_setaffinity(0, cores)
        build = mongodb_build(their_uri)
        if build.debug:
            raise ServerError(f"MongoDB {build.version} is a debug build, which is too slow to compare with")
        yield [Side("Terrane", our_uri, ours, our_cores), Side(f"MongoDB {build.version}", their_uri, theirs, their_cores)]


def measure(args: argparse.Namespace) -> list[Part]:
    """Prints a row after each part, and returns those of Terrane."""
    templates = [bytes(order.raw) for order in make_orders(TEMPLATES)]
    mean_bytes = sum(map(len, templates)) / TEMPLATES
    orders = (int(args.caches * (CACHE_MIB << 20) / mean_bytes) // BATCH + 1) * BATCH
    seconds = args.minutes * 60 / PARTS
    rows: list[list[Part]] = []
    with concurrent.futures.ThreadPoolExecutor(2) as threads, both_sides(args.programs / "terrane", args.dir) as sides:
        print(f"{orders:,} orders of {orders * mean_bytes / 2**20:,.0f} MiB; {CACHE_MIB} MiB of cache\n", flush=True)
        list(threads.map(lambda side: fill(side, templates, orders), sides))
        print("| minutes |", *(f"{side.name}: requests/s | p99, ms | memory, MB | disk, MB | errors |" for side in sides))
        print("|---|" + "--:|" * 10, flush=True)
        for number in range(PARTS):
            rows.append(list(threads.map(lambda side: run_part(side, args.programs / "terrane-bench-load", orders, seconds), sides)))
            print(f"| {number * seconds / 60:g} to {(number + 1) * seconds / 60:g} |",
                  *(f"{part.load.rate:,.0f} | {part.load.p99_ms:.1f} | {part.memory_mb:,.0f} | {part.disk_mb:,.0f} | {part.load.errors} |"
                    for part in rows[-1]), flush=True)
        for side, second, last in zip(sides, rows[1], rows[-1]):
            print(f"\n{side.name}: the last part has {last.load.rate / max(second.load.rate, 1):.2f} of the rate of the second")
    return [row[0] for row in rows]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help="directory with terrane, its servers and terrane-bench-load")
    parser.add_argument("--minutes", type=float, default=60, help="of the load; default: 60")
    parser.add_argument("--caches", type=float, default=10, help="how many times larger than the cache the documents are; default: 10")
    parser.add_argument("--dir", type=Path, help="where data goes (default: a new directory under /tmp)")
    args = parser.parse_args()
    if not (0 < args.minutes <= 100_000 and 0 < args.caches <= 1000):
        parser.error("--minutes must be above 0 and at most 100000, --caches above 0 and at most 1000")
    if args.dir and not args.dir.is_dir():
        parser.error(f"--dir: {args.dir} is not a directory")
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    try:
        parts = measure(args)
    except (ServerError, ChildProcessError, pymongo.errors.PyMongoError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    if any(part.load.errors for part in parts) or parts[-1].load.rate < LEAST_SHARE * parts[1].load.rate:
        print(f"error: requests of Terrane have failed, or its rate has fallen below {LEAST_SHARE}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
