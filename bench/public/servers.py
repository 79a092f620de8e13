"""One `terrane serve` and one MongoDB: their start, their commands and their CPU time."""
import contextlib
import dataclasses
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator, Mapping

import bson
import pymongo
from bson.raw_bson import RawBSONDocument
from mongodb_servers import ServerError, mongodb_build, mongodb_servers
from terrane_side import terrane_node

Command = Mapping[str, Any]
CACHE_GIB = 2
RAW: Any = bson.CodecOptions(document_class=RawBSONDocument)


class Refusal(Exception):
    def __init__(self, server: "Server", command: Command, code: int | None, message: str) -> None:
        super().__init__(f"{next(iter(command))}: {message:.300} (code {code})")
        self.server, self.code = server, code


class Server:
    def __init__(self, client: Any) -> None:
        self.client = client
        self._clock = ~int(client.admin.command("serverStatus")["pid"]) << 3 | 2  # as clock_getcpuclockid(3)

    def cpu_seconds(self) -> float:
        """Of all threads of the process."""
        time.sleep(0.001)  # the kernel adds a thread's time when it goes to sleep
        return time.clock_gettime(self._clock)

    def run(self, database: str, command: Command) -> list[Any]:
        """Returns all documents of the command's cursor, or else its reply. They are not decoded."""
        db = self.client[database]
        try:
            with self.client.start_session(causal_consistency=False) as session:
                reply = db.command(dict(command), codec_options=RAW, session=session)
                for error in reply.get("writeErrors", ()):
                    raise Refusal(self, command, error["code"], error["errmsg"])
                if "cursor" not in reply:
                    return [reply]
                cursor = reply["cursor"]
                rows = list(cursor["firstBatch"])
                while cursor["id"]:
                    more = {"getMore": bson.Int64(cursor["id"]), "collection": cursor["ns"].partition(".")[2]}
                    cursor = db.command(more, codec_options=RAW, session=session)["cursor"]
                    rows += cursor["nextBatch"]
                return rows
        except pymongo.errors.OperationFailure as error:
            raise Refusal(self, command, error.code, str((error.details or {}).get("errmsg", error))) from error


@dataclasses.dataclass(frozen=True)
class Pair:
    terrane: Server
    mongodb: Server
    mongodb_version: str

    @property
    def both(self) -> tuple[Server, Server]:
        """MongoDB is first, so that a command that both refuse is no fault of Terrane."""
        return self.mongodb, self.terrane

    def await_quiet(self, most_seconds: float) -> None:
        """Waits for the background work that follows a load."""
        deadline = time.monotonic() + most_seconds
        while time.monotonic() < deadline:
            before = sum(server.cpu_seconds() for server in self.both)
            time.sleep(1)
            if sum(server.cpu_seconds() for server in self.both) - before < 0.05:
                return


@contextlib.contextmanager
def start_pair(terrane: Path, parent: Path | None) -> Iterator[Pair]:
    """MongoDB is a replica set of one, so both have a write on disk and in a log before they acknowledge it."""
    with tempfile.TemporaryDirectory(prefix="public-", dir=parent) as work, contextlib.ExitStack() as stack:
        def connect(uri: str) -> Server:
            return Server(stack.enter_context(pymongo.MongoClient(uri, socketTimeoutMS=600_000)))

        theirs = stack.enter_context(mongodb_servers(replicas=1, directory=Path(work), cache_gb=CACHE_GIB)).uri
        build = mongodb_build(theirs)
        if build.debug:
            raise ServerError(f"MongoDB {build.version} is a debug build, which is too slow to compare with")
        ours = stack.enter_context(terrane_node(terrane, Path(work, "terrane"), f"{CACHE_GIB}GiB"))
        yield Pair(connect(ours), connect(theirs), build.version)
