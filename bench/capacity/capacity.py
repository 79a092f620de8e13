"""How many requests would N machines serve, beside one? The balancer places the data while a mix of requests runs.

One machine runs a shard and a proxy. N machines run a shard each and share the proxy's work evenly, so the busiest shard
limits them. The gain is calculated from CPU times. Exits with 1 if a figure misses its bar.
"""
import argparse
import contextlib
import re
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/production"))
from application import COLLECTIONS, ROWS, Row, insert, mix, pop_job  # noqa: E402
from cpu_meter import Cost, CpuMeter  # noqa: E402
from site_of_test import Cluster, Site  # noqa: E402

LOWER_THRESHOLDS = {"least_mb": "1", "least_requests_per_s": "50", "rest_seconds": "10"}
SECONDS_TO_SETTLE = 45
MOST_SECONDS_TO_PLACE = 600
MOST_ERROR_OF_PREDICTION = 0.25


def let_the_balancer_place(cluster: Cluster, meter: CpuMeter) -> dict[str, float]:
    """Runs the mix and a queue until the balancer rests. Returns the gains that it predicts for the mix's collections."""
    for name, value in LOWER_THRESHOLDS.items():
        cluster.run("settings", "set", f"balancer.{name}", value)
    all_rows, history = mix(), ""
    began = changed = time.monotonic()
    while (now := time.monotonic()) < min(changed + SECONDS_TO_SETTLE, began + MOST_SECONDS_TO_PLACE):
        jobs = [command for _ in range(100) for command in (insert("jobs"), pop_job())]
        meter.send(meter.encode("app", [all_rows.make() for _ in range(all_rows.requests)] + jobs))
        if history != (history := repr(cluster.ask("balancer", "history", "--limit", "500"))):
            changed = now
    print(f"The balancer has placed the data in {changed - began:.0f} s:\n\n{cluster.run('collection', 'list')}")
    predictions = {}
    for name in sorted({row.collection() for row in ROWS.values() if row.share}):
        explanation = " ".join(cluster.run("balancer", "explain", f"app.{name}").split())
        if found := re.search(r"With the spread, \d+ machines serve ([\d.]+)", explanation):
            predictions[name] = float(found[1])
    cluster.run("balancer", "off")
    return predictions


def copy_unsharded(source: Any, target: Any) -> None:
    for name, collection in COLLECTIONS.items():
        collection.create_indexes(target[name])
        target[name].insert_many(list(source[name].find()))


def gain_of(meter: CpuMeter, name: str, row: Row, rounds: int) -> float:
    costs = [[meter.measure(database, [row.make() for _ in range(row.requests)]) for database in ("whole", "app")] for _ in range(rounds)]
    whole, placed = (Cost._make(statistics.median(figures) for figures in zip(*of_database)) for of_database in zip(*costs))
    gain = whole.microseconds / placed.busiest_machine
    print(f"| {name} | {whole.microseconds:.0f} | {placed.microseconds:.0f} | {placed.shard_requests:.1f} | {placed.busiest_share:.0%} "
          f"| {gain:.1f} | {whole.microseconds / whole.busiest_machine:.1f} |", flush=True)
    return gain


def measure(cluster: Cluster, shards: int, rounds: int) -> list[str]:
    """Returns the bars that are missed."""
    client, meter = cluster.mongo(), CpuMeter(cluster)
    for name, collection in COLLECTIONS.items():
        collection.create_indexes(client.app[name])
        client.app[name].insert_many(map(collection.make, range(collection.documents)))
    predictions = let_the_balancer_place(cluster, meter)
    copy_unsharded(client.app, client.whole)
    meter.learn_idle_rates()
    print("| request | µs, unsharded | µs, as placed | shard requests | busiest shard | gain | gain without spreads |")
    print("|---|" + "--:|" * 6)
    misses = [f"{name} gains less than 1" for name, row in ROWS.items()
              if gain_of(meter, name, row, rounds) < 1 and (row.share or row.make is pop_job)]
    if gain_of(meter, "mix", mix(), rounds) < shards / 2:
        misses.append(f"the mix gains less than {shards / 2:g}")
    for name in sorted({row.collection() for row in ROWS.values() if row.share}):
        predicted = predictions.get(name, 0)
        gain = gain_of(meter, f"mix of {name}, predicted gain {predicted}", mix(name), rounds)
        if abs(predicted - gain) > MOST_ERROR_OF_PREDICTION * gain:
            misses.append(f"the prediction for {name} is off by more than a quarter")
    return misses


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", required=True, type=Path, metavar="PROGRAM", help="./dev bench --capacity gives it")
    parser.add_argument("--shards", type=int, choices=range(2, 17), metavar="2..16", default=8, help="default: 8")
    parser.add_argument("--rounds", type=int, choices=range(1, 10), metavar="1..9", default=3, help="default: 3")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="terrane-capacity-") as work, contextlib.ExitStack() as ends:
        site = Site(arguments.terrane.resolve(), Path(work), Path(work), ends)
        # All processes share one machine here, so requests wait long. Checks of the disk would count as their time.
        site.environment.update(TERRANE_MAX_QUEUE_TIME="0ms", TERRANE_SLOW_REQUEST="0ms", TERRANE_CHECK_RATE="0")
        misses = measure(Cluster(site, "--shards", str(arguments.shards), secured=False), arguments.shards, arguments.rounds)
    for miss in misses:
        print(f"Missed: {miss}.")
    return 1 if misses else 0


if __name__ == "__main__":
    sys.exit(main())
