"""The section `streams`: how soon an event comes, and what change streams cost while none does."""
import contextlib
import resource
import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from database import Database, Layout
from options import Options
from process import Process
from repetition import repeating
from report import Report
from sides import on_both
from terrane_database import Terrane

PERCENT = "% of a core"
MANY_STREAMS = 1000
OF_MONGODBS_DELAY = 3
OF_ONE_STREAM = 2
NOISE_PERCENT = 0.2
# With the number of writes. After the longer pause, no reservation of time is left from the last event.
PAUSES_MS = ((20, 100), (400, 15))


def percents(processes: list[Process], seconds: float) -> list[float]:
    before, began = [process.cpu_us() for process in processes], time.monotonic()
    time.sleep(seconds)
    return [(process.cpu_us() - us) / (time.monotonic() - began) / 1e4 for process, us in zip(processes, before)]


@contextlib.contextmanager
def idle_streams(side: Database, collections: list[str]) -> Iterator[None]:
    shop = side.connect(side.uri, maxPoolSize=len(collections) + 1).shop
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(shop[name].watch()) for name in collections]
        with repeating([stream.try_next for stream in opened]):
            time.sleep(1 + len(collections) / 250)  # the threads connect
            yield


def _delay_ms(collection: Any, pause_ms: int, writes: int) -> float:
    """The median time from the beginning of an insert to its event."""
    def arrival() -> float:
        next(stream)
        return time.perf_counter()

    delays = []
    with collection.watch() as stream, ThreadPoolExecutor(1) as threads:
        for _ in range(writes):
            arrived = threads.submit(arrival)
            time.sleep(pause_ms / 1000)
            began = time.perf_counter()
            collection.insert_one({"region": 0})
            delays.append(arrived.result() - began)
    return 1000 * statistics.median(delays)


def _delays(options: Options, report: Report) -> None:
    def work(side: Database) -> None:
        side.db.events.insert_one({})
        for pause_ms, writes in PAUSES_MS:
            report.versus(side, f"write to event, every {pause_ms} ms", _delay_ms(side.db.events, pause_ms, writes), "ms",
                          least=1 / OF_MONGODBS_DELAY)

    on_both(options, Layout(), work)
    if options.only == "MongoDB":
        return
    with Terrane(options, Layout(shards=3)) as terrane:
        terrane.client.admin.command("shardCollection", "shop.spread", key={"region": "hashed"})
        terrane.db.events.insert_one({})
        for name, where in ("events", "on one of three shards"), ("spread", "on three shards, two of them idle"):
            for pause_ms, writes in PAUSES_MS:
                report.figure(terrane, f"write to event, every {pause_ms} ms, {where}", _delay_ms(terrane.db[name], pause_ms, writes), "ms")


def _costs(options: Options, report: Report) -> None:
    def shards_use(name: str, collections: list[str]) -> list[float]:
        with idle_streams(terrane, collections) if collections else contextlib.nullcontext():
            used = dict(zip(terrane.processes, percents(terrane.processes, options.seconds or 8)))
        report.note(terrane, f"{name}, {PERCENT}: " + ", ".join(f"{process.directory.name} {one:.2f}" for process, one in used.items()))
        return [used[replica] for replica in terrane.replicas]

    with Terrane(options, Layout(shards=4)) as terrane:
        terrane.client.admin.command("shardCollection", "other.spread", key={"_id": "hashed"})
        terrane.orders.add(1000)
        names = [f"queue{number}" for number in range(MANY_STREAMS)]
        for name in names:
            terrane.db.create_collection(name)
        terrane.settle()
        calm = shards_use("no stream", [])
        one = min((shards_use("one stream", ["orders"]) for _ in range(2)), key=sum)  # background work must not raise the bar
        for what, collections in ("one collection", ["orders"] * MANY_STREAMS), ("as many collections", names):
            name = f"{MANY_STREAMS:,} streams on {what}"
            many = shards_use(name, collections)
            report.at_most(OF_ONE_STREAM, f"the shards with {name}", sum(many), sum(one), PERCENT)
            report.demand(min(many) <= OF_ONE_STREAM * min(calm) + NOISE_PERCENT, "shards without these collections stay idle")


def streams(options: Options, report: Report) -> None:
    """The time from a write to its event, and what 1,000 idle change streams cost each of four shards."""
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    _delays(options, report)
    if options.only != "MongoDB":
        _costs(options, report)
