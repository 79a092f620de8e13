"""Measures how queries scale with documents, shards and the size of a sort. Exits with 1 if a figure is above its limit."""
import argparse
import contextlib
import functools
import os
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from delayed_link import delayed_link

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/production"))
from nodes_of_test import Node, driver  # noqa: E402
from resources import after_mount  # noqa: E402
from site_of_test import Cluster, Site  # noqa: E402

Figures = Iterator[tuple[str, float, float]]  # text, figure, limit
RARE = 20
QUERIES: dict[str, Callable[[Any], Any]] = {
    "one value": lambda orders: list(orders.find({"customer": 1})),
    "frequent value and narrow range": lambda orders: list(orders.find({"status": "done", "total": {"$lt": RARE}})),
    "$or of two indexes": lambda orders: list(orders.find({"$or": [{"customer": 1}, {"total": {"$lt": 5}}]})),
    "$nin": lambda orders: list(orders.find({"status": {"$nin": ["done", "sent"]}})),
    "first 5 of two values": lambda orders: list(orders.find({"status": {"$in": ["done", "new"]}}).sort("created").limit(5)),
    "rare value, sorted by another index": lambda orders: list(orders.find({"customer": 1}).sort("total", -1).limit(5)),
    "$expr in a pipeline": lambda orders: list(orders.aggregate([{"$match": {"$expr": {"$lt": ["$total", RARE]}}}])),
    "count": lambda orders: range(orders.count_documents({"customer": 1})),
    "distinct": lambda orders: orders.distinct("status"),
}


def fill(orders: Any, count: int) -> None:
    """The same few matches lie spread over any number of orders."""
    def order(number: int) -> dict[str, Any]:
        rare, rest = divmod(number, count // RARE)
        value = RARE + number * 7919 % count if rest else rare
        return {"_id": number, "customer": value // 10, "total": value, "created": value, "note": os.urandom(100).hex(),
                "status": "done" if value % 4 else "sent" if rest else "new"}

    orders.insert_many(map(order, range(count)), ordered=False)
    for key in ("customer", "total", [("status", 1), ("created", -1)]):
        orders.create_index(key)


def milliseconds(rounds: int, *works: Callable[[], Any]) -> list[float]:
    """The medians. The works take turns, so that a slow moment hits all of them."""
    def once(work: Callable[[], Any]) -> float:
        began = time.perf_counter()
        work()
        return 1000 * (time.perf_counter() - began)

    return [statistics.median(times) for times in zip(*([once(work) for work in works] for _ in range(rounds)))]


def growth(site: Site, quick: bool) -> Figures:
    count = 3000 if quick else 50_000
    small, large = (driver(site, Node(site, name).start()).shop.orders for name in ("small", "large"))
    for orders, size in ((small, count), (large, 10 * count)):
        fill(orders, size)
        orders.database.command("compact", "orders")  # or only the small one would be read from memtables
    for name, query in QUERIES.items():
        assert len(query(small)) == len(query(large)) > 0, name
        few, many = milliseconds(51 if quick else 501, functools.partial(query, small), functools.partial(query, large))
        yield f"{name}: {few:.2f} ms in {count:,} orders, {many:.2f} ms in {10 * count:,}; ratio", many / few, 1.5


def delay(site: Site, quick: bool) -> Figures:
    cluster = Cluster(site, "--shards", "4", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": "hashed"}', "--chunks", "16")
    assert len({info["chunk"]["shard"] for info in cluster.ask("chunk", "list", "shop.orders")["chunks"]}) == 4
    fill(cluster.mongo().shop.orders, 2000 if quick else 20_000)
    shards = [process["endpoint"] for process in cluster.processes.values() if process["role"] == "shard"]
    cluster.restart_with("proxy", "--address-map=" + ",".join(f"{shard}={delayed_link(shard, 0.020)}" for shard in shards))
    orders = cluster.mongo().shop.orders
    for name, query in QUERIES.items():
        assert query(orders), name
        one, four = milliseconds(5 if quick else 31, lambda: orders.find_one(7), functools.partial(query, orders))
        assert one >= 20, "the proxy does not use the delayed links"
        yield f"{name}: {four:.1f} ms on four shards, a read by _id {one:.1f} ms; round trips", four / one, 1.5


def sort(site: Site, quick: bool) -> Figures:
    """The process sees a limit as in a container. The kernel does not enforce it, so the peak is checked."""
    count, limit = 15_000 if quick else 200_000, 512
    node = Node(site, "n").start(after_mount(
        f"mount -t tmpfs limits /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory; echo {limit << 20} |"
        "tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes"))

    def peak() -> float:
        return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[0]) / 1024

    orders = driver(site, node).shop.orders
    for first in range(0, count, 200):
        orders.insert_many({"_id": n, "x": n * 7919 % count, "pad": os.urandom(10_000)} for n in range(first, first + 200))
    yield f"{count // 100} MB are loaded; peak MiB", peak(), limit
    began = time.monotonic()
    assert [one["x"] for one in orders.find().sort("x") if len(one["pad"]) == 10_000] == list(range(count))
    yield f"they are sorted and read in {time.monotonic() - began:.0f} s; peak MiB", peak(), limit


def main() -> int:
    parts = {"growth": growth, "delay": delay, "sort": sort}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", required=True, type=Path, metavar="PROGRAM", help="./dev bench --queries gives it")
    parser.add_argument("--quick", action="store_true", help="with little data")
    parser.add_argument("parts", nargs="*", default=list(parts), help=f"some of {', '.join(parts)} (default all)")
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(parts):
        parser.error(f"there is no part {min(unknown)}; the parts are {', '.join(parts)}")
    missed = False
    for name in arguments.parts:
        with tempfile.TemporaryDirectory(prefix="terrane-queries-") as work, contextlib.ExitStack() as ends:
            for text, figure, limit in parts[name](Site(arguments.terrane.resolve(), Path(work), Path(work), ends), arguments.quick):
                print(f"{name}: {text} {figure:.2f} ({'ABOVE' if figure > limit else 'at most'} {limit})", flush=True)
                missed |= figure > limit
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
