"""Prints each figure as soon as it is known, and judges it. At the end it repeats the comparisons as a table."""
import math
import sys

from database import Database
from load_generator import Outcome
from terrane_database import Terrane


def _text(value: float, unit: str) -> str:
    digits = 0 if value >= 100 or value == round(value) else 1 if value >= 10 else 2 if value >= 0.1 else 3
    return f"{value:,.{digits}f} {unit}"


def _ratio(dividend: float, divisor: float) -> float:
    return dividend / divisor if divisor else math.inf if dividend else 1


class Report:
    def __init__(self) -> None:
        self.failures: list[str] = []
        self._section = ""
        self._ours: dict[str, float] = {}
        self._rows: list[str] = []

    def begin(self, section: str) -> None:
        self._section, self._ours = section, {}
        print(f"\n== {section}", flush=True)

    def note(self, side: Database, text: str) -> None:
        print(f"{side.name}: {text}", flush=True)

    def figure(self, side: Database, name: str, value: float, unit: str, details: str = "", prefix: str = "") -> None:
        self.note(side, f"{name}: {prefix}{_text(value, unit)}{f' ({details})' if details else ''}")

    def fail(self, problem: str) -> None:
        self.failures.append(f"{self._section}: {problem}")
        print(f"FAILED: {problem}", flush=True)

    def demand(self, holds: bool, what: str) -> None:
        if holds:
            print(f"  ok: {what}", flush=True)
        else:
            self.fail(f"wanted: {what}")

    def check_errors(self, side: Database, name: str, outcome: Outcome) -> None:
        """Terrane's failed requests are a failure; those of MongoDB are noted."""
        if outcome.errors:
            problem = f"{name}: {outcome.errors} of {outcome.requests} requests failed"
            if isinstance(side, Terrane):
                self.fail(problem)
            else:
                self.note(side, problem)

    def versus(self, side: Database, name: str, value: float, unit: str, details: str = "", *, least: float = 0, cut: bool = False) -> None:
        """Terrane must be `least` times better: more for the unit "/s", otherwise less. `cut`: the true value is larger."""
        more = "over " if cut else ""
        self.figure(side, name, value, unit, details, more)
        if isinstance(side, Terrane):
            self._ours[name] = value
        elif (ours := self._ours.get(name)) is not None:
            ratio = _ratio(ours, value) if unit == "/s" else _ratio(value, ours)
            bar = f"{least:g}" if least else ""
            self._rows.append(f"| {self._section}: {name} | {_text(ours, unit)} | {more}{_text(value, unit)} | {more}{ratio:.3g} | {bar} |")
            if least:
                self.demand(ratio >= least, f"{name}: at least {least:g} times better than MongoDB; it is {more}{ratio:.3g}")

    def terranes(self, name: str) -> float | None:
        """What `versus` got from Terrane in this section."""
        return self._ours.get(name)

    def at_most(self, factor: float, name: str, value: float, base: float, unit: str) -> None:
        ratio = _ratio(value, base)
        self.demand(ratio <= factor, f"{name}: at most {factor:g} times {_text(base, unit)}; {_text(value, unit)} is {ratio:.3g} times")

    def end(self) -> None:
        if self._rows:
            print("\n| work | Terrane | MongoDB | times better | wanted |\n|---|--:|--:|--:|--:|", *self._rows, sep="\n")
        print(flush=True)
        for failure in self.failures:
            print(f"error: {failure}", file=sys.stderr)
