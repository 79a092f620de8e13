"""Applications that do not know the shard key. TEST_JOBS in the environment sets the length of the queue."""
import itertools
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pymongo
from bson import Int64
from pymongo.errors import PyMongoError

from compatibility import Both, comparable
from rights import expect_code
from schemas import insert, update
from site_of_test import Cluster, Site, wait_until

WRITES = [
    insert("t", {"_id": 1, "k": 1, "a": 1}, {"_id": 2, "a": 2}, {"_id": 3, "k": 3, "a": 3}), update("t", {"a": 1}, {"$inc": {"n": 1}}),
    update("t", {"a": 2}, {"a": 2, "n": 5}), update("t", {"a": 4}, {"$set": {"k": 4, "_id": 4}}, upsert=True),
    update("t", {"_id": 5}, {"a": 5}, upsert=True), update("t", {"_id": 4}, {"$inc": {"n": 1}}, upsert=True),
    update("t", {"a": 2}, {"$set": {"k": 2}}), update("t", {"k": 3}, {"$unset": {"k": 1}}), update("t", {"a": 1}, {"$push": {"n": 1}}),
    update("t", {"a": 99}, {"$inc": {"n": 1}}), update("t", {"a": 99, "_id": 5}, {"$inc": {"n": 1}}, upsert=True),
    {"findAndModify": "t", "sort": {"a": -1}, "update": {"$inc": {"a": -9}}, "new": True},
    {"findAndModify": "t", "query": {"a": 6}, "update": {"$set": {"_id": 6, "k": 6}}, "upsert": True, "new": True, "fields": {"k": 0}},
    {"findAndModify": "t", "query": {"_id": 7}, "update": {"a": 7}, "upsert": True},
    update("t", {"_id": 6}, {"$inc": {"k": 1}}), update("t", {"_id": 6, "a": 6}, {"$inc": {"k": 1, "a": 10}}),
    {"findAndModify": "t", "query": {"_id": 6}, "update": {"$inc": {"k": 1}}},
    {"findAndModify": "t", "query": {"a": 99}, "remove": True}, {"findAndModify": "t", "sort": {"a": 1}, "remove": True},
    {"delete": "t", "deletes": [{"q": {"a": 1}, "limit": 1}, {"q": {"a": 7}, "limit": 1}]}]


def writes_without_the_key_like_mongodb(site: Site) -> None:
    """The collection of MongoDB is not sharded. Terrane gets each write twice."""
    both = Both(site)
    ours, theirs = both.clients
    ours.admin.command("shardCollection", "shop.t", key={"k": "hashed"})
    with ours.start_session() as session:
        for number, write in enumerate(WRITES):
            expected = theirs.shop.command(write)
            for _ in range(2):
                both.compare(write, ours.shop.command({**write, "txnNumber": Int64(number + 1)}, session=session), expected)
            both.aggregate(collection="t")
    both.run(update("t", {"a": 8}, {"$set": {"_id": 8}}, upsert=True, multi=True))
    both.aggregate({"$match": {"k": None}}, collection="t")
    both.run({"collMod": "t", "validator": {"a": 8}, "validationLevel": "moderate"})
    site.ends.enter_context(ours.start_session())  # the driver does not know the numbers that this one has used
    for client in both.clients:  # only the second document is valid, and must stay so
        client.shop.t.update_one({"_id": 6}, {"$set": {"k": 60, "a": 9}})
        expect_code(121, lambda: client.shop.t.update_one({"_id": 8}, {"$set": {"k": 60, "a": 9}}))
    both.aggregate(collection="t")
    both.finish()


def two_proxies(cluster: Cluster) -> list[str]:
    return [cluster.processes[name]["mongo_endpoint"] for name in ("p1", "p2")]


def repeated_writes_choose_one_document(site: Site) -> None:
    cluster = Cluster(site, "--proxies", "2", secured=False)
    clients = [site.ends.enter_context(pymongo.MongoClient(address)) for address in two_proxies(cluster)]
    shop = clients[0].shop
    clients[0].admin.command("shardCollection", "shop.t", key={"k": "hashed"})
    shop.t.insert_many({"k": n, "j": 0, "n": 0} for n in range(200))
    sessions = [client.start_session() for client in clients]
    sessions[1].session_id.update(sessions[0].session_id)

    def send(proxy: int, number: int, write: Any) -> Any:
        reply = clients[proxy].shop.command({**write, "txnNumber": Int64(number)}, session=sessions[proxy])
        assert "writeErrors" not in reply, reply
        return reply.get("value", reply.get("n"))

    with ThreadPoolExecutor() as pool:
        for number in range(2, 42):  # the insert has used the number 1 of this session
            # With opposite orders, the two attempts are sure to choose two documents.
            writes = [{"findAndModify": "t", "query": {"n": 0}, "sort": {"k": way}, "update": {"$inc": {"n": 1}}} for way in (1, -1)]
            first, second = pool.map(send, (0, 1), (number, number), writes)
            assert first == second
    assert shop.t.count_documents({"n": 1}) == 40
    assert send(0, 50, update("t", {"n": {"$gte": 7}}, {"$inc": {"n": 1}})) == 0
    shop.t.insert_one({"n": 7})
    # As in MongoDB, a statement that has changed nothing runs again, but takes effect only once.
    assert [send(proxy, 50, update("t", {"n": {"$gte": 7}}, {"$inc": {"n": 1}})) for proxy in (1, 0)] == [1, 1]
    assert shop.t.count_documents({"n": 8}) == 1
    # The second filter names the new key.
    for number, key, write in ((60, "_id", {"delete": "t", "deletes": [{"q": {"n": 0}, "limit": 1}]}),
                               (61, "j", update("t", {"j": 0, "n": 0}, {"$inc": {"n": 1}}))):
        assert send(0, number, write) == 1
        cluster.move("shop.t")
        assert send(1, number, write) == 1
        clients[0].admin.command("reshardCollection", "shop.t", key={key: "hashed"})
        assert send(1, number, write) == 1
    assert shop.t.count_documents({"n": 0}) == 158


def repeats_follow_their_outcomes(site: Site) -> None:
    """The outcome of a write without the key lies in any chunk, and moves with it."""
    cluster = Cluster(site, secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.t", "--shard-key", '{"k": 1}', "--split-at", '{"k": 5}')
    client = cluster.mongo()
    client.shop.t.insert_many({"_id": k, "k": k, "n": 0} for k in (1, 2, 3, 4, 7))
    writes = [update("t", {"n": 9}, {"$inc": {"n": 1}}), update("t", {"n": 0}, {"$inc": {"n": 1}}), update("t", {"n": 0}, {"k": 2}),
              {"delete": "t", "deletes": [{"q": {"n": 0}, "limit": 1}]}, {"findAndModify": "t", "query": {"n": 0}, "remove": True},
              update("t", {"_id": 7}, {"$inc": {"k": 1}})]
    sessions = [site.ends.enter_context(client.start_session()) for _ in writes]

    def answers() -> list[Any]:
        return [comparable(client.shop.command({**write, "txnNumber": Int64(99)}, session=one)) for write, one in zip(writes, sessions)]

    with client.shop.t.watch() as stream:
        first = answers()
        events = [next(stream)["operationType"] for _ in range(4)]
    for chunk in 1, 0, 1:
        cluster.move("shop.t", chunk)
        assert answers() == first, answers()
    assert events == ["update", "replace", "delete", "delete"], events
    assert list(client.shop.t.find()) == [{"_id": 1, "k": 1, "n": 1}, {"_id": 2, "k": 2}, {"_id": 7, "k": 8, "n": 0}]


def workers_take_each_job_once(site: Site) -> None:
    count = int(os.environ.get("TEST_JOBS", "600"))
    cluster = Cluster(site, "--proxies", "2", "--replicas", "3", secured=False)
    client = site.ends.enter_context(pymongo.MongoClient(two_proxies(cluster)))
    client.admin.command("shardCollection", "shop.jobs", key={"k": "hashed"})
    jobs = client.shop.jobs
    jobs.create_index([("state", 1), ("due", 1)])
    jobs.insert_many(({"_id": n, "k": n, "due": n, "state": "new"} for n in range(count)), ordered=False)
    taken: list[int] = []

    def work() -> None:
        while job := jobs.find_one_and_update({"state": "new"}, {"$set": {"state": "taken"}, "$inc": {"takes": 1}}, sort=[("due", 1)]):
            taken.append(job["_id"])

    began, kills = time.monotonic(), 0
    with ThreadPoolExecutor(16) as pool:
        workers = [pool.submit(work) for _ in range(16)]
        for name in itertools.cycle(("p1", "s1-a", "s2-a", "p2", "s1-b", "s2-b", "m1", "s1-c", "s2-c")):
            # A driver repeats a write only once, so each kill waits for progress.
            goal = len(taken) + 100
            wait_until(lambda: len(taken) >= goal or all(worker.done() for worker in workers), "the workers take jobs")
            if any(worker.done() for worker in workers):
                break
            cluster.run("cluster", "kill", name)
            cluster.run("cluster", "restart", name)
            kills += 1
            wait_until(cluster.is_healthy, "the cluster is healthy")
            cluster.move("shop.jobs", kills % 8)
        for worker in workers:
            worker.result()
    print(f"{count} jobs in {time.monotonic() - began:.0f} s, with {kills} kills and moves")
    assert sorted(taken) == list(range(count)) and jobs.count_documents({"takes": 1}) == count


def slow_transactions_get_through(site: Site) -> None:
    """Also if the busy document is not on the shard of the first statement."""
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.t", "--shard-key", '{"_id": 1}', "--split-at", '{"_id": 1}')
    client = cluster.mongo()
    client.shop.t.insert_many([{"_id": 0}, {"_id": 1}])
    ended = threading.Event()

    def disturb() -> None:
        while not ended.wait(0.05):
            client.shop.t.update_one({"_id": 1}, {"$inc": {"plain": 1}})

    def commits(session: Any, first: int) -> bool:
        try:
            with session.start_transaction():
                client.shop.t.find_one(first, session=session)
                time.sleep(0.3)  # the work of the application
                client.shop.t.update_one({"_id": 1}, {"$inc": {"slow": 1}}, session=session)
        except PyMongoError as error:
            assert error.has_error_label("TransientTransactionError"), error
            return False
        return True

    with ThreadPoolExecutor() as pool, client.start_session() as session:
        writer = pool.submit(disturb)
        try:
            for first in 1, 0:
                assert any(commits(session, first) for _ in range(6))
        finally:
            ended.set()
        writer.result()
    assert client.shop.t.find_one(1)["slow"] == 2


def writes_get_through_on_either_shard(site: Site) -> None:
    """Others keep changing the document. Its shard is not always the first that the search asks."""
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.t", "--shard-key", '{"k": 1}', "--split-at", '{"k": 0}')
    busy = cluster.mongo().shop.t
    busy.insert_one({"_id": 1, "k": 1, "n": 0})
    ended = threading.Event()

    def disturb() -> int:
        count = 0
        while not ended.is_set():
            count += busy.update_one({"_id": 1}, {"$inc": {"n": 1}}).modified_count
        return count

    with ThreadPoolExecutor(5) as pool:
        writers = [pool.submit(disturb) for _ in range(4)]
        try:
            wait_until(lambda: bool(busy.find_one()["n"]), "the first write")
            for key in -1, 2, -2, 3, -3:
                assert pool.submit(busy.update_one, {"_id": 1}, {"$set": {"k": key}}).result(timeout=20).modified_count == 1
        finally:
            ended.set()
    assert list(busy.find()) == [{"_id": 1, "k": -3, "n": sum(writer.result() for writer in writers)}]
