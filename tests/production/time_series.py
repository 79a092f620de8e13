"""Time series and clustered collections: what drivers see, expiry, and that they hold wherever the data goes."""
import datetime
from typing import Any

from pymongo.errors import OperationFailure
from rights import expect_code
from site_of_test import Cluster, Site, wait_until

SERIES = {"timeField": "at", "metaField": "sensor"}
LISTED = SERIES | {"granularity": "seconds", "bucketMaxSpanSeconds": 3600}
CLUSTERED = {"key": {"_id": 1}, "unique": True}
OLD = datetime.datetime(2001, 1, 1)
FRESH = datetime.datetime(2100, 1, 1)
DAY = 86_400
# The codes are those of MongoDB 7.0.
WRONG_OPTIONS: list[tuple[int, Any]] = [
    (40414, {"timeseries": {}}), (40415, {"timeseries": SERIES | {"x": 1}}), (14, {"timeseries": {"timeField": 1}}),
    (2, {"timeseries": SERIES | {"granularity": "days"}}), (72, {"timeseries": SERIES | {"metaField": "_id"}}),
    (72, {"timeseries": {"timeField": "a.b"}}), (72, {"timeseries": SERIES | {"bucketMaxSpanSeconds": 100}}),
    (72, {"timeseries": SERIES, "capped": True, "size": 4096}), (72, {"timeseries": SERIES, "clusteredIndex": CLUSTERED}),
    (72, {"timeseries": SERIES, "expireAfterSeconds": -1}), (72, {"expireAfterSeconds": 5}),
    (197, {"clusteredIndex": CLUSTERED | {"key": {"a": 1}}}), (40414, {"clusteredIndex": {"key": {"_id": 1}}})]


def measurements(count: int) -> list[Any]:
    return [{"_id": n, "at": FRESH + datetime.timedelta(seconds=n), "sensor": n % 10} for n in range(count)]


def names_of_indexes(collection: Any) -> list[str]:
    return [index["name"] for index in collection.list_indexes()]


def check_time_series(db: Any) -> None:
    for _ in range(2):
        db.command("create", "s", timeseries=SERIES)
    expect_code(48, lambda: db.command("create", "s"))
    [entry] = db.list_collections(filter={"name": "s"})
    assert (entry["type"], entry["options"], "idIndex" in entry) == ("timeseries", {"timeseries": LISTED}, False), entry
    assert entry["info"] == {"readOnly": False}, entry
    assert names_of_indexes(db.s) == ["sensor_1_at_1"]
    db.s.insert_many(measurements(1000))
    without_time: list[dict[str, Any]] = [{}, {"at": 1}, {"at": [FRESH]}]
    for wrong in without_time:
        expect_code(2, lambda: db.s.insert_one(dict(wrong), bypass_document_validation=True))
    expect_code(2, lambda: db.s.update_one({"_id": 1}, {"$unset": {"at": 1}}))
    expect_code(11000, lambda: db.s.insert_one({"_id": 1, "at": OLD}))
    db.s.insert_one({"at": OLD, "sensor": {"b": 1, "a": 2}})
    assert db.s.count_documents({"sensor": {"a": 2, "b": 1}}) == 1
    assert db.s.find({"at": {"$lt": FRESH}}).explain()["executionStats"]["totalDocsExamined"] == 1
    db.s.create_index("at")
    assert len(list(db.s.find({"at": OLD}).hint([("at", 1)]))) == 1
    db.s.drop_indexes()
    stats = db.command("collStats", "s")
    assert names_of_indexes(db.s) == [] and stats["nindexes"] == 0 and "timeseries" in stats, stats

    db.command("collMod", "s", timeseries={"bucketMaxSpanSeconds": 7200, "bucketRoundingSeconds": 7200}, expireAfterSeconds=DAY)
    wait_until(lambda: bool(db.s.count_documents({}) == 1000), "the old measurement expires")
    db.command("collMod", "s", expireAfterSeconds="off")
    assert db.s.options() == {"timeseries": SERIES | {"bucketMaxSpanSeconds": 7200, "bucketRoundingSeconds": 7200}}
    try:
        db["system.buckets.s"].insert_one({})
        raise AssertionError("a bucket was stored")
    except OperationFailure as error:
        assert "terrane import --from" in str(error), error
    expect_code(115, db["system.buckets.s"].find_one)


def check_out(db: Any) -> None:
    db.plain.insert_many(measurements(10))

    def write(target: Any) -> None:
        db.plain.aggregate([{"$out": target}])
    for target in {"db": db.name, "coll": "o", "timeseries": SERIES}, {"db": db.name, "coll": "o", "timeseries": SERIES}, "o":
        write(target)
        assert (db.o.options(), names_of_indexes(db.o), db.o.count_documents({})) == ({"timeseries": LISTED}, ["sensor_1_at_1"], 10)
    expect_code(72, lambda: write({"db": db.name, "coll": "plain", "timeseries": SERIES}))
    expect_code(2, lambda: write({"db": db.name, "coll": "none", "timeseries": {"timeField": "sensor"}}))
    for option in {"expireAfterSeconds": 5}, {"timeseries": {"granularity": "hours"}}:
        expect_code(72, lambda: db.command("collMod", "plain", **option))


def check_clustered(db: Any) -> None:
    db.command("create", "k", clusteredIndex=CLUSTERED | {"name": "own"}, expireAfterSeconds=DAY)
    spec = {"v": 2, "name": "own"} | CLUSTERED
    assert db.k.options() == {"clusteredIndex": spec, "expireAfterSeconds": DAY}
    [index] = db.command("listIndexes", "k")["cursor"]["firstBatch"]
    assert index == spec | {"expireAfterSeconds": DAY, "clustered": True}, index
    db.command("createIndexes", "k", indexes=[index])
    db.k.insert_many([{"_id": OLD}, {"_id": FRESH}, {"_id": 5}])
    wait_until(lambda: [one["_id"] for one in db.k.find().hint("own")] == [5, FRESH], "only the old date expires")


def answer_drivers_and_expire(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    db = cluster.mongo().shop
    for code, options in WRONG_OPTIONS:
        expect_code(code, lambda: db.command("create", "wrong", **options))
    assert db.list_collection_names() == []
    check_time_series(db)
    check_out(db)
    check_clustered(db)
    site.refused("only an empty collection", "collection", "set", "shop.plain", "--time-field", "at", "--dir", "cluster")


def hold_wherever_the_data_goes(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", secured=False)
    cluster.run("balancer", "off")
    client = cluster.mongo()
    for _ in range(2):
        client.admin.command("shardCollection", "shop.s", key={"sensor": "hashed"}, timeseries=SERIES, numInitialChunks=2)
    client.shop.command("collMod", "s", expireAfterSeconds=DAY)
    cluster.run("collection", "create", "shop.t", "--unsharded", "--time-field", "at", "--meta-field", "sensor", "--expire-after", "24h")
    cluster.run("collection", "create", "shop.k", "--clustered", "on", "--expire-after", "24h")
    assert "time series by at of sensor; expires after 86400 s" in cluster.run("collection", "list")
    for name in "st":
        client.shop[name].insert_many(measurements(600))

    def check(db: Any) -> None:
        for name in "st":
            assert db[name].options() == {"timeseries": LISTED, "expireAfterSeconds": DAY}
            assert names_of_indexes(db[name]) == ["sensor_1_at_1"]
            expect_code(2, lambda: db[name].insert_one({"sensor": 1}))
            db[name].insert_many({"at": OLD, "sensor": n} for n in range(10))
        db.k.insert_one({"_id": OLD})
        wait_until(lambda: [db[name].count_documents({}) for name in "stk"] == [600, 600, 0], "the old documents expire")

    for name in "stk":
        cluster.move(f"shop.{name}")
    client.admin.command("shardCollection", "shop.t", key={"sensor": 1, "at": 1})
    check(client.shop)
    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", "shop", "--as", "copy")
    check(client.copy)
    cluster.run("restore", "backup", "--only", "shop.t", "--as", "held.t", "--hold-expiry")
    assert client.held.t.options() == {"timeseries": LISTED}
