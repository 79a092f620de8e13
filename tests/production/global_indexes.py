"""Unique values and `_id`s across shard keys, and what a spread collection keeps of an unsharded one."""
import base64
import datetime
import json
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bson import Int64
from pymongo import UpdateOne
from pymongo.errors import BulkWriteError, DuplicateKeyError

from grpc_client import GrpcClient
from rights import expect_code
from site_of_test import Cluster, Site, wait_until

USERS = "app.users"


def user(number: int) -> dict[str, Any]:
    return {"_id": number, "team": number % 7, "mail": f"u{number}@example.org"}


def sharded_users(cluster: Cluster, login: str = "") -> Any:
    client = cluster.mongo(login)
    client.admin.command("shardCollection", USERS, key={"team": "hashed"})
    client.app.users.insert_many(user(number) for number in range(300))
    client.app.users.create_index("mail", unique=True)
    return client.app.users


def entries_of(cluster: Cluster, collection: str = USERS) -> str:
    """The hidden collection of the index on mail; empty if it is not global."""
    listed = [info["index"] for info in cluster.ask("index", "list", collection)["indexes"]]
    found = next(index for index in listed if index["name"] == "mail_1").get("global")
    return f"unique-{found['entries']}" if found else ""


def expect_unique(users: Any) -> None:
    """Taken values are found and refused, and a freed one can be taken."""
    for one in list(users.find().sort("_id"))[::25]:
        assert users.find_one({"mail": one["mail"]}) == one
        expect_code(11000, lambda: users.insert_one({"team": one["team"] + 1, "mail": one["mail"]}))
    freed = users.find_one_and_delete({}, sort=[("_id", 1)])
    assert users.find_one({"mail": freed["mail"]}) is None
    heir = {"_id": freed["_id"] + 1000, "team": freed["team"] + 1, "mail": freed["mail"]}
    users.insert_one(heir)
    assert list(users.aggregate([{"$match": {"mail": freed["mail"]}}])) == [heir]
    with users.database.client.start_session() as session:  # its snapshot keeps the holder
        session.start_transaction()
        assert users.find_one({"mail": heir["mail"]}, session=session) == heir
        users.delete_one(heir)
        expect_code(11000, lambda: users.insert_one(freed, session=session))
        session.abort_transaction()
    users.insert_one(heir)


def hold_wherever_the_data_goes(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    users = sharded_users(cluster)
    assert "300 documents read" in cluster.run("check")
    wait_until(lambda: int(cluster.status().get("documents", 0)) == 300, "the status counts no entries")
    expect_unique(users)
    for collection in USERS, entries_of(cluster):
        chunk = cluster.ask("chunk", "list", collection)["chunks"][0]["chunk"]
        cluster.run("chunk", "move", collection, "--chunk", chunk["range"]["min"], "--to", "s2" if chunk["shard"] == "s1" else "s1",
                    "--reversible", "1h", "--wait")
        expect_unique(users)
        moves = cluster.ask("move", "list")["migrations"]
        move = next(str(move["id"]) for move in moves if move["stage"] == "REVERSIBLE")
        assert (f"(index mail_1 of {USERS})" in cluster.run("move", "show", move)) == (collection != USERS)
        cluster.run("move", "rollback", move)
        expect_unique(users)

    for key, is_global in ({"_id": "hashed"}, True), ({"mail": 1}, False), ({"team": 1}, True):
        users.database.client.admin.command("reshardCollection", USERS, key=key)
        assert bool(entries_of(cluster)) == is_global, key
        expect_unique(users)
        cluster.run("verify", USERS)
    cluster.run("verify", USERS, "--repair")  # its sweep gives the entries the new shard keys
    plan = users.find({"mail": user(200)["mail"]}).explain()["queryPlanner"]["winningPlan"]
    assert len(plan["shards"]) == 1, plan
    taken = json.dumps({"mail": user(200)["mail"]})
    (searched,) = cluster.ask("explain", USERS, taken)["searched"]
    assert searched["plan"]["why"] == "the global index mail_1 names the shard key", searched
    assert "0 documents match. Searched 0 of" in cluster.run("explain", USERS, '{"mail": "nobody"}')
    assert len(cluster.ask("explain", USERS, taken, "--hint", "$natural")["searched"]) > 1

    users.create_index("until", expireAfterSeconds=0)
    users.update_one({"mail": user(200)["mail"]}, {"$set": {"until": datetime.datetime(2000, 1, 1)}})
    cluster.run("backup", "create", "backup")
    expect_unique(users)
    cluster.run("backup", "create", "backup")
    target = Cluster(site, name="target", secured=False)
    target.run("restore", "backup")
    restored = target.mongo().app.users
    wait_until(lambda: restored.find_one({"_id": 200}) is None, "the document has expired")
    restored.insert_one({**user(200), "_id": 5000})
    expect_unique(restored)
    target.run("verify", USERS)

    users.rename("people")
    expect_unique(users.database.people)
    assert users.database.client.list_database_names().count("app") == 1 and "unique-" not in cluster.run("collection", "list")
    entries = entries_of(cluster, "app.people")
    users.database.people.drop()
    wait_until(lambda: site.attempt("chunk", "list", entries, "--dir", str(cluster.directory)).returncode != 0, "the entries are gone")


def name_duplicates_and_get_repaired(site: Site) -> None:
    cluster = Cluster(site)
    users = sharded_users(cluster, "admin")
    users.update_many({"_id": {"$in": [1, 2]}}, {"$set": {"phone": "555"}})
    try:
        users.create_index("phone", unique=True, sparse=True)
        raise AssertionError("the index was built over a duplicate")
    except DuplicateKeyError as error:
        assert "555" in str(error), error
    users.create_index("phone", sparse=True)
    cluster.run("index", "set", USERS, "phone_1", "--prepare-unique", "on")
    expect_code(11000, lambda: users.update_one({"_id": 3}, {"$set": {"phone": "555"}}))
    expect_code(359, lambda: users.database.command("collMod", "users", index={"name": "phone_1", "unique": True}))
    users.update_one({"_id": 1}, {"$unset": {"phone": 1}})
    cluster.run("index", "set", USERS, "phone_1", "--unique", "on")
    assert users.find_one({"phone": "555"})["_id"] == 2

    for listed in cluster.ask("chunk", "list", entries_of(cluster))["chunks"]:
        chunk = listed["chunk"]
        for end in "min", "max":
            chunk["range"][end] = base64.b64encode(bytes.fromhex(chunk["range"][end])).decode()
        route = {field: chunk[field] for field in ("collection_id", "copy_id", "token", "shard", "range")}
        shard = GrpcClient(site, cluster.processes[f"{chunk['shard']}-a"]["endpoint"], "node-localhost")
        shard.call("ShardDocuments/Write", {"route": route, "statements": [{"kind": "DELETE", "scope": "ALL", "range": chunk["range"]}]})
    users.insert_one({**user(5), "_id": 5000, "team": 6})

    def findings(*flags: str) -> str:
        verified = site.attempt("verify", USERS, *flags, "--dir", str(cluster.directory))
        assert verified.returncode != 0, verified.stdout
        return verified.stdout + verified.stderr

    for _ in range(2):
        said = findings()
        assert "lacks 299 entries" in said and "u5@example.org" in said and "5000" in said, said
    users.delete_one({"_id": 5000})
    assert "lacked 300 entries" in findings("--repair")
    cluster.run("verify", USERS)
    expect_unique(users)


def failed_places(write: Any) -> list[int]:
    try:
        write()
    except BulkWriteError as error:
        assert all(one["code"] == 11000 for one in error.details["writeErrors"]), error.details
        return [one["index"] for one in error.details["writeErrors"]]
    return []


def refuse_an_id_twice_on_a_shard(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    client = cluster.mongo()
    events = client.app.events
    client.admin.command("shardCollection", "app.events", key={"k": 1})
    for middle in 100, 200:
        client.admin.command("split", "app.events", middle={"k": middle})
    for chunk in 1, 1, 2:  # the first two chunks are then two copies on one shard
        cluster.move("app.events", chunk)

    events.insert_one({"_id": 1, "k": 1})
    for key in 2, 102:
        expect_code(11000, lambda: events.insert_one({"_id": 1, "k": key}))
        expect_code(11000, lambda: events.update_one({"k": key}, {"$set": {"_id": 1}}, upsert=True))
    alternating = [{"_id": 10 + n % 7, "k": n % 2 * 100 + n} for n in range(9)]
    assert failed_places(lambda: events.insert_many(alternating)) == [7]
    assert failed_places(lambda: events.insert_many([{"_id": 2, "k": 9}, {"_id": 2, "k": 8}], ordered=False)) == [1]
    with client.start_session() as session:
        with session.start_transaction():
            events.delete_one({"_id": 2, "k": 9}, session=session)
            events.insert_one({"_id": 2, "k": 109}, session=session)
        session.start_transaction()
        events.insert_one({"_id": 3, "k": 1}, session=session)
        expect_code(11000, lambda: events.insert_one({"_id": 3, "k": 101}, session=session))
        session.abort_transaction()
        session.start_transaction()
        events.insert_one({"_id": 4, "k": 1}, session=session)
        events.insert_one({"_id": 4, "k": 101})
        expect_code(112, session.commit_transaction)
    with ThreadPoolExecutor(8) as pool:
        batches = [[{"_id": 100 + n, "k": 20 * worker} for n in range(100)] for worker in range(8)]
        refused = pool.map(lambda batch: failed_places(lambda: events.insert_many(batch, ordered=False)), batches)
        assert sum(map(len, refused)) == 700
    for key in range(100):  # the delete may not be applied yet when it is answered
        events.insert_one({"_id": 5, "k": key})
        events.delete_one({"_id": 5, "k": key})

    # Another shard may have the same. Both stay usable when they meet.
    events.insert_one({"_id": 1, "k": 201})
    cluster.move("app.events", 2)
    assert events.update_many({"_id": 1}, {"$set": {"seen": True}}).modified_count == 2
    assert events.update_one({"_id": 1, "k": 201}, {"$set": {"k": 50}}).modified_count == 1
    cluster.run("insert", "app.events", '{"_id": 1, "k": 60}')
    cluster.run("settings", "set", "compatibility", "0.1")
    wait_until(lambda: not failed_places(lambda: events.insert_many([{"_id": 1, "k": 70}])), "the proxy has the setting")
    assert events.count_documents({"_id": 1}) == 4


def spread_keeps_its_promises(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    client = cluster.mongo()
    app = client.app
    app.users.create_index("mail", unique=True)
    app.users.insert_many(user(number) for number in range(300))
    stream = site.ends.enter_context(client.watch())
    with client.start_session() as session, ThreadPoolExecutor() as pool:
        with session.start_transaction():  # it knows of no entries, and must not fail for that
            app.users.insert_one(user(300), session=session)
            spreading = pool.submit(cluster.run, "collection", "spread", USERS)
            wait_until(lambda: "FILLING" in json.dumps(cluster.ask("index", "list", USERS)), "the index waits for the transaction")
        spreading.result()
    cluster.run("chunk", "split", USERS, "--at", '{"_id": 150}')
    cluster.move(USERS)
    expect_code(11000, lambda: app.users.insert_one({**user(300), "_id": -1}))
    app.users.update_one({"team": 9}, {"$set": {"mail": "new", "_id": 301}}, upsert=True)
    app.users.delete_one({"mail": "new"})
    seen = [(event["operationType"], event["documentKey"]["_id"]) for event in (next(stream) for _ in range(3))]
    assert seen == [("insert", 300), ("insert", 301), ("delete", 301)], seen

    session = site.ends.enter_context(client.start_session())
    write: Any
    for number, write in enumerate((
            {"insert": "users", "documents": [user(400)]},
            {"update": "users", "updates": [{"q": {"_id": 400}, "u": {"$set": {"mail": "a"}, "$inc": {"n": 1}}}]},
            {"findAndModify": "users", "query": {"mail": "a"}, "update": {"$set": {"mail": "b"}, "$inc": {"n": 1}}},
            {"update": "users", "updates": [{"q": {"mail": "c"}, "u": {"$inc": {"n": 1}}, "upsert": True}]},
            {"delete": "users", "deletes": [{"q": {"mail": user(7)["mail"]}, "limit": 1}]})):
        replies = []
        for attempt in range(3):
            reply = app.command({**write, "txnNumber": Int64(100_000 + number)}, session=session)
            replies.append({field: reply.get(field) for field in ("n", "value", "upserted", "writeErrors")})
            if attempt == 1 and "delete" in write:
                app.users.insert_one({**user(7), "_id": 407})
        assert replies == [replies[0]] * 3 and not replies[0]["writeErrors"], replies
    assert [app.users.find_one({"mail": mail}).get("n") for mail in ("b", "c", user(7)["mail"])] == [2, 1, None]
    app.users.delete_one({"mail": "c"})

    count = app.users.count_documents({})
    assert app.users.update_many({}, [{"$set": {"mail": {"$concat": ["x", "$mail"]}}}]).modified_count == count
    app.users.update_many({}, [{"$set": {"rank": "$_id"}}])
    app.users.create_index("rank", unique=True, sparse=True)
    assert app.users.update_many({"_id": {"$lt": 152}}, {"$inc": {"rank": -1}}).modified_count == 151
    app.users.drop_index("rank_1")
    again = [UpdateOne({"_id": n}, {"$set": user(n)}, upsert=True) for n in range(100, 320)]
    assert app.users.bulk_write(again, ordered=False).upserted_count == 19
    expect_unique(app.users)
    for _ in range(2):
        cluster.run("update", USERS, '{"team": 99}', '{"$inc": {"n": 1}}', "--upsert")
    assert [one["n"] for one in app.users.find({"team": 99})] == [2]
    cluster.run("verify", USERS)

    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", USERS, "--as", "app.copy")
    assert "spread" in cluster.run("collection", "stats", "app.copy")
    expect_code(11000, lambda: app.copy.insert_one({**user(300), "_id": -1}))
    cluster.run("balancer", "set", USERS, "--spread", "off")
    app.copy.aggregate([{"$match": {"team": 3}}, {"$out": "users"}])
    assert app.users.distinct("team") == [3] and '"never_spread": true' in json.dumps(cluster.ask("collection", "list"))
    expect_unique(app.users)
