"""Why is it slow? The statistics of queries, their advice, and MongoDB's commands for the same."""
import json
import re
import shlex
from collections.abc import Callable
from typing import Any

from pymongo.errors import OperationFailure

from site_of_test import Cluster, Site, wait_until

SECRET = "4111-1111"


def planted(db: Any) -> list[Callable[[int], object]]:
    return [
        lambda n: list(db.orders.find({"email": f"{SECRET}-{n}"})),
        lambda n: list(db.orders.find({"status": "paid", "total": {"$gte": 10}}).sort("created", -1).limit(5)),
        lambda n: db.orders.update_many({"coupon": n}, {"$inc": {"views": 1}}),
        lambda n: list(db.orders.aggregate([{"$match": {"region": {"$in": [n, n + 1]}}}, {"$group": {"_id": "$status"}}])),
        lambda n: db.orders.count_documents({"$or": [{"phone": n}, {"fax": n}]})]


def normal_traffic(db: Any) -> None:
    for n in range(60):
        db.orders.find_one({"_id": n})
        db.orders.update_one({"_id": n}, {"$set": {"seen": n}})
        list(db.orders.find({"customer": n}))


def fill(cluster: Cluster) -> Any:
    cluster.run("collection", "create", "shop.orders")
    db = cluster.mongo(appname="checkout").shop
    db.orders.insert_many(({"_id": n, "customer": n % 5000, "email": f"{SECRET}-{n}", "status": ["paid", "sent"][n % 2], "total": n % 97,
                            "created": n, "coupon": n % 20_000, "region": n % 9000, "phone": n, "fax": -n, "shop": min(n % 10, 1)}
                           for n in range(60_000)), ordered=False)
    db.orders.create_index("customer")
    db.orders.create_index("seen")
    return db


def measure(cluster: Cluster, dbs: list[Any]) -> dict[str, Any]:
    """By their filters. They come through both proxies. On a busy machine, their times would have any order."""
    cluster.run("queries", "--reset")
    for n in range(10):
        for query in planted(dbs[n % 2]):
            query(n)
    normal_traffic(dbs[0])
    dbs[0].command("aggregate", "orders", pipeline=[{"$match": {"only explained": 1}}], explain=True)

    def when_complete() -> list[Any] | None:
        listed: list[Any] = cluster.ask("queries", "shop.orders", "--limit", "0", "--order", "read")["queries"]
        return listed if sum(query["figures"]["calls"] == 10 for query in listed) == 5 else None

    return {query["shape"]["filter"] + query["shape"]["operation"]: query for query in wait_until(when_complete, "both have reported")}


def finds_slow_queries_and_their_indexes(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--proxies", "2", "--metadata", "3", secured=False)
    db = fill(cluster)
    dbs = [db, cluster.mongo(proxy="p2", appname="reports\x1b[2J").shop]
    before = measure(cluster, dbs)
    slow = list(before.items())[:5]
    assert [query["figures"]["calls"] for _, query in slow] == [10] * 5, slow
    assert not any(query["proposals"] for query in list(before.values())[5:])
    assert before['{"customer": ?}find']["plan"] == "index customer_1" and before['{"_id": ?}find']["plan"] == "key"
    assert "only explained" not in json.dumps(before)
    assert "because the hint says so" in cluster.run("explain", "shop.orders", '{"customer": 1}', "--hint", "$natural")
    text = cluster.run("queries")
    print(text)
    assert SECRET not in text + json.dumps(before) + cluster.log("p1") and "\x1b" not in text
    assert "checkout" in text and "reports" in text and text.endswith("    shop.orders seen_1\n")

    for line in text.splitlines():
        if "would help: terrane " in line:
            cluster.run(*shlex.split(line.split("would help: terrane ")[1]))
    after = measure(cluster, dbs)
    for key, query in slow:
        read = [one["figures"]["keys"] + one["figures"]["documents"] for one in (query, after[key])]
        print(key, after[key]["plan"], read, [one["figures"]["microseconds"] for one in (query, after[key])])
        assert read[0] >= 10 * read[1] and not after[key]["proposals"]

    leader = next(node["replica_id"] for node in cluster.status()["metadata"] if node["leader"])
    cluster.run("cluster", "kill", f"m{leader}")
    wait_until(lambda: [query["figures"]["calls"] for query in json.loads(site.attempt(
        "queries", "shop.orders", "--json", "--dir", "cluster").stdout or "{}").get("queries", [])].count(10) == 5,
        "a new leader has the figures of both proxies")


def advises_on_shard_keys(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    db = fill(cluster)
    for n in range(30):
        list(db.orders.find({"customer": n}) if n % 3 else db.orders.find({"shop": 0, "created": {"$lt": n}}))
    keys = ['{"customer": "hashed"}', '{"shop": 1}', '{"created": 1}', '{"nothing": 1}']
    words = ["collection", "advise", "shop.orders", *(word for key in keys for word in ("--shard-key", key))]
    print(cluster.run(*words))
    customer, shop, created, nothing = cluster.ask(*words)["keys"]
    assert customer["values"] > 3000 and not customer["frequent"] and abs(customer["one_shard"] - 2 / 3) < 0.01
    assert shop["values"] == 2 and abs(shop["frequent"][0]["share"] - 0.9) < 0.03 and abs(shop["one_shard"] - 1 / 3) < 0.01
    assert abs(created["few_shards"] - 1 / 3) < 0.01 and created["one_shard"] == 0 and nothing["missing"] == 1
    assert [key["shard_key"] for key in cluster.ask("collection", "advise", "shop.orders")["keys"]][1] == {"customer": "hashed"}


def answers_the_commands_of_mongodb(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    db = fill(cluster)
    assert len(list(db.orders.find({"customer": {"$lt": 100}}, batch_size=50))) == 1200
    [query] = [one for one in cluster.ask("queries")["queries"] if one["shape"]["operation"] in ("find", "getMore")]
    assert query["figures"]["calls"] == 1 and query["figures"]["matches"] >= 1200, query
    db.orders.find_one({"_id": 1})
    uses = {index["name"]: index["accesses"]["ops"] for index in db.orders.aggregate([{"$indexStats": {}}])}
    assert uses == {"_id_": 1, "customer_1": 1, "seen_1": 0}, uses
    assert "1 use" in cluster.run("index", "list", "shop.orders")

    db.orders.create_index([("email", 1), ("status", 1), ("phone", 1)], name="wide")
    stats = db.command("collStats", "orders")
    assert stats["indexSizes"]["wide"] > stats["indexSizes"]["customer_1"] > 60_000, stats["indexSizes"]
    assert sum(stats["indexSizes"].values()) == stats["totalIndexSize"]

    assert db.command("profile", 2)["was"] == 0
    db.orders.find_one({"fax": -7}, comment="mine")
    db.orders.update_one({"customer": 3}, {"$set": {"seen": 1}})
    db.client.other.things.find_one()
    update, find = db.system.profile.find().sort("$natural", -1)
    assert (find["op"], find["planSummary"], find["appName"], find["command"]["filter"]) == ("query", "COLLSCAN", "checkout", {"fax": -7})
    assert (update["op"], update["planSummary"]) == ("update", "IXSCAN customer_1") and update["docsExamined"] < 20, update
    try:
        db.system.profile.drop()
        raise AssertionError("dropped while it is on")
    except OperationFailure as error:
        assert error.code == 20
    assert db.command("profile", 1, filter={"op": "remove"})["was"] == 2
    db.orders.find_one({"_id": 2})
    db.orders.delete_one({"_id": 2})
    assert db.system.profile.count_documents({}) == 3
    assert db.command("profile", 0, filter="unset", slowms=0)["slowms"] == 100
    db.system.profile.drop()
    assert db.system.profile.find_one() is None

    list(db.orders.find({"status": SECRET}, comment="report 7"))
    slow = [json.loads(line)["attr"] for line in db.client.admin.command("getLog", "global")["log"] if "Slow query" in line][-1]
    assert (slow["ns"], slow["planSummary"], slow["docsExamined"]) == ("shop.orders", "COLLSCAN", 59_999) and SECRET not in str(slow)
    wait_until(lambda: re.search(r'plan=scan .* documents=59999 .*comment="report 7"', cluster.log("p1")), "the log has the slow request")
