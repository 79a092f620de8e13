"""Backups that grow, and their restore to a moment."""
import concurrent.futures
import datetime
import itertools
import json
import shutil
import signal
import threading
import time
from typing import Any

import bson
from bson.raw_bson import RawBSONDocument

import releases
from backups import layout
from nodes_of_test import Node, driver
from s3_store import BUCKET, S3Store
from site_of_test import SOURCE, Cluster, Site, free_address, wait_until

COUNTERS = 16
WINDOW = 10


def moment(ms: int) -> str:
    return (datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=ms)).isoformat(timespec="milliseconds") + "Z"


def contents(cluster: Cluster) -> dict[str, list[bytes]]:
    """The very bytes of all documents, by collection."""
    client = cluster.mongo(document_class=RawBSONDocument)
    names = [info["collection"]["name"] for info in cluster.ask("collection", "list")["collections"]]
    return {name: sorted(document.raw for document in client[name.split(".")[0]][name.split(".")[1]].find()) for name in names}


def step(number: int) -> tuple[str, int, int | None]:
    """Collection, _id and new value of a write; None deletes. The keys are hashed, so the writes jump between the shards."""
    turn, kind = divmod(number, 4)
    return [("log", turn, number), ("counters", turn % COUNTERS, number), ("window", turn, number), ("window", turn - WINDOW, None)][kind]


def write_chain(stop: threading.Event, client: Any, done: list[int]) -> None:
    """Each write begins after the last one was acknowledged, so a consistent cut has the first N of them and no other."""
    for number in itertools.count():
        if stop.is_set():
            return
        name, key, value = step(number)
        if value is None:
            client.chain[name].delete_one({"_id": key})
        else:
            client.chain[name].update_one({"_id": key}, {"$set": {"value": value}}, upsert=True)
        done.append(number)


def length_of_chain(cluster: Cluster) -> int:
    client = cluster.mongo()
    found = {(name, document["_id"]): document["value"] for name in ("log", "counters", "window") for document in client.chain[name].find()}
    expected: dict[tuple[str, int], int] = {}
    for number in range(max(found.values()) + 2):
        name, key, value = step(number)
        if value is None:
            expected.pop((name, key), None)
        else:
            expected[name, key] = value
        if number >= max(found.values()) and expected == found:
            return number + 1
    raise AssertionError(f"no prefix of the writes gives these documents: {sorted(set(found.items()) ^ set(expected.items()))[:20]}")


def move_chain(stop: threading.Event, cluster: Cluster, moves: list[int]) -> None:
    for number in itertools.count():
        if stop.is_set():
            return
        cluster.move(("chain.log", "chain.counters", "chain.window", "chain.ballast")[number % 4], number // 4 % 12)
        moves.append(number)


def restores_consistent_moments_into_other_shapes(site: Site) -> None:
    source = Cluster(site, "--shards", "3", secured=False)
    source.restart_one_with("s2-a", "--test-clock-offset=300ms")
    for name in ("ballast", "log", "counters", "window"):
        source.run("collection", "create", f"chain.{name}")
    source.fill("chain.ballast", 10000)
    stop = threading.Event()
    done: list[int] = []
    moves: list[int] = []
    backups = []  # with the number of acknowledged writes before and after each
    with concurrent.futures.ThreadPoolExecutor() as threads:
        background = [threads.submit(write_chain, stop, source.mongo(), done), threads.submit(move_chain, stop, source, moves)]
        try:
            for _ in range(4):
                writes, moved = len(done) + 200, len(moves) + 3
                wait_until(lambda: (len(done) >= writes and len(moves) >= moved) or any(thread.done() for thread in background),
                           "writes and moves go on")
                backups.append((len(done), source.ask("backup", "create", "backup"), len(done)))
        finally:
            stop.set()
        for thread in background:
            thread.result()
    assert ["documents" in backup for _, backup, _ in backups] == [True, False, False, False], "only the first one copies documents"
    ends = [backup["until_ms"] for _, backup, _ in backups]
    [base] = json.loads(site.run("backup", "list", "backup", "--json"))["bases"]
    assert (base["from_ms"], base["until_ms"]) == (ends[0], ends[3])
    print(site.run("backup", "list", "backup"), site.run("backup", "verify", "backup"))

    source.restart_one_with("s2-a", "--test-clock-offset=5s")
    assert source.ask("backup", "create", "despite-the-clock")["until_ms"] < 1000 * (time.time() + 1)
    ballast = contents(source)["chain.ballast"]

    # The second moment is the end of no backup.
    for shards, ms, least, most in ((1, ends[0], backups[0][0], backups[0][2]), (2, (ends[1] + ends[2]) // 2, backups[1][0], backups[2][2]),
                                    (5, ends[3], backups[3][0], backups[3][2])):
        target = Cluster(site, "--shards", str(shards), name=f"target-{shards}", secured=False)
        for outside in (ends[0] - 1, ends[3] + 1):
            site.refused(f"It covers {moment(ends[0])} to", "restore", "backup", "--to", moment(outside), "--dir", str(target.directory))
        print(target.run("restore", "backup", "--to", moment(ms)))
        length = length_of_chain(target)
        print(f"{shards} shards: {length} of {len(done)} writes; {len(moves)} moves")
        assert least <= length <= most + 1
        assert contents(target)["chain.ballast"] == ballast
        assert len({shard for _, shard in layout(target, "chain.ballast")}) == shards
        target.run("check")


def resumes_a_backup_into_s3(site: Site) -> None:
    store = S3Store(site)
    place = f"s3://{BUCKET}/shop/week 1+2"
    source = Cluster(site, secured=False)
    names = [f"shop.part{number}" for number in range(4)]
    for name in names:
        source.run("collection", "create", name)
        source.fill(name, 1000)
    client = source.mongo()
    client.shop.large.insert_many({"_id": number, "text": str(number) * 9_000_000} for number in range(5))  # more than a file

    site.refused("has no bucket missing", "backup", "create", "s3://missing/shop", "--dir", "cluster")
    site.refused("SignatureDoesNotMatch", "backup", "list", place, before=("env", "AWS_SECRET_ACCESS_KEY=wrong"))
    site.refused("AWS_ACCESS_KEY_ID", "backup", "list", place, before=("env", "AWS_ACCESS_KEY_ID="))
    site.refused("holds no finished backup", "backup", "list", place)

    # The command cannot get past its second list of pieces, however fast it is.
    stuck = threading.Event()

    def refuses_second_piece(method: str, name: str) -> bool:
        if name == "piece-000002.pb.zst":
            stuck.set()
        return stuck.is_set() and method == "PUT"

    store.is_busy = refuses_second_piece
    backup = site.spawn([str(site.terrane), "backup", "create", place, "--dir", "cluster"], "backup.log")
    wait_until(stuck.is_set, "a piece is stored")
    backup.kill()
    backup.wait()
    assert "unfinished" in site.run("backup", "list", place)
    site.refused("repeat terrane backup create", "backup", "verify", place)

    for name in names:
        part = client.shop[name.split(".")[1]]
        part.delete_many({"n": {"$lt": 100}})
        part.update_many({"n": {"$gt": 900}}, {"$inc": {"n": 1}})
        part.insert_one({"_id": "new"})
        source.move(name)
    source.run("chunk", "split", names[0], "--key", "hash:9")
    requests = itertools.count()
    store.is_busy = lambda method, name: next(requests) % 20 == 0
    earlier = set(store.written)
    print(source.run("backup", "create", place))
    kept = {file.name.split("._")[0] for file in store.directory.rglob("documents-*")}
    assert kept & earlier and kept - earlier
    assert not list(store.directory.rglob("piece-*"))
    site.refused("is not an empty directory", "backup", "create", f"s3://{BUCKET}/shop", "--dir", "cluster")
    client.shop.part0.insert_one({"_id": "later"})
    assert source.ask("backup", "create", place)["changes"] == 1
    site.run("backup", "verify", place)

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    print(target.run("restore", place))
    assert contents(target) == contents(source)


def follows_changes_of_collections(site: Site, of_format_2: bool = False) -> None:
    if of_format_2:
        site.environment["TERRANE_TEST_FEATURE_LEVEL"] = "19"
    source = Cluster(site, secured=False)
    site.environment.pop("TERRANE_TEST_FEATURE_LEVEL", None)
    source.run("balancer", "off")
    client = source.mongo()
    source.run("collection", "create", "shop.nested", "--shard-key", '{"to.zip": 1}', "--split-at", '{"to.zip": 5}')
    source.run("shard", "tag", "s2", "--add", "eu")
    source.run("zone", "set", "shop.nested", "eu", "--from", '{"to.zip": 5}', "--to", "+inf")
    source.run("chunk", "pin", "shop.nested", "--key", '{"to.zip": 0}')
    client.shop.nested.insert_many({"_id": 1, "to": {"zip": number}} for number in range(10))
    client.shop.mail.insert_many([{"_id": 1, "mail": "a"}, {"_id": 2, "mail": "b"}, {"_id": 3}, {"_id": {"a": 1}, "mail": "c"}])
    client.shop.mail.create_index("mail", unique=True)
    for name in ("dropped", "old", "replaced"):
        client.shop[name].insert_one({"_id": name})
    client.shop.create_collection("rekeyed")
    source.run("backup", "create", "backup")

    client.shop.nested.delete_one({"to.zip": 3})
    client.shop.nested.update_one({"to.zip": 7}, {"$set": {"paid": True}})
    for key, mail in ((1, "x"), (2, "a"), (1, "b"), ({"a": 1}, "d")):
        client.shop.mail.update_one({"_id": key}, {"$set": {"mail": mail}})
    client.shop.mail.delete_one({"_id": 3})
    client.shop.mail.insert_one({"_id": bson.Int64(3)})
    client.shop.dropped.drop()
    client.shop.old.rename("replaced", dropTarget=True)
    client.shop.old.insert_one({"_id": "another"})
    source.run("collection", "shard", "shop.rekeyed", "--shard-key", '{"k": "hashed"}')
    client.shop.rekeyed.insert_many({"_id": 1, "k": number} for number in range(5))
    source.run("collection", "create", "brief.lived", "--shard-key", '{"k": "hashed"}')
    client.brief.lived.insert_many({"_id": 1, "k": number} for number in range(5))
    between = contents(source)
    # Another archive tells a moment of the cluster's clock, and leaves the first one without a catalog of it.
    between_ms = source.ask("backup", "create", "clock")["until_ms"]
    client.drop_database("brief")

    follower = site.spawn([str(site.terrane), "backup", "create", "backup", "--follow", "100ms", "--dir", "cluster"], "follow.log")
    wait_until(lambda: "added" in (site.work / "follow.log").read_text(), "the command has caught up")
    site.refused("another backup is writing", "backup", "create", "backup", "--follow", "--dir", "cluster")
    client.shop.old.insert_one({"_id": "followed"})
    wait_until(lambda: "added 1 change " in (site.work / "follow.log").read_text(), "the insert is archived")
    follower.send_signal(signal.SIGINT)
    assert follower.wait() == 0

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    site.refused("holds the archive of the cluster", "backup", "create", "backup", "--dir", "target")
    restored = site.attempt("restore", "backup", "--to", moment(between_ms), "--dir", "target")
    assert restored.returncode == 0 and ("brief.lived existed only between two backups" in restored.stderr) == of_format_2, restored.stderr
    assert of_format_2 or target.run("collection", "list").count('{"k": "hashed"}') == 2
    assert contents(target) == between
    assert target.ask("zone", "list") == source.ask("zone", "list")
    chunks = [info["chunk"] for info in target.ask("chunk", "list", "shop.nested")["chunks"]]
    assert [(chunk["shard"], chunk["pinned"]) for chunk in chunks] == [(layout(source, "shop.nested")[0][1], True), ("s2", False)]
    assert list(target.mongo().shop.mail.list_indexes()) == list(client.shop.mail.list_indexes())

    # As after an interruption: a change is missing. Without --to, the restore keeps its moment.
    copy = target.mongo()
    copy.shop.mail.drop_indexes()
    copy.shop.nested.insert_one({"_id": 1, "to": {"zip": 3}}) if of_format_2 else copy.shop.nested.delete_one({"to.zip": 7})
    cluster = json.loads(site.run("backup", "list", "backup", "--json"))["cluster"]
    target.run("settings", "set", "restore.unfinished", f"{cluster}-{between_ms}" + (" changes" if of_format_2 else ""))
    target.run("restore", "backup", "--resume")
    assert contents(target) == between

    for name in between:
        copy[name.split(".")[0]].drop_collection(name.split(".")[1])
    target.run("restore", "backup")
    assert contents(target) == contents(source)
    small = Cluster(site, "--shards", "1", name="small", secured=False)
    restored = site.attempt("restore", "backup", "--dir", "small")
    assert restored.returncode == 0 and "a zone of shop.nested is left out" in restored.stderr, restored.stderr
    assert contents(small) == contents(source)

    for kind in ("changes", "catalog"):
        name = f"{kind}-000001.pb{'' if of_format_2 else '.zst'}"
        file = shutil.copytree(site.work / "backup", site.work / name) / "base-1" / name
        file.write_bytes(file.read_bytes()[::-1])
        site.refused(f"{name} is damaged", "backup", "verify", name)
        file.unlink()
        site.refused("the backup is incomplete", "backup", "verify", name)


def removal_of_a_shard_waits_for_a_slow_backup(site: Site) -> None:
    source = Cluster(site, secured=False)
    source.run("collection", "create", "shop.orders", "--chunks", "2")
    source.run("backup", "create", "backup")
    source.fill("shop.orders", 2000)
    source.run("shard", "drain", "s2", "--wait")
    backup = site.spawn([str(site.terrane), "backup", "create", "backup", "--max-rate", "12KB", "--dir", "cluster"], "backup.log")
    wait_until(lambda: len(list((site.work / "backup/base-1").glob("catalog-*"))) > 1, "the backup runs")
    wait_until(lambda: site.attempt("shard", "remove", "s2", "--dir", "cluster").returncode == 0, "s2 is removed")
    assert backup.wait() == 0, (site.work / "backup.log").read_text()
    assert [base["changes"] >= 2000 for base in json.loads(site.run("backup", "list", "backup", "--json"))["bases"]] == [True]


def takes_a_new_base_when_changes_are_lost(site: Site) -> None:
    source = Cluster(site, "--shards", "3", secured=False)
    source.run("collection", "create", "shop.orders", "--chunks", "3")
    source.fill("shop.orders", 100)
    first = contents(source)
    first_ms = source.ask("backup", "create", "backup")["until_ms"]

    def lose_changes(shard: str) -> None:
        source.run("update", "shop.orders", "{}", '{"$inc": {"n": 1}}', "--multi")
        source.run("shard", "drain", shard, "--wait")
        wait_until(lambda: site.attempt("shard", "remove", shard, "--dir", "cluster").returncode == 0, f"{shard} is removed")

    # The second base stays unfinished, and loses its changes too.
    lose_changes("s3")
    obstacle = site.work / "backup/base-2/copy-000001.pb.zst"
    obstacle.mkdir(parents=True)
    site.refused("the archive has a gap", "backup", "create", "backup", "--dir", "cluster")
    obstacle.rmdir()
    assert json.loads(site.run("backup", "verify", "backup", "--json"))["created_ms"] == first_ms
    lose_changes("s2")
    source.run("backup", "create", "backup")
    bases = json.loads(site.run("backup", "list", "backup", "--json"))["bases"]
    assert [(base["number"], base["documents"]) for base in bases] == [(1, 100), (2, 100)]

    target = Cluster(site, name="target", secured=False)
    site.refused("does not cover", "restore", "backup", "--to", moment(bases[1]["from_ms"] - 1), "--dir", "target")
    target.run("restore", "backup", "--to", moment(first_ms))
    assert contents(target) == first
    target.mongo().drop_database("shop")
    target.run("restore", "backup")
    assert contents(target) == contents(source)


def takes_a_new_base_when_a_file_is_missing(site: Site) -> None:
    source = Cluster(site, secured=False)
    orders = source.mongo().shop.orders
    orders.insert_one({})
    source.run("backup", "create", "backup")
    site.refused("expected a directory or s3://", "backup", "create", "s3:/backups/shop", "--dir", "cluster")
    for base, pattern in enumerate(("documents-*", "writes-*", "changes-*", "catalog-*", "copy-*"), start=1):
        orders.insert_one({})
        source.run("backup", "create", "backup")
        lost = next((site.work / f"backup/base-{base}").glob(pattern))
        lost.unlink()
        made = site.attempt("backup", "create", "backup", "--dir", "cluster")
        assert made.returncode == 0 and "copied again" in made.stderr and lost.name in made.stderr, made.stderr
    target = Cluster(site, name="target", secured=False)
    target.run("restore", "backup")
    assert contents(target) == contents(source)
    target.run("settings", "set", "restore.unfinished", "some backup")
    assert "has not finished" in site.attempt("backup", "create", "half", "--dir", "target").stderr


def keeps_format_1(site: Site) -> None:
    """Restores an old backup into a cluster without change streams, and backs that up."""
    fixture = str(shutil.copytree(SOURCE / "tests/fixtures/backup-format-1", site.work / "fixture"))
    old = ["--proxy", free_address()]
    site.spawn([str(site.terrane), "serve", "--dir", "old", "--listen", old[1], "--mongo-listen", "off", "--http-listen", "off",
                "--test-feature-level", "7"], "old.log")
    wait_until((site.work / "old/endpoint").exists, "the node serves")
    site.refused("leave out --to", "restore", fixture, "--to", "2026-01-31", *old)
    assert "1c93a057a0b3cb4b7313f2149be30380" in site.run("restore", fixture, *old)
    site.refused("--follow needs change streams", "backup", "create", "again", "--follow", *old)
    site.run("backup", "create", "again", *old)
    site.refused("is not an empty directory", "backup", "create", "again", *old)
    assert json.loads(site.run("backup", "list", "again", "--json"))["format"] == 1

    target = Cluster(site, "--shards", "3", secured=False)
    site.refused("holds a backup of format 1", "backup", "create", fixture, "--dir", "cluster")
    for place in (fixture, "again"):
        target.run("restore", place)
        shop = target.mongo().shop
        assert list(shop.orders.find(sort=[("_id", 1)])) == [{"_id": number, "n": number * number} for number in range(40)]
        assert list(shop.carts.find()) == [{"_id": "c-17", "items": [1, 2]}]
        assert "n_1" in shop.orders.index_information()
        assert target.run("settings", "get", "migration.moves_per_shard") == "7\n"
        shop.client.drop_database("shop")


def keeps_formats_2_to_4(site: Site) -> None:
    """tests/fixtures has an archive of faaaf44, an encrypted one of format 3, and one with a resharding."""
    target = Cluster(site, secured=False)
    for number in (2, 3, 4):
        key = ["--key-command", "echo the key of this fixture"] if number == 3 else []
        fixture = str(SOURCE / f"tests/fixtures/backup-format-{number}")
        site.run("backup", "verify", fixture, *key)
        [base] = json.loads(site.run("backup", "list", fixture, "--json"))["bases"]
        for ms, first in (base["from_ms"], 0), (base["until_ms"], 10):
            target.run("restore", fixture, "--to", moment(ms), *key)
            orders = target.mongo().shop.orders
            assert list(orders.find(sort=[("_id", 1)])) == [{"_id": n, "n": n * n} for n in range(first, first + 40)]
            assert orders.index_information()["n_1"]["unique"]
            orders.drop()


def continues_an_archive_after_an_upgrade(site: Site) -> None:
    new = site.terrane
    site.terrane = releases.command_of(site, releases.LAST_OF_01)
    node = Node(site, "node").start()
    orders = driver(site, node).shop.orders
    orders.insert_many({"_id": number, "code": number} for number in range(1000))
    orders.create_index("code", unique=True)
    node.run("backup", "create", "backup")
    orders.update_many({"_id": {"$lt": 10}}, {"$set": {"paid": True}})
    moments = [(node.ask("backup", "create", "backup")["until_ms"], list(orders.find(sort=[("_id", 1)])))]
    node.kill()
    site.terrane = new
    node.start()
    site.refused("needs feature level 20", "backup", "create", "other", "--key-command", "echo 0123456789abcdef", "--proxy", node.address)
    wait_until(lambda: site.attempt("upgrade", "finish", "--proxy", node.address).returncode == 0, "the upgrade is finished")
    assert "--max-rate does not limit" in site.attempt("backup", "create", "backup", "--max-rate", "1MB", "--proxy", node.address).stderr
    for number in range(2):
        options = ["--new-base"] * number
        orders.delete_one({"_id": number})
        moments.append((node.ask("backup", "create", "backup", *options)["until_ms"], list(orders.find(sort=[("_id", 1)]))))
    assert [any((site.work / f"backup/base-{base}").glob("*.bson")) for base in (1, 2)] == [True, False]
    site.run("backup", "verify", "backup")
    target = Cluster(site, secured=False)
    for ms, expected in moments:
        target.run("restore", "backup", "--to", moment(ms))
        copy = target.mongo().shop.orders
        assert list(copy.find(sort=[("_id", 1)])) == expected and copy.index_information()["code_1"]["unique"]
        copy.drop()


def capped_collection_goes_on_after_a_later_clock(site: Site) -> None:
    source, target = Node(site, "source", "--test-clock-offset=1h").start(), Node(site, "target").start()
    driver(site, source).shop.create_collection("log", capped=True, size=4096, max=3).insert_many({"_id": -n} for n in range(5))
    source.run("backup", "create", "backup")
    target.run("restore", "backup")
    log = driver(site, target).shop.log
    for number in (5, 6):
        log.insert_one({"_id": -number})
    assert [one["_id"] for one in log.find()] == [-4, -5, -6]
