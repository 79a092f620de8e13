"""Writes and changes of the schema that meet each other."""
import concurrent.futures
from collections.abc import Callable
from typing import Any

from pymongo.errors import BulkWriteError, OperationFailure

from site_of_test import Cluster, Site, wait_until

PRICED = {"price": {"$gt": 0}}


def refusal(action: Callable[[], Any]) -> Any:
    """None if the action succeeds."""
    try:
        action()
    except OperationFailure as error:
        return error
    return None


def commits_obey_a_new_schema(site: Site) -> None:
    client = Cluster(site, "--replicas", "1", "--metadata", "1", secured=False).mongo()
    shop, items = client.shop, client.shop.items

    def commit(write: Callable[[Any], Any], meanwhile: Callable[[], Any], sharded: bool = False) -> Any:
        items.drop()
        if sharded:
            client.admin.command("shardCollection", "shop.items", key={"_id": "hashed"})
        items.insert_one({"_id": "old", "price": 0})
        with client.start_session() as session:
            session.start_transaction()
            write(session)
            meanwhile()
            return refusal(session.commit_transaction)

    def insert(*prices: Any, **options: Any) -> Callable[[Any], Any]:
        return lambda session: items.insert_many([{"_id": n, "price": price} for n, price in enumerate(prices)], session=session, **options)

    def validate(**options: str) -> Callable[[], Any]:
        return lambda: shop.command("collMod", "items", validator=PRICED, **options)

    def touch(session: Any) -> None:
        items.update_one({"_id": "old"}, {"$set": {"seen": True}}, session=session)

    # The invalid document lies on the shard that decides, or on one that prepares.
    for wrong in range(5):
        write = insert(*(int(n != wrong) for n in range(8)))
        error = commit(write, validate(), sharded=wrong > 0)
        assert error and error.has_error_label("TransientTransactionError") and items.count_documents({}) == 1, error
    with client.start_session() as session:
        assert refusal(lambda: session.with_transaction(write)).details["writeErrors"][0]["code"] == 121
    assert commit(touch, validate())
    assert not commit(touch, validate(validationLevel="moderate"))
    assert not commit(insert(1), validate())
    assert not commit(insert(0), validate(validationAction="warn"))
    assert not commit(insert(0, bypass_document_validation=True), validate())

    for prices in (0,), (1, 1), ("x" * 20_000,) * 2:
        assert commit(insert(*prices), lambda: items.create_index("price", unique=True)) and items.count_documents({}) == 1
    assert not commit(insert(7), lambda: items.create_index("price")) and items.count_documents({"price": 7}, hint="price_1") == 1
    assert commit(insert(1), items.drop) and items.count_documents({}) == 0
    error = commit(insert(1), lambda: items.rename("renamed"))
    assert shop.renamed.count_documents({}) == (1 if error else 2) and items.count_documents({}) == 0


def refused_writes_keep_the_index_on_id(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    client = cluster.mongo()
    items = client.shop.create_collection("items", validator=PRICED)
    client.admin.command("shardCollection", "shop.items", key={"tenant": 1})
    items.create_index([("tenant", 1), ("price", 1)], unique=True)
    items.insert_one({"_id": 1, "tenant": 1, "price": 1})

    def has_index() -> bool:
        return "_id_" in [info["index"]["name"] for info in cluster.ask("index", "list", "shop.items")["indexes"]]

    def in_transaction(item: Any) -> None:
        with client.start_session() as session:
            session.with_transaction(lambda inside: items.insert_one(item, session=inside))

    long = {"_id": "x" * 17_000, "tenant": 1, "price": 2}
    writes: list[Callable[[Any], Any]] = [
        items.insert_one, in_transaction, lambda item: items.update_many(item, {"$set": {"new": True}}, upsert=True),
        lambda item: items.find_one_and_replace({"price": 9}, item, upsert=True)]
    for write in writes:
        for price, code in (0, 121), (1, 11000):
            assert refusal(lambda: write(long | {"price": price})).code == code and has_index()
    assert isinstance(refusal(lambda: items.insert_many([{"tenant": 1, "price": 0}, long])), BulkWriteError) and has_index()
    assert items.update_one({"tenant": 1}, {"$setOnInsert": {"_id": long["_id"]}}, upsert=True).matched_count == 1 and has_index()
    with client.start_session() as session, session.start_transaction():
        items.update_one({"tenant": 1}, {"$setOnInsert": {"_id": long["_id"]}}, upsert=True, session=session)
    assert has_index()
    for write in writes:
        write(long)
        assert has_index() and items.delete_one(long).deleted_count == 1
    cluster.run("collection", "close", "shop.items")
    assert refusal(lambda: items.insert_one(long)) and has_index()


def writes_under_way_obey_a_new_validator(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1", "--metadata", "1", secured=False)
    cluster.restart_with("shard", "--test-sync-delay=50ms")
    shop = cluster.mongo().shop
    shop.items.insert_one({"_id": 1, "price": 0})

    def lower_until_refused() -> Any:
        while not (error := refusal(lambda: shop.items.update_many({}, {"$inc": {"price": -1}}))):
            pass
        return error.code

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        writers = [pool.submit(lower_until_refused) for _ in range(8)]
        wait_until(lambda: bool(shop.items.find_one()["price"] < -8), "the writers queue up")
        shop.command("collMod", "items", validator=PRICED)
        seen = shop.items.find_one()
        assert [writer.result() for writer in writers] == [121] * 8
    assert shop.items.find_one() == seen
