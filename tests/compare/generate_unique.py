"""Unique indexes of all kinds, and commands that look up their values or compete for them."""
import itertools
from typing import Any

import generate_data as data
from cases import COLLECTION, SESSION
from generate_data import Dice
from generate_queries import Queries
from values import Document, decimal, long, text

CASELESS = {"locale": "en", "strength": 2}
# For each field: its values, in groups that an index may take for equal.
_NAMES: list[list[Any]] = [[name, name, name.upper()] for name in ("köln", "x" * 1100, "x" * 1100 + "y", *"abcdefghijklmno")]
_CODES: list[list[Any]] = [*([n, n, float(n), long(n), decimal(f"{n}.0")] for n in range(1, 11)), [0, -0.0], [2.5, decimal("2.50")],
                           [long(2**53), 2.0**53], [long(2**53 + 1)], ["1"], [True], [{"x": 1}, {"x": 1.0}], [data.DATES[0]]]
GROUPS: dict[str, list[list[Any]]] = {"mail": _NAMES, "code": _CODES, "aliases": _NAMES + _CODES, "links": _CODES,
                                      "seat": _CODES[:4], "region": [[n] for n in range(5)], "state": [["open"], ["paid"]]}
_FIRST_OF_GROUP = {text(one): text(group[0]) for group in _NAMES + _CODES for one in group}
KEYS = [["mail"], ["mail"], ["code"], ["aliases"], ["links.to"], ["region", "seat"], ["seat", "mail"], ["seat", "aliases"]]


def _field(path: str) -> str:
    return path.split(".")[0]


def _element(dice: Dice, field: str) -> Any:
    value = dice.choice(dice.choice(GROUPS[field]))
    return {"to": value} if field == "links" else value


def _value(dice: Dice, field: str) -> Any:
    if field not in ("region", "state") and dice.chance(0.04):
        return None
    if field in ("aliases", "links") and dice.chance(0.9):
        return [_element(dice, field) for _ in range(dice.pick(0, 1, 1, 1, 2, 2, 3))]
    return _element(dice, field)


def _fields(dice: Dice) -> Document:
    return {field: _value(dice, field) for field in GROUPS if dice.chance(0.9)}


def _elements(document: Document, path: str) -> list[Any]:
    value = document.get(_field(path))
    elements = (value or [None]) if isinstance(value, list) else [value]
    return [element and element["to"] for element in elements] if "." in path else elements


def _entries(document: Document, index: Document) -> set[tuple[str, ...]]:
    """Documents that have none in common can both be in the index."""
    if index.get("sparse") and not document.keys() & set(map(_field, index["key"])):
        return set()
    if "state" in index.get("partialFilterExpression", {}) and document["state"] != "open":
        return set()
    parts = ([_FIRST_OF_GROUP.get(one, one) for one in map(text, _elements(document, path))] for path in index["key"])
    return set(itertools.product([index["name"]], *parts))


def indexes(dice: Dice) -> list[Document]:
    chosen: dict[str, Document] = {}
    for paths in dice.sample(KEYS, dice.pick(1, 1, 2, 2, 3)):
        partial = dice.pick({"state": "open"}, {"state": "open"}, {paths[-1]: {"$exists": True}})
        chosen["_".join(paths)] = {"key": {path: dice.pick(1, 1, -1) for path in paths}, "unique": True,
                                   **dice.pick({}, {"sparse": True}, {"partialFilterExpression": partial}),
                                   **dice.maybe(0.4 if paths[-1] in ("mail", "aliases") else 0, collation=CASELESS)}
    return [*({"name": name, **index} for name, index in chosen.items()), *data.indexes(dice, "spread")[:1]]


def documents(dice: Dice, all_indexes: list[Document]) -> list[Document]:
    chosen: list[Document] = []
    taken: set[tuple[str, ...]] = set()
    for plain in data.documents(dice):
        for document in (plain | _fields(dice) for _ in range(5)):
            entries = {entry for index in all_indexes if index.get("unique") for entry in _entries(document, index)}
            if not entries & taken:
                taken |= entries
                chosen.append(document)
                break
    return chosen


def _index(queries: Queries) -> Document:
    return queries.dice.choice([index for index in queries.indexes if index.get("unique")])


def _new_id(dice: Dice) -> Any:
    """In any chunk, and sometimes in use."""
    return dice.randrange(14) + dice.pick(0, 0.25, 0.25, 0.75, 0.75)


def _by_value(queries: Queries, name: str, loose: bool = False) -> Document:
    """A filter under `name`, perhaps with a collation. Unless it is `loose`, it mostly names one entry of a unique index."""
    dice, index = queries.dice, _index(queries)
    holder = dice.choice(queries.documents) if dice.chance(0.6) else _fields(dice)
    query = {path: dice.choice(_elements(holder, path)) for path in index["key"]}
    if "state" in index.get("partialFilterExpression", {}) and dice.chance(0.8):
        query["state"] = "open"
    if loose and dice.chance(0.5):
        path = dice.choice(list(index["key"]))
        some = [query[path], *dice.several(lambda: queries.operand(path), 0, 3)]
        query[path] = dice.pick({"$eq": some[0]}, {"$in": some}, {"$in": some}, {"$all": some[:2]}, {"$elemMatch": {"$eq": some[0]}},
                                {"$ne": some[0]}, None, holder.get(path, []))
    if loose and dice.chance(0.15):
        query = {dice.pick("$or", "$and"): [query, _by_value(queries, name)[name]]}
    return {name: query | dice.maybe(0.1, serial={"$lt": 10}), **dice.maybe(0.6 if "collation" in index else 0.1, collation=CASELESS)}


def _by_id(queries: Queries) -> Document:
    return {"q": {"_id": queries.dice.choice(queries.documents)["_id"] if queries.dice.chance(0.8) else _new_id(queries.dice)}}


def _change(queries: Queries) -> Document:
    """Of one field. Whether it makes a duplicate among several documents does not depend on their order."""
    dice, index = queries.dice, _index(queries)
    field = _field(dice.choice([*index["key"], *index.get("partialFilterExpression", {})]))
    changes: list[Document] = [{"$set": {field: _value(dice, field)}}] * 4 + [{"$unset": {field: ""}}, {"$inc": {"visits": 1}}]
    return dice.choice(changes)


def _of_one(queries: Queries) -> Document:
    dice = queries.dice
    statement = (_by_id(queries) if dice.chance(0.5) else _by_value(queries, "q")) | dice.maybe(0.35, upsert=True)
    if "_id" in statement["q"] and dice.chance(0.25):
        return statement | {"u": dice.pick(_fields(dice), [{"$set": {"mail": "$code", "code": "$mail"}}])}
    change = _change(queries)
    if (array := _field(list(_index(queries)["key"])[-1])) in ("aliases", "links") and dice.chance(0.5):
        change = dice.pick({dice.pick("$push", "$addToSet"): {array: _element(dice, array)}}, {"$pop": {array: dice.pick(1, -1)}},
                           {"$push": {array: {"$each": [_element(dice, array)], "$slice": -2}}})
    if "upsert" in statement:
        named = {*map(_field, statement["q"]), *next(iter(change.values()))}
        change["$setOnInsert"] = {name: value for name, value in {"_id": _new_id(dice), **_fields(dice)}.items() if name not in named}
    return statement | {"u": change}


def _session(dice: Dice, retryable: bool = True) -> Document:
    return dict(dice.pick({}, {}, {SESSION: "transaction"}, *[{SESSION: "retryable"} if retryable else {}] * 2))


def _bulk(dice: Dice, verb: str, part: str, statements: list[Document]) -> Document:
    return {verb: COLLECTION, part: statements[:dice.pick(1, 1, 2, 3, 6)], "ordered": dice.chance(0.5), **_session(dice)}


def _look_up(queries: Queries) -> Document:
    dice = queries.dice
    options = _by_value(queries, "q", loose=True)
    query = options.pop("q")
    stages = dice.pick([], [{"$count": "n"}], [{"$sort": {"_id": -1}}, {"$limit": 1}])
    return dict(dice.pick(
        {"find": COLLECTION, "filter": query, **_session(dice, retryable=False)},
        {"find": COLLECTION, "filter": query, "sort": {"_id": 1}, "limit": 1},
        {"aggregate": COLLECTION, "pipeline": [{"$match": query}, *stages], "cursor": {}, **_session(dice, retryable=False)},
        dice.pick({"count": COLLECTION, "query": query}, {"distinct": COLLECTION, "key": "serial", "query": query})), **options)


def _insert(queries: Queries) -> Document:
    dice = queries.dice
    return _bulk(dice, "insert", "documents", [{"_id": _new_id(dice), **_fields(dice)} for _ in range(6)])


def _update(queries: Queries) -> Document:
    return _bulk(queries.dice, "update", "updates", [_of_one(queries) for _ in range(6)])


def _update_many(queries: Queries) -> Document:
    dice = queries.dice
    fresh = [{"$set": {dice.pick("mail", "code", "seat", "aliases"): {"$add": ["$serial", 100]}}}]
    statement = dice.pick(_by_value(queries, "q", loose=True), {"q": {"serial": {"$lt": dice.randrange(20)}}})
    statement |= {"u": fresh if dice.chance(0.3) else _change(queries), "multi": True}
    return {"update": COLLECTION, "updates": [statement], **_session(dice, retryable=False)}


def _delete(queries: Queries) -> Document:
    if queries.dice.chance(0.3):
        return {"delete": COLLECTION, "deletes": [_by_value(queries, "q", loose=True) | {"limit": 0}]}
    return _bulk(queries.dice, "delete", "deletes", [_by_value(queries, "q") | {"limit": 1} for _ in range(3)])


def _find_and_modify(queries: Queries) -> Document:
    dice = queries.dice
    command = {"findAndModify": COLLECTION, **_session(dice)}
    if dice.chance(0.3):
        action = dice.pick({"remove": True}, {"update": _change(queries)})
        return {**command, **_by_value(queries, "query", loose=True), "sort": {"serial": dice.pick(1, -1)}, **action}
    statement = _of_one(queries)
    return {**command, "query": statement.pop("q"), "update": statement.pop("u"), **statement, "new": dice.chance(0.5)}


SHARES = {_look_up: 70, _insert: 30, _update: 55, _update_many: 15, _delete: 10, _find_and_modify: 20}
