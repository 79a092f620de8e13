"""Before `upgrade finish`, an earlier release runs again on the directories of this one."""
import os
from pathlib import Path

import releases
from nodes_of_test import Node, driver, three_nodes
from site_of_test import Site, wait_until

MEGABYTES = 140  # more than the log keeps
COPY_RATE = ["--checkpoint-rate", "8MiB"]


def _size(directory: Path) -> int:
    try:
        return sum(file.stat().st_size for file in directory.rglob("*"))
    except FileNotFoundError:
        return 0


def _leader(nodes: list[Node]) -> Node:
    return next(node for node in nodes if node.address == nodes[0].status()["shards"][0]["leader_endpoint"])


def runs_again_after_a_kill_during_a_copy(site: Site, release: str) -> None:
    new, old = site.terrane, releases.command_of(site, release)
    # At the feature levels of 0.1, the log is short anyway.
    flags = COPY_RATE if release == releases.LAST_OF_01 else [*COPY_RATE, "--keep-log-bytes", "1MiB"]
    site.terrane = old
    nodes = three_nodes(site)
    site.terrane = new
    for node in nodes:
        node.kill()
        node.flags += flags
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
        del node.flags[-len(flags):]
        node.launch()
    leader.await_voters(3)
    wait_until(lambda: "all replicas are equal" in site.attempt("verify", "shop.orders", "--proxy", leader.address).stdout,
               "the replicas are equal")
    assert driver(site, away, directConnection=True).shop.orders.count_documents({}) == 10 * MEGABYTES
    assert not [path for node in nodes for path in node.directory.rglob("*.damaged")]
