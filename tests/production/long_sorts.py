"""Sorted searches that work for seconds before their first result. Their moment ends meanwhile."""
from site_of_test import Cluster, Site

DOCUMENTS = 2000
# True, after about two milliseconds.
SLOW = {"$reduce": {"input": {"$range": [0, {"$add": [20_000, "$n"]}]}, "initialValue": True, "in": "$$value"}}


def get_past_their_moment(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    client = cluster.mongo()
    client.admin.command("shardCollection", "app.hashed", key={"_id": "hashed"})
    cluster.run("collection", "create", "app.ranged", "--shard-key", '{"n": 1}', "--split-at", '{"n": 600}', "--split-at", '{"n": 1900}')
    for collection in client.app.plain, client.app.hashed, client.app.ranged:
        collection.create_index("n")
        collection.insert_many({"n": n} for n in range(DOCUMENTS))
        rare = {"$expr": {"$cond": [SLOW, {"$in": ["$n", [3, DOCUMENTS - 2]]}, False]}}
        for query, skip, expected in (rare, 0, [DOCUMENTS - 2, 3]), ({"$expr": SLOW}, DOCUMENTS - 3, [2, 1, 0]):
            found = collection.find(query, sort=[("n", -1)], hint="n_1", skip=skip, max_time_ms=200_000)
            assert [one["n"] for one in found] == expected
