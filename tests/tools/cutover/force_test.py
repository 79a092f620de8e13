#!/usr/bin/python3
"""`terrane cutover back --force` with MySQL or MariaDB.

usage: force_test.py TERRANE [CLASS[.TEST]...]
"""
import signal
import threading
import unittest

import pymongo
from cutover_case import CutoverCase
from cutover_servers import Relay, freeze, wait_for

OWN = "CREATE TRIGGER own BEFORE INSERT ON t FOR EACH ROW SET NEW.note = 'by the trigger'"


class Force(CutoverCase):
    def setUp(self) -> None:
        super().setUp()
        self.relay = Relay(self.mysql.port, self.cleanup)
        self.uri = self.uri.replace(str(self.mysql.port), str(self.relay.port))
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, note TEXT)", "INSERT INTO t VALUES (1, 'kept')", OWN)
        self.plan({"t": {}})
        self.start()
        self.await_equal()
        self.before_switch = self.db.terrane_cutover.find_one()
        self.cutover("switch")

    def triggers(self) -> list[str]:
        return [row["Trigger"] for row in self.sql("SHOW TRIGGERS")]

    def assert_mysql_is_as_before(self) -> None:
        self.assertEqual(self.triggers(), ["own"])
        self.assertEqual([row["note"] for row in self.sql("SELECT note FROM t ORDER BY id")], ["kept", "by the trigger"])
        self.assertRaisesRegex(pymongo.errors.OperationFailure, "closed", self.db.t.insert_one, {"_id": 9})

    def test_keeps_the_new_writes_when_terrane_returns_and_allows_a_new_cutover(self) -> None:
        wait_for(lambda: not self.sql("SELECT 1 FROM terrane_cutover WHERE name LIKE 'copied %' AND number = 0"), "a note of the time")
        backup = self.db.terrane_cutover.find_one()
        with self.terrane.away():
            self.assertRegex(self.cutover("back", "--force"), r"^forced back.*\n  may be lost: what Terrane has taken since \d{4}-")
            self.sql("INSERT INTO t VALUES (2, '')")
        self.assertEqual(self.tool.wait(120), 1)
        for verb in ("run", "rerun", "switch", "back"):
            self.assertIn("was forced back to MySQL", self.cutover(verb, code=1))
        self.assertIn("1 difference", self.cutover("compare", code=1))
        self.assertIn("by the trigger", self.cutover("finish"))
        self.assert_mysql_is_as_before()

        self.command("collection", "open", f"{self.name}.t")
        self.db.t.drop()
        self.start()
        self.await_equal()
        self.assert_equal_table("t")
        self.kill()
        self.db.terrane_cutover.replace_one({}, backup)
        self.assertIn("was forced back", self.cutover("rerun", code=1))

    def test_status_asks_mysql_when_no_tool_runs(self) -> None:
        self.kill()
        with self.terrane.away():
            self.cutover("back", "--force")
        wait_for(lambda: "may still take writes" in self.cutover("status"), "a status that has asked MySQL")

    def test_opens_mysql_when_terrane_was_restored_from_before_the_switch(self) -> None:
        self.kill()
        self.db.terrane_cutover.replace_one({}, self.before_switch)
        self.assertIn("may be lost", self.cutover("back", "--force", "--deadline", "60s"))
        self.sql("INSERT INTO t VALUES (2, '')")
        self.assert_mysql_is_as_before()

    def test_refuses_the_commit_of_a_frozen_tool(self) -> None:
        frozen, released = threading.Event(), threading.Event()
        self.cleanup.callback(released.set)

        def hold() -> None:
            freeze(self.tool)
            frozen.set()
            released.wait()
        self.relay.action, self.relay.awaited = hold, [b"DELETE FROM", b"COMMIT"]
        self.db.t.delete_one({"_id": 1})
        self.assertTrue(frozen.wait(60))
        self.assertIn("Terrane is closed", self.cutover("back", "--force", "--deadline", "60s"))
        self.sql("INSERT INTO t VALUES (2, '')")
        released.set()
        self.tool.send_signal(signal.SIGCONT)
        self.assertEqual(self.tool.wait(120), 1)
        self.assert_mysql_is_as_before()

    def test_takes_the_triggers_from_terrane_if_it_has_not_saved_them_itself(self) -> None:
        self.kill()
        self.db.terrane_cutover.update_one({}, {"$unset": {"state.obstacles": 1, "state.forced_back": 1}})  # as in version 0.1
        for row in self.sql("SHOW TRIGGERS WHERE `Trigger` LIKE '%saved%'"):
            name = row["Trigger"]
            self.sql(f"DROP TRIGGER {name}", f"CREATE TRIGGER {name} AFTER DELETE ON t FOR EACH ROW {row['Statement']}")
        with self.terrane.away():
            self.assertIn("may lack their own triggers", self.cutover("back", "--force"))
        self.assertEqual(self.triggers(), [])
        self.assertNotIn("warning", self.cutover("back", "--force", "--deadline", "60s"))
        self.sql("INSERT INTO t VALUES (2, '')")
        self.assert_mysql_is_as_before()


if __name__ == "__main__":
    unittest.main()
