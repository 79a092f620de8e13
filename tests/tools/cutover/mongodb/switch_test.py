#!/usr/bin/python3
"""`terrane cutover switch`, `back` and `finish`, with a MongoDB that has no access control.

usage: switch_test.py TERRANE [CLASS[.TEST]...]
"""
import random
import re
import signal
import unittest
from typing import Any

from case import MongodbCase
from cutover_servers import freeze
from pymongo.errors import OperationFailure
from rig import wait_for
from switches import BLOCK, MARK, STEPS_OF_BACK, STEPS_OF_SWITCH, Switches
from writers import Churn, Counters, Transfers, fill_orders


class Switch(MongodbCase):
    def test_loses_no_write_when_the_tool_is_killed(self) -> None:
        Counters.prepare(self.rig)
        switches = Switches(self.rig)
        self.rig.start()
        self.rig.await_ready()
        writers = Counters(self.rig)
        self.addCleanup(writers.end)
        switches.there_and_back(writers)
        for steps in random.sample(list(zip(STEPS_OF_SWITCH, STEPS_OF_BACK)), 2):
            with self.subTest(steps):
                switches.there_and_back(writers, steps)
        writers.check(self.rig)

    def test_waits_for_no_open_transaction_and_names_it(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        self.follow()
        slow = self.rig.connect(self.rig.servers.uri, appname="slow job")
        with slow.start_session() as session, session.start_transaction():
            slow.shop.orders.insert_one({"_id": 2}, session=session)
            self.assertRegex(self.rig.cutover("switch", code=1), "a transaction has been open for .* application slow job")
            self.rig.source.shop.orders.insert_one({"_id": 3})
        self.rig.cutover("switch")
        self.assertEqual(self.ours.orders.distinct("_id"), [1, 2, 3])

    def test_reports_a_root_writer_and_keeps_its_documents(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        relay = Switches(self.rig).relay
        self.rig.start()
        self.rig.await_ready()
        relay.action, relay.awaited = lambda: self.theirs.orders.insert_one({}), [BLOCK, MARK]
        self.assertIn("role root or restore passes the block", self.rig.cutover("switch", code=1))
        self.rig.source.shop.orders.insert_one({"_id": 2})
        self.rig.cutover("switch")
        self.rig.assert_equal()

        self.assert_closed(self.rig.source.shop.orders)
        self.theirs.orders.insert_one({"_id": "late", "by": "root"})
        self.rig.assert_equal()
        self.assertIn('MongoDB has taken 1 write after the switch, last to shop.orders _id "late"', self.rig.cutover("status"))
        self.assertEqual(self.rig.admin.terrane_cutover.foreign_writes.find_one()["document"], {"_id": "late", "by": "root"})
        self.assertIsNone(self.theirs.orders.find_one({"_id": "late"}))

        self.rig.root.admin.command("setUserWriteBlockMode", 1, **{"global": False})
        wait_for(lambda: self.rig.root.config.user_writes_critical_sections.find_one(), "the tool to block the writes again")
        self.rig.cutover("finish")
        self.assert_closed(self.rig.source.shop.orders)
        self.assertNotIn("terrane_cutover", self.rig.root.list_database_names())

    def test_needs_a_login_or_stopped_writers(self) -> None:
        self.theirs.orders.insert_one({"_id": 1})
        self.follow(source=self.rig.servers.uri)
        self.assertIn("createUser", self.rig.cutover("switch", code=1))
        self.rig.stop()
        relay = Switches(self.rig).relay
        self.follow(source=f"mongodb://127.0.0.1:{relay.port}/?directConnection=true", write_block=False)
        # The tool checks its rights, notes the time with a first marker, and then begins the last round.
        relay.action, relay.awaited = lambda: self.rig.source.shop.orders.insert_one({}), [b"connectionStatus\0", MARK, MARK]
        self.assertIn("stop all writers first", self.rig.cutover("switch", code=1))
        self.rig.cutover("switch")
        self.rig.target.shop.orders.delete_one({"_id": 1})
        self.rig.cutover("back")
        self.rig.assert_equal()

    def test_refuses_the_writes_of_a_tool_that_has_stood_still(self) -> None:
        self.theirs.orders.insert_one({"_id": 1, "by": "nobody"})
        switches = Switches(self.rig)
        self.rig.start()
        self.rig.await_ready()
        self.rig.cutover("switch")
        assert self.rig.tool is not None
        old = self.rig.tool

        def go_back_meanwhile() -> None:
            freeze(old)
            self.rig.cutover("back")
            self.rig.source.shop.orders.update_one({"_id": 1}, {"$set": {"by": "mongodb"}})
            old.send_signal(signal.SIGCONT)
        switches.relay.action, switches.relay.awaited = go_back_meanwhile, [b"updates\0"]
        self.rig.target.shop.orders.update_one({"_id": 1}, {"$set": {"by": "terrane"}})
        wait_for(lambda: "starting again" in self.rig.log(), "the old tool to fail")
        self.rig.assert_equal()
        self.assertEqual(self.theirs.orders.find_one()["by"], "mongodb")


def move_chunk(admin: Any, shard: str) -> None:
    """MongoDB gives a move up if it meets the end of the one before, a change of the collection, or a slow transaction."""
    for attempts_left in reversed(range(5)):
        try:
            admin.command("moveChunk", "shop.orders", find={"customer": 9950}, to=shard)
            return
        except OperationFailure as error:
            if attempts_left == 0 or not re.search("migrate failed|LockTimeout", str(error)):
                raise


class Sharded(MongodbCase):
    shape = {"shards": 2}

    def test_tells_spellings_of_a_shard_key_apart(self) -> None:
        admin, simple = self.rig.root.admin, {"locale": "simple"}
        self.theirs.create_collection("names", collation={"locale": "en", "strength": 2})
        admin.command("shardCollection", "shop.names", key={"city": 1}, collation=simple)
        admin.command("split", "shop.names", middle={"city": "a"})
        for city, shard in ("Ulm", "s1"), ("ulm", "s2"):
            admin.command("moveChunk", "shop.names", find={"city": city}, to=shard)
            self.theirs.names.insert_many([{"_id": number, "city": city} for number in range(4)])
        self.follow()

        def contents(shop: Any) -> list[tuple[int, str, int]]:
            return sorted((one["_id"], one["city"], one.get("visits", 0)) for one in shop.names.find())

        for shop, first, verb in (self.theirs, 0, "switch"), (self.ours, 2, "back"):
            shop.names.update_one({"_id": first, "city": "ulm"}, {"$set": {"visits": 1}}, collation=simple)
            shop.names.delete_one({"_id": first + 1, "city": "ulm"}, collation=simple)
            expected = contents(shop)
            self.rig.cutover(verb)
            self.assertEqual((contents(self.theirs), contents(self.ours)), (expected, expected))

    def test_moves_in_and_back_while_chunks_move(self) -> None:
        admin = self.rig.root.admin
        fill_orders(self.rig.root, 12_000, is_sharded=True)
        self.theirs.orders.insert_one({"_id": "without the key"})
        self.theirs.create_collection("names", collation={"locale": "en", "strength": 2})
        admin.command("shardCollection", "shop.names", key={"city": 1}, collation={"locale": "simple"})
        self.theirs.names.insert_one({"_id": "a", "city": "Ulm"})
        Counters.prepare(self.rig)
        churn = Churn(self.rig.source, 12_000, rate=50)
        self.addCleanup(churn.end)
        self.rig.start()
        for shard in ("s1", "s2", "s1"):
            move_chunk(admin, shard)
        admin.command("shardCollection", "shop.counts", key={"_id": 1})
        churn.end()
        self.rig.assert_equal()
        keys = {one["_id"]: one["key"] for one in self.rig.admin.config.collections.find()}
        self.assertEqual(keys, {"shop.orders": {"customer": 1}, "shop.log": {"_id": "hashed"}, "shop.names": {"city": 1},
                                "shop.counts": {"_id": 1}})

        writers = Counters(self.rig)
        self.addCleanup(writers.end)
        transfers = Transfers(self.rig)
        self.addCleanup(transfers.end)
        for verb in ("switch", "back", "switch", "back", "switch"):
            goal = sum(transfers.committed) + 5
            wait_for(lambda: sum(transfers.committed) >= goal, "transactions")
            self.rig.cutover(verb)
        transfers.end()
        writers.await_writes("terrane")
        churn = Churn(self.rig.target, 12_000, rate=100)
        self.addCleanup(churn.end)
        move_chunk(admin, "s2")
        wait_for(lambda: churn.done["swap"] > 5 and churn.done["rekey"] > 2, "changes in Terrane")
        churn.end()
        self.assertEqual(churn.errors, [])
        self.rig.cutover("back")
        writers.await_writes("mongodb")
        writers.check(self.rig)
        transfers.check(self.rig)


if __name__ == "__main__":
    unittest.main()
