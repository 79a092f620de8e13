"""Changes that are replayed by key reach the right document, also where a collation makes keys equal."""
from typing import Any

from site_of_test import Cluster, Site

IGNORES_CASE = {"locale": "en", "strength": 2}


def respell(tags: Any, old: str, new: str, session: Any = None) -> None:
    tags.delete_one({"_id": old}, session=session)
    tags.insert_one({"_id": new, "code": old.lower()}, session=session)


def restores_respelled_keys(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    client = cluster.mongo()
    shop = client.shop
    tags = shop.create_collection("tags", collation=IGNORES_CASE)
    tags.create_index("code", unique=True, sparse=True)
    capped = shop.create_collection("capped", collation=IGNORES_CASE, capped=True, size=100_000)
    twins = shop.create_collection("twins", collation=IGNORES_CASE)
    client.admin.command("shardCollection", "shop.twins", key={"city": "hashed"}, collation={"locale": "simple"})
    for collection in tags, capped:
        collection.insert_many({"_id": name, "code": name} for name in ("paris", "Rome", "oslo", "Wien", "zurich"))
    twins.insert_one({"_id": 1})
    for city in "paris", "Paris", "PARIS":  # a driver cannot put them on one shard
        cluster.run("insert", "shop.twins", f'{{"_id": 1, "city": "{city}"}}')
    cluster.run("backup", "create", "backup")

    for collection in tags, capped:
        for old, new in ("paris", "Paris"), ("Rome", "rome"), ("zurich", "Zurich"), ("Zurich", "zurich"):
            respell(collection, old, new)
    with client.start_session() as session:
        session.with_transaction(lambda inside: respell(tags, "oslo", "Oslo", inside))
        session.with_transaction(lambda inside: respell(tags, "Wien", "wien", inside))
    # By their bytes these lie between the two spellings, which therefore come into different batches.
    tags.insert_many({"_id": f"item-{number}"} for number in range(24_000))
    twins.delete_one({"city": "Paris"}, collation={"locale": "simple"})
    twins.update_one({"city": None}, {"$set": {"seen": True}})
    cluster.run("backup", "create", "backup")

    for name in "tags", "capped", "twins":
        cluster.run("restore", "backup", "--only", f"shop.{name}", "--as", f"copy.{name}")
        original, restored = (list(db[name].find()) for db in (shop, client.copy))
        assert restored == original, {one["_id"] for one in original} ^ {one["_id"] for one in restored}
        assert client.copy[name].options() == shop[name].options()


def imports_replace_the_same_spelling(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    client = cluster.mongo()
    twins = client.shop.create_collection("twins", collation=IGNORES_CASE)
    client.admin.command("shardCollection", "shop.twins", key={"city": 1}, collation={"locale": "simple"})
    for city in "Paris", "paris":
        cluster.run("insert", "shop.twins", f'{{"_id": 1, "city": "{city}"}}')
    (site.work / "twins.ndjson").write_text('{"_id": 1, "city": "paris", "seen": true}\n')
    cluster.run("import", "--collection", "shop.twins", "--mode", "upsert", "twins.ndjson")
    assert list(twins.find()) == [{"_id": 1, "city": "Paris"}, {"_id": 1, "city": "paris", "seen": True}]
