"""Drivers with replicaSet= in their connection string, and the stream of hellos."""
import socket
import struct
from typing import Any

import bson
import pymongo
from bson import Int64

from rights import expect_code
from site_of_test import Cluster, Site, wait_until


def check_stream_of_hellos(address: tuple[str, int], version: object) -> None:
    more_to_come, exhaust_allowed = 2, 1 << 16
    hello = bson.encode({"hello": 1, "topologyVersion": version, "maxAwaitTimeMS": 20, "$db": "admin"})
    with socket.create_connection(address) as connection, connection.makefile("rb") as answers:
        last = 7
        connection.sendall(struct.pack("<5ib", 21 + len(hello), last, 0, 2013, exhaust_allowed, 0) + hello)
        for _ in range(3):
            size, number, answered, _, flags, _ = struct.unpack("<5ib", answers.read(21))
            assert (answered, flags, bson.decode(answers.read(size - 21))["ok"]) == (last, more_to_come, 1)
            last = number


def poses_as_a_replica_set(site: Site) -> None:
    cluster = Cluster(site, "--proxies", "2", secured=False)
    cluster.restart_with("proxy", "--mongo-replica-set=rs0")
    names = {int(cluster.processes[name]["mongo_endpoint"].split(":")[1]): name for name in ("p1", "p2")}
    # This driver asks only once an hour, so it must hear of changes from its streams.
    client = cluster.mongo(replicaSet="rs0", heartbeatFrequencyMS=3_600_000)
    assert client.server_info()["version"].startswith("8.0")
    for number in range(2):
        wait_until(lambda: bool(client.primary and client.secondaries), "the driver knows both proxies")
        primary, before = client.primary, client.admin.command("hello")
        check_stream_of_hellos(primary, before["topologyVersion"])
        status = client.admin.command("replSetGetStatus")
        assert (status["set"], status["myState"]) == ("rs0", 1)
        assert [member["name"] for member in status["members"] if member["stateStr"] == "PRIMARY"] == [before["primary"]]
        with client.start_session() as session, session.start_transaction():
            client.shop.c.insert_one({}, session=session)
        assert client.shop.c.with_options(read_preference=pymongo.ReadPreference.SECONDARY).count_documents({}) == 2 * number + 1
        cluster.run("cluster", "kill", names[primary[1]])
        client.shop.c.insert_one({})
        assert client.admin.command("hello")["electionId"] > before["electionId"]
        cluster.run("cluster", "restart", names[primary[1]])
        # The driver has no stream to the new process. It looks again only when it needs a secondary.
        client.admin.command("ping", read_preference=pymongo.ReadPreference.SECONDARY)
    # A shard without followers answers these reads from its leader, so they see each acknowledged write.
    counted = client.shop.counted.with_options(read_preference=pymongo.ReadPreference.SECONDARY_PREFERRED)
    for number in range(50):
        counted.insert_one({})
        assert counted.count_documents({}) == number + 1
    # No shard has an outcome of this transaction, so the driver may run it again.
    reply = client.admin.command("commitTransaction", txnNumber=Int64(999), autocommit=False, check=False)
    assert reply["code"] == 251 and reply["errorLabels"] == ["TransientTransactionError"], reply


def stages_of(plan: Any) -> list[str]:
    return [plan["stage"], *(stages_of(plan["inputStage"]) if "inputStage" in plan else [])]


def check_answers_without_shards(cluster: Cluster, client: Any) -> None:
    shop = client.shop
    client.admin.command("shardCollection", "shop.c", key={"k": "hashed"})
    shop.c.insert_many({"k": n, "a": n % 2} for n in range(40))
    shop.c.create_index("a", sparse=True)
    shop.plain.insert_one({"_id": 1})
    work = shop.c.find({"a": 1}).explain()["executionStats"]
    assert stages_of(work["executionStages"]) == ["FETCH", "IXSCAN"] and work["executionStages"]["inputStage"]["isSparse"]
    assert (work["nReturned"], work["totalKeysExamined"], work["totalDocsExamined"]) == (20, 20, 20)
    for command, stages in [({"find": "plain", "filter": {"_id": 1}}, ["FETCH", "IXSCAN"]), ({"find": "missing"}, ["EOF"]),
                            ({"find": "c", "limit": 2}, ["LIMIT", "COLLSCAN"]),
                            ({"delete": "c", "deletes": [{"q": {"a": {"$in": [1, 2]}}, "limit": 0}]}, ["DELETE", "FETCH", "IXSCAN"])]:
        assert stages_of(shop.command("explain", command)["queryPlanner"]["winningPlan"]) == stages, command
    hashes = [shop.c.find(query).explain()["queryPlanner"]["queryHash"] for query in ({"a": 1}, {"a": 2}, {"b": 1})]
    assert hashes[0] == hashes[1] != hashes[2]
    assert "shards" not in shop.command("collStats", "c")
    assert [report["count"] for report in shop.c.aggregate([{"$collStats": {"count": {}}}])] == [40]
    assert client.list_database_names() == ["admin", "config", "local", "shop"]
    client.drop_database("config")  # as clean-up scripts do, which spare only admin and local
    expect_code(59, lambda: client.admin.command("isdbgrid"))
    for name, options in ("find", {}), ("find", {"tailable": True}), ("count", {}), ("aggregate", {"pipeline": [], "cursor": {}}):
        assert "change streams" in client.local.command(name, "oplog.rs", check=False, **options)["errmsg"]
    cluster.run("settings", "set", "compatibility", "0.1")
    assert shop.c.find().explain()["queryPlanner"]["winningPlan"]["stage"] == "SHARD_MERGE"
    assert client.list_database_names() == ["shop"] and client.local.oplog.rs.find_one() is None


def answers_tools_as_a_replica_set(site: Site) -> None:
    cluster = Cluster(site, "--proxies", "2", "--shards", "2", "--replicas", "1", "--metadata", "1", secured=False)
    cluster.restart_with("proxy", "--mongo-replica-set=rs0")
    client = cluster.mongo(replicaSet="rs0")
    admin = client.admin.command
    wait_until(lambda: len(admin("hello")["hosts"]) == 2 and client.secondaries, "the set has both proxies")
    config = admin("replSetGetConfig")["config"]
    assert [member["host"] for member in config["members"]] == admin("hello")["hosts"]
    assert list(client.local.system.replset.find()) == [config] and client.local.list_collection_names() == ["system.replset"]
    admin("replSetReconfig", {**config, "version": 2}, force=True)
    expect_code(103, lambda: admin("replSetReconfig", {**config, "members": config["members"][:1]}))
    config["members"][1]["priority"] = 0
    assert "members.1.priority" in admin("replSetReconfig", config, check=False)["errmsg"]

    expect_code(95, lambda: admin("replSetFreeze", 60))
    first, [second] = client.primary, client.secondaries
    admin("replSetStepDown", 600)
    wait_until(lambda: (client.primary, client.secondaries) == (second, {first}), "the proxies have changed roles")
    expect_code(262, lambda: admin("replSetStepDown", 600, secondaryCatchUpPeriodSecs=2))
    admin("replSetFreeze", 0, read_preference=pymongo.ReadPreference.SECONDARY)
    admin("replSetStepDown", 600)
    wait_until(lambda: bool(client.primary == first), "the first proxy is the primary again")
    check_answers_without_shards(cluster, client)
