"""The section `copies`. The chunks pass through new shards, so that no shard has the remains of an earlier state:

s1 is loaded directly. s2 gets the chunks by moves, and stays unfolded. s3 gets them from s2, and folds them. s4 takes s3's.
"""
import dataclasses
import time

from database import Layout
from options import Options
from process import Meter, Process
from query_costs import Cost, query_costs
from report import Report
from shop_orders import create_indexes
from terrane_database import Terrane

MOST_CPU = 2
MOST_READS = 3
MOST_DRAIN = 2
SMALLEST_FOLD = 7  # copies
CHUNKS_IN_A_COPY = 8  # 2 TB end in 32 copies; so do 256 chunks
MOVES_AT_ONCE = 8
LEFT_AFTER_CLEANUP = 0.1  # of the source's tables
LONGEST_SECONDS = 900
# Background checks would add their reads and CPU time to those of the queries.
LAYOUT = Layout(shards=1, cache_mib=32, shard_flags=("--check-rate", "0"))


@dataclasses.dataclass(frozen=True)
class DrainCost:
    cpu_seconds: float
    written_mb: float


class Journey:
    """The orders on their way from shard to shard."""

    def __init__(self, terrane: Terrane, report: Report, chunks: int) -> None:
        self._terrane, self._report, self._shard = terrane, report, "s1"
        self._orders = terrane.options.orders or 64_000
        self._borders: set[int] = set()
        self.can_fold = "balancer.fold" in terrane.cli("settings", "list")
        if self.can_fold:
            terrane.cli("settings", "set", "balancer.fold", "off")
        for setting in "balancer.moves_per_shard", "migration.moves_per_shard":
            terrane.cli("settings", "set", setting, MOVES_AT_ONCE)
        terrane.shard_orders()
        self.split(chunks)
        terrane.orders.key_bytes = 800
        self._loaded_mb = terrane.orders.add(self._orders).inserted_bytes / 1e6
        create_indexes(terrane.db.orders)
        terrane.db.orders.create_index("email")
        terrane.settle()

    @property
    def _owner(self) -> Process:
        return self._terrane.shards[self._shard][0]

    def split(self, chunks: int) -> None:
        for border in sorted({self._orders * number // chunks for number in range(1, chunks)} - self._borders):
            self._terrane.client.admin.command("split", "shop.orders", middle={"_id": border})
            self._borders.add(border)

    def costs(self, state: str) -> dict[str, Cost]:
        copies = self._terrane.copies_of_orders()
        self._report.note(self._terrane, f"{state}: {len(self._borders) + 1} chunks; copies: {copies}; {self._loaded_mb:.0f} MB")
        costs = query_costs(self._terrane, self._owner, self._terrane.options.seconds or 1)
        for name, cost in costs.items():
            self._report.figure(self._terrane, f"{state}: {name}", cost.cpu_us, "us of CPU time", f"{cost.reads:.1f} disk reads")
        return costs

    def move_on(self) -> None:
        self._await_drain(self._terrane.add_shard())
        self._terrane.settle()

    def measure_drain(self, state: str) -> DrainCost:
        """Counts source and target, until the source has given back its space."""
        terrane, source, target = self._terrane, self._owner, self._terrane.add_shard()
        tables, began = source.table_bytes(), time.monotonic()
        meters = Meter(source), Meter(terrane.shards[target][0])
        self._await_drain(target)
        terrane.until("the source to delete its tables", lambda: source.table_bytes() <= LEFT_AFTER_CLEANUP * tables, LONGEST_SECONDS)
        terrane.settle()
        left, arrived = (meter.read() for meter in meters)
        cost = DrainCost((left.cpu_us + arrived.cpu_us) / 1e6, (left.written_bytes + arrived.written_bytes) / 1e6)
        self._report.figure(terrane, f"drain, {state}", cost.cpu_seconds, "s of CPU time",
                            f"the source {left.cpu_us / 1e6:.1f}; it took {time.monotonic() - began:.0f} s")
        self._report.figure(terrane, f"drain, {state}", cost.written_mb, "MB written", f"the source {left.written_bytes / 1e6:.0f}")
        return cost

    def _await_drain(self, target: str) -> None:
        terrane = self._terrane
        terrane.until("the start of the drain", lambda: terrane.cli("shard", "drain", self._shard, "--unpin"), seconds=30, pause=0.5)
        terrane.until("the drain", lambda: terrane.owners() == {target} and not terrane.moves("--active"), LONGEST_SECONDS, pause=0.5)
        self._shard = target

    def fold(self) -> None:
        terrane, meter, began = self._terrane, Meter(self._owner), time.monotonic()
        terrane.cli("settings", "set", "balancer.fold_after_seconds", 1)
        terrane.cli("settings", "set", "balancer.fold", "on")
        terrane.until("the folds", lambda: not terrane.moves("--active") and terrane.copies_of_orders() < SMALLEST_FOLD
                      and not terrane.moves("--active"), LONGEST_SECONDS, pause=1)
        terrane.cli("settings", "set", "balancer.fold", "off")
        terrane.settle(window_seconds=2)
        used = meter.read()
        self._report.figure(terrane, "settling", used.written_bytes / 1e6, "MB written",
                            f"{used.written_bytes / 1e6 / self._loaded_mb:.1f} for each byte of documents; "
                            f"{used.cpu_us / 1e6:.1f} s of CPU time; it took {time.monotonic() - began:.0f} s")


def copies(options: Options, report: Report) -> None:
    """A shard that got 256 chunks by moves, against one that was loaded directly: queries, settling, drains. Only Terrane."""
    chunks = options.chunks or 256
    with Terrane(options, LAYOUT) as terrane:
        journey = Journey(terrane, report, chunks)
        direct = journey.costs("loaded directly")
        journey.move_on()
        journey.costs("unfolded")
        unfolded_drain = journey.measure_drain("unfolded")
        if journey.can_fold:
            journey.fold()
            for name, cost in journey.costs("settled").items():
                report.at_most(MOST_CPU, f"settled: {name}", cost.cpu_us, direct[name].cpu_us, "us")
                report.at_most(MOST_READS, f"settled: {name}", cost.reads, direct[name].reads, "reads")
            folded_drain = journey.measure_drain("folded")
            report.at_most(MOST_DRAIN, "drain, folded", folded_drain.cpu_seconds, unfolded_drain.cpu_seconds, "s of CPU time")
            report.at_most(MOST_DRAIN, "drain, folded", folded_drain.written_mb, unfolded_drain.written_mb, "MB written")
        else:
            report.fail("these programs cannot fold: they lack the setting balancer.fold")
    with Terrane(options, LAYOUT) as terrane:
        journey = Journey(terrane, report, chunks // CHUNKS_IN_A_COPY)
        journey.move_on()
        journey.split(chunks)
        for name, cost in journey.costs("as with 2 TB").items():
            report.note(terrane, f"as with 2 TB: {name}: {cost.cpu_us / direct[name].cpu_us:.2f} times the CPU time and "
                                 f"{cost.reads / direct[name].reads:.2f} times the disk reads of a shard that was loaded directly")
