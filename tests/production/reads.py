"""A driver's queries read little, follow hints, and return each document once."""
import collections
import itertools
import os
import random
import sys
from typing import Any

import pymongo

from nodes_of_test import Node, driver
from rights import expect_code
from site_of_test import SOURCE, Cluster, Site, outside_program

sys.path.append(str(SOURCE / "tests/support"))
from mongodb_servers import mongodb_servers  # noqa: E402


def ids(documents: Any) -> list[Any]:
    return [document["_id"] for document in documents]


def interleaved(site: Site, field: str, borders: range) -> tuple[Cluster, Any]:
    """The chunks of shop.orders lie on s1 and s2 in turn."""
    cluster = Cluster(site, secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--shard-key", f'{{"{field}": 1}}',
                *(word for border in borders for word in ("--split-at", f'{{"{field}": {border}}}')))
    for number, info in enumerate(cluster.ask("chunk", "list", "shop.orders")["chunks"]):
        if info["chunk"]["shard"] != f"s{1 + number % 2}":
            cluster.move("shop.orders", number)
    return cluster, cluster.mongo().shop.orders


def sorts_once_without_an_index(site: Site) -> None:
    goods = driver(site, Node(site, "n").start()).shop.goods
    goods.insert_many({"_id": number, "price": 10_000 + number, "text": "." * 1000} for number in range(8000))
    for options in ({}, {"batch_size": 100}, None):
        cursor = goods.aggregate([{"$sort": {"price": 1}}]) if options is None else goods.find(**options).sort("price")
        for first in range(0, 8000, 100):
            some = ids(itertools.islice(cursor, 100))
            assert some == list(range(first, first + 100)), (options, first, some)
            goods.update_many({"_id": {"$in": some}}, {"$mul": {"price": 2}})
        assert not ids(cursor), options
    export = goods.find().sort("price", -1)
    next(export)
    goods.update_many({"_id": {"$lt": 50}}, {"$set": {"price": 10**9}})
    assert ids(export) == list(reversed(range(7999)))


def sorts_more_than_fits_into_memory(site: Site) -> None:
    goods = driver(site, Node(site, "n").start()).shop.goods
    goods.insert_many({"_id": number, "x": number * 7919 % 12_000, "text": f"{number:10000}"} for number in range(12_000))
    for cursor in (goods.find().sort("x"), goods.find({}, {"x": 1}, allow_disk_use=False).sort("x"),
                   goods.aggregate([{"$sort": {"x": 1}}])):
        assert [document["x"] for document in cursor] == list(range(12_000))
    assert list(goods.aggregate([{"$group": {"_id": "$text"}}, {"$count": "n"}])) == [{"n": 12_000}]
    expect_code(146, lambda: ids(goods.find(allow_disk_use=False).sort("x")))
    refusal = goods.database.command("find", "goods", sort={"x": 1}, allowDiskUse=False, check=False)
    assert "allowDiskUse" in refusal["errmsg"], refusal


def reads_only_what_indexes_name(site: Site) -> None:
    _, sharded = interleaved(site, "tenant", range(1, 3))
    shop = sharded.database

    def check(orders: Any, match: Any, expected: list[int]) -> None:
        assert sorted(ids(orders.find(match))) == sorted(ids(orders.aggregate([{"$match": match}]))) == expected, match
        assert orders.count_documents(match) == len(expected), match
        for command in ({"find": orders.name, "filter": match}, {"count": orders.name, "query": match},
                        {"distinct": orders.name, "key": "user", "query": match},
                        {"aggregate": orders.name, "pipeline": [{"$match": match}], "cursor": {}}):
            stats = shop.command("explain", command, verbosity="executionStats")["executionStats"]
            assert len(expected) <= stats["totalKeysExamined"] + stats["totalDocsExamined"] <= 2 * len(expected) + 12, (command, stats)

    for orders in (sharded, shop.plain):
        orders.create_index([("tenant", 1), ("user", 1)], unique=True)
        orders.create_index("total")
        orders.create_index("code")
        orders.insert_many(({"_id": n, "tenant": n % 3, "user": n // 3, "total": 10 * n, "code": f"c{n}"} for n in range(6000)),
                           ordered=False)
        check(orders, {"tenant": 1, "user": 1500}, [4501])
        check(orders, {"tenant": 1, "total": {"$gt": 59_930}}, [5995, 5998])
        check(orders, {"$or": [{"total": 70}, {"code": "c5000"}]}, [7, 5000])
        check(orders, {"$expr": {"$and": [{"$gte": ["$total", 500]}, {"$gt": [530, "$total"]}]}}, [50, 51, 52])
        check(orders, {"$expr": {"$or": [{"$lt": ["$total", 20]}, {"$eq": ["$code", "c5000"]}]}}, [0, 1, 5000])
        latest = [{"$sort": {"tenant": -1, "user": -1}}, {"$group": {"_id": "$tenant", "id": {"$first": "$_id"}}}]
        assert sorted(one["id"] for one in orders.aggregate(latest)) == [5997, 5998, 5999]
        explained = shop.command("explain", {"aggregate": orders.name, "pipeline": latest, "cursor": {}}, verbosity="executionStats")
        assert explained["executionStats"]["totalDocsExamined"] == 3, explained
        with shop.client.start_session() as session:  # its own changes lie in several chunks of a shard
            session.start_transaction()
            orders.update_many({"user": {"$lt": 20}}, {"$set": {"code": "own"}}, session=session)
            assert sorted(ids(orders.find({"code": "own"}, session=session))) == list(range(60))
        # As Prisma writes it.
        check(orders, {"$expr": {"$and": [{"$eq": ["$code", {"$literal": "c9"}]}, {"$ne": ["$code", "$$REMOVE"]}]}}, [9])
    check(shop.plain, {"$expr": {"$eq": ["$_id", 4900]}}, [4900])
    check(shop.plain, {"$expr": {"$gt": ["$_id", 5997]}}, [5998, 5999])


def follows_hints_like_mongodb(site: Site) -> None:
    os.environ["PATH"] = f"{outside_program('TERRANE_MONGODB')}:{os.environ['PATH']}"
    servers = site.ends.enter_context(mongodb_servers(directory=site.work, cache_gb=0.25))
    theirs = site.ends.enter_context(pymongo.MongoClient(servers.uri)).shop
    ours = driver(site, Node(site, "n").start()).shop
    for shop in (ours, theirs):
        shop.orders.insert_many({"_id": n, "a": n * 7 % 60, "b": n % 4, **({} if n % 5 else {"rare": -n})} for n in range(60))
        shop.orders.create_index("a")
        shop.orders.create_index([("b", 1), ("a", -1)], name="both")
        shop.orders.create_index("rare", sparse=True)
        shop.orders.create_index([("a", -1)], name="partial", partialFilterExpression={"b": 1})
        shop.create_collection("inner", viewOn="orders", pipeline=[])
        shop.create_collection("outer", viewOn="inner", pipeline=[{"$unset": "rare"}])

    def commands(match: Any) -> list[Any]:
        find, aggregate = {"find": "orders", "filter": match}, {"aggregate": "orders", "cursor": {}}
        return [find, {**find, "skip": 2, "limit": 3}, {**find, "sort": {"_id": -1}}, {"count": "orders", "query": match},
                {"distinct": "orders", "key": "a", "query": match}, {**aggregate, "pipeline": [{"$match": match}, {"$sort": {"a": 1}}]},
                {**aggregate, "pipeline": [{"$match": match}, {"$skip": 1}, {"$limit": 5}, {"$project": {"b": 0}}]},
                {**aggregate, "pipeline": [{"$match": match}, {"$group": {"_id": 1, "n": {"$sum": 1}}}]}]

    def answer(shop: Any, command: Any, **hint: Any) -> Any:
        reply = shop.command({**command, **hint})
        return reply["cursor"]["firstBatch"] if "cursor" in reply else reply["n"] if "n" in reply else sorted(reply["values"])

    hints = ["a_1", {"a": 1}, "both", {"b": 1, "a": -1}, "rare_1", {"rare": 1}, "partial", "_id_", {"_id": 1}, {"$natural": 1},
             {"$natural": -1}, {}]
    different = []
    for hint, match in itertools.product(hints, ({}, {"a": {"$gt": 30}}, {"b": {"$in": [1, 2]}}, {"_id": 7})):
        for command in commands(match if hint else {}):
            if (found := answer(ours, command, hint=hint)) != (expected := answer(theirs, command, hint=hint)):
                different.append(f"{command} with {hint}: {found!s:.100} instead of {expected!s:.100}")
    # The hint is for the source of a view, but not for other reads of that collection.
    joins = [{"$limit": 9}, {"$lookup": {"from": "orders", "localField": "b", "foreignField": "_id", "as": "found"}},
             {"$unionWith": {"coll": "inner", "pipeline": [{"$count": "n"}]}}]
    for hint, view in itertools.product(("a_1", "both", "rare_1", "partial"), ("inner", "outer")):
        for command in {"find": view}, {"aggregate": view, "pipeline": joins, "cursor": {}}:
            if (found := answer(ours, command, hint=hint)) != (expected := answer(theirs, command, hint=hint)):
                different.append(f"{command} with {hint}: {found!s:.100} instead of {expected!s:.100}")
    assert not different, "\n".join(different)

    # MongoDB refuses all of these. Applications that have sent them to earlier versions keep their answers, in key order.
    for command in commands({"b": 1}):
        by_key = answer(ours, command, hint={"$natural": 1})
        assert answer(ours, command, hint={"unknown": 1}) == by_key, command
        if "find" in command:
            expect_code(2, lambda: answer(ours, command, hint="unknown"))
        else:
            assert answer(ours, command, hint="unknown") == by_key, command


def cursors_continue_while_chunks_split_and_move(site: Site) -> None:
    cluster, orders = interleaved(site, "_id", range(100, 1200, 100))
    orders.create_index("rank")
    orders.create_index([("kind", 1), ("rank", -1)])
    orders.create_index("tags")
    documents: list[Any] = [{"_id": n, "rank": n * 37 % 1200, "kind": n % 3, "plain": n * 77 % 1200} for n in range(1200)]
    # So large that no cursor can read all of them ahead.
    orders.insert_many({**one, "tags": [one["_id"] % 5, one["_id"] % 7], "text": "." * 20_000} for one in documents)
    filters: list[tuple[Any, list[dict[str, int]]]] = [
        ({}, documents), ({"kind": {"$in": [0, 2]}}, [one for one in documents if one["kind"] != 1]),
        ({"$or": [{"rank": {"$lt": 300}}, {"tags": {"$gte": 5}}]}, [one for one in documents if one["rank"] < 300 or one["_id"] % 7 >= 5])]
    sorts: list[list[tuple[str, int]]] = [[], [("_id", -1)], [("rank", 1)], [("plain", -1)]]
    cursors = []
    for (match, matches), sort, (skip, limit) in itertools.product(filters, sorts, ((0, 0), (130, 333))):
        order = sort or ([("kind", 1), ("rank", -1)] if "kind" in match else [])  # that of the index
        expected = ids(sorted(matches, key=lambda one: [way * one[field] for field, way in order]))[skip:][:limit or None]
        cursors.append((orders.find(match, sort=sort or None, skip=skip, limit=limit, batch_size=7), expected, (match, sort, skip)))
    draw, turns = random.Random(1), 8
    for turn in range(turns):
        for cursor, expected, query in cursors:
            part = expected[len(expected) * turn // turns:len(expected) * (turn + 1) // turns]
            assert ids(itertools.islice(cursor, len(part))) == part, (turn, query)
        orders.database.client.admin.command("split", "shop.orders", middle={"_id": (150 * turn + 175) % 1200})
        for _ in range(2):
            cluster.move("shop.orders", draw.randrange(13 + turn))
    for cursor, _, query in cursors:
        assert not ids(cursor), query


def finds_one_while_a_later_shard_is_down(site: Site) -> None:
    cluster, orders = interleaved(site, "_id", range(100, 400, 100))
    orders.create_index("kind")
    orders.insert_many({"_id": number, "kind": number % 10, "plain": number} for number in range(400))
    for fault in ("pause", "kill"):
        cluster.run("cluster", fault, "s2-a")
        assert ids(orders.find_one(match) for match in ({}, {"kind": 7}, {"plain": 99})) == [0, 7, 99]
        assert ids(orders.find({"kind": 7}, skip=2, limit=3)) == [27, 37, 47]
        # The first match is on the shard that is down, so that of a later chunk is no answer.
        expect_code(50, lambda: orders.find_one({"plain": {"$gte": 150}}, max_time_ms=500))


def samples_chunks_by_their_sizes(site: Site) -> None:
    _, orders = interleaved(site, "_id", range(1000, 8000, 1000))
    orders.insert_many({"_id": number, "text": "." * 600} for number in range(20_000))
    pipeline = [{"$sample": {"size": 10}}]
    samples = [ids(orders.aggregate(pipeline)) for _ in range(400)]
    assert all(len(set(sample)) == 10 for sample in samples)
    thousands = collections.Counter(number // 1000 for sample in samples for number in sample)
    assert all(100 < thousands[part] < 300 for part in range(20)), thousands  # seven standard deviations
    plan = str(orders.database.command("explain", {"aggregate": "orders", "pipeline": pipeline, "cursor": {}}))
    assert "SAMPLE" in plan and "COLLSCAN" not in plan, plan


def snapshot_sessions_read_many_batches(site: Site) -> None:
    client = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False).mongo()
    shop = client.shop
    shop.orders.insert_many({"_id": number} for number in range(300))
    # Newer drivers send the read concern with every command of such a session.
    with client.start_session(causal_consistency=False) as session:
        cursor = shop.command("find", "orders", batchSize=100, readConcern={"level": "snapshot"}, session=session)["cursor"]
        common = {"readConcern": {"level": "snapshot", "atClusterTime": cursor["atClusterTime"]}, "session": session}
        shop.orders.delete_many({})
        more = shop.command("getMore", cursor["id"], collection="orders", batchSize=100, **common)["cursor"]
        assert [order["_id"] for order in more["nextBatch"]] == list(range(100, 200))
        assert shop.command("killCursors", "orders", cursors=[cursor["id"]], **common)["cursorsKilled"] == [cursor["id"]]
