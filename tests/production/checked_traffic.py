"""An application with a driver's default settings. It checks its answers, and notes errors and waits."""
import dataclasses
import os
import threading
import time
from collections.abc import Callable
from typing import Any

import pymongo
from pymongo.errors import PyMongoError


@dataclasses.dataclass
class Period:
    requests: int = 0
    longest: float = 0  # seconds
    errors: list[str] = dataclasses.field(default_factory=list)


class _Worker:
    """Has documents of its own. After an error, a write may or may not have taken effect."""

    def __init__(self, traffic: "Traffic", number: int) -> None:
        self.traffic = traffic
        self.name = f"w{number}"
        self.inserted: list[str] = []
        self.doubtful: set[str] = set()
        self.least = self.most = 0  # of its counter
        self.rounds = 0

    def ask(self, method: str, *arguments: Any, **options: Any) -> Any:
        return self.traffic.ask(getattr(self.traffic.orders, method), *arguments, **options)

    def round(self) -> None:
        key = f"{self.name}-{self.rounds}"
        if self.ask("insert_one", {"_id": key, "of": self.name, "pad": os.urandom(200)}):
            self.inserted.append(key)
        else:
            self.doubtful.add(key)
        self.most += 1
        counter = self.ask("find_one_and_update", {"_id": self.name}, {"$inc": {"n": 1}}, return_document=True)
        if counter is not False:
            assert self.least < counter["n"] <= self.most, f"{self.name} counts {counter['n']}, not {self.least + 1} to {self.most}"
            self.least = counter["n"]
        if self.inserted:
            earlier = self.inserted[len(self.inserted) // 2]
            assert self.ask("find_one", earlier) is not None, f"{earlier} is missing"
        self.rounds += 1

    def run(self) -> None:
        try:
            while not self.traffic.stopped.wait(self.traffic.pause):
                self.round()
        except AssertionError as wrong:
            self.traffic.wrong.append(str(wrong))


class Traffic:
    def __init__(self, uri: str, workers: int = 3, pause: float = 0.02, collection: str = "orders") -> None:
        self.orders: Any = pymongo.MongoClient(uri).shop[collection]
        self.pause = pause
        self.period = Period()
        self.wrong: list[str] = []
        self.stopped = threading.Event()
        self.workers = [_Worker(self, number) for number in range(workers)]
        self.orders.insert_many({"_id": worker.name, "n": 0} for worker in self.workers)
        self.threads = [threading.Thread(target=worker.run, daemon=True) for worker in self.workers]
        for thread in self.threads:
            thread.start()

    def ask(self, method: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """False after an error."""
        began = time.monotonic()
        try:
            return method(*arguments, **options)
        except PyMongoError as error:
            self.period.errors.append(f"{method.__name__}: {error}"[:300])
            return False
        finally:
            period = self.period
            period.requests += 1
            period.longest = max(period.longest, time.monotonic() - began)

    def end_period(self) -> Period:
        """Returns when each worker has ended the requests that it began before."""
        goals = [worker.rounds + 3 for worker in self.workers]
        end = time.monotonic() + 120
        while not self.wrong and any(worker.rounds < goal for worker, goal in zip(self.workers, goals)):
            assert time.monotonic() < end, "the application hangs"
            time.sleep(0.01)
        assert not self.wrong, self.wrong
        ended, self.period = self.period, Period()
        return ended

    def finish(self) -> int:
        """Returns the number of acknowledged inserts, which are all there."""
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        assert not self.wrong, self.wrong
        for worker in self.workers:
            found = [one["_id"] for one in self.orders.find({"of": worker.name}, {"_id": 1})]
            assert sorted(key for key in found if key not in worker.doubtful) == sorted(worker.inserted), f"inserts of {worker.name} differ"
            assert worker.least <= self.orders.find_one(worker.name)["n"] <= worker.most
        threading.Thread(target=self.orders.database.client.close, daemon=True).start()  # waits 30 s for a node that is gone
        return sum(len(worker.inserted) for worker in self.workers)
