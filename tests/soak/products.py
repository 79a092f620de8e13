"""A collection that changes all the time, and is so large that its indexes are built from sorted files."""
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta, timezone
from random import Random
from typing import Any

from pymongo import DeleteOne, ReplaceOne

from dataset import Doc, key_of
from run import Run

PRODUCTS = 2400
VALUES = 100  # of each indexed field
FUTURE = datetime(2100, 1, 1, tzinfo=timezone.utc)
# The value of each field for a number below VALUES. A code also ends with its `_id`, which makes it unique.
FIELDS: dict[str, Callable[[int], Any]] = {
    "tags": int, "price": int, "code": "{:03}".format, "until": lambda days: FUTURE + timedelta(days=days),
}


def product(number: int, random: Random) -> Doc:
    fields = {name: value(random.randrange(VALUES)) for name, value in FIELDS.items()}
    return key_of(number) | fields | {"tags": random.sample(range(VALUES), random.randrange(4)), "code": f"{fields['code']}-{number}",
                                      "offered": random.random() < 0.7}


class Products:
    """For one thread at a time, so it knows each document. Those with a negative `_id` are not its own."""

    def __init__(self, run: Run) -> None:
        self.run, self.collection = run, run.db.products
        self.model: dict[int, Doc] = {}
        self.unknown: set[int] = set()

    def fill(self, random: Random) -> None:
        self.model = {number: product(number, random) for number in range(PRODUCTS)}
        self.unknown.clear()
        self.collection.insert_many(self.model.values(), ordered=False)

    def write(self, random: Random) -> None:
        """Often chooses among a few documents, so that an entry comes and goes within one build."""
        numbers = random.sample(range(random.choice([10, PRODUCTS])), 4)
        new = {number: product(number, random) for number in numbers if random.random() < 0.85}
        with self.run.request("change products") as outcome:
            self.collection.bulk_write([ReplaceOne(key_of(n), new[n], upsert=True) if n in new else DeleteOne(key_of(n)) for n in numbers],
                                       ordered=False)
        for number in numbers:
            self.model.pop(number, None)
        self.model |= new
        if not outcome.ok:
            self.unknown.update(numbers)

    def search(self, field: str, first: int, end: int, hint: str | None = None) -> Doc:
        """Checks the search for a range of values, and returns its filter. Only offered products are searched by price."""
        low, high = FIELDS[field](first), FIELDS[field](end)
        bounds = {"$gte": low, "$lt": high}
        query: Doc = {field: {"$elemMatch": bounds} if field == "tags" else bounds}
        right = [d for d in self.model.values() if any(low <= value < high for value in (d[field] if field == "tags" else [d[field]]))]
        if field == "price":
            query["offered"] = True
            right = [d for d in right if d["offered"]]
        with self.run.request("search products"):
            self.check(self.collection.find(query, hint=hint), right, f"{query} with the hint {hint}")
        return query

    def step(self, random: Random) -> None:
        for _ in range(3):
            self.write(random)
        value = random.randrange(VALUES)
        self.search(random.choice(["tags", "price"]), value, value + 1)

    def check(self, seen: Iterable[Doc], right: Iterable[Doc], text: str) -> None:
        def known(documents: Iterable[Doc]) -> list[Any]:
            return [(d["_id"], d["code"], d["tags"], d["price"]) for d in documents if d["_id"] >= 0 and d["_id"] not in self.unknown]

        self.run.expect_same(known(seen), known(right), "index", f"products {text}")
