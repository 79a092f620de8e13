"""The names to which the HTTP port answers, and those by which a node calls itself."""
import contextlib
import http.client

import pymongo

from machines import BareMachines
from network_of_test import Network
from nodes_of_test import Node
from site_of_test import Site, free_address, wait_until


def status_of(address: str, host: str, path: str = "/api/Status") -> int:
    with contextlib.closing(http.client.HTTPConnection(address)) as connection:
        method, body = ("POST", "{}") if path.startswith("/api/") else ("GET", None)
        connection.request(method, path, body, {"Host": host, "Content-Type": "application/json"})
        return connection.getresponse().status


def guard_the_console_of_a_container(site: Site) -> None:
    network = Network(site, "db1")
    network.enter()
    site.environment["TERRANE_HTTP_NAMES"] = "*.svc"
    network.start_service("db1", "serve", "--dir", f"{site.work}/db1", "--listen", "0.0.0.0:7420", "--advertise", "db1:7420",
                          "--http-listen", "0.0.0.0:7480", "--insecure")
    address = "db1:7480"
    wait_until(lambda: status_of(address, "db1", "/ready") == 200, "the node is ready")
    for host in ("rebound.example:7480", "db1.rebound.example", "127.0.0.1.example", "nosvc"):
        assert [status_of(address, host, path) for path in ("/api/Status", "/")] == [421, 421], host
    for host in ("localhost:8080", "127.0.0.1:7480", "[::1]", network.addresses["db1"], "DB1.:7480", "terrane.shop.svc"):
        assert status_of(address, host) == 200, host
    for path in ("/healthz", "/ready", "/metrics"):
        assert status_of(address, "balancer.example", path) == 200, path
    site.run("user", "create", "admin", "--role", "admin", "--new-password-file", "password", "--proxy", "db1:7420")
    assert status_of(address, "balancer.example", "/") == 200


def replace_the_address_of_all_interfaces(site: Site) -> None:
    machines = BareMachines(site, 1)
    machines.serve("db1", "--advertise", "db1:7420", "--mongo-replica-set", "rs")
    wait_until(lambda: bool(machines.status().get("proxies")), "the proxy has registered")
    assert [proxy["endpoint"] for proxy in machines.status()["proxies"]] == ["db1:7420"], machines.status()
    admin = pymongo.MongoClient("db1", directConnection=True).admin
    wait_until(lambda: bool(admin.command("hello").get("hosts")), "the set has a member")
    assert admin.command("hello")["hosts"] == ["db1:27017"]


def let_a_reverse_proxy_reach_loopback(site: Site) -> None:
    address = free_address()
    Node(site, "node", "--http-listen", address, "--http-names", "db.example").start()
    for path in ("/api/Status", "/metrics"):
        assert [status_of(address, host, path) for host in ("localhost", "db.example", "rebound.example")] == [200, 200, 421]
    site.refused("--http-names", "serve", "--dir", "wrong", "--listen", free_address(), "--http-listen", free_address(),
                 "--mongo-listen", "off", "--http-names", "http://db.example")
