"""Nothing stays closed or half made when a process dies or a transaction aborts (docs/internals/steps.md)."""
import concurrent.futures
import os
import signal
import subprocess
from collections.abc import Callable
from typing import Any

import pymongo.errors

from site_of_test import Cluster, Site, wait_until

WRITE_CONFLICT, NO_SUCH_TRANSACTION, WRITES_BLOCKED = 112, 251, 371


def start(site: Site, name: str = "cluster", proxies: int = 2, shards: int = 1) -> Cluster:
    return Cluster(site, "--shards", str(shards), "--replicas", "1", "--metadata", "1", "--proxies", str(proxies), name=name,
                   secured=False)


def threads(site: Site) -> concurrent.futures.ThreadPoolExecutor:
    """The test does not wait for them if it fails."""
    pool = concurrent.futures.ThreadPoolExecutor(8)
    site.ends.callback(pool.shutdown, wait=False)
    return pool


def code_of(action: Callable[[], object]) -> int | None:
    try:
        action()
    except pymongo.errors.OperationFailure as error:
        code: int | None = error.code
        return code
    return None


def warnings_of(cluster: Cluster) -> str:
    return " ".join(cluster.status().get("warnings", []))


def names_of(cluster: Cluster) -> list[str]:
    """Also those that drivers do not see."""
    return sorted(info["collection"]["name"] for info in cluster.ask("collection", "list").get("collections", []))


def temporaries_of(database: Any) -> list[str]:
    return [name for name in database.list_collection_names() if name.startswith(("tmp.", "restoring_"))]


# ---- convertToCapped, cloneCollectionAsCapped and $out ----

def freeze_amid(cluster: Cluster, database: Any, temporaries: int) -> None:
    """Stops p1 while it fills so many temporary collections."""
    wait_until(lambda: len(temporaries_of(database)) == temporaries, "the copies have begun")
    cluster.run("cluster", "pause", "p1")
    assert len(temporaries_of(database)) == temporaries, "the copies have ended too soon for this test"


def copies_end_without_their_proxy(site: Site) -> None:
    cluster = start(site, shards=2)
    cluster.run("settings", "set", "balancer.enabled", "off")
    shop, beside = cluster.mongo(serverSelectionTimeoutMS=1000).shop, cluster.mongo(proxy="p2").shop
    beside.log.insert_many({"_id": n} for n in range(100_000))
    for collection in beside.report, beside.far:
        collection.insert_one({"_id": "old"})
    cluster.move("shop.far")
    far_shard = cluster.ask("chunk", "list", "shop.far")["chunks"][0]["chunk"]["shard"] + "-a"
    cluster.run("cluster", "pause", far_shard)
    pool = threads(site)
    pool.submit(shop.command, "cloneCollectionAsCapped", "far", toCollection="clone", size=1 << 30)
    pool.submit(shop.far.aggregate, [{"$out": "report"}])
    wait_until(lambda: len(temporaries_of(beside)) == 2, "the copies wait for the frozen shard")
    pool.submit(shop.command, "convertToCapped", "log", size=1 << 30)
    freeze_amid(cluster, beside, 3)
    cluster.run("cluster", "kill", "p1")
    cluster.run("cluster", "resume", far_shard)
    write = pool.submit(beside.log.insert_one, {"_id": "meanwhile"})
    cluster.run("cluster", "restart", "m1")
    assert "writes to shop.log wait for convertToCapped" in warnings_of(cluster)
    write.result()
    wait_until(lambda: not temporaries_of(beside), "the temporary collections are dropped")
    assert names_of(cluster) == ["shop.far", "shop.log", "shop.report"] and list(beside.report.find()) == [{"_id": "old"}]
    assert beside.log.count_documents({}) == 100_001 and not beside.log.options()
    beside.log.drop()


def late_conversion_loses_no_write(site: Site) -> None:
    cluster = start(site)
    # A write waits longer than that.
    cluster.restart_one_with("p2", "--default-deadline=3s")
    shop, beside = cluster.mongo().shop, cluster.mongo(proxy="p2", retryWrites=False).shop
    shop.log.insert_many({"_id": n} for n in range(100_000))
    conversion = threads(site).submit(shop.command, "convertToCapped", "log", size=1 << 30)
    freeze_amid(cluster, beside, 1)
    beside.log.insert_one({"_id": "meanwhile"})
    cluster.run("cluster", "resume", "p1")
    assert code_of(conversion.result) is not None
    assert beside.log.count_documents({}) == 100_001 and names_of(cluster) == ["shop.log"] and not beside.log.options()


def conversion_warns_of_dropped_documents(site: Site) -> None:
    cluster = start(site, proxies=1)
    shop = cluster.mongo().shop
    shop.log.insert_many({"_id": n, "text": "x" * 1000} for n in range(10))
    assert "warning" not in shop.command("cloneCollectionAsCapped", "log", toCollection="all", size=1 << 20)
    warning = shop.command("convertToCapped", "log", size=3500)["warning"]
    assert warning.startswith("7 documents of shop.log") and "greatest _id" in warning, warning
    assert shop.log.distinct("_id") == [7, 8, 9] and "has dropped documents" in cluster.log("p1")


# ---- transactions ----

def create_in_transaction(database: Any, name: str, with_document: bool = True) -> Any:
    """Returns the session, whose transaction is open."""
    session = database.client.start_session()
    session.start_transaction()
    database.command("create", name, validator={"mail": {"$exists": True}}, session=session)
    database[name].create_index("mail", unique=True, session=session)
    if with_document:
        database[name].insert_one({"mail": "a"}, session=session)
    return session


def is_as_created(collection: Any) -> bool:
    return "mail_1" in collection.index_information() and "validator" in collection.options()


def check_each_end_of_a_transaction(cluster: Cluster, shop: Any, beside: Any) -> None:
    shop.old.insert_one({})
    shop.old.delete_many({})
    with beside.users.watch() as stream:
        session = create_in_transaction(shop, "users")
        shop.inserted.insert_one({}, session=session)
        for field in "ab":
            shop.old.create_index(field, unique=True, session=session)
        beside.old.create_index("b", unique=True)
        session.abort_transaction()
        assert names_of(cluster) == ["shop.old"] and list(beside.old.index_information()) == ["_id_", "b_1"]
        beside.old.insert_many([{"b": 1}, {"b": 2}])

        session = create_in_transaction(shop, "users")
        assert code_of(lambda: shop.users.insert_one({"mail": "a"}, session=session)) == 11000
        wait_until(lambda: names_of(cluster) == ["shop.old"], "the error has ended the transaction")
        create_in_transaction(shop, "users")
        shop.client.admin.command("killAllSessions", [])
        wait_until(lambda: names_of(cluster) == ["shop.old"], "the transaction has ended with its session")

        create_in_transaction(shop, "users").commit_transaction()
        assert stream.next()["operationType"] == "insert" and is_as_created(beside.users)
    create_in_transaction(shop, "empty", with_document=False).commit_transaction()
    assert is_as_created(beside.empty)


def check_other_clients_win(shop: Any, beside: Any) -> None:
    """MongoDB 8.0 answers the same."""
    def insert_in_transaction(collection: Any) -> None:
        with beside.client.start_session() as session, session.start_transaction():
            collection.insert_many([{}, {}], session=session)

    others: dict[str, Callable[[Any], object]] = {
        "insert": lambda collection: collection.insert_many([{}, {}]),
        "create": lambda collection: beside.create_collection(collection.name).insert_many([{}, {}]),
        "index": lambda collection: (collection.create_index("_id"), collection.insert_many([{}, {}])),
        "merge": lambda collection: beside.old.aggregate([{"$merge": collection.name}]),
        "out": lambda collection: beside.old.aggregate([{"$out": collection.name}]),
        "transaction": insert_in_transaction}
    for name, other in others.items():
        session = create_in_transaction(shop, name)
        other(beside[name])
        assert code_of(session.commit_transaction) == WRITE_CONFLICT, name
        assert (shop[name].count_documents({}), list(shop[name].index_information()), shop[name].options()) == (2, ["_id_"], {}), name


def check_aborts_leave_nothing_to_others(cluster: Cluster, shop: Any, beside: Any) -> None:
    shop.create_collection("spread")
    cluster.run("settings", "set", "resharding.transaction_wait_seconds", "0")
    with shop.client.start_session() as session:
        session.start_transaction()
        shop.spread.create_index("mail", unique=True, session=session)
        beside.client.admin.command("shardCollection", "shop.spread", key={"k": "hashed"})
        assert "mail_1" not in shop.spread.index_information() and code_of(session.commit_transaction) == WRITE_CONFLICT

        for end in session.abort_transaction, session.commit_transaction:
            session.start_transaction()
            shop.create_collection("words", collation={"locale": "en", "strength": 1}, session=session)
            shop.words.insert_one({"_id": "own"}, session=session)
            for command in ("insert", "shop.words", "{}"), ("collection", "rename", "shop.words", "shop.other"):
                cluster.site.refused("yet; an open transaction creates it", *command, "--dir", "cluster")
            end()
        cluster.run("insert", "shop.words", "{}")


def check_writes_outlast_aborts(cluster: Cluster, shop: Any, beside: Any) -> None:
    # The command line uses gRPC, which takes no collection from a transaction.
    session = create_in_transaction(shop, "unasked")
    cluster.run("insert", "shop.unasked", '{"mail": "b"}')
    session.abort_transaction()
    shop.unasked.insert_many([{}, {}])
    assert shop.unasked.count_documents({}) == 3

    first, second = shop.client.start_session(), beside.client.start_session()
    for database, session in (shop, first), (beside, second):
        session.start_transaction()
        database.shared.insert_one({}, session=session)
    first.abort_transaction()
    second.commit_transaction()
    assert shop.shared.count_documents({}) == 1

    pool = threads(cluster.site)
    for number in range(20):
        name = f"raced{number}"
        first.start_transaction()
        shop[name].insert_one({}, session=first)
        abort = pool.submit(first.abort_transaction)
        beside[name].insert_one({"_id": "other"})
        abort.result()
        assert list(shop[name].find()) == [{"_id": "other"}]


def check_rival_creators_all_commit(site: Site, shop: Any, beside: Any) -> None:
    def create(number: int) -> None:
        database = (shop, beside)[number % 2]

        def work(session: Any) -> None:
            database.bare.insert_one({}, session=session)
            database.rivals.create_index("n", unique=True, session=session)
            database.rivals.insert_one({"n": number}, session=session)

        with database.client.start_session() as session:
            session.with_transaction(work)

    list(threads(site).map(create, range(8)))
    assert shop.bare.count_documents({}) == shop.rivals.count_documents({}) == 8 and "n_1" in shop.rivals.index_information()


def transaction_owns_what_it_creates(site: Site) -> None:
    cluster = start(site)
    shop, beside = cluster.mongo().shop, cluster.mongo(proxy="p2").shop
    check_each_end_of_a_transaction(cluster, shop, beside)
    check_other_clients_win(shop, beside)
    check_aborts_leave_nothing_to_others(cluster, shop, beside)
    check_writes_outlast_aborts(cluster, shop, beside)
    check_rival_creators_all_commit(site, shop, beside)


def begin_commits_at_a_frozen_shard(cluster: Cluster, sessions: list[Any]) -> None:
    """Returns when the metadata service knows of the commits."""
    revision = int(cluster.status()["revision"])
    cluster.run("cluster", "pause", "s1-a")
    pool = threads(cluster.site)
    for session in sessions:
        pool.submit(session.commit_transaction)
    wait_until(lambda: int(cluster.status()["revision"]) >= revision + len(sessions), "the commits have begun")


def creations_end_with_a_dead_proxy(site: Site) -> None:
    cluster = start(site)
    shop, beside = cluster.mongo(serverSelectionTimeoutMS=1000).shop, cluster.mongo(proxy="p2").shop
    left_open = create_in_transaction(shop, "open", with_document=False)
    token = shop.command("insert", "open", documents=[{"mail": "a"}], session=left_open)["recoveryToken"]
    begin_commits_at_a_frozen_shard(cluster, [create_in_transaction(shop, "unsent")])
    for name in "p1", "s1-a":
        cluster.run("cluster", "kill", name)
    cluster.run("cluster", "restart", "s1-a")
    wait_until(lambda: not names_of(cluster), "both transactions are undone")
    # The collection with its outcome is gone, and the client still learns that it may run the transaction again.
    commit = {"commitTransaction": 1, "lsid": left_open.session_id, "txnNumber": left_open._server_session.transaction_id,
              "autocommit": False, "recoveryToken": token}
    with beside.client.start_session() as session:
        session._server_session.session_id = left_open.session_id
        assert code_of(lambda: beside.client.admin.command(commit, session=session)) == NO_SUCH_TRANSACTION


def creations_outlast_a_death_after_the_commit(site: Site) -> None:
    cluster = start(site)
    shop, beside = cluster.mongo(serverSelectionTimeoutMS=1000).shop, cluster.mongo(proxy="p2").shop
    shop.witness.insert_one({})
    sessions = [create_in_transaction(shop, name, with_document=False) for name in ("listed", "unseen")]
    for session in sessions:
        shop.witness.insert_one({}, session=session)
    assert beside.witness.count_documents({}) == 1
    begin_commits_at_a_frozen_shard(cluster, sessions)
    cluster.run("cluster", "kill", "m1")
    cluster.run("cluster", "resume", "s1-a")
    wait_until(lambda: beside.witness.count_documents({}) == 3, "the shard has the commits")
    cluster.run("cluster", "kill", "p1")
    cluster.run("cluster", "restart", "m1")
    assert "mail_1" in beside.listed.index_information()
    wait_until(lambda: "has ended a step" in cluster.log("m1"), "the lease of the other transaction has ended")
    assert is_as_created(beside.listed) and is_as_created(beside.unseen)


# ---- restores ----

USERS = 12_000
SLOWLY = ("--max-rate", "1MB")  # so that the documents take 4 s


def back_up(site: Site) -> Cluster:
    source = start(site, proxies=1)
    shop = source.mongo().shop
    shop.users.insert_many({"_id": n, "pad": os.urandom(300)} for n in range(USERS))
    shop.orders.insert_one({"_id": 1})
    session = create_in_transaction(shop, "uncommitted")
    source.run("backup", "create", "saved")
    session.abort_transaction()
    return source


def begin_restore(cluster: Cluster, *options: str) -> "subprocess.Popen[bytes]":
    command = [str(cluster.site.terrane), "restore", "saved", *SLOWLY, "--dir", str(cluster.directory), *options]
    return cluster.site.spawn(command, "restore.log")


def restore_closes_its_collections(site: Site) -> None:
    back_up(site)
    target = start(site, "target", proxies=1)
    shop = target.mongo().shop

    def write() -> None:
        shop.users.update_one({"_id": 7}, {"$set": {"changed": True}}, upsert=True)

    first = begin_restore(target)
    wait_until(lambda: {"orders", "users"} <= set(shop.list_collection_names()), "the restore has created its collections")
    first.send_signal(signal.SIGSTOP)
    assert code_of(write) == code_of(shop.users.drop) == WRITES_BLOCKED and names_of(target) == ["shop.orders", "shop.users"]
    wait_until(lambda: "Its command has ended" in warnings_of(target), "the status tells the way on")
    assert "keeps 2 collections closed" in warnings_of(target) and code_of(write) == WRITES_BLOCKED

    # An application takes one of the names, and makes a collection of its own.
    shop.orders.drop()
    for collection in shop.orders, shop.own:
        collection.insert_one({"_id": 1, "new": True})
    site.refused("another client has created or opened shop.orders", "restore", "saved", "--resume", "--dir", "target")
    shop.orders.rename("newer_orders")
    target.run("restore", "saved", "--resume")
    assert "restore" not in warnings_of(target)
    write()
    shop.users.delete_many({"_id": {"$ne": 7}})

    first.send_signal(signal.SIGCONT)
    assert first.wait() != 0 and "restore" not in warnings_of(target)
    write()
    assert [user["changed"] for user in shop.users.find()] == [True] and shop.newer_orders.find_one()["new"]


def restored_part_loses_no_write(site: Site) -> None:
    cluster = back_up(site)
    shop = cluster.mongo().shop
    replace = ("--only", "shop.users", "--replace")
    pool = threads(site)

    # The check of the files takes 4 s too, and nothing is created before it ends.
    stopped = begin_restore(cluster, "--only", "shop", "--replace")
    wait_until(lambda: "writes to shop.users wait for the restore" in warnings_of(cluster), "the collections are closed")
    assert not temporaries_of(shop)
    wait_until(lambda: len(temporaries_of(shop)) == 2, "the restore has begun")
    stopped.send_signal(signal.SIGSTOP)
    shop.orders.insert_one({"_id": "after the lease"})
    stopped.send_signal(signal.SIGCONT)
    assert stopped.wait() != 0 and shop.orders.count_documents({}) == 2
    assert "has not heard of" in (site.work / "restore.log").read_text(), (site.work / "restore.log").read_text()

    dying = begin_restore(cluster, *replace)
    wait_until(lambda: temporaries_of(shop), "the restore has begun")
    write = pool.submit(shop.users.insert_one, {"_id": "after the death"})
    assert "writes to shop.users wait for the restore" in warnings_of(cluster) and not write.done()
    dying.kill()
    write.result()
    assert not temporaries_of(shop) and shop.users.count_documents({}) == USERS + 1

    slowly = ("restore", "saved", *SLOWLY, "--dir", "cluster")
    restore = pool.submit(site.run, *slowly, *replace)
    wait_until(lambda: temporaries_of(shop), "the restore has begun")
    by_grpc = pool.submit(cluster.run, "insert", "shop.users", '{"_id": "by gRPC"}', "--deadline", "80s")
    shop.users.insert_one({"_id": "by a driver"})
    restore.result()
    by_grpc.result()
    assert shop.users.distinct("_id", {"pad": None}) == ["by a driver", "by gRPC"]

    # The name was free when the restore began, so nothing has held this write.
    refusal = pool.submit(site.refused, "it was created meanwhile", *slowly, *replace, "--as", "shop.copy")
    wait_until(lambda: temporaries_of(shop), "the restore has begun")
    shop.copy.insert_one({"_id": "own"})
    refusal.result()
    assert list(shop.copy.find()) == [{"_id": "own"}] and not temporaries_of(shop)
