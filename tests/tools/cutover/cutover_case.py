"""The base of the tests. They share the two servers, and each has a database of its own in both."""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import pymysql
from cutover_servers import MYSQLD, Mysql, Relay, Terrane, wait_for

PROGRAM = sys.argv.pop(1)
SECRET = "open:se@same"
if os.environ.get("TERRANE_NEEDS_MYSQL") and not MYSQLD:
    print("test: Skipped\nit needs micromamba, or the variable TERRANE_MYSQLD")
    sys.exit(77)


class CutoverCase(unittest.TestCase):
    mysql: Mysql
    terrane: Terrane
    feature_level: int | None = None
    count = 0

    @classmethod
    def setUpClass(cls) -> None:
        cleanup = cls.enterClassContext(contextlib.ExitStack())
        cls.mysql = Mysql(cleanup)
        cls.terrane = Terrane(PROGRAM, cleanup, cls.feature_level)

    def setUp(self) -> None:
        type(self).count += 1
        self.name = f"shop{self.count}"
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.folder = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.file = str(self.folder / "mapping.json")
        self.db = self.terrane.admin[self.name]
        self.uri = f"mysql://{self.name}@127.0.0.1:{self.mysql.port}/{self.name}"
        self.environment = dict(os.environ, TERRANE_SOURCE_PASSWORD=SECRET)
        self.user = f"{self.name}@'%'"
        self.mysql.root.query(f"CREATE DATABASE {self.name}")
        self.sql(f"CREATE USER {self.user} IDENTIFIED BY '{SECRET}'", f"GRANT SELECT ON {self.name}.* TO {self.user}")

    def sql(self, *statements: str) -> list[Any]:
        """Runs the statements as root. Returns the rows of the last one."""
        self.mysql.root.select_db(self.name)
        with self.mysql.root.cursor(pymysql.cursors.DictCursor) as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def numbers(self, count: int) -> str:
        """A table with the column seq, from 1 to count."""
        if not MYSQLD:
            return f"seq_1_to_{count}"
        self.sql("SET cte_max_recursion_depth = 100000000")
        return f"(WITH RECURSIVE s (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM s WHERE seq < {count}) SELECT seq FROM s) numbers"

    def command(self, *words: str, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([*self.terrane.command, *words], capture_output=True, text=True, env=self.environment,
                              stdin=subprocess.DEVNULL, timeout=900, check=False)
        assert code in (None, done.returncode), f"{words}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
        self.assertNotIn("se@same", done.stdout + done.stderr)
        return done

    def output(self, *words: str, code: int = 0) -> str:
        done = self.command(*words, code=code)
        return done.stdout + done.stderr

    def cutover(self, verb: str, *words: str, code: int = 0) -> str:
        return self.output("cutover", verb, self.file, *words, code=code)

    def write_mapping(self, collections: dict[str, Any], **settings: Any) -> None:
        mapping = {"source": self.uri, **settings}
        Path(self.file).write_text(json.dumps(mapping | {f"{self.name}.{name}": rule for name, rule in collections.items()}))

    def plan(self, collections: dict[str, Any], **settings: Any) -> None:
        """Writes the mapping, and gives the user exactly the rights that `plan` asks for."""
        self.write_mapping(collections, **settings)
        for code in (None, 0):  # only the second plan may see the triggers
            for line in self.command("cutover", "plan", self.file, code=code).stderr.splitlines():
                if "GRANT " in line:
                    self.sql(line[line.index("GRANT "):].replace(" (before 8.2: SET_USER_ID)", ""))

    def spawn(self, verb: str, *words: str, relay: Relay | None = None) -> subprocess.Popen[bytes]:
        """With `relay`, the tool reaches Terrane through it."""
        command = [f"127.0.0.1:{relay.port}" if relay and word == self.terrane.endpoint else word for word in self.terrane.command]
        with open(self.folder / "tool.log", "ab") as log:
            process = subprocess.Popen([*command, "cutover", verb, self.file, *words], stdin=subprocess.DEVNULL, stdout=log,
                                       stderr=log, env=self.environment)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        return process

    def start(self) -> None:
        self.tool = self.spawn("run")

    def kill(self) -> None:
        self.assertIsNone(self.tool.poll(), self.log())
        self.tool.kill()
        self.tool.wait()

    def log(self) -> str:
        return (self.folder / "tool.log").read_text()

    def state(self) -> Any:
        return (self.db.terrane_cutover.find_one() or {}).get("state", {"rounds": 0})

    def status(self) -> Any:
        return json.loads(self.cutover("status", "--json"))

    def await_rounds(self, count: int = 2) -> None:
        """After two rounds, all earlier changes have been read."""
        goal = self.state()["rounds"] + count

        def has_reached_goal() -> bool:
            self.assertIsNone(self.tool.poll(), self.log())
            return bool(self.state()["rounds"] >= goal)
        wait_for(has_reached_goal, "rounds of the tool")

    def await_equal(self) -> None:
        """Returns when no pass and no index is left to do."""
        self.await_rounds()

        def is_done() -> bool:
            self.assertIsNone(self.tool.poll(), self.log())
            return all(one["step"] == 2 and one["indexed"] for one in self.state()["collections"])
        wait_for(is_done, "the passes")

    def await_no_problems(self) -> None:
        self.await_equal()
        wait_for(lambda: bool(self.status()["ready"]), "problem rows to go away")

    def rows_of(self, table: str, key: str = "id") -> dict[Any, Any]:
        """The documents of a table with simple types, made without the tool."""
        return {row[key]: {"_id" if name == key else name: value for name, value in row.items() if value is not None}
                for row in self.sql(f"SELECT * FROM {table}")}

    def assert_documents(self, collection: str, expected: dict[Any, Any]) -> None:
        found = {document["_id"]: document for document in self.db[collection].find()}
        wrong = [(expected.get(key), found.get(key)) for key in expected.keys() | found.keys() if expected.get(key) != found.get(key)]
        self.assertFalse(wrong[:5], f"{len(wrong)} of {len(expected)} documents of {collection} differ from their rows")

    def assert_equal_table(self, table: str, key: str = "id") -> None:
        self.assert_documents(table, self.rows_of(table, key))
