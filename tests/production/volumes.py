"""Nodes on volumes that are small, or have no hard links."""
import concurrent.futures
import os
import shutil
import subprocess
import sys
from typing import Any

from pymongo.errors import OperationFailure

from nodes_of_test import Node, driver
from resources import OUT_OF_DISK
from site_of_test import SOURCE, Cluster, Site, need_namespaces, wait_until

sys.path.append(str(SOURCE / "tests/support"))
from machine_faults import use_own_mounts  # noqa: E402

# As exFAT does. RocksDB itself does not take this error for missing support.
NO_LINKS = """#include <errno.h>
int link(const char* from, const char* to) { errno = EPERM; return -1; }
int linkat(int here, const char* from, int there, const char* to, int flags) { errno = EPERM; return -1; }
"""


def nodes_on_disks(site: Site, megabytes: list[int], *flags: str) -> list[Node]:
    need_namespaces()
    use_own_mounts()
    nodes: list[Node] = []
    for size in megabytes:
        node = Node(site, f"n{len(nodes) + 1}", *flags, *(["--join", nodes[0].address] if nodes else []))
        node.directory.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}m", "small", node.directory], check=True)
        site.ends.callback(subprocess.check_call, ["umount", "--lazy", node.directory])
        nodes.append(node.start())
    if len(nodes) == 3:
        nodes[0].await_voters(3)
    return nodes


def is_taken(collection: Any, documents: Any) -> bool:
    try:
        collection.insert_many(documents)
    except OperationFailure as error:
        assert error.details.get("writeErrors", [error.details])[0]["code"] == OUT_OF_DISK, error.details
        return False
    return True


def takes_a_megabyte(collection: Any) -> bool:
    return is_taken(collection, ({"key": os.urandom(400), "tags": [os.urandom(50) for _ in range(4)], "pad": os.urandom(4400)}
                                 for _ in range(200)))


def fill_up(collection: Any) -> None:
    def write(_: int) -> None:
        refusals = 0
        while refusals < 20:
            refusals += not takes_a_megabyte(collection)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(write, range(4)))


def all_run(nodes: list[Node]) -> bool:
    return all(node.process.poll() is None for node in nodes)


def nodes_outlast_full_disks(site: Site, *flags: str) -> None:
    nodes = nodes_on_disks(site, [200] * 3, *flags)
    assert all(("raises disk-reserve" in node.log()) == bool(flags) for node in nodes)
    shop = driver(site, *nodes).shop
    for field in "key", "tags":
        shop.orders.create_index(field)
    assert all(takes_a_megabyte(shop.dropped) for _ in range(15))
    fill_up(shop.orders)
    stored = shop.orders.count_documents({})
    assert all_run(nodes) and stored > 4000
    for node in nodes:
        node.kill()
    for node in nodes:
        node.launch()
    wait_until(lambda: nodes[0].status() and nodes[0].status()["shards"][0].get("leader_endpoint"), "the shard has a leader")
    assert shop.orders.count_documents({}) == stored
    fill_up(shop.orders)
    shop.dropped.drop()
    assert shop.orders.delete_many({}).deleted_count >= stored
    wait_until(lambda: takes_a_megabyte(shop.orders) and shop.orders.estimated_document_count() >= 2000, "writes are back")
    assert all_run(nodes)


def nodes_raise_a_reserve_that_cannot_work(site: Site) -> None:
    nodes_outlast_full_disks(site, "--disk-reserve", "6MiB")


def deletes_free_a_disk_that_indexes_have_filled(site: Site) -> None:
    [node] = nodes_on_disks(site, [200])
    orders = driver(site, node).shop.orders
    orders.create_index("tags")

    def takes() -> bool:
        # Each entry has the _id of its document. So the index takes twenty times more than the log, also for a delete.
        return is_taken(orders, ({"_id": os.urandom(500), "tags": list(range(20))} for _ in range(200)))

    while takes():
        pass
    assert orders.delete_many({}).deleted_count > 5000
    wait_until(lambda: takes() and orders.estimated_document_count() >= 2000, "writes are back")


def followers_outlast_their_smaller_disks(site: Site) -> None:
    first, second, small = nodes = nodes_on_disks(site, [1000, 1000, 100])
    small.run("node", "maintain", small.address, "--wait")  # so that it does not lead
    orders = driver(site, first).shop.orders

    def says(kind: str, *words: str) -> bool:
        return any(all(word in line for word in words) for line in first.status().get(kind, []))

    # The others go on without it.
    assert all(takes_a_megabyte(orders) for _ in range(110))
    wait_until(lambda: says("warnings", "% full", small.address), "the fullest voter counts")
    wait_until(lambda: says("problems", "takes no changes", small.address), "the follower waits for room")

    # Now the only majority has a full disk, so nothing may get into the log before the deletes.
    with (second.directory / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(second.directory).free - 200_000_000)
    wait_until(lambda: not takes_a_megabyte(orders), "writes are refused")
    assert orders.delete_one({}).deleted_count == 1

    (second.directory / "ballast").unlink()
    subprocess.run(["mount", "-o", "remount,size=1000m", small.directory], check=True)
    wait_until(lambda: takes_a_megabyte(orders), "writes are back")
    first.await_voters(3)
    assert all_run(nodes)
    first.run("check")


def work_without_hard_links(site: Site) -> None:
    library = site.work / "links.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-x", "c", "-o", library, "-"], input=NO_LINKS, text=True, check=True)
    site.environment |= {"LD_PRELOAD": str(library),
                         "ASAN_OPTIONS": site.environment.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}
    cluster = Cluster(site, "--shards", "2", "--replicas", "1", "--metadata", "1", secured=False)
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"_id": 1}')
    cluster.fill("shop.orders", 20_000)
    cluster.run("index", "create", "shop.orders", '{"n": 1}')
    cluster.move("shop.orders")
    cluster.run("backup", "create", "archive")

    first = Node(site, "n1", "--keep-log-bytes", "1").start()
    first.run("restore", "archive")
    # The log no longer has its beginning, so each new replica needs a whole copy.
    filler = driver(site, first).shop.filler
    oldest = min(first.directory.glob("s1/data/raft/log/segment-*"))
    wait_until(lambda: filler.insert_one({"pad": "x" * 1_000_000}) and not oldest.exists(), "the log is cut")
    others = [Node(site, name, "--join", first.address).start() for name in ("n2", "n3")]
    first.await_voters(3)
    assert all(any(node.directory.glob("**/store/db-2")) for node in others)
    first.kill()
    assert len(list(driver(site, *others).shop.orders.find({"n": 7}, hint="n_1"))) == 20
