"""The timestamps that the server makes differ and ascend. Copies keep theirs."""
import concurrent.futures
import itertools
from collections.abc import Iterator
from typing import Any

from bson import Timestamp
from pymongo import InsertOne, ReplaceOne, ReturnDocument, UpdateOne

from site_of_test import Cluster, Site

EMPTY = Timestamp(0, 0)
STAMP = {"$currentDate": {"at": {"$type": "timestamp"}}}


def assert_ascending(events: Any, count: int) -> None:
    stamps = [event["at"] for event in events.find().sort("n")]
    assert len(stamps) == count and all(a < b for a, b in itertools.pairwise([EMPTY, *stamps])), (events.name, stamps)


def write_in_every_way(events: Any, numbers: Iterator[int], session: Any) -> None:
    def named() -> dict[str, Any]:
        number = next(numbers)
        return {"_id": number, "n": number}

    events.insert_one(named() | {"at": EMPTY}, session=session)
    events.insert_many([named() | {"at": EMPTY} for _ in range(12)], session=session)
    events.update_one(named(), STAMP, upsert=True, session=session)
    events.update_one({"n": next(numbers)}, STAMP, upsert=True, session=session)
    events.update_many({"n": next(numbers)}, STAMP, upsert=True, session=session)
    events.update_one({"n": -1}, STAMP | {"$set": {"n": next(numbers)}}, upsert=True, session=session)
    returned = events.find_one_and_replace({"n": -1}, {"n": next(numbers), "at": EMPTY}, upsert=True,
                                           return_document=ReturnDocument.AFTER, session=session)
    assert returned == events.find_one(returned["_id"], session=session)
    replaced = named()
    events.bulk_write([InsertOne(replaced), ReplaceOne(replaced, replaced | {"at": EMPTY}), UpdateOne(named(), STAMP, upsert=True)],
                      session=session)


def timestamps_ascend_in_every_write(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    clients = [cluster.mongo(), cluster.mongo(proxy="p2")]
    shop = clients[0].shop
    shop.counters.update_one({"_id": 1, "count": 0}, STAMP, upsert=True)

    def count_up(client: Any) -> None:
        done = 0
        while done < 15:
            seen = client.shop.counters.find_one()
            change = STAMP | {"$set": {"count": seen["count"] + 1}}
            done += client.shop.counters.update_one({"_id": 1, "at": seen["at"]}, change).matched_count

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(count_up, clients * 2))
    assert shop.counters.find_one()["count"] == 60

    cluster.restart_one_with("s2-a", "--test-clock-offset=300ms")
    for name, key in ("by_id", "_id"), ("by_n", "n"):
        clients[0].admin.command("shardCollection", f"shop.{name}", key={key: "hashed"})
    for events in shop.plain, shop.by_id, shop.by_n:
        numbers = itertools.count()
        write_in_every_way(events, numbers, None)
        with clients[0].start_session() as session:
            session.with_transaction(lambda inside: write_in_every_way(events, numbers, inside))
        assert_ascending(events, 40)
    shop.plain.update_many({}, STAMP)
    assert len(shop.plain.distinct("at")) == 40


def timestamps_ascend_across_leaders_and_owners(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    clients = [cluster.mongo(), cluster.mongo(proxy="p2")]
    numbers = itertools.count()

    def write() -> None:
        for client in clients * 2:
            client.shop.events.update_one({"n": next(numbers)}, STAMP, upsert=True)

    cluster.restart_one_with("s2-a", "--test-clock-offset=400ms")
    for _ in range(2):
        write()
        cluster.move("shop.events")
    owner = cluster.ask("chunk", "list", "shop.events")["chunks"][0]["chunk"]["shard"]
    for offset in "60s", "0ms":
        write()
        cluster.restart_one_with(f"{owner}-a", f"--test-clock-offset={offset}")
    write()
    assert_ascending(clients[0].shop.events, 20)


def copies_keep_empty_timestamps(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    client = cluster.mongo()
    shop = client.shop
    client.admin.command("shardCollection", "shop.events", key={"key": 1})
    kept = {"_id": EMPTY, "key": EMPTY, "inner": {"at": EMPTY}, "list": [EMPTY]}
    shop.events.insert_one(kept | {"a": EMPTY, "b": EMPTY})
    stored = shop.events.find_one_and_delete(kept)
    assert EMPTY < stored["a"] < stored["b"]

    shop.command("insert", "events", documents=[{"_id": 1, "key": 1, "at": EMPTY}], bypassEmptyTsReplacement=True)
    shop.events.update_one({"_id": 1, "key": 1}, {"$set": {"key": 2}})
    shop.events.update_one({"_id": 2}, {"$set": {"key": 1, "at": EMPTY}}, upsert=True)
    cluster.run("backup", "create", "backup")
    shop.command("findAndModify", "events", query={"key": 3}, update={"at": EMPTY}, upsert=True, bypassEmptyTsReplacement=True)
    client.admin.command("applyOps", [{"op": "i", "ns": "shop.events", "o": {"_id": 4, "key": 1, "at": EMPTY}}])
    (site.work / "events.ndjson").write_text('{"_id": 5, "key": 1, "at": {"$timestamp": {"t": 0, "i": 0}}}\n')
    cluster.run("import", "--collection", "shop.events", "events.ndjson")
    cluster.run("settings", "set", "compatibility", "0.1")
    cluster.run("cluster", "restart", "p1")
    shop.events.insert_one({"key": 1, "at": EMPTY})
    cluster.run("settings", "set", "compatibility", "mongodb")
    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", "shop.events", "--as", "shop.restored")
    for events in shop.events, shop.restored:
        assert [event["at"] for event in events.find()] == [EMPTY] * 6
