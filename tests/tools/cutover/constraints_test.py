#!/usr/bin/python3
"""What only MySQL enforces, lasting errors while both sides are closed, and TLS.

usage: constraints_test.py TERRANE [CLASS[.TEST]...]
"""
import random
import subprocess
import unittest

import pymongo
import pymysql
from cutover_case import CutoverCase
from cutover_servers import MYSQLD, Relay, wait_for


class Constraints(CutoverCase):
    def follow(self, *statements: str) -> None:
        self.sql(*statements)
        self.plan({"t": {}})
        self.start()
        self.await_equal()

    def test_names_each_rule_that_is_lost(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, code INT UNIQUE, email VARCHAR(90) UNIQUE, name VARCHAR(90), "
                 f"UNIQUE short ({'(LOWER(name))' if MYSQLD else 'name(9)'}), twice INT AS (2 * code) STORED)")
        self.plan({"t": {}})
        for output in (self.cutover("plan"), self.output("import", "--from", self.uri)):
            for rule in ("key short of t is not enforced", "t.twice is generated"):
                self.assertIn(rule, output)
            self.assertNotRegex(output, "unique key (code|email|PRIMARY)")
        self.db.t.insert_one({"email": "a@b"})
        self.assertEqual(self.db.command("insert", "t", documents=[{"email": "A@B"}])["writeErrors"][0]["code"], 11000)

    def test_keeps_the_keys_of_a_memory_table(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, code INT NOT NULL UNIQUE) ENGINE = MEMORY", "INSERT INTO t VALUES (1, 7)")
        self.assertNotIn("unique key", self.output("import", "--from", self.uri))
        self.assertEqual(self.db.command("insert", "t", documents=[{"code": 7}])["writeErrors"][0]["code"], 11000)

    def test_compares_generated_columns(self) -> None:
        self.follow("CREATE TABLE t (id INT PRIMARY KEY, n INT, twice INT AS (2 * n) STORED)", "INSERT INTO t (id, n) VALUES (1, 1)")
        self.cutover("switch")
        self.db.t.update_one({}, {"$set": {"n": 5}})
        self.assertIn("1: twice", self.cutover("compare", code=1))
        self.db.t.update_one({}, {"$set": {"twice": 10.0}})
        self.cutover("compare")

    def test_makes_a_problem_row_of_any_error_of_an_expression(self) -> None:
        rule = "KEY ((CAST(j->>'$.c' AS CHAR(2))))" if MYSQLD else "c DOUBLE AS (EXP(300 * LENGTH(JSON_VALUE(j, '$.c')))) STORED"
        self.follow(f"CREATE TABLE t (id INT PRIMARY KEY, j JSON, {rule})")
        self.cutover("switch")
        self.db.t.insert_many([{"_id": 1, "j": {"c": "49"}}, {"_id": 2, "j": {"c": "DEU"}}])
        self.assertIn("problem rows", self.cutover("back", code=1))
        self.assertEqual(self.sql("SELECT id FROM t"), [{"id": 1}])
        self.db.t.delete_one({"_id": 2})
        self.cutover("back")

    def test_keeps_all_digits_of_doubles_in_json(self) -> None:
        self.follow("CREATE TABLE t (id INT PRIMARY KEY, j JSON)")
        self.cutover("switch")
        numbers = random.Random(1)
        values = [0.9187219868413551, 1e300, [numbers.random() for _ in range(100)], {"it's": [None, True, "\u00e4", {}, 7, {"x": 2.0}]}]
        self.db.t.insert_many({"_id": number, "j": value} for number, value in enumerate(values))
        self.cutover("back")
        self.await_equal()
        self.assertEqual(repr([one["j"] for one in self.db.t.find().sort("_id")]), repr(values))

    def follow_through_relay(self) -> Relay:
        relay = Relay(self.mysql.port, self.cleanup)
        self.uri = self.uri.replace(str(self.mysql.port), str(relay.port))
        self.follow("CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TRIGGER own BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id")
        return relay

    def fail_while_closed(self, relay: Relay, statement: bytes, *words: str) -> None:
        """The tool dies at `statement`. Each round of the next one meets a lasting error."""
        self.kill()
        wait_for(lambda: not self.sql(f"SELECT 1 FROM information_schema.PROCESSLIST WHERE USER = '{self.name}' "
                                      "AND COMMAND <> 'Binlog Dump'"), "the end of the tool's connection")
        relay.awaited = [statement]
        dying = self.spawn(*words)
        relay.action = dying.kill
        self.assertEqual(dying.wait(), -9, self.log())
        self.sql("CREATE TRIGGER broken BEFORE UPDATE ON terrane_cutover FOR EACH ROW IF NEW.name NOT LIKE 'gate of %' THEN "
                 "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'lasting error', MYSQL_ERRNO = 1030; END IF")
        self.assertIn("lasting error", self.cutover("run", code=1))

    def test_opens_terrane_when_the_way_back_cannot_end(self) -> None:
        relay = self.follow_through_relay()
        self.cutover("switch")
        self.fail_while_closed(relay, b"SET @terrane_mode", "back", "--at-once")
        self.db.t.insert_one({"_id": 1})
        self.assertRaises(pymysql.MySQLError, self.sql, "INSERT INTO t VALUES (2)")

    def test_opens_mysql_when_the_switch_cannot_end(self) -> None:
        self.fail_while_closed(self.follow_through_relay(), b"DROP TRIGGER `own", "switch")
        self.sql("INSERT INTO t VALUES (2)")
        self.assertRaises(pymongo.errors.OperationFailure, self.db.t.insert_one, {"_id": 1})

    def test_obeys_or_refuses_tls(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY)")
        options = self.folder / "my.cnf"

        def connect(query: str, mode: str = "PREFERRED", code: int = 0) -> str:
            options.write_text(f"[mysqldump]\nssl-mode=DISABLED\n[client]\r\nssl_mode = \"{mode}\"  # remark\r\n")
            options.chmod(0o600)
            return self.output("import", "--from", f"{self.uri}?option_file={options}{query}", code=code)

        self.assertIn("must be disabled, preferred", connect("", "REQIRED", code=2))
        self.assertIn("needs tls_ca=", connect("", "VERIFY_CA", code=2))
        self.mysql.stop()
        self.mysql.start("--tls-version=" if MYSQLD else "--skip-ssl")
        self.assertRegex(connect("", "REQUIRED", code=1), "(TLS|SSL) is required")
        connect("")

        for name in ("own", "foreign"):  # like the one that MySQL generates, it names no host
            subprocess.run(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem".split(),
                           cwd=self.folder, check=True, capture_output=True)
        self.mysql.stop()
        self.mysql.start(f"--ssl-cert={self.folder}/own.pem", f"--ssl-key={self.folder}/own.key")
        self.sql(f"ALTER USER {self.user} REQUIRE SSL")
        connect("", "DISABLED", code=1)
        connect("", "REQUIRED")
        self.assertIn("add tls_mode=verify_ca", connect(f"&tls_ca={self.folder}/own.pem", code=1))
        connect(f"&tls_ca={self.folder}/own.pem&tls_mode=verify_ca")
        self.assertIn("error 2026", connect(f"&tls_ca={self.folder}/foreign.pem&tls_mode=verify_ca", code=1))


class BeforeAnUpgrade(CutoverCase):
    feature_level = 19

    def test_status_names_an_index_that_keeps_failing(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY)", "CREATE TABLE part (t INT, n INT, PRIMARY KEY (t, n), KEY (n))",
                 "INSERT INTO t VALUES (7)", f"INSERT INTO part SELECT 7, seq FROM {self.numbers(100_001)}")
        self.plan({"t": {"embed": {"parts": {"table": "part", "by": "t"}}}})
        self.start()
        wait_for(lambda: self.log().count("builds it again") >= 2, "failed builds")
        self.await_rounds()
        self.assertRegex(self.cutover("status"), "obstacle: .*document 7: .*more than 100000 elements")
        self.sql("DELETE FROM t")
        self.await_no_problems()


if __name__ == "__main__":
    unittest.main()
