"""Before `upgrade finish`, the previous release runs again on the directories of this one."""
import os
from pathlib import Path

from nodes_of_test import Node, driver, three_nodes
from site_of_test import Site, skip, wait_until

RELEASE = "0913757"
MEGABYTES = 140  # more than the log of that release keeps
COPY_RATE = ["--checkpoint-rate", "8MiB"]


def _size(directory: Path) -> int:
    try:
        return sum(file.stat().st_size for file in directory.rglob("*"))
    except FileNotFoundError:
        return 0


def _leader(nodes: list[Node]) -> Node:
    return next(node for node in nodes if node.address == nodes[0].status()["shards"][0]["leader_endpoint"])


def old_release_runs_again_after_a_kill_during_a_copy(site: Site) -> None:
    new = site.terrane
    old = new.parent.parent / "releases" / RELEASE / "terrane"
    if not old.exists():
        skip(f"the programs of {RELEASE} are missing; run this test with ./dev test --all")
    site.terrane = old
    nodes = three_nodes(site)
    site.terrane = new
    for node in nodes:
        node.kill()
        node.flags += COPY_RATE
        node.start().await_voters(3)

    leader = _leader(nodes)
    away = next(node for node in nodes if node is not leader)
    away.kill()
    orders = driver(site, leader, directConnection=True).shop.orders
    for megabyte in range(MEGABYTES):
        orders.insert_many({"_id": 10 * megabyte + i, "pad": os.urandom(100_000)} for i in range(10))
    away.start()
    wait_until(lambda: _size(away.directory / "s1/data/raft/checkpoints") > 10_000_000, "a part of the copy has arrived")
    for node in nodes:
        node.kill()
    assert "installed a checkpoint" not in away.log()

    site.terrane = old
    for node in nodes:
        del node.flags[-len(COPY_RATE):]
        node.launch()
    leader.await_voters(3)
    wait_until(lambda: "all replicas are equal" in site.attempt("verify", "shop.orders", "--proxy", leader.address).stdout,
               "the replicas are equal")
    assert driver(site, away, directConnection=True).shop.orders.count_documents({}) == 10 * MEGABYTES
    assert not [path for node in nodes for path in node.directory.rglob("*.damaged")]
