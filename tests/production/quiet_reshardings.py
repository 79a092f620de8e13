"""A resharding disturbs applications no more than a move does."""
import functools
import itertools
import time
from typing import Any

from pymongo.errors import DuplicateKeyError, WriteError

from shard_keys import await_stage, copy_and_hold, switch
from site_of_test import Cluster, Site, wait_until
from spread_of_test import meanwhile

BY_K = ("--shard-key", '{"k": "hashed"}')
BY_J = ("--shard-key", '{"j": "hashed"}')


def record_of(cluster: Cluster, name: str = "shop.t") -> Any:
    return cluster.ask("collection", "reshard", name)["resharding"]


def spare_transactions(site: Site) -> None:
    """No transaction here is run again, so one abort fails the test."""
    cluster = Cluster(site, "--proxies", "2", secured=False)
    shops = [cluster.mongo(proxy=proxy).shop for proxy in ("p1", "p2")]
    shops[0].t.insert_many({"_id": n, "k": n, "j": n, "n": 0} for n in range(5))
    shops[0].other.insert_many({"_id": n, "n": 0} for n in range(5))

    def count(number: int) -> None:
        shop = shops[number % 2]
        with shop.client.start_session() as session, session.start_transaction():
            for collection in (shop.t, shop.other) if number < 2 else (shop.other, shop.t):
                collection.update_one({"_id": number}, {"$inc": {"n": 1}}, session=session)

    with meanwhile(*(functools.partial(count, number) for number in range(4))):
        for key in BY_K, BY_J, BY_K:
            cluster.run("collection", "reshard", "shop.t", *key)

    with shops[1].client.start_session() as session, session.start_transaction():
        shops[1].other.update_one({"_id": 4}, {"$inc": {"n": 1}}, session=session)
        cluster.run("collection", "reshard", "shop.t", *BY_J, "--background")
        wait_until(lambda: "transactions are open" in record_of(cluster)["reason"], "the switch has given way")
        count(0)
        shops[1].t.update_one({"_id": 4}, {"$inc": {"n": 1}}, session=session)
    await_stage(cluster, "KEEPING_OLD")
    counts = [{one["_id"]: one["n"] for one in collection.find()} for collection in (shops[0].t, shops[0].other)]
    assert counts[0] == counts[1] and min(counts[0].values()) == 1, counts


def follow_indexes_and_names(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    shop = cluster.mongo().shop
    shop.t.insert_many({"_id": n, "k": n % 7, "mail": n, "code": n, "old": n} for n in range(500))
    shop.t.create_index("old", unique=True)
    copy_and_hold(cluster, "reshard", *BY_K)
    numbers = itertools.count(1000)
    with meanwhile(lambda: shop.t.update_one({"_id": 7}, {"$set": {"mail": next(numbers), "code": next(numbers)}})):
        shop.t.create_index("mail", unique=True)
        shop.t.drop_index("old_1")
        shop.t.insert_one({"_id": -1, "k": 0, "mail": -1, "code": -1, "old": 1})
        shop.command("collMod", "t", validator={"k": {"$gte": 0}})
        cluster.run("settings", "set", "test.pause_at", "fencing.commit")
        await_stage(cluster, "SWITCHING")
        cluster.run("index", "create", "shop.t", '{"code": 1}', "--unique", "--background")
        switch(cluster)
    assert record_of(cluster)["attempt"] > 1
    copy_and_hold(cluster, "reshard", "--shard-key", '{"code": "hashed"}')
    shop.t.rename("u")
    cluster.run("settings", "reset", "test.pause_at")
    wait_until(lambda: record_of(cluster, "shop.u")["stage"] == "KEEPING_OLD", "the renamed collection has switched")

    assert shop.list_collection_names() == ["u"] and shop.u.count_documents({}) == 501
    assert sorted(shop.u.index_information()) == ["_id_", "code_1", "code_hashed", "mail_1"], shop.u.index_information()
    for document, error in ({"mail": 1}, DuplicateKeyError), ({"code": 1}, DuplicateKeyError), ({"k": -1}, WriteError):
        try:
            shop.u.insert_one({"k": 1, "mail": -2, "code": -2} | document)
        except error:
            continue
        raise AssertionError(f"it has taken {document}")
    cluster.run("verify", "shop.u")


def spare_cursors_and_merges(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    shop = cluster.mongo().shop
    shop.t.insert_many({"_id": n, "k": n % 7, "j": n, "n": 0, "pad": "." * 100_000} for n in range(400))
    cursor = shop.t.find({}, batch_size=1)
    next(cursor)
    cluster.run("collection", "reshard", "shop.t", *BY_K, "--keep-old", "2s")
    until, read = time.monotonic() + 5, 1
    for _ in cursor:
        read += 1
        time.sleep(max(0, until - time.monotonic()) / (401 - read))  # the time is what this tests
    assert read == 400
    await_stage(cluster, "DONE")

    shop.t.update_many({}, {"$unset": {"pad": 1}})
    shop.steps.insert_many({"_id": n, "k": n % 7, "j": n} for n in range(400))
    merges = itertools.count()

    def merge() -> None:
        shop.steps.aggregate([{"$merge": {"into": "t", "whenMatched": [{"$set": {"n": {"$add": ["$n", 1]}}}]}}])
        next(merges)

    with meanwhile(merge):
        for key in BY_J, BY_K, BY_J:
            cluster.run("collection", "reshard", "shop.t", *key)
    assert shop.t.distinct("n") == [next(merges)] and shop.t.count_documents({}) == 400
