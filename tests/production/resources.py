"""A node gives disk space back, and stays within its memory."""
import contextlib
import os
import re
import shutil
import time
from pathlib import Path
from typing import Any

from pymongo.errors import OperationFailure

from nodes_of_test import Node, Writer, driver
from site_of_test import Site, need_namespaces, wait_until

OUT_OF_DISK = 14031


def after_mount(script: str) -> tuple[str, ...]:
    """For a process that alone sees what the script mounts."""
    need_namespaces()
    return ("unshare", "--mount", "sh", "-ec", script + '; exec "$@"', "sh")


def fill(collection: Any, megabytes: int) -> None:
    for _ in range(megabytes):
        collection.insert_many({"n": number, "pad": os.urandom(10_000)} for number in range(100))


def takes_writes_again_after_deletes_on_a_full_disk(site: Site) -> None:
    node = Node(site, "n")
    node.directory.mkdir()
    orders = driver(site, node.start(after_mount("mount -t tmpfs -o size=600m small n"))).shop.orders

    def takes(megabytes: int) -> bool:
        try:
            fill(orders, megabytes)
        except OperationFailure as error:
            assert error.details.get("writeErrors", [error.details])[0]["code"] == OUT_OF_DISK
            return False
        return True

    # The kept changes yield first, so the documents get more than half of the disk.
    wait_until(lambda: not takes(600) and orders.estimated_document_count() > 33_000, "documents fill the disk")
    for deleted, room in (({"n": {"$lt": 50}}, 50), ({}, 120)):
        assert not takes(600)
        orders.delete_many(deleted)
        began = time.monotonic()
        goal = orders.estimated_document_count() + 100 * room
        wait_until(lambda: takes(5) and orders.estimated_document_count() >= goal, "writes are accepted again")
        print(f"after deleting {deleted}, the node has taken {room} MB within {time.monotonic() - began:.0f} s")
    node.run("check")


def fails_an_index_build_on_a_full_disk(site: Site) -> None:
    node = Node(site, "n")
    node.directory.mkdir()
    orders = driver(site, node.start(after_mount("mount -t tmpfs -o size=800m small n"))).shop.orders
    disk = Path(f"/proc/{node.process.pid}/root{node.directory}")
    [segments] = disk.glob("**/store/segments")
    # Each entry has the _id of its document, so these 2 MB need an index of at least 75 MB.
    orders.insert_many(({"_id": os.urandom(500), "tags": list(range(150))} for _ in range(1000)), ordered=False)
    usage = shutil.disk_usage(disk)
    # A build leaves the reserve, here a quarter of the disk, and a quarter more. It gets room for its first files.
    free = usage.total * 5 // 16 + 60_000_000
    with (disk / "ballast").open("wb") as ballast:
        os.posix_fallocate(ballast.fileno(), 0, usage.free - free)
    writer = Writer(site, [node])
    writer.await_progress()

    create = ("index", "create", "shop.orders", '{"tags": 1}')
    site.refused("disk", *create, "--proxy", node.address)
    [index] = (info["index"] for info in node.ask("index", "list", "shop.orders")["indexes"])
    assert index["state"] == "FAILED" and "disk" in index["problem"], index
    wait_until(lambda: not any(segments.iterdir()), "the files of the build are gone")
    wait_until(lambda: shutil.disk_usage(disk).free > free - 10_000_000, "their space is free")
    writer.await_progress()

    (disk / "ballast").unlink()
    node.run("index", "drop", "shop.orders", "tags_1")
    node.run(*create)
    assert len(list(orders.find({"tags": 149}, hint="tags_1"))) == 1000
    writer.finish(site, [node])
    node.run("verify", "shop.orders")


def gives_space_back_while_idle(site: Site) -> None:
    node = Node(site, "n", "--keep-changes", "2s", "--cache", "16MiB").start()
    shop = driver(site, node).shop

    def megabytes() -> float:
        total = 0
        for file in node.directory.rglob("*.sst"):
            with contextlib.suppress(FileNotFoundError):
                total += file.stat().st_size
        return total / 1e6

    fill(shop.emptied, 30)
    fill(shop.dropped, 30)
    assert megabytes() > 50
    shop.emptied.delete_many({})
    shop.dropped.drop()
    wait_until(lambda: megabytes() < 8, "the files have shrunk")

    # A tenth is too little for the node to begin by itself.
    shop.kept.create_index("n")
    fill(shop.kept, 20)
    assert "1 replica" in node.run("collection", "compact")
    shop.kept.delete_many({"n": {"$lt": 10}})
    before = shop.command("collStats", "kept")
    assert before["storageSize"] > 19e6 > before["size"] and before["totalIndexSize"] > 0
    assert shop.command("compact", "kept")["bytesFreed"] > 1.5e6
    assert 17e6 < shop.command("dbStats")["storageSize"] < 19e6
    node.kill()
    node.start().run("check")
    assert shop.kept.count_documents({"n": {"$gte": 0}}) == 1800


def budgets_follow_the_memory_limit(site: Site) -> None:
    limit = 512 << 20
    node = Node(site, "n").start(after_mount(
        f"mount -t tmpfs limits /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory; echo {limit} |"
        "tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes"))
    orders = driver(site, node).shop.orders
    fill(orders, 40)
    cursors, refused = [], 0
    for _ in range(14):
        try:
            cursors.append(orders.aggregate([{"$set": {"m": "$n"}}, {"$sort": {"m": 1}}], allowDiskUse=False))
        except OperationFailure as error:
            assert "max-pipeline-bytes" in str(error), error
            refused += 1
    peak = int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[0]) << 10
    print(f"{len(cursors)} sorts are open, {refused} refused; at most {peak >> 20} MiB were resident")
    assert cursors and refused and peak < limit
