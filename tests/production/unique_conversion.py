"""Indexes with the same key, long names, and an index that becomes unique while the application writes."""
import concurrent.futures
import itertools
import threading
from typing import Any

from pymongo.errors import DuplicateKeyError, OperationFailure
from rights import expect_code
from site_of_test import Cluster, Site, wait_until


def change(collection: Any, dry_run: bool = False, name: str = "mail", **fields: Any) -> Any:
    answer = collection.database.command("collMod", collection.name, index={"name": name} | fields, dryRun=dry_run)
    return {field: value for field, value in answer.items() if field.endswith(("_old", "_new"))}


def violations(collection: Any, dry_run: bool = False) -> list[list[Any]]:
    try:
        change(collection, dry_run, unique=True)
    except OperationFailure as error:
        assert error.code == 359 and error.details, error
        return sorted(sorted(group["ids"]) for group in error.details["violations"])
    return []


def check_conversion(users: Any) -> None:
    users.insert_many({"_id": n, "mail": n // 2} for n in range(5))
    users.create_index("mail", name="mail")
    expect_code(72, lambda: change(users, unique=True))
    expect_code(72, lambda: change(users, dry_run=True, hidden=True))
    assert change(users, prepareUnique=True) == {"prepareUnique_old": False, "prepareUnique_new": True}
    expect_code(11000, lambda: users.insert_one({"mail": 2}))
    assert users.update_many({}, {"$set": {"seen": 1}}).modified_count == 5
    with users.database.client.start_session() as session:
        session.with_transaction(lambda inside: users.update_many({}, {"$set": {"seen": 2}}, session=inside))
    assert violations(users, dry_run=True) == violations(users) == [[0, 1], [2, 3]]
    users.delete_many({"_id": {"$in": [1, 3]}})
    assert violations(users, dry_run=True) == [] and users.index_information()["mail"]["prepareUnique"]
    assert change(users, unique=True) == {"unique_new": True}
    assert users.index_information()["mail"] == {"v": 2, "key": [("mail", 1)], "unique": True}
    expect_code(11000, lambda: users.insert_one({"mail": 2}))
    assert change(users, forceNonUnique=True) == {"forceNonUnique_new": True}
    users.insert_one({"mail": 2})


def check_same_key(items: Any) -> None:
    long = "n" * 20_000
    items.insert_one({"a": 1})
    items.create_index("a")
    items.create_index("a", name=long, unique=True)
    expect_code(85, lambda: items.create_index("a", name="again", unique=True))
    expect_code(11000, lambda: items.insert_one({"a": 1}))
    expect_code(27, lambda: list(items.find().hint([("a", 1)])))
    expect_code(181, lambda: items.database.command("dropIndexes", items.name, index={"a": 1}))
    change(items, name="a_1", hidden=True)
    assert len(list(items.find().hint([("a", 1)]))) == len(list(items.find().hint(long))) == 1
    items.create_index("a", name="sparse", sparse=True, unique=True)
    items.drop_index(long)
    assert sorted(items.index_information()) == ["_id_", "a_1", "sparse"]


def answers_like_mongodb(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    shop = cluster.mongo().shop
    check_conversion(shop.users)
    check_same_key(shop.items)
    index = ["index", "set", "shop.users", "mail"]
    cluster.run(*index, "--prepare-unique", "on")
    site.refused("documents have the same value", *index, "--unique", "on", "--dir", "cluster")
    assert "have the same value: [4, " in site.attempt(*index, "--unique", "on", "--dry-run", "--dir", "cluster").stdout


def lets_no_duplicate_in_through_moves_and_failovers(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "3", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.users", "--shard-key", '{"n": "hashed"}', "--chunks", "2")
    users = cluster.mongo().shop.users
    users.create_index("n", name="mail")
    users.insert_many({"n": n} for n in range(2000))
    numbers, stop = itertools.count(2 * 2000), threading.Event()

    def write_each_number_twice() -> None:
        while not stop.is_set():
            try:
                users.insert_one({"n": next(numbers) // 2})
            except DuplicateKeyError:
                pass

    def disturb() -> None:
        cluster.move("shop.users")
        for shard in "s1", "s2":
            cluster.run("shard", "step-down", shard)
        cluster.move("shop.users", 1)

    def duplicates() -> list[Any]:
        return list(users.aggregate([{"$group": {"_id": "$n", "count": {"$sum": 1}}}, {"$match": {"count": {"$gt": 1}}}]))

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        try:
            writers = [pool.submit(write_each_number_twice) for _ in range(2)]
            wait_until(duplicates, "there are duplicates")
            disturbance = pool.submit(disturb)
            change(users, prepareUnique=True)
            found = violations(users)
            assert found
            users.delete_many({"_id": {"$in": [one for group in found for one in group[1:]]}})
            # The first search has missed none, and no write adds one.
            while not disturbance.done():
                assert violations(users, dry_run=True) == []
            disturbance.result()
            assert violations(users) == []
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    assert users.index_information()["mail"]["unique"] and duplicates() == []
