"""Applications that know what each answer must be."""
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from random import Random
from typing import Any

from pymongo import ReturnDocument, UpdateOne
from pymongo.client_session import ClientSession
from pymongo.errors import DuplicateKeyError

from dataset import ACCOUNTS, BALANCE, Doc, Dump, GROUP, GROUPS, ITEMS, SPREAD, STILL, Step, key_of
from run import Run


class Bank:
    """Each transfer changes two accounts and adds a line to the ledger. Some are aborted on purpose."""

    class Regret(Exception):
        pass

    def __init__(self, run: Run) -> None:
        self.run = run
        self.committed: set[int] = set()
        self.unknown: set[int] = set()

    def transfer(self, db: Any, random: Random) -> None:
        number = random.getrandbits(50)
        source, target = random.sample(range(ACCOUNTS), 2)
        amount, regrets = random.randint(1, 9), random.random() < 0.1

        def work(session: ClientSession) -> None:
            old = db.accounts.find_one({"_id": source}, session=session)
            assert old, f"account {source} is missing"
            db.accounts.update_one(key_of(source), {"$set": {"balance": old["balance"] - amount}}, session=session)
            db.accounts.update_one({"_id": target}, {"$inc": {"balance": amount}}, session=session)
            db.ledger.insert_one(key_of(number) | {"from": source, "to": target, "amount": amount}, session=session)
            if regrets:
                raise Bank.Regret

        with suppress(Bank.Regret):
            with self.run.request("transfer") as outcome, db.client.start_session() as session:
                session.with_transaction(work)
                if self.run.plant("ledger"):
                    db.ledger.delete_one(key_of(number))
                self.run.expect(db.ledger.find_one(key_of(number)), "ledger", f"{number} is unseen after its commit")
            (self.committed if outcome.ok else self.unknown).add(number)

    def audit(self, random: Random) -> None:
        db = self.run.db
        query = random.choice([{}, {"balance": {"$gt": -10**9}}])
        order = random.choice([None, [("balance", 1)]])
        if self.run.plant("bank"):
            db.accounts.update_one(key_of(0), {"$inc": {"balance": 1}})

        def work(session: ClientSession) -> None:
            first = list(db.accounts.find(query, sort=order, batch_size=7, session=session))
            total = sum(account["balance"] for account in first)
            self.run.expect((len(first), total) == (ACCOUNTS, ACCOUNTS * BALANCE), "bank",
                            f"a snapshot has {total} in {len(first)} accounts ({query}, {order})")
            time.sleep(random.random())
            second = list(db.accounts.find(query, sort=order, session=session))
            self.run.expect_same(second, first, "bank", f"a snapshot has changed ({query}, {order})")

        with self.run.request("audit"), db.client.start_session() as session:
            session.with_transaction(work)

    def check_balances(self, data: Dump, where: str) -> None:
        right = dict.fromkeys(range(ACCOUNTS), BALANCE)
        for line in data["ledger"].values():
            right[line["from"]] -= line["amount"]
            right[line["to"]] += line["amount"]
        seen = [(number, account["balance"]) for number, account in data["accounts"].items()]
        self.run.expect_same(seen, right.items(), "bank", f"balances against the ledger {where}")

    def finish(self, data: Dump) -> None:
        self.run.expect_same(set(data["ledger"]) - self.unknown, self.committed, "ledger", "committed transfers")
        self.check_balances(data, "at the end")


class Counters:
    """Only one thread writes a group of counters, so it knows their values. Only an error widens the bounds."""

    def __init__(self, run: Run, group: int, db: Any) -> None:
        self.run, self.group, self.counters = run, group, db.counters
        self.numbers = list(range(group * GROUP, (group + 1) * GROUP))
        self.least, self.most = dict.fromkeys(self.numbers, 0), dict.fromkeys(self.numbers, 0)

    def step(self, random: Random) -> None:
        kind = random.choice(["updateOne", "findAndModify", "bulk", "updateMany"])
        chosen = random.sample(self.numbers, {"bulk": 8, "updateMany": GROUP}.get(kind, 1))
        filters = [random.choice([key_of(n), {"_id": n}]) for n in chosen]
        add = {"$inc": {"n": 1}}
        if self.run.plant("counter"):
            self.counters.update_one(filters[0], add)
        with self.run.request(kind) as outcome:
            if kind == "updateOne":
                changed = self.counters.update_one(filters[0], add).modified_count
            elif kind == "findAndModify":
                changed = bool(self.counters.find_one_and_update(filters[0], add, sort=[("n", 1)],
                                                                 return_document=ReturnDocument.AFTER))
            elif kind == "bulk":
                changed = self.counters.bulk_write([UpdateOne(f, add) for f in filters],
                                                   ordered=random.random() < 0.5).modified_count
            else:
                skipped: Doc = {"_id": {"$ne": chosen[0]}} if self.run.plant("many") else {}
                changed = self.counters.update_many({"group": self.group, **skipped}, add).modified_count
            self.run.expect(changed == len(chosen), "many", f"{kind} reports {changed} of {len(chosen)} changes")
        for number in chosen:
            self.most[number] += 1
            self.least[number] += outcome.ok
        with self.run.request("read counters"):
            self.check(list(self.counters.find({"group": self.group})), f"after {kind}")

    def step_by_key(self, random: Random) -> None:
        """What most applications do most: one write and some reads by the whole key. Another client reads too."""
        number = random.choice(self.numbers)
        with self.run.request("update by key") as outcome:
            changed = self.counters.update_one(key_of(number), {"$inc": {"n": 1}}).modified_count
            self.run.expect(changed == 1, "counter", f"an update of {number} has changed nothing")
        self.most[number] += 1
        self.least[number] += outcome.ok
        for wanted in [number, *random.sample(self.numbers, 3)]:
            db = random.choice([self.run.db, self.run.db_without_retries])
            with self.run.request("read by key"):
                self.check(list(db.counters.find(key_of(wanted))), "by key", [wanted])

    def check(self, documents: list[Doc], when: str, numbers: list[int] | None = None) -> None:
        self.run.expect_same([d["_id"] for d in documents], numbers or self.numbers, "counter", f"documents {when}")
        for document in documents:
            number, value = document["_id"], document["n"]
            least, most = self.least[number], self.most[number]
            if not least <= value <= most:
                self.run.expect(False, "counter", f"{number} is {value}, not {least} to {most}, {when}")
                self.most[number] = value
            self.least[number] = value


class Unique:
    """Threads race for a few unique values. Nobody may get one that another has not begun to give back."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.holders: dict[tuple[str, int], int] = {}

    def racer(self, random: Random) -> Step:
        mine: list[tuple[str, int, Doc]] = []

        def step() -> None:
            name, value = random.choice(["names", "seats"]), random.randrange(4)
            key = key_of(random.getrandbits(50)) | {"a": value * 13}
            if self.take(name, value, key, random):
                mine.append((name, value, key))
            if len(mine) > 1:
                name, value, key = mine[0]
                if self.holders.get((name, value)) == key["_id"]:
                    del self.holders[name, value]
                with self.run.request("give back"):
                    self.run.db[name].delete_one(key)
                    mine.pop(0)

        return step

    def take(self, name: str, value: int, key: Doc, random: Random) -> bool:
        """Returns whether the document may exist."""
        collection, way = self.run.db[name], random.randrange(3)
        fields = {"values": [value, key["_id"]]}
        if self.run.plant("unique"):
            self.run.db.names.drop_indexes()
        with self.run.request("take unique"), self.run.db.client.start_session() as session:
            try:
                if way == 0:
                    collection.insert_one(key | fields)
                elif way == 1:
                    collection.update_one(key, {"$set": fields}, upsert=True)
                else:  # the first statement makes it a transaction over several shards
                    session.with_transaction(lambda s: (
                        self.run.db.accounts.update_one(key_of(value), {"$inc": {"taken": 1}}, session=s),
                        collection.insert_one(key | fields, session=s)))
            except DuplicateKeyError:
                self.run.expect(not collection.find_one(key), "unique", f"{key} was refused, but is in {name}")
                return False
            holder = self.holders.setdefault((name, value), key["_id"])
            self.run.expect(holder == key["_id"], "unique", f"{holder} and {key['_id']} have {value} in {name}")
        return True


class Items:
    """One thread writes, and compares searches that can use an index, and scans, with what it has written."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.model: dict[int, Doc] = {}
        self.unknown: set[int] = set()
        self.next = 0

    def write(self, random: Random) -> None:
        items = self.run.db.items
        fields = {"x": random.randrange(20), "tags": random.sample(range(20), random.randrange(4))}
        if len(self.model) < random.randrange(1, ITEMS):
            new = {n: key_of(n) | fields for n in range(self.next, self.next + 10)}
            self.next += 10
            with self.run.request("insertMany"):
                items.insert_many(list(new.values()), ordered=random.random() < 0.5)
                self.model |= new
            self.unknown |= new.keys() - self.model.keys()
            return
        old = self.model.pop(random.choice(list(self.model)))
        key = {field: old[field] for field in ("_id", "a", "b")}
        kind = random.choice(["delete", "replace", "set", "change key"])
        if kind == "change key":
            fields["a"] = random.randrange(SPREAD)
        with self.run.request(kind) as outcome:
            if kind == "delete":
                matched = items.delete_one(key).deleted_count
            else:
                matched = (items.replace_one(key, old | fields) if kind == "replace"
                           else items.update_one(key, {"$set": fields})).matched_count
                self.model[old["_id"]] = old | fields
            self.run.expect(matched == 1, "index", f"{kind} of {key} has matched {matched}")
        if not outcome.ok:
            self.unknown.add(old["_id"])

    def step(self, random: Random) -> None:
        self.write(random)
        items, value = self.run.db.items, random.randrange(20)
        if self.run.plant("index"):
            items.insert_one(key_of(-1) | {"x": value, "tags": [value]})
        searches: list[tuple[Doc, Callable[[Doc], bool]]] = [
            ({"x": value}, lambda d: bool(d["x"] == value)),
            ({"tags": value}, lambda d: value in d["tags"]),
            ({"tags": {"$gte": value, "$lte": value}},
             lambda d: bool(d["tags"]) and min(d["tags"]) <= value <= max(d["tags"])),
        ]
        query, matches = random.choice(searches)
        order = random.choice([None, [("x", 1)], [("tags", -1)]])
        for asked, sort in (query, order), ({"$nor": [{"$nor": [query]}]}, None):
            with self.run.request("search"):
                self.check(items.find(asked, sort=sort), filter(matches, self.model.values()), f"{asked} by {sort}")

    def check(self, seen: Iterable[Doc], right: Iterable[Doc], text: str) -> None:
        self.run.expect_same([d for d in seen if d["_id"] not in self.unknown], right, "index", text)


def read_slowly(run: Run, random: Random) -> None:
    """Nobody writes `still`, so a cursor must return each document once, however long it takes."""
    kind = random.choice(["plain", "tags", "rank", "a", "_id", "pipeline"])
    direction, still, seen = random.choice([1, -1]), run.db.still, []
    before = run.reshardings["still"]
    if run.plant("cursor"):
        still.delete_one(key_of(5))

    def has_met(fault: str) -> bool:
        return fault == "second resharding" and run.reshardings["still"] > max(before, 1)

    with run.request(f"cursor {kind}", has_met):
        cursor: Iterable[Doc]
        if kind == "pipeline":
            cursor = still.aggregate([{"$set": {"c": 1}}], batchSize=100)
        elif kind in ("plain", "tags"):
            cursor = still.find({"tags": {"$gte": 0}} if kind == "tags" else {}, batch_size=100)
        else:
            cursor = still.find(sort=[(kind, direction)], batch_size=100)
        for document in cursor:
            seen.append((document["_id"], direction * document[kind] if kind in ("rank", "a", "_id") else 0))
            if len(seen) % 100 == 0:
                run.stop.wait(min(0.25 + run.pause / 4, 1))
        run.expect_same([number for number, _ in seen], range(STILL), "cursor", kind)
        run.expect(all(x[1] <= y[1] for x, y in zip(seen, seen[1:])), "cursor", f"not in the order of {kind}")


def write_output(run: Run, random: Random) -> None:
    stamp, kind = random.getrandbits(30), random.choice(["$out", "$merge", "rename"])
    target = {"$out": "report", "$merge": "sums", "rename": "draft"}[kind]
    stages: list[Doc] = [{"$group": {"_id": "$group", "n": {"$sum": 1}}}, {"$set": {"stamp": stamp}}]
    with run.request(kind):
        run.db.counters.aggregate([*stages, {"$merge" if kind == "$merge" else "$out": target}])
        if kind == "rename":
            run.db.draft.rename(target := "report", dropTarget=True)
        if run.plant("output"):
            run.db[target].delete_one({"_id": 0})
        run.expect_same(run.db[target].find(), [{"_id": g, "n": GROUP, "stamp": stamp} for g in range(GROUPS)], "output", kind)


def write_expiring(run: Run, renewed: set[int], random: Random) -> None:
    """Inserts a document that has expired. If a renewal still finds it, it must stay."""
    number, now = random.getrandbits(50), datetime.now(timezone.utc)
    with run.request("expiring"):
        run.db.expiring.insert_one(key_of(number) | {"at": now})
        time.sleep(random.random() / 2)
        renewal = {"$set": {"at": now + timedelta(days=30)}}
        if random.random() < 0.5 and run.db.expiring.update_one(key_of(number), renewal).matched_count:
            renewed.add(number)
            if run.plant("ttl"):
                run.db.expiring.update_one(key_of(number), {"$set": {"at": now}})
