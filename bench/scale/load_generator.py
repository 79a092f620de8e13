"""Runs load.cc, since Python cannot send requests as fast as the servers answer them."""
import contextlib
import dataclasses
import json
import subprocess
import time
from collections.abc import Iterator

from compiled import load_program
from mongodb_servers import dying_with_parent

BULK_ORDERS = 1000  # in one request of the kind "bulk"
ORDER_BYTES = 415  # with the default shape
ENDLESS = 2**31 - 1


@dataclasses.dataclass(frozen=True)
class Outcome:
    requests: int  # with those that failed
    errors: int
    seconds: float
    p50_ms: float
    p99_ms: float
    inserted_bytes: int

    @property
    def rate(self) -> float:
        return (self.requests - self.errors) / self.seconds


class RunningLoad:
    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self._process = process

    def stop(self) -> None:
        """The clients begin no further request."""
        assert self._process.stdin
        self._process.stdin.close()

    def outcome(self) -> Outcome:
        """Waits until the load has ended."""
        assert self._process.stdout
        output = self._process.stdout.read()
        if code := self._process.wait():
            raise ChildProcessError(f"the load generator ended with code {code}")
        return Outcome(**json.loads(output))

    def finish(self) -> Outcome:
        self.stop()
        return self.outcome()


@dataclasses.dataclass
class Orders:
    """A collection of the database `shop`, and the loads for it. load.cc lists their kinds."""
    uri: str
    collection: str = "orders"
    words: int = 25
    key_bytes: int = 20
    count: int = 0

    @contextlib.contextmanager
    def start(self, kind: str, clients: int, *, requests: int = ENDLESS, pause_ms: int = 0) -> Iterator[RunningLoad]:
        """Enters the block when all clients are connected."""
        command = dying_with_parent(load_program(), self.uri, self.collection, kind, clients, requests, self.count, self.words,
                                    self.key_bytes, pause_ms)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout
                if process.stdout.readline() != "ready\n":
                    raise ChildProcessError(f"the load generator did not start the load '{kind}'")
                yield RunningLoad(process)
            finally:
                process.kill()

    def send_for(self, kind: str, clients: int, seconds: float) -> Outcome:
        with self.start(kind, clients) as load:
            time.sleep(seconds)
            return self._counted(kind, load.finish())

    def send(self, kind: str, clients: int, requests: int) -> Outcome:
        """All requests must succeed."""
        with self.start(kind, clients, requests=requests) as load:
            outcome = self._counted(kind, load.outcome())
        if outcome.errors:
            raise ChildProcessError(f"{outcome.errors} of {outcome.requests} requests of the load '{kind}' failed")
        return outcome

    def add(self, orders: int, clients: int = 2) -> Outcome:
        """Rounds up to whole requests."""
        return self.send("bulk", clients, -(-orders // BULK_ORDERS))

    def _counted(self, kind: str, outcome: Outcome) -> Outcome:
        self.count += outcome.requests * {"insert": 1, "bulk": BULK_ORDERS}.get(kind, 0)
        return outcome
