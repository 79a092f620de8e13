"""Every command of every interface, by every role, on three shards of three replicas with TLS."""
import base64
import json
import re
import subprocess
from collections.abc import Callable
from typing import Any

from bson.int64 import Int64
from pymongo.errors import OperationFailure

from grpc_client import GrpcClient
from site_of_test import PASSWORD, SOURCE, Cluster, Site

# The users, named after their roles. The one without a name does not log in.
USERS = ["", "admin:other", "read:shop", "readWrite:shop", "admin:shop", "read", "readWrite", "admin"]
# Which of them have what a command needs.
ALLOWED = {
    "nothing": set(USERS),
    "a login": set(USERS[1:]),
    "read:shop": set(USERS[2:]),
    "readWrite:shop": {"readWrite:shop", "admin:shop", "readWrite", "admin"},
    "admin:shop": {"admin:shop", "admin"},
    "read": {"read", "readWrite", "admin"},
    "admin": {"admin"},
}
INTERNAL = ("Shard", "Raft", "Metadata/", "ChangeSources/", "Founding/", "NodeHeartbeats/", "NodeAddresses/", "WorkloadReports/",
            "ProcessReports/", "MetadataCopies/")

# The arguments name things that do not exist, so a command that is allowed changes little.
IN_SHOP = {"collection": "shop.none"}
NAMED = {"name": "shop."}
GRPC: dict[str, list[tuple[str, dict[str, Any]]]] = {
    "nothing": [("Login/Start", {})],
    "a login": [("Login/WhoAmI Operations/List Operations/Cancel Collections/List Transactions/Commit Transactions/Abort "
                 "Users/ListRoles", {})],
    "read:shop": [("Documents/Find Documents/FindSorted Documents/FindOne Documents/Count Documents/Aggregate Documents/Explain "
                   "Documents/Distinct Collections/ListIndexes Cluster/ListChunks Workload/ListIndexUses", IN_SHOP),
                  ("Transactions/Run", {"find": IN_SHOP}), ("Changes/Read Workload/ListQueries", {"scope": "shop"}),
                  ("Workload/ListQueryBlocks", {"scope": "shop"}), ("Collections/ShowResharding", NAMED)],
    "readWrite:shop": [("Documents/Insert Documents/Update Documents/Replace Documents/Delete Documents/UpdateMany "
                        "Documents/DeleteMany Documents/FindAndModify Documents/BulkWrite Collections/CreateIndex "
                        "Collections/DropIndex", IN_SHOP),
                       ("Collections/Create Collections/CreateUnsharded Collections/Configure Collections/Drop", NAMED),
                       ("Collections/Rename", {**NAMED, "to": "shop.b"}),
                       ("Transactions/Run", {"insert": IN_SHOP}), ("Transactions/Apply", {"operations": [IN_SHOP]})],
    "admin:shop": [("Collections/Shard Collections/Reshard Collections/SteerResharding Collections/SetWriteGate", NAMED),
                   ("Cluster/SplitChunk Cluster/Check Cluster/Compact Placement/SpreadCollection", IN_SHOP)],
    "read": [("Cluster/Status Cluster/ListShards Cluster/ListMigrations Cluster/ShowMigration Cluster/ListSettings "
              "Cluster/ListChunks Placement/GetPlan Placement/ExplainChunk Placement/ListHistory Placement/PlanArrival Changes/Read "
              "Jobs/List Nodes/List Nodes/GetPlan Nodes/ListHistory Workload/ListQueries Workload/ListQueryBlocks Workload/GetLoad "
              "Diagnostics/SurveyReplicas Diagnostics/InspectProcess Losses/List", {})],
    "admin": [("Cluster/MoveChunk", IN_SHOP),
              ("Cluster/AbortMigration Cluster/DecideMigration Cluster/Verify Cluster/ChangeReplica Cluster/StepDown "
               "Cluster/ChangeMetadataNode Cluster/FinishUpgrade Cluster/UpgradeLibraries Cluster/PauseMigration "
               "Placement/MergeChunks Placement/PinChunk Placement/SetZone Placement/TagShard Placement/DrainShards "
               "Placement/ConsolidateShards Placement/RemoveShard Nodes/Retire Nodes/Maintain Placement/ConfigureBalancing "
               "Cluster/SetSetting Cluster/Check Users/Create Users/Update Users/Drop Users/List Backups/GetCatalog "
               "Users/ChangeRole Backups/NoteBackup Workload/ResetQueries Workload/BlockQuery Workload/UnblockQuery "
               "BackupJobs/GetHistory BackupJobs/SaveChunks BackupJobs/SaveChanges BackupJobs/CheckFiles BackupJobs/LoadChunks "
               "BackupJobs/SupplyFile Backups/ReadChunks Backups/RestoreCollection Backups/RestoreUsers "
               "Jobs/MoveShard Jobs/Steer Jobs/ScheduleBackup Jobs/LeaseBackup Jobs/AskForBackup "
               "Losses/ForceRollback Losses/Advance Losses/Dismiss Recovery/RebuildMetadata "
               "Collections/Step Collections/RenewStep Recovery/Inspect Recovery/Recover", {})],
}
# Names, and the value of their first field. They run in the database shop, unless they are only for admin.
MONGO: dict[str, list[tuple[str, Any]]] = {
    "nothing": [("hello isMaster ping buildInfo connectionStatus whatsmyuri getnonce saslStart saslContinue isdbgrid", 1),
                ("endSessions", [])],
    "a login": [("listDatabases listCommands getParameter getLog getDefaultRWConcern startSession refreshSessions killSessions "
                 "killCursors usersInfo currentOp killOp commitTransaction abortTransaction updateUser rolesInfo terraneCheck", 1)],
    "read:shop": [("find aggregate count distinct explain listCollections listIndexes dbStats collStats", "none"),
                  ("getMore", Int64(1)), ("dataSize", "shop.none"), ("filemd5 dbHash", 1)],
    "readWrite:shop": [("insert update delete findAndModify create collMod drop createIndexes dropIndexes dropDatabase", ""),
                       ("renameCollection", "shop.none"), ("bulkWrite", 1), ("convertToCapped cloneCollectionAsCapped", "none")],
    "admin:shop": [("enableSharding", "shop"), ("profile", -1), ("validateDBMetadata", 1),
                   ("compact validate reIndex planCacheClear planCacheClearFilters planCacheListFilters", "none"),
                   ("shardCollection reshardCollection abortReshardCollection split refineCollectionShardKey unshardCollection "
                    "abortUnshardCollection analyzeShardKey splitVector mergeChunks mergeAllChunksOnShard balancerCollectionStatus",
                    "shop.none")],
    "read": [("listShards balancerStatus serverStatus replSetGetStatus hostInfo getCmdLineOpts getDiagnosticData", 1)],
    "admin": [("balancerStart balancerStop", 1), ("getShardVersion", "shop.none"), ("killAllSessionsByPattern", []),
              ("shardingState flushRouterConfig getShardMap checkMetadataConsistency replSetGetConfig replSetReconfig replSetStepDown "
               "replSetFreeze replSetInitiate setDefaultRWConcern setFeatureCompatibilityVersion fsync fsyncUnlock shutdown top "
               "connPoolStats setParameter logRotate", 1),
              ("abortMoveCollection moveRange movePrimary clearJumboFlag configureCollectionBalancing addShardToZone "
               "removeShardFromZone updateZoneKeyRange addShard removeShard", "shop.none"),
              ("moveChunk moveCollection createUser grantRolesToUser revokeRolesFromUser dropUser", "none"),
              ("createRole updateRole dropRole grantPrivilegesToRole grantRolesToRole revokePrivilegesFromRole revokeRolesFromRole",
               "read"),
              ("dropAllRolesFromDatabase dropAllUsersFromDatabase invalidateUserCache _mergeAuthzCollections", 1),
              ("killAllSessions applyOps", []), ("killSessions", [])],
}
# Without these fields, a command would end before it says what it changes.
FIELDS: dict[str, dict[str, Any]] = {
    "bulkWrite": {"nsInfo": [{"ns": "shop.none"}], "ops": [{"delete": 0, "filter": {}}]}, "createUser": {"pwd": "x", "roles": ["none"]},
    "createRole": {"privileges": [], "roles": []}, "updateRole": {"roles": []},
    "cloneCollectionAsCapped": {"toCollection": "capped", "size": 1},
    "validateDBMetadata": {"apiParameters": {"version": "1"}, "db": "shop"},
    **{name: {"roles": ["none"]} for name in "grantRolesToUser revokeRolesFromUser grantRolesToRole revokeRolesFromRole".split()},
    **{name: {"privileges": []} for name in ("grantPrivilegesToRole", "revokePrivilegesFromRole")}}
CLI = {
    "a login": ["user whoami", "collection list", "operations list", "role list"],
    "read:shop": ["find shop.orders {}", "count shop.orders", "export shop.orders -", "index list shop.orders", "chunk list shop.orders",
                  "watch shop --until-now", "queries shop", "collection advise shop.orders"],
    "readWrite:shop": ["insert shop.orders {}", "import --collection shop.orders one.ndjson", "delete shop.orders {} --multi"],
    "admin:shop": ["check shop.orders"],
    "read": ["status", "shard list", "move list", "settings list", "queries"],
    "admin": ["user list", "settings set migration.moves_per_shard 4", "upgrade finish", "backup create backup"],
}


def check_row(interface: str, command: str, need: str, is_allowed: Callable[[str], bool]) -> None:
    allowed = {user for user in USERS if is_allowed(user)}
    print(f"{interface:8}{command:44}", *(f"{'yes' if user in allowed else '-':15}" for user in USERS))
    assert allowed == ALLOWED[need], f"{command} needs {need}, but is allowed for {sorted(allowed)}"


def check_grpc(cluster: Cluster) -> None:
    clients = {user: GrpcClient(cluster.site, cluster.proxy) for user in USERS}
    for user in USERS[1:]:
        clients[user].log_in(user)
    tried = {"Login/Finish"}
    for need, rows in GRPC.items():
        for names, request in rows:
            for name in names.split():
                tried.add(name)
                check_row("gRPC", name, need,
                          lambda user: clients[user].code(name, request) != ("PERMISSION_DENIED" if user else "UNAUTHENTICATED"))
    assert tried == {name for name in clients[""].methods if not name.startswith(INTERNAL)}


def check_mongo(cluster: Cluster) -> None:
    clients = {user: cluster.mongo(user) for user in USERS}
    known = clients["admin"].admin.command("listCommands")["commands"]

    def is_allowed(user: str, name: str, value: Any) -> bool:
        database = "admin" if known[name]["adminOnly"] else "shop"
        try:
            clients[user][database].command(name, value, **FIELDS.get(name, {}))
        except OperationFailure as error:
            return bool(error.code != 13)
        return True

    tried = {"authenticate", "logout"}
    for need, rows in MONGO.items():
        for names, value in rows:
            for name in names.split():
                tried.add(name)
                check_row("MongoDB", name, need, lambda user: is_allowed(user, name, value))
    assert tried == set(known), tried ^ set(known)


def check_cli(cluster: Cluster) -> None:
    def is_allowed(user: str, command: str) -> bool:
        done = cluster.site.attempt(*command.split(), *cluster.login(user))
        assert done.returncode == 0 or ("may not run" if user else "needs a login") in done.stderr, f"{command}: {done.stderr}"
        return done.returncode == 0

    (cluster.site.work / "one.ndjson").write_text("{}\n")
    for need, commands in CLI.items():
        for command in commands:
            check_row("CLI", command, need, lambda user: is_allowed(user, command))


def expect_code(code: int, action: Callable[[], object]) -> None:
    try:
        action()
    except OperationFailure as error:
        assert error.code == code, error
        return
    raise AssertionError(f"expected the error {code}")


def check_pipelines(cluster: Cluster) -> None:
    """A pipeline needs the rights for all collections that it reads and writes."""
    def by_driver(user: str, collection: object, stages: list[Any]) -> bool:
        try:
            cluster.mongo(user).shop.command("aggregate", collection, pipeline=stages, cursor={})
        except OperationFailure as error:
            assert error.code == 13, error
            return False
        return True

    def by_cli(user: str, stages: list[Any]) -> bool:
        done = cluster.site.attempt("aggregate", "shop.orders", json.dumps(stages), *cluster.login(user))
        assert done.returncode == 0 or ("may not run" if user else "needs a login") in done.stderr, done.stderr
        return done.returncode == 0

    def by_json(user: str, stages: list[Any]) -> bool:
        client = GrpcClient(cluster.site, cluster.proxy)
        client.log_in(user)
        pipeline = base64.b64encode(json.dumps(stages).encode()).decode()
        request = {"collection": "shop.orders", "format": "EXTENDED_JSON", "pipeline": pipeline}
        return bool(client.code("Documents/Aggregate", request) != "PERMISSION_DENIED")

    for stage in ({"$out": "copy"}, {"$merge": {"into": "copy"}}):
        check_row("MongoDB", str(stage), "readWrite:shop", lambda user: by_driver(user, "orders", [stage]))
        check_row("CLI", str(stage), "readWrite:shop", lambda user: by_cli(user, [stage]))
    joined = [{"$documents": []}, {"$unionWith": "orders"}]
    check_row("MongoDB", "$unionWith", "read:shop", lambda user: by_driver(user, 1, joined))
    expect_code(13, lambda: cluster.mongo("admin:other").shop.aggregate([{"$currentOp": {}}, {"$unionWith": "orders"}]))
    elsewhere = [{"$merge": {"into": {"db": "elsewhere", "coll": "copy"}}}]
    for user, allowed in (("readWrite:shop", False), ("readWrite", True)):
        assert [by_driver(user, "orders", elsewhere), by_cli(user, elsewhere), by_json(user, elsewhere)] == [allowed] * 3


def check_applications(cluster: Cluster) -> None:
    """Users that a driver has made, with a password and with a certificate. They lose their rights at once."""
    admin = cluster.mongo("admin")
    admin.admin.command("createUser", "app", pwd=PASSWORD, roles=[{"role": "readWrite", "db": "shop"}])
    admin.other.secrets.insert_one({"_id": 1})
    app = cluster.mongo("app")
    with app.start_session() as session:
        session.with_transaction(lambda _: app.shop.carts.insert_one({"_id": 1}, session=session))
    assert app.list_database_names() == ["shop"]
    assert [user["user"] for user in app.admin.command("usersInfo")["users"]] == ["app"]
    expect_code(13, lambda: app.admin.command("renameCollection", "shop.carts", to="other.carts"))
    expect_code(13, lambda: app.admin.command("updateUser", "app", roles=["root"]))
    expect_code(13, lambda: app.config.chunks.find_one())
    expect_code(18, lambda: cluster.mongo("app", password="guess").shop.carts.find_one())
    cluster.site.run("certificates", "create", "certs", "--client", "app")
    by_certificate = cluster.mongo(authMechanism="MONGODB-X509",
                                   tlsCertificateKeyFile=str(cluster.site.work / "certs/client-app-with-key.pem"))
    assert by_certificate.shop.carts.find_one() == {"_id": 1}
    assert GrpcClient(cluster.site, cluster.proxy, "client-app").call("Login/WhoAmI", {})[0].name == "app"
    cluster.run("user", "revoke", "app", "readWrite:shop")
    expect_code(13, app.shop.carts.find_one)
    cluster.run("user", "grant", "app", "read:shop")
    assert app.shop.carts.find_one() == {"_id": 1}
    cluster.run("user", "drop", "app")
    expect_code(13, app.shop.carts.find_one)
    expect_code(13, by_certificate.shop.carts.find_one)


def check_sessions_and_cursors(cluster: Cluster) -> None:
    """Another user cannot use them, even with their ids."""
    owner, other, stranger = cluster.mongo("readWrite:shop"), cluster.mongo("readWrite"), cluster.mongo()
    owner.shop.lists.insert_many([{"_id": number} for number in range(5)])
    cursor = owner.shop.lists.find(batch_size=2)
    next(cursor)
    expect_code(13, lambda: other.shop.command("getMore", Int64(cursor.cursor_id), collection="lists"))
    assert other.shop.command("killCursors", "lists", cursors=[Int64(cursor.cursor_id)])["cursorsKilled"] == []
    assert len(list(cursor)) == 4
    with owner.start_session() as session, session.start_transaction():
        owner.shop.lists.insert_one({"_id": 5}, session=session)
        for client, command in ((other, "endSessions"), (other, "killSessions"), (stranger, "endSessions")):
            client.admin.command(command, [session.session_id])
    assert owner.shop.lists.count_documents({}) == 6
    cluster.site.refused("is not the name of a database", "user", "grant", "read", "read:shop,read:other", "--dir", "cluster")
    assert "shop.lists" not in cluster.site.attempt("index", "list", "other.lists", *cluster.login("admin:other")).stderr


def check_program_of_manual(cluster: Cluster) -> None:
    work = cluster.site.work
    (work / "stubs").mkdir()
    subprocess.run(f"protoc -I {SOURCE}/proto --python_out=stubs --grpc_out=stubs --plugin=protoc-gen-grpc=$(which grpc_python_plugin) "
                   f"{SOURCE}/proto/terrane/v1/*.proto", shell=True, cwd=work, check=True)
    [program] = re.findall(r"^```python\n(.*?)^```", (SOURCE / "docs/reference/security.md").read_text(), re.M | re.S)
    environment = {**cluster.site.environment, "TERRANE_PROXY": cluster.proxy, "TERRANE_USER": "read:shop"}
    done = subprocess.run(["/usr/bin/python3", "-c", program], cwd=work, env=environment, capture_output=True, text=True, check=False)
    assert done.stdout == "read:shop\n", done.stderr


def check_audit_log(cluster: Cluster) -> None:
    events = [json.loads(line) for line in (cluster.directory / "p1/audit.log").read_text(encoding="utf-8").splitlines()]
    seen = {(event["event"], event["user"], event["command"]) for event in events}
    assert {("command", "admin", "CreateUser"), ("result", "admin", "SetSetting"), ("command", "admin", "GetCatalog")} <= seen
    assert {"denied", "login_refused"} <= {event["event"] for event in events}
    for file in cluster.directory.rglob("*"):
        if file.is_file() and file.suffix != ".log" or file.name == "audit.log":
            assert PASSWORD.encode() not in file.read_bytes(), file


def refuses_each_command_without_its_role(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", "--replicas", "3", "--metadata", "3")
    for role in USERS[1:-1]:
        cluster.add_user(role, role)
    print(" " * 52, *(f"{user or 'no login':15}" for user in USERS))
    check_grpc(cluster)
    check_mongo(cluster)
    cluster.run("collection", "create", "shop.orders")
    check_cli(cluster)
    check_pipelines(cluster)
    check_applications(cluster)
    check_sessions_and_cursors(cluster)
    check_program_of_manual(cluster)
    check_audit_log(cluster)
    site.refused("no option for the password", "status", "--password=" + PASSWORD)
    # The users are in the log of the metadata service, so a proxy that has just started knows them too.
    cluster.run("cluster", "restart")
    site.refused("needs a login", "count", "shop.orders", *cluster.login(""))
    assert cluster.status()["open"] == []
