"""A shard is dead: old copies or a backup take over, and the cluster says what is lost."""
import contextlib
import json
import time
from typing import Any

from pymongo.errors import OperationFailure, PyMongoError

from site_of_test import Cluster, Site, wait_until


def two_shards(site: Site, *shape: str) -> Cluster:
    cluster = Cluster(site, *(shape or ("--shards", "2")), secured=False)
    cluster.run("balancer", "off")
    cluster.restart_with("proxy", "--default-deadline=3s")
    return cluster


def halve(cluster: Cluster, collection: str, field: str, *window: str) -> str:
    """Keys from 50 on lie on s2, and the others on s1. Returns the move."""
    cluster.run("collection", "create", collection, "--shard-key", json.dumps({field: 1}))
    cluster.site.attempt("chunk", "move", collection, "--key", json.dumps({field: 0}), "--to", "s1", "--wait", "--dir", "cluster")
    cluster.run("chunk", "split", collection, "--at", json.dumps({field: 50}))
    return cluster.run("chunk", "move", collection, "--key", json.dumps({field: 50}), "--to", "s2", "--wait", *window).split()[1]


def report_of(site: Site, shard: str = "s2") -> list[Any]:
    return [json.loads(line) for line in (site.work / f"lost-{shard}.jsonl").read_text().splitlines()]


def is_refused(write: Any, *arguments: Any) -> bool:
    try:
        write(*arguments)
    except PyMongoError:
        return True
    return False


def rollback_is_forced(site: Site) -> None:
    cluster = two_shards(site, "--shards", "2", "--proxies", "2")
    move = halve(cluster, "pay.orders", "_id", "--reversible", "1h")
    orders, stale = (cluster.mongo(proxy=proxy, retryWrites=False).pay.orders for proxy in ("p1", "p2"))
    orders.create_index("n")
    for number in range(100):
        stale.insert_one({"_id": number, "n": number})
    written_ms = time.time() * 1000
    cluster.run("move", "rehearse", move)  # so the old copy has all writes

    # The shard is only frozen, and so is a proxy that knows it as the owner.
    for name in "s2-a", "p2":
        cluster.run("cluster", "pause", name)
    site.refused("--force", "move", "rollback", move, "--dir", "cluster", "--proxy", cluster.proxy)
    forced = json.loads(site.run("move", "rollback", move, "--force", "--json", "--proxy", cluster.proxy))
    assert forced["opened_chunks"] == 1 and forced["loss"]["complete_ms"] >= written_ms - 1000, forced
    assert orders.count_documents({"n": {"$gte": 0}}, hint="n_1") == 100
    orders.update_one({"_id": 70}, {"$set": {"n": -1}})

    # Without the metadata service, neither of them can learn of the rollback.
    cluster.run("cluster", "pause", "m1")
    for name in "s2-a", "p2":
        cluster.run("cluster", "resume", name)
    acknowledged = not is_refused(stale.insert_one, {"_id": 170})
    cluster.run("cluster", "resume", "m1")
    wait_until(lambda: not cluster.ask("move", "list", "--active")["migrations"], "the new shard has dropped the chunk")
    assert stale.find_one(70)["n"] == -1 and (not acknowledged or orders.find_one(170))
    assert "data was lost with shard s2, in pay.orders" in cluster.run("status")
    cluster.run("shard", "dismiss", "s2")
    assert "data was lost" not in cluster.run("status")
    cluster.run("check")

    # If the new shard answers, the option changes nothing.
    move = cluster.run("chunk", "move", "pay.orders", "--key", '{"_id": 50}', "--to", "s2", "--wait", "--reversible", "1h").split()[1]
    assert "with all writes" in cluster.run("move", "rollback", move, "--force")


def job_is_rolled_back_by_force(site: Site) -> None:
    cluster = two_shards(site, "--shards", "1")
    cluster.run("collection", "create", "shop.orders", "--chunks", "6")
    cluster.fill("shop.orders", 600)
    for _ in range(2):
        cluster.run("shard", "add")
    job = cluster.ask("shard", "move", "s1", "--to", "s2,s3", "--wait")["id"]
    cluster.run("cluster", "kill", "s3-a")
    wait_until(lambda: f"terrane job rollback {job} --force" in "".join(cluster.status()["warnings"]), "status names the way out")
    said = cluster.run("job", "rollback", job, "--force")
    assert "rolled back without s3: s1 owns 3 chunks again" in said and "rolled back\n" in said, said
    assert {one["chunk"]["shard"] for one in cluster.ask("chunk", "list")["chunks"]} == {"s1"}
    assert cluster.ask("count", "shop.orders")["count"] == 600
    cluster.run("shard", "remove", "s3", "--dead")
    wait_until(lambda: not cluster.ask("move", "list", "--active")["migrations"], "all moves have ended")
    cluster.run("check")


def restore_keeps_values_unique(site: Site) -> None:
    cluster = two_shards(site)
    halve(cluster, "app.users", "zip")
    client = cluster.mongo()
    users = client.app.users
    users.create_index("mail", unique=True)
    users.insert_many({"_id": number, "zip": number, "mail": f"m{number}", "cents": 10} for number in range(100))
    cluster.run("backup", "create", "saved")
    site.refused("is not dead", "shard", "restore", "s2", "saved", "--yes", "--dir", "cluster")

    # The backup has none of this.
    users.delete_one({"_id": 60})
    users.insert_one({"_id": 160, "zip": 1, "mail": "m60"})
    with client.start_session() as session:
        session.with_transaction(lambda own: users.update_one({"_id": 61, "zip": 61}, {"$set": {"zip": 2, "mail": "new"}}, session=own))
        session.with_transaction(lambda own: [users.update_one({"zip": zip_code}, {"$inc": {"cents": cents}}, session=own)
                                              for zip_code, cents in ((3, 5), (62, -5))])
    cluster.run("cluster", "kill", "s2-a")
    site.refused("nothing was changed", "shard", "restore", "s2", "saved", "--dir", "cluster")
    site.refused("name the backup", "shard", "restore", "s2", "--yes", "--dir", "cluster")
    print(said := cluster.run("shard", "restore", "s2", "saved", "--yes"))
    assert "2 documents" in said and "2 transactions" in said
    report = report_of(site)
    assert {(line["index"], line["document"]["mail"]) for line in report if "set_aside" in line} == {("mail_1", "m60"), ("_id_", "m61")}
    assert [[one["_id"]["$numberInt"] for one in line["kept"]] for line in report if "half_transaction" in line] == [["61"], ["3"]]
    assert sorted(one["_id"] for one in users.find()) == [*range(60), *range(61, 100), 160] and users.find_one(61)["zip"] == 2
    for number in 60, 70, 99:
        assert is_refused(users.insert_one, {"zip": 5, "mail": f"m{number}"}), number
    wait_until(lambda: site.attempt("verify", "app.users", "--dir", "cluster").returncode == 0, "the index has all entries")
    assert all(users.find_one({"mail": f"m{number}"})["_id"] == number for number in range(62, 100))
    cluster.run("check")

    # A later moment of the backup lacks what was lost, and a restore says so.
    cluster.run("backup", "create", "saved")
    restored = site.attempt("restore", "saved", "--only", "app.users", "--as", "app.old", "--dir", "cluster")
    assert restored.returncode == 0 and "data was lost with shard s2" in restored.stderr, restored


def restore_has_all_kinds_of_collections(site: Site) -> None:
    cluster = two_shards(site, "--shards", "3")
    client = cluster.mongo()
    shop = client.shop

    def reshard(name: str, key: str) -> None:
        cluster.run("collection", "reshard", f"shop.{name}", "--shard-key", key, "--keep-old", "1ms")

    for name in "before", "after", "dropped", "renamed":
        cluster.run("collection", "create", f"shop.{name}", "--chunks", "6")
        shop[name].insert_many({"_id": number, "k": number % 50, "v": 0} for number in range(300))
    shop.create_collection("capped", capped=True, size=10**6, max=20)
    shop.capped.insert_many({"_id": -number} for number in range(30))
    shop.create_collection("words", collation={"locale": "en", "strength": 2}, validator={"_id": {"$type": "string"}})
    shop.words.insert_many({"_id": word} for word in ("Ada", "bob"))
    shop.create_collection("view", viewOn="before", pipeline=[])
    shop.marks.insert_one({})
    for name, shard in ("capped", "s2"), ("words", "s2"), ("marks", "s1"):
        if (chunk := cluster.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"])["shard"] != shard:
            cluster.run("chunk", "move", f"shop.{name}", "--chunk", chunk["range"]["min"], "--to", shard, "--wait")
    cluster.run("backup", "create", "saved")
    shop.before.update_many({"k": {"$lt": 10}}, {"$inc": {"k": 100}})
    reshard("before", '{"k": "hashed"}')
    shop.before.delete_many({"_id": {"$lt": 20}})
    shop.before.update_many({"k": 30}, {"$inc": {"v": 1}})
    shop.capped.insert_one({"_id": 1})
    cluster.run("backup", "create", "saved")
    reshard("after", '{"k": "hashed"}')
    shop.dropped.drop()
    shop.renamed.rename("named")
    shop.named.create_index("k")
    cluster.run("collection", "create", "shop.young", "--chunks", "3")
    expected = {name: list(shop[name].find().sort("_id")) for name in shop.list_collection_names()}
    in_order = list(shop.capped.find())
    cluster.run("cluster", "kill", "s2-a")

    # The first command meets a damaged file, and leaves the chunks closed.
    files = {file: file.read_bytes() for file in (site.work / "saved").glob("base-*/documents-*")}
    for file, content in files.items():
        file.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    site.refused("is damaged", "shard", "restore", "s2", "saved", "--yes", "--to", "s3", "--dir", "cluster")
    assert "terrane shard restore s2" in "".join(cluster.status()["problems"])
    assert is_refused(lambda: list(shop.named.find()))
    for file, content in files.items():
        file.write_bytes(content)
    # The chunks exist on their heir, and are empty in this snapshot.
    early = client.start_session()
    early.start_transaction()
    shop.marks.find_one(session=early)
    print(cluster.run("shard", "restore", "s2", "saved"))
    with contextlib.suppress(OperationFailure):
        assert len(list(shop.named.find(session=early))) == 300

    assert {name: list(shop[name].find().sort("_id")) for name in shop.list_collection_names()} == expected
    assert len(list(shop.named.find({"k": 7}).hint("k_1"))) == 6
    shop.capped.insert_one({"_id": 2})
    assert list(shop.capped.find()) == [*in_order[1:], {"_id": 2}]
    assert is_refused(shop.words.insert_one, {"_id": "ADA"}) and is_refused(shop.words.insert_one, {"_id": 1})
    cluster.run("check")


def two_are_restored(site: Site) -> None:
    cluster = two_shards(site, "--shards", "3")
    shop = cluster.mongo().shop
    for name, key in ("orders", '{"k": "hashed"}'), ("replaced", '{"_id": "hashed"}'):
        cluster.run("collection", "create", f"shop.{name}", "--shard-key", key, "--chunks", "3")
        shop[name].insert_many({"_id": number, "k": number} for number in range(100))
    cluster.run("backup", "create", "saved")
    cluster.run("restore", "saved", "--only", "shop.replaced", "--replace")
    (site.work / "lost-s2.jsonl").write_text("of another loss")
    for name in "s2-a", "s3-a":
        cluster.run("cluster", "kill", name)
    first = site.attempt("shard", "restore", "s2", "saved", "--yes", "--dir", "cluster")
    assert "shard s3 does not answer" in first.stderr and "--only shop.replaced --as" in first.stderr, first
    cluster.run("shard", "restore", "s3", "saved", "--yes")
    site.refused("has closed chunks", "backup", "create", "other", "--dir", "cluster")
    said = cluster.run("shard", "restore", "s2")
    assert "empty   1 chunk" in said and "report" not in said, said
    assert shop.orders.count_documents({}) == 100
    assert "in shop.orders, shop.replaced: the documents of 1 chunk" in cluster.run("status")
