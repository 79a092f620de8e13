#!/usr/bin/python3
"""When the log does not tell all changes, the tool says what has happened and ends with equal data.

usage: mishap_test.py TERRANE [CLASS[.TEST]...]
"""
import unittest

from bson import Int64
from cutover_case import CutoverCase
from cutover_servers import MYSQLD, Relay, wait_for

RESET = "RESET BINARY LOGS AND GTIDS" if MYSQLD else "RESET MASTER"
CHANGES = ["UPDATE t SET n = n + 1", "DELETE FROM t ORDER BY id LIMIT 1", "INSERT INTO t (id, n) SELECT CONCAT(MAX(id), 'x'), 0 FROM t"]


class Mishaps(CutoverCase):
    def setUp(self) -> None:
        super().setUp()
        self.sql(RESET, "CREATE TABLE t (id VARCHAR(20) PRIMARY KEY, n INT)",
                 f"INSERT INTO t SELECT CONCAT(IF(seq % 2, 'a', 'B'), seq), seq FROM {self.numbers(100)}")
        self.plan({"t": {}})
        self.start()
        self.await_equal()

    def assert_recovers(self, explanation: str) -> None:
        self.await_equal()
        self.assert_equal_table("t")
        self.assertRegex(self.log(), explanation)

    def end_log_readers(self) -> None:
        """The server notices only at its next event that a reader is gone, and keeps its files until then."""
        def has_none() -> bool:
            self.sql("FLUSH BINARY LOGS")
            return not any(row["Command"] == "Binlog Dump" for row in self.sql("SHOW PROCESSLIST"))
        wait_for(has_none, "the end of the log's reader")

    def test_reset_of_the_log(self) -> None:
        self.kill()
        self.end_log_readers()
        self.sql(*CHANGES, RESET)
        self.start()
        self.assert_recovers("the log cannot be followed: MySQL: .*1236")

    def test_reset_of_the_log_that_leaves_the_position_valid(self) -> None:
        self.kill()
        self.end_log_readers()
        self.sql(*CHANGES, RESET)
        end = self.sql("SHOW BINARY LOG STATUS" if MYSQLD else "SHOW MASTER STATUS")[0]
        self.db.terrane_cutover.update_one({}, {"$set": {"state.file": end["File"], "state.offset": Int64(end["Position"])}})
        self.start()
        self.assert_recovers("the log does not have the last marker at its place")

    def test_purged_log(self) -> None:
        self.sql("FLUSH BINARY LOGS", *CHANGES)
        self.await_rounds()
        self.assertEqual(self.state()["collections"][0]["reason"], "first copy")
        self.kill()
        self.sql(*CHANGES)
        self.end_log_readers()

        def purges() -> bool:
            self.sql("FLUSH BINARY LOGS", f"PURGE BINARY LOGS TO '{self.sql('SHOW BINARY LOGS')[-1]['Log_name']}'")
            return self.state()["file"] not in [row["Log_name"] for row in self.sql("SHOW BINARY LOGS")]
        wait_for(purges, "the purge")
        self.start()
        self.assert_recovers("the log cannot be followed: MySQL: Could not find first log file")

    def test_server_that_restarts_and_is_then_restored_to_an_older_state(self) -> None:
        self.mysql.save()
        self.sql(*CHANGES)
        self.await_rounds()
        self.assert_equal_table("t")
        self.assertEqual(self.state()["collections"][0]["reason"], "first copy")
        self.mysql.restore()
        self.assert_recovers("the log cannot be followed|does not have the last marker")

    def test_rows_that_are_restored_without_the_log(self) -> None:
        self.sql("SET sql_log_bin = 0", "BEGIN", *CHANGES, "UPDATE terrane_cutover SET number = 5 WHERE number <> 0", "COMMIT",
                 "SET sql_log_bin = 1")
        self.assert_recovers("the marker row has changed without the log")

    def test_altered_table(self) -> None:
        self.sql("ALTER TABLE t ADD INDEX (n)", "CREATE TABLE other LIKE t", "ANALYZE TABLE t")
        self.await_rounds()
        self.assertEqual(self.state()["collections"][0]["reason"], "first copy")
        self.sql(*CHANGES, "ALTER TABLE t ADD stock INT DEFAULT 7 FIRST", *CHANGES)
        self.assert_recovers("(the definition of a table|Table definition) has changed")  # MySQL may notice it first
        self.kill()
        self.sql(*CHANGES, "ALTER TABLE t DROP stock, MODIFY n BIGINT", *CHANGES)
        self.start()
        self.assert_recovers("the log has ALTER for the table t|columns of a table have changed")

    def test_table_that_is_altered_between_marker_and_select(self) -> None:
        self.kill()
        relay = Relay(self.mysql.port, self.cleanup)
        self.uri = self.uri.replace(str(self.mysql.port), str(relay.port))
        self.write_mapping({"t": {}})
        other = self.cleanup.enter_context(self.mysql.connect(self.name))
        relay.action = lambda: other.query("ALTER TABLE t DROP n")
        relay.awaited = [b"START TRANSACTION"]
        self.sql(*CHANGES)
        self.start()
        self.assert_recovers("(the definition of a table|Table definition) has changed")  # MySQL may notice it first

    def test_table_that_is_swapped_by_rename(self) -> None:
        self.sql("CREATE TABLE new LIKE t", "INSERT INTO new SELECT id, -n FROM t WHERE n > 50",
                 "RENAME TABLE t TO old, new TO t", *CHANGES[1:])
        self.assert_recovers("the log has RENAME for the table t")

    def test_truncate_and_statements_in_place_of_rows(self) -> None:
        self.sql("SET binlog_format = 'STATEMENT'", "UPDATE t SET n = 0", "SET binlog_format = 'ROW'")
        self.assert_recovers("the log has UPDATE as a statement")
        self.sql("TRUNCATE t")
        self.assert_recovers("the log has TRUNCATE for the table t")

    def test_collection_that_is_dropped(self) -> None:
        self.command("collection", "open", f"{self.name}.t")
        self.db.t.drop()
        wait_for(lambda: self.db.t.count_documents({}) == 100 or self.tool.poll() is not None, "the new copy")
        self.assert_recovers("starting again")

    def test_stops_when_a_table_or_the_marker_is_missing(self) -> None:
        self.sql("RENAME TABLE t TO gone")
        self.assertEqual(self.tool.wait(), 1)
        self.assertIn(f"MySQL has no table {self.name}.t", self.log())
        self.assertEqual(self.db.t.count_documents({}), 100)
        self.sql("RENAME TABLE gone TO t", "DROP TABLE terrane_cutover", *CHANGES)
        self.assertIn("terrane cutover rerun", self.cutover("run", code=1))
        self.cutover("rerun")
        self.start()
        self.assert_recovers("reading all rows")


if __name__ == "__main__":
    unittest.main()
