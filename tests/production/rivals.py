"""Two clusters at one address, and two proxies that change the same thing."""
import concurrent.futures
import json
import shutil
import subprocess
import threading
from collections.abc import Callable
from typing import Any

import pymongo

from nodes_of_test import Node
from site_of_test import Cluster, Site, free_address, wait_until

RANGE_OVERLAP = 178


class Process:
    """A terrane-meta, terrane-shard or terrane-proxy that keeps its address."""

    def __init__(self, site: Site, program: str, name: str, *flags: str) -> None:
        self.site, self.name, self.address = site, name, free_address()
        self.directory = site.work / name
        self.command = [str(site.terrane.with_name(program)), "--dir", str(self.directory), "--listen", self.address, *flags]
        self.start()

    def start(self, *flags: str) -> None:
        (self.directory / "endpoint").unlink(missing_ok=True)
        self.process: subprocess.Popen[bytes] = self.site.spawn([*self.command, *flags], f"{self.name}.log")
        wait_until((self.directory / "endpoint").exists, f"{self.name} listens")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.site.attempt(*words, "--proxy", self.address, "--deadline", "2s")

    def run(self, *words: str) -> str:
        return self.site.run(*words, "--proxy", self.address)

    def await_shard(self) -> str:
        """Returns the id of the cluster."""
        def cluster() -> Any:
            done = self.attempt("status", "--json")
            return done.returncode == 0 and json.loads(done.stdout)["shards"] and json.loads(done.stdout)["cluster"]

        return str(wait_until(cluster, f"{self.name} has a cluster with a shard"))


def proxy_keeps_its_cluster(site: Site) -> None:
    meta = Process(site, "terrane-meta", "meta")
    shard = Process(site, "terrane-shard", "shard", "--name", "s1", "--metadata", meta.address)
    old = Process(site, "terrane-proxy", "old", "--metadata", meta.address)
    first = old.await_shard()
    old.run("collection", "create", "shop.orders", "--unsharded")
    old.run("insert", "shop.orders", '{"_id": 1}')

    # The new cluster has the same addresses, and its collection the same id, copy and token.
    for process in meta, shard:
        process.kill()
        shutil.rmtree(process.directory)
    meta.start()
    shard.start()
    new = Process(site, "terrane-proxy", "new", "--metadata", meta.address)
    second = new.await_shard()
    new.run("collection", "create", "shop.orders", "--unsharded")
    new.run("insert", "shop.orders", '{"_id": 2}')

    def assert_refuses(times: int) -> None:
        assert old.attempt("insert", "shop.orders", '{"_id": 3}').returncode != 0
        assert old.attempt("find", "shop.orders", "{}").returncode != 0
        dropped = old.attempt("collection", "drop", "shop.orders")
        assert dropped.returncode != 0 and "another cluster" in dropped.stderr, dropped.stderr
        assert json.loads(new.run("find", "shop.orders", "{}")) == {"_id": 2}
        way_out = f"belongs to cluster {first}, the first one that it has met. To use the other one"
        wait_until(lambda: (site.work / "old.log").read_text().count(way_out) >= times, "the log names the way out")

    assert_refuses(1)
    old.kill()
    old.start()
    assert_refuses(2)

    old.kill()
    (old.directory / "cluster").unlink()
    old.start()
    assert old.await_shard() == second

    # The setting counts more than the memory, and replaces it.
    old.kill()
    old.start("--cluster", first)
    assert old.attempt("find", "shop.orders", "{}").returncode != 0
    (old.directory / "cluster").write_text(first)
    for flags in ("--cluster", second), ():
        old.kill()
        old.start(*flags)
        assert old.await_shard() == second


def status_names_nodes_without_join(site: Site) -> None:
    def warnings() -> list[str]:
        return [line for line in first.status().get("warnings", []) if "--join" in line]

    first = Node(site, "n1").start()
    assert first.status() and not warnings()
    others = [Node(site, name, "--join", first.address).start() for name in ("n2", "n3")]
    first.await_voters(3)
    warning, = wait_until(warnings, "the status warns")
    assert f"at {first.address} runs without --join" in warning, warning
    first.kill()
    first.flags = ["--join", ",".join(node.address for node in (first, *others))]
    first.start()
    wait_until(lambda: first.status() and not warnings(), "the warning ends")


def at_once(*calls: Callable[[], Any]) -> list[int]:
    """Returns the code of each call's error, or 0."""
    start = threading.Barrier(len(calls))

    def run(call: Callable[[], Any]) -> int:
        start.wait()
        try:
            call()
        except pymongo.errors.OperationFailure as error:
            return int(error.code or -1)
        return 0

    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        return list(pool.map(run, calls))


def proxies_keep_each_others_changes(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    one, other = clients = [cluster.mongo(proxy=name) for name in ("p1", "p2")]
    for shard, zone in ("s1", "eu"), ("s2", "us"):
        one.admin.command("addShardToZone", shard, zone=zone)

    def give(client: Any, collection: str, low: int, high: int, zone: str) -> Callable[[], Any]:
        return lambda: client.admin.command("updateZoneKeyRange", collection, min={"k": low}, max={"k": high}, zone=zone)

    def ranges(collection: str) -> list[tuple[int, int]]:
        return sorted((tag["min"]["k"], tag["max"]["k"]) for tag in one.config.tags.find({"ns": collection}))

    rounds = range(0, 300, 10)
    for low in rounds:
        assert at_once(give(one, "shop.planned", low, low + 1, "eu"), give(other, "shop.planned", low + 1, low + 2, "us")) == [0, 0]
    assert len(ranges("shop.planned")) == 2 * len(rounds), ranges("shop.planned")

    one.admin.command("shardCollection", "shop.sharded", key={"k": 1})
    winners = []
    for low in rounds:
        codes = at_once(give(one, "shop.sharded", low, low + 4, "eu"), give(other, "shop.sharded", low + 2, low + 6, "us"))
        assert sorted(codes) == [0, RANGE_OVERLAP], codes
        winners.append((low + 2, low + 6) if codes[0] else (low, low + 4))
    assert ranges("shop.sharded") == winners

    # A range that meets the sharding of its collection is applied or refused.
    for number in range(6):
        name = f"shop.meeting{number}"
        one.shop.create_collection(f"meeting{number}")
        codes = at_once(lambda: one.admin.command("shardCollection", name, key={"k": 1}), give(other, name, 0, 1, "eu"))
        assert codes[0] == 0 and ranges(name) == ([] if codes[1] else [(0, 1)]), (codes, ranges(name))

    concerns = [{"w": "majority", "wtimeout": 9000}, {"w": 1, "wtimeout": 9001}]

    def set_concern(client: Any, number: int) -> Callable[[], Any]:
        return lambda: client.admin.command("setDefaultRWConcern", 1, defaultWriteConcern=concerns[number])

    def enlarge_chunks(client: Any) -> Callable[[], Any]:
        return lambda: client.config.settings.update_one({"_id": "chunksize"}, {"$inc": {"value": 1}})

    one.config.settings.update_one({"_id": "chunksize"}, {"$set": {"value": 100}}, upsert=True)
    for _ in rounds:
        assert at_once(set_concern(one, 0), set_concern(other, 1), *map(enlarge_chunks, clients)) == [0] * 4
        concern = one.admin.command("getDefaultRWConcern")["defaultWriteConcern"]
        assert concern in concerns, concern
    assert one.config.settings.find_one("chunksize")["value"] == 100 + 2 * len(rounds)
