"""Reads known_differences.toml, whose head explains the fields, and matches differences against it."""
import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

from comparison import ASPECTS, Difference
from values import text

FILE = Path(__file__).with_name("known_differences.toml")
VERDICTS = ("fault", "deliberate", "mongodb")


@dataclass(frozen=True)
class Entry:
    name: str
    verdict: str
    reason: str
    aspects: list[str]
    mongodb_codes: list[int | str] = field(default_factory=lambda: [0])
    terrane_code: int = 0
    command: str = ""
    data: str = ""
    indexes: str = ""
    mongodb: str = ""
    terrane: str = ""
    sharded: bool = False

    def __post_init__(self) -> None:
        if self.verdict not in VERDICTS:
            raise ValueError(f"verdict must be one of {', '.join(VERDICTS)}")
        if not self.aspects or not set(self.aspects) <= set(ASPECTS):
            raise ValueError(f"aspects must be a list of some of {', '.join(ASPECTS)}")
        if not self.reason:
            raise ValueError("the reason is empty")
        details = [re.compile(pattern) for pattern in (self.command, self.data, self.indexes, self.mongodb, self.terrane) if pattern]
        if len(details) < (1 if self.only_codes else 2):
            raise ValueError("it matches too much: give more of command, data, indexes, mongodb and terrane")

    @property
    def only_codes(self) -> bool:
        """Both servers refuse the command. Such an entry needs no shrunk case."""
        return self.aspects == ["error code"] and not self.command

    def label(self, code: int | str) -> str:
        return f"{self.name} ({code})" if len(self.mongodb_codes) > 1 else self.name

    def matches(self, difference: Difference) -> bool:
        case = difference.case
        theirs, ours = difference.codes
        if difference.aspect not in self.aspects or not {theirs, "any"} & set(self.mongodb_codes) or ours != self.terrane_code:
            return False
        if not self.only_codes and (case.spread or case.sharded and not self.sharded or case.indexes and not self.indexes):
            return False
        parts = [(self.command, case.command), (self.data, [case.documents, case.command]), (self.indexes, case.indexes),
                 (self.mongodb, difference.mongodb), (self.terrane, difference.terrane)]
        return all(re.search(pattern, text(part)) for pattern, part in parts if pattern)


class Known:
    def __init__(self, source: str) -> None:
        self.entries = []
        for name, fields in tomllib.loads(source).items():
            try:
                self.entries.append(Entry(name, **fields))
            except (TypeError, ValueError, re.error) as error:
                raise ValueError(f"{FILE.name}, entry {name}: {error}") from error

    def find(self, difference: Difference, shrunk: bool = True) -> Entry | None:
        return next((entry for entry in self.entries if (shrunk or entry.only_codes) and entry.matches(difference)), None)

    def label(self, difference: Difference) -> str | None:
        entry = self.find(difference)
        return entry.label(difference.codes[0]) if entry else None

    def unused(self, differences: list[Difference]) -> list[str]:
        """The entries, and the codes within entries, that match none of the differences."""
        used = set(map(self.label, differences))
        return [entry.label(code) for entry in self.entries for code in entry.mongodb_codes if entry.label(code) not in used]
