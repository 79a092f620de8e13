#!/usr/bin/python3 -B
"""Sends generated commands to Terrane and to a real MongoDB, and shrinks each difference to a small case.

Needs mongod and mongos on the PATH. Exits with 1 if a difference is not in known_differences.toml, and with 2 if it cannot compare.
"""
import argparse
import itertools
import lzma
import os
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

import cliffs
import events
import known
import recordings
import searches
import work
import write_forms
from cases import LAYOUTS, Case
from comparison import compare
from connection import ServerFailure
from generate import USUAL_LAYOUTS, generate
from promises import promises_of
from servers import MongoDB, terrane_cluster
from shrinker import shrink
from survey import Server, Survey

RECORDED_COMMANDS = 2500


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--terrane", required=True, type=Path, metavar="PROGRAM", help="the terrane program; ./dev compare gives it")
    parser.add_argument("--commands", "--cases", type=int, metavar="N",
                        help="how many to generate (default 5000; 20000 with --work, --writes, --events)")
    parser.add_argument("--seed", type=int, default=1, help="the same seed gives the same commands (default 1)")
    parser.add_argument("--layouts", nargs="+", choices=LAYOUTS, default=USUAL_LAYOUTS, help="layouts to use in turn (default all)")
    parser.add_argument("--replay", type=Path, metavar="FILE", help="run the cases of this file instead, one on each line")
    parser.add_argument("--save", type=Path, metavar="FILE", help="where to write unknown differences (default a temporary file)")
    ending = parser.add_mutually_exclusive_group()
    ending.add_argument("--first", action="store_true", help="stop at the first unknown difference")
    ending.add_argument("--record", action="store_true", help="write MongoDB's answers to the fixtures: a case for each known "
                        f"difference and, without --replay, up to {RECORDED_COMMANDS} generated cases")
    ending.add_argument("--work", action="store_true", help="send ordinary queries to larger collections instead, and also compare "
                        "how many keys and documents they read; --save gets those that read too much")
    ending.add_argument("--searches", action="store_true", help="send so many text searches and so many geo searches instead")
    ending.add_argument("--writes", action="store_true", help="send the same writes alone, in bulks and in transactions instead")
    ending.add_argument("--events", action="store_true", help="compare the change events of writes instead")
    ending.add_argument("--cliffs", action="store_true", help="run cases at two sizes instead, and report those whose CPU time grows "
                        "faster than on MongoDB; --save gets the findings, and --replay measures them again")
    arguments = parser.parse_args()
    has_own_cases = arguments.searches or arguments.writes or arguments.events
    if has_own_cases and (arguments.replay or arguments.save or arguments.layouts is not USUAL_LAYOUTS):
        parser.error("--searches, --writes and --events take only --commands and --seed")
    if arguments.work and (arguments.replay or arguments.layouts is not USUAL_LAYOUTS):
        parser.error("--work takes neither --replay nor --layouts")
    if arguments.cliffs and arguments.layouts is not USUAL_LAYOUTS:
        parser.error("--cliffs takes no --layouts")
    if arguments.commands is None:
        arguments.commands = 20000 if arguments.work or arguments.writes or arguments.events else 5000
    if arguments.commands < 1:
        parser.error(f"--commands or --cases is {arguments.commands}, but must be at least 1")
    if not arguments.terrane.is_file() or not os.access(arguments.terrane, os.X_OK):
        parser.error(f"--terrane: {arguments.terrane} is not a program")
    if arguments.save and (arguments.save.is_dir() or not os.access(arguments.save.parent, os.W_OK)):
        parser.error(f"--save: cannot write the file {arguments.save}")
    if missing := [program for program in ("mongod", "mongos") if not shutil.which(program)]:
        parser.error(f"the PATH lacks {' and '.join(missing)}; use ./dev compare")
    return arguments


def cases_in(path: Path) -> list[Case]:
    cases = [case for case, _ in recordings.read(path)]
    if not cases:
        raise ValueError(f"{path} has no cases")
    for number, case in enumerate(cases, 1):
        if not promises_of(case):
            raise ValueError(f"{path}, case {number}: it is malformed, or its answer depends on the order of documents; sort by _id")
    return cases


def generated_cases(arguments: argparse.Namespace) -> Iterator[tuple[int, Case]]:
    """Sharded cases come last, because an idle MongoDB cluster uses CPU time too."""
    for sharded in False, True:
        numbered = enumerate(itertools.islice(generate(arguments.seed, arguments.layouts), arguments.commands))
        yield from ((number, case) for number, case in numbered if case.sharded == sharded)


def record_shrunk(survey: Survey, terrane: Server, entries: known.Known) -> None:
    """Renews the answers of the recorded cases, and adds a case for each known difference that has none."""
    kept = [(case, survey.mongodb(case)) for case, _ in recordings.read(recordings.SHRUNK)]
    shown = {entries.label(difference) for case, answer in kept if (difference := compare(case, answer, terrane(case)))}
    for differences in survey.known.values():
        for difference in sorted(differences, key=lambda one: len(str(one))):
            if entries.label(difference) not in shown:
                small = shrink(difference, survey.check)
                if (label := entries.label(small)) and label not in shown:
                    shown.add(label)
                    kept.append((small.case, small.mongodb))
    recordings.write(recordings.SHRUNK, recordings.lines_of(kept))


def save_unknown(survey: Survey, path: Path | None) -> None:
    path = path or Path(tempfile.mkdtemp(prefix="terrane-differences-")) / "unknown.jsonl"
    recordings.write(path, ({**vars(one.case), "mongodb": one.mongodb, "terrane": one.terrane}
                            for differences in survey.unknown.values() for one in differences))
    print(f"To run the unknown differences again: ./dev compare --replay {path}")


def run(arguments: argparse.Namespace, cases: Iterable[tuple[int, Case]], entries: known.Known) -> int:
    agreed: list[recordings.Recording] = []
    with terrane_cluster(arguments.terrane) as terrane, MongoDB() as mongodb:
        survey = Survey(mongodb.answer, terrane.answer, entries)
        try:
            for done, (number, case) in enumerate(cases, 1):
                if (answer := survey.run(case)) and number < RECORDED_COMMANDS:
                    agreed.append((case, answer))
                if arguments.first and survey.unknown:
                    break
                if done % 2500 == 0:
                    print(f"{done} commands, {len(survey.unknown)} unknown kinds", flush=True)
        finally:
            print(survey.report(), flush=True)
            if survey.unknown:
                save_unknown(survey, arguments.save)
        if arguments.record:
            if not arguments.replay:
                recordings.write(recordings.GENERATED, recordings.lines_of(agreed, compact=True))
            record_shrunk(survey, terrane.answer, entries)
    return 1 if survey.unknown else 0


def main() -> int:
    arguments = parse_arguments()
    try:
        if arguments.searches:
            return searches.run(arguments.terrane, arguments.seed, arguments.commands)
        if arguments.writes:
            return write_forms.run(arguments.terrane, arguments.seed, arguments.commands)
        if arguments.events:
            return events.run(arguments.terrane, arguments.seed, arguments.commands)
        if arguments.cliffs:
            return cliffs.run(arguments.terrane, arguments.seed, arguments.commands, arguments.save, arguments.replay)
        if arguments.work:
            return work.run(arguments.terrane, arguments.seed, arguments.commands, arguments.save)
        cases = enumerate(cases_in(arguments.replay)) if arguments.replay else generated_cases(arguments)
        return run(arguments, cases, known.Known(known.FILE.read_text()))
    except (OSError, ValueError, lzma.LZMAError, ServerFailure) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
