"""Sends the same writes to MongoDB and Terrane, in and outside of transactions, and compares their change events."""
import base64
import contextlib
import itertools
import json
import uuid
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import generate_data as data
import generate_writes as writes
from cases import COLLECTION, Case
from connection import Connection
from generate_queries import Queries
from promises import promises_of
from servers import local_cluster, mongodb_uri
from values import Document, Scalar, long, text

WRITES_PER_COLLECTION = 100
SHARES = {writes.update: 13, writes.find_and_modify: 3, writes.delete: 1, writes.insert: 2}
# Each kind of difference that may occur, with its reason.
KNOWN = {
    "other documents": "The writes themselves have left other documents. That is so if one of several matches fails, because "
                       "Terrane takes them in the order of _id. `./dev compare` judges the writes.",
    "order of matches": "One statement has changed several documents. Terrane takes them in the order of _id, shard by shard.",
    "field that stays": "An operator such as $sort, $rename or $unset has left a field or an element as it was. MongoDB names it "
                        "all the same. If the whole document stays, Terrane has no event.",
}


def text_of(value: Any) -> str:
    """Tells types apart, but not the orders of fields."""
    return json.dumps(value, sort_keys=True)


class Watched:
    """A collection with its stream."""

    def __init__(self, connection: Connection, database: str) -> None:
        self.connection, self.database = connection, database
        self.session = {"id": Scalar({"$binary": {"base64": base64.b64encode(uuid.uuid4().bytes).decode(), "subType": "04"}})}
        self.transactions = 0
        self.require({"create": COLLECTION, "changeStreamPreAndPostImages": {"enabled": True}})
        self.require({"create": "marks"})
        options = {"fullDocument": "required", "fullDocumentBeforeChange": "whenAvailable", "showExpandedEvents": True}
        self.stream = self.require({"aggregate": 1, "pipeline": [{"$changeStream": options}], "cursor": {}})["cursor"]["id"]

    def require(self, command: Document) -> Document:
        return self.connection.require(self.database, command)

    def fill(self, documents: list[Document]) -> None:
        self.require({"delete": COLLECTION, "deletes": [{"q": {}, "limit": 0}]})
        if documents:
            self.require({"insert": COLLECTION, "documents": documents})
        self.events()

    def documents(self) -> list[Document]:
        return list(self.require({"find": COLLECTION, "sort": {"_id": 1}, "batchSize": 10_000})["cursor"]["firstBatch"])

    def send(self, commands: list[Document], in_transaction: bool) -> None:
        self.transactions += 1
        within = {"lsid": self.session, "txnNumber": long(self.transactions), "autocommit": False} if in_transaction else {}
        for command in commands:
            first = {"startTransaction": True} if in_transaction and command is commands[0] else {}
            self.connection.ask(self.database, {**command, **within, **first})
        if in_transaction:  # an error has aborted it
            self.connection.ask("admin", {"commitTransaction": 1, **within})

    def events(self) -> list[Document]:
        """Those since the last call. What differs between two servers is replaced by what must hold for it."""
        self.require({"insert": "marks", "documents": [{}]})
        events: list[Document] = []
        while not events or (events[-1]["operationType"], events[-1]["ns"]["coll"]) != ("insert", "marks"):
            events += self.require({"getMore": self.stream, "collection": "$cmd.aggregate"})["cursor"]["nextBatch"]
        events.pop()
        times = {text_of(event["clusterTime"]) for event in events if "lsid" in event}
        for event in events:
            event["clusterTime"] = len(times)
            if "lsid" in event:
                is_own = event["lsid"]["id"]["$binary"]["base64"] == self.session["id"]["$binary"]["base64"]
                event["lsid"] = {**event["lsid"], "id": is_own}
                event["txnNumber"] = event["txnNumber"] == long(self.transactions)
            for name in "_id", "wallTime", "collectionUUID", "ns":
                event[name] = next(iter(event[name]))
            event.get("updateDescription", {}).get("removedFields", []).sort()
        return events


def without_what_stays(events: list[Document]) -> list[Document]:
    def value_at(value: Any, path: str) -> str:
        for name in path.split("."):
            fields = dict(zip(map(str, itertools.count()), value)) if isinstance(value, list) else value
            if not isinstance(fields, dict) or name not in fields:
                return ""
            value = fields[name]
        return text(value)

    def changes(before: Document, path: str, value: Any) -> Iterator[tuple[str, Any]]:
        old = value_at(before, path)
        # MongoDB names a whole array if $[] has unset two elements, also if one of them was null already.
        if isinstance(value, list) and set(map(text, value)) == {"null"} and old.startswith("[") and len(json.loads(old)) == len(value):
            for index, element in enumerate(value):
                yield from changes(before, f"{path}.{index}", element)
        elif old != text(value):
            yield path, value

    kept = []
    for event in events:  # equal parts of several events are one object
        before, description = event.get("fullDocumentBeforeChange", {}), event.get("updateDescription")
        if description:
            fields = dict(change for path, value in description["updatedFields"].items() for change in changes(before, path, value))
            stay = description["updatedFields"].keys() - fields.keys()
            explained = {path: parts for path, parts in description["disambiguatedPaths"].items() if path not in stay}
            event = {**event, "updateDescription": {**description, "updatedFields": fields, "disambiguatedPaths": explained}}
        if text(before) != text(event.get("fullDocument")):
            kept.append(event)
    return kept


def by_document(events: list[Document]) -> list[Document]:
    return sorted(events, key=lambda event: text_of(event["documentKey"]))


def kind_of_difference(theirs: list[Document], ours: list[Document], commands: list[Document]) -> str:
    """Empty if there is none."""
    if text_of(theirs) == text_of(ours):
        return ""
    theirs, ours = without_what_stays(theirs), without_what_stays(ours)
    if text_of(theirs) == text_of(ours):
        return "field that stays"
    statements = [one for command in commands for one in command.get("updates", command.get("deletes", []))]
    is_unordered = any(command.get("ordered") is False for command in commands)
    if is_unordered or any(one.get("multi") or one.get("limit") == 0 for one in statements):
        if text_of(by_document(theirs)) == text_of(by_document(ours)):
            return "order of matches"
    return "unknown"


def groups_of(dice: data.Dice, documents: list[Document]) -> Iterator[list[Document]]:
    queries = Queries(dice, "unsharded", [], documents)
    makers = iter(dice.choices(list(SHARES), list(SHARES.values()), k=WRITES_PER_COLLECTION))
    while group := list(itertools.islice(makers, dice.randint(1, 6))):
        attempts = [(Case("unsharded", [], documents, make(queries)) for _ in itertools.count()) for make in group]
        yield [next(filter(promises_of, cases)).command for cases in attempts]


def compare(commands: list[Document], in_transaction: bool, theirs: Watched, ours: Watched, kinds: Counter[str]) -> None:
    for side in theirs, ours:
        side.send(commands, in_transaction)
    expected, seen, documents = theirs.events(), ours.events(), theirs.documents()
    kinds["events"] += len(expected)
    if text(documents) != text(ours.documents()):
        kinds["other documents"] += 1
        for side in theirs, ours:
            side.fill(documents)
    elif kind := kind_of_difference(expected, seen, commands):
        kinds[kind] += 1
        if kind not in KNOWN:
            texts = [set(map(text_of, events)) for events in (expected, seen)]
            only = [[event for event in events if text_of(event) not in other][:1] or events
                    for events, other in ((expected, texts[1]), (seen, texts[0]))]
            print(f"in a transaction: {in_transaction}", *commands, f"MongoDB: {only[0]}", f"Terrane: {only[1]}", sep="\n  ", flush=True)


def run(program: Path, seed: int, count: int) -> int:
    kinds: Counter[str] = Counter()
    with local_cluster(program, shards=2) as cluster, mongodb_uri(replicas=1) as their_uri, contextlib.ExitStack() as stack:
        servers = ("Terrane", cluster.uri), ("MongoDB", their_uri)
        here, there = (stack.enter_context(contextlib.closing(Connection(*server))) for server in servers)
        theirs, unsharded, sharded = Watched(there, "events"), Watched(here, "unsharded"), Watched(here, "sharded")
        here.require("admin", {"shardCollection": f"sharded.{COLLECTION}", "key": {"_id": "hashed"}})
        sharded.events()
        sides = [unsharded, sharded]
        for field in "price", "ship.city":  # the writes change them
            sides.append(spread := Watched(here, f"by_{field.replace('.', '_')}"))
            cluster.spread(f"{spread.database}.{COLLECTION}", [], field)
        for number in range(-(-count // WRITES_PER_COLLECTION)):
            dice = data.Dice(f"{seed}/{number}")
            documents, ours = data.documents(dice), sides[number % len(sides)]
            for side in theirs, ours:
                side.fill(documents)
            for commands in groups_of(dice, documents):
                compare(commands, dice.chance(0.5), theirs, ours, kinds)
                kinds["writes"] += len(commands)
    print(f"{kinds.pop('writes')} writes have made {kinds.pop('events')} events")
    for kind, times in kinds.items():
        print(f"{times} times {kind}: {KNOWN.get(kind, 'see above')}")
    return 1 if kinds.keys() - KNOWN.keys() else 0
