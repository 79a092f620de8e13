"""Details that the tests of drivers rely on. The expected answers are those of MongoDB 8.0."""
import decimal
import json
import math
import socket
import struct
from typing import Any

import bson
from bson import Decimal128
from expression_errors import code_of
from nodes_of_test import Node, driver
from site_of_test import SOURCE, Cluster, Site, wait_until


def stream_batches(shop: Any) -> None:
    """Debian's PyMongo asks for exhaust cursors in a form that MongoDB has dropped, so this sends the message itself."""
    op_msg, exhaust_allowed, more_to_come = 2013, 1 << 16, 2
    shop.many.insert_many([{"_id": n} for n in range(3000)])
    with socket.create_connection(shop.client.address, timeout=30) as connection, connection.makefile("rb") as answers:
        def cursors(command: dict[str, Any]) -> list[Any]:
            body = bson.encode({**command, "$db": shop.name})
            connection.sendall(struct.pack("<5iB", 21 + len(body), 1, 0, op_msg, exhaust_allowed, 0) + body)
            received, flags = [], more_to_come
            while flags & more_to_come:
                length, *_, flags = struct.unpack("<5ix", answers.read(21))
                received.append(bson.decode(answers.read(length - 21))["cursor"])
            return received

        for size, sort in (10, {}), (7, {"_id": 1}), (1000, {}):
            (first,) = cursors({"find": "many", "batchSize": size, "sort": sort})
            others = cursors({"getMore": first["id"], "collection": "many", "batchSize": size})
            found = first["firstBatch"] + [document for cursor in others for document in cursor["nextBatch"]]
            assert found == [{"_id": n} for n in range(3000)] and others[-1]["id"] == 0


def return_keys(shop: Any) -> None:
    keyed = shop.keyed
    keyed.insert_many([{"_id": n, "a": {"b": -n}, "tags": [n, 9]} for n in range(4)])
    name = keyed.create_index([("a.b", 1), ("absent", 1)])
    assert list(keyed.find({"a.b": -2}, {"tags": 1}, return_key=True)) == [{"a.b": -2, "absent": None}]
    bounded = keyed.find(return_key=True, hint=name, min={"a.b": -2, "absent": None}, skip=1)
    assert [key["a.b"] for key in bounded] == [-1, 0]
    assert list(keyed.find({"_id": 1}, return_key=True)) == [{"_id": 1}]
    assert list(keyed.find({"tags": 1}, return_key=True)) == [{}]
    assert not list(shop.missing.find(return_key=True))


def list_background(shop: Any) -> None:
    shop.indexed.create_index("a", background=True)
    shop.indexed.create_index("a")
    shop.indexed.create_index("b")
    shop.indexed.create_index("b", background=True)
    assert [index.get("background") for index in shop.indexed.list_indexes()] == [None, True, None]


def round_buckets(shop: Any) -> None:
    cases: list[Any] = [("R20", range(100), [0, 20, 40, 63, 90, 100]), ("1-2-5", range(100), [0, 20, 50, 100]),
                        ("1-2-5", [0, 1, 2, 10, 20], [0, 0.5, 2, 5, 20, 50]), ("R5", [0, 0], [0, 0]),
                        ("POWERSOF2", [1, 2, 4, 5, 1000], [0.5, 2, 4, 8, 1024]), ("E192", [910], [909, 920]),
                        ("R80", [1000], [975, 1030]), ("E6", [330, 50_000], [220, 470, 68_000])]
    for series, values, wanted in cases:
        buckets = list(shop.aggregate([{"$documents": [{"v": value} for value in values]},
                                       {"$bucketAuto": {"groupBy": "$v", "buckets": 5, "granularity": series}}]))
        assert [(one["_id"]["min"], one["_id"]["max"]) for one in buckets] == list(zip(wanted[:-1], wanted[1:], strict=True)), buckets
        assert sum(one["count"] for one in buckets) == len(values)


def calculate(shop: Any) -> None:
    exact = decimal.Context(prec=34)
    numbers = [exact.divide(n ** 5, 7) for n in range(1, 300)] + [decimal.Decimal(text) for text in ("0.1", "9" * 34, "9" * 33)]
    roots = shop.aggregate([{"$documents": [{"r": {"$sqrt": Decimal128(number)}} for number in numbers]}])
    assert [root["r"].to_decimal() for root in roots] == [exact.sqrt(number) for number in numbers]
    assert next(shop.aggregate([{"$documents": [{"r": {"$log10": Decimal128("1E-6176")}}]}]))["r"].to_decimal() == -6176
    window = {"$setWindowFields": {"output": {"r": {"$covariancePop": ["$x", "$x"]}}}}
    assert next(shop.aggregate([{"$documents": [{"x": 1e308}, {"x": -1e308}]}, window]))["r"] == math.inf


def tell_the_time(shop: Any) -> None:
    written = shop.command("insert", "stamped", documents=[{}, {}])["operationTime"]
    shop.stamped.update_many({}, [{"$set": {"at": "$$CLUSTER_TIME"}}])
    (stamp,) = shop.stamped.distinct("at")
    assert stamp >= written


def announce_changes(shop: Any) -> None:
    for name in "draft", "final":
        shop.create_collection(name)
    shop.command("collMod", "final")
    replaced = next(shop.list_collections(filter={"name": "final"}))["info"]["uuid"]
    events = shop.draft.aggregate([{"$changeStream": {"showExpandedEvents": True}}])
    shop.command("collMod", "draft")
    shop.draft.rename("final", dropTarget=True)
    assert next(events)["operationType"] == "modify"
    assert next(events)["operationDescription"]["dropTarget"] == replaced


def count_equal_replacements(shop: Any) -> None:
    shop.replaced.insert_one({"_id": 1, "a": 1})
    for document, modified in ({"a": 1}, 1), ({"_id": 1, "a": 1}, 0):
        for version in 1, 2:
            answer = shop.command("update", "replaced", updates=[{"q": {"a": version}, "u": document}])
            assert (answer["n"], answer["nModified"]) == ((1, modified) if version == 1 else (0, 0))
    assert shop.replaced.replace_one({"_id": 2}, {"a": 2}, upsert=True).modified_count == 0


def give_post_images(shop: Any) -> None:
    shop.create_collection("imaged", changeStreamPreAndPostImages={"enabled": True})
    events = shop.watch([{"$match": {"operationType": "update"}}], full_document="whenAvailable")
    for collection in shop.plain, shop.imaged:
        collection.insert_one({"_id": 1})
        collection.update_one({}, {"$set": {"n": 1}})
    first, second = next(events), next(events)
    assert (first["fullDocument"], second["fullDocument"]) == (None, {"_id": 1, "n": 1}) and "fullDocumentBeforeChange" not in second


def hide_uncommitted_at_all_proxies(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    shop, beside = cluster.mongo().shop, cluster.mongo(proxy="p2").shop
    names = {"created", "with_options", "inserted", "with_index", "also_filled", "also_created", "also_indexed"}
    with shop.client.start_session() as session, session.start_transaction():
        shop.command("create", "created", session=session)
        shop.command("create", "with_options", validator={"n": 1}, session=session)
        for name in "inserted", "also_filled", "also_created", "also_indexed":
            shop[name].insert_one({}, session=session)
        for field in "ab":
            shop.with_index.create_index(field, session=session)
        for database in shop, beside:
            assert not database.list_collection_names() and not database.with_index.index_information()
        beside.also_filled.insert_one({})
        beside.create_collection("also_created")
        beside.also_indexed.create_index("_id")
        assert set(shop.list_collection_names()) == {"also_filled", "also_created", "also_indexed"}
    assert "a_1" in beside.with_index.index_information() and set(beside.list_collection_names()) == names


def answer_as_mongodb(site: Site) -> None:
    shop = driver(site, Node(site, "node").start()).shop
    for check in (stream_batches, return_keys, list_background, round_buckets, calculate, tell_the_time, announce_changes,
                  count_equal_replacements, give_post_images):
        check(shop)
    shop.keyed.create_index("tags")
    assert code_of(shop, {"find": "keyed", "filter": {"tags": 9}, "returnKey": True}) == 238


def give_codes_of_mistakes(site: Site) -> None:
    node = Node(site, "node").start()
    shop = driver(site, node).shop
    shop.c.insert_one({"_id": 1})
    # Each line has the code that MongoDB 8.0 gave, and the stage.
    cases = map(json.loads, (SOURCE / "tests/fixtures/mistakes.jsonl").read_text().splitlines())
    wrong = [(stage, got) for code, stage in cases if (got := code_of(shop, {"aggregate": "c", "pipeline": [stage], "cursor": {}})) != code]
    assert not wrong, wrong
    stages = [{"$set": {"n": {"$size": "$_id"}}}]
    commands: list[Any] = [{"aggregate": "c", "pipeline": stages, "cursor": {}}, {"findAndModify": "c", "update": stages},
                           *({"update": "c", "updates": [{"q": {}, "u": stages, "multi": multi}]} for multi in (False, True))]
    assert [code_of(shop, command) for command in commands] == [17124] * 4
    node.run("settings", "set", "compatibility", "0.1")
    wait_until(lambda: [code_of(shop, command) for command in commands] == [2] * 4, "errors have the codes of version 0.1")
