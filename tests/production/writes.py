"""Writes have one effect, as many copies as they ask for, and none by mistake."""
import base64
import concurrent.futures
import signal
import threading
import time
from typing import Any

import bson
from pymongo import WriteConcern
from pymongo.errors import WTimeoutError

from grpc_client import GrpcClient
from nodes_of_test import Node, driver, three_nodes
from rights import expect_code
from site_of_test import Cluster, Site, wait_until


def obeys_write_concerns(site: Site) -> None:
    nodes = three_nodes(site)
    leader = nodes[0].status()["shards"][0]["leader_endpoint"]
    nodes.sort(key=lambda node: bool(node.address != leader))
    client = driver(site, nodes[0])

    def insert(name: str, **concern: Any) -> None:
        client.shop.get_collection("orders", write_concern=WriteConcern(**concern)).insert_one({"_id": name})

    def commit(name: str, **concern: Any) -> None:
        with client.start_session() as session, session.start_transaction(write_concern=WriteConcern(**concern)):
            client.shop.orders.insert_one({"_id": name}, session=session)

    insert("all", w=3)
    insert("more than all", w=9)
    nodes[2].freeze()
    insert("two", w=2, wtimeout=5000)
    for write in (insert, commit):
        try:
            write(write.__name__, w=3, wtimeout=200)
            raise AssertionError("three copies are acknowledged, and two exist")
        except WTimeoutError as error:
            assert "2 of the 3 voters" in str(error) and client.shop.orders.find_one(write.__name__)
    nodes[1].freeze()
    began = time.monotonic()
    expect_code(64, lambda: insert("no majority", w="majority", wtimeout=500))
    print(f"without a majority, the error came after {time.monotonic() - began:.1f} s")
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)
    commit("all again", w=3, wtimeout=30_000)


def upserts_with_different_filters_meet(site: Site) -> None:
    counts = driver(site, Node(site, "n").start()).shop.counts
    counts.create_index([("a", 1), ("b", 1)], unique=True)
    together = threading.Barrier(8, timeout=20)

    def count(client: int) -> None:
        for number in range(60):
            together.wait()
            counts.update_one(dict.fromkeys("ab" if client % 2 else "ba", number), {"$inc": {"n": 1}}, upsert=True)

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(count, range(8)))
    assert [one["n"] for one in counts.find()] == [8] * 60
    expect_code(11000, lambda: counts.update_one({"a": 0, "b": 0, "n": 0}, {"$set": {"x": 1}}, upsert=True))


def retry_records_follow_a_changed_key(site: Site) -> None:
    cluster = Cluster(site)
    client, grpc = cluster.mongo("admin"), GrpcClient(site, cluster.proxy, "client-admin")
    orders = client.shop.orders
    session = client.start_session()  # an unused one
    orders.insert_many({"_id": number, "owner": number, "n": 0, "text": "." * 100_000} for number in range(3))

    def return_and_count() -> Any:
        return client.shop.command("findAndModify", "orders", query={"_id": 0}, update={"$inc": {"returned": 1}}, txnNumber=bson.Int64(1),
                                   session=session)

    def count_all() -> Any:
        # The records of this session come last.
        [answer] = grpc.call("Documents/UpdateMany", {
            "collection": "shop.orders", "filter": as_field({}), "update": as_field({"$inc": {"n": 1}}),
            "retry": {"session": base64.b64encode(b"\xff" * 16).decode(), "statement": 1}})
        return answer.modified

    first_answer = return_and_count()["value"]
    for _ in range(20):
        orders.find_one_and_update({"_id": 0}, {"$set": {"other": 1}})
    cluster.run("settings", "set", "test.pause_at", "catching_up")
    cluster.run("collection", "reshard", "shop.orders", "--shard-key", '{"owner": 1}', "--chunks", "1", "--background")
    wait_until(lambda: "CATCHING_UP" in cluster.run("collection", "reshard", "shop.orders", "--json"), "the documents are copied")
    assert count_all() == 3
    orders.update_many({}, {"$inc": {"owner": -100}})
    cluster.run("settings", "reset", "test.pause_at")
    wait_until(lambda: "KEEPING_OLD" in cluster.run("collection", "reshard", "shop.orders", "--json"), "the switch")
    counted = count_all()
    assert ([one["n"] for one in orders.find()], counted) == ([1, 1, 1], 3)

    # The same in a transaction, into a chunk that has never had the document.
    cluster.run("chunk", "split", "shop.orders", "--at", '{"owner": -500}')
    orders.update_one({"_id": 0, "owner": -100}, {"$set": {"owner": -1000}})
    assert return_and_count()["value"] == first_answer
    assert orders.find_one(0)["returned"] == 1


def as_field(document: dict[str, Any]) -> str:
    return base64.b64encode(bson.encode(document)).decode()


def stream_deletes_before_it_inserts_under_a_new_key(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    cluster.run("collection", "create", "shop.users", "--shard-key", '{"region": 1}', "--split-at", '{"region": "m"}')
    client = cluster.mongo()
    users = client.shop.users
    users.insert_many({"_id": number, "region": "cx"[number % 2], "pad": "." * 10_000} for number in range(12))
    with users.watch() as stream:
        token = stream.resume_token

    def move_all(regions: str, session: Any = None) -> None:
        for user in list(users.find({}, ["region"])):
            users.update_one(user, {"$set": {"region": regions[user["_id"] % 3]}}, session=session)

    move_all("bwz")
    with client.start_session() as session:
        session.with_transaction(lambda _: move_all("yav", session))
    copy = set(range(12))
    kinds: list[str] = []
    while len(kinds) - kinds.count("delete") < 24:  # each event comes from another stream, and the shards' pages end within the transaction
        with users.watch(resume_after={"_data": token["_data"] + "00"}, batch_size=1) as stream:
            event: dict[str, Any] = wait_until(stream.try_next, "the next event")
        number = event["documentKey"]["_id"]
        kinds.append(event["operationType"])  # within a shard, it is an update
        assert (number in copy) == (kinds[-1] != "insert") and event["_id"]["_data"] > token["_data"]
        if kinds[-1] != "update":
            copy ^= {number}
        token = event["_id"]
    assert len(copy) == 12 and kinds.count("delete") >= 8 and "update" in kinds


def refuses_harmful_mistakes(site: Site) -> None:
    node = Node(site, "n").start()
    shop = driver(site, node).shop
    for name in ("before", "closed", "other"):
        shop[name].insert_one({"_id": name})
    for value in (0, False, None, "closed"):
        expect_code(2, lambda: shop.command("dropDatabase", value))
    expect_code(67, lambda: shop.other.create_index("at", expireAfterSeconds=None))
    node.run("collection", "close", "shop.closed")
    for mistake in (shop.closed.drop, lambda: shop.closed.rename("new"), lambda: shop.other.rename("closed", dropTarget=True),
                    lambda: shop.other.aggregate([{"$out": "closed"}]), lambda: shop.command("dropDatabase")):
        expect_code(371, mistake)
    assert list(shop.closed.find()) == [{"_id": "closed"}]
    assert sorted(shop.list_collection_names()) == ["before", "closed", "other"]
    node.run("collection", "open", "shop.closed")
    node.run("collection", "drop", "shop.closed")
    for words in ("user create ann s3cret --role read", "status --user ann s3cret", "--user ann s3cret status"):
        done = site.attempt(*words.split())
        assert done.returncode == 2 and "s3cret" not in done.stdout + done.stderr, done.stderr


def shortens_an_index_name_between_characters(site: Site) -> None:
    node = Node(site, "n").start()
    shop = driver(site, node).shop
    field = "a" + 60 * "\u00e9"
    shop.orders.insert_one({field: 1})
    shop.command("createIndexes", "orders", indexes=[{"key": {field: 1}}])
    assert list(shop.orders.index_information()) == ["_id_", field[:-1]]
