"""Users of different databases keep the positions of their streams in one collection."""
import json
import subprocess
from typing import Any

import releases
from database_users import create, log_in, node_with_boss
from hidden_values import answer_of
from rights import expect_code
from site_of_test import Site

MARK = "marked"  # in the banker's pipeline, and so in the position
DENIED = 13


def check_reads(terrane: Any) -> None:
    streams, fails = terrane.streams, {"$expr": {"$toInt": {"$cond": [{"$eq": ["$scope", "bank"]}, "$options", "1"]}}}
    terrane.notes.insert_one({})
    terrane.command("create", "all", viewOn="streams", pipeline=[])
    terrane.command("cloneCollectionAsCapped", "streams", toCollection="copy", size=100_000)
    for way, found in {
            "find": streams.find(), "sort": streams.find().sort("time"), "view": terrane.all.find(), "copy": terrane.copy.find(),
            "an expression": streams.find(fails), "a stage": streams.aggregate([{"$match": fails}]),
            "$nor": streams.find({"$nor": [{"scope": "none"}]}), "$sort": streams.aggregate([{"$sort": {"time": 1}}, {"$limit": 5}]),
            "a collation": streams.find(collation={"locale": "en", "strength": 1}),
            "$sample": streams.aggregate([{"$sample": {"size": 5}}]),
            "$unionWith": terrane.notes.aggregate([{"$match": {"_id": 0}}, {"$unionWith": "streams"}]),
            "$lookup": terrane.notes.aggregate([{"$lookup": {"from": "streams", "pipeline": [], "as": "s"}}, {"$unwind": "$s"},
                                                {"$replaceWith": "$s"}])}.items():
        assert [one["_id"] for one in found] == ["shop.ndjson"], way
    assert streams.find_one({"_id": "bank.ndjson"}) is None and streams.distinct("scope") == ["shop"]
    with terrane.client.start_session() as session, session.start_transaction():
        assert streams.find_one({"_id": "bank.ndjson"}, session=session) is None
    assert streams.estimated_document_count() == streams.count_documents({}) == 1


def check_writes(terrane: Any) -> None:
    streams, foreign = terrane.streams, {"_id": "bank.ndjson"}
    assert streams.update_one(foreign, {"$set": {"token": ""}}).matched_count == streams.delete_one(foreign).deleted_count == 0
    assert streams.find_one_and_delete(foreign) is None
    assert streams.update_many({}, {"$set": {"seen": True}}).matched_count == 1
    expect_code(11000, lambda: streams.replace_one(foreign, {"scope": "shop"}, upsert=True))
    merge = [{"$replaceWith": foreign}, {"$merge": {"into": "streams", "whenMatched": "replace"}}]
    assert MARK not in answer_of(lambda: terrane.notes.aggregate(merge))
    for forbidden in (lambda: streams.insert_one({"scope": "bank"}), lambda: streams.insert_one({"scope": ""}),
                      lambda: streams.replace_one({}, {"scope": "bank.loans"}), lambda: streams.update_one({}, {"$set": {"scope": "bank"}}),
                      lambda: streams.update_one({}, [{"$replaceWith": {"$arrayToObject": [[[{"$concat": ["sc", "ope"]}, "bank"]]]}}]),
                      lambda: streams.update_one({"scope": "bank"}, {"$set": {"token": ""}}, upsert=True),
                      streams.drop, lambda: streams.rename("mine"), lambda: terrane.notes.rename("streams", dropTarget=True),
                      lambda: terrane.notes.aggregate([{"$out": "streams"}]), lambda: streams.create_index("time", expireAfterSeconds=0),
                      lambda: terrane.command("convertToCapped", "streams", size=4096)):
        expect_code(DENIED, forbidden)


def keep_positions_apart(site: Site) -> None:
    node, boss = node_with_boss(site)
    for user, database in (("banker", "bank"), ("shopper", "shop")):
        create(boss.admin, user, {"role": "read", "db": database}, {"role": "readWrite", "db": "terrane"})
    shopper = log_in(node, "shopper").terrane
    changes = site.ends.enter_context(shopper.watch(max_await_time_ms=10))
    of_bank = ("stream", "run", "bank", "--to", "bank.ndjson", "--pipeline", json.dumps([{"$set": {MARK: 1}}]), "--until-now",
               "--user", "banker")
    # The command of an earlier release sends the same requests.
    subprocess.run([releases.command_of(site, releases.NEWEST), *of_bank, "--proxy", node.address], cwd=site.work, env=site.environment,
                   check=True)
    node.run("stream", "run", "shop", "--to", "shop.ndjson", "--until-now", "--user", "shopper")
    position = boss.terrane.streams.find_one({"_id": "bank.ndjson"})
    assert MARK in position["options"]

    as_shopper = ("--proxy", node.address, "--user", "shopper")
    assert [stream["name"] for stream in json.loads(site.run("stream", "status", "--json", *as_shopper))["streams"]] == ["shop.ndjson"]
    assert site.run("count", "terrane.streams", *as_shopper).split() == ["1"]
    site.refused("no stream bank.ndjson", "stream", "forget", "bank.ndjson", *as_shopper)
    site.refused("Choose another --name", "stream", "run", "shop", "--to", "other", "--name", "bank.ndjson", "--until-now", *as_shopper)
    check_reads(shopper)
    check_writes(shopper)
    assert next(changes)["ns"]["coll"] == "notes"
    assert boss.terrane.streams.find_one({"_id": "bank.ndjson"}) == position

    boss.bank.loans.insert_one({})
    assert "delivered 1 event" in node.run(*of_bank)
    create(boss.admin, "restorer", "restore")
    log_in(node, "restorer").terrane.streams.insert_one({**position, "_id": "restored"})
    node.run("stream", "forget", "bank.ndjson", "--user", "banker")
    node.run("stream", "forget", "shop.ndjson", "--user", "boss")
