#!/usr/bin/python3
"""Time series and clustered collections in `terrane cutover` and `terrane import --from`, with a real MongoDB.

usage: series_test.py TERRANE [CLASS[.TEST]...]
"""
import datetime
import unittest
from typing import Any

from case import MongodbCase
from rig import differences, wait_for

SERIES = {"timeField": "at", "metaField": "sensor"}
CLUSTERED = {"key": {"_id": 1}, "unique": True, "name": "own"}
START = datetime.datetime(2024, 1, 1)
FAR = 10**9


def measurements(first: int, count: int) -> list[Any]:
    return [{"at": START + datetime.timedelta(minutes=n), "sensor": {"kind": 1, "site": n % 3}, "n": n}
            for n in range(first, first + count)]


def change(shop: Any, first: int) -> None:
    shop.readings.insert_many(measurements(first, 50))
    shop.readings.update_many({"sensor.site": first % 3}, {"$set": {"sensor.kind": first}})
    shop.readings.delete_many({"n": {"$in": [first - 1, first // 2, -first]}})
    shop.days.insert_one({"_id": first})


class Series(MongodbCase):
    def fill(self) -> None:
        self.theirs.command("create", "readings", timeseries=SERIES, expireAfterSeconds=FAR)
        self.theirs.command("create", "days", clusteredIndex=CLUSTERED, expireAfterSeconds=FAR)
        self.theirs.readings.insert_many(measurements(0, 1000))
        self.theirs.command("insert", "readings", documents=[{"at": START, "n": -n} for n in (1000, 2000)])  # they get no _id
        self.theirs.readings.create_index("n")
        self.theirs.days.insert_many({"_id": n} for n in range(10))

    def test_go_there_and_back(self) -> None:
        self.fill()
        self.rig.write_plan(oplog_minutes=0)
        self.assertIn("shop.readings is a time series. The pause of the switch", self.rig.cutover("plan"))
        self.follow(oplog_minutes=0)
        self.rig.assert_equal()
        self.rig.stop(kill=True)
        change(self.theirs, 1000)
        self.theirs.command("collMod", "readings", expireAfterSeconds="off", timeseries={"granularity": "minutes"})
        self.theirs.readings.insert_one({"at": datetime.datetime(1, 1, 1)})
        self.rig.start()
        self.rig.assert_equal()

        self.theirs.readings.insert_many(measurements(1500, 5))
        self.rig.cutover("switch")
        self.assertEqual(differences(self.rig.root, self.rig.admin), [])
        change(self.ours, 2000)
        self.ours.readings.update_one({"n": 7}, {"$set": {"at": START - datetime.timedelta(days=30)}})
        self.ours.command("collMod", "days", expireAfterSeconds=FAR + 1)
        self.ours.command("create", "later", timeseries=SERIES)
        self.ours.later.insert_many(measurements(0, 5))
        self.rig.assert_equal()
        self.rig.cutover("compare")
        self.assertEqual(self.rig.state()["foreign_writes"], 0)

        self.ours.readings.insert_many(measurements(2500, 5))
        self.rig.cutover("back")
        self.assertEqual(differences(self.rig.root, self.rig.admin), [])
        change(self.theirs, 3000)
        self.rig.assert_equal()

    def test_a_shared_id_stops_the_switch(self) -> None:
        self.fill()
        self.follow(oplog_minutes=0)
        self.theirs.readings.insert_many([one | {"_id": 1} for one in measurements(5000, 2)])
        wait_for(lambda: any(one["problems"] for one in self.rig.state()["collections"]), "the problem")
        self.assertIn("another measurement has this _id", self.rig.cutover("switch", code=1))
        self.theirs.readings.delete_many({"n": 5000})
        self.rig.assert_equal()

    def test_import_copies_them_and_names_a_shared_id(self) -> None:
        self.fill()
        self.rig.run("import", "--from", self.rig.uri, "shop")
        self.assertEqual(differences(self.rig.root, self.rig.admin), [])
        self.theirs.readings.insert_many([one | {"_id": "twice"} for one in measurements(5000, 2)])
        self.assertIn("twice", self.rig.run("import", "--from", self.rig.uri, "shop", code=1).stdout)


if __name__ == "__main__":
    unittest.main()
