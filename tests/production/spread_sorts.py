"""Sorted finds on several shards ask only the shards that they need, and fetch no documents that they skip."""
import random
from typing import Any

from site_of_test import Site
from spread_of_test import IDS, growth_of, meanwhile, three_parts

DOCUMENTS = 3000


def _fill(*collections: Any) -> None:
    rng = random.Random(1)
    orders = [{"_id": n * IDS / DOCUMENTS, "state": rng.choice("aab"), "at": n * 7 % DOCUMENTS, "user": rng.randrange(4), "n": n}
              for n in range(DOCUMENTS)]
    for collection in collections:
        collection.insert_many(orders)


def ask_only_what_they_need(site: Site) -> None:
    cluster, app = three_parts(site)
    _fill(app.t)

    def asked(query: Any, direction: int, limit: int) -> list[bool]:
        finds = 50
        reads = growth_of(cluster, "terrane_shard_reads_total",
                          lambda: [list(app.t.find(query).sort("_id", direction).limit(limit)) for _ in range(finds)])
        return [count >= finds for count in reads]

    assert asked({}, 1, 20) == [True, False, False]
    assert asked({"state": "b"}, -1, 20) == [False, False, True]
    assert asked({"_id": {"$gt": IDS / 2}}, 1, 20) == [False, True, False]
    assert asked({"n": {"$gt": DOCUMENTS - 5}}, 1, 20) == [True, True, True]

    for query, sort in ({"state": "a"}, {"at": -1}), ({}, {"_id": -1}):
        explained = app.command("explain", {"find": "t", "filter": query, "sort": sort, "skip": 1500, "limit": 10},
                                verbosity="executionStats")["executionStats"]
        assert explained["nReturned"] == 10, explained
        # The key order has its places only beside the documents.
        assert explained["totalDocsExamined"] <= (100 if query else 2500), explained


def answer_as_unsharded(site: Site) -> None:
    cluster, app = three_parts(site)
    app.client.admin.command("shardCollection", "app.keyed", key={"user": 1, "at": 1})
    for user, at, shard in (1, 1000, "s2"), (1, 2000, "s3"), (3, 0, "s2"):
        key = f'{{"user": {user}, "at": {at}}}'
        cluster.run("chunk", "split", "app.keyed", "--at", key)
        site.attempt("chunk", "move", "app.keyed", "--key", key, "--to", shard, "--wait", "--dir", str(cluster.directory))
    assert len({listed["chunk"]["shard"] for listed in cluster.ask("chunk", "list", "app.keyed")["chunks"]}) > 1
    _fill(app.t, app.keyed, app.plain)
    rng = random.Random(2)
    queries = [{}, {"state": "a"}, {"user": 1}, {"user": {"$in": [1, 3]}}, {"_id": {"$gte": 95, "$lt": 210}}, {"n": {"$mod": [700, 1]}}]
    sorts = [["_id"], ["at"], ["state", "at"], ["user", "at"], ["user", "at", "_id"], ["user", "n"], ["n"]]
    with meanwhile(lambda: cluster.move("app.t")):
        for _ in range(400):
            direction, query = rng.choice([1, -1]), rng.choice(queries)
            options = {"sort": [(field, direction) for field in rng.choice(sorts)], "batch_size": rng.choice([0, 0, 90]),
                       "skip": rng.choice([0, 3, 64, rng.randrange(DOCUMENTS + 100)]), "limit": rng.choice([1, 20, 20, 1100, 0])}
            expected = list(app.plain.find(query, {"n": 1}, **options))
            for collection in app.t, app.keyed:
                assert list(collection.find(query, {"n": 1}, **options)) == expected, (collection.name, query, options)
