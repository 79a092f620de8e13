"""Idioms of a payments team: an invoice as a lock, an outbox that stays empty, and a report from one snapshot."""
import sys
import time
import uuid
from collections import defaultdict
from pathlib import Path
from random import Random
from typing import Any

from dataset import ACCOUNTS, BALANCE, Doc, Step, key_of
from run import Run

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from snapshot_reads import Snapshot  # noqa: E402

INVOICES = 3
MESSAGES = ["created", "paid", "shipped"]


class Invoices:
    """A worker locks an invoice by writing it. No other one may get it before the first has begun to commit."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.holders: dict[int, float] = {}  # since when

    def fill(self) -> None:
        self.run.db.invoices.insert_many([key_of(number) for number in range(INVOICES)])

    def worker(self, db: Any, random: Random) -> Step:
        def work(session: Any) -> None:
            number, began = random.randrange(INVOICES), time.monotonic()
            db.invoices.update_one(key_of(number), {"$set": {"lock": uuid.uuid4().hex}}, session=session)
            if self.run.plant("lock"):
                self.holders[number] = 0
            since = self.holders.setdefault(number, began)
            # A resharding ends open transactions, and so may a fault.
            is_excused = since > 0 and (since < self.run.disturbed_until or self.run.may_be_resharded("invoices", since))
            self.run.expect(since == began or is_excused, "lock", f"two transactions have invoice {number}")
            time.sleep(0.2)  # the card's bank answers
            self.holders.pop(number, None)

        def step() -> None:
            with self.run.request("charge"), db.client.start_session() as session:
                session.with_transaction(work)

        return step


class Outbox:
    """A transaction inserts messages with random keys, and deletes them again. Only the stream has them."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.committed: set[int] = set()
        self.unknown: set[int] = set()

    def step(self, random: Random) -> None:
        outbox, order = self.run.db.outbox, random.getrandbits(50)

        def work(session: Any) -> None:
            keys = [key_of(random.getrandbits(50)) for _ in MESSAGES]
            messages = MESSAGES[::-1] if self.run.plant("outbox") else MESSAGES
            for key, message in zip(keys, messages):
                outbox.insert_one(key | {"order": order, "message": message}, session=session)
            for key in keys:
                outbox.delete_one(key, session=session)

        with self.run.request("outbox") as outcome, outbox.database.client.start_session() as session:
            session.with_transaction(work)
        (self.committed if outcome.ok else self.unknown).add(order)

    def check(self, events: list[Doc]) -> None:
        transactions: dict[tuple[bytes, int], list[Doc]] = defaultdict(list)
        for event in events:
            if event["ns"]["coll"] == "outbox":
                transactions[event["lsid"]["id"], event["txnNumber"]].append(event)
        orders = []
        for writes in transactions.values():
            seen = [event["fullDocument"]["message"] if event["operationType"] == "insert" else "" for event in writes]
            self.run.expect(seen == MESSAGES + [""] * len(MESSAGES), "outbox", f"the events of a transaction are {seen}")
            orders.append(writes[0].get("fullDocument", {}).get("order"))
        self.run.expect_same([order for order in orders if order not in self.unknown], self.committed, "outbox", "orders")


def report(run: Run, random: Random) -> None:
    """Reads one snapshot of the accounts for up to four minutes, with ever new queries."""
    began, snapshot = time.monotonic(), Snapshot(run.db.accounts)
    until = began + random.uniform(0, min(240, run.options.seconds / 4))

    def has_met(fault: str) -> bool:
        if fault == "resharding":
            return run.may_be_resharded("accounts", began)
        return run.has_lasted(fault, began)

    with run.request("snapshot", has_met) as outcome:
        first = snapshot.find()
        run.expect(sum(one["balance"] for one in first) == ACCOUNTS * BALANCE, "snapshot", "it has a wrong sum")
        if run.plant("snapshot"):
            run.db.accounts.update_many({}, {"$inc": {"reports": 1}})
            run.expect_same(Snapshot(run.db.accounts).find(), first, "snapshot", "a read has lost its time")
    while outcome.ok and time.monotonic() < until and not run.stop.wait(1):
        least = random.choice(first)["balance"]
        with run.request("snapshot", has_met) as outcome:
            seen = snapshot.find({"balance": {"$gte": least}}, sort={"balance": random.choice([1, -1])})
            run.expect_same(seen, [one for one in first if one["balance"] >= least], "snapshot",
                            f"balances from {least} on, after {time.monotonic() - began:.0f} s")
