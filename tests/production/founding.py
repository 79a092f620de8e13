"""One cluster stays one, whichever node loses its disk."""
import signal

from nodes_of_test import Node, Writer, driver, three_nodes
from site_of_test import Site, wait_until


def await_return(node: Node, nodes: list[Node], promotions: int) -> None:
    """The status can lag behind, but the leaders' logs tell when both roles vote again."""
    wait_until(lambda: promotions_in(nodes) >= promotions + 2, "the node votes again")
    node.await_voters(3)


def promotions_in(nodes: list[Node]) -> int:
    return sum(node.log().count("makes a learner a voter") for node in nodes)


def lose_each_disk(site: Site, nodes: list[Node]) -> None:
    cluster = nodes[0].status()["cluster"]
    writer = Writer(site, nodes)
    for node in nodes:
        writer.await_progress()
        promotions = promotions_in(nodes)
        node.lose_disk()
        node.start()
        assert node.status()["cluster"] == cluster
        await_return(node, nodes, promotions)
    writer.await_progress()
    writer.finish(site, nodes)
    assert sorted(member["endpoint"] for member in nodes[0].status()["metadata"]) == sorted(node.address for node in nodes)
    nodes[0].run("verify", "shop.orders")


def nodes_return_without_their_disks(site: Site) -> None:
    lose_each_disk(site, three_nodes(site))


def node_replaces_one_that_has_just_hung(site: Site) -> None:
    """For a few seconds, the cluster cannot tell a node that hangs from a busy one."""
    first, _, third = three_nodes(site)
    third.freeze()
    site.ends.callback(third.kill)
    fourth = Node(site, "n4", "--join", first.address, "--replace", third.address).start()
    wait_until(lambda: any(one["endpoint"] == fourth.address and not one["learner"] for one in first.status().get("metadata", [])),
               "the new node votes")


def only_init_founds_with_a_list(site: Site) -> None:
    nodes = [Node(site, f"n{number}") for number in (1, 2, 3)]
    for node in nodes:
        node.flags = ["--join", ",".join(one.address for one in nodes)]
    for node in nodes[:2]:
        node.launch()
        wait_until(lambda: "terrane init" in node.log() or node.process.poll() is not None, "the node waits")
    site.refused("terrane init founds", "insert", "shop.orders", "{}", "--proxy", nodes[0].address, "--deadline", "1s")
    site.refused(f"{nodes[2].address} does not", "init", "--proxy", nodes[0].address, "--deadline", "1s")
    nodes[1].process.terminate()
    assert nodes[1].process.wait() == 0

    # An interrupted command has left a promise, and two commands run at once.
    founder = min(nodes, key=lambda node: node.address)
    nodes[0].kill()
    founder.directory.mkdir(exist_ok=True)
    (founder.directory / "promise").write_text(f"begun\n{founder.address}\n")
    for node in nodes:
        waits = node.log().count("terrane init")
        node.launch()
        wait_until(lambda: node.log().count("terrane init") > waits, "the node waits")
    commands = [site.spawn([str(site.terrane), "init", "--proxy", node.address], "init.log") for node in nodes[:2]]
    assert [command.wait() for command in commands] == [0, 0]
    nodes[0].await_voters(3)
    assert {node.status()["cluster"] for node in nodes} == {"begun"}
    assert "nothing was changed" in nodes[2].run("init")
    founder.kill()
    founder.start()
    lose_each_disk(site, nodes)


def hidden_cluster_stops_a_founder(site: Site) -> None:
    nodes = three_nodes(site)
    first, cluster = nodes[0], nodes[0].status()["cluster"]
    driver(site, first).shop.orders.insert_one({"_id": "old"})
    for writes in (False, True):
        promotions = promotions_in(nodes)
        for node in nodes[1:]:
            node.freeze()
        first.lose_disk()
        first.start()
        assert first.status()["cluster"] != cluster
        if writes:
            driver(site, first).shop.orders.insert_one({"_id": "stray"})
        for node in nodes[1:]:
            node.process.send_signal(signal.SIGCONT)
        if not writes:
            wait_until(lambda: bool(first.status().get("cluster") == cluster), "the node is in its cluster again")
            await_return(first, nodes, promotions)
    assert first.process.wait(60) == 4 and "which has acknowledged writes" in first.log()
    for node in nodes[1:]:
        node.freeze()
    assert first.launch().process.wait(60) == 4
    for node in nodes[1:]:
        node.process.send_signal(signal.SIGCONT)
    for node in nodes[1:]:
        assert list(driver(site, node).shop.orders.find()) == [{"_id": "old"}]

    # As the message says.
    rescue = Node(site, "rescue")
    first.directory.rename(rescue.directory)
    assert "stray" in rescue.start().run("export", "shop.orders", "-")

    # A cluster of several nodes does not yield, so the status names it.
    Node(site, "partner", "--join", rescue.address).start()
    rescue.kill()
    rescue.address = first.address
    rescue.start()
    wait_until(lambda: "a node of another cluster" in str(nodes[1].status().get("problems")), "the status names the node")
    # A proxy that starts asks this address first.
    for node in nodes[1:]:
        node.kill()
        node.start()
        status: dict[str, object] = wait_until(node.status, "the node answers")
        assert status["cluster"] == cluster
        node.run("insert", "shop.orders", "{}")
    assert [node.run("count", "shop.orders").strip() for node in nodes[1:]] == ["3", "3"]


def two_nodes_found_no_second_cluster(site: Site) -> None:
    """The second node has no vote, and the only copy."""
    first = Node(site, "n1").start()
    second = Node(site, "n2", "--join", first.address).start()
    driver(site, second).shop.orders.insert_one({})
    first.lose_disk()
    assert first.launch().process.wait(30) == 1 and "has no majority" in first.log()
    assert not (first.directory / "node").exists()
