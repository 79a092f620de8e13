"""Sends the same writes alone, in bulks and in transactions: to MongoDB, and to Terrane unsharded, spread and on 128 chunks."""
import contextlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

import pymongo
from bson import Int64
from generate_bulks import DOCUMENTS, INDEXES, KEYS, SHARD_KEY, Document, Statements
from pymongo.errors import OperationFailure
from servers import local_cluster, mongodb_uri

CHUNKS = 128
PARTS = {"insert": "documents", "update": "updates", "delete": "deletes"}


@dataclass
class Writes:
    verb: str
    statements: list[Document]


class Collection:
    def __init__(self, stack: contextlib.ExitStack, database: Any, name: str) -> None:
        self.handle = database[name]
        self.session = stack.enter_context(database.client.start_session())
        self._retried = stack.enter_context(database.client.start_session())
        self._writes = 0
        database.command("createIndexes", name, indexes=INDEXES)

    def send(self, verb: str, statements: list[Document], ordered: bool = True) -> Document:
        """The answer without its texts. A write is retryable when a driver would make it so."""
        body = statements[0] if verb == "findAndModify" else {PARTS[verb]: statements, "ordered": ordered}
        command, session = {verb: self.handle.name, **body}, self.session
        if not session.in_transaction and not any(one.get("multi") or one.get("limit") == 0 for one in statements):
            self._writes += 1
            command["txnNumber"], session = Int64(self._writes), self._retried
        try:
            reply = self.handle.database.command(command, session=session)
        except OperationFailure as failure:
            return {"errors": [(0, failure.code)]}
        errors = [(error["index"], error["code"]) for error in reply.get("writeErrors", [])]
        if errors and session.in_transaction:
            return {"errors": errors}
        return {"errors": errors, **{part: reply.get(part) for part in ("n", "nModified", "upserted", "value", "lastErrorObject")}}

    def document(self, number: int) -> Any:
        return self.handle.find_one({"_id": number})

    def documents(self) -> list[Document]:
        return list(self.handle.find(batch_size=10_000).sort("_id"))


def alone(collection: Collection, writes: Writes) -> list[Document]:
    return [collection.send(writes.verb, [statement]) for statement in writes.statements]


def unordered_bulk(collection: Collection, writes: Writes) -> list[Document]:
    if writes.verb not in PARTS:
        return alone(collection, writes)
    return [collection.send(writes.verb, writes.statements, ordered=False)]


def ordered_bulk(collection: Collection, writes: Writes) -> list[Document]:
    """After an error it sends the statements behind it, so that all forms leave the same documents."""
    if writes.verb not in PARTS:
        return alone(collection, writes)
    answers, left = [], writes.statements
    while left:
        answers.append(collection.send(writes.verb, left))
        left = left[answers[-1]["errors"][0][0] + 1:] if answers[-1]["errors"] else []
    return answers


def in_transaction(collection: Collection, writes: Writes, step: int = 1) -> list[Document]:
    """Sends `step` statements with each command. After an error it begins again without that statement."""
    answers, left = [], list(writes.statements)
    while left:
        collection.session.start_transaction()
        for first in range(0, len(left), step):
            answers.append(collection.send(writes.verb, left[first:first + step]))
            if errors := answers[-1]["errors"]:
                collection.session.abort_transaction()
                del left[first + errors[0][0]]
                break
        else:
            collection.session.commit_transaction()
            break
    return answers


def bulk_in_transaction(collection: Collection, writes: Writes) -> list[Document]:
    return in_transaction(collection, writes, len(writes.statements) if writes.verb in PARTS else 1)


FORMS: list[Callable[[Collection, Writes], list[Document]]] = [alone, ordered_bulk, unordered_bulk, in_transaction, bulk_in_transaction]


def generate(random: Random, count: int, model: Collection) -> Iterator[Writes]:
    """Applies each statement to `model`, because the next one must know the shard key of its document."""
    while count > 0:
        source = Statements(random, model.document)
        makers = {"insert": source.insert, "update": source.update, "delete": source.delete, "findAndModify": source.find_and_modify}
        writes = Writes(random.choices(list(makers), [3, 10, 1, 2])[0], [])
        for _ in range(min(count, random.choice([1, 2, 3, 6, 12, 20]))):
            writes.statements.append(makers[writes.verb]())
            model.send(writes.verb, writes.statements[-1:])
        count -= len(writes.statements)
        yield writes


def shard(client: Any, namespace: str) -> None:
    """The chunks lie on two shards, and change the shard three times."""
    client.admin.command("balancerStop")
    client.admin.command("shardCollection", namespace, key={SHARD_KEY: 1})
    shards = [shard["_id"] for shard in client.admin.command("listShards")["shards"]]
    borders = range(KEYS // CHUNKS, KEYS, KEYS // CHUNKS)
    for border in borders[CHUNKS // 4 - 1::CHUNKS // 4]:
        client.admin.command("split", namespace, middle={SHARD_KEY: border})
    for quarter in range(4):
        client.admin.command("moveChunk", namespace, find={SHARD_KEY: quarter * KEYS // 4}, to=shards[quarter % 2])
    for border in borders:
        if border % (KEYS // 4):
            client.admin.command("split", namespace, middle={SHARD_KEY: border})


def agrees(form: Callable[[Collection, Writes], list[Document]], writes: Writes, theirs: Collection, ours: list[Collection]) -> bool:
    expected, documents = form(theirs, writes), theirs.documents()
    for collection in ours:
        answers, stored = form(collection, writes), collection.documents()
        if answers != expected or stored != documents:
            print(f"{collection.handle.full_name} differs after {writes.verb}", *writes.statements, f"MongoDB: {expected}",
                  f"Terrane: {answers}", f"only in MongoDB: {[one for one in documents if one not in stored]}",
                  f"only in Terrane: {[one for one in stored if one not in documents]}", sep="\n  ", flush=True)
            return False
    return True


def run(program: Path, seed: int, count: int) -> int:
    with local_cluster(program, shards=3) as cluster, mongodb_uri(replicas=1) as their_uri, contextlib.ExitStack() as stack:
        our_client, their_client = (stack.enter_context(pymongo.MongoClient(uri)) for uri in (cluster.uri, their_uri))
        sides = {}
        for form in FORMS:
            shard(our_client, f"sharded.{form.__name__}")
            sides[form] = (Collection(stack, their_client.forms, form.__name__),
                           [Collection(stack, our_client[layout], form.__name__) for layout in ("unsharded", "sharded", "spread")])
            our_client.spread[form.__name__].create_index("serial", name="one_serial", unique=True)
            cluster.spread(f"spread.{form.__name__}", [{"_id": DOCUMENTS * part // 6} for part in range(1, 6)])
        for writes in generate(Random(seed), count, Collection(stack, their_client.forms, "model")):
            if not all(agrees(form, writes, *sides[form]) for form in FORMS):
                return 1
    print(f"{count} writes give MongoDB's answers and documents in {len(FORMS)} forms: unsharded, spread and on {CHUNKS} chunks")
    return 0
