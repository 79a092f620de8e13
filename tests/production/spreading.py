"""The balancer spreads unsharded collections, and says why and at what cost."""
import collections
from typing import Any

from nodes_of_test import Node
from site_of_test import Cluster, Site, wait_until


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
    for name, value in ("least_mb", "1"), ("rest_seconds", "0"):
        cluster.run("settings", "set", f"balancer.{name}", value)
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

    wait_until(lambda: "50 % name neither _id nor a unique value" in plan(), "the proxy has reported the requests")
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
    assert "takes all inserts" in explanation and "terrane collection reshard app.users" in explanation, explanation

    cluster.run("balancer", "set", "app.users", "--merge", "off")
    assert "merging off; chunks up to 64" in cluster.run("balancer", "set", "app.users", "--chunk-mb", "64")
    site.refused("chunk_bytes", "balancer", "set", "app.users", "--chunk-mb", "1000001", "--proxy", cluster.proxy)
    app.create_collection("log", capped=True, size=10_000)
    app.command("create", "view", viewOn="users", pipeline=[])
    cluster.run("collection", "create", "app.sharded")
    for name, cause in ("log", "it is capped"), ("view", "it is a view"), ("sharded", "has a shard key"), ("user", "Did you mean"):
        site.refused(cause, "collection", "spread", f"app.{name}", "--proxy", cluster.proxy)
