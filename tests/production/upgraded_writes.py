"""Three nodes go from the previous release to this one, one after the other, under every kind of write."""
import concurrent.futures
import threading
from collections.abc import Callable
from typing import Any

from pymongo import DeleteOne, InsertOne, ReplaceOne, UpdateOne

import releases
from nodes_of_test import driver, three_nodes
from site_of_test import Site, wait_until

ANY_CASE = {"locale": "en", "strength": 2}
COUNTERS = range(12)


def _change_one_document(orders: Any, n: int) -> None:
    """`n` counts the rounds from 1, so a lost or repeated write shows in an answer."""
    key = {"_id": "one", "k": "one"}
    assert orders.find_one_and_update(key, {"$inc": {"n": 1}}, upsert=True, return_document=True)["n"] == n
    assert orders.update_one({"_id": "one", "n": n}, [{"$set": {"seen": "$n"}}]).modified_count == 1
    assert orders.update_one({"seen": n}, {"$set": {"tags": ["a", "B"], "pad": "." * 2000}}).matched_count == 1
    changed = orders.find_one_and_update(key | {"tags": "b"}, {"$set": {"tags.$[x]": n}}, array_filters=[{"x": "b"}],
                                         collation=ANY_CASE, return_document=True)
    assert changed["tags"] == ["a", n], changed
    orders.insert_one({"_id": "short", "k": n, "job": n})
    assert orders.update_one({"_id": "short", "k": n}, {"$set": {"k": -n}}).modified_count == 1
    assert orders.replace_one({"_id": "short", "k": -n}, {"k": -n, "job": -n}).modified_count == 1
    assert orders.find_one_and_delete({"job": {"$exists": True}}, sort=[("job", 1)])["job"] == -n


def _change_in_bulks(orders: Any, n: int) -> None:
    for ordered in True, False:
        counted = 2 * n - ordered
        done = orders.bulk_write([UpdateOne({"_id": i, "k": i, "n": counted - 1}, {"$inc": {"n": 1}}) for i in COUNTERS], ordered=ordered)
        assert done.modified_count == len(COUNTERS), done.bulk_api_result
        keys = [{"_id": f"b{i}", "k": i} for i in range(8)]
        orders.insert_many(keys, ordered=ordered)
        more = {"_id": "more", "k": 1}
        done = orders.bulk_write([InsertOne(more), ReplaceOne(keys[0], keys[0] | {"x": 1}), *map(DeleteOne, [*keys, more])],
                                 ordered=ordered)
        assert (done.modified_count, done.deleted_count, done.inserted_count) == (1, 9, 1), done.bulk_api_result


def _change_in_a_transaction(orders: Any, n: int) -> None:
    def count(session: Any) -> None:
        for i in range(4):
            assert orders.find_one_and_update({"_id": f"t{i}", "k": i}, {"$inc": {"t": 1}}, upsert=True, return_document=True,
                                              session=session)["t"] == n
        assert orders.update_many({"t": n}, {"$set": {"all": n}}, session=session).modified_count == 4

    with orders.database.client.start_session() as session:
        session.with_transaction(count)


def _change_many(orders: Any, n: int) -> None:
    orders.insert_many({"_id": f"m{i}", "k": i, "many": n} for i in range(10))
    assert orders.update_many({"many": n}, {"$inc": {"many": 1}}).modified_count == 10
    assert orders.delete_many({"many": n + 1}).deleted_count == 10


def outlast_a_rolling_upgrade(site: Site, release: str) -> None:
    new = site.terrane
    site.terrane = releases.command_of(site, release)
    nodes = three_nodes(site)
    nodes[0].run("collection", "create", "shop.orders", "--shard-key", '{"k": "hashed"}', "--chunks", "4")
    site.terrane = new
    orders = driver(site, *nodes, heartbeatFrequencyMS=500, localThresholdMS=1000).shop.orders
    orders.insert_many({"_id": i, "k": i, "n": 0} for i in COUNTERS)
    retryable = (_change_one_document, _change_in_bulks, _change_in_a_transaction)
    rounds: dict[Callable[[Any, int], None], int] = dict.fromkeys((*retryable, _change_many), 0)
    stop = threading.Event()

    def run(write: Callable[[Any, int], None]) -> None:
        rounds[write] += 1
        write(orders, rounds[write])

    def repeat(write: Callable[[Any, int], None]) -> None:
        while not stop.wait(0.01):
            run(write)

    def await_rounds() -> None:
        """No driver repeats a change of many documents, so these run only while no proxy stops."""
        for _ in range(5):
            run(_change_many)
        for write, writer in zip(retryable, writers):
            goal = rounds[write] + 5
            wait_until(lambda: writer.result() if writer.done() else rounds[write] >= goal, f"more rounds of {write.__name__}")

    with concurrent.futures.ThreadPoolExecutor(len(retryable)) as threads:
        writers = [threads.submit(repeat, write) for write in retryable]
        try:
            for node in nodes:
                await_rounds()
                node.process.terminate()
                node.process.wait()
                node.start().await_voters(3)
            await_rounds()
            wait_until(lambda: not site.attempt("upgrade", "finish", "--proxy", nodes[0].address).returncode, "all have told their level")
            await_rounds()
        finally:
            stop.set()
        for writer in writers:
            writer.result()
    assert orders.count_documents({}) == len(COUNTERS) + 5
    wait_until(lambda: "all replicas are equal" in site.attempt("verify", "shop.orders", "--proxy", nodes[0].address).stdout,
               "the replicas are equal")
    print("rounds:", ", ".join(f"{write.__name__} {count}" for write, count in rounds.items()))
