"""Starts a real MongoDB on loopback, to compare Terrane's answers and speed with.

    with mongodb_servers(shards=2) as servers:
        client = pymongo.MongoClient(servers.uri)

mongod and mongos come from the PATH. The servers end with the block, or when the thread that entered it ends.
"""
import contextlib
import dataclasses
import shutil
import socket
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import pymongo

START_SECONDS = 180


class ServerError(Exception):
    """A server's program is missing, or the server did not start."""


@dataclasses.dataclass(frozen=True)
class Build:
    version: str
    debug: bool


@dataclasses.dataclass(frozen=True)
class Servers:
    uri: str
    shard_uris: dict[str, str]  # by name: s1, s2, ...
    members: dict[str, list["Server"]] = dataclasses.field(default_factory=dict)  # rs, or mongos, config, s1, ...


def _program(name: str) -> str:
    path = shutil.which(name)
    if path is None:
        raise ServerError(f"{name} is not on the PATH")
    return path


def mongodb_build(uri: str) -> Build:
    client: Any = pymongo.MongoClient(uri)
    with client:
        info = client.server_info()
    return Build(info["version"], info["debug"])


def dying_with_parent(*command: object) -> list[str]:
    """Wraps a command so that the kernel kills its process when the thread that started it ends."""
    return [_program("setpriv"), "--pdeathsig", "KILL", *map(str, command)]


@contextlib.contextmanager
def reserved_port() -> Iterator[int]:
    """A free loopback port. The kernel assigns it to nobody else, but a server that sets SO_REUSEADDR can listen on it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


class Server:
    """One mongod or mongos, which is killed when `stack` closes."""

    def __init__(self, stack: contextlib.ExitStack, directory: Path, program: str, *flags: object) -> None:
        port = stack.enter_context(reserved_port())
        self.address = f"127.0.0.1:{port}"
        self._name = f"{program} at {self.address}"
        directory.mkdir()
        self.log = directory / "log"
        self._command = dying_with_parent(_program(program), "--bind_ip", "127.0.0.1", "--port", port, "--nounixsocket", *flags)
        self.start()
        stack.callback(self.kill)

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def command(self, name: str, value: object = 1, /, **fields: object) -> Any:
        client: Any = pymongo.MongoClient(self.address, directConnection=True, serverSelectionTimeoutMS=START_SECONDS * 1000)
        with client:
            return client.admin.command(name, value, **fields)

    def await_hello(self, is_ready: Callable[[Any], bool] = lambda hello: True) -> None:
        """Waits until the server answers `hello` as wanted. Fails at once if the server ends."""
        deadline = time.monotonic() + START_SECONDS
        client: Any = pymongo.MongoClient(self.address, directConnection=True, serverSelectionTimeoutMS=1000)
        with client:
            while self._process.poll() is None and time.monotonic() < deadline:
                with contextlib.suppress(pymongo.errors.ConnectionFailure):
                    if is_ready(client.admin.command("hello")):
                        return
                time.sleep(0.1)
        code = self._process.returncode
        what = f"was not ready after {START_SECONDS} s" if code is None else f"ended with code {code}"
        lines = self.log.read_text(errors="replace").splitlines()
        errors = [line for line in lines if '"s":"E"' in line or '"s":"F"' in line]
        raise ServerError("\n".join([f"{self._name} {what}. From its log:", *(errors or lines)[-5:]]))


def _leads_or_follows(hello: Any) -> bool:
    return bool(hello["isWritablePrimary"] or (hello["secondary"] and hello.get("primary") not in (None, hello["me"])))


@dataclasses.dataclass
class _Launcher:
    stack: contextlib.ExitStack
    directory: Path
    cache_gb: float
    oplog_mb: int
    flags: tuple[str, ...]
    members: dict[str, list[Server]] = dataclasses.field(default_factory=dict)

    def mongod(self, name: str, *flags: object) -> Server:
        data = self.directory / name
        return Server(self.stack, data, "mongod", "--dbpath", data, "--wiredTigerCacheSizeGB", self.cache_gb, *self.flags, *flags)

    def standalone(self) -> Servers:
        server = self.mongod("standalone")
        server.await_hello()
        return Servers(f"mongodb://{server.address}/", {})

    def replica_set(self, name: str, replicas: int, *flags: object) -> str:
        """Returns the members' addresses, separated by commas, once all of them serve."""
        members = [self.mongod(f"{name}-{i}", "--replSet", name, "--oplogSize", self.oplog_mb, *flags) for i in range(replicas)]
        for member in members:
            member.await_hello()
        members[0].command("replSetInitiate", {"_id": name, "members": [{"_id": i, "host": m.address} for i, m in enumerate(members)]})
        for member in members:
            member.await_hello(_leads_or_follows)
        self.members[name] = members
        return ",".join(member.address for member in members)

    def sharded(self, shards: int, replicas: int) -> Servers:
        config = self.replica_set("config", 1, "--configsvr")
        router = Server(self.stack, self.directory / "mongos", "mongos", "--configdb", f"config/{config}", *self.flags)
        self.members["mongos"] = [router]
        shard_uris = {}
        for name in (f"s{i + 1}" for i in range(shards)):
            # With the default delay, a chunk cannot move back for 15 minutes.
            hosts = self.replica_set(name, replicas, "--shardsvr", "--setParameter", "orphanCleanupDelaySecs=0")
            router.await_hello()
            router.command("addShard", f"{name}/{hosts}", name=name)
            shard_uris[name] = f"mongodb://{hosts}/?replicaSet={name}"
        return Servers(f"mongodb://{router.address}/", shard_uris, self.members)


@contextlib.contextmanager
def mongodb_servers(*, shards: int = 0, replicas: int | None = None, directory: Path | None = None,
                    cache_gb: float = 1, oplog_mb: int = 2000, flags: tuple[str, ...] = ()) -> Iterator[Servers]:
    """Runs a standalone mongod, or a replica set of `replicas`, or mongos with `shards` shards of `replicas` (default 1) each.

    The data goes into a temporary directory under `directory`. `cache_gb` is the cache of each mongod. All servers get `flags`.
    """
    if shards < 0:
        raise ValueError(f"shards is {shards}, but must not be negative")
    if replicas is not None and not 1 <= replicas <= 7:
        raise ValueError(f"replicas is {replicas}, but MongoDB allows 1 to 7 voters")
    with tempfile.TemporaryDirectory(prefix="mongodb-", dir=directory) as data, contextlib.ExitStack() as stack:
        launcher = _Launcher(stack, Path(data), cache_gb, oplog_mb, flags)
        if shards:
            yield launcher.sharded(shards, replicas or 1)
        elif replicas:
            yield Servers(f"mongodb://{launcher.replica_set('rs', replicas)}/?replicaSet=rs", {}, launcher.members)
        else:
            yield launcher.standalone()
