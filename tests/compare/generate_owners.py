"""Commands that search by the field of a spread, and that change it, remove it or make it an array."""
from typing import Any

import generate_data as data
from cases import COLLECTION, SESSION
from generate_data import Dice
from generate_queries import Queries
from generate_unique import CASELESS
from values import Document, decimal, long, regex

FIELD = "owner"
_VALUES: list[Any] = [1, 1, 1.0, long(1), 2, 2, decimal("2.0"), 3, "ann", "Ann", "bo", None, {"x": 1}, {"x": [1]}, data.DATES[0]]


def _value(dice: Dice) -> Any:
    return dice.several(lambda: dice.choice(_VALUES), 0, 2) if dice.chance(0.12) else dice.choice(_VALUES)


def with_owners(dice: Dice, documents: list[Document]) -> list[Document]:
    return [document | dice.maybe(0.85, owner=_value(dice)) for document in documents]


def _filter(queries: Queries) -> Document:
    dice = queries.dice
    some = dice.several(lambda: _value(dice), 1, 3)
    condition = dice.pick(some[0], some[0], some[0], {"$in": some}, {"$in": some}, {"$all": some[:2]}, {"$ne": some[0]}, regex("^a", "i"),
                          {"$gte": 1, "$lt": 2}, {"$gt": 1, "$lt": 2}, {"$exists": False}, {"$eq": some[0], "$in": some[1:]})
    return {FIELD: condition, **dice.pick({}, {}, {}, {"serial": {"$lt": 10}}, {"_id": {"$gt": 4}})}


def _change(dice: Dice) -> Any:
    """No document makes it fail, and a second application would show."""
    count = {"$inc": {"visits": 1}}
    by_stages = [{"$set": {FIELD: dice.pick("$region", ["$serial"], "$$REMOVE"), "visits": {"$add": [{"$ifNull": ["$visits", 0]}, 1]}}}]
    return dice.pick({"$set": {FIELD: _value(dice)}, **count}, {"$set": {FIELD: _value(dice)}, **count}, {"$unset": {FIELD: ""}, **count},
                     {"$rename": {FIELD: "former"}}, {"$max": {FIELD: 2}}, by_stages, count)


def _session(dice: Dice, retryable: bool = False) -> Document:
    return dict(dice.pick({}, {}, {SESSION: "transaction"}, {SESSION: "retryable"} if retryable else {}))


def _read(queries: Queries) -> Document:
    dice, query = queries.dice, _filter(queries)
    stages = dice.pick([], [{"$group": {"_id": None, "n": {"$sum": 1}}}], [{"$sort": {"serial": -1}}, {"$limit": 2}])
    return dict(dice.pick({"find": COLLECTION, "filter": query, "batchSize": 2, **_session(dice)},
                          {"find": COLLECTION, "filter": query, "sort": {"_id": dice.pick(1, -1)}, "skip": dice.pick(0, 1), "limit": 2},
                          {"aggregate": COLLECTION, "pipeline": [{"$match": query}, *stages], "cursor": {}},
                          {"count": COLLECTION, "query": query}), **dice.maybe(0.15, collation=CASELESS))


def _of_one(queries: Queries) -> Document:
    dice = queries.dice
    target = dice.choice(queries.documents) if dice.chance(0.8) else {"_id": dice.randint(20, 24)}
    query = {"_id": target["_id"], **dice.pick({}, {FIELD: target.get(FIELD)}, {FIELD: _value(dice)})}
    replacement = {name: value for name, value in target.items() if name != FIELD} | dice.maybe(0.7, owner=_value(dice))
    return {"q": query, "u": replacement if dice.chance(0.2) else _change(dice), **dice.maybe(0.3, upsert=True)}


def _update(queries: Queries) -> Document:
    dice = queries.dice
    return {"update": COLLECTION, "updates": dice.several(lambda: _of_one(queries), 1, 3), **_session(dice, retryable=True)}


def _update_many(queries: Queries) -> Document:
    dice = queries.dice
    statements = dice.several(lambda: {"q": dice.pick({}, _filter(queries), _filter(queries)), "u": _change(dice), "multi": True}, 1, 2)
    return {"update": COLLECTION, "updates": statements, **_session(dice)}


def _find_and_modify(queries: Queries) -> Document:
    dice = queries.dice
    action = dice.pick({"remove": True}, *[{"update": _change(dice), "new": dice.chance(0.5)}] * 3)
    return {"findAndModify": COLLECTION, "query": _filter(queries), "sort": {"serial": dice.pick(1, -1)}, **action,
            **_session(dice, retryable=True)}


def _delete(queries: Queries) -> Document:
    return {"delete": COLLECTION, "deletes": [{"q": _filter(queries), "limit": 0}], **_session(queries.dice)}


def _insert(queries: Queries) -> Document:
    """The `_id` may be in use, under another owner."""
    dice = queries.dice
    return {"insert": COLLECTION, "documents": [{"_id": dice.randrange(16), FIELD: _value(dice)}], **_session(dice, retryable=True)}


SHARES = {_read: 100, _update: 80, _update_many: 50, _find_and_modify: 30, _delete: 10, _insert: 20}
