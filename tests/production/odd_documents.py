"""Documents that MongoDB stores against BSON's rules keep their bytes on every way, and a bad one fails alone."""
import csv
import hashlib
import json
import struct
from typing import Any

import bson
from bson import DBRef
from bson.raw_bson import RawBSONDocument
from pymongo.errors import BulkWriteError, OperationFailure

from site_of_test import Cluster, Site

SHAPE = ("--shards", "2", "--replicas", "1", "--metadata", "1")


def edited(document: dict[str, Any], old: bytes, new: bytes) -> bytes:
    encoded = bytes(bson.encode(document))
    assert len(old) == len(new) and old in encoded
    return encoded.replace(old, new)


def nested(levels: int) -> Any:
    return {"a": nested(levels - 1)} if levels else 1


def with_number(document: bytes, name: str, number: int) -> bytes:
    fields = document[4:-1] + bson.encode({name: number})[4:-1]
    return bytes(struct.pack("<i", len(fields) + 5) + fields + b"\0")


class Raw(RawBSONDocument):  # type: ignore[misc]
    """The driver reads `_id` from each document that it inserts, and would fail at the broken bytes."""

    def __init__(self, document: bytes) -> None:
        super().__init__(document, bson.CodecOptions(RawBSONDocument, unicode_decode_error_handler="replace"))


ODD = [edited({"_id": 1, "text": "hello caf?"}, b"?", b"\xc3"),
       edited({"_id": 2, "na?e": 1}, b"?", b"\xff"),
       edited({"_id": 3, "one": 1, "two": 2}, b"two", b"one"),
       edited({"_id": 4, "list": [7, 8]}, b"\x101\0", b"\x10x\0"),
       edited({"_id": 5, "data": b"abc"}, b"\0abc", b"\2abc"),
       bytes(bson.encode({"_id": 6, "deep": nested(179)})),
       edited({"_id": "key?"}, b"?", b"\xe9")]


def stored(collection: Any, query: Any = None, **options: Any) -> list[bytes]:
    return [bytes(one.raw) for one in collection.find(query, **options).sort("_id")]


def error_of(action: Any, *arguments: Any) -> Any:
    try:
        action(*arguments)
    except OperationFailure as error:
        return error.details
    raise AssertionError(f"accepted: {arguments}")


def check_searches(odd: Any) -> None:
    odd.create_index([("text", "text")])
    odd.create_index("text", collation={"locale": "en"})
    assert stored(odd, {"$text": {"$search": "hello"}}) == ODD[:1]
    assert stored(odd, {"text": "HELLO caf\ufffd"}, collation={"locale": "en", "strength": 1}) == ODD[:1]
    assert stored(odd, {"text": "hello caf\ufffd"}, collation={"locale": "en"}) == ODD[:1]
    assert stored(odd, {"text": {"$regex": "hello"}}) == []
    assert stored(odd, {"one": 1}) == ODD[2:3] and stored(odd, {"one": 2}) == []
    for document in ODD[0], ODD[1], ODD[6]:
        assert stored(odd, {"$and": [Raw(document)]}) == [document]
    blocked = Raw(edited({"$set": {"na?e.x": 1}}, b"?", b"\xff"))
    reply = odd.database.command("update", odd.name, updates=[{"q": {"_id": 2}, "u": blocked}])
    assert "na\\xffe" in reply["writeErrors"][0]["errmsg"]


def check_exports(site: Site, cluster: Cluster, expected: list[bytes], again: Any) -> None:
    for name in "odd.json", "odd.csv", "odd.bson":
        cluster.run("export", "shop.odd", name)
    assert "hello caf\ufffd" in [json.loads(line).get("text") for line in (site.work / "odd.json").read_text("utf-8").splitlines()]
    assert any("hello caf\ufffd" in row for row in csv.reader((site.work / "odd.csv").read_text("utf-8").splitlines()))
    cluster.run("import", "--collection", again.full_name, "--create", "odd.bson")
    assert stored(again) == expected


def odd_documents_keep_their_bytes(site: Site) -> None:
    cluster = Cluster(site, *SHAPE, secured=False)
    client = cluster.mongo(document_class=RawBSONDocument, unicode_decode_error_handler="replace")
    odd = client.shop.odd
    client.admin.command("shardCollection", "shop.odd", key={"_id": 1})
    with odd.watch(full_document="updateLookup") as events:
        odd.insert_many([Raw(document) for document in ODD])
        assert [bytes(events.next()["fullDocument"].raw) for _ in ODD] == stored(odd) == ODD
        check_searches(odd)
        cluster.run("backup", "create", "backup")

        odd.update_many({}, {"$set": {"m": 1}})
        expected = [with_number(document, "m", 1) for document in ODD]
        assert sorted(bytes(events.next()["fullDocument"].raw) for _ in ODD) == sorted(expected)
    with client.start_session() as session:
        session.with_transaction(lambda inside: odd.update_many({}, {"$inc": {"n": 2}}, session=inside))
    expected = [with_number(document, "n", 2) for document in expected]
    cluster.move("shop.odd")
    assert stored(odd) == expected and stored(odd, {"$text": {"$search": "hello"}}) == expected[:1]

    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", "shop.odd", "--as", "copy.odd")
    assert stored(client.copy.odd) == expected
    check_exports(site, cluster, expected, client.copy.again)
    cluster.run("import", "shop.odd", "--from", f"mongodb://{cluster.processes['p1']['mongo_endpoint']}", "--compare-only")
    client.admin.command("reshardCollection", "shop.odd", key={"_id": "hashed"})
    assert stored(odd) == expected


def check_failing_alone(shop: Any) -> None:
    shop.create_collection("checked", validator={"$jsonSchema": {"required": ["a"], "properties": {"b": {"minimum": 5}}}})
    bad = [Raw(edited({"_id": 1, "a": 1, "_ie": 2}, b"_ie", b"_id")), {"_id": [1], "a": 1}, {"a": nested(180)}, {"b": 1}]
    try:
        shop.checked.insert_many([{"a": 1}, *bad, {"a": 2}], ordered=False)
        raise AssertionError("all are stored")
    except BulkWriteError as error:
        errors = error.details["writeErrors"]
    assert [one["index"] for one in errors] == [1, 2, 3, 4] and sorted(shop.checked.distinct("a")) == [1, 2]
    assert "field 'a' is required; field 'b' does not meet" in errors[3]["errmsg"]
    assert [rule["operatorName"] for rule in errors[3]["errInfo"]["details"]["schemaRulesNotSatisfied"]] == ["required", "properties"]


def check_references(client: Any) -> None:
    links = client.shop.links
    client.admin.command("shardCollection", "shop.links", key={"src.$id": "hashed"})
    links.insert_many({"_id": number, "src": DBRef("pages", -number)} for number in range(20))
    assert links.update_one({"src.$id": -7}, {"$set": {"seen": True}}).modified_count == 1
    twice = Raw(edited({"src.$id": 1, "src.$ie": -1}, b"$ie", b"$id"))
    assert [one["_id"] for one in client.shop.command("find", "links", sort=twice)["cursor"]["firstBatch"]] == list(range(19, -1, -1))
    assert [one["_id"] for one in links.aggregate([{"$sort": twice}])] == list(range(20))


def check_file_sums(client: Any) -> None:
    shop = client.shop
    client.admin.command("shardCollection", "shop.fs.chunks", key={"files_id": 1, "n": 1})
    content = bytes(range(256)) * 100
    shop.fs.chunks.insert_many({"files_id": 1, "n": number, "data": content[1000 * number:][:1000]} for number in range(26))
    client.admin.command("split", "shop.fs.chunks", middle={"files_id": 1, "n": 10})
    owner = client.config.chunks.find_one({"ns": "shop.fs.chunks"})["shard"]
    client.admin.command("moveChunk", "shop.fs.chunks", find={"files_id": 1, "n": 10}, to="s2" if owner == "s1" else "s1")
    answer = shop.command("filemd5", 1, root="fs")
    assert (answer["numChunks"], answer["md5"]) == (26, hashlib.md5(content).hexdigest())
    assert shop.command("filemd5", 2)["md5"] == hashlib.md5().hexdigest()
    for number in 20, 15:  # within the second run of chunks, and at the end of the first
        shop.fs.chunks.delete_one({"files_id": 1, "n": number})
        assert error_of(shop.command, "filemd5", 1)["code"] == 10040

    large = [bytes([number]) * (6 << 20) for number in range(3)]
    shop.large.chunks.insert_many({"files_id": 1, "n": number, "data": data} for number, data in enumerate(large))
    assert shop.command("filemd5", 1, root="large")["md5"] == hashlib.md5(b"".join(large)).hexdigest()


def odd_requests_work_as_in_mongodb(site: Site) -> None:
    client = Cluster(site, *SHAPE, secured=False).mongo()
    check_failing_alone(client.shop)
    check_references(client)
    check_file_sums(client)
