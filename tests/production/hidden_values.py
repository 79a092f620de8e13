"""The ways by which a request without a query can show the values of documents."""
import base64
import contextlib
import http.client
import json
import ssl
import threading
from collections.abc import Callable
from typing import Any

import grpc
from pymongo.errors import OperationFailure

from grpc_client import GrpcClient
from rights import expect_code
from site_of_test import PASSWORD, Cluster, Site, wait_until

SECRET = "s3cret"
FAILS_WITH_VALUE = {"$toInt": "$pin"}
WRITES = [{"resource": {"db": "bank", "collection": ""}, "actions": ["insert", "update", "remove"]},
          {"resource": {"db": "bank", "collection": "source"}, "actions": ["find"]}]


def fill(bank: Any) -> None:
    bank.cards.insert_many({"_id": f"id {SECRET} {n}", "n": n, "group": n, "pin": f"{SECRET} {n // 2}"} for n in range(20))
    bank.cards.create_index([("group", 1), ("pin", 1)], unique=True)
    bank.cards.create_index("pin", name="pin")
    bank.cards.create_index("n", unique=True)
    bank.source.insert_one({"n": 0})


def in_transaction(bank: Any) -> list[Any]:
    """A later statement repeats why the transaction has ended."""
    with bank.client.start_session() as session:
        session.start_transaction()
        return [answer_of(lambda: bank.cards.update_one({"n": 0}, change, session=session))
                for change in ([{"$set": {"x": FAILS_WITH_VALUE}}], {"$set": {"x": 1}})]


def with_validator(bank: Any, validator: Any, action: Callable[[], Any]) -> Any:
    bank.command("collMod", "cards", validator=validator)
    try:
        return action()
    finally:
        bank.command("collMod", "cards", validator={})


def converted(bank: Any) -> Any:
    bank.command("collMod", "cards", index={"name": "pin", "prepareUnique": True})
    try:
        return bank.command("collMod", "cards", index={"name": "pin", "unique": True})
    finally:
        bank.command("collMod", "cards", index={"name": "pin", "prepareUnique": False})


def profiled(bank: Any, root: Any) -> Any:
    root.command("profile", 2)
    root.cards.update_one({"n": 19}, {"$set": {"note": SECRET}})
    root.cards.find_one_and_replace({"n": -1}, {"note": SECRET, "long": "x" * 20_000})
    root.command("profile", 0)
    return list(bank.system.profile.find())


def merged(bank: Any, **options: Any) -> Any:
    into = {"into": "cards", "on": "n", "whenMatched": [{"$set": {"x": FAILS_WITH_VALUE}}]}
    return list(bank.source.aggregate([{"$project": {"_id": 0}}, {"$merge": into}], **options))


# By the role that may send it. Each gets the database for its user, and for an administrator.
WAYS_OF_DRIVERS: dict[str, dict[str, Callable[[Any, Any], Any]]] = {
    "clusterManager": {
        "splitVector": lambda db, _: db.command("splitVector", "bank.cards", keyPattern={"n": 1, "pin": 1}, maxChunkSizeBytes=1),
        "splitVector with an index": lambda db, _: db.client.admin.command("splitVector", "bank.cards", keyPattern={"pin": 1}, force=True),
        "analyzeShardKey": lambda db, _: db.client.admin.command("analyzeShardKey", "bank.cards", key={"n": 1, "pin": 1}),
        "analyzeShardKey with an index": lambda db, _: db.client.admin.command("analyzeShardKey", "bank.cards", key={"pin": 1}),
    },
    "writer": {
        "an expression": lambda db, _: db.cards.update_one({"n": 0}, [{"$set": {"x": FAILS_WITH_VALUE}}]),
        "an expression for many": lambda db, _: db.cards.update_many({}, [{"$set": {"x": FAILS_WITH_VALUE}}]),
        "the filter of a delete": lambda db, _: db.cards.delete_many({"$expr": {"$eq": [FAILS_WITH_VALUE, 1]}}),
        "a duplicate": lambda db, _: db.cards.update_one({"n": 0}, {"$set": {"group": 1}}),
        "a broken rule": lambda db, root: with_validator(root, {"pin": 1}, lambda: db.cards.update_one({"n": 0}, {"$set": {"x": 1}})),
        "bulkWrite": lambda db, _: db.client.admin.command("bulkWrite", nsInfo=[{"ns": "bank.cards"}], ops=[
            {"update": 0, "filter": {"n": 0}, "updateMods": {"$set": {"group": 1}}}]),
        "a transaction": lambda db, _: in_transaction(db),
        "$merge": lambda db, _: merged(db),
        "$merge in a later batch": lambda db, _: merged(db, batchSize=0),
    },
    "dbAdmin": {
        "a unique index": lambda db, _: db.cards.create_index([("pin", -1)], unique=True),
        "a geo index": lambda db, _: db.cards.create_index([("pin", "2dsphere")]),
        "a conversion to unique": lambda db, _: converted(db),
        "validate": lambda db, _: with_validator(db, {"$expr": FAILS_WITH_VALUE}, lambda: db.command("validate", "cards")),
        "the profile": profiled,
    },
}


def answer_of(action: Callable[[], Any]) -> str:
    try:
        return repr(action())
    except OperationFailure as error:
        return repr(error.details)
    except grpc.RpcError as error:
        return repr((error.details(), error.trailing_metadata()))


def add_users(root: Any) -> None:
    root.admin.command("createRole", "writer", privileges=WRITES, roles=[])
    root.admin.command("createRole", "saver", roles=[], privileges=[{"resource": {"cluster": True}, "actions": ["readBackupFile"]}])
    for name in ("clusterManager", "clusterMonitor", "writer", "saver"):
        root.admin.command("createUser", name, pwd=PASSWORD, roles=[name])
    root.admin.command("createUser", "dbAdmin", pwd=PASSWORD, roles=[{"role": "dbAdmin", "db": "bank"}])


class Bank:
    def __init__(self, site: Site) -> None:
        self.cluster = Cluster(site, "--shards", "2")
        self.cluster.restart_with("proxy", "--audit-access=bank.cards")
        self.root = self.cluster.mongo("admin")
        add_users(self.root)
        fill(self.root.bank)
        self.audit = site.ends.enter_context((self.cluster.directory / "p1/audit.log").open())

    def accesses(self) -> set[tuple[str, str]]:
        """Since the last call."""
        lines = self.audit.readlines()
        assert SECRET not in "".join(lines), lines
        return {(event["user"], event["place"]) for event in map(json.loads, lines) if event["event"] == "access"}

    def check(self, way: str, role: str, attempt: Callable[[str], Any]) -> None:
        """The way shows a value to a user who may read, and to no other."""
        hidden = answer_of(lambda: attempt(role))
        assert SECRET not in hidden, f"{role} reads by {way}: {hidden[:600]}"
        self.accesses()
        shown = answer_of(lambda: attempt("admin"))
        assert SECRET in shown, f"{way} shows nothing: {shown[:600]}"
        assert self.accesses() & {("admin", "bank.cards"), ("admin", "*")}, f"{way} is not in the audit log"

    def command(self, user: str, *words: str) -> str:
        done = self.cluster.site.attempt(*words, *self.cluster.login(user))
        return done.stdout + done.stderr

    def logged_in(self, user: str) -> GrpcClient:
        client = GrpcClient(self.cluster.site, self.cluster.proxy)
        client.log_in(user)
        return client

    def console(self, user: str, call: str) -> str:
        context = ssl.create_default_context(cafile=self.cluster.site.work / "certs/ca.pem")
        with contextlib.closing(http.client.HTTPSConnection(self.cluster.processes["p1"]["http_endpoint"], context=context)) as page:
            page.request("POST", f"/api/{call}", "{}", {"Content-Type": "application/json", **dict(self.logged_in(user).metadata)})
            return page.getresponse().read().decode()


def check_running_write(bank: Bank) -> None:
    """The update waits for a lock, so currentOp shows it."""
    cards = bank.root.bank.cards
    with bank.root.start_session() as session, session.start_transaction():
        cards.update_one({"n": 5}, {"$set": {"x": 1}}, session=session)
        writer = threading.Thread(target=cards.update_one, args=({"n": 5}, {"$set": {"note": SECRET}}))
        writer.start()

        def running(user: str) -> Any:
            admin = bank.cluster.mongo(user).admin
            return wait_until(lambda: list(admin.command("currentOp", op="update")["inprog"]), "the update runs")

        bank.check("currentOp", "clusterMonitor", running)
        assert running("clusterMonitor")[0]["command"]["q"] == {"n": 5}
    writer.join()


def check_sources_of_views(bank: Bank) -> None:
    bank.root.bank.command("create", "news", viewOn="latest", pipeline=[])
    bank.root.bank.command("create", "latest", viewOn="posts", pipeline=[])
    bank.root.admin.command("createRole", "newsReader", roles=[{"role": "dbAdmin", "db": "bank"}],
                            privileges=[{"resource": {"db": "bank", "collection": "news"}, "actions": ["find"]}])
    bank.root.admin.command("createUser", "editor", pwd=PASSWORD, roles=["newsReader"])
    editor = bank.cluster.mongo("editor").bank
    expect_code(13, lambda: editor.command("create", "posts", viewOn="cards", pipeline=[]))
    expect_code(13, lambda: editor.command("collMod", "latest", viewOn="cards", pipeline=[]))
    expect_code(13, lambda: editor.cards.rename("posts"))
    assert bank.logged_in("editor").code("Collections/Rename", {"name": "bank.cards", "to": "bank.posts"}) == "PERMISSION_DENIED"
    editor.command("create", "posts")
    editor.command("create", "other", viewOn="cards", pipeline=[])


def check_what_still_works(bank: Bank) -> None:
    manager, writer = bank.cluster.mongo("clusterManager").admin, bank.cluster.mongo("writer").bank
    figures = manager.command("analyzeShardKey", "bank.cards", key={"pin": 1})["keyCharacteristics"]
    assert figures["numDistinctValues"] == 10 and figures["mostCommonValues"][0] == {"value": {"pin": "###"}, "frequency": 2}
    for name, key in (("bank.ranges", 1), ("bank.hashes", "hashed")):
        manager.command("shardCollection", name, key={"k": key})
        bank.root.bank[name[5:]].insert_many({"k": n} for n in range(10))
    assert manager.command("splitVector", "bank.ranges", keyPattern={"k": 1}, force=True)["splitKeys"] == [{"k": 5}]
    expect_code(13, lambda: manager.command("splitVector", "bank.hashes", keyPattern={"k": 1}, force=True))
    expect_code(11000, lambda: writer.cards.update_one({"n": 0}, {"$set": {"group": 1}}))
    expect_code(11000, lambda: bank.cluster.mongo("dbAdmin").bank.cards.create_index([("pin", -1)], unique=True))
    assert "'keyValue': {'n': 3}" in answer_of(lambda: writer.cards.insert_one({"n": 3}))
    assert "$mistyped" in answer_of(lambda: writer.cards.update_one({"n": 0}, {"$mistyped": {"x": 1}}))


def stay_hidden_from_drivers(site: Site) -> None:
    bank = Bank(site)
    clients = {user: bank.cluster.mongo(user).bank for user in (*WAYS_OF_DRIVERS, "admin")}
    for role, ways in WAYS_OF_DRIVERS.items():
        for way, attempt in ways.items():
            bank.check(way, role, lambda user: attempt(clients[user], bank.root.bank))
    check_running_write(bank)
    check_sources_of_views(bank)
    check_what_still_works(bank)


def stay_hidden_from_commands(site: Site) -> None:
    bank = Bank(site)
    update = {"filter": '{"n": 0}', "update": '{"$set": {"group": 1}}'}
    for method, request in (("Documents/Update", {"collection": "bank.cards", **update}),
                            ("Documents/BulkWrite", {"collection": "bank.cards", "operations": [{"update": update}]}),
                            ("Transactions/Apply", {"operations": [{"collection": "bank.cards", "operation": {"update": update}}]})):
        bank.check(method, "writer", lambda user: bank.logged_in(user).call(method, as_json_request(request)))

    bank.check("a failed build", "dbAdmin", lambda user: bank.command(user, "index", "create", "bank.cards", '{"pin": -1}', "--unique"))
    bank.check("the list of indexes", "dbAdmin", lambda user: bank.command(user, "index", "list", "bank.cards"))
    bank.check("the list of collections", "clusterMonitor", lambda user: bank.logged_in(user).call("Collections/List", {}))
    bank.check("the console", "clusterMonitor", lambda user: bank.console(user, "ListCollections"))
    bank.cluster.run("index", "drop", "bank.cards", "pin_-1")

    bank.root.bank.cards.update_one({"n": 7}, {"$set": {"list": [1, 2]}})
    reshard = ("collection", "reshard", "bank.cards", "--shard-key", '{"list": "hashed"}')
    bank.check("a failed resharding", "clusterManager", lambda user: bank.command(user, *reshard))
    bank.check("its status", "clusterMonitor", lambda user: bank.logged_in(user).call("Collections/ShowResharding", {"name": "bank.cards"}))
    assert SECRET not in bank.command("clusterMonitor", "status") + bank.console("clusterMonitor", "Status")

    for method in ("Backups/ReadChunks", "BackupJobs/SaveChunks", "BackupJobs/SaveChanges"):
        assert bank.logged_in("saver").code(method, {}) == "PERMISSION_DENIED", method
    for words in (("backup", "create", "saved"), ("check", "bank.cards"), ("verify", "bank.cards"),
                  ("collection", "rename", "bank.cards", "bank.unwatched")):
        bank.accesses()
        site.run(*words, *bank.cluster.login("admin"))
        assert bank.accesses() & {("admin", "bank.cards"), ("admin", "*")}, words


def as_json_request(request: Any) -> Any:
    """Protobuf's JSON has bytes in base64."""
    def encoded(part: Any) -> Any:
        if isinstance(part, list):
            return [encoded(one) for one in part]
        if not isinstance(part, dict):
            return base64.b64encode(part.encode()).decode() if part.startswith("{") else part
        return {name: encoded(value) for name, value in part.items()}

    return {**encoded(request), "format": "EXTENDED_JSON"}
