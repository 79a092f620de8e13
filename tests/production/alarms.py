"""Metrics and `status` show an outage, and advise only what the cluster will do."""
import re
from collections.abc import Callable

import pymongo.errors

from monitoring import fetch
from nodes_of_test import Node
from site_of_test import Cluster, Site, wait_until


def metric_of(cluster: Cluster, process: str, name: str) -> float:
    page = fetch(f"http://{cluster.processes[process]['http_endpoint']}/metrics")
    value, = re.findall(rf"^{name} (\S+)$", page, re.M)
    return float(value)


def metrics_count_an_outage(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    cluster.run("balancer", "off")
    cluster.restart_with("proxy", "--default-deadline=1s")
    cluster.run("collection", "create", "shop.orders")
    orders = cluster.mongo(retryWrites=False, retryReads=False).shop.orders
    orders.insert_many({"_id": number} for number in range(100))

    def failures_of(*requests: Callable[[], object]) -> float:
        before = metric_of(cluster, "p1", "terrane_proxy_failed_requests_total")
        for request in requests:
            try:
                request()
            except pymongo.errors.PyMongoError:
                continue
            raise AssertionError("a request has not failed")
        return metric_of(cluster, "p1", "terrane_proxy_failed_requests_total") - before

    assert failures_of(lambda: orders.insert_one({"_id": 1}), lambda: orders.find_one({"$wrong": 1})) == 0
    assert metric_of(cluster, "m1", "terrane_cluster_unavailable_chunks") == 0
    chunks = [one["chunk"]["shard"] for one in cluster.ask("chunk", "list", "shop.orders")["chunks"]].count("s2")
    cluster.run("cluster", "kill", "s2-a")
    wait_until(lambda: metric_of(cluster, "m1", "terrane_cluster_unavailable_chunks") == chunks > 0, "the chunks count")
    assert failures_of(lambda: list(orders.find()), lambda: orders.insert_many({} for _ in range(100))) == 2
    cluster.run("cluster", "restart", "s2-a")
    wait_until(lambda: metric_of(cluster, "m1", "terrane_cluster_unavailable_chunks") == 0, "the chunks are back")


def lost_region_is_one_problem(site: Site) -> None:
    first = Node(site, "n1", "--region", "eu").start()
    nodes = [first, *(Node(site, f"n{number}", "--join", first.address, "--region", region).start()
                      for number, region in enumerate(["us", "ap", "eu", "us", "ap"], 2))]
    first.await_voters(3, 3)
    first.run("collection", "create", "shop.orders")
    for node in nodes[1::3]:
        node.kill()

    def advice() -> list[str]:
        problems: list[str] = first.status().get("problems", [])
        return problems if "terrane node retire" in str(problems) else []

    problem, = wait_until(advice, "status gives the region up")
    assert problem.startswith("the region us does not answer: its 2 nodes") and "the metadata service and 2 shards" in problem, problem
    assert "replaces" not in problem and problem.endswith("new nodes (terrane serve --join), then: terrane node retire 2 5"), problem
