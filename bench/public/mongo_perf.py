"""mongo-perf's cases, which export_cases.js reads from its checkout."""
import hashlib
import itertools
import re
import subprocess
import time
from pathlib import Path
from typing import Any, Iterator

import bson
from answers import compare_unordered, worst
from cases import Pace, Result, measure
from mongodb_servers import dying_with_parent
from operations import COLLECTION, Operations
from servers import RAW, Pair, Refusal

SUITE = "mongo-perf"
NEEDED_FILES = ("util/utils.js", "util/docGenerators.js", "testcases/simple_query.js")
EXPORTER = Path(__file__).with_name("export_cases.js")
SUITE_SECONDS = 440
KEPT_DATABASES = 3
HARMLESS_IN_SETUP = {"drop": 26, "create": 48}  # NamespaceNotFound, NamespaceExists


class Databases:
    """Gives each setup a database. The latest ones stay for other cases with the same setup, unless a case has written."""

    def __init__(self, pair: Pair) -> None:
        self._pair = pair
        self._names = (f"test{number}" for number in itertools.count())
        self._kept: dict[bytes, str] = {}

    def get(self, setup: list[Any]) -> str:
        key = hashlib.sha1(b"".join(command.raw for command in setup)).digest()
        if key in self._kept:
            name = self._kept[key] = self._kept.pop(key)
            return name
        if len(self._kept) >= KEPT_DATABASES:
            self.drop(next(iter(self._kept.values())))
        name = self._kept[key] = next(self._names)
        try:
            for server, command in itertools.product(self._pair.both, [*setup, {"create": COLLECTION}]):
                try:
                    server.run(name, command)
                except Refusal as refusal:
                    if refusal.code != HARMLESS_IN_SETUP.get(next(iter(command)), 0):
                        raise
        except Refusal:
            self.drop(name)
            raise
        return name

    def drop(self, name: str) -> None:
        self._kept = {key: kept for key, kept in self._kept.items() if kept != name}
        for server in self._pair.both:
            server.run(name, {"dropDatabase": 1})


class MongoPerf:
    def __init__(self, checkout: Path, only: re.Pattern[str], seconds: float | None) -> None:
        self._checkout, self._seconds = checkout, seconds
        self._names = {file: [case["name"] for case in self._export(file, ["--names"]) if only.search(f"{file.stem}/{case['name']}")]
                       for file in sorted(checkout.glob("testcases/*.js"))}
        self.count = sum(map(len, self._names.values()))

    def _export(self, file: Path, arguments: list[str]) -> Iterator[Any]:
        command = dying_with_parent("node", EXPORTER, self._checkout, file, *arguments)
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
            try:
                assert process.stdout
                yield from bson.decode_file_iter(process.stdout, RAW)
                process.wait()
            finally:
                process.kill()
        if process.returncode:
            raise ChildProcessError(f"node ended with code {process.returncode} in {file}")

    def run(self, pair: Pair) -> Iterator[Result]:
        pace = Pace(self.count, SUITE_SECONDS, least=0.1, most=0.5, fixed=self._seconds)
        databases, began = Databases(pair), time.monotonic()
        for file, names in self._names.items():
            for case in self._export(file, names) if names else ():
                result = Result(SUITE, f"{file.stem}/{case['name']}", left_out=case.get("leftOut", ""))
                try:
                    if not result.left_out:
                        self._run_case(pair, databases, case, pace.seconds(), result)
                except Refusal as refusal:
                    result.refused(pair, refusal)
                result.seconds, began = time.monotonic() - began, time.monotonic()
                pace.finished(result)
                yield result

    def _run_case(self, pair: Pair, databases: Databases, case: Any, seconds: float, result: Result) -> None:
        operations = Operations([bson.decode(op.raw) for op in case["ops"]])
        if not operations.count:
            result.left_out = "no request"
            return
        database = databases.get(case["setup"])
        try:
            measure(pair, database, operations.repetition, seconds, result)
            if operations.writes:
                for name in pair.mongodb.client[database].list_collection_names(filter={"type": "collection"}):
                    if not name.startswith("system."):
                        theirs, ours = (server.run(database, {"find": name}) for server in pair.both)
                        result.verdict = worst([result.verdict, compare_unordered(ours, theirs)])
        finally:
            if operations.writes:
                databases.drop(database)
