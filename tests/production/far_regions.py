#!/usr/bin/python3
"""Three regions in network namespaces, 30 ms apart: latencies, a shift, moves, and the loss of each region beside a replica set of
the mongod on the PATH. `./dev bench --regions` runs it. It needs root."""
import argparse
import concurrent.futures
import contextlib
import ctypes
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import pymongo

from checked_traffic import Traffic
from network_of_test import Network
from nodes_of_test import Node
from regions import roles_by_region
from restored_moments import Background
from site_of_test import Site, wait_until

REGIONS = ("eu", "us", "ap")
MACHINES = [f"{region}{number}" for number in (1, 2) for region in REGIONS]
# Without a limit, PyMongo waits minutes for the answer of a server that is cut off.
OPTIONS = "socketTimeoutMS=10000"
T = TypeVar("T")
missed: list[str] = []


def report(what: str, figure: float, unit: str, at_most: float | None = None) -> None:
    print(f"| {what} | {figure:.2f} {unit} | {'' if at_most is None else at_most} |", flush=True)
    if at_most is not None and figure > at_most:
        missed.append(what)


class World(Network):
    """Each region has a switch, and a slow wire from there to the switch of the machine "app"."""

    def __init__(self, site: Site, round_trip_ms: float) -> None:
        super().__init__(site, *MACHINES)
        for region in REGIONS:
            self.shell("app", f"ip link add in-{region} up type bridge;"
                       f"ip tuntap add near-{region} mode tap; ip tuntap add far-{region} mode tap;"
                       f"ip link set near-{region} master in-{region} up; ip link set far-{region} master eth0 up;"
                       f"ip link set {region}1 master in-{region}; ip link set {region}2 master in-{region}")
            hub = site.work / f"hub-{region}"
            self._run_until_the_end("vde_switch", "--hub", "--tap", f"near-{region}", "--sock", str(hub))
            wait_until((hub / "ctl").exists, "the hub listens")
            self._run_until_the_end("wirefilter", "-v", f"{hub}:tap://far-{region}", "-d", str(round_trip_ms / 4))
        self.enter()
        self.threads = {region: concurrent.futures.ThreadPoolExecutor(1, initializer=self._settle, initargs=(region,))
                        for region in REGIONS}

    def _run_until_the_end(self, *command: str) -> None:
        with (self.site.work / "network.log").open("ab") as log:
            process = subprocess.Popen([*self.on("app"), *command], stdin=subprocess.PIPE, stdout=log, stderr=log)
        self.site.ends.callback(process.wait)
        self.site.ends.callback(process.kill)

    def _settle(self, region: str) -> None:
        with open(f"/proc/{self.pids[region + '1']}/ns/net", "rb") as file:
            assert ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) == 0

    def within(self, region: str, work: Callable[[], T]) -> T:
        """The threads that it starts are in that region too."""
        return self.threads[region].submit(work).result()

    def cut(self, region: str, is_cut: bool) -> None:
        subprocess.run(["ip", "link", "set", f"far-{region}", *(["nomaster"] if is_cut else ["master", "eth0"])], check=True)

    def round_trip(self) -> float:
        def knock() -> None:
            with socket.socket() as probe:
                probe.connect_ex((self.addresses["us1"], 9))

        return self.within("eu", lambda: median_seconds(knock))


def median_seconds(action: Callable[[], object]) -> float:
    times = []
    for _ in range(120):
        began = time.monotonic()
        action()
        times.append(time.monotonic() - began)
    return statistics.median(times[20:])


class Transfers:
    """Transactions on both shards. Each takes from one account what it notes beside the other."""

    def __init__(self, uri: str, name: str) -> None:
        self.accounts: Any = pymongo.MongoClient(uri).shop[name]
        self.accounts.insert_one({"_id": -1, "amount": 0})
        self.session = self.accounts.database.client.start_session()
        self.committed, self.longest = 0, 0.0
        self.background = Background(self._transfer)

    def _transfer(self) -> None:
        def write(session: Any) -> None:
            self.accounts.update_one({"_id": -1}, {"$inc": {"amount": -1}}, session=session)
            self.accounts.insert_one({"_id": self.committed}, session=session)

        began = time.monotonic()
        self.session.with_transaction(write)
        self.committed, self.longest = self.committed + 1, max(self.longest, time.monotonic() - began)

    def await_commit(self) -> None:
        """Returns while the next one is being committed, or just before."""
        goal = self.committed + 2
        wait_until(lambda: self.background.failure or self.committed >= goal, "transactions commit")

    def finish(self) -> None:
        self.background.finish()
        assert self.accounts.count_documents({"_id": {"$gte": 0}}) == -self.accounts.find_one(-1)["amount"] == self.committed


class Terrane:
    def __init__(self, world: World) -> None:
        self.world = world
        self.nodes: dict[str, Node] = {}
        for machine in MACHINES:
            joins = ["--join", self.nodes["eu1"].address] if self.nodes else []
            node = self.nodes[machine] = Node(world.site, machine, "--insecure", "--region", machine[:2], *joins)
            node.address, node.mongo_address = f"{world.addresses[machine]}:7420", f"{world.addresses[machine]}:27017"
            node.start(world.on(machine))
        self.first = self.nodes["eu1"]
        self.first.await_voters(3, 3)
        self.first.run("balancer", "off")
        self.uri = f"mongodb://{','.join(node.mongo_address for node in self.nodes.values())}/?{OPTIONS}"

    def create(self, name: str, split_at: str) -> None:
        self.first.run("collection", "create", f"shop.{name}", "--shard-key", '{"_id": 1}', "--split-at", f'{{"_id": {split_at}}}')
        assert len({one["chunk"]["shard"] for one in self.first.ask("chunk", "list", f"shop.{name}")["chunks"]}) == 2

    def move(self, through: Node, name: str, *options: str) -> Any:
        chunk = through.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"]
        target = "s2" if chunk["shard"] == "s1" else "s1"
        lines = through.run("chunk", "move", f"shop.{name}", "--chunk", chunk["range"]["min"], "--to", target, "--json", *options)
        move = json.loads(lines.splitlines()[-1])
        return move.get("migration", move)

    def measure(self) -> None:
        world = self.world
        self.first.run("region", "shift", "eu")
        self.create("orders", '"w1"')
        traffic = world.within("eu", lambda: Traffic(self.uri))
        round_trip = world.round_trip()
        report("round trip", 1000 * round_trip, "ms")
        for region in REGIONS:
            def seconds() -> tuple[float, float]:
                client: Any = pymongo.MongoClient(self.uri)
                near = client.shop.get_collection("orders", read_preference=pymongo.ReadPreference.NEAREST)
                with client:
                    return median_seconds(lambda: client.shop.orders.insert_one({})), median_seconds(lambda: near.find_one("w0"))

            write, read = world.within(region, seconds)
            report(f"a write from {region}, with the leaders in eu", write / round_trip, "round trips", 1.3 if region == "eu" else None)
            report(f"a nearest read in {region}", read / round_trip, "round trips", 0.2)
        traffic.end_period()
        for region in ("us", "ap", "eu"):
            self.first.run("region", "shift", region)
            assert roles_by_region(self.first)[region] == ["metadata leader", "s1 leader", "s2 leader"]
        period = traffic.end_period()
        report(f"three shifts: errors among {period.requests} requests", len(period.errors), "", 0)
        report("three shifts: longest request", period.longest / round_trip, "round trips")
        for where in ("both leaders in eu", "leaders in eu and us"):
            if "us" in where:
                self.first.run("settings", "reset", "regions.preferred")
                self.first.run("settings", "set", "nodes.automatic", "off")
                [number] = [node["number"] for node in self.first.status()["nodes"]
                            if node["region"] == "us" and any(role["shard"] == "s2" for role in node["roles"])]
                self.first.run("shard", "step-down", "s2", "--to", str(number))
            pauses = [float(self.move(self.first, "orders", "--wait")["figures"]["write_pause_ms"]) for _ in range(6)]
            report(f"six moves, {where}: longest pause of writes", max(pauses) / 1000 / round_trip, "round trips", 10)
        self.first.run("settings", "set", "nodes.automatic", "on")
        assert not traffic.end_period().errors
        traffic.finish()

    def lose(self, region: str, other: str) -> None:
        world, name = self.world, f"without_{region}"
        self.first.run("region", "shift", "eu")
        self.first.run("settings", "set", "migration.mb_per_s_per_shard", "1")
        for collection, split_at in (name, '"w1"'), (f"inside_{region}", '"w1"'), (f"accounts_{region}", "0"):
            self.create(collection, split_at)
        traffic = world.within(other, lambda: Traffic(self.uri, collection=name))
        inside = world.within(region, lambda: Traffic(self.uri, workers=1, collection=f"inside_{region}"))
        transfers = world.within(other, lambda: Transfers(self.uri, f"accounts_{region}"))
        through = self.nodes[f"{other}1"]
        traffic.orders.insert_many({"_id": number, "pad": os.urandom(1000)} for number in range(4000))
        traffic.end_period()
        transfers.await_commit()
        move = self.move(through, name)["id"]
        transfers.await_commit()
        assert through.status()["active_migrations"], "the move has ended too early"
        transfers.await_commit()
        time.sleep(0.1)  # into the next commit
        world.cut(region, True)
        transfers.await_commit()
        through.run("move", "watch", str(move))
        period = traffic.end_period()
        world.cut(region, False)
        report(f"Terrane without {region}: longest request", period.longest, "s")
        report(f"Terrane without {region}: longest transaction", transfers.longest, "s")
        self.first.await_voters(3, 3)
        inside.end_period()
        errors = period.errors + traffic.end_period().errors
        report(f"Terrane without {region}: errors in {other} {errors[:1] or ''}", len(errors), "", 0)
        transfers.finish()
        print(f"all {traffic.finish()} + {inside.finish()} acknowledged inserts and {transfers.committed} transactions are there")
        self.first.run("check")


def lose_regions_of_mongodb(world: World) -> None:
    hosts = [f"{world.addresses[region + '1']}:27017" for region in REGIONS]
    for region, host in zip(REGIONS, hosts):
        (world.site.work / region).mkdir()
        world.site.spawn([*world.on(f"{region}1"), "mongod", "--replSet", "rs", "--dbpath", str(world.site.work / region), "--bind_ip",
                          host.split(":")[0], "--nounixsocket", "--wiredTigerCacheSizeGB", "0.5"], f"{region}.log")
    members: list[Any] = [pymongo.MongoClient(host, directConnection=True, serverSelectionTimeoutMS=90_000).admin for host in hosts]
    for member in members:
        member.command("ping")
    members[0].command("replSetInitiate", {"_id": "rs", "members": [{"_id": index, "host": host, "priority": 3 - index}
                                                                    for index, host in enumerate(hosts)]})
    uri = f"mongodb://{','.join(hosts)}/?replicaSet=rs&{OPTIONS}"
    for region, other in ("ap", "eu"), ("us", "eu"), ("eu", "us"):
        wait_until(lambda: [one["state"] for one in members[0].command("replSetGetStatus")["members"]] == [1, 2, 2], "eu has the primary")
        traffic = world.within(other, lambda: Traffic(uri, collection=f"without_{region}"))
        traffic.end_period()
        world.cut(region, True)
        hellos = [member for member, name in zip(members, REGIONS) if name != region]
        began = time.monotonic()
        wait_until(lambda: any(member.command("hello")["isWritablePrimary"] for member in hellos), "there is a primary")
        report(f"MongoDB without {region}: until it has a primary", time.monotonic() - began, "s")
        period = traffic.end_period()
        traffic.finish()
        world.cut(region, False)
        report(f"MongoDB without {region}: longest request", period.longest, "s")
        report(f"MongoDB without {region}: errors in {other} {period.errors[:1] or ''}", len(period.errors), "")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", type=Path, required=True)
    parser.add_argument("--round-trip", type=float, default=30, metavar="MS")
    parser.add_argument("--parts", nargs="+", choices=("latencies", "losses", "mongodb"), default=("latencies", "losses", "mongodb"))
    options = parser.parse_args()
    sys.setswitchinterval(0.0002)  # otherwise a measured request waits 5 ms for another thread of this program
    pymongo.helpers._handle_exception = lambda: None  # PyMongo 3 prints a traceback when its pool meets a stopped server
    print("| | figure | at most |\n|---|--:|--:|")
    with tempfile.TemporaryDirectory(prefix="terrane-regions-") as work, contextlib.ExitStack() as ends:
        world = World(Site(options.terrane.resolve(), Path(work), Path(work), ends), options.round_trip)
        try:
            if {"latencies", "losses"} & set(options.parts):
                terrane = Terrane(world)
                if "latencies" in options.parts:
                    terrane.measure()
                for region, other in [("ap", "eu"), ("us", "eu"), ("eu", "us")] if "losses" in options.parts else []:
                    terrane.lose(region, other)
                for node in terrane.nodes.values():
                    node.kill()
            if "mongodb" in options.parts:
                lose_regions_of_mongodb(world)
        except BaseException:
            world.site.print_logs()
            raise
    print(f"missed: {missed}" if missed else "no figure is missed", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
