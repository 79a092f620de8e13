#!/usr/bin/python3
"""Long trials of the cutover from MongoDB. Each fails if a document is lost or differs, and prints its figures."""
import argparse
import contextlib
import json
import os
import random
import statistics
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

import pymongo
from parse_trial import move_parse_server
from rig import Rig, differences, wait_for
from switches import STEPS_OF_BACK, STEPS_OF_SWITCH, Switches
from writers import Batches, Churn, Counters, Threads, Transfers, fill_orders

LONG = 1800


def make_rig(options: argparse.Namespace, cleanup: contextlib.ExitStack, cluster: bool) -> Rig:
    return Rig(str(options.terrane.resolve()), cleanup, cluster=cluster, replicas=options.replicas, cache_gb=1,
               shards=2 if options.sharded else 0)


def fail_over_mongodb(rig: Rig) -> None:
    members = rig.servers.members[random.choice([name for name in rig.servers.members if name not in ("mongos", "config")])]
    wait_for(lambda: any(member.command("hello")["isWritablePrimary"] for member in members), "a primary", LONG)
    primary = next(member for member in members if member.command("hello")["isWritablePrimary"])
    primary.kill()
    others = [member for member in members if member is not primary]
    wait_for(lambda: not others or any(member.command("hello")["isWritablePrimary"] for member in others), "an election", LONG)
    primary.start()
    primary.await_hello(lambda hello: bool(hello["isWritablePrimary"] or hello["secondary"]))


def fail_over_terrane(rig: Rig) -> None:
    processes = {one["endpoint"]: one["name"] for one in json.loads(rig.run("cluster", "status", "--json").stdout)["processes"]}
    shards = json.loads(rig.run("status", "--json", code=None).stdout)["shards"]
    leader = processes[max(shards, key=lambda shard: int(shard["statistics"]["documents"]))["leader_endpoint"]]
    stored = rig.state()["stored_ms"]
    rig.run("cluster", "kill", leader)
    wait_for(lambda: rig.state()["stored_ms"] > stored + 2000, "the tool to go on", LONG)
    rig.run("cluster", "restart", leader)


def faults(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
    rig = make_rig(options, cleanup, cluster=True)
    fill_orders(rig.root, options.documents, options.sharded)
    rig.write_plan()
    churn = Churn(rig.source, options.documents, rate=options.rate)
    cleanup.callback(churn.end)
    moves = 0

    def move_chunk(_: int) -> None:
        nonlocal moves
        with contextlib.suppress(pymongo.errors.PyMongoError):
            rig.root.admin.command("moveChunk", "shop.orders", find={"customer": 9950}, to=f"s{1 + moves % 2}")
            moves += 1
        time.sleep(2)
    mover = Threads(1 if options.sharded else 0, move_chunk)
    cleanup.callback(mover.end)
    kills_in_copy, start = 0, time.monotonic()
    for kill in range(options.kills):
        stored = rig.state().get("stored_ms", 0)
        rig.start()
        wait_for(lambda: rig.state().get("stored_ms", 0) > stored, "the tool to begin", LONG)
        if kill % 10 == 7:
            fail_over_mongodb(rig)
        if kill % 10 == 9:
            fail_over_terrane(rig)
        if kill % 10 == 4:
            rig.root.shop.seats.create_index([(f"extra{kill}", 1), ("seat", 1)], unique=True)
            rig.root.shop.orders.create_index(f"extra{kill}", sparse=True)
        time.sleep(random.uniform(0, 2))
        kills_in_copy += any(one["step"] != 2 for one in rig.state()["collections"])
        rig.stop(kill=True)
    rig.start()
    rig.await_ready(LONG)
    mover.end()
    churn.end()
    rig.await_ready(LONG)
    found = differences(rig.root, rig.admin)
    print(f"{rig.root.shop.orders.count_documents({})} orders, {options.kills} kills ({kills_in_copy} during the copy), "
          f"{len(range(7, options.kills, 10))} + {len(range(9, options.kills, 10))} failovers, {moves} moves, {dict(churn.done)}, "
          f"{len(churn.errors)} failed writes, {time.monotonic() - start:.0f} s: {len(found)} differences")
    assert not found, "\n".join([*found, rig.log()])


def switches(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
    rig = make_rig(options, cleanup, cluster=True)
    fill_orders(rig.root, 10_000, options.sharded)
    Counters.prepare(rig)
    sides = Switches(rig)
    rig.start()
    rig.await_ready(LONG)
    runs: dict[str, list[Any]] = {"without kills": [None] * 10, "with kills": list(zip(STEPS_OF_SWITCH, STEPS_OF_BACK))}
    for name, all_steps in runs.items():
        writers = Counters(rig)
        cleanup.callback(writers.end)
        writers.await_writes("mongodb")
        rig.root.shop.log.delete_many({})
        transfers = Transfers(rig, options.transactions)
        cleanup.callback(transfers.end)
        for steps in all_steps:
            sides.there_and_back(writers, steps)
        transfers.end()
        writers.check(rig)
        transfers.check(rig)
        for side in ("terrane", "mongodb"):
            pauses = writers.pauses(side)
            assert len(pauses) == len(all_steps), f"the writes have changed sides {len(pauses)} times"
            print(f"{name}, {len(pauses)} times to {side}: no writes for p50 {statistics.median(pauses):.2f} s, "
                  f"longest {max(pauses):.2f} s; {len(writers.acknowledged)} writes")


def peak_memory_mb(rig: Rig) -> float:
    assert rig.tool is not None
    return int(Path(f"/proc/{rig.tool.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def first_copy(rig: Rig) -> tuple[float, float]:
    rig.write_plan()
    start = time.monotonic()
    rig.start()
    rig.await_ready(LONG)
    return time.monotonic() - start, peak_memory_mb(rig)


def dump_and_restore(rig: Rig, other: Rig) -> float:
    start = time.monotonic()
    tools = Path(os.environ["TERRANE_MONGO_TOOLS"])
    with subprocess.Popen([tools / "mongodump", "--quiet", "--uri", rig.servers.uri, "--db", "shop", "--archive"],
                          stdout=subprocess.PIPE) as dump:
        subprocess.run([tools / "mongorestore", "--quiet", "--uri", other.servers.uri, "--archive"], stdin=dump.stdout, check=True)
    seconds = time.monotonic() - start
    assert other.root.shop.orders.count_documents({}) == rig.root.shop.orders.count_documents({})
    return seconds


def rate_of(rig: Rig, load: type[Churn], documents: int, rate: float | None, seconds: float, lags: list[float]) -> float:
    """The lag is the time until Terrane shows a document that MongoDB has acknowledged."""
    churn = load(rig.source, documents, rate, threads=16)
    start = time.monotonic()
    while rig.tool is not None and time.monotonic() < start + seconds:
        written = rig.source.shop.log.insert_one({}).inserted_id
        acknowledged = time.monotonic()
        wait_for(lambda: rig.admin.shop.log.find_one({"_id": written}), "a document in Terrane", LONG)
        lags.append(time.monotonic() - acknowledged)
        time.sleep(random.uniform(0, 0.2))
    threading.Event().wait(start + seconds - time.monotonic())
    churn.end()
    return sum(churn.done.values()) / (time.monotonic() - start)


def speed(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
    for documents in (options.documents // 10, options.documents):
        with contextlib.ExitStack() as servers:
            rig = make_rig(options, servers, cluster=False)
            fill_orders(rig.root, documents, options.sharded)
            with contextlib.ExitStack() as peer:
                theirs = dump_and_restore(rig, Rig(rig.program, peer, cache_gb=1))
            ours, memory = first_copy(rig)
            print(f"{documents} documents: first copy with indexes {ours:.1f} s, mongodump | mongorestore {theirs:.1f} s, "
                  f"{theirs / ours:.2f} times as fast; the tool's peak memory {memory:.0f} MB")
            for load in (Churn, Batches) if documents == options.documents else ():
                rig.stop()
                lags: list[float] = []
                peak = rate_of(rig, load, documents, None, 10, lags)
                rig.start()
                rig.await_ready(LONG)
                rate = rate_of(rig, load, documents, peak / 2, 30, lags)
                print(f"{rate:.0f} {'batches' if load is Batches else 'requests'} a second, of a peak of {peak:.0f} without the tool: "
                      f"lag p50 {statistics.median(lags):.2f} s, longest {max(lags):.2f} s")
            rig.await_ready(LONG)
            assert "no differences" in rig.cutover("compare")


def parse(options: argparse.Namespace, cleanup: contextlib.ExitStack) -> None:
    move_parse_server(make_rig(options, cleanup, cluster=True), options.packages.resolve())


TRIALS: dict[str, Any] = {"faults": faults, "switches": switches, "speed": speed, "parse": parse}


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --cutover", description=__doc__)
    parser.add_argument("trial", choices=TRIALS)
    parser.add_argument("--sharded", action="store_true", help="two shards whose chunks move, instead of a replica set")
    parser.add_argument("--replicas", type=int, default=3, help="of each replica set of MongoDB (default 3)")
    parser.add_argument("--documents", type=int, default=1_000_000)
    parser.add_argument("--kills", type=int, default=30, help="of the tool in `faults`; each ten bring a failover on each side")
    parser.add_argument("--rate", type=float, default=100, help="changes a second in `faults` (default 100)")
    parser.add_argument("--transactions", type=int, default=1, help="further writers in `switches`, with transactions (default 1)")
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--packages", type=Path, help=argparse.SUPPRESS)  # what tests/applications/install.sh has filled
    options = parser.parse_args()
    with contextlib.ExitStack() as cleanup:
        TRIALS[options.trial](options, cleanup)


if __name__ == "__main__":
    main()
