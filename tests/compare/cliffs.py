"""Runs cases at several sizes on Terrane and on MongoDB, and reads the CPU time of their processes."""
import contextlib
import functools
import itertools
import math
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import bson
import pymongo
from bson.raw_bson import DEFAULT_RAW_BSON_OPTIONS

import codec
from cases import COLLECTION
from connection import ServerFailure
from cost_cases import DIMENSIONS, CostCase, Sizes, document
from cost_verdicts import CLIFF, MONGODB, REFUSAL, TERRANE, Hunt, Outcome
from generate_costs import generate
from servers import mongodb_uri, terrane_node
from values import Document, parse, text

MOST_MS = 1500
MOST_BYTES = 24 << 20
# The kernel adds the time of a running thread only at a tick, so the server must first go back to sleep.
SETTLE_SECONDS = 0.0005


def _for_driver(value: Document) -> Any:
    return bson.decode(codec.encode(value))


@functools.cache
def _documents(sizes: Sizes) -> list[Any]:
    return [_for_driver(document(sizes, number)) for number in range(sizes.documents)]


def _error_of(reply: Any) -> str:
    errors = reply.get("writeErrors", []) if reply["ok"] else [reply]
    return f"error {errors[0].get('code')}: {errors[0]['errmsg']}" if errors else ""


class MeasuredServer:
    """Each size has a database. Its collection is reused as long as it suits the cases."""

    def __init__(self, client: Any, pid: int) -> None:
        self._client = client
        self._clock = ~pid << 3 | 2  # what clock_getcpuclockid gives on Linux
        self._time_series: dict[str, bool] = {}
        self._indexes: dict[str, list[Document]] = {}
        self.refused: dict[str, str] = {}  # what it did not create, with the error

    def _create(self, database: Any, sizes: Sizes, command: Document) -> bool:
        if error := _error_of(database.command(command, check=False)):
            self.refused[f"{text(command)} in {sizes.database}"] = error
        return not error

    def _prepare(self, database: Any, case: CostCase, sizes: Sizes) -> bool:
        name = sizes.database
        if self._time_series.get(name) != case.time_series:
            self._time_series.pop(name, None)
            database.drop_collection(COLLECTION)
            options = {"timeseries": {"timeField": "when", "metaField": "region"}} if case.time_series else {}
            if not self._create(database, sizes, {"create": COLLECTION, **options}):
                return False
            database[COLLECTION].insert_many(_documents(replace(sizes, listed=0)), ordered=False)
            self._time_series[name], self._indexes[name] = case.time_series, []
        indexes = self._indexes[name]
        for index in [index for index in indexes if index not in case.indexes]:
            database.command("dropIndexes", COLLECTION, index=index["name"])
            indexes.remove(index)
        for index in (index for index in case.indexes if index not in indexes):
            command = {"createIndexes": COLLECTION, "indexes": [index]}
            # Other cases lose little without a refused index.
            if f"{text(command)} in {name}" not in self.refused and self._create(database, sizes, command):
                indexes.append(index)
        return True

    def _answer(self, database: Any, command: Any, session: Any) -> str | None:
        """Reads the whole answer without decoding it. Returns the error; None if the answer is too long."""
        ask = functools.partial(database.command, check=False, session=session, codec_options=DEFAULT_RAW_BSON_OPTIONS)
        reply, received = ask(command), 0
        while reply["ok"] and "cursor" in reply and (cursor := bson.Int64(reply["cursor"]["id"])):
            if (received := received + len(reply.raw)) > MOST_BYTES:
                ask({"killCursors": COLLECTION, "cursors": [cursor]})
                return None
            reply = ask({"getMore": cursor, "collection": COLLECTION})
        # The time until the deadline is the least that the case costs.
        return "" if reply.get("code") == 50 else _error_of(reply)

    def run(self, case: CostCase, sizes: Sizes) -> Outcome:
        database = self._client[sizes.database]
        if not self._prepare(database, case, sizes):
            return "the collection was refused"
        command = _for_driver(case.command_for(sizes))
        if not command.keys() & {"insert", "update"}:
            command["maxTimeMS"] = MOST_MS
        with self._client.start_session() as session:
            before = time.clock_gettime(self._clock)
            if case.in_transaction:
                session.start_transaction()
            error = self._answer(database, command, session)
            if case.in_transaction and not error:
                session.commit_transaction()
            time.sleep(SETTLE_SECONDS)
            milliseconds = (time.clock_gettime(self._clock) - before) * 1000
        if undo := case.undo():
            database.command(undo)
        return math.nan if error is None else error or milliseconds


def cases_in(path: Path) -> list[tuple[CostCase, str]]:
    try:
        lines = [parse(line) for line in path.read_text().splitlines()]
        cases = [(CostCase(**line["case"]), line["dimension"]) for line in lines]
        if cases and all(dimension in DIMENSIONS for _, dimension in cases):
            return cases
    except (KeyError, TypeError):
        pass
    raise ValueError(f"{path} must have lines that --cliffs has saved")


def hunt_on(servers: dict[str, MeasuredServer], seed: int, cases: int, save: Path | None, replayed: list[tuple[CostCase, str]]) -> int:
    def run_once(server: str, case: CostCase, sizes: Sizes) -> Outcome:
        try:
            return servers[server].run(case, sizes)
        except pymongo.errors.PyMongoError as error:
            raise ServerFailure(f"{server} failed in {sizes.database}: {error}\nThe case was: {text(vars(case))}") from error

    hunt, began = Hunt(run_once), time.monotonic()
    try:
        for case, dimension in replayed:
            hunt.cases += 1
            hunt.findings += filter(None, [hunt.confirmed(case, dimension)])
        for case in itertools.islice(generate(seed), 0 if replayed else cases):
            hunt.examine(case)
            if hunt.cases % 250 == 0:
                print(f"{hunt.cases} cases in {time.monotonic() - began:.0f} s, {len(hunt.findings)} findings", flush=True)
    finally:
        refused = {what: error for what, error in servers[TERRANE].refused.items() if what not in servers[MONGODB].refused}
        print(*(f"Terrane refused {what}: {error}" for what, error in refused.items()), hunt.report(), sep="\n", flush=True)
        if save:
            save.write_text("".join(text({"verdict": one.times.verdict, "dimension": one.dimension, "case": vars(one.case)}) + "\n"
                                    for one in hunt.findings))
    return 1 if refused or hunt.of_kind(CLIFF, REFUSAL) else 0


def run(terrane: Path, seed: int, cases: int, save: Path | None, replay: Path | None) -> int:
    replayed = cases_in(replay) if replay else []
    with contextlib.ExitStack() as stack:
        def client_of(uri: str) -> Any:
            return stack.enter_context(pymongo.MongoClient(uri, socketTimeoutMS=180_000))

        uri, pid = stack.enter_context(terrane_node(terrane))
        ours, theirs = client_of(uri), client_of(stack.enter_context(mongodb_uri(replicas=1)))
        status = theirs.admin.command("serverStatus")
        print(f"started MongoDB {status['version']}", flush=True)
        servers = {TERRANE: MeasuredServer(ours, pid), MONGODB: MeasuredServer(theirs, status["pid"])}
        code = hunt_on(servers, seed, cases, save, replayed)
    return code
