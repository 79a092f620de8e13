"""What the command line has chosen. A value of 0 leaves the choice to each section."""
import dataclasses
from collections.abc import Iterator
from pathlib import Path


@dataclasses.dataclass(frozen=True)
class Options:
    programs: Path
    directory: Path | None
    ports: Iterator[int]
    only: str | None
    orders: int
    megabytes: int
    chunks: int
    seconds: float
    delay_ms: float
    tickets: int
    earlier: Path | None = None  # the programs of the release to compare with
