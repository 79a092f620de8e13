#!/usr/bin/python3
"""Runs the same work on Terrane and on a real MongoDB, compares the answers, and prints how many times faster Terrane is.

`./dev bench --sections mongodb` runs this program. Run it directly to measure the programs of another build.
"""
import argparse
import dataclasses
import json
import shutil
import signal
import sys
from pathlib import Path

import bson
import pymongo

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests" / "support"))

from contest import Setup, start_contest  # noqa: E402
from mongodb_servers import ServerError, mongodb_build, mongodb_servers  # noqa: E402
from query_rows import queries  # noqa: E402
from request_rows import requests  # noqa: E402
from scoreboard import Scoreboard  # noqa: E402
from search_rows import searches  # noqa: E402
from sharding_rows import chunks, moves  # noqa: E402
from write_rows import writes  # noqa: E402

# These parts share servers and orders. Each changes data that the earlier ones need, so their order is fixed.
SHARED_PARTS = {"queries": queries, "requests": requests, "writes": writes}
TWO_SHARD_PARTS = {"chunks": chunks, "moves": moves}
PARTS = SHARED_PARTS | {"searches": searches} | TWO_SHARD_PARTS
FEWEST_ORDERS = 10_000


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", type=lambda text: text.split(","), default=list(PARTS), help=f"only these of {','.join(PARTS)}")
    parser.add_argument("--quick", action="store_true", help="short runs, to see that everything works")
    parser.add_argument("--orders", type=int, default=0, help="default: 500000, and 200000 for chunks and moves")
    parser.add_argument("--shards", type=int, default=0, help="hashed by _id; default: one process each. chunks and moves always have 2")
    parser.add_argument("--replicas", type=int, default=1, help="of each shard: 1, 3 or 5")
    parser.add_argument("--least", type=float, default=0, help="fail if a row's ratio is below this")
    parser.add_argument("--mean", type=float, default=0, help="fail if a table's geometric mean is below this")
    parser.add_argument("--programs", type=Path, required=True, help="directory with terrane and its servers")
    parser.add_argument("--load", type=Path, help="the program terrane-bench-load (default: in --programs)")
    parser.add_argument("--dir", type=Path, help="where data goes (default: a new directory under /tmp)")
    parser.add_argument("--report", type=Path, help="file for the rows, as a JSON array")
    parser.add_argument("--check", action="store_true", help="only check the arguments and the programs")
    args = parser.parse_args()
    args.programs = args.programs.absolute()
    args.load = (args.load or args.programs / "terrane-bench-load").absolute()
    if problem := argument_problem(args):
        parser.exit(2, f"error: {problem}\n")
    return args


def argument_problem(args: argparse.Namespace) -> str | None:
    if unknown := [part for part in args.parts if part not in PARTS]:
        return f"no part '{unknown[0]}'; the parts are {', '.join(PARTS)}"
    if args.orders and (args.orders < FEWEST_ORDERS or args.orders % 1000):
        return f"--orders is {args.orders}, but must be a multiple of 1000 and at least {FEWEST_ORDERS}"
    if not all(number >= 0 for number in (args.shards, args.least, args.mean)):
        return "--shards, --least and --mean must be 0 or more"
    if args.replicas not in (1, 3, 5):
        return f"--replicas is {args.replicas}, but must be 1, 3 or 5"
    if args.replicas > 1 and not args.shards and set(args.parts) - TWO_SHARD_PARTS.keys():
        return f"--replicas needs --shards for the parts {', '.join(SHARED_PARTS)}, searches"
    for directory in (args.dir, args.report and args.report.parent):
        if directory and not directory.is_dir():
            return f"{directory} is not a directory"
    return None


def check_programs(args: argparse.Namespace) -> None:
    for program in (args.programs / "terrane", args.load, "mongod", "mongos"):
        if not shutil.which(program):
            raise SystemExit(f"error: cannot find {program}; `./dev bench --sections mongodb` provides it")
    if not (bson.has_c() and pymongo.has_c()):
        raise SystemExit("error: PyMongo is too slow without its C extensions; install python3-bson-ext and python3-pymongo-ext")
    with mongodb_servers(directory=args.dir) as servers:
        build = mongodb_build(servers.uri)
    if build.debug:
        raise SystemExit(f"error: {shutil.which('mongod')} is a debug build of MongoDB {build.version}, which is too slow to compare with; "
                         "put a release build on the PATH")


def run_parts(args: argparse.Namespace, board: Scoreboard) -> None:
    def orders(default: int) -> int:
        return int(args.orders or (FEWEST_ORDERS if args.quick else default))

    setup = Setup(programs=args.programs, load=args.load, directory=args.dir, quick=args.quick,
                  orders=orders(500_000), shards=args.shards, replicas=args.replicas)
    if shared := [name for name in SHARED_PARTS if name in args.parts]:
        with start_contest(", ".join(shared), setup, board) as contest:
            if setup.shards:
                for collection in ("orders", "more", "events"):
                    contest.shard(collection, {"_id": "hashed"})
            contest.fill()
            for name in shared:
                SHARED_PARTS[name](contest)
    if "searches" in args.parts:
        with start_contest("searches", setup, board) as contest:
            if setup.shards:
                contest.shard("places", {"_id": "hashed"})
            searches(contest)
    for name, part in TWO_SHARD_PARTS.items():
        if name in args.parts:
            with start_contest(name, dataclasses.replace(setup, orders=orders(200_000), shards=2), board) as contest:
                part(contest)


def main() -> int:
    args = parse_arguments()
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    board = Scoreboard(args.least, args.mean)
    try:
        check_programs(args)
        if not args.check:
            run_parts(args, board)
    except (ServerError, TimeoutError, ChildProcessError, pymongo.errors.PyMongoError) as error:
        board.failures.append(str(error))
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    finally:
        if args.report:
            args.report.write_text(json.dumps(board.rows) + "\n")
    for failure in board.failures:
        print(f"error: {failure}", file=sys.stderr)
    return 1 if board.failures else 0


if __name__ == "__main__":
    sys.exit(main())
