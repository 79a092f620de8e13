"""Tables of commands get the same answers from two shards as from a real MongoDB."""
import itertools
import os
import random
import sys
import uuid
from collections.abc import Iterator
from typing import Any

import pymongo
from bson import Binary, Decimal128, Int64, Regex

from rights import expect_code
from site_of_test import SOURCE, Cluster, Site, outside_program

sys.path.append(str(SOURCE / "tests/support"))
from mongodb_servers import mongodb_servers  # noqa: E402

NAN = float("nan")
UUID = "0e3b9063-8abd-4eb3-9f9f-f4c59fd30a60"
VALUES = [5, -5, 0, 5.0, 5.5, 0.3, Int64(2**62), 2.0**63, NAN, Decimal128("5"), Decimal128("0.3"), b"", b"\5\xff", "5", "h\u00e9", None,
          True, Regex("h"), [], [5, 2], [1, 1.0], [[5]], ["x", 5], [{"x": 1, "y": 2}, {"y": 2, "x": 1}], {}, {"y": 2, "x": 1}, {"x": "5"},
          Binary(uuid.UUID(UUID).bytes, 4), UUID, "abcd", "-_8"]
MASKS = [0, 5, 2**62, Decimal128("6"), [], [0, 2], [9], [200], b"\4\1", -1, 1.5, "5", [-1], [2**31], None]
# Most lists end with wrong operands.
KEYWORDS: dict[str, list[Any]] = {
    "type": ["number", "object", ["boolean", "null", "array"], "int", "integer", [], 1],
    "bsonType": ["int", ["number", "string"], "boolean", ["int", "int"]], "enum": [[5, None, {"x": 1, "y": 2}, [5, 2]], [], [1, 1.0], 1],
    "minimum": [5, NAN, "5"], "maximum": [5], "exclusiveMinimum": [True], "multipleOf": [5, 0.1, 0, NAN],
    "minLength": [2, -1], "maxLength": [2, "2"], "pattern": ["^h", 1], "minItems": [1], "maxItems": [1], "uniqueItems": [True, False, 1],
    "items": [{"type": "number"}, [{"type": "string"}], [1]], "additionalItems": [False, {"minimum": 3}, 1],
    "minProperties": [1], "maxProperties": [1], "required": [["x", "y"], [], [1]], "properties": [{"x": {"type": "number"}}, {"x": 1}],
    "patternProperties": [{"^y": {"maximum": 2}}, {"x": {"type": "string"}}], "additionalProperties": [False, {"type": "string"}, 1],
    "dependencies": [{"x": ["y"]}, {"y": {"maxProperties": 1}}, {"x": []}], "not": [{"type": "number"}, 1],
    "title": ["t", 1], "$ref": ["r"],
    **{name: [[{"minimum": 1}, {"bsonType": "int"}], []] for name in ("allOf", "anyOf", "oneOf")}}
SCHEMAS = [*({name: operand} for name, operands in KEYWORDS.items() for operand in operands),
           {"minimum": 0, "exclusiveMinimum": True, "maximum": 5, "exclusiveMaximum": True},
           {"items": [{}], "additionalItems": {"minimum": 3}},
           {"properties": {"x": {}}, "additionalProperties": False}, {"patternProperties": {"^x": {}}, "additionalProperties": False}]
WRONG_EXPRESSIONS = [{"$toInt": "x"}, {"$toDate": [[]]}, {"$toUUID": "x"}, {"$add": [1, "x"]}, {"$multiply": [1, "x"]}, {"$divide": [1, 0]},
                     {"$dateFromString": {"dateString": 5}}, {"$convert": {"input": 1, "to": 1.5}}, {"$let": {"vars": {"X": 1}, "in": 1}},
                     {"$add": [{"$unknown": 1}]}]
DATES = [" 2024-06-15\t\n", "June 15, 2024", "15 Jun 2024 10:30:00 GMT", "Sat, 15 Jun 2024 10:30:00 +0200", "6/15/2024 10:30",
         "2024/06/15", "Sat Jun 15 2024 10:30:00 GMT+0200", "15.06.2024", "2024-6-5", "15-Jun-2024", "June 31, 2024x"]
CONVERSIONS = [*({"$toDate": text} for text in DATES), {"$dateFromString": {"dateString": "June 15, 2024", "timezone": "+02"}},
               *({"$convert": {"input": value, "to": to, "onError": 5}} for value in (None, [1]) for to in ("array", "regex", -1, 20)),
               {"$substr": ["abcdef", 1.9, Decimal128("2.9")]}, {"$substr": ["abcdef", -0.5, -1.5]}]
WRONG_OPTIONS = [
    *({"insert": "c", "documents": [{}], "writeConcern": {"w": w}} for w in (True, -1, NAN)), {"explain": 1},
    {"find": "c", "readConcern": {"atClusterTime": 1}}, {"aggregate": "c", "pipeline": [{"$out": {"db": "x", "coll": 1}}], "cursor": {}},
    {"createIndexes": "c", "indexes": [{"key": {"t": "text"}, "name": "t", "default_language": 1}]}]
WRONG_UPDATES = [{"$set": {"n.x": 1}}, {"$set": {"list.x": 1}}, {"$inc": {"text": 1}}, {"$inc": {"n": "x"}}, {"$pop": {"n": 1}},
                 {"$pop": {"list": 2}}, {"$push": {"n": 1}}, {"$push": {"list": {"$each": 1}}}, {"$addToSet": {"list": {"$each": 1}}},
                 {"$bit": {"n": {"or": "x"}}}, {"$set": {"a..b": 1}}, {"$set": {"a": 1, "a.b": 1}}, {"$rename": {"n": "n.x"}},
                 {"$set": {"list.$[x]": 1}}, {"$unknown": {}}, {"$set": 1}, {"$set": {"_id": 99}}, {"_id": 99}, [{"$match": {}}],
                 [{"$set": {"n": {"$toInt": "$text"}}}]]


def sharded_client(site: Site) -> Any:
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.c", "--shard-key", '{"_id": "hashed"}')
    assert len({info["chunk"]["shard"] for info in cluster.ask("chunk", "list", "shop.c")["chunks"]}) == 2
    return cluster.mongo(uuidRepresentation="standard")


def comparable(value: Any, without: tuple[str, ...] = ()) -> Any:
    if isinstance(value, dict):
        return {name: comparable(value[name], without) for name in sorted(value)
                if name not in ("errmsg", "codeName", "$clusterTime", "operationTime", *without)}
    if isinstance(value, list):
        return [comparable(one, without) for one in value]
    return type(value).__name__, repr(round(value, 9) + 0.0 if isinstance(value, float) else value)


class Both:
    def __init__(self, site: Site) -> None:
        os.environ["PATH"] = f"{outside_program('TERRANE_MONGODB')}:{os.environ['PATH']}"
        servers = site.ends.enter_context(mongodb_servers(directory=site.work, cache_gb=0.25))
        self.clients = [sharded_client(site), site.ends.enter_context(pymongo.MongoClient(servers.uri, uuidRepresentation="standard"))]
        self.differences: list[str] = []

    def fill(self, documents: list[Any]) -> None:
        for client, name in itertools.product(self.clients, ("c", "plain")):
            client.shop[name].delete_many({})
            client.shop[name].insert_many({"_id": number, **document} for number, document in enumerate(documents))

    def run(self, command: Any, database: str = "shop", fields: tuple[str, ...] = (), without: tuple[str, ...] = ()) -> None:
        """Compares only `fields`, if there are any, and at no depth those in `without`."""
        ours, theirs = (client[database].command(command, check=False) for client in self.clients)
        if fields:
            ours, theirs = ({name: reply.get(name) for name in fields} for reply in (ours, theirs))
        self.compare(command, ours, theirs, without)

    def compare(self, command: Any, ours: Any, theirs: Any, without: tuple[str, ...] = ()) -> None:
        if comparable(ours, without) != comparable(theirs, without):
            self.differences.append(f"{command}\n  Terrane: {ours!s:.700}\n  MongoDB: {theirs!s:.700}")

    def aggregate(self, *stages: Any, collection: str = "c", **options: Any) -> None:
        self.run({"aggregate": collection, "pipeline": [*stages, {"$sort": {"_id": 1}}], "cursor": {}, **options})

    def finish(self) -> None:
        assert not self.differences, "\n".join(self.differences)


def filters() -> Iterator[Any]:
    for operator, mask in itertools.product(("$bitsAllSet", "$bitsAllClear", "$bitsAnySet", "$bitsAnyClear"), MASKS):
        yield {"a": {operator: mask}}
    yield from ({"$jsonSchema": {"properties": {"a": schema}}} for schema in SCHEMAS)
    yield from ({"a": {"$not": {"$bitsAnySet": 1}}}, {"a": {"$elemMatch": {"$bitsAllSet": 2}}}, {"$jsonSchema": {"required": ["a.x"]}},
                {"$nor": [{"$jsonSchema": {"required": ["a"]}}]}, {"a": {"$elemMatch": {"$jsonSchema": {"required": ["x"]}}}},
                {"a": 5, "$jsonSchema": {"properties": {"a": {"bsonType": "double"}}}})


def compare_values(both: Both) -> None:
    both.fill([{}, *({"a": value} for value in VALUES)])
    for client in both.clients:
        client.shop.c.create_index("a")
    for match in filters():
        both.run({"find": "plain", "filter": match, "projection": {"_id": 1}})
        both.run({"count": "c", "query": match, "hint": "a_1"})
    for form, subtype in itertools.product(("base64", "base64url", "hex", "utf8", "uuid", "auto"), (0, 4, 128)):
        convert = {"input": "$a", "format": form, "onError": "failed"}
        for source, to in ("binData", "string"), ("string", {"type": "binData", "subtype": subtype}):
            both.aggregate({"$match": {"a": {"$type": source}}}, {"$set": {"a": {"$convert": {**convert, "to": to}}}})
    both.aggregate({"$match": {"a": {"$type": "binData"}}}, {"$set": {"a": {"$toString": "$a"}, "b": {"$toUUID": UUID}}})
    for expression in *WRONG_EXPRESSIONS, *CONVERSIONS:
        both.aggregate({"$set": {"a": expression}})
    for command in WRONG_OPTIONS:
        both.run(command, fields=("ok", "code"))
    assert both.clients[0].admin.command("getDefaultRWConcern")["defaultWriteConcern"] == {"w": "majority", "wtimeout": 0}


def compare_graphs(both: Both) -> None:
    choose = random.Random(1)
    names: list[Any] = [*"abcdefghijklABC", None, 1, 1.0]
    both.fill([{field: choose.choice(names) if choose.random() < 0.7 else choose.sample(names, choose.randrange(3))
                for field in ("name", "to") if choose.random() < 0.9} for _ in range(25)])
    graph = {"from": "c", "startWith": "$to", "connectFromField": "to", "connectToField": "name", "as": "all", "depthField": "depth"}
    ordered = {"$set": {"all": {"$sortArray": {"input": "$all", "sortBy": {"_id": 1}}}}}
    variants: list[Any] = [{}, {"maxDepth": 0}, {"maxDepth": 1}, {"from": "missing"}, {"startWith": ["$$start", "b"]},
                           {"restrictSearchWithMatch": {"_id": {"$gt": 5}, "$expr": {"$ne": ["$name", "$$start"]}}}]
    for variant in variants:
        both.aggregate({"$graphLookup": {**graph, **variant}}, ordered, let={"start": "a"})
    both.aggregate({"$graphLookup": graph}, ordered, collation={"locale": "en", "strength": 2})
    both.aggregate({"$graphLookup": graph}, {"$unwind": "$all"}, {"$match": {"all.depth": 1}}, {"$sortByCount": "$all._id"})


def reads_like_mongodb(site: Site) -> None:
    both = Both(site)
    compare_values(both)
    compare_graphs(both)
    both.fill([{"level": n % 3, "y": n * n % 7 if n % 5 else "none", "in": {"level": n % 4, "in": {"level": 2}},
                "list": [{"level": 2}, [{"level": n % 3}, 3], None]} for n in range(12)])
    by_level = {"$arrayElemAt": [["$$KEEP", "$$DESCEND", "$$PRUNE", "$$DESCEND"], "$level"]}
    for decision in by_level, {"$cond": [{"$lte": [{"$getField": "level"}, "$$ROOT.level"]}, "$$DESCEND", "$$PRUNE"]}, "$$PRUNE":
        both.aggregate({"$redact": decision})
        both.aggregate({"$redact": decision}, {"$match": {"in.in": {"$exists": False}}}, {"$count": "n"})
        both.aggregate({"$sort": {"_id": -1}}, {"$redact": decision}, {"$limit": 3})
    for operator, window in itertools.product(("$covariancePop", "$covarianceSamp"), (["unbounded", 0], [-3, 1], [0, 0])):
        output = {"c": {operator: ["$_id", "$y"], "window": {"documents": window}}}
        both.aggregate({"$setWindowFields": {"sortBy": {"_id": 1}, "output": output}})
        both.aggregate({"$set": {"y": {"$toDecimal": "$level"}}}, {"$setWindowFields": {"sortBy": {"_id": 1}, "output": output}},
                       {"$project": {"type": {"$type": "$c"}, "c": {"$toDouble": "$c"}}})
    both.finish()


def writes_like_mongodb(site: Site) -> None:
    both = Both(site)
    both.fill([{"n": n * 5 % 8, "text": "x", "list": [1]} for n in range(8)])
    good = {"q": {"_id": 2}, "u": {"$inc": {"seen": 1}}}
    for update in WRONG_UPDATES:
        wrong = {"q": {"_id": 1}, "u": update}
        both.run({"update": "plain", "updates": [wrong]})
        both.run({"update": "plain", "updates": [good, wrong, good], "ordered": False})
        both.run({"findAndModify": "plain", "query": {"_id": 1}, "update": update})
    for client in both.clients:  # as Meteor does it
        reply = client.shop.command("update", "plain", updates=[{"q": {"n": 5}, "u": {"_id": "other"}, "upsert": True}])
        assert "the (immutable) field '_id' was found to have been altered to _id" in reply["writeErrors"][0]["errmsg"], reply

    first = {"q": {"text": "x"}, "u": {"$set": {"first": True}}, "sort": {"n": -1}}
    both.run({"update": "c", "updates": [good, first, first, {**first, "u": {"n": 7}}, {**first, "q": {"_id": 20}, "upsert": True},
                                         {**first, "u": [{"$set": {"sum": {"$add": ["$$a", "$$b"]}}}], "c": {"a": 1}}], "let": {"b": 2}})
    both.run({"update": "c", "updates": [{**first, "multi": True}]})
    operations = [{"insert": 0, "document": {"_id": 30}}, {"insert": 1, "document": {"_id": 30}}, {"delete": 2, "filter": {}},
                  {"update": 0, "filter": {"_id": 31}, "updateMods": {"$inc": {"m": 1}}, "upsert": True},
                  {"delete": 0, "filter": {"_id": 30}},
                  {"insert": 0, "document": {"_id": 1}}, {"insert": 0, "document": {"_id": 32}},
                  {"update": 0, "filter": {}, "updateMods": {"$inc": {"n": -3}}, "sort": {"n": -1, "_id": 1}},
                  {"update": 1, "filter": {"_id": 1}, "updateMods": {"$inc": {"text": 1}}},
                  {"update": 0, "filter": {}, "updateMods": {"$max": {"n": 2}}, "multi": True},
                  {"delete": 1, "filter": {"n": {"$lt": 3}}, "multi": True}]
    bulk = {"bulkWrite": 1, "ops": operations, "nsInfo": [{"ns": f"shop.{name}"} for name in ("c", "plain", "missing")]}
    variants: list[Any] = [{}, {"ordered": False}, {"ordered": False, "errorsOnly": True}, {"ops": []},
                           {"ops": [{"insert": 3, "document": {}}]},
                           {"ops": [{"insert": 0}]}, {"ops": [{"other": 0}]}, {"nsInfo": [{"ns": "shop"}] * 3}]
    for variant in variants:
        both.aggregate()
        both.aggregate(collection="plain")
        both.run({**bulk, **variant}, "admin")
    both.run(bulk)
    both.finish()


def bulk_writes_repeat_and_roll_back(site: Site) -> None:
    client = sharded_client(site)
    collections = [client.shop.c, client.other.plain]
    for collection in collections:
        collection.insert_one({"_id": 1, "n": 0})
        collection.create_index("n")
    change: Any = {"filter": {"_id": 1}, "updateMods": {"$inc": {"n": 1}}}
    operations = [{"update": 0, **change}, {"update": 1, **change}, {"update": 0, **change}, {"update": 1, **change, "sort": {"n": 1}}]
    bulk = {"bulkWrite": 1, "ops": operations, "nsInfo": [{"ns": collection.full_name} for collection in collections]}
    with client.start_session() as session:
        for end, count in (session.abort_transaction, 0), (session.commit_transaction, 2):
            session.start_transaction()
            assert client.admin.command(bulk, session=session)["nModified"] == 4
            end()
            assert [collection.find_one()["n"] for collection in collections] == [count, count]
        for shard in "s1", "s2":
            client.admin.command("moveChunk", "shop.c", find={"_id": 1}, to=shard)
            reply = client.admin.command({**bulk, "txnNumber": Int64(10), "cursor": {"batchSize": 1}}, session=session)
            rest = client.admin.command("getMore", reply["cursor"]["id"], collection="$cmd.bulkWrite", session=session)["cursor"]
            assert reply["nModified"] == 4 and [result["idx"] for result in rest["nextBatch"]] == [1, 2, 3], (reply, rest)
        many = {**bulk, "txnNumber": Int64(11), "ops": [*operations, {"delete": 0, "filter": {}, "multi": True}]}
        expect_code(72, lambda: client.admin.command(many, session=session))
    assert [collection.find_one()["n"] for collection in collections] == [4, 4]
