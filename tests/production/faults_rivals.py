"""The same faults on Terrane and on a rival: slow disks beside MongoDB, and killed leaders beside an earlier release."""
import itertools
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import pymongo
from pymongo.errors import PyMongoError

from checked_traffic import Period, Traffic
from restarts import Side, Terrane, restart
from site_of_test import SOURCE, Site

sys.path.append(str(SOURCE / "tests/support"))
from machine_faults import Preload, preload_environment  # noqa: E402

WRITERS = 4
WARM_SECONDS = 5  # a new replica set of MongoDB first creates collections, with many syncs


class Writers:
    """Insert without a pause, with the driver's defaults. Both databases then wait until a majority has synced."""

    def __init__(self, uri: str) -> None:
        self.orders: Any = pymongo.MongoClient(uri).shop.orders
        self.orders.insert_one({"_id": -1})
        self.numbers = itertools.count()
        self.acknowledged: list[int] = []
        self.errors: list[str] = []
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.write, daemon=True) for _ in range(WRITERS)]

    def write(self) -> None:
        while not self.stopped.is_set():
            try:
                self.acknowledged.append(self.orders.insert_one({"_id": next(self.numbers)}).inserted_id)
            except PyMongoError as error:
                self.errors.append(str(error))

    def count_for(self, seconds: float) -> tuple[int, int]:
        """Returns writes and errors."""
        writes, errors = len(self.acknowledged), len(self.errors)
        time.sleep(seconds)
        return len(self.acknowledged) - writes, len(self.errors) - errors

    def recount(self) -> None:
        for thread in self.threads:
            thread.join()
        lost = set(self.acknowledged) - {one["_id"] for one in self.orders.find()}
        assert not lost, f"{len(lost)} acknowledged writes are lost"


def writes_on_slow_disks(site: Site, kind: Callable[[Site], Side], sync_ms: int, seconds: float) -> list[tuple[int, int]]:
    """Writes and errors in two periods. The second begins with a kill of the leader."""
    preload = Preload(site.work / "faults")
    site.environment |= preload_environment(site.terrane, preload.file)
    side = kind(site)
    writers = Writers(side.uri)
    site.ends.callback(writers.stopped.set)
    for thread in writers.threads:
        thread.start()
    writers.count_for(WARM_SECONDS)
    leader = side.leader()
    with preload.fault("sync_ms", sync_ms):
        writers.count_for(sync_ms / 1000)  # these writes may have had quick syncs
        counts = [writers.count_for(seconds)]
        try:
            leader = side.leader()
        except (LookupError, ValueError):
            pass  # it has none, so the former one dies
        side.process(leader).kill()
        counts.append(writers.count_for(seconds))
        writers.stopped.set()
    assert preload.has_delayed(), "no sync has met the fault"
    writers.recount()
    return counts


def kills_of_leaders(site: Site, kills: int) -> list[Period]:
    side = Terrane(site)
    traffic = Traffic(side.uri, workers=4, pause=0.005)
    site.ends.callback(traffic.stopped.set)
    periods = [restart(side, traffic, side.leader(), kill=True) for _ in range(kills)]
    traffic.finish()
    return periods
