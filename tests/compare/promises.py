"""What MongoDB promises about the answer to a case. Generator and shrinker drop cases that have several right answers."""
from dataclasses import dataclass, field
from typing import Any

from cases import LAYOUTS, UNIQUE_FIELDS, Case
from values import Document, fields_within, is_document, operators

SETS = {"$addToSet", "$setUnion", "$setIntersection", "$setDifference"}
PICKS_AMONG_EQUALS = {"$min", "$max", "$minN", "$maxN"}
NEEDS_ORDER = {"$first", "$last", "$firstN", "$lastN", "$push", "$mergeObjects"}
INEXACT = {"$stdDevPop", "$stdDevSamp", "$exp", "$ln", "$log10", "$log", "$sin", "$cos", "$atan", "$atan2", "$tanh"}
# Values of these fields that sort as equal are the same.
PLAIN_FIELDS = ("region", "state")


class Undefined(Exception):
    """The answer depends on the order in which the server reads the documents."""


@dataclass
class Promises:
    field_order: bool = True
    # Names of fields in the answer:
    unordered: set[str] = field(default_factory=lambda: {"values", "removed", "stored"})  # arrays in any order
    by_value: set[str] = field(default_factory=lambda: {"values", "keyValue"})  # 1 and 1.0 are both right
    rounded: set[str] = field(default_factory=set)  # the last digits depend on the algorithm


def _need(condition: object) -> None:
    if not condition:
        raise Undefined


def _is_total(sort: Document, unique: set[str]) -> bool:
    return bool(unique & sort.keys())


def _pins(query: Document, name: str) -> bool:
    return query.get(name) is not None and not operators(query[name])


def _names_an_entry(query: Document, collation: Document | None, index: Document) -> bool:
    """Whether the unique index lets at most one document match."""
    within = all(query.get(name) == condition or condition == {"$exists": True} and name in index["key"]
                 for name, condition in index.get("partialFilterExpression", {}).items())
    pinned = all(_pins(query, name) and not isinstance(query[name], list) for name in index["key"])
    return within and pinned and collation in (None, index.get("collation"))


def _note_accumulators(outputs: Document, ordered: bool, unique: set[str], promises: Promises) -> None:
    for name, accumulator in outputs.items():
        if name == "_id":
            continue
        _need(ordered or not NEEDS_ORDER & accumulator.keys())
        _need(all(_is_total(sort, unique) for option, sort in fields_within(accumulator) if option == "sortBy"))
        if PICKS_AMONG_EQUALS & accumulator.keys():
            promises.by_value.add(name)
        if {"$sum", "$avg"} & accumulator.keys():
            promises.rounded.add(name)


def _follow(pipeline: list[Document], ordered: bool, unique: set[str], promises: Promises) -> bool:
    """Returns whether the results have one order. `unique` has the fields by which a sort leaves no ties."""
    for stage in pipeline:
        (name, body), = stage.items()
        if name == "$sort":
            ordered = _is_total(body, unique)
        elif name in ("$skip", "$limit"):
            _need(ordered)
        elif name in ("$group", "$bucket", "$bucketAuto"):
            _note_accumulators(body if name == "$group" else body.get("output", {}), ordered and name == "$group", unique, promises)
            promises.by_value.add("_id")
            ordered = name != "$group"
            unique = {"_id"} if body.get("_id") in (None, *(f"${plain}" for plain in PLAIN_FIELDS)) else set()
        elif name == "$sortByCount":
            promises.by_value.add("_id")
            ordered, unique = False, set()
        elif name == "$setWindowFields":
            _need(_is_total(body["sortBy"], unique))
            _note_accumulators(body["output"], True, unique, promises)
            ordered = False
        elif name == "$lookup":
            if not _follow(body.get("pipeline", []), False, set(UNIQUE_FIELDS), promises):
                promises.unordered.add(body["as"])
        elif name == "$facet":
            promises.unordered.update([output for output, inner in body.items() if not _follow(inner, ordered, unique, promises)])
        elif name == "$unionWith":
            _follow(body.get("pipeline", []), False, set(UNIQUE_FIELDS), promises)
            ordered, unique = False, set()
        elif name in ("$set", "$addFields", "$unset"):
            unique = unique - ({body} if isinstance(body, str) else set(body))
        elif name == "$project":
            unique = unique & ({"_id"} - body.keys())
        elif name != "$match":
            unique = set()
    return ordered


def _check_write(case: Case, statement: Document, query: Document, many: bool, unique: set[str], promises: Promises) -> None:
    by_value = any(_names_an_entry(query, statement.get("collation"), index) for index in case.unique_indexes)
    _need(many or by_value or any(_pins(query, name) for name in UNIQUE_FIELDS) or _is_total(statement.get("sort", {}), unique))
    if statement.get("upsert"):
        on_insert = dict(fields_within(statement)).get("$setOnInsert", {})
        _need(_pins(query, "_id") or "_id" in on_insert)  # or the server invents one
        _need(all(_pins(query, name) for name in LAYOUTS[case.layout].key))
        if sum(not name.startswith(("$", "_id")) for name, _ in fields_within(query)) > 1:
            promises.field_order = False  # MongoDB copies the fields of the filter in an order that varies


def _derive(case: Case) -> Promises:
    command, promises = case.command, Promises()
    _need(all(name in document for document in case.documents for name in ("_id", *LAYOUTS[case.layout].key)))
    unique = {name for name in UNIQUE_FIELDS if sum(name not in document for document in case.documents) <= 1}
    ordered = True
    if case.verb == "find":
        sort = command.get("sort", {})
        ties_look_alike = sort and sort.keys() <= set(PLAIN_FIELDS) and command.get("projection") == {"_id": 0, **dict.fromkeys(sort, 1)}
        ordered = _is_total(sort, unique) or bool(ties_look_alike)
        _need(ordered or not command.keys() & {"skip", "limit"})
    elif case.verb == "aggregate":
        ordered = _follow(command["pipeline"], False, unique, promises)
    elif case.verb == "findAndModify":
        _check_write(case, command, command.get("query", {}), False, unique, promises)
    elif case.verb == "insert":
        _need(all(name in document for document in command["documents"] for name in ("_id", *LAYOUTS[case.layout].key)))
    for statement in command.get("updates", command.get("deletes", [])):
        _check_write(case, statement, statement["q"], statement.get("multi") or statement.get("limit") == 0, unique, promises)
    if not ordered:
        promises.unordered.add("documents")
    if not case.writes:
        _note_computed_fields(case, promises)
    return promises


def _note_computed_fields(case: Case, promises: Promises) -> None:
    indexed = {path for key in (LAYOUTS[case.layout].key, *(index["key"] for index in case.indexes)) for path in key}
    for name, value in fields_within(case.command):
        if not is_document(value):
            continue
        if SETS & value.keys():
            promises.unordered.add(name)
            promises.by_value.add(name)
        if INEXACT & value.keys():
            promises.rounded.add(name)
        if name in ("projection", "$project") and _kept(value) and _kept(value) <= indexed:
            promises.field_order = False  # MongoDB may answer from an index alone, in the order of its fields


def _kept(projection: dict[str, Any]) -> set[str]:
    return {path for path, choice in projection.items() if choice == 1}


def promises_of(case: Case) -> Promises | None:
    """None if the case has several right answers, or is too malformed to tell."""
    try:
        return _derive(case)
    except (Undefined, AttributeError, KeyError, TypeError, ValueError):
        return None
