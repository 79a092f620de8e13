"""Many clients write one document, so their writes share log entries."""
import concurrent.futures
from typing import Any

from site_of_test import Cluster, Site

WRITERS = 16
WRITES = 800


def each_write_has_its_answer_and_event(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    db = cluster.mongo().shop
    db.create_collection("counters", changeStreamPreAndPostImages={"enabled": True}).create_index("n")
    db.counters.insert_one({"_id": 1, "n": 0})

    def watch(**position: Any) -> Any:
        return db.counters.aggregate([{"$changeStream": {"fullDocumentBeforeChange": "required", **position}}])

    cluster.run("backup", "create", "saved")
    stream = watch()
    with concurrent.futures.ThreadPoolExecutor(WRITERS) as threads:
        found = threads.map(lambda _: int(db.counters.find_one_and_update({"_id": 1}, {"$inc": {"n": 1}})["n"]), range(WRITES))
        cluster.move("shop.counters")
    assert sorted(found) == list(range(WRITES))
    for before in range(WRITES):
        event = next(stream)
        assert (event["fullDocumentBeforeChange"]["n"], event["updateDescription"]["updatedFields"]) == (before, {"n": before + 1}), event
        if before % 53 == 0:
            stream = watch(resumeAfter=event["_id"])
    assert db.command("validate", "counters")["valid"]

    cluster.run("backup", "create", "saved")
    cluster.run("restore", "saved", "--only", "shop.counters", "--as", "shop.restored")
    assert list(db.restored.find({"n": WRITES})) == [{"_id": 1, "n": WRITES}] and db.command("validate", "restored")["valid"]
