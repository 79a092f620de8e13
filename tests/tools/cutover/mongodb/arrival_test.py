#!/usr/bin/python3
"""A cutover of a collection that is too large for one shard, and its way back after a resharding.

usage: arrival_test.py TERRANE [CLASS[.TEST]...]
"""
import json
import unittest
import uuid

import pymongo
from case import MongodbCase


class Arrival(MongodbCase):
    shape = {"cluster": True}

    def test_spreads_what_fits_on_no_shard_and_goes_back_after_a_resharding(self) -> None:
        for name, value in ("balancer.enabled", "off"), ("balancer.least_mb", "1"), ("disk.size_mb", "6"):
            self.rig.run("settings", "set", name, value)
        self.theirs.create_collection("events", collation={"locale": "en", "strength": 2})
        self.theirs.events.insert_many({"_id": str(uuid.uuid4()), "code": n, "body": "x" * 5000} for n in range(1200))
        self.theirs.events.create_index("code", unique=True)
        self.theirs.accounts.insert_one({})
        plan = self.rig.cutover("plan")
        self.assertIn("will be spread over s1, s2 by ranges of _id, because the disk of one shard is too small", plan)
        self.assertRegex(plan, r"the unsharded collections of shop \(\d+ B\) will lie on s\d")

        self.follow()
        shards = json.loads(self.rig.run("collection", "stats", "shop.events", "--json").stdout)["shards"]
        self.assertEqual([400 < int(shard["documents"]) < 800 for shard in shards], [True, True], shards)
        self.rig.cutover("switch")
        for duplicate in {"code": 7}, {"_id": self.ours.events.find_one()["_id"].upper()}:
            self.assertRaises(pymongo.errors.DuplicateKeyError, self.ours.events.insert_one, duplicate)

        self.rig.stop()
        self.rig.run("collection", "unshard", "shop.events")
        self.ours.events.delete_one({"code": 7})
        self.rig.start()
        self.rig.await_ready()
        self.rig.cutover("back")
        self.rig.assert_equal()
        self.assertNotIn("dropping", self.rig.log())


if __name__ == "__main__":
    unittest.main()
