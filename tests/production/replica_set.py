"""Drivers with replicaSet= in their connection string, and the stream of hellos."""
import socket
import struct

import bson
import pymongo
from bson import Int64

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
    # A shard without followers answers these reads from its leader, so they see each acknowledged write.
    counted = client.shop.counted.with_options(read_preference=pymongo.ReadPreference.SECONDARY_PREFERRED)
    for number in range(50):
        counted.insert_one({})
        assert counted.count_documents({}) == number + 1
    # With a label, the driver would run a transaction again that the other proxy may have committed.
    reply = client.admin.command("commitTransaction", txnNumber=Int64(999), autocommit=False, check=False)
    assert reply["code"] == 251 and "errorLabels" not in reply, reply
