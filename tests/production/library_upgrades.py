"""A cluster changes its ICU and its Snowball while it serves.

Its nodes begin with --old-libraries, so their indexes are what an earlier installation would have left.
"""
import concurrent.futures
import itertools
import shutil
import subprocess
import threading
from pathlib import Path
from typing import Any

import pymongo
from pymongo.errors import DuplicateKeyError

from nodes_of_test import Node, driver
from site_of_test import Cluster, Site, outside_program, wait_until

ANY_CASE = {"locale": "en", "strength": 2}
USERS = 3000
# Unicode 15 has added this letter. ICU 70 does not know it, and later versions take it for a Cyrillic a.
NEW_LETTER, ITS_BASE = "\U0001e030", "\u0430"


def old_libraries(site: Site) -> str:
    """ICU 70, and a Snowball in which English has the rules of Finnish."""
    folder = site.work / "old"
    folder.mkdir()
    for library in (outside_program("TERRANE_OLD_ICU") / "lib").glob("libicu*.so.70"):
        shutil.copy(library, folder)
    snowball = Path(subprocess.check_output(["cc", "-print-file-name=libstemmer.so.0d"], text=True).strip()).read_bytes()
    swapped = b"finnish\0".join(part.replace(b"finnish\0", b"english\0") for part in snowball.split(b"english\0"))
    (folder / "libstemmer.so.0d").write_bytes(swapped)
    return str(folder)


def is_refused(collection: Any, document: dict[str, Any], index: str) -> bool:
    try:
        collection.insert_one(document)
    except DuplicateKeyError as error:
        return index in str(error)
    return False


def documents_read(collection: Any, query: dict[str, Any]) -> int:
    plan = collection.database.command("explain", {"find": collection.name, "filter": query, "collation": ANY_CASE})
    return int(plan["executionStats"]["totalDocsExamined"])


def fill(shop: Any) -> None:
    """`users` has a global unique index, and `tags` a default collation."""
    shop.users.insert_many({"_id": n, "email": f"User{n:05}@example.com", "bio": "likes running"} for n in range(USERS))
    shop.users.create_index("email", unique=True, collation=ANY_CASE)
    shop.users.create_index([("bio", "text")])
    shop.users.create_index("bio")
    shop.create_collection("tags", collation=ANY_CASE).insert_many({"_id": name} for name in ("Red", NEW_LETTER, ITS_BASE))


def check_in_rounds(shop: Any, numbers: "itertools.count[int]", stop: threading.Event) -> int:
    """Numbers have the same entries with each ICU, and texts have not."""
    rounds = 0
    while not stop.wait(0.01):
        n = next(numbers)
        for email in (f"zz{n}@example.com", n):
            with shop.client.start_session() as session:
                session.with_transaction(lambda one: shop.users.insert_one({"_id": f"new {email}", "email": email}, session=one))
            assert is_refused(shop.users, {"email": str(email).upper() if email != n else n}, "email_1"), email
        assert is_refused(shop.tags, {"_id": "RED"}, "_id_")
        assert documents_read(shop.users, {"email": {"$gte": "USER00010@", "$lt": "USER00012@"}}) == 2
        assert shop.users.count_documents({"$text": {"$search": "running"}}) == USERS
        assert sorted(shop.users.index_information()) == ["_id_", "bio_1", "bio_text", "email_1"]
        first = shop.users.find({"email": {"$type": "string"}}, collation=ANY_CASE).sort("email").limit(30)
        assert [one["_id"] for one in first] == list(range(30))
        grouped = shop.users.aggregate([{"$match": {"email": {"$lt": "user00030"}}}, {"$sort": {"email": 1}}], collation=ANY_CASE)
        assert [one["_id"] for one in grouped] == list(range(30))
        rounds += 1
    return rounds


def keep_unique_indexes_and_cursors(site: Site) -> None:
    flag = f"--old-libraries={old_libraries(site)}"
    cluster = Cluster(site, "--shards", "2", "--proxies", "2", secured=False)
    for role in ("metadata", "shard", "proxy"):
        cluster.restart_with(role, flag)
    cluster.run("collection", "create", "shop.users", "--chunks", "4")
    shop = cluster.mongo().shop
    fill(shop)
    assert shop.users.count_documents({"$text": {"$search": "run"}}) == 0, "the old Snowball is not in use"
    cursor = shop.users.find({"_id": {"$lt": USERS}}, collation=ANY_CASE, batch_size=20).sort("email")
    seen = [next(cursor)["_id"] for _ in range(50)]
    stop, numbers = threading.Event(), itertools.count()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        checks = [threads.submit(check_in_rounds, cluster.mongo(proxy=name).shop, numbers, stop) for name in ("p1", "p2")]
        try:
            failed = site.attempt("upgrade", "libraries", "--dir", str(cluster.directory)).stderr
            assert "index _id_ of shop.tags cannot be built" in failed and f'one is document "{NEW_LETTER}"' in failed, failed
            assert "still needs --old-libraries" in str(cluster.status())
            cluster.move("shop.users")
            cluster.run("cluster", "restart", "m1")
            assert shop.tags.delete_one({"_id": NEW_LETTER}).deleted_count == 1
            said = cluster.run("upgrade", "libraries", "--keep-old", "3s")
        finally:
            stop.set()
        print(said, "rounds:", [check.result() for check in checks])
    assert "rebuilt 3 indexes" in said and all(check.result() > 0 for check in checks)
    assert "--old-libraries" not in str(cluster.status())
    assert seen + [one["_id"] for one in cursor] == list(range(USERS))
    shop.users.create_index("email", unique=True, collation=ANY_CASE)
    shop.later.create_index("name", collation=ANY_CASE)

    settings = cluster.directory / "cluster"
    settings.write_text("".join(line for line in settings.read_text().splitlines(True) if flag not in line))
    for name in cluster.processes:
        cluster.run("cluster", "kill", name)
        cluster.run("cluster", "restart", name)
    shop = cluster.mongo().shop
    assert shop.users.count_documents({"$text": {"$search": "run"}}) == USERS
    assert is_refused(shop.tags, {"_id": NEW_LETTER}, "_id_") and is_refused(shop.users, {"email": "USER00007@example.com"}, "email_1")
    assert shop.users.index_information()["email_1"]["collation"]["version"] == "57.1"
    assert "rebuilt 0 indexes" in cluster.run("upgrade", "libraries")
    cluster.run("verify", "shop.users")
    wait_until(lambda: site.attempt("check", "--dir", str(cluster.directory)).returncode == 0, "the cluster is sound")


def wait_for_every_node(site: Site) -> None:
    old = ("--old-libraries", old_libraries(site))
    site.refused("has neither ICU", "serve", "--dir", "none", "--old-libraries", "certs")
    first = Node(site, "n1", *old).start()
    others = [Node(site, name, "--join", first.address, *old).start() for name in ("n2", "n3")]
    first.await_voters(3)
    users = driver(site, first).shop.users
    users.insert_one({"email": "ann"})
    users.create_index([("email", pymongo.ASCENDING)], unique=True, collation=ANY_CASE)

    late = others[1]
    late.process.terminate()
    late.process.wait()
    site.refused("does not answer", "upgrade", "libraries", "--proxy", first.address)
    late.flags = late.flags[:2]
    assert late.launch().process.wait() != 0 and "Start Terrane with --old-libraries" in late.log(), late.log()
    late.flags += old
    late.start().await_voters(3)
    assert "rebuilt 1 index." in first.run("upgrade", "libraries", "--keep-old", "0s")
    for node in (first, *others):
        first.await_voters(3)
        node.kill()
        node.flags = node.flags[:-2]
        node.start()
    first.await_voters(3)
    assert is_refused(driver(site, late).shop.users, {"email": "ANN"}, "email_1")
    first.run("verify", "shop.users")
