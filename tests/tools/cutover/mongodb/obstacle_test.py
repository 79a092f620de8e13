#!/usr/bin/python3
"""A cutover from MongoDB that cannot go on says why, and asks only for the rights that its plan uses.

usage: obstacle_test.py TERRANE [CLASS[.TEST]...]
"""
import re
import unittest
from typing import Any

import bson
from bson.raw_bson import RawBSONDocument
from case import MongodbCase
from rig import PATIENCE, SECRET, wait_for


class BeforeAnUpgrade(MongodbCase):
    shape = {"secured": True, "feature_level": 19}

    def create_large_values(self) -> None:
        self.theirs.links.create_index("url")
        self.theirs.links.insert_many([{"_id": "short", "url": "x", "text": "x" * 17_000}, {"_id": "long", "url": "x" * 17_000}])
        self.theirs.lists.create_index("tags")
        self.theirs.lists.insert_one({"_id": "many", "tags": list(range(100_001))})

    def test_plan_names_documents_that_an_index_cannot_hold(self) -> None:
        self.create_large_values()
        found = self.rig.cutover("plan")
        self.assertRegex(found, 'before switch: shop.links index url_1: .*"long".*too long for an index')
        self.assertRegex(found, 'before switch: shop.lists index tags_1: .*"many".*more than')

    def test_status_names_a_failed_index_until_it_is_mended(self) -> None:
        self.create_large_values()
        self.rig.write_plan(leave_out=["shop.lists index tags_1"])
        self.rig.start()
        wait_for(lambda: "built again" in self.rig.log(), "a failed build")
        self.rig.await_rounds()
        cause = 'shop.links index url_1: .*"long".*too long for an index.*leave_out'
        self.assertRegex(self.rig.cutover("status"), "obstacle: " + cause)
        self.assertRegex(self.rig.cutover("switch", code=1), cause)
        self.theirs.links.delete_one({"_id": "long"})
        self.rig.await_ready()
        self.rig.cutover("switch")


class Obstacles(MongodbCase):
    shape = {"secured": True, "cache_gb": 1, "flags": ("--setParameter", "enableTestCommands=1")}

    def test_odd_documents_and_indexes_are_none(self) -> None:
        def edited(document: Any, old: bytes, new: bytes) -> RawBSONDocument:
            return RawBSONDocument(bson.encode(document).replace(old, new))

        def odd(first: int) -> list[Any]:
            return [edited({"_id": first, "text": "caf?"}, b"caf?", b"caf\xc3"),
                    edited({"_id": first + 1, "one": 1, "two": 2}, b"two", b"one"),
                    {"_id": first + 2, "text": str(first) * 20_000, "source": bson.DBRef("jobs", 1),
                     "tags": list(range(100_001 if first == 0 else 3))}]

        def assert_same_bytes(count: int) -> None:
            raw = bson.CodecOptions(document_class=RawBSONDocument)
            theirs, ours = ([one.raw for one in side.get_collection("odd", raw).find().sort("_id")] for side in (self.theirs, self.ours))
            self.assertTrue(len(ours) == count and ours == theirs)
            self.assertEqual(self.ours.odd.index_information().keys(), self.theirs.odd.index_information().keys())

        for key in "text", "tags", "source.$id", [(f"dimensionNumber{n}", 1) for n in range(8)]:
            self.theirs.odd.create_index(key)
        self.theirs.odd.insert_many(odd(0))
        self.assertNotIn("before switch", self.rig.cutover("plan"))
        self.follow()
        self.theirs.odd.insert_many(odd(3))
        self.rig.cutover("switch")
        assert_same_bytes(6)
        self.ours.odd.insert_many(odd(6))
        self.rig.cutover("back")
        assert_same_bytes(9)

    def test_status_names_an_index_that_never_appears_in_mongodb(self) -> None:
        self.theirs.orders.insert_one({})
        self.follow()
        self.rig.cutover("switch")
        data = {"failCommands": ["createIndexes"], "appName": "terrane", "errorCode": 276}  # IndexBuildAborted
        self.addCleanup(self.rig.root.admin.command, "configureFailPoint", "failCommand", mode="off")
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="alwaysOn", data=data)
        self.ours.orders.create_index("total")
        wait_for(lambda: "index total_1: MongoDB cannot build it" in str(self.rig.state()["obstacles"]), "the obstacle")
        self.rig.root.admin.command("configureFailPoint", "failCommand", mode="off")
        self.rig.assert_equal()

    def test_status_says_why_the_tool_has_ended(self) -> None:
        self.theirs.orders.insert_one({})
        self.follow()
        self.rig.root.terrane_cutover.markers.delete_many({})
        assert self.rig.tool is not None
        self.assertEqual(self.rig.tool.wait(PATIENCE), 1)
        self.assertIn("the tool has ended: MongoDB lacks the marker", self.rig.cutover("status"))

    def plan_as(self, user: str, roles: list[Any], **settings: Any) -> None:
        self.rig.root.admin.command("createUser", user, pwd=SECRET, roles=roles)
        self.rig.write_plan(source=self.rig.uri.replace("cutover@", f"{user}@"), write_block=False, **settings)

    def go_there_and_back(self, *left_out: str) -> None:
        self.rig.assert_equal(*left_out)
        self.rig.cutover("switch")
        self.ours.orders.insert_one({})
        self.ours.orders.create_index("total")
        self.ours.command("collMod", "orders", validator={"total": {"$gt": 0}})
        self.ours.later.insert_one({})
        self.rig.assert_equal(*left_out)
        self.assertEqual(self.rig.status()["foreign_writes"], 0)
        self.rig.cutover("back")
        self.assertIn("no differences", self.rig.cutover("compare"))
        self.rig.cutover("finish")

    def test_needs_no_role_restore_without_the_write_block(self) -> None:
        self.theirs.orders.insert_one({})
        self.plan_as("hosted", ["readWriteAnyDatabase", "dbAdminAnyDatabase"])
        self.assertNotIn("lacks the rights", self.rig.cutover("plan", code=None))
        self.rig.start()
        self.go_there_and_back()

    def test_needs_rights_only_for_its_databases(self) -> None:
        root = self.rig.root
        for collection in (self.theirs.orders, root.blog.posts, root.foreign.secrets):
            collection.insert_one({})
        self.plan_as("owner", [{"role": "dbOwner", "db": "shop"}], databases=["shop", "blog"])
        asked = re.findall(r'role: "(\w+)", db: "(\w+)"', self.rig.cutover("plan", code=1))
        self.assertEqual(asked, [("readWrite", "blog"), ("readWrite", "terrane_cutover"), ("dbAdmin", "blog")])
        root.admin.command("grantRolesToUser", "owner", roles=[{"role": role, "db": database} for role, database in asked])
        self.rig.start()
        self.rig.assert_equal("foreign")
        self.rig.stop(kill=True)
        self.theirs.orders.insert_many([{} for _ in range(6000)])
        root.drop_database("blog")
        root.blog.drafts.insert_one({})
        self.rig.start()
        self.rig.assert_equal("foreign")
        root.blog.drafts.insert_one({})
        self.go_there_and_back("foreign")


if __name__ == "__main__":
    unittest.main()
