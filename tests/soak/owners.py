"""Races for the values of global unique indexes, in a spread collection and in a sharded one."""
import sys
import time
from contextlib import AbstractContextManager
from pathlib import Path
from random import Random

from dataset import SHARDS, Step
from run import Run

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from value_race import IDS, Race, Racer  # noqa: E402


def any_id(random: Random) -> int:
    return random.randrange(IDS)


class Owners:
    def __init__(self, run: Run, name: str, spread: bool) -> None:
        self.run, self.collection = run, run.db[name]
        self.race = Race(values=2000, most_documents=40, spread=spread, request=self.request,
                         expect=lambda good, text: run.expect(good, "owners", f"{name}: {text}"), snapshots_may_end=False)

    def request(self, name: str) -> AbstractContextManager[object]:
        began = time.monotonic()
        return self.run.request(name, lambda fault: fault == "resharding" and self.run.may_be_resharded(self.collection.name, began))

    def fill(self) -> None:
        cluster, name = self.run.cluster, self.collection.full_name
        self.collection.create_index("expires", expireAfterSeconds=0)
        unique = not self.run.plant("owners")
        for field in "number", "mail":
            self.collection.create_index(field, unique=unique)
        if not self.race.spread:
            return
        cluster.ask("collection", "spread", name)
        home = cluster.ask("chunk", "list", name)["chunks"][0]["chunk"]["shard"]
        for part, shard in enumerate((shard for shard in SHARDS if shard != home), 1):
            border = {"_id": IDS * part // len(SHARDS)}
            cluster.ask("chunk", "split", name, "--at", border)
            cluster.ask("chunk", "move", name, "--key", border, "--to", shard, "--wait")

    def racer(self, random: Random) -> Step:
        step: Step = Racer(self.race, self.collection, random).step
        return step

    def audit(self, random: Random) -> None:
        self.race.audit(self.collection, random)
