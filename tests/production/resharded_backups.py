"""An archive goes on through reshardings, and each of its moments can be restored."""
import itertools
import json
import signal
from typing import Any

from archives import contents, moment
from shard_keys import copy_and_hold, switch
from site_of_test import Cluster, Site, wait_until
from spread_of_test import meanwhile

WINDOW = 50


def kinds_of(cluster: Cluster) -> dict[str, Any]:
    listed = (one["collection"] for one in cluster.ask("collection", "list")["collections"])
    return {one["name"]: (json.dumps(one["shard_key"]), one["unsharded"], one["spread"], sorted(index["name"] for index in one["indexes"]))
            for one in listed}


def cover_each_moment(site: Site) -> None:
    """Each write follows the one before, so a moment has the first N of them, in both collections."""
    source = Cluster(site, "--proxies", "2", secured=False)
    shops = [source.mongo(proxy=proxy).shop for proxy in ("p1", "p2")]
    shops[0].t.insert_many({"_id": -n, "k": n % 7} for n in range(1, 200))
    source.run("collection", "create", "shop.log")
    source.run("backup", "create", "backup")
    numbers = itertools.count()

    def write() -> None:
        number = next(numbers)
        shops[0].t.insert_one({"_id": number, "k": number % 7})
        shops[1].log.insert_one({"_id": number})
        if number >= WINDOW:
            shops[number % 2].t.delete_one({"_id": number - WINDOW})

    with meanwhile(write):
        copy_and_hold(source, "reshard", "--shard-key", '{"k": "hashed"}')
        source.run("backup", "create", "backup")
        switch(source)
        switched_ms = int(source.ask("collection", "reshard", "shop.t")["resharding"]["stage_since_ms"])
        wait_until(lambda: source.ask("backup", "create", "backup")["until_ms"] > switched_ms + 200, "the archive has passed the switch")
    source.run("backup", "create", "backup")
    [base] = json.loads(site.run("backup", "list", "backup", "--json"))["bases"]
    site.run("backup", "verify", "backup")

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    shop, keys = target.mongo().shop, set()
    for ms in base["from_ms"], *(switched_ms + shift for shift in (-300, -40, -20, -10, -5, 0, 20, 200)):
        target.run("restore", "backup", "--to", moment(max(ms, base["from_ms"])))
        logged = shop.log.count_documents({})
        present = sorted(one["_id"] for one in shop.t.find({"_id": {"$gte": 0}}))
        possible = [range(max(first, 0), end) for first, end in
                    ((logged - WINDOW - 1, logged), (logged - WINDOW, logged), (logged - WINDOW, logged + 1))]
        assert present in [list(one) for one in possible] and shop.t.count_documents({"_id": {"$lt": 0}}) == 199, (ms, logged, present)
        keys.add(kinds_of(target)["shop.t"][0])
        shop.client.drop_database("shop")
        target.run("settings", "reset", "test.pause_at")  # the archive may have brought it
    assert len(keys) == 2, keys
    target.run("restore", "backup")
    assert contents(target) == contents(source)


def follow_each_kind(site: Site) -> None:
    source = Cluster(site, secured=False)
    shop = source.mongo().shop
    shop.create_collection("names", collation={"locale": "en", "strength": 2})
    names = ["back", "keys", "names", "spread"]
    for name in names:
        shop[name].insert_many({"_id": f"id{n}", "k": n % 5, "j": n, "mail": n} for n in range(100))
    shop.keys.create_index("mail", unique=True)
    source.run("collection", "spread", "shop.back")
    source.run("chunk", "split", "shop.back", "--at", '{"_id": "id5"}')
    source.run("backup", "create", "backup")
    shop.late.insert_one({"_id": "id0"})
    turns = itertools.count(1)

    def change(name: str, *command: str) -> None:
        source.run("collection", command[0], f"shop.{name}", *command[1:])
        turn = next(turns)
        shop[name].delete_one({"_id": f"id{turn}"})
        shop[name].insert_one({"_id": f"ID{turn}", "k": 1, "j": 1, "mail": -turn})
        shop[name].update_one({"_id": f"id{turn + 50}"}, {"$set": {"k": 9, "j": -1}})

    change("back", "unshard")
    change("keys", "reshard", "--shard-key", '{"k": "hashed"}')
    change("keys", "reshard", "--shard-key", '{"j": 1}')
    change("keys", "reshard", "--shard-key", '{"j": 1}', "--redistribute", "--chunks", "3")
    change("late", "reshard", "--shard-key", '{"k": 1}', "--allow-missing-key")
    for name in "names", "spread":
        change(name, "reshard", "--shard-key", '{"j": "hashed"}')
        change(name, "unshard")
    change("spread", "spread")
    assert site.attempt("backup", "create", "backup", "--dir", "cluster").stderr == ""
    site.run("backup", "verify", "backup")

    target = Cluster(site, "--shards", "3", name="target", secured=False)
    target.run("restore", "backup")
    assert contents(target) == contents(source) and kinds_of(target) == kinds_of(source), (kinds_of(target), kinds_of(source))
    target.run("check")
    before = contents(source)
    shop.keys.delete_many({"k": 1})
    restored = site.attempt("restore", "backup", "--only", "shop.keys", "--replace", "--dir", "cluster")
    assert restored.returncode == 0 and "dropped" not in restored.stdout + restored.stderr, restored
    assert contents(source) == before and kinds_of(source)["shop.keys"] == kinds_of(target)["shop.keys"]
    shop.keys.insert_one({"j": 0})


def resume_within_a_resharding(site: Site) -> None:
    source = Cluster(site, secured=False)
    orders = source.mongo().shop.t
    orders.insert_many({"_id": n, "k": n % 7} for n in range(100))
    source.run("backup", "create", "backup")
    source.run("collection", "reshard", "shop.t", "--shard-key", '{"k": "hashed"}')
    orders.delete_one({"_id": 2})
    source.run("backup", "create", "backup")

    target = Cluster(site, name="target", secured=False)
    target.run("settings", "set", "test.pause_at", "catching_up")
    first = site.spawn([str(site.terrane), "restore", "backup", "--dir", "target"], "restore.log")
    wait_until(lambda: "CATCHING_UP" in site.attempt("collection", "reshard", "shop.t", "--json", "--dir", "target").stdout, "it reshards")
    first.send_signal(signal.SIGKILL)
    target.run("settings", "reset", "test.pause_at")
    wait_until(lambda: "DONE" in target.run("collection", "reshard", "shop.t", "--json"), "the resharding has ended alone")
    site.refused("closed", "insert", "shop.t", '{"k": 1}', "--dir", "target")
    target.run("restore", "backup", "--resume")
    assert contents(target) == contents(source)
    target.run("insert", "shop.t", '{"k": 1}')
