"""The data and the requests of an application that knows nothing of shards."""
import itertools
import random
import struct
from collections.abc import Callable
from typing import Any, NamedTuple

import bson

ORDERS, USERS, JOBS = 24_000, 2400, 24_000
NOTE = "x" * 300

Document = dict[str, Any]
serial = itertools.count(ORDERS)


def ascending_id(number: int) -> Any:
    return bson.ObjectId(struct.pack(">IQ", 1_700_000_000 + number, number))


def any_user() -> int:
    return random.randrange(USERS)


def order(number: int) -> Document:
    return {"_id": ascending_id(number), "user": any_user(), "at": number, "note": NOTE}


def person(number: int) -> Document:
    return {"_id": ascending_id(number), "mail": f"m{number}", "name": f"n{number}", "note": NOTE}


def job(number: int) -> Document:
    return {"_id": ascending_id(number), "state": "new" if number > JOBS * 7 // 8 else "done", "at": number}


class Collection(NamedTuple):
    make: Callable[[int], Document]
    documents: int
    plain_indexes: list[Any]
    unique_fields: list[str]

    def create_indexes(self, collection: Any) -> None:
        for key in self.plain_indexes + self.unique_fields:
            collection.create_index(key, unique=key in self.unique_fields)


COLLECTIONS = {
    "orders": Collection(order, ORDERS, [[("user", 1), ("at", -1)], "at"], []),
    "users": Collection(person, USERS, [], ["mail"]),
    "members": Collection(person, USERS, [], ["mail", "name"]),
    "jobs": Collection(job, JOBS, [[("state", 1), ("at", 1)]], []),
}


def find(collection: str, query: Document, limit: int = 1, **options: Any) -> Document:
    return {"find": collection, "filter": query, "limit": limit, **options}


def update(collection: str, query: Document) -> Document:
    return {"update": collection, "updates": [{"q": query, "u": {"$inc": {"n": 1}}}]}


def insert(collection: str) -> Document:
    return {"insert": collection, "documents": [COLLECTIONS[collection].make(next(serial))]}


def pop_job() -> Document:
    return {"findAndModify": "jobs", "query": {"state": "new"}, "sort": {"at": 1}, "update": {"$set": {"state": "done"}}}


class Row(NamedTuple):
    share: int  # of the mix, in percent
    requests: int  # of one round
    make: Callable[[], Document]

    def collection(self) -> str:
        return str(next(iter(self.make().values())))


ROWS = {
    "read a user by _id": Row(20, 2000, lambda: find("users", {"_id": ascending_id(any_user())})),
    "read an order by _id": Row(15, 2000, lambda: find("orders", {"_id": ascending_id(random.randrange(ORDERS))})),
    "read by unique value": Row(10, 2000, lambda: find("users", {"mail": f"m{any_user()}"})),
    "orders of a user": Row(28, 1500, lambda: find("orders", {"user": any_user()}, 20, sort={"at": -1})),
    "newest 20": Row(2, 1000, lambda: find("orders", {}, 20, sort={"at": -1})),
    "page 51 of the newest": Row(0, 64, lambda: find("orders", {}, 20, sort={"at": -1}, skip=1000)),
    "update a user by _id": Row(10, 2000, lambda: update("users", {"_id": ascending_id(any_user())})),
    "updateOne by user": Row(5, 1000, lambda: update("orders", {"user": any_user()})),
    "queue pop": Row(0, 900, pop_job),
    "insert, no unique index": Row(9, 2000, lambda: insert("orders")),
    "insert, one unique index": Row(1, 2000, lambda: insert("users")),
    "insert, two unique indexes": Row(0, 2000, lambda: insert("members")),
}


def mix(collection: str = "") -> Row:
    """The rows in their shares, or only those of one collection."""
    rows = [row for row in ROWS.values() if collection in ("", row.collection())]
    return Row(0, 12_000, lambda: random.choices(rows, [row.share for row in rows])[0].make())
