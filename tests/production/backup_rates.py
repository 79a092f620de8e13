#!/usr/bin/python3
"""Backups into MinIO and their restores: the bytes that pass through command and proxy, four shards beside one at the same rate
each, and a restore beside a move. `./dev bench --backups` runs it. It needs root."""
import argparse
import contextlib
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from outside_servers import start_minio
from site_of_test import Cluster, Site

# The command and the proxy run in this group, and nftables counts the bytes of their connections.
COUNTED = ("setpriv", "--regid=4242", "--clear-groups")
RULES = """table ip counts {
  counter passed {}
  chain out { type filter hook output priority 0; meta skgid 4242 ct mark set 1; ct mark 1 counter name passed; }
}"""
missed: list[str] = []


def report(what: str, figure: float, holds: bool, bar: str) -> None:
    print(f"| {what} | {figure:.3f} | {bar} |", flush=True)
    if not holds:
        missed.append(what)


def passed_bytes() -> int:
    listed = subprocess.check_output(["nft", "--json", "reset", "counter", "counts", "passed"])
    return int(json.loads(listed)["nftables"][-1]["counter"]["bytes"])


def seconds_of(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def run_counted(cluster: Cluster, *words: str) -> None:
    done = cluster.site.attempt(*words, "--dir", str(cluster.directory), before=COUNTED)
    assert done.returncode == 0 and "warning" not in done.stderr, done.stdout + done.stderr


def write_orders(file: Path, megabytes: int) -> None:
    """About 1 kB each. Compression leaves about a half."""
    dice = random.Random(1)
    with file.open("w") as lines:
        for number in range(1000 * megabytes):
            order = {"_id": number, "customer": dice.randrange(10**6), "state": "shipped", "text": dice.randbytes(470).hex()}
            print(json.dumps(order), file=lines)


def filled(site: Site, name: str, shards: int, chunks: int, replicas: int = 1) -> Cluster:
    cluster = Cluster(site, "--shards", str(shards), "--replicas", str(replicas), name=name, secured=False)
    cluster.run("balancer", "off")
    run_counted(cluster, "cluster", "restart", "p1")
    cluster.run("collection", "create", "shop.orders", "--chunks", str(chunks))
    cluster.run("import", "--collection", "shop.orders", "orders.ndjson")
    return cluster


def compare_shards(site: Site, rate: str) -> None:
    times: dict[tuple[str, int], float] = {}
    for shards in (1, 4):
        cluster, place = filled(site, f"shards-{shards}", shards, 16), f"s3://bucket/{shards}"
        for name, command in ("backup", ["backup", "create"]), ("restore", ["restore"]):
            if name == "restore":
                cluster.run("collection", "drop", "shop.orders")
            passed_bytes()
            times[name, shards] = seconds_of(lambda: run_counted(cluster, *command, place, "--max-rate", rate))
            share = 100 * passed_bytes() / int(json.loads(site.run("backup", "list", place, "--json"))["bases"][0]["stored_bytes"])
            report(f"{name} with {shards} shards, {times[name, shards]:.1f} s: % of the stored bytes through command and proxy", share,
                   share < 1, "under 1")
        if shards == 4:
            run_counted(cluster, "backup", "create", "s3://bucket/through", "--through-command")
            print(f"| to check the count: MB with --through-command | {passed_bytes() / 1e6:.0f} | |")
        cluster.run("cluster", "stop")
    for name in ("backup", "restore"):
        ratio = times[name, 1] / times[name, 4]
        report(f"{name} at {rate} for each shard: four shards are so many times as fast as one", ratio, ratio >= 3, "at least 3")


def compare_with_move(site: Site, replicas: int) -> None:
    """One chunk, so that both fill one shard."""
    cluster, place = filled(site, f"replicas-{replicas}", 2, 1, replicas), f"s3://bucket/replicas-{replicas}"
    backup = seconds_of(lambda: cluster.run("backup", "create", place))
    moves, restores = [], []
    for _ in range(3):
        cluster.run("collection", "drop", "shop.orders")
        restores.append(seconds_of(lambda: cluster.run("restore", place)))
        moves.append(seconds_of(lambda: cluster.move("shop.orders")))
    restore, move = statistics.median(restores), statistics.median(moves)
    report(f"{replicas} replicas: a restore, {restore:.1f} s, beside a move, {move:.1f} s; the backup took {backup:.1f} s", restore / move,
           restore / move <= 1.3, "at most 1.3")
    cluster.run("cluster", "stop")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", type=Path, required=True)
    parser.add_argument("--megabytes", type=int, default=300)
    parser.add_argument("--rate", default="5MB", help="of each shard, where four are compared with one")
    parser.add_argument("--parts", nargs="+", choices=("shards", "move"), default=("shards", "move"))
    options = parser.parse_args()
    if not os.environ.get("TERRANE_OWN_NETWORK"):
        return subprocess.call(["unshare", "--net", sys.executable, "-B", *sys.argv], env={**os.environ, "TERRANE_OWN_NETWORK": "1"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["nft", "-f", "-"], input=RULES, text=True, check=True)
    print("| | figure | bar |\n|---|--:|---|")
    with tempfile.TemporaryDirectory(prefix="terrane-backups-") as work, contextlib.ExitStack() as ends:
        site = Site(options.terrane.resolve(), Path(work), Path(work), ends)
        start_minio(site)
        write_orders(site.work / "orders.ndjson", options.megabytes)
        if "shards" in options.parts:
            compare_shards(site, options.rate)
        for replicas in (1, 3) if "move" in options.parts else ():
            compare_with_move(site, replicas)
    print(f"missed: {missed}" if missed else "no figure is missed")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
