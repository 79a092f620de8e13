"""The collections of a soak run."""
from collections.abc import Callable
from typing import Any

Doc = dict[str, Any]
Dump = dict[str, dict[Any, Doc]]  # collection -> _id -> document
Step = Callable[[], None]

SHARDS = ["s1", "s2", "s3"]
ACCOUNTS, BALANCE, GROUP, GROUPS, ITEMS, STILL, SPREAD = 30, 100, 40, 4, 150, 3000, 50
STUCK_SECONDS = 90
KEYS: list[Doc] = [{"a": 1}, {"a": "hashed"}, {"_id": 1}, {"_id": "hashed"}, {"b": 1, "a": 1}]
SHARDED = ["accounts", "ledger", "counters", "items", "still", "seats", "expiring", "products", "members", "lists", "rows", "invoices",
           "outbox", "handles"]
UNSHARDED = ["names", "sums", "report", "log", "users", "tickets"]
RACED = ["users", "handles"]  # they have global indexes, and users is spread
CASELESS = {"locale": "en", "strength": 2}
MEMBER_SCHEMA = {"required": ["team", "tickets"], "properties": {"rank": {"bsonType": "int", "minimum": 0}}}
# Further arguments of `terrane collection create`.
OPTIONS = {"members": ["--validator", {"$jsonSchema": MEMBER_SCHEMA}, "--collation", CASELESS, "--pre-images", "on"]}
INDEXES: list[tuple[str, Doc]] = [
    ("items", {"x": 1}), ("items", {"tags": 1}), ("items", {"x": -1, "tags": 1}), ("still", {"rank": 1}),
    ("still", {"tags": 1}), ("accounts", {"balance": 1}), ("counters", {"group": 1, "n": 1}),
    ("products", {"tags": 1}), ("products", {"price": -1, "tags": 1}), ("lists", {"length": 1}),
]


def key_of(number: int) -> Doc:
    """Names a document under each of KEYS."""
    return {"_id": number, "a": number * 7 % SPREAD, "b": number * 11 % SPREAD}


def still_document(number: int) -> Doc:
    return key_of(number) | {"rank": number * 37 % 500, "tags": [number % 9, 9 + number % 13], "pad": "." * 2500}
