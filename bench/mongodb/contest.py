"""Both databases side by side, and the ways to measure a row. The sides take turns, so that a slow moment hits both."""
import contextlib
import dataclasses
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Iterator

import pymongo
from load_process import LoadGenerator, LoadResult
from mongodb_servers import mongodb_build, mongodb_servers
from scoreboard import Scoreboard
from shop_orders import create_indexes, insert, make_customers, make_orders
from terrane_side import terrane_cluster, terrane_node

# Takes the database. Returns an answer that must be equal on both sides, or a function that computes it off the clock.
Work = Callable[[Any], object]
ROW_BUDGET_MS = 5000  # a row that has taken this long gets no further round


@dataclasses.dataclass(frozen=True)
class Setup:
    programs: Path
    load: Path
    directory: Path | None
    quick: bool
    orders: int
    shards: int  # 0: `terrane serve` against a replica set of one
    replicas: int


@dataclasses.dataclass(frozen=True)
class Side:
    name: str
    db: Any
    load: LoadGenerator


class Contest:
    def __init__(self, setup: Setup, board: Scoreboard, terrane: Side, mongodb: Side, mongodb_shards: list[Any]) -> None:
        self.setup, self.board = setup, board
        self.sides = self.terrane, self.mongodb = terrane, mongodb
        self.mongodb_shards = mongodb_shards
        self.orders = make_orders(setup.orders)

    def shard(self, collection: str, key: dict[str, object]) -> None:
        for side in self.sides:
            side.db.client.admin.command("shardCollection", f"shop.{collection}", key=key)

    def fill(self) -> None:
        self.timed("insertMany, unordered", lambda db: insert(db.orders, self.orders, ordered=False), rounds=1)
        self.timed("create four indexes", lambda db: create_indexes(db.orders), rounds=1)
        for side in self.sides:
            insert(side.db.customers, make_customers(self.setup.orders))

    def timed(self, name: str, work: Work, rounds: int = 5) -> None:
        """Adds a row with the median times of `work`, or a fault if it fails or the answers differ."""
        ours: list[float] = []
        theirs: list[float] = []
        for _ in range(1 if self.setup.quick else rounds):
            answers, errors = [], []
            for side, times in zip(self.sides, (ours, theirs)):
                start = time.perf_counter()
                try:
                    answers.append(work(side.db))
                except pymongo.errors.PyMongoError as error:
                    errors.append(f"{side.name} failed: {error!s:.200}")
                times.append(1000 * (time.perf_counter() - start))
            answers = [answer() if callable(answer) else answer for answer in answers]
            if errors or answers[0] != answers[1]:
                self.board.fault(name, "; ".join(errors) or f"{answers[0]!s:.100} instead of {answers[1]!s:.100}")
                return
            if sum(ours + theirs) > ROW_BUDGET_MS:
                break
        self.board.add(name, statistics.median(ours), statistics.median(theirs), "ms")

    def window(self, seconds: float) -> Callable[[], None]:
        """The time for which a load is measured."""
        return lambda: time.sleep(0.3 if self.setup.quick else seconds)

    def rate(self, kind: str, clients: int) -> None:
        """Adds a row with the median rates of one kind of request."""
        rounds = [[side.load.run(kind, clients, self.window(2)) for side in self.sides] for _ in range(1 if self.setup.quick else 3)]
        self.add_loads(f"{kind}, {clients} client{'s' if clients > 1 else ''}", rounds, lambda load: load.rate, "/s")

    def add_loads(self, name: str, rounds: list[list[LoadResult]], figure: Callable[[LoadResult], float], unit: str) -> None:
        """Each round has a load for each side. Terrane's failed requests are a fault; those of MongoDB are noted."""
        our_errors, their_errors = (sum(load.errors for load in loads) for loads in zip(*rounds))
        ours, theirs = (statistics.median(map(figure, loads)) for loads in zip(*rounds))
        if our_errors or not ours or not theirs:
            self.board.fault(name, f"{our_errors} requests failed in Terrane and {their_errors} in MongoDB")
        else:
            self.board.add(name, ours, theirs, unit, f"{their_errors} requests failed in MongoDB" if their_errors else "")


@contextlib.contextmanager
def start_contest(parts: str, setup: Setup, board: Scoreboard) -> Iterator[Contest]:
    """Starts both databases without data and without balancers. The rows of the block form one table."""
    with tempfile.TemporaryDirectory(prefix="versus-", dir=setup.directory) as directory, contextlib.ExitStack() as stack:
        def connect(uri: str) -> Any:
            return stack.enter_context(pymongo.MongoClient(uri, uuidRepresentation="standard"))

        def side(name: str, uri: str) -> Side:
            client = connect(uri)
            client.admin.command("balancerStop" if setup.shards else "ping")
            return Side(name, client.shop, LoadGenerator(setup.load, uri, setup.orders))

        theirs = stack.enter_context(mongodb_servers(shards=setup.shards, replicas=setup.replicas, directory=Path(directory)))
        program, data = setup.programs / "terrane", Path(directory, "terrane")
        if setup.shards:
            ours = stack.enter_context(terrane_cluster(program, data, setup.shards, setup.replicas))
            shape = f"{setup.shards} shards of {setup.replicas}"
        else:
            ours = stack.enter_context(terrane_node(program, data))
            shape = "one process"
        board.begin_table(f"mongodb: {parts}; {setup.orders:,} orders; {shape}", f"MongoDB {mongodb_build(theirs.uri).version}")
        yield Contest(setup, board, side("Terrane", ours), side("MongoDB", theirs.uri), list(map(connect, theirs.shard_uris.values())))
        board.end_table()
