"""What the sections need of both databases."""
import abc
import contextlib
import dataclasses
import socket
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Self

import pymongo
from load_generator import Orders
from mongodb_servers import START_SECONDS, ServerError
from options import Options
from process import Process


@dataclasses.dataclass(frozen=True)
class Layout:
    shards: int = 0  # 0: one process. Terrane has a process for each role from 1 on; MongoDB has a mongos from 2 on
    replicas: int = 1
    cache_mib: int = 1024
    tickets: int = 0  # MongoDB's limit of concurrent operations; 0: it adapts that, beginning by the number of cores
    refuses_overload: bool = False  # Terrane's default, which would refuse a load that is meant to use all cores
    shard_flags: tuple[str, ...] = ()  # only for Terrane
    samples_locks: bool = False


class Database(abc.ABC):
    """Its servers run on loopback within a `with` block, and end also if this process is killed."""
    name: str

    def __init__(self, options: Options, layout: Layout) -> None:
        self.options, self.layout = options, layout
        self.processes: list[Process] = []
        self.replicas: list[Process] = []  # the processes that store documents
        self._stack = contextlib.ExitStack()
        self._clients = contextlib.ExitStack()  # they close first, since they would wait for servers that are gone

    def __enter__(self) -> Self:
        try:
            self._directory = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="scale-", dir=self.options.directory)))
            self.uri = self._start()
            self.client = self.connect(self.uri)
            self.db = self.client.shop
            self.orders = Orders(self.uri)
            self._prepare()
            self.until("the first write", lambda: self.db.ready.insert_one({}))
            self.db.ready.drop()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        with self._stack:
            self._clients.close()

    @abc.abstractmethod
    def _start(self) -> str:
        """Returns the URI."""

    @abc.abstractmethod
    def _prepare(self) -> None:
        """What must happen before the first write."""

    @abc.abstractmethod
    def settle(self) -> None:
        """Returns when earlier writes cause no more work."""

    @abc.abstractmethod
    def flush(self) -> None:
        """Returns when all documents are in tables."""

    @abc.abstractmethod
    def leader(self) -> Process:
        """Of the only shard."""

    @abc.abstractmethod
    def backlog(self) -> str:
        """How far the replicas of the only shard are behind, for people."""

    def connect(self, uri: str, **settings: object) -> Any:
        client: Any = pymongo.MongoClient(uri, uuidRepresentation="standard", **settings)
        self._clients.callback(client.close)
        return client

    def until(self, what: str, condition: Callable[[], object], seconds: float = START_SECONDS, pause: float = 0.1) -> float:
        """Returns the seconds until the condition held. Errors of a database count as not yet; the end of a server does not."""
        began, problem = time.monotonic(), ""
        while True:
            try:
                if condition():
                    return time.monotonic() - began
            except (ChildProcessError, pymongo.errors.PyMongoError) as error:
                problem = f"; the last error was: {error}"
            for process in self.processes:
                process.check_alive()
            if time.monotonic() > began + seconds:
                raise TimeoutError(f"{self.name}: waited {seconds:g} s for {what}{problem}")
            time.sleep(pause)

    @contextlib.contextmanager
    def slow_disks(self, delay_ms: float) -> Iterator[None]:
        for replica in self.replicas:
            replica.disk.slow_down(delay_ms)
        yield
        for replica in self.replicas:
            replica.disk.speed_up()

    def shard_orders(self) -> None:
        self.client.admin.command("shardCollection", "shop.orders", key={"_id": 1})

    def owners(self) -> set[str]:
        """The shards that have chunks of the sharded orders."""
        uuid = self.client.config.collections.find_one({"_id": "shop.orders"})["uuid"]
        return {chunk["shard"] for chunk in self.client.config.chunks.find({"uuid": uuid})}

    def empty_shard(self) -> str:
        """The one of two shards that has no orders."""
        return ({"s1", "s2"} - self.owners()).pop()

    def _free_address(self) -> str:
        for port in self.options.ports:
            with socket.socket() as probe, contextlib.suppress(OSError):
                probe.bind(("127.0.0.1", port))
                return f"127.0.0.1:{port}"
        raise ServerError("no free port is left; choose a lower --port")

    def _run(self, name: str, address: str, command: Callable[[Path], list[object]]) -> Process:
        """`command` takes the server's directory."""
        directory = self._directory / name
        process = Process(directory, address, command(directory), self.layout.samples_locks)
        self._stack.callback(process.kill)
        self.processes.append(process)
        return process
