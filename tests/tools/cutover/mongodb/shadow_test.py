#!/usr/bin/python3
"""`terrane cutover shadow` with writes and commands, and the command terraneCheck that it sends.

usage: shadow_test.py TERRANE [CLASS[.TEST]...]
"""
import contextlib
import datetime
import json
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pymongo
from bson import Int64
from case import PROGRAM, MongodbCase
from cutover_servers import Terrane
from rig import differences

SCRIPT = {"$function": {"body": "function() { return 1 }", "args": [], "lang": "js"}}
CASELESS = {"locale": "en", "strength": 2}
OLD_PROGRAM = Path(PROGRAM).resolve().parents[1] / "releases/0913757/terrane"


def update(query: Any, change: Any, **options: Any) -> dict[str, Any]:
    return {"update": "orders", "updates": [{"q": query, "u": change, **options}]}


def aggregate(*stages: Any, **options: Any) -> dict[str, Any]:
    return {"aggregate": "orders", "pipeline": list(stages), "cursor": {}, **options}


# Each with the depth of its check.
ACCEPTED: list[tuple[Any, str]] = [
    ({"insert": "fresh", "documents": [{"_id": 1}]}, "plan"),
    (update({"_id": 1}, {"$inc": {"n": 1}}) | {"comment": "the log adds it to the statement"}, "plan"),
    (update({"_id": 20, "name": "secret"}, {"name": "secret"}, upsert=True, collation=CASELESS), "plan"),
    (update({"_id": 2}, {"$set": {"tags.$[t]": "secret"}}, arrayFilters=[{"t": "a"}]), "plan"),
    (update({"$expr": {"$in": ["$n", "$$all"]}}, [{"$set": {"m": {"$size": "$$all"}, "k": {"$range": [0, "$$one.n"]}}}], multi=True)
     | {"let": {"all": [1, 2], "one": {"n": 2}}}, "plan"),
    ({"delete": "orders", "deletes": [{"q": {"n": 4}, "limit": 0}]}, "plan"),
    ({"findAndModify": "jobs", "query": {"_id": 1}, "update": {"$set": {"at": datetime.datetime(2020, 1, 1)}}, "upsert": True}, "plan"),
    (aggregate({"$out": "copy"}), "arguments"),
    (aggregate({"$merge": "merged"}), "arguments"),
    (aggregate({"$changeStream": {}}, {"$match": {"operationType": "insert"}}), "arguments"),
    ({"createIndexes": "orders", "indexes": [{"key": {"n": 1}, "name": "n_1"}]}, "arguments"),
    ({"create": "recent", "capped": True, "size": 4096}, "arguments"),
    ({"collMod": "orders", "validator": {"n": {"$ne": -1}}}, "arguments"),
    ({"drop": "copy"}, "name"),
]
# MongoDB accepts these too.
REFUSED: list[Any] = [
    update({"$where": "this.n == 3"}, {"$set": {"seen": True}}, multi=True),
    update({"_id": 3}, [{"$set": {"m": SCRIPT}}]),
    {"delete": "orders", "deletes": [{"q": {"$where": "false"}, "limit": 0}]},
    {"findAndModify": "orders", "query": {"_id": 1, "$where": "false"}, "remove": True},
    aggregate({"$set": {"m": SCRIPT}}, {"$out": "copy"}),
    {"mapReduce": "orders", "map": "function() {}", "reduce": "function() {}", "out": {"inline": 1}},
    aggregate({"$changeStream": {}}, {"$set": {"m": SCRIPT}}),  # the profiler does not record it
]
ALSO_REFUSED: list[Any] = [
    {"insert": "orders", "documents": [{"_id": 50}, {"_id": [1]}]},
    {"insert": "orders", "documents": [{}], "writeConcern": {"w": "two_regions"}},
    {"insert": "orders", "documents": [{}], "unheardOf": 1},
    update({"$expr": {"$eq": ["$n", 99]}}, {"$set": {"n": 1}}, upsert=True),
    update({}, {"n": 1}, multi=True),
    aggregate({"$merge": "merged"}, collation=CASELESS),
    aggregate({"$unheardOf": 1}),
    {"createIndexes": "orders", "indexes": [{"key": {"a": 1}, "name": "a", "partialFilterExpression": {"a": {"$ne": 1}}}]},
    {"create": "scripted", "viewOn": "orders", "pipeline": [{"$set": {"m": SCRIPT}}]},
    {"collMod": "orders", "validator": {"$jsonSchema": {"unheardOf": 1}}},
    {"unheardOf": 1},
]


def fill(shop: Any) -> None:
    shop.orders.insert_many([{"_id": number, "n": number, "tags": ["a"]} for number in range(6)])


def code_of_running(database: Any, command: Any) -> int:
    answer = database.command(command, check=False)
    return int(answer.get("writeErrors", [answer])[0].get("code", 0))


class ShadowCase(MongodbCase):
    @contextlib.contextmanager
    def recorded(self, level: int = 0) -> Iterator[list[str]]:
        """Yields the options that name what the servers have logged meanwhile, first that of a mongos."""
        logs = [group[0].log for name, group in sorted(self.rig.servers.members.items()) if name != "config"]
        databases = [self.theirs, *(self.rig.connect(uri).shop for uri in self.rig.servers.shard_uris.values())]
        for database in databases:
            database.command("profile", level, slowms=-1)
        starts = [log.read_bytes().rfind(b"\n") + 1 for log in logs]
        parts = [self.rig.folder / f"{number}.log" for number in range(len(logs))]
        try:
            yield [f"--log={part}" for part in parts]
        finally:
            for database in databases:
                database.command("profile", 0, slowms=100_000)
        for log, start, part in zip(logs, starts, parts, strict=True):
            part.write_bytes(log.read_bytes()[start:])

    def shadow(self, *words: str, code: int | None, target: str = "") -> dict[str, Any]:
        done = self.rig.run("cutover", "shadow", str(self.rig.file), "--json", "--target", target or self.rig.target_uri, *words, code=code)
        self.warnings = done.stderr
        return {one["shape"]: one for one in map(json.loads, done.stdout.splitlines()) if one.get("kind") == "command"}

    def run_application(self) -> None:
        shop = self.rig.source.shop
        for command in [command for command, _ in ACCEPTED] + REFUSED + REFUSED[:1] * 2:
            self.assertEqual(code_of_running(shop, command), 0, command)
        with self.rig.source.start_session() as session:
            session.with_transaction(lambda _: shop.orders.update_one({"_id": 0}, {"$set": {"n": 9}}, session=session),
                                     read_concern=pymongo.read_concern.ReadConcern("snapshot"))
        shop.copy.rename("renamed")

    def assert_finds_the_refusals(self, shapes: dict[str, Any], expected: list[Any]) -> None:
        refused = [shape for shape, one in shapes.items() if one["refused"]]
        self.assertCountEqual([shape.split()[1] for shape in refused], [next(iter(command)) for command in expected],
                              [shapes[shape] for shape in refused])
        first = shapes['shop.orders update {"$where": ?} {"$set": {"seen": ?}} multi']
        self.assertEqual((first["calls"], first["judged"], first["refusals"], first["depth"]), (3, 2, 2, "plan"))
        self.assertIn("$where", first["refused"])
        self.assertEqual([shapes[shape]["depth"] for shape in ("shop.fresh insert", "shop.copy drop")], ["options", "name"])
        self.assertNotIn("secret", "".join(shapes))


class BesideAnAgent(ShadowCase):
    """It has its own servers, because the agent's command stays in the log that MongoDB keeps in memory."""

    def test_a_refused_command_of_an_agent_is_no_finding(self) -> None:
        fill(self.theirs)
        self.follow()
        with self.recorded() as logs:
            self.theirs.orders.find_one({"_id": 1})
            self.rig.root.admin.command("lockInfo")
        self.assertEqual(self.shadow(*logs, code=0)["admin lockInfo"]["refusals"], 1)


class FromReplicaSet(ShadowCase):
    def test_reports_refusals_while_the_cutover_runs(self) -> None:
        fill(self.theirs)
        self.follow(leave_out=["shop.ignored"])
        with self.recorded(level=2) as logs:
            self.run_application()
            self.theirs.ignored.delete_many({"$where": "false"})
            self.assertNotEqual(code_of_running(self.theirs, update({}, {"$wrong": {"n": 1}})), 0)
        self.rig.assert_equal()
        self.assert_finds_the_refusals(self.shadow("--samples", "2", *logs, code=1), REFUSED)
        self.assert_finds_the_refusals(self.shadow("--samples", "2", code=1), REFUSED[:-1])
        self.assertRegex(self.rig.cutover("shadow", "--target", self.rig.target_uri, *logs, code=1),
                         r"(?s)multi  \(3 calls, depth: plan\)\n  refused +3 of 3 checked, code \d+: .*failed in Mongo.*: 7 with refusals")
        self.assertEqual(self.shadow("--reads-only", *logs, code=None), {})
        self.assertEqual(differences(self.rig.root, self.rig.admin), [])
        self.rig.cutover("switch")

    def test_succeeds_only_if_it_has_seen_an_application(self) -> None:
        with self.recorded() as logs:
            self.theirs.command("ping")
        self.assertEqual(self.shadow(*logs, code=1), {})
        with self.recorded() as logs:
            self.theirs.orders.update_one({"_id": 1}, {"$set": {"n": 1}}, upsert=True)
        self.assertEqual(self.shadow(*logs, code=0)['shop.orders update {"_id": ?} {"$set": {"n": ?}} upsert']["depth"], "plan")
        self.assertIn("found no read", self.warnings)
        self.assertEqual(self.ours.list_collection_names(), [])

    def test_a_check_gives_the_code_of_the_command(self) -> None:
        fill(self.ours)
        for command, depth in ACCEPTED:
            answer = self.ours.command("terraneCheck", command)
            self.assertEqual((answer["depth"], answer.get("refusal"), code_of_running(self.ours, command)), (depth, None, 0), command)
        bulk = {"bulkWrite": 1, "ops": [{"delete": 0, "filter": {"$where": "true"}}], "nsInfo": [{"ns": "shop.orders"}]}
        self.assertEqual(self.rig.admin.admin.command("terraneCheck", bulk)["refusal"]["code"], code_of_running(self.ours, REFUSED[2]))
        for command in REFUSED + ALSO_REFUSED:
            with self.subTest(command):
                self.assertEqual(self.ours.command("terraneCheck", command)["refusal"]["code"], code_of_running(self.ours, command))
        self.assertEqual(self.ours.command("terraneCheck", {"drop": "orders", "autocommit": False})["refusal"]["code"], 263)
        self.assertIn("change streams", self.rig.admin.local.command("terraneCheck", {"find": "oplog.rs"})["refusal"]["errmsg"])
        wrong: Any
        for wrong in (1, None, {}, "drop"):
            self.assertIn("terraneCheck", self.ours.command("terraneCheck", wrong, check=False)["errmsg"])

    def test_a_check_has_no_effect_on_an_open_cluster(self) -> None:
        fill(self.ours)
        fill(self.theirs)
        client = self.rig.admin
        commands = [command for command, _ in ACCEPTED] + [
            {"bulkWrite": 1, "ops": [{"delete": 0, "filter": {}}], "nsInfo": [{"ns": "shop.orders"}]},
            {"renameCollection": "shop.orders", "to": "shop.other"}, {"fsync": 1, "lock": True}, {"terraneCheck": {"drop": "orders"}}]
        commands += [{name: value} for name in client.admin.command("listCommands")["commands"] for value in (1, "orders", "admin", [])]
        cursor = self.ours.orders.find(batch_size=2)
        next(cursor)
        with client.start_session() as session, session.start_transaction():
            self.ours.orders.update_one({"_id": 5}, {"$set": {"n": 0}}, session=session)
            later = {"lsid": session.session_id, "txnNumber": Int64(1000)}
            commands += [{"killCursors": "orders", "cursors": [Int64(cursor.cursor_id)]}, {"killSessions": [session.session_id]},
                         ACCEPTED[1][0] | later, ACCEPTED[1][0] | later | {"autocommit": False, "startTransaction": True}]
            for command in commands:
                for database in (self.ours, client.admin):
                    database.command("terraneCheck", command)
            self.assertEqual(differences(self.rig.root, client), [])
        self.assertEqual(len(list(cursor)), 5)
        self.assertEqual(self.ours.orders.update_many({"n": {"$lt": 2}}, {"$set": {"n": 7}}).modified_count, 3)

    def test_a_missing_right_is_no_finding(self) -> None:
        self.rig.admin.admin.command("createUser", "reader", pwd="only-for-reading", roles=["readAnyDatabase"])
        with self.recorded() as logs:
            self.theirs.command(REFUSED[2])
            self.theirs.orders.find_one()
        shapes = self.shadow(*logs, code=None, target=self.rig.target_uri.replace("//", "//reader:only-for-reading@"))
        one = shapes['shop.orders delete {"$where": ?}']
        self.assertEqual((one["depth"], one["refused"], "reader" in one["not_judged"]), ("none", "", True), one)

    @unittest.skipUnless(OLD_PROGRAM.exists(), "it needs the programs of version 0.1")
    def test_an_old_proxy_runs_nothing(self) -> None:
        old = Terrane(str(OLD_PROGRAM), self.enterContext(contextlib.ExitStack()))
        with self.recorded() as logs:
            fill(self.theirs)
            self.theirs.command(ACCEPTED[2][0])
            self.theirs.empty.find_one()
        shapes = self.shadow(*logs, code=None, target=f"mongodb://{old.address}/")
        self.assertEqual({(one["depth"], one["refused"]) for one in shapes.values()}, {("none", "")})
        self.assertIn("needs version 0.2", self.warnings)
        self.assertEqual(old.admin.shop.list_collection_names(), [])


class FromShardedCluster(ShadowCase):
    shape = {"shards": 1}

    def test_takes_statements_from_the_logs_of_shards(self) -> None:
        fill(self.theirs)
        self.rig.root.admin.command("shardCollection", "shop.orders", key={"_id": 1})
        with self.recorded() as logs:
            self.run_application()
        self.shadow(logs[0], code=1)
        self.assertIn("lacks the statements", self.warnings)
        self.assert_finds_the_refusals(self.shadow("--samples", "2", *logs, code=1), REFUSED)
        self.assertNotRegex(self.rig.cutover("shadow", "--target", self.rig.target_uri, *logs, code=1), "lacks the statements|_internal")


if __name__ == "__main__":
    unittest.main()
