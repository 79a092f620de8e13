"""The requests that the Kafka connectors of Debezium and of MongoDB send by default, and what they read in the answers."""
from typing import Any

from bson import Timestamp


def time_of_token(token: Any) -> Timestamp:
    head = bytes.fromhex(token["_data"])
    assert head[0] == 130, token
    return Timestamp(int.from_bytes(head[1:5], "big"), int.from_bytes(head[5:9], "big"))


def serves_debezium(client: Any) -> None:
    client.store.items.insert_one({"_id": 1})
    start = client.admin.command("hello")["operationTime"]
    assert "store" in [one["name"] for one in client.admin.command("listDatabases", nameOnly=True)["databases"]]
    pipeline = [{"$replaceRoot": {"newRoot": {"namespace": {"$concat": ["$ns.db", ".", "$ns.coll"]}, "event": "$$ROOT"}}},
                {"$match": {"$and": [{"namespace": {"$regex": "store.items|store.carts", "$options": "i"}},
                                     {"event.operationType": {"$in": ["insert", "update", "replace", "delete"]}}]}},
                {"$replaceRoot": {"newRoot": "$event"}}]
    client.store.others.insert_one({})
    client.store.items.update_one({"_id": 1}, {"$set": {"n": 1}})
    with client.watch(pipeline, full_document="updateLookup", start_at_operation_time=start) as stream:
        update = next(event for event in stream if event["operationType"] != "insert")
    assert update["fullDocument"] == {"_id": 1, "n": 1} and update["updateDescription"]["updatedFields"] == {"n": 1}, update
    client.store.items.delete_one({"_id": 1})
    with client.watch(pipeline, full_document="updateLookup", resume_after=update["_id"]) as stream:
        assert next(stream)["operationType"] == "delete"


def serves_the_connector_of_mongodb(client: Any) -> None:
    opened = client.store.command("aggregate", "items", pipeline=[{"$changeStream": {}}], cursor={})
    client.store.items.insert_one({"_id": 2})
    answer = client.store.command("getMore", opened["cursor"]["id"], collection="items", maxTimeMS=20_000)
    event = answer["cursor"]["nextBatch"][0]
    assert time_of_token(event["_id"]) == event["clusterTime"], event
    # The connector reports the difference between these two as its lag.
    assert event["clusterTime"] <= time_of_token(answer["cursor"]["postBatchResumeToken"])
    assert event["clusterTime"] <= answer["operationTime"]
