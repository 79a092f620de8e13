"""Breaks one process at a time, so that each group keeps its majority."""
import contextlib
import ctypes
import json
import mmap
import os
import re
import shutil
import signal
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random

from cluster import CLOCK_FILE
from continuous_backup import ContinuousBackup
from dataset import Doc, STUCK_SECONDS
from excuses import ONLY_REPLICA
from operations import Operator
from run import Run
from spreads import Spreads

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from machine_faults import (FOREVER_MS, HOUR, SAYS, STATUS_SECONDS, complaints, data_files, flipped_bit, frozen, log_files,  # noqa: E402
                            lost_calls)

PROXIES, REPLICAS, SHARDS = ("proxy",), ("shard", "metadata"), ("shard",)
# Each fault, and the roles of its victims.
ROLES = {"kill": REPLICAS, "partition": REPLICAS, "wipe": REPLICAS, "clock": SHARDS + PROXIES, "power": REPLICAS, "slow-disk": REPLICAS,
         "hanging-sync": REPLICAS, "hanging-read": SHARDS, "damaged-data": SHARDS, "damaged-log": REPLICAS, "frozen": REPLICAS,
         "wrong-clock": REPLICAS, "one-way": REPLICAS, "kill-proxy": PROXIES, "step-down": PROXIES, "no-metadata": PROXIES,
         "kill-in-spread": REPLICAS}
FAULTS = list(ROLES)
NEED_PEERS = set(FAULTS) - {"kill", "partition", "clock", "power", "kill-proxy", "step-down", "no-metadata"}


class Faults:
    def __init__(self, run: Run, operator: Operator, backup: ContinuousBackup) -> None:
        self.run, self.cluster, self.operator, self.backup = run, run.cluster, operator, backup
        self.spreads = Spreads(run, operator)
        self.turns: list[str] = []

    def step(self, random: Random) -> None:
        """Each kind has its turn, so that a short run has them all."""
        if self.run.plant("status"):
            self.expect_line(self.cluster.processes()[0], "clock", seconds=0)
        if self.run.stop.wait(random.uniform(0.5, min(10, self.run.options.seconds / 20))):
            return
        kinds = ["backup", *self.run.options.faults]
        kinds += ["kill-in-spread"] * (len(kinds) // 3 * kinds.count("kill-in-spread"))  # it has many stages
        self.turns = self.turns or random.sample(kinds, len(kinds))
        kind, processes = self.turns.pop(), self.operator.check_alive()
        process = random.choice([one for one in processes if one["role"] in ROLES.get(kind, PROXIES)])
        if kind == "backup":
            self.backup.follow()
        elif kind == "kill-in-spread":
            self.kill_in_spread(processes, random)
        elif kind == "clock":
            self.jump(process["name"], random.randint(-200, 200))  # change streams and backups allow 500 ms
        elif kind == "step-down":
            self.step_down()
        elif kind == "no-metadata":
            self.hide_metadata(process, processes, random.uniform(2, 15))
        elif kind in ("kill", "kill-proxy", "partition", "wipe", "power"):
            self.interrupt(kind, process, random.uniform(0, 2))
        elif kind == "damaged-data":
            self.damage_data(process, random)
        elif kind == "damaged-log":
            self.damage_log(process, random)
        else:
            self.sicken(kind, process, processes, random)

    def set_clocks_apart(self, random: Random) -> None:
        for process in self.cluster.processes():
            if process["role"] in ROLES["clock"]:
                self.jump(process["name"], random.choice([-100, 100, random.randint(-100, 100)]))

    def jump(self, name: str, milliseconds: int) -> None:
        self.run.note(f"the clock of {name} jumps to {milliseconds} ms")
        with (self.cluster.directory / name / CLOCK_FILE).open("r+b") as file, mmap.mmap(file.fileno(), 8) as shared:
            ctypes.c_int64.from_buffer(shared).value = milliseconds
        self.operator.accepted["clock"] += 1

    @contextlib.contextmanager
    def disturbing(self, kind: str, process: Doc) -> Iterator[None]:
        self.run.note(f"{kind} of {process['name']} begins")
        self.run.disturbed_until = float("inf")
        with self.run.fault(ONLY_REPLICA if self.run.options.replicas == 1 and process["role"] != "proxy" else kind):
            yield
        self.run.disturbed_until = time.monotonic() + 2
        self.run.note(f"{kind} of {process['name']} is over")

    def kill_in_spread(self, processes: list[Doc], random: Random) -> None:
        victim = self.spreads.leader_to_kill(processes, random)
        if not victim:
            return
        with self.disturbing("kill-in-spread", victim):
            if not self.spreads.begin_and_kill(victim, processes, random):
                return
            time.sleep(random.uniform(0, 2))
            self.operator.restart(victim["name"])
        self.spreads.await_switch()

    def step_down(self) -> None:
        with self.disturbing("step-down", {"name": "the primary", "role": "proxy"}), self.run.request("step down"):
            self.run.db_of_set.client.admin.command("replSetStepDown", 1, force=True)
            self.operator.accepted["step-down"] += 1

    def hide_metadata(self, proxy: Doc, processes: list[Doc], seconds: float) -> None:
        """The proxy still reaches its clients and the shards, while the others change names."""
        metadata = [one["endpoint"] for one in processes if one["role"] == "metadata"]
        self.run.cut_off = self.cluster.mongo_address(proxy)
        with self.disturbing("no-metadata", proxy), lost_calls(self.cluster.on(proxy), metadata):
            self.run.stop.wait(seconds)
        self.run.cut_off = ""
        self.operator.accepted["no-metadata"] += 1

    def interrupt(self, kind: str, process: Doc, seconds: float) -> None:
        name = process["name"]
        promotions = self.promotions()
        with self.disturbing(kind, process):
            if kind == "power":
                os.kill(process["pid"], signal.SIGSTOP)
                self.cluster.disks[name].cut_power()
                os.kill(process["pid"], signal.SIGKILL)
                self.cluster.disks[name].unmount()
                self.cluster.disks[name].mount()
                self.operator.accepted[kind] += 1
            else:
                self.operator.do(kind, "cluster", "unplug" if kind == "partition" else "kill", name)
            if kind == "wipe":
                shutil.rmtree(self.data_of(process))
            time.sleep(seconds)
            if kind == "partition":
                self.cluster.ask("cluster", "plug", name)
            else:
                self.operator.restart(name)
        if kind == "wipe":
            self.await_promotion(name, promotions)

    def sicken(self, kind: str, process: Doc, processes: list[Doc], random: Random) -> None:
        """The fault lasts until `status` names it, and a little longer."""
        name = process["name"]
        with self.disturbing(kind, process), contextlib.ExitStack() as fault:
            if kind == "frozen":
                says = "absent"
                fault.enter_context(frozen(process["pid"]))
            elif kind == "one-way":
                says = "link"
                others = [one for one in processes if one is not process]
                for caller, called in random.choice([[(process, others)], [(one, [process]) for one in others]]):
                    fault.enter_context(lost_calls(self.cluster.on(caller), [one["endpoint"] for one in called]))
            else:
                says, field, values = {"slow-disk": ("sync", "sync_ms", [400, 2000]), "hanging-sync": ("sync", "sync_ms", [FOREVER_MS]),
                                       "hanging-read": ("read", "read_ms", [FOREVER_MS]),
                                       "wrong-clock": ("clock", "clock_seconds", [-HOUR, HOUR])}[kind]
                value = random.choice(values)
                self.run.note(f"{field} of {name} is {value}")
                fault.enter_context(self.cluster.preloads[name].fault(field, value))
            if kind == "hanging-read":
                self.read_files("3s")
            # An idle replica does not notice its disk.
            if says not in ("sync", "read") or self.within(5, self.cluster.preloads[name].has_delayed):
                self.expect_line(process, says)
                self.operator.accepted[kind] += 1
            self.run.stop.wait(random.uniform(0, 3))
        self.await_health(process)

    def damage_data(self, process: Doc, random: Random) -> None:
        """If the replica does not read that block, the bit is restored. So two replicas are never damaged at once."""
        if not data_files(self.data_of(process)):
            self.read_files("10s")  # which first writes them
        with self.disturbing("damaged-data", process), contextlib.ExitStack() as fault:
            self.cluster.ask("cluster", "kill", process["name"])  # the start empties its cache
            files = data_files(self.data_of(process))
            is_gone = self.flip(fault, random.choices(files, [file.stat().st_size for file in files])[0], random) if files else None
            self.operator.restart(process["name"])
            if is_gone:
                self.read_files("10s")
                self.operator.accepted["damaged-data"] += self.within(10, is_gone)
        self.await_health(process)

    def damage_log(self, process: Doc, random: Random) -> None:
        """A start need not read the whole log. If it does not meet the bit, that is restored."""
        promotions, directory = self.promotions(), self.data_of(process).parent
        with self.disturbing("damaged-log", process), contextlib.ExitStack() as fault:
            self.cluster.ask("cluster", "kill", process["name"])
            for earlier in list(directory.glob("**/*.damaged")):
                shutil.rmtree(earlier)
            self.flip(fault, max(log_files(self.data_of(process)), key=os.path.getmtime), random)
            self.operator.restart(process["name"])
        if (directory / "data.damaged").exists() or (directory / "data/raft.damaged").exists():
            self.operator.accepted["damaged-log"] += 1
            self.await_promotion(process["name"], promotions)
        self.await_health(process)

    def flip(self, fault: contextlib.ExitStack, file: Path, random: Random) -> Callable[[], bool]:
        content = file.read_bytes().rstrip(b"\0")
        offset = random.randrange(max(1, len(content)))
        offset = len(content) - len(content[offset:].lstrip(b"\0"))  # zeros are mostly padding
        self.run.note(f"a bit flips in {file} at {offset}")
        is_gone: Callable[[], bool] = fault.enter_context(flipped_bit(file, offset))
        return is_gone

    def data_of(self, process: Doc) -> Path:
        return self.cluster.directory / str(process["name"]) / "data"

    def read_files(self, deadline: str) -> None:
        """The data of a soak run fits into the caches. A compaction reads it from the disks."""
        self.cluster.run("collection", "compact", "--deadline", deadline)

    def within(self, seconds: float, condition: Callable[[], object]) -> bool:
        deadline = time.monotonic() + seconds
        while not condition():
            if time.monotonic() > deadline:
                return False
            time.sleep(0.3)
        return True

    def lines_about(self, process: Doc) -> list[str] | None:
        """Of `terrane status`. None: it has no answer."""
        status = json.loads(self.cluster.run("status", "--deadline", "5s").stdout or "{}")
        # If the cluster's time has run ahead, a warning stays until the clocks have caught up.
        lines = [line for line in complaints(status) if process["endpoint"] in line and "the cluster's time" not in line]
        return lines if "problems" in status else None

    def expect_line(self, process: Doc, says: str, seconds: float = STATUS_SECONDS) -> None:
        def is_named() -> bool:
            named = [line for line in self.lines_about(process) or [] if re.search(SAYS[says], line)]
            if named:
                self.run.note(f"status: {named[0]}")
            return bool(named)

        if not self.within(seconds, lambda: is_named() or (seconds and self.run.stop.is_set())):
            self.run.expect(False, "status", f"no line says '{SAYS[says]}' of {process['name']}, only {self.lines_about(process)}")

    def await_health(self, process: Doc) -> None:
        """Twice, because the status is up to a heartbeat old."""
        for pause in (0, 1):
            time.sleep(pause)
            if not self.within(STUCK_SECONDS / 2, lambda: self.lines_about(process) == []):
                self.run.expect(False, "status", f"after the fault of {process['name']} it still says {self.lines_about(process)}")
                return

    def await_promotion(self, name: str, promotions: int) -> None:
        assert self.within(STUCK_SECONDS, lambda: self.promotions() != promotions), f"{name} has not become a voter again"

    def promotions(self) -> int:
        return sum(log.read_bytes().count(b"makes a learner a voter") for log in self.cluster.directory.glob("*/log"))
