"""Judges Terrane's answer by MongoDB's. The order of fields and the types of numbers do not count, and numbers have nine digits."""
import collections
import dataclasses
import datetime
from typing import Any, Callable, Iterable, Iterator, Literal, Mapping

import bson
from servers import Command

Rows = list[Any]  # of RawBSONDocument
STARTED = datetime.datetime.utcnow() - datetime.timedelta(minutes=1)
REPLY_FIELDS = ("n", "nModified", "upserted", "value", "values", "lastErrorObject")
CUTS = {"$skip", "$limit"}
ROW_BY_ROW = {"$project", "$set", "$addFields", "$unset", "$lookup", "$replaceRoot", "$replaceWith"}
UNORDERED_ARRAYS = {"distinct", "$addToSet", "$graphLookup", "$lookup", "$setUnion", "$setIntersection", "$setDifference"}
BY_DISTANCE = {"$near", "$nearSphere", "$geoNear"}


@dataclasses.dataclass(frozen=True)
class Verdict:
    kind: Literal["equal", "not compared", "different"]
    detail: str = ""


EQUAL = Verdict("equal")


def worst(verdicts: Iterable[Verdict]) -> Verdict:
    return max(verdicts, key=lambda verdict: ("equal", "not compared", "different").index(verdict.kind), default=EQUAL)


def field_names(value: Any) -> Iterator[str]:
    """At all depths."""
    if isinstance(value, dict):
        yield from value
        value = list(value.values())
    if isinstance(value, list):
        for item in value:
            if isinstance(item, (dict, list)):
                yield from field_names(item)


def canonical(value: Any, sort_arrays: bool = False) -> str:
    """Equal for equal values. The ObjectIds and times that a server has made during this run are all alike."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{name}: {canonical(value[name], sort_arrays)}" for name in sorted(value)) + "}"
    if isinstance(value, list):
        items = [canonical(item, sort_arrays) for item in value]
        return "[" + ", ".join(sorted(items) if sort_arrays else items) + "]"
    if isinstance(value, bson.Decimal128):
        return f"{float(value.to_decimal()):.9g}"
    if isinstance(value, float):
        rounded = value if value.is_integer() and abs(value) <= 2**53 else float(f"{value:.9g}")
        return str(int(rounded)) if rounded.is_integer() else repr(rounded)
    if isinstance(value, bson.Int64):
        return str(int(value))
    if isinstance(value, bson.ObjectId) and value.generation_time.replace(tzinfo=None) >= STARTED:
        return "a new ObjectId"
    if isinstance(value, datetime.datetime) and STARTED <= value <= datetime.datetime.utcnow():
        return "now"
    return repr(value)


def _bag(rows: Rows, sort_arrays: bool) -> collections.Counter[str]:
    return collections.Counter(canonical(bson.decode(row.raw), sort_arrays) for row in rows)


def compare_unordered(ours: Rows, theirs: Rows, sort_arrays: bool = False) -> Verdict:
    shared = {row.raw for row in ours} & {row.raw for row in theirs}
    if len(shared) == len(ours) == len(theirs):
        return EQUAL
    our_bag, their_bag = _bag(ours, sort_arrays), _bag(theirs, sort_arrays)
    if our_bag == their_bag:
        return EQUAL
    only_ours, only_theirs = (min(bag, default="nothing") for bag in (our_bag - their_bag, their_bag - our_bag))
    return Verdict("different", f"Terrane has {len(ours)} rows, MongoDB {len(theirs)}; "
                                f"only Terrane has {only_ours:.300}; only MongoDB has {only_theirs:.300}")


def _stages(command: Command) -> list[Any]:
    """Of an aggregation, or those that do the same as a find."""
    if "aggregate" in command:
        return list(command["pipeline"])
    return [{f"${name}": command[name]} for name in ("sort", "skip", "limit") if command.get(name)]


def _tail_start(stages: list[Any]) -> int:
    """Where the last stages begin that only order, cut and reshape rows."""
    start = len(stages)
    while start and next(iter(stages[start - 1])) in CUTS | ROW_BY_ROW | {"$sort"}:
        start -= 1
    return start


def _sort_keys(rows: Rows, sort: Mapping[str, Any]) -> list[str] | None:
    """None if the rows do not show by what they are sorted."""
    keys = []
    for row in rows:
        for path in sort:
            value = row
            for name in path.split("."):
                value = value.get(name) if isinstance(value, Mapping) else None
            if value is None or isinstance(value, list):
                return None
            keys.append(canonical(bson.decode(value.raw) if isinstance(value, Mapping) and hasattr(value, "raw") else value))
    return keys


def _without_cuts(command: Command, ours: Rows) -> Command:
    """The query for all rows from which the command may choose, as far as they have an _id of `ours`."""
    if "find" in command:
        return {name: value for name, value in command.items() if name not in ("sort", "skip", "limit", "singleBatch")}
    stages = _stages(command)
    start = _tail_start(stages)
    stages[start:] = [stage for stage in stages[start:] if next(iter(stage)) in ROW_BY_ROW]
    if all("_id" in row for row in ours):
        stages.append({"$match": {"_id": {"$in": [row["_id"] for row in ours]}}})
    return {**command, "pipeline": stages}


def _compare_rows(command: Command, ours: Rows, theirs: Rows, ask_mongodb: Callable[[Command], Rows]) -> Verdict:
    names = set(field_names(dict(command)))
    stages, sort_arrays = _stages(command), bool(names & UNORDERED_ARRAYS)
    start = _tail_start(stages)
    verdict = compare_unordered(ours, theirs, sort_arrays)
    if verdict != EQUAL:
        if len(ours) != len(theirs):
            return verdict
        if "$sample" in names:
            return Verdict("not compared", "$sample")
        if any(CUTS & set(stage) for stage in stages[:start]):
            return Verdict("not compared", "a limit before other stages")
        if not any(CUTS & set(stage) for stage in stages[start:]):
            return verdict
        # A limit may cut through ties. Each of Terrane's rows must still be right, and have the right sort key.
        wrong = _bag(ours, sort_arrays) - _bag(ask_mongodb(_without_cuts(command, ours)), sort_arrays)
        if wrong:
            return Verdict("different", f"even without the limit, MongoDB does not have {min(wrong):.300}")
    sort = next((stage["$sort"] for stage in reversed(stages[start:]) if "$sort" in stage), None)
    if sort is None and not names & BY_DISTANCE:
        return EQUAL
    if all(_bag([our], sort_arrays) == _bag([their], sort_arrays) for our, their in zip(ours, theirs)):
        return EQUAL
    our_keys, their_keys = (_sort_keys(rows, sort) if sort and "collation" not in command else None for rows in (ours, theirs))
    if our_keys is None or their_keys is None:
        return Verdict("not compared", "ties in an order that the rows do not show")
    for our, their in zip(our_keys, their_keys):
        if our != their:
            return Verdict("different", f"Terrane has the sort key {our:.300} where MongoDB has {their:.300}")
    return EQUAL


def compare(command: Command, ours: Rows, theirs: Rows, ask_mongodb: Callable[[Command], Rows]) -> Verdict:
    if [row.raw for row in ours] == [row.raw for row in theirs]:
        return EQUAL
    if "find" in command or "aggregate" in command:
        return _compare_rows(command, ours, theirs, ask_mongodb)
    replies = [{name: value for name, value in bson.decode(rows[0].raw).items() if name in REPLY_FIELDS} for rows in (ours, theirs)]
    if not any(replies):
        return Verdict("not compared", "the answer describes the server")
    our, their = (canonical(reply, "distinct" in command) for reply in replies)
    return EQUAL if our == their else Verdict("different", f"Terrane answers {our:.300}, MongoDB {their:.300}")
