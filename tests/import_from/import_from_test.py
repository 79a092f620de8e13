#!/usr/bin/python3
"""Copies from one Terrane into another with `terrane import --from`.

usage: import_from_test.py TERRANE [CLASS[.TEST]...]
"""
import contextlib
import datetime
import json
import signal
import socket
import subprocess
import sys
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

from import_servers import Database, Relay, wait_for

PROGRAM = sys.argv.pop(1)


class TwoDatabases(unittest.TestCase):
    def setUp(self) -> None:
        cleanup = self.enterContext(contextlib.ExitStack())
        self.source = Database(PROGRAM, cleanup)
        self.target = Database(PROGRAM, cleanup)
        self.original = self.source.mongo.shop.orders
        self.copy = self.target.mongo.shop.orders

    def run_import(self, *words: str, code: int = 0) -> str:
        return self.target.run("import", "--from", self.source.uri, *words, code=code)

    def report(self, *words: str, code: int = 0) -> Any:
        return json.loads(self.run_import("shop.orders", "--json", *words, code=code))

    def assert_same_documents(self) -> None:
        self.assertCountEqual(map(repr, self.copy.find()), map(repr, self.original.find()))


class Copying(TwoDatabases):
    def test_copies_a_collection_a_database_or_everything(self) -> None:
        names = ["shop.orders", "shop.items", "blog.posts", "wiki.pages"]
        for name in names:
            self.source.run("collection", "create", name)
        selections: list[list[str]] = [["shop.orders"], ["shop"], ["--from", self.source.uri + "/blog"], []]
        for count, words in enumerate(selections, 1):
            self.run_import(*words)
            listed = json.loads(self.target.run("collection", "list", "--json"))["collections"]
            self.assertCountEqual([one["collection"]["name"] for one in listed], names[:count])
            self.assertTrue(all(one["collection"]["unsharded"] for one in listed))
        self.assertIn("Did you mean shop.orders?", self.run_import("shop.ordrs", code=2))

    def test_copies_and_compares_indexes(self) -> None:
        self.original.insert_many([{"mail": i, "seen": datetime.datetime(2200, 1, 1)} for i in range(10)])
        self.original.create_index("mail", unique=True, sparse=True, name="by_mail")
        self.original.create_index([("a", 1), ("b", -1)], partialFilterExpression={"a": {"$gt": 1}})
        self.original.create_index("seen", expireAfterSeconds=0)
        self.assertEqual(self.report()["indexes"], 3)
        self.assertEqual(self.copy.index_information(), self.original.index_information())
        self.copy.drop_index("by_mail")
        self.assertIn("not copied  index by_mail", self.run_import("--compare-only", code=1))

    def test_copies_time_series_and_clustered_collections(self) -> None:
        theirs, ours = self.source.mongo.shop, self.target.mongo.shop
        theirs.command("create", "orders", timeseries={"timeField": "at", "metaField": "till"}, expireAfterSeconds=3600)
        theirs.command("create", "days", clusteredIndex={"key": {"_id": 1}, "unique": True, "name": "day"})
        theirs.orders.insert_many([{"sum": i, "till": i % 3, "at": datetime.datetime(2200, 1, 1, 0, i)} for i in range(10)])
        theirs.days.insert_one({"_id": 1})
        self.target.run("collection", "create", "shop.orders", "--shard-key", '{"till": "hashed"}')
        for _ in range(2):
            self.assertNotIn("note", self.run_import())
        for name in "orders", "days":
            self.assertEqual((ours[name].options(), ours[name].index_information()),
                             (theirs[name].options(), theirs[name].index_information()))
            self.assertCountEqual(ours[name].find(), theirs[name].find())

    def test_names_collections_and_indexes_that_only_the_target_has(self) -> None:
        self.original.insert_one({})
        self.copy.create_index("seen", expireAfterSeconds=0)
        self.target.mongo.shop.old.insert_one({})
        self.target.mongo.blog.posts.insert_one({})
        output = self.run_import()
        self.assertIn("index seen_1 is only here, and deletes expired documents", output)
        self.assertIn("shop.old: skipped\n  note        the collection is only here", output)
        self.assertNotIn("blog", output)
        self.assertNotIn("shop.old", self.run_import("shop.orders"))

    def test_says_what_has_happened_to_a_view(self) -> None:
        self.original.insert_one({})
        self.source.mongo.shop.command("create", "open", viewOn="orders", pipeline=[])
        self.assertIn("shop.open: skipped\n", self.run_import("--compare-only", code=1))
        self.assertIn("shop.open: new view\n", self.run_import())
        self.assertIn("shop.open: view\n", self.run_import())

    def test_names_differences_and_repairs_them_only_with_upsert(self) -> None:
        self.original.insert_many([{"_id": i, "n": 1} for i in range(100)])
        self.assertIn("does not exist here", self.run_import("--compare-only", code=1))
        self.run_import()
        self.copy.delete_one({"_id": 3})
        self.copy.replace_one({"_id": 4}, {"n": 1.0})
        self.copy.insert_one({"_id": "x"})
        report = self.report("--compare-only", code=1)
        self.assertEqual([report[kind + "_keys"] for kind in ("missing", "different", "extra")],
                         [[{"_id": 3}], [{"_id": 4}], [{"_id": "x"}]])
        counts = ("written", "refused", "missing", "different", "extra")
        self.assertEqual(list(map(self.report(code=1).get, counts)), [1, 0, 0, 1, 1])
        self.assertEqual(list(map(self.report("--mode", "upsert", code=1).get, counts)), [1, 0, 0, 0, 1])
        self.copy.delete_one({"_id": "x"})
        self.run_import("--compare-only")
        self.assert_same_documents()

    def test_keeps_the_shard_key_and_names_what_does_not_fit_it(self) -> None:
        self.original.insert_many([{"_id": 1, "customer": "a", "mail": 1}, {"_id": 2, "mail": 2}, {"_id": 3}])
        self.original.create_index("mail", unique=True)
        self.target.run("collection", "create", "shop.orders", "--shard-key", '{"customer": "hashed"}')
        text = self.run_import("--show", "1", code=1)
        self.assertRegex(text, "refused +_id 2: .*customer.*\n +refused +1 more")
        self.assertTrue(self.copy.index_information()["mail_1"]["unique"])
        self.assertEqual(self.copy.distinct("_id"), [1])

    def test_names_the_unique_index_that_refuses_a_document(self) -> None:
        self.original.insert_one({"_id": 1, "mail": "a"})
        self.copy.insert_one({"_id": 2, "mail": "a"})
        self.copy.create_index("mail", unique=True)
        for mode in ("insert", "upsert"):
            self.assertRegex(self.run_import("--mode", mode, code=1), "refused +_id 1: .*mail_1")


class Resuming(TwoDatabases):
    DOCUMENTS = 24_000

    def setUp(self) -> None:
        super().setUp()
        self.source.run("collection", "create", "shop.orders", "--shard-key", '{"customer": "hashed"}')
        documents = [{"_id": (i, str(i), {"n": i}, i + 0.5)[i % 4], "customer": i % 997, "text": "x" * 150}
                     for i in range(self.DOCUMENTS)]
        self.original.insert_many(documents, ordered=False)

    def stop_half_way_and_resume(self, stop: Callable[[subprocess.Popen[str], Relay], None], code: int) -> str:
        relay = Relay(self.source.port, limit=self.DOCUMENTS * 100)
        with subprocess.Popen([*self.target.command, "import", "--from", relay.uri], stderr=subprocess.PIPE,
                              text=True) as process:
            wait_for(lambda: bool(self.copy.count_documents({}) >= 9000), "half of the documents")
            mapped = Path(f"/proc/{process.pid}/maps").read_text()
            stop(process, relay)
            relay.release.set()
            errors = process.communicate()[1]
        self.assertEqual(process.returncode, code, errors)
        self.assertNotIn("/dev/shm/mongoc", mapped, "a killed import would leave this file behind")
        self.assertLess(self.copy.count_documents({}), self.DOCUMENTS)
        text = self.run_import("--workers", "1")
        self.assertIn("resuming after", text)
        self.assert_same_documents()
        return errors + text

    def test_resumes_when_killed(self) -> None:
        self.stop_half_way_and_resume(lambda process, _: process.kill(), -signal.SIGKILL)

    def test_resumes_when_interrupted(self) -> None:
        text = self.stop_half_way_and_resume(lambda process, _: process.send_signal(signal.SIGINT), 130)
        self.assertIn("interrupted. To resume, run the same command again", text)
        self.assertNotIn("from the beginning", text)

    def test_resumes_when_the_source_was_lost(self) -> None:
        text = self.stop_half_way_and_resume(lambda _, relay: setattr(relay, "cut", True), 1)
        self.assertIn("cannot read from the source", text)

    def test_starts_over_when_the_stored_documents_are_not_the_first_ones(self) -> None:
        self.copy.insert_many(self.original.find().skip(self.DOCUMENTS // 2))
        self.assertIn("reading from the beginning", self.run_import("--workers", "1"))
        self.assert_same_documents()


class BadInput(unittest.TestCase):
    def test_names_the_mistake_but_not_the_password(self) -> None:
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        host = f"127.0.0.1:{closed.getsockname()[1]}"
        uri = f"mongodb://ann:sesame@{host}"
        for words, code, message in [
            (["--from", uri], 1, host),
            (["--from", uri + "/?tsl=true"], 2, "tsl"),
            (["--from", f"mongodb://ann:sesame%zz@{host}"], 2, "%25"),
            (["--from", f"mongodb://{host}/sesame@{host}"], 2, "%2F"),
            (["--from", f"mongodb://ann:sesame@{host}@{host}"], 2, "%40"),
            (["--from", f"ann:sesame@{host}"], 2, "expected mongodb://"),
            (["--from", f"mongodb://ann@{host}"], 2, "TERRANE_SOURCE_PASSWORD"),
            (["--from", ""], 2, "expected mongodb://"),
            (["--from", uri, "a.b", "file"], 2, "takes no FILE"),
            (["--from", uri, "--resume", "1"], 2, "resumes by itself"),
            (["--from", uri, "--compare-only", "--mode", "upsert"], 2, "takes no --mode"),
            (["a.b", uri], 2, "--from URI"),
            (["a.b", "file", uri], 2, "one word too many"),
            (["a.b", "file", "--compare-only"], 2, "needs --from"),
            (["a.b"], 2, "FILE is missing"),
        ]:
            with self.subTest(words):
                done = subprocess.run([PROGRAM, "--proxy", host, "import", *words], capture_output=True, text=True)
                self.assertIn(message, done.stderr)
                self.assertEqual(done.returncode, code)
                self.assertNotIn("sesame", done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
