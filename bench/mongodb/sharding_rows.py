"""The parts `chunks` and `moves`. Each needs two empty shards, s1 and s2."""
import time
from pathlib import Path
from typing import Any

from contest import Contest, Side
from load_process import LoadResult
from query_rows import found, newest

CLIENTS = 16
MARGIN_SECONDS = 0.5  # of load before and after a move
CLEANUP_SECONDS = 3600
LONGEST_REST_SECONDS = 3


def chunks(contest: Contest) -> None:
    """Queries a collection that has grown to 128 chunks, of which every second one is on the other shard."""
    count = 8 if contest.setup.quick else 128
    borders = [contest.setup.orders * i // count for i in range(1, count)]
    contest.shard("orders", {"_id": 1})
    for side in contest.sides:
        client = side.db.client
        target = _empty_shard(client)
        for border in borders:
            client.admin.command("split", "shop.orders", middle={"_id": border})
        for border in borders[::2]:
            client.admin.command("moveChunk", "shop.orders", find={"_id": border}, to=target)
    contest.fill()
    contest.timed("orders of a customer", lambda db: found(db, {"customer": 17}), rounds=21)
    contest.timed("newest 20 of a status", newest, rounds=21)
    contest.timed("count 9 % by an index", lambda db: db.orders.count_documents({"status": "paid"}))
    contest.timed("scan with a filter", lambda db: found(db, {"address.zip": 4711}))
    contest.rate("list", CLIENTS)


def moves(contest: Contest) -> None:
    """Moves one chunk with all orders and their indexes. Both sides get the same load: a third of what the slower one reaches."""
    def quiet_move(side: Side) -> float:
        _settle(contest)
        return _move(side)

    def load_without_move(side: Side) -> LoadResult:
        _settle(contest)
        return side.load.run("mixed", CLIENTS, contest.window(10 + 2 * MARGIN_SECONDS), rate)

    def move_under_load(side: Side) -> tuple[float, LoadResult]:
        seconds = 0.0

        def move() -> None:
            nonlocal seconds
            time.sleep(MARGIN_SECONDS)
            seconds = _move(side)
            time.sleep(MARGIN_SECONDS)

        _settle(contest)
        load = side.load.run("mixed", CLIENTS, move, rate)
        return seconds, load

    # MongoDB refuses to move a chunk that is much larger than this setting, in MB. It allows no higher value.
    contest.mongodb.db.client.config.settings.update_one({"_id": "chunksize"}, {"$set": {"value": 1024}}, upsert=True)
    contest.shard("orders", {"_id": 1})
    contest.fill()
    contest.board.add("quiet move", quiet_move(contest.terrane), quiet_move(contest.mongodb), "s")
    _settle(contest)
    rate = max(1, int(min(side.load.run("mixed", CLIENTS, contest.window(4)).rate for side in contest.sides) / 3))
    contest.add_loads("p99 without a move", [list(map(load_without_move, contest.sides))], lambda load: load.p99_ms, "ms")
    (our_seconds, ours), (their_seconds, theirs) = map(move_under_load, contest.sides)
    contest.board.add("move under load", our_seconds, their_seconds, "s", f"{rate} requests/s")
    contest.add_loads("p99 meanwhile", [[ours, theirs]], lambda load: load.p99_ms, "ms")
    contest.add_loads("longest request meanwhile", [[ours, theirs]], lambda load: load.longest_ms, "ms")
    if (left := contest.terrane.db.orders.count_documents({})) != contest.setup.orders:
        contest.board.fault("orders after the moves", f"{left} instead of {contest.setup.orders}")


def _empty_shard(client: Any) -> str:
    """The shard that does not own the only chunk of the orders."""
    uuid = client.config.collections.find_one({"_id": "shop.orders"})["uuid"]
    return "s1" if client.config.chunks.find_one({"uuid": uuid})["shard"] == "s2" else "s2"


def _move(side: Side) -> float:
    """Returns the seconds that the move took."""
    target = _empty_shard(side.db.client)
    start = time.perf_counter()
    side.db.client.admin.command("moveChunk", "shop.orders", find={"_id": 0}, to=target)
    return time.perf_counter() - start


def _settle(contest: Contest) -> None:
    """Waits until MongoDB has deleted moved documents at their source, then briefly for flushes and compactions."""
    deadline = time.monotonic() + CLEANUP_SECONDS
    while any(shard.config.rangeDeletions.count_documents({}) for shard in contest.mongodb_shards):
        if time.monotonic() > deadline:
            raise TimeoutError(f"MongoDB has not deleted the moved documents after {CLEANUP_SECONDS} s")
        time.sleep(0.5)
    deadline = time.monotonic() + (0 if contest.setup.quick else LONGEST_REST_SECONDS)
    while time.monotonic() < deadline:
        if _idle_share(seconds=0.5) > 0.9:
            return


def _idle_share(seconds: float) -> float:
    """The share of the machine's CPU time that stays unused during the next `seconds`."""
    def ticks() -> list[int]:
        return [int(word) for word in Path("/proc/stat").read_text().split()[1:9]]  # user, nice, system, idle, ...

    before = ticks()
    time.sleep(seconds)
    spent = [now - then for now, then in zip(ticks(), before)]
    return spent[3] / max(1, sum(spent))
