"""What MongoDB's monitoring tools ask: running operations at all proxies, counters, parameters and logs."""
import concurrent.futures
import datetime
import functools
import json
import subprocess
from typing import Any

import pymongo
from bson import SON

from rights import expect_code
from site_of_test import Cluster, Site, free_address, outside_program, wait_until


def activity(client: Any, match: dict[str, Any], **options: bool) -> list[Any]:
    return list(client.admin.aggregate([{"$currentOp": {"allUsers": True, **options}}, {"$match": match}]))


def finds_and_kills_waiting_writes(cluster: Cluster, admin: Any, app: Any, other: Any) -> None:
    threads = cluster.site.ends.enter_context(concurrent.futures.ThreadPoolExecutor())
    session = app.start_session()
    session.start_transaction()
    app.shop.orders.delete_one({"_id": 1}, session=session)

    update = threads.submit(app.shop.command, "findAndModify", "orders", query={"_id": 1}, remove=True, comment="stuck")
    [waiting] = wait_until(lambda: activity(admin, {"command.comment": "stuck"}), "the write waits for the lock")
    assert (waiting["ns"], waiting["appName"], waiting["effectiveUsers"][0]["user"]) == ("shop.orders", "till", "app"), waiting
    assert waiting["host"] == cluster.processes["p1"]["mongo_endpoint"]
    assert not activity(admin, {"appName": "till"}, localOps=True)
    assert not activity(other, {"appName": "till"}, idleConnections=True)
    assert other.admin.command("killOp", op=waiting["opid"])["info"] == "no such operation was found"
    admin.admin.command("killOp", op=waiting["opid"])
    expect_code(11601, update.result)

    by_grpc = threads.submit(cluster.site.attempt, "update", "shop.orders", '{"_id": 1}', '{"$inc": {"n": 1}}', *cluster.login("app"))
    [waiting] = wait_until(lambda: activity(admin, {"desc": "gRPC", "writes": True}), "the command line waits too")
    admin.admin.command("killOp", op=waiting["opid"])
    assert "an operator has cancelled" in by_grpc.result().stderr

    update = threads.submit(app.shop.orders.update_one, {"_id": 1}, {"$set": {"n": 2}})
    [waiting] = wait_until(lambda: list(admin.admin.command("currentOp", op="update")["inprog"]), "the update waits")
    assert waiting["command"]["q"] == {"_id": 1}
    [holder] = activity(admin, {"type": "idleSession"})
    assert holder["appName"] == "till" and holder["transaction"]["timeOpenMicros"] > waiting["microsecs_running"]
    lsid = {**holder["lsid"], **session.session_id}  # old drivers change the subtype of a UUID
    expect_code(13, lambda: other.admin.command("killSessions", [lsid]))
    admin.admin.command("killSessions", [lsid])
    assert update.result().modified_count == 1
    expect_code(251, session.commit_transaction)


def lists_cursors_and_sessions(admin: Any, app: Any, other: Any) -> None:
    cursor = app.shop.orders.find({}, comment="forgotten", batch_size=2)
    assert len([next(cursor) for _ in range(4)]) == 4
    [idle] = activity(admin, {"cursor.originatingCommand.comment": "forgotten"}, idleCursors=True)
    assert (idle["type"], idle["cursor"]["nDocsReturned"], idle["cursor"]["nBatchesReturned"]) == ("idleCursor", 4, 2)
    assert not activity(other, {"type": "idleCursor"}, idleCursors=True)
    assert activity(admin, {"appName": "till", "active": False}, idleConnections=True)
    wait_until(lambda: activity(admin, {"appName": "till", "command.maxAwaitTimeMS": {"$gt": 0}}), "the driver's hello waits")

    of_app = [{"user": "app", "db": "admin"}]
    assert idle["lsid"] in [one["_id"] for one in admin.config.system.sessions.aggregate([{"$listSessions": {"users": of_app}}])]
    assert not list(admin.admin.aggregate([{"$listLocalSessions": {"users": of_app}}]))
    assert {one["user"]["name"] for one in other.admin.aggregate([{"$listLocalSessions": {}}])} == {"other@admin"}
    expect_code(13, lambda: other.admin.aggregate([{"$listLocalSessions": {"allUsers": True}}]))
    kept = other.shop.orders.find({}, batch_size=2)
    next(kept)
    admin.admin.command("killAllSessions", of_app)
    expect_code(43, lambda: next(cursor))
    assert len(list(kept)) == 9


def operations_reach_all_proxies(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--proxies", "2")
    cluster.add_user("app", "readWrite:shop")
    cluster.add_user("other", "readWrite:shop")
    admin, app, other = cluster.mongo("admin", "p2"), cluster.mongo("app", appname="till"), cluster.mongo("other", "p2")
    app.shop.orders.insert_many({"_id": n} for n in range(9))
    other.shop.orders.insert_one({"_id": 9})
    [stats] = admin.shop.orders.aggregate([{"$collStats": {"latencyStats": {"histograms": True}}}])
    writes = stats["latencyStats"]["writes"]
    assert writes["ops"] == sum(bucket["count"] for bucket in writes["histogram"]) == 2, writes
    finds_and_kills_waiting_writes(cluster, admin, app, other)
    lists_cursors_and_sessions(admin, app, other)
    pools = admin.admin.command("connPoolStats")
    assert len(pools["hosts"]) == 1 and pools["totalCreated"] >= pools["totalAvailable"] + pools["totalInUse"] > 0, pools

    cluster.run("cluster", "pause", "p1")
    answer = admin.admin.command("currentOp")
    cluster.run("cluster", "resume", "p1")
    assert answer["inprog"] and answer["incompleteProxies"] == [cluster.proxy], answer
    wait_until(lambda: activity(admin, {"appName": "till"}, idleConnections=True), "the proxy answers again")


def counts_what_clients_do(client: Any) -> None:
    before = client.admin.command("serverStatus")
    orders = client.shop.orders
    orders.insert_many({"_id": n, "n": n} for n in range(100))
    orders.bulk_write([pymongo.UpdateMany({"_id": {"$lt": 10}}, {"$inc": {"n": 1}}),
                       pymongo.UpdateOne({"_id": 100}, {"$set": {"n": 0}}, upsert=True)])
    orders.delete_many({"_id": {"$gte": 96}})
    orders.find_one_and_delete({"_id": 95})
    client.admin.command("bulkWrite", ops=[SON(insert=0, document={})] * 3, nsInfo=[{"ns": "shop.orders"}])
    assert len(list(orders.find({}, batch_size=50).sort("n"))) == 98
    expect_code(2, lambda: orders.find_one({"n": {"$wrong": 1}}))
    with client.start_session() as session:
        for end in session.commit_transaction, session.abort_transaction, lambda: None:
            session.start_transaction()
            orders.find_one({"_id": 1}, session=session)
            end()
        after = client.admin.command("getDiagnosticData")["data"]["serverStatus"]
    expected = {"opcounters": {"insert": 103, "update": 2, "delete": 1, "query": 5, "getmore": 1},
                "metrics.document": {"inserted": 104, "updated": 10, "deleted": 6, "returned": 101},
                "metrics.commands.find": {"total": 5, "failed": 1}, "metrics.operation": {"scanAndOrder": 1},
                "metrics.cursor": {"totalOpened": 1}, "asserts": {"user": 1},
                "opLatencies.reads": {"ops": 6}, "opLatencies.writes": {"ops": 5}, "opLatencies.transactions": {"ops": 2},
                "transactions": {"totalStarted": 3, "totalCommitted": 1, "totalAborted": 1, "currentInactive": 1}}
    for path, grown in expected.items():
        old, new = (functools.reduce(lambda part, name: part[name], path.split("."), status) for status in (before, after))
        assert {name: new[name] - old[name] for name in grown} == grown, (path, old, new)
    assert "metrics" not in client.admin.command("serverStatus", metrics=0)
    top = client.admin.command("top")["totals"]["shop.orders"]
    assert [top[name]["count"] for name in ("total", "writeLock", "insert", "queries")] == [11, 5, 2, 5], top


def obeys_parameters(client: Any) -> None:
    change = functools.partial(client.admin.command, "setParameter")
    assert client.admin.command("getParameter", "*")["enableTestCommands"] is False
    change(notablescan=0)
    expect_code(20, lambda: change(notablescan=1))
    expect_code(72, lambda: change(unheardOf=1))
    expect_code(2, lambda: change(logComponentVerbosity={"unheardOf": 1}))

    assert change(cursorTimeoutMillis=1, ttlMonitorSleepSecs=1, ttlMonitorEnabled=False)["was"] == 600_000
    client.shop.visits.create_index("at", expireAfterSeconds=0)
    client.shop.visits.insert_one({"at": datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)})
    cursor = client.shop.orders.find({}, batch_size=2)
    next(cursor)
    wait_until(lambda: bool(client.admin.command("serverStatus")["metrics"]["cursor"]["timedOut"]), "the cursor expires")
    expect_code(43, lambda: list(cursor))
    assert client.shop.visits.find_one()
    change(ttlMonitorEnabled=True)
    wait_until(lambda: not client.shop.visits.find_one(), "the document expires")


def logs_and_rotates(site: Site, client: Any) -> None:
    client.admin.command("profile", 0, slowms=100_000)
    for level, name in (1, "loud"), (-1, "silent"):
        client.admin.command("setParameter", logComponentVerbosity={"command": {"verbosity": level}})
        client.shop[name].find_one({"n": "secret"})
    client.admin.command("logRotate")
    lines = [json.loads(line) for line in client.admin.command("getLog", "global")["log"]]
    assert "the log was rotated" in [line["msg"] for line in lines]
    for text in str(lines), (site.work / "node.1.log").read_text():
        assert "shop.loud" in text and "shop.silent" not in text and "secret" not in text, text
    assert "shop.loud" not in (site.work / "node.log").read_text()
    (site.work / "node.log").rename(site.work / "moved")
    client.admin.command("logRotate", "server")
    assert "the log was rotated" in (site.work / "node.log").read_text()


def start_member(site: Site) -> tuple[str, Any]:
    address = free_address()
    site.spawn([str(site.terrane), "serve", "--dir", "node", "--listen", free_address(), "--mongo-listen", address,
                "--http-listen", "off", "--mongo-replica-set", "rs0", "--log-file", "node.log"], "output.log")
    client: Any = pymongo.MongoClient(address, replicaSet="rs0")
    site.ends.callback(client.close)
    client.shop.first.insert_one({})
    return address, client


def counts_and_obeys_parameters(site: Site) -> None:
    _, client = start_member(site)
    counts_what_clients_do(client)
    obeys_parameters(client)
    logs_and_rotates(site, client)
    [hello] = wait_until(lambda: activity(client, {"command.maxAwaitTimeMS": {"$gt": 0}}), "the driver's hello waits")
    assert hello["opid"] < 2**31


def mongostat_and_mongotop_run(site: Site) -> None:
    tools = outside_program("TERRANE_MONGO_TOOLS")
    address, _ = start_member(site)

    def row(tool: str) -> Any:
        return json.loads(subprocess.check_output([tools / tool, "--host", address, "--json", "--rowcount", "1"], timeout=60))

    assert row("mongostat")[address].items() >= {"set": "rs0", "repl": "PRI"}.items()
    assert "shop.first" in row("mongotop")["totals"]
