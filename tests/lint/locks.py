#!/usr/bin/python3 -B
"""Keeps locks within reach of clang's thread safety analysis: locks.py [--count] FILE...

The analysis knows only the classes of common/base/mutex.h, and only the fields and functions that name their mutex. So a file
must not declare a mutex of the standard library, or one that no attribute names. A comment on the same or the previous line can
give the reason for an exception: "Not checked" for the first kind, and "Guards no field" for the second.
"""
import argparse
import enum
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

DECLARATION = re.compile(r"\b(?:(?P<standard>std::\w*mutex|absl::Mutex)|(?:Shared)?Mutex)(?:(?:, *[\w:]+)?>)*"
                         r" (?P<name>\w+) *(?:[;{=]|ABSL_)")
WRAPPER = "common/base/mutex.h"


class Kind(enum.Enum):
    CHECKED = "are checked"
    GUARDS_NO_FIELD = "guard no field; only their locking is checked"
    EXCUSED = "cannot be checked"
    STANDARD = "are of the standard library"
    UNNAMED = "are named by no attribute"


COMPLAINTS = {Kind.STANDARD: f'use the Mutex of {WRAPPER}, or give the reason in a comment with "Not checked"',
              Kind.UNNAMED: 'give its fields ABSL_GUARDED_BY, or write "Guards no field" in its comment'}


def mutexes_of(file: Path) -> Iterator[tuple[int, str, Kind]]:
    """The line, name and kind of each mutex that the file declares."""
    text = file.read_text()
    lines = text.split("\n")
    for number, line in enumerate(lines):
        if not (found := DECLARATION.search(line.partition("//")[0])):
            continue
        comment = (line + (lines[number - 1] if lines[number - 1].lstrip().startswith("//") else "")).lower()
        if found["standard"]:
            kind = Kind.EXCUSED if "not checked" in comment else Kind.STANDARD
        elif re.search(rf"ABSL_\w*(GUARDED_BY|LOCKS_REQUIRED)\([^)]*\b{found['name']}\b", text):
            kind = Kind.CHECKED
        else:
            kind = Kind.GUARDS_NO_FIELD if "guards no field" in comment else Kind.UNNAMED
        yield number + 1, found["name"], kind


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", action="store_true", help="only count the mutexes of each kind")
    parser.add_argument("files", type=Path, nargs="+")
    given = parser.parse_args()
    mutexes = [(file, *mutex) for file in given.files if not file.match(WRAPPER) for mutex in mutexes_of(file)]
    if given.count:
        for kind, count in Counter(kind for *_, kind in mutexes).most_common():
            print(f"{count} of {len(mutexes)} mutexes {kind.value}")
        return 0
    wrong = [f"{file}:{line}: lint cannot check {name}: {COMPLAINTS[kind]}" for file, line, name, kind in mutexes if kind in COMPLAINTS]
    print(*wrong, sep="\n", end="\n" if wrong else "")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
