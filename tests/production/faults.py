#!/usr/bin/python3
"""What an application and an operator see of sick machines. `./dev bench --faults` runs it, as root. Its sections:

  table   each fault on the leader, on a follower and on all of three nodes, with default settings
  syncs   writes with slow syncs on all nodes, beside a replica set of the mongod on the PATH
  kills   the longest request after kill -9 of the leader, beside the programs of an earlier release

Each row has a new cluster. It fails if a write is lost, if `terrane status` does not name the fault within 30 s or still names it
60 s after its end, or if the application sees an error although a majority could serve. The logs of a failed row stay.
"""
import argparse
import contextlib
import multiprocessing
import shutil
import signal
import statistics
import sys
import tempfile
import traceback
from collections.abc import Callable, Iterator
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any

import pymongo

from faults_rivals import kills_of_leaders, writes_on_slow_disks
from faults_table import FAULTS, HEADER, TARGETS, Row, sound_row
from restarts import Mongodb, Terrane
from site_of_test import Site, need_namespaces

TRIAL_SECONDS = 600
KILL_LIMIT = 1.2
Trial = tuple[Path, Callable[[Site], Any]]  # the program, and what to do with it


def give_up(number: int, _: object) -> None:
    sys.exit(f"stopped by {signal.Signals(number).name}")


def attempt(trial: Trial, work: Path, results: Connection) -> None:
    """Sends the trial's result, or the text of its exception."""
    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(TRIAL_SECONDS)
    try:
        with contextlib.ExitStack() as ends:
            result = trial[1](Site(trial[0], work, work, ends))
    except (Exception, SystemExit) as error:
        (work / "trial.log").write_text(traceback.format_exc())
        result = f"{type(error).__name__}: {error}"[:300]
    results.send(result)


def results_of(trials: list[Trial], jobs: int = 1) -> Iterator[tuple[Any, Path]]:
    """Yields result and directory of each, in order. Each trial has a new process, because it may enter namespaces."""
    context = multiprocessing.get_context("fork")
    running: list[tuple[Connection, Path]] = []

    def oldest() -> tuple[Any, Path]:
        results, work = running.pop(0)
        try:
            return results.recv(), work
        except EOFError:
            return "its process has died", work

    for trial in trials:
        if len(running) == jobs:
            yield oldest()
        work = Path(tempfile.mkdtemp(prefix="terrane-faults-"))
        receiver, sender = context.Pipe(duplex=False)
        context.Process(target=attempt, args=(trial, work, sender), daemon=True).start()
        sender.close()
        running.append((receiver, work))
    while running:
        yield oldest()


def report(cells: list[str], *directories: Path) -> bool:
    """The last cell is the verdict."""
    passed = cells[-1] == "ok"
    if passed:
        for directory in directories:
            shutil.rmtree(directory)
    elif directories:
        cells = [*cells[:-1], f"FAILED: {cells[-1]} (see {' and '.join(map(str, directories))})"]
    print("|", " | ".join(" ".join(cell.replace("|", "/").split()) for cell in cells), "|", flush=True)
    return passed


def run_row(site: Site, kind: str, target: str, alarms: bool) -> list[str]:
    return Row(site, kind, target, alarms).run()


def table(options: argparse.Namespace) -> bool:
    need_namespaces()
    print(HEADER, flush=True)
    rows = [(kind, target) for kind in options.only for target in options.on]
    trials: list[Trial] = [(options.terrane, partial(run_row, kind=kind, target=target, alarms=options.alarms)) for kind, target in rows]
    titles = [[FAULTS[kind].title, target] for kind, target in rows]
    if options.alarms:
        trials.append((options.terrane, sound_row))
        titles.append(["none", ""])
    return all([report([*title, *[""] * 9, cells] if isinstance(cells, str) else cells, work)
                for title, (cells, work) in zip(titles, results_of(trials, options.jobs))])


def syncs(options: argparse.Namespace) -> bool:
    print(f"| syncs on all nodes | leader | Terrane's writes in {options.seconds:g} s | errors | MongoDB's writes | errors | verdict |\n"
          "|---|---|--:|--:|--:|--:|---|", flush=True)
    passed = True
    for ms in (400, 2000):
        trial = partial(writes_on_slow_disks, sync_ms=ms, seconds=options.seconds)
        # Both mostly wait, so they run at the same time.
        (ours, work), (theirs, other) = results_of([(options.terrane, partial(trial, kind=one)) for one in (Terrane, Mongodb)], jobs=2)
        if broken := [result for result in (ours, theirs) if isinstance(result, str)]:
            passed &= report([f"{ms} ms", *[""] * 5, broken[0]], work, other)
            continue
        enough = [0 < own[0] >= rival[0] for own, rival in zip(ours, theirs)]
        for leader, own, rival, good in zip(("stays", "is killed"), ours, theirs, enough):
            passed &= report([f"{ms} ms", leader, *map(str, own + rival), "ok" if good else f"FAILED: too few (see {work})"])
        shutil.rmtree(other)
        if all(enough):
            shutil.rmtree(work)
    return passed


def kills(options: argparse.Namespace) -> bool:
    print("| kills of the leader | errors | longest request, median | that of the release | ratio | limit | verdict |\n"
          "|--:|--:|--:|--:|--:|--:|---|", flush=True)
    trial = partial(kills_of_leaders, kills=options.kills)
    (ours, work), (theirs, other) = results_of([(options.terrane, trial), (options.release, trial)])
    if broken := [result for result in (ours, theirs) if isinstance(result, str)]:
        return report([str(options.kills), *[""] * 5, broken[0]], work, other)
    now, before = (statistics.median(period.longest for period in periods) for periods in (ours, theirs))
    errors = [error for period in ours for error in period.errors]
    return report([str(options.kills), str(len(errors)), f"{now * 1000:.0f} ms", f"{before * 1000:.0f} ms", f"{now / before:.2f}",
                   str(KILL_LIMIT), errors[0] if errors else "ok" if now <= KILL_LIMIT * before else "too slow"], work, other)


def main() -> int:
    sections = {"table": table, "syncs": syncs, "kills": kills}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--terrane", type=lambda text: Path(text).absolute(), required=True, help=argparse.SUPPRESS)
    parser.add_argument("--sections", nargs="+", choices=list(sections), help="default: all; with --only, --on or --alarms, the table")
    parser.add_argument("--only", nargs="+", choices=list(FAULTS), metavar="FAULT", help=f"of the table: {', '.join(FAULTS)}")
    parser.add_argument("--on", nargs="+", choices=TARGETS, help="the targets of the table")
    parser.add_argument("--alarms", action="store_true", help="each fault lasts until Prometheus fires a fitting one of the packaged rules")
    parser.add_argument("--jobs", type=int, default=1, help="rows of the table at a time")
    parser.add_argument("--seconds", type=float, default=30, help="of each period with slow syncs")
    parser.add_argument("--kills", type=int, default=9)
    parser.add_argument("--release", type=lambda text: Path(text).absolute(), help="`terrane` of the earlier release; ./dev gives 0913757")
    options = parser.parse_args()
    chosen = options.sections or (["table"] if options.only or options.on or options.alarms else list(sections))
    options.only, options.on = options.only or list(FAULTS), options.on or TARGETS
    if min(options.jobs, options.seconds, options.kills) <= 0:
        parser.error("--jobs, --seconds and --kills must be greater than 0")
    if "kills" in chosen and not (options.release and options.release.exists()):
        parser.error("the section kills needs --release, with the program `terrane` of an earlier release")
    if "syncs" in chosen and not shutil.which("mongod"):
        parser.error("the section syncs needs mongod on the PATH")
    pymongo.helpers._handle_exception = lambda: None  # PyMongo 3 prints a traceback when its pool meets a stopped server
    signal.signal(signal.SIGTERM, give_up)
    passed = True
    for name in chosen:
        passed &= sections[name](options)
        print()
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
