"""Transactions and causal reads see what was acknowledged before them, and operationTime names the write."""
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from pymongo import UpdateOne
from pymongo.read_concern import ReadConcern

from site_of_test import Cluster, Site

ADD = {"$inc": {"n": 1}}


def _place(cluster: Cluster, **shards: str) -> None:
    """Makes collections of the database shop on these shards."""
    cluster.run("balancer", "off")
    client = cluster.mongo()
    for name, shard in shards.items():
        client.shop[name].insert_one({"_id": "first", "n": 0})
        if cluster.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"]["shard"] != shard:
            client.admin.command("moveCollection", f"shop.{name}", toShard=shard)


def transactions_see_writes_of_faster_clocks(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", "--replicas", "1", "--proxies", "2", secured=False)
    _place(cluster, accounts="s1", limits="s2")
    cluster.restart_one_with("s2-a", "--test-clock-offset=200ms")
    writer, payer = (cluster.mongo(proxy=proxy) for proxy in ("p1", "p2"))

    def pay(session: Any) -> int:
        payer.shop.accounts.update_one({}, ADD, session=session)
        return int(payer.shop.limits.find_one(session=session)["n"])

    for limit in range(60):
        if limit == 30:
            cluster.run("cluster", "kill", "s3-a")  # which no transaction needs
        writer.shop.limits.update_one({}, {"$set": {"n": limit}})
        with payer.start_session() as session:
            assert session.with_transaction(pay) == limit


def reads_see_no_half_commit(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", "--proxies", "2", secured=False)
    _place(cluster, orders="s1", items="s2")
    seller, worker = (cluster.mongo(proxy=proxy) for proxy in ("p1", "p2"))
    linearizable = worker.shop.items.with_options(read_concern=ReadConcern("linearizable"))

    def sell(number: int) -> None:
        def both(session: Any) -> None:
            seller.shop.orders.insert_one({"_id": number}, session=session)
            seller.shop.items.delete_many({}, session=session)
            seller.shop.items.insert_one({"_id": number, "order": number}, session=session)

        with seller.start_session() as session:
            session.with_transaction(both)

    with ThreadPoolExecutor(1) as pool:
        for number in range(200):
            sold = pool.submit(sell, number)
            with worker.start_session() as session:
                while not worker.shop.orders.find_one({"_id": number}, session=session):
                    assert not sold.done() or not sold.exception()
                match number % 4:
                    case 0:
                        assert worker.shop.items.find_one({"_id": number}, session=session)
                    case 1:
                        assert worker.shop.items.count_documents({"order": number}, session=session) == 1
                    case 2:
                        assert not list(worker.shop.items.find({"order": number - 1}, session=session))
                    case _:
                        assert linearizable.find_one({"order": number})
            sold.result()


def operation_time_joins_reads_and_streams(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    _place(cluster, orders="s1", noise="s2")
    client = cluster.mongo()
    orders = client.shop.orders
    stopped = False

    def insert_until_stopped(collection: Any) -> None:
        while not stopped:
            collection.insert_one({})

    def in_transaction(session: Any) -> None:
        session.with_transaction(lambda inside: [one.update_one({"_id": "first"}, ADD, session=inside)
                                                 for one in (client.shop.noise, orders)])

    writes: list[Callable[[Any], Any]] = [
        lambda session: orders.update_one({"_id": "first"}, ADD, session=session), in_transaction,
        lambda session: orders.update_many({"_id": {"$in": ["first"]}}, ADD, session=session),
        lambda session: orders.bulk_write([UpdateOne({"n": {"$gte": 0}}, ADD)], session=session)]
    times, copies = [], []
    with orders.watch() as stream, ThreadPoolExecutor(4) as pool:
        running = [pool.submit(insert_until_stopped, collection) for collection in (orders, orders, orders, client.shop.noise)]
        try:
            for write in writes * 15:
                with client.start_session() as session:
                    write(session)
                    times.append(session.operation_time)
                with client.start_session() as session:
                    start = client.admin.command("ping", session=session)["operationTime"]
                    copies.append((start, {one["_id"] for one in orders.find(session=session, batch_size=10**6)}))
        finally:
            stopped = True
        for one in running:
            one.result()
        orders.delete_one({"_id": "first"})
        events = []
        while (event := next(stream))["operationType"] != "delete":
            events.append(event)
    assert [event["clusterTime"] for event in events if event["operationType"] == "update"] == times
    for start, copy in copies:
        assert {event["documentKey"]["_id"] for event in events if event["clusterTime"] <= start} <= copy
