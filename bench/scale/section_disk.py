"""The section `disk`."""
import random
import time

from database import Database, Layout
from options import Options
from report import Report
from sides import on_both
from slow_disk import APPLY, APPLY_HELPERS, KNOWN_THREADS, SlowDisk
from terrane_database import Terrane

CLIENTS = 64
LEAST_RATE = 2
MOST_APPLY_READS = 0.05
SCATTERED = 1000
LEAST_SCATTERED = 10
LONGEST_SCATTERED_DELAY_MS = 5  # one read after the other would take minutes otherwise
TOTALS = 100_000  # values of the field `total`
BACKLOG_SECONDS = 10


def disk(options: Options, report: Report) -> None:
    """64 clients on a slow disk, with five times more documents than cache. Long keys stand for a large unique index."""
    delay_ms = options.delay_ms or 100

    def work(side: Database) -> None:
        def rate(name: str, kind: str) -> None:
            _measure_rate(side, report, name, kind, delay_ms, options.seconds or 6)

        def query(name: str, condition: dict[str, object]) -> None:
            _measure_query(side, report, name, condition, min(delay_ms, LONGEST_SCATTERED_DELAY_MS))

        side.orders.key_bytes = 800
        side.orders.add(options.orders or 130_000)
        side.db.orders.create_index("total")
        side.settle()
        rate("point reads", "read")
        query("1,000 documents by _id", {"_id": {"$in": random.Random(1).sample(range(side.orders.count), SCATTERED)}})
        query("1,000 documents by an index", {"total": {"$gte": 5000, "$lt": 5000 + TOTALS * SCATTERED // side.orders.count}})
        rate("updates", "update")
        side.db.orders.create_index("email", unique=True)
        side.settle()
        rate("inserts with a unique index", "insert")
        rate("updates of another field, with that index", "update")
        if isinstance(side, Terrane):
            for thread in KNOWN_THREADS:
                if not side.replicas[0].disk.has_seen(thread):
                    report.fail(f"the shim found no thread named {thread} or {thread}-N; slow_disk.py has the names")

    on_both(options, Layout(cache_mib=32, tickets=options.tickets or 128), work)


def _measure_rate(side: Database, report: Report, name: str, kind: str, delay_ms: float, seconds: float) -> None:
    slow_disk = side.replicas[0].disk
    with side.slow_disks(delay_ms):
        outcome = side.orders.send_for(kind, CLIENTS, seconds)
        reads = slow_disk.reads()
        _await_backlog(slow_disk, delay_ms)
    in_flight = reads * delay_ms / 1000 / outcome.seconds
    details = f"p50 {outcome.p50_ms:,.0f} ms; {reads / outcome.requests:.2f} reads each, {in_flight:.1f} in flight"
    report.versus(side, name, outcome.rate, "/s", details + _readers(side, slow_disk), least=LEAST_RATE)
    report.check_errors(side, name, outcome)
    if kind == "read" and not reads:
        report.fail(f"the shim saw no read of {side.name}: its documents fit into memory, or it does not use pread")
    if kind != "read" and isinstance(side, Terrane):
        each = slow_disk.reads_by_thread()[APPLY] / outcome.requests
        known = slow_disk.has_seen(APPLY)
        found = f"it is {each:.3f}" if known else f"the shim found no thread named {APPLY}"
        report.demand(known and each < MOST_APPLY_READS, f"{name}: under {MOST_APPLY_READS} reads of the apply thread for each; {found}")


def _await_backlog(slow_disk: SlowDisk, delay_ms: float) -> None:
    """Terrane answers a write before it applies it. The reads for that count too."""
    deadline, before = time.monotonic() + BACKLOG_SECONDS, 0
    while (now := sum(slow_disk.reads_by_thread()[thread] for thread in (APPLY, APPLY_HELPERS))) > before and time.monotonic() < deadline:
        before = now
        time.sleep(3 * delay_ms / 1000)


def _measure_query(side: Database, report: Report, name: str, condition: dict[str, object], delay_ms: float) -> None:
    slow_disk = side.replicas[0].disk
    with side.slow_disks(delay_ms):
        began = time.monotonic()
        found = len(list(side.db.orders.find(condition, {"city": 1})))
        took_ms = 1000 * (time.monotonic() - began)
    reads = slow_disk.reads()
    details = f"{found} documents; {reads} reads of {delay_ms:g} ms, {reads * delay_ms / took_ms:.1f} in flight"
    report.versus(side, name, took_ms, "ms", details + _readers(side, slow_disk), least=LEAST_SCATTERED)


def _readers(side: Database, slow_disk: SlowDisk) -> str:
    reads = slow_disk.reads_by_thread().most_common() if isinstance(side, Terrane) else []
    return "".join(f"; {count} by {thread}" for thread, count in reads)
