"""A collection that is spread over three shards, beside an unsharded one."""
import re
import threading
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

from site_of_test import Cluster, Site

IDS = 300


def three_parts(site: Site, *unique: str, replicas: int = 1) -> tuple[Cluster, Any]:
    """app.t has a third of the ids on each shard. app.plain has the same indexes, and stays unsharded."""
    cluster = Cluster(site, "--shards", "3", "--proxies", "2", "--replicas", str(replicas), secured=False)
    cluster.run("balancer", "off")
    app = cluster.mongo().app
    for collection in app.t, app.plain:
        collection.create_index([("state", 1), ("at", 1)])
        for field in unique:
            collection.create_index(field, unique=True, sparse=True)
    cluster.run("collection", "spread", "app.t")
    for part in 1, 2:
        cluster.run("chunk", "split", "app.t", "--at", f'{{"_id": {IDS * part // 3}}}')
    for part, listed in enumerate(cluster.ask("chunk", "list", "app.t")["chunks"]):
        if listed["chunk"]["shard"] != f"s{part + 1}":
            cluster.run("chunk", "move", "app.t", "--key", f'{{"_id": {IDS * part // 3}}}', "--to", f"s{part + 1}", "--wait")
    return cluster, app


def growth_of(cluster: Cluster, metric: str, work: Callable[[], Any]) -> list[float]:
    """For each process of a shard: how much the counter grows during the work."""
    def count() -> list[float]:
        fetch = urllib.request.build_opener(urllib.request.ProxyHandler({})).open
        pages = (fetch(f"http://{one['http_endpoint']}/metrics").read().decode() for one in cluster.processes.values()
                 if one["role"] == "shard")
        return [sum(map(float, re.findall(rf"^{metric}\S* (\S+)", page, re.M))) for page in pages]

    before = count()
    work()
    return [now - earlier for now, earlier in zip(count(), before)]


def syncs_of(cluster: Cluster, work: Callable[[], Any]) -> float:
    return sum(growth_of(cluster, "terrane_raft_log_syncs_total", work))


@contextmanager
def meanwhile(*steps: Callable[[], Any]) -> Iterator[None]:
    """Repeats each step on a thread of its own."""
    ended = threading.Event()

    def repeat(step: Callable[[], Any]) -> None:
        while not ended.is_set():
            step()

    with ThreadPoolExecutor(len(steps)) as pool:
        running = [pool.submit(repeat, step) for step in steps]
        try:
            yield
        finally:
            ended.set()
        for one in running:
            one.result()
