"""Small changes of large documents are logged as patches. All who read the log get whole documents."""
import concurrent.futures
import copy
import random
from typing import Any

from site_of_test import Cluster, Site

CHANGES = 240


def keep_each_version_through_moves_and_kills(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    db, rng = cluster.mongo().shop, random.Random(1)
    db.carts.create_index("lines.sku")
    cart: dict[str, Any] = {"_id": 1, "n": 0, "lines": [{"sku": n, "note": rng.randbytes(200).hex()} for n in range(500)]}
    db.carts.insert_one(cart)
    cluster.run("backup", "create", "saved")
    stream = db.carts.watch(full_document="required")
    versions = []

    def change() -> None:
        for step in range(CHANGES):
            place = rng.randrange(len(cart["lines"]))
            cart["n"] += 1
            if step % 3 == 0:
                cart["lines"][place]["note"] = "x" * step
                update: dict[str, Any] = {"$set": {f"lines.{place}.note": "x" * step}}
            elif step % 3 == 1:
                cart["lines"].append({"sku": 1000 + step})
                update = {"$push": {"lines": {"sku": 1000 + step}}}
            else:
                cart["lines"].pop()
                update = {"$pop": {"lines": 1}}
            write = db.carts.update_many if step % 5 == 0 else db.carts.update_one
            assert write({"_id": 1}, update | {"$inc": {"n": 1}}).modified_count == 1
            versions.append(copy.deepcopy(cart))

    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        writer = threads.submit(change)
        cluster.move("shop.carts")
        cluster.move("shop.carts")
        writer.result()
    for name, process in cluster.processes.items():
        if process["role"] == "shard":
            cluster.run("cluster", "kill", name)
            cluster.run("cluster", "restart", name)
    for version in versions:
        assert next(stream)["fullDocument"] == version, version["n"]
    cluster.run("backup", "create", "saved")
    cluster.run("restore", "saved", "--only", "shop.carts", "--as", "shop.restored")
    for name in ("carts", "restored"):
        assert list(db[name].find({"lines.sku": 7})) == [cart] and db.command("validate", name)["valid"]
    cluster.run("check")
