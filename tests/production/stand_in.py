"""terrane-mongod, started and stopped as tools do with mongod."""
import contextlib
import datetime
import json
import os
import signal
import socket
import subprocess
from pathlib import Path
from typing import Any

import pymongo
from pymongo.errors import ConnectionFailure, OperationFailure

from site_of_test import PASSWORD, Cluster, Site, free_address, wait_until

READY = "Waiting for connections"
PRIMARY = "Transition to primary complete; database writes are now permitted"
ROOT = {"MONGO_INITDB_ROOT_USERNAME": "root", "MONGO_INITDB_ROOT_PASSWORD": PASSWORD}
LOGIN = {"username": "root", "password": PASSWORD}


def code_of(database: Any, *command: Any, **fields: Any) -> int:
    """0: it has succeeded."""
    try:
        database.command(*command, **fields)
    except OperationFailure as error:
        return int(error.code)
    return 0


def log_of(file: Path) -> list[Any]:
    return [json.loads(line) for line in file.read_text().split("\n")[:-1]]


class Mongod:
    def __init__(self, site: Site, name: str = "db") -> None:
        self.site = site
        self.directory = site.work / name
        self.directory.mkdir()
        self.log = site.work / f"{name}.log"
        self.port = int(free_address().split(":")[1])
        self.host = f"localhost:{self.port}"
        self.command = [str(site.terrane.with_name("terrane-mongod")), "--dbpath", name, f"--port={self.port}"]

    def attempt(self, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*self.command, *words], capture_output=True, text=True, cwd=self.site.work, timeout=90,
                              env={**self.site.environment, **variables}, check=False)

    def refuses(self, code: int, cause: str, *words: str, **variables: str) -> None:
        done = self.attempt(*words, **variables)
        assert done.returncode == code and cause in done.stderr and READY not in done.stdout, done

    def start(self, *words: str, **variables: str) -> "Mongod":
        self.log.unlink(missing_ok=True)
        self.process = self.site.spawn([*self.command, *words], self.log.name, **variables)
        wait_until(lambda: self.has_logged(READY), "it is ready")
        return self

    def has_logged(self, message: str) -> bool:
        assert self.process.poll() is None
        return any(line["msg"] == message for line in log_of(self.log))

    def client(self, **options: Any) -> Any:
        # It is not closed, because that would wait for a server that has stopped.
        return pymongo.MongoClient(self.host, directConnection="replicaSet" not in options, **options)

    def stop(self, **login: Any) -> None:
        with contextlib.suppress(ConnectionFailure):
            self.client(**login).admin.command("shutdown", force=True, timeoutSecs=1)
        assert self.process.wait(60) == 0


def writes_as_a_standalone(site: Site) -> None:
    shop = Mongod(site).start().client().shop
    assert shop.command("insert", "c", documents=[{}], writeConcern={"w": 2}, check=False).get("code") == 2
    upsert = {"q": {"_id": 1}, "u": {"$set": {"$price": 5}}, "upsert": True}
    assert shop.command("update", "c", updates=[upsert], writeConcern={"w": "majority"})["n"] == 1
    assert list(shop.c.find()) == [{"_id": 1, "$price": 5}]
    assert "$price" in shop.command("update", "c", updates=[upsert])["writeErrors"][0]["errmsg"]


def runs_from_a_configuration_file(site: Site) -> None:
    server = Mongod(site)
    assert server.attempt("--version").stdout.startswith("db version v8.0.")
    (site.work / "mongod.conf").write_text(
        "\ufeff# as Windows saves it\r\nnet:\r\n  port: 1\r\n  bindIp: localhost, 127.0.0.2\r\nstorage.journal.enabled: true\r\n"
        "security:\r\nsystemLog: {destination: file, path: db.log}\r\noperationProfiling: {mode: all}\r\n"
        "processManagement: {fork: true, pidFilePath: db.pid}\r\nsetParameter: {cursorTimeoutMillis: 70000}\r\n", encoding="utf-8")
    site.ends.callback(server.attempt, "--shutdown")
    started = server.attempt("-f", "mongod.conf")
    pid = int((site.work / "db.pid").read_text())
    assert started.returncode == 0 and f"forked process: {pid}" in started.stdout, started
    assert [line["attr"]["port"] for line in log_of(server.log) if line["id"] == 23016] == [server.port]
    socket.create_connection(("127.0.0.2", server.port)).close()
    client = server.client()
    client.shop.orders.insert_one({})
    assert client.shop.system.profile.find_one()["op"] == "insert"
    assert not {"msg", "setName"} & client.admin.command("hello").keys()
    assert code_of(client.admin, "replSetInitiate") == 76 and code_of(client.shop, "shutdown") == 13
    assert client.admin.command("getParameter", cursorTimeoutMillis=1)["cursorTimeoutMillis"] == 70000
    assert [client.admin.command("setParameter", syncdelay=seconds)["was"] for seconds in (0.5, 30)] == [60, 0.5]
    options = client.admin.command("getCmdLineOpts")
    assert options["argv"] == [*server.command, "-f", "mongod.conf"] and options["parsed"]["net"]["port"] == server.port
    assert site.run("count", "shop.orders", "--dir", "db").strip() == "1"

    other = Mongod(site, "other").start("--storageEngine", "ephemeralForTest", "--noauth", "--setParameter", "ttlMonitorSleepSecs=1")
    assert other.client().shop.orders.count_documents({}) == 0
    other.stop()
    other.command[-1] = server.command[-1]
    other.refuses(48, "Address already in use")
    server.refuses(100, "another server", "-f", "mongod.conf")
    server.log.rename(site.work / "rotated")
    os.kill(pid, signal.SIGUSR1)
    wait_until(server.log.exists, "the log begins again")
    assert [code_of(client.admin, "logRotate") for _ in range(5)] == [0] * 5
    assert [server.attempt("--shutdown").returncode for _ in range(2)] == [0, 1]

    (site.work / "old.conf").write_text("fork = true\nlogpath=db.log  # the older format\nauth = false\n")
    assert server.attempt("--config", "old.conf").returncode == 0
    assert log_of(server.log)[0]["msg"] == "starting" and len(list(site.work.glob("db.log.2*"))) == 6
    assert server.client().shop.orders.count_documents({}) == 1


def refuses_what_it_cannot_obey(site: Site) -> None:
    server = Mongod(site)
    for cause, words in {"--enableEncryption": "--enableEncryption", "revocation": "--sslCRLFile crl", "--shardsvr": "--shardsvr",
                         "no option --atuh": "--atuh", "preferTLS": "--tlsMode preferTLS", "need --tlsMode": "--tlsCAFile ca",
                         "inMemory": "--storageEngine inMemory", "twice": "--auth --noauth", "--keyFile": "--keyFile missing",
                         "contradicts": "--keyFile password --noauth", "TLS1_2": "--tlsDisabledProtocols TLS1_2",
                         "needs a value": "--logpath --auth", "whole number": "--maxConns many", "expected 1 to": "--maxConns 0",
                         "PLAIN": "--setParameter authenticationMechanisms=PLAIN", "missing.conf": "-f missing.conf"}.items():
        server.refuses(2, cause, *words.split())
    for cause, text in {"security.ldap": "security: {ldap: {servers: x}}", "only enabled": "security: {authorization: yes}",
                        "twice": "security: {authorization: enabled}\nsecurity: {authorization: disabled}",
                        "no option authorization": "security:\nauthorization: enabled", "line 2": "net:\n  port: 1: 2",
                        "must be a section": "security:\n  authorization:enabled", "net.net": "net: &loop {net: *loop}",
                        "auditLog": "net:\n---\nauditLog: {destination: file}"}.items():
        (site.work / "wrong.conf").write_text(text)
        server.refuses(2, cause, "-f", "wrong.conf")
    (site.work / "old.conf").write_text("noauth = false\n")
    assert 'authorization: "enabled"' in server.attempt("-f", "old.conf", "--outputConfig").stdout
    server.refuses(2, "USERNAME is missing", MONGO_INITDB_ROOT_PASSWORD=PASSWORD)
    server.refuses(2, "both", **ROOT, MONGO_INITDB_ROOT_PASSWORD_FILE="password")
    server.refuses(2, "contradicts", "--noauth", **ROOT)
    for name, cause in ("WiredTiger", "belongs to MongoDB"), ("mongod.lock", "belongs to MongoDB"), ("node", "terrane serve"):
        (server.directory / name).touch()
        server.refuses(100, cause, "--logpath", "db/log", "--pidfilepath", "db/pid")
        assert os.listdir(server.directory) == [name]
        (server.directory / name).unlink()
    server.directory.rmdir()
    server.refuses(100, "not found")
    server.directory.mkdir()
    server.refuses(2, "notablescan", "--notablescan")
    server.refuses(2, "no one could log in", "--auth", "--setParameter", "enableLocalhostAuthBypass=0")


def demands_logins_and_tls_when_asked(site: Site) -> None:
    server = Mongod(site).start("--auth")
    anyone = server.client()
    assert code_of(anyone.shop, "find", "orders") == 13
    anyone.admin.command("createUser", "root", pwd=PASSWORD, roles=["root"])
    assert code_of(anyone.admin, "createUser", "second", pwd=PASSWORD, roles=["root"]) == code_of(anyone.admin, "shutdown") == 13
    assert Path((server.directory / "endpoint").read_text().removeprefix("unix:")).parent.stat().st_mode & 0o077 == 0
    server.stop(**LOGIN, authMechanism="SCRAM-SHA-1")

    server.start().client().admin.command("dropUser", "root")
    server.stop()

    # The root password also closes a database that has been open.
    (site.work / "both.pem").write_text("".join((site.work / f"certs/node-localhost.{end}").read_text() for end in ("key", "pem")))
    server.start("--tlsMode", "requireTLS", "--tlsCertificateKeyFile", "both.pem", "--setParameter",
                 "authenticationMechanisms=SCRAM-SHA-256", MONGO_INITDB_ROOT_USERNAME="root", MONGO_INITDB_ROOT_PASSWORD_FILE="password")
    tls = {"tls": True, "tlsCAFile": str(site.work / "certs/ca.pem")}
    assert code_of(server.client(**tls).shop, "find", "orders") == 13
    assert code_of(server.client(**tls, **LOGIN, authMechanism="SCRAM-SHA-1").shop, "find", "orders") == 334
    with contextlib.suppress(ConnectionFailure):
        assert not server.client(serverSelectionTimeoutMS=200).admin.command("ping"), "it answers without TLS"
    server.stop(**tls, **LOGIN)


def ignores_the_settings_file_of_a_node(site: Site) -> None:
    """So does a local cluster."""
    (site.work / "node.toml").write_text('dir = "node"\n')
    site.environment["TERRANE_CONFIG"] = "node.toml"
    Mongod(site).start().client().shop.orders.insert_one({})
    assert Cluster(site, "--shards", "1", "--metadata", "1", secured=False).is_healthy()


def forms_a_replica_set(site: Site) -> None:
    options = ("--replSet", "rs", "--keyFile", "password")
    first, second, third, used = (Mongod(site, name).start(*options, **ROOT) for name in "abcd")
    used.client(**LOGIN).shop.kept.insert_one({})
    admin = first.client(**LOGIN).admin

    def initiate(*members: Mongod, name: str = "rs", **fields: Any) -> int:
        listed = [{"_id": number, "host": member.host, **fields} for number, member in enumerate(members)]
        return code_of(admin, "replSetInitiate", {"_id": name, "members": listed})

    assert initiate(first, name="other") == initiate(second, third) == initiate(first, secondaryDelaySecs=5) == 93
    assert initiate(first, second, used) == initiate(first, Mongod(site, "absent")) == 74
    assert used.client(**LOGIN).admin.command("replSetInitiate")["me"] == f"127.0.0.1:{used.port}"
    assert used.client(**LOGIN, replicaSet="rs").shop.kept.count_documents({}) == 1
    used.stop(**LOGIN)
    used.refuses(4, "belongs to the set rs", "--replSet", "other")
    assert code_of(admin, "replSetGetStatus") == 94 and not first.has_logged(PRIMARY)
    assert "setName" not in admin.command("hello")
    assert [initiate(first, second, third) for _ in range(2)] == [0, 23]
    promotions = sum(member.log.read_text().count("makes a learner a voter") for member in (first, second, third))
    assert promotions == 4, "shard and metadata service must each have two more voters"
    wait_until(lambda: first.has_logged(PRIMARY), "the first one is the primary")
    assert set(admin.command("hello")["hosts"]) == {first.host, second.host, third.host}

    orders = second.client(**LOGIN, replicaSet="rs").shop.orders
    orders.insert_one({})
    first.process.kill()
    first.process.wait()
    wait_until(lambda: second.has_logged(PRIMARY) or third.has_logged(PRIMARY), "another one is the primary")
    orders.insert_one({})
    returned = first.start(*options).client(**LOGIN)
    assert returned.shop.orders.count_documents({}) == 2 and code_of(returned.admin, "replSetInitiate") == 23


def refills_an_emptied_member(site: Site) -> None:
    members = [Mongod(site, name).start("--replSet", "rs") for name in "abc"]
    listed = [{"_id": number, "host": member.host} for number, member in enumerate(members)]
    members[0].client().admin.command("replSetInitiate", {"_id": "rs", "members": listed})
    orders = members[0].client(replicaSet="rs").shop.orders

    def has_three_copies() -> bool:
        status = site.attempt("status", "--dir", "c", "--json")
        return status.returncode == 0 and len(json.loads(status.stdout)["shards"][0]["replicas"]) == 3

    for number, member in enumerate(members[:2]):
        wait_until(has_three_copies, "the set is healthy")
        member.stop()
        orders.insert_one({})
        # The address of a member follows its directory. The first one keeps that, and the second gets another.
        subprocess.run(["find", member.directory, "-mindepth", "1", "-delete"], check=True)
        if number == 1:
            member.directory.rename(site.work / "former")
            member.directory.mkdir()
        member.start("--replSet", "rs")
        wait_until(lambda: len(orders.database.command("hello")["hosts"]) == 3 and has_three_copies(), "the member has returned")
    members[2].stop()
    assert orders.count_documents({}) == 2
    members[0].stop()
    members[0].start("--replSet", "rs")
    assert orders.delete_many({}).deleted_count == 2


def keeps_chunks_moving(site: Site) -> None:
    server = Mongod(site).start(TERRANE_MOVING_CHUNKS="1")
    users = server.client().app.users
    users.create_index("name", unique=True)
    users.insert_many({"name": number, "visits": 0} for number in range(100))
    layouts: list[tuple[str, ...]] = []

    def has_moved() -> bool:
        assert users.update_many({}, {"$inc": {"visits": 1}}).modified_count == 100
        chunks = json.loads(site.run("chunk", "list", "app.users", "--dir", "db", "--json"))["chunks"]
        layouts.append(tuple(one["chunk"]["shard"] for one in chunks))
        return len({layout for layout in layouts if len(layout) == 4}) > 2

    wait_until(has_moved, "four chunks have had three layouts")
    server.stop()
    # A copy has other addresses. It needs the second shard also without the option.
    copy = Mongod(site, "copy")
    subprocess.run(["cp", "-aT", server.directory, copy.directory], check=True)
    original = server.start().client().app.users
    assert copy.start().client().app.users.delete_many({"visits": len(layouts)}).deleted_count == 100
    assert original.count_documents({}) == 100
    copy.stop()


def can_be_copied_under_the_lock(site: Site) -> None:
    server = Mongod(site).start("--movingChunks", "--setParameter", "ttlMonitorSleepSecs=1")
    client = server.client()
    client.shop.visits.create_index("at", expireAfterSeconds=0)
    client.shop.orders.insert_many({"_id": number, "text": os.urandom(1000)} for number in range(5000))
    wait_until(lambda: "COMMITTED" in site.run("migration", "list", "--dir", "db", "--json").upper(), "chunks move")
    due = datetime.datetime.utcnow() + datetime.timedelta(seconds=2)
    client.shop.visits.insert_one({"at": due})
    assert [client.admin.command("fsync", lock=True)["lockCount"] for _ in range(2)] == [1, 2]
    client.admin.command("fsyncUnlock")

    def files() -> dict[Path, int]:
        return {file: file.stat().st_ctime_ns for file in server.directory.glob("**/*")}

    before, visits = files(), client.shop.visits.count_documents({})
    copy = Mongod(site, "copy")
    subprocess.run(["cp", "-aT", server.directory, copy.directory], check=True)
    # An idle replica tries its disk every ten seconds.
    wait_until(lambda: datetime.datetime.utcnow() > due + datetime.timedelta(seconds=10), "the visit is long overdue")
    assert before and files() == before, files().items() ^ before.items()
    assert client.shop.visits.count_documents({}) == visits
    client.admin.command("fsyncUnlock")
    wait_until(lambda: client.shop.visits.find_one() is None, "expiry continues")
    client.admin.command("fsync", lock=True)
    server.stop()

    # Neither of them is locked after its start.
    for one in copy, server:
        orders = one.start().client().shop.orders
        assert orders.delete_many({}).deleted_count == 5000
        site.run("check", "--dir", str(one.directory))
