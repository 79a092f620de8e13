"""Pipelines hold and read only what they need."""
from typing import Any

from bson import DBRef

from nodes_of_test import Node, driver
from site_of_test import Cluster, Site

NEEDS_MEMORY = 146


def error_of(collection: Any, *stages: Any) -> tuple[int, str]:
    answer = collection.database.command("aggregate", collection.name, pipeline=stages, cursor={}, check=False)
    return answer.get("code", 0), answer.get("errmsg", "")


def examined(collection: Any, *stages: Any) -> int:
    command = {"aggregate": collection.name, "pipeline": stages, "cursor": {}}
    stats = collection.database.command("explain", command, verbosity="executionStats")["executionStats"]
    return int(max(stats["totalKeysExamined"], stats["totalDocsExamined"]))


def total(expression: Any) -> dict[str, Any]:
    return {"$group": {"_id": None, "total": {"$sum": expression}}}


def hold_only_what_they_need(site: Site) -> None:
    """The documents have 12 MB, and all pipelines together may hold 2 MiB."""
    readings = driver(site, Node(site, "n", "--max-pipeline-bytes", "2MiB").start()).shop.readings
    readings.create_index("value")
    readings.insert_many({"_id": n, "value": n, "list": [1, 2], "raw": "r" * 20_000} for n in range(600))
    by_computed_field = {"$set": {"down": {"$subtract": [0, "$value"]}}}, {"$sort": {"down": 1}}
    code, message = error_of(readings, *by_computed_field)
    assert code == NEEDS_MEMORY and "max-pipeline-bytes" in message, message
    assert readings.aggregate([*by_computed_field, {"$unwind": "$list"}, total("$list")]).next()["total"] == 1800

    def window(bounds: list[Any]) -> dict[str, Any]:
        return {"$setWindowFields": {"sortBy": {"value": 1}, "output": {"sum": {"$sum": "$value", "window": {"documents": bounds}}}}}

    moving = list(readings.aggregate([window([-1, 0])]))
    assert [(one["sum"], len(one["raw"])) for one in moving] == [(max(2 * n - 1, 0), 20_000) for n in range(600)]
    assert examined(readings, window([-1, 0]), {"$limit": 3}) < 300
    assert readings.aggregate([window(["unbounded", "unbounded"]), total("$sum")]).next()["total"] == 600 * sum(range(600))
    filled = readings.aggregate([{"$fill": {"sortBy": {"value": 1}, "output": {"gap": {"method": "locf"}}}}])
    assert sum(len(one["raw"]) for one in filled) == 600 * 20_000


def read_little_on_several_shards(site: Site) -> None:
    client = Cluster(site, "--shards", "2", secured=False).mongo()
    shop = client.shop
    client.admin.command("shardCollection", "shop.readings", key={"_id": "hashed"})
    readings = shop.readings
    readings.create_index([("sensor", 1), ("at", 1)])
    readings.create_index("at")
    readings.insert_many({"_id": n, "sensor": n % 4, "at": n, "next": DBRef("readings", n + 1)} for n in range(3000))

    by_time = {"$sort": {"sensor": 1, "at": 1}}
    for newest in {"$last": "$_id"}, {"$bottom": {"sortBy": {"at": 1}, "output": "$_id"}}:
        stages = by_time, {"$group": {"_id": "$sensor", "id": newest}}
        assert sorted(one["id"] for one in readings.aggregate(list(stages))) == [2996, 2997, 2998, 2999]
        assert examined(readings, *stages) < 300
    seventh = {"$set": {"seen": True}}, {"$match": {"$expr": {"$eq": ["$at", 7]}}}
    assert [one["_id"] for one in readings.aggregate(list(seventh))] == [7] and examined(readings, *seventh) < 300

    both = [{"$eq": ["$sensor", "$$sensor"]}, {"$eq": ["$at", "$$at"]}]
    means = {"$group": {"_id": "$sensor", "mean": {"$avg": "$at"}}}
    joins: list[dict[str, Any]] = [
        {"localField": "next.$id", "foreignField": "_id"}, {"localField": "_id", "foreignField": "next.$id"},
        {"let": {"sensor": "$sensor", "at": "$at"}, "pipeline": [{"$match": {"$expr": {"$and": both}}}]},
        {"let": {"sensor": "$sensor"}, "pipeline": [means, {"$match": {"$expr": {"$eq": ["$_id", "$$sensor"]}}}]}]
    for join in joins:
        joined = [{"$match": {"at": {"$gt": 0, "$lte": 50}}}, {"$lookup": {"from": "readings", "as": "found", **join}}]
        assert readings.aggregate([*joined, total({"$size": "$found"})]).next()["total"] == 50, join

    # Upwards it is the first reading of its sensor, and downwards too.
    readings.insert_one({"_id": -1, "sensor": 0, "at": [-1, 10_000]})
    lasts = readings.aggregate([by_time, {"$group": {"_id": "$sensor", "id": {"$last": "$_id"}}}])
    assert sorted(one["id"] for one in lasts) == [2996, 2997, 2998, 2999]

    # 18 MB between two stages, on a shard and on the proxy.
    shop.texts.insert_one({"text": "t" * 100_000})
    numbers = {"$range": [0, 180]}
    gathered: list[Any] = [{"$set": {"n": numbers}}, {"$unwind": "$n"},
                           {"$group": {"_id": None, "all": {"$addToSet": {"n": "$n", "text": "$text"}}}}]
    for large in gathered, [{"$set": {"all": {"$map": {"input": numbers, "in": "$text"}}}}, {"$limit": 1}]:
        assert shop.texts.aggregate([*large, {"$project": {"n": {"$size": "$all"}}}]).next()["n"] == 180
        assert "the limit is 16777216" in error_of(shop.texts, *large)[1]
