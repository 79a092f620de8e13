"""A shard folds the copies that it has got, while clients write, processes are killed, and other moves come in between."""
import contextlib
import threading
from collections import Counter
from collections.abc import Iterator
from random import Random
from typing import Any

from site_of_test import Cluster, Site, wait_until

CHUNKS = 12
DOCUMENTS = 6000
STEP = DOCUMENTS // CHUNKS


def key(number: int) -> str:
    return f'{{"_id": {number}}}'


def chunks_of(cluster: Cluster) -> list[Any]:
    return [one["chunk"] for one in cluster.ask("chunk", "list", "shop.orders")["chunks"]]


def copies_on_s2(cluster: Cluster) -> int:
    return len({chunk["copy_id"] for chunk in chunks_of(cluster) if chunk["shard"] == "s2"})


def fold_moves(cluster: Cluster, stage: str) -> list[Any]:
    moves = cluster.ask("move", "list").get("migrations", [])
    return [move for move in moves if int(move.get("fold", 0)) and move.get("stage", "PLANNED") == stage]


def pause_at(cluster: Cluster, stage: str | None) -> None:
    cluster.run("settings", *(("set", "test.pause_at", stage) if stage else ("reset", "test.pause_at")))


def owner_of(cluster: Cluster, chunk: int) -> str:
    return str(chunks_of(cluster)[chunk]["shard"])


def moved_shard(site: Site, *shape: str) -> Cluster:
    """s2 has got all chunks by moves, and does not fold yet."""
    cluster = Cluster(site, "--shards", "2", *shape, secured=False)
    cluster.run("settings", "set", "balancer.fold", "off")
    cluster.run("settings", "set", "balancer.fold_after_seconds", "0")
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": 1}')
    client = cluster.mongo()
    client.shop.orders.insert_many({"_id": n, "customer": n % 50, "visits": 0, "pad": "x" * 100} for n in range(DOCUMENTS))
    client.shop.orders.create_index([("customer", 1), ("visits", 1)])
    if owner_of(cluster, 0) == "s2":
        cluster.move("shop.orders")
    for number in range(STEP, DOCUMENTS, STEP):
        client.admin.command("split", "shop.orders", middle={"_id": number})
    for number in range(0, DOCUMENTS, STEP):
        client.admin.command("moveChunk", "shop.orders", find={"_id": number}, to="s2")
    assert copies_on_s2(cluster) == CHUNKS
    return cluster


@contextlib.contextmanager
def traffic(cluster: Cluster) -> Iterator[None]:
    """No request may fail, each lookup must find all its documents, and each acknowledged write must be there in the end."""
    orders = cluster.mongo().shop.orders
    visits = Counter[int]({one["_id"]: one["visits"] for one in orders.find()})
    errors: list[Exception] = []
    ends = threading.Event()

    def work() -> None:
        random = Random(1)
        try:
            while not ends.wait(0.005):
                number = random.randrange(DOCUMENTS)
                assert orders.update_one({"_id": number}, {"$inc": {"visits": 1}}).modified_count == 1
                visits[number] += 1
                assert orders.count_documents({"customer": number % 50}) == DOCUMENTS // 50
        except Exception as error:
            errors.append(error)

    worker = threading.Thread(target=work)
    worker.start()
    try:
        yield
    finally:
        ends.set()
        worker.join()
    assert not errors, errors
    assert {one["_id"]: one["visits"] for one in orders.find()} == dict(visits)


def await_settled(cluster: Cluster, copies: int) -> None:
    wait_until(lambda: copies_on_s2(cluster) == copies and not cluster.status().get("active_migrations"), "the fold has ended")


def restart_leader(cluster: Cluster) -> None:
    def leader() -> str | None:
        endpoint = cluster.status()["shards"][1].get("leader_endpoint")
        return next((name for name, process in cluster.processes.items() if process["endpoint"] == endpoint), None)

    name = wait_until(leader, "s2 has a leader")
    cluster.run("cluster", "kill", name)
    cluster.run("cluster", "restart", name)


def outlast_kills(site: Site) -> None:
    cluster = moved_shard(site, "--replicas", "3")
    with traffic(cluster):
        pause_at(cluster, "copying")
        cluster.run("settings", "set", "balancer.fold", "on")
        for stage, following in ("COPYING", "verifying"), ("VERIFYING", "committed"), ("COMMITTED", None):
            wait_until(lambda: len(fold_moves(cluster, stage)) >= 4, f"moves of the fold are in {stage}")
            # The kill meets the steps that follow.
            pause_at(cluster, following)
            restart_leader(cluster)
        cluster.run("cluster", "kill", "m1")
        cluster.run("cluster", "restart", "m1")
        await_settled(cluster, 1)
    assert len(chunks_of(cluster)) == CHUNKS
    wait_until(cluster.is_healthy, "the cluster is healthy")
    cluster.run("check")


def yield_to_moves_and_rollbacks(site: Site) -> None:
    cluster = moved_shard(site)
    client = cluster.mongo()
    window = cluster.ask("chunk", "move", "shop.orders", "--key", key(0), "--to", "s1", "--reversible", "1h")
    wait_until(lambda: owner_of(cluster, 0) == "s1", "the first chunk has moved")
    with traffic(cluster):
        # A move by hand ends a fold that still copies, and the next fold begins without that chunk.
        pause_at(cluster, "copying")
        cluster.run("settings", "set", "balancer.fold", "on")
        wait_until(lambda: fold_moves(cluster, "COPYING"), "the fold copies")
        place = "--dir", str(cluster.directory)
        site.refused("is on s2 already", "chunk", "move", "shop.orders", "--key", key(STEP), "--to", "s2", *place)
        site.refused("already begins", "chunk", "split", "shop.orders", "--at", key(STEP), *place)
        site.refused("last chunk", "chunk", "merge", "shop.orders", "--key", key(DOCUMENTS), *place)
        assert not fold_moves(cluster, "ABORTING") and not fold_moves(cluster, "ABORTED")
        cluster.run("chunk", "move", "shop.orders", "--key", key(STEP), "--to", "s1")
        wait_until(lambda: len(fold_moves(cluster, "ABORTED")) == CHUNKS - 1, "the fold is aborted")
        cluster.run("settings", "set", "balancer.fold", "off")
        pause_at(cluster, None)
        wait_until(lambda: owner_of(cluster, 1) == "s1", "the chunk has moved")
        pause_at(cluster, "catching_up")
        cluster.run("settings", "set", "balancer.fold", "on")
        wait_until(lambda: len(fold_moves(cluster, "CATCHING_UP")) == CHUNKS - 2, "the next fold has copied")
        # Now one move can leave the fold alone.
        cluster.run("chunk", "split", "shop.orders", "--at", key(2 * STEP + 1))
        pause_at(cluster, None)
        cluster.run("move", "rollback", str(window["migration"]["id"]))
        wait_until(lambda: owner_of(cluster, 0) == "s2", "the first chunk is back")
        await_settled(cluster, 3)
    assert f"1 aborted, {CHUNKS - 3} done" in cluster.run("balancer", "history")
    cluster.run("check")
    assert not list(client.config.changelog.find({"details.from": "s2", "details.to": "s2"}))


def keep_open_transactions(site: Site) -> None:
    cluster = moved_shard(site)
    client = cluster.mongo()
    orders = client.shop.orders
    with client.start_session() as session, session.start_transaction():
        orders.update_one({"_id": 1}, {"$set": {"visits": 1}}, session=session)
        orders.update_one({"_id": DOCUMENTS - 1}, {"$set": {"customer": 1}})
        cluster.run("settings", "set", "balancer.fold", "on")
        await_settled(cluster, 1)
        orders.delete_one({"_id": 51})
        assert orders.find_one({"_id": DOCUMENTS - 1}, session=session)["customer"] == 49
        assert orders.count_documents({"customer": 1}, session=session) == DOCUMENTS // 50
    assert orders.find_one({"_id": 1})["visits"] == 1
