"""A shard dies while a commit over several shards is open."""
import json
import statistics
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pymongo.errors import ExecutionTimeout, OperationFailure

from site_of_test import Cluster, Site, wait_until

LIVING = {"_id": {"$lt": 20}}  # s3 has the rest


def _spread(cluster: Cluster, accounts: Any) -> None:
    cluster.run("balancer", "off")
    accounts.insert_many([{"_id": number, "branch": number % 2, "balance": 100} for number in range(30)])
    cluster.run("collection", "spread", accounts.full_name)
    for border in 10, 20:
        cluster.run("chunk", "split", accounts.full_name, "--at", json.dumps({"_id": border}))
    for number, listed in enumerate(cluster.ask("chunk", "list", accounts.full_name)["chunks"]):
        if listed["chunk"]["shard"] != f"s{number + 1}":
            cluster.run("chunk", "move", accounts.full_name, "--key", json.dumps({"_id": 10 * number}), "--to", f"s{number + 1}", "--wait")


def _waits(accounts: Any, query: Any) -> bool:
    try:
        list(accounts.find(query, max_time_ms=500))
    except OperationFailure as error:
        assert isinstance(error, ExecutionTimeout), error
        return True
    return False


def _seconds(read: Callable[[], object], right: object) -> float:
    began = time.monotonic()
    assert read() == right
    return time.monotonic() - began


def reads_of_other_documents_do_not_wait(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", "--replicas", "1", "--proxies", "2", secured=False)
    payer, accounts = cluster.mongo(proxy="p1"), cluster.mongo(proxy="p2", retryReads=False).bank.accounts
    _spread(cluster, accounts)
    odd, even = LIVING | {"branch": 1}, LIVING | {"branch": 0}
    total = [{"$match": odd}, {"$group": {"_id": None, "sum": {"$sum": "$balance"}}}]
    reads: list[tuple[Callable[[], object], object]] = [
        (lambda: len(list(accounts.find(odd))), 10),
        (lambda: len(list(accounts.find(odd, sort=[("balance", 1)], batch_size=3))), 10),
        (lambda: accounts.count_documents(odd), 10),
        (lambda: accounts.distinct("branch", odd), [1]),
        (lambda: next(accounts.aggregate(total))["sum"], 1000),
        (lambda: accounts.find_one({"_id": 2})["balance"], 100)]

    def medians() -> list[float]:
        return [statistics.median(_seconds(read, right) for _ in range(9)) for read, right in reads]

    before = medians()
    session = payer.start_session()
    session.start_transaction()
    for number, amount in (20, -2), (0, 1), (10, 1):  # the shard of the first one decides
        payer.bank.accounts.update_one({"_id": number}, {"$inc": {"balance": amount}}, session=session)
    cluster.run("cluster", "pause", "s3-a")
    with ThreadPoolExecutor(1) as pool:
        pool.submit(session.commit_transaction)
        for shard in {"$lt": 10}, {"$gte": 10, "$lt": 20}:
            wait_until(lambda: _waits(accounts, {"_id": shard, "branch": 0}), "the commit is prepared")
        cluster.run("cluster", "kill", "s3-a")
        during = medians()
        assert all(now < 10 * then + 0.1 for now, then in zip(during, before)), (during, before)
        assert _waits(accounts, even), "the commit is no longer open"
        cluster.run("cluster", "restart", "s3-a")
    assert sum(account["balance"] for account in accounts.find()) == 3000
