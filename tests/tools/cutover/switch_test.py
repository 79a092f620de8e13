#!/usr/bin/python3
"""`terrane cutover switch`, `back` and `finish`. The long form kills the tool at each step, and prints the pauses.

usage: switch_test.py TERRANE [CLASS[.TEST]...]
"""
import random
import signal
import statistics
import threading
import time
import unittest
import uuid
from datetime import datetime
from typing import Any

import column_types
import pymongo
import pymysql
from bson import Binary, Int64, ObjectId
from cutover_case import CutoverCase
from cutover_servers import LONG, MYSQLD, Relay, freeze, wait_for

CLOSED_IN_MYSQL, CLOSED_IN_TERRANE = 1644, 371
GATE = b"gate of".hex().encode()
MARKER, CLOSE, TRIGGERS, READ = b" AND tool = ", b"NOW(3) WHERE name = x'" + GATE, b"information_schema.TRIGGERS", b"SELECT (SELECT number"
# The tool dies when it has sent the last statement of a list, after the others.
STEPS_OF_SWITCH = [[b"CREATE TRIGGER `terrane", b"CREATE TRIGGER `terrane"], [b"CREATE DEFINER"], [CLOSE], [CLOSE, b"XA RECOVER"],
                   [b"DROP TRIGGER `own"], [CLOSE, MARKER], [CLOSE, b"SHOW CREATE TABLE"], [CLOSE, READ], [CLOSE, READ, READ],
                   [CLOSE, READ, READ, TRIGGERS, TRIGGERS]]
STEPS_OF_BACK = [[b"GET_LOCK", READ, READ, READ], [b"GET_LOCK", *[READ] * 4], [b"GET_LOCK", *[READ] * 4, TRIGGERS],
                 [b"SET @terrane_mode"], [b"CREATE DEFINER"], [b"CREATE DEFINER", b"SET sql_mode"], [b"CREATE DEFINER", READ],
                 [b"CREATE DEFINER", READ, TRIGGERS], [CLOSE], [b"GET_LOCK", b"COMMIT"]]


class Application:
    """Writers that count. Each tries a random side, so a moment with two open sides or a lost write breaks its sequence."""

    def __init__(self, case: CutoverCase) -> None:
        self.case = case
        self.counts = [0, 0]
        self.acknowledged: list[tuple[float, str]] = []
        self.errors: list[str] = []
        self.ended = threading.Event()
        self.threads = [threading.Thread(target=self._count, args=(number,)) for number in range(len(self.counts))]
        for thread in self.threads:
            thread.start()

    def _write(self, side: str, connection: Any, number: int) -> int | None:
        try:
            if side == "terrane":
                return int(self.case.terrane.app[self.case.name].counts.find_one_and_update({"_id": number}, {"$inc": {"n": 1}})["n"] + 1)
            with connection.cursor() as cursor:
                cursor.execute(f"UPDATE counts SET n = (@n := n + 1) WHERE id = {number}")
                cursor.execute("SELECT @n")
                return int(cursor.fetchone()[0])
        except (pymysql.MySQLError, pymongo.errors.OperationFailure) as error:
            if getattr(error, "code", error.args[0]) not in (CLOSED_IN_MYSQL, CLOSED_IN_TERRANE):
                self.errors.append(repr(error))
            return None

    def _count(self, number: int) -> None:
        with self.case.mysql.connect(self.case.name) as connection:
            while not self.ended.wait(0.002):
                side = random.choice(["mysql", "terrane"])
                count = self._write(side, connection, number)
                if count is None:
                    continue
                self.acknowledged.append((time.monotonic(), side))
                if count != self.counts[number] + 1:
                    self.errors.append(f"writer {number} got {count} from {side} after {self.counts[number]}")
                self.counts[number] = count

    def await_writes(self, side: str) -> None:
        before = len(self.acknowledged)
        wait_for(lambda: len(self.acknowledged) > before + 20 and self.acknowledged[-1][1] == side, f"writes to {side}")

    def end(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def pauses(self, side: str) -> list[float]:
        """The seconds without a write before each change to this side."""
        times = sorted(self.acknowledged)
        return [after[0] - before[0] for before, after in zip(times, times[1:]) if before[1] != after[1] == side]


class Switch(CutoverCase):
    def follow(self, collections: dict[str, Any], **settings: Any) -> None:
        self.plan(collections, **settings)
        self.app = self.terrane.app[self.name]
        self.start()
        self.await_equal()

    def follow_counts(self) -> None:
        self.sql("CREATE TABLE counts (id INT AUTO_INCREMENT PRIMARY KEY, n INT, runs INT)",
                 "INSERT INTO counts VALUES (1, 0, 0), (2, 0, 0)", "UPDATE counts SET id = id - 1",
                 "CREATE TRIGGER own BEFORE UPDATE ON counts FOR EACH ROW SET NEW.runs = OLD.runs + 1")
        self.follow({"counts": {}})

    def assert_mysql_closed(self, statement: str) -> None:
        with self.assertRaisesRegex(pymysql.MySQLError, "this table is closed"):
            self.sql(statement)

    def assert_nothing_lost(self, application: Application, changes: int) -> None:
        application.end()
        self.await_equal()
        self.assertEqual(application.errors, [])
        self.assertEqual([row["n"] for row in self.sql("SELECT n FROM counts ORDER BY id")], application.counts)
        self.assert_equal_table("counts")
        in_mysql = sum(side == "mysql" for _, side in application.acknowledged)
        self.assertEqual(self.sql("SELECT SUM(runs) runs FROM counts")[0]["runs"], in_mysql, "the trigger runs once for each write")
        for side in ("terrane", "mysql"):
            pauses = application.pauses(side)
            self.assertEqual(len(pauses), changes)
            print(f"{changes} times to {side}: no writes for p50 {statistics.median(pauses):.2f} s, longest {max(pauses):.2f} s; "
                  f"{len(application.acknowledged)} writes")

    def test_changes_sides_under_load(self) -> None:
        self.follow_counts()
        application = Application(self)
        self.cleanup.callback(application.end)
        changes = 10 if LONG else 1
        for _ in range(changes):
            application.await_writes("mysql")
            self.cutover("switch")
            application.await_writes("terrane")
            self.cutover("back")
            self.await_equal()
        application.await_writes("mysql")
        self.assert_nothing_lost(application, changes)

    def test_loses_no_write_when_the_tool_is_killed_at_each_step(self) -> None:
        relay = Relay(self.mysql.port, self.cleanup)
        self.uri = self.uri.replace(str(self.mysql.port), str(relay.port))
        self.follow_counts()
        application = Application(self)
        self.cleanup.callback(application.end)
        steps = list(zip(STEPS_OF_SWITCH, STEPS_OF_BACK))
        steps = steps if LONG else steps[:1] + random.sample(steps[1:], 3)
        application.await_writes("mysql")
        for switch_step, back_step in steps:
            for verb, side, step in (("switch", "terrane", switch_step), ("back", "mysql", back_step)):
                self.kill()
                wait_for(lambda: not self.sql(f"SELECT 1 FROM information_schema.PROCESSLIST WHERE USER = '{self.name}' "
                                              "AND COMMAND <> 'Binlog Dump'"), "the end of the tool's connection")
                application.await_writes("mysql" if side == "terrane" else "terrane")
                relay.awaited = list(step)
                dying = self.spawn(verb, *(["--at-once"] if verb == "back" else []))
                relay.action = dying.kill
                self.assertEqual(dying.wait(), -9, f"{verb} has not met {step}\n{self.log()}")
                self.start()
                self.cutover(verb)
                application.await_writes(side)
                self.await_equal()
        self.assert_nothing_lost(application, len(steps))

    def test_brings_every_type_there_and_back(self) -> None:
        self.sql(column_types.CREATE, column_types.insert(1))
        self.follow({"things": {}}, time_zone="+02:00")
        self.cutover("switch")
        original = self.app.things.find_one(1)
        self.app.command("insert", "things", documents=[original | {"_id": 0}, {"_id": 2}])  # insert_many refuses the name $date
        self.await_rounds()
        self.app.command("update", "things", updates=[{"q": {"_id": 2}, "u": original | {"_id": 2}}])
        self.await_rounds()
        self.assertIn("no differences", self.cutover("compare"))
        self.cutover("back")
        rows = [row | {"id": None} for row in self.sql("SELECT * FROM things")]
        self.assertEqual(rows, [rows[1]] * 3)
        self.await_equal()
        for found in self.db.things.find({}, {"_id": 0}):
            self.assertEqual(column_types.typed(found), column_types.typed(column_types.DOCUMENT))

    def test_brings_converted_columns_back(self) -> None:
        self.sql("CREATE TABLE t (id BINARY(16) PRIMARY KEY, old TEXT CHARSET latin1, data TEXT, day DATE NOT NULL, big LONGBLOB)",
                 "SET sql_mode = ''", f"INSERT INTO t VALUES (x'{'01' * 16}', _latin1 x'c3a4', '[1]', '0000-00-00', NULL)",
                 "SET sql_mode = DEFAULT")
        self.follow({"t": {"fields": {"id": {"type": "uuid"}, "old": {"bytes": "utf8"}, "data": {"type": "json"}}}})
        fields = {"old": "ä", "data": [1]}
        self.assertEqual(list(self.db.t.find()), [{"_id": uuid.UUID("01" * 16)} | fields])
        self.cutover("switch")
        self.app.t.insert_many([{"_id": Binary(b"2" * 16, 4)} | fields, {"_id": Binary(b"3" * 16, 4), "big": bytes(11_000_000)}])
        self.await_rounds()
        self.assertEqual(self.sql("SELECT HEX(old) old, data, day FROM t"), [{"old": "C3A4", "data": "[1]", "day": "0000-00-00"}] * 2)
        self.assertIn("max_allowed_packet", self.cutover("status"))

    def test_writes_back_only_what_differs(self) -> None:
        self.sql("CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, code INT UNIQUE, total DECIMAL(8,2), secret TEXT, "
                 "seen DATETIME(6) ON UPDATE CURRENT_TIMESTAMP(6), twice INT AS (code * 2))",
                 "CREATE TABLE items (id INT PRIMARY KEY, order_id INT, n INT, "
                 "FOREIGN KEY (order_id) REFERENCES orders (id) ON DELETE CASCADE)",
                 "CREATE TABLE notes (id INT PRIMARY KEY, order_id INT, FOREIGN KEY (order_id) REFERENCES orders (id) ON DELETE CASCADE)",
                 f"INSERT INTO orders (code, total, secret, seen) SELECT seq, 1, 's', '2024-01-31 12:00:00.123456' FROM {self.numbers(3)}",
                 "INSERT INTO items VALUES (1, 1, 1), (2, 1, 2), (3, 3, 3)", "INSERT INTO notes VALUES (1, 3)")
        self.follow({"orders": {"fields": {"secret": None}, "embed": {"items": {"by": "order_id"}}}, "notes": {}})
        with self.assertRaises(pymongo.errors.OperationFailure):
            self.app.orders.delete_one({})
        self.cutover("switch")
        self.assert_mysql_closed("DELETE FROM items")
        key = self.app.terrane_counters.find_one_and_update({"_id": "orders"}, {"$inc": {"next": 1}})["next"]
        self.assertGreaterEqual(key, 4)
        self.kill()
        self.app.orders.update_one({"_id": 1}, {"$set": {"code": 0, "total": 0.1 + 0.2, "items": [{"id": 2, "n": 7}]}})
        self.app.orders.update_one({"_id": 2}, {"$set": {"code": 1, "items": [{"id": 1, "n": 1}]}})
        self.app.orders.update_one({"_id": 1}, {"$set": {"code": 2}})
        self.app.orders.delete_one({"_id": 3})
        self.app.orders.insert_one({"_id": Int64(key), "code": 3, "items": [{"id": 9}]})
        self.start()
        self.await_rounds()
        seen = datetime(2024, 1, 31, 12, 0, 0, 123456)
        self.assertEqual([tuple(row.values()) for row in self.sql("SELECT id, code, CONCAT(total), secret, seen FROM orders ORDER BY id")],
                         [(1, 2, "0.30", "s", seen), (2, 1, "1.00", "s", seen), (key, 3, None, None, None)])
        self.assertEqual([tuple(row.values()) for row in self.sql("SELECT * FROM items ORDER BY id")],
                         [(1, 2, 1), (2, 1, 7), (9, key, None)])
        self.assert_equal_table("notes")
        self.app.orders.update_one({"_id": 1}, {"$set": {"total": 2}})
        self.await_rounds()
        self.assertEqual(self.sql("SELECT total, seen FROM orders WHERE id = 1"), [{"total": 2, "seen": seen}])
        self.assertIn("2: twice", self.cutover("compare", code=1))
        for row in self.sql("SELECT id, twice FROM orders"):
            self.app.orders.update_one({"_id": row["id"]}, {"$set": {"twice": row["twice"]}})
        self.assertIn("no differences", self.cutover("compare"))

    def test_refuses_the_way_back_while_documents_do_not_fit(self) -> None:
        self.follow_counts()
        self.cutover("switch")
        self.app.counts.insert_many([{"_id": ObjectId()}, {"_id": 5, "colour": "red"}, {"_id": 6, "n": 2**40}, {"_id": 7, "n": 1}])
        self.assertIn("there are problem rows", self.cutover("back", code=1))
        for part in ["_id: expected a number", "counts.colour: the mapping has no column", "Out of range value for column 'n'"]:
            self.assertIn(part, self.cutover("status"))
        self.assertEqual(len(self.sql("SELECT * FROM counts")), 3)
        self.app.counts.delete_many({"$or": [{"_id": 6}, {"_id": {"$type": "objectId"}}]})
        self.sql("ALTER TABLE counts ADD colour TEXT")
        self.await_no_problems()
        self.cutover("back")
        self.assertEqual(self.sql("SELECT colour FROM counts WHERE id = 5"), [{"colour": "red"}])
        self.cutover("finish")
        self.assertEqual([row["Trigger"] for row in self.sql("SHOW TRIGGERS")], ["own"])

    def test_refuses_the_switch_if_it_could_not_restore_a_trigger(self) -> None:
        self.follow_counts()
        self.sql(f"REVOKE {'SYSTEM_USER' if MYSQLD else 'SET USER'} ON *.* FROM {self.user}")
        refusal = "could not create the triggers of root@localhost again" if MYSQLD else "`back` could not create it again"
        self.assertIn(refusal, self.cutover("switch", code=1))

    def test_switches_with_rights_that_came_while_the_tool_ran(self) -> None:
        self.follow_counts()
        self.kill()
        self.sql(f"REVOKE TRIGGER ON {self.name}.* FROM {self.user}", f"REVOKE PROCESS ON *.* FROM {self.user}")
        self.start()
        self.await_equal()
        self.assertIn("TRIGGER", self.cutover("switch", code=1))
        self.plan({"counts": {}})
        self.cutover("switch")
        self.assert_mysql_closed("DELETE FROM counts")
        self.cutover("back")
        self.await_equal()
        self.assertIn("own", [row["Trigger"] for row in self.sql("SHOW TRIGGERS")])

    def test_gives_up_while_a_transaction_is_open(self) -> None:
        self.follow_counts()
        other = self.cleanup.enter_context(self.mysql.connect(self.name))
        other.begin()
        other.query("UPDATE counts SET n = 5")
        self.assertIn(f"from changing triggers: connection {other.thread_id()} since", self.cutover("switch", code=1))
        other.commit()
        self.cutover("switch")
        self.cutover("back")
        self.await_equal()
        self.sql("DROP TRIGGER own")  # the gate's triggers have stayed, so the next switch changes none
        for statement in ["XA START 'x'", "UPDATE counts SET n = 6 WHERE id = 0"]:
            other.query(statement)
        self.assertIn(f"from closing the tables: connection {other.thread_id()} since", self.cutover("switch", code=1))
        for statement in ["XA END 'x'", "XA PREPARE 'x'"]:
            other.query(statement)
        self.assertRegex(self.cutover("switch", code=1), "prepared XA transactions|closing the tables")
        self.sql("UPDATE counts SET n = 7 WHERE id = 1")
        other.query("XA COMMIT 'x'")
        self.cutover("switch")
        self.assertEqual([one["n"] for one in self.app.counts.find()], [6, 7])

    def test_refuses_the_commit_of_a_transaction_that_outlasts_the_way_back(self) -> None:
        self.follow_counts()
        self.cutover("switch")
        with self.terrane.app.start_session() as session:
            session.start_transaction()
            self.app.counts.update_one({"_id": 1}, {"$set": {"n": 9}}, session=session)
            self.cutover("back")
            with self.assertRaises(pymongo.errors.OperationFailure) as refusal:
                session.commit_transaction()
        self.assertEqual(refusal.exception.code, CLOSED_IN_TERRANE)
        self.assertEqual(self.app.counts.find_one(1)["n"], 0)

    def test_refuses_a_late_write_of_a_tool_that_has_stood_still(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, word TEXT)", "INSERT INTO t VALUES (1, 'first')")
        self.follow({"t": {}})
        self.kill()
        relay = Relay(int(self.terrane.endpoint.rsplit(":", 1)[1]), self.cleanup)
        held, released = threading.Event(), threading.Event()
        self.cleanup.callback(released.set)

        def hold() -> None:
            freeze(self.tool)
            held.set()
            released.wait()
        relay.awaited, relay.action = [b"the late word"], hold
        self.tool = self.spawn("run", relay=relay)
        self.sql("UPDATE t SET word = 'the late word'")
        self.assertTrue(held.wait(60), self.log())
        for connection in self.sql(f"SELECT ID FROM information_schema.PROCESSLIST WHERE USER = '{self.name}'"):
            self.sql(f"KILL {connection['ID']}")  # as the server does after a minute of silence
        self.cutover("switch")
        self.app.t.update_one({"_id": 1}, {"$set": {"word": "new"}})
        released.set()
        self.tool.send_signal(signal.SIGCONT)
        wait_for(lambda: "starting again" in self.log(), "the end of the old round")
        self.await_rounds()
        self.assertEqual(self.app.t.find_one(1)["word"], "new")
        self.assertEqual(self.sql("SELECT word FROM t"), [{"word": "new"}])

    def test_keeps_mysql_closed_after_the_switch(self) -> None:
        self.follow_counts()
        self.cutover("switch")
        self.app.counts.update_one({"_id": 1}, {"$set": {"n": 9}})
        self.await_rounds()
        # A failover to a replica that has missed the switch.
        self.sql("BEGIN", "UPDATE terrane_cutover SET number = 0", "UPDATE counts SET n = 0", "COMMIT")
        self.await_equal()
        self.assert_mysql_closed("DELETE FROM counts")
        self.assert_equal_table("counts")
        self.assertEqual(self.app.counts.find_one(1)["n"], 9)
        self.db.counts.drop()
        self.assertEqual(self.tool.wait(), 1)
        self.assertIn("is not the collection that was switched", self.log())
        self.assertEqual(len(self.sql("SELECT * FROM counts")), 2)

    def test_finish_leaves_terrane_open_and_mysql_closed(self) -> None:
        self.follow_counts()
        self.kill()
        self.assertIn("switched: Terrane takes the writes", self.cutover("switch"))
        self.assertIn("this trigger stays dropped", self.cutover("finish"))
        self.app.counts.delete_many({})
        self.assertIn("has switched these tables", self.cutover("run", code=1))
        self.assert_mysql_closed("DELETE FROM counts")


if __name__ == "__main__":
    unittest.main()
