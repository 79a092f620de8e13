"""tests/fixtures/level-16: the directories of three nodes, a spare and a retired node. With TERRANE_FIXTURE=DIR in the
environment, the test first makes such a fixture there."""
import os
import tarfile
from pathlib import Path

from nodes_of_test import Node, driver, three_nodes
from site_of_test import SOURCE, Site, wait_until

DOCUMENTS = [{"_id": number, "n": number * number} for number in range(100)]


def make(site: Site, archive: Path) -> None:
    nodes = three_nodes(site)
    first = nodes[0]
    driver(site, first).shop.orders.insert_many(DOCUMENTS)
    nodes += [Node(site, name, "--join", first.address).start() for name in ("n4", "n5")]
    first.run("node", "retire", "5", "--wait")
    first.run("settings", "set", "nodes.spares", "1")
    for node in nodes:
        node.process.terminate()
        node.process.wait()
    archive.parent.mkdir()
    with tarfile.open(archive, "w:gz") as packed:
        for node in nodes:
            packed.add(node.directory, f"old{node.directory.name}", filter=lambda one: None if "LOG" in one.name else one)


def opens_at_other_addresses(site: Site) -> None:
    archive = Path(os.environ.get("TERRANE_FIXTURE", SOURCE / "tests/fixtures/level-16")) / "nodes.tar.gz"
    if "TERRANE_FIXTURE" in os.environ:
        make(site, archive)
    with tarfile.open(archive) as packed:
        packed.extractall(site.work)
    first, *others = nodes = [Node(site, f"oldn{number}") for number in range(1, 6)]
    for node in others:
        node.flags = ["--join", first.address]
    for node in nodes[:4]:
        node.launch()
    first.await_voters(3)
    assert nodes[4].launch().process.wait() == 4
    wait_until(lambda: [one["address"] for one in first.status()["nodes"]] == [node.address for node in nodes[:4]], "all have moved")
    assert "spare" in first.run("node", "list") and "an operator retires node 5" in first.run("node", "history")
    assert list(driver(site, nodes[3]).shop.orders.find().sort("_id")) == DOCUMENTS
