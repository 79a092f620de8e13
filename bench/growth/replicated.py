"""Three shards of three replicas become four and drain back, under a light load. Exits with 1 if a figure misses its bar.

CPU time and written bytes are what exceeds those of the requests. Their cost depends on the number of shards, so it is measured
before and after each step. A replica's writes are divided by the bytes that its shard has given or taken. The
background checks of the data are off, because a round may begin at any time, and then counts as a cost of the step.
"""
import argparse
import contextlib
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from shop import Figure, Shop, cpu_seconds, report, written_gb

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/production"))
from site_of_test import Cluster, Site  # noqa: E402

CALM = 4  # intervals without work
USUAL = 6  # intervals that measure the requests alone


class Growth:
    def __init__(self, site: Site, options: argparse.Namespace) -> None:
        site.environment["TERRANE_CHECK_RATE"] = "0"
        self._cluster = Cluster(site, "--shards", "3", "--replicas", "3", secured=False)
        self._cluster.run("settings", "set", "balancer.chunk_mb", str(max(round(50 * options.gigabytes), 1)))
        self._cluster.run("settings", "set", "balancer.fold_after_seconds", "0")
        self._shop = Shop(options.load, self._cluster.processes["p1"]["mongo_endpoint"], options.gigabytes)
        self._shop.fill(self._cluster.mongo(), is_hashed=True)
        self._longest = 300 + 120 * options.gigabytes
        self._await(lambda: True)
        self._usual = self._measure_usual()

    def _pids(self) -> dict[str, int]:
        processes = self._cluster.ask("cluster", "status")["processes"]
        return {process["name"]: int(process["pid"]) for process in processes if process.get("pid")}

    def _used(self) -> dict[str, tuple[float, float]]:
        return {name: (cpu_seconds(pid), written_gb(pid)) for name, pid in self._pids().items()}

    def _gigabytes(self) -> dict[str, float]:
        return {shard["name"]: int(shard.get("bytes", 0)) / 1e9 for shard in self._cluster.ask("balancer", "status")["shards"]}

    def _await(self, is_reached: Callable[[], bool]) -> tuple[float, int]:
        """Sends requests until the balancer rests. Returns the seconds until then, and the errors."""
        began, calm, took, errors = time.monotonic(), 0, 0.0, 0
        while calm < CALM:
            assert time.monotonic() < began + self._longest, "the balancer does not come to rest"
            errors += self._shop.interval().errors
            calm = calm + 1 if is_reached() and not self._cluster.status().get("active_migrations") else 0
            took = time.monotonic() - began if calm <= 1 else took
        return took, errors

    def _measure_usual(self) -> dict[str, tuple[float, float]]:
        """What each process uses in a second."""
        before, began = self._used(), time.monotonic()
        for _ in range(USUAL):
            self._shop.interval()
        seconds = time.monotonic() - began
        return {name: ((cpu - before[name][0]) / seconds, (gb - before[name][1]) / seconds) for name, (cpu, gb) in self._used().items()}

    def lookup_us(self) -> float:
        """CPU time of all servers, for a search by an index that asks every shard."""
        self._shop.interval(pause_ms=0, kinds=["read-email"])
        before = self._used()
        requests = sum(self._shop.interval(pause_ms=0, kinds=["read-email"]).requests for _ in range(2))
        return 1e6 * sum(cpu - before[name][0] for name, (cpu, _) in self._used().items()) / requests

    def step(self, title: str, command: list[str], is_reached: Callable[[float], bool]) -> list[Figure]:
        """`is_reached` gets the share of the fourth shard."""
        sizes = self._gigabytes()
        before, began = self._used(), time.monotonic()
        self._cluster.run(*command)
        took, errors = self._await(lambda: is_reached(self._gigabytes().get("s4", 0) / sum(sizes.values())))
        seconds, used = time.monotonic() - began, self._used()
        changes = {name: abs(size - sizes.get(name, 0)) for name, size in self._gigabytes().items()}
        moved = sum(size for name, size in changes.items() if name != "s4")
        earlier, self._usual = self._usual, self._measure_usual()
        extra = {name: [now[i] - before.get(name, (0, 0))[i] - took * earlier.get(name, (0, 0))[i]
                        - (seconds - took) * self._usual.get(name, (0, 0))[i] for i in (0, 1)] for name, now in used.items()}
        cpu = sum(figures[0] for figures in extra.values()) / moved
        written = max(figures[1] / max(changes.get(name[:2], moved), moved / 6) for name, figures in extra.items() if name[0] == "s")
        return [(errors == 0, f"{title}: {moved:.2f} GB in {took:.0f} s; {errors} errors"),
                (cpu <= 35, f"{title}: {cpu:.0f} CPU seconds of all servers for each GB"),
                (written <= 2, f"{title}: a replica has written at most {written:.1f} GB for each GB")]


def measure(site: Site, options: argparse.Namespace) -> list[Figure]:
    growth = Growth(site, options)
    loaded = growth.lookup_us()
    figures = growth.step("a fourth shard", ["shard", "add"], lambda share: share > 0.2)
    figures += growth.step("its drain", ["shard", "drain", "s4"], lambda share: share == 0)
    moved = growth.lookup_us()
    return [*figures, (moved <= 1.3 * loaded, f"a lookup costs {moved:.0f} µs, and {loaded:.0f} µs after the load")]


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench --fourth-shard", description=__doc__)
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--load", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--gigabytes", type=float, default=2, help="of orders; the disk needs 7 times as much")
    options = parser.parse_args()
    with contextlib.ExitStack() as ends:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="terrane-fourth-shard-")))
        figures = measure(Site(options.terrane.resolve(), work, work, ends), options)
    sys.exit(report(figures))


if __name__ == "__main__":
    main()
