"""Starts the servers on free loopback ports. They end with this process, even if it is killed."""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cases import SESSION, Case
from connection import Connection, ServerFailure
from database import Database
from values import Document

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from mongodb_servers import START_SECONDS, ServerError, dying_with_parent, mongodb_servers, reserved_port  # noqa: E402


def _scratch() -> Path:
    """Memory if it has room, since each write waits for the disk."""
    with contextlib.suppress(OSError):
        space = os.statvfs("/dev/shm")
        if space.f_bavail * space.f_frsize > 4 << 30:
            return Path("/dev/shm")
    return Path(tempfile.gettempdir())


@dataclass(frozen=True)
class LocalCluster:
    program: Path
    directory: str
    shards: int
    uri: str

    def spread(self, namespace: str, borders: list[Document], field: str = "") -> None:
        """By the hash of the field. Without one, the chunks between the borders go to the shards in turn."""
        self._run("balancer", "off")
        if field:
            self._run("collection", "spread", namespace, "--by", field)
            return
        self._run("collection", "spread", namespace)
        for border in borders:
            self._run("chunk", "split", namespace, "--at", json.dumps(border))
        home = int(json.loads(self._run("chunk", "list", namespace, "--json"))["chunks"][0]["chunk"]["shard"][1:])
        for number, border in enumerate(borders, home):
            if (target := number % self.shards + 1) != home:
                self._run("chunk", "move", namespace, "--key", json.dumps(border), "--to", f"s{target}", "--wait")

    def _run(self, *words: str) -> str:
        done = subprocess.run([str(self.program), *words, "--dir", self.directory], capture_output=True, text=True, check=False)
        if done.returncode:
            raise ServerFailure(f"terrane {' '.join(words)}: {done.stderr}")
        return done.stdout


@contextlib.contextmanager
def local_cluster(program: Path, shards: int) -> Iterator[LocalCluster]:
    directory = tempfile.mkdtemp(prefix="terrane-compare-", dir=_scratch())
    # The script stops the cluster when its input closes.
    script = (f'"$0" cluster start --dir "$1" --shards {shards} --mongo --json; exec >/dev/null; read -r _; '
              '"$0" cluster stop --dir "$1"; rm -rf "$1"')
    with subprocess.Popen(["sh", "-c", script, program.resolve(), directory], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          start_new_session=True) as keeper:
        assert keeper.stdout
        output = keeper.stdout.read().decode()
        if "mongo_uri" not in output:
            raise ServerFailure(f"{program} did not start a cluster. {output}")
        yield LocalCluster(program.resolve(), directory, shards, json.loads(output)["mongo_uri"])


@contextlib.contextmanager
def terrane_uri(program: Path, shards: int = 2) -> Iterator[str]:
    with local_cluster(program, shards) as cluster:
        yield cluster.uri


@contextlib.contextmanager
def terrane_cluster(program: Path) -> Iterator[Database]:
    with local_cluster(program, shards=3) as cluster, contextlib.closing(Connection("Terrane", cluster.uri)) as connection:
        yield Database(connection, cluster.spread)


@contextlib.contextmanager
def terrane_node(program: Path) -> Iterator[tuple[str, int]]:
    """The URI and the process id of `terrane serve`, which has all roles in one process."""
    with contextlib.ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="terrane-compare-", dir=_scratch())))
        own, mongo = (f"127.0.0.1:{stack.enter_context(reserved_port())}" for _ in range(2))
        log = directory / "log"
        command = dying_with_parent(program.resolve(), "serve", "--dir", directory / "node", "--listen", own, "--mongo-listen", mongo,
                                    "--http-listen", "off")
        node = stack.enter_context(subprocess.Popen(command, stdout=stack.enter_context(log.open("wb")), stderr=subprocess.STDOUT))
        stack.callback(node.kill)
        deadline = time.monotonic() + START_SECONDS
        while " serves at " not in log.read_text(errors="replace"):
            if node.poll() is not None or time.monotonic() > deadline:
                raise ServerFailure(f"{program} serve did not start. {log.read_text(errors='replace')[-1000:]}")
            time.sleep(0.1)
        yield f"mongodb://{mongo}/", node.pid


@contextlib.contextmanager
def mongodb_uri(shards: int = 0, replicas: int | None = None) -> Iterator[str]:
    try:
        with mongodb_servers(shards=shards, replicas=replicas, directory=_scratch(), cache_gb=0.25) as servers:
            yield servers.uri
    except ServerError as error:
        raise ServerFailure(str(error)) from error


class MongoDB(contextlib.ExitStack):
    """A cluster for sharded cases, a replica set of one for sessions, and a single mongod for the rest. Each starts with its first case."""

    def __init__(self) -> None:
        super().__init__()
        self._databases: dict[tuple[int, int | None], Database] = {}

    def answer(self, case: Case) -> Document:
        shape = (2, 1) if case.sharded else (0, 1 if SESSION in case.command or case.has_events else None)
        if shape not in self._databases:
            self._databases[shape] = self._start(*shape)
        return self._databases[shape].answer(case)

    def _start(self, shards: int, replicas: int | None) -> Database:
        uri = self.enter_context(mongodb_uri(shards, replicas))
        connection = self.enter_context(contextlib.closing(Connection("MongoDB", uri)))
        version = connection.require("admin", {"buildInfo": 1})["version"]
        print(f"started MongoDB {version}" + (f" with {shards} shards" if shards else " as a replica set" if replicas else ""), flush=True)
        return Database(connection)
