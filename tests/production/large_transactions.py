"""A transaction may be large. Its statements stay cheap, and its commit takes effect whole or not at all."""
import os
import random
import signal
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from operator import itemgetter
from typing import Any

from pymongo import UpdateOne
from pymongo.errors import PyMongoError

from rights import expect_code
from site_of_test import Cluster, Site, wait_until

TOO_LARGE, DUPLICATE = 257, 11000
MANY = 12_000  # more than one log entry takes


def _in_transaction(collection: Any, work: Callable[[Any], Any]) -> Any:
    """Without the driver's repetitions."""
    with collection.database.client.start_session() as session, session.start_transaction():
        return work(session)


def _start(site: Site, *shape: str) -> tuple[Cluster, Any]:
    cluster = Cluster(site, "--shards", "2", *shape, secured=False)
    cluster.run("balancer", "off")
    return cluster, cluster.mongo().shop


def commit_in_pieces(site: Site) -> None:
    cluster, shop = _start(site, "--replicas", "1")
    seats = shop.seats
    seats.create_index("place", unique=True)
    seats.insert_many({"_id": number, "place": number, "row": "in front of the stage"} for number in range(MANY))
    with seats.watch() as stream:
        def renumber(session: Any) -> None:
            """Each seat takes the place of one that a later piece changes."""
            seats.update_many({}, [{"$set": {"place": {"$subtract": [-1, "$place"]}}}], session=session)
            seats.update_many({}, [{"$set": {"place": {"$add": [MANY, "$place"]}}}], session=session)

        _in_transaction(seats, renumber)
        places = [next(stream)["updateDescription"]["updatedFields"]["place"] for _ in range(2 * MANY)]
    assert places == [*range(-1, -MANY - 1, -1), *range(MANY - 1, -1, -1)]
    assert [seat["_id"] for seat in seats.find().sort("place")] == list(range(MANY - 1, -1, -1))

    def take_twice(session: Any) -> None:
        seats.update_many({}, {"$inc": {"place": MANY}}, session=session)
        seats.insert_one({"place": MANY + 5}, session=session)

    expect_code(DUPLICATE, lambda: _in_transaction(seats, take_twice))

    shop.client.admin.command("shardCollection", "shop.texts", key={"_id": "hashed"})
    shop.texts.insert_many({"_id": number, "text": "x" * 100_000} for number in range(300))
    _in_transaction(seats, lambda session: (shop.texts.update_many({}, {"$set": {"old": True}}, session=session),
                                            seats.delete_many({}, session=session)))
    assert (shop.texts.count_documents({"old": True}), seats.count_documents({})) == (300, 0)
    cluster.run("check")

    cluster.restart_with("proxy", "--max-transaction-bytes=24MiB")
    texts = cluster.mongo().shop.texts
    expect_code(TOO_LARGE, lambda: _in_transaction(texts, lambda session: texts.update_many({}, {"$set": {"old": False}}, session=session)))
    assert texts.count_documents({"old": True}) == 300


def outwait_a_slow_shard(site: Site) -> None:
    """The shard holds up a statement and the commit, each for longer than their size would allow."""
    cluster, shop = _start(site, "--replicas", "1")
    shop.client.admin.command("shardCollection", "shop.seats", key={"_id": "hashed"})
    shop.seats.insert_many({"_id": number} for number in range(MANY))

    def hold_up(seconds: float) -> None:
        os.kill(cluster.processes["s2-a"]["pid"], signal.SIGSTOP)
        threading.Timer(seconds, os.kill, [cluster.processes["s2-a"]["pid"], signal.SIGCONT]).start()

    def sell(session: Any) -> None:
        hold_up(6)
        shop.seats.update_many({}, {"$set": {"sold": True}}, session=session)
        hold_up(4)

    _in_transaction(shop.seats, sell)
    assert shop.seats.count_documents({"sold": True}) == MANY


def see_their_changes_through_moves_and_failovers(site: Site) -> None:
    cluster, shop = _start(site, "--replicas", "3")
    shop.client.admin.command("shardCollection", "shop.items", key={"_id": "hashed"})
    items, dice = shop.items, random.Random(1)
    items.create_index("sku")
    model = {number: number % 50 for number in range(2000)}
    items.insert_many({"_id": number, "sku": sku} for number, sku in model.items())
    disturbances: list[Callable[[], Any]] = [
        lambda: None, lambda: cluster.move("shop.items"), lambda: cluster.run("shard", "step-down", "s1"),
        lambda: cluster.move("shop.items")]
    with shop.client.start_session() as session, session.start_transaction():
        for disturb in disturbances:
            disturb()
            old, new = dice.sample(range(50), 2)
            before = sorted(model.items())
            cursors = [items.aggregate([{"$match": {"sku": {"$gte": 0}}}, {"$sort": {"_id": 1}}], session=session, batchSize=100),
                       items.find({"sku": {"$gte": 0}}, session=session, batch_size=100).sort("_id")]
            first_batches = [[next(cursor) for _ in range(100)] for cursor in cursors]
            items.update_many({"sku": old}, {"$set": {"sku": new}}, session=session)
            model = {number: new if sku == old else sku for number, sku in model.items()}
            changed = {number: dice.randrange(50) for number in dice.sample(range(2200), 100)}
            items.bulk_write([UpdateOne({"_id": number}, {"$set": {"sku": sku}}, upsert=True) for number, sku in changed.items()],
                             session=session)
            model |= changed
            for first_batch, cursor in zip(first_batches, cursors):
                assert [(item["_id"], item["sku"]) for item in [*first_batch, *cursor]] == before[:100] + sorted(model.items())[100:]
            found = [(item["sku"], item["_id"]) for item in items.find({"sku": {"$gt": 10}}, session=session).sort("sku", -1)]
            assert sorted(found) == sorted((sku, number) for number, sku in model.items() if sku > 10)
            assert found == sorted(found, key=itemgetter(0), reverse=True)
    assert {item["_id"]: item["sku"] for item in items.find()} == model


def end_whole_when_their_proxy_dies(site: Site) -> None:
    cluster, shop = _start(site, "--replicas", "1", "--proxies", "2")
    shop.client.admin.command("shardCollection", "shop.items", key={"_id": "hashed"})
    shop.items.insert_many({"_id": number, "n": 0, "text": "x" * 500} for number in range(3 * MANY))
    here, there = cluster.mongo(serverSelectionTimeoutMS=500).shop.items, cluster.mongo(proxy="p2").shop.items
    with here.database.client.start_session() as session, ThreadPoolExecutor() as pool:
        session.start_transaction()
        here.update_many({}, {"$inc": {"n": 1}}, session=session)
        commit = pool.submit(session.commit_transaction)
        wait_until(lambda: commit.done() or there.find_one({"n": 1}), "the first piece is applied")
        cluster.run("cluster", "kill", "p1")
        assert isinstance(commit.exception(), (PyMongoError, type(None)))
    assert _in_transaction(there, lambda session: there.count_documents({"n": 1}, session=session)) == 3 * MANY
    cluster.run("cluster", "restart", "p1")
    cluster.run("check")
