#!/usr/bin/python3 -B
"""Chooses the slow tests that CI runs for a commit: those of its turn, and those of the subjects that have changed.

slow_tests.txt lists the tests. A commit's turn follows from its number in the history, so ten successive commits run them all.
"""
import argparse
import itertools
import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from selection import Test, listed

ROOT = Path(__file__).resolve().parents[2]
RELEASES = ROOT.parent / "shared/releases"
TURNS = 10
# How many seconds of slow tests a commit's changes may add to its turn. Without a limit, a wide change would run for hours.
SECONDS_FOR_CHANGES = 420
# A new clone does not know which commits have arrived together. So all count that are at most this much older than the last.
SECONDS_OF_A_PUSH = 4 * 3600


@dataclass(frozen=True)
class SlowTests:
    """One line of the list."""
    turn: int
    seconds: int
    pattern: str


@dataclass
class Subject:
    paths: list[str]
    tests: list[SlowTests] = field(default_factory=list)

    def closeness(self, file: str) -> int:
        """The length of the longest path that has the file, or 0."""
        return max((len(path) for path in self.paths if file == path or file.startswith(f"{path}/")), default=0)

    def builds_releases(self) -> bool:
        """Without their archive, earlier releases are built from the history. Each takes longer than all tests for changes."""
        return any(test.pattern.startswith("releases\\.") for test in self.tests) and not RELEASES.is_dir()


def parse(text: str) -> list[Subject]:
    subjects: list[Subject] = []
    for number, line in enumerate(text.splitlines(), 1):
        if paths := re.fullmatch(r"after +(.+)", line):
            if not subjects or subjects[-1].tests:
                subjects.append(Subject([]))
            subjects[-1].paths += paths[1].split()
        elif (row := re.fullmatch(r" *(\d) +(\d+) +([^\s()|]+)", line)) and subjects:
            subjects[-1].tests.append(SlowTests(int(row[1]), int(row[2]), row[3]))
        elif line and not line.startswith("#"):
            sys.exit(f"slow_tests.txt:{number}: expected `after PATH...`, or `TURN SECONDS PATTERN` without ( ) and |")
    return subjects


def changed_subjects(subjects: Sequence[Subject], changes: Sequence[Sequence[str]]) -> Iterator[list[Subject]]:
    """Yields groups of subjects, the most urgent first. For each change, the subjects that are closest to its files come first."""
    left = [subject for subject in subjects if not subject.builds_releases()]
    for files in changes:
        closest = {file: max(subject.closeness(file) for subject in subjects) or 1 for file in files}
        for least in (closest, dict.fromkeys(files, 1)):
            group = [subject for subject in left if any(subject.closeness(file) >= least[file] for file in files)]
            left = [subject for subject in left if subject not in group]
            yield group


def choose(subjects: Sequence[Subject], turn: int, changes: Sequence[Sequence[str]],
           seconds: int) -> tuple[list[SlowTests], list[SlowTests]]:
    """Returns the tests to run, and those of changed subjects that do not fit into the seconds.

    `changes` has the files of each change, the newest first. Equally urgent subjects get one test each, and then the next. A
    subject begins with the test whose own turn is farthest away.
    """
    chosen = [test for subject in subjects for test in subject.tests if test.turn == turn]
    waiting = []
    for group in changed_subjects(subjects, changes):
        queues = [sorted((test for test in subject.tests if test.turn != turn), key=lambda test: (turn - test.turn) % TURNS)
                  for subject in group]
        for test in filter(None, itertools.chain(*itertools.zip_longest(*queues))):
            if test.seconds <= seconds:
                seconds -= test.seconds
                chosen.append(test)
            else:
                waiting.append(test)
    return chosen, waiting


def git(*arguments: str) -> str:
    done = subprocess.run(["git", "-C", ROOT, *arguments], capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"the choice of slow tests needs the history of {ROOT}, but `git {' '.join(arguments)}` says: {done.stderr.strip()}")
    return done.stdout.strip()


def turn_of(commit: str) -> int:
    if git("rev-parse", "--is-shallow-repository") == "true":  # each of its commits could have the same number
        return int(git("rev-parse", commit), 16) % TURNS
    return int(git("rev-list", "--count", "--first-parent", commit)) % TURNS


def changes_of(commit: str) -> list[list[str]]:
    """The files of each recent commit, the newest first. For HEAD, the first change is what is not committed.

    The oldest commit of a shallow clone has changed all files.
    """
    if base := os.environ.get("TERRANE_BASE"):
        recent = [f"^{base}"]
    else:
        recent = [f"--since=@{int(git('show', '--no-patch', '--format=%ct', commit)) - SECONDS_OF_A_PUSH}"]
    changes = [git("show", "--format=", "--name-only", "--no-renames", "--first-parent", one)
               for one in git("rev-list", "--first-parent", commit, *recent, "--").split()]
    if commit == "HEAD":
        changes.insert(0, git("diff", "--name-only", "--no-renames", "HEAD") + " " + git("ls-files", "--others", "--exclude-standard"))
    return [files.split() for files in changes]


def expression(tests: Iterable[SlowTests]) -> str:
    """For ctest, which allows only a few parentheses."""
    return "|".join(f"^{test.pattern}$" for test in tests) or "^$"


def all_but(build: Path, excluded: str) -> list[Test]:
    """Chooses as ./dev does. Only beside -R does ctest bring back an excluded test that another one needs as its fixture."""
    return listed(build, ["-R", ".", "-E", excluded])


def left_out(subjects: Sequence[Subject], commit: str) -> str:
    turn = turn_of(commit)
    chosen, waiting = choose(subjects, turn, changes_of(commit), int(os.environ.get("TERRANE_CHANGE_SECONDS") or SECONDS_FOR_CHANGES))
    of_turn = sum(test.turn == turn for test in chosen)
    print(f"{commit} has turn {turn}: {of_turn} lines of slow_tests.txt run for the turn, and {len(chosen) - of_turn} for changes; "
          f"{len(waiting)} more for changes wait for their own turn", file=sys.stderr)
    return expression(test for subject in subjects for test in subject.tests if test not in chosen)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("slow", help="print an expression for ctest that matches all slow tests")
    commands.add_parser("left-out", help="print an expression for the slow tests that HEAD does not run")
    commands.add_parser("seconds", help="print the seconds of each turn")
    plan = commands.add_parser("plan", help="print each test that CI runs for each commit; the directory must be built")
    plan.add_argument("build", type=Path)
    plan.add_argument("commits", nargs="+")
    given = parser.parse_args()
    subjects = parse((ROOT / "tests/build/slow_tests.txt").read_text())
    if given.command == "slow":
        print(expression(test for subject in subjects for test in subject.tests))
    elif given.command == "left-out":
        print(left_out(subjects, "HEAD"))
    elif given.command == "seconds":
        for turn in range(TURNS):
            print(f"turn {turn}: {sum(test.seconds for test in choose(subjects, turn, [], 0)[0])} s")
    else:
        for commit in given.commits:
            print(*(f"{commit} {test.name}" for test in all_but(given.build, left_out(subjects, commit))), sep="\n")


if __name__ == "__main__":
    main()
