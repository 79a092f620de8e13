"""MongoDB's built-in roles and custom ones, beside a real MongoDB."""
import json
import os
import subprocess
import sys
from typing import Any

import pymongo
from pymongo.errors import OperationFailure

from grpc_client import GrpcClient
from rights import FIELDS, GRPC, MONGO, expect_code
from site_of_test import PASSWORD, SOURCE, Cluster, Site, outside_program

sys.path.append(str(SOURCE / "tests/support"))
from mongodb_servers import mongodb_servers  # noqa: E402

BUILT_IN = [("shop", "dbAdmin"), ("shop", "userAdmin"),
            *(("admin", name) for name in ("dbAdminAnyDatabase userAdminAnyDatabase clusterMonitor clusterManager hostManager "
                                           "clusterAdmin backup restore").split())]
# These give other rights to the users of the cluster, which rights.py covers.
OF_DATA = [("shop", "read"), ("shop", "readWrite"), ("shop", "dbOwner"), ("admin", "readAnyDatabase"), ("admin", "readWriteAnyDatabase")]


def privilege(collection: str, *actions: str) -> Any:
    return {"resource": {"db": "shop", "collection": collection}, "actions": list(actions)}


CUSTOM = {"clerk": [privilege("orders", "find", "insert")], "editor": [privilege("orders", "find", "update"), privilege("log", "insert")],
          "viewer": [privilege("few", "find")], "indexer": [privilege("", "createIndex", "dropIndex", "listIndexes", "listCollections")]}
JOIN = {"$lookup": {"from": "secrets", "localField": "a", "foreignField": "a", "as": "s"}}
COMMANDS: list[tuple[str, Any]] = [
    *(("shop", command) for command in (
        {"find": "orders"}, {"find": "secrets"}, {"find": "few"}, {"count": "orders"}, {"distinct": "orders", "key": "a"},
        {"explain": {"find": "secrets"}}, {"explain": {"find": "orders"}},
        {"explain": {"aggregate": "orders", "pipeline": [JOIN], "cursor": {}}},
        *({"aggregate": "orders", "pipeline": stages, "cursor": {}} for stages in (
            [], [JOIN], [{"$facet": {"a": [JOIN]}}], [{"$unionWith": "secrets"}], [{"$merge": "log"}], [{"$collStats": {"count": {}}}],
            [{"$indexStats": {}}])),
        {"insert": "orders", "documents": [{}]}, {"insert": "log", "documents": [{}]},
        {"insert": "orders", "documents": [{}], "bypassDocumentValidation": True},
        {"update": "orders", "updates": [{"q": {}, "u": {"$set": {"b": 1}}}]},
        {"update": "orders", "updates": [{"q": {}, "u": {"$set": {"b": 1}}, "upsert": True}]},
        {"delete": "orders", "deletes": [{"q": {"b": 7}, "limit": 1}]}, {"findAndModify": "orders", "update": {"$set": {"b": 2}}},
        {"findAndModify": "orders", "query": {"b": 7}, "remove": True}, {"create": "made"}, {"collMod": "orders"}, {"drop": "made"},
        {"createIndexes": "orders", "indexes": [{"key": {"a": 1}, "name": "a"}]}, {"listIndexes": "orders"},
        {"dropIndexes": "orders", "index": "a"}, {"listCollections": 1},
        {"listCollections": 1, "nameOnly": True, "authorizedCollections": True},
        {"dbStats": 1}, {"collStats": "orders"}, {"validate": "orders"}, {"profile": 0}, {"dataSize": "shop.orders"},
        {"createRole": "made", "privileges": [], "roles": []}, {"grantPrivilegesToRole": "made", "privileges": [privilege("a", "find")]},
        {"createUser": "made", "pwd": "x", "roles": ["read"]}, {"grantRolesToUser": "made", "roles": ["readWrite"]},
        {"grantRolesToUser": "made", "roles": [{"role": "root", "db": "admin"}]}, {"updateUser": "made", "pwd": "y"}, {"dropUser": "made"},
        {"dropRole": "made"}, {"dbHash": 1}, {"planCacheClear": "orders"}, {"dropAllUsersFromDatabase": 1})),
    *(("admin", command) for command in ({"serverStatus": 1}, {"hostInfo": 1}, {"killAllSessions": []}, {"getCmdLineOpts": 1},
                                         {"top": 1}, {"connPoolStats": 1}, {"invalidateUserCache": 1},
                                         {"renameCollection": "shop.secrets", "to": "shop.few"})),
    ("empty", {"dropDatabase": 1})]

LOOKS_AT_CLUSTER = """Diagnostics/SurveyReplicas
    Cluster/ListChunks Cluster/ListMigrations Cluster/ListSettings Cluster/ListShards Cluster/ShowMigration Cluster/Status
    Collections/ShowResharding Nodes/GetPlan Nodes/List Nodes/ListHistory Placement/ExplainChunk Placement/GetPlan Placement/ListHistory
    Placement/PlanArrival Jobs/List Workload/GetLoad Workload/ListQueryBlocks balancerStatus listShards """
DB_ADMIN = """Cluster/Check Cluster/Compact Cluster/ListChunks Collections/Configure Collections/Create Collections/CreateIndex
    Collections/CreateUnsharded Collections/Drop Collections/DropIndex Collections/ListIndexes Collections/Rename Collections/ShowResharding
    Workload/ListQueries collMod collStats compact create createIndexes dbStats drop dropDatabase dropIndexes getMore listCollections
    listIndexes profile renameCollection validate Workload/ListQueryBlocks convertToCapped reIndex validateDBMetadata
    planCacheClear planCacheClearFilters planCacheListFilters """
USER_ADMIN = """Users/List createRole createUser dropAllRolesFromDatabase dropRole grantPrivilegesToRole grantRolesToRole grantRolesToUser
    revokePrivilegesFromRole revokeRolesFromRole revokeRolesFromUser updateRole dropUser dropAllUsersFromDatabase """
ALL_USERS = USER_ADMIN + "Backups/RestoreUsers Users/ChangeRole Users/Create Users/Drop Users/Update _mergeAuthzCollections "
MONITOR = LOOKS_AT_CLUSTER + """Collections/ListIndexes Workload/ListIndexUses Workload/ListQueries collStats dbStats getCmdLineOpts
    Diagnostics/InspectProcess getMore hostInfo profile replSetGetStatus serverStatus getDiagnosticData top connPoolStats
    shardingState getShardMap getShardVersion replSetGetConfig """
MANAGER = LOOKS_AT_CLUSTER + """Cluster/AbortMigration Cluster/ChangeMetadataNode Cluster/ChangeReplica Cluster/DecideMigration
    Cluster/FinishUpgrade Cluster/MoveChunk Cluster/PauseMigration Cluster/SetSetting Cluster/SplitChunk Cluster/StepDown Cluster/Verify
    Cluster/UpgradeLibraries Jobs/MoveShard Jobs/Steer
    Collections/Reshard Collections/Shard Collections/SteerResharding Nodes/Maintain Nodes/Retire Placement/ConsolidateShards
    Placement/DrainShards Placement/MergeChunks Placement/PinChunk Placement/RemoveShard Placement/SetZone Placement/TagShard
    Placement/ConfigureBalancing Placement/SpreadCollection addShard removeShard addShardToZone removeShardFromZone
    updateZoneKeyRange analyzeShardKey refineCollectionShardKey unshardCollection abortUnshardCollection abortMoveCollection movePrimary
    moveRange mergeChunks mergeAllChunksOnShard splitVector clearJumboFlag configureCollectionBalancing balancerCollectionStatus
    abortReshardCollection balancerStart balancerStop enableSharding moveChunk moveCollection replSetGetStatus reshardCollection
    shardCollection split Workload/BlockQuery Workload/UnblockQuery flushRouterConfig checkMetadataConsistency replSetGetConfig
    replSetReconfig replSetStepDown replSetFreeze replSetInitiate setDefaultRWConcern setFeatureCompatibilityVersion """
HOST_MANAGER = """Cluster/Compact compact killAllSessions killAllSessionsByPattern invalidateUserCache flushRouterConfig fsync
    fsyncUnlock shutdown setParameter logRotate """
REACH = {
    "dbAdmin": DB_ADMIN, "dbAdminAnyDatabase": DB_ADMIN + "Workload/ResetQueries",
    "userAdmin": USER_ADMIN, "userAdminAnyDatabase": ALL_USERS + "invalidateUserCache",
    "clusterMonitor": MONITOR, "clusterManager": MANAGER, "hostManager": HOST_MANAGER,
    "clusterAdmin": MONITOR + MANAGER + HOST_MANAGER + "Collections/Drop dropDatabase",
    "backup": LOOKS_AT_CLUSTER + """BackupJobs/GetHistory BackupJobs/SaveChanges BackupJobs/SaveChunks Jobs/AskForBackup Jobs/LeaseBackup
        Backups/GetCatalog Backups/NoteBackup Backups/ReadChunks Changes/Read Collections/ListIndexes
        Documents/Aggregate Documents/Count Documents/Distinct Documents/Explain Documents/Find Documents/FindOne Documents/FindSorted
        Transactions/Run Users/List Workload/ListQueries aggregate collStats count dataSize distinct explain filemd5 find getMore
        listCollections listIndexes serverStatus getDiagnosticData""",
    "restore": ALL_USERS + """Collections/Configure Collections/Create Collections/CreateIndex Collections/CreateUnsharded Collections/Drop
        Documents/BulkWrite Documents/Insert Transactions/Apply Transactions/Run collMod create createIndexes drop insert listCollections
        renameCollection convertToCapped"""}


def start_mongodb(site: Site) -> str:
    """With access control, and the user admin."""
    os.environ["PATH"] = f"{outside_program('TERRANE_MONGODB')}:{outside_program('TERRANE_MONGO_TOOLS')}:{os.environ['PATH']}"
    uri = str(site.ends.enter_context(mongodb_servers(directory=site.work, cache_gb=0.25, flags=("--auth",))).uri)
    mongodb_client(site, uri, "").admin.command("createUser", "admin", pwd=PASSWORD, roles=["root"])
    return uri


def mongodb_client(site: Site, uri: str, user: str) -> Any:
    login: dict[str, Any] = {"username": user, "password": PASSWORD} if user else {}
    return site.ends.enter_context(pymongo.MongoClient(uri, **login))


def add_roles_and_users(admin: Any) -> list[str]:
    for name, privileges in CUSTOM.items():
        admin.shop.command("createRole", name, privileges=privileges, roles=[])
    admin.admin.command("createRole", "senior", privileges=[{"resource": {"cluster": True}, "actions": ["serverStatus"]}],
                        roles=[{"role": "clerk", "db": "shop"}, {"role": "indexer", "db": "shop"}])
    roles = [*BUILT_IN, *OF_DATA, *(("shop", name) for name in CUSTOM), ("admin", "senior")]
    for database, name in roles:
        admin.admin.command("createUser", name, pwd=PASSWORD, roles=[{"role": name, "db": database}], mechanisms=["SCRAM-SHA-256"])
    for collection in ("orders", "secrets", "log"):
        admin.shop[collection].insert_one({"a": 1})
    admin.shop.command("create", "few", viewOn="secrets", pipeline=[])
    return [name for _, name in roles]


def code_of(client: Any, database: str, command: Any) -> int:
    try:
        client[database].command(command)
    except OperationFailure as error:
        return int(error.code)
    return 0


def reach_of_each_command(cluster: Cluster, user: str) -> set[str]:
    """Of all commands in both interfaces, those that a mere login does not allow, but the user's role does."""
    client, driver = GrpcClient(cluster.site, cluster.proxy), cluster.mongo(user)
    client.log_in(user)
    known = driver.admin.command("listCommands")["commands"]
    beyond = [need for need in GRPC if need not in ("nothing", "a login")]
    return {name for need in beyond for names, request in GRPC[need] for name in names.split()
            if client.code(name, request) != "PERMISSION_DENIED"} | {
        name for need in beyond for names, value in MONGO[need] for name in names.split() if name != "killSessions"
        and code_of(driver, "admin" if known[name]["adminOnly"] else "shop", {name: value, **FIELDS.get(name, {})}) != 13}


def allow_what_mongodb_allows(site: Site) -> None:
    uri = start_mongodb(site)
    cluster = Cluster(site, "--shards", "2")
    users = add_roles_and_users(mongodb_client(site, uri, "admin"))
    add_roles_and_users(cluster.mongo("admin"))
    differences = []
    for user in users:
        clients = [mongodb_client(site, uri, user), cluster.mongo(user)]
        changes_of_users = [("admin", {"updateUser": name, field: value}) for name in (user, "clerk")
                            for field, value in (("customData", {"a": 1}), ("mechanisms", ["SCRAM-SHA-256"]))]
        for database, command in [*COMMANDS, *changes_of_users]:
            theirs, ours = (code_of(client, database, command) != 13 for client in clients)
            if theirs != ours:
                differences.append((user, str(command), ours))
    print(*differences, sep="\n")
    assert not differences
    for _, user in BUILT_IN:
        wrong = reach_of_each_command(cluster, user) ^ set(REACH[user].split())
        assert not wrong, (user, wrong)


def change_at_once_and_survive_a_restore(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2")
    admin = cluster.mongo("admin")
    add_roles_and_users(admin)
    admin.shop.orders.insert_many({} for _ in range(9))
    clerk = cluster.mongo("clerk")
    assert clerk.shop.list_collection_names(authorizedCollections=True, nameOnly=True) == ["orders"]
    listed = json.loads(site.run("collection", "list", "--json", *cluster.login("clerk")))["collections"]
    assert [info["collection"]["name"] for info in listed] == ["shop.orders"]
    site.run("index", "list", "shop.orders", *cluster.login("clusterMonitor"))
    assert code_of(cluster.mongo("clusterMonitor"), "local", {"find": "startup_log"}) == 0
    cursor = clerk.shop.orders.find(batch_size=2)
    assert len([next(cursor), next(cursor)]) == 2
    site.refused("does not have find:shop; it has", "role", "revoke", "clerk:shop", "--privilege", "find:shop", "--dir", "cluster")
    cluster.run("role", "revoke", "clerk:shop", "--privilege", "find:shop.orders")
    cluster.run("role", "grant", "clerk:shop", "--privilege", "collStats:shop.orders", "--role", "viewer:shop")
    expect_code(13, lambda: next(cursor))
    assert clerk.shop.few.find_one()["a"] == 1
    [info] = admin.shop.command("rolesInfo", "clerk", showPrivileges=True)["roles"]
    assert info["privileges"] == [privilege("orders", "collStats", "insert")] and privilege("few", "find") in info["inheritedPrivileges"]

    for code, command in ((51002, {"createRole": "clerk", "privileges": [], "roles": []}), (31, {"dropRole": "none"}),
                          (49, {"grantRolesToRole": "viewer", "roles": ["clerk"]}), (11, {"grantRolesToUser": "clerk", "roles": ["read"]}),
                          (49, {"grantRolesToRole": "viewer", "roles": [{"role": "root", "db": "admin"}]}),
                          (2, {"createRole": "x", "privileges": [privilege("", "fly")], "roles": []}),
                          (2, {"createRole": "dbAdmin", "privileges": [], "roles": []})):
        assert code_of(admin, "shop", command) == code, command
    assert code_of(admin, "admin", {"grantRolesToUser": "clerk", "roles": ["none"]}) == 31
    site.refused("Did you mean clerk:shop?", "user", "grant", "clerk", "clark:shop", "--dir", "cluster")
    cluster.run("role", "drop", "viewer:shop")
    expect_code(13, clerk.shop.few.find_one)

    site.run("backup", "create", "saved", *cluster.login("backup"))
    copy = Cluster(site, "--shards", "1", name="copy")
    copy.run("restore", "saved")
    assert copy.ask("role", "list") == cluster.ask("role", "list") and copy.ask("user", "list") == cluster.ask("user", "list")


def come_with_a_dump(site: Site) -> None:
    uri = start_mongodb(site)
    theirs = mongodb_client(site, uri, "admin")
    users = add_roles_and_users(theirs)
    theirs.shop.orders.create_index("a")
    theirs.shop.command("createUser", "senior", pwd="another", roles=["read"])
    subprocess.run(["mongodump", "--uri", uri, "--username=admin", f"--password={PASSWORD}"], cwd=site.work, check=True)

    def restore(cluster: Cluster, *words: str) -> "subprocess.CompletedProcess[str]":
        address = cluster.processes["p1"]["mongo_endpoint"].replace("127.0.0.1", "localhost")
        return subprocess.run(["mongorestore", "--host", address, *words], cwd=site.work, capture_output=True, text=True, check=False)

    without_users = Cluster(site, "--shards", "1", name="open", secured=False)
    assert "terrane user create admin" in restore(without_users).stderr and not without_users.ask("collection", "list")["collections"]
    assert restore(without_users, "--nsExclude=admin.*").returncode == 0
    cluster = Cluster(site, "--shards", "2")
    cluster.add_user("loader", "restore")
    for more in (list[str](), ["--drop"]):
        done = restore(cluster, "--ssl", "--sslCAFile=certs/ca.pem", "--username=loader", f"--password={PASSWORD}", *more)
        assert done.returncode == 0, done.stderr
        assert {user["name"] for user in cluster.ask("user", "list")["users"]} == {"admin", "loader", *users}
        assert list(cluster.mongo("senior").shop.orders.index_information()) == ["_id_", "a_1"]
        expect_code(13, cluster.mongo("senior").shop.secrets.find_one)
        assert cluster.mongo("senior", authSource="shop", password="another").shop.secrets.find_one()
        cluster.run("user", "grant", "senior", "read:shop")
