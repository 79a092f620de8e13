"""An application whose collection is spread by one key after the other. It changes and removes the fields of these keys."""
from collections.abc import Iterable
from random import Random
from typing import Any

from dataset import Doc
from run import Run

TICKETS, OWNERS, QUEUES = 1500, 60, 150


def owners_of(ticket: Doc) -> list[Any]:
    owner = ticket.get("owner")
    return owner if isinstance(owner, list) else [owner]


class Tickets:
    """For one thread, so it knows each document. An unsharded collection would answer in the order of `_id`."""

    def __init__(self, run: Run) -> None:
        self.run, self.collection = run, run.db.tickets
        self.model: dict[int, Doc] = {}
        self.is_known = True

    def fill(self, random: Random) -> None:
        self.model = {number: self.new_ticket(number, random) for number in range(TICKETS)}
        self.collection.create_index("queue")
        self.collection.insert_many(self.model.values())

    @staticmethod
    def new_ticket(number: int, random: Random) -> Doc:
        return {"_id": number, "owner": random.randrange(OWNERS), "queue": random.randrange(QUEUES), "n": 0}

    def step(self, random: Random) -> None:
        if not self.is_known:
            with self.run.request("read tickets"):
                self.model = {ticket["_id"]: ticket for ticket in self.collection.find()}
                self.is_known = True
            return
        with self.run.request("change tickets") as outcome:
            random.choice([self.reassign, self.reassign, self.take_first, self.move_queue, self.replace])(random)
        self.is_known = outcome.ok
        owner = random.choice([None, *range(OWNERS)])
        if self.is_known:
            with self.run.request("read tickets"):
                if self.run.plant("tickets"):
                    self.collection.insert_one({"_id": -1, "owner": owner})
                owned = [ticket for ticket in self.model.values() if owner in owners_of(ticket)]
                self.check(self.collection.find({"owner": owner}), owned, f"of {owner}")

    def reassign(self, random: Random) -> None:
        number = random.randrange(TICKETS)
        owner = random.choices([random.randrange(OWNERS), None, random.sample(range(OWNERS), 2)], [100, 10, 1])[0]
        change: Doc = {"$unset": {"owner": 1}} if owner is None else {"$set": {"owner": owner}}
        changed = self.collection.update_one({"_id": number}, change | {"$inc": {"n": 1}}).modified_count
        self.run.expect(changed == (number in self.model), "tickets", f"an update of {number} has changed {changed}")
        if ticket := self.model.get(number):
            ticket |= {"owner": owner, "n": ticket["n"] + 1}
            if owner is None:
                del ticket["owner"]

    def take_first(self, random: Random) -> None:
        owner = random.randrange(OWNERS)
        taken = self.collection.find_one_and_delete({"owner": owner})
        first = min((number for number, ticket in self.model.items() if owner in owners_of(ticket)), default=-1)
        self.run.expect(taken == self.model.pop(first, None), "tickets", f"the first of {owner} is {first}, not {taken}")

    def move_queue(self, random: Random) -> None:
        """A document that the statement moves ahead still matches, and must change only once."""
        first, owner = random.randrange(QUEUES), random.randrange(OWNERS)
        queues = [first, (first + 1) % QUEUES]
        change = {"$set": {"queue": queues[1], "owner": owner}, "$inc": {"n": 1}}
        changed = self.collection.update_many({"queue": {"$in": queues}, "n": {"$lt": 9}}, change).modified_count
        matches = [ticket for ticket in self.model.values() if ticket["queue"] in queues and ticket["n"] < 9]
        self.run.expect(changed == len(matches), "tickets", f"updateMany has changed {changed} of {len(matches)}")
        for ticket in matches:
            ticket |= {"queue": queues[1], "owner": owner, "n": ticket["n"] + 1}

    def replace(self, random: Random) -> None:
        for number in random.sample(range(TICKETS), 5):
            self.model[number] = self.new_ticket(number, random)
            self.collection.replace_one({"_id": number}, self.model[number], upsert=True)

    def check(self, seen: Iterable[Doc], right: Iterable[Doc], text: str) -> None:
        found, wanted = list(seen), sorted(right, key=lambda ticket: int(ticket["_id"]))
        self.run.expect_same((sorted(one.items()) for one in found), (sorted(one.items()) for one in wanted), "tickets", f"tickets {text}")
        self.run.expect(found == sorted(found, key=lambda ticket: int(ticket["_id"])), "tickets", f"the order of the tickets {text}")

    def finish(self, documents: Iterable[Doc]) -> None:
        if self.is_known:
            self.check(documents, self.model.values(), "at the end")
