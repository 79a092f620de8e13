"""Backups of a cluster that is in use, and their restore."""
import concurrent.futures
import datetime
import itertools
import json
import os
import shutil
import threading
from typing import Any

from site_of_test import SOURCE, Cluster, Site, wait_until

DOCUMENTS = int(os.environ.get("TEST_DOCUMENTS", "30000"))


def transfer_until(stop: threading.Event, client: Any, done: list[int]) -> None:
    """Each transaction moves money between two collections and leaves a note."""
    def transfer(session: Any, number: int) -> None:
        client.bank.cash.update_one({"_id": 1}, {"$inc": {"amount": -1}}, session=session)
        client.bank.notes.insert_one({"_id": number}, session=session)

    with client.start_session() as session:
        for number in itertools.count():
            if stop.is_set():
                return
            session.with_transaction(lambda _: transfer(session, number))
            client.shop.orders.update_one({"_id": number * 7919 % DOCUMENTS}, {"$inc": {"n": 1}})
            done.append(number)


def move_until(stop: threading.Event, cluster: Cluster) -> None:
    while not stop.is_set():
        cluster.move("shop.small")


def layout(cluster: Cluster, collection: str) -> list[Any]:
    return [(info["chunk"]["range"], info["chunk"]["shard"]) for info in cluster.ask("chunk", "list", collection)["chunks"]]


def restores_a_backup_taken_under_writes_and_moves(site: Site) -> None:
    source = Cluster(site, "--shards", "3")
    source.add_user("app", "readWrite")
    source.run("collection", "create", "shop.orders")
    source.run("collection", "create", "shop.small", "--shard-key", '{"n": 1}', "--split-at", '{"n": 500}')
    source.run("settings", "set", "migration.moves_per_shard", "7")
    source.fill("shop.orders", DOCUMENTS)
    source.fill("shop.small", 5000)
    source.move("shop.orders")
    client = source.mongo("app")
    client.bank.cash.insert_one({"_id": 1, "amount": 0})
    client.bank.create_collection("notes")
    odd = {"_id": "<script>\u202e", "at": datetime.datetime(2100, 1, 1), "long": "x" * 15_000_000}
    client.shop.odd.insert_one(odd)
    client.shop.odd.create_index("at", expireAfterSeconds=60, unique=True)
    client.shop.small.create_index([("pad", -1)], partialFilterExpression={"n": {"$gt": 5}})

    stop = threading.Event()
    done: list[int] = []
    with concurrent.futures.ThreadPoolExecutor() as threads:
        try:
            background = [threads.submit(transfer_until, stop, client, done), threads.submit(move_until, stop, source)]
            wait_until(lambda: len(done) >= 20, "the application writes")
            acknowledged = len(done)
            saved = json.loads(site.run("backup", "create", "backup", "--json", *source.login("admin")))
            print(f"backup: {saved}; {len(done) - acknowledged} transactions meanwhile")
        finally:
            stop.set()
        for thread in background:
            thread.result()
    site.refused("is not empty", "restore", "backup", "--resume", *source.login("admin"))

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    restored = target.ask("restore", "backup")
    print(f"restore: {restored}")
    assert (restored["documents"], restored["digest"]) == (saved["documents"], saved["digest"])
    site.refused("needs a login", "status", "--dir", "target")
    copy = target.mongo("app")
    notes = copy.bank.notes.count_documents({})
    assert notes >= acknowledged and copy.bank.cash.find_one()["amount"] == -notes, "a transaction is there whole or not at all"
    assert (copy.shop.orders.count_documents({}), copy.shop.small.count_documents({})) == (DOCUMENTS, 5000)
    assert copy.shop.odd.find_one() == odd
    for name in ("odd", "small"):
        assert list(copy.shop[name].list_indexes()) == list(client.shop[name].list_indexes())
    before = layout(source, "shop.orders")
    site.environment["TERRANE_USER"] = "admin"
    assert layout(target, "shop.orders") == before
    assert target.run("settings", "get", "migration.moves_per_shard") == "7\n"
    print(target.run("check"))


def refuses_damaged_backups(site: Site) -> None:
    source = Cluster(site, secured=False)
    source.run("collection", "create", "shop.orders")
    source.fill("shop.orders", 3000)
    source.run("backup", "create", "backup")
    site.refused("is not an empty directory", "backup", "create", "certs", "--dir", "cluster")
    target = Cluster(site, "--shards", "1", name="target", secured=False)
    restore = ["restore", "damaged", "--dir", "target"]

    def damage(name: str, change: Any) -> None:
        shutil.rmtree(site.work / "damaged", ignore_errors=True)
        file = shutil.copytree(site.work / "backup", site.work / "damaged") / name
        file.write_bytes(change(file.read_bytes()))

    data = str(next((site.work / "backup").glob("base-1/documents-*")).relative_to(site.work / "backup"))
    for cause, name, change in (("its checksum is wrong", data, lambda old: old[:100] + bytes([old[100] ^ 1]) + old[101:]),
                                ("and the manifest says", data, lambda old: old[:-1]),
                                ("not the JSON of a manifest", "manifest.json", lambda old: old[:-20]),
                                ("use a newer version", "manifest.json", lambda old: old.replace(b'"format": 3', b'"format": 5', 1)),
                                ("its checksum is wrong", "manifest.json", lambda old: old.replace(b'"from_ms": "', b'"from_ms": "1')),
                                ("its checksum is wrong", "base-1/copy-000001.pb.zst", lambda old: old[1:])):
        damage(name, change)
        site.refused(cause, "backup", "verify", "damaged")
        site.refused(cause, *restore)
    site.refused("holds no finished backup", "restore", "certs", "--dir", "target")
    assert target.ask("collection", "list")["collections"] == []

    # As after an interrupted restore, some documents are missing. A changed one is found by the digest.
    saved = target.ask("restore", "backup")
    unfinished = ["settings", "set", "restore.unfinished", f"{saved['cluster']}-{saved['created_ms']}"]
    target.run("delete", "shop.orders", '{"n": {"$lt": 500}}', "--multi")
    site.refused("Restore into a new cluster", "restore", "backup", "--resume", "--dir", "target")
    target.run(*unfinished)
    target.run("index", "create", "shop.orders", '{"n": 1}')
    site.refused("add --resume", "restore", "backup", "--dir", "target")
    assert target.ask("restore", "backup", "--resume")["documents"] == 3000
    target.run("update", "shop.orders", '{"_id": 7}', '{"$set": {"n": 8}}')
    target.run(*unfinished)
    site.refused("with the digest", "restore", "backup", "--resume", "--dir", "target")

    passed = site.attempt("restore", "backup", "--resume", "--without-proof", "--dir", "target")
    assert passed.returncode == 0 and "shop.orders has 3,000 documents with the digest" in passed.stderr and "not all" in passed.stdout

    # Format 1 has the same manifest as the bases of format 2.
    shutil.rmtree(site.work / "backup")
    data = next(shutil.copytree(SOURCE / "tests/fixtures/backup-format-1", site.work / "backup").glob("*.bson")).name
    for cause, name, change in (("its checksum is wrong", data, lambda old: old[:10] + b"!" + old[11:]),
                                ("and the manifest says", data, lambda old: old[:-1]),
                                ("its checksum is wrong", "manifest.json", lambda old: old.replace(b"shop.orders", b"shop.ordery")),
                                ("contradict", "manifest.json", lambda old: old.replace(b"collection-", b"../collection-"))):
        damage(name, change)
        site.refused(cause, "backup", "verify", "damaged")

    source.run("cluster", "kill", "s2-a")
    site.refused("shard s2", "backup", "create", "partial", "--dir", "cluster")
    assert not (site.work / "partial").exists()
