"""A driver's writes that must search for their documents, and the index on _id."""
import itertools
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bson import Int64
from pymongo import IndexModel, UpdateOne

from reads import ids, interleaved
from rights import expect_code
from site_of_test import Cluster, Site, wait_until

ADD = {"$inc": {"n": 1}}


def writes_follow_hints(site: Site) -> None:
    """A hinted sparse index hides the documents that it lacks."""
    _, sharded = interleaved(site, "tenant", range(1, 10))
    shop = sharded.database

    def changed(orders: Any, command: Any, in_transaction: bool) -> list[int]:
        before = [{"_id": 0, "tenant": 3}, {"_id": 1, "tenant": 3, "rare": 1}]
        orders.delete_many({})
        orders.insert_many(before)
        with shop.client.start_session() as session:
            reply = session.with_transaction(lambda _: shop.command(command, session=session)) if in_transaction else shop.command(command)
        assert "writeErrors" not in reply, reply
        after = list(orders.find())
        return ids(one for one in before if one not in after)

    for orders in (sharded, shop.plain):
        orders.create_index("rare", sparse=True)
        for hint, match, in_transaction in itertools.product(("rare_1", {"rare": 1}, "unknown"), ({}, {"tenant": 3}), (False, True)):
            updates: list[Any] = [{"u": ADD}, {"u": {"tenant": 3, "n": 1}}, {"u": ADD, "multi": True}]
            if match:
                updates += [{"u": ADD, "upsert": True}, {"u": {"$set": {"tenant": 4}}}]
            chosen, take = {"q": match, "hint": hint}, {"findAndModify": orders.name, "query": match, "hint": hint, "update": ADD}
            for command in (*({"update": orders.name, "updates": [{**chosen, **update}]} for update in updates),
                            *({"delete": orders.name, "deletes": [{**chosen, "limit": limit}]} for limit in (0, 1)),
                            {"update": orders.name, "updates": [{**chosen, "u": ADD}] * 2}, take, {**take, "sort": {"_id": 1}}):
                assert changed(orders, command, in_transaction)[:1] == [0 if hint == "unknown" else 1], (command, in_transaction)


def changes_each_match_once_without_the_shard_key(site: Site) -> None:
    cluster, _ = interleaved(site, "tenant", range(1, 10))
    shop = cluster.mongo(retryWrites=False).shop
    orders = shop.orders
    orders.create_index("state")
    orders.insert_many({"_id": number, "tenant": number // 20, "state": "new", "n": 0} for number in range(200))
    take = {"$set": {"state": "taken"}, "$inc": {"n": 1}}
    assert [orders.find_one_and_update({"state": "new"}, take)["_id"] for _ in range(50)] == list(range(50))
    with ThreadPoolExecutor(8) as pool:
        assert sum(pool.map(lambda _: int(orders.update_one({"state": "new"}, take).matched_count), range(150))) == 150
    assert orders.count_documents({"n": 1}) == 200 and orders.update_one({"state": "new"}, take).matched_count == 0
    assert orders.update_many({"_id": {"$in": [30, 199]}}, ADD).modified_count == 2
    with shop.client.start_session() as session:
        delete = {"delete": "orders", "deletes": [{"q": {"_id": 170}, "limit": 1}], "txnNumber": Int64(1)}
        assert shop.command(delete, session=session)["n"] == 1
        orders.insert_one({"_id": 170, "tenant": 0})
        assert shop.command(delete, session=session)["n"] == 1 and orders.count_documents({"_id": 170}) == 1
    cluster.run("cluster", "kill", "s2-a")
    assert orders.delete_one({"state": "taken"}).deleted_count == 1, "the first match is on s1"


def updates_a_document_whose_key_changes(site: Site) -> None:
    client = Cluster(site, secured=False).mongo()
    client.admin.command("balancerStop")
    client.admin.command("shardCollection", "shop.orders", key={"state": 1})
    orders = client.shop.orders
    orders.insert_one({"_id": 1, "state": 0, "n": 0})
    updates = 0
    for is_split in (False, True):
        if is_split:
            client.admin.command("split", "shop.orders", middle={"state": 1})
        with ThreadPoolExecutor() as pool:
            mover = pool.submit(lambda: [orders.update_one({"_id": 1, "state": n % 2}, {"$set": {"state": 1 - n % 2}}) for n in range(60)])
            while not mover.done():
                assert orders.update_one({"_id": 1}, ADD).matched_count == 1, is_split
                updates += 1
            mover.result()
    assert orders.find_one()["n"] == updates > 0


def cursors_follow_keys_through_restarts_and_moves(site: Site) -> None:
    cluster, orders = interleaved(site, "tenant", range(0))
    for events in (["s1-a"], ["move"], ["move", "s1-a"]):
        orders.delete_many({})
        orders.insert_many({"_id": number, "tenant": number} for number in range(100))
        cursor = orders.find(batch_size=10)
        found = [next(cursor)]
        for number, tenant in ((1, 500), (99, -5), (98, -6), (98, 70)):
            orders.update_one({"_id": number}, {"$set": {"tenant": tenant}})
        for event in events:
            if event == "move":
                cluster.move("shop.orders")
            else:
                cluster.run("cluster", "restart", event)
        assert sorted(ids([*found, *cursor])) == list(range(100)), events


def listed_writes_meet_keys_that_change_shards(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", secured=False)
    client = cluster.mongo()
    client.admin.command("balancerStop")
    client.admin.command("shardCollection", "shop.orders", key={"tenant": 1})
    client.admin.command("split", "shop.orders", middle={"tenant": 50})
    cluster.move("shop.orders")
    orders = client.shop.orders
    orders.insert_many({"_id": number, "tenant": number, "n": 0} for number in range(100))

    def change_keys(numbers: range) -> None:
        for number in numbers:
            orders.update_one({"_id": number % 100}, [{"$set": {"tenant": {"$subtract": [99, "$tenant"]}}}])

    updates = 0
    with ThreadPoolExecutor() as pool:
        movers = [pool.submit(change_keys, range(first, 900, 3)) for first in range(3)]
        while not all(mover.done() for mover in movers):
            assert orders.update_many({"_id": {"$in": list(range(100))}}, ADD).modified_count == 100
            updates += 1
        for mover in movers:
            mover.result()
    assert orders.distinct("n") == [updates]


def long_searches_end_only_when_told(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", secured=False)
    cluster.restart_with("proxy", "--default-deadline=2s")
    client = cluster.mongo(retryWrites=False, retryReads=False)
    orders, count = client.shop.orders, 20_000
    orders.insert_many({"_id": number, "zero": 0} for number in range(count))

    def last(steps: int) -> Any:
        """A costly filter stands for a large collection."""
        return {"$expr": {"$eq": [count - 1, {"$reduce": {
            "input": {"$range": ["$zero", steps]}, "initialValue": "$_id", "in": {"$add": ["$$value", 0]}}}]}}

    began = time.monotonic()
    assert orders.count_documents(last(200)) == 1
    steps = int(200 * 4 / (time.monotonic() - began))  # for twice the deadline
    writes: list[Callable[[Any], Any]] = [
        lambda match: orders.update_one(match, ADD), lambda match: orders.find_one_and_update(match, ADD, sort=[("zero", 1)]),
        lambda match: orders.bulk_write([UpdateOne(match, ADD), UpdateOne({"_id": 0}, ADD)], ordered=False)]
    for write in writes:
        write(last(steps))
    assert orders.find_one({"_id": count - 1})["n"] == len(writes)

    endless = last(10 * steps)
    expect_code(50, lambda: orders.find_one_and_update(endless, ADD, maxTimeMS=300))
    for work in (*writes, orders.delete_many, orders.find_one, orders.count_documents, lambda match: orders.distinct("zero", match),
                 lambda match: client.shop.command("count", "orders", query=match)):
        with ThreadPoolExecutor() as pool:
            running = pool.submit(work, endless)
            operations = wait_until(lambda: list(client.admin.command("currentOp", ns="shop.orders")["inprog"]), "the search runs")
            client.admin.command("killOp", op=operations[0]["opid"])
            expect_code(11601, running.result)
    assert orders.find_one({"_id": count - 1})["n"] == len(writes)
    for replica in "abc":
        cluster.run("cluster", "kill", f"s1-{replica}")
    expect_code(6, lambda: writes[0](endless))


def sharded_collections_get_an_index_on_id(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    client = cluster.mongo()
    shop, admin = client.shop, client.admin.command

    def stored(name: str) -> list[str]:
        return [info["index"]["name"] for info in cluster.ask("index", "list", f"shop.{name}").get("indexes", [])]

    admin("shardCollection", "shop.empty", key={"_id": "hashed"})
    cluster.run("collection", "create", "shop.old", "--shard-key", '{"tenant": 1}')
    for name in ("empty", "filled", "old"):
        shop[name].insert_many({"_id": number, "tenant": number % 7} for number in range(2000))
    admin("shardCollection", "shop.filled", key={"tenant": 1})
    assert not stored("old")
    shop.old.create_index("_id")
    assert shop.command("dbStats")["indexes"] == 5
    for name in ("empty", "filled", "old"):
        listed = ["_id_"] if name == "empty" else ["_id_", "tenant_1"]
        assert shop.command("dropIndexes", name, index="*")["nIndexesWas"] == shop.command("collStats", name)["nindexes"] == len(listed)
        assert stored(name) == ["_id_"] and list(shop[name].index_information()) == listed
        page = shop[name].find({"_id": {"$gte": 1000}}).sort("_id").limit(5)
        assert page.explain()["executionStats"]["totalDocsExamined"] < 100 and ids(page) == list(range(1000, 1005))
    admin("reshardCollection", "shop.old", key={"_id": 1})
    assert not stored("old")

    admin("shardCollection", "shop.wide", key={"tenant": 1})
    shop.wide.create_indexes([IndexModel(f"f{number}") for number in range(64)])
    long = {"_id": "x" * 20_000, "tenant": 1}
    writes: list[Callable[[], Any]] = [lambda: shop.late.insert_one(long), lambda: shop.late.update_one(long, ADD, upsert=True),
                                       lambda: shop.late.find_one_and_replace({"tenant": 1}, long, upsert=True)]
    for write in writes:
        admin("shardCollection", "shop.late", key={"tenant": 1})
        assert stored("late")
        write()
        assert shop.late.count_documents({"_id": {"$gt": "x"}}) == 1 and stored("late")
        shop.late.drop()
    shop.long.insert_one(long)
    admin("shardCollection", "shop.long", key={"tenant": 1})
    assert stored("long") and shop.long.update_one({"tenant": 1}, ADD).modified_count == 1
