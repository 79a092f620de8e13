#!/usr/bin/python3
"""`terrane import --from mysql://...`, `terrane cutover plan` and `try`.

usage: import_test.py TERRANE [CLASS[.TEST]...]
"""
import json
import socket
import unittest
from pathlib import Path

import column_types
import shop
from cutover_case import SECRET, CutoverCase


class Import(CutoverCase):
    def run_import(self, *words: str, code: int = 0) -> str:
        return self.output("import", "--from", self.uri, *words, code=code)

    def test_copies_every_type(self) -> None:
        self.sql(column_types.CREATE, column_types.insert(1), "INSERT INTO things (id) VALUES (2)", "SET GLOBAL time_zone = '+02:00'")
        self.addCleanup(self.sql, "SET GLOBAL time_zone = '+00:00'")
        self.assertIn("2 rows: equal", self.run_import())
        self.assertEqual(column_types.typed(self.db.things.find_one(1)), column_types.typed({"_id": 1} | column_types.DOCUMENT))
        self.assertEqual(self.db.things.find_one(2), {"_id": 2})

    def test_reads_times_in_the_zone_of_the_servers_machine(self) -> None:
        # Summer time began in April until 2006.
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, at DATETIME)", "SET GLOBAL time_zone = 'SYSTEM'",
                 "INSERT INTO t VALUES (1, '2024-01-20 12:00'), (2, '2024-03-20 12:00'), (3, '2004-03-20 12:00')")
        self.addCleanup(self.sql, "SET GLOBAL time_zone = '+00:00'")
        self.assertIn("the server's offsets since 1970", self.run_import())
        self.assertEqual([document["at"].hour for document in self.db.t.find().sort("_id")], [17, 16, 17])

    def test_embeds_rows_and_builds_indexes(self) -> None:
        shop.create(self, 9000)
        self.sql("UPDATE customers SET mail = NULL WHERE id < 3")
        self.write_mapping(shop.MAPPING)
        self.command("collection", "create", f"{self.name}.orders")
        self.run_import("--mapping", self.file)
        shop.assert_equal(self)
        unique = [index for index in self.db.customers.index_information().values() if index.get("unique") and "_id" not in str(index)]
        self.assertCountEqual([(index["key"], "collation" in index) for index in unique], [([("mail", 1)], False), ([("mail", 1)], True)])
        self.assertCountEqual(self.db.orders.index_information(), ["_id_", "customer_1", "lines.product_1"])

    def test_pages_through_keys_that_mysql_orders_in_its_own_way(self) -> None:
        self.sql("CREATE TABLE `odd ``name` (kind ENUM('z', 'a'), `co.de` VARCHAR(9) CHARSET latin1, PRIMARY KEY (kind, `co.de`))",
                 "INSERT INTO `odd ``name` SELECT IF(seq % 2, 'z', 'a'), CONCAT(ELT(1 + seq % 3, 'a', 'B', 'ä'), seq) "
                 f"FROM {self.numbers(9000)}")
        self.write_mapping({"odd": {"table": "odd `name", "fields": {"co.de": "code"}}})
        self.assertIn("9000 rows: equal", self.run_import("--mapping", self.file))
        self.assertEqual(self.db.odd.count_documents({}), 9000)
        self.assertEqual(self.db.odd.find_one({"code": "ä2"}), {"_id": {"kind": "a", "code": "ä2"}, "kind": "a", "code": "ä2"})

    def test_names_differences_and_deletes_nothing(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, n INT)", "INSERT INTO t VALUES (1, 1), (2, 2), (3, 3)")
        self.run_import()
        self.db.t.delete_one({"_id": 1})
        self.db.t.update_one({"_id": 2}, {"$set": {"n": 2.0}})
        self.db.t.insert_one({"_id": "x"})
        report = json.loads(self.run_import("--compare-only", "--json", code=1))
        self.assertEqual([report[f"{kind}_keys"] for kind in ("missing", "different", "extra")], [["1"], ["2: n"], ['"x"']])
        self.assertIn("0 missing, 1 extra, 1 different", self.run_import(code=1))
        self.assertIn("0 missing, 1 extra, 0 different", self.run_import("--mode", "upsert", code=1))
        self.run_import("other.t")
        self.assertEqual(self.terrane.admin.other.t.count_documents({}), 3)

    def test_names_what_it_leaves_out(self) -> None:
        self.sql("CREATE TABLE no_key (a INT UNIQUE)", "CREATE TABLE t (a INT NOT NULL UNIQUE, flag BOOL, day DATE, big LONGBLOB)",
                 "SET sql_mode = ''", "INSERT INTO t VALUES (1, 7, '0000-00-00', NULL), (2, 0, NULL, REPEAT('x', 17000000))",
                 "SET sql_mode = DEFAULT")
        output = self.run_import(code=1)
        for part in ["table no_key has no primary key", "1 zero date", "2: t: the document would be larger than 16 MiB"]:
            self.assertIn(part, output)
        self.assertEqual(list(self.db.t.find()), [{"_id": 1, "flag": 7}])

    def test_takes_the_password_from_the_address_or_a_file_and_never_shows_it(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY)")
        del self.environment["TERRANE_SOURCE_PASSWORD"]
        self.assertIn("TERRANE_SOURCE_PASSWORD", self.run_import(code=1))
        with_password = self.uri.replace("@", f":{SECRET}@")
        self.output("import", "--from", with_password)
        self.assertEqual(json.loads(self.command("cutover", "plan", with_password, code=1).stdout)["source"], self.uri)
        (self.folder / "my.cnf").write_text(f'[client]\npassword="{SECRET}"\n')
        self.output("import", "--from", f"{self.uri}?option_file={self.folder}/my.cnf")
        closed = self.cleanup.enter_context(socket.socket())
        closed.bind(("127.0.0.1", 0))
        cases = [(["import", "t", with_password], 2, "--from"), (["cutover", "run", with_password], 2, "mapping file"),
                 (["cutover", with_password], 2, "cutover"), (["import", "--from", with_password + "?ssl=1"], 2, "tls_ca="),
                 (["import", f"{self.name}.tt", "--from", with_password], 2, "no table"),
                 (["import", "--from", with_password.replace(str(self.mysql.port), str(closed.getsockname()[1]))], 1, "error 200")]
        for words, code, part in cases:
            self.assertIn(part, self.output(*words, code=code))

    def test_connects_by_socket_or_with_tls(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY)")
        self.output("import", "--from", f"mysql://{self.name}@/{self.name}?socket={self.mysql.directory}/socket")
        for folder in ("right", "wrong"):
            self.command("certificates", "create", str(self.folder / folder), "--host", "localhost")
        with_tls = self.uri.replace("127.0.0.1", "localhost") + f"?tls_ca={self.folder}/right/ca.pem"
        self.assertIn("error 2026", self.output("import", "--from", with_tls, code=1))
        self.mysql.stop()
        self.mysql.start(f"--ssl-cert={self.folder}/right/node-localhost.pem", f"--ssl-key={self.folder}/right/node-localhost.key")
        self.sql(f"ALTER USER {self.user} REQUIRE SSL")
        self.output("import", "--from", with_tls)
        self.assertIn("error 2026", self.output("import", "--from", with_tls.replace("right", "wrong"), code=1))
        # The address counts before the option file.
        del self.environment["TERRANE_SOURCE_PASSWORD"]
        for in_address, in_file, code in (("right", "wrong", 0), ("wrong", "right", 1)):
            (self.folder / "my.cnf").write_text(f'[client]\npassword="{SECRET}"\nssl-ca={self.folder}/{in_file}/ca.pem\n')
            self.output("import", "--from", f"{with_tls.replace('right', in_address)}&option_file={self.folder}/my.cnf", code=code)

    def test_plan_says_how_to_mend_each_problem(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY, name TEXT, size ENUM('s')) ENGINE = MyISAM", "SET GLOBAL binlog_format = 'MIXED'")
        self.addCleanup(self.sql, "SET GLOBAL binlog_format = 'ROW'")
        first = self.command("cutover", "plan", self.uri, "--json", code=1)
        Path(self.file).write_text(first.stdout)
        self.assertIn("Terrane does not: t.name, t.size", first.stderr)
        self.assertIn("binlog_format is MIXED. To mend it: SET GLOBAL", self.cutover("run", code=1))
        for finding in map(json.loads, first.stderr.splitlines()):
            if finding["level"] == "before run":
                self.sql(finding["remedy"])
        self.assertEqual(self.command("cutover", "plan", self.file).stdout, first.stdout)
        self.assertIn("terrane cutover run", self.cutover("status", code=2))

    def test_try_makes_the_documents_that_an_import_makes(self) -> None:
        shop.create(self, 4)
        self.plan(shop.MAPPING | {"orders": shop.MAPPING["orders"] | {"fields": {"v": None, "customer": {"name": "by", "type": "string"}}}})
        self.assertIn("lines has up to 2 rows", self.cutover("plan"))
        Path(self.file).write_text(self.command("cutover", "plan", self.file).stdout)
        self.run_import("--mapping", self.file)
        rows = self.folder / "rows.ndjson"
        rows.write_text("\n".join(json.dumps({table: row}) for table in ("order_lines", "orders")
                                  for row in self.sql(f"SELECT * FROM {table}")))
        documents = [json.loads(line)[f"{self.name}.orders"] for line in self.cutover("try", str(rows)).splitlines()]
        self.assertEqual(documents, list(self.db.orders.find()))
        self.assertEqual(list(documents[0]), ["_id", "by", "lines"])
        rows.write_text('{"orders": {"id": 1, "total": 1}}')
        self.assertIn("row 1: table orders has no column total", self.cutover("try", str(rows), code=2))

    def test_refuses_keys_that_mysql_does_not_find_again(self) -> None:
        for number, (column, keys) in enumerate([("ENUM('a', '😀')", "('a'), ('😀')"), ("VARCHAR(4) CHARSET cp932", "(x'8790'), (x'81E0')")]):
            self.sql(f"CREATE TABLE t{number} (id {column} PRIMARY KEY)", f"INSERT INTO t{number} VALUES {keys}")
            self.assertIn("does not name exactly one row", self.output("import", f"{self.name}.t{number}", "--from", self.uri, code=1))

    def test_leaves_out_a_table_whose_name_no_collection_may_have(self) -> None:
        self.sql("CREATE TABLE `order$details` (id INT PRIMARY KEY)", "CREATE TABLE t (id INT PRIMARY KEY)", "INSERT INTO t VALUES (1)")
        self.assertIn("must not contain $", self.output("import", "--from", self.uri, code=1))
        self.assert_equal_table("t")

    def test_prints_no_password_of_an_address_without_scheme(self) -> None:
        self.assertIn("mysql://USER@HOST", self.output("cutover", "plan", "user:open:se@same@127.0.0.1/shop", code=2))


if __name__ == "__main__":
    unittest.main()
