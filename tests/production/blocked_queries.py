"""An operator blocks query shapes, in a cluster with two proxies and with users."""
import base64
import json
import ssl
from collections.abc import Callable
from typing import Any

from pymongo import UpdateOne
from pymongo.errors import OperationFailure

from grpc_client import GrpcClient
from monitoring import fetch
from site_of_test import Cluster, Site, wait_until

REASON = "scans all orders"
PAID: dict[str, Any] = {"status": "paid"}
PIPELINE = [{"$match": PAID}]


def refusal_of(action: Callable[[], object]) -> str:
    """Empty if the action succeeds."""
    try:
        action()
    except OperationFailure as error:
        details: Any = error.details
        assert (error.code, details["codeName"]) == (411, "QueryRejectedByQuerySettings") and "errorLabels" not in details, details
        return str(details["errmsg"])
    return ""


def find_is_refused(db: Any) -> str:
    return refusal_of(lambda: db.orders.find_one({"status": "sent"}))


def dbs_of_both_proxies(cluster: Cluster) -> list[Any]:
    return [cluster.mongo("admin", proxy).shop for proxy in ("p1", "p2")]


def check_drivers(db: Any) -> None:
    assert db.orders.find_one({"_id": 1}) and db.orders.find_one({"status": {"$ne": "sent"}}) and db.others.find_one(PAID) is None
    assert refusal_of(lambda: db.orders.aggregate(PIPELINE))
    assert "queryPlanner" in db.orders.find(PAID).explain()
    assert "queryPlanner" in db.command("aggregate", "orders", pipeline=PIPELINE, explain=True)
    change = {"$set": {"seen": 1}}
    assert refusal_of(lambda: db.orders.bulk_write([UpdateOne({"_id": 1}, change), UpdateOne(PAID, change)]))
    with db.client.start_session() as session:
        session.start_transaction()
        db.orders.update_one({"_id": 2}, change, session=session)
        assert refusal_of(lambda: db.orders.find_one(PAID, session=session))
        try:
            session.commit_transaction()
            raise AssertionError("the transaction has committed")
        except OperationFailure as error:
            assert error.code == 251, error.details
    assert db.orders.find_one({"seen": 1}) is None


def check_other_clients(cluster: Cluster) -> None:
    cluster.site.refused(REASON, "count", "shop.orders", json.dumps(PAID), *cluster.login("admin"))
    client = GrpcClient(cluster.site, cluster.proxy)
    client.log_in("admin")
    count = {"collection": "shop.orders", "format": "EXTENDED_JSON", "filter": base64.b64encode(json.dumps(PAID).encode()).decode()}
    assert client.code("Documents/Count", count) == "FAILED_PRECONDITION"
    assert client.code("Documents/Explain", count) == "OK"


def metrics_of(cluster: Cluster, process: str) -> str:
    certificates = cluster.site.work / "certs"
    context = ssl.create_default_context(cafile=certificates / "ca.pem")
    context.load_cert_chain(certificates / "client-admin.pem", certificates / "client-admin.key")
    return fetch(f"https://{cluster.processes[process]['http_endpoint']}/metrics", context)


def are_refused_by_every_proxy(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--proxies", "2")
    admin = cluster.login("admin")  # at p1, like the queries, so that the list has them at once
    first, second = dbs_of_both_proxies(cluster)
    first.orders.insert_many({"_id": n, **PAID} for n in range(10))
    cursor = first.orders.find(PAID, batch_size=2)
    next(cursor)
    list(first.orders.aggregate(PIPELINE))
    first.orders.update_one(PAID, {"$set": {"total": 1}})
    site.run("count", "shop.orders", json.dumps(PAID), *admin)
    listed = json.loads(site.run("queries", "shop.orders", "--json", *admin))["queries"]
    ids = {query["shape"]["operation"]: query["id"] for query in listed if '"status"' in query["shape"]["filter"]}
    assert set(ids) == {"find", "aggregate", "update", "Count"}, listed

    site.refused("no counted query has the shape", "queries", "--block", "0" * 12, *admin)
    for operation in ("aggregate", "update", "Count", "find"):
        site.run("queries", "--block", ids[operation], "--reason", REASON, *admin)
    for db in (first, second):
        refusal = wait_until(lambda: find_is_refused(db), "the proxy knows the block")
        assert ids["find"] in refusal and REASON in refusal, refusal
    assert 'terrane_proxy_refused_requests_total{reason="blocked"} 1\n' in metrics_of(cluster, "p2")
    assert len(list(cursor)) == 9, "an open cursor continues"
    check_drivers(second)
    check_other_clients(cluster)
    assert f"id {ids['find']}, blocked" in site.run("queries", "--limit", "0", *admin)
    audit = [json.loads(line) for line in (cluster.directory / "p1/audit.log").read_text(encoding="utf-8").splitlines()]
    assert {"id": ids["find"], "reason": REASON} in [line.get("arguments") for line in audit if line["command"] == "BlockQuery"]

    cluster.run("cluster", "restart")
    dbs = dbs_of_both_proxies(cluster)
    assert all(find_is_refused(db) for db in dbs), "the first request after a restart"
    assert {block["id"] for block in cluster.ask("queries", "shop", "--blocked")["blocks"]} == set(ids.values())
    assert REASON in cluster.run("queries", "--blocked") and "no shape is blocked" in cluster.run("queries", "bank", "--blocked")
    cluster.run("queries", "--unblock", ids["find"])
    wait_until(lambda: not any(find_is_refused(db) for db in dbs), "both proxies allow the shape")
    assert refusal_of(lambda: dbs[1].orders.aggregate(PIPELINE))
    site.refused("is not blocked", "queries", "--unblock", ids["find"], *admin)
