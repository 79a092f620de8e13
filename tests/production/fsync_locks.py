"""Whom db.fsyncLock() holds, and whose files can be copied under it."""
import concurrent.futures
import json
import os
import signal
import subprocess
import threading
from pathlib import Path
from typing import Any

from nodes_of_test import Node, driver
from site_of_test import Cluster, Site, wait_until
from stand_in import Mongod

TIME_IS_UP = 50


def insert_within(client: Any, milliseconds: int) -> int:
    """The code of the error; 0: there is none."""
    answer = client.shop.command("insert", "orders", documents=[{}], maxTimeMS=milliseconds, check=False)
    return int(answer.get("writeErrors", [answer])[0].get("code", 0))


def times_of_files(directory: Path) -> dict[Path, int]:
    return {file: file.stat().st_ctime_ns for file in directory.glob("**/*")}


def replica_set(site: Site) -> list[Mongod]:
    """The first member is the primary."""
    members = [Mongod(site, name).start("--replSet", "rs") for name in "abc"]
    listed = [{"_id": number, "host": member.host} for number, member in enumerate(members)]
    members[0].client().admin.command("replSetInitiate", {"_id": "rs", "members": listed})
    members[0].client(replicaSet="rs").shop.orders.insert_one({})
    return members


def locked_secondary_holds_no_write(site: Site) -> None:
    primary, secondary, _ = members = replica_set(site)
    orders = primary.client(replicaSet="rs", socketTimeoutMS=30_000).shop.orders
    stops = threading.Event()

    def status() -> Any:
        return json.loads(site.attempt("status", "--dir", "a", "--json").stdout)

    def leads() -> bool:
        site.attempt("shard", "step-down", "s1", "--to", "2", "--dir", "a")
        return any(one.get("shard") and one.get("leader") and int(one["replica_id"]) == 2 for one in status()["replicas"])

    def write() -> None:
        while not stops.wait(0.01):
            orders.insert_one({})

    writer = site.ends.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(write)
    site.ends.callback(stops.set)
    wait_until(leads, "the secondary leads the shard")
    orders.database.command("insert", "orders", documents=[{"_id": "before"}], writeConcern={"w": 3})
    assert secondary.client().admin.command("fsync", lock=True)["lockCount"] == 1
    before = times_of_files(secondary.directory)
    assert insert_within(primary.client(), 20_000) == 0
    # More than the log keeps, and than the store has room for in memory.
    for _ in range(15):
        orders.insert_many({"pad": "x" * 1_000_000} for _ in range(10))
    subprocess.run(["tar", "-cf", "copy.tar", secondary.directory.name], cwd=site.work, check=True)
    assert times_of_files(secondary.directory) == before
    assert "fsyncLock" not in primary.client().admin.command("currentOp")
    assert not status()["problems"] and "takes no changes" in str(status()["warnings"]), status()
    assert secondary.client().admin.command("fsyncUnlock")["lockCount"] == 0
    stops.set()
    writer.result()
    assert orders.database.command("insert", "orders", documents=[{}], writeConcern={"w": 3}).get("writeConcernError") is None

    # All members are lost, and the set continues from the copy.
    for member in members:
        member.process.kill()
        member.process.wait()
    subprocess.run(["find", secondary.directory, "-mindepth", "1", "-delete"], check=True)
    subprocess.run(["tar", "-xf", "copy.tar"], cwd=site.work, check=True)
    secondary.start("--replSet", "rs")
    for group in ("metadata", "recover"), ("shard", "recover", "s1"):
        wait_until(lambda: site.attempt(*group, "--from", "2", "--yes", "--dir", "b").returncode == 0, f"{group} succeeds")
    restored = secondary.client().shop.orders
    assert restored.find_one("before") and not restored.find_one({"pad": {"$exists": True}}) and restored.insert_one({})


def locked_primary_holds_writes_until_its_restart(site: Site) -> None:
    primary, secondary, _ = members = replica_set(site)
    primary.client().admin.command("fsync", lock=True)
    assert [insert_within(member.client(), 500) for member in members] == [TIME_IS_UP] * 3
    assert secondary.client().shop.orders.count_documents({}) == 1
    primary.client().admin.command("fsyncUnlock")
    assert [insert_within(member.client(), 20_000) for member in members] == [0] * 3
    primary.client().admin.command("fsync", lock=True)
    primary.process.kill()
    primary.process.wait()
    assert insert_within(secondary.client(), 20_000) == 0
    assert insert_within(primary.start("--replSet", "rs").client(), 20_000) == 0


def shards_hold_the_writes_of_a_proxy_that_is_cut_off(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    metadata, shard = ([name for name, one in cluster.processes.items() if one["role"].startswith(role)][0] for role in ("meta", "shard"))
    admin, cut_off = cluster.mongo().admin, cluster.mongo(proxy="p2")
    assert insert_within(cut_off, 20_000) == 0
    pid = int(cluster.processes["p2"]["pid"])
    site.ends.callback(os.kill, pid, signal.SIGCONT)
    with cut_off.start_session() as session:
        session.start_transaction()
        cut_off.shop.orders.insert_one({}, session=session)
        # It sleeps while its connection ends, and wakes when there is no metadata service.
        os.kill(pid, signal.SIGSTOP)
        cluster.run("cluster", "restart", metadata)
        wait_until(lambda: admin.command("fsync", lock=True, check=False)["ok"], "writes are locked")
        cluster.run("cluster", "restart", shard)
        assert admin.client.shop.orders.count_documents({}) == 1
        cluster.run("cluster", "kill", metadata)
        os.kill(pid, signal.SIGCONT)
        assert "fsyncLock" not in cut_off.admin.command("currentOp", check=False)
        assert insert_within(cut_off, 1000) != 0
        assert not cut_off.admin.command("commitTransaction", session=session, maxTimeMS=1000, check=False)["ok"]
    assert cut_off.shop.orders.count_documents({}) == 1
    cluster.run("cluster", "restart", metadata)
    wait_until(lambda: admin.command("fsyncUnlock", check=False)["ok"], "the lock is lifted")
    assert insert_within(cut_off, 20_000) == 0


def lock_ends_if_its_proxy_dies_before_the_answer(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    dying, beside = cluster.mongo(serverSelectionTimeoutMS=1000).admin, cluster.mongo(proxy="p2")
    assert insert_within(beside, 20_000) == 0

    def locks() -> list[str]:
        return str(cluster.ask("settings", "get", "writes.locks")["value"]).split()

    assert dying.command("fsync", lock=True)["lockCount"] == 1
    confirmed = locks()
    cluster.run("cluster", "pause", "s1-a")
    pool = concurrent.futures.ThreadPoolExecutor()
    site.ends.callback(pool.shutdown, wait=False)
    pool.submit(dying.command, "fsync", lock=True)
    wait_until(lambda: sum(not word.startswith("waits:") for word in locks()) == 2, "the second lock waits for the shard")
    cluster.run("cluster", "kill", "p1")
    cluster.run("cluster", "resume", "s1-a")
    wait_until(lambda: locks() == confirmed, "the second lock has ended")
    assert insert_within(beside, 500) == TIME_IS_UP
    assert beside.admin.command("fsyncUnlock")["lockCount"] == 0 and insert_within(beside, 20_000) == 0


def single_node_can_be_copied(site: Site) -> None:
    node = Node(site, "n").start()
    client = driver(site, node)
    # The node would compact its files within five seconds.
    client.shop.orders.insert_many({"n": number, "pad": os.urandom(10_000)} for number in range(4000))
    client.shop.orders.delete_many({"n": {"$gte": 100}})
    assert "not copy" not in client.admin.command("fsync", lock=True)["info"]
    before = times_of_files(node.directory)
    copy = Node(site, "copy")
    subprocess.run(["cp", "-aT", node.directory, copy.directory], check=True)
    assert insert_within(client, 11_000) == TIME_IS_UP  # an idle replica tries its disk every ten seconds
    assert times_of_files(node.directory) == before
    node.kill()
    copy.address = node.address
    copy.start().run("settings", "reset", "writes.locks")
    assert driver(site, copy).shop.orders.delete_many({}).deleted_count == 100
    copy.run("check")

    Node(site, "second", "--join", copy.address).start()
    wait_until(lambda: len(copy.status().get("nodes", [])) == 2, "the cluster has two nodes")
    assert "Do not copy" in driver(site, copy).admin.command("fsync", lock=True)["info"]
