"""Sends one case to both servers in turns, and gives its cost and the verdict on its answers."""
import dataclasses
import time
from typing import Callable

from answers import EQUAL, Verdict, compare, worst
from operations import BARRIER
from servers import Command, Pair, Refusal, Server

ROUNDS = 3
LONG_SECONDS = 1.5  # a case that takes this long on both servers together runs only once
REFUSED = "MongoDB refuses"


@dataclasses.dataclass
class Result:
    suite: str
    name: str
    left_out: str = ""  # the reason
    refusal: str = ""  # MongoDB's if the case is left out, otherwise Terrane's
    verdict: Verdict = EQUAL
    rows: int = 0  # in MongoDB's compared answers
    repetitions: int = 0  # of all rounds
    terrane_us: float = 0  # CPU time of one repetition
    mongodb_us: float = 0
    seconds: float = 0  # by the wall clock, with setup and comparison
    repeating_seconds: float = 0

    @property
    def ratio(self) -> float | None:
        return self.terrane_us / self.mongodb_us if self.terrane_us and self.mongodb_us else None

    @property
    def fault(self) -> str:
        if self.refusal and not self.left_out:
            return f"Terrane refuses {self.refusal}"
        return self.verdict.detail if self.verdict.kind == "different" else ""

    def refused(self, pair: Pair, refusal: Refusal) -> None:
        self.refusal = str(refusal)
        self.left_out = REFUSED if refusal.server is pair.mongodb else ""
        self.terrane_us = self.mongodb_us = 0


class Pace:
    """Shares the time of a suite among its cases: what loading and comparing leave goes to repetitions."""

    def __init__(self, cases: int, suite_seconds: float, least: float, most: float, fixed: float | None) -> None:
        self._cases, self._suite_seconds = cases, suite_seconds
        self._least, self._most = (least, most) if fixed is None else (fixed, fixed)
        self._began = time.monotonic()
        self._done = 0
        self._other_seconds = 0.0

    def finished(self, result: Result) -> None:
        self._done += 1
        self._other_seconds += result.seconds - result.repeating_seconds

    def seconds(self) -> float:
        """For the repetitions of the next case, on both servers together."""
        share = (self._began + self._suite_seconds - time.monotonic()) / (self._cases - self._done)
        return min(max(share - self._other_seconds / max(self._done, 1), self._least), self._most)


def _cpu_us(server: Server, database: str, commands: list[Command], keep: Callable[[list[object]], object]) -> float:
    before = server.cpu_seconds()
    for command in commands:
        keep(server.run(database, command))
    return 1e6 * (server.cpu_seconds() - before)


def _showing_rows(command: Command) -> Command | None:
    """Most of mongo-perf's pipelines end by skipping all rows. Returns such a one without that end."""
    stages = command.get("pipeline", [])
    if len(stages) < 2 or stages[-1].get("$skip", 0) < 1e9:
        return None
    return {**command, "pipeline": [stage for stage in stages[:-1] if stage != BARRIER]}


def _judge(pair: Pair, database: str, command: Command, ours: list[object], theirs: list[object], result: Result) -> Verdict:
    showing = None if ours or theirs else _showing_rows(command)
    try:
        if showing:
            command = showing
            theirs, ours = (server.run(database, command) for server in pair.both)
        result.rows += len(theirs)
        return compare(command, ours, theirs, lambda query: pair.mongodb.run(database, query))
    except Refusal as refusal:
        if refusal.server is pair.terrane:
            raise
        return Verdict("not compared", "MongoDB refuses the query that shows the rows")


def measure(pair: Pair, database: str, repetition: Callable[[], list[Command]], seconds: float, result: Result) -> None:
    """Compares the answers of the first repetition, and repeats for about `seconds` on both servers together.

    The round with the middle ratio counts, so a checkpoint or a compaction does not decide a case. Raises Refusal.
    """
    commands = repetition()
    theirs: list[list[object]] = []
    ours: list[list[object]] = []
    began = time.monotonic()
    rounds = [(_cpu_us(pair.mongodb, database, commands, theirs.append), _cpu_us(pair.terrane, database, commands, ours.append))]
    each = time.monotonic() - began
    result.verdict = worst([_judge(pair, database, *answered, result) for answered in zip(commands, ours, theirs)])
    result.repetitions = 1
    if seconds and each < max(seconds, LONG_SECONDS):
        rounds, result.repetitions = [], 0
        deadline = time.monotonic() + seconds
        # The first repetition is cold, so a short round tells how many fit. It counts only if there is no time for more.
        count = 1
        while len(rounds) <= ROUNDS and (not rounds or time.monotonic() + each / 2 < deadline):
            commands = [command for _ in range(count) for command in repetition()]
            began = time.monotonic()
            their_us, our_us = (_cpu_us(server, database, commands, len) / count for server in pair.both)
            each = (time.monotonic() - began) / count
            rounds.append((their_us, our_us))
            result.repetitions += count
            count = max(1, int((deadline - time.monotonic()) / max(1, ROUNDS + 1 - len(rounds)) / each))
        rounds = rounds[-ROUNDS:]
        result.repeating_seconds = time.monotonic() - deadline + seconds
    result.mongodb_us, result.terrane_us = sorted(rounds, key=lambda costs: costs[1] / costs[0])[len(rounds) // 2]
