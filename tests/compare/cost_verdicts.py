"""Says what the CPU times of a case mean, and makes a finding small. It starts no server."""
import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace

from cost_cases import DIMENSIONS, CostCase, Sizes
from shrinker import shorter, simpler_values
from values import text

TERRANE, MONGODB = "Terrane", "MongoDB"
CLIFF, REFUSAL, COSTLY = "cliff", "refusal", "costly"
# Less is within the noise of the clock, and of a server's background work.
LEAST_MS = 3.0
# Added to each time in a ratio. Or else a server that answers trivial requests quickly would seem to grow faster.
NOISE_MS = 0.3
SUSPECT_GROWTH, CLIFF_GROWTH, CLIFF_RATIO, COSTLY_RATIO = 2, 3, 2, 5
REPEATS, MOST_ATTEMPTS = 3, 40

# The CPU time in ms for which a server runs the case once. A text is its error. NaN: the run says nothing about the cost.
Outcome = float | str
Run = Callable[[str, CostCase, Sizes], Outcome]


@dataclass(frozen=True)
class Times:
    """At the small and at the large size of a dimension. NaN: not measured."""
    terrane: tuple[float, float]
    mongodb: tuple[float, float]
    refusal: str = ""  # Terrane's error at the large size

    def ratio(self, size: int) -> float:
        return (self.terrane[size] + NOISE_MS) / (self.mongodb[size] + NOISE_MS)

    def is_dear(self, size: int, ratio: float) -> bool:
        return self.terrane[size] >= LEAST_MS and self.ratio(size) > ratio

    @property
    def worst(self) -> float:
        return max((self.ratio(size) for size in (0, 1) if self.is_dear(size, 1)), default=1)

    @property
    def verdict(self) -> str | None:
        if self.refusal and not math.isnan(self.mongodb[1]):
            return REFUSAL
        if self.is_dear(1, CLIFF_RATIO) and self.ratio(1) > CLIFF_GROWTH * self.ratio(0):
            return CLIFF
        return COSTLY if any(self.terrane[size] >= LEAST_MS and self.terrane[size] > COSTLY_RATIO * self.mongodb[size]
                             for size in (0, 1)) else None

    @property
    def is_suspect(self) -> bool:
        """After one run. It asks for less growth, because noise at the small size can hide some."""
        return self.verdict is not None or self.is_dear(1, CLIFF_RATIO) and self.ratio(1) > SUSPECT_GROWTH * self.ratio(0)


@dataclass
class Finding:
    case: CostCase
    dimension: str
    times: Times
    similar: int = 0

    def explains(self, other: "Finding") -> bool:
        """A much higher cost may have another cause."""
        same = (self.dimension, self.times.verdict) == (other.dimension, other.times.verdict)
        return same and self.case.features <= other.case.features and other.times.worst < 2 * self.times.worst

    def report(self) -> str:
        def both(times: tuple[float, float]) -> str:
            return " and ".join("?" if math.isnan(one) else f"{one:.1f}" for one in times)

        case, times = self.case, self.times
        where = ", in a time series" * case.time_series + ", in a transaction" * case.in_transaction
        return "\n".join([
            f"  {DIMENSIONS[self.dimension].text}{where}: Terrane {both(times.terrane)} ms, MongoDB {both(times.mongodb)} ms"
            + f"; {self.similar} similar cases" * (self.similar > 0), f"    {text(case.command)}",
            *(f"    index {text({name: part for name, part in index.items() if name != 'name'})}" for index in case.indexes),
            *[f"    {times.refusal}"] * bool(times.refusal)])


def _smaller_commands(case: CostCase) -> Iterator[CostCase]:
    if case.in_transaction:
        yield replace(case, in_transaction=False)
    if "update" in case.command:  # another change might spoil the collection
        yield from map(case.with_filter, simpler_values(case.command["updates"][0]["q"]))
    elif "insert" not in case.command:
        verb = next(iter(case.command))
        yield from (replace(case, command=command) for command in simpler_values(case.command) if verb in command)


def _fewer_indexes(case: CostCase) -> Iterator[CostCase]:
    return (replace(case, indexes=indexes) for indexes in shorter(case.indexes))


@dataclass
class Hunt:
    run: Run
    findings: list[Finding] = field(default_factory=list)
    cases: int = 0
    failed: int = 0  # Terrane has answered with an error at a small size

    def _least(self, server: str, case: CostCase, sizes: Sizes, repeats: int) -> Outcome:
        """Background work only ever adds time."""
        least = math.inf
        for _ in range(repeats):
            outcome = self.run(server, case, sizes)
            if isinstance(outcome, str) or math.isnan(outcome):
                return outcome
            least = min(least, outcome)
        return least

    def _both_sizes(self, server: str, case: CostCase, name: str, repeats: int) -> tuple[Outcome, Outcome]:
        dimension = DIMENSIONS[name]
        small = self._least(server, case, dimension.small, repeats)
        if not isinstance(small, str) and small > case.most_ms(name) and repeats == 1:
            small = self._least(server, case, dimension.small, 2)
        is_cheap = not isinstance(small, str) and small <= case.most_ms(name)
        return small, self._least(server, case, dimension.large, repeats) if is_cheap else math.nan

    def measure(self, case: CostCase, dimension: str, repeats: int) -> Times | None:
        """None: Terrane does not answer even at the small size. ./dev compare without --cliffs is for that."""
        def numbers(small: Outcome, large: Outcome) -> tuple[float, float]:
            return math.nan if isinstance(small, str) else small, math.nan if isinstance(large, str) else large

        small, large = self._both_sizes(TERRANE, case, dimension, repeats)
        if isinstance(small, str):
            return None
        matters = isinstance(large, str) or small >= LEAST_MS or large >= LEAST_MS
        theirs = self._both_sizes(MONGODB, case, dimension, repeats) if matters else (math.nan, math.nan)
        return Times(numbers(small, large), numbers(*theirs), large if isinstance(large, str) else "")

    def _again(self, found: Finding, case: CostCase, repeats: int) -> Finding | None:
        """With a much lower cost, the case has lost its cause and shows another one."""
        times = self.measure(case, found.dimension, repeats)
        holds = times and times.verdict == found.times.verdict and times.worst >= found.times.worst / 2
        return Finding(case, found.dimension, times) if times and holds else None

    def shrink(self, found: Finding) -> Finding:
        small, tried = found, {text(vars(found.case))}
        for candidates in _smaller_commands, _fewer_indexes:
            limit, waiting = len(tried) + MOST_ATTEMPTS, candidates(small.case)
            while len(tried) < limit and (case := next(waiting, None)):
                if (line := text(vars(case))) not in tried:
                    tried.add(line)
                    if self._again(found, case, 1) and (smaller := self._again(found, case, 2)):
                        small, waiting = smaller, candidates(case)
        return small

    def confirmed(self, case: CostCase, dimension: str) -> Finding | None:
        """Two measurements with repeats must agree."""
        times = self.measure(case, dimension, REPEATS)
        return self._again(Finding(case, dimension, times), case, REPEATS) if times and times.verdict else None

    def _is_known(self, found: Finding) -> bool:
        known = next((one for one in self.findings if one.explains(found)), None)
        if known:
            known.similar += 1
        return known is not None

    def examine(self, case: CostCase) -> None:
        self.cases += 1
        for dimension in case.dimensions:
            times = self.measure(case, dimension, 1)
            if times is None:
                self.failed += 1
                return
            if not times.is_suspect or self._is_known(Finding(case, dimension, times)):
                continue
            if (found := self.confirmed(case, dimension)) and not self._is_known(found) and not self._is_known(found := self.shrink(found)):
                self.findings.append(found)

    def of_kind(self, *verdicts: str) -> list[Finding]:
        return sorted((one for one in self.findings if one.times.verdict in verdicts), key=lambda one: -one.times.worst)

    def report(self) -> str:
        titles = {CLIFF: "cost grows faster than on MongoDB", REFUSAL: "refused only at the large size",
                  COSTLY: f"cost above {COSTLY_RATIO} times MongoDB's"}
        lines = []
        for verdict, title in titles.items():
            lines += [f"{title}: {len(self.of_kind(verdict))}", *(one.report() for one in self.of_kind(verdict))]
        return "\n".join([*lines, f"{self.cases} cases, of which {self.failed} ended with an error"])
