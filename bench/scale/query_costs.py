"""What a lookup, the newest 20 and a count cost the shard that has all orders."""
import dataclasses
import functools
import time
from collections.abc import Callable
from typing import Any

from mongodb_servers import ServerError
from process import Process
from terrane_database import Terrane

LOOKUPS = 20
ROUNDS = 3  # other work on the machine only ever adds CPU time, so the least counts
COUNTING_DELAY_MS = 0.001  # the shim counts only the reads that it delays


@dataclasses.dataclass(frozen=True)
class Cost:
    cpu_us: float
    reads: float


def _queries(orders: Any, count: int) -> dict[str, list[Callable[[], bool]]]:
    """Several of each kind. A query tells whether its answer is plausible."""
    def lookup(email: str) -> bool:
        return len(list(orders.find({"email": email}))) == 1

    def newest(status: str) -> bool:
        return len(list(orders.find({"status": status}).sort("created", -1).limit(20))) == 20

    def count_a_tenth(least: int) -> bool:
        return bool(count / 20 < orders.count_documents({"total": {"$gte": least, "$lt": least + 10_000}}) < count / 5)

    emails = [orders.find_one({"_id": count * number // LOOKUPS})["email"] for number in range(LOOKUPS)]
    return {"lookup": [functools.partial(lookup, email) for email in emails],
            "newest 20": [functools.partial(newest, status) for status in ("done", "sent", "paid")],
            "count": [functools.partial(count_a_tenth, least) for least in (10_000, 40_000, 70_000)]}


def query_costs(terrane: Terrane, shard: Process, seconds: float) -> dict[str, Cost]:
    """Disk reads are the mean of a kind's queries after a restart. CPU time is that of repeating them for `seconds`."""
    def run(name: str) -> None:
        if not all(query() for query in queries[name]):
            raise ServerError(f"the query '{name}' got a wrong answer")

    def reads(name: str) -> float:
        terrane.restart(shard)
        with terrane.slow_disks(COUNTING_DELAY_MS):
            run(name)
        if not shard.disk.reads():
            raise ServerError(f"the shim saw no read for the query '{name}'")
        return shard.disk.reads() / len(queries[name])

    def cpu_us(name: str) -> float:
        run(name)  # fills the cache
        before, deadline, done = shard.cpu_us(), time.monotonic() + seconds, 0
        while not done or time.monotonic() < deadline:
            run(name)
            done += len(queries[name])
        return (shard.cpu_us() - before) / done

    queries = _queries(terrane.db.orders, terrane.orders.count)
    cold_reads = {name: reads(name) for name in queries}
    return {name: Cost(min(cpu_us(name) for _ in range(ROUNDS)), cold_reads[name]) for name in queries}
