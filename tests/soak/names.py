"""A collection is renamed again and again, while each proxy writes to its old name."""
import itertools
import time
from dataclasses import dataclass
from random import Random
from typing import Any

from dataset import Step
from run import Run

DATABASE = "names"
KEPT_ARCHIVES = 5


@dataclass
class Archive:
    name: str
    renamed: float  # when that was acknowledged
    letters: set[int] | None = None  # as first read


class Names:
    """Each acknowledged letter must be in one collection, and none may arrive in a collection that was renamed before."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.numbers = itertools.count()
        self.sent: dict[int, float] = {}  # when
        self.acknowledged: set[int] = set()
        self.archives: list[Archive] = []
        self.doubtful: list[str] = []  # archives whose renames have failed
        self.filed: list[int] = []  # the letters of dropped archives

    def writer(self, proxy: str, _: Random) -> Step:
        db = self.run.connect(proxy).client[DATABASE]

        def step() -> None:
            with self.run.request("names: insert"):
                self.insert(db)

        return step

    def insert(self, db: Any) -> None:
        number = next(self.numbers)
        self.sent[number] = time.monotonic()
        db.inbox.insert_one({"_id": number})
        self.acknowledged.add(number)

    def rotate(self, _: Random) -> None:
        """Through a proxy that has the metadata service, or nothing would change while another has not."""
        db, name = self.run.sound_proxy().client[DATABASE], f"archive{next(self.numbers)}"
        with self.run.request("names: rename"):
            self.insert(db)
            self.doubtful.append(name)
            db.inbox.rename(name)
            self.archives.append(archive := Archive(self.doubtful.pop(), time.monotonic()))
            archive.letters = self.read(db, name)
            if self.run.plant("names"):
                db[name].insert_one({"_id": -1})
            while len(self.archives) > KEPT_ARCHIVES:
                oldest = self.archives[0]
                self.file(db, oldest)
                self.archives.pop(0)
                db.drop_collection(oldest.name)

    @staticmethod
    def read(db: Any, name: str) -> set[int]:
        return set(db[name].distinct("_id"))

    def file(self, db: Any, archive: Archive) -> None:
        letters = self.read(db, archive.name)
        late = sorted(number for number in letters if self.sent.get(number, archive.renamed) >= archive.renamed)
        self.run.expect(not late, "names", f"{late} were sent to inbox after its rename, and are in {archive.name}")
        if archive.letters is not None:
            self.run.expect_same(letters, archive.letters, "names", f"{archive.name} has changed after its rename")
        self.filed += letters

    def finish(self) -> None:
        db = self.run.db.client[DATABASE]
        for archive in self.archives:
            self.file(db, archive)
        for name in ["inbox", *self.doubtful]:
            self.filed += self.read(db, name)
        self.run.expect(len(set(self.filed)) == len(self.filed), "names", "a letter is in two collections")
        self.run.expect_same(self.acknowledged.intersection(self.filed), self.acknowledged, "names", "acknowledged letters")
