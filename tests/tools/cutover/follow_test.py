#!/usr/bin/python3
"""`terrane cutover run` keeps documents equal to their rows. The long form has a million orders and 50 kills.

usage: follow_test.py TERRANE [CLASS[.TEST]...]
"""
import json
import random
import signal
import time
import unittest

import column_types
import shop
from cutover_case import CutoverCase
from cutover_servers import LONG, MYSQLD, wait_for


class Follow(CutoverCase):
    def follow_simple_table(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 1), (2, 2)")
        self.plan({"t": {}})
        self.start()
        self.await_equal()

    def assert_only_first_copies(self) -> None:
        """A later pass would hide what the rounds have missed."""
        self.assertEqual({one["reason"] for one in self.state()["collections"]}, {"first copy"}, self.log())

    def test_ends_equal_under_writes_and_kills(self) -> None:
        orders, kills = (1_000_000, 50) if LONG else (10_000, 8)
        shop.create(self, orders)
        self.plan(shop.MAPPING)
        self.command("collection", "create", f"{self.name}.orders")  # sharded, unlike the others
        with shop.writers(self, orders) as commits:
            start = time.monotonic()
            for kill in range(kills):
                self.start()
                if kill == kills // 4:
                    self.await_equal()
                    start = time.monotonic()
                self.await_rounds(random.randint(60, 260) if LONG else random.randint(1, 5))
                time.sleep(random.random() / 10)  # so that the kills meet all parts of a round
                self.kill()
            self.start()
            self.await_equal()
            self.assertIn("no differences", self.cutover("compare"))
            print(f"{sum(commits)} commits, {kills} kills, followed for {time.monotonic() - start:.0f} s after the first copy")
        self.await_no_problems()
        shop.assert_equal(self)
        self.assert_only_first_copies()

    def test_finds_keys_of_every_type_in_the_log(self) -> None:
        tables = {f"k{i}": entry for i, entry in enumerate(column_types.KEYS)}
        # The key comes last, so the reader must know the size of every other type.
        others = ", ".join(f"c{i} {entry[0]} NULL" for i, entry in enumerate(column_types.ALL))
        values = ", ".join(entry[1] for entry in column_types.ALL)
        self.sql(*(f"CREATE TABLE {table} ({others}, id {entry[0]} PRIMARY KEY)" for table, entry in tables.items()))
        self.plan({table: {} for table in tables})
        self.start()
        self.await_equal()
        self.sql(*(f"INSERT INTO {table} VALUES ({values}, {entry[1]})" for table, entry in tables.items()))
        self.await_rounds()
        self.assertEqual({entry[0]: [column_types.typed(one["_id"]) for one in self.db[table].find()] for table, entry in tables.items()},
                         {entry[0]: [column_types.typed(entry[-1])] for entry in tables.values()})
        self.sql(*(f"DELETE FROM {table}" for table in tables))
        self.await_rounds()
        self.assertEqual([entry for table, entry in tables.items() if self.db[table].find_one()], [])
        self.assert_only_first_copies()

    def test_follows_chains_of_cascades(self) -> None:
        shop.create(self, 40)
        self.plan(shop.MAPPING)
        self.start()
        self.await_equal()
        self.kill()
        self.sql("DELETE FROM customers WHERE id = 1", "UPDATE orders SET id = 100 WHERE id = 4", "DELETE FROM products WHERE id = 1",
                 "UPDATE orders SET customer = 2 WHERE id = 6", "DELETE FROM customers WHERE id = 2", "INSERT INTO orders VALUES (6, 3, 0)")
        self.start()
        self.await_rounds()
        shop.assert_equal(self)
        self.assert_only_first_copies()

    def test_tells_keys_apart_that_mysql_takes_for_equal(self) -> None:
        self.sql("CREATE TABLE people (id VARCHAR(9) PRIMARY KEY)", "INSERT INTO people VALUES ('a'), ('Bob'), ('c'), ('D')",
                 "CREATE TABLE pets (id INT PRIMARY KEY, owner VARCHAR(9), FOREIGN KEY (owner) REFERENCES people (id) ON DELETE CASCADE)",
                 "CREATE TABLE cars (id INT PRIMARY KEY, owner VARCHAR(9), INDEX (owner))", "INSERT INTO pets VALUES (1, 'd')")
        self.plan({"people": {"embed": {"car": {"table": "cars", "by": "owner", "one": True}}}, "pets": {}})
        self.start()
        self.await_equal()
        self.sql("INSERT INTO cars VALUES (7, 'bob')", "UPDATE people SET id = 'C' WHERE id = 'c'", "DELETE FROM people WHERE id = 'D'")
        self.await_equal()
        self.assertCountEqual(self.db.people.find(), [{"_id": "a"}, {"_id": "Bob", "car": {"id": 7}}, {"_id": "C"}])
        self.assertEqual(list(self.db.pets.find()), [])

    def test_keeps_documents_whose_keys_mysql_sorts_in_another_order(self) -> None:
        self.sql("CREATE TABLE t (id VARCHAR(20) PRIMARY KEY)",
                 f"INSERT INTO t SELECT CONCAT(ELT(1 + seq % 4, 'a', 'B', 'c', 'D'), seq) FROM {self.numbers(20_000)}")
        self.plan({"t": {}})
        self.start()
        self.await_equal()
        self.assert_equal_table("t")

    def test_waits_for_a_commit_that_the_log_shows_before_select_does(self) -> None:
        self.follow_simple_table()
        if MYSQLD:
            self.sql("INSTALL PLUGIN rpl_semi_sync_master SONAME 'semisync_master.so'")
        # The server logs the commit, and shows it only when it has waited in vain for a replica.
        self.sql("SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC, rpl_semi_sync_master_timeout = 300")
        self.addCleanup(self.sql, "SET GLOBAL rpl_semi_sync_master_enabled = OFF")
        for n in range(3):
            self.sql("SET GLOBAL rpl_semi_sync_master_enabled = OFF", "BEGIN", f"INSERT INTO t VALUES (10 + {n}, 0)",
                     "SET GLOBAL rpl_semi_sync_master_enabled = ON", "COMMIT")
            self.await_rounds()
        self.assert_equal_table("t")

    def test_keeps_the_keys_of_a_prepared_transaction_over_a_restart(self) -> None:
        self.follow_simple_table()
        other = self.cleanup.enter_context(self.mysql.connect(self.name))
        for statement in ["XA START 'x'", "UPDATE t SET n = 7", "XA END 'x'", "XA PREPARE 'x'"]:
            other.query(statement)
        self.await_rounds()
        self.kill()
        self.start()
        self.await_rounds()
        other.query("XA COMMIT 'x'")
        self.sql("XA START 'y'", "INSERT INTO t VALUES (3, 3)", "XA END 'y'", "XA COMMIT 'y' ONE PHASE")
        self.await_rounds()
        self.assert_equal_table("t")
        self.assert_only_first_copies()

    def test_reads_compressed_events_and_more_keys_than_it_keeps_in_memory(self) -> None:
        self.follow_simple_table()
        setting = "binlog_transaction_compression" if MYSQLD else "GLOBAL log_bin_compress"
        self.addCleanup(self.sql, f"SET {setting} = OFF")
        self.sql(f"SET {setting} = ON", f"INSERT INTO t SELECT seq + 2, seq FROM {self.numbers(170_000)}")
        self.await_rounds()
        self.assertEqual(self.db.t.count_documents({}), 170_002)
        self.assert_only_first_copies()

    def test_undoes_writes_after_an_operator_has_opened_the_collection(self) -> None:
        self.follow_simple_table()
        self.kill()
        self.command("collection", "open", f"{self.name}.t")
        self.db.t.replace_one({"_id": 1}, {"n": 7})
        self.db.t.insert_many([{"_id": 3, "n": 2}, {}])
        self.start()
        self.await_rounds()
        self.assert_equal_table("t")
        self.assert_only_first_copies()
        self.assertIn("closed to writes", self.output("insert", f"{self.name}.t", "{}", code=1))

    def test_lets_one_tool_run_at_a_time(self) -> None:
        self.follow_simple_table()
        self.assertIn("another tool is running", self.cutover("run", code=1))
        self.tool.send_signal(signal.SIGTERM)
        self.assertEqual(self.tool.wait(), 128 + signal.SIGTERM)
        self.assertEqual(self.status()["next"], f"terrane cutover run {self.file}")

    def test_continues_beside_problem_rows(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, flag BOOL)", "INSERT INTO t VALUES (1, 1), (2, 0), (3, 0)")
        self.plan({"t": {}})
        self.start()
        self.await_equal()
        self.sql("UPDATE t SET flag = flag + 1", "UPDATE t SET flag = 9 WHERE id = 2")
        self.await_rounds()
        self.assertIn('2 problem rows, such as _id 1: t.flag: expected 0 or 1', self.cutover("status"))
        self.assertIn("there are problem rows", self.cutover("switch", code=1))
        self.assertEqual(list(self.db.t.find()), [{"_id": 3, "flag": True}])
        self.kill()
        self.write_mapping({"t": {"fields": {"flag": {"type": "int"}}}})
        self.start()
        self.await_no_problems()
        self.assertEqual(repr(list(self.db.t.find())), repr(list(self.rows_of("t").values())))

    def test_rerun_copies_an_index_that_was_made_while_the_tool_ran(self) -> None:
        self.follow_simple_table()
        for statement, name in (("CREATE INDEX by_n ON t (n)", "n_1"), ("ALTER TABLE t ADD INDEX (n, id)", "n_1__id_1")):
            self.sql(statement)
            self.await_equal()
            self.cutover("rerun")
            wait_for(lambda: name in self.db.t.index_information(), f"the index {name}")

    def test_compare_finds_changes_without_log_and_rerun_repairs_them(self) -> None:
        self.follow_simple_table()
        self.sql("SET sql_log_bin = 0", "UPDATE t SET n = 7 WHERE id = 1", "UPDATE t SET id = 3 WHERE id = 2", "SET sql_log_bin = 1")
        report = json.loads(self.cutover("compare", "--json", code=1))
        self.assertEqual([report[f"{kind}_keys"] for kind in ("missing", "different", "extra")], [["3"], ["1: n"], ["2"]])
        self.cutover("rerun")
        self.await_equal()
        self.assert_equal_table("t")
        self.terrane.admin.rehearsal.t.insert_many([{"_id": 1, "n": 7}, {"_id": 3, "m": 2}])
        self.assertIn("different   3: m, n", self.cutover("compare", "--database", "rehearsal", code=1))
        self.cutover("finish")
        wait_for(lambda: self.tool.poll() == 0, "the end of the tool")
        self.assertIn("has documents from elsewhere", self.cutover("run", code=1))


if __name__ == "__main__":
    unittest.main()
