"""A company's authority signs for the cluster, for its applications, and for programs that have nothing to do with it."""
import json
import subprocess
from typing import Any

import pymongo

from grpc_client import GrpcClient
from nodes_of_test import Node, driver
from site_of_test import PASSWORD, Cluster, Site, wait_until

LONG_UNIT = "Accounts, Payments and Reminders of the Office in K\u00f6ln"
SUBJECTS = {"ca": "CN=CA", "node-localhost": "OU=terrane-node/CN=db1", "client-admin": "OU=terrane-client/CN=admin",
            "wiki": "OU=Wiki/CN=admin", "web": "OU=Web/CN=www", "app": "OU=Apps/CN=billing", "long": f"OU={LONG_UNIT}/CN=billing",
            "db2": "OU=Databases/CN=db2", "db3": "OU=Databases/CN=db3", "db4": "CN=db4", "mail": "CN=mail"}


def issue_certificates(site: Site) -> None:
    folder = site.work / "certs"
    for name, subject in SUBJECTS.items():
        signed = "-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:false -addext subjectAltName=IP:127.0.0.1,DNS:localhost"
        command = f"openssl req -x509 -utf8 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key -out {name}.pem"
        subprocess.run([*command.split(), "-subj", f"/O=Example/{subject}", *(signed.split() if name != "ca" else [])],
                       cwd=folder, check=True, capture_output=True)
        (folder / f"{name}-with-key.pem").write_text((folder / f"{name}.pem").read_text() + (folder / f"{name}.key").read_text())


def found(site: Site, holder: str = "node-localhost", *flags: str) -> Node:
    issue_certificates(site)
    return Node(site, "first", *site.tls(holder), "--admin-password-file", "password", *flags).start()


def as_holder(node: Node, holder: str = "client-admin") -> list[str]:
    return ["--proxy", node.address, *node.site.tls(holder)]


def tls_driver(node: Node, **options: Any) -> Any:
    return driver(node.site, node, tls=True, tlsCAFile=str(node.site.work / "certs/ca.pem"), tlsAllowInvalidHostnames=True, **options)


def healthy_status(node: Node) -> Any:
    def answer() -> Any:
        done = node.site.attempt("status", "--json", *as_holder(node))
        return done.returncode == 0 and json.loads(done.stdout)

    return wait_until(answer, "the cluster is healthy")


def check_cannot_join(first: Node, holder: str) -> None:
    node = Node(first.site, holder, *first.site.tls(holder), "--join", first.address).launch()
    wait_until(lambda: node.process.poll() is not None or " serves at " in node.log(), "the node has joined or ended")
    assert node.process.poll() and "--tls-peers" in node.log(), node.log()[-500:]


def open_no_user_by_their_common_name(site: Site) -> None:
    node = found(site)
    assert site.run("user", "whoami", *as_holder(node)) == "admin, with admin\n"
    site.refused('"CN=admin,OU=Wiki,O=Example", and there is no user', "user", "whoami", *as_holder(node, "wiki"))
    site.refused("there is no user", "count", "hr.pay", *as_holder(node, "wiki"))
    try:
        tls_driver(node, tlsCertificateKeyFile=str(site.work / "certs/wiki-with-key.pem")).hr.pay.find_one()
        raise AssertionError("the wiki has read")
    except pymongo.errors.OperationFailure as error:
        assert "there is no user" in str(error)
    site.run("user", "create", "billing", "--role", "read", "--no-password", *as_holder(node))
    site.refused("there is no user", "user", "whoami", *as_holder(node, "app"))
    assert site.run("user", "whoami", "--user", "admin", *as_holder(node, "web")) == "admin, with admin\n"
    assert healthy_status(node)["open"] == []


def log_in_by_their_subject(site: Site) -> None:
    node = found(site)
    admin = tls_driver(node, username="admin", password=PASSWORD)
    admin.hr.pay.insert_one({"_id": 1})
    for holder in ("app", "long"):
        printed = subprocess.check_output(f"openssl x509 -in certs/{holder}.pem -noout -subject -nameopt RFC2253".split(), cwd=site.work)
        subject = printed.decode().strip().removeprefix("subject=")
        admin["$external"].command("createUser", subject, roles=[{"role": "read", "db": "hr"}])
        for name in (None, subject):
            application = tls_driver(node, tlsCertificateKeyFile=str(site.work / f"certs/{holder}-with-key.pem"),
                                     authMechanism="MONGODB-X509", username=name)
            assert application.hr.pay.find_one() == {"_id": 1}
        assert site.run("user", "whoami", *as_holder(node, holder)) == f"{subject}, with read:hr\n"
        admin["$external"].command("dropUser", subject)
        site.refused("there is no user", "user", "whoami", *as_holder(node, holder))
    site.run("user", "create", "=" * 512, "--role", "read", "--new-password-file", "password", *as_holder(node))
    assert "_id" in site.run("find", "hr.pay", '{"_id": 1}', "--user", "=" * 512, *as_holder(node, ""))


def do_not_join_nodes_with_a_kind(site: Site) -> None:
    check_cannot_join(found(site), "web")


def join_only_their_own_organization(site: Site) -> None:
    first = found(site, "db2")
    check_cannot_join(first, "web")
    Node(site, "second", *site.tls("db3"), "--join", first.address).start()


def need_a_list_without_a_unit(site: Site) -> None:
    first = found(site, "db4", "--tls-auth-clients", "optional")
    check_cannot_join(first, "mail")
    assert GrpcClient(site, first.address).code("ShardDocuments/Get", {}) == "PERMISSION_DENIED"


def are_unbound_only_by_a_restore_of_users(site: Site) -> None:
    node = found(site)
    admin = as_holder(node)
    site.run("settings", "set", "security.certificates", "any", *admin)
    site.run("backup", "create", "backup", *admin)
    site.run("settings", "set", "security.certificates", "bound", *admin)
    site.run("restore", "backup", "--without-users", *admin)
    site.refused("there is no user", "user", "whoami", *as_holder(node, "wiki"))
    assert "security.certificates is now any" in site.attempt("restore", "backup", *admin).stderr
    wait_until(lambda: site.attempt("user", "whoami", *as_holder(node, "wiki")).returncode == 0, "the login is back")


def reach_no_separate_process(site: Site) -> None:
    """Also no follower that has started before the setting, and none that has restarted."""
    issue_certificates(site)
    cluster = Cluster(site, "--shards", "1", "--replicas", "3")
    methods = {"m1": "Metadata/GetRoutes", **{f"s1-{letter}": "ShardDocuments/Get" for letter in "abc"}}

    def refuses(name: str) -> bool:
        return GrpcClient(site, cluster.processes[name]["endpoint"], "web").code(methods[name], {}) == "PERMISSION_DENIED"

    assert all(map(refuses, methods))
    cluster.run("settings", "set", "security.certificates", "any")
    (cluster.directory / "s1-c/bound-certificates").unlink()
    cluster.run("cluster", "restart", "s1-c")
    cluster.run("cluster", "restart", "s1-b")
    assert refuses("s1-b") and not refuses("s1-c")
    cluster.run("settings", "set", "security.certificates", "bound")
    wait_until(lambda: refuses("s1-c"), "the replica has heard of the setting")


def keep_working_after_an_upgrade(site: Site) -> None:
    old = "--test-feature-level=19"
    first = found(site, "node-localhost", old)
    second = Node(site, "second", *site.tls("db2"), "--join", first.address, old).start()
    admin = as_holder(first)
    bind = ["settings", "set", "security.certificates", "bound", *admin]
    healthy_status(first)
    for node in (second, first):
        node.kill()
        node.flags.remove(old)
        node.start()
    gap, = healthy_status(first)["open"]
    assert "terrane settings set security.certificates bound" in gap
    site.refused("upgrade finish", *bind)
    site.refused("upgrade finish", "user", "create", "CN=" + "x" * 64, "--role", "read", "--no-password", *admin)
    wait_until(lambda: site.attempt("upgrade", "finish", *admin).returncode == 0, "the upgrade is finished")
    assert site.run("user", "whoami", *as_holder(first, "wiki")) == "admin, with admin\n"
    assert healthy_status(first)["open"] == [gap]

    site.refused("would lock out the process with the certificate of CN=db2,OU=Databases,O=Example", *bind)
    for node in (second, first):
        node.kill()
        node.flags += ["--tls-peers", "CN=db2, OU=Databases, O=Example"]
        node.start()
    site.run(*bind)
    wait_until(lambda: not healthy_status(first)["open"], "the gap is closed")
    site.refused("there is no user", "user", "whoami", *as_holder(first, "wiki"))
    check_cannot_join(first, "db3")
    assert "admin" in site.run("user", "list", *as_holder(second))
