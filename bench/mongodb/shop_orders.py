"""The data of the comparison: the orders of a shop, ten for each customer. They are the same in every run."""
import datetime
import random
import string
from typing import Any, Iterable

import bson
import pymongo
from bson.raw_bson import RawBSONDocument

EPOCH = datetime.datetime(2025, 1, 1)
INDEXES = [[("customer", 1), ("created", -1)], [("status", 1), ("created", -1)], [("total", 1)], [("items.sku", 1)]]
BATCH = 1000


def make_orders(count: int) -> list[Any]:
    """The orders are already encoded, so that the time of an insert is the server's."""
    rng = random.Random(1)
    words = ["".join(rng.choices(string.ascii_lowercase, k=rng.randint(3, 9))) for _ in range(5000)]
    return [RawBSONDocument(bson.encode({
        "_id": i,
        "customer": i * 7919 % (count // 10),
        "created": EPOCH + datetime.timedelta(minutes=i),
        "status": rng.choices(["done", "sent", "paid", "new"], [70, 20, 9, 1])[0],
        "total": rng.randrange(100000),
        "views": 0,
        "items": [{"sku": rng.randrange(20000), "qty": rng.randint(1, 5), "name": rng.choice(words)} for _ in range(rng.randint(1, 4))],
        "address": {"city": words[rng.randrange(300)], "zip": rng.randrange(99999)},
        "note": " ".join(rng.choices(words, k=25)),
    })) for i in range(count)]


def make_customers(orders: int) -> list[Any]:
    return [{"_id": i, "name": f"name {i}"} for i in range(orders // 10)]


def insert(collection: Any, documents: list[Any], *, ordered: bool = True) -> None:
    for i in range(0, len(documents), BATCH):
        collection.insert_many(documents[i:i + BATCH], ordered=ordered)


def create_indexes(collection: Any) -> None:
    collection.create_indexes([pymongo.IndexModel(key) for key in INDEXES])


def ids(documents: Iterable[Any]) -> list[Any]:
    return [document["_id"] for document in documents]
