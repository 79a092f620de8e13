"""What a tool needs that moves a running MongoDB: a database that only it can change, and users with their old passwords."""
import base64
import hashlib
import hmac
import os
from collections.abc import Callable
from typing import Any

import grpc
from pymongo.errors import OperationFailure

from grpc_client import GrpcClient
from site_of_test import PASSWORD, Cluster, Site, wait_until

WRITES_CLOSED = 371


def expect_closed(action: Callable[[], object]) -> None:
    try:
        action()
    except OperationFailure as error:
        assert error.code == WRITES_CLOSED, error.details
    else:
        raise AssertionError("it was not refused")


def refusal(client: GrpcClient, method: str, request: dict[str, Any]) -> str:
    try:
        client.call(method, request)
    except grpc.RpcError as error:
        return str(error.details())
    return ""


def logged_in(cluster: Cluster, user: str) -> GrpcClient:
    client = GrpcClient(cluster.site, cluster.proxy)
    client.log_in(user)
    return client


def admits_only_its_writer(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "1")
    cluster.add_user("app", "readWrite")
    tool, driver = logged_in(cluster, "admin"), cluster.mongo("app")
    shop, source = driver.shop, driver.other.source
    source.insert_one({"_id": 1})
    first = {"name": "shop.first", "writer": 7}
    assert logged_in(cluster, "app").code("Collections/CreateUnsharded", first) == "PERMISSION_DENIED"
    assert "writer must not" in refusal(tool, "Collections/CreateUnsharded", first | {"writer": 2**63})
    tool.call("Collections/CreateUnsharded", first)
    expect_closed(lambda: shop.first.insert_one({}))

    expect_closed(lambda: shop.new.insert_one({}))
    expect_closed(lambda: shop.new.update_one({"_id": 1}, {"$set": {"n": 1}}, upsert=True))
    expect_closed(lambda: shop.new.find_one_and_update({"_id": 1}, {"$set": {"n": 1}}, upsert=True))
    expect_closed(lambda: shop.new.create_index("n"))
    expect_closed(lambda: shop.create_collection("new"))
    expect_closed(lambda: shop.create_collection("new", viewOn="first"))
    expect_closed(lambda: source.aggregate([{"$out": {"db": "shop", "coll": "new"}}]))
    expect_closed(lambda: source.aggregate([{"$merge": {"into": {"db": "shop", "coll": "new"}}}]))
    expect_closed(lambda: driver.admin.command("renameCollection", "other.source", to="shop.new"))
    expect_closed(lambda: cluster.mongo("admin").admin.command("shardCollection", "shop.new", key={"k": 1}))
    with driver.start_session() as session:
        expect_closed(lambda: session.with_transaction(lambda _: shop.new.insert_one({}, session=session)))
    assert shop.list_collection_names() == ["first"]

    shop.first.create_index("n")
    shop.command("collMod", "first", validator={"n": 1})
    assert "does not admit" in refusal(tool, "Collections/Configure", first | {"writer": 6})
    tool.call("Collections/Configure", {"name": "shop.view", "create": True, "options": {"viewOn": "first"}, "writer": 7})
    tool.call("Collections/SetWriteGate", {"name": "shop.view", "gate": {"number": 7, "closed": True, "coversDatabase": True}})
    tool.call("Collections/Rename", first | {"to": "third.first"})
    expect_closed(lambda: driver.third.first.insert_one({"n": 1}))
    expect_closed(lambda: driver.third.new.insert_one({}))
    tool.call("Collections/Drop", {"name": "third.first", "writer": 7})
    driver.third.new.insert_one({})

    expect_closed(lambda: shop.new.insert_one({}))
    cluster.run("collection", "open", "shop.view")
    shop.new.insert_one({})
    assert "no longer admits" in refusal(tool, "Collections/Create", first)


def credentials_of(password: str) -> dict[str, Any]:
    salt = os.urandom(28)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 15_000)
    fields = {"salt": salt, "stored_key": hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
              "server_key": hmac.digest(salted, b"Server Key", "sha256")}
    return {"iterations": 15_000, **{name: base64.b64encode(value).decode() for name, value in fields.items()}}


def takes_credentials(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", "--replicas", "1")
    cluster.restart_with("proxy", f"--audit-log={site.work}/audit")
    tool, credentials = logged_in(cluster, "admin"), credentials_of(PASSWORD)
    ann = {"name": "ann", "credentials": credentials}
    for method in ("Users/Create", "Users/Update"):
        assert "password or credentials" in refusal(tool, method, ann | {"password": PASSWORD})
        for field, value in [("salt", ""), ("stored_key", "AAAA"), ("server_key", ""), ("iterations", 4095),
                             ("iterations", 10_000_001)]:
            assert f"credentials.{field}" in refusal(tool, method, ann | {"credentials": credentials | {field: value}})
    tool.call("Users/Create", ann)
    wait_until(lambda: site.attempt("user", "whoami", *cluster.login("ann")).returncode == 0, "the C++ client logs in")
    for source in ("admin", "shop"):
        cluster.mongo("ann", authSource=source).shop.command("ping")

    session = logged_in(cluster, "ann")
    tool.call("Users/Update", ann | {"grant": [{"kind": "READ"}]})
    wait_until(lambda: len(session.call("Login/WhoAmI", {})[0].roles) > 0, "the same login has the new role")
    tool.call("Users/Update", ann | {"credentials": credentials_of("another")})
    wait_until(lambda: session.code("Login/WhoAmI", {}) == "UNAUTHENTICATED", "other credentials have ended the login")
    audit = site.work / "audit"
    wait_until(lambda: "UpdateUser" in audit.read_text(), "the audit log has the change")
    assert credentials["stored_key"] not in audit.read_text()
