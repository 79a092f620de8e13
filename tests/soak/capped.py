"""A capped collection, whose `_id`s tell nothing about the order of its documents."""
import itertools
from collections.abc import Iterable
from random import Random

from bson import ObjectId

from dataset import Doc
from run import Run

MOST = 25


class CappedLog:
    """One thread writes, so it knows the last lines."""

    def __init__(self, run: Run) -> None:
        self.run, self.collection = run, run.db.log
        self.numbers = itertools.count()
        self.lines: list[Doc] = []
        self.unknown: set[int] = set()

    def fill(self, random: Random) -> None:
        self.run.db.create_collection("log", capped=True, size=1 << 20, max=MOST)
        self.append(MOST, random)

    def append(self, count: int, random: Random) -> None:
        new: list[Doc] = [{"_id": random.choice([random.random(), random.randbytes(8).hex(), ObjectId(random.randbytes(12))]), "n": n}
                          for n in itertools.islice(self.numbers, count)]
        with self.run.request("append to capped") as outcome:
            self.collection.insert_many(new[::-1] if count > 1 and self.run.plant("capped") else new)
            self.lines = (self.lines + new)[-MOST:]
        if not outcome.ok:
            self.unknown.update(line["n"] for line in new)

    def step(self, random: Random) -> None:
        self.append(random.randint(1, 4), random)
        with self.run.request("read capped"):
            if random.random() < 0.5:
                self.check(self.collection.find(), "forwards")
            else:
                self.check(reversed(list(self.collection.find(sort=[("$natural", -1)]))), "backwards")

    def check(self, documents: Iterable[Doc], text: str) -> None:
        seen = list(documents)
        numbers = [line["n"] for line in seen]
        known = [line for line in seen if line["n"] not in self.unknown]
        self.run.expect(len(seen) == len(set(numbers)) == MOST and known == self.lines[MOST - len(known):], "capped",
                        f"{text}: {numbers}, after the inserts of {[line['n'] for line in self.lines]}")
