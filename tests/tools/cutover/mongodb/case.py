"""The base of the tests. Those of a class share their servers."""
import contextlib
import os
import sys
import unittest
from typing import Any

import pymongo
from rig import Rig

PROGRAM = sys.argv.pop(1)
if "TERRANE_MONGODB" not in os.environ:
    print("test: Skipped\nit needs micromamba, or the variable TERRANE_MONGODB")
    sys.exit(77)
os.environ["PATH"] = f"{os.environ['TERRANE_MONGODB']}:{os.environ['PATH']}"


class MongodbCase(unittest.TestCase):
    shape: dict[str, Any] = {}
    rig: Rig

    @classmethod
    def setUpClass(cls) -> None:
        cls.rig = Rig(PROGRAM, cls.enterClassContext(contextlib.ExitStack()), **cls.shape)

    def setUp(self) -> None:
        self.addCleanup(self.rig.reset)
        self.rig.write_plan()
        self.theirs, self.ours = self.rig.root.shop, self.rig.admin.shop

    def follow(self, **settings: Any) -> None:
        self.rig.write_plan(**settings)
        self.rig.start()
        self.rig.await_ready()

    def assert_closed(self, collection: Any) -> None:
        with self.assertRaises(pymongo.errors.OperationFailure) as refused:
            collection.insert_one({})
        self.assertEqual(refused.exception.code, 371)
