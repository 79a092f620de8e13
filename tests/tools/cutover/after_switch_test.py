#!/usr/bin/python3
"""What can go wrong between the switch and the way back.

usage: after_switch_test.py TERRANE [CLASS[.TEST]...]
"""
import unittest
from datetime import datetime

import pymysql
from cutover_case import CutoverCase
from cutover_servers import wait_for


class AfterSwitch(CutoverCase):
    def follow(self, *more: str) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, note TEXT CHARSET latin1)", "INSERT INTO t VALUES (1, 'kept')", *more)
        self.plan({"t": {}})
        self.start()
        self.await_equal()

    def test_refuses_another_mapping_than_that_of_the_running_tool_or_of_the_switch(self) -> None:
        self.follow("CREATE TABLE other (id INT PRIMARY KEY)")
        self.write_mapping({"other": {}})
        self.assertIn("copies other collections", self.cutover("switch", code=1))
        self.write_mapping({"t": {"fields": {"note": "text"}}})
        self.assertIn("the running tool has another mapping", self.cutover("switch", code=1))
        self.write_mapping({"t": {}})
        self.cutover("switch")
        self.kill()
        self.db.t.update_one({"_id": 1}, {"$set": {"note": "new"}})
        self.write_mapping({"t": {"fields": {"note": "text"}}})
        for verb in ("run", "back", "rerun"):
            self.assertIn("the mapping has changed since the switch", self.cutover(verb, code=1))
        self.assertEqual(self.sql("SELECT note FROM t"), [{"note": "kept"}])

    def test_closes_a_table_that_was_swapped_by_rename(self) -> None:
        self.follow()
        self.cutover("switch")
        self.sql("CREATE TABLE n LIKE t", "INSERT INTO n VALUES (2, 'stray')", "RENAME TABLE t TO o, n TO t", "DROP TABLE o")
        wait_for(lambda: "MySQL was open after the switch" in self.log(), "the look at the triggers")
        self.await_equal()
        self.assertEqual(self.sql("SELECT * FROM t"), [{"id": 1, "note": "kept"}])
        with self.assertRaisesRegex(pymysql.MySQLError, "this table is closed"):
            self.sql("DELETE FROM t")

    def test_brings_truncated_rows_back_before_the_way_back(self) -> None:
        self.follow()
        self.cutover("switch")
        self.sql("TRUNCATE t")
        self.cutover("back")
        self.assertEqual(self.sql("SELECT * FROM t"), [{"id": 1, "note": "kept"}])

    def test_lets_only_one_cutover_switch_a_table(self) -> None:
        self.follow()
        self.cutover("switch")
        self.kill()
        database, self.name = self.name, self.name + "_second"
        self.write_mapping({"t": {}}, name="second")
        self.db, self.name = self.terrane.admin[self.name], database
        self.start()
        self.await_equal()
        self.assertIn("of another cutover", self.cutover("switch", code=1))

    def test_restores_a_trigger_in_its_character_set_and_runs_no_other_text(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, note TEXT CHARSET latin1)")
        with self.mysql.connect(self.name) as old_client:
            old_client.query("SET NAMES latin1")
            old_client.query("CREATE TRIGGER own BEFORE INSERT ON t FOR EACH ROW SET NEW.note = _latin1'é'".encode("latin1"))
        self.plan({"t": {}})
        self.start()
        self.await_equal()
        self.cutover("switch")
        self.kill()
        triggers = self.state()["triggers"]
        self.db.terrane_cutover.update_one({}, {"$set": {"state.triggers.0.definition": "DELETE FROM t"}})
        self.assertIn("is not the one that MySQL had", self.cutover("back", code=1))
        self.db.terrane_cutover.update_one({}, {"$set": {"state.triggers": triggers}})
        self.cutover("back")
        self.assertEqual(self.sql("INSERT INTO t VALUES (1, '')", "SELECT note FROM t"), [{"note": "é"}])

    def test_drops_no_trigger_of_another_table(self) -> None:
        self.follow("CREATE TABLE other (id INT PRIMARY KEY)", "CREATE TRIGGER own BEFORE INSERT ON t FOR EACH ROW DO 1",
                    "CREATE TRIGGER others BEFORE INSERT ON other FOR EACH ROW DO 1")
        self.cutover("switch")
        self.kill()
        self.db.terrane_cutover.update_one({}, {"$set": {"state.triggers.0.name": "others"}})
        self.start()
        self.await_equal()
        self.assertEqual(len(self.sql("SHOW TRIGGERS LIKE 'other'")), 1)

    def test_fills_a_column_that_is_added_after_the_switch(self) -> None:
        self.follow()
        self.cutover("switch")
        self.sql("ALTER TABLE t ADD n INT DEFAULT 5")
        wait_for(lambda: "the definition of a table has changed" in self.log(), "the look at the tables")
        self.db.t.insert_one({"_id": 2})
        self.cutover("rerun")
        wait_for(lambda: self.sql("SELECT n FROM t") == [{"n": None}] * 2, "the rows without a value")

    def test_names_documents_that_mysql_would_refuse_or_misread(self) -> None:
        self.follow("ALTER TABLE t ADD kind ENUM('a', 'b'), ADD day DATE, ADD next DATE AS (day + INTERVAL 1 YEAR) STORED")
        self.cutover("switch")
        self.db.t.insert_many([{"_id": 2, "kind": "2"}, {"_id": 3, "day": datetime(9999, 12, 31)}])
        self.await_rounds()
        for part in ("a label of the ENUM", "_id 3"):
            self.assertIn(part, self.cutover("status"))
        self.assertEqual(len(self.sql("SELECT * FROM t")), 1)

    def reshard_without_the_tool(self, key: str) -> None:
        self.follow()
        self.cutover("switch")
        self.kill()
        self.db.t.insert_one({"_id": 2})
        self.command("collection", "reshard", f"{self.name}.t", "--shard-key", key, "--allow-missing-key")

    def test_goes_back_after_a_resharding_by_id(self) -> None:
        self.reshard_without_the_tool('{"_id": "hashed"}')
        self.db.t.insert_one({"_id": 3})
        self.cutover("back")
        self.assertEqual(len(self.sql("SELECT * FROM t")), 3)

    def test_finishes_after_a_resharding_by_another_key(self) -> None:
        self.reshard_without_the_tool('{"other": "hashed"}')
        self.assertIn("rows are found by their key", self.cutover("back", code=1))
        self.assertIn("the cutover is finished", self.cutover("finish"))


if __name__ == "__main__":
    unittest.main()
