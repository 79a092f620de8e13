"""A driver's later writes end its earlier retry records. A write that arrives after that must not run again."""
import itertools
from typing import Any

from bson import Int64
from pymongo.errors import OperationFailure

from schemas import insert, update
from site_of_test import Cluster, Site, wait_until

TOO_OLD = 225
DOCUMENTS = 2000


class _Session:
    """Its writes reach the first proxy. The second one gets a copy of one much later, so only the shards can refuse that."""

    def __init__(self, cluster: Cluster, write: Any) -> None:
        self._clients = [cluster.mongo(proxy=name) for name in ("p1", "p2")]
        self._sessions = [client.start_session() for client in self._clients]
        self._sessions[1].session_id.update(self._sessions[0].session_id)
        self._write = write
        assert self._send(0, 1, write) is None
        # Every shard hears of this one, and each chunk has enough records to be searched.
        touch = [{"q": {"k": n}, "u": {"$inc": {"touched": 1}}} for n in range(100, DOCUMENTS, 100)]
        assert self._send(0, 2, {"update": "t", "updates": touch, "ordered": False}) is None

    def _send(self, proxy: int, number: int, write: Any) -> int | None:
        try:
            reply = self._clients[proxy].shop.command({**write, "txnNumber": Int64(number)}, session=self._sessions[proxy])
        except OperationFailure as error:
            return int(error.code or 0)
        return int(reply["writeErrors"][0]["code"]) if "writeErrors" in reply else None

    def is_refused(self) -> bool:
        code = self._send(1, 1, self._write)
        assert code in (None, TOO_OLD), (code, self._write)
        return code == TOO_OLD


def _cluster(site: Site) -> tuple[Cluster, Any]:
    cluster = Cluster(site, "--shards", "3", "--proxies", "2", secured=False)
    cluster.run("balancer", "off")
    client = cluster.mongo()
    client.admin.command("shardCollection", "shop.t", key={"k": 1})
    if cluster.ask("chunk", "list", "shop.t")["chunks"][0]["chunk"]["shard"] != "s1":
        cluster.move("shop.t")
    client.admin.command("split", "shop.t", middle={"k": DOCUMENTS // 2})
    cluster.move("shop.t", 1)
    return cluster, client


def _records_of_first_chunk(cluster: Cluster) -> int:
    """A move counts them. The second one brings the chunk back."""
    cluster.move("shop.t")
    cluster.move("shop.t")
    last = max(cluster.ask("move", "list")["migrations"], key=lambda move: int(move["id"]))
    return int(last["fence_digest"].get("retries", {}).get("count", 0))


def late_writes_never_run_twice(site: Site) -> None:
    cluster, client = _cluster(site)
    # These records stay, because their session writes nothing else.
    client.shop.t.insert_many(({"_id": n, "k": n, "n": 0} for n in range(DOCUMENTS)), session=client.start_session())
    increment = {"$inc": {"n": 1}}
    alternating = [{"_id": -n, "k": (-1) ** n * 10**6 + n, "n": 7} for n in range(1, 41)]
    sessions = [_Session(cluster, write) for write in (
        update("t", {"_id": 1, "k": 1}, increment), update("t", {"_id": 2}, increment), update("t", {"k": 3}, increment),
        {"findAndModify": "t", "query": {"_id": 4, "k": 4}, "update": increment}, insert("t", *alternating, ordered=True))]
    client.shop.t.delete_many({"n": 7})

    def check(collection: str = "t") -> None:
        assert all(session.is_refused() for session in sessions)
        assert [(one["_id"], one["n"]) for one in client.shop[collection].find({"n": {"$ne": 0}}).sort("_id")] == [
            (1, 1), (2, 1), (3, 1), (4, 1)]

    wait_until(lambda: all(session.is_refused() for session in sessions), "the records have ended")
    check()
    # The third shard has never heard of these sessions.
    client.admin.command("split", "shop.t", middle={"k": 3})
    for key in (1, 3):
        client.admin.command("moveChunk", "shop.t", find={"k": key}, to="s3")
        check()
    client.shop.t.update_one({"_id": 2, "k": 2}, {"$set": {"k": DOCUMENTS}})
    check()
    client.admin.command("reshardCollection", "shop.t", key={"_id": "hashed"})
    check()
    client.shop.t.rename("archive")
    client.shop.t.insert_many({"_id": n, "k": n, "n": 0} for n in range(5))
    check("archive")
    assert client.shop.t.count_documents({"n": {"$ne": 0}}) == 0


def records_do_not_grow_with_documents(site: Site) -> None:
    cluster, client = _cluster(site)
    for ordered, _ in itertools.product((True, False), range(3)):
        client.shop.t.insert_many(({"k": n * 1001 % DOCUMENTS} for n in range(DOCUMENTS)), ordered=ordered)
        client.shop.t.update_many({}, {"$set": {"paid": True}})
        client.shop.t.delete_many({})

    def has_few() -> bool:
        # The last write of each session keeps its records.
        client.shop.t.delete_many({})
        client.shop.t.insert_many([{"k": 0}, {"k": DOCUMENTS}], ordered=False)
        return _records_of_first_chunk(cluster) < 500

    wait_until(has_few, "the chunk has few of its 18,000 records left")


def change_of_many_leaves_no_records(site: Site) -> None:
    """No later write tells the shards that the statement has ended."""
    cluster, client = _cluster(site)
    client.shop.t.insert_many({"k": n} for n in range(DOCUMENTS))
    client.shop.t.insert_many([{"k": 0}, {"k": DOCUMENTS}], ordered=False)
    client.shop.t.delete_many({})

    wait_until(lambda: _records_of_first_chunk(cluster) < 10, "the records of the delete are gone")
