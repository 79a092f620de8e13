"""Random lists of writes whose statements often meet the same documents.

No result depends on the order of documents, and no _id appears under two shard keys. So one mongod gives the right answer
for a sharded collection too.
"""
from collections.abc import Callable
from random import Random
from typing import Any

Document = dict[str, Any]

SHARD_KEY = "k"
KEYS = 256
DOCUMENTS = 150
INDEXES = [{"key": {"k": 1, "u": 1}, "name": "k_u", "unique": True}, {"key": {"serial": 1}, "name": "serial"},
           {"key": {"group": 1, "n": 1}, "name": "group_n"}]


class Statements:
    """Makes the statements of one list. `stored` returns a document as the statements so far have left it."""

    def __init__(self, random: Random, stored: Callable[[int], Document | None]) -> None:
        self._random, self._stored = random, stored
        self._ids = random.sample(range(DOCUMENTS), random.choice([1, 2, 4, 12]))
        self._keys = random.sample(range(KEYS), random.choice([1, 2, 8]))
        # In an unordered bulk, statements about different documents keep their order only within a shard.
        self._competes = random.random() < 0.4

    def insert(self) -> Document:
        return self._new(self._target())

    def update(self) -> Document:
        if self._random.random() < 0.15:
            change = self._random.choice([{"$inc": {"n": 1}}, {"$set": {"group": self._group()}}, {"$max": {"n": 3}}])
            return {"q": self._many(), "u": change, "multi": True}
        target = self._target()
        query = self._one(target)
        if SHARD_KEY in query and not self._competes and self._random.random() < 0.3:
            own = {"u": self._unique(target)}
            changes = [{"$set": {"k": self._random.choice(self._keys), **own}}, {"$bit": {"k": {"xor": 128}}, "$set": own}]
            return {"q": query, "u": self._random.choice(changes)}
        if SHARD_KEY in query and "_id" in query and self._random.random() < 0.15:
            return {"q": query, "u": self._new(target), "upsert": self._random.random() < 0.5}
        update = self._change(target)
        known = {*query, *update.get("$set", ())}
        if missing := {name: value for name, value in {**target, "u": self._unique(target)}.items() if name not in known}:
            update["$setOnInsert"] = missing
        return {"q": query, "u": update, "upsert": self._random.random() < 0.4}

    def delete(self) -> Document:
        if self._random.random() < 0.1:
            return {"q": {**self._many(), "n": {"$gt": 2}}, "limit": 0}
        return {"q": self._one(self._target()), "limit": 1}

    def find_and_modify(self) -> Document:
        statement = self.update()
        command: Document = {"query": statement["q"]}
        if statement.get("multi"):
            command["sort"] = {"n": self._random.choice([1, -1]), "_id": 1}
        if self._random.random() < 0.15:
            return {**command, "remove": True}
        return {**command, "update": statement["u"], "upsert": statement.get("upsert", False), "new": self._random.random() < 0.5}

    def _target(self) -> Document:
        number = self._random.choice(self._ids)
        stored = self._stored(number)
        return {"_id": number, "k": stored["k"] if stored else self._random.choice(self._keys), "serial": number}

    def _new(self, target: Document) -> Document:
        return {**target, "u": self._unique(target), "group": self._group(), "n": self._random.randrange(4), "text": "x"}

    def _unique(self, target: Document) -> Any:
        """A value for the unique index, which other documents may want too if the statements compete."""
        return self._random.randrange(3) if self._competes else f"{target['_id']} {self._random.randrange(3)}"

    def _group(self) -> int:
        return self._random.randrange(8)

    def _one(self, target: Document) -> Document:
        with_key: list[tuple[str, ...]] = [("_id", "k"), ("_id", "k"), ("k", "serial")]
        names = self._random.choice(with_key if self._competes else [*with_key, ("_id",), ("serial",)])
        condition = {"n": {"$gte": self._random.randrange(4)}} if self._random.random() < 0.25 else {}
        return {**{name: target[name] for name in names}, **condition}

    def _many(self) -> Document:
        low = self._random.randrange(KEYS)
        filters: list[Document] = [{"group": self._group()}, {"k": {"$gte": low, "$lt": low + 30}}, {"k": {"$in": self._keys}},
                                   {"_id": {"$in": self._ids}}]
        return self._random.choice(filters)

    def _change(self, target: Document) -> Document:
        changes: list[Document] = [
            {"$inc": {"n": 1}}, {"$mul": {"n": -1}}, {"$set": {"n": self._random.randrange(4)}},
            {"$set": {"u": self._unique(target)}}, {"$set": {"group": self._group()}},
            {"$push": {"last": {"$each": [self._random.randrange(100)], "$slice": -3}}}, {"$inc": {"text": 1}}]
        return self._random.choices(changes, [4, 1, 2, 3, 2, 3, 0.5])[0]
