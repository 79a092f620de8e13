"""An application with transactions, and moves beside it. It knows which versions each document may have after a disaster."""
import contextlib
import dataclasses
import itertools
import random
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from pymongo.errors import PyMongoError

from site_of_test import Cluster

COLLECTIONS = "plain", "indexed"  # the second has a global index
WORKERS, KEYS, CHUNKS = 4, 1200, 6
Key = tuple[str, int]


@dataclasses.dataclass
class Write:
    version: int | None  # None: a delete
    sent: float
    acknowledged: float | None = None


class Application:
    """Each worker has its own keys. So the writes of a key follow each other."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster = cluster
        self.clients = [cluster.mongo(proxy=name) for name, process in cluster.processes.items() if process["role"] == "proxy"]
        self.history: dict[Key, list[Write]] = {(name, key): [Write(None, 0, 0)] for name in COLLECTIONS for key in range(KEYS)}
        self.versions = itertools.count(1)
        self.acknowledged = self.transactions = self.moves = 0
        self.errors: list[str] = []
        self.random = random.Random(seed)
        for name in COLLECTIONS:
            cluster.run("collection", "create", f"bank.{name}", "--shard-key", '{"_id": 1}')
            for bound in range(KEYS // CHUNKS, KEYS, KEYS // CHUNKS):
                cluster.run("chunk", "split", f"bank.{name}", "--at", f'{{"_id": {bound}}}')
        self.clients[0].bank.indexed.create_index("mail", unique=True)
        for _ in range(2 * CHUNKS):
            self.move()

    def move(self) -> None:
        """Any command may fail during a disaster."""
        choose, place = self.random.choice, ("--dir", str(self.cluster.directory), "--deadline", "2s")
        attempt = self.cluster.site.attempt
        shards = [line.split()[0] for line in attempt("shard", "list", *place).stdout.splitlines()[1:] if line.startswith("s")]
        if not shards:
            return
        window = choose([(), (), ("--reversible", "3s")])
        moved = attempt("chunk", "move", f"bank.{choose(COLLECTIONS)}", "--key", f'{{"_id": {self.random.randrange(KEYS)}}}',
                        "--to", choose(shards), *window, "--wait", "2s", *place)
        self.moves += moved.returncode == 0
        if window and moved.returncode == 0 and choose([True, False]):
            attempt("move", "rollback", moved.stdout.split()[1], "--detach", *place)

    def write(self, client: Any, keys: list[Key], deletes: bool) -> None:
        writes = [Write(None if deletes else next(self.versions), time.time()) for _ in keys]

        def send(session: Any = None) -> None:
            for (name, key), write in zip(keys, writes):
                if deletes:
                    client.bank[name].delete_one({"_id": key}, session=session)
                else:
                    client.bank[name].replace_one({"_id": key}, {"mail": f"m{key}", "version": write.version}, True, session=session)

        for key, write in zip(keys, writes):
            self.history[key].append(write)
        try:
            if len(keys) == 1:
                send()
            else:
                with client.start_session() as session, session.start_transaction():
                    send(session)
                self.transactions += 1
        except PyMongoError as error:
            return self.errors.append(str(error)[:300])
        for write in writes:
            write.acknowledged = time.time()
        self.acknowledged += 1

    @contextlib.contextmanager
    def running(self) -> Iterator[Callable[[], None]]:
        """Yields a function that ends the moves early."""
        ended, moves_ended = threading.Event(), threading.Event()

        def work(number: int, own: random.Random) -> None:
            while not ended.wait(0.01):
                keys = [(own.choice(COLLECTIONS), key) for key in own.sample(range(number, KEYS, WORKERS), own.choice([1, 1, 3]))]
                self.write(self.clients[number % len(self.clients)], keys, deletes=own.random() < 0.15)

        def move() -> None:
            while not moves_ended.wait(0.02):
                self.move()

        def end_moves() -> None:
            moves_ended.set()
            threads[0].join()

        threads = [threading.Thread(target=move),
                   *(threading.Thread(target=work, args=(number, random.Random(self.random.random()))) for number in range(WORKERS))]
        for thread in threads:
            thread.start()
        try:
            yield end_moves
        finally:
            ended.set()
            moves_ended.set()
            for thread in threads:
                thread.join()

    def keys_on(self, shard: str) -> set[Key]:
        """For `--json`, a bound is the encoded key, so the chunks are found by their places."""
        return {(name, key) for name in COLLECTIONS
                for place, one in enumerate(self.cluster.ask("chunk", "list", f"bank.{name}", "--deadline", "20s")["chunks"])
                if one["chunk"]["shard"] == shard for key in range(place * KEYS // CHUNKS, (place + 1) * KEYS // CHUNKS)}

    def judge(self, may_be_lost: Callable[[Key, Write], bool] = lambda key, write: False) -> int:
        """Call it while nothing runs. Returns the number of acknowledged writes that are gone."""
        lost = 0
        for name in COLLECTIONS:
            views = [[(one["_id"], one["version"]) for one in client.bank[name].find().sort("_id")] for client in self.clients]
            assert all(view == views[0] for view in views), f"the proxies see {name} differently"
            found = dict(views[0])
            assert len(found) == len(views[0]), f"{name} has a key twice"
            for number in range(KEYS):
                writes, version = self.history[name, number], found.get(number)
                last = max(place for place, write in enumerate(writes)
                           if write.acknowledged is not None and not may_be_lost((name, number), write))
                kept = [place for place in range(last, len(writes)) if writes[place].version == version]
                assert kept, f"{name} {number} has version {version} after {writes[last:]}"
                lost += sum(write.acknowledged is not None for write in writes[kept[-1] + 1:])
                self.history[name, number] = [Write(version, 0, 0)]
        return lost
