"""The section `large`."""
import itertools
import random
import time
from typing import Any

from database import Layout
from options import Options
from process import Meter
from repetition import repeating
from report import Report
from terrane_database import Terrane

BUSY_MOVES = ((60, 6), (20, 14))  # documents, and updates a second
FOLLOWED_DOCUMENTS = 5
FOLLOWED_UPDATES = 150
MOST_FOLLOWING_BYTES = 2
LONGEST_SECONDS = 120
REST_SECONDS = 2
LAYOUT = Layout(shards=2, refuses_overload=True)


def large(options: Options, report: Report) -> None:
    """Moves of documents of 1 MB under small updates, and the bytes that the following shard writes for those. Only Terrane."""
    for documents, rate in BUSY_MOVES:
        with Terrane(options, LAYOUT) as terrane:
            _move_busy_documents(terrane, report, documents, rate)
    with Terrane(options, LAYOUT) as terrane:
        _count_following_bytes(terrane, report)


def _fill(terrane: Terrane, documents: int) -> None:
    terrane.shard_orders()
    terrane.db.orders.insert_many({"_id": number, "views": 0, "data": random.randbytes(1 << 20)} for number in range(documents))


def _move(terrane: Terrane, target: str, *flags: str) -> Any:
    """Returns the record of the move, when its chunk has changed owner or it has failed."""
    terrane.cli("chunk", "move", "shop.orders", "--key", '{"_id": 0}', "--to", target, *flags)
    terrane.until("the move", lambda: terrane.moves()[0]["stage"] in ("REVERSIBLE", "DONE", "ABORTED"), LONGEST_SECONDS, pause=0.5)
    return terrane.moves()[0]


def _move_busy_documents(terrane: Terrane, report: Report, documents: int, rate: int) -> None:
    def update() -> None:
        number = next(numbers)
        time.sleep(max(0, began + number / rate - time.monotonic()))
        sent = time.monotonic()
        terrane.db.orders.update_one({"_id": number % documents}, {"$inc": {"views": 1}})
        latencies.append(time.monotonic() - sent)

    _fill(terrane, documents)
    name, target = f"{documents} documents under {rate} updates a second", terrane.empty_shard()
    latencies: list[float] = []
    numbers, began = itertools.count(), time.monotonic()
    with repeating([update] * rate):  # so a slow answer does not lower the rate
        terrane.until("a second of updates", lambda: len(latencies) > rate, seconds=30)
        move = _move(terrane, target)
    seconds = (int(move["finished_ms"]) - int(move["created_ms"])) / 1000
    report.figure(terrane, f"{name}: attempts", move["attempt"], f"until {move['stage'].lower()}",
                  f"{seconds:.1f} s; the switch held writes for {move['figures']['write_pause_ms']:.0f} ms; "
                  f"the longest of {len(latencies)} updates took {1000 * max(latencies):.0f} ms")
    report.demand(move["stage"] == "DONE" and move["attempt"] == 1, f"{name}: the move switches at its first attempt")
    if (views := sum(order["views"] for order in terrane.db.orders.find({}, {"views": 1}))) != len(latencies):
        report.fail(f"{name}: the documents show {views} of {len(latencies)} updates")


def _count_following_bytes(terrane: Terrane, report: Report) -> None:
    """A reversible move keeps one shard following, so the result does not depend on the machine's speed."""
    _fill(terrane, FOLLOWED_DOCUMENTS)
    move = _move(terrane, terrane.empty_shard(), "--reversible", "1h")
    terrane.settle(REST_SECONDS)
    meters = [Meter(terrane.shards[move[role]][0]) for role in ("target", "source")]
    for number in range(FOLLOWED_UPDATES):
        terrane.db.orders.update_one({"_id": number % FOLLOWED_DOCUMENTS}, {"$inc": {"views": 1}})
    terrane.settle(REST_SECONDS)
    owner, follower = (meter.read() for meter in meters)
    kb_each = 1 / 1000 / FOLLOWED_UPDATES
    for name, used in ("the owner", owner), ("the following shard", follower):
        report.figure(terrane, f"for each update, {name} writes", used.dirtied_bytes * kb_each, "KB to the disk",
                      f"{used.written_bytes * kb_each:,.1f} KB without rounding to pages")
    report.at_most(MOST_FOLLOWING_BYTES, "the following shard", follower.dirtied_bytes * kb_each, owner.dirtied_bytes * kb_each, "KB")
    terrane.cli("move", "rehearse", move["id"])  # fails unless that shard has followed
