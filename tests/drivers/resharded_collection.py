"""A collection that PyMongo has created gets a hashed key while PyMongo uses it, and a shard loses its leader."""
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pymongo import MongoClient, ReturnDocument
from pymongo.errors import OperationFailure

from cluster import Cluster, wait_until

DOCUMENTS = 1_000_000 if os.environ.get("TERRANE_LONG") else 40_000
CLIENTS = 3


def order(number: int, n: int = 0) -> dict[str, Any]:
    return {"_id": number, "customer": f"c-{number % 20_011}", "n": n, "note": "x" * 60}


def work(orders: Any, client: int, stop: threading.Event) -> tuple[dict[int, int | None], list[float]]:
    """Changes documents of its own. Returns their last values of n, None if deleted, and the time of each operation."""
    known: dict[int, int | None] = {}
    seconds = []
    chance = random.Random(client)
    while not stop.is_set():
        number = chance.randrange(client, DOCUMENTS + 3000, CLIENTS) if not known or chance.random() < 0.7 else next(reversed(known))
        n = known.get(number, 0 if number < DOCUMENTS else None)
        named = {"_id": number} if chance.random() < 0.5 else {"_id": number, "customer": order(number)["customer"]}
        began = time.monotonic()
        if n is None:
            assert orders.find_one(named) is None, number
            orders.insert_one(order(number))
            known[number] = 0
        elif chance.random() < 0.2:
            assert orders.delete_one(named).deleted_count == 1, number
            known[number] = None
        else:
            assert orders.find_one_and_update(named, {"$inc": {"n": 1}}, return_document=ReturnDocument.AFTER) == order(number, n + 1)
            known[number] = n + 1
        seconds.append(time.monotonic() - began)
    return known, seconds


def resharding(cluster: Cluster) -> Any:
    return cluster.ask("collection", "reshard", "shop.orders").get("resharding", {})


def reshards_under_traffic(cluster: Cluster) -> None:
    client: Any = MongoClient(cluster.start(replicas=3))
    orders = client.shop.orders
    orders.create_index("customer")
    for first in range(0, DOCUMENTS, 10_000):
        orders.insert_many(order(number) for number in range(first, first + 10_000))
    shard = cluster.chunks("shop.orders")[0]["chunk"]["shard"]
    cursor = orders.find({}, {"_id": 1})
    next(cursor)
    stop = threading.Event()
    with ThreadPoolExecutor(CLIENTS + 1) as pool:
        try:
            workers = [pool.submit(work, orders, number, stop) for number in range(CLIENTS)]
            cluster.run("settings", "set", "test.pause_at", "catching_up")
            began = time.monotonic()
            sharded = pool.submit(client.admin.command, "shardCollection", "shop.orders", key={"customer": "hashed"})
            wait_until(lambda: resharding(cluster).get("stage") in ("COPYING", "CATCHING_UP"), "the copy has begun")
            cluster.run("cluster", "restart", cluster.kill_leader(shard))
            cluster.run("settings", "reset", "test.pause_at")
            sharded.result()
            seconds_of_all, record = time.monotonic() - began, resharding(cluster)
            print(f"{record['proof']['count']} documents resharded in {seconds_of_all:.1f} s; the switch took {record['pause_ms']:.0f} ms")
            ids = [document["_id"] for document in cursor]
            assert ids == sorted(set(ids)) and len(ids) > DOCUMENTS * 0.9, len(ids)
        finally:
            stop.set()
        results = [worker.result() for worker in workers]
    known = {number: n for changed, _ in results for number, n in changed.items()}
    seconds = sorted(one for _, times in results for one in times)
    p99 = seconds[len(seconds) * 99 // 100]
    print(f"{len(seconds)} operations, no error; p99 {p99 * 1000:.0f} ms, longest {seconds[-1] * 1000:.0f} ms")
    missing = {number for number in range(DOCUMENTS + 3000) if known.get(number, 0 if number < DOCUMENTS else None) is not None}
    for document in orders.find():
        missing.remove(document["_id"])
        assert document == order(document["_id"], known.get(document["_id"]) or 0), document
    assert not missing, len(missing)
    assert {info["chunk"]["shard"] for info in cluster.chunks("shop.orders")} == {"s1", "s2"}
    assert "customer_1" in orders.index_information()

    client.shop.carts.insert_many([{"owner": 1}, {"owner": [1, 2]}])
    try:
        client.admin.command("reshardCollection", "shop.carts", key={"owner": 1})
        raise AssertionError("an array cannot be a shard key")
    except OperationFailure as error:
        assert "cannot have the new key" in str(error), error
    client.admin.command("reshardCollection", "shop.carts", key={"_id": "hashed"}, numInitialChunks=3)
    assert len(cluster.chunks("shop.carts")) == 3 and client.shop.carts.count_documents({}) == 2
    cluster.run("check", "--deadline", "5m")
