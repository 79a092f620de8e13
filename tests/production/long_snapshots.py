"""A snapshot stays exact, whatever others write, and wherever its chunk moves."""
import random
import shutil
import sys
from operator import itemgetter
from typing import Any

from pymongo.errors import OperationFailure, PyMongoError
from site_of_test import SOURCE, Cluster, Site, wait_until

sys.path.append(str(SOURCE / "tests/support"))
from snapshot_reads import Snapshot  # noqa: E402

ITEMS = 3000
SNAPSHOT_TOO_OLD = 239


def _answers(database: Any) -> bool:
    try:
        return database.items.find_one() is not None
    except PyMongoError:
        return False


def _expect_same(snapshot: Snapshot, first: list[Any], dice: random.Random) -> None:
    price = dice.randrange(100)
    assert snapshot.find({"_id": price}) == [first[price]]
    assert sorted(snapshot.find({"tags": price}), key=itemgetter("_id")) == [item for item in first if price in item["tags"]]
    for direction in 1, -1:
        found = snapshot.find({"price": {"$gte": price, "$lt": price + 20}}, sort={"price": direction})
        assert [item["price"] for item in found] == sorted(item["price"] for item in found)[::direction]
        assert sorted(found, key=itemgetter("_id")) == [item for item in first if price <= item["price"] < price + 20]
        assert snapshot.find(sort={"_id": direction}) == first[::direction]


def two_replicated_shards(site: Site) -> Cluster:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)

    def levels() -> set[int]:
        status = cluster.status()
        return {status["feature_level"], *(shard.get("statistics", {}).get("feature_level", 0) for shard in status["shards"])}

    # A new shard raises its level only when it has heard from all replicas. Until then it inherits no old versions.
    wait_until(lambda: len(levels()) == 1, "the shards have the cluster's feature level")
    return cluster


def outlast_writes_moves_and_failovers(site: Site) -> None:
    cluster = two_replicated_shards(site)
    cluster.run("balancer", "off")
    cluster.restart_with("shard", "--history-bytes=256KiB")
    items, dice = cluster.mongo().shop.items, random.Random(1)
    items.create_index("price")
    items.insert_many({"_id": number, "price": number % 100, "tags": [number % 7, number % 90], "text": "x" * 200}
                      for number in range(ITEMS))

    def disturb() -> None:
        """In the end, no document has an array any more."""
        items.update_many({}, {"$inc": {"price": 7}, "$set": {"tags": dice.randrange(100)}})
        items.delete_many({"price": dice.randrange(100)})
        items.insert_many({"price": dice.randrange(100)} for _ in range(50))

    snapshot = Snapshot(items)
    first = snapshot.find()
    for step in "", "index", "move", "step-down", "move", "":
        disturb()
        if step == "index":
            items.create_index("tags")
        elif step == "move":
            cluster.move("shop.items")
        elif step == "step-down":
            cluster.run("shard", "step-down", cluster.ask("chunk", "list", "shop.items")["chunks"][0]["chunk"]["shard"])
        _expect_same(snapshot, first, dice)


def outlast_restarts(site: Site) -> None:
    """Of all processes, in a clean way and with kill -9. A new proxy still knows which names have changed."""
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", secured=False)
    shop = cluster.mongo().shop
    shop.items.insert_many({"_id": number, "n": 0} for number in range(100))
    shop.replaced.insert_one({})
    cluster.run("cluster", "restart", "s1-a")
    assert not list(cluster.directory.glob("**/scratch-*")), "without snapshots, no old version is on disk"
    snapshot, of_replaced = Snapshot(shop.items), Snapshot(shop.replaced)
    first = snapshot.find()
    of_replaced.find()
    shop.replaced.drop()
    shop.replaced.insert_one({})
    for is_killed in False, True:
        shop.items.update_many({}, {"$inc": {"n": 1}})
        for name in cluster.processes:
            if is_killed:
                cluster.run("cluster", "kill", name)
            cluster.run("cluster", "restart", name)
        wait_until(lambda: _answers(shop), "the cluster answers")
        assert snapshot.find() == first
    try:
        raise AssertionError(f"a dropped collection has {of_replaced.find()}")
    except OperationFailure as error:
        assert error.code == SNAPSHOT_TOO_OLD


def outlast_a_former_owner(site: Site) -> None:
    """Each replica of the new owner has the old versions, also after a restart."""
    cluster = two_replicated_shards(site)
    cluster.run("balancer", "off")
    items = cluster.mongo().shop.items
    items.create_index("n")
    items.insert_many({"_id": number, "n": 0, "text": "x" * 1000} for number in range(ITEMS))
    snapshot = Snapshot(items)
    first = snapshot.find()
    for _ in range(5):
        items.update_many({}, {"$inc": {"n": 1}})
    former = cluster.ask("chunk", "list", "shop.items")["chunks"][0]["chunk"]["shard"]
    owner = "s2" if former == "s1" else "s1"
    cluster.move("shop.items")
    # The changes of the last moment come after the switch.
    wait_until(lambda: all("has copied the old versions" in cluster.log(f"{owner}-{replica}") for replica in "abc"),
               "each replica has the last changes")
    for replica in "abc":
        cluster.run("cluster", "kill", f"{former}-{replica}")
    for replica in "abc":
        assert sorted(snapshot.find({"n": 0}), key=itemgetter("_id")) == first
        cluster.run("cluster", "restart", f"{owner}-{replica}")
        cluster.run("shard", "step-down", owner)


def outlast_the_loss_of_all_tables(site: Site) -> None:
    """One replica after the other gets the old versions from its peers."""
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", secured=False)
    items = cluster.mongo().shop.items
    items.insert_many({"_id": number, "n": 0} for number in range(100))
    snapshot = Snapshot(items)
    first = snapshot.find()
    items.update_many({}, {"$inc": {"n": 1}})
    for replica in "s1-a", "s1-b", "s1-c":
        cluster.run("cluster", "restart", replica)  # so the log does not bring the changes again
        cluster.run("cluster", "kill", replica)
        for table in cluster.directory.glob(f"{replica}/**/scratch-*"):
            shutil.rmtree(table)
        cluster.run("cluster", "restart", replica)
        wait_until(lambda: "has fetched old versions" in cluster.log(replica), "the replica has asked its peers")  # noqa: B023
    assert snapshot.find() == first


def outlast_moves_there_and_back(site: Site) -> None:
    """Each shard then needs old versions from the other before it can pass them on."""
    cluster = two_replicated_shards(site)
    cluster.run("balancer", "off")
    client = cluster.mongo()
    items = client.shop.items
    items.insert_many({"_id": number, "n": 0} for number in range(2))
    with client.start_session() as session, session.start_transaction():
        assert items.find_one({"_id": 0}, session=session)
        for _ in range(12):
            items.update_one({"_id": 1}, {"$inc": {"n": 1}})
            cluster.move("shop.items")
        assert items.find_one({"_id": 1}, session=session, max_time_ms=15_000)["n"] == 0
        items.update_one({"_id": 0}, {"$inc": {"n": 1}}, session=session)
    assert [item["n"] for item in items.find()] == [1, 12]


def begin_on_all_shards_at_once(site: Site) -> None:
    """Also the first one, and on a shard that is added later."""
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", secured=False)
    cluster.run("balancer", "off")
    client = cluster.mongo()
    client.admin.command("shardCollection", "shop.items", key={"_id": "hashed"})
    items = client.shop.items
    items.insert_many({"_id": number, "n": 0} for number in range(20))
    snapshot = Snapshot(items)
    assert snapshot.find({"_id": 1})
    items.update_many({}, {"$inc": {"n": 1}})
    cluster.run("shard", "add")
    chunk = cluster.ask("chunk", "list", "shop.items")["chunks"][0]["chunk"]
    cluster.run("chunk", "move", "shop.items", "--chunk", chunk["range"]["min"], "--to", "s3", "--wait")
    items.update_many({}, {"$inc": {"n": 1}})
    assert len(snapshot.find({"n": 0})) == 20
