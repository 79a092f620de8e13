"""Runs cases on one server. Collections are reused, because creating one costs as much as hundreds of commands."""
import base64
import itertools
import time
import uuid
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from cases import COLLECTION, LAYOUTS, SESSION, Case, Layout
from connection import Connection, ServerFailure
from values import Document, Scalar, long, parse, text

MARKS = "marks"
MOST_IDLE_SECONDS = 300  # of a change stream; servers close a cursor after ten idle minutes
REPLY_FIELDS = ("n", "nModified", "upserted", "values", "value", "lastErrorObject")


@dataclass
class _Contents:
    indexes: list[Document] = field(default_factory=list)
    documents: list[Document] = field(default_factory=list)


def _without(documents: list[Document], others: list[Document]) -> list[Document]:
    return [parse(line) for line in (Counter(map(text, documents)) - Counter(map(text, others))).elements()]


def _duplicate(case: Case, error: Document) -> Document:
    """What an error tells about a duplicate. Of several indexes it may name any, and MongoDB gives a collated value as its sort key."""
    if not case.spread or len(case.unique_indexes) != 1:
        return {}
    parts = ["keyPattern"] if "collation" in case.unique_indexes[0] else ["keyPattern", "keyValue"]
    return {part: error[part] for part in parts if part in error}


class Database:
    def __init__(self, connection: Connection, spread: Callable[[str, list[Document], str], None] | None = None) -> None:
        self._connection = connection
        self._spread = spread
        self._session = {"id": Scalar({"$binary": {"base64": base64.b64encode(uuid.uuid4().bytes).decode(), "subType": "04"}})}
        self._numbers = itertools.count(1)
        self._contents: dict[str, _Contents] = {}
        self._streams: dict[str, Scalar] = {}
        self._watched_at: dict[str, float] = {}

    def answer(self, case: Case) -> Document:
        """The reply without server details. A write adds how the collection has changed: `removed` ids and `stored` documents."""
        name = case.layout + ("_indexed" if case.indexes else "")
        try:
            self._prepare(name, case)
            watches = case.writes and case.has_events
            if watches:
                if time.monotonic() - self._watched_at[name] > MOST_IDLE_SECONDS:
                    self._watch(name)
                self._mark(name)
            answer = self._run_in_session(name, case)
            if watches:
                answer["events"] = self._events(name)
            if case.writes:
                after = self._connection.require(name, {"find": COLLECTION, "batchSize": 100_000})["cursor"]["firstBatch"]
                answer["removed"] = [document["_id"] for document in _without(case.documents, after)]
                answer["stored"] = _without(after, case.documents)
                if answer["removed"] or answer["stored"]:
                    self._contents[name].documents = after
        except ServerFailure as failure:
            raise ServerFailure(f"{failure}\nThe case was: {text(vars(case))}") from failure
        return answer

    def _watch(self, name: str) -> None:
        stage = {"$changeStream": {"fullDocument": "required", "fullDocumentBeforeChange": "required"}}
        self._streams[name] = self._connection.require(name, {"aggregate": 1, "pipeline": [stage], "cursor": {}})["cursor"]["id"]
        self._watched_at[name] = time.monotonic()

    def _mark(self, name: str) -> None:
        self._connection.require(name, {"insert": MARKS, "documents": [{}]})

    def _events(self, name: str) -> list[str]:
        """Kind and key of each change since the last mark, by document. MongoDB also tells some writes that have changed nothing."""
        self._mark(name)
        events: list[Document] = []
        while len(marks := [place for place, event in enumerate(events) if event["ns"]["coll"] == MARKS]) < 2:
            more = {"getMore": self._streams[name], "collection": "$cmd.aggregate"}
            events += self._connection.require(name, more)["cursor"]["nextBatch"]
        self._watched_at[name] = time.monotonic()
        changes = [event for event in events[marks[0] + 1:marks[1]]
                   if text(event.get("fullDocumentBeforeChange")) != text(event.get("fullDocument"))]
        changes.sort(key=lambda event: text(event["documentKey"]))
        return [f"{event['operationType']} {text(event['documentKey'])}" for event in changes]

    def _run_in_session(self, name: str, case: Case) -> Document:
        command = dict(case.command)
        if not (kind := command.pop(SESSION, None)):
            return self._run(name, case, command, {})
        session: Document = {"lsid": self._session, "txnNumber": long(next(self._numbers))}
        if kind == "retryable":
            return self._run(name, case, command, session)
        session["autocommit"] = False
        answer = self._run(name, case, command | {"startTransaction": True}, session)
        return answer | {"commit": self._connection.ask("admin", {"commitTransaction": 1, **session}).get("code", 0)}

    def _run(self, name: str, case: Case, command: Document, session: Document) -> Document:
        reply = self._connection.ask(name, command | session)
        documents: list[Document] = []
        while reply["ok"] and "cursor" in reply:
            cursor = reply["cursor"]
            documents += cursor.get("firstBatch", cursor.get("nextBatch"))
            if cursor["id"] == long(0):
                return {"documents": documents}
            reply = self._connection.ask(name, {"getMore": cursor["id"], "collection": COLLECTION, "batchSize": 5, **session})
        if not reply["ok"]:
            return {"error": reply.get("code", 0), "message": reply["errmsg"], **_duplicate(case, reply)}
        answer = {part: reply[part] for part in REPLY_FIELDS if part in reply}
        if errors := reply.get("writeErrors"):
            answer.update(error=errors[0]["code"], message=errors[0]["errmsg"], failed=[one["index"] for one in errors])
            answer.update(_duplicate(case, errors[0]))
        return answer

    def _prepare(self, name: str, case: Case) -> None:
        if name not in self._contents:
            self._create(name, LAYOUTS[case.layout])
            self._contents[name] = _Contents()
        contents = self._contents[name]
        if contents.documents is case.documents and contents.indexes is case.indexes:
            return
        require = self._connection.require
        for index in _without(contents.indexes, case.indexes):
            require(name, {"dropIndexes": COLLECTION, "index": index["name"]})
        if ids := [document["_id"] for document in _without(contents.documents, case.documents)]:
            require(name, {"delete": COLLECTION, "deletes": [{"q": {"_id": {"$in": ids}}, "limit": 0}]})
        steps: list[Document] = []
        if indexes := _without(case.indexes, contents.indexes):
            steps.append({"createIndexes": COLLECTION, "indexes": indexes})
        deleted = set(map(text, ids))
        if missing := _without(case.documents, [document for document in contents.documents if text(document["_id"]) not in deleted]):
            steps.append({"insert": COLLECTION, "documents": missing, "ordered": False})
        for step in steps[::-1] if case.spread else steps:  # a global index gets its first entries from its build
            require(name, step)
        self._contents[name] = _Contents(case.indexes, case.documents)

    def _create(self, name: str, layout: Layout) -> None:
        require = self._connection.require
        namespace = f"{name}.{COLLECTION}"
        if not layout.key:
            require(name, {"create": COLLECTION, **({"changeStreamPreAndPostImages": {"enabled": True}} if layout.field else {})})
            if layout.field:
                require(name, {"create": MARKS})
                self._watch(name)
            if (layout.borders or layout.field) and self._spread:
                self._spread(namespace, layout.borders, layout.field)
            return
        require("admin", {"balancerStop": 1})
        require("admin", {"shardCollection": namespace, "key": layout.key})
        for border in _without(layout.borders, [chunk["min"] for chunk in self._chunks(namespace)]):
            require("admin", {"split": namespace, "middle": border})
        chunks = self._chunks(namespace)
        shards = [shard["_id"] for shard in require("admin", {"listShards": 1})["shards"]]
        first = shards.index(chunks[0]["shard"])
        for number, chunk in enumerate(chunks):
            if (target := shards[(first + number) % 2]) != chunk["shard"]:
                require("admin", {"moveChunk": namespace, "bounds": [chunk["min"], chunk["max"]], "to": target})

    def _chunks(self, namespace: str) -> list[Document]:
        require = self._connection.require
        identity: Scalar = require("config", {"find": "collections", "filter": {"_id": namespace}})["cursor"]["firstBatch"][0]["uuid"]
        return list(require("config", {"find": "chunks", "filter": {"uuid": identity}, "sort": {"min": 1}})["cursor"]["firstBatch"])
