"""Collations, kinds of indexes, validators, views and capped collections, mostly beside a real MongoDB."""
import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bson import Regex

from compatibility import Both, comparable, sharded_client
from rights import expect_code
from site_of_test import Site

CASELESS = {"locale": "en", "strength": 2}
WORDS = ["a", "A", "\u00e4", "ae", "z", "ch", "d", "\u00f1", "nz", "i", "I", "\u0131", "off", "o\ufb00", "a b", "ab", "10", "9",
         "\u4e2d", "\u963f", "c\u00f4te", "cot\u00e9"]
COLLATIONS: list[Any] = [
    *({"locale": locale} for locale in ("sv", "es", "cs", "zh", "fr_CA", "da", "de@collation=phonebook", "simple", "xx", "en_XY")),
    {"locale": "tr", "strength": 1}, CASELESS, {"locale": "en", "numericOrdering": True, "caseFirst": "upper"},
    {"locale": "en", "alternate": "shifted"}, {"locale": "en", "strength": 5}, {"strength": 1}, {"locale": "en", "other": 1}]
INDEXES: list[Any] = [
    {"key": {"h": "hashed", "n": 1}}, {"key": {"$**": 1}}, {"key": {"n": 1, "a.$**": 1}}, {"key": {"a.0": 1}},
    {"key": {"$**": 1}, "wildcardProjection": {"a": 0}}, {"key": {"h": 1}, "collation": CASELESS},
    *({"key": {"n": 1}, "partialFilterExpression": only} for only in
      ({"h": {"$type": "string"}}, {"h": {"$in": [1, "x"]}}, {"$or": [{"h": 1}, {"n": 2}]}, {"h": None}, {"h": {"$ne": 1}})),
    {"key": {"$**": 1}, "unique": True}, {"key": {"$**": 1}, "sparse": True}, {"key": {"n": "other"}}]
PATTERNS = ["^(?!a)", "(?<=o)f", r"(.)\1", "a++b", r"^(?=.*\d)", "(?>a|ab)$"]


def collates_and_indexes_like_mongodb(site: Site) -> None:
    both = Both(site)
    both.fill([{"w": word, "l": [word, "B"]} for word in WORDS])
    for number, collation in enumerate(COLLATIONS):
        for client in both.clients:
            client.shop.command("createIndexes", "c", indexes=[{"key": {"w": 1}, "name": str(number), "collation": collation}], check=False)
        for name, match in itertools.product(("c", "plain"), ({}, {"w": {"$gt": "h"}}, {"w": {"$in": ["I", "off", "ab"]}})):
            both.run({"find": name, "filter": match, "sort": {"w": 1, "_id": 1}, "projection": {"_id": 1}, "collation": collation})
    both.run({"listIndexes": "c"})
    plan = both.clients[0].shop.c.find({"w": {"$gt": "N"}}, collation=CASELESS).sort("w").limit(1).explain()
    assert plan["executionStats"]["totalDocsExamined"] < 10, plan
    for pattern in PATTERNS:
        both.aggregate({"$match": {"w": Regex(pattern)}}, {"$set": {"l": {"$regexFindAll": {"input": "$w", "regex": pattern}}}})
        both.run({"find": "plain", "filter": {"_id": 12, "w": {"$not": Regex(pattern)}}})
    for pattern, options in ("(?=.*f)(?=.*o).*", ""), ("(?=.*bar)(?=.*z|x)", ""), ("(o) f  # two", "x"), ("(?#first)a", ""):
        for text in "$w", "a\nof bar\nxoff", "lorem " * (600 if pattern.endswith("*") else 9):
            both.aggregate({"$project": {"l": {"$regexFindAll": {"input": text, "regex": pattern, "options": options}}}})
    changes: list[Any] = [{"u": {"$addToSet": {"l": "b"}}}, {"u": {"$push": {"l": {"$each": ["C"], "$sort": 1}}}},
                          {"u": {"$max": {"w": "D"}}}, {"u": {"$pull": {"l": "c"}}}, {"u": {"$pullAll": {"l": ["Z", "a"]}}},
                          {"u": {"$set": {"l.$[x]": "Q"}}, "arrayFilters": [{"x": "b"}]}, {"u": [{"$set": {"e": {"$eq": ["$w", "d"]}}}]}]
    for change in changes:
        both.run({"update": "c", "updates": [{"q": {}, "multi": True, "collation": CASELESS, **change}]})
        both.aggregate()
    both.run({"find": "c", "filter": {"_id": 3}, "projection": {"l": {"$elemMatch": {"$eq": "q"}}}, "collation": CASELESS})

    both.fill([{"h": 1, "n": 1, "a": [5, 6]}, {"h": "x", "n": 2, "a": {"b": "y" * 20000}}, {"h": "X", "n": 2, "a": [{"b": 5}]}, {"n": 1}])
    for index in INDEXES:
        both.run({"createIndexes": "plain", "indexes": [{"name": "i", **index}]}, fields=("ok", "code"))
        both.run({"listIndexes": "plain"})
        matches: list[Any] = [{"h": 1.0, "n": 1}, {"h": None, "n": 1}, {"a.0": 5}, {"n": 2, "a.b": {"$exists": True}}, {"h": "x", "n": 2}]
        for match in matches:
            both.aggregate({"$match": match}, collection="plain")
        both.run({"insert": "plain", "documents": [{"_id": 8, "h": [1]}, {"_id": 9, "a": [{"0": 1}]}], "ordered": False})
        both.run({"delete": "plain", "deletes": [{"q": {"_id": {"$gte": 8}}, "limit": 0}]})
        both.run({"dropIndexes": "plain", "index": "*"}, fields=("ok",))
    both.finish()


def insert(name: str, *documents: Any, **options: Any) -> Any:
    return {"insert": name, "documents": list(documents), "ordered": False, **options}


def update(name: str, match: Any, change: Any, **options: Any) -> Any:
    return {"update": name, "updates": [{"q": match, "u": change, **options}]}


SCHEMA = {"$jsonSchema": {"required": ["n"], "properties": {"n": {"minimum": 1}, "w": {"pattern": "^(?!x)"}}}}
VALIDATORS = [
    {"create": "v", "validator": SCHEMA}, {"create": "v", "validator": SCHEMA}, {"create": "v"}, {"create": "x", "validator": {"$x": 1}},
    insert("v", {"_id": 1, "n": 1}, {"_id": 2}, {"_id": 3, "n": 0}), insert("v", {"_id": 4}, bypassDocumentValidation=True),
    insert("v", {"_id": 5, "n": 1, "w": "x"}), insert("v", {"_id": 5, "n": 1, "w": "y"}), update("v", {"_id": 5}, {"$set": {"w": "z"}}),
    update("v", {"_id": 4}, {"$set": {"m": 1}}), update("v", {"_id": 6}, {"$set": {"m": 1}}, upsert=True),
    {"findAndModify": "v", "update": {"n": 0}}, {"aggregate": "c", "pipeline": [{"$out": "v"}], "cursor": {}},
    {"collMod": "v", "validationLevel": "moderate"}, update("v", {"_id": 4}, {"$set": {"m": 2}}), update("v", {"_id": 1}, {"n": 0}),
    {"collMod": "v", "validationAction": "warn"}, insert("v", {"_id": 7}), {"collMod": "v", "validationLevel": "x"}, {"find": "v"},
    {"collMod": "x"}, {"collMod": "v", "cappedSize": 5}, {"collMod": "c", "validator": {"n": {"$lt": 9}}}, insert("c", {"_id": 9, "n": 9})]
COLLATED = [
    {"create": "k", "collation": CASELESS}, insert("k", {"_id": "a", "w": "b"}, {"_id": "b", "w": "C"}), insert("k", {"_id": "A"}),
    {"find": "k", "filter": {"_id": "A"}}, {"find": "k", "sort": {"w": 1}}, {"count": "k", "query": {"w": "c"}}, {"listIndexes": "k"},
    {"find": "k", "sort": {"w": 1}, "collation": {"locale": "simple"}}, update("k", {"_id": "B"}, {"$set": {"w": "B"}}, upsert=True),
    {"distinct": "k", "key": "w"}, {"count": "k", "query": {"w": "b"}, "collation": {"locale": "simple"}}]
VIEWS = [
    {"create": "w", "viewOn": "c", "pipeline": [{"$match": {"n": {"$gt": 0}}}, {"$set": {"m": {"$add": ["$n", 1]}}}]},
    {"create": "w2", "viewOn": "w", "pipeline": [{"$unset": "n"}]}, {"create": "w3", "viewOn": "missing"}, {"find": "w3"},
    {"find": "w2", "filter": {"m": {"$gt": 2}}, "sort": {"m": -1}, "skip": 1}, {"find": "w2", "filter": {"_id": 2}, "limit": 1},
    insert("w", {}), update("w", {}, {"n": 1}), {"listIndexes": "w"},
    {"aggregate": "plain", "pipeline": [{"$lookup": {"from": "w2", "localField": "n", "foreignField": "m", "as": "x"}}], "cursor": {}},
    {"find": "w", "collation": CASELESS}, {"collMod": "w", "viewOn": "w2", "pipeline": []}, {"create": "x", "viewOn": "x"},
    {"create": "x", "viewOn": "c", "pipeline": [{"$unionWith": "x"}]}, {"create": "x", "viewOn": "c", "pipeline": [{"$out": "y"}]},
    {"collMod": "w", "viewOn": "plain", "pipeline": []}, {"find": "w2"}, {"drop": "w3"}, {"drop": "w3"}]
CAPPED = [
    {"create": "x", "capped": True}, {"create": "log", "capped": True, "size": 200, "max": 4}, {"find": "log", "tailable": True},
    insert("log", *({"_id": name} for name in (5, "b", 3, 9, 1, "a"))), {"find": "log"}, insert("log", {"_id": 9}, {"_id": 5}),
    update("log", {"_id": 1}, {"x": 1}), update("log", {"_id": 0}, {"$set": {"x": 2}}, upsert=True), {"find": "log"},
    {"find": "log", "sort": {"$natural": -1}, "limit": 3}, {"find": "log", "sort": {"_id": -1}},
    {"aggregate": "log", "pipeline": [], "hint": {"$natural": -1}, "cursor": {}}, {"findAndModify": "log", "remove": True},
    insert("log", {"_id": 2, "x": "x" * 150}), {"find": "log"}, {"collMod": "log", "cappedMax": 1}, insert("log", {"_id": -1}),
    {"find": "log"}, {"find": "plain", "tailable": True}]
ODD_NAMES = ["Order Details", 'a/b\\c"\t', "x" * 250]


def tailed(database: Any) -> list[Any]:
    """The batches of a cursor that is overtaken in the end."""
    log = database.create_collection("tailed", capped=True, size=9999, max=5)
    log.insert_many([{"_id": 9}, {"_id": 8}, {"_id": 7}])
    with database.client.start_session() as session:
        cursor = database.command("find", "tailed", filter={"_id": {"$ne": 5}}, skip=1, tailable=True, awaitData=True,
                                  session=session)["cursor"]
        seen = [cursor["firstBatch"]]
        for names in (), (6, 5, 4), (3,), range(10, 20):
            for name in names:
                log.insert_one({"_id": name})
            reply = database.command("getMore", cursor["id"], collection="tailed", maxTimeMS=50, check=False, session=session)
            seen.append(reply.get("code") or reply["cursor"]["nextBatch"])
    return seen


def has_options_like_mongodb(site: Site) -> None:
    both = Both(site)
    both.fill([{"n": n} for n in range(5)])
    for command in *VALIDATORS, *COLLATED, *VIEWS, *CAPPED, *(insert(name, {"_id": 1}) for name in ODD_NAMES):
        both.run(command, without=("errInfo", "keyValue", "collation", "hexEncoded"))
    for name in "v", "k", "w", "log", *ODD_NAMES:
        both.run({"listCollections": 1, "filter": {"name": name}}, without=("uuid",))
    both.run({"createIndexes": "plain", "indexes": [{"key": {"n": 1}, "name": "n"}]}, fields=("ok",))
    for index in {"name": "n", "hidden": True}, {"keyPattern": {"n": 1}, "expireAfterSeconds": 5}, {"name": "x", "hidden": True}:
        both.run({"collMod": "plain", "index": index})
    both.run({"validate": "log"}, fields=("valid", "nrecords", "nIndexes", "errors"))
    both.run({"collMod": "plain", "validator": {"$expr": {"$divide": [1, "$n"]}}, "validationAction": "warn"})
    both.run({"validate": "plain"}, fields=("valid",))
    both.run({"collMod": "plain", "validator": {}})
    ranges: list[Any] = [{}, {"keyPattern": {"_id": 1}, "min": {"_id": 1}, "max": {"_id": 3}}]
    for bounds in ranges:
        both.run({"dataSize": "shop.c", **bounds}, fields=("size", "numObjects"))
    both.run({"bulkWrite": 1, "ordered": False, "nsInfo": [{"ns": "shop.beside"}, {"ns": "shop.w"}],
              "ops": [{"insert": n % 2, "document": {"_id": 50 + n}} for n in range(3)]}, "admin", fields=("nInserted", "nErrors"))
    both.run({"renameCollection": "shop.k", "to": "other.k"}, "admin")
    both.run({"count": "k", "query": {"w": "B"}}, "other")
    both.finish()
    ours, theirs = (tailed(client.shop) for client in both.clients)
    assert ours == theirs, (ours, theirs)
    client = both.clients[0]
    assert client.shop.w.estimated_document_count() == 5 and client.shop.w.distinct("n") == [0, 1, 2, 3, 4]
    client.shop.plain.insert_many({} for _ in range(300))
    assert len(list(client.shop.w2.find())) == 305
    with client.start_session() as session, session.start_transaction():
        client.shop.create_collection("new", session=session).insert_one({"u": 1}, session=session)
        client.shop.new.create_index("u", unique=True, session=session)
    expect_code(11000, lambda: client.shop.new.insert_one({"u": 1}))


def streams_old_documents_and_schemas(site: Site) -> None:
    database = sharded_client(site).shop
    start = database.command("aggregate", 1, pipeline=[{"$changeStream": {}}], cursor={})["cursor"]["postBatchResumeToken"]

    def events(count: int, **options: Any) -> list[Any]:
        """Resumes after each one."""
        found: list[Any] = []
        while len(found) < count:
            stage = {"$changeStream": {"resumeAfter": found[-1]["_id"] if found else start, **options}}
            found += database.command("aggregate", 1, pipeline=[stage], cursor={"batchSize": 1})["cursor"]["firstBatch"]
        return found

    database.e.insert_one({"_id": 1, "n": 0})
    database.e.update_one({}, {"$inc": {"n": 1}})
    database.command("collMod", "e", changeStreamPreAndPostImages={"enabled": True})
    database.e.update_one({}, {"$inc": {"n": 1}})
    database.e.drop_index(database.e.create_index("n"))
    database.e.delete_one({})
    images = [(one.get("fullDocumentBeforeChange", "none"), one.get("fullDocument"))
              for one in events(4, fullDocumentBeforeChange="whenAvailable", fullDocument="required")]
    zero, one, two = ({"_id": 1, "n": n} for n in range(3))
    assert images == [("none", zero), (None, one), (one, two), (two, None)], images
    expect_code(47, lambda: events(2, fullDocumentBeforeChange="required"))
    expanded = events(8, showExpandedEvents=True)
    kinds = [event["operationType"] for event in expanded]
    assert kinds == ["create", "insert", "update", "modify", "update", "createIndexes", "dropIndexes", "delete"], kinds
    assert expanded[5]["operationDescription"] == {"indexes": [{"v": 2, "key": {"n": 1}, "name": "n_1"}]}
    assert len({comparable(event["collectionUUID"]) for event in expanded}) == 1
    database.command("collMod", "e", changeStreamPreAndPostImages={"enabled": False})
    assert events(9, showExpandedEvents=True)[8]["operationDescription"] == {"changeStreamPreAndPostImages": {"enabled": False}}


def refuses_costly_requests_quickly(site: Site) -> None:
    """Prints how long the errors and a reader beside them take."""
    database = sharded_client(site).shop
    database.c.insert_many({"_id": n, "w": "a" * 60 + "!", "l": ["a" * 60 + "!"]} for n in range(1000))
    pattern = r"^(?=a)(a+)+$"
    deep: Any = {}
    for _ in range(120):
        deep = {"properties": {"a": deep}}
    database.create_collection("v", viewOn="w")
    database.create_collection("checked", validator={"w": Regex(pattern)})
    refused = [("too many steps", {"find": "c", "filter": {"w": Regex(pattern)}}),
               ("too many steps", {"find": "c", "filter": {"_id": 1, "$expr": {"$regexMatch": {"input": "$w", "regex": pattern}}}}),
               ("too many steps", {"delete": "c", "deletes": [{"q": {"w": {"$not": Regex(pattern)}}, "limit": 0}]}),
               ("too many steps", update("c", {"_id": 1}, {"$pull": {"l": Regex(pattern)}})),
               ("too many steps", insert("checked", {"w": "a" * 60 + "!"})),
               ("cycle", {"create": "w", "viewOn": "v"}), ("levels", {"create": "x", "validator": {"$jsonSchema": deep}})]
    with ThreadPoolExecutor() as pool:
        for words, command in refused:
            began, longest = time.monotonic(), 0.0
            answer = pool.submit(database.command, command, check=False)
            while not answer.done():
                asked = time.monotonic()
                assert database.c.find_one(1)
                longest = max(longest, time.monotonic() - asked)
            assert words in str(answer.result()), answer.result()
            print(f"{words}: {time.monotonic() - began:.3f} s, and the longest read beside it {longest:.3f} s")
    assert database.c.count_documents({"l": {"$size": 1}}) == 1000
