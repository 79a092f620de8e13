"""One row of the fault table: a fault on the leader, on a follower or on all nodes, and what application and operator see."""
import dataclasses
import re
import sys
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any

import pymongo

from faults_alarms import ALARMS, Prometheus
from faults_machines import SickMachines
from site_of_test import SOURCE, Site, need_namespaces

sys.path.append(str(SOURCE / "tests/support"))
from machine_faults import FOREVER_MS, HOUR, SAYS, STATUS_SECONDS  # noqa: E402

LEAST_SECONDS = 3  # of a fault
SERVE_SECONDS = 45  # for two rounds of each worker
HEAL_SECONDS = 60
ALARM_SECONDS = 180  # the longest `for` of the fitting rules, and a minute
TARGETS = ["leader", "follower", "all"]
HEADER = ("| fault | on | lasted | requests | errors | longest wait | line of `status` | after | gone after | lost | alarms | verdict |\n"
          "|---|---|--:|--:|--:|--:|---|--:|--:|--:|---|---|")


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    inject: Callable[[SickMachines, list[str]], AbstractContextManager[None]]
    says: str  # a key of SAYS
    stops_all: bool = True  # on all nodes, no database could serve
    holds_requests: bool = False  # a driver without a timeout waits for the victim's answer until the fault ends


def preloaded(field: str, value: int) -> Callable[[SickMachines, list[str]], AbstractContextManager[None]]:
    return partial(SickMachines.preloaded, field=field, value=value)


FAULTS = {
    "sync-400ms": Fault("syncs of 400 ms", preloaded("sync_ms", 400), "sync", stops_all=False),
    "sync-2s": Fault("syncs of 2 s", preloaded("sync_ms", 2000), "sync", stops_all=False),
    "sync-hangs": Fault("hanging syncs", preloaded("sync_ms", FOREVER_MS), "sync"),
    "read-hangs": Fault("hanging reads", preloaded("read_ms", FOREVER_MS), "read"),
    "data-bit": Fault("flipped bit in a data file", SickMachines.damaged_data, "damage"),
    "log-bit": Fault("flipped bit in the log", SickMachines.damaged_log, "damage"),
    "frozen": Fault("frozen process", SickMachines.frozen, "absent", holds_requests=True),
    "clock-ahead": Fault("clock an hour ahead", preloaded("clock_seconds", HOUR), "clock", stops_all=False),
    "clock-behind": Fault("clock an hour behind", preloaded("clock_seconds", -HOUR), "clock", stops_all=False),
    "dns": Fault("silent DNS", SickMachines.silent_names, "names", stops_all=False),
    "calls-out": Fault("one way: its calls are lost", partial(SickMachines.one_way, outgoing=True), "link"),
    "calls-in": Fault("one way: calls to it are lost", partial(SickMachines.one_way, outgoing=False), "link"),
    "apart": Fault("cut off from the other nodes", SickMachines.apart, "absent"),
    "kill": Fault("kill -9", SickMachines.killed, "absent"),
    "power": Fault("power cut", SickMachines.without_power, "absent"),
}


class Row:
    def __init__(self, site: Site, kind: str, target: str, alarms: bool = False) -> None:
        self.fault, self.target = FAULTS[kind], target
        self.machines = machines = SickMachines(site, own_disks=kind == "power", preloads=self.fault.says in ("sync", "read", "clock"))
        self.traffic = machines.traffic
        holders = machines.holders("s1")
        self.victims = {"leader": holders[:1], "follower": holders[1:2], "all": machines.names}[target]
        # An operator asks a node that works. This one tries the others first.
        self.asked = sorted(machines.names, key=lambda name: name in self.victims)
        self.must_serve = target != "all" or not self.fault.stops_all
        # Clocks that agree are right, as far as the cluster can know.
        self.must_be_named = target != "all" or self.fault.says != "clock"
        self.failures: list[str] = []
        self.line = ""
        self.named_after: float | None = None
        self.ended: set[str] = set()
        self.prometheus = Prometheus(machines) if alarms else None
        self.raised: set[str] = set()

    def names_the_fault(self, line: str) -> bool:
        if line.startswith("error: "):
            return self.target == "all" and self.fault.says == "absent"  # no node is there to answer
        places = [place for name in self.victims for place in (name, self.machines.network.addresses[name])]
        return bool(re.search(SAYS[self.fault.says], line)) and (self.target == "all" or any(place in line for place in places))

    def is_repaired(self) -> bool:
        machines = self.machines
        return bool(machines.damaged) and all(is_gone() for is_gone in machines.damaged) and machines.has_all_copies(1)

    def await_line(self, began: float) -> None:
        while time.monotonic() - began < (STATUS_SECONDS if self.must_be_named else 3 * LEAST_SECONDS):
            lines = self.machines.complaints(self.asked)
            if named := list(filter(self.names_the_fault, lines)):
                self.line, self.named_after = named[0], time.monotonic() - began
                return
            self.line = f"(only: {lines[0]})" if lines else self.line
            time.sleep(0.3)
        if self.must_be_named:
            self.failures.append("no line")

    def await_alarm(self, prometheus: Prometheus) -> None:
        fitting = ALARMS[self.fault.says]
        pause, self.traffic.pause = self.traffic.pause, 1.0  # so that many rows can wait at a time
        if not self.within(ALARM_SECONDS, lambda: bool(prometheus.alarms("firing") & fitting), pause=2):
            self.failures.append(f"no alarm; pending: {' '.join(sorted(prometheus.alarms('pending')))}")
        self.traffic.pause = pause
        self.raised = prometheus.alarms("firing")
        if wrong := prometheus.wrong_alarms(self.fault.says):
            self.failures.append(f"wrong alarms: {' '.join(sorted(wrong))}")

    def serves(self) -> bool:
        """Waits until each worker has finished a round that began after now."""
        goals = [worker.rounds + 2 for worker in self.traffic.workers]
        return self.within(SERVE_SECONDS, lambda: all(worker.rounds >= goal for worker, goal in zip(self.traffic.workers, goals)))

    def others_serve(self) -> bool:
        client: Any = pymongo.MongoClient([name for name in self.asked if name not in self.victims])
        with client:
            orders, ask = client.shop.orders, self.traffic.ask
            followers = orders.with_options(read_preference=pymongo.ReadPreference.SECONDARY_PREFERRED)
            return all(ask(orders.insert_one, {}) and ask(followers.find_one) for _ in range(10))

    def within(self, seconds: float, condition: Callable[[], bool], pause: float = 0.2) -> bool:
        end = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > end or self.traffic.wrong:
                return False
            time.sleep(pause)
        return True

    def is_healthy(self) -> bool:
        self.ended.update(self.machines.start_ended())
        lines = self.machines.complaints(self.asked)
        return not any(map(self.names_the_fault, lines)) and self.machines.has_all_copies(1)

    def recount(self) -> str:
        try:
            return f"0 of {self.traffic.finish()}"
        except AssertionError as wrong:
            self.failures.append(f"LOST OR WRONG: {wrong}")
            return "some"
        except Exception as error:
            self.failures.append(f"no recount: {error}")
            return "unknown"

    def run(self) -> list[str]:
        """Returns the cells. The last one is the verdict."""
        self.traffic.end_period()
        if self.prometheus and (early := self.prometheus.alarms("firing")):
            self.failures.append(f"alarms before the fault: {' '.join(sorted(early))}")
        with self.fault.inject(self.machines, self.victims):
            began = time.monotonic()
            self.await_line(began)
            time.sleep(max(0, began + LEAST_SECONDS - time.monotonic()))
            if self.must_serve and not (self.others_serve() if self.fault.holds_requests else self.serves()):
                self.failures.append("does not serve")
            # The cluster repairs one replica by itself. If all are damaged, the end of the fault restores their files.
            if self.machines.damaged and self.must_serve and not self.within(HEAL_SECONDS, self.is_repaired):
                self.failures.append("not repaired")
            if self.prometheus:
                self.await_alarm(self.prometheus)
            lasted = time.monotonic() - began
        over = time.monotonic()
        gone = f"{time.monotonic() - over:.1f} s" if self.within(HEAL_SECONDS, self.is_healthy) else "never"
        if gone == "never":
            self.failures.append(f"stays sick: {' '.join(self.machines.complaints(self.asked)[:1])}")
        if self.ended and self.must_serve:
            self.failures.append(f"{' and '.join(sorted(self.ended))} ended")
        if not self.serves():
            self.failures.append("does not serve afterwards")
        for reader in self.machines.readers:
            reader.join()
        lost, seen = self.recount(), self.traffic.period
        if seen.errors and self.must_serve:
            self.failures.append(f"errors: {seen.errors[0].split(', full error')[0]}")
        return [self.fault.title, self.target, f"{lasted:.0f} s", str(seen.requests), str(len(seen.errors)), f"{seen.longest:.1f} s",
                self.line or "none", "" if self.named_after is None else f"{self.named_after:.1f} s", gone, lost,
                " ".join(sorted(alarm.removeprefix("Terrane") for alarm in self.raised)),
                "; ".join(f"{failure:.250}" for failure in self.failures) or "ok"]


def sound_row(site: Site) -> list[str]:
    """The cells for a cluster without a fault, under traffic."""
    machines = SickMachines(site, own_disks=False, preloads=False)
    prometheus, seen = Prometheus(machines), set()
    end = time.monotonic() + ALARM_SECONDS
    while time.monotonic() < end:
        seen |= prometheus.alarms("firing")
        time.sleep(2)
    period = machines.traffic.end_period()
    seen |= prometheus.alarms("firing", "pending")
    return ["none", "", f"{ALARM_SECONDS} s", str(period.requests), str(len(period.errors)), f"{period.longest:.1f} s", "", "", "",
            f"0 of {machines.traffic.finish()}", " ".join(sorted(seen)), "alarms" if seen else "ok"]


def check_row(site: Site, kind: str, target: str) -> None:
    """A row as a test."""
    need_namespaces()
    cells = Row(site, kind, target).run()
    print(*cells, sep=" | ")
    assert cells[-1] == "ok", cells[-1]
