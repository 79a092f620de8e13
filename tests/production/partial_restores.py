"""Give me that collection back: parts of a backup in a running cluster, pruning, and the age of backups."""
import concurrent.futures
import datetime
import json
import re
import threading
import time
import urllib.request
from typing import Any

from archives import length_of_chain, moment, write_chain
from s3_store import BUCKET, S3Store
from site_of_test import Cluster, Site, wait_until

LONG_AGO = datetime.datetime(2001, 1, 1)


def now_ms() -> int:
    return int(time.time() * 1000)


def snapshot(collection: Any) -> Any:
    return list(collection.find().sort("_id")), collection.index_information(), collection.options()


def fill_shop(cluster: Cluster) -> Any:
    db = cluster.mongo().shop
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"n": "hashed"}')
    cluster.fill("shop.orders", 5000)
    db.orders.create_index([("n", 1), ("pad", 1)], unique=True)
    db.command("collMod", "orders", validator={"n": {"$gte": 0}})
    db.create_collection("log", capped=True, size=4096, max=3).insert_many({"_id": -n} for n in range(5))
    db.command("create", "few", viewOn="orders", pipeline=[{"$match": {"n": 1}}])
    db.sessions.create_index("seen", expireAfterSeconds=1_500_000_000)
    db.sessions.insert_one({"_id": 1, "seen": LONG_AGO})
    return db


def check_dropped_collection_returns(cluster: Cluster, db: Any) -> None:
    restore = ["restore", "saved", "--dir", "cluster", "--only"]
    db.orders.update_many({"n": {"$lt": 10}}, {"$set": {"paid": True}})
    expected, chosen = snapshot(db.orders), now_ms()
    wait_until(lambda: now_ms() > chosen + 1, "the moment has passed")
    db.orders.delete_many({"n": 3})
    wait_until(lambda: now_ms() >= chosen + 1000, "it is a second later")
    db.orders.drop()
    cluster.run("backup", "create", "saved")
    [before_drop] = re.findall(r"was dropped at .* --to (\S+)", cluster.site.attempt(*restore, "shop.orders").stderr)
    cluster.site.refused("Did you mean shop.sessions?", *restore, "shop.session")
    print(cluster.site.run(*restore, "shop.orders", "--to", moment(chosen)))
    assert snapshot(db.orders) == expected and len(cluster.ask("chunk", "list", "shop.orders")["chunks"]) > 1
    cluster.site.refused("shop.orders exists", *restore, "shop.orders", "--to", before_drop)
    cluster.site.run(*restore, "shop.orders", "--to", before_drop, "--as", "old.orders")
    assert db.client.old.orders.count_documents({}) == 4995
    cluster.site.run(*restore, "shop.orders", "--to", before_drop, "--replace")
    assert snapshot(db.orders) == snapshot(db.client.old.orders)


def check_database_returns_with_held_expiry(cluster: Cluster, db: Any) -> None:
    cluster.run("backup", "create", "saved")
    done = cluster.site.attempt("restore", "saved", "--only", "shop", "--as", "copy", "--hold-expiry", "--dir", "cluster")
    assert done.returncode == 0 and "terrane index set copy.sessions seen_1 --expire-after 1500000000s" in done.stderr, done.stderr
    copy = db.client.copy
    assert sorted(copy.list_collection_names()) == sorted(db.list_collection_names()) == ["few", "log", "orders", "sessions"]
    assert [list(copy[name].find()) for name in ("log", "sessions")] == [list(db[name].find()) for name in ("log", "sessions")]
    assert copy.few.count_documents({}) == 5 and "expireAfterSeconds" not in copy.sessions.index_information()["seen_1"]
    cluster.run("index", "set", "copy.sessions", "seen_1", "--expire-after", "1500000000s")
    assert copy.sessions.index_information() == db.sessions.index_information()

    copy.log.drop()
    copy.command("create", "log", viewOn="orders", pipeline=[])
    copy.later.insert_one({})
    again = ["restore", "saved", "--only", "shop", "--as", "copy", "--replace", "--dir", "cluster"]
    cluster.site.refused("give one name", *again, "--only", "old")
    done = cluster.site.attempt(*again)
    assert done.returncode == 0 and "copy.later is not in the backup" in done.stderr and copy.log.options()["capped"], done.stderr


def restores_a_dropped_collection(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    db = fill_shop(cluster)
    cluster.run("backup", "create", "saved")
    stop, done = threading.Event(), list[int]()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        writer = threads.submit(write_chain, stop, cluster.mongo(), done)
        try:
            check_dropped_collection_returns(cluster, db)
            check_database_returns_with_held_expiry(cluster, db)
        finally:
            stop.set()
        writer.result()
    assert len(done) - 1 <= length_of_chain(cluster) <= len(done) + 1
    assert "restore.unfinished" not in cluster.run("settings", "list")
    cluster.run("check")


def check_age_is_shown(cluster: Cluster, place: str) -> None:
    status = cluster.status()
    assert status["last_backup"]["place"] == place and not any("backups" in warning for warning in status["warnings"])
    cluster.run("settings", "set", "backup.warn_after_seconds", "1")
    wait_until(lambda: "warning    backups have stopped" in cluster.run("status"), "the status warns")
    with urllib.request.urlopen(f"http://{cluster.processes['m1']['http_endpoint']}/metrics") as answer:
        assert float(re.findall(r"^terrane_cluster_backup_age_seconds (\S+)", answer.read().decode(), re.M)[0]) >= 1
    cluster.run("settings", "reset", "backup.warn_after_seconds")


def prunes_without_a_gap(site: Site) -> None:
    S3Store(site)
    cluster = Cluster(site, "--shards", "2", secured=False)
    db = cluster.mongo().shop
    assert "last_backup" not in cluster.status()
    for place in (str(site.work / "saved"), f"s3://{BUCKET}/a&b"):
        def bases() -> Any:
            return json.loads(site.run("backup", "list", place, "--json"))["bases"]

        for number in range(3):
            db.orders.insert_one({"number": number})
            cluster.run("backup", "create", place, "--new-base")
        first, second, third = bases()
        assert first["until_ms"] >= second["from_ms"] and second["until_ms"] >= third["from_ms"]
        assert cluster.status()["last_backup"]["from_ms"] == first["from_ms"]
        check_age_is_shown(cluster, place)
        keep = f"{third['until_ms'] - second['from_ms']}ms"
        assert "would remove base 1" in site.run("backup", "prune", place, "--keep", keep, "--dry-run") and len(bases()) == 3
        site.run("backup", "prune", place, "--keep", keep)
        assert [base["number"] for base in bases()] == [2, 3]
        site.run("backup", "verify", place)
        cluster.run("restore", place, "--only", "shop.orders", "--as", "shop.then", "--replace", "--to", moment(second["from_ms"]))
        assert db.then.count_documents({}) == db.orders.count_documents({}) - 1
        cluster.run("backup", "create", place, "--keep", "0")
        assert [base["number"] for base in bases()] == [4]
    assert sorted(path.name for path in (site.work / "saved").iterdir()) == ["base-4", "manifest.json"]
    assert not [path for path in (site.work / "s3").rglob("*") if path.is_file() and re.search("base-[123]", str(path))]
