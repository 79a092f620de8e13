"""Certificates: which process accepts which, what a failure says, and renewal."""
import shutil
import socket
import ssl

from grpc_client import GrpcClient
from site_of_test import Cluster, Site, free_address, wait_until


def admits_only_fitting_peers(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "3", "--metadata", "3")
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 2000)
    for kind in ("metadata", "shard", "proxy"):
        site.run("certificates", "create", "certs", "--host", "localhost", "--kind", kind)
        files = site.work / "certs" / f"{kind}-localhost"
        cluster.restart_with(kind, f"--tls-certificate={files}.pem", f"--tls-key={files}.key")
    admin = cluster.login("admin")
    wait_until(lambda: site.attempt("status", *admin).returncode == 0, "the cluster is healthy")
    # These use every way between the kinds of processes.
    chunk = next(line for line in site.run("chunk", "list", "shop.orders", *admin).splitlines() if "-inf" in line)
    site.run("chunk", "move", "shop.orders", "--key=-inf", "--to", "s2" if "s1" in chunk else "s1", "--wait", *admin)
    site.run("check", *admin)
    site.run("backup", "create", "backup", *admin)
    assert site.run("count", "shop.orders", *admin).replace(",", "") == "2000\n"

    # A client's certificate opens no method of a shard or a metadata node, even if its user is an administrator.
    of_metadata = ("Metadata/", "Raft", "Collections", "Cluster", "Placement", "Nodes", "NodeHeartbeats", "Users", "Backups")
    for process, services in (("s1-a", ("Shard", "Raft")), ("m1", of_metadata)):
        client = GrpcClient(site, cluster.processes[process]["endpoint"], "client-admin")
        for name in client.methods:
            assert not name.startswith(services) or client.code(name, {}) == "PERMISSION_DENIED", f"{name} at {process}"
    for holder, process, name in (("shard", "s1-a", "ShardDocuments/Get"), ("shard", "m1", "RaftTransport/Send"),
                                  ("shard", "m1", "Metadata/GetRoutes"), ("proxy", "s1-a", "ShardMove/Fence")):
        client = GrpcClient(site, cluster.processes[process]["endpoint"], f"{holder}-localhost")
        assert client.code(name, {}) == "PERMISSION_DENIED", f"{name} by a {holder}"
    site.refused("is no login", "status", "--proxy", cluster.proxy, *site.tls("shard-localhost"))
    site.refused("is for a shard, not for terrane-node", "serve", "--dir", "node", *site.tls("shard-localhost"))


def names_the_cause_when_tls_fails(site: Site) -> None:
    cluster = Cluster(site)
    status = ["status", "--proxy", cluster.proxy]
    site.run("certificates", "create", "foreign")
    site.refused("its certificate is not signed by the CA of", *status, *site.tls(folder="foreign"))
    shutil.copy(site.work / "foreign/client-admin.pem", site.work / "certs/stranger.pem")
    shutil.copy(site.work / "foreign/client-admin.key", site.work / "certs/stranger.key")
    site.refused("it does not accept the certificate", *status, *site.tls("stranger"))
    site.refused("it uses TLS, but this process does not", *status)
    site.refused("wrong user name or password", *status, *site.tls(), "--user", "admin", "--password-file", "certs/ca.pem")
    site.refused("wrong user name or password", *status, *site.tls("client-admin"), "--user", "admin", "--password-file", "certs/ca.pem")
    site.refused("needs a login", *status, *site.tls())

    # The client's clock is wrong.
    site.refused("its certificate expired on", *status, *site.tls(), before=("faketime", "-m", "--exclude-monotonic", "+400 days"))
    site.refused("and the clock of this machine says", *status, *site.tls(), before=("faketime", "-m", "--exclude-monotonic", "-2 days"))

    # Certificates that were made long ago.
    long_ago = ("faketime", "-m", "--exclude-monotonic", "-400 days")
    assert site.attempt("certificates", "create", "old", before=long_ago).returncode == 0
    site.refused("client-admin.pem expired on", *status, *site.tls("client-admin", "old"))
    site.refused("node-localhost.pem expired on", "serve", "--dir", "expired", *site.tls("node-localhost", "old"))
    # The server's clock lags behind that of the client, whose certificate is new.
    ahead = ("faketime", "-m", "--exclude-monotonic", "+2 days")
    assert site.attempt("certificates", "create", "certs", "--client", "early", before=ahead).returncode == 0
    site.refused("the server's clock", *status, *site.tls("client-early"), before=ahead)

    # 127.0.0.2 is this machine too, but the certificate does not name it.
    address = free_address().replace("127.0.0.1", "127.0.0.2")
    site.spawn([str(site.terrane.with_name("terrane-proxy")), "--dir", "misnamed", "--listen", address, "--metadata",
                cluster.processes["m1"]["endpoint"], *site.tls("node-localhost")], "misnamed.log")
    wait_until((site.work / "misnamed/endpoint").exists, "the proxy serves")
    site.refused("not for 127.0.0.2", "status", "--proxy", address, *site.tls())


def serial_at(site: Site, address: str, preamble: bytes = b"") -> str:
    """Of the certificate that a server shows to a new connection."""
    context = ssl.create_default_context(cafile=site.work / "certs/ca.pem")
    context.load_cert_chain(site.work / "certs/node-localhost.pem", site.work / "certs/node-localhost.key")
    context.set_alpn_protocols(["h2"])
    host, port = address.split(":")
    with socket.create_connection((host, int(port))) as plain:
        plain.sendall(preamble)
        with context.wrap_socket(plain, server_hostname=host) as connection:
            return str((connection.getpeercert() or {})["serialNumber"])


def renews_without_restart(site: Site) -> None:
    cluster = Cluster(site)
    cluster.run("collection", "create", "shop.orders")
    application = cluster.mongo("admin")
    application.shop.orders.insert_one({"_id": 1})
    ports = [(process[port], b"") for process in cluster.processes.values() for port in process if port.endswith("endpoint")]
    ports += [(cluster.processes[name]["endpoint"], b"TERRANT\1") for name in ("p1", "s1-a")]  # frames
    [before] = {serial_at(site, *port) for port in ports}
    site.run("certificates", "renew", "certs", "--days", "20")
    wait_until(lambda: before not in {serial_at(site, *port) for port in ports}, "every port has the new certificate")
    wait_until(lambda: "the certificate expires soon" in cluster.log("m1"), "the log has a warning")

    # A new authority. A restarted shard knows only that one, so the others must show their new certificates as clients too.
    site.run("certificates", "create", "next")
    for name in ("node-localhost.key", "node-localhost.pem", "ca.pem"):
        (site.work / "next" / name).replace(site.work / "certs" / name)
    cluster.run("cluster", "restart", "s1-a")
    wait_until(lambda: site.attempt("check", "--dir", "cluster").returncode == 0, "the others reach the shard")
    cluster.move("shop.orders")
    assert application.shop.orders.count_documents({}) == 1

    # A damaged file has no effect.
    good = (site.work / "certs/node-localhost.pem").read_text()
    (site.work / "certs/node-localhost.pem").write_text(good[:100])
    wait_until(lambda: "cannot use the files" in cluster.log("p1"), "the proxy has seen the damage")
    assert site.run("count", "shop.orders", *cluster.login("admin")) == "1\n"
    (site.work / "certs/node-localhost.pem").write_text(good)
    assert cluster.ask("cluster", "stop")["killed"] == 0
