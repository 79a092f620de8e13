"""Measures what one database costs among 100 and among 10,000. Exits with 1 if it costs more than twice as much."""
import argparse
import concurrent.futures
import contextlib
import statistics
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests/production"))
from site_of_test import Cluster, Site  # noqa: E402

FEW = 100
PROBES = 150
MOST_RATIO = 2


def create(database: Any) -> None:
    database.orders.insert_one({"n": 1})
    database.orders.create_index("n")


STEPS: dict[str, Callable[[Any], object]] = {
    "create": create,
    "dbStats": lambda database: database.command("dbStats"),
    "drop": lambda database: database.client.drop_database(database.name),
}


def seconds(work: Callable[..., object], *arguments: Any) -> float:
    began = time.perf_counter()
    work(*arguments)
    return time.perf_counter() - began


def costs_among(client: Any, added: range) -> list[float]:
    """Adds these databases. Returns the median milliseconds of each step."""
    with concurrent.futures.ThreadPoolExecutor(8) as threads:
        list(threads.map(create, (client[f"tenant{number}"] for number in added)))
    rounds = [[seconds(step, client[f"probe{number}"]) for step in STEPS.values()] for number in range(PROBES)]
    return [1000 * statistics.median(times) for times in zip(*rounds)]


def measure(cluster: Cluster, databases: int) -> bool:
    client = cluster.mongo()
    few, many = costs_among(client, range(FEW)), costs_among(client, range(FEW, databases))
    print(f"| milliseconds | among {FEW} | among {databases:,} | ratio |\n|---|--:|--:|--:|")
    for name, before, after in zip(STEPS, few, many):
        print(f"| {name} | {before:.1f} | {after:.1f} | {after / before:.2f} |", flush=True)
    moved = next(int(shard["statistics"]["chunks"]) for shard in cluster.status()["shards"] if shard["name"] == "s2")
    print(f"\nThe drain of a shard with {moved:,} of them takes {seconds(cluster.run, 'shard', 'drain', 's2', '--wait'):.0f} s.")
    return all(after <= MOST_RATIO * before for before, after in zip(few, many))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", required=True, type=Path, metavar="PROGRAM", help="./dev bench --tenants gives it")
    parser.add_argument("--databases", type=int, default=10_000, help="default: 10000")
    arguments = parser.parse_args()
    if not FEW <= arguments.databases <= 100_000:
        parser.error(f"--databases must be {FEW} to 100000")
    with tempfile.TemporaryDirectory(prefix="terrane-tenants-") as work, contextlib.ExitStack() as ends:
        site = Site(arguments.terrane.resolve(), Path(work), Path(work), ends)
        within_limit = measure(Cluster(site, "--shards", "2", secured=False), arguments.databases)
    return 0 if within_limit else 1


if __name__ == "__main__":
    sys.exit(main())
