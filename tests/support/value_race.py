"""Clients that race for the values of a unique index, for the production tests and the soak.

A document has its value twice, as `number` and as `mail`. So an index on one field can be built while one on the other refuses
duplicates. Only the client that has inserted a document changes its value. The others find it by that value, and add tickets.
"""
import itertools
import math
import time
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, field
from datetime import datetime, timezone
from random import Random
from typing import Any

from pymongo import InsertOne, UpdateOne
from pymongo.errors import BulkWriteError, DuplicateKeyError, OperationFailure

from snapshot_reads import Snapshot
from value_history import History, Sighting, Span, Tenure

Doc = dict[str, Any]
IDS = 2**50
KEYS = 50  # values of `a` and `b`, which may be the shard key
WINDOW = 24  # all clients want so many neighbouring values
STEPS_PER_VALUE = 3
EXPIRED = datetime(2020, 1, 1, tzinfo=timezone.utc)
SNAPSHOT_TOO_OLD, DUPLICATE_KEY = 239, 11000


def fields_of(value: int) -> Doc:
    return {"number": value, "mail": f"{value}@example.com"}


def new_document(value: int, random: Random) -> Doc:
    return {"_id": random.randrange(IDS), "a": random.randrange(KEYS), "b": random.randrange(KEYS), "writes": 0, **fields_of(value)}


def refused_in(collection: Any, writes: list[Any], ordered: bool = False) -> list[int]:
    """The positions of the writes that would make a duplicate."""
    try:
        collection.bulk_write(writes, ordered=ordered)
    except BulkWriteError as error:
        if error.details["writeConcernErrors"] or any(one["code"] != DUPLICATE_KEY for one in error.details["writeErrors"]):
            raise
        return [one["index"] for one in error.details["writeErrors"]]
    return []


def _doubles(documents: list[Doc]) -> list[Doc]:
    counts = Counter(document["number"] for document in documents)
    return [document for document in documents if counts[document["number"]] > 1]


def _own_part(document: Doc | None) -> Doc | None:
    return document and {name: value for name, value in document.items() if name != "tickets"}


@dataclass
class Race:
    values: int
    most_documents: int  # of each client
    spread: bool  # then reads see no half commit
    request: Callable[[str], AbstractContextManager[object]]  # judges and swallows errors
    expect: Callable[[object, str], None]
    snapshots_may_end: bool = True  # otherwise `request` judges that error too
    guard: str = "number"  # the field whose index is ready
    history: History = field(default_factory=History)
    racers: list["Racer"] = field(default_factory=list)
    audits: Counter[str] = field(default_factory=Counter)
    tickets: "itertools.count[int]" = field(default_factory=itertools.count)

    @property
    def position(self) -> int:
        return sum(racer.steps for racer in self.racers) // STEPS_PER_VALUE

    def hot_values(self) -> list[int]:
        first = self.position
        return [value % self.values for value in range(first, first + WINDOW)]

    def filter(self, value: int) -> Doc:
        guard = self.guard
        return {guard: fields_of(value)[guard]}

    def audit(self, collection: Any, random: Random) -> None:
        """In a snapshot, each value has one owner at most, and a lookup finds that one."""
        with self.request("audit owners"):
            try:
                self._audit(collection, random)
                self.audits["whole"] += 1
            except OperationFailure as error:
                if error.code != SNAPSHOT_TOO_OLD or not self.snapshots_may_end:  # transactions.md has its causes
                    raise
                self.audits["too old"] += 1

    def _audit(self, collection: Any, random: Random) -> None:
        snapshot, values = Snapshot(collection), self.hot_values()
        documents = snapshot.find({"number": {"$gte": min(values) - WINDOW, "$lte": max(values)}},
                                  batchSize=1_000_000)  # a getMore could reach another proxy
        self.expect(not _doubles(documents), f"a snapshot has {_doubles(documents)}")
        for value in random.sample(values, 4):
            found, right = snapshot.find(self.filter(value)), [one for one in documents if one["number"] == value]
            self.expect(found == right, f"a lookup of {value} in a snapshot finds {found} instead of {right}")

    def finish(self, collection: Any) -> None:
        """Call it when the racers have stopped."""
        stored = {one["_id"]: one for one in self.probe(collection) if one["number"] < self.values}
        self.history.tickets |= {identity: one.get("tickets", []) for identity, one in stored.items()}
        for racer in self.racers:
            for identity, versions in racer.possible_versions().items():
                found = _own_part(stored.pop(identity, None))
                self.expect(found in versions, f"the collection has {found} instead of one of {versions}")
        self.expect(not stored, f"these were refused or deleted: {list(stored.values())}")
        self.expect(self.audits["whole"] > self.audits["too old"], f"too few snapshots were read: {self.audits}")
        for finding in self.history.findings():
            self.expect(False, finding)

    def probe(self, collection: Any) -> list[Doc]:
        """Tries to take every value of a quiet collection, which may be a restored one. Returns its documents."""
        deadline = time.monotonic() + 90
        while (late := collection.find_one({"expires": EXPIRED})) and time.monotonic() < deadline:
            time.sleep(0.2)
        self.expect(not late, f"{late} does not expire")
        documents, random = list(collection.find()), Random()
        self.expect(not _doubles(documents), f"the collection has {_doubles(documents)}")
        owners = {one["number"]: one for one in documents}
        values = sorted({*range(min(self.values, self.position + WINDOW)), *owners})
        for value in values:
            found = collection.find_one(self.filter(value))
            self.expect(found == owners.get(value), f"a lookup of {value} finds {found} instead of {owners.get(value)}")
        for some in (values[first:first + 500] for first in range(0, len(values), 500)):
            refused = {some[n] for n in refused_in(collection, [InsertOne(new_document(value, random) | {"probe": 1}) for value in some])}
            self.expect(refused <= owners.keys(), f"these free values stay refused: {refused - owners.keys()}")
            self.expect(refused >= (taken := owners.keys() & some), f"these values get a second owner: {taken - refused}")
        collection.delete_many({"probe": 1})
        return documents


class Racer:
    """One client. Each of its requests first notes in `_wanted` what it will change, and then removes what was refused."""

    def __init__(self, race: Race, collection: Any, random: Random) -> None:
        self._race, self._collection, self._random = race, collection, random
        self._documents: dict[int, Doc] = {}  # the last changed one comes last
        self._tenures: dict[int, Tenure] = {}  # by value
        self._doubtful: dict[int, list[Doc | None]] = {}  # after an error, it leaves a document alone
        self._expiring: list[tuple[int, Tenure]] = []
        self._wanted: dict[int, Doc | None] = {}
        self._began = 0.0
        self.steps = self.refusals = 0
        race.racers.append(self)

    def possible_versions(self) -> dict[int, list[Doc | None]]:
        return {**{identity: [one] for identity, one in self._documents.items()}, **self._doubtful}

    def step(self) -> None:
        weights = {self._insert: 3, self._upsert: 3, self._look_up: 3, self._visit: 3}
        if len(self._documents) >= 2:
            weights |= {self._update: 3, self._bulk: 2, self._update_many: 1, self._swap: 2, self._hand_over: 1, self._change_key: 1,
                        self._delete: 5, self._expire: 1}
        if self._expiring:
            weights[self._notice_expiry] = 1
        action = self._random.choices(list(weights), list(weights.values()))[0]
        if len(self._documents) > self._race.most_documents:
            action = self._delete_oldest
        self._wanted, self._began, ended = {}, time.monotonic(), math.inf
        with self._race.request("race" + action.__name__.replace("_", " ")):
            try:
                action()
            except DuplicateKeyError:
                self._refuse(action.__name__, list(self._wanted))
            ended = time.monotonic()
        self._settle(Span(self._began, ended))
        self.steps += 1

    def _settle(self, span: Span) -> None:
        old = {identity: self._documents.pop(identity) for identity in self._wanted if identity in self._documents}
        ending = {one["number"]: self._tenures.pop(one["number"]) for one in old.values()}
        known = span.ended < math.inf
        for identity, new in self._wanted.items():
            if not known:
                self._doubtful[identity] = [old.get(identity), new]
            if not new:
                continue
            if known and self._race.spread and new["number"] in ending:
                tenure = ending.pop(new["number"])
                tenure.ids.add(identity)
            else:
                tenure = Tenure({identity}, span)
                self._race.history.tenures[new["number"]].append(tenure)
            if known:
                self._documents[identity], self._tenures[new["number"]] = new, tenure
        for tenure in ending.values():
            tenure.given_up = Span(span.began) if any(tenure is one for _, one in self._expiring) else span

    def _saw(self, request: str, values: list[int], found: object, owner: int | None = None, ticket: int | None = None) -> None:
        self._race.history.sightings.append(Sighting(request, Span(self._began, time.monotonic()), values, bool(found), owner, ticket))

    def _refuse(self, request: str, ids: list[int]) -> None:
        values = [new["number"] for identity in ids if (new := self._wanted.pop(identity))]
        self._saw(f"refused {request}", [value for value in values if value not in self._tenures], found=True)
        self.refusals += 1

    def _value(self) -> int:
        """One that this client neither has nor wants."""
        own = {*self._tenures, *(new["number"] for new in self._wanted.values() if new)}
        return self._random.choice([value for value in self._race.hot_values() if value not in own]
                                   or [value for value in range(self._race.values) if value not in own])

    def _recent(self, count: int) -> list[Doc]:
        return self._random.sample(list(self._documents.values())[-2:], count)

    def _filter(self, document: Doc) -> Doc:
        return {name: document[name] for name in self._random.choice([["_id"], ["_id", "a", "b"], [self._race.guard]])}

    def _want_new(self) -> Doc:
        new = new_document(self._value(), self._random)
        self._wanted[new["_id"]] = new
        return new

    def _want(self, document: Doc, fields: Doc) -> Doc:
        """Returns the update."""
        self._wanted[document["_id"]] = document | fields | {"writes": document["writes"] + 1}
        return {"$set": fields, "$inc": {"writes": 1}}

    def _expect_version(self, found: Doc | None, document: Doc) -> None:
        self._race.expect(_own_part(found) == document, f"a write has met {found} instead of {document}")

    def _change(self, document: Doc, fields: Doc, session: Any = None) -> None:
        query, update = self._filter(document), self._want(document, fields)
        if session:  # it may see a former owner of a value that it has taken
            query["_id"] = document["_id"]
        if self._random.random() < 0.5:
            self._expect_version(self._collection.find_one_and_update(query, update, session=session), document)
        else:
            self._race.expect(self._collection.update_one(query, update, session=session).modified_count == 1, f"{query} misses {document}")

    def _insert(self) -> None:
        self._collection.insert_one(self._want_new())

    def _upsert(self) -> None:
        new = self._want_new()
        query = self._filter(new)
        rest = {name: value for name, value in new.items() if name not in query}
        if self._collection.update_one(query, {"$setOnInsert": rest}, upsert=True).upserted_id is None:
            self._refuse("_upsert with a match", [new["_id"]])

    def _update(self) -> None:
        self._change(self._recent(1)[0], fields_of(self._value()))

    def _change_key(self) -> None:
        fields = fields_of(self._value()) if self._random.random() < 0.5 else {}
        self._change(self._recent(1)[0], fields | {"a": self._random.randrange(KEYS), "b": self._random.randrange(KEYS)})

    def _bulk(self) -> None:
        ordered = self._random.random() < 0.5
        writes: list[Any] = ([InsertOne(self._want_new()) for _ in range(3)] if self._random.random() < 0.6 else
                             [UpdateOne(self._filter(one), self._want(one, fields_of(self._value()))) for one in self._recent(2)])
        ids = list(self._wanted)
        for position in refused_in(self._collection, writes, ordered):
            self._refuse("_bulk", [ids[position]])
            if ordered:
                self._wanted = {identity: self._wanted[identity] for identity in ids[:position]}

    def _update_many(self) -> None:
        documents = self._recent(2)
        first, second = (self._want(one, fields_of(self._value()))["$set"] for one in documents)
        fields = {name: {"$cond": [{"$eq": ["$_id", documents[0]["_id"]]}, first[name], second[name]]} for name in first}
        query = {"_id": {"$in": list(self._wanted)}}
        try:
            result = self._collection.update_many(query, [{"$set": {**fields, "writes": {"$add": ["$writes", 1]}}}])
            self._race.expect(result.modified_count == 2, f"updateMany of {documents} answers {result.raw_result}")
        except DuplicateKeyError:
            self._refuse("_update_many", [one["_id"] for one in self._collection.find(query) if _own_part(one) in documents])

    def _in_transaction(self, body: Callable[[Any], None]) -> None:
        with self._collection.database.client.start_session() as session:
            session.with_transaction(body)

    def _swap(self) -> None:
        first, second = self._recent(2)
        aside = fields_of(-1 - first["_id"])

        def swap(session: Any) -> None:
            self._collection.update_one(self._filter(first), {"$set": aside}, session=session)
            self._change(second, fields_of(first["number"]), session)
            self._change(first | aside, fields_of(second["number"]), session)

        self._in_transaction(swap)

    def _hand_over(self) -> None:
        (first, second), value = self._recent(2), self._value()

        def hand_over(session: Any) -> None:
            self._change(first, fields_of(value), session)
            self._change(second, fields_of(first["number"]), session)

        self._in_transaction(hand_over)

    def _delete(self) -> None:
        self._remove(self._recent(1)[0])

    def _delete_oldest(self) -> None:
        self._remove(next(iter(self._documents.values())))

    def _remove(self, document: Doc) -> None:
        query, self._wanted[document["_id"]] = self._filter(document), None
        if self._random.random() < 0.3:
            delete = self._random.choice([self._collection.delete_one, self._collection.delete_many])
            # Without the _id, a deleteMany could also meet the next owner of the value.
            self._race.expect(delete(query | {"_id": document["_id"]}).deleted_count == 1, f"{delete.__name__} misses {document}")
            return
        found = self._collection.find_one_and_delete(query)
        self._expect_version(found, document)
        if found:
            self._race.history.tickets[found["_id"]] = found.get("tickets", [])

    def _expire(self) -> None:
        document = self._recent(1)[0]
        self._wanted[document["_id"]] = None
        self._collection.update_one(self._filter(document), {"$set": {"expires": EXPIRED}})
        self._expiring.append((document["_id"], self._tenures[document["number"]]))

    def _notice_expiry(self) -> None:
        left = self._collection.distinct("_id", {"_id": {"$in": [identity for identity, _ in self._expiring]}})
        for identity, tenure in self._expiring:
            if identity not in left:
                tenure.given_up = Span(tenure.given_up.began, time.monotonic())
        self._expiring = [one for one in self._expiring if one[0] in left]

    def _look_up(self) -> None:
        value = self._value()
        query = self._race.filter(value)
        found = list(self._collection.find(query) if self._random.random() < 0.7 else self._collection.aggregate([{"$match": query}]))
        self._race.expect(len(found) <= 1 or not self._race.spread, f"a lookup finds {found}")
        for owner in [one["_id"] for one in found] or [None]:
            self._saw("lookup", [value], found, owner)

    def _visit(self) -> None:
        value, ticket = self._value(), next(self._race.tickets)
        query, update = self._race.filter(value), {"$push": {"tickets": ticket}}
        if self._random.random() < 0.5:
            self._saw("updateOne", [value], self._collection.update_one(query, update).matched_count, ticket=ticket)
        else:
            found = self._collection.find_one_and_update(query, update)
            self._saw("findAndModify", [value], found, found and found["_id"], ticket)
