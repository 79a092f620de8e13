"""Groups that have lost two of their three disks."""
import shutil

from site_of_test import Cluster, Site, wait_until


def lose(cluster: Cluster, *processes: str) -> None:
    """Keeps the data beside the directory, so that a test can bring an old disk back."""
    for name in processes:
        cluster.run("cluster", "kill", name)
    for name in processes:
        (cluster.directory / name / "data").rename(cluster.directory / f"{name}.lost")


def has_three_voters(cluster: Cluster) -> bool:
    status = cluster.status()
    groups = [status["metadata"], status["shards"][0]["replicas"]]
    return not status["problems"] and not any(member["learner"] for group in groups for member in group)


def await_no_leader(cluster: Cluster, *recover: str) -> None:
    wait_until(lambda: "--from is missing" in cluster.site.attempt(*recover, "--dir", "cluster").stderr, "the group has no leader")


def recovers_from_one_of_three_disks(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "3", "--metadata", "3")
    admin = cluster.login("admin")
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 5000)
    site.refused("needs no recovery", "shard", "recover", "s1", "--from", "1", "--yes", *admin)

    def applied() -> set[int]:
        return {replica["applied"] for replica in cluster.status()["shards"][0]["statistics"]["replicas"]}

    wait_until(lambda: cluster.status()["documents"] == 5000 and len(applied()) == 1, "all replicas have the documents")
    # The survivor misses the last write.
    cluster.run("cluster", "kill", "s1-c")
    cluster.run("update", "shop.orders", "{}", '{"$set": {"late": true}}', "--multi")
    lose(cluster, "s1-a", "s1-b")
    cluster.run("cluster", "restart", "s1-c")
    await_no_leader(cluster, "shard", "recover", "s1")
    site.refused("nothing was changed", "shard", "recover", "s1", "--from", "3", *admin)
    said = site.run("shard", "recover", "s1", "--from", "3", "--yes", *admin)
    print(said)
    assert "are lost, also acknowledged ones" in said
    assert cluster.ask("count", "shop.orders")["count"] == 5000
    assert 0 < cluster.ask("count", "shop.orders", '{"late": true}')["count"] < 5000, "s2 has its part of the last write"
    cluster.run("update", "shop.orders", "{}", '{"$set": {"after": true}}', "--multi")

    # A lost disk turns up again. Its replica must not take part with it.
    (cluster.directory / "s1-a.lost").rename(cluster.directory / "s1-a/data")
    site.attempt("cluster", "restart", "s1-a", "--dir", "cluster")
    wait_until(lambda: "it is the wrong disk" in cluster.log("s1-a"), "the replica refuses its old disk")
    cluster.run("cluster", "kill", "s1-a")
    shutil.rmtree(cluster.directory / "s1-a/data")
    cluster.run("cluster", "start")
    wait_until(lambda: has_three_voters(cluster), "the shard has three voters again")
    cluster.run("cluster", "kill", "s1-c")
    assert cluster.ask("count", "shop.orders", '{"after": true}')["count"] == 5000
    cluster.run("cluster", "restart", "s1-c")

    # The proxy starts again too, so it cannot know the users. The certificate of a node is enough then.
    lose(cluster, "m1", "m3")
    await_no_leader(cluster, "metadata", "recover")
    cluster.run("cluster", "restart", "p1")
    site.refused("the metadata service does not answer", "metadata", "recover", "--deadline", "6s", *admin)
    print(cluster.run("metadata", "recover", "--from", "m2", "--yes"))
    assert site.run("count", "shop.orders", *admin).replace(",", "") == "5000\n"
    cluster.run("cluster", "start")
    wait_until(lambda: has_three_voters(cluster), "the metadata service has three voters again")
    cluster.move("shop.orders")
    print(cluster.run("check"))


def builds_an_index_that_the_survivor_has_missed(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", secured=False)
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"k": 1}')
    # Without s1-a, nothing is committed unless s1-c has it.
    cluster.run("cluster", "kill", "s1-a")
    cluster.run("insert", "shop.orders", '{"_id": 1, "k": 1}')
    cluster.run("cluster", "restart", "s1-a")
    cluster.run("cluster", "kill", "s1-c")
    cluster.run("index", "create", "shop.orders", '{"k": 1, "n": 1}', "--unique")
    lose(cluster, "s1-a", "s1-b")
    cluster.run("cluster", "restart", "s1-c")
    await_no_leader(cluster, "shard", "recover", "s1")
    cluster.run("shard", "recover", "s1", "--from", "3", "--yes")
    hinted = ("find", "shop.orders", "{}", "--hint", "k_1_n_1", "--dir", "cluster")
    wait_until(lambda: site.attempt(*hinted).returncode == 0, "the shard has the index")
    site.refused("k_1_n_1", "insert", "shop.orders", '{"_id": 2, "k": 1}', "--dir", "cluster")


def refuses_a_metadata_survivor_that_missed_an_index(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--metadata", "3", secured=False)
    cluster.run("collection", "create", "shop.orders")
    # Without m1, nothing is committed unless m3 has it, and with it all that came before.
    cluster.run("cluster", "kill", "m1")
    cluster.run("settings", "set", "migration.moves_per_shard", "3")
    cluster.run("cluster", "restart", "m1")
    cluster.run("cluster", "kill", "m3")
    cluster.run("index", "create", "shop.orders", '{"n": 1}')
    lose(cluster, "m1", "m2")
    cluster.run("cluster", "restart", "m3")
    await_no_leader(cluster, "metadata", "recover")
    site.refused("may have missed", "metadata", "recover", "--from", "3", "--yes", "--dir", "cluster")
    assert "it knows later indexes of collection shop.orders" in cluster.log("m3")


def exports_without_the_metadata_service(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 300)
    cluster.run("cluster", "kill", "m1")
    assert cluster.ask("export", "shop.orders", "rescued.json", "--deadline", "3s")["documents"] == 300
