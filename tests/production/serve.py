"""terrane serve with TLS and users."""
import json
import shutil
import subprocess

from grpc_client import GrpcClient
from site_of_test import Site, free_address, wait_until


def start_node(site: Site, name: str, address: str, *flags: str) -> "subprocess.Popen[bytes]":
    node = site.spawn([str(site.terrane), "serve", "--dir", name, "--listen", address, "--mongo-listen", "off", "--http-listen", "off",
                       *site.tls("node-localhost"), *flags], f"{name}.log")
    wait_until(lambda: (site.work / name / "endpoint").exists() or node.poll() is not None, f"{name} serves")
    assert node.poll() is None
    return node


def stays_on_loopback_without_tls_and_users(site: Site) -> None:
    # The address belongs to no machine, so nothing would listen there even if the check failed.
    wide = "192.0.2.1:7420"
    site.refused("without TLS (terrane certificates create", "serve", "--dir", "n", "--listen", wide, "--admin-password-file", "password")
    for port in ("--listen", "--mongo-listen", "--http-listen"):
        site.refused("without users (--admin-password-file FILE)", "serve", "--dir", "n", port, wide, *site.tls("node-localhost"))
    site.refused("cannot listen on", "serve", "--dir", "n", "--listen", wide, "--insecure")
    site.refused("cannot read the password", "serve", "--dir", "n", "--admin-password-file", "missing")
    assert not (site.work / "n/node").exists()

    address = free_address()
    node = start_node(site, "n", address, "--admin-password-file", "password")
    site.refused("needs a login", "status", "--proxy", address, *site.tls())
    # The shard and the metadata node have the same address as the proxy.
    for holder in ("", "client-admin"):
        client = GrpcClient(site, address, holder)
        for name in client.methods:
            assert not name.startswith(("Shard", "Raft", "Metadata/")) or client.code(name, {}) == "PERMISSION_DENIED", name
    for claim in ("terrane-node", "terrane-passed-on"):
        client = GrpcClient(site, address)
        client.metadata = [(claim, "1")]
        assert client.code("Users/List", {}) in ("UNAUTHENTICATED", "PERMISSION_DENIED"), claim

    # The file is needed only once.
    node.terminate()
    assert node.wait() == 0
    (site.work / "password").unlink()
    start_node(site, "n", address, "--admin-password-file", "password")
    assert site.run("user", "whoami", "--proxy", address, *site.tls(), "--user", "admin") == "admin, with admin\n"


def nodes_join_and_recover(site: Site) -> None:
    first = free_address()
    start_node(site, "n1", first, "--admin-password-file", "password")
    admin = ["--proxy", first, *site.tls(), "--user", "admin"]
    others = [start_node(site, name, free_address(), "--join", first) for name in ("n2", "n3")]

    def has_three_voters() -> bool:
        status = json.loads(site.attempt("status", "--json", *admin).stdout or "{}")
        groups = [status.get("metadata", []), *(shard["replicas"] for shard in status.get("shards", []))]
        return all(len(group) == 3 and not any(member["learner"] for member in group) for group in groups) and not status["problems"]

    wait_until(has_three_voters, "three nodes vote")
    site.run("collection", "create", "shop.orders", *admin)
    site.run("insert", "shop.orders", '{"_id": 1}', *admin)
    # Any node passes calls on to the leader, but only for users.
    second = (site.work / "n2/endpoint").read_text().strip()
    assert "admin" in site.run("user", "list", "--proxy", second, *site.tls("client-admin"))
    site.refused("needs a login", "user", "list", "--proxy", second, *site.tls())

    for node, name in zip(others, ("n2", "n3")):
        node.kill()
        node.wait()
        shutil.rmtree(site.work / name)
    for group in (["metadata", "recover"], ["shard", "recover", "s1"]):
        wait_until(lambda: "--from is missing" in site.attempt(*group, *admin, *site.tls("node-localhost")[2:]).stderr, "no node leads")
        print(site.run(*group, "--from", "1", "--yes", *admin, *site.tls("node-localhost")[2:]))
        wait_until(lambda: site.attempt("user", "whoami", *admin).returncode == 0, "the node has started again")
    assert site.run("count", "shop.orders", *admin) == "1\n"
    for name, lost in (("n4", "2"), ("n5", "3")):
        start_node(site, name, free_address(), "--join", first, "--replace", lost)
    wait_until(has_three_voters, "three nodes vote again")
    site.run("check", *admin)
