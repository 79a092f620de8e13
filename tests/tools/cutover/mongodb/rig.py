"""A MongoDB, a Terrane and the tool between them. Everything that it starts ends with its ExitStack."""
import contextlib
import hashlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import bson
import pymongo
from bson.codec_options import CodecOptions
from bson.raw_bson import RawBSONDocument

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent), str(HERE.parents[2] / "support")]
from cutover_servers import PASSWORD, Relay, Terrane  # noqa: E402
from mongodb_servers import dying_with_parent, mongodb_servers, reserved_port  # noqa: E402

__all__ = ["PASSWORD", "Relay", "Rig", "SECRET", "applications_of", "differences", "dying_with_parent", "reserved_port", "wait_for"]

SECRET = "open:se@same"  # of the tool's user in MongoDB
RAW: Any = CodecOptions(document_class=RawBSONDocument)
PATIENCE = 120
ALL_ROLES = ["readWriteAnyDatabase", "restore", "clusterMonitor", "backup", "hostManager"]


def wait_for(condition: Callable[[], Any], what: str, seconds: float = PATIENCE) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.05)


def applications_of(client: Any) -> list[str]:
    return sorted(set(client.list_database_names()) - {"admin", "config", "local", "terrane_cutover"})


def _described(options: Any) -> dict[str, Any]:
    """Without the versions of index formats and of ICU, and without `background`, which MongoDB only stores."""
    kept = {key: value for key, value in options.items() if key not in ("v", "background")}
    return kept | ({"collation": dict(kept["collation"], version=None)} if "collation" in kept else {})


def _unordered(measurement: Any) -> bytes:
    """MongoDB keeps no order of its fields. One without an `_id` gets a marked one in Terrane."""
    fields = bson.decode(measurement.raw)
    if isinstance(fields.get("_id"), bson.ObjectId) and fields["_id"].binary[4:6] == b"\xff\xff":
        del fields["_id"]
    return bytes(bson.encode(dict(sorted(fields.items()))))


def _contents(client: Any, left_out: tuple[str, ...]) -> dict[str, Any]:
    """Options, indexes and a hash of the bytes of each document. A capped collection has its order too."""
    contents: dict[str, Any] = {}
    for database in applications_of(client):
        for entry in client[database].list_collections():
            name, options = f"{database}.{entry['name']}", entry["options"]
            if entry["name"].startswith("system.") or name in left_out or database in left_out:
                continue
            usual = {"validationLevel": "strict", "validationAction": "error", "validator": {}}
            contents[f"{name} options"] = _described({key: value for key, value in options.items() if usual.get(key) != value})
            if entry["type"] == "view":
                continue
            collection = client[database].get_collection(entry["name"], codec_options=RAW)
            for index in client[database][entry["name"]].list_indexes():
                if f"{name} index {index['name']}" not in left_out:
                    contents[f"{name} index {index['name']}"] = _described(index)
            hashes = [hashlib.md5(_unordered(document) if "timeseries" in options else document.raw).digest()
                      for document in collection.find(batch_size=10_000)]
            contents[name] = hashes if options.get("capped") else sorted(hashes)
    return contents


def differences(mongodb: Any, terrane: Any, *left_out: str) -> list[str]:
    """Compares both sides through a driver, without the tool."""
    theirs, ours = _contents(mongodb, left_out), _contents(terrane, left_out)

    def describe(name: str) -> str:
        one, other = theirs.get(name), ours.get(name)
        if isinstance(one, list) and isinstance(other, list):
            return f"{name}: {len(one)} documents in MongoDB, {len(other)} in Terrane, {len(set(one) ^ set(other))} without a partner"
        return f"{name}: {str(one)[:300]} in MongoDB, {str(other)[:300]} in Terrane"
    return [describe(name) for name in sorted(theirs.keys() | ours.keys()) if theirs.get(name) != ours.get(name)]


class Rig:
    """`root` and `admin` may do everything. `source` and `target` are logged in as an application."""

    def __init__(self, program: str, cleanup: contextlib.ExitStack, *, secured: bool = False, cluster: bool = False,
                 feature_level: int | None = None, **shape: Any) -> None:
        self.program, self.cleanup = program, cleanup
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.file = self.folder / "plan.json"
        self.environment = dict(os.environ, TERRANE_SOURCE_PASSWORD=SECRET)
        self.tool: subprocess.Popen[bytes] | None = None
        self.processes: list[subprocess.Popen[bytes]] = []
        self._start_mongodb(secured, {"replicas": 1, "cache_gb": 0.25} | shape)
        self._start_cluster() if cluster else self._start_node(feature_level)

    def connect(self, uri: str, **options: Any) -> Any:
        return self.cleanup.enter_context(pymongo.MongoClient(uri, w="majority", uuidRepresentation="standard", **options))

    def _start_mongodb(self, secured: bool, shape: dict[str, Any]) -> None:
        options = ""
        if secured:
            certs, key, pem = self.folder / "certs", self.folder / "key", self.folder / "server.pem"
            subprocess.run([self.program, "certificates", "create", certs], check=True, capture_output=True)
            pem.write_text((certs / "node-localhost.pem").read_text() + (certs / "node-localhost.key").read_text())
            key.touch(0o600)
            key.write_text(os.urandom(24).hex())
            shape["flags"] = ("--keyFile", str(key), "--tlsMode", "allowTLS", "--tlsCertificateKeyFile", str(pem), "--tlsCAFile",
                              str(certs / "ca.pem"), "--tlsAllowConnectionsWithoutCertificates", *shape.get("flags", ()))
            options = f"tls=true&tlsCAFile={certs / 'ca.pem'}"
        self.servers = self.cleanup.enter_context(mongodb_servers(**shape))
        plain = self.servers.uri
        self.connect(plain).admin.command("createUser", "root", pwd=PASSWORD, roles=["root"])
        self.root = self.connect(plain, username="root", password=PASSWORD)
        self.root.admin.command("createUser", "cutover", pwd=SECRET, roles=ALL_ROLES if secured else ALL_ROLES[:2])
        self.root.admin.command("createUser", "app", pwd=PASSWORD, roles=["readWriteAnyDatabase"])
        self.source = self.connect(plain, username="app", password=PASSWORD) if secured else self.connect(plain)
        self.uri = plain.replace("//", "//cutover@") + (("&" if "?" in plain else "?") + options if options else "")

    def _start_node(self, feature_level: int | None) -> None:
        self.node = node = Terrane(self.program, self.cleanup, feature_level)
        self.command, self.admin, self.target = node.command, node.admin, node.app
        self.target_uri = "mongodb://{}:{}/".format(*node.admin.address)

    def _start_cluster(self) -> None:
        self.command = [self.program, "--dir", str(self.folder / "cluster")]
        self.cleanup.callback(self.run, "cluster", "stop")
        shape = ["--shards", "2", "--replicas", "3", "--proxies", "2", "--mongo", "--json"]
        processes = json.loads(self.run("cluster", "start", *shape).stdout)["processes"]
        self.target_uri = "mongodb://" + ",".join(one["mongo_endpoint"] for one in processes if "mongo_endpoint" in one) + "/"
        self.admin = self.target = self.connect(self.target_uri)

    def run(self, *words: str, code: int | None = 0) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([*self.command, *words], capture_output=True, text=True, env=self.environment,
                              stdin=subprocess.DEVNULL, timeout=900, check=False)
        assert code in (None, done.returncode), f"{words}: exit code {done.returncode}\n{done.stdout}{done.stderr}\n{self.log()}"
        assert "se@same" not in done.stdout + done.stderr and "se%40same" not in done.stdout + done.stderr
        return done

    def cutover(self, verb: str, *words: str, code: int | None = 0) -> str:
        done = self.run("cutover", verb, str(self.file), *words, code=code)
        return done.stdout + done.stderr

    def write_plan(self, **settings: Any) -> None:
        self.file.write_text(json.dumps({"source": self.uri} | settings))

    def spawn(self, verb: str, *words: str) -> subprocess.Popen[bytes]:
        with open(self.folder / "tool.log", "ab") as log:
            process = subprocess.Popen([*self.command, "cutover", verb, str(self.file), *words], stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, env=self.environment)
        self.cleanup.callback(process.wait)
        self.cleanup.callback(process.kill)
        self.processes.append(process)
        return process

    def start(self) -> None:
        self.tool = self.spawn("run")

    def check_tool(self) -> None:
        assert self.tool is None or self.tool.poll() is None, f"the tool has ended:\n{self.log()}"

    def stop(self, kill: bool = False) -> None:
        self.check_tool()
        if self.tool is not None:
            self.tool.kill() if kill else self.tool.terminate()
            self.tool.wait()
        self.tool = None

    def log(self) -> str:
        return (self.folder / "tool.log").read_text()[-6000:] if (self.folder / "tool.log").exists() else ""

    def state(self) -> Any:
        self.check_tool()
        return (self.admin.terrane_cutover.terrane_cutover.find_one() or {}).get("state", {"rounds": 0})

    def status(self) -> Any:
        self.check_tool()
        return json.loads(self.cutover("status", "--json"))

    def await_rounds(self, seconds: float = PATIENCE) -> None:
        """After two rounds, all earlier changes have been copied."""
        goal = self.state()["rounds"] + 2
        wait_for(lambda: self.state()["rounds"] >= goal, "rounds of the tool", seconds)

    def await_ready(self, seconds: float = PATIENCE) -> None:
        def is_ready() -> bool:
            state = self.state()
            is_done = all(one["step"] == 2 and one["indexed"] and not one["problems"] for one in state["collections"])
            return bool(is_done and state["settled"] and not state["obstacles"])
        try:
            self.await_rounds(seconds)
            wait_for(is_ready, "the copy", seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.cutover('status', code=None)}{self.log()}") from None

    def assert_equal(self, *left_out: str) -> None:
        self.await_ready()
        found = differences(self.root, self.admin, *left_out)
        assert not found, "\n".join([*found, self.log()])

    def reset(self) -> None:
        """Leaves both sides open and empty."""
        for process in self.processes:
            process.kill()
            process.wait()
        self.tool = None
        self.root.admin.command("setUserWriteBlockMode", 1, **{"global": False})
        for database in applications_of(self.admin):
            self.run("collection", "open", database)
        for client in (self.root, self.admin):
            for database in [*applications_of(client), "terrane_cutover"]:
                client.drop_database(database)
        (self.folder / "tool.log").unlink(missing_ok=True)
