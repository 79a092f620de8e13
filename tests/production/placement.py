"""Data keeps its copies and its zones."""
import os
import pty
import subprocess

from nodes_of_test import Node, Writer, three_nodes
from site_of_test import Cluster, Site, wait_until


def shards_of(place: Node | Cluster, *collection: str) -> list[str]:
    return [info["chunk"]["shard"] for info in place.ask("chunk", "list", *collection)["chunks"]]


def grows_to_six_nodes_without_losing_a_copy(site: Site) -> None:
    nodes = three_nodes(site)
    first = nodes[0]
    first.run("settings", "set", "balancer.least_mb", "1")
    first.run("collection", "create", "shop.orders", "--chunks", "8")
    writer = Writer(site, nodes)
    writer.orders.insert_many({"_id": -number, "pad": os.urandom(20_000)} for number in range(1, 400))

    def kill_for_a_while(node: Node) -> None:
        node.kill()
        writer.await_progress()
        assert writer.orders.count_documents({"_id": {"$lt": 0}}) == 399
        node.start()

    for number in (4, 5):
        nodes.append(Node(site, f"n{number}", "--join", first.address, "--shard", "s2").start())
        first.await_voters(3, 1)
        first.run("collection", "create", f"new{number}.sharded")
        first.run("collection", "create", f"new{number}.unsharded", "--unsharded")
        assert set(shards_of(first)) == {"s1"}
        assert not first.ask("balancer", "plan")["steps"]
        assert "shard s2 is incomplete" in first.run("status")
        site.refused("shard s2 is incomplete", "shard", "drain", "s1", "--proxy", first.address)
        kill_for_a_while(nodes[3])
    first.run("collection", "reshard", "new4.sharded", "--shard-key", '{"k": "hashed"}')
    assert set(shards_of(first)) == {"s1"} and not first.ask("move", "list")["migrations"]

    # One chunk by hand does not lower what the cluster wants.
    moved = site.attempt("chunk", "move", "new5.sharded", "--key", "hash:8", "--to", "s2", "--wait", "--proxy", first.address)
    assert moved.returncode == 0 and "wants 3 copies" in moved.stderr, moved.stderr
    assert "shard s2 is incomplete" in first.run("status")

    nodes.append(Node(site, "n6", "--join", nodes[3].address).start())
    first.await_voters(3, 3)
    wait_until(lambda: "s2" in shards_of(first, "shop.orders"), "the balancer fills the complete shard")
    kill_for_a_while(nodes[3])
    kill_for_a_while(first)
    writer.finish(site, nodes)


def zoned_cluster(site: Site) -> Cluster:
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.users", "--shard-key", '{"region": 1}', "--split-at", '{"region": "m"}')
    for shard, zone, bound in (("s1", "eu", "--to"), ("s2", "us", "--from")):
        cluster.run("shard", "tag", shard, "--add", zone)
        cluster.run("zone", "set", "shop.users", zone, bound, '{"region": "m"}')
        cluster.run("insert", "shop.users", f'{{"region": "{zone}"}}')
    assert shards_of(cluster) == ["s1", "s2"]
    return cluster


def restore_follows_the_tags_of_the_target(site: Site) -> None:
    zoned_cluster(site).run("backup", "create", "archive")
    paris = Node(site, "paris", "--shard", "paris").start()
    Node(site, "ohio", "--join", paris.address, "--shard", "ohio").start()
    paris.run("balancer", "off")
    for shard, zone in (("paris", "eu"), ("ohio", "us")):
        site.refused(f"shard tag SHARD --add {zone}", "restore", "archive", "--proxy", paris.address)
        assert not paris.ask("collection", "list")["collections"]
        paris.run("shard", "tag", shard, "--add", zone)
    paris.run("restore", "archive")
    assert shards_of(paris) == ["paris", "ohio"]
    assert {shard["name"]: shard["tags"] for shard in paris.status()["shards"]} == {"paris": ["eu"], "ohio": ["us"]}


def asks_before_a_chunk_leaves_its_zone(site: Site) -> None:
    cluster = zoned_cluster(site)

    def move(region: str, shard: str) -> list[str]:
        return ["chunk", "move", "shop.users", "--key", f'{{"region": "{region}"}}', "--to", shard, "--wait", "--proxy", cluster.proxy]

    for answer, code, shard in ((b"\n", 1, "s1"), (b"y\n", 0, "s2")):
        ours, theirs = pty.openpty()
        with subprocess.Popen(["setsid", "--ctty", site.terrane, *move("eu", "s2")], stdin=theirs, stdout=theirs, stderr=theirs) as command:
            os.close(theirs)
            shown = b""
            while b"[y/N]" not in shown:
                shown += os.read(ours, 1000)
            os.write(ours, answer)
        os.close(ours)
        assert (command.returncode, shards_of(cluster)[0]) == (code, shard)
    script = site.attempt(*move("us", "s1"))
    assert script.returncode == 0 and "keys of zone us" in script.stderr
    assert "warning" not in site.attempt(*move("eu", "s1")).stderr


def sorted_cursors_survive_a_merge(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": 1}', "--split-at", '{"_id": 300}')
    orders = cluster.mongo().shop.orders
    orders.create_index("rank")
    orders.insert_many({"_id": number, "rank": number * 37 % 600, "text": "." * 30_000} for number in range(600))
    cursors = {field: orders.find(sort=[(field, 1)], batch_size=10) for field in ("_id", "rank")}
    assert [next(cursor)[field] for field, cursor in cursors.items()] == [0, 0]
    cluster.run("chunk", "merge", "shop.orders", "--key", '{"_id": 0}')
    wait_until(lambda: len(shards_of(cluster, "shop.orders")) == 1, "the chunks have merged")
    for field, cursor in cursors.items():
        assert [document[field] for document in cursor] == list(range(1, 600)), field
