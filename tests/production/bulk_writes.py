"""A write does the same alone, in a bulk and in a transaction, and needs few requests however many chunks there are."""
import os
import re
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from monitoring import fetch
from pymongo import UpdateOne
from rights import expect_code
from site_of_test import SOURCE, Cluster, Site, outside_program


def agree_with_mongodb_in_every_form(site: Site) -> None:
    subprocess.run([sys.executable, "-B", SOURCE / "tests/compare/compare.py", "--terrane", site.terrane, "--writes", "--commands=400"],
                   env=os.environ | {"PATH": f"{outside_program('TERRANE_MONGODB')}:{os.environ['PATH']}"}, check=True)


def need_few_requests_for_many_chunks(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"k": "hashed"}', "--chunks", "128")
    orders = cluster.mongo().shop.orders
    shard = next(process for process in cluster.processes.values() if process["role"] == "shard")

    def requests() -> int:
        page = fetch(f"http://{shard['http_endpoint']}/metrics")
        return int(re.findall(r"^terrane_shard_writes_total\S* (\d+)", page, re.M)[0])

    writes: dict[str, Callable[[], Any]] = {
        "insertMany": lambda: len(orders.insert_many(({"_id": n, "k": n} for n in range(1000)), ordered=False).inserted_ids),
        "updateMany": lambda: orders.update_many({}, {"$inc": {"n": 1}}).modified_count,
        "bulkWrite": lambda: orders.bulk_write([UpdateOne({"k": n, "_id": n}, {"$inc": {"n": 1}}) for n in range(1000)],
                                               ordered=False).modified_count,
        "deleteMany": lambda: orders.delete_many({"n": 2}).deleted_count}
    for name, write in writes.items():
        before = requests()
        assert write() == 1000, name
        sent = requests() - before
        print(f"{name}: {sent} requests")
        assert 1 <= sent <= 4, name


def find_a_duplicate_between_ranges_in_a_transaction(site: Site) -> None:
    users = Cluster(site, "--shards", "1", secured=False).mongo().shop.users
    users.create_index("email", unique=True)
    users.insert_many({"_id": n, "email": n} for n in range(9))
    with users.database.client.start_session() as session:
        session.start_transaction()
        expect_code(11000, lambda: users.update_many({"_id": {"$in": [1, 5]}}, {"$set": {"email": "x"}}, session=session))
