"""A driver's stream has MongoDB's events: one for each write, with the paths that it has set."""
import itertools
import json
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from site_of_test import Cluster, Site


def _start(site: Site) -> tuple[Cluster, Any]:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", secured=False)
    cluster.run("balancer", "off")
    client = cluster.mongo()
    client.shop.create_collection("orders", changeStreamPreAndPostImages={"enabled": True})
    client.admin.command("shardCollection", "shop.orders", key={"_id": "hashed"})
    return cluster, client.shop.orders


def _take(stream: Any, count: int) -> list[Any]:
    with stream:
        return list(itertools.islice(stream, count))


def _merged(cluster: Cluster, token: str) -> list[Any]:
    """The events of the CLI after the token, which are those of version 0.1."""
    return [json.loads(line) for line in cluster.run("watch", "shop.orders", "--resume-after", token, "--until-now").splitlines()]


def tell_each_write_of_a_transaction(site: Site) -> None:
    cluster, orders = _start(site)
    orders.insert_one({"_id": 0, "n": 0, "text": "x" * 2000})
    with orders.watch() as stream:
        start = stream.resume_token

    def with_images(token: Any, **options: Any) -> Any:
        stage = {"resumeAfter": token, "fullDocument": "required", "fullDocumentBeforeChange": "whenAvailable"}
        return orders.aggregate([{"$changeStream": stage}], **options)

    with cluster.mongo().start_session() as session:
        orders = session.client.shop.orders
        with session.start_transaction():
            for number in range(9, 0, -1):
                orders.insert_one({"_id": number}, session=session)
                orders.update_one({"_id": 0}, {"$inc": {"n": 1}}, session=session)
                orders.update_one({"_id": 0}, {"$max": {"n": 0}}, session=session)
            orders.delete_one({"_id": 5}, session=session)
            orders.replace_one({"_id": 4}, {"a": 1}, session=session)
        events = _take(with_images(start), 20)
        assert {(event["lsid"]["id"], event["txnNumber"], event["clusterTime"].inc) for event in events} == {
            (uuid.UUID(bytes=session.session_id["id"]), 1, session.operation_time.inc)}
    assert [(event["operationType"], event["documentKey"]["_id"]) for event in events] == [
        *itertools.chain(*([("insert", number), ("update", 0)] for number in range(9, 0, -1))), ("delete", 5), ("replace", 4)]
    assert [(event["fullDocumentBeforeChange"]["n"], event["updateDescription"]["updatedFields"]["n"], event["fullDocument"]["n"])
            for event in events[1:18:2]] == [(n, n + 1, n + 1) for n in range(9)]
    assert events[18]["fullDocumentBeforeChange"] == {"_id": 5}
    for place in 0, 7, 18:
        assert _take(with_images(events[place]["_id"], batchSize=1), 19 - place) == events[place + 1:]

    # A token names the order within its time. So a stream of the other kind finishes the transaction as it was begun.
    merged = _merged(cluster, start["_data"])
    assert len(merged) == 9 and all("lsid" not in event for event in merged)
    orders.update_one({"_id": 4}, {"$set": {"a": {"b": 1}}})
    orders.update_one({"_id": 4}, {"$set": {"a": {"b": 2}}})
    rest = _take(orders.watch(resume_after=merged[3]["_id"]), 7)
    assert [event["_id"] for event in rest[:5]] == [event["_id"] for event in merged[4:]]
    assert rest[6]["updateDescription"]["updatedFields"] == {"a": {"b": 2}}
    rest = _merged(cluster, events[16]["_id"]["_data"])
    assert [event["_id"] for event in rest[:3]] == [event["_id"] for event in events[17:]]
    assert [list(event["updateDescription"]["updatedFields"]) for event in rest[3:]] == [["a"], ["a.b"]]

    with orders.watch() as stream, orders.database.client.start_session() as session:
        with session.start_transaction():
            for key in 3.0, 3, 3.0:
                orders.delete_one({"_id": key}, session=session)
                orders.insert_one({"_id": key}, session=session)
        assert [type(next(stream)["documentKey"]["_id"]) for _ in range(6)] == [int, float, float, int, int, float]


def give_each_plain_write_its_own_time(site: Site) -> None:
    _, orders = _start(site)
    stream = orders.watch()
    orders.insert_many([{"_id": number, "n": 0} for number in range(40)], ordered=False)

    def count(_: int) -> tuple[int, Any]:
        with orders.database.client.start_session() as session:
            return orders.find_one_and_update({"_id": 1}, {"$inc": {"n": 1}}, session=session)["n"], session.operation_time

    with ThreadPoolExecutor(8) as pool:
        times = [time for _, time in sorted(pool.map(count, range(200)))]
    events = _take(stream, 240)
    assert [event["clusterTime"] for event in events[40:]] == times and all(a < b for a, b in itertools.pairwise(times))
    inserts = [event["clusterTime"] for event in events[:40]]
    assert inserts == sorted(inserts)
    later = [event for event in events[:40] if event["clusterTime"] >= inserts[30]]
    assert _take(orders.watch(start_at_operation_time=inserts[30]), len(later)) == later


def look_up_the_present_document(site: Site) -> None:
    cluster, orders = _start(site)
    orders.insert_many({"_id": number, "n": 0} for number in range(10))
    with orders.watch() as stream:
        token = stream.resume_token
    for _ in range(2):
        orders.update_many({}, {"$inc": {"n": 1}})
    cluster.move("shop.orders")
    orders.update_many({}, {"$set": {"n": 7}})
    orders.delete_many({"_id": {"$gte": 5}})
    for event in _take(orders.watch(resume_after=token, full_document="updateLookup"), 30):
        number = event["documentKey"]["_id"]
        assert event["fullDocument"] == ({"_id": number, "n": 7} if number < 5 else None), event


def leave_out_internal_collections(site: Site) -> None:
    cluster, orders = _start(site)
    client, shop = orders.database.client, orders.database
    with client.watch() as stream:
        start = stream.resume_token
    for collection in client.admin.notes, client.local.notes, shop["system.js"], shop.systems:
        collection.insert_one({"_id": 1})
        collection.drop()
    client.drop_database("local")
    orders.insert_one({"_id": "last"})

    def names(scope: Any, **options: Any) -> list[str]:
        stage = {"resumeAfter": start, "allChangesForCluster": scope.name == "admin", **options}
        with scope.aggregate([{"$changeStream": stage}]) as events:
            return list(itertools.takewhile("shop.orders".__ne__, (".".join(event["ns"].values()) for event in events)))

    assert names(client.admin) == names(shop) == ["shop.systems"] * 2
    assert set(names(client.admin, showExpandedEvents=True)) == {"shop.systems"}
    assert next(shop["system.js"].watch(resume_after=start))["documentKey"] == {"_id": 1}
    assert '"notes"' in cluster.run("watch", "--resume-after", start["_data"], "--until-now")
    cluster.run("settings", "set", "compatibility", "0.1")
    assert {"admin.notes", "local.notes", "shop.system.js"} < set(names(client.admin))

    # A database ends with its last collection, even if the stream leaves that out.
    cluster.run("settings", "set", "compatibility", "mongodb")
    with client.other.watch() as stream:
        client.other["system.js"].insert_one({})
        client.drop_database("other")
        assert [event["operationType"] for event in stream] == ["dropDatabase", "invalidate"]
