"""Change streams that wait are told of their events, and concern only the shards that have their collections."""
import concurrent.futures
import statistics
import time
from typing import Any

from site_of_test import Cluster, Site, wait_until

# A stream that nobody tells of a change finds it within a second.
LONG_WAIT_MS = 20_000
WELL_BELOW_A_SECOND = 0.25


def _on(cluster: Cluster, shard: str, name: str) -> Any:
    client = cluster.mongo()
    client.shop[name].insert_one({"_id": "first"})
    if cluster.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"]["shard"] != shard:
        client.admin.command("moveCollection", f"shop.{name}", toShard=shard)
    return client.shop[name]


def _await_progress(stream: Any, seconds: int = 1) -> None:
    """The resume token, which begins with 82 and its second, advances without an event."""
    def second() -> int:
        assert stream.try_next() is None
        return int(stream.resume_token["_data"][2:10], 16)

    until = second() + seconds
    wait_until(lambda: second() >= until, "a later resume token")


def need_only_their_shards(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", secured=False)
    cluster.run("balancer", "off")  # it would bring the two collections together
    orders, _ = _on(cluster, "s1", "orders"), _on(cluster, "s2", "other")
    with orders.watch(max_await_time_ms=50) as stream:
        _await_progress(stream, 2)  # past the last changes of the catalog
        cluster.run("cluster", "kill", "s2-a")
        _await_progress(stream)
        orders.insert_one({"_id": 1})
        assert next(stream)["documentKey"] == {"_id": 1}


def follow_a_collection_to_other_shards(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", "--replicas", "1", "--proxies", "2", secured=False)
    for name, process in cluster.processes.items():
        if process["role"] != "shard" or name == "s3-a":  # so the clocks of s1 and s2 are slow
            cluster.restart_one_with(name, "--test-clock-offset=200ms")
    orders, reader = _on(cluster, "s1", "orders"), cluster.mongo(proxy="p2")
    streams = [scope.watch(max_await_time_ms=wait) for scope in (reader.shop.orders, reader.shop, reader) for wait in (20, LONG_WAIT_MS)]
    paused = reader.shop.orders.watch()

    def read(stream: Any) -> list[tuple[str, Any]]:
        events = []
        while (event := next(stream))["operationType"] != "drop":
            events.append((event["ns"]["coll"], event["documentKey"]["_id"]))
        return events

    with concurrent.futures.ThreadPoolExecutor(len(streams)) as threads:
        reading = [threads.submit(read, stream) for stream in streams]
        expected: list[tuple[str, Any]] = []
        try:
            for number, shard in enumerate(("s2", "s3", "s1", "s3", "s2")):
                with reader.shop.orders.watch(max_await_time_ms=300) as probe:
                    _await_progress(probe)
                for collection in orders, orders.database[f"new{number}"]:
                    expected.append((collection.name, collection.insert_one({}).inserted_id))
                orders.database.client.admin.command("moveCollection", "shop.orders", toShard=shard)
                expected.append(("orders", orders.insert_one({}).inserted_id))
        finally:
            orders.drop()
        of_orders = [event for event in expected if event[0] == "orders"]
        assert [one.result() for one in reading] == [of_orders] * 2 + [expected] * 4
    assert read(paused) == of_orders


def are_told_of_changes_also_by_new_leaders(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", "--metadata", "3", secured=False)
    orders = _on(cluster, "s1", "orders")
    with orders.watch(max_await_time_ms=LONG_WAIT_MS) as stream, concurrent.futures.ThreadPoolExecutor(1) as threads:
        def delay() -> float:
            event = threads.submit(stream.next)
            written = orders.insert_one({}).inserted_id
            began = time.monotonic()
            assert event.result()["documentKey"]["_id"] == written
            return time.monotonic() - began

        for name, process in cluster.processes.items():
            if process["role"] == "proxy":
                continue
            cluster.run("cluster", "kill", name)
            assert statistics.median(delay() for _ in range(9)) < WELL_BELOW_A_SECOND, f"nobody tells the stream without {name}"
            cluster.run("cluster", "restart", name)
