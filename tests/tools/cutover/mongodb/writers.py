"""Applications that write while the tool copies."""
import datetime
import random
import threading
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import pymongo
from bson import Int64
from rig import Rig, wait_for

CLOSED = 371  # on both sides


def order(number: int) -> dict[str, Any]:
    return {"_id": number, "customer": number % 10_007, "status": ("new", "paid", "sent")[number % 3], "code": f"c{number}",
            "total": number % 997 * 1.5, "version": Int64(0), "at": datetime.datetime(2024, 1, 1) + datetime.timedelta(seconds=number),
            "lines": [{"item": (number * 7 + line) % 500, "count": line + 1} for line in range(3)], "note": f"{number * 2654435761:x}" * 8}


def fill_orders(client: Any, count: int, is_sharded: bool) -> None:
    """`seats` has the unique values. In a sharded cluster, `orders` has a shard key other than _id."""
    shop = client.shop
    if is_sharded:
        client.admin.command("shardCollection", "shop.orders", key={"customer": 1})
        client.admin.command("split", "shop.orders", middle={"customer": 5000})
        client.admin.command("split", "shop.orders", middle={"customer": 9900})
        client.admin.command("shardCollection", "shop.log", key={"_id": "hashed"})
    for first in range(0, count, 5000):
        shop.orders.insert_many([order(number) for number in range(first, min(count, first + 5000))], ordered=False)
    shop.orders.create_indexes([pymongo.IndexModel("code", unique=not is_sharded), pymongo.IndexModel([("status", 1), ("at", -1)]),
                                pymongo.IndexModel("lines.item")])
    shop.seats.insert_many([{"_id": number, "seat": number} for number in range(200)])
    shop.seats.create_index("seat", unique=True)
    shop.log.insert_one({"_id": 0})


class Threads:
    def __init__(self, count: int, step: Callable[[int], object]) -> None:
        self.errors: list[str] = []
        self._ended = threading.Event()
        self._threads = [threading.Thread(target=self._run, args=(number, step), daemon=True) for number in range(count)]
        for thread in self._threads:
            thread.start()

    def _run(self, number: int, step: Callable[[int], object]) -> None:
        while not self._ended.is_set():
            try:
                step(number)
            except Exception as error:
                self.errors.append(repr(error))

    def end(self) -> None:
        self._ended.set()
        for thread in self._threads:
            thread.join()


class Churn(Threads):
    """Inserts, updates, deletes, transactions, swaps of unique values and changes of the shard key. `rate` is for all threads."""

    def __init__(self, client: Any, orders: int, rate: float | None, threads: int = 4) -> None:
        self.client, self.orders, self.done = client, orders, Counter[str]()
        self._interval = threads / rate if rate else 0
        self._next = [time.monotonic()] * threads
        super().__init__(threads, self._step)

    def _step(self, thread: int) -> None:
        self._next[thread] = max(self._next[thread] + self._interval, time.monotonic() - 1)
        time.sleep(max(0, self._next[thread] - time.monotonic()))
        self.change()

    def change(self) -> None:
        change = random.choices([self.insert, self.update, self.delete, self.transfer, self.swap, self.rekey], [25, 45, 15, 6, 6, 3])[0]
        change(self.client.shop)
        self.done[change.__name__] += 1

    def _key(self) -> dict[str, int]:
        number = random.randrange(self.orders)
        return {"_id": number, "customer": number % 10_007}

    def insert(self, shop: Any) -> None:
        shop.orders.insert_one(order(self.orders + random.getrandbits(30)) | {"at": datetime.datetime(2025, 1, 1)})

    def update(self, shop: Any) -> None:
        shop.orders.update_one(self._key(), {"$inc": {"version": 1}, "$set": {"status": random.choice(["paid", "lost"])}})

    def delete(self, shop: Any) -> None:
        shop.orders.delete_one(self._key())

    def rekey(self, shop: Any) -> None:
        shop.orders.update_one(self._key(), {"$set": {"customer": random.randrange(10_007)}})

    def _in_transaction(self, body: Callable[[Any], None]) -> None:
        with self.client.start_session() as session:
            session.with_transaction(body)

    def transfer(self, shop: Any) -> None:
        def body(session: Any) -> None:
            for amount in (-1, 1):
                shop.orders.update_one(self._key(), {"$inc": {"total": amount}}, session=session)
            shop.log.insert_one({"at": datetime.datetime.now()}, session=session)
        self._in_transaction(body)

    def swap(self, shop: Any) -> None:
        def body(session: Any) -> None:
            one, other = (shop.seats.find_one({"_id": number}, session=session) for number in random.sample(range(200), 2))
            for seat, value in ((one, -1 - one["seat"]), (other, one["seat"]), (one, other["seat"])):
                shop.seats.update_one({"_id": seat["_id"]}, {"$set": {"seat": value}}, session=session)
        self._in_transaction(body)


class Batches(Churn):
    """Each step changes 100 documents, so that the server limits the rate, not this client."""

    def change(self) -> None:
        first = self.orders + random.getrandbits(40)
        self.client.shop.orders.insert_many([order(0) | {"_id": first + i, "code": f"b{first + i}"} for i in range(50)])
        self.client.shop.orders.update_many({"_id": {"$in": random.sample(range(self.orders), 50)}}, {"$inc": {"version": 1}})
        self.done["batch"] += 1


class Transfers(Threads):
    """Transactions on all shards of the side that is open, one after the other. The write block can deadlock with them."""

    def __init__(self, rig: Rig, threads: int = 2) -> None:
        self.sides, self.committed = [rig.source, rig.target], [0] * threads
        super().__init__(threads, self._step)

    def _step(self, number: int) -> None:
        side = self.sides[0]
        try:
            with side.start_session() as session:
                session.with_transaction(lambda _: side.shop.log.insert_many([{"by": number} for _ in range(4)], session=session))
            self.committed[number] += 1
        except pymongo.errors.OperationFailure as error:
            if error.details.get("writeErrors", [error.details])[0]["code"] != CLOSED:
                raise
            self.sides = sorted(self.sides, key=lambda one: one is side)
        time.sleep(0.01)

    def check(self, rig: Rig) -> None:
        """Call it when both sides are equal."""
        assert not self.errors, self.errors[:5]
        assert [rig.root.shop.log.count_documents({"by": number}) / 4 for number in range(len(self.committed))] == self.committed


class Counters(Threads):
    """Each writer tries a random side, so a moment with two open sides, a lost write or a doubled one breaks its sequence."""

    def __init__(self, rig: Rig, writers: int = 8, sides: tuple[str, ...] = ("mongodb", "terrane")) -> None:
        self.sides = {side: rig.source if side == "mongodb" else rig.target for side in sides}
        self.counts = [rig.root.shop.counts.find_one({"_id": number})["n"] for number in range(writers)]
        self.acknowledged: list[tuple[float, str]] = []
        super().__init__(writers, self._step)

    @staticmethod
    def prepare(rig: Rig) -> None:
        rig.root.shop.counts.insert_many([{"_id": number, "n": 0} for number in range(8)])

    def _step(self, number: int) -> None:
        time.sleep(0.01)
        side = random.choice(list(self.sides))
        try:
            count = self.sides[side].shop.counts.find_one_and_update({"_id": number}, {"$inc": {"n": 1}})["n"] + 1
        except pymongo.errors.OperationFailure as error:
            if error.code != CLOSED:
                raise
            return
        self.acknowledged.append((time.monotonic(), side))
        expected, self.counts[number] = self.counts[number] + 1, count
        assert count == expected, f"writer {number} got {count} from {side} instead of {expected}"

    def await_writes(self, side: str) -> None:
        before = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) > before + 20 and self.acknowledged[-1][1] == side, f"writes to {side}")

    def pauses(self, side: str) -> list[float]:
        """The seconds without a write before each change to this side."""
        times = sorted(self.acknowledged)
        return [after[0] - before[0] for before, after in zip(times, times[1:]) if before[1] != after[1] == side]

    def check(self, rig: Rig) -> None:
        self.end()
        assert not self.errors, self.errors[:5]
        rig.assert_equal()
        assert [one["n"] for one in rig.root.shop.counts.find().sort("_id")][:len(self.counts)] == self.counts
