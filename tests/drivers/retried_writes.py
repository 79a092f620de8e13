"""Retryable writes through two proxies, of which one is killed.

Each write would give another answer or leave other data if it were applied twice.

The client is PyMongo. The Node.js driver 7.10 does not retry a write whose connection breaks after it has cleared the pool,
so it reports errors when any server dies with several writes in flight.
"""
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from threading import Event
from typing import Any

from pymongo import MongoClient
from pymongo.monitoring import CommandListener

from cluster import Cluster, wait_until

WORKERS = 16
COMMANDS = ("findAndModify", "update", "insert", "delete")


class Observer(CommandListener):  # type: ignore[misc]
    """Notes the answers of one proxy, and the commands that repeat a txnNumber of their session."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.answers = 0
        self.resent: list[str] = []
        self._sent: set[tuple[bytes, int]] = set()

    def started(self, event: Any) -> None:
        write = (event.command["lsid"]["id"], event.command["txnNumber"]) if "txnNumber" in event.command else None
        if write in self._sent:
            self.resent.append(event.command_name)
        elif write:
            self._sent.add(write)

    def succeeded(self, event: Any) -> None:
        self.answers += event.connection_id[1] == self.port

    def failed(self, event: Any) -> None:
        """An error that the driver does not retry reaches the worker."""


def work(db: Any, worker: int, tickets: list[int], stop: Event) -> None:
    while not stop.is_set():
        ticket = db.counters.find_one_and_update({"_id": "tickets"}, {"$inc": {"n": 1}})["n"]
        tickets.append(ticket)
        assert db.users.update_one({"ticket": ticket}, {"$inc": {"visits": 1}}, upsert=True).upserted_id is not None
        db.orders.insert_many({"customer": worker + i} for i in (0, 0, 1, 2))
        assert db.orders.delete_one({"customer": worker}).deleted_count == 1


def kill_proxy_under_writes(cluster: Cluster, uri: str, tickets: list[int]) -> list[str]:
    """Returns the names of the commands that the driver has sent again."""
    observer = Observer(int((cluster.directory / "p1/mongo-endpoint").read_text().split(":")[1]))
    stop = Event()
    # The driver is to use both proxies, even if one is slower.
    with MongoClient(uri, event_listeners=[observer], localThresholdMS=60000) as client, ThreadPoolExecutor(WORKERS) as pool:
        workers = [pool.submit(work, client.app, worker, tickets, stop) for worker in range(WORKERS)]
        try:
            wait_until(lambda: observer.answers > 10 * WORKERS or any(worker.done() for worker in workers), "p1 answers")
            cluster.run("cluster", "kill", "p1")
        finally:
            stop.set()
        for worker in workers:
            worker.result()
    return observer.resent


def applies_writes_once_when_proxy_is_killed(cluster: Cluster) -> None:
    uri = cluster.start(proxies=2)
    cluster.run("collection", "create", "app.orders", "--shard-key", '{"customer": "hashed"}')
    cluster.run("collection", "create", "app.counters")
    db = MongoClient((cluster.directory / "p2/mongo-endpoint").read_text().strip()).app
    db.counters.insert_one({"_id": "tickets", "n": 0})
    db.users.create_index("ticket", unique=True)
    tickets: list[int] = []
    resent: Counter[str] = Counter()
    # A kill can miss a kind of write, so go on until the driver has sent each kind again several times.
    while min(resent[command] for command in COMMANDS) < 5:
        resent.update(kill_proxy_under_writes(cluster, uri, tickets))
        print("killed p1; sent again so far:", dict(resent), flush=True)
        cluster.run("cluster", "restart", "p1")
    assert sorted(tickets) == list(range(db.counters.find_one()["n"]))
    assert [user["visits"] for user in db.users.find()] == [1] * len(tickets)
    assert db.orders.count_documents({}) == 3 * len(tickets)
