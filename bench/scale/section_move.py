"""The section `move`."""
import time

import pymongo
from database import Database, Layout
from load_generator import ORDER_BYTES
from mongodb_database import MongoDB
from options import Options
from report import Report
from shop_orders import create_indexes
from sides import on_both

LARGEST_MB = 2000  # MongoDB refuses to move a larger chunk without blocking its writes
CLIENTS = 8
PAUSE_MS = 20
LEAST = 10
MARGIN = 1.05
ROW = "move under load"


def move(options: Options, report: Report) -> None:
    """One chunk of 2 GB with four indexes moves under reads and updates, with 64 MiB of cache and slow disks."""
    def work(side: Database) -> None:
        began = time.monotonic()
        side.shard_orders()
        loaded = side.orders.add((options.megabytes or LARGEST_MB) * 1_000_000 // ORDER_BYTES)
        create_indexes(side.db.orders)
        side.settle()
        report.figure(side, "loaded", loaded.inserted_bytes / 1e6, "MB", f"{side.orders.count:,} orders; {time.monotonic() - began:.0f} s")
        ours, target = report.terranes(ROW), side.empty_shard()
        limit = ours and LEAST * MARGIN * ours
        if limit:
            report.note(side, f"its move gets {limit:,.0f} s")
        with side.slow_disks(options.delay_ms or 1), side.orders.start("mixed", CLIENTS, pause_ms=PAUSE_MS) as load:
            seconds, ended = _time_move(side, target, limit)
            outcome = load.finish()
        details = f"{outcome.rate:,.0f} requests/s with p99 {outcome.p99_ms:,.1f} ms and {outcome.errors} errors"
        if not ended and isinstance(side, MongoDB):
            details += f"; stopped at the time limit, when {side.orders_on(target) / side.orders.count:.0%} of the orders had arrived"
        report.versus(side, ROW, seconds, "s", details, least=LEAST, cut=not ended)
        report.check_errors(side, ROW, outcome)
        if ended and side.owners() != {target}:
            report.fail(f"the orders of {side.name} are not on {target}")

    on_both(options, Layout(shards=2, cache_mib=64, tickets=options.tickets, refuses_overload=True), work)


def _time_move(side: Database, target: str, limit_seconds: float | None) -> tuple[float, bool]:
    """Returns the seconds, and whether the move has ended within them."""
    admin = side.connect(side.uri, socketTimeoutMS=limit_seconds and 1000 * limit_seconds).admin
    admin.command("ping")
    began = time.monotonic()
    try:
        admin.command("moveChunk", "shop.orders", find={"_id": 0}, to=target)
    except pymongo.errors.NetworkTimeout:
        return time.monotonic() - began, False
    return time.monotonic() - began, True
