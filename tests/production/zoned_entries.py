"""The entries of a global index name shard keys and ids, so they stay in the zones of their collection."""
import re

from site_of_test import Cluster, Site, wait_until


def stay_in_the_zones(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", secured=False)
    cluster.run("collection", "create", "app.users", "--shard-key", '{"town": 1}')
    for shard, zone in ("s2", "eu"), ("s3", "us"):
        cluster.run("shard", "tag", shard, "--add", zone)
    cluster.run("zone", "set", "app.users", "eu", "--from", "-inf", "--to", "+inf")
    users = cluster.mongo().app.users
    users.insert_many({"town": n % 10, "mail": n} for n in range(1000))
    users.create_index("mail", unique=True)

    def shards_with_chunks() -> set[str]:
        return {shard["name"] for shard in cluster.ask("balancer", "status")["shards"] if int(shard.get("chunks", 0)) > 0}

    wait_until(lambda: shards_with_chunks() == {"s2"}, "documents and entries are in the zone")
    assert not re.search("unique", cluster.run("move", "list")), "the entries have begun outside of the zone"
    cluster.run("zone", "set", "app.users", "us", "--from", "-inf", "--to", "+inf")
    wait_until(lambda: shards_with_chunks() == {"s3"}, "the entries have followed the documents")
    cluster.run("verify", "app.users")
