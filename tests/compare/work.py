"""Compares the answers of ordinary queries, and how many keys and documents `explain` says that they read."""
import json
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import bson
import pymongo
from bson.raw_bson import DEFAULT_RAW_BSON_OPTIONS

from connection import ServerFailure
from generate_work import OPTIONAL, ORDERS, Query, Shop
from servers import mongodb_uri, terrane_uri
from values import Document

QUERIES_OF_A_SHOP = 200
NEEDED_SHARE = 0.99


@dataclass
class Work:
    read: int
    trials: int  # of rejected plans
    stages: list[str]
    indexes: list[str]


def is_within(ours: int, theirs: int) -> bool:
    return ours <= 2 * theirs + 100


def stages_in(plan: Document) -> Iterator[Document]:
    yield plan
    only = [plan[name] for name in ("winningPlan", "queryPlan", "inputStage") if name in plan]
    for inner in [*only, *plan.get("shards", []), *plan.get("inputStages", [])]:
        yield from stages_in(inner)


def work_of(database: Any, query: Query) -> Work:
    def read(stats: Document) -> int:
        return int(stats["totalKeysExamined"] + stats["totalDocsExamined"])

    def named(wanted: str) -> list[str]:
        return list(dict.fromkeys(stage[wanted] for stage in stages if wanted in stage))

    # Decoded only where needed: MongoDB's bounds have dates that Python lacks.
    explained = database.command("explain", query.command, verbosity="allPlansExecution", codec_options=DEFAULT_RAW_BSON_OPTIONS)
    search = explained if "executionStats" in explained else explained["stages"][0]["$cursor"]
    stats, stages = search["executionStats"], list(stages_in(search["queryPlanner"]))
    tried = stats.get("allPlansExecution", [])
    if tried and "allPlans" in tried[0]:
        rejected = [plan for shard in tried for plan in shard["allPlans"]]
    else:  # MongoDB lists the winner too
        rejected = sorted(tried, key=lambda plan: -float(plan.get("score", 0)))[1:]
    return Work(read(stats), sum(map(read, rejected)), named("stage"), named("indexName"))


def answer_of(database: Any, query: Query, invents_null: bool) -> Any:
    """Without the orders that the query leaves open. If MongoDB answers from an index alone, it gives null for a missing field."""
    reply = database.command(query.command)
    if "cursor" not in reply:
        return reply["n"] if "n" in reply else sorted(repr(value) for value in reply["values"] if value is not None or not invents_null)
    cursor = reply["cursor"]
    documents = cursor["firstBatch"]
    while cursor["id"]:
        cursor = database.command("getMore", bson.Int64(cursor["id"]), collection=ORDERS)["cursor"]
        documents += cursor["nextBatch"]
    if invents_null and OPTIONAL in query.command.get("projection", {}):
        documents = [{name: value for name, value in one.items() if value is not None} for one in documents]
    order = [[one.get(name) for one in documents] for name in (path.partition(".")[0] for path in query.sort)]
    return sorted(documents, key=lambda one: repr(one["_id"] if "_id" in one else sorted(one.items()))), order


class Tally:
    def __init__(self) -> None:
        self.queries = self.wrong = self.within_with_trials = 0
        self.read = [0, 0]
        self.costly: dict[str, list[Document]] = defaultdict(list)

    def add(self, query: Query, indexes: list[Document], ours: Work, theirs: Work) -> None:
        self.queries += 1
        self.read = [self.read[0] + ours.read, self.read[1] + theirs.read]
        self.within_with_trials += is_within(ours.read + ours.trials, theirs.read + theirs.trials)
        if not is_within(ours.read, theirs.read):
            how = "no index" if not ours.indexes else "the same index" if set(ours.indexes) == set(theirs.indexes) else "another index"
            self.costly[f"{query.kind}, by {how}"].append(
                {"command": query.command, "terrane": vars(ours), "mongodb": vars(theirs), "indexes": indexes})

    def share(self) -> float:
        return 1 - sum(map(len, self.costly.values())) / self.queries

    def report(self) -> str:
        lines = []
        for kind, cases in sorted(self.costly.items(), key=lambda item: -len(item[1])):
            example = min(cases, key=lambda case: len(str(case["command"])))
            lines.append(f"{len(cases)} x {kind}")
            lines += [f"    {part}: {json.dumps(example[part], default=str)}" for part in ("command", "terrane", "mongodb")]
        return "\n".join([
            *lines, f"{self.queries} queries, {self.wrong} different answers",
            f"keys and documents read: Terrane {self.read[0]:,}, MongoDB {self.read[1]:,}",
            f"at most twice MongoDB's plus 100: {self.share():.2%} (needed: {NEEDED_SHARE:.0%})",
            f"the same with the trials of rejected plans on both sides: {self.within_with_trials / self.queries:.2%}"])


def compare_shop(shop: Shop, queries: int, databases: list[Any], tally: Tally) -> None:
    for database in databases:
        database[ORDERS].drop()
        database.command("createIndexes", ORDERS, indexes=shop.indexes)
        database[ORDERS].insert_many(shop.documents, ordered=False)
    for query in (shop.query() for _ in range(queries)):
        try:
            ours, theirs = answer_of(databases[0], query, invents_null=False), answer_of(databases[1], query, invents_null=True)
            works = [work_of(database, query) for database in databases]
        except pymongo.errors.PyMongoError as error:
            raise ServerFailure(f"{query.command} failed: {error}") from error
        tally.add(query, shop.indexes, *works)
        if ours != theirs:
            tally.wrong += 1
            print(f"different answers to query {tally.queries}: {query.command}\n    indexes: {shop.indexes}\n"
                  f"    terrane: {works[0]} {ours!s:.300}\n    mongodb: {works[1]} {theirs!s:.300}", flush=True)


def run(terrane: Path, seed: int, queries: int, save: Path | None) -> int:
    tally = Tally()
    with terrane_uri(terrane) as one, mongodb_uri() as other, pymongo.MongoClient(one) as ours, pymongo.MongoClient(other) as theirs:
        print(f"started MongoDB {theirs.server_info()['version']}", flush=True)
        for done in range(0, queries, QUERIES_OF_A_SHOP):
            compare_shop(Shop(f"{seed} {done}"), min(QUERIES_OF_A_SHOP, queries - done), [ours.shop, theirs.shop], tally)
            if tally.queries % 2000 == 0:
                print(f"{tally.queries} queries, {tally.share():.2%} within the limit", flush=True)
    print(tally.report())
    if save:
        save.write_text("".join(json.dumps(case, default=str) + "\n" for cases in tally.costly.values() for case in cases))
    return 1 if tally.wrong or tally.share() < NEEDED_SHARE else 0
