"""MongoDB's commands for inspection and upkeep. Each is checked by its effect, or is refused by name."""
import concurrent.futures
import datetime
import functools
import hashlib
import threading
from pathlib import Path
from typing import Any

import bson
from bson import MaxKey, MinKey
from rights import expect_code
from site_of_test import Cluster, Site, wait_until


def small_cluster(site: Site, replicas: int = 1) -> Cluster:
    return Cluster(site, "--shards", "2" if replicas == 1 else "1", "--replicas", str(replicas), "--metadata", "1", "--proxies", "2",
                   secured=False)


def check_names(client: Any) -> None:
    names = Path(__file__).with_name("mongodb_commands.txt").read_text().split("\n", 1)[1].split()
    working = client.admin.command("listCommands")["commands"]
    assert working["fsync"]["adminOnly"] and working["find"]["requiresAuth"] and not working["ping"]["requiresAuth"]
    for name in set(names) - set(working):
        answer = client.admin.command(name, check=False)
        refusal, _, remedy = answer["errmsg"].partition(": ")
        assert refusal == f"command {name} is not supported" and remedy, answer
    expect_code(59, lambda: client.admin.command("fnid"))


def check_what_is_not_wanted(shop: Any) -> None:
    for collection in shop.orders, shop.missing:
        for stage in "$search", "$searchMeta", "$vectorSearch", "$listSearchIndexes":
            expect_code(31082, lambda: collection.aggregate([{stage: {}}]))
        expect_code(31082, lambda: collection.aggregate([{"$unionWith": {"coll": "orders", "pipeline": [{"$search": {}}]}}]))
        expect_code(6108304, lambda: collection.find_one({"$where": "true"}))
        expect_code(31264, lambda: collection.find_one({"$expr": {"$function": {}}}))
        expect_code(31264, lambda: collection.aggregate([{"$group": {"_id": 1, "a": {"$accumulator": {}}}}]))
    expect_code(31082, lambda: shop.command("createSearchIndexes", "orders"))
    expect_code(31264, lambda: shop.command("mapReduce", "orders"))
    expect_code(238, lambda: shop.command("insert", "orders", documents=[{}], encryptionInformation={"type": 1}))


def check_routes(client: Any) -> None:
    admin = client.admin.command
    assert admin("isdbgrid")["isdbgrid"] == 1 and admin("flushRouterConfig")["flushed"]
    assert admin("getShardMap")["map"] == {shard["_id"]: shard["host"] for shard in client.config.shards.find()}
    before = admin("getShardVersion", "shop.orders")["version"]
    admin("split", "shop.orders", middle={"k": -50})
    for key, shard in (-60, "s1"), (0, "s2"):
        admin("moveChunk", "shop.orders", find={"k": key}, to=shard)
    after = admin("getShardVersion", "shop.orders", fullMetadata=True)
    assert after["version"] > before and after["chunks"] == [[{"k": MinKey()}, {"k": -50}], [{"k": -50}, {"k": MaxKey()}]]
    for database, value in ("admin", 1), ("shop", 1), ("shop", "orders"), ("shop", "missing"):
        assert client[database].command("checkMetadataConsistency", value)["cursor"]["firstBatch"] == []
    assert {"chunks", "shards", "settings"} < set(client.config.list_collection_names())


def check_indexes(shop: Any) -> None:
    shop.orders.create_index("note", sparse=True)
    assert shop.command("reIndex", "orders")["indexes"] == [index.to_dict() for index in shop.orders.list_indexes()]
    expect_code(26, lambda: shop.command("reIndex", "missing"))
    assert shop.command("planCacheListFilters", "orders")["filters"] == list(shop.orders.aggregate([{"$planCacheStats": {}}])) == []
    expect_code(166, lambda: shop.command("planCacheClear", "view"))
    for collection, expected in ("orders", ["shop.orders"]), ("other", []):
        answer = shop.command("validateDBMetadata", collection=collection, apiParameters={"version": "1", "strict": True})
        assert [error["ns"] for error in answer["apiVersionErrors"]] == expected


def each_command_works_or_is_refused(site: Site) -> None:
    client = small_cluster(site).mongo()
    shop, admin = client.shop, client.admin.command
    admin("shardCollection", "shop.orders", key={"k": 1})
    orders = [{"_id": n, "k": -n} for n in range(100)]
    shop.orders.insert_many(orders)
    shop.command("create", "view", viewOn="orders")
    check_names(client)
    check_what_is_not_wanted(shop)
    check_routes(client)
    check_indexes(shop)
    assert shop.command("dbHash")["collections"] == {"orders": hashlib.md5(b"".join(map(bson.encode, orders))).hexdigest()}
    client.other.create_collection("c", capped=True, size=1000).insert_many([{"_id": 2}, {"_id": 1}])
    assert client.other.command("dbHash")["md5"] == "0918242da4c5be162d12867825ba14c4"  # as MongoDB 8.0 answers
    admin("setFeatureCompatibilityVersion", "8.0", confirm=True)
    expect_code(7369100, lambda: admin("setFeatureCompatibilityVersion", "8.0"))
    expect_code(4926900, lambda: admin("setFeatureCompatibilityVersion", "7.0", confirm=True))


def caps_without_losing_writes(site: Site) -> None:
    cluster = small_cluster(site)
    shop, beside = cluster.mongo().shop, cluster.mongo(proxy="p2").shop
    lines = [{"_id": n, "text": "x" * 500} for n in range(2000)]
    shop.log.insert_many(lines)
    shop.command("collMod", "log", validator={"text": "new"})
    shop.command("cloneCollectionAsCapped", "log", toCollection="last", size=3.5 * len(bson.encode(lines[0])))
    assert list(shop.last.find()) == lines[-3:]
    expect_code(48, lambda: shop.command("cloneCollectionAsCapped", "log", toCollection="last", size=1000))
    expect_code(72, lambda: shop.command("convertToCapped", "log"))
    expect_code(26, lambda: shop.command("convertToCapped", "missing", size=1000))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        conversion = pool.submit(shop.command, "convertToCapped", "log", size=1 << 30)
        while not conversion.done():
            lines.append({"_id": len(lines), "text": "new"})
            beside.log.insert_one(lines[-1])
        conversion.result()
    assert list(shop.log.find()) == lines and shop.log.options()["capped"]
    expect_code(121, lambda: shop.log.insert_one({}))
    expect_code(50, lambda: shop.command("convertToCapped", "log", size=1000, maxTimeMS=15))
    shop.log.insert_one({"text": "new"})
    assert shop.log.count_documents({}) == len(lines) + 1 and sorted(shop.list_collection_names()) == ["last", "log"]
    cluster.run("collection", "close", "shop.last")
    expect_code(371, lambda: shop.command("convertToCapped", "last", size=1000))


def lock_holds_writes_at_all_proxies(site: Site) -> None:
    cluster = small_cluster(site)
    first, second = cluster.mongo(), cluster.mongo(proxy="p2")
    orders = second.shop.orders
    orders.insert_many({"n": 0} for _ in range(3000))
    ends = threading.Event()

    def write() -> int:
        rounds = 0
        while not ends.is_set():
            orders.update_many({}, {"$inc": {"n": 1}})
            rounds += 1
        return rounds

    expect_code(13, lambda: first.shop.command("fsync", lock=True))
    pool = concurrent.futures.ThreadPoolExecutor()
    site.ends.callback(ends.set)
    writer = pool.submit(write)
    wait_until(lambda: orders.find_one({"n": {"$gt": 0}}) is not None, "the updates run")
    counts = pool.map(lambda client: int(client.admin.command("fsync", lock=True)["lockCount"]), [first, second] * 2)
    assert sorted(counts) == [1, 2, 3, 4]
    [frozen] = orders.distinct("n")
    assert [second.admin.command("fsyncUnlock")["lockCount"] for _ in range(3)] == [3, 2, 1]
    cluster.run("cluster", "restart", "p1")
    shop = cluster.mongo().shop
    expect_code(50, lambda: shop.command("drop", "orders", maxTimeMS=50))
    expect_code(50, lambda: shop.orders.aggregate([{"$out": "copy"}], maxTimeMS=50))
    for command, name in ("shardCollection", "shop.new"), ("reshardCollection", "shop.orders"):
        expect_code(50, functools.partial(shop.client.admin.command, command, name, key={"n": 1}, maxTimeMS=50))
    expect_code(50, lambda: shop.client.admin.command("moveCollection", "shop.absent", toShard="s2", maxTimeMS=50))
    assert "would be spread" in cluster.run("collection", "spread", "shop.orders", "--dry-run")
    resharding = site.attempt("collection", "reshard", "shop.orders", "--shard-key", '{"n": 1}', "--deadline", "500ms",
                              "--dir", str(cluster.directory))
    assert "fsyncLock" in resharding.stderr, resharding
    assert "fsyncLock" in site.attempt("insert", "shop.orders", '{"n": -1}', "--deadline", "500ms", "--dir", str(cluster.directory)).stderr
    assert second.admin.command("currentOp")["fsyncLock"] and "fsyncUnlock" in str(cluster.status()["warnings"])
    assert orders.distinct("n") == [frozen]
    ends.set()
    cluster.run("settings", "reset", "writes.locks")
    assert [writer.result()] == orders.distinct("n") == [frozen + 1]
    expect_code(20, lambda: second.admin.command("fsyncUnlock"))


def nothing_expires_under_the_lock(site: Site) -> None:
    client = small_cluster(site).mongo()
    client.shop.visits.create_index("at", expireAfterSeconds=0)
    due = datetime.datetime.utcnow() + datetime.timedelta(seconds=4)
    client.shop.visits.insert_one({"at": due})
    client.admin.command("fsync", lock=True)
    # Shards look for expired documents every five seconds.
    wait_until(lambda: datetime.datetime.utcnow() > due + datetime.timedelta(seconds=7), "the document is overdue")
    assert client.shop.visits.count_documents({}) == 1
    client.admin.command("fsyncUnlock")
    wait_until(lambda: client.shop.visits.find_one() is None, "it expires")


def default_concerns_reach_all_proxies(site: Site) -> None:
    cluster = small_cluster(site, replicas=3)
    admin, other = cluster.mongo().admin.command, cluster.mongo(proxy="p2")

    def insert(**options: Any) -> Any:
        return other.shop.command("insert", "orders", documents=[{}], **options).get("writeConcernError", {}).get("code")

    insert()
    expect_code(2, lambda: admin("setDefaultRWConcern", defaultReadConcern={"level": "local"}, defaultWriteConcern={"w": 0}))
    admin("setDefaultRWConcern", defaultWriteConcern={"w": 3, "wtimeout": 300})
    defaults = other.admin.command("getDefaultRWConcern")
    assert (defaults["defaultWriteConcern"], defaults["defaultReadConcernSource"]) == ({"w": 3, "wtimeout": 300}, "implicit")
    follower = next(one["endpoint"] for one in cluster.status()["replicas"] if one.get("shard") and not one.get("leader"))
    cluster.run("cluster", "kill", next(name for name, process in cluster.processes.items() if process["endpoint"] == follower))
    assert (insert(), insert(writeConcern={"j": True}), insert(writeConcern={"w": "majority"})) == (64, 64, None)
    defaults = admin("setDefaultRWConcern", defaultWriteConcern={}, defaultReadConcern={"level": "majority"})
    assert insert() is None and defaults["defaultReadConcern"] == {"level": "majority"}
