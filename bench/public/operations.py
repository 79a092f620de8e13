"""Turns the operations of a mongo-perf case, which are written for the shell's benchRun with one thread, into commands."""
import collections
import datetime
import itertools
import random
import string
from typing import Any, Callable

import bson
from answers import field_names
from servers import Command

COLLECTION = "c"  # as in export_cases.js
MOST_ALIKE = 2  # operations in a repetition, if all are of one kind; the list continues in the next
CLOCK_START = datetime.datetime(2021, 1, 1)  # after all times of export_cases.js
# Most pipelines have an internal stage of MongoDB, so that their last $skip cannot spare the work before it. Both servers get
# this public stage in its place, which also passes whole documents, and which a $skip cannot move across.
BARRIER = {"$redact": "$$KEEP"}


def _command(op: dict[str, Any]) -> Command:
    kind, query = op["op"], op.get("query", {})
    if kind == "command":
        return dict(op["command"])
    if kind == "insert":
        return {"insert": COLLECTION, "documents": op["doc"] if isinstance(op["doc"], list) else [op["doc"]]}
    if kind == "update":
        update = {"q": query, "u": op["update"], "multi": op.get("multi", False), "upsert": op.get("upsert", False)}
        return {"update": COLLECTION, "updates": [update]}
    if kind == "remove":
        return {"delete": COLLECTION, "deletes": [{"q": query, "limit": 0 if op.get("multi", True) else 1}]}
    if kind not in ("find", "findOne"):
        raise ValueError(f"mongo-perf has an unknown operation: {kind}")
    options = {"projection": op.get("filter"), "sort": op.get("sort"), **{name: int(op.get(name, 0)) for name in ("skip", "limit")}}
    if kind == "findOne":
        options.update(limit=1, singleBatch=True)
    return {"find": COLLECTION, "filter": query, **{name: value for name, value in options.items() if value}}


class Operations:
    def __init__(self, ops: list[dict[str, Any]]) -> None:
        self._random = random.Random(1)
        self._variables: dict[str, Any] = {}
        self._sequences: collections.Counter[float] = collections.Counter()
        self._ticks = itertools.count()
        ops = [op for op in ops if op["op"] != "nop"]
        self.count = min(len(ops), MOST_ALIKE) if len({op["op"] for op in ops}) == 1 else len(ops)
        self.writes = any(op["op"] in ("insert", "update", "remove") or {"findAndModify", "$out", "$merge"} & set(field_names(op))
                          for op in ops)
        self._ops = itertools.cycle(map(self._maker, ops))

    def repetition(self) -> list[Command]:
        commands = []
        for op in (make() for make in itertools.islice(self._ops, self.count)):
            if op["op"] == "let":
                self._variables[op["target"]] = op["value"]
            else:
                commands.append(_command(op))
        return commands

    def _maker(self, op: dict[str, Any]) -> Callable[[], Any]:
        """An operation without templates is expanded only once, since it may be large."""
        if any(name.startswith("#") for name in field_names(op)):
            return lambda: self._expand(op)
        expanded = self._expand(op)
        return lambda: expanded

    def _expand(self, value: Any) -> Any:
        if isinstance(value, str) and value.startswith("#B_COLL"):
            return COLLECTION + value.removeprefix("#B_COLL")
        if isinstance(value, list):
            return [self._expand(item) for item in value]
        if not isinstance(value, dict):
            return value
        if "$_internalInhibitOptimization" in value:
            return BARRIER
        if len(value) == 1 and next(iter(value)).startswith("#"):
            return self._template(*next(iter(value.items())))
        return {name: self._expand(item) for name, item in value.items()}

    def _template(self, name: str, argument: Any) -> Any:
        if name in ("#RAND_INT", "#RAND_INT_PLUS_THREAD"):
            least, bound, factor, *_ = *map(int, argument), 1
            return self._random.randrange(least, max(bound, least + 1)) * factor
        if name == "#SEQ_INT":
            number = int(argument["start"] + argument["step"] * self._sequences[argument["seq_id"]])
            self._sequences[argument["seq_id"]] += 1
            return number % int(argument["mod"]) if "mod" in argument else number
        if name == "#RAND_STRING":
            return "".join(self._random.choices(string.ascii_letters + string.digits, k=int(argument[0])))
        if name == "#VARIABLE":
            return self._variables[argument]
        if name == "#OID":
            return bson.ObjectId(next(self._ticks).to_bytes(12, "big"))
        if name == "#CUR_DATE":
            return CLOCK_START + datetime.timedelta(milliseconds=next(self._ticks) + argument)
        raise ValueError(f"mongo-perf has an unknown template: {name}")
