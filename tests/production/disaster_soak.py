"""A shard or the metadata service is lost at random points of an application's work, again and again."""
import contextlib
import json
import os
import random
import shutil
import signal
import time
from collections.abc import Iterable

from disaster_traffic import Application
from site_of_test import Cluster, Site, wait_until

ROUNDS = int(os.environ.get("TEST_ROUNDS", 20 if os.environ.get("TERRANE_LONG") else 2))


def start(site: Site, *shape: str) -> tuple[Cluster, Application, random.Random]:
    seed = int(os.environ.get("TEST_SEED", random.randrange(10**6)))
    print("TEST_SEED", seed)
    cluster = Cluster(site, "--shards", "3", "--proxies", "2", *shape, secured=False)
    cluster.run("balancer", "off")
    cluster.restart_with("proxy", "--default-deadline=2s")
    return cluster, Application(cluster, seed), random.Random(seed)


def work_a_while(application: Application, chance: random.Random) -> None:
    goal = application.acknowledged + chance.randrange(100, 400)
    wait_until(lambda: application.acknowledged >= goal, f"the application works again: {application.errors[-1:]}")


def kill_at_once(cluster: Cluster, is_victim: str, value: str) -> list[str]:
    listed = json.loads(cluster.site.attempt("cluster", "status", "--json", "--dir", str(cluster.directory)).stdout)["processes"]
    victims = [process for process in listed if process.get(is_victim) == value]
    for process in victims:
        if process["state"] == "running":
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(process["pid"]), signal.SIGKILL)
    for process in victims:
        cluster.site.attempt("cluster", "kill", process["name"], "--dir", str(cluster.directory))
    return [process["name"] for process in victims]


def shards_are_restored(site: Site) -> None:
    cluster, application, chance = start(site, "--replicas", "3")
    cluster.run("backup", "schedule", "saved", "--every", "1s", "--keep", "1h", "--wait")
    for number in range(ROUNDS):
        began_ms = time.time() * 1000
        with application.running() as end_moves:
            wait_until(lambda: max(base["until_ms"] for base in cluster.ask("backup", "list", "saved")["bases"]) > began_ms,
                       "the backup goes on")
            work_a_while(application, chance)
            shard = chance.choice(sorted({one["chunk"]["shard"] for one in cluster.ask("chunk", "list", "bank.plain")["chunks"]}))
            for name in kill_at_once(cluster, "shard", shard):
                shutil.rmtree(cluster.directory / name / "data")
            killed = time.time()
            end_moves()
            keys = application.keys_on(shard)
            loss = cluster.ask("shard", "restore", shard, "saved", "--yes")["loss"]
            took = time.time() - killed
            work_a_while(application, chance)
        moment = int(loss.get("complete_ms", 0)) / 1000
        lost = application.judge(lambda key, write: key in keys and write.sent < killed and (write.acknowledged or 0) > moment)
        print(f"{number + 1}: {shard} with {loss.get('chunks', 0)} chunks is back after {took:.1f} s, as of {killed - moment:.1f} s before "
              f"its end; {lost} later writes are lost, {loss.get('half_transactions', 0)} transactions may be half", flush=True)
        assert not int(loss.get("set_aside", 0))
        site.attempt("shard", "dismiss", shard, "--dir", "cluster")
        cluster.run("shard", "add", "--replicas", "3")
        wait_until(lambda: not cluster.ask("move", "list", "--active")["migrations"], "all moves have ended")
        wait_until(lambda: site.attempt("verify", "bank.indexed", "--dir", "cluster").returncode == 0, "the index has all entries")
        cluster.run("check")
    print(f"{application.acknowledged} writes, {application.transactions} transactions, {application.moves} moves")


def swap_disks(cluster: Cluster, names: Iterable[str], away: str, back: str = "") -> None:
    for name in names:
        shutil.rmtree(cluster.directory / name / away, ignore_errors=True)
        (cluster.directory / name / "data").rename(cluster.directory / name / away)
        if back:
            (cluster.directory / name / back).rename(cluster.directory / name / "data")


def metadata_is_rebuilt(site: Site) -> None:
    cluster, application, chance = start(site, "--metadata", "3", "--replicas", "3")
    for number in range(ROUNDS):
        with application.running():
            work_a_while(application, chance)
            names = kill_at_once(cluster, "role", "metadata")
            killed = time.time()
            swap_disks(cluster, names, "old")
            for name in names:
                cluster.run("cluster", "restart", name)
            found = cluster.ask("metadata", "rebuild", "--yes")
            took = time.time() - killed
            assert (found["collections"], found["lost_chunks"]) == (2, 0), found
            work_a_while(application, chance)
            # The old service returns, with all its nodes, and in the place of the new one.
            kill_at_once(cluster, "role", "metadata")
            swap_disks(cluster, names, "new", "old")
            refusals = sum(cluster.log(name).count("this node must not serve") for name in names)
            for name in names:
                site.attempt("cluster", "restart", name, "--dir", "cluster")
            wait_until(lambda: sum(cluster.log(name).count("this node must not serve") for name in names) > refusals, "it ends")
            kill_at_once(cluster, "role", "metadata")
            swap_disks(cluster, names, "old", "new")
            cluster.run("cluster", "start")
            work_a_while(application, chance)
        assert application.judge() == 0
        print(f"{number + 1}: epoch {found['epoch']} after {took:.1f} s", *found["notes"], sep="; ", flush=True)
        wait_until(lambda: not cluster.ask("move", "list", "--active")["migrations"], "all moves have ended")
        cluster.run("verify", "bank.indexed")
        cluster.run("check")
    print(f"{application.acknowledged} writes, {application.transactions} transactions, {application.moves} moves")
