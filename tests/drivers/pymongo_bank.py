"""Transfers and audits in transactions of PyMongo, in the rounds of application.py. usage: pymongo_bank.py URI

Accounts have numbers as _id, and receipts have strings. They share a collection, which may be sharded.
"""
import random
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymongo import MongoClient

TELLERS = 16
AUDITORS = 2
ACCOUNTS = 100
OPENING_BALANCE = 1000
PER_ROUND = 5


@dataclass
class Transfer:
    receipt: str
    payer: int
    payee: int
    amount: int
    tries: int = 0

    def run(self, session: Any) -> None:
        """If the driver runs a committed transfer again, the receipt is a duplicate. A missed conflict changes the sum."""
        self.tries += 1
        bank = session.client.app.bank
        bank.insert_one({"_id": self.receipt}, session=session)
        balance = bank.find_one({"_id": self.payer}, session=session)["balance"]
        bank.update_one({"_id": self.payer}, {"$set": {"balance": balance - self.amount}}, session=session)
        bank.update_one({"_id": self.payee}, {"$inc": {"balance": self.amount}}, session=session)


def audit(session: Any) -> None:
    """Uses several statements, so the sum is right only if all read at one time."""
    bank = session.client.app.bank
    parts = list(bank.find({"_id": {"$lt": ACCOUNTS // 2}}, batch_size=20, session=session))
    parts += bank.aggregate([{"$match": {"_id": {"$gte": ACCOUNTS // 2}}}, {"$group": {"_id": None, "balance": {"$sum": "$balance"}}}],
                            session=session)
    total = sum(part["balance"] for part in parts)
    assert total == ACCOUNTS * OPENING_BALANCE, total


def open_accounts(client: Any) -> None:
    client.app.bank.insert_many({"_id": account, "balance": OPENING_BALANCE} for account in range(ACCOUNTS))


def check_books(client: Any, acknowledged: list[Transfer]) -> None:
    """The bank must hold each of these transfers once, and no other."""
    expected = dict.fromkeys(range(ACCOUNTS), OPENING_BALANCE)
    for transfer in acknowledged:
        expected[transfer.payer] -= transfer.amount
        expected[transfer.payee] += transfer.amount
    found = {(document["_id"], document.get("balance")) for document in client.app.bank.find()}
    differences = found ^ {*expected.items(), *((transfer.receipt, None) for transfer in acknowledged)}
    assert not differences, differences


def work(client: Any, worker: int, number: int) -> list[Transfer]:
    """One worker's part of a round."""
    acknowledged = []
    with client.start_session() as session:
        for i in range(PER_ROUND):
            if worker < TELLERS:
                payer, payee = random.sample(range(ACCOUNTS), 2)
                transfer = Transfer(f"{worker}/{number}/{i}", payer, payee, random.randrange(1, 100))
                session.with_transaction(transfer.run)
                acknowledged.append(transfer)
            else:
                session.with_transaction(audit)
    return acknowledged


def main() -> None:
    client = MongoClient(sys.argv[1])
    open_accounts(client)
    transfers: list[Transfer] = []
    rounds = 0
    with ThreadPoolExecutor(TELLERS + AUDITORS) as pool:
        while (step := Path("step").read_text()) != "stop":
            for acknowledged in pool.map(lambda worker: work(client, worker, rounds), range(TELLERS + AUDITORS)):
                transfers += acknowledged
            Path(f"done-{step}").touch()
            rounds += 1
    check_books(client, transfers)
    Path("done-stop").touch()
    print(f"{len(transfers)} transfers in {sum(transfer.tries for transfer in transfers)} tries, {rounds * AUDITORS * PER_ROUND} audits")


if __name__ == "__main__":
    main()
