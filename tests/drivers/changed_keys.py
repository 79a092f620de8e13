"""Searches and writes of many documents, while other writes change shard keys."""
import random
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

from pymongo import MongoClient

from cluster import Cluster, wait_until

SIZE = 3000
FAR = 1_000_000  # the keys from here on lie on another shard


def filled(cluster: Cluster, db: Any, name: str) -> Any:
    """All documents are on one shard, in two chunks."""
    cluster.run("collection", "create", f"app.{name}", "--shard-key", '{"k": 1}')
    for key in (SIZE // 2, FAR):
        cluster.run("chunk", "split", f"app.{name}", "--at", f'{{"k": {key}}}')
    cluster.finish_move(cluster.begin_move(cluster.chunks(f"app.{name}")[-1]))
    db[name].insert_many({"_id": i, "k": i, "n": 0, "pad": "x" * 2000} for i in range(SIZE))
    return db[name]


def move(collection: Any, id_: int, key: int, **options: Any) -> None:
    assert collection.update_one({"_id": id_}, {"$set": {"k": key}}, **options).matched_count == 1


def cursors_meet_each_once(collection: Any) -> None:
    cursors = [collection.find(batch_size=10), collection.find({"k": {"$gte": -100}, "n": 0}, batch_size=10),
               collection.aggregate([{"$match": {"n": 0}}], batchSize=10)]
    first = [next(cursor) for cursor in cursors]
    # Ahead, behind, to another place ahead, and there and back.
    for id_, key in ((1, 9000), (SIZE - 1, -5), (SIZE - 2, 9001), (SIZE - 3, -6), (SIZE - 3, SIZE - 3), (2, 9002), (2, 9003)):
        move(collection, id_, key)
    for cursor, document in zip(cursors, first):
        found = [document, *cursor]
        assert sorted(one["_id"] for one in found) == list(range(SIZE))


def write_waits_for_key_changes(collection: Any) -> None:
    with ThreadPoolExecutor() as pool:
        with collection.database.client.start_session() as session, session.start_transaction():
            move(collection, 900, -900, session=session)
            move(collection, 2000, FAR + 1, session=session)
            write = pool.submit(collection.update_many, {}, {"$inc": {"n": 1}})
            wait_until(lambda: collection.find_one({"_id": 899, "k": 899})["n"] == 1, "the write has reached the lock")
            move(collection, 3, 9004)
        assert (write.result().matched_count, write.result().modified_count) == (SIZE, SIZE)
    assert collection.distinct("n") == [1]


def shuffle_keys(collection: Any, keys: range, stop: Event) -> None:
    numbers = random.Random(keys.stop)
    while not stop.is_set():
        collection.update_one({"_id": numbers.randrange(SIZE)}, {"$set": {"k": numbers.choice(keys)}})


def cursors_race_key_changes(collection: Any) -> None:
    move(collection, 2000, 2000)  # back to the shard of the others
    stop = Event()
    with ThreadPoolExecutor() as pool:
        mover = pool.submit(shuffle_keys, collection, range(SIZE), stop)
        try:
            for _ in range(3):
                for cursor in (collection.find(batch_size=50), collection.aggregate([{"$set": {"n": 0}}], batchSize=50)):
                    assert sorted(one["_id"] for one in cursor) == list(range(SIZE))
        finally:
            stop.set()
        mover.result()


def writes_race_key_changes(cluster: Cluster, collection: Any) -> None:
    """The keys change within one shard and between two, and a shard loses its leader."""
    collection.update_many({}, {"$set": {"n": 0}})
    stop = Event()
    with ThreadPoolExecutor() as pool:
        movers = [pool.submit(shuffle_keys, collection, keys, stop) for keys in (range(SIZE), range(2 * FAR))]
        try:
            for number in range(6):
                write = pool.submit(collection.update_many, {}, {"$inc": {"n": 1}})
                if number == 3:
                    cluster.kill_leader(cluster.chunks(collection.full_name)[0]["chunk"]["shard"])
                assert write.result().modified_count == SIZE, (number, write.result().raw_result)
            assert collection.distinct("n") == [6]
            assert collection.delete_many({}).deleted_count == SIZE
        finally:
            stop.set()
        for mover in movers:
            mover.result()
    assert collection.count_documents({}) == 0


def events_tell_of_key_changes(collection: Any) -> None:
    collection.database.command("collMod", collection.name, changeStreamPreAndPostImages={"enabled": True})
    collection.insert_one({"_id": "a", "k": 1})
    with collection.aggregate([{"$changeStream": {"fullDocumentBeforeChange": "whenAvailable"}}]) as stream:
        collection.update_one({"_id": "a", "k": 1}, {"$set": {"k": SIZE, "n": 1}})
        collection.replace_one({"_id": "a", "k": SIZE}, {"k": 2})
        collection.update_one({"_id": "a", "k": 2}, {"$set": {"k": FAR}})
        events = [stream.next() for _ in range(4)]
    assert [(event["operationType"], event["documentKey"]["k"]) for event in events] == [
        ("update", 1), ("replace", SIZE), ("delete", 2), ("insert", FAR)], events
    assert events[0]["updateDescription"]["updatedFields"] == {"k": SIZE, "n": 1}
    assert events[0]["fullDocumentBeforeChange"] == {"_id": "a", "k": 1}
    assert events[1]["fullDocument"] == {"_id": "a", "k": 2}


def meets_each_document_once(cluster: Cluster) -> None:
    with MongoClient(cluster.start(replicas=3)) as client:
        client.admin.command("balancerStop")
        collection = filled(cluster, client.app, "c")
        cursors_meet_each_once(collection)
        write_waits_for_key_changes(collection)
        cursors_race_key_changes(collection)
        writes_race_key_changes(cluster, collection)
        events_tell_of_key_changes(collection)
