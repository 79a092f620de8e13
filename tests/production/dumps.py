"""MongoDB's own tools carry every kind of collection and index to Terrane and back."""
import os
import subprocess
import sys
from typing import Any

import bson
import pymongo

from schemas import CASELESS
from site_of_test import SOURCE, Cluster, Site, outside_program
from text_and_geo import point

sys.path.append(str(SOURCE / "tests/support"))
from mongodb_servers import mongodb_servers  # noqa: E402

INDEXES: list[Any] = [
    {"key": {"n": 1, "t": "text"}, "weights": {"u": 3}, "default_language": "german"}, {"key": {"at": "2dsphere", "n": -1}},
    {"key": {"at.coordinates": "2d"}, "min": -50, "max": 50, "bits": 20}, {"key": {"n": "hashed"}}, {"key": {"deep.$**": 1}},
    {"key": {"t": 1}, "unique": True, "collation": CASELESS}, {"key": {"n": 1}, "partialFilterExpression": {"n": {"$gt": 5}}},
    {"key": {"seen": 1}, "expireAfterSeconds": 60, "sparse": True, "hidden": True}]
UPDATES = [{"$inc": {"n": 1}}, {"$unset": {"deep.a": 1}, "$set": {"new": 1}}, {"$push": {"list": 5}}, {"$set": {"list.9.x": 1}},
           {"$set": {"list.0.x": 2}}, [{"$set": {"list": {"$slice": ["$list", 2]}}}], {"$rename": {"deep.b": "b"}}]


def contents(db: Any) -> Any:
    """The order of fields matters, and in a capped collection that of documents."""
    return {one["name"]: (one["options"], one["type"] == "view" or db[one["name"]].index_information(),
                          repr(list(db[one["name"]].find(sort=None if "capped" in one["options"] else [("_id", 1)]))))
            for one in db.list_collections() if one["name"] != "system.views"}


def fill(db: Any) -> None:
    db.create_collection("c", validator={"n": {"$gte": 0}}, changeStreamPreAndPostImages={"enabled": True})
    db.c.insert_many({"_id": n, "n": n, "t": f"Haus {n}", "at": point(n, 1), "deep": {"a": 1, "b": 2}, "list": [{"x": 1}, "." * 200, 3]}
                     for n in range(20))
    db.command("createIndexes", "c", indexes=[dict(index, name=f"i{n}") for n, index in enumerate(INDEXES)])
    db.create_collection("the log", capped=True, size=4096, max=5).insert_many({"_id": -n} for n in range(9))
    db.create_collection("names", collation=CASELESS).create_index([("t", "text")], collation={"locale": "simple"})
    db.command("create", "few", viewOn="c", pipeline=[{"$match": {"n": {"$lt": 3}}}])
    db.gone.insert_one({})


def change(db: Any) -> None:
    for number, one in enumerate(UPDATES):
        db.c.update_many({"_id": {"$in": [number, 10]}}, one)
    db.c.replace_one({"_id": 11}, {"n": 1, "diff": {"a": 1}})
    db.later.insert_many({"_id": n} for n in range(3))
    db.later.create_index("n")
    db["the log"].insert_many({"_id": n} for n in (7, 3))
    with db.client.start_session() as session, session.start_transaction():
        db.c.delete_one({"_id": 12}, session=session)
        db.later.insert_one({"_id": 12}, session=session)
    db.c.drop_index("i3")
    db.command("collMod", "c", validationLevel="moderate")
    db.command("create", "all", viewOn="later", pipeline=[])
    db.gone.drop()


def dumps_restore_in_both_directions(site: Site) -> None:
    os.environ["PATH"] = f"{outside_program('TERRANE_MONGODB')}:{outside_program('TERRANE_MONGO_TOOLS')}:{os.environ['PATH']}"
    their_uri = site.ends.enter_context(mongodb_servers(replicas=1, directory=site.work, cache_gb=0.25)).uri
    theirs = site.ends.enter_context(pymongo.MongoClient(their_uri, uuidRepresentation="standard"))
    cluster = Cluster(site, secured=False)
    our_uri = f"mongodb://{cluster.processes['p1']['mongo_endpoint']}"
    fill(theirs.shop)
    subprocess.run(["mongodump", "--uri", their_uri, "--db=shop", "--out=there"], cwd=site.work, check=True)
    dumped_at = theirs.local.oplog.rs.find_one(sort=[("$natural", -1)])["ts"]
    change(theirs.shop)
    expected = contents(theirs.shop)
    (site.work / "there/oplog.bson").write_bytes(b"".join(map(bson.encode, theirs.local.oplog.rs.find({"ts": {"$gt": dumped_at}}))))
    assert len(bson.decode_all((site.work / "there/oplog.bson").read_bytes())) > len(UPDATES)
    subprocess.run(["mongorestore", "--uri", our_uri, "--oplogReplay", "--dir=there"], cwd=site.work, check=True)
    theirs.drop_database("shop")
    subprocess.run(["mongodump", "--uri", our_uri, "--out=back"], cwd=site.work, check=True)
    subprocess.run(["mongorestore", "--uri", their_uri, "--dir=back"], cwd=site.work, check=True)
    for restored in contents(cluster.mongo().shop), contents(theirs.shop):
        for name in restored.keys() | expected.keys():
            assert restored.get(name) == expected.get(name), f"{name}:\n{restored.get(name)}\n{expected.get(name)}"
