"""The writes of one client get ascending times, whichever proxies and shards they use. No client can spoil that for others."""
import itertools
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import bson
import pymongo
from bson import Timestamp
from pymongo import UpdateOne

from nodes_of_test import Node, driver
from server_timestamps import EMPTY, STAMP
from site_of_test import SOURCE, Cluster, Site, wait_until

ROUNDS = 15


def _place(cluster: Cluster | Node, client: Any) -> None:
    cluster.run("balancer", "off")
    for name, shard in ("fast", "s1"), ("slow", "s2"):
        client.shop.create_collection(name)
        if cluster.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"]["shard"] != shard:
            client.admin.command("moveCollection", f"shop.{name}", toShard=shard)


def _start(site: Site) -> Cluster:
    """The clocks of p1 and s1 are 200 ms ahead."""
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", "--proxies", "2", secured=False)
    _place(cluster, cluster.mongo())
    for process in "p1", "s1-a":
        cluster.restart_one_with(process, "--test-clock-offset=200ms")
    return cluster


def _ahead(seconds: float) -> Timestamp:
    whole, milliseconds = divmod(int(1000 * (time.time() + seconds)), 1000)
    return Timestamp(whole, milliseconds << 16)


def _ascend(times: list[Any]) -> bool:
    return all(a < b for a, b in itertools.pairwise(times))


def _stamp(collection: Any, session: Any = None) -> Any:
    return collection.find_one_and_update({"_id": 0}, STAMP, upsert=True, return_document=True, session=session)["at"]


def _claim(session: Any, claimed: Timestamp) -> None:
    session.advance_cluster_time({"clusterTime": claimed, "signature": {"hash": bytes(20), "keyId": bson.Int64(0)}})


def _assert_order_of_writes(client: Any) -> None:
    shop = client.shop
    start = client.admin.command("ping")["operationTime"]
    numbers = itertools.count()

    def in_transaction(first: Any) -> None:
        with client.start_session() as session:
            pair = [(one, next(numbers)) for one in (first, shop.slow if first.name == "fast" else shop.fast)]
            session.with_transaction(lambda inside: [one.insert_one({"_id": n, "at": EMPTY}, session=inside) for one, n in pair])

    writes: list[Callable[[Any], Any]] = [
        lambda one: one.insert_one({"_id": next(numbers), "at": EMPTY}), in_transaction,
        lambda one: one.with_options(write_concern=pymongo.WriteConcern(1)).insert_one({"_id": next(numbers), "at": EMPTY}),
        lambda one: one.bulk_write([UpdateOne({"_id": next(numbers)}, STAMP, upsert=True) for _ in range(3)])]
    for write in writes * ROUNDS:
        write(shop.fast)
        write(shop.slow)
    count = next(numbers)
    # A stream would have passed the times from shard to shard, so it begins only now.
    with shop.watch(start_at_operation_time=start) as stream:
        documents = [next(stream)["fullDocument"] for _ in range(count)]
    assert [one["_id"] for one in documents] == list(range(count))
    assert _ascend([one["at"] for one in documents])


def a_driver_keeps_its_order(site: Site) -> None:
    cluster = _start(site)
    client: Any = pymongo.MongoClient([cluster.processes[proxy]["mongo_endpoint"] for proxy in ("p1", "p2")], localThresholdMS=10_000)
    site.ends.callback(client.close)
    _assert_order_of_writes(client)


def a_driver_keeps_its_order_through_nodes(site: Site) -> None:
    """A node's proxy calls its own shard without a message."""
    fast = Node(site, "n1", "--test-clock-offset=200ms").start()
    slow = Node(site, "n2", "--join", fast.address, "--shard", "s2").start()
    wait_until(lambda: len(fast.status().get("shards", [])) == 2, "the second shard has registered")
    client = driver(site, fast, slow, localThresholdMS=10_000)
    _place(fast, client)
    _assert_order_of_writes(client)


def a_grpc_program_keeps_its_order(site: Site) -> None:
    """With the interceptor that the reference prints."""
    cluster = _start(site)
    subprocess.run(["protoc", "-I", SOURCE / "proto", f"--python_out={site.work}", *(SOURCE / "proto/terrane/v1").glob("*.proto")],
                   check=True)
    sys.path.insert(0, str(site.work))
    messages = __import__("terrane.v1.documents_pb2", fromlist=["InsertRequest"])
    printed = re.search(r"## Several proxies.*?```python\n(.*?)```", (SOURCE / "docs/reference/grpc.md").read_text(), re.S)
    assert printed
    program: dict[str, Any] = {}
    exec(printed.group(1), program)
    shop = cluster.mongo().shop
    start = shop.command("ping")["operationTime"]
    channels = [(name, program["connect"](cluster.processes[proxy]["endpoint"])) for name, proxy in (("fast", "p1"), ("slow", "p2"))]
    for number, (name, channel) in enumerate(channels * ROUNDS):
        request = messages.InsertRequest(collection=f"shop.{name}", documents=[bson.encode({"_id": number})])
        channel.unary_unary("/terrane.v1.Documents/Insert")(request.SerializeToString(), timeout=30)
    with shop.watch(start_at_operation_time=start) as stream:
        assert [next(stream)["documentKey"]["_id"] for _ in range(2 * ROUNDS)] == list(range(2 * ROUNDS))


def a_client_cannot_push_the_time(site: Site) -> None:
    cluster = _start(site)
    honest, pusher = cluster.mongo(), cluster.mongo()
    stopped = threading.Event()

    def push() -> None:
        with pusher.start_session() as session:
            while not stopped.is_set():
                _claim(session, _ahead(0.69))  # just below what p1 would accept from a server
                pusher.admin.command("ping", session=session)

    with ThreadPoolExecutor(4) as pool:
        pushing = [pool.submit(push) for _ in range(4)]
        try:
            stamps, end = [], time.monotonic() + 1.5
            while time.monotonic() < end:
                stamps += [_stamp(honest.shop.fast), _stamp(honest.shop.slow)]
                assert stamps[-1] < _ahead(0.51)
        finally:
            stopped.set()
        for one in pushing:
            one.result()
    assert _ascend(stamps)

    # A time that a server may have given is awaited. One that none can have given is ignored.
    for seconds, counts in (0.9, True), (3600, False):
        client = cluster.mongo(proxy="p2")
        with client.start_session() as session:
            _claim(session, claimed := _ahead(seconds))
            assert (_stamp(client.shop.slow, session) > claimed) == counts


def writes_on_several_shards_have_different_times(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", "--replicas", "1", "--metadata", "1", secured=False)
    cluster.run("collection", "create", "shop.items", "--shard-key", '{"_id": "hashed"}', "--chunks", "6")
    client = cluster.mongo()
    items = client.shop.items
    items.insert_many({"_id": number, "code": number} for number in range(300))
    wait_until(lambda: " 300 documents" in cluster.run("status"), "each shard has learned its lane with a heartbeat")
    stream = items.watch()

    def assert_own_times(count: int, write: Callable[[Any], Any]) -> list[Any]:
        with client.start_session() as session:
            _claim(session, _ahead(0.15))  # so all shards count on from the same time
            write(session)
            events = [next(stream) for _ in range(count)]
            assert _ascend([event["clusterTime"] for event in events]) and events[-1]["clusterTime"] == session.operation_time
        return events

    stamps = [UpdateOne({"_id": number}, STAMP) for number in range(300)]
    assert_own_times(300, lambda session: items.bulk_write(stamps, ordered=False, session=session))
    assert len(items.distinct("at")) == 300
    assert_own_times(300, lambda session: items.update_many({}, {"$inc": {"n": 1}}, session=session))
    for first, ordered in (300, False), (400, True), (500, False):
        if first == 500:
            items.create_index("code", unique=True)
        documents = [{"_id": number, "code": number} for number in range(first, first + 100)]
        events = assert_own_times(100, lambda session: items.insert_many(documents, ordered=ordered, session=session))

        # A snapshot in the middle of the bulk and the stream from there fit together.
        middle = events[49]["clusterTime"]
        concern = {"level": "snapshot", "atClusterTime": middle}
        found = client.shop.command("find", "items", filter={"_id": {"$gte": first}}, readConcern=concern)["cursor"]["firstBatch"]
        assert {one["_id"] for one in found} == {event["documentKey"]["_id"] for event in events[:50]}
        with items.watch(start_at_operation_time=Timestamp(middle.time, middle.inc + 1)) as rest:
            assert [next(rest) for _ in range(50)] == events[50:]
