"""A driver's pipelines with several batches."""
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pymongo.errors import DuplicateKeyError

from rights import expect_code
from site_of_test import Cluster, Site, wait_until

MARKED = {"version": {"$exists": True}}
CURSOR_KILLED = 237


def _fill(collection: Any, count: int, size: int) -> None:
    """One in fifty documents has a version, so that it is quick to raise them all."""
    collection.drop()
    collection.insert_many({"_id": n, "text": "x" * size} | ({"version": 0} if n % 50 == 0 else {}) for n in range(count))


def _batches(collection: Any, pipeline: list[Any], between: Callable[[], object]) -> Iterator[list[Any]]:
    """Calls `between` after the first batch."""
    with collection.database.client.start_session() as session:
        cursor = collection.database.command("aggregate", collection.name, pipeline=pipeline, cursor={}, session=session)["cursor"]
        yield cursor["firstBatch"]
        between()
        while cursor["id"]:
            cursor = collection.database.command("getMore", cursor["id"], collection=collection.name, session=session)["cursor"]
            yield cursor["nextBatch"]


def batches_end_with_their_moment(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", secured=False)
    cluster.run("balancer", "off")
    orders = cluster.mongo().shop.orders

    def change_and_move() -> None:
        orders.update_many(MARKED, {"$inc": {"version": 1}})
        cluster.move("shop.orders")

    later = 0
    # With one of these sizes, the first page of the later moment is also the last one.
    for count in range(1300, 3000, 500):
        _fill(orders, count, 2000)
        for batch in _batches(orders, [{"$set": {"seen": True}}], change_and_move):
            versions = {one["version"] for one in batch if "version" in one}
            assert len(versions) <= 1, count
            later += versions == {1}
    assert later > 0


def joins_keep_their_moment(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", secured=False)
    cluster.run("balancer", "off")
    shop = cluster.mongo().shop
    _fill(shop.orders, 3000, 2000)
    _fill(shop.parcels, 3000, 0)
    cluster.run("collection", "spread", "shop.parcels")
    cluster.run("chunk", "split", "shop.parcels", "--at", '{"_id": 2500}')
    home = cluster.ask("chunk", "list", "shop.orders")["chunks"][0]["chunk"]["shard"]
    # The first batch needs only the shard of the orders.
    for number, listed in enumerate(cluster.ask("chunk", "list", "shop.parcels")["chunks"]):
        if (listed["chunk"]["shard"] == home) != (number == 0):
            cluster.move("shop.parcels", number)

    def raise_versions() -> None:
        for collection in shop.parcels, shop.orders:
            collection.update_many(MARKED, {"$inc": {"version": 1}})

    def read_within_a_second() -> list[Any]:
        began = time.monotonic()
        join = {"$lookup": {"from": "parcels", "localField": "_id", "foreignField": "_id", "as": "parcels"}}
        orders = [order for batch in _batches(shop.orders, [join], raise_versions) for order in batch]
        return orders if time.monotonic() - began < 1 else []

    orders = wait_until(read_within_a_second, "a pipeline ends within a second")
    assert len(orders) == 3000
    assert len({one["version"] for order in orders for one in (order, *order["parcels"]) if "version" in one}) == 1


def killing_a_cursor_ends_its_batch(site: Site) -> None:
    client = Cluster(site, "--replicas", "1", secured=False).mongo()
    shop = client.shop
    _fill(shop.orders, 3000, 0)
    slow = {"$lt": [{"$reduce": {"input": {"$range": [0, 300_000]}, "initialValue": "$_id", "in": {"$max": ["$$value", "$$this"]}}}, 0]}
    with client.start_session() as session, ThreadPoolExecutor() as pool:
        query = {"$expr": {"$or": [{"$lt": ["$_id", 10]}, slow]}}
        cursor = shop.command("find", "orders", filter=query, batchSize=1, session=session)["cursor"]["id"]
        more = pool.submit(expect_code, CURSOR_KILLED, lambda: shop.command("getMore", cursor, collection="orders", session=session))
        wait_until(lambda: client.admin.command("currentOp", op="getmore")["inprog"], "the getMore runs")
        assert shop.command("killCursors", "orders", cursors=[cursor])["cursorsKilled"] == [cursor]
        more.result(timeout=20)


def writers_name_a_duplicate_id(site: Site) -> None:
    shop = Cluster(site, "--replicas", "1", secured=False).mongo().shop
    _fill(shop.orders, 2, 0)
    for writer in {"$out": "copies"}, {"$merge": {"into": "orders", "whenMatched": "fail"}}:
        try:
            shop.orders.aggregate([{"$set": {"_id": 1}}, writer])
        except DuplicateKeyError as error:
            assert error.details["keyValue"] == {"_id": 1}, writer
        else:
            raise AssertionError(writer)
