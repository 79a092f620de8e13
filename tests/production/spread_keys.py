"""A collection that is spread by a hash answers as an unsharded one does."""
import functools
import itertools
import json
import os
import random
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from pymongo import ReturnDocument, UpdateMany, UpdateOne
from pymongo.errors import DuplicateKeyError

from archives import contents
from resharded_backups import kinds_of
from site_of_test import Cluster, Site, wait_until
from spread_of_test import growth_of, meanwhile
from spreading import documents_by_shard, record_of, unevenness

DOCUMENTS = 300


def start(site: Site, field: str = "") -> tuple[Cluster, Any]:
    """app.t is spread by the hash of the field, and app.plain is the same without a spread."""
    cluster = Cluster(site, "--shards", "3", "--proxies", "2", secured=False)
    cluster.run("balancer", "off")
    app = cluster.mongo().app
    for collection in app.t, app.plain:
        collection.create_index([("state", 1), ("at", -1)])
        collection.create_index("rare", sparse=True)
        collection.create_index("place", unique=True)
        collection.insert_many({"_id": n, "user": n % 30, "state": n % 2, "at": n % 5, "place": n, "n": 0}
                               | ({"rare": 1} if n % 9 == 0 else {}) for n in random.sample(range(DOCUMENTS), DOCUMENTS))
    if field:
        cluster.run("collection", "spread", "app.t", "--by", field)
    return cluster, app


def check_asks_one_shard(cluster: Cluster, work: Callable[[], Any]) -> None:
    """The sweep of entries that follows a resharding reads too."""
    wait_until(lambda: sum(grown > 0 for grown in growth_of(cluster, "terrane_shard_reads_total", work)) == 1, "it asks one shard")


def in_transaction(collection: Any, work: Callable[[Any], Any]) -> Any:
    with collection.database.client.start_session() as session, session.start_transaction():
        return work(session)


@contextmanager
def stopped(cluster: Cluster, name: str) -> Iterator[None]:
    os.kill(cluster.processes[name]["pid"], signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(cluster.processes[name]["pid"], signal.SIGCONT)


def keep_the_order(site: Site) -> None:
    cluster, app = start(site)
    join = {"from": "plain", "localField": "at", "foreignField": "at", "as": "others"}
    requests: list[Callable[[Any], Any]] = [
        lambda t: list(t.find(batch_size=7)), lambda t: list(t.find({"n": 0}, skip=70, limit=5)),
        lambda t: t.find_one({"user": {"$gt": 7}}), lambda t: list(t.find({"state": 1})),
        lambda t: list(t.find({"state": 1, "at": 3}, batch_size=4)),
        lambda t: list(t.find({"user": {"$in": [4, 9]}})), lambda t: list(t.find({"user": 4})),
        lambda t: list(t.find({"_id": {"$gt": 290}})), lambda t: list(t.find({"_id": {"$in": [9, 7, 200]}})),
        lambda t: list(t.find({"state": 0}, sort=[("at", 1)], limit=40)), lambda t: list(t.find(sort=[("user", -1)], limit=25)),
        lambda t: list(t.find(sort=[("$natural", -1)], limit=3)), lambda t: list(t.find(hint=[("$natural", 1)], limit=3)),
        lambda t: list(t.find({"_id": {"$lt": 50}}, hint="rare_1")),
        lambda t: [list(one) for one in t.find({"state": 1}, {"at": 1, "state": 1})],
        lambda t: list(t.find(hint="state_1_at_-1", min={"state": 0, "at": 3}, max={"state": 0, "at": 1})),
        lambda t: list(t.aggregate([{"$set": {"m": 1}}, {"$skip": 5}, {"$limit": 9}])),
        lambda t: list(t.aggregate([{"$group": {"_id": "$at", "all": {"$push": "$_id"}}}, {"$sort": {"_id": 1}}])),
        lambda t: list(app.plain.aggregate([{"$limit": 2}, {"$lookup": join | {"from": t.name}}])),
        lambda t: t.find_one_and_update({"user": {"$gt": 3}, "n": 0}, {"$inc": {"n": 1}}, return_document=ReturnDocument.AFTER),
        lambda t: t.find_one_and_update({"state": 1, "n": 0}, {"$inc": {"n": 1}}, sort=[("at", -1)]),
        lambda t: [t.find_one_and_delete({"state": 1}, sort=[("state", -1)]) for _ in range(4)],
        lambda t: [t.find_one_and_delete({"state": 0}, sort=[("at", 1)]) for _ in range(4)],
        lambda t: t.find_one_and_delete({"state": 0, "at": 2}), lambda t: t.delete_one({}).deleted_count,
        lambda t: t.update_many({"_id": {"$lt": 20}}, {"$inc": {"place": -1}}).modified_count, lambda t: list(t.find()),
        lambda t: t.index_information()]
    for key in ("--by", "_id"), ("--by", "user"), ("--by", "state"), ("--by-ranges",):
        cluster.run("collection", "spread", "app.t", *key)
        for number, request in enumerate(requests):
            seen, right = request(app.t), request(app.plain)
            assert seen == right, (key, number, seen, right)
        cluster.run("verify", "app.t")
    assert "_id_" not in kinds_of(cluster)["app.t"][3] and app.client.config.collections.count_documents({}) == 0


def divide_ascending_ids(site: Site) -> None:
    cluster, app = start(site, "_id")
    before = documents_by_shard(cluster, "app.t")
    app.t.insert_many({"_id": n, "place": n} for n in range(DOCUMENTS, DOCUMENTS + 900))
    assert unevenness(documents_by_shard(cluster, "app.t") - before, 3) < 0.25
    check_asks_one_shard(cluster, lambda: app.t.find_one({"_id": 7}))
    assert "spread by the hash of _id" in cluster.run("collection", "list")
    site.refused("--by", "collection", "spread", "app.t", "--by", "a..b", "--dir", "cluster")
    site.refused("--by", "collection", "spread", "app.t", "--by", "", "--dir", "cluster")
    site.refused("has the field 'usr'", "collection", "spread", "app.t", "--by", "usr", "--dir", "cluster")
    site.refused("hashed", "collection", "create", "app.u", "--shard-key", '{"_id": "spread"}', "--dir", "cluster")
    site.refused("needs the index", "index", "drop", "app.t", "_id_", "--dir", "cluster")
    app.client.admin.command("shardCollection", "app.t", key={"_id": 1})
    assert not record_of(cluster, "app.t")["spread"] and app.t.count_documents({}) == DOCUMENTS + 900


def change_the_field(site: Site) -> None:
    cluster, app = start(site)
    for name in "t", "plain":
        app.command("collMod", name, changeStreamPreAndPostImages={"enabled": True})
    images = {"$changeStream": {"fullDocument": "required", "fullDocumentBeforeChange": "whenAvailable"}}
    streams = [one.aggregate([images]) for one in (app.t, app.plain)]
    cluster.run("collection", "spread", "app.t", "--by", "user")

    def raises_duplicate(write: Callable[[], Any]) -> bool:
        try:
            write()
        except DuplicateKeyError as error:
            return bool(error.details["keyPattern"] == {"_id": 1})
        return False

    more = {"$inc": {"user": 1, "n": 1}}
    writes: list[Callable[[Any], Any]] = [
        lambda t: t.update_one({"_id": 1}, more).modified_count,
        lambda t: t.update_one({"user": 3}, {"$unset": {"user": 1}}).modified_count,
        lambda t: t.replace_one({"_id": 4}, {"place": 4}).modified_count, lambda t: list(t.find({"user": None})),
        lambda t: t.update_many({"n": {"$gte": 0}}, more).modified_count,
        lambda t: in_transaction(t, lambda session: t.update_many({"_id": {"$lt": 60}}, more, session=session).modified_count),
        lambda t: t.update_one({"_id": -1, "user": 1}, {"$set": {"user": 2, "place": -1}}, upsert=True).upserted_id,
        lambda t: raises_duplicate(lambda: t.insert_one({"_id": 5, "user": "other", "place": -2})),
        lambda t: raises_duplicate(lambda: t.update_one({"_id": 5, "user": "other"}, {"$set": {"place": -2}}, upsert=True)),
        lambda t: t.update_many({"user": 7}, [{"$set": {"user": ["$user", 100]}}]).modified_count,
        lambda t: list(t.find({"user": 100})), lambda t: t.update_many({"user": 7}, {"$inc": {"n": 1}}).modified_count,
        lambda t: t.delete_many({"user": {"$in": [100, 9]}}).deleted_count, lambda t: list(t.find()),
        lambda t: t.insert_one({"_id": "end", "place": "end"}).inserted_id]
    for number, write in enumerate(writes):
        seen, right = write(app.t), write(app.plain)
        assert seen == right and right, (number, seen, right)

    def events_of(stream: Any) -> list[Any]:
        events = itertools.takewhile(lambda event: event["documentKey"]["_id"] != "end", stream)
        parts = "operationType", "documentKey", "updateDescription", "fullDocument", "fullDocumentBeforeChange"
        shown: list[Any] = [[event.get(part) for part in parts] for event in events]
        return sorted(shown, key=lambda event: int(event[1]["_id"]))

    for seen, right in itertools.zip_longest(*map(events_of, streams)):
        assert seen == right, (seen, right)
    cluster.run("verify", "app.t")


def meet_each_document_once(site: Site) -> None:
    _, app = start(site, "user")
    readers: list[Callable[[], Any]] = [
        lambda: app.t.find({"_id": {"$lt": 40}}, batch_size=2), lambda: app.t.find(sort=[("_id", -1)], limit=40, batch_size=3),
        lambda: app.t.find({"state": {"$lt": 2}}, sort=[("state", 1)], skip=1, limit=40, batch_size=5),
        lambda: app.t.aggregate([{"$limit": 40}], batchSize=2)]
    for number, read in enumerate(readers):
        right, seen = [one["_id"] for one in read()], []
        for document in read():
            seen.append(document["_id"])
            app.t.update_one({"_id": document["_id"]}, {"$inc": {"user": 17}})
        assert seen == right, (number, seen)


def show_a_key_change_to_the_cli(site: Site) -> None:
    cluster, app = start(site, "user")
    with app.t.watch() as stream:
        app.t.update_one({"_id": 0}, {"$inc": {"n": 1}})
        token = next(stream)["_id"]["_data"]
    for user in range(100, 106):
        cluster.run("update", "app.t", '{"_id": 1}', f'{{"$set": {{"user": {user}}}}}')
    cluster.run("update", "app.t", '{"user": 2}', '{"$inc": {"user": 200}}', "--multi")
    events = cluster.run("watch", "app.t", "--resume-after", token, "--limit", "16")
    assert events.count('"update"') == 16 and events.count('"updatedFields"') == 16, events
    (site.work / "new.ndjson").write_text('{"_id": 1, "user": 777, "place": 1}\n')
    cluster.run("import", "--collection", "app.t", "new.ndjson", "--mode", "upsert")
    assert app.t.find_one({"_id": 1})["user"] == 777
    assert [json.loads(line)["_id"] for line in cluster.run("find", "app.t", "{}", "--ordered", "--limit", "9").splitlines()] == [*range(9)]


def find_the_first_array(site: Site) -> None:
    """The proxy p2 cannot hear that there are arrays now, so the shards must stop its searches."""
    cluster, app = start(site, "user")
    slow = cluster.mongo(proxy="p2").app.t
    assert slow.count_documents({"user": 4}) == 10
    check_asks_one_shard(cluster, lambda: list(app.t.find({"user": 4})))
    numbers = itertools.count()

    def count_all() -> None:
        assert app.t.update_many({"user": {"$in": list(range(30))}, "_id": {"$gte": 0}}, {"$inc": {"n": 1}}).modified_count == DOCUMENTS
        next(numbers)

    with meanwhile(count_all, lambda: in_transaction(app.plain, lambda session: app.plain.find_one(session=session))):
        with stopped(cluster, "p2"):
            app.t.insert_one({"_id": -1, "user": [4, 5], "place": -1})
        assert slow.count_documents({"user": 4}) == 11
    assert app.t.distinct("n") == [next(numbers)]
    # The next key finds its arrays at the switch, and a key without any asks one shard again.
    cluster.run("collection", "spread", "app.t", "--by", "at")
    for at in range(5):
        check_asks_one_shard(cluster, lambda: app.t.count_documents({"at": at}))
    cluster.run("collection", "spread", "app.t", "--by", "user")
    assert slow.count_documents({"user": 5}) == 11


def take_the_first_array_in_a_transaction(site: Site) -> None:
    cluster, app = start(site)
    to_array = [{"$set": {"user": ["$user", 100]}}]
    more = {"$inc": {"n": 1}}

    def brings_it(t: Any, session: Any) -> Any:
        writes = [UpdateOne({"_id": 1, "user": 1}, to_array), UpdateOne({"user": 100}, more), UpdateMany({"user": 1}, more)]
        return t.bulk_write(writes, session=session).modified_count, list(t.find({"user": 100}, session=session))

    def brings_many(t: Any, session: Any) -> Any:
        changed = t.update_many({"user": {"$in": list(range(20))}}, to_array, session=session).modified_count
        return changed, t.count_documents({"user": 100}, session=session)

    def has_not_heard(t: Any, session: Any) -> Any:
        before = t.count_documents({"user": 4}, session=session)
        with stopped(cluster, "p2"):
            app[t.name].insert_one({"_id": -1, "user": [4, 5], "place": -1})
        return before, t.update_many({"user": 4}, more, session=session).modified_count

    for work in brings_it, brings_many, has_not_heard:
        for t in app.t, app.plain:
            t.update_many({}, [{"$set": {"user": {"$mod": ["$_id", 30]}}}])
        for field in "at", "user":
            cluster.run("collection", "spread", "app.t", "--by", field)
        cluster.run("verify", "app.t", "--repair")  # the sweep then has no entry left to write, which could be a conflict
        other = cluster.mongo(proxy="p2").app
        seen, right = (in_transaction(t, functools.partial(work, t)) for t in (other.t, other.plain))
        assert seen == right and list(app.t.find()) == list(app.plain.find()), (work.__name__, seen, right)


def need_few_requests(site: Site) -> None:
    cluster, app = start(site, "user")

    def requests_for_each(work: Callable[[int], Any]) -> int:
        return round(sum(growth_of(cluster, "terrane_shard_(?:reads|writes)_total", lambda: list(map(work, range(200))))) / 200)

    # The sweep of entries that follows a resharding has requests too.
    for work in (lambda n: app.t.find_one({"_id": n}), lambda n: app.t.find_one({"place": n}),
                 lambda n: app.t.update_one({"user": n % 30}, {"$inc": {"n": 1}}),
                 lambda n: app.t.find_one_and_update({"user": n % 30}, {"$inc": {"n": 1}}, sort=[("n", 1)])):
        wait_until(functools.partial(lambda work: requests_for_each(work) == 1, work), "each needs one request")

    other = cluster.mongo(proxy="p2").app.t
    other.update_one({"_id": 1}, {"$set": {"user": "other"}})
    other.delete_one({"_id": 2})
    other.update_one({"_id": 3}, {"$set": {"place": 2}})
    assert app.t.find_one({"_id": 1})["user"] == app.t.find_one({"place": 1})["user"] == "other"
    assert app.t.find_one({"place": 2})["_id"] == 3
    assert app.t.find_one({"_id": 2}) is app.t.find_one({"place": 3}) is app.t.find_one({"_id": 4, "state": 1}) is None

    app.t.insert_many({"_id": n, "user": n, "place": n} for n in range(DOCUMENTS, 3000))
    explained = app.command("explain", {"find": "t", "sort": {"place": -1}, "limit": 600}, verbosity="executionStats")["executionStats"]
    assert explained["nReturned"] == 600 and explained["totalDocsExamined"] < 900, explained


def cancel_a_spread(site: Site) -> None:
    cluster, app = start(site)
    before = kinds_of(cluster)
    cluster.run("settings", "set", "test.pause_at", "catching_up")
    cluster.run("collection", "spread", "app.t", "--by", "user", "--background")
    wait_until(lambda: record_of(cluster, "app.t")["resharding"].get("stage") == "CATCHING_UP", "it has copied")
    cluster.run("collection", "reshard", "app.t", "--cancel")
    wait_until(lambda: kinds_of(cluster) == before, "no index and no entries are left")
    app.t.insert_one({"_id": -1})


def restore_each_key(site: Site) -> None:
    source, app = start(site, "user")
    app.create_collection("names", collation={"locale": "en", "strength": 2})
    app.names.insert_many({"_id": f"id{n}", "k": n} for n in range(50))
    source.run("collection", "spread", "app.names", "--by", "k")
    source.run("backup", "create", "backup")
    app.t.update_one({"_id": 1}, {"$set": {"user": [77]}})
    for key in ("--by", "_id"), ("--by-ranges",), ("--by", "at"):
        source.run("collection", "spread", "app.plain", *key)
        app.plain.update_many({"at": 1}, {"$inc": {"at": 1, "n": 1}})
    source.run("backup", "create", "backup")
    site.run("backup", "verify", "backup")

    target = Cluster(site, name="target", secured=False)
    target.run("restore", "backup")
    assert contents(target) == contents(source) and kinds_of(target) == kinds_of(source), (kinds_of(target), kinds_of(source))
    restored = target.mongo().app
    assert restored.t.find_one({"user": 77})["_id"] == 1
    second = {"_id": 2, "place": -1}
    for collection, document in (restored.t, second), (restored.plain, second), (restored.names, {"_id": "ID7"}):
        try:
            collection.insert_one(document)
        except DuplicateKeyError:
            continue
        raise AssertionError(f"{collection.name} has {document} twice")


def let_the_balancer_choose(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", secured=False)
    for name, value in ("least_mb", "1"), ("rest_seconds", "0"):
        cluster.run("settings", "set", f"balancer.{name}", value)
    orders = cluster.mongo().app.orders
    for field in "user", "shop", "state":
        orders.create_index(field)
    orders.insert_many({"_id": n, "user": n % 200, "shop": n % 199, "state": "paid", "pad": "." * 2000} for n in range(2000))

    def asking_by(field: str) -> Callable[[], None]:
        def ask() -> None:
            assert len(list(orders.find({field: random.randrange(199), "state": "paid"}, {"pad": 0}))) >= 10

        return ask

    for field in "user", "shop":
        with meanwhile(asking_by(field)):
            wait_until(lambda: f"spread by the hash of {field}" in cluster.run("collection", "list"), f"it is spread by {field}")
            assert f"a spread by the hash of {field} over 3 shards" in cluster.run("balancer", "explain", "app.orders")
    history = cluster.run("balancer", "history", "--limit", "500")
    assert "is spread by the hash of user, because" in history and "is spread anew by the hash of shop" in history, history
    assert unevenness(documents_by_shard(cluster, "app.orders"), 3) < 0.3
