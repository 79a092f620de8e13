"""Runs cases on both servers, and groups the differences into kinds."""
from collections import Counter, defaultdict
from collections.abc import Callable

from cases import Case
from comparison import Difference, compare
from known import Known
from shrinker import shrink
from values import Document

Server = Callable[[Case], Document]


def smallest(differences: list[Difference]) -> Difference:
    return min(differences, key=lambda difference: len(str(difference)))


class Survey:
    def __init__(self, mongodb: Server, terrane: Server, known: Known) -> None:
        self.mongodb = mongodb
        self._terrane = terrane
        self._entries = known
        self._verbs: Counter[str] = Counter()
        self._counts: Counter[str] = Counter()
        self.known: dict[str, list[Difference]] = defaultdict(list)
        self.unknown: dict[str, list[Difference]] = defaultdict(list)

    def check(self, case: Case) -> Difference | None:
        return compare(case, self.mongodb(case), self._terrane(case))

    def run(self, case: Case) -> Document | None:
        """Returns MongoDB's answer if Terrane agrees with it."""
        answer = self.mongodb(case)
        self._verbs[case.verb] += 1
        self._counts.update(sharded=case.sharded, indexed=bool(case.indexes), errors="error" in answer, empty=answer == {"documents": []})
        self._counts.update(spread=case.spread, duplicates=answer.get("error") == 11000)
        if difference := compare(case, answer, self._terrane(case)):
            self._classify(difference)
            return None
        self._counts["same"] += 1
        return answer

    def _classify(self, difference: Difference) -> None:
        if not self._entries.find(difference, shrunk=False):
            difference = shrink(difference, self.check)
        if entry := self._entries.find(difference):
            self.known[entry.name].append(difference)
        elif difference.may_depend_on_order:
            self._counts["either"] += 1
        else:
            self.unknown[difference.kind].append(difference)

    def report(self) -> str:
        counts = self._counts
        lines = [f"{len(self.known[entry.name]):6}  {entry.verdict:10}  {entry.name}"
                 for entry in self._entries.entries if entry.name in self.known]
        lines.sort(reverse=True)
        lines += [f"{len(found):6}  UNKNOWN     {kind}\n{smallest(found)}" for kind, found in sorted(self.unknown.items())]
        known, unknown = (f"{sum(map(len, kinds.values()))} in {len(kinds)} kinds" for kinds in (self.known, self.unknown))
        return "\n".join([
            *lines,
            f"{self._verbs.total()} commands: " + ", ".join(f"{count} {verb}" for verb, count in self._verbs.most_common()),
            f"{counts['sharded']:d} sharded, {counts['spread']:d} spread, {counts['indexed']:d} with indexes; "
            f"MongoDB refused {counts['errors']:d} ({counts['duplicates']:d} as duplicates) "
            f"and returned no documents for {counts['empty']:d}",
            f"same answer: {counts['same']}; another of several errors: {counts['either']}; "
            f"known differences: {known}; unknown differences: {unknown}"])
