"""Writes to a spread collection that do not name `_id`: single ones by any filter, and bulks by unique values."""
import base64
import itertools
import os
import random
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import bson
from bson import Int64

from grpc_client import GrpcClient
from site_of_test import Cluster, Site
from spread_of_test import IDS, meanwhile, syncs_of, three_parts


def are_plain_writes(site: Site) -> None:
    cluster, app = three_parts(site)
    app.t.insert_many({"_id": n, "state": "new", "at": n * 7 % IDS} for n in range(IDS))
    assert syncs_of(cluster, lambda: [app.t.find_one_and_delete({"state": "none"}) for _ in range(200)]) < 50

    with app.client.start_session() as session, session.start_transaction():
        app.t.update_one({"_id": 1}, {"$set": {"locked": True}}, session=session)
        assert app.t.find_one_and_update({"at": 7}, {"$setOnInsert": {"n": 0}}, upsert=True, maxTimeMS=5000)["_id"] == 1

    def work(worker: int) -> list[int]:
        jobs = cluster.mongo(proxy=f"p{worker % 2 + 1}").app.t
        taken = (jobs.find_one_and_update({"state": "new", "at": {"$lt": IDS + turn}}, {"$set": {"state": "taken"}}, sort=[("at", 1)])
                 for turn in itertools.count())
        return [job["at"] for job in itertools.takewhile(bool, taken)]

    with ThreadPoolExecutor(16) as pool:
        taken = list(pool.map(work, range(16)))
    assert sorted(itertools.chain(*taken)) == list(range(IDS)) and all(one == sorted(one) for one in taken), taken


def pass_a_split_that_their_proxy_does_not_know(site: Site) -> None:
    cluster, app = three_parts(site)
    app.t.insert_many({"_id": n, "state": "new", "at": -n} for n in range(IDS))
    proxy = cluster.processes["p1"]["pid"]
    site.ends.callback(os.kill, proxy, signal.SIGCONT)
    os.kill(proxy, signal.SIGSTOP)
    cluster.run("cluster", "restart", "m1")
    site.run("chunk", "split", "app.t", "--at", f'{{"_id": {IDS - 10}}}', "--proxy", cluster.processes["p2"]["endpoint"])
    cluster.run("cluster", "kill", "m1")
    os.kill(proxy, signal.SIGCONT)
    taken = app.t.find_one_and_update({"state": "new"}, {"$set": {"state": "taken"}}, sort=[("at", 1)], maxTimeMS=20_000)
    assert taken["_id"] == IDS - 1


def two_attempts_change_one_document(site: Site) -> None:
    """Both proxies get each write at once, while its first match keeps changing and the shards lose their memory."""
    cluster, app = three_parts(site, "ticket", replicas=3)
    app.t.insert_many({"_id": n, "state": "new", "at": 0} for n in range(0, IDS, 10))
    clients = [cluster.mongo(proxy=name) for name in ("p1", "p2")]
    sessions = [client.start_session() for client in clients]
    sessions[1].session_id.update(sessions[0].session_id)
    rng, times = random.Random(1), itertools.count(1)

    def promote() -> None:
        app.t.update_one({"_id": rng.randrange(0, IDS, 10)}, {"$set": {"at": -next(times), "state": rng.choice(["new", "due"])}})
        app.t.update_many({"state": "due"}, {"$set": {"state": "new"}})

    def send(proxy: int, number: int) -> Any:
        mark = {"$push": {"writes": number}}
        of_one_chunk = {"state": "new", "_id": {"$gte": 0, "$lt": IDS // 4}}
        write = [{"query": {"state": "new"}, "sort": {"at": 1}, "update": mark},
                 {"query": of_one_chunk, "sort": {"at": 1}, "update": mark},
                 {"query": of_one_chunk, "sort": {"at": 1}, "update": {**mark, "$set": {"ticket": number}}},
                 {"query": {"state": "new"}, "update": mark},
                 {"query": {"state": "new"}, "sort": {"at": 1}, "update": {**mark, "$set": {"ticket": number}}},
                 {"query": {"state": "due"}, "update": mark, "upsert": True}][number % 6]
        command = {"findAndModify": "t", **write, "fields": {"_id": 1}, "new": True, "txnNumber": Int64(number)}
        return clients[proxy].app.command(command, session=sessions[proxy])["value"]["_id"]

    answers = {}
    with meanwhile(promote, lambda: cluster.move("app.t")), ThreadPoolExecutor(2) as pool:
        for number in range(1, 601):
            first, second = pool.map(send, (0, 1), (number, number))
            assert first == second, (number, first, second)
            answers[number] = first
    stored = sorted((number, one["_id"]) for one in app.t.find() for number in one.get("writes", []))
    assert stored == list(answers.items())


def grpc_retries_change_one_document(site: Site) -> None:
    """Both proxies get each write at once, in a sharded collection, while a match in an earlier chunk comes and goes."""
    cluster = Cluster(site, "--shards", "2", "--proxies", "2", secured=False)
    cluster.run("collection", "create", "app.t", "--shard-key", '{"_id": 1}', "--split-at", '{"_id": 5}')
    jobs = cluster.mongo().app.t
    jobs.insert_many([{"_id": 1, "due": 0}, {"_id": 9, "due": 1}])
    clients = [GrpcClient(site, cluster.processes[name]["endpoint"], secured=False) for name in ("p1", "p2")]
    session, flips = base64.b64encode(os.urandom(16)).decode(), itertools.cycle((1, 0))

    def send(client: GrpcClient, number: int) -> None:
        parts = {"filter": {"due": 1}, "update": {"$push": {"writes": number}}}
        client.call("Documents/Update", {"collection": "app.t", "retry": {"session": session, "statement": number},
                                         **{name: base64.b64encode(bson.encode(part)).decode() for name, part in parts.items()}})

    with meanwhile(lambda: jobs.update_one({"_id": 1}, {"$set": {"due": next(flips)}})), ThreadPoolExecutor(2) as pool:
        for number in range(300):
            list(pool.map(send, clients, (number, number)))
    assert sorted(number for job in jobs.find() for number in job.get("writes", [])) == list(range(300))


def _random_bulk(rng: random.Random, ids: Iterator[float]) -> dict[str, Any]:
    def named() -> dict[str, Any]:
        return {"sku": rng.randrange(60), **({"n": {"$lt": 3}} if rng.random() < 0.05 else {})}

    def other_values() -> dict[str, Any]:
        return {rng.choice(["sku", "code"]): rng.randrange(60)} if rng.random() < 0.1 else {}

    def update(upserts: bool) -> dict[str, Any]:
        change = {"$inc": {"n": rng.randrange(2)}, "$set": {"seen": True, **other_values()}, "$setOnInsert": {"_id": next(ids)}}
        return {"q": named(), "u": change, "upsert": upserts and rng.random() < 0.9}

    size, kind = rng.randrange(2, 20), rng.randrange(5)
    bulk: dict[str, Any]
    if kind == 0:
        bulk = {"delete": "", "deletes": [{"q": named(), "limit": 1} for _ in range(size)]}
    elif kind == 1:
        bulk = {"insert": "", "documents": [{"_id": next(ids), "sku": rng.randrange(60), **other_values()} for _ in range(size)]}
    else:
        bulk = {"update": "", "updates": [update(kind > 2) for _ in range(size)]}
    return {**bulk, "ordered": rng.random() < 0.5}


def bulks_by_value_answer_as_unsharded(site: Site) -> None:
    _, app = three_parts(site, "sku", "code")
    rng = random.Random(2)
    ids = (rng.randrange(IDS) + turn / 4096 for turn in itertools.count())
    numbers = itertools.count(1)
    session = site.ends.enter_context(app.client.start_session())

    def run(bulk: dict[str, Any], collection: str, number: int) -> Any:
        reply = app.command({**bulk, next(iter(bulk)): collection, "txnNumber": Int64(number)}, session=session)
        errors = [(one["index"], one["code"]) for one in reply.get("writeErrors", [])]
        return reply["n"], reply.get("nModified"), reply.get("upserted"), errors

    for _ in range(300):
        bulk = _random_bulk(rng, ids)
        expected = run(bulk, "plain", next(numbers))
        number = next(numbers)
        assert run(bulk, "t", number) == expected, bulk
        # A repetition tries the statements again that have failed or have found nothing.
        statements = next(value for value in bulk.values() if isinstance(value, list))
        if expected[0] == len(statements):
            assert run(bulk, "t", number) == expected, bulk
        assert list(app.t.find().sort("_id")) == list(app.plain.find().sort("_id")), bulk


def bulks_by_value_need_few_syncs(site: Site) -> None:
    cluster, app = three_parts(site, "sku")
    app.t.insert_many({"_id": n, "sku": n} for n in range(IDS))
    upserts = [{"q": {"sku": n * 2}, "u": {"$set": {"price": 1}, "$currentDate": {"at": True}}, "upsert": True} for n in range(IDS)]
    bulks: list[tuple[dict[str, Any], int]] = [
        ({"insert": "t", "documents": [{"sku": -1 - n if n % 10 else n} for n in range(IDS)]}, IDS * 9 // 10),
        ({"update": "t", "updates": upserts}, IDS),
        ({"delete": "t", "deletes": [{"q": {"sku": n * 3}, "limit": 1} for n in range(IDS)]}, IDS // 2),
        ({"update": "t", "updates": upserts}, IDS)]
    for ordered, (bulk, changed) in zip(itertools.cycle((False, True)), bulks):
        replies = []
        syncs = syncs_of(cluster, lambda: replies.append(app.command({**bulk, "ordered": ordered})))
        assert replies[0]["n"] == changed and syncs < IDS / 5, (next(iter(bulk)), replies[0]["n"], syncs)
    cluster.run("verify", "app.t")
