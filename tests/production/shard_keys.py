"""Hashed fields in any place, refined keys, unsharding, and keys that change during a resharding."""
import itertools
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bson import Int64, MinKey

from rights import expect_code
from schemas import update
from site_of_test import Cluster, Site, wait_until

BY_K = ("--shard-key", '{"k": 1}', "--split-at", '{"k": 500}')


def start(site: Site, name: str = "cluster") -> tuple[Cluster, Any]:
    cluster = Cluster(site, name=name, secured=False)
    cluster.run("balancer", "off")
    return cluster, cluster.mongo().shop


def refused(cluster: Cluster, cause: str, *words: str) -> None:
    result = cluster.site.attempt(*words, "--dir", str(cluster.directory))
    assert result.returncode != 0 and cause in result.stdout + result.stderr, result


def await_stage(cluster: Cluster, stage: str) -> None:
    def is_there() -> bool:
        record = cluster.ask("collection", "reshard", "shop.t")["resharding"]
        assert not record.get("failed"), record
        return bool(record.get("stage") == stage)

    wait_until(is_there, f"the resharding is in {stage}")


def copy_and_hold(cluster: Cluster, command: str, *options: str) -> None:
    cluster.run("settings", "set", "test.pause_at", "catching_up")
    cluster.run("collection", command, "shop.t", *options, "--background")
    await_stage(cluster, "CATCHING_UP")


def switch(cluster: Cluster) -> None:
    cluster.run("settings", "reset", "test.pause_at")
    await_stage(cluster, "KEEPING_OLD")


def chunks_of(cluster: Cluster, name: str = "shop.t") -> list[tuple[str, bool, Any]]:
    chunks = [one["chunk"] for one in cluster.ask("chunk", "list", name)["chunks"]]
    return [(chunk["shard"], chunk.get("pinned", False), chunk["range"]) for chunk in chunks]


def record_of(cluster: Cluster) -> Any:
    return next(one["collection"] for one in cluster.ask("collection", "list")["collections"] if one["collection"]["name"] == "shop.t")


def keys_change_during_a_resharding(site: Site) -> None:
    cluster, shop = start(site)
    cluster.run("collection", "create", "shop.t", *BY_K)
    shop.t.create_index("n")
    model: list[Any] = [{"_id": i, "k": i % 1000, "j": i, "n": 0, "pad": "x" * 2000} for i in range(2000)]
    shop.t.insert_many(model)
    stop = threading.Event()

    def change(worker: int) -> None:
        while not stop.is_set():
            one = model[random.randrange(10) * 197 + worker]
            # Mostly the new key stays, so the deletion and the insert meet in one place.
            fields = {"k": random.randrange(1000), "j": one["j"] + (random.random() < 0.2)}
            result = shop.t.update_one({"_id": one["_id"], "k": one["k"], "n": one["n"]}, {"$set": fields, "$inc": {"n": 1}})
            assert result.modified_count == 1, one["_id"]
            one.update(fields, n=one["n"] + 1)

    def await_changes() -> None:
        enough = sum(one["n"] for one in model) + 150
        wait_until(lambda: any(worker.done() for worker in workers) or sum(one["n"] for one in model) > enough, "keys change")

    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(change, worker) for worker in range(4)]
        try:
            copy_and_hold(cluster, "reshard", "--shard-key", '{"j": "hashed"}')
            await_changes()
            cluster.run("cluster", "kill", "s2-a")
            cluster.run("cluster", "restart", "s2-a")
            await_changes()
            switch(cluster)
            cluster.run("collection", "reshard", "shop.t", *BY_K)
            cluster.run("collection", "unshard", "shop.t")
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    assert list(shop.t.find(sort=[("_id", 1)])) == model
    cluster.run("verify", "shop.t")
    cluster.run("check")


def repeated_key_changes_outlast_a_resharding(site: Site) -> None:
    cluster, shop = start(site)
    cluster.run("collection", "create", "shop.t", *BY_K)
    shop.t.insert_many({"_id": i, "k": i // 2, "j": i, "n": 0} for i in range(12))
    writes = [update("t", {"_id": 0}, {"$inc": {"n": 1}}),  # whose record follows the next write
              update("t", {"_id": 0, "k": 0}, {"$inc": {"k": 600, "j": 50}}),
              update("t", {"k": 1}, {"$inc": {"k": 600}}), update("t", {"k": 2}, {"$inc": {"k": 10, "j": 50}}),
              update("t", {"_id": 6}, {"$inc": {"k": 600}}), update("t", {"_id": 7, "k": 3, "j": 7}, {"$inc": {"k": 600, "j": 50}}),
              {"findAndModify": "t", "query": {"k": 4}, "update": {"$inc": {"k": 600}}, "new": True}]
    sessions = [site.ends.enter_context(shop.client.start_session()) for _ in writes]

    def send_all() -> Any:
        replies = [shop.command({**write, "txnNumber": Int64(100)}, session=sessions[i]) for i, write in enumerate(writes)]
        assert all(reply.get("value") or reply.get("nModified") == 1 for reply in replies), replies
        return replies[-1]["value"], list(shop.t.find(sort=[("_id", 1)]))

    copy_and_hold(cluster, "reshard", "--shard-key", '{"j": "hashed"}')
    first = send_all()
    switch(cluster)
    assert send_all() == first


def refines_a_key(site: Site) -> None:
    cluster, shop = start(site)
    cluster.run("collection", "create", "shop.t", *BY_K)
    documents = [{"_id": i, "k": 500 if i else 1, "j": i} for i in range(300)]
    shop.t.insert_many(documents)
    cluster.run("shard", "tag", chunks_of(cluster)[1][0], "--add", "eu")
    cluster.run("zone", "set", "shop.t", "eu", "--from", '{"k": 500}', "--to", "+inf")
    refused(cluster, "key", "chunk", "split", "shop.t", "--key", '{"k": 500}')
    for key in ('{"j": 1, "k": 1}', '{"k": "hashed", "j": 1}'):
        refused(cluster, "must begin with", "collection", "reshard", "shop.t", "--refine", "--shard-key", key)
    longer = ("--shard-key", '{"k": 1, "j": "hashed"}')
    refused(cluster, "has zones", "collection", "reshard", "shop.t", *longer)
    copy_and_hold(cluster, "reshard", "--refine", *longer)
    cluster.run("chunk", "pin", "shop.t", "--key", '{"k": 1}')
    chunks, zones = chunks_of(cluster), record_of(cluster)["zones"]
    switch(cluster)
    assert (chunks_of(cluster), record_of(cluster)["zones"]) == (chunks, zones)
    assert {"k": 500, "j": MinKey()} in [chunk["min"] for chunk in shop.client.config.chunks.find()]
    assert "already" in cluster.run("collection", "reshard", "shop.t", "--refine", *longer)
    cluster.run("chunk", "split", "shop.t", "--key", '{"k": 500}')
    assert len(chunks_of(cluster)) == 3

    cluster.run("collection", "reshard", "shop.t", "--redistribute", "--chunks", "5", *longer)
    assert [chunk[0] for chunk in chunks_of(cluster)[1:]] == [chunks[1][0]] * 5
    assert record_of(cluster)["zones"] == zones
    assert list(shop.t.find(sort=[("_id", 1)])) == documents
    cluster.run("check")


def unshards_a_collection(site: Site) -> None:
    cluster, shop = start(site)
    shop.home.insert_one({})
    home = chunks_of(cluster, "shop.home")[0][0]
    other = "s2" if home == "s1" else "s1"
    cluster.run("collection", "create", "shop.t", *BY_K)
    shop.t.create_index("mail", unique=True)
    shop.t.insert_many([*({"_id": i, "k": i * 10, "mail": i} for i in range(100)), {"_id": 7, "k": 999, "mail": "twin"}])
    refused(cluster, "no shard s9", "collection", "unshard", "shop.t", "--to", "s9")
    refused(cluster, 'two documents with {"_id": 7}', "collection", "unshard", "shop.t")
    # A duplicate does no harm if it is gone before the switch.
    copy_and_hold(cluster, "unshard")
    cluster.run("cluster", "restart", f"{home}-a")
    shop.t.delete_one({"_id": 7, "k": 70})
    switch(cluster)
    assert [chunk[:2] for chunk in chunks_of(cluster)] == [(home, False)]
    assert record_of(cluster)["unsharded"] and record_of(cluster)["balancing"]["never_spread"]
    assert shop.t.count_documents({}) == 100 and shop.t.find_one(7)["mail"] == "twin"
    expect_code(11000, lambda: shop.t.insert_one({"_id": 7, "k": 1}))
    expect_code(11000, lambda: shop.t.insert_one({"mail": "twin"}))
    assert "already" in cluster.run("collection", "unshard", "shop.t")

    shop.t.drop()
    shop.create_collection("t", collation={"locale": "en", "strength": 2})
    shop.t.insert_one({"_id": "ann", "k": 1})
    cluster.run("collection", "spread", "shop.t")
    cluster.run("collection", "unshard", "shop.t")
    expect_code(11000, lambda: shop.t.insert_one({"_id": "ANN"}))
    cluster.run("collection", "reshard", "shop.t", *BY_K)
    shop.t.insert_one({"_id": "anN", "k": 999})
    refused(cluster, 'two documents with {"_id": "an', "collection", "unshard", "shop.t")
    copy_and_hold(cluster, "unshard", "--to", other)
    shop.t.delete_one({"k": 1})
    switch(cluster)
    assert [chunk[:2] for chunk in chunks_of(cluster)] == [(other, True)]
    expect_code(11000, lambda: shop.t.insert_one({"_id": "ANN"}))
    cluster.run("check")


def expect_same_answers(hashed: Any, plain: Any) -> None:
    regions: list[Any] = [{}, {"region": "eu"}, {"region": {"$in": ["eu", "us"]}}, {"region": {"$gt": "as"}}]
    users: list[Any] = [{}, {"user": 7.0}, {"user": None}, {"user": {"$in": [1, 2, 30]}}, {"user": {"$gte": 5, "$lt": 20}},
                        {"user": 7, "at": {"$gt": 1}}]
    filters: list[Any] = [{**region, **user} for region, user in itertools.product(regions, users)]
    # Too many combinations to visit each.
    filters.append({"region": {"$in": ["eu", "us", *range(200)]}, "user": {"$in": list(range(3, 200))}})
    for query in filters:
        assert hashed.count_documents(query) == plain.count_documents(query) > 0, query
        for field in ("region", "user", "at"):
            assert set(hashed.distinct(field, query)) == set(plain.distinct(field, query)), (query, field)
        for fields, way in itertools.product((["region"], ["user"], ["at"], ["region", "user", "at", "_id"]), (1, -1)):
            shown, order = {"_id": 0} | dict.fromkeys(fields, 1), [(field, way) for field in fields]
            got, wanted = (list(one.find(query, shown, sort=order, batch_size=70)) for one in (hashed, plain))
            assert got == wanted, (query, fields, way)


def hashes_a_later_field(site: Site) -> None:
    cluster, shop = start(site)
    cluster.run("collection", "create", "shop.t", "--shard-key", '{"region": 1, "user": "hashed", "at": 1}',
                "--split-at", '{"region": "eu", "user": {"$hash": "8000000000000000"}}',
                "--split-at", '{"region": "eu", "user": {"$maxKey": 1}}')
    refused(cluster, "lie in no order", "zone", "set", "shop.t", "eu", "--from", '{"region": "eu", "user": 5}', "--to", "+inf")
    keys = itertools.product(("as", "eu", "us"), (None, *range(32)), range(3))
    documents = [{"_id": i, "region": region, "user": user, "at": at} for i, (region, user, at) in enumerate(keys)]
    for collection in (shop.t, shop.plain):
        collection.insert_many(documents)
    cluster.run("backup", "create", "backup")
    cluster.run("chunk", "split", "shop.t", "--key", '{"region": "us"}')
    cluster.move("shop.t", 1)
    for collection in (shop.t, shop.plain):
        collection.update_one(documents[110], {"$set": {"user": 99}})
        collection.update_one({"user": 98}, {"$set": {"_id": -1, "region": "eu", "at": 0}}, upsert=True)
        with shop.client.start_session() as session, session.start_transaction():
            collection.delete_many({"region": "eu", "user": {"$gt": 20, "$lt": 25}}, session=session)
    expect_same_answers(shop.t, shop.plain)
    assert shop.t.find({"region": "eu", "user": 7}).explain()["executionStats"]["totalDocsExamined"] == 3
    cluster.run("backup", "create", "backup")
    target, restored = start(site, "target")
    target.run("restore", "backup")
    assert record_of(target)["shard_key"] == record_of(cluster)["shard_key"]
    expect_same_answers(restored.t, shop.plain)
    target.run("check")
