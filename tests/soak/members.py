"""A sharded collection with a validator, a default collation, pre-images, special indexes and a view."""
import itertools
import math
from collections import defaultdict
from collections.abc import Callable, Iterable
from random import Random
from typing import Any

from pymongo import IndexModel, ReturnDocument
from pymongo.errors import OperationFailure

from dataset import CASELESS, Doc, key_of
from run import Run, difference

TEAMS, TEAM_SIZE = 12, 4
VALUES = 6  # of each indexed field
LISTED = ["new", "active"]
VALIDATION_FAILURE = 121
INDEXES = [
    IndexModel([("town", "hashed")], name="hashed"),
    IndexModel("free.$**", name="wildcard"),
    IndexModel("town", name="collated"),
    IndexModel("list.0", name="position"),
    IndexModel([("town", "text")], name="text", collation={"locale": "simple"}),
    IndexModel([("free", "2d")], name="flat", collation={"locale": "simple"}),
    IndexModel([("free", "2dsphere")], name="sphere"),
    IndexModel("rank", name="type", partialFilterExpression={"phone": {"$type": "string"}}),
    IndexModel([("rank", -1)], name="in", partialFilterExpression={"state": {"$in": LISTED}}),
]


def indexed_fields(random: Random) -> Doc:
    def value() -> int:
        return random.randrange(VALUES)

    return {"town": f"{random.choice(['town', 'Town'])}{value()}", "free": {"x": value(), "y": value()}, "rank": value(),
            "list": random.sample(range(VALUES), random.randrange(3)), "phone": random.choice(["112", 112, None]),
            "state": random.choice(["new", "active", "Active", "gone"])}


def searches(value: int) -> dict[str, tuple[Doc, Callable[[Doc], object]]]:
    """For each index: a filter that it serves, and its meaning."""
    return {
        "hashed": ({"town": f"TOWN{value}"}, lambda d: d["town"].lower() == f"town{value}"),
        "wildcard": ({"free.y": value}, lambda d: d["free"]["y"] == value),
        "collated": ({"town": {"$gte": f"TOWN{value}"}}, lambda d: d["town"].lower() >= f"town{value}"),
        "position": ({"list.0": value}, lambda d: d["list"][:1] == [value]),
        "text": ({"$text": {"$search": f"TOWN{value}"}}, lambda d: d["town"].lower() == f"town{value}"),
        "flat": ({"free": {"$near": [0, 0], "$maxDistance": value + 0.5}}, lambda d: math.hypot(*d["free"].values()) < value + 0.5),
        "sphere": ({"free": {"$geoWithin": {"$centerSphere": [[0, -90], math.radians(90.5 + value)]}}}, lambda d: d["free"]["y"] <= value),
        "type": ({"rank": {"$gte": value}, "phone": {"$type": "string"}}, lambda d: d["rank"] >= value and isinstance(d["phone"], str)),
        "in": ({"rank": {"$lte": value}, "state": {"$in": LISTED}}, lambda d: d["rank"] <= value and d["state"].lower() in LISTED),
    }


def key_or_only_id(number: int) -> Doc:
    return key_of(number) if number % 3 else {"_id": number}


class Members:
    """One thread writes, with filters that name only a team. Each write adds its ticket to one member, and must do so once."""

    def __init__(self, run: Run) -> None:
        self.run, self.collection = run, run.db.members
        self.numbers = itertools.count()
        self.teams: dict[str, list[int]] = defaultdict(list)  # with their acknowledged tickets
        self.unknown: set[int] = set()  # the tickets of failed writes
        self.changes = 0  # the change stream has at least so many

    def fill(self, random: Random) -> None:
        self.collection.create_indexes(INDEXES)
        self.run.db.command("create", "active", viewOn="members", pipeline=[{"$match": {"state": "ACTIVE"}}], collation=CASELESS)
        self.insert([f"team{next(self.numbers)}" for _ in range(TEAMS)] * TEAM_SIZE, random)

    def record(self, team: str, ticket: int, ok: bool) -> None:
        if ok:
            self.teams[team].append(ticket)
            self.changes += 1
        else:
            self.unknown.add(ticket)

    def insert(self, teams: list[str], random: Random) -> None:
        new = {next(self.numbers): team for team in teams}
        with self.run.request("insert members") as outcome:
            self.collection.insert_many([key_or_only_id(ticket) | {"team": team, "tickets": [ticket]} | indexed_fields(random)
                                         for ticket, team in new.items()], ordered=False)
        for ticket, team in new.items():
            self.record(team, ticket, outcome.ok)

    def update(self, team: str, random: Random) -> None:
        """A team that does not exist gets its first member."""
        ticket, exists = next(self.numbers), team in self.teams
        kind, upsert = random.choice(["updateOne", "findAndModify"]), not exists or random.random() < 0.3
        # A second execution would choose another member, or insert one.
        query = {"team": team.upper(), "tickets": {"$ne": ticket}}
        change = {"$push": {"tickets": ticket}, "$set": indexed_fields(random), "$setOnInsert": key_or_only_id(ticket)}
        if exists and self.run.plant("keyless"):
            self.collection.update_one(query, change)
        with self.run.request(f"keyless {kind}") as outcome:
            if kind == "updateOne":
                result = self.collection.update_one(query, change, upsert=upsert)
                answer, good = result.raw_result, (result.modified_count, result.upserted_id) == ((1, None) if exists else (0, ticket))
            else:
                answer = self.collection.find_one_and_update(query, change, sort=random.choice([None, [("rank", 1)]]), upsert=upsert,
                                                             return_document=ReturnDocument.AFTER)
                good = answer is not None and answer["tickets"][-1] == ticket and (answer["_id"] != ticket) == exists
            self.run.expect(good, "keyless", f"{kind} of {team} with ticket {ticket} answers {answer}")
        self.record(team, ticket, outcome.ok)

    def step(self, random: Random) -> None:
        for _ in range(3):
            self.update(random.choice(list(self.teams)), random)
        if len(self.teams) < TEAMS:
            team = f"team{next(self.numbers)}"
            self.update(team, random)
            self.insert([team] * (TEAM_SIZE - 1), random)
        elif random.random() < 0.5:
            team = random.choice(list(self.teams))
            del self.teams[team]
            with self.run.request("delete members") as outcome:
                self.changes += self.collection.delete_many({"team": team}).deleted_count
            if not outcome.ok:
                self.unknown.add(next(self.numbers))
        with self.run.request("check members"):
            scan = list(self.collection.find())
            self.check_tickets(scan)
            self.check_schema(self.run.db, scan, random)

    def check_tickets(self, scan: Iterable[Doc]) -> None:
        seen = [(d["team"].lower(), ticket) for d in scan for ticket in d["tickets"]]
        self.run.expect_same(seen, set(seen), "keyless", "writes that took effect twice")
        self.run.expect_same([(team, ticket) for team, ticket in seen if team in self.teams and ticket not in self.unknown],
                             [(team, ticket) for team, tickets in self.teams.items() for ticket in tickets], "keyless", "tickets")

    def check_schema(self, db: Any, scan: list[Doc], random: Random) -> None:
        """Compares only with the scan, so it also suits a restored cluster."""
        def compare(cursor: Iterable[Doc], matches: Callable[[Doc], object], check: str, text: str) -> None:
            differs = difference([*cursor, *scan[:1] * self.run.plant(check)], filter(matches, scan))
            # A failed write may have taken effect since the scan.
            if differs and not (self.unknown and difference(db.members.find(), scan)):
                self.run.expect(False, check, f"{text}: {differs}")

        for index, (query, matches) in searches(random.randrange(VALUES)).items():
            compare(db.members.find(query, hint=index), matches, "special index", f"{query} by the index {index}")
        compare(db.members.find({"a": None}), lambda d: "a" not in d, "missing key", "members without the key")
        compare(db.active.find(), lambda d: d["state"].lower() == "active", "view", "active members")
        self.check_validator(db, random)

    def check_validator(self, db: Any, random: Random) -> None:
        number = next(self.numbers)
        invalid = {"rank": 0 if self.run.plant("validator") else -1}
        new: Doc = key_or_only_id(number) | {"tickets": []} | indexed_fields(random) | invalid
        writes: dict[str, Callable[[], object]] = {
            "insert": lambda: db.members.insert_one(new | {"team": "invalid"}),
            "update": lambda: db.members.update_one({"team": {"$exists": True}}, {"$set": invalid}),
            "upsert": lambda: db.members.find_one_and_update({"team": f"invalid{number}"}, {"$set": new}, upsert=True)}
        kind = random.choice(list(writes))
        try:
            writes[kind]()
            self.run.expect(False, "validator", f"an invalid {kind} is accepted")
        except OperationFailure as error:
            if error.code != VALIDATION_FAILURE:
                raise


class PreImages:
    """Follows the members from their beginning. The pre-image of a change must be the post-image of the one before."""

    def __init__(self, run: Run, members: Members) -> None:
        self.run, self.members = run, members
        self.documents: dict[int, Doc] = {}
        self.changes = 0
        with members.collection.watch() as stream:
            self.token = stream.resume_token

    def read(self) -> None:
        """If an event is missing, the thread is stuck in the end."""
        # watch() of pymongo 3 cannot ask for pre-images.
        stage = {"$changeStream": {"resumeAfter": self.token, "fullDocument": "required", "fullDocumentBeforeChange": "required"}}
        with self.run.request("watch pre-images"), self.members.collection.aggregate([stage]) as stream:
            for event in itertools.islice(stream, self.members.changes - self.changes):
                number = event["documentKey"]["_id"]
                old = self.documents.pop(number, None)
                if old and self.run.plant("pre-image"):
                    old["rank"] += 1
                self.run.expect(event.get("fullDocumentBeforeChange") == old, "pre-image", f"{old} is followed by {event}")
                if event["operationType"] != "delete":
                    self.documents[number] = event["fullDocument"]
                self.token = event["_id"]
                self.changes += 1
