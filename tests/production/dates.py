"""Time zones and spellings of dates. The expected dates are the answers of MongoDB 8.0."""
import shutil
from datetime import datetime
from typing import Any

from expression_errors import code_of
from nodes_of_test import Node, driver
from site_of_test import Cluster, Site

UNKNOWN_ZONE = 40485
SPELLINGS = {
    "2021-05-06": ["20210506", "21-05-06", "06-05-2021", "5/6/21", "2021/5/6", "6.5.2021", "2021-W18-4", "2021-May-06", "May-06-2021",
                   "06-May-21", "06MAY2021", "May 6th, 2021", "6th May 2021", "Thursday, May 6, 2021", "2021-05-06Z", "2021-05-06 12am"],
    "2021-05-06T15:00": ["5/6/2021 3:00:00 PM", "Thu May 06 15:00:00 UTC 2021", "Thu May  6 15:00:00 2021", "20210506T150000Z",
                         "20210506150000", "2021:05:06 15:00:00", "06/May/2021:17:00:00 +0200", "May 6, 2021, 3:00\u202fPM",
                         "3pm May 6 2021", "Thursday, 06-May-21 15:00:00 GMT", "2021-05-06 10:00 EST", "2021-05-06 20:30 +530",
                         "2021-05-06T15", "2021-05-06 17.00 GMT+2", "@1620313200"],
    "2021-05-06T15:00:00.120": ["May 6 2021 3:00:00:12PM", "2021/05/06 15:00:00.12"],
    "2021-09-01": ["2021-09", "Sept 2021", "Sep. 1, 2021"],
    "1970-05-06": ["5/6/70"]}
NO_DATES = ["", "2021", "May 6", "10:00", "13/6/2021", "6.5.21", "20210230", "2021-05-00", "2021-05-06 24:00", "2021-05-06 13:00 pm",
            "2021-05-06 10:00 xyz", "2021-05-06 2021-05-06", "1620313200"]
# Local times that are repeated or skipped, with their instants.
CHANGES = [("Europe/Berlin", "2024-10-27T02:30", "2024-10-27T01:30"), ("Europe/Berlin", "2024-03-31T02:30", "2024-03-31T01:30"),
           ("America/New_York", "2024-11-03T01:30", "2024-11-03T06:30"), ("Australia/Lord_Howe", "2024-04-07T01:45", "2024-04-06T15:15"),
           ("America/Santiago", "2024-04-06T23:30", "2024-04-07T02:30"), ("Europe/Moscow", "2014-10-26T01:30", "2014-10-25T22:30"),
           ("America/Caracas", "2007-12-09T02:45", "2007-12-09T06:45")]


def expect(database: Any, expression: Any, date: str | None) -> None:
    result, = database.aggregate([{"$documents": [{}]}, {"$project": {"date": expression}}])
    assert result["date"] == (date and datetime.fromisoformat(date)), (expression, result)


def read_usual_spellings(site: Site) -> None:
    shop = driver(site, Node(site, "n").start()).shop
    for date, texts in SPELLINGS.items():
        for text in texts:
            expect(shop, {"$toDate": text}, date)
    for text in NO_DATES:
        expect(shop, {"$dateFromString": {"dateString": text, "onError": None}}, None)
    expect(shop, {"$dateFromString": {"dateString": "5/6/21 3pm", "timezone": "Europe/Berlin"}}, "2021-05-06T13:00")
    expect(shop, {"$dateFromString": {"dateString": "2021-05-06 10:00:00.5 EST", "format": "%Y-%m-%d %H:%M:%S.%L %z"}},
           "2021-05-06T15:00:00.500")


def follow_changes_of_the_clock(site: Site) -> None:
    shop = driver(site, Node(site, "n").start()).shop
    for zone, local, instant in CHANGES:
        parts = dict(zip(("year", "month", "day", "hour", "minute"), datetime.fromisoformat(local).timetuple()))
        expect(shop, {"$dateFromParts": {**parts, "timezone": zone}}, instant)
        expect(shop, {"$dateFromString": {"dateString": local, "timezone": zone}}, instant)
    berlin = {"timezone": "Europe/Berlin"}
    day = {"unit": "day", "amount": 1, **berlin}
    expect(shop, {"$dateAdd": {"startDate": datetime(2024, 10, 26, 0, 30), **day}}, "2024-10-27T00:30")
    expect(shop, {"$dateSubtract": {"startDate": datetime(2024, 10, 28, 1, 30), **day}}, "2024-10-27T01:30")
    expect(shop, {"$dateFromParts": {"year": 2024, "month": 10, "day": 27, "millisecond": 18_000_000, **berlin}}, "2024-10-27T04:00")
    expect(shop, {"$dateTrunc": {"date": datetime(2024, 11, 3, 12), "unit": "day", "timezone": "America/Havana"}}, "2024-11-03T05:00")
    hours = {"startDate": datetime(2024, 10, 3, 15, 45), "endDate": datetime(2024, 10, 5, 15, 45), "unit": "hour"}
    expect(shop, {"$toDate": {"$dateDiff": {**hours, "timezone": "Australia/Lord_Howe"}}}, "1970-01-01T00:00:00.048")


def give_all_updated_documents_the_same_now(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--metadata", "1", secured=False)
    cluster.run("collection", "create", "shop.orders", "--chunks", "4")
    orders = cluster.mongo().shop.orders
    orders.insert_many({"_id": number} for number in range(6000))
    orders.update_many({}, [{"$set": {"updated": "$$NOW"}}])
    orders.aggregate([{"$set": {"read": "$$NOW"}},
                      {"$merge": {"into": "orders", "whenMatched": [{"$set": {"read": "$$new.read", "merged": "$$NOW"}}]}}])
    [updated], [merged] = orders.distinct("updated"), orders.distinct("merged")
    assert updated < merged and orders.distinct("read") == [merged]


def know_old_names_of_zones(site: Site) -> None:
    """The node's zone files lack the old names, as those of Debian 13 do."""
    zones = site.work / "zones"
    for name in "tzdata.zi", "America/New_York", "Asia/Kolkata", "Europe/Kyiv":
        (zones / name).parent.mkdir(exist_ok=True)
        shutil.copy(f"/usr/share/zoneinfo/{name}", zones / name)
    site.environment["TZDIR"] = str(zones)
    node = Node(site, "n").start()
    shop = driver(site, node).shop
    order = {"_id": 1, "at": datetime(2024, 1, 1)}

    def at_hour(hour: int, zone: str) -> Any:
        return {"$expr": {"$eq": [{"$hour": {"date": "$at", "timezone": zone}}, hour]}}

    shop.orders.insert_one(order)
    for hour, zone in (19, "US/Eastern"), (5, "Asia/Calcutta"), (2, "Europe/Kiev"):
        assert shop.orders.find_one(at_hour(hour, zone)) == order, zone
    shop.create_collection("checked", validator=at_hour(19, "US/Eastern")).insert_one(order)

    unknown = at_hour(0, "Mars/Base")
    for value in "mongodb", "0.1":
        node.run("settings", "set", "compatibility", value)
        assert code_of(shop, {"find": "orders", "filter": unknown}) == UNKNOWN_ZONE
        assert code_of(shop, {"delete": "orders", "deletes": [{"q": unknown, "limit": 0}]}) == UNKNOWN_ZONE
    shop.create_collection("warned", validator=unknown, validationAction="warn").insert_one(order)
    shop.create_collection("refused", validator=unknown)
    site.refused("knows no timezone 'Mars/Base'", "insert", "shop.refused", "{}", "--proxy", node.address)
