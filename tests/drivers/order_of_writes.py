"""Writes take their matches in the order of the same read.

An unsharded collection of MongoDB gives the same results, except for the order of the events of deleteMany.
"""
import json
import random
from collections.abc import Callable
from typing import Any

from pymongo import MongoClient
from pymongo.errors import DuplicateKeyError, WriteError

from cluster import Cluster

Fill = Callable[..., Any]  # makes a collection from documents, an index and its options


def filler(cluster: Cluster, db: Any, layout: str) -> Fill:
    """The order of the keys has nothing to do with that of the documents. "sharded" is by `list`, "hashed" by `_id`."""
    ids = random.Random(1)

    def fill(documents: list[dict[str, Any]], index: list[str], **options: Any) -> Any:
        collection = db[f"{layout}{ids.getrandbits(32)}"]
        name = collection.full_name
        if layout in ("sharded", "hashed"):
            key = {"list" if layout == "sharded" else "_id": "hashed"}
            cluster.run("collection", "create", name, "--shard-key", json.dumps(key), "--chunks", "4")
        collection.create_index([(field, 1) for field in index], **options)
        collection.insert_many({"_id": ids.getrandbits(30), **document} for document in documents)
        if layout == "spread":
            cluster.run("collection", "spread", name)
            cluster.run("chunk", "split", name, "--at", json.dumps({"_id": 1 << 29}))
            cluster.finish_move(cluster.begin_move(cluster.chunks(name)[0]))
        return collection
    return fill


def places(cards: Any) -> list[int]:
    return [card["place"] for card in cards.find({"list": 7}).sort("place")]


def shifts_a_list(fill: Fill) -> None:
    size = 600
    cards = fill([{"list": 7, "place": place} for place in range(size)], ["list", "place"], unique=True)
    up = {"$inc": {"place": -1}}
    cards.delete_one({"list": 7, "place": 1})
    assert cards.update_many({"list": 7, "place": {"$gt": 1}}, up).modified_count == size - 2
    assert places(cards) == list(range(size - 1))

    with cards.database.client.start_session() as session, session.start_transaction():
        assert cards.update_many({"list": 7, "place": {"$lt": 40}}, up, session=session).modified_count == 40
    hinted = cards.update_many({"$expr": {"$gte": ["$place", 40]}}, up, hint="list_1_place_1")
    assert hinted.modified_count == size - 41
    assert places(cards) == list(range(-1, size - 2))

    # Only the last one could go down, but the first one ends the write.
    try:
        cards.update_many({"list": 7, "place": {"$in": [5, size - 3]}}, {"$inc": {"place": 1}})
        raise AssertionError("two cards have one place")
    except DuplicateKeyError:
        assert places(cards) == list(range(-1, size - 2))

    # Each card meets the filter again at its new place.
    assert cards.update_many({"list": 7, "place": {"$gte": -1}}, {"$inc": {"place": size}}).matched_count == size - 1
    assert places(cards) == list(range(size - 1, 2 * size - 2))


def takes_jobs(fill: Fill) -> None:
    jobs = fill([{"list": due, "state": "new", "due": due, "n": 0} for due in range(60)], ["state", "due"])
    new, take = {"state": "new"}, {"$set": {"state": "taken"}}

    def left() -> list[int]:
        return [job["due"] for job in jobs.find(new)]

    assert [jobs.find_one_and_update(new, take)["due"] for _ in range(4)] == [0, 1, 2, 3]
    with jobs.database.client.start_session() as session, session.start_transaction():
        assert [jobs.find_one_and_update(new, take, session=session)["due"] for _ in range(4)] == [4, 5, 6, 7]
    for _ in range(3):
        jobs.update_one(new, take)
        jobs.delete_one(new)
        jobs.delete_one({}, hint="state_1_due_1")
        jobs.database.command("delete", jobs.name, deletes=[{"q": new, "limit": 1}])  # is not retryable
    assert left() == list(range(20, 60))

    jobs.update_one({"state": "new", "due": 50}, {"$set": {"n": "text"}})
    try:
        jobs.update_many(new, {"$inc": {"n": 1}})
        raise AssertionError("a text has been incremented")
    except WriteError:
        assert [job["due"] for job in jobs.find({"state": "new", "n": 1})] == list(range(20, 50))

    due_of = {job["_id"]: job["due"] for job in jobs.find(new)}
    with jobs.watch() as stream:
        assert jobs.delete_many(new).deleted_count == 40
        assert [due_of[stream.next()["documentKey"]["_id"]] for _ in range(40)] == list(range(20, 60))


def keeps_the_order_of_reads(cluster: Cluster) -> None:
    with MongoClient(cluster.start()) as client:
        client.admin.command("balancerStop")
        for layout in ("unsharded", "spread", "sharded", "hashed"):
            print(layout, flush=True)
            fill = filler(cluster, client.app, layout)
            takes_jobs(fill)
            if layout != "hashed":
                shifts_a_list(fill)
    cluster.run("check")
