"""Starts the servers on free loopback ports. They end with this process, even if it is killed."""
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from cases import Case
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


@contextlib.contextmanager
def terrane_uri(program: Path, shards: int = 2) -> Iterator[str]:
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
        yield json.loads(output)["mongo_uri"]


@contextlib.contextmanager
def terrane_cluster(program: Path) -> Iterator[Database]:
    with terrane_uri(program) as uri, contextlib.closing(Connection("Terrane", uri)) as connection:
        yield Database(connection)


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
    """A single mongod for unsharded cases and a cluster for sharded ones. Each starts with its first case."""

    def __init__(self) -> None:
        super().__init__()
        self._databases: dict[bool, Database] = {}

    def answer(self, case: Case) -> Document:
        if case.sharded not in self._databases:
            self._databases[case.sharded] = self._start(2 if case.sharded else 0)
        return self._databases[case.sharded].answer(case)

    def _start(self, shards: int) -> Database:
        uri = self.enter_context(mongodb_uri(shards))
        connection = self.enter_context(contextlib.closing(Connection("MongoDB", uri)))
        version = connection.require("admin", {"buildInfo": 1})["version"]
        print(f"started MongoDB {version}" + (f" with {shards} shards" if shards else ""), flush=True)
        return Database(connection)
