"""Compares Terrane with MongoDB's recorded answers. Usage: recorded_test.py TERRANE"""
import argparse
import sys
from pathlib import Path

import known
import recordings
from comparison import Difference, compare
from database import Database
from servers import terrane_cluster


def replay(path: Path, terrane: Database) -> list[Difference]:
    recorded = recordings.read(path)
    assert recorded, f"{path} has no cases"
    differences = [difference for case, answer in recorded if (difference := compare(case, answer, terrane.answer(case)))]
    print(f"{path.name}: {len(differences)} of {len(recorded)} answers differ")
    return differences


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("terrane", type=Path)
    entries = known.Known(known.FILE.read_text())
    with terrane_cluster(parser.parse_args().terrane) as terrane:
        unknown = replay(recordings.GENERATED, terrane)
        shrunk = replay(recordings.SHRUNK, terrane)
    unknown += [difference for difference in shrunk if not entries.find(difference)]
    for difference in sorted(unknown, key=lambda one: len(str(one)))[:5]:
        print(f"unknown difference ({difference.aspect})\n{difference}")
    if unknown:
        print(f"{len(unknown)} unknown differences. To shrink one, save its case to a file and run ./dev compare --replay FILE.")
    unused = entries.unused(shrunk)
    for label in unused:
        print(f"No recorded case shows {label}. If it is fixed, remove it from {known.FILE.name}. "
              "If it is new, run ./dev compare --replay FILE --record.")
    return 1 if unknown or unused else 0


if __name__ == "__main__":
    sys.exit(main())
