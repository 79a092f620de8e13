"""The balancer spreads unsharded collections, and says why and at what cost."""
import collections
import random
from typing import Any

from pymongo.errors import DuplicateKeyError

from nodes_of_test import Node
from site_of_test import Cluster, Site, wait_until
from spread_of_test import IDS, meanwhile, three_parts


def documents_by_shard(place: Node | Cluster, collection: str) -> collections.Counter[str]:
    def measure() -> Any:
        shards = place.ask("collection", "stats", collection)["shards"]
        return None if any(int(shard["unknown_chunks"]) for shard in shards) else shards

    known: Any = wait_until(measure, "all sizes are known")
    return collections.Counter({shard["shard"]: int(shard["documents"]) for shard in known})


def unevenness(documents: collections.Counter[str], shards: int) -> float:
    """The greatest difference from the mean, as a part of it."""
    return max(abs(count * shards / documents.total() - 1) for count in documents.values()) if len(documents) == shards else 1


def balancer_spreads_a_large_collection(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    for name, value in ("balancer.least_mb", "1"), ("balancer.rest_seconds", "0"), ("disk.size_mb", "5"):
        cluster.run("settings", "set", name, value)
    app = cluster.mongo().app
    app.roles.insert_one({})
    app.users.create_index("email", unique=True)
    app.users.insert_many({"email": f"u{number}", "pad": "." * 4000} for number in range(1000))
    for _ in range(100):
        app.users.find_one({"email": "u1"})
    for _ in range(50):
        app.users.find_one({"city": "Oslo"})
        app.users.find_one({"email": "U1"}, collation={"locale": "en", "strength": 2})

    def plan(collection: str = "app.users") -> str:
        return cluster.run("balancer", "plan", collection, "--add-shards", "2")

    wait_until(lambda: all(part in plan() for part in ("50 % name neither _id nor a unique value", "Prediction")), "the proxy has reported")
    for part in ("1 collection to spread", "whole databases", 'find {"city": ?} (25 %)', "email_1 will commit on two shards"):
        assert part in plan(), plan()
    assert "is spread" not in plan("app.roles")
    for forbid, allow in (("balancer set app.users --spread off", "balancer set app.users --spread on"),
                          ("balancer set app.users --enabled off", "balancer set app.users --enabled on"),
                          ("settings set balancer.spread off", "settings set balancer.spread on"),
                          ("collection close app.users", "collection open app.users"),
                          ("chunk pin app.users", "chunk unpin app.users")):
        cluster.run(*forbid.split())
        assert "nothing to do" in plan(), forbid
        cluster.run(*allow.split())

    cluster.run("shard", "add")
    wait_until(lambda: unevenness(documents_by_shard(cluster, "app.users"), 2) <= 0.2, "two shards are even")
    cluster.run("shard", "add")
    listed = {info["collection"]["name"]: info["collection"] for info in cluster.ask("collection", "list")["collections"]}
    assert listed["app.roles"]["unsharded"] and listed["app.users"]["spread"]
    for name in ("app.users", f"unique-{listed['app.users']['indexes'][0]['global']['entries']}"):
        wait_until(lambda: unevenness(documents_by_shard(cluster, name), 3) <= 0.2, f"{name} is even on three shards")
    history = cluster.run("balancer", "history", "--limit", "500")
    for part in ("app.users is spread", "will ask all shards", "the unique index email_1 of app.users"):
        assert part in history, history
    assert "index email_1 of app.users" in cluster.run("move", "list")
    assert "takes all inserts" in cluster.run("balancer", "explain", "app.users")
    assert len(app.users.distinct("email")) == app.users.count_documents({}) == 1000


def record_of(cluster: Cluster, name: str) -> Any:
    return next(one["collection"] for one in cluster.ask("collection", "list")["collections"] if one["collection"]["name"] == name)


def balancer_spreads_what_pays_and_takes_it_back(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", secured=False)
    for name, value in ("least_mb", "1"), ("rest_seconds", "0"):
        cluster.run("settings", "set", f"balancer.{name}", value)
    app = cluster.mongo().app
    app.orders.create_index("at")
    app.orders.create_index("code", unique=True)
    app.orders.insert_many({"_id": n, "at": n, "code": n, "pad": "." * 4000} for n in range(1000))

    def explain() -> str:
        return cluster.run("balancer", "explain", "app.orders")

    def newest() -> None:
        assert [one["_id"] for one in app.orders.find({}, {"pad": 0}, sort=[("at", -1)], limit=3)] == [999, 998, 997]

    def by_id() -> None:
        assert app.orders.find_one({"_id": random.randrange(1000)}, {"pad": 0})

    with meanwhile(newest):
        wait_until(lambda: "would not pay" in explain() and "It stays, because s" in explain(), "the balancer has judged the spread")
        assert "Prediction for its recent requests: a spread by ranges of _id over 3 shards" in explain()
    with meanwhile(by_id):
        wait_until(lambda: unevenness(documents_by_shard(cluster, "app.orders"), 3) <= 0.2, "the collection is spread")
    with meanwhile(newest):
        wait_until(lambda: record_of(cluster, "app.orders")["unsharded"], "the collection has come back")
    history = cluster.run("balancer", "history", "--limit", "500")
    assert "The spread pays" in history and "has stopped paying" in history, history
    assert "spreading off" not in cluster.run("collection", "list") and app.orders.count_documents({}) == 1000

    wait_until(lambda: site.attempt("collection", "spread", "app.orders", "--dir", "cluster").returncode == 0, "it is spread by hand")
    with meanwhile(newest):
        assert "to take back" not in cluster.run("balancer", "plan") and "Prediction" in explain()


def out_keeps_a_spread(site: Site) -> None:
    cluster, app = three_parts(site, "mail")
    app.plain.insert_many({"_id": n, "mail": n} for n in range(IDS))
    for _ in range(2):
        app.plain.aggregate([{"$out": "t"}])
        assert sorted(documents_by_shard(cluster, "app.t").values()) == [IDS // 3] * 3
    twice = [{"$set": {"mail": {"$mod": ["$mail", 200]}}}, {"$out": "t"}]
    for write, operand in (app.t.insert_one, {"_id": -1, "mail": IDS - 1}), (app.plain.aggregate, twice):
        try:
            write(operand)
        except DuplicateKeyError:
            continue
        raise AssertionError("it has taken a duplicate")
    assert app.t.find_one({"mail": IDS - 1})["_id"] == IDS - 1 and sorted(app.list_collection_names()) == ["plain", "t"]


def restore_spreads_what_does_not_fit(site: Site) -> None:
    source = Cluster(site, "--shards", "1", secured=False)
    client = source.mongo()
    client.app.create_collection("events", collation={"locale": "en", "strength": 2})
    client.app.events.create_index("code", unique=True)
    client.app.events.insert_many({"_id": f"e{n:04}", "code": n, "pad": "." * 100_000} for n in range(1000))
    for database in client.blog, client.wiki:
        database.pages.insert_one({})
    source.run("backup", "create", "backup")
    target = Cluster(site, "--shards", "3", name="target", secured=False)
    target.run("settings", "set", "disk.size_mb", "60")
    restored = site.attempt("restore", "backup", "--dir", "target")
    assert restored.returncode == 0 and "app.events is spread over s1, s2, s3" in restored.stderr, restored
    assert unevenness(documents_by_shard(target, "app.events"), 3) <= 0.05
    assert documents_by_shard(target, "blog.pages") != documents_by_shard(target, "wiki.pages")
    for duplicate in {"_id": "E0999"}, {"code": 999}:
        try:
            target.mongo().app.events.insert_one(duplicate)
        except DuplicateKeyError:
            continue
        raise AssertionError(f"it has taken {duplicate}")


def spreads_a_collection_by_hand(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    app = cluster.mongo().app
    app.users.create_index("email", unique=True)
    app.users.insert_many({"_id": number, "email": number} for number in range(100))
    assert "would be spread" in cluster.run("collection", "spread", "app.users", "--dry-run")
    assert "not sharded" in cluster.run("collection", "list")
    for _ in range(2):
        cluster.run("collection", "spread", "app.users")
    cluster.run("chunk", "split", "app.users", "--at", '{"_id": 70}')
    for words in (["list"], ["stats", "app.users"]):
        assert " spread" in cluster.run("collection", *words)
    assert "spread by this key" in cluster.run("collection", "advise", "app.users")

    assert "takes all inserts" not in cluster.run("balancer", "explain", "app.users")
    for number in range(100, 120):
        app.users.insert_one({"_id": number, "email": number})
        explanation = cluster.run("balancer", "explain", "app.users")
    assert "takes all inserts" in explanation and "terrane collection spread app.users --by _id" in explanation, explanation

    cluster.run("balancer", "set", "app.users", "--merge", "off")
    assert "merging off; chunks up to 64" in cluster.run("balancer", "set", "app.users", "--chunk-mb", "64")
    site.refused("chunk_bytes", "balancer", "set", "app.users", "--chunk-mb", "1000001", "--proxy", cluster.proxy)
    app.create_collection("log", capped=True, size=10_000)
    app.command("create", "view", viewOn="users", pipeline=[])
    cluster.run("collection", "create", "app.sharded")
    for name, cause in ("log", "it is capped"), ("view", "it is a view"), ("sharded", "has a shard key"), ("user", "Did you mean"):
        site.refused(cause, "collection", "spread", f"app.{name}", "--proxy", cluster.proxy)
