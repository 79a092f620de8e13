"""PyMongo's watch(): it resumes by itself at another proxy, and each user sees only what its roles allow."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pymongo import MongoClient
from pymongo.errors import OperationFailure

from cluster import Cluster, wait_until
from connector_requests import serves_debezium, serves_the_connector_of_mongodb


def code_of(action: Callable[[], object]) -> Any:
    try:
        action()
    except OperationFailure as error:
        return error.code
    return None


def resumes_when_proxies_are_killed(cluster: Cluster, client: Any) -> None:
    orders = client.shop.orders
    with orders.watch([{"$match": {"operationType": "update"}}], full_document="required", batch_size=3) as stream:
        orders.insert_one({"_id": 1, "n": 0})
        for victim in ("p1", "p2"):
            for _ in range(10):
                orders.update_one({"_id": 1}, {"$inc": {"n": 1}})
            first = next(stream)["fullDocument"]["n"]
            cluster.finish_move(cluster.begin_move(cluster.chunks("shop.orders")[0]))
            cluster.run("cluster", "kill", victim)
            assert [first] + [next(stream)["fullDocument"]["n"] for _ in range(9)] == list(range(first, first + 10))
            assert first == (1 if victim == "p1" else 11), first
            cluster.run("cluster", "restart", victim)
        assert stream.try_next() is None


def ends_with_its_database(client: Any) -> None:
    with client.shop.watch() as stream:
        client.drop_database("shop")
        events = list(stream)
    assert [event["operationType"] for event in events] == ["drop", "dropDatabase", "invalidate"], events
    client.shop.carts.insert_one({})
    assert code_of(lambda: client.shop.watch(resume_after=events[-1]["_id"])) == 260
    with client.shop.watch(start_after=events[-1]["_id"]) as stream:
        assert next(stream)["ns"] == {"db": "shop", "coll": "carts"}
    # PyMongo's watch() does not send its collation.
    stages = [{"$changeStream": {"startAfter": events[-1]["_id"]}}, {"$match": {"ns.coll": "CARTS"}}]
    answer = client.shop.command("aggregate", 1, pipeline=stages, cursor={}, collation={"locale": "en", "strength": 2})
    assert len(answer["cursor"]["firstBatch"]) == 1, answer
    with client.watch(start_at_operation_time=events[0]["clusterTime"]) as stream:
        assert next(stream)["_id"] == events[0]["_id"]


def stops_a_slow_pipeline_in_time(client: Any) -> None:
    step = {"$add": ["$$value", {"$size": {"$range": [0, "$fullDocument.n"]}}]}
    slow = [{"$set": {"x": {"$reduce": {"input": {"$range": [0, 10000]}, "initialValue": 0, "in": step}}}}, {"$match": {"x": -1}}]
    with client.shop.carts.watch() as stream:
        client.shop.carts.insert_many({"n": 500} for _ in range(100))
        time = next(stream)["clusterTime"]
    code = code_of(lambda: client.shop.carts.aggregate([{"$changeStream": {"startAtOperationTime": time}}, *slow], maxTimeMS=300))
    assert code == 50, code


def follows_the_roles(client: Any, uri: str) -> None:
    client.admin.command("createUser", "root", pwd="a long password", roles=["root"])
    root: Any = MongoClient(uri, username="root", password="a long password")
    read_shop = [{"role": "read", "db": "shop"}]
    root.admin.command("createUser", "reader", pwd="a long password", roles=read_shop)
    reader: Any = MongoClient(uri, username="reader", password="a long password")
    for forbidden in (reader, reader.bank, reader.bank.accounts):
        assert code_of(forbidden.watch) == 13, forbidden
    with reader.shop.watch(max_await_time_ms=60000) as stream, ThreadPoolExecutor(1) as other:
        root.shop.carts.insert_one({"_id": "seen"})
        assert next(stream)["documentKey"] == {"_id": "seen"}
        waiting = other.submit(code_of, lambda: next(stream))
        wait_until(lambda: "getMore" in str(root.admin.command("currentOp")), "the reader waits for an event")
        root.admin.command("revokeRolesFromUser", "reader", roles=read_shop)
        root.shop.carts.insert_one({"_id": "hidden"})
        assert waiting.result() == 13


def watches_changes(cluster: Cluster) -> None:
    uri = cluster.start(proxies=2)
    resumes_when_proxies_are_killed(cluster, MongoClient(uri))
    # Another proxy learns of a change of users a little later.
    one_proxy = uri.split(",")[0]
    ends_with_its_database(MongoClient(one_proxy))
    stops_a_slow_pipeline_in_time(MongoClient(one_proxy))
    serves_debezium(MongoClient(one_proxy))
    serves_the_connector_of_mongodb(MongoClient(one_proxy))
    follows_the_roles(MongoClient(one_proxy), one_proxy)
