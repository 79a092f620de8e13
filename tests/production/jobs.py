"""Whole shards move as one job, and `terrane job` steers all long work."""
import collections
import os
from typing import Any

from checked_traffic import Traffic
from site_of_test import Cluster, Site, wait_until

CHUNKS = 200 if os.environ.get("TERRANE_LONG") else 24


def owners(cluster: Cluster, *collection: str) -> collections.Counter[str]:
    return collections.Counter(one["chunk"]["shard"] for one in cluster.ask("chunk", "list", *collection)["chunks"])


def job_of(cluster: Cluster, job: str) -> Any:
    return cluster.ask("job", "show", job)


def drains(cluster: Cluster) -> list[str]:
    return [shard["name"] for shard in cluster.status()["shards"] if shard.get("drain")]


def shard_moves_there_and_back_through_kills(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", "--metadata", "3", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--chunks", str(CHUNKS))
    cluster.mongo().shop.orders.create_index("of")
    cluster.fill("shop.orders", 25 * CHUNKS)
    site.environment["TERRANE_STORAGE_FORMAT"] = "2"
    cluster.run("shard", "add", "--replicas", "3")
    del site.environment["TERRANE_STORAGE_FORMAT"]
    traffic = Traffic(cluster.processes["p1"]["mongo_endpoint"])
    site.ends.callback(traffic.stopped.set)

    def kill_each_leader(job: str) -> None:
        for group in "s1", "s2", "":
            endpoint = wait_until(lambda: [one for one in cluster.status()["replicas"] if one["shard"] == group and one["leader"]],
                                  "the group has a leader")[0]["endpoint"]
            name, = (one["name"] for one in cluster.ask("cluster", "status")["processes"] if one["endpoint"] == endpoint)
            print(job_of(cluster, job)["progress"], "at the kill of", name)
            cluster.run("cluster", "kill", name)
            cluster.run("cluster", "restart", name)

    cluster.run("settings", "set", "test.pause_at", "verifying")
    job = cluster.ask("shard", "move", "s1", "--to", "s2")["id"]
    wait_until(lambda: "verifying" in cluster.run("move", "list"), "a move is under way")
    cluster.run("settings", "reset", "test.pause_at")
    kill_each_leader(job)
    assert "reversible" in cluster.run("job", "watch", job) and owners(cluster) == {"s2": CHUNKS}
    assert not (errors := traffic.end_period().errors), errors
    assert cluster.run("status").count("  job ") == 1 and "  move " not in cluster.run("status")

    cluster.run("job", "rollback", job, "--detach")
    kill_each_leader(job)
    assert "rolled back" in cluster.run("job", "rollback", job) and owners(cluster) == {"s1": CHUNKS}
    assert not any(one["chunk"]["pinned"] for one in cluster.ask("chunk", "list")["chunks"]) and not drains(cluster)
    assert not (errors := traffic.end_period().errors), errors
    print(traffic.finish(), "inserts")
    cluster.run("check")


def shards_are_split_and_packed(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--chunks", "6")
    cluster.fill("shop.orders", 600)
    client = cluster.mongo()
    for name in "posts", "comments":
        client.blog[name].insert_one({})
    for _ in range(2):
        cluster.run("shard", "add")
    move = ("shard", "move", "--dir", "cluster")
    site.refused("name another shard", *move, "s1", "--to", "s1")
    site.refused("no shard s9", *move, "s1", "--to", "s2,s9")
    site.refused("has no chunk", *move, "s2", "--to", "s3")
    assert sum(int(share["chunks"]) for share in cluster.ask("shard", "move", "s1", "--to", "s2,s3", "--dry-run")["shares"]) == 8
    assert cluster.run("job", "list") == "no job is running\n"

    split = cluster.ask("shard", "move", "s1", "--to", "s1,s2,s3", "--wait")
    assert split["state"] == "REVERSIBLE" and owners(cluster, "shop.orders") == {"s1": 2, "s2": 2, "s3": 2} and not drains(cluster)
    assert owners(cluster, "blog.posts") == owners(cluster, "blog.comments")
    site.refused(f"takes part in job {split['id']}", *move, "s2", "--to", "s3")
    cluster.run("job", "finish", split["id"])
    site.refused("cannot be rolled back", "job", "rollback", split["id"], "--dir", "cluster")

    # The balancer would fill the empty shard again.
    for name, value in ("least_mb", "1"), ("rest_seconds", "0"):
        cluster.run("settings", "set", f"balancer.{name}", value)
    pack = cluster.ask("shard", "move", "s3", "--to", "s2", "--reversible", "0s")["id"]
    cluster.run("balancer", "on")
    wait_until(lambda: job_of(cluster, pack)["state"] == "DONE", "the window has closed by itself")
    assert "terrane shard remove s3" in cluster.run("job", "show", pack) and drains(cluster) == ["s3"]
    cluster.run("shard", "remove", "s3")
    assert client.shop.orders.count_documents({}) == 600 and len(cluster.ask("job", "list", "--all")["jobs"]) == 2
    cluster.run("check")


def all_kinds_pause_resume_and_cancel(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--chunks", "4")
    cluster.fill("shop.orders", 400)
    before = owners(cluster)
    key = next(one["chunk"]["range"]["min"] for one in cluster.ask("chunk", "list")["chunks"] if one["chunk"]["shard"] == "s1")
    cluster.run("settings", "set", "test.pause_at", "verifying")
    for kind, command in (("SHARD_MOVE", ["shard", "move", "s1", "--to", "s2"]), ("DRAIN", ["shard", "drain", "s1"]),
                          ("CHUNK_MOVE", ["chunk", "move", "shop.orders", "--chunk", key, "--to", "s2"])):
        cluster.run(*command)
        wait_until(lambda: "verifying" in cluster.run("move", "list", "--active"), "a move is under way")
        job, = cluster.ask("job", "list")["jobs"]
        assert (job["kind"], job["state"]) == (kind, "RUNNING") and job["progress"], job
        assert cluster.ask("job", "pause", job["id"])["state"] == "PAUSED" and "paused" in cluster.run("move", "list", "--active")
        assert cluster.ask("job", "resume", job["id"])["state"] == "RUNNING" and "paused" not in cluster.run("move", "list", "--active")
        cluster.run("job", "pause", job["id"])
        assert cluster.ask("job", "cancel", job["id"])["state"] == "UNDONE"
        for left in cluster.ask("move", "list", "--active")["migrations"]:  # those of a drain continue
            site.attempt("move", "abort", str(left["id"]), "--dir", "cluster")
        wait_until(lambda: not cluster.ask("move", "list", "--active")["migrations"], "the moves have ended")
        assert owners(cluster) == before and not drains(cluster) and not cluster.ask("job", "list")["jobs"]

    # Neither can end without this shard.
    cluster.run("cluster", "pause", "s2-a")
    for kind, command in (("RESHARDING", ["collection", "reshard", "shop.orders", "--shard-key", '{"n": 1}']),
                          ("INDEX_BUILD", ["index", "create", "shop.orders", '{"n": 1}'])):
        site.spawn([str(site.terrane), *command, "--dir", "cluster"], "work.log")
        job = wait_until(lambda: [one for one in cluster.ask("job", "list")["jobs"] if one["kind"] == kind], "it is listed")[0]
        assert "shop.orders" in job["subject"]
        if kind == "RESHARDING":
            assert cluster.ask("job", "pause", job["id"])["state"] == "PAUSED"
        assert cluster.ask("job", "cancel", job["id"], "--detach")["state"] in ("UNDOING", "UNDONE")
    cluster.run("cluster", "resume", "s2-a")
    wait_until(lambda: not cluster.ask("job", "list")["jobs"], "all have ended")
    assert list(cluster.mongo().shop.orders.index_information()) == ["_id_"]
    site.refused("no job 999", "job", "show", "999", "--dir", "cluster")


def restores_and_index_builds_pause(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.orders", "--chunks", "8")
    cluster.fill("shop.orders", 20_000)
    cluster.run("backup", "create", "saved")

    def listed(kind: str) -> Any:
        return wait_until(lambda: [one for one in cluster.ask("job", "list")["jobs"] if one["kind"] == kind], "it is listed")[0]

    for name, verb in ("shop.first", "resume"), ("shop.second", "cancel"):
        restore = site.spawn([str(site.terrane), "restore", "saved", "--only", "shop.orders", "--as", name, "--max-rate", "600KiB",
                              "--dir", "cluster"], f"{verb}.log")
        job = listed("RESTORE")
        assert job["subject"] == name and cluster.ask("job", "pause", job["id"])["state"] == "PAUSED"
        wait_until(lambda: "paused; " in (site.work / f"{verb}.log").read_text(), "the command pauses")
        cluster.run("job", verb, job["id"])
        assert (restore.wait() == 0) == (verb == "resume")
    wait_until(lambda: sorted(cluster.mongo().shop.list_collection_names()) == ["first", "orders"], "the cancelled one is gone")

    # The shard hears of the index only when it is paused already.
    cluster.run("cluster", "kill", "s1-a")
    build = site.spawn([str(site.terrane), "index", "create", "shop.orders", '{"n": 1}', "--dir", "cluster"], "index.log")
    job = listed("INDEX_BUILD")
    assert cluster.ask("job", "pause", job["id"])["state"] == "PAUSED"
    cluster.run("cluster", "restart", "s1-a")
    cluster.run("index", "create", "shop.first", '{"n": 1}')  # takes as long as the paused one would
    assert job_of(cluster, job["id"])["state"] == "PAUSED"
    cluster.run("job", "resume", job["id"])
    assert build.wait() == 0 and "n_1" in cluster.mongo().shop.orders.index_information()
