#!/usr/bin/python3
"""`terrane cutover back --force` with a MongoDB.

usage: force_test.py TERRANE [CLASS[.TEST]...]
"""
import json
import signal
import threading
import unittest
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

from case import MongodbCase
from cutover_servers import freeze
from rig import PATIENCE, wait_for
from switches import BLOCK, COMMIT, Switches


class Force(MongodbCase):
    def setUp(self) -> None:
        super().setUp()
        self.theirs.orders.insert_one({"_id": 1})
        self.relay = Switches(self.rig).relay
        self.rig.start()
        self.rig.await_ready()
        assert self.rig.tool is not None
        self.tool, self.orders = self.rig.tool, self.rig.source.shop.orders

    def force(self) -> Any:
        return json.loads(self.rig.cutover("back", "--force", "--json", "--deadline", "60s"))

    def assert_tool_gives_way(self) -> None:
        self.assertEqual(self.tool.wait(PATIENCE), 1)
        self.rig.tool = None
        self.assertIn("the cutover was forced back to MongoDB", self.rig.log())
        self.assert_closed(self.rig.target.shop.orders)

    def test_plan_names_every_user_if_there_is_no_access_control(self) -> None:
        self.theirs.orders.insert_one({})
        self.assertIn("can still write to MongoDB after the switch: admin.", said := self.rig.cutover("plan", code=None))
        self.assertIn("admin.app", said)

    def test_keeps_the_new_writes_when_terrane_returns_to_a_running_tool(self) -> None:
        self.assertEqual(self.force()["phase"], "following")
        self.rig.cutover("switch")
        with self.rig.node.away():
            self.assertRegex(self.rig.cutover("back", "--force"), "may be lost: what Terrane has taken since .*\n  Terrane is not closed")
            self.orders.insert_many([{} for _ in range(50)])
        self.assert_tool_gives_way()
        for verb in ("run", "rerun", "switch", "back"):
            self.assertIn("was forced back", self.rig.cutover(verb, code=1))
        self.assertEqual(self.rig.status()["phase"], "forced back")
        self.orders.insert_one({})
        self.assertEqual(self.orders.count_documents({}), 52)

    def test_names_the_time_keeps_the_lost_writes_and_allows_a_new_cutover(self) -> None:
        self.rig.cutover("switch")
        earliest = datetime.now(UTC)
        self.rig.await_rounds()
        self.rig.await_rounds()
        self.rig.stop(kill=True)
        latest = datetime.now(UTC)
        self.ours.orders.insert_one({"_id": "lost"})
        records = self.rig.admin.terrane_cutover.terrane_cutover
        backup = records.find_one()
        with self.rig.node.away():
            report = json.loads(self.rig.cutover("back", "--force", "--json"))
        self.assertTrue(earliest <= datetime.fromisoformat(report["copied_until"]) <= latest, report)
        wait_for(lambda: self.rig.status()["phase"] == "forced back", "a status that has asked MongoDB")
        self.assertEqual((report["terrane_closed"], self.force()["terrane_closed"]), (False, True))
        self.assert_closed(self.rig.target.shop.orders)
        self.assertRegex(self.rig.cutover("compare", code=1), '(?s)"lost".*terrane cutover finish')
        self.rig.cutover("finish")

        self.rig.run("collection", "open", "shop")
        self.ours.orders.drop()
        self.rig.start()
        self.rig.assert_equal()
        self.rig.stop()
        records.replace_one({}, backup)
        self.assertIn("was forced back", self.rig.cutover("rerun", code=1))
        self.assertEqual(self.orders.distinct("_id"), [1])

    def test_opens_mongodb_when_terrane_was_restored_and_again_after_a_late_block(self) -> None:
        records = self.rig.admin.terrane_cutover.terrane_cutover
        before_switch = records.find_one()
        self.rig.cutover("switch")
        self.rig.stop()
        records.replace_one({}, before_switch)
        for _ in range(2):
            self.rig.root.admin.command("setUserWriteBlockMode", 1, **{"global": True})
            self.assertTrue(self.force()["may_lose_writes"])
            self.orders.insert_one({})

    def force_while_frozen(self, step: bytes, cause: Callable[[], Any], holds_command: bool) -> None:
        """The tool stands still from the moment in which it has sent `step`."""
        frozen, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def hold() -> None:
            freeze(self.tool)
            frozen.set()
            released.wait(PATIENCE if holds_command else 0)
        self.relay.action, self.relay.awaited = hold, [step]
        cause()
        self.assertTrue(frozen.wait(PATIENCE))
        self.force()
        self.orders.update_one({"_id": 1}, {"$set": {"by": "mongodb"}})
        released.set()
        self.tool.send_signal(signal.SIGCONT)
        self.assert_tool_gives_way()
        self.assertEqual(self.orders.find_one_and_delete({}), {"_id": 1, "by": "mongodb"})

    def test_refuses_the_commit_of_a_frozen_tool(self) -> None:
        self.rig.cutover("switch")
        self.force_while_frozen(COMMIT, lambda: self.ours.orders.delete_one({}), holds_command=True)

    def test_a_frozen_tool_drops_no_collection(self) -> None:
        self.theirs.other.insert_one({})
        self.rig.await_ready()
        self.rig.cutover("switch")
        self.force_while_frozen(COMMIT, self.ours.orders.drop, holds_command=False)

    def test_a_frozen_tool_leaves_no_block(self) -> None:
        self.force_while_frozen(BLOCK, lambda: self.rig.spawn("switch"), holds_command=True)


if __name__ == "__main__":
    unittest.main()
