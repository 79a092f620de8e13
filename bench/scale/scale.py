#!/usr/bin/python3 -B
"""Shows on a small machine what limits Terrane on a large one: it delays the disk, shrinks the cache, and counts CPU time by
thread. Most sections run the same work on MongoDB 7.0, whose mongod and mongos come from the PATH. The exit code is 1 if a
figure misses its bar.

`./dev bench --scale` runs this program. Run it directly to measure the programs of another build; it needs g++ and libmongoc.
With TERRANE_CORES=N in the environment, Terrane sizes its pools as for N cores.
"""
import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import pymongo

ROOT = Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "tests" / "support"), str(ROOT / "bench" / "mongodb")]

from mongodb_servers import ServerError  # noqa: E402
from options import Options  # noqa: E402
from report import Report  # noqa: E402
from section_copies import CHUNKS_IN_A_COPY, copies  # noqa: E402
from section_cpu import cpu, ranges, replicas  # noqa: E402
from section_disk import disk  # noqa: E402
from section_expiry import expiry  # noqa: E402
from section_failover import failover  # noqa: E402
from section_idle import idle  # noqa: E402
from section_large import large  # noqa: E402
from section_memory import memory  # noqa: E402
from section_move import LARGEST_MB, move  # noqa: E402
from section_scans import scans  # noqa: E402
from section_streams import streams  # noqa: E402
from section_written import written  # noqa: E402

WITH_BARS = (scans, disk, failover, copies, large, memory, move, cpu, replicas, written, expiry, streams)
WITHOUT_BARS = (ranges, idle)
ONLY_TERRANE = (copies, large, memory, replicas, expiry)
SECTIONS = {section.__name__: section for section in WITH_BARS + WITHOUT_BARS}


def make_parser() -> argparse.ArgumentParser:
    epilog = "\n\n".join("\n".join([title, *(f"  {section.__name__:9} {section.__doc__}" for section in sections)]) for title, sections in
                         (("sections with bars, which run if none is named:", WITH_BARS), ("sections without bars:", WITHOUT_BARS)))
    parser = argparse.ArgumentParser(description=__doc__, epilog=epilog, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("sections", nargs="*", metavar="SECTION", default=[section.__name__ for section in WITH_BARS])
    parser.add_argument("--programs", type=Path, required=True, help="directory with terrane and its servers")
    parser.add_argument("--earlier", type=Path, help="for cpu and replicas: directory with the programs of release 0913757")
    parser.add_argument("--dir", type=Path, help="where data goes (default: a new directory under /tmp)")
    parser.add_argument("--port", type=int, default=23000, help="the servers take free loopback ports from here on; default: 23000")
    parser.add_argument("--only", choices=["Terrane", "MongoDB"], help="run one side, and judge no ratio")
    parser.add_argument("--orders", type=int, default=0, help="documents, for all sections but large, memory and move")
    parser.add_argument("--megabytes", type=int, default=0, help=f"of orders; default: {LARGEST_MB} for move, 500 for memory")
    parser.add_argument("--chunks", type=int, default=0, help="for copies; default: 256")
    parser.add_argument("--seconds", type=float, default=0, help="of each timed load")
    parser.add_argument("--delay", type=float, default=0, help="ms for a read; default: 100 for disk, 20 for failover, 1 for move")
    parser.add_argument("--tickets", type=int, default=0,
                        help="MongoDB's limit of concurrent operations; default: 128 for disk, elsewhere it adapts the limit")
    return parser


def argument_problem(args: argparse.Namespace) -> str | None:
    if unknown := [name for name in args.sections if name not in SECTIONS]:
        return f"no section '{unknown[0]}'; the sections are {', '.join(SECTIONS)}"
    if not all(0 <= number < 1e9 for number in (args.orders, args.megabytes, args.chunks, args.seconds, args.delay, args.tickets)):
        return "sizes, times and --tickets must be 0 or more, and below a billion"
    if args.orders % 1000:
        return f"--orders is {args.orders}, but must be a multiple of 1000"
    if args.chunks % CHUNKS_IN_A_COPY:
        return f"--chunks is {args.chunks}, but must be a multiple of {CHUNKS_IN_A_COPY}"
    if not 1024 <= args.port <= 65535:
        return f"--port is {args.port}, but must be from 1024 to 65535"
    if args.megabytes > LARGEST_MB and "move" in args.sections and args.only != "Terrane":
        return f"MongoDB moves no chunk above {LARGEST_MB} MB under writes; lower --megabytes, or add --only Terrane"
    if args.earlier and not (args.earlier / "terrane-shard").is_file():
        return f"--earlier: {args.earlier} has no terrane-shard"
    if args.dir and not args.dir.is_dir():
        return f"--dir: {args.dir} is not a directory"
    return None


def machine_problem(args: argparse.Namespace) -> str | None:
    needs_mongodb = args.only != "Terrane" and any(SECTIONS[name] not in ONLY_TERRANE for name in args.sections)
    for program in args.programs.absolute() / "terrane", "g++", "pkg-config", *(["mongod", "mongos"] if needs_mongodb else []):
        if not shutil.which(program):
            return f"cannot find {program}; `./dev bench --scale` provides it"
    directory = args.dir or tempfile.gettempdir()
    if subprocess.check_output(["stat", "--file-system", "--format=%T", directory], text=True).strip() == "tmpfs":
        return f"{directory} is in memory, which would spoil the figures of memory and writes; choose a disk with --dir"
    return None


def main() -> int:
    parser = make_parser()
    args = parser.parse_intermixed_args()
    if problem := argument_problem(args) or machine_problem(args):
        parser.exit(2, f"error: {problem}\n")
    options = Options(programs=args.programs.absolute(), directory=args.dir, ports=iter(range(args.port, 65536)), only=args.only,
                      orders=args.orders, megabytes=args.megabytes, chunks=args.chunks, seconds=args.seconds, delay_ms=args.delay,
                      tickets=args.tickets, earlier=args.earlier and args.earlier.absolute())
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    report = Report()
    for name in args.sections:
        if args.only == "MongoDB" and SECTIONS[name] in ONLY_TERRANE:
            continue
        report.begin(name)
        began = time.monotonic()
        try:
            SECTIONS[name](options, report)
        except (ServerError, OSError, subprocess.SubprocessError, pymongo.errors.PyMongoError) as error:
            report.fail(str(error))
        except KeyboardInterrupt:
            return 128 + signal.SIGINT
        print(f"{name} took {time.monotonic() - began:.0f} s", flush=True)
    report.end()
    return 1 if report.failures else 0


if __name__ == "__main__":
    sys.exit(main())
