"""A small change of a large document stays small in the log of a shard that follows its chunk."""
import os
import re

from monitoring import fetch
from site_of_test import Cluster, Site, wait_until

DOCUMENTS = 5
DOCUMENT_BYTES = 500_000
UPDATES = 40


def logged_bytes(cluster: Cluster, process: str) -> float:
    page = fetch(f"http://{cluster.processes[process]['http_endpoint']}/metrics")
    return sum(map(float, re.findall(r"^terrane_raft_log_written_bytes_total\S* (\S+)$", page, re.M)))


def follow_by_patches(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    pages = cluster.mongo().shop.pages
    pages.insert_many({"_id": number, "views": 0, "text": os.urandom(DOCUMENT_BYTES)} for number in range(DOCUMENTS))

    def owner() -> str:
        return str(cluster.ask("chunk", "list", "shop.pages")["chunks"][0]["chunk"]["shard"])

    first = owner()
    started = cluster.ask("chunk", "move", "shop.pages", "--key", '{"_id": 0}', "--to", "s2" if first == "s1" else "s1",
                          "--reversible", "1h")
    move = str(started["migration"]["id"])
    wait_until(lambda: str(cluster.ask("move", "show", move)["migration"]["stage"]) == "REVERSIBLE", "the window is open")
    before = logged_bytes(cluster, f"{first}-a")
    for number in range(UPDATES):
        pages.update_one({"_id": number % DOCUMENTS}, {"$inc": {"views": 1}})
    cluster.run("move", "rollback", move)
    wait_until(lambda: owner() == first, "the chunk is back")
    assert [page["views"] for page in pages.find({}, {"views": 1})] == [UPDATES // DOCUMENTS] * DOCUMENTS
    assert logged_bytes(cluster, f"{first}-a") - before < UPDATES * DOCUMENT_BYTES / 20
    cluster.run("verify", "shop.pages")
