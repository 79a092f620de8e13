"""Ordered inserts that alternate between shards commit together, and behave as if they ran one after the other."""
import concurrent.futures
import functools
import itertools
import threading
from typing import Any

import bson
from pymongo import WriteConcern
from pymongo.errors import BulkWriteError

from rights import expect_code
from site_of_test import Cluster, Site, wait_until


def hashed(cluster: Cluster, name: str, *options: str) -> Any:
    cluster.run("collection", "create", f"shop.{name}", "--shard-key", '{"a": "hashed"}', "--chunks", "4", *options)
    return cluster.mongo().shop[name]


def numbered(numbers: range) -> list[dict[str, Any]]:
    return [{"_id": number, "a": number, "email": f"e{number}"} for number in numbers]


def ids_in(collection: Any) -> list[int]:
    return sorted(one["_id"] for one in collection.find())


def commits_among(times: list[Any]) -> int:
    """With two shards, the times of a bulk that commits together are two apart."""
    return 1 + sum(1 for a, b in itertools.pairwise(times) if bson.Timestamp(a.time, a.inc + 2) != b)


def stop_at_the_first_error(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    orders = hashed(cluster, "orders", "--validator", '{"email": {"$type": "string"}}')
    orders.create_index([("a", 1), ("email", 1)], unique=True)
    stored = {"_id": -1, "a": -1, "email": "taken"}
    wrong_ones: list[tuple[Any, int]] = [
        (stored, 11000), (stored | {"_id": -2}, 11000), ({"_id": -3, "a": -3, "email": 3}, 121),
        (numbered(range(1))[0], 11000), ({"_id": -4, "a": 0, "email": "e0"}, 11000)]
    for (wrong, code), place in itertools.product(wrong_ones, (1, 37, 60)):
        orders.delete_many({})
        orders.insert_one(stored)
        documents = numbered(range(60))
        documents.insert(place, wrong)
        try:
            orders.insert_many(documents)
            raise AssertionError(f"{wrong} was inserted")
        except BulkWriteError as error:
            assert [(one["index"], one["code"]) for one in error.details["writeErrors"]] == [(place, code)], error.details
            assert error.details["nInserted"] == place
        assert ids_in(orders) == list(range(-1, place)), (wrong, place)

    # A retry has no second effect, even if a document has gone meanwhile.
    orders.delete_many({})
    session = cluster.mongo().start_session()  # an unused one

    def insert() -> Any:
        return session.client.shop.command("insert", "orders", documents=numbered(range(60)), txnNumber=bson.Int64(1), session=session)

    assert insert()["n"] == 60
    orders.delete_many({})
    assert insert()["n"] == 60 and ids_in(orders) == []


def have_their_events_in_order(site: Site) -> None:
    orders = hashed(Cluster(site, secured=False), "orders")
    with orders.watch() as stream:
        token = stream.resume_token
    orders.insert_many(one | {"pad": "." * 10_000} for one in numbered(range(40)))
    orders.insert_many(numbered(range(40, 3000)))
    times = []
    for number in range(45):  # each event comes from another stream, and the shards' pages end within the commit
        with orders.watch(resume_after=token, batch_size=1) as stream:
            event: dict[str, Any] = wait_until(stream.try_next, "the next event")
        assert event["documentKey"]["_id"] == number and event["_id"]["_data"] > token["_data"]
        token = event["_id"]
        times.append(event["clusterTime"])
    assert commits_among(times) <= 2, "the inserts have not committed together"
    with orders.watch(resume_after=token) as stream:
        assert [next(stream)["documentKey"]["_id"] for _ in range(45, 3000)] == list(range(45, 3000))


def leave_no_gap_when_killed(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    orders = hashed(cluster, "orders")
    stream = orders.watch()
    inserted, stop = [0], threading.Event()

    def write() -> None:
        while not stop.wait(0.01):
            orders.insert_many(numbered(range(inserted[0], inserted[0] + 50)))
            inserted[0] += 50

    def read() -> None:
        while not stop.is_set():
            numbers = range(inserted[0] + 49, inserted[0] + 43, -1)
            found = [orders.find_one({"_id": number, "a": number}) is not None for number in numbers]
            assert found == sorted(found), f"of {numbers}, a later one was seen before an earlier one: {found}"

    def await_writes() -> None:
        before = inserted[0]
        wait_until(lambda: writer.done() or inserted[0] > before + 100, "more inserts")

    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        writer, reader = threads.submit(write), threads.submit(read)
        try:
            for chunk, name in enumerate(name for name, process in cluster.processes.items() if process["role"] == "shard"):
                await_writes()
                cluster.run("cluster", "kill", name)
                await_writes()
                cluster.run("cluster", "restart", name)
                cluster.move("shop.orders", chunk % 4)
        finally:
            stop.set()
        writer.result()
        reader.result()
    assert ids_in(orders) == list(range(inserted[0]))
    assert [next(stream)["documentKey"]["_id"] for _ in range(inserted[0])] == list(range(inserted[0]))
    cluster.run("check")


def obey_wtimeout(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"a": 1}', "--split-at", '{"a": 0}')
    orders = cluster.mongo().shop.get_collection("orders", write_concern=WriteConcern("majority", wtimeout=500))
    orders.insert_many([{"a": -1}, {"a": 1}])
    for name in ("s2-b", "s2-c"):
        cluster.run("cluster", "kill", name)
    for first in (1, -1):  # either shard decides the commit
        expect_code(64, functools.partial(orders.insert_many, [{"a": first * (-1)**number} for number in range(10)]))
