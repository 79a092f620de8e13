"""Users that belong to a database, their logins, and what the audit log says of them."""
import hashlib
import json
import subprocess
from typing import Any

from bson.int64 import Int64

import releases
from grpc_client import GrpcClient
from nodes_of_test import Node, driver
from rights import expect_code
from roles import code_of
from site_of_test import PASSWORD, Cluster, Site, outside_program, wait_until
from stand_in import Mongod

SHA_1, SHA_256 = "SCRAM-SHA-1", "SCRAM-SHA-256"


def log_in(node: Node, user: str, source: str = "admin", **options: Any) -> Any:
    return driver(node.site, node, **{"username": user, "password": PASSWORD, "authSource": source, **options})


def who(client: Any) -> str:
    [user] = client.admin.command("connectionStatus")["authInfo"]["authenticatedUsers"]
    return f"{user['user']}@{user['db']}"


def create(database: Any, name: str, *roles: object, **fields: Any) -> None:
    database.command("createUser", name, **{"pwd": PASSWORD, "roles": list(roles), **fields})


def node_with_boss(site: Site, *flags: str) -> tuple[Node, Any]:
    node = Node(site, "node", *flags).start()
    create(driver(site, node).admin, "boss", "root")
    return node, log_in(node, "boss")


def log_in_only_from_their_addresses(site: Site) -> None:
    node, boss = node_with_boss(site)
    shop = boss.shop
    here, elsewhere = [{"clientSource": ["127.0.0.0/8"], "serverAddress": ["127.0.0.1"]}], [{"clientSource": ["192.0.2.0/24", "::1"]}]

    def code_of_login() -> int:
        return code_of(log_in(node, "app", "shop"), "shop", {"find": "orders"})

    create(shop, "app", "dbOwner", authenticationRestrictions=elsewhere)
    assert code_of_login() == 18
    shop.command("updateUser", "app", authenticationRestrictions=elsewhere + here)
    app = log_in(node, "app", "shop")
    assert code_of(app, "shop", {"find": "orders"}) == 0
    shop.command("createRole", "remote", privileges=[], roles=[], authenticationRestrictions=elsewhere)
    shop.command("updateUser", "app", pwd=PASSWORD, roles=["read", "remote"])
    [shown] = shop.command("usersInfo", "app", showAuthenticationRestrictions=True)["users"]
    assert (shown["authenticationRestrictions"], shown["inheritedAuthenticationRestrictions"]) == (elsewhere + here, [elsewhere])
    assert code_of_login() == 18
    shop.command("updateRole", "remote", authenticationRestrictions=[])
    app = log_in(node, "app", "shop")
    assert code_of(app, "shop", {"find": "orders"}) == 0
    for action, code in ("grantRole", 13), ("setAuthenticationRestriction", 0):
        shop.command("updateRole", "remote", privileges=[{"resource": {"db": "shop", "collection": ""}, "actions": [action]}])
        assert code_of(app, "shop", {"updateUser": "app", "authenticationRestrictions": []}) == code
    shop.command("updateUser", "app", authenticationRestrictions=[{"serverAddress": ["192.0.2.1"]}])
    assert code_of(app, "shop", {"find": "orders"}) == 13, "an open connection loses its login"
    for wrong in [{}], [{"clientSource": ["localhost"]}], [{"clientSource": "127.0.0.1"}], [{"client": []}]:
        expect_code(2, lambda: shop.command("updateUser", "app", authenticationRestrictions=wrong))

    (site.work / "app-password").write_text(PASSWORD)
    as_app = ("--proxy", node.address, "--user", "app@shop", "--password-file", "app-password")
    site.refused("authenticationRestrictions", "collection", "list", *as_app)
    shop.command("updateUser", "app", authenticationRestrictions=[{"clientSource": ["127.0.0.1"]}])
    site.run("collection", "list", *as_app)


def get_the_role_for_sharding(site: Site) -> None:
    node, boss = node_with_boss(site)
    create(boss.shop, "app", "enableSharding")
    app = log_in(node, "app", "shop")
    assert [code_of(app, "admin", {"shardCollection": name, "key": {"k": 1}}) for name in ("shop.a", "bank.a")] == [0, 13]
    assert boss.shop.command("rolesInfo", "enableSharding")["roles"][0]["isBuiltin"]
    expect_code(2, lambda: boss.shop.command("dropRole", "enableSharding"))
    # Version 0.1 lets a custom role have that name.
    boss.shop.command("createRole", "enableSharding", privileges=[], roles=["read"])
    assert (code_of(app, "admin", {"shardCollection": "shop.b", "key": {"k": 1}}), code_of(app, "shop", {"find": "a"})) == (13, 0)


def are_in_a_dump_of_all(site: Site) -> None:
    tools = outside_program("TERRANE_MONGO_TOOLS")
    source, target = (Mongod(site, name).start() for name in ("source", "target"))
    shop = source.client().shop
    assert source.client().admin.list_collection_names() == ["system.version"]
    shop.orders.insert_one({})
    near = [{"clientSource": ["127.0.0.1"]}]
    shop.command("createRole", "clerk", privileges=[], roles=["read"], authenticationRestrictions=near)
    create(shop, "app", "clerk", authenticationRestrictions=near)
    for tool, server in ("mongodump", source), ("mongorestore", target):
        subprocess.run([tools / tool, "--host=127.0.0.1", f"--port={server.port}", "--archive=all"], cwd=site.work, check=True)
    for name in "system.users", "system.roles":
        [restored] = target.client().admin[name].find()
        [sizes] = target.client().admin[name].aggregate([{"$collStats": {"storageStats": {}}}])
        assert sizes["storageStats"]["count"] == target.client().admin.command("collStats", name)["count"] == 1
        assert restored == source.client().admin[name].find_one() and restored["authenticationRestrictions"] == near
    assert target.client(username="app", password=PASSWORD, authSource="shop").shop.orders.count_documents({}) == 1


def check_work_stays_apart(owner: Any, other: Any) -> None:
    owner.live.lists.insert_many([{"_id": number} for number in range(5)])
    cursor = owner.live.lists.find(batch_size=2)
    next(cursor)
    expect_code(13, lambda: other.live.command("getMore", Int64(cursor.cursor_id), collection="lists"))
    assert other.live.command("killCursors", "lists", cursors=[Int64(cursor.cursor_id)])["cursorsKilled"] == []
    with owner.start_session() as session, session.start_transaction():
        owner.live.lists.insert_one({"_id": 5}, session=session)
        other.admin.command("killSessions", [session.session_id])
        for client, sees in ((owner, True), (other, False)):
            running = client.admin.aggregate([{"$currentOp": {"idleCursors": True}}])
            assert any(operation.get("ns") == "live.lists" for operation in running) == sees
    assert len(list(cursor)) >= 4 and owner.live.lists.count_documents({}) == 6


def stay_apart(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1")
    admin = cluster.mongo("admin")
    create(admin.live, "app", "readWrite", customData={"team": 7})
    for command in ({"dropUser": "app"}, {"updateUser": "app", "pwd": "x"}, {"dropUser": "admin"}, {"dropUser": "app@live"}):
        assert code_of(admin, "stage", command) == 11, command
    expect_code(18, lambda: who(cluster.mongo("app")))
    assert site.run("user", "whoami", *cluster.login("app")) == "app@live, with readWrite:live\n"
    cluster.run("user", "create", "app", "--database", "stage", "--role", "readWrite:live", "--new-password-file", "password")
    expect_code(51003, lambda: create(admin.stage, "app"))
    expect_code(51003, lambda: create(admin.admin, "admin"))
    live, stage = (cluster.mongo("app", authSource=source) for source in ("live", "stage"))
    assert [who(live), who(stage)] == ["app@live", "app@stage"]
    check_work_stays_apart(live, stage)

    site.refused("wrong user name", "user", "whoami", *cluster.login("app"))
    site.refused("NAME@DATABASE", "user", "drop", "app", "--dir", "cluster")
    by_grpc = GrpcClient(site, cluster.proxy)
    by_grpc.log_in("app@stage")
    [me] = by_grpc.call("Login/WhoAmI", {})
    assert (me.name, me.database) == ("app", "stage")
    assert by_grpc.code("Users/Update", {"name": "app@live", "password": "x"}) == "PERMISSION_DENIED"
    [info] = admin.live.command("usersInfo")["users"]
    assert (info["_id"], info["customData"]) == ("live.app", {"team": 7})
    assert list(admin.admin.system.users.find({"user": "app"}, ["_id"])) == [{"_id": "live.app"}, {"_id": "stage.app"}]
    cluster.add_user("reader", "read")
    assert cluster.mongo("reader").admin.system.users.find_one() is None

    cluster.run("backup", "create", "saved")
    saved = cluster.ask("user", "list")
    assert admin.stage.command("dropAllUsersFromDatabase")["n"] == 1
    expect_code(13, stage.live.lists.find_one)
    admin.live.command("revokeRolesFromUser", "app", roles=["dbAdmin"])
    assert live.live.lists.find_one()
    cluster.run("user", "drop", "app@live")
    admin.drop_database("live")
    cluster.run("restore", "saved")
    assert cluster.ask("user", "list") == saved and admin.live.command("usersInfo")["users"] == [info]


def log_in_with_sha_1_where_allowed(site: Site) -> None:
    node, boss = node_with_boss(site)
    expect_code(334, lambda: who(log_in(node, "boss", authMechanism=SHA_1)))
    node.run("settings", "set", "security.scram_sha_1", "on", "--user", "boss")
    expect_code(18, lambda: who(log_in(node, "boss", authMechanism=SHA_1)))
    create(boss.shop, "both", "read")
    create(boss.shop, "old", mechanisms=[SHA_1], digestPassword=False, pwd=hashlib.md5(f"old:mongo:{PASSWORD}".encode()).hexdigest())
    assert who(log_in(node, "old", "shop")) == "old@shop"
    expect_code(18, lambda: who(log_in(node, "old", "shop", authMechanism=SHA_256)))
    expect_code(18, lambda: who(log_in(node, "old", "shop", password="guess")))
    assert code_of(boss, "shop", {"updateUser": "old", "mechanisms": [SHA_256]}) == 2
    weak, strong = (log_in(node, "both", "shop", authMechanism=name) for name in (SHA_1, SHA_256))
    assert who(weak) == who(strong) == "both@shop"
    node.run("settings", "set", "security.scram_sha_1", "off", "--user", "boss")
    expect_code(13, weak.shop.orders.find_one)
    assert strong.shop.orders.find_one() is None
    # The old password must not come back with the setting.
    boss.shop.command("updateUser", "both", pwd="another")
    node.run("settings", "set", "security.scram_sha_1", "on", "--user", "boss")
    expect_code(18, lambda: who(log_in(node, "both", "shop", authMechanism=SHA_1)))
    assert "stored_key" not in (node.directory / "audit.log").read_text()


def see_their_roles_in_views(site: Site) -> None:
    node, boss = node_with_boss(site)
    boss.shop.notes.insert_many([{"_id": name} for name in ("sales", "legal", "root")])
    mine = {"$expr": {"$in": ["$_id", "$$USER_ROLES.role"]}}
    boss.shop.command("create", "mine", viewOn="notes", pipeline=[{"$match": mine}])
    reads_view = {"resource": {"db": "shop", "collection": "mine"}, "actions": ["find"]}
    boss.shop.command("createRole", "sales", privileges=[reads_view], roles=[])
    boss.shop.command("createRole", "legal", privileges=[], roles=["sales"])
    for role, seen in (("sales", ["sales"]), ("legal", ["legal", "sales"])):
        create(boss.shop, role, role)
        view = log_in(node, role, "shop").shop.mine
        assert [note["_id"] for note in view.find(batch_size=1)] == sorted(view.distinct("_id")) == seen
        assert view.find_one() == {"_id": seen[0]} and len(list(view.aggregate([{"$unionWith": "mine"}]))) == 2 * len(seen)
        assert node.ask("count", "shop.mine", "--user", role)["count"] == len(seen)
    assert boss.shop.notes.update_many(mine, [{"$set": {"by": "$$USER_ROLES"}}]).modified_count == 1
    assert list(boss.shop.notes.find(mine)) == [{"_id": "root", "by": [{"_id": "admin.root", "role": "root", "db": "admin"}]}]
    assert boss.shop.command("count", "notes", query=mine)["n"] == 1


def are_audited(site: Site) -> None:
    node, boss = node_with_boss(site, "--audit-logins", "--audit-access", "shop.cards,bank")
    shop = boss.shop
    shop.orders.insert_one({})
    shop.command("create", "masked", viewOn="cards", pipeline=[])
    log = site.ends.enter_context((node.directory / "audit.log").open())
    logins = [event for event in map(json.loads, log) if event["event"] == "login"]
    assert {(event["user"], event["mechanism"]) for event in logins} == {("boss@admin", SHA_256)}

    def expect(*wanted: str) -> None:
        lines = log.readlines()
        assert "a secret" not in "".join(lines)
        seen = [f"{event['user']} {event['command']} {event['place']}" for event in map(json.loads, lines) if event["event"] == "access"]
        assert seen == [f"boss@admin {one}" for one in wanted], seen

    shop.cards.insert_one({"number": "a secret"})
    shop.orders.find_one()
    boss.bank.loans.delete_many({})
    expect("insert shop.cards", "delete bank.loans")
    shop.masked.find_one({"number": "a secret"})
    shop.orders.aggregate([{"$unionWith": "cards"}, {"$merge": {"into": {"db": "bank", "coll": "copy"}}}])
    expect("find shop.cards", "aggregate shop.cards", "aggregate bank.copy")
    boss.admin.command("bulkWrite", nsInfo=[{"ns": "shop.cards"}], ops=[{"insert": 0, "document": {}}])
    shop.watch().close()
    expect("bulkWrite shop.cards", "aggregate shop")
    node.run("count", "shop.orders", "--user", "boss")
    node.run("aggregate", "shop.orders", '[{"$unionWith": "masked"}]', "--user", "boss")
    expect("Aggregate shop.cards")
    expect_code(334, lambda: log_in(node, "boss", authMechanism=SHA_1).admin.command("ping"))
    wait_until(lambda: "SCRAM-SHA-1 is not allowed" in log.read(), "the audit log has the refused login")


def keep_their_rights_in_an_upgrade(site: Site) -> None:
    new, old = site.terrane, releases.command_of(site, releases.LAST_OF_01)
    site.terrane = old
    node, boss = node_with_boss(site)
    create(boss.shop, "app", "readWrite")

    def check_old_user(name: str) -> None:
        for source in ("shop", "admin", "other"):
            client = log_in(node, name, source)
            client.shop.orders.insert_one({}, bypass_document_validation=True)
        client.drop_database("shop")
        client.shop.command("updateUser", name, pwd=PASSWORD)

    def restart(program: Any) -> Any:
        node.kill()
        site.terrane = program
        return log_in(node.start(), "boss")

    create(restart(new).shop, "between", "readWrite", mechanisms=[SHA_256], customData={})
    check_old_user("app")
    site.refused("feature level 20", "user", "create", "app", "--database", "stage", "--role", "read", "--no-password",
                 "--proxy", node.address, "--user", "boss")
    restart(old)
    check_old_user("between")
    boss = restart(new)
    wait_until(lambda: site.attempt("upgrade", "finish", "--proxy", node.address, "--user", "boss").returncode == 0, "it is upgraded")
    create(boss.shop, "later", "readWrite")
    node.run("settings", "set", "compatibility", "mongodb", "--user", "boss")
    assert code_of(boss, "stage", {"dropUser": "app"}) == 11
    create(boss.stage, "app", "readWrite")
    assert code_of(log_in(node, "app", "stage"), "stage", {"dropDatabase": 1}) == 13
    check_old_user("app")
    check_old_user("later")
    boss.admin.command("dropUser", "app")
    assert who(log_in(node, "app", "stage")) == "app@stage"
