"""Clients append to a few lists, alone and in transactions. The final lists tell in which order that has happened.

Each thread has a client of its own, which picks a proxy for each request. So no driver carries a time from one to another.
"""
import graphlib
import itertools
import time
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from random import Random
from typing import Any

from pymongo import UpdateOne
from pymongo.errors import BulkWriteError, DuplicateKeyError, OperationFailure

from dataset import SHARDED, Doc, Step, key_of
from run import Run

LISTS = 6
SECONDS_OF_LISTS = 20  # then others take their place, so that they stay short
Append = tuple[int, int]  # a list and a value


@dataclass
class Operation:
    began: float = field(default_factory=time.monotonic)
    ended: float | None = None  # None: it has failed
    is_aborted: bool = False
    reads: list[tuple[int, list[int]]] = field(default_factory=list)
    appends: list[Append] = field(default_factory=list)


class Lists:
    def __init__(self, run: Run) -> None:
        self.run = run
        self.values = itertools.count(1)
        self.history: list[Operation] = []
        self.rounds = int(run.options.seconds) // SECONDS_OF_LISTS + 1

    def fill(self) -> None:
        self.run.db.lists.insert_many([key_of(n) | {"values": [], "length": 0} for n in range(LISTS * self.rounds)])

    def client(self, db: Any, random: Random) -> Step:
        return lambda: random.choice([self.alone, self.alone, self.in_transaction])(db, random)

    def relay(self, random: Random) -> Step:
        """Right after an append through one proxy, a transaction reads it through the other. Any shard may choose its time."""
        proxies = list(self.run.through.values())

        def step() -> None:
            number, (here, there) = random.choice(self.present()), random.sample(proxies, 2)
            self.history.append(append := Operation())
            with self.run.request("relayed append"):
                here.lists.update_one(key_of(number), self.append(append, number))
                append.ended = time.monotonic()
            self.history.append(read := Operation())

            def work(session: Any) -> Any:
                there[random.choice(SHARDED)].find_one(key_of(random.randrange(100)), session=session)
                return there.lists.find_one(key_of(number), session=session)["values"]

            with self.run.request("relayed read"), there.client.start_session() as session:
                read.reads = [(number, session.with_transaction(work))]
                read.ended = time.monotonic()

        return step

    def present(self) -> range:
        first = LISTS * min(int(time.monotonic() - self.run.began) // SECONDS_OF_LISTS, self.rounds - 1)
        return range(first, first + LISTS)

    def append(self, operation: Operation, number: int) -> Doc:
        operation.appends.append((number, next(self.values)))
        return {"$push": {"values": operation.appends[-1][1]}, "$inc": {"length": 1}}

    def alone(self, db: Any, random: Random) -> None:
        number, kind, operation = random.choice(self.present()), random.choice(["read", "return", "many", "bulk", "upsert"]), Operation()
        self.history.append(operation)
        named = random.choice([key_of(number), {"_id": number}])
        with self.run.request(f"list {kind}"):
            if kind == "read":
                operation.reads.append((number, db.lists.find_one(named)["values"]))
            elif kind == "return":
                operation.reads.append((number, db.lists.find_one_and_update(named, self.append(operation, number))["values"]))
            elif kind == "many":
                db.lists.update_many(named, self.append(operation, number))
            elif kind == "bulk":
                db.lists.bulk_write([UpdateOne(named, self.append(operation, number)), UpdateOne(named, {"$inc": {"bulks": 1}})])
            else:
                db.lists.update_one(named, self.append(operation, number), upsert=True)
            operation.ended = time.monotonic()

    def in_transaction(self, db: Any, random: Random) -> None:
        """It writes all that it reads, or nothing. So even snapshot isolation allows no cycle."""
        numbers, operations = self.present(), [Operation()]

        def work(session: Any) -> None:
            operations[-1].is_aborted = True
            operations.append(operation := Operation())
            self.history.append(operation)
            if random.random() < 0.4:
                query = {"_id": {"$in": list(numbers)}, "length": {"$gte": 0}}
                found = db.lists.find(query, session=session, batch_size=4).sort("length")
                operation.reads = [(one["_id"], one["values"]) for one in found]
                self.run.expect_same([number for number, _ in operation.reads], numbers, "cursor", "the lists of a snapshot")
                return
            for number in random.sample(numbers, 2):
                old = db.lists.find_one_and_update(key_of(number), self.append(operation, number), session=session)
                operation.reads.append((number, old["values"]))

        with self.run.request("list transaction"), db.client.start_session() as session:
            session.with_transaction(work)
            operations[-1].ended = time.monotonic()

    def check(self, documents: Iterable[Doc]) -> None:
        final = {document["_id"]: document["values"] for document in documents}
        places = {(number, value): place for number, values in final.items() for place, value in enumerate(values)}
        if self.run.plant("lists"):
            places.popitem()
        self.run.expect(len(places) == sum(map(len, final.values())), "lists", "a value was appended twice")
        for operation in self.history:
            stored = {append in places for append in operation.appends}
            self.run.expect(len(stored) < 2, "lists", f"half of {operation.appends} is stored")
            self.run.expect(not (operation.is_aborted and True in stored), "lists", f"the aborted {operation.appends} is stored")
            self.run.expect(not (operation.ended and False in stored), "lists", f"the acknowledged {operation.appends} is lost")
        self.check_order(final)
        self.check_real_time(places)

    def check_order(self, final: dict[int, list[int]]) -> None:
        writers = {append: index for index, operation in enumerate(self.history) for append in operation.appends}
        follows: dict[int, set[int]] = defaultdict(set)
        for number, values in final.items():
            for earlier, later in itertools.pairwise(values):
                follows[writers[number, later]].add(writers[number, earlier])
        for index, operation in enumerate(self.history):
            for number, seen in operation.reads if operation.ended else []:
                self.run.expect(final[number][:len(seen)] == seen, "lists", f"a read of {number} is no beginning of the final list")
                if seen:
                    follows[index].add(writers[number, seen[-1]])
                if len(seen) < len(final[number]) and (later := writers[number, final[number][len(seen)]]) != index:
                    follows[later].add(index)
        try:
            graphlib.TopologicalSorter(follows).prepare()
        except graphlib.CycleError as cycle:
            self.run.expect(False, "lists", f"no order fits {[self.history[index].appends for index in cycle.args[1][:6]]}")

    def check_real_time(self, places: dict[Append, int]) -> None:
        """An operation sees each append that was acknowledged before it began."""
        if self.run.plant("real time"):
            self.history.append(Operation(ended=time.monotonic(), reads=[(next(iter(places))[0], [])]))
        marks: list[tuple[float, bool, int, int]] = []
        for operation in self.history:
            if not operation.ended:
                continue
            marks += [(operation.began, False, number, len(seen)) for number, seen in operation.reads]
            for append in places.keys() & operation.appends:
                marks += [(operation.began, False, append[0], places[append]), (operation.ended, True, append[0], places[append] + 1)]
        acknowledged: Counter[int] = Counter()
        for _, is_end, number, length in sorted(marks):
            self.run.expect(is_end or length >= acknowledged[number], "real time",
                            f"list {number} seemed to have {length} values when {acknowledged[number]} were acknowledged")
            if is_end:
                acknowledged[number] = max(acknowledged[number], length)


class Rows:
    """Ordered inserts that may stop in the middle, and upserts that race without the shard key."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.batches: dict[int, int | None] = {}  # how many rows each must have; None: it has failed
        self.tried: list[int] = []
        self.counted: list[int] = []

    def insert(self, random: Random) -> None:
        batch, good = len(self.batches), random.choice([20, 20, 13])
        rows = [key_of(random.getrandbits(50)) | {"batch": batch, "n": n} for n in range(good)]
        rows += [{**rows[0], "n": -1}, key_of(random.getrandbits(50)) | {"batch": batch, "n": -1}] if good < 20 else []
        self.batches[batch] = None
        with self.run.request("ordered inserts"):
            try:
                self.run.db.rows.insert_many(rows)
            except BulkWriteError as error:
                first = (error.details["writeErrors"] or error.details["writeConcernErrors"])[0]
                if (first.get("index"), first["code"]) != (good, 11000):
                    raise OperationFailure(first["errmsg"], first["code"]) from error
            self.batches[batch] = good

    def upsert(self, _: Random) -> None:
        day = int(time.monotonic() - self.run.began)
        self.tried.append(day)
        with self.run.request("racing upsert"), suppress(DuplicateKeyError):
            self.run.db.rows.update_one({"day": day}, {"$inc": {"n": 1}, "$setOnInsert": key_of(day)}, upsert=True)
            self.counted.append(day)

    def check(self, documents: Iterable[Doc]) -> None:
        rows: dict[int, list[int]] = defaultdict(list)
        sums: Counter[int] = Counter()
        for document in documents:
            if "day" in document:
                sums[document["day"]] += document["n"]
            else:
                rows[document["batch"]].append(document["n"])
        if self.run.plant("rows"):
            rows[0].append(99)
        for batch, count in self.batches.items():
            self.run.expect_same(rows[batch], range(count or len(rows[batch])), "rows", f"batch {batch}")
        self.run.expect(Counter(self.counted) <= sums <= Counter(self.tried), "rows", "the sums of the upserts")
