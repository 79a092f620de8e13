"""What a driver's transaction sees and locks. The expectations for `compatibility` `mongodb` are those of MongoDB 8.0."""
import contextlib
import itertools
from collections.abc import Callable, Iterator
from typing import Any

from bson import Int64

from rights import expect_code
from site_of_test import Cluster, Site

DUPLICATE, CONFLICT, TIME_LIMIT = 11000, 112, 50


@contextlib.contextmanager
def _begun(collection: Any) -> Iterator[Any]:
    """A transaction that has its snapshot. It aborts at the end, unless it has ended before."""
    with collection.database.client.start_session() as session:
        session.start_transaction()
        list(collection.find({"none": 1}, session=session))
        yield session


def _start(site: Site) -> tuple[Cluster, Any]:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", "--metadata", "1", secured=False)
    cluster.run("balancer", "off")
    return cluster, cluster.mongo().app


def _spread(cluster: Cluster, collection: Any) -> None:
    """The ids from 500 on go to another shard."""
    cluster.run("collection", "spread", collection.full_name)
    cluster.run("chunk", "split", collection.full_name, "--at", '{"_id": 500}')
    cluster.move(collection.full_name, 1)


def _follow_0_1(cluster: Cluster) -> Any:
    cluster.run("settings", "set", "compatibility", "0.1")
    cluster.run("cluster", "restart", "p1")
    return cluster.mongo().app


def _writes_without_effect(items: Any) -> list[Callable[[Any], Any]]:
    """Each returns 1, and leaves the document {_id: 900, name: "b", n: 0, tags: ["x"]} as it is."""
    one, named = {"_id": 900}, {"name": "b"}
    return [
        lambda s: items.update_one(one, {"$setOnInsert": {"n": 5}}, upsert=True, session=s).matched_count,
        lambda s: items.update_one(named, {"$setOnInsert": {"n": 5}}, upsert=True, session=s).matched_count,
        lambda s: items.update_one(named, {"$addToSet": {"tags": "x"}, "$inc": {"n": 0}}, session=s).matched_count,
        lambda s: items.update_many(named, {"$set": {"n": 0}, "$unset": {"none": 1}}, session=s).matched_count,
        lambda s: items.update_one(one, [{"$set": {"n": "$n"}}], session=s).matched_count,
        lambda s: items.replace_one(one, {**one, "name": "b", "n": 0, "tags": ["x"]}, session=s).matched_count,
        lambda s: items.find_one_and_update({}, {"$max": {"n": -1}}, sort=[("name", -1)], session=s)["n"] + 1]


def _fill_items(items: Any) -> None:
    items.insert_many([{"_id": 1, "name": "a", "n": 0, "tags": []}, {"_id": 900, "name": "b", "n": 0, "tags": ["x"]}])


def check_unchanged(items: Any) -> None:
    def set_n(n: int, session: Any = None) -> None:
        assert items.find_one_and_update({"_id": 900}, {"$set": {"n": n}}, maxTimeMS=5000, session=session)

    def expect_lock() -> None:
        expect_code(TIME_LIMIT, lambda: items.find_one_and_update({"_id": 900}, {"$inc": {"n": 1}}, maxTimeMS=50))

    for write in _writes_without_effect(items):
        with _begun(items) as first, _begun(items) as second:
            assert write(first) == write(second) == 1
            set_n(1, second)
            assert write(first) == write(None) == 1, "it passes a lock"
            second.commit_transaction()
            set_n(2)
            assert write(first) == 1, "it does not conflict with a later write"
            items.update_one({"_id": 1}, {"$inc": {"n": 1}}, session=first)
            first.commit_transaction()
        assert items.find_one({"_id": 900})["n"] == 2
        set_n(0)
        with _begun(items) as earlier:
            assert write(None) == 1
            set_n(1, earlier)
            set_n(0, earlier)
            assert write(earlier) == 1
            expect_lock()
            earlier.commit_transaction()
    rewrites: list[Callable[[Any], Any]] = [
        lambda s: items.replace_one({"_id": 900}, {"name": "b", "n": 0, "tags": ["x"]}, session=s),
        lambda s: items.update_one({"_id": 900}, {"$push": {"tags": {"$each": [], "$sort": 1}}}, session=s),
        lambda s: items.update_many({"name": "b"}, {"$push": {"tags": {"$each": ["y"], "$slice": 1}}}, session=s)]
    for write in rewrites:
        with _begun(items) as first:
            write(first)
            expect_lock()
            first.commit_transaction()


def writes_without_effect_lock_nothing(site: Site) -> None:
    cluster, app = _start(site)
    _fill_items(app.whole)
    _fill_items(app.spread)
    _spread(cluster, app.spread)
    check_unchanged(app.whole)
    check_unchanged(app.spread)
    items = _follow_0_1(cluster).whole
    with _begun(items) as session:
        assert items.update_one({"_id": 900}, {"$set": {"n": 0}}, session=session).modified_count == 0
        items.update_one({"_id": 900}, {"$inc": {"n": 1}})
        expect_code(CONFLICT, session.commit_transaction)


def _fill_users(users: Any) -> None:
    users.insert_many([{"_id": 1, "mail": "a"}, {"_id": 900, "mail": "b"}])
    users.create_index("mail", unique=True)


def check_freed_values(users: Any, code: int = DUPLICATE) -> None:
    frees: list[Callable[[Any], Any]] = [
        lambda s: users.delete_one({"_id": 1}, session=s),
        lambda s: users.update_one({"_id": 1}, {"$set": {"mail": "z"}}, session=s)]
    takes: list[Callable[[Any], Any]] = [
        lambda s: users.insert_one({"_id": 901, "mail": "a"}, session=s),
        lambda s: users.update_one({"_id": 900}, {"$set": {"mail": ["c", "a"]}}, session=s),
        lambda s: users.update_one({"_id": 2}, {"$set": {"mail": "a"}}, upsert=True, session=s)]
    for free in frees:
        for take in takes:
            with _begun(users) as session:
                free(session)
                take(session)
                assert users.count_documents({"mail": "a"}, session=session) == 1
            with _begun(users) as session:
                free(None)
                expect_code(code, lambda: take(session))
            with _begun(users) as session:
                take(session)
            users.replace_one({"_id": 1}, {"mail": "a"}, upsert=True)


def check_freed_id(keyed: Any) -> None:
    """The collection has one chunk."""
    keyed.insert_one({"_id": 1, "k": 1})
    with _begun(keyed) as session:
        keyed.delete_one({"k": 1}, session=session)
        keyed.insert_one({"_id": 1, "k": 2}, session=session)
    with _begun(keyed) as session:
        keyed.delete_one({"k": 1})
        expect_code(DUPLICATE, lambda: keyed.insert_one({"_id": 1, "k": 2}, session=session))


def snapshots_have_one_holder_of_a_value(site: Site) -> None:
    cluster, app = _start(site)
    _fill_users(app.whole)
    _fill_users(app.spread)
    _spread(cluster, app.spread)
    check_freed_values(app.whole)
    check_freed_values(app.spread)
    for name, key in ("keyed", {"k": 1}), ("by_id", {"_id": 1, "k": 1}):
        app.client.admin.command("shardCollection", f"app.{name}", key=key)
        check_freed_id(app[name])
    app = _follow_0_1(cluster)
    check_freed_values(app.whole, CONFLICT)
    check_freed_values(app.spread, CONFLICT)


def _fill_duplicates(users: Any) -> None:
    users.insert_many({"_id": first + number, "mail": mail} for first in (0, 900) for number, mail in enumerate("abcdE"))
    users.create_index("mail", name="mail", collation={"locale": "en", "strength": 2})


def _change_index(users: Any, **fields: Any) -> None:
    users.database.command("collMod", users.name, index={"name": "mail"} | fields)


def check_old_duplicates(users: Any) -> None:
    _change_index(users, prepareUnique=True)
    _change_index(users, hidden=True)
    users.delete_many({"_id": {"$in": [0, 901, 4]}})
    users.update_many({"_id": {"$in": [2, 903]}}, [{"$set": {"mail": "$_id"}}])
    for mail in "abcde":
        expect_code(DUPLICATE, lambda: users.insert_one({"mail": mail}))
        for number in 2, 903:
            expect_code(DUPLICATE, lambda: users.update_one({"_id": number}, {"$set": {"mail": mail}}))
        with _begun(users) as session:
            expect_code(DUPLICATE, lambda: users.insert_one({"mail": mail}, session=session))
    with _begun(users) as session:
        users.delete_one({"_id": 900}, session=session)
        users.insert_one({"mail": "a"}, session=session)
        expect_code(DUPLICATE, lambda: users.insert_one({"mail": "a"}, session=session))
    with _begun(users) as session:
        users.delete_many({"mail": {"$in": ["a", "b"]}})
        expect_code(DUPLICATE, lambda: users.insert_one({"mail": "a"}, session=session))
    users.insert_many([{"mail": "a"}, {"mail": "b"}])
    _change_index(users, unique=True)
    for mail in "abcde":
        expect_code(DUPLICATE, lambda: users.insert_one({"mail": mail}))


def old_duplicates_keep_new_ones_out(site: Site) -> None:
    cluster, app = _start(site)
    _fill_duplicates(app.whole)
    _fill_duplicates(app.spread)
    _spread(cluster, app.spread)
    check_old_duplicates(app.whole)
    check_old_duplicates(app.spread)
    cluster.run("verify", "app.spread")

    app.client.admin.command("shardCollection", "app.keyed", key={"k": "hashed"})
    _fill_duplicates(app.keyed)
    _change_index(app.keyed, prepareUnique=True)
    for number in 0, 900:
        assert app.keyed.update_one({"_id": number}, {"$set": {"k": number}}).modified_count == 1
    expect_code(DUPLICATE, lambda: app.keyed.update_one({"_id": 1}, {"$set": {"k": 1, "mail": "a"}}))


def _fill_invoices(app: Any) -> None:
    app.invoices.insert_many({"_id": 4 * n, "n": -n, "due": n % 7, "paid": False, "items": [1]} for n in range(250))
    app.invoices.create_index("n")
    app.payments.insert_many({"_id": -n, "paid": False} for n in range(250))
    app.create_collection("unpaid", viewOn="invoices", pipeline=[{"$match": {"paid": False}}])
    app.create_collection("short", viewOn="unpaid", pipeline=[{"$project": {"paid": 1, "n": 1}}])


def _unpaid(app: Any, command: dict[str, Any], first: int, path: str = "paid") -> int:
    """Pays all after the first batch, and counts the results that do not show it."""
    size: dict[str, Any] = {"batchSize": first}
    with _begun(app.invoices) as session:
        cursor = app.command(command | ({"cursor": size} if "pipeline" in command else size), session=session)["cursor"]
        results = cursor["firstBatch"]
        for collection in app.invoices, app.payments:
            collection.update_many({}, {"$set": {"paid": True}}, session=session)
        while cursor["id"]:
            more = {"getMore": Int64(cursor["id"]), "collection": next(iter(command.values())), "batchSize": 40}
            cursor = app.command(more, session=session)["cursor"]
            results += cursor["nextBatch"]
    if path != "paid":
        assert len({one["_id"] for one in results}) == len(results) == 250
        results = [one[path][0] if isinstance(one[path], list) else one[path] for one in results]
    return sum(not one["paid"] for one in results)


def _over_invoices(*stages: Any, **options: Any) -> dict[str, Any]:
    return {"aggregate": "invoices", "pipeline": list(stages), **options}


def check_later_batches(app: Any) -> None:
    unpaid = {"$match": {"paid": False}}
    lookup = {"$lookup": {"from": "payments", "localField": "n", "foreignField": "_id", "as": "joined"}}
    exact: list[dict[str, Any]] = [
        _over_invoices(), _over_invoices(unpaid), _over_invoices(unpaid, hint="n_1"), _over_invoices(unpaid, lookup),
        _over_invoices({"$match": {"$expr": {"$not": "$paid"}}}), _over_invoices({"$match": {"paid": False, "n": {"$lt": 1}}}),
        _over_invoices(unpaid, {"$project": {"paid": 1, "m": {"$add": ["$n", 1]}}}), _over_invoices({"$sort": {"_id": -1}}, unpaid),
        _over_invoices(unpaid, {"$sort": {"n": 1}}, {"$skip": 3}, {"$limit": 200}, {"$unset": "items"}),
        _over_invoices(unpaid, {"$skip": 3}, {"$limit": 200}), {"aggregate": "unpaid", "pipeline": []},
        {"find": "unpaid"}, {"find": "unpaid", "sort": {"n": 1}, "skip": 1}, {"find": "short", "skip": 1},
        {"find": "invoices", "hint": "n_1"}]
    # MongoDB reads up to 96 documents ahead for these.
    streaming = [_over_invoices(unpaid, {"$unwind": "$items"}), _over_invoices({"$set": {"m": "$paid"}}, {"$match": {"m": False}})]
    blocking = [_over_invoices(unpaid, {"$sort": {"due": 1}}), {"find": "unpaid", "sort": {"due": 1}},
                _over_invoices({"$group": {"_id": "$n", "paid": {"$max": "$paid"}}})]
    by_pipeline = {"from": "payments", "let": {"n": "$n"}, "pipeline": [{"$match": {"$expr": {"$eq": ["$_id", "$$n"]}}}], "as": "joined"}
    joining = [_over_invoices(lookup), _over_invoices(lookup, {"$unwind": "$joined"}), _over_invoices({"$lookup": by_pipeline}),
               _over_invoices({"$sort": {"due": 1}}, lookup)]
    for first in 0, 2, 40:
        for command in exact:
            assert _unpaid(app, command, first) == first, (command, first)
        for command in streaming:
            assert first <= _unpaid(app, command, first) <= (96 if first else 0), (command, first)
        for command in blocking:
            assert _unpaid(app, command, first) == (250 if first else 0), (command, first)
        for command in joining:
            assert _unpaid(app, command, first, "joined") == first, (command, first)
    # A sort without an index gives each document once, also if the loop moves it to the end.
    with _begun(app.invoices) as session:
        seen = []
        for one in app.invoices.aggregate([{"$sort": {"due": 1}}, {"$limit": 240}], batchSize=60, session=session):
            seen.append(one["_id"])
            app.invoices.update_one({"_id": one["_id"]}, {"$inc": {"due": 3}}, session=session)
        assert len(set(seen)) == len(seen) == 240


def check_sort_beside_another_index(stock: Any) -> None:
    """The index of the filter finds all matches quickly, but a small batch is quicker with the index of the sort."""
    wide = {"sku": {"$gte": 0}}
    for field, is_pipeline in itertools.product(["n", "_id"], [False, True]):
        with _begun(stock) as session:
            cursor = (stock.aggregate([{"$match": wide}, {"$sort": {field: 1}}], batchSize=100, session=session) if is_pipeline
                      else stock.find(wide, sort=[(field, 1)], batch_size=100, session=session))
            first = next(cursor)
            stock.update_many({}, {"$set": {"sold": True}}, session=session)
            assert ["sold" in one for one in [first, *cursor]] == [False] * 100 + [True] * 1900, (field, is_pipeline)


def check_sort_with_few_matches_on_one_shard(stock: Any) -> None:
    """That shard sorts its matches, and the other follows the index."""
    stock.update_many({"_id": {"$gt": 2, "$lt": 500}}, {"$set": {"sku": -1}})
    with _begun(stock) as session:
        cursor = stock.find({"sku": {"$gte": 0}}, sort=[("n", 1)], batch_size=100, session=session)
        first = next(cursor)
        stock.update_many({}, {"$set": {"sold": True}}, session=session)
        assert ["sold" in one for one in [first, *cursor]] == [False] * 100 + [True] * 905


def check_writes_of_others(app: Any) -> None:
    """Outside of transactions, for pipelines that a find could express."""
    unpaid = {"$match": {"paid": False}}
    for source, stages in [(app.invoices, [unpaid]), (app.short, []), (app.unpaid, [{"$sort": {"n": 1}}, {"$skip": 1}, {"$limit": 200}])]:
        cursor = source.aggregate(stages, batchSize=2)
        next(cursor)
        app.invoices.update_many({}, {"$set": {"paid": True}})
        assert len(list(cursor)) == 1, stages
        app.invoices.update_many({}, {"$set": {"paid": False}})


def later_batches_show_own_writes(site: Site) -> None:
    cluster, app = _start(site)
    _fill_invoices(app)
    app.stock.insert_many({"_id": n / 2, "sku": n % 70, "n": n * 7 % 2000} for n in range(2000))
    for field in "sku", "n":
        app.stock.create_index(field)
    for is_spread in False, True:
        if is_spread:
            _spread(cluster, app.invoices)
            _spread(cluster, app.stock)
        check_later_batches(app)
        check_sort_beside_another_index(app.stock)
        check_writes_of_others(app)
    check_sort_with_few_matches_on_one_shard(app.stock)
    app = _follow_0_1(cluster)
    assert _unpaid(app, _over_invoices(), 2) == _unpaid(app, {"find": "unpaid"}, 2) == 250
