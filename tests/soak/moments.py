"""Idioms that rely on each batch of a plain read showing one moment. Their clients have the driver's default settings."""
import itertools
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from random import Random
from typing import Any

from dataset import Doc, SHARDS
from run import Run

DATABASE = "moments"
BORDERS = ["5", "a"]  # of the spread collection, whose ids are hexadecimal
ACCOUNTS, BALANCE, GAUGES, LARGE = 12, 100, 12, 10_500
WRITES = 8  # in each race
MOMENT_SECONDS = 1  # a longer read may show several moments
OFFSET_SECONDS = 0.45  # more than the fault `clock` sets two clocks apart


def new_id(random: Random) -> str:
    return f"{random.getrandbits(128):032x}"


def race(write: Callable[[], None], read: Callable[[], None]) -> None:
    """Reads again and again while the writer works, and once more."""
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        while not writing.done():
            read()
            time.sleep(0.002)
        writing.result()
    read()


class Idioms:
    """On one collection. Each client uses both proxies, and the reader is none of the writers."""

    def __init__(self, run: Run, spread: bool) -> None:
        self.run, self.spread, self.name = run, spread, "spread" if spread else "sharded"
        self.reader, self.writer, self.other_writer = (run.connect().client[DATABASE][self.name] for _ in range(3))
        self.accounts: list[str] = []
        self.numbers = itertools.count(1)
        self.event: Doc | None = None  # until it is acknowledged
        self.appended = self.polled = self.gauge = 0

    def fill(self, random: Random) -> None:
        cluster, name = self.run.cluster, self.writer.full_name
        if not self.spread:
            cluster.ask("collection", "create", name, "--shard-key", {"_id": "hashed"}, "--chunks", len(SHARDS))
        self.accounts = [new_id(random) for _ in range(ACCOUNTS)]
        self.writer.insert_many([*({"_id": account, "balance": BALANCE} for account in self.accounts),
                                 *({"_id": new_id(random), "gauge": 0} for _ in range(GAUGES)), {"_id": new_id(random), "token": True}])
        if not self.spread:
            return
        self.writer.create_index("seq")
        cluster.ask("collection", "spread", name)
        home = cluster.ask("chunk", "list", name)["chunks"][0]["chunk"]["shard"]
        for border, shard in zip(BORDERS, (shard for shard in SHARDS if shard != home)):
            cluster.ask("chunk", "split", name, "--at", {"_id": border})
            cluster.ask("chunk", "move", name, "--key", {"_id": border}, "--to", shard, "--wait")

    def step(self, random: Random) -> None:
        for idiom in self.poll, self.add_up, self.pass_token, self.read_on:
            idiom(random)

    def expect_moment(self, good: object, began: float, check: str, text: str) -> None:
        """For a read that has just ended. A clock that is an hour off voids the order of writes."""
        is_bound = time.monotonic() - began < MOMENT_SECONDS and (check == "sum" or not self.run.has_lasted("wrong-clock", began - 5))
        self.run.expect(good or not is_bound, check, f"{self.name}: {text}")

    def poll(self, random: Random) -> None:
        """One writer numbers its events, and the reader asks for those after the last one."""
        sort = random.choice([None, [("seq", 1)]])
        batch_size = random.choice([0, 2]) if sort and self.spread else 0  # only an index lets a cursor go on after a place
        relieved_at = random.randrange(4 * WRITES)

        def write() -> None:
            for turn in range(WRITES):
                if turn == relieved_at:  # the other client has heard of no write
                    time.sleep(OFFSET_SECONDS)
                    self.writer, self.other_writer = self.other_writer, self.writer
                if self.run.plant("poller"):
                    next(self.numbers)
                self.event = event = self.event or {"_id": new_id(random), "seq": next(self.numbers)}
                with self.run.request("moments: append"):
                    self.writer.replace_one({"_id": event["_id"]}, event, upsert=True)
                    self.event, self.appended = None, event["seq"]

        def read() -> None:
            began, acknowledged, last = time.monotonic(), self.appended, self.polled
            with self.run.request("moments: poll"):
                seen = sorted(event["seq"] for event in self.reader.find({"seq": {"$gt": last}}, sort=sort, batch_size=batch_size))
                self.polled = max([last, *seen])
                text = f"after {last} come {seen}; {acknowledged} was acknowledged before (sort {sort}, batches of {batch_size})"
                self.run.expect(set(range(last + 1, acknowledged + 1)) <= set(seen), "poller", f"{self.name}: {text}")
                self.expect_moment(seen == list(range(last + 1, self.polled + 1)), began, "poller", text)

        race(write, read)
        with self.run.request("moments: forget events"):
            self.reader.delete_many({"seq": {"$lte": min(self.polled, self.appended)}})

    def add_up(self, random: Random) -> None:
        query = {"balance": {"$exists": True}}
        ways = itertools.cycle(["find", "aggregate"])
        if self.run.plant("sum"):
            self.writer.update_one({"_id": self.accounts[0]}, {"$inc": {"balance": 1}})

        def transfer(session: Any) -> None:
            for account, amount in zip(random.sample(self.accounts, 2), (-7, 7)):
                self.writer.update_one({"_id": account}, {"$inc": {"balance": amount}}, session=session)

        def write() -> None:
            for _ in range(WRITES // 2):
                with self.run.request("moments: transfer"), self.writer.database.client.start_session() as session:
                    session.with_transaction(transfer)

        def read() -> None:
            began, way = time.monotonic(), next(ways)
            with self.run.request("moments: sum"):
                parts = self.reader.find(query) if way == "find" else self.reader.aggregate(
                    [{"$match": query}, {"$group": {"_id": None, "balance": {"$sum": "$balance"}}}])
                total = sum(part["balance"] for part in parts)
                self.expect_moment(total == ACCOUNTS * BALANCE, began, "sum", f"{way} adds the accounts up to {total}")

        race(write, read)

    def pass_token(self, random: Random) -> None:
        """The writer inserts a new token before it deletes the old one, so there always is one."""
        query = {"token": True}
        ways = itertools.cycle(["find_one", "count_documents"])

        def write() -> None:
            if self.run.plant("token"):
                self.writer.delete_many(query)
                time.sleep(MOMENT_SECONDS)
            for _ in range(WRITES // 2):
                with self.run.request("moments: pass token"):
                    new = self.writer.insert_one({"_id": new_id(random)} | query).inserted_id
                    self.writer.delete_one({"_id": {"$ne": new}} | query)

        def read() -> None:
            began, way = time.monotonic(), next(ways)
            with self.run.request("moments: look for token"):
                self.expect_moment(getattr(self.reader, way)(query), began, "token", f"{way} finds no token")

        race(write, read)

    def read_on(self, random: Random) -> None:
        """Another client changes all documents between the batches of a cursor."""
        query, least = {"gauge": {"$gte": 0}}, 0
        with self.run.request("moments: read on"), self.reader.find(query, batch_size=random.randint(2, GAUGES // 2)) as cursor:
            for number, document in enumerate(cursor, 1):
                self.run.expect(document["gauge"] >= least, "next batch", f"{self.name}: it has {document} after the write of {least}")
                if number == cursor.retrieved:
                    least = self.gauge = self.gauge + 1
                    if not self.run.plant("next batch"):
                        self.writer.update_many(query, {"$max": {"gauge": least}})


class LargeCommits:
    """A transaction changes more documents than one entry of the log holds."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.reader, self.writer = (run.connect().client[DATABASE].large for _ in range(2))

    def fill(self) -> None:
        self.writer.insert_many([{"_id": number, "round": 0} for number in range(LARGE)])

    def step(self, _: Random) -> None:
        is_committing = False
        if self.run.plant("large commit"):
            self.writer.update_one({"_id": 0}, {"$inc": {"round": 1}})

        def work(session: Any) -> None:
            nonlocal is_committing
            self.writer.update_many({}, {"$inc": {"round": 1}}, session=session)
            is_committing = True

        def write() -> None:
            with self.run.request("moments: large commit"), self.writer.database.client.start_session() as session:
                session.with_transaction(work)

        def read() -> None:
            began = time.monotonic()
            if not is_committing:
                return
            with self.run.request("moments: rounds"):
                rounds = self.reader.distinct("round", {"_id": {"$in": [*range(0, LARGE, 500), LARGE - 1]}})
                is_whole = len(rounds) == 1 or time.monotonic() - began >= MOMENT_SECONDS
                self.run.expect(is_whole, "large commit", f"a read has documents of the rounds {rounds}")

        race(write, read)
        self.run.stop.wait(20)
