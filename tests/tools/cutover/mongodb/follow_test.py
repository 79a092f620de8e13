#!/usr/bin/python3
"""`terrane cutover plan`, `run`, `compare` and `shadow`, from a replica set with login and TLS.

usage: follow_test.py TERRANE [CLASS[.TEST]...]
"""
import datetime
import gzip
import json
import re
import unittest
import uuid
from typing import Any

import pymongo
from bson import Binary, Decimal128, Int64, MaxKey, MinKey, ObjectId, Regex, Timestamp
from case import MongodbCase
from rig import PASSWORD, wait_for
from writers import Churn, fill_orders

IDS = [MinKey(), None, -1.5, 7, Int64(8), Decimal128("9.50"), "", "text", {"a": 1}, Binary(b"\0\1"), uuid.uuid4(), ObjectId(), False,
       datetime.datetime(2020, 1, 1), Timestamp(5, 1), MaxKey()]
CASELESS = {"locale": "en", "strength": 2}


def create_all_kinds(shop: Any) -> None:
    shop.mixed.insert_many([{"_id": key, "pattern": Regex("a.", "i")} for key in IDS])
    shop.mixed.insert_one({"_id": "large", "text": "x" * (15 << 20)})
    shop.command("insert", "mixed", documents=[{"_id": "odd", "$schema": 1, "a.b": 2}])
    shop.checked.insert_one({"_id": 1, "age": "older than the validator"})
    shop.command("collMod", "checked", validator={"age": {"$gte": 0}}, validationLevel="moderate",
                 changeStreamPreAndPostImages={"enabled": True})
    shop.create_collection("names", collation=CASELESS).insert_many([{"_id": "a", "name": "Ann"}, {"_id": "B", "name": "bo"}])
    shop.names.create_index("name", unique=True)
    shop.names.create_index("city", collation={"locale": "simple"})
    shop.create_collection("recent", capped=True, size=65536, max=20).insert_many([{"_id": 100 - number} for number in range(30)])
    shop.command("create", "adults", viewOn="checked", pipeline=[{"$match": {"age": {"$gte": 18}}}])
    shop.places.insert_one({"at": {"type": "Point", "coordinates": [8, 50]}, "title": "a town", "until": datetime.datetime(2999, 1, 1)})
    shop.places.create_indexes([pymongo.IndexModel([("at", "2dsphere")]), pymongo.IndexModel([("title", "text")]),
                                pymongo.IndexModel("until", expireAfterSeconds=60), pymongo.IndexModel("tags.$**"),
                                pymongo.IndexModel([("zip", "hashed")], hidden=True),
                                pymongo.IndexModel("code", unique=True, partialFilterExpression={"code": {"$type": "string"}})])
    shop.create_collection("empty")


def change_all_kinds(shop: Any) -> None:
    shop.mixed.delete_one({"_id": 7})
    shop.mixed.insert_one({"_id": 7.0})
    shop.mixed.update_many({}, {"$set": {"changed": True}})
    shop.names.delete_one({"_id": "a"})
    shop.names.insert_one({"_id": "A", "name": "ANN"})
    shop.recent.insert_many([{"_id": 200 - number} for number in range(5)])
    shop.command("collMod", "recent", cappedMax=25)
    shop.command("collMod", "checked", validator={}, validationLevel="strict")
    shop.command("collMod", "adults", viewOn="checked", pipeline=[{"$match": {"age": {"$gte": 21}}}])
    shop.command("collMod", "places", index={"name": "until_1", "expireAfterSeconds": 90})
    shop.command("collMod", "places", index={"name": "zip_hashed", "hidden": False})
    shop.places.drop_index("title_text")
    shop.places.create_index([("title", "text"), ("body", "text")])
    shop.places.rename("towns")
    shop.empty.drop()
    shop.later.insert_one({"n": 1})
    shop.later.aggregate([{"$out": "checked_too"}])
    shop.client.blog.posts.insert_one({"title": "a new database"})


class Follow(MongodbCase):
    shape = {"secured": True, "oplog_mb": 1, "flags": ("--setParameter", "enableTestCommands=1", "--syncdelay", "1")}

    def follow(self, **settings: Any) -> None:
        super().follow(**{"oplog_minutes": 0} | settings)

    def findings(self, code: int) -> list[Any]:
        return [json.loads(line) for line in self.rig.run("cutover", "plan", str(self.rig.file), "--json", code=code).stderr.splitlines()]

    def test_follows_each_kind_of_collection_and_change(self) -> None:
        create_all_kinds(self.theirs)
        self.follow()
        self.rig.assert_equal()
        self.assert_closed(self.rig.target.shop.names)
        self.assert_closed(self.rig.target.shop.a_new_one)
        change_all_kinds(self.theirs)
        self.rig.assert_equal()
        self.assertIn("shop.places is now shop.towns", self.rig.log())

        self.rig.stop(kill=True)
        self.theirs.towns.rename("spare")
        self.theirs.later.rename("towns")
        self.theirs.spare.rename("later")
        self.theirs.names.drop()
        self.theirs.names.insert_one({"_id": "without a collation"})
        self.rig.root.drop_database("blog")
        self.rig.start()
        self.rig.assert_equal()

    def test_copies_each_kind_back_after_the_switch(self) -> None:
        self.theirs.first.insert_one({})
        self.follow()
        self.rig.cutover("switch")
        create_all_kinds(self.ours)
        self.ours.command("insert", "mixed", documents=[{"_id": "no time", "at": Timestamp(0, 0)}], bypassEmptyTsReplacement=True)
        self.rig.assert_equal()
        change_all_kinds(self.ours)
        self.rig.assert_equal()
        self.assertEqual(self.rig.status()["foreign_writes"], 0)
        self.rig.cutover("back")
        self.assert_closed(self.rig.target.blog.posts)
        self.rig.source.blog.posts.insert_one({})
        self.rig.assert_equal()

    def take_back_renames_after_a_kill(self, origin: Any, target: Any) -> None:
        origin.accounts.insert_one({"name": "kept"})
        origin.staging.create_index("seen", expireAfterSeconds=3600)
        origin.command("collMod", "staging", validator={"seen": {"$exists": True}})
        self.rig.assert_equal()
        self.rig.stop()
        origin.accounts.rename("previous")
        origin.staging.rename("accounts")
        # No round gets past the renames.
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="alwaysOn",
                                    data={"failCommands": ["find"], "namespace": "shop.previous", "blockConnection": True,
                                          "blockTimeMS": 3000})
        self.rig.start()
        wait_for(lambda: "staging" not in target.list_collection_names(), "the renames")
        self.rig.stop(kill=True)
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="off")
        origin.accounts.rename("staging")
        origin.previous.rename("accounts")
        self.rig.start()
        self.rig.assert_equal()

    def test_follows_renames_that_are_taken_back(self) -> None:
        self.theirs.first.insert_one({})
        self.follow()
        self.take_back_renames_after_a_kill(self.theirs, self.ours)

    def test_copies_back_renames_that_are_taken_back(self) -> None:
        self.theirs.first.insert_one({})
        self.follow()
        self.rig.cutover("switch")
        self.take_back_renames_after_a_kill(self.ours, self.theirs)

    def test_resumes_the_copy_under_changes_when_killed(self) -> None:
        fill_orders(self.rig.root, 30_000, is_sharded=False)
        self.rig.write_plan(oplog_minutes=0)
        churn = Churn(self.rig.source, 30_000, rate=100)
        self.addCleanup(churn.end)
        for _ in range(2):
            self.rig.start()
            self.rig.await_rounds()
            self.rig.stop(kill=True)
        self.rig.start()
        self.rig.await_ready()
        self.assertIn("no differences", self.rig.cutover("compare"))
        churn.end()
        self.assertEqual(churn.errors, [])
        self.assertGreater(churn.done["swap"], 5)
        self.rig.assert_equal()

    def test_repairs_when_the_oplog_has_passed_the_tool(self) -> None:
        self.theirs.orders.insert_many([{"_id": number} for number in range(100)])
        self.follow()
        self.rig.stop()
        self.theirs.orders.delete_many({"_id": {"$lt": 10}})
        self.theirs.orders.update_one({"_id": 50}, {"$set": {"changed": True}})
        end = self.rig.root.local["oplog.rs"].find_one(sort=[("$natural", -1)])["ts"]

        def has_passed() -> bool:
            self.theirs.noise.replace_one({"_id": 1}, {"text": uuid.uuid4().hex * 20_000}, upsert=True)
            return bool(self.rig.root.local["oplog.rs"].find_one()["ts"] > end)
        wait_for(has_passed, "the oplog to pass the tool")
        self.rig.write_plan()
        self.assertRegex(self.rig.cutover("plan", code=1), r"before run: the oplog has less than \d+ minutes?\..*\n.*replSetResizeOplog")
        self.rig.start()
        self.rig.assert_equal()
        self.assertIn("oplog has passed the tool", self.rig.log())

    def test_plan_names_each_obstacle_and_leaves_out_only_what_it_is_told(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        self.theirs.command("collMod", "orders", validator={"$jsonSchema": {"properties": {"card": {"encrypt": {}}}}})
        script = {"$function": {"body": "function() { return 1 }", "args": [], "lang": "js"}}
        self.theirs.command("create", "scripted", viewOn="orders", pipeline=[{"$set": {"one": script}}])
        self.theirs.command("create", "clustered", clusteredIndex={"key": {"_id": 1}, "unique": True})
        self.theirs.clustered.insert_one({"_id": 5})
        self.theirs.taken.insert_one({})
        self.ours.taken.insert_one({})
        self.rig.admin.other.own.insert_one({})
        entries = ["shop.orders option validator", "shop.scripted", "other.own", "shop.taken"]
        self.rig.write_plan(oplog_minutes=0)
        found = self.findings(code=1)
        self.assertEqual([json.loads(one["remedy"].split("add ")[1].split(" to ")[0]) for one in found if one["level"] == "before run"],
                         entries)
        self.assertIn("admin.root", str([one["text"] for one in found if one["level"] == "note"]))
        self.assertNotIn("terrane_cutover", self.rig.root.list_database_names() + self.rig.admin.list_database_names())
        self.assertIn("shop.orders option validator", self.rig.cutover("run", code=1))

        entries.append("shop.clustered option clusteredIndex")
        self.rig.write_plan(oplog_minutes=0, leave_out=[*entries, "shop.ordrs"])
        self.rig.file.write_text(self.rig.file.read_text(), encoding="utf-16")
        self.assertEqual([one["text"] for one in self.findings(code=0) if "leave_out" in one["text"]],
                         ['leave_out: there is no "shop.ordrs". Did you mean shop.orders?'])
        self.follow(leave_out=entries)
        self.assertEqual(sorted(self.ours.list_collection_names()), ["clustered", "orders", "taken"])
        self.assertEqual((self.ours.clustered.find_one(), self.ours.clustered.options(), self.ours.orders.options()), ({"_id": 5}, {}, {}))
        self.theirs.command("create", "more", viewOn="orders", pipeline=[{"$set": {"one": script}}])
        self.rig.await_rounds()
        self.assertIn("shop.more: the pipeline of this view", self.rig.cutover("switch", code=1))

    def test_plan_names_the_missing_rights_and_hides_the_password(self) -> None:
        self.theirs.orders.insert_one({})
        self.rig.root.blog.posts.insert_one({})
        self.theirs.command("createUser", "weak", pwd="open:se@same", roles=["read"])
        self.addCleanup(self.theirs.command, "dropUser", "weak")
        uri = self.rig.uri.replace("cutover@", "weak:open%3Ase%40same@").replace("/?", "/shop?")
        done = self.rig.run("cutover", "plan", uri, code=1)
        self.assertEqual(json.loads(done.stdout)["databases"], ["shop"])
        self.assertIn('db.getSiblingDB("shop").grantRolesToUser("weak"', done.stderr)
        roles = re.findall(r'role: "(\w+)", db: "(\w+)"', done.stderr)
        self.theirs.command("grantRolesToUser", "weak", roles=[{"role": role, "db": database} for role, database in roles])
        self.rig.file.write_text(json.dumps(json.loads(done.stdout) | {"oplog_minutes": 0}))
        self.assertIn("before switch: the switch also blocks the writes to the database blog", self.rig.cutover("plan"))
        self.rig.start()
        self.rig.assert_equal("blog")
        self.assertIn("database blog", self.rig.cutover("switch", code=1))

    def test_copies_users_with_their_passwords(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        self.theirs.command("createRole", "clerk", roles=["dbAdmin"],
                            privileges=[{"resource": {"db": "shop", "collection": "orders"}, "actions": ["find"]}])
        self.addCleanup(self.theirs.command, "dropRole", "clerk")
        self.theirs.command("createUser", "ann", pwd="first", roles=["clerk", "enableSharding", {"role": "__system", "db": "admin"}])
        self.addCleanup(self.theirs.command, "dropUser", "ann")
        self.rig.write_plan(users=True, oplog_minutes=0)
        texts = [one["text"] for one in self.findings(code=1) if one["level"] == "before run"]
        self.assertEqual(sorted(texts), ["user admin.app: Terrane has a user with this name",
                                         "user shop.ann role admin.__system: Terrane has no such role"])
        self.follow(users=True, leave_out=["user admin.app", "user admin.root", "user shop.ann role admin.__system"])
        self.addCleanup(self.rig.admin.shop.command, "dropUser", "ann")
        self.theirs.command("updateUser", "ann", pwd=PASSWORD)
        self.rig.cutover("switch")
        ann = self.rig.connect(self.rig.target_uri, username="ann", password=PASSWORD, authSource="shop")
        self.assertEqual(ann.shop.orders.find_one(), {"_id": 1})
        self.assertRaisesRegex(pymongo.errors.OperationFailure, "ann", ann.shop.orders.insert_one, {})
        users = self.rig.admin.admin.command("usersInfo", {"forAllDBs": True})["users"]
        self.assertEqual({user["_id"] for user in users}, {"admin.admin", "admin.app", "shop.ann"})

    def test_slows_down_when_the_source_answers_slowly(self) -> None:
        def delay(*commands: str) -> None:
            data = {"failCommands": commands, "appName": "terrane", "blockConnection": True, "blockTimeMS": 150}
            self.rig.root.admin.command("configureFailPoint", "failCommand", mode="alwaysOn" if commands else "off", data=data)
        self.theirs.orders.insert_many([{"_id": number} for number in range(80_000)])
        self.addCleanup(delay)
        delay("getMore")  # so that the copy takes several seconds
        self.rig.write_plan(oplog_minutes=0, workers=1)
        self.rig.start()
        wait_for(lambda: any(one["rows"] for one in self.rig.state().get("collections", [])), "the first documents")
        delay("getMore", "find")
        wait_for(lambda: self.rig.state()["slowed"], "the tool to slow down")
        delay()
        self.rig.await_ready()
        self.assertEqual(self.ours.orders.count_documents({}), 80_000)

    def test_goes_on_when_the_server_goes_away_during_a_login(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        self.follow()
        data = {"failCommands": ["getMore", "saslContinue"], "appName": "terrane", "closeConnection": True}
        self.addCleanup(self.rig.root.admin.command, "configureFailPoint", "failCommand", mode="off")
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="alwaysOn", data=data)
        wait_for(lambda: '"sasl' in self.rig.log(), "a login that fails")
        wait_for(lambda: "the tool cannot go on: MongoDB" in self.rig.cutover("status"), "the status to say so")
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="off")
        self.theirs.orders.insert_one({})
        self.rig.assert_equal()

    def open_terrane(self) -> None:
        self.rig.stop()
        self.rig.run("collection", "open", "shop.orders")

    def test_compare_finds_planted_differences_and_the_tool_undoes_them(self) -> None:
        self.theirs.orders.insert_many([{"_id": number, "a": 1, "b": [1, {"c": 2}]} for number in range(3000)])
        self.theirs.orders.create_index("a")
        self.follow()
        self.open_terrane()
        self.ours.orders.delete_one({"_id": 1})
        self.ours.orders.insert_one({"_id": -1})
        self.ours.orders.update_one({"_id": 1000}, {"$set": {"b.1.c": 3}})
        self.ours.orders.replace_one({"_id": 2000}, {"a": Int64(1), "b": [1, {"c": 2}]})
        self.ours.orders.replace_one({"_id": 2999}, {"b": [1, {"c": 2}], "a": 1})
        self.ours.orders.drop_index("a_1")
        found = json.loads(self.rig.run("cutover", "compare", str(self.rig.file), "--json", code=1).stdout)
        self.assertEqual((found["missing_keys"], found["extra_keys"], found["different_keys"]),
                         (["1"], ["-1"], ["index a_1: Terrane lacks it", "1000: b", "2000: a", "2999: the order of fields"]))
        self.rig.start()
        self.rig.assert_equal()
        self.assertIn("no differences", self.rig.cutover("compare"))

    def test_shadow_finds_a_refusal_a_wrong_answer_and_a_missing_index(self) -> None:
        fill_orders(self.rig.root, 5000, is_sharded=False)
        self.follow()
        target = ("--target", self.rig.target_uri)
        self.open_terrane()
        self.ours.orders.update_one({"_id": 7}, {"$set": {"total": -1}})
        self.ours.orders.drop_index("code_1")
        # On a busy machine, the log so far has the reads of the copy as slow queries.
        server_log = self.rig.servers.members["rs"][0].log
        earlier = server_log.read_bytes().rfind(b"\n") + 1
        self.theirs.command("profile", 2, slowms=-1)
        self.addCleanup(self.theirs.command, "profile", 0, slowms=100)
        orders = self.rig.source.shop.orders
        for number in range(5, 9):
            orders.find_one({"_id": number})
            orders.find_one({"code": f"c{number + 10}"})
        list(orders.find({"$where": "this._id == 3"}))
        # These have several right answers, or write.
        list(orders.find({"_id": {"$gt": 10}, "status": "paid"}).limit(5))
        list(orders.find({"_id": {"$gt": 10}}).sort("status").skip(3).limit(5))
        list(orders.aggregate([{"$match": {"_id": {"$gt": 10}}}, {"$group": {"_id": "$status", "all": {"$addToSet": "$customer"}}}]))
        list(orders.aggregate([{"$sample": {"size": 3}}]))
        orders.distinct("status")
        orders.aggregate([{"$limit": 1}, {"$out": "written"}])
        self.theirs.written.drop()

        log = self.rig.folder / "mongod.log.gz"
        log.write_bytes(gzip.compress(server_log.read_bytes()[earlier:]))
        for words in (target, (*target, "--log", str(log))):
            done = self.rig.run("cutover", "shadow", str(self.rig.file), "--json", *words, code=1)
            shapes = [json.loads(line) for line in done.stdout.splitlines()]
            found = {kind: [one for one in shapes if one[kind]] for kind in ("refused", "different", "missing_index")}
            self.assertEqual([one["shape"] for one in found["refused"]], ['shop.orders find {"$where": ?}'], done.stdout)
            self.assertEqual([(one["shape"], one["different"]) for one in found["different"]],
                             [('shop.orders find {"_id": ?} limit', "the result with _id 7 differs in total")])
            self.assertEqual([(one["calls"], "code_1" in one["missing_index"]) for one in found["missing_index"]], [(4, True)])
        self.assertNotIn("written", self.theirs.list_collection_names() + self.ours.list_collection_names())
        mongodb = self.rig.servers.uri.replace("//", "//root:a%20long%20password@")
        self.assertIn("no Terrane", self.rig.cutover("shadow", "--target", mongodb, code=2))


if __name__ == "__main__":
    unittest.main()
