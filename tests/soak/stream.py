"""A reader of the change stream."""
import copy
import time
from collections import defaultdict
from datetime import datetime

from dataset import Doc, Dump, STUCK_SECONDS
from run import Run


class Stream:
    """Records the changes of the database from its beginning, and rebuilds the collections from them."""

    def __init__(self, run: Run) -> None:
        self.run = run
        self.events: list[Doc] = []
        with run.db.watch() as stream:
            self.token = stream.resume_token

    def read(self) -> None:
        with self.run.request("watch"), self.run.db.watch(resume_after=self.token, full_document="required",
                                                          max_await_time_ms=100) as stream:
            until = time.monotonic() + 3
            while time.monotonic() < until:
                event = stream.try_next()
                if event and not (event["operationType"] == "delete" and self.run.plant("stream")):
                    self.events.append(event)
                self.token = stream.resume_token
                if not event or event["wallTime"].timestamp() > time.time() - 0.1:
                    time.sleep(0.2 + self.run.pause / 4)

    def read_to_end(self) -> None:
        self.run.db.end.insert_one({"_id": 0})
        for _ in range(STUCK_SECONDS // 3):
            self.read()
            if any(event["ns"]["coll"] == "end" for event in self.events):
                break
        times = [event["clusterTime"] for event in self.events]
        self.run.expect(times == sorted(times), "stream", "time runs backwards")
        plain = [(event["ns"]["coll"], event["documentKey"]["_id"], event["clusterTime"].time, event["clusterTime"].inc)
                 for event in self.events if event["operationType"] == "update" and "lsid" not in event]
        self.run.expect(len(set(plain)) == len(plain), "stream", "two plain writes of a document have the same time")

    def rebuild(self, until: datetime | None = None) -> Dump:
        data: Dump = defaultdict(dict)
        for event in self.events:
            kind, name = event["operationType"], event["ns"]["coll"]
            if until and event["wallTime"] > until:
                break
            if kind in ("drop", "rename"):
                documents = data.pop(name, {})
                if kind == "rename":
                    data[event["to"]["coll"]] = documents
                continue
            number = event["documentKey"]["_id"]
            old = data[name].pop(number, None)
            fits = (old is None) == (kind == "insert")
            if old and kind == "update":
                fits = self.updated(old, event["updateDescription"]) == event["fullDocument"]
                fits = fits and (name != "counters" or event["fullDocument"]["n"] == old["n"] + 1)
            if not fits and not until:
                self.run.expect(False, "stream", f"{old} is followed by {event}")
            if kind != "delete":
                data[name][number] = event["fullDocument"]
        return data

    @staticmethod
    def updated(old: Doc, description: Doc) -> Doc:
        new = copy.deepcopy(old)
        for cut in description["truncatedArrays"]:
            del new[cut["field"]][cut["newSize"]:]
        for field in description["removedFields"]:
            del new[field]
        for path, value in description["updatedFields"].items():
            field, _, place = path.partition(".")
            if place and isinstance(new[field], dict):
                new[field][place] = value
            elif place:
                new[field][int(place):int(place) + 1] = [value]
            else:
                new[field] = value
        return new
