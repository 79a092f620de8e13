"""Ordered updates and deletes that alternate between shards commit together, and behave as if they ran one after the other."""
import concurrent.futures
import itertools
import threading
from typing import Any

import bson
from pymongo import DeleteOne, UpdateOne

from ordered_inserts import commits_among, hashed, ids_in, numbered
from site_of_test import Cluster, Site, wait_until

COUNT = 60


def _change(number: int, update: Any) -> UpdateOne:
    return UpdateOne({"_id": number, "a": number}, update)


def _counters(orders: Any) -> list[int]:
    return [one.get("n", 0) for one in orders.find(sort=[("_id", 1)])]


def give_the_results_of_single_ones(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    orders = hashed(cluster, "orders", "--validator", '{"email": {"$type": "string"}}')
    wrong_ones: list[tuple[dict[str, Any], int]] = [
        ({"u": {"$inc": {"email": 1}}}, 14), ({"u": {"$set": {"email": 1}}}, 121), ({"u": {"$set": {"_id": -1}}}, 66),
        ({"collation": {"locale": "nowhere"}}, 2), ({"u": [{"$set": {"n": 1}}], "arrayFilters": [{"x": 1}]}, 9),
        ({"u": {"email": "new"}, "multi": True}, 9)]
    for (wrong, code), place, ordered in itertools.product(wrong_ones, (1, 37), (True, False)):
        orders.delete_many({})
        orders.insert_many(numbered(range(COUNT)))
        updates = [{"q": {"_id": number, "a": number}, "u": {"$inc": {"n": 1}}} for number in range(COUNT)]
        updates[place].update(wrong)
        answer = orders.database.command("update", "orders", updates=updates, ordered=ordered)
        assert [(one["index"], one["code"]) for one in answer["writeErrors"]] == [(place, code)], answer
        assert _counters(orders) == [1] * place + [0] + [0 if ordered else 1] * (COUNT - place - 1), (wrong, place, ordered)
    orders.update_many({"_id": {"$gt": 9}}, {"$unset": {"n": 1}})
    replacement = {"q": {"_id": 59, "a": 59}, "u": {"a": 59, "email": "new"}, "arrayFilters": [{"x": 1}]}
    assert orders.database.command("update", "orders", updates=[replacement])["nModified"] == 1

    with orders.watch() as stream:
        # The first ten are as wanted already.
        done = orders.bulk_write([_change(number, {"$set": {"n": 1 if number < 10 else 2}}) for number in range(COUNT)] +
                                 [DeleteOne({"_id": number, "a": number}) for number in range(0, COUNT, 5)])
        assert (done.matched_count, done.modified_count, done.deleted_count) == (COUNT, COUNT - 10, 12)
        expected = [(number, "update") for number in range(10, COUNT)] + [(number, "delete") for number in range(0, COUNT, 5)]
        events = [next(stream) for _ in expected]
    assert [(event["documentKey"]["_id"], event["operationType"]) for event in events] == expected
    assert commits_among([event["clusterTime"] for event in events]) <= 2, "the changes have not committed together"

    # Missing documents, and the same ones twice.
    done = orders.bulk_write([_change(number % COUNT, {"$inc": {"twice": 1}}) for number in range(2 * COUNT)])
    assert done.modified_count == 96 and orders.distinct("twice") == [2]

    # A retry has no second effect, whether the documents are still there or not.
    session = cluster.mongo().start_session()  # an unused one
    updates = [{"q": {"_id": number, "a": number}, "u": {"$inc": {"once": 1}}} for number in ids_in(orders)]

    def update() -> Any:
        return session.client.shop.command("update", "orders", updates=updates, txnNumber=bson.Int64(1), session=session)["nModified"]

    assert update() == update() == 48 and orders.distinct("once") == [1]
    orders.delete_many({})
    assert update() == 48


def count_once_beside_rivals_and_kills(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    orders = hashed(cluster, "orders")
    orders.insert_many(numbered(range(COUNT)))
    bulks, singles, stop = [0], [0], threading.Event()

    def write_bulks() -> None:
        while not stop.wait(0.01):
            assert orders.bulk_write([_change(number, {"$inc": {"n": 1}}) for number in range(COUNT)]).modified_count == COUNT
            bulks[0] += 1

    def compete_and_read() -> None:
        while not stop.wait(0.03):
            orders.update_one({"_id": 7, "a": 7}, {"$inc": {"single": 1}})
            singles[0] += 1
            seen = [orders.find_one({"_id": number, "a": number}).get("n", 0) for number in range(COUNT - 1, COUNT - 7, -1)]
            assert seen == sorted(seen), f"a later change was seen before an earlier one: {seen}"

    def await_bulks() -> None:
        before = bulks[0]
        wait_until(lambda: running[0].done() or bulks[0] > before + 3, "more bulks")

    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        running = [threads.submit(write_bulks), threads.submit(compete_and_read)]
        try:
            for chunk, name in enumerate(("s1-a", "s2-a", "s1-b", "s2-b")):
                await_bulks()
                cluster.run("cluster", "kill", name)
                await_bulks()
                cluster.run("cluster", "restart", name)
                cluster.move("shop.orders", chunk)
        finally:
            stop.set()
        for one in running:
            one.result()
    assert _counters(orders) == [bulks[0]] * COUNT and orders.find_one(7)["single"] == singles[0]
    cluster.run("check")
