"""Random inserts, updates, deletes and findAndModify commands. None changes a shard key."""
from typing import Any

import generate_data as data
from cases import COLLECTION
from generate_expressions import Expressions, safe
from generate_queries import Queries
from values import Document, long

TARGETS = ["state", "price", "name", "when", "ship", "ship.city", "ship.zip", "tags", "scores", "mixed", "absent", "extra.deep.x",
           "tags.1", "scores.5", "items.0.qty", "mixed.x"]


def _change(queries: Queries) -> tuple[str, str, Any]:
    """An operator, its path and its operand."""
    dice = queries.dice
    path = dice.choice(TARGETS)
    array = path if dice.chance(0.08) else dice.choice(data.ARRAY_PATHS)
    numeric = path if dice.chance(0.08) else dice.pick("price", "price", "ship.zip", "scores.0", "absent")
    elements = dice.several(lambda: queries.operand(array), 0, 3)
    order = {"qty": dice.pick(1, -1)} if array == "items" else dice.pick(1, -1)
    modifiers = dice.maybe(0.4, **{"$position": dice.randint(-3, 3), "$slice": dice.randint(-3, 3), "$sort": order})
    changes: list[tuple[str, str, Any]] = [
        ("$set", path, data.value(dice, path)),
        (dice.pick("$set", "$setOnInsert"), path, data.anything(dice)),
        ("$unset", path, ""),
        ("$rename", path, dice.pick("renamed", "name", "ship.note")),
        (dice.pick("$inc", "$mul"), numeric, data.number(dice)),
        dice.pick(("$inc", numeric, 1), ("$bit", "ship.zip", {dice.pick("and", "or", "xor"): dice.pick(6, long(3))})),
        (dice.pick("$min", "$max"), path, queries.operand(path)),
        (dice.pick("$push", "$addToSet", "$pull"), array, queries.operand(array)),
        ("$push", array, {"$each": elements, **modifiers}),
        ("$addToSet", array, {"$each": elements}),
        ("$pull", array, queries.on_element(array)),
        dice.pick(("$pullAll", array, elements), ("$pop", array, dice.pick(1, -1)))]
    return dice.choice(changes)


def _of_elements(queries: Queries, query: Document) -> Document:
    dice = queries.dice
    array, rest = dice.pick(("scores", ""), ("tags", ""), ("items", ".qty"))
    which = dice.pick("$", "$[]", "$[it]")
    operator = dice.pick("$set", "$unset", "$max", "$set" if array == "tags" else "$inc")
    statement: Document = {"q": query, "u": {operator: {f"{array}.{which}{rest}": data.element(dice, array + rest)}}}
    if which == "$":  # with conditions on several arrays, its meaning is not defined
        statement["q"] = {**{name: query[name] for name in query if name in data.SCALAR_PATHS},
                          **dice.pick({array: {"$elemMatch": queries.on_element(array)}}, {array + rest: data.element(dice, array + rest)})}
    elif dice.chance(0.9):
        statement["q"] = {**query, array: {"$type": "array"}}
    if which == "$[it]":
        statement["arrayFilters"] = [{"it" + rest: queries.comparison(array + rest)}]
    return statement


def _statement(queries: Queries, query: Document) -> Document:
    dice = queries.dice
    if dice.chance(0.15):
        return _of_elements(queries, query)
    if dice.chance(0.12):
        stage = {"$set": {dice.pick("price", "absent", "ship.note"): dice.pick(safe(dice), Expressions(dice, 1).any())}}
        return {"q": query, "u": [stage, *dice.pick([], [{"$unset": dice.pick("name", "items.qty", "mixed.x")}])]}
    changes = dice.several(lambda: _change(queries), 1, 3)
    if dice.chance(0.9):  # avoids most conflicts
        changes = list({change[1].split(".")[0]: change for change in changes}.values())
    modifiers: Document = {}
    for operator, path, operand in changes:
        modifiers.setdefault(operator, {})[path] = operand
    return {"q": query, "u": modifiers}


def _target(queries: Queries) -> Document:
    """A stored document or a new one."""
    dice = queries.dice
    return dice.choice(queries.documents) if dice.chance(0.75) else data.document(dice, dice.randint(20, 29), dice.randint(15, 40))


def _key(queries: Queries, target: Document) -> Document:
    return {name: target[name] for name in ("_id", *queries.shard_key)}


def _of_one(queries: Queries) -> Document:
    dice = queries.dice
    target = _target(queries)
    key = _key(queries, target)
    upsert = dice.maybe(0.2 if target in queries.documents else 0.9, upsert=True)
    if dice.chance(0.1):
        return {"q": key, "u": {**data.document(dice, None, dice.randint(10, 40)), **key}, **upsert}
    if not queries.shard_key and dice.chance(0.03):
        return {"q": key, "u": {"$set": {dice.pick("_id", "serial"): dice.randint(0, 12)}}}
    if not upsert and dice.chance(0.15):
        key = {"serial": target["serial"]}
    return {**_statement(queries, {**(queries.filter(0) if dice.chance(0.25) else {}), **key}), **upsert}


def update(queries: Queries) -> Document:
    statement = {**_statement(queries, queries.filter()), "multi": True} if queries.dice.chance(0.25) else _of_one(queries)
    return {"update": COLLECTION, "updates": [statement]}


def delete(queries: Queries) -> Document:
    statement = queries.dice.pick({"q": queries.filter(), "limit": 0}, {"q": _key(queries, _target(queries)), "limit": 1})
    return {"delete": COLLECTION, "deletes": [statement]}


def insert(queries: Queries) -> Document:
    dice = queries.dice
    documents = [dice.choice(queries.documents) if dice.chance(0.2) else data.document(dice, 20 + number, 18 + number)
                 for number in range(dice.randint(1, 4))]
    return {"insert": COLLECTION, "documents": documents, "ordered": dice.chance(0.5)}


def find_and_modify(queries: Queries) -> Document:
    dice = queries.dice
    statement = _of_one(queries) if dice.chance(0.6) else {**_statement(queries, queries.wide_filter()), "sort": queries.sort()}
    command = {"findAndModify": COLLECTION, "query": statement.pop("q"), **dice.maybe(0.3, fields=queries.projection())}
    if dice.chance(0.15):
        return {**command, "sort": queries.sort(), "remove": True}
    return {**command, "update": statement.pop("u"), **statement, **dice.maybe(0.5, new=True)}
