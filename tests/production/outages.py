"""Reads while a shard has no majority, is dead or is frozen."""
import signal
from concurrent.futures import ThreadPoolExecutor, wait
from typing import Any

from pymongo import ReadPreference

from nodes_of_test import driver, three_nodes
from reads import ids, interleaved
from rights import expect_code
from site_of_test import Cluster, Site, wait_until
from stand_in import LOGIN, ROOT, Mongod

PREFERENCES = [ReadPreference.PRIMARY_PREFERRED, ReadPreference.SECONDARY, ReadPreference.SECONDARY_PREFERRED, ReadPreference.NEAREST]
ORDERS = 300


def fill(shop: Any) -> None:
    shop.orders.create_index("kind")
    shop.command("create", "first_kind", viewOn="orders", pipeline=[{"$match": {"kind": 0}}])
    shop.orders.insert_many({"_id": number, "kind": number % 3} for number in range(ORDERS))
    shop.command("insert", "orders", documents=[{"_id": ORDERS}], writeConcern={"w": 3})
    shop.command("delete", "orders", deletes=[{"q": {"_id": ORDERS}, "limit": 1}], writeConcern={"w": 3})
    # A follower applies an entry when it hears of the commit.
    shop.command("insert", "others", documents=[{}], writeConcern={"w": 3})


def check_reads(client: Any) -> None:
    for preference in PREFERENCES:
        shop = client.get_database("shop", read_preference=preference)
        orders = shop.orders
        assert orders.find_one({"_id": 7}) == {"_id": 7, "kind": 1}, preference
        assert ids(orders.find(batch_size=7)) == list(range(ORDERS))
        assert ids(orders.find({"kind": 2}).sort("_id", -1).limit(2)) == [299, 296]
        assert orders.estimated_document_count() == 3 * orders.count_documents({"kind": 0}) == ORDERS
        assert orders.distinct("kind") == [0, 1, 2]
        joined = [{"$limit": 1}, {"$lookup": {"from": "missing", "localField": "kind", "foreignField": "_id", "as": "found"}}]
        assert list(orders.aggregate(joined)) == [{"_id": 0, "kind": 0, "found": []}]
        assert shop.missing.find_one() is None
        assert ids(shop.first_kind.find().limit(2)) == [0, 3]

        def names(*command: Any, preference: Any = preference) -> set[str]:
            return {one["name"] for one in client.shop.command(*command, read_preference=preference)["cursor"]["firstBatch"]}

        assert names("listCollections") - {"system.views"} == {"first_kind", "orders", "others"}
        assert names("listIndexes", "orders") == {"_id_", "kind_1"}
        assert "shop" in [one["name"] for one in client.admin.command("listDatabases", read_preference=preference)["databases"]]


def survivor_serves_reads(site: Site, freezes: bool) -> None:
    *others, survivor = three_nodes(site)
    client = driver(site, survivor)
    fill(client.shop)
    for node in others:
        node.freeze() if freezes else node.kill()
    check_reads(client)
    by_grpc = "find", "shop.orders", "--read", "follower", "--deadline", "4s", "--proxy", survivor.address
    wait_until(lambda: site.attempt(*by_grpc).returncode, "gRPC's default bound has passed")
    site.run(*by_grpc, "--max-staleness", "1h")
    check_reads(driver(site, survivor))
    expect_code(50, lambda: client.shop.orders.find_one({"_id": 7}, max_time_ms=500))

    for node in others:
        node.process.send_signal(signal.SIGCONT) if freezes else node.start()
    survivor.await_voters(3)
    writer, reader = driver(site, others[0]).shop, client.get_database("shop", read_preference=ReadPreference.PRIMARY_PREFERRED)
    for number in range(50):
        writer.orders.update_one({"_id": 0}, {"$set": {"n": number}})
        assert reader.orders.find_one({"_id": 0})["n"] == number


def last_primary_serves_as_a_secondary(site: Site) -> None:
    members = [Mongod(site, name).start("--replSet", "rs", "--keyFile", "password", **ROOT) for name in "abc"]
    listed = [{"_id": number, "host": member.host} for number, member in enumerate(members)]
    members[0].client(**LOGIN).admin.command("replSetInitiate", {"_id": "rs", "members": listed})
    client = members[0].client(**LOGIN, replicaSet="rs")
    fill(client.shop)
    primary = next(member for member in members if member.port == client.primary[1])
    for member in members:
        if member is not primary:
            member.process.kill()
    admin = primary.client().admin
    wait_until(lambda: admin.command("hello")["secondary"], "the primary has stepped down")
    check_reads(primary.client(**LOGIN, replicaSet="rs"))


def gives_partial_results(site: Site) -> None:
    cluster, orders = interleaved(site, "_id", range(100, 400, 100))
    shop = orders.database
    orders.create_index("kind")
    orders.create_index("mail", unique=True)
    orders.insert_many({"_id": n, "kind": n % 10, "plain": -n, "mail": f"m{n}", "text": "." * 20_000} for n in range(400))
    shop.command("create", "view", viewOn="orders", pipeline=[])
    left: list[int] = [*range(100), *range(200, 300)]

    def find(name: str = "orders", between: Any = None, **fields: Any) -> tuple[list[int], list[bool]]:
        """Also says which batches have the flag."""
        with shop.client.start_session(causal_consistency=False) as session:
            cursor = shop.command("find", name, allowPartialResults=True, session=session, **fields)["cursor"]
            found, flags = ids(cursor["firstBatch"]), [cursor.get("partialResultsReturned", False)]
            if between:
                between()
            while cursor["id"]:
                cursor = shop.command("getMore", cursor["id"], collection=name, batchSize=60, session=session)["cursor"]
                found += ids(cursor["nextBatch"])
                flags.append(cursor.get("partialResultsReturned", False))
        return found, flags

    assert find(batchSize=1000) == (list(range(400)), [False])
    cluster.run("cluster", "pause", "s2-a")
    assert find(batchSize=1000, maxTimeMS=4000) == (left, [True])
    cluster.run("cluster", "resume", "s2-a")
    found, flags = find(batchSize=10, between=lambda: cluster.run("cluster", "kill", "s2-a"))
    assert found == left and not flags[0] and flags[-1] and flags == sorted(flags), (found, flags)

    assert find(batchSize=150) == (left, [True, True])
    assert find(skip=95, limit=10) == (left[95:105], [True])
    by_kind = sorted(left, key=lambda n: n % 10)
    for sort, expected in ({"_id": -1}, left[::-1]), ({"plain": 1}, left[::-1]), ({"kind": 1, "_id": 1}, by_kind):
        assert find(sort=sort, batchSize=1000) == (expected, [True]), sort
    assert find("view", batchSize=1000) == (left, [True])
    assert find(filter={"kind": 3}) == ([n for n in left if n % 10 == 3], [True])
    assert find(filter={"_id": 150}, limit=1) == find(filter={"_id": {"$gte": 300}}, sort={"kind": 1}) == ([], [True])
    assert find(filter={"_id": 50}, limit=1) == ([50], [False])
    assert all(find(filter={"mail": f"m{n}"})[0] == [n] for n in range(20)), "some of their entries are on s2"
    expect_code(50, lambda: ids(orders.find(max_time_ms=500)))


def read_waits_for_a_frozen_shard(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.mongo().shop.orders.insert_many({"_id": number} for number in range(3))
    cluster.restart_with("proxy", "--default-deadline=2s")
    orders = cluster.mongo(retryReads=False).shop.orders
    assert orders.find_one()
    cluster.run("cluster", "pause", "s1-a")
    with ThreadPoolExecutor() as threads:
        reads = [threads.submit(orders.find_one, {"_id": 1}), threads.submit(lambda: ids(orders.find())),
                 threads.submit(orders.count_documents, {})]
        expect_code(6, lambda: orders.update_one({"_id": 1}, {"$set": {"kind": 1}}))  # after two deadlines
        assert not any(read.done() for read in reads)
        cluster.run("cluster", "resume", "s1-a")
        assert [reads[0].result()["_id"], reads[1].result(), reads[2].result()] == [1, [0, 1, 2], 3]
    cluster.run("cluster", "kill", "s1-a")
    expect_code(6, orders.find_one)


def snapshot_outlasts_a_short_silence(site: Site) -> None:
    cluster, orders = interleaved(site, "_id", range(100, 200, 100))
    orders.insert_many({"_id": number} for number in range(200))
    shop = orders.database
    cluster.run("cluster", "pause", "s2-a")
    with shop.client.start_session(causal_consistency=False) as session, ThreadPoolExecutor() as threads:
        find = threads.submit(shop.command, "find", "orders", batchSize=1, readConcern={"level": "snapshot"}, session=session)
        wait([find], timeout=1.5)  # as long as an election
        cluster.run("cluster", "resume", "s2-a")
        cursor = find.result()["cursor"]
        orders.delete_one({"_id": 150})
        assert ids(shop.command("getMore", cursor["id"], collection="orders", session=session)["cursor"]["nextBatch"]) == [*range(1, 200)]
