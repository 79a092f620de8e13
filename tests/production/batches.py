"""The moves of a drain fill one copy, while clients write, processes are killed, and an operator steps in."""
from typing import Any

from folds import CHUNKS, DOCUMENTS, STEP, await_settled, chunks_of, key, owner_of, pause_at, traffic
from site_of_test import Cluster, Site, wait_until


def _batch_moves(cluster: Cluster, *stages: str) -> list[Any]:
    moves = cluster.ask("move", "list").get("migrations", [])
    return [move for move in moves if int(move.get("batch", 0)) and move.get("stage", "PLANNED") in stages]


def _draining_shard(site: Site, *shape: str) -> Cluster:
    """s1 has all chunks. Its drain has begun, and waits in the copy."""
    cluster = Cluster(site, "--shards", "2", *shape, secured=False)
    cluster.run("settings", "set", "balancer.fold", "off")
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": 1}')
    client = cluster.mongo()
    client.shop.orders.insert_many({"_id": n, "customer": n % 50, "visits": 0, "pad": "x" * 200} for n in range(DOCUMENTS))
    client.shop.orders.create_index([("customer", 1), ("visits", 1)])
    if owner_of(cluster, 0) == "s2":
        client.admin.command("moveChunk", "shop.orders", find={"_id": 0}, to="s1")
        cluster.run("chunk", "unpin", "shop.orders", "--key", key(0))
    cluster.run("balancer", "off")
    for number in range(STEP, DOCUMENTS, STEP):
        client.admin.command("split", "shop.orders", middle={"_id": number})
    pause_at(cluster, "copying")
    cluster.run("shard", "drain", "s1")
    wait_until(lambda: len(_batch_moves(cluster, "COPYING")) == 2, "the batch copies")
    assert len(_batch_moves(cluster, "PLANNED")) == CHUNKS - 2
    return cluster


def _restart_leader(cluster: Cluster, shard: int) -> None:
    def leader() -> str | None:
        endpoint = cluster.status()["shards"][shard].get("leader_endpoint")
        return next((name for name, process in cluster.processes.items() if process["endpoint"] == endpoint), None)

    name = wait_until(leader, "the shard has a leader")
    cluster.run("cluster", "kill", name)
    cluster.run("cluster", "restart", name)


def outlast_kills(site: Site) -> None:
    cluster = _draining_shard(site, "--replicas", "3")
    with traffic(cluster):
        for shard, stage, following in (1, "COPYING", "verifying"), (0, "VERIFYING", "committed"), (1, "COMMITTED", None):
            wait_until(lambda: len(_batch_moves(cluster, stage)) >= 2, f"moves of the batch are in {stage}")
            # The kill meets the steps that follow.
            pause_at(cluster, following)
            _restart_leader(cluster, shard)
        cluster.run("cluster", "kill", "m1")
        cluster.run("cluster", "restart", "m1")
        wait_until(lambda: len(_batch_moves(cluster, "DONE")) == CHUNKS, "the batch has ended")
        await_settled(cluster, 1)
    wait_until(cluster.is_healthy, "the cluster is healthy")
    cluster.run("check")


def begin_anew_after_a_move_by_hand(site: Site) -> None:
    cluster = _draining_shard(site)
    first = _batch_moves(cluster, "COPYING")[0]["id"]
    with traffic(cluster):
        assert f"moves {first} to {int(first) + CHUNKS - 1} fill one copy" in cluster.run("move", "show", str(first))
        assert "its batch are paused too" in cluster.run("move", "pause", str(first))
        assert all(move["paused"] for move in _batch_moves(cluster, "PLANNED", "COPYING"))
        cluster.run("move", "resume", str(first))
        cluster.run("chunk", "move", "shop.orders", "--key", key(STEP), "--to", "s2")
        pause_at(cluster, None)
        wait_until(lambda: all(chunk["shard"] == "s2" for chunk in chunks_of(cluster)), "s1 is empty")
    assert len(_batch_moves(cluster, "ABORTED")) >= CHUNKS
    assert len({chunk["copy_id"] for chunk in chunks_of(cluster)}) == 2
    assert f"It fills one copy with {CHUNKS - 1} more chunks" in cluster.run("balancer", "history")
    cluster.run("check")
