#!/usr/bin/python3
"""Runs ClickBench and mongo-perf on one `terrane serve` and on one MongoDB, and divides Terrane's CPU time by MongoDB's.

Each server has 2 GiB of cache. One client sends each case to both in turns. The run fails if an answer differs, or if Terrane
refuses what MongoDB accepts. The suites come from checkouts of github.com/ClickHouse/ClickBench and
github.com/mongodb/mongo-perf; node runs the latter's JavaScript. ClickBench's hits are generated. Cases of mongo-perf with more
than 20,000 documents or 12 MiB are left out. Both servers get a $redact that keeps everything in place of MongoDB's
internal stage $_internalInhibitOptimization. mongod comes from the PATH.
"""
import argparse
import json
import re
import shutil
import signal
import sys
import time
from pathlib import Path

import pymongo

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests" / "support"), str(ROOT / "bench" / "mongodb")]

import clickbench  # noqa: E402
import mongo_perf  # noqa: E402
from cases import Result  # noqa: E402
from mongodb_servers import ServerError  # noqa: E402
from report import as_json, print_results  # noqa: E402
from servers import Refusal, start_pair  # noqa: E402

PROGRESS_SECONDS = 30


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help="directory with terrane")
    parser.add_argument("--clickbench", type=Path, metavar="DIR", help="checkout of ClickBench")
    parser.add_argument("--mongo-perf", type=Path, metavar="DIR", help="checkout of mongo-perf")
    parser.add_argument("--only", default="", metavar="PATTERN",
                        help="regular expression for names such as ClickBench.Q0 to Q42, or simple_insert/Insert.Empty")
    parser.add_argument("--hits", type=int, default=300_000, help="default: 300000; with fewer, some answers are empty")
    parser.add_argument("--seconds", type=float, help="of repetitions of each case, on both servers together; 0 sends it once; "
                        "default: as much as lets both suites end in about twelve minutes")
    parser.add_argument("--report", type=Path, default=Path("bench-report.json"), help="default: bench-report.json")
    parser.add_argument("--dir", type=Path, help="where data goes (default: a new directory under /tmp)")
    args = parser.parse_args()
    if not args.clickbench and not args.mongo_perf:
        parser.error("give --clickbench, --mongo-perf or both")
    for checkout, files in ((args.clickbench, clickbench.NEEDED_FILES), (args.mongo_perf, mongo_perf.NEEDED_FILES),
                            (args.programs, ("terrane",))):
        for file in files if checkout else ():
            if not (checkout / file).is_file():
                parser.error(f"{checkout} does not have {file}")
    if args.mongo_perf and not shutil.which("node"):
        parser.error("--mongo-perf needs node on the PATH")
    if not (args.hits > 0 and 0 <= (args.seconds or 0) <= 600):
        parser.error("--hits must be above 0, and --seconds from 0 to 600")
    for directory in (args.dir, args.report.parent):
        if directory and not directory.is_dir():
            parser.error(f"{directory} is not a directory")
    try:
        args.only = re.compile(args.only)
    except re.error as error:
        parser.error(f"--only: {error}")
    return args


def run_suites(args: argparse.Namespace, results: list[Result], facts: dict[str, object]) -> None:
    suites: dict[str, clickbench.ClickBench | mongo_perf.MongoPerf] = {}
    if args.clickbench:
        suites[clickbench.SUITE] = clickbench.ClickBench(args.clickbench, args.only, args.hits, args.seconds)
    if args.mongo_perf:
        suites[mongo_perf.SUITE] = mongo_perf.MongoPerf(args.mongo_perf, args.only, args.seconds)
    if not any(suite.count for suite in suites.values()):
        raise ValueError("--only matches no case")
    for name, suite in suites.items():
        if not suite.count:
            continue
        began = told = time.monotonic()
        # Each suite has new servers, so neither ClickBench's planner setting nor its data reach mongo-perf.
        with start_pair(args.programs / "terrane", args.dir) as pair:
            facts["mongodb"] = pair.mongodb_version
            print(f"{name}: {suite.count} cases, beside MongoDB {pair.mongodb_version}", file=sys.stderr)
            for done, result in enumerate(suite.run(pair), 1):
                results.append(result)
                if done == suite.count or time.monotonic() > told + PROGRESS_SECONDS:
                    told = time.monotonic()
                    print(f"{name}: {done} of {suite.count} after {told - began:.0f} s", file=sys.stderr)


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # an interrupted run reports its finished cases
    results: list[Result] = []
    facts: dict[str, object] = {"hits": args.hits, "seconds": args.seconds, "only": args.only.pattern}
    try:
        run_suites(args, results, facts)
    except (ServerError, Refusal, OSError, ValueError, pymongo.errors.PyMongoError, KeyboardInterrupt) as error:
        facts["error"] = (str(error) or "interrupted") + (f"; the last finished case is {results[-1].name}" if results else "")
    if results:
        print_results(results)
        args.report.write_text(json.dumps({**facts, **as_json(results)}, indent=1) + "\n")
    if "error" in facts:
        print(f"error: {facts['error']}", file=sys.stderr)
    return int("error" in facts or any(result.fault for result in results))


if __name__ == "__main__":
    sys.exit(main())
