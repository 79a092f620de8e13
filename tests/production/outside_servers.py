"""Backups in MinIO and in a store that is busy or renews its keys; an import from MongoDB."""
import datetime
import json
import os
import re
import sys
import time

import bson
import pymongo

from nodes_of_test import Node, driver
from s3_store import BUCKET, KEY, S3Store
from site_of_test import SOURCE, Site, free_address, outside_program, wait_until


def start_minio(site: Site, **variables: str) -> None:
    """It has the bucket "bucket". Puts its address and keys into the environment of the site."""
    address = free_address()
    (site.work / "minio/bucket").mkdir(parents=True)
    site.spawn([str(outside_program("TERRANE_MINIO")), "server", "--address", address, "minio"], "minio.log", MINIO_ROOT_USER="tester",
               MINIO_ROOT_PASSWORD="test secret", MINIO_UPDATE="off", MINIO_BROWSER="off", MINIO_CALLHOME_ENABLE="off", **variables)
    site.environment |= {"AWS_ENDPOINT_URL": f"http://{address}", "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "test secret"}
    wait_until(lambda: "holds no finished backup" in site.attempt("backup", "list", "s3://bucket/none").stderr, "MinIO answers")


def backs_up_into_minio(site: Site) -> None:
    start_minio(site)
    place = "s3://bucket/a b+c/\u00fc&=%41"
    source, target = Node(site, "source").start(), Node(site, "target").start()
    orders = driver(site, source).shop.orders
    for _ in range(2):
        orders.insert_many({"pad": os.urandom(1000)} for _ in range(500))
        assert source.ask("backup", "create", place)["relayed_bytes"] == 0
    site.run("backup", "verify", place)
    site.refused("SignatureDoesNotMatch", "backup", "list", place, before=("env", "AWS_SECRET_ACCESS_KEY=wrong"))
    target.run("restore", place)
    assert list(driver(site, target).shop.orders.find()) == list(orders.find())


def backup_outlasts_a_busy_store_and_its_keys(site: Site) -> None:
    store, place = S3Store(site), f"s3://{BUCKET}/shop"
    node = Node(site, "n").start()
    orders = driver(site, node).shop.orders
    orders.insert_one({})
    node.run("backup", "create", place)

    store.is_busy = lambda method, name: True
    site.refused("SlowDown", "backup", "verify", place, "--deadline", "300ms")
    until = time.monotonic() + 3
    store.is_busy = lambda method, name: time.monotonic() < until
    site.run("backup", "verify", place)

    follower = None
    for token in ("second", "third"):
        (site.work / "keys").write_text(json.dumps({"Version": 1, "AccessKeyId": KEY, "SecretAccessKey": KEY, "SessionToken": token}))
        store.token = token
        follower = follower or site.spawn([str(site.terrane), "backup", "create", place, "--follow", "--proxy", node.address],
                                          "follow.log", TERRANE_S3_KEYS_COMMAND="cat keys")
        store.written.clear()
        orders.insert_one({})
        wait_until(lambda: any(name.startswith("changes-") for name in store.written), "the change is stored")
    site.refused("TERRANE_S3_KEYS_COMMAND can renew", "backup", "list", place)

    # The keys expire in the middle of a shard's job.
    def expires(method: str, name: str) -> bool:
        if sum(written.startswith("documents-") for written in store.written) >= 2:
            (site.work / "keys").write_text(json.dumps({"AccessKeyId": KEY, "SecretAccessKey": KEY, "SessionToken": "fourth"}))
            store.token = "fourth"
        return False

    for number in range(20):
        orders.database[f"more{number}"].insert_one({})
    assert follower
    follower.kill()
    store.is_busy = expires
    site.environment["TERRANE_S3_KEYS_COMMAND"] = "cat keys"
    assert node.ask("backup", "create", place + "2")["relayed_bytes"] == 0 and store.token == "fourth"


def imports_from_mongodb(site: Site) -> None:
    os.environ["PATH"] += f":{outside_program('TERRANE_MONGODB')}"
    sys.path.append(str(SOURCE / "tests/support"))
    from mongodb_servers import mongodb_servers

    uri = site.ends.enter_context(mongodb_servers(directory=site.work)).uri
    shop = site.ends.enter_context(pymongo.MongoClient(uri)).shop
    shop.orders.insert_many({"_id": number, "code": f"c{number}", "total": bson.Decimal128(f"{number}.50"), "tags": [number % 7, None],
                             "at": datetime.datetime(2100, 1, 1), "big": bson.Int64(number), "pattern": re.compile("^a"),
                             "bytes": os.urandom(9)} for number in range(12_000))
    shop.orders.create_index("code", unique=True)
    shop.orders.create_index("at", expireAfterSeconds=60)
    shop.orders.create_index([("code", "text")], weights={"code": 2})
    shop.orders.create_index([("place", "2dsphere")])
    node = Node(site, "n").start()
    command = ("import", "shop", "--from", uri + "?timeoutMS=5000&appName=shop&maxConnecting=2&uuidRepresentation=standard",
               "--proxy", node.address)
    done = site.attempt(*command)
    assert done.returncode == 0 and done.stderr.count("is ignored") == 3, done.stdout + done.stderr
    copy = driver(site, node).shop.orders
    assert list(map(repr, copy.find().sort("_id"))) == list(map(repr, shop.orders.find().sort("_id")))
    assert copy.index_information() == shop.orders.index_information()
    shop.orders.update_one({"_id": 77}, {"$set": {"code": "changed"}})
    assert json.loads(site.attempt(*command, "--compare-only", "--json").stdout.splitlines()[0])["different"] == 1
