"""The commands of runbooks for a sharded MongoDB. Each is checked by its effect."""
import concurrent.futures
import json
from typing import Any

from bson import MaxKey, MinKey, ObjectId
from rights import expect_code
from site_of_test import Cluster, Site, wait_until

LEAST, GREATEST = MinKey(), MaxKey()


class Operator:
    """Works on the database shop of two shards. The balancer is off."""

    def __init__(self, site: Site, secured: bool = False) -> None:
        self.cluster = Cluster(site, "--shards", "2", "--replicas", "1", "--metadata", "1", secured=secured)
        client = self.cluster.mongo("admin" if secured else "")
        self.shop, self.config, self.admin = client.shop, client.config, client.admin.command
        self.admin("balancerStop")

    def run(self, command: str, collection: str, **options: Any) -> Any:
        return self.admin(command, f"shop.{collection}", **options)

    def refused(self, code: int, command: str, collection: str, **options: Any) -> None:
        expect_code(code, lambda: self.run(command, collection, **options))

    def record(self, name: str) -> Any:
        listed = [info["collection"] for info in self.cluster.ask("collection", "list")["collections"]]
        return next(one for one in listed if one["name"] == f"shop.{name}")

    def stored_chunks(self, name: str) -> list[Any]:
        return [info["chunk"] for info in self.cluster.ask("chunk", "list", f"shop.{name}")["chunks"]]

    def shards(self, name: str) -> list[str]:
        return [chunk["shard"] for chunk in self.stored_chunks(name)]

    def chunks(self, name: str) -> list[tuple[Any, str]]:
        return [(chunk["min"]["k"], chunk["shard"]) for chunk in self.config.chunks.find({"ns": f"shop.{name}"})]

    def counts(self, name: str) -> dict[str, int]:
        return {shard: stats["count"] for shard, stats in self.shop.command("collStats", name)["shards"].items() if stats["count"]}

    def setting(self, name: str) -> Any:
        return self.cluster.ask("settings", "list")["settings"].get(f"balancer.{name}")

    def fill(self, name: str) -> None:
        self.shop[name].insert_many({"_id": n, "k": n, "mail": f"m{n}"} for n in range(100))

    def shard_on_s1(self, name: str) -> None:
        self.run("shardCollection", name, key={"k": 1})
        self.run("moveChunk", name, find={"k": 0}, to="s1")
        self.fill(name)

    def spread(self, name: str) -> None:
        self.fill(name)
        self.cluster.run("collection", "spread", f"shop.{name}")
        self.cluster.run("chunk", "split", f"shop.{name}", "--at", '{"_id": 50}')
        self.cluster.move(f"shop.{name}")


def make_keys_and_ids_unique(site: Site) -> None:
    it = Operator(site)
    shop = it.shop
    for _ in range(2):
        it.run("shardCollection", "users", key={"mail": 1}, unique=True)
    it.fill("users")
    shop.users.drop_indexes()
    expect_code(11000, lambda: shop.users.insert_one({"mail": "m1"}))
    assert list(shop.users.index_information()) == ["_id_", "mail_1"] and it.config.collections.find_one("shop.users")["unique"]
    it.refused(72, "shardCollection", "hashed", key={"k": "hashed"}, unique=True)
    shop.twice.insert_many([{"k": 1}, {"k": 1}])
    it.refused(11000, "shardCollection", "twice", key={"k": 1}, unique=True)
    assert it.record("twice")["unsharded"]

    it.fill("orders")
    shop.orders.create_index("mail", unique=True)
    expect_code(67, lambda: shop.orders.create_index("_id", unique=True))
    it.run("shardCollection", "orders", key={"k": 1}, numInitialChunks=1)
    it.run("split", "orders", middle={"k": 50})
    it.cluster.move("shop.orders")
    expect_code(11000, lambda: shop.orders.insert_one({"k": 99, "mail": "m1"}))
    for _ in range(2):
        shop.command("createIndexes", "orders", indexes=[{"key": {"_id": 1}, "unique": True}])
    assert "_id_1" not in shop.orders.index_information() and "_id_1" in it.cluster.run("index", "list", "shop.orders")
    expect_code(11000, lambda: shop.orders.insert_one({"_id": 1, "k": 99}))
    shop.orders.drop_index("_id_1")
    shop.orders.insert_one({"_id": 1, "k": 99})

    shop.create_collection("names", collation={"locale": "en", "strength": 2}).insert_one({"_id": "Z"})
    it.run("shardCollection", "names", key={"_id": 1})
    shop.names.create_index("_id", unique=True)
    expect_code(11000, lambda: shop.names.insert_one({"_id": "z"}))


def change_shard_keys(site: Site) -> None:
    it = Operator(site)
    orders = it.shop.orders
    it.shard_on_s1("orders")
    orders.drop_indexes()
    assert list(orders.index_information()) == ["_id_", "k_1"]
    expect_code(370, lambda: orders.drop_index("k_1"))
    assert [one["k"] for one in orders.find().hint("k_1").min([("k", 3)]).max([("k", 6)])] == [3, 4, 5]
    it.run("moveRange", "orders", min={"k": 60}, toShard="s2")
    it.refused(72, "refineCollectionShardKey", "orders", key={"mail": 1})
    it.run("refineCollectionShardKey", "orders", key={"k": 1, "mail": "hashed"})
    assert it.chunks("orders") == [(LEAST, "s1"), (60, "s2")] and list(orders.index_information()) == ["_id_", "k_1_mail_hashed"]
    assert len(list(orders.find({"k": 1}).hint("k_1"))) == 1

    parts = [{"shard": "s1", "min": {"k": 10}, "max": {"k": GREATEST}}, {"shard": "s2", "min": {"k": LEAST}, "max": {"k": 10}}]
    it.refused(2, "reshardCollection", "orders", key={"k": 1}, shardDistribution=parts[:1])
    it.run("reshardCollection", "orders", key={"k": 1}, shardDistribution=parts)
    assert it.chunks("orders") == [(LEAST, "s2"), (10, "s1")]
    it.run("reshardCollection", "orders", key={"k": 1}, forceRedistribution=True, numInitialChunks=4)
    assert len(it.chunks("orders")) == 4
    it.refused(20, "abortUnshardCollection", "orders")
    it.run("unshardCollection", "orders", toShard="s2")
    assert it.record("orders")["unsharded"] and it.counts("orders") == {"s2": 100} and list(orders.index_information()) == ["_id_"]


def move_and_merge_ranges(site: Site) -> None:
    it = Operator(site)
    it.shard_on_s1("orders")
    it.refused(70, "moveRange", "orders", min={"k": 1}, toShard="none")
    it.run("moveRange", "orders", min={"k": 10}, max={"k": 20}, toShard="s2")
    it.refused(20, "moveRange", "orders", min={"k": 5}, max={"k": 25}, toShard="s2")
    it.run("moveRange", "orders", max={"k": 30}, toShard="s2")
    for k in 5, 40, 50, 60, 70:
        it.run("split", "orders", middle={"k": k})
    for least, end in (5, 20), (11, 30), (10, 29):
        it.refused(20, "mergeChunks", "orders", bounds=[{"k": least}, {"k": end}])
    it.run("mergeChunks", "orders", bounds=[{"k": 10}, {"k": 30}])
    assert len(it.chunks("orders")) == 8
    it.run("mergeAllChunksOnShard", "orders", shard="s1")
    assert it.chunks("orders") == [(LEAST, "s1"), (10, "s2"), (30, "s1")] and it.counts("orders") == {"s1": 80, "s2": 20}
    assert it.stored_chunks("orders")[1]["pinned"]
    it.run("clearJumboFlag", "orders", find={"k": 15})
    assert not it.stored_chunks("orders")[1].get("pinned")


def keep_ranges_in_zones(site: Site) -> None:
    it = Operator(site)
    it.shard_on_s1("orders")
    it.cluster.run("chunk", "pin", "shop.orders", "--key", '{"k": 0}')
    it.cluster.run("settings", "set", "balancer.rest_seconds", "0")
    upper = {"min": {"k": 70}, "max": {"k": GREATEST}}
    it.refused(177, "updateZoneKeyRange", "orders", zone="EU", **upper)
    it.admin("addShardToZone", "s1", zone="US")
    it.admin("addShardToZone", "s2", zone="EU")
    for _ in range(2):
        it.run("updateZoneKeyRange", "orders", zone="EU", **upper)
    it.refused(178, "updateZoneKeyRange", "orders", zone="US", min={"k": 0}, max={"k": 71})
    it.refused(61, "updateZoneKeyRange", "orders", zone="US", min={"mail": 0}, max={"mail": 1})
    expect_code(163, lambda: it.admin("removeShardFromZone", "s2", zone="EU"))
    expect_code(163, lambda: it.admin("removeShard", "s2"))
    assert list(it.config.tags.find({}, {"_id": 0})) == [{"ns": "shop.orders", "tag": "EU"} | upper]
    assert it.run("balancerCollectionStatus", "orders")["firstComplianceViolation"] == "zoneViolation"
    it.admin("balancerStart")
    wait_until(lambda: bool(it.run("balancerCollectionStatus", "orders")["balancerCompliant"]), "the range is in its zone")
    assert it.counts("orders") == {"s1": 70, "s2": 30}
    it.admin("balancerStop")

    everything = {"min": {"mail": LEAST}, "max": {"mail": GREATEST}}
    it.run("reshardCollection", "orders", key={"mail": 1}, zones=[{"zone": "EU", **everything}])
    assert it.counts("orders") == {"s2": 100}
    it.run("updateZoneKeyRange", "orders", zone=None, **everything)

    def plan(zone: str) -> None:
        it.run("updateZoneKeyRange", "events", zone=zone, min={"k": zone, "user": LEAST}, max={"k": zone, "user": GREATEST})

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(plan, ["EU", "US"]))
    planned = list(it.config.tags.find().sort("tag"))
    it.refused(72, "shardCollection", "events", key={"user": 1})
    it.run("shardCollection", "events", key={"k": 1, "user": "hashed"})
    it.shop.events.insert_many({"k": "EU" if n < 30 else "US", "user": n} for n in range(40))
    assert it.counts("events") == {"s1": 10, "s2": 30} and list(it.config.tags.find()) == planned
    it.shop.events.drop()
    it.admin("removeShardFromZone", "s2", zone="EU")
    assert [shard.get("tags") for shard in it.config.shards.find()] == [["US"], None]


def steer_the_balancer(site: Site) -> None:
    it = Operator(site, secured=True)
    it.shard_on_s1("orders")
    it.cluster.add_user("manager", "clusterManager")
    it.cluster.add_user("writer", "readWrite")
    config, of_writer = it.cluster.mongo("manager").config, it.cluster.mongo("writer").config
    balancer, orders = {"_id": "balancer"}, {"_id": "shop.orders"}
    config.settings.update_one(balancer, {"$set": {"activeWindow": {"start": "1:00", "stop": "05:30"}}}, upsert=True)
    assert (it.setting("window"), it.setting("enabled")) == ("01:00-05:30", "off")
    assert config.settings.find_one(balancer)["activeWindow"] == {"start": "01:00", "stop": "05:30"}
    expect_code(2, lambda: config.settings.update_one(balancer, {"$set": {"activeWindow.stop": "late", "stopped": False}}))
    assert it.setting("enabled") == "off"
    config.settings.update_one(balancer, {"$unset": {"activeWindow": 1}, "$set": {"stopped": False}})
    assert (it.setting("window"), it.setting("enabled")) == (None, "on")
    assert config.settings.update_one({"_id": "chunksize"}, {"$set": {"value": 64.0}}, upsert=True).upserted_id == "chunksize"
    assert it.setting("chunk_mb") == "64" and it.run("balancerCollectionStatus", "orders")["chunkSize"] == 64
    config.settings.update_one({"_id": "automerge"}, {"$set": {"enabled": False}}, upsert=True)
    assert it.setting("merge_after_seconds") == "1000000000"

    assert config.collections.update_one(orders, {"$set": {"noBalance": True}}).modified_count == 1
    it.run("configureCollectionBalancing", "orders", chunkSize=2, enableAutoMerger=False)
    assert it.record("orders")["balancing"].items() >= {("off", True), ("never_merge", True), ("chunk_bytes", 2 << 20)}
    config.collections.update_one(orders, {"$unset": {"enableAutoMerge": 1}})
    assert not it.record("orders")["balancing"]["never_merge"] and config.collections.find_one(orders)["noBalance"]

    it.refused(238, "configureCollectionBalancing", "orders", defragmentCollection=True)
    expect_code(238, lambda: config.settings.update_one(balancer, {"$set": {"_waitForDelete": True}}))
    expect_code(66, lambda: config.collections.update_one(orders, {"$set": {"key": {"mail": 1}}}))
    expect_code(73, lambda: config.shards.update_one({"_id": "s1"}, {"$set": {"tags": ["EU"]}}))
    expect_code(73, lambda: it.config.settings.delete_one(balancer))
    expect_code(73, lambda: config.settings.find_one_and_update(balancer, {"$set": {"stopped": True}}))
    expect_code(73, it.config.chunks.drop)
    expect_code(13, lambda: of_writer.settings.update_one(balancer, {"$set": {"stopped": True}}))
    expect_code(13, lambda: of_writer.collections.update_one(orders, {"$set": {"noBalance": False}}))
    events = map(json.loads, (it.cluster.directory / "p1/audit.log").read_text(encoding="utf-8").splitlines())
    assert {"SetSetting", "ConfigureBalancing"} <= {event["command"] for event in events if event["user"] == "manager"}


def move_databases_and_remove_shards(site: Site) -> None:
    it = Operator(site)
    expect_code(238, lambda: it.admin("enableSharding", "shop", primaryShard="s2"))
    it.shard_on_s1("orders")
    it.fill("carts")
    it.fill("notes")
    for shard in "s2", "s1":
        it.admin("movePrimary", "shop", to=shard)
        assert it.shards("carts") == it.shards("notes") == [shard] == [it.config.databases.find_one("shop")["primary"]]
    it.admin("enableSharding", "shop", primaryShard="s1")
    expect_code(48, lambda: it.admin("enableSharding", "shop", primaryShard="s2"))

    # A resharding waits for the moves of its collection.
    it.cluster.run("settings", "set", "test.pause_at", "copying")
    it.cluster.run("chunk", "move", "shop.orders", "--key", '{"k": 0}', "--to", "s2")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        ends = [pool.submit(it.refused, 96, command, name, toShard="s2", maxTimeMS=90_000)
                for command, name in (("moveCollection", "carts"), ("unshardCollection", "orders"))]
        wait_until(lambda: bool(it.stored_chunks("carts")[0].get("migration_id") and it.record("orders").get("resharding")), "both run")
        it.run("abortMoveCollection", "carts")
        it.run("abortUnshardCollection", "orders")
        for end in ends:
            end.result()
    it.cluster.run("settings", "reset", "test.pause_at")
    assert it.shards("carts") == ["s1"] and it.config.collections.find_one("shop.orders")

    host = it.config.shards.find_one("s1")["host"]
    assert it.admin("addShard", host)["shardAdded"] == "s1"
    expect_code(20, lambda: it.admin("addShard", host, name="other"))
    expect_code(96, lambda: it.admin("addShard", host.replace("s1/", "s2/")))
    assert it.admin("removeShard", "s1")["state"] == "started" and it.config.shards.find_one("s1")["draining"]
    expect_code(20, lambda: it.admin("removeShard", "s2"))
    wait_until(lambda: bool(it.admin("removeShard", "s1")["state"] == "completed"), "the shard is removed")
    assert [shard["_id"] for shard in it.admin("listShards")["shards"]] == ["s2"]
    assert it.counts("orders") == it.counts("carts") == it.counts("notes") == {"s2": 100}


def measure_keys(site: Site) -> None:
    it = Operator(site)
    orders = it.shop.orders
    orders.insert_many({"_id": ObjectId(f"{n:024}"), "n": n, "a": {"k": min(n % 10, 7)}, "tags": [1]} for n in range(30_000))

    def split_keys(field: str, **options: Any) -> list[int]:
        return [key[field] for key in it.run("splitVector", "orders", keyPattern={field: 1}, **options)["splitKeys"]]

    assert split_keys("n", force=True) == [15_000] and split_keys("n", maxChunkSize=64) == []
    assert split_keys("n", maxChunkSize=1, maxChunkObjects=100, min={"n": 100}, max={"n": 500}) == [200, 301, 402]
    assert split_keys("n", maxChunkSize=1, maxSplitPoints=1) == [2**19 // it.shop.command("collStats", "orders")["avgObjSize"]]
    assert split_keys("a.k", maxChunkSizeBytes=1000) == list(range(1, 8))
    it.refused(26, "splitVector", "none", keyPattern={"n": 1}, maxChunkSize=1)

    for selection in {"a.k": 1}, {"a.k": 2}, {"a.k": {"$gt": 1}}, {"n": 1}:
        orders.find_one(selection)
    orders.update_one({"n": 1}, {"$set": {"seen": True}})
    answer = it.run("analyzeShardKey", "orders", key={"a.k": 1})
    values, reads = answer["keyCharacteristics"], answer["readDistribution"]
    assert (values["numDocsSampled"], values["numDistinctValues"], values["monotonicity"]["type"]) == (30_000, 8, "not monotonic")
    assert values["mostCommonValues"][0] == {"value": {"a.k": 7}, "frequency": 9000}
    assert [reads[f"percentageOf{reach}Reads"] for reach in ("SingleShard", "MultiShard", "ScatterGather")] == [50, 25, 25], reads
    assert answer["writeDistribution"]["percentageOfScatterGatherWrites"] == 100
    values = it.run("analyzeShardKey", "orders", key={"n": 1}, sampleRate=0.5)["keyCharacteristics"]
    assert (values["numDocsSampled"], values["monotonicity"]["type"]) == (15_000, "monotonic")
    it.refused(2, "analyzeShardKey", "orders", key={"tags": 1})


def see_spread_collections_as_unsharded(site: Site) -> None:
    it = Operator(site)
    for name in "carts", "notes", "users":
        it.spread(name)
    assert [list(it.config[name].find()) for name in ("collections", "chunks", "changelog")] == [[], [], []]
    assert not it.shop.command("collStats", "carts")["sharded"] and list(it.shop.carts.index_information()) == ["_id_"]
    assert [one["count"] for one in it.shop.carts.aggregate([{"$collStats": {"count": {}}}])] == [100]
    it.refused(118, "split", "carts", middle={"_id": 7})
    it.refused(118, "moveChunk", "carts", find={"_id": 7}, to="s1")
    it.run("moveCollection", "carts", toShard="s2")
    assert it.record("carts")["unsharded"] and it.counts("carts") == {"s2": 100}
    it.run("shardCollection", "notes", key={"_id": 1})
    assert it.counts("notes") == {"s1": 50, "s2": 50}
    it.run("shardCollection", "users", key={"k": 1})
    assert it.config.collections.find_one("shop.users")["key"] == {"k": 1} and it.shop.users.count_documents({}) == 100
    it.fill("small")
    it.run("unshardCollection", "small")
    assert it.record("small")["balancing"]["never_spread"]
