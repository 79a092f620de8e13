"""Index order without a sort, covered queries, min and max, and long indexed values, on chunks that move."""
import random
from typing import Any

import pymongo
from bson import DBRef, Int64, MaxKey, MinKey

from rights import expect_code
from site_of_test import Cluster, Site


def two_shards(site: Site, *collections: str) -> tuple[Cluster, Any]:
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    client = cluster.mongo()
    for name in collections:
        client.admin.command("shardCollection", f"shop.{name}", key={"_id": "hashed"})
    return cluster, client.shop


def reads_of(shop: Any, command: Any) -> tuple[int, int]:
    stats = shop.command("explain", command, verbosity="executionStats")["executionStats"]
    return stats["totalKeysExamined"], stats["totalDocsExamined"]


def give_the_order_without_a_sort(site: Site) -> None:
    cluster, shop = two_shards(site, "spread")
    ids = random.Random(1).sample(range(10**6), 600)
    for jobs in shop.plain, shop.spread:
        jobs.create_index("seq")
        jobs.create_index([("state", 1), ("at", -1)])
        jobs.create_index("tags")
        jobs.insert_many({"_id": one, "seq": n, "state": "new" if n >= 300 else "done", "at": n, "tags": [n, n + 1]}
                         for n, one in enumerate(ids))
        seen = [-1]
        while page := [job["seq"] for job in jobs.find({"seq": {"$gt": seen[-1]}}).limit(50)]:
            seen += page
        assert seen == list(range(-1, 600)), jobs.name
        later = {"seq": {"$gte": 100}}
        assert [job["seq"] for job in jobs.aggregate([{"$match": later}, {"$skip": 2}, {"$limit": 3}])] == [102, 103, 104]
        assert jobs.find_one({"state": "new"})["at"] == 599
        assert sum(reads_of(shop, {"find": jobs.name, "filter": {"state": "new"}, "limit": 1})) < 30
        # An array has no single place in its index.
        assert sorted(job["seq"] for job in jobs.find({"tags": {"$gte": 598}})) == [597, 598, 599]

        cursor = jobs.find(later, batch_size=20)
        found = [next(cursor)["seq"] for _ in range(30)]
        cluster.move(jobs.full_name)
        jobs.insert_one({"seq": [1000, 2000]})
        assert found + [job["seq"] for job in cursor] == [*range(100, 600), [1000, 2000]]
    # The order of the best index would lead through all finished jobs.
    shop.queue.create_indexes([pymongo.IndexModel([("queue", 1), ("at", 1)]), pymongo.IndexModel("state")])
    shop.queue.insert_many({"queue": "q", "at": n, "state": "done" if n < 6000 else "ready"} for n in range(12_000))
    assert sum(reads_of(shop, {"find": "queue", "filter": {"queue": "q", "at": {"$gte": 0}, "state": "ready"}, "limit": 1})) < 5000
    assert shop.plain.find_one_and_update({"state": "new"}, {"$set": {"state": "taken"}})["at"] == 599
    assert shop.plain.delete_one({"state": "new"}).deleted_count == 1 and shop.plain.find_one({"at": 598}) is None

    cluster.run("settings", "set", "compatibility", "0.1")
    cluster.run("cluster", "restart", "p1")
    assert [job["_id"] for job in shop.plain.find({"state": "done"})] == sorted(ids[:300])


def cover_queries_with_exact_types(site: Site) -> None:
    cluster, shop = two_shards(site)
    items = shop.items
    items.insert_many({"_id": n, "price": n + 0.5 * (n % 2) + 0.0, "stock": Int64(n), "maker": {"name": f"m{n % 5}"}, "text": "t" * 3000}
                      for n in range(300))
    items.create_index([("price", 1), ("stock", -1), ("maker.name", 1)])
    find: Any = {"find": "items", "filter": {"price": {"$gte": 100}}, "projection": {"_id": 0, "price": 1, "stock": 1, "maker.name": 1}}
    total: Any = {"aggregate": "items", "cursor": {},
                  "pipeline": [{"$match": {"price": {"$gte": 100}}}, {"$group": {"_id": None, "sum": {"$sum": "$stock"}}}]}

    def check() -> None:
        for command in find, total:
            covered, scanned = (shop.command(one)["cursor"]["firstBatch"] for one in (command, command | {"hint": {"$natural": 1}}))
            assert covered and repr(covered) == repr(scanned)
            assert [type(value) for one in covered for value in one.values()] == [type(value) for one in scanned for value in one.values()]

    for _ in range(2):
        check()
        assert [reads_of(shop, command)[1] for command in (find, total)] == [0, 0]
        cluster.move("shop.items")
    with shop.client.start_session() as session, session.start_transaction():
        items.update_one({"_id": 100}, {"$set": {"price": 100}}, session=session)
        assert type(items.find_one({"price": 100}, {"_id": 0, "price": 1}, session=session)["price"]) is int
    items.update_one({"_id": 102}, {"$unset": {"stock": 1}})
    items.update_one({"_id": 103}, {"$set": {"stock": None}})
    check()


def group_without_reading_documents(site: Site) -> None:
    cluster, shop = two_shards(site, "visits")
    for name in "page", "coupon":
        shop.visits.create_index([(name, 1), ("ms", 1)])
    shop.visits.insert_many({"_id": n, "page": f"p{n % 7}", "ms": n} | ({} if n % 100 else {"coupon": n % 3}) for n in range(8000))

    def documents_read(collection: Any, field: str) -> int:
        stages = [{"$group": {"_id": f"${field}", "ms": {"$sum": "$ms"}}}, {"$sortByCount": "$ms"}, {"$sort": {"_id": 1}}]
        assert list(collection.aggregate(stages)) == list(collection.aggregate(stages, hint={"$natural": 1}))
        return reads_of(shop, {"aggregate": collection.name, "pipeline": stages, "cursor": {}})[1]

    for _ in range(2):
        assert documents_read(shop.visits, "page") == 0
        # Most entries are those of a missing field, so the shard begins again with a scan.
        assert documents_read(shop.visits, "coupon") > 0
        cluster.move("shop.visits")
    # Entries have these fields in another order than documents, and only one shard must read its documents.
    shop.visits.insert_one({"page": "p0", "ms": Int64(0), "coupon": 0})
    same = [{"$match": {"coupon": 0}}, {"$project": {"_id": 0, "ms": 1, "coupon": 1}}, {"$group": {"_id": "$$ROOT"}}]
    assert {tuple(group["_id"]) for group in shop.visits.aggregate(same)} == {("ms", "coupon")}
    # The shard also begins again if the groups do not fit into one page.
    shop.errors.create_index([("trace", 1), ("ms", 1)])
    shop.errors.insert_many({"trace": f"{n * 7 % 5000}{'t' * 14_000}", "ms": n} for n in range(5500))
    documents_read(shop.errors, "trace")


def obey_min_and_max(site: Site) -> None:
    _, shop = two_shards(site, "spread")
    for items in shop.plain, shop.spread:
        items.insert_many({"_id": n, "a": n // 10, "b": n % 10, "tags": [n, n + 100]} for n in range(100))
        items.create_index([("a", 1), ("b", -1)])
        items.create_index("tags")
        between = items.find({"b": {"$ne": 0}}).hint([("a", 1), ("b", -1)]).min([("a", 2), ("b", 2)]).max([("a", 3), ("b", 7)])
        assert [item["_id"] for item in between] == [22, 21, 39, 38]
        assert [item["_id"] for item in items.find().hint([("_id", 1)]).min([("_id", 7)]).max([("_id", 10)])] == [7, 8, 9]
        by_tags = items.find().hint("tags_1").min([("tags", 98)]).max([("tags", 102)]).sort("tags")
        assert [item["_id"] for item in by_tags] == [0, 1, 98, 99]
        mistakes: list[Any] = [{"min": {"a": 1, "b": 1}}, {"min": {"b": 1}, "hint": "tags_1"}, {"min": {"x": 1}, "hint": {"x": 1}}]
        for wrong in mistakes:
            expect_code(2, lambda: shop.command({"find": items.name} | wrong))
    # Connectors read a sharded collection chunk by chunk.
    chunks = list(shop.client.config.chunks.find({"ns": "shop.spread"}))
    assert {MinKey(), MaxKey()} <= {chunk[end]["_id"] for chunk in chunks for end in ("min", "max")}
    parts = [[item["_id"] for item in shop.spread.find().hint([("_id", "hashed")]).min(list(chunk["min"].items()))
              .max(list(chunk["max"].items()))] for chunk in chunks]
    assert sorted(sum(parts, [])) == list(range(100)) and max(map(len, parts)) < 50


def hold_long_values_and_references(site: Site) -> None:
    cluster, shop = two_shards(site, "spread")
    traces = ["x" * 20_000 + end for end in "dbeac"] + ["x" * 3_000_000, "short"]
    shop.plain.create_index("trace", unique=True)
    for errors in shop.plain, shop.spread:
        errors.insert_many({"_id": n, "trace": trace, "source": DBRef("jobs", n)} for n, trace in enumerate(traces))
        errors.insert_one({"_id": "i" * 20_000, "trace": "y"})
        errors.update_one({"_id": 6}, {"$set": {"lines": list(range(100_001))}})
        errors.create_indexes([pymongo.IndexModel(key) for key in ([("trace", -1), ("_id", 1)], "source.$id", "lines")])
    # So many documents that the build sorts, and an entry of more than 64 KiB.
    shop.wide.insert_many([*({"a": n} for n in range(2000)), dict.fromkeys("abcde", traces[0])])
    shop.wide.create_index([(name, 1) for name in "abcde"])
    cluster.run("verify", "shop.wide")
    expect_code(11000, lambda: shop.plain.insert_one({"trace": traces[0]}))
    assert "_id_" in shop.spread.index_information()
    cluster.move("shop.plain")
    cluster.move("shop.spread")
    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", "shop.spread", "--as", "shop.restored")
    for errors in shop.plain, shop.spread, shop.restored:
        assert [error["trace"] for error in errors.find(sort=[("trace", 1)], batch_size=2)] == sorted([*traces, "y"])
        assert [error["_id"] for error in errors.find({"trace": {"$gt": traces[1], "$lte": traces[0]}}).sort("trace", -1)] == [0, 4]
        for match in {"trace": traces[3]}, {"trace": {"$regex": "^x+a$"}}, {"source.$id": 3}, {"lines": 100_000}:
            assert errors.count_documents(match) == 1
        assert reads_of(shop, {"find": errors.name, "filter": {"trace": traces[3]}})[1] == 1
        cluster.run("verify", errors.full_name)
