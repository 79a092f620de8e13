"""The metadata service is lost, and rebuilt from the shards."""
import json
import shutil

from lost_shards import is_refused
from nodes_of_test import Writer, three_nodes
from site_of_test import Cluster, Site, wait_until


def await_copy(cluster: Cluster, text: bytes) -> None:
    wait_until(lambda: all(text in file.read_bytes() for file in cluster.directory.glob("s*/**/metadata-copy"))
               and any(cluster.directory.glob("s*/**/metadata-copy")), "the shards have a copy of the metadata")


def lose_metadata(cluster: Cluster) -> None:
    cluster.run("cluster", "kill", "m1")
    shutil.rmtree(cluster.directory / "m1/data")


def keeps_the_catalog_and_the_users(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2")
    cluster.run("balancer", "off")
    shop = cluster.mongo("admin").shop
    cluster.run("collection", "create", "shop.orders", "--chunks", "4")
    cluster.fill("shop.orders", 200)
    shop.orders.create_index("pad", unique=True)
    shop.create_collection("words", collation={"locale": "en", "strength": 2}, validator={"_id": {"$type": "string"}})
    shop.create_collection("view", viewOn="orders", pipeline=[{"$match": {"n": 1}}])
    for name in "old", "gone":
        shop[name].insert_one({})
    cluster.add_user("reader", "read")
    await_copy(cluster, b"reader")
    site.refused("needs no rebuild", "metadata", "rebuild", "--yes", "--dir", "cluster")

    # The copies are unlikely to have these changes.
    shop.old.rename("new")
    shop.gone.drop()
    shop.young.insert_one({"n": 1})
    shop.young.create_index("n")

    def catalog() -> object:
        return {one["name"]: (one["options"], shop[one["name"]].count_documents({}), one["type"] == "view" or
                              shop[one["name"]].index_information()) for one in shop.list_collections()}

    before = catalog()
    lose_metadata(cluster)
    site.refused("empty directories", "metadata", "rebuild", "--yes", "--dir", "cluster")
    cluster.run("cluster", "stop")
    site.refused("the processes run, but", "cluster", "start", "--dir", "cluster")
    site.refused("terrane metadata rebuild", "collection", "list", "--deadline", "3s", *cluster.login(""))
    status = site.attempt("status", "--dir", "cluster")
    assert "terrane metadata rebuild" in status.stdout + status.stderr, status
    site.refused("nothing was changed", "metadata", "rebuild", "--dir", "cluster")
    print(cluster.run("metadata", "rebuild", "--yes"))
    assert catalog() == before
    assert site.run("count", "shop.orders", *cluster.login("reader")) == "200\n"
    site.refused("needs a login", "count", "shop.orders", *cluster.login(""))
    assert is_refused(shop.orders.insert_one, {"pad": shop.orders.find_one(7)["pad"]})
    cluster.move("shop.orders")
    shop.later.insert_one({})
    wait_until(cluster.is_healthy, "the cluster is healthy")
    cluster.run("backup", "create", "saved")
    cluster.run("check")


def goes_with_a_shard(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", secured=False)
    cluster.run("collection", "create", "shop.orders", "--chunks", "6")
    cluster.fill("shop.orders", 300)
    cluster.run("backup", "create", "saved")
    await_copy(cluster, b"shop.orders")
    cluster.run("cluster", "kill", "s3-a")
    lose_metadata(cluster)
    cluster.run("cluster", "restart", "m1")
    site.refused("--without s3", "metadata", "rebuild", "--yes", "--dir", "cluster")
    site.refused("s2 answers", "metadata", "rebuild", "--yes", "--without", "s2,s3", "--dir", "cluster")
    assert cluster.ask("metadata", "rebuild", "--yes", "--without", "s3")["lost_chunks"] == 2
    cluster.run("shard", "restore", "s3", "saved")
    assert cluster.ask("count", "shop.orders")["count"] == 300
    cluster.run("check")


def of_nodes_is_rebuilt_and_an_old_node_returns(site: Site) -> None:
    nodes = three_nodes(site)
    writer = Writer(site, nodes)
    writer.await_progress()
    writer.finish(site, nodes)
    wait_until(lambda: all(b"shop.orders" in b"".join(file.read_bytes() for file in node.directory.glob("**/metadata-copy"))
                           for node in nodes), "the nodes have a copy of the metadata")
    for epoch, (first, second, old) in enumerate((nodes, nodes[::-1]), 1):
        for node in nodes:
            node.kill()
        for node in first, second:
            shutil.rmtree(node.directory / "metadata")
            node.launch()
        rebuilt = wait_until(lambda: site.attempt("metadata", "rebuild", "--yes", "--json", "--proxy", first.address).stdout, "it works")
        assert json.loads(rebuilt)["epoch"] == epoch
        first.run("collection", "create", f"shop.epoch{epoch}")
        first.run("insert", f"shop.epoch{epoch}", "{}")
        old.start()
        first.await_voters(3)
        # The two others must now have the new state.
        first.kill()
        for node in second, old:
            assert wait_until(lambda: site.attempt("count", f"shop.epoch{epoch}", "--proxy", node.address).stdout, "it serves") == "1\n"
            assert node.ask("count", "shop.orders")["count"] == writer.acknowledged
        second.run("collection", "create", f"shop.after{epoch}")
        first.start()
        first.await_voters(3)
    nodes[0].run("check")
