"""ClickBench's queries, indexes and planner setting for MongoDB, read from its checkout."""
import itertools
import json
import re
import time
from pathlib import Path
from typing import Iterator

import bson
from bson import json_util
from bson.raw_bson import RawBSONDocument
from cases import Pace, Result, measure
from hits import make_hits
from servers import Command, Pair, Refusal

SUITE = "ClickBench"
NEEDED_FILES = ("mongodb/queries.sql", "mongodb/load", "mongodb/start")
DATABASE = "test"
BATCH = 5000
SUITE_SECONDS = 220


class ClickBench:
    def __init__(self, checkout: Path, only: re.Pattern[str], hits: int, seconds: float | None) -> None:
        queries, load, start = ((checkout / name).read_text() for name in NEEDED_FILES)
        named = {f"{SUITE}.Q{number}": line for number, line in enumerate(filter(str.strip, queries.splitlines()))}
        self._pipelines = {name: json_util.loads(line) for name, line in named.items() if only.search(name)}
        self._indexes = [json.loads(key) for key in re.findall(r"createIndex\((\{.*\})\)", load)]
        self._parameters = {name: json.loads(value) for name, value in re.findall(r"setParameter: 1, (\w+): (\w+)", start)}
        if not self._indexes or not self._parameters:
            raise ValueError(f"{checkout}: mongodb/load has no createIndex, or mongodb/start no setParameter")
        self._hits, self._seconds = hits, seconds
        self.count = len(self._pipelines)

    def _load(self, pair: Pair) -> None:
        pair.mongodb.run("admin", {"setParameter": 1, **self._parameters})
        hits = (RawBSONDocument(bson.encode({"_id": bson.ObjectId(number.to_bytes(12, "big")), **hit}))
                for number, hit in enumerate(make_hits(self._hits)))
        while batch := list(itertools.islice(hits, BATCH)):
            for server in pair.both:
                server.run(DATABASE, {"insert": "hits", "documents": batch})
        indexes = [{"key": key, "name": "_".join(key)} for key in self._indexes]
        for server in pair.both:
            server.run(DATABASE, {"createIndexes": "hits", "indexes": indexes})
        pair.await_quiet(20)

    def run(self, pair: Pair) -> Iterator[Result]:
        pace = Pace(self.count, SUITE_SECONDS, least=0.3, most=3, fixed=self._seconds)
        self._load(pair)
        for name, pipeline in self._pipelines.items():
            result, began = Result(SUITE, name), time.monotonic()
            commands: list[Command] = [{"aggregate": "hits", "pipeline": pipeline, "allowDiskUse": True, "cursor": {}}]
            try:
                measure(pair, DATABASE, commands.copy, pace.seconds(), result)
            except Refusal as refusal:
                result.refused(pair, refusal)
            result.seconds = time.monotonic() - began
            pace.finished(result)
            yield result
