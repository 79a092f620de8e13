"""tests/fixtures/release-0.2: a killed cluster with the kinds of data that feature level 20 has added.

With TERRANE_FIXTURE=DIR in the environment, the test first makes such a fixture there. No index of it depends on ICU, so it
opens with any version.
"""
import datetime
import hashlib
import json
import os
import re
import tarfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import bson
import pymongo
from bson.raw_bson import RawBSONDocument
from pymongo.errors import OperationFailure

from site_of_test import PASSWORD, SOURCE, Cluster, Site, free_address, wait_until

LONG_NAME = "long" * 50
START = datetime.datetime(2026, 1, 1)
CENTURY = 2**31 - 1  # seconds


def add_collections(shop: Any) -> None:
    shop.create_collection("series", timeseries={"timeField": "at", "metaField": "sensor"}, expireAfterSeconds=CENTURY)
    shop.series.insert_many({"_id": n, "at": START + datetime.timedelta(minutes=n), "sensor": n % 3} for n in range(30))
    shop.create_collection("clustered", clusteredIndex={"key": {"_id": 1}, "unique": True}, expireAfterSeconds=CENTURY)
    shop.clustered.insert_many({"_id": START + datetime.timedelta(days=n)} for n in range(5))
    twice = bson.encode({"_id": 1, "a": 1, "b": 2}).replace(b"b\0", b"a\0")
    shop.odd.insert_many([RawBSONDocument(twice), RawBSONDocument(bson.encode({"_id": 2, "$dollar": 1, "with.dot": 2}))])
    shop.indexed.insert_many({"_id": n, "code": n // 2, "text": f"{n}" * 20_000, "author": bson.DBRef("users", n)} for n in range(10))
    shop.indexed.create_index("text", name=LONG_NAME)
    shop.indexed.create_index("text", name="unique_text", unique=True)
    shop.indexed.create_index("author.$id")
    shop.indexed.create_index("code")
    shop.command("collMod", "indexed", index={"name": "code_1", "prepareUnique": True})


def add_placement(cluster: Cluster, shop: Any) -> None:
    cluster.run("collection", "create", "shop.users", "--shard-key", '{"team": 1, "_id": "hashed"}')
    shop.users.insert_many({"_id": n, "team": n % 4, "email": f"user{n}"} for n in range(200))
    cluster.run("chunk", "split", "shop.users", "--key", '{"team": 1, "_id": 1}')
    cluster.move("shop.users")
    shop.users.create_index("email", unique=True)
    cluster.run("collection", "create", "shop.posts", "--shard-key", '{"author.$id": 1}')
    shop.posts.insert_many({"_id": n, "author": bson.DBRef("users", n)} for n in range(20))
    shop.spread.insert_many({"_id": n, "pad": "." * 2000} for n in range(300))
    cluster.run("collection", "spread", "shop.spread")
    cluster.run("balancer", "set", "shop.spread", "--merge", "off")
    for middle in range(35, 280, 35):
        cluster.run("chunk", "split", "shop.spread", "--at", f'{{"_id": {middle}}}')
    cluster.run("settings", "set", "balancer.fold_after_seconds", "0")
    for chunk in range(7):
        cluster.move("shop.spread", chunk)
    wait_until(lambda: len({one["chunk"]["copy_id"] for one in cluster.ask("chunk", "list", "shop.spread")["chunks"]}) == 2, "a fold")


def add_last_writes(shop: Any) -> None:
    """These are only in the logs when the cluster is killed."""
    def in_pieces(session: Any) -> None:
        shop.large.insert_many(({"_id": n, "pad": "." * 1_000_000} for n in range(20)), session=session)
        shop.users.update_one({"_id": 3, "team": 3}, {"$set": {"team": 0, "email": "moved"}}, session=session)

    with shop.client.start_session() as session:
        session.with_transaction(in_pieces)
    shop.spread.bulk_write([pymongo.UpdateOne({"_id": n}, {"$inc": {"n": 1}}) for n in range(90, 110)] + [pymongo.DeleteOne({"_id": 250})])


def content_of(client: Any) -> dict[str, Any]:
    """What each later version must give too."""
    shop = client.get_database("shop", codec_options=bson.CodecOptions(RawBSONDocument))
    content = {}
    for name in sorted(one for one in shop.list_collection_names() if not one.startswith("system.")):
        documents = sorted(one.raw for one in shop[name].find())
        content[name] = {"documents": len(documents), "sha256": hashlib.sha256(b"".join(documents)).hexdigest(),
                         "indexes": sorted(one["name"] for one in shop[name].list_indexes())}
    return content


def make(site: Site, folder: Path) -> None:
    cluster = Cluster(site, "--shards", "2", name="made", secured=False)
    cluster.restart_with("shard", "--region=eu")
    cluster.run("settings", "set", "regions.preferred", "eu")
    cluster.run("upgrade", "libraries")
    shop = cluster.mongo().shop
    add_collections(shop)
    add_placement(cluster, shop)
    shop.posts.find_one({"blocked": 1})
    cluster.run("queries", "--block", next(one["id"] for one in cluster.ask("queries", "shop.posts")["queries"]
                                           if "blocked" in one["shape"]["filter"]))
    began = shop.command("ping")["operationTime"]
    add_last_writes(shop)
    folder.mkdir()
    (folder / "content.json").write_text(json.dumps({"began": [began.time, began.inc], "shop": content_of(shop.client)}, indent=1) + "\n")
    cluster.run("settings", "set", "security.scram_sha_1", "on")
    shop.command("createUser", "app", pwd=PASSWORD, roles=[{"role": "root", "db": "admin"}], customData={"team": "web"},
                 authenticationRestrictions=[{"clientSource": ["127.0.0.0/8"]}])
    for name in cluster.processes:
        cluster.run("cluster", "kill", name)
    settings = cluster.directory / "cluster"
    settings.write_text(re.sub(r"(?m)^programs .*\n", "", settings.read_text()))
    with tarfile.open(folder / "cluster.tar.xz", "w:xz") as packed:
        packed.add(cluster.directory, "cluster", filter=without_logs)


def without_logs(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    return None if entry.isfile() and re.search(r"/(log|stdout|LOG[^/]*)$", entry.name) else entry


def code_of(request: Callable[[], object]) -> int | None:
    try:
        request()
    except OperationFailure as error:
        return int(error.code)
    return None


def opens_and_goes_on(site: Site) -> None:
    folder = Path(os.environ.get("TERRANE_FIXTURE", SOURCE / "tests/fixtures/release-0.2"))
    if "TERRANE_FIXTURE" in os.environ:
        make(site, folder)
    with tarfile.open(folder / "cluster.tar.xz") as packed:
        packed.extractall(site.work)
    settings = site.work / "cluster/cluster"
    settings.write_text(re.sub(r"127\.0\.0\.1:\d+", lambda _: free_address(), settings.read_text()))
    cluster = Cluster(site, secured=False)
    expected = json.loads((folder / "content.json").read_text())
    assert code_of(lambda: cluster.mongo().shop.users.find_one()) == 13
    client = cluster.mongo("app", authSource="shop", authMechanism="SCRAM-SHA-1")
    shop, admin = client.shop, ("--proxy", cluster.proxy, "--user", "app@shop")
    assert content_of(client) == expected["shop"]
    assert shop.command("usersInfo", "app")["users"][0]["customData"] == {"team": "web"}
    assert shop.series.options()["expireAfterSeconds"] == CENTURY and "clusteredIndex" in shop.clustered.options()
    assert json.loads(site.run("shard", "list", "--json", *admin))["shards"][0]["regions"] == {"1": "eu"}
    with shop.large.watch(start_at_operation_time=bson.Timestamp(*expected["began"])) as stream:
        assert [next(stream)["documentKey"]["_id"] for _ in range(20)] == list(range(20))
    assert code_of(lambda: shop.posts.find_one({"blocked": 2})) is not None
    assert shop.posts.find_one({"author.$id": 7})["_id"] == shop.indexed.find_one({"text": "7" * 20_000})["_id"] == 7
    for collection, duplicate in (("users", {"team": 2, "email": "moved"}), ("indexed", {"code": 1}), ("indexed", {"text": "7" * 20_000})):
        assert code_of(lambda: shop[collection].insert_one(duplicate)) == 11000, collection
    site.run("settings", "set", "balancer.enabled", "off", *admin)
    for name in ("shop.spread", "shop.users", "shop.series", "shop.odd"):
        chunk = json.loads(site.run("chunk", "list", name, "--json", *admin))["chunks"][0]["chunk"]
        other = "s2" if chunk["shard"] == "s1" else "s1"
        site.run("chunk", "move", name, "--chunk", chunk["range"]["min"], "--to", other, "--wait", *admin)
    assert content_of(client) == expected["shop"]
    site.run("check", *admin)
