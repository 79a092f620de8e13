"""Breaks one process at a time, so that each group keeps its majority."""
import ctypes
import mmap
import shutil
import time
from random import Random

from cluster import CLOCK_FILE
from dataset import Doc, STUCK_SECONDS
from operations import Operator
from run import Run

FAULTS = ["kill", "partition", "wipe", "clock"]


class Faults:
    def __init__(self, run: Run, operator: Operator) -> None:
        self.run, self.cluster, self.operator = run, run.cluster, operator
        self.turns: list[str] = []

    def step(self, random: Random) -> None:
        """Each kind has its turn, so that a short run has them all."""
        if self.run.stop.wait(random.uniform(0.5, min(10, self.run.options.seconds / 20))):
            return
        kinds = ["backup", *self.run.options.faults]
        self.turns = self.turns or random.sample(kinds, len(kinds))
        kind, processes = self.turns.pop(), self.operator.check_alive()
        roles = {"wipe": ("shard", "metadata"), "partition": ("shard", "metadata"), "clock": ("shard",)}
        process = random.choice([one for one in processes if kind not in roles or one["role"] in roles[kind]])
        if kind == "backup":
            self.run.expect(self.operator.do(kind, "backup", "create", self.operator.archive), "backup", "it failed; see the journal")
        elif kind == "clock":
            self.jump(process["name"], random.randint(-200, 200))  # change streams and backups allow 500 ms
        else:
            self.interrupt(kind, process, random.uniform(0, 2))

    def jump(self, name: str, milliseconds: int) -> None:
        self.run.note(f"the clock of {name} jumps to {milliseconds} ms")
        with (self.cluster.directory / name / CLOCK_FILE).open("r+b") as file, mmap.mmap(file.fileno(), 8) as shared:
            ctypes.c_int64.from_buffer(shared).value = milliseconds
        self.operator.accepted["clock"] += 1

    def interrupt(self, kind: str, process: Doc, seconds: float) -> None:
        name = process["name"]
        promotions = self.promotions()
        self.run.disturbed_until = float("inf")
        self.operator.do(kind, "cluster", "unplug" if kind == "partition" else "kill", name)
        if kind == "wipe":
            shutil.rmtree(self.cluster.directory / name / "data")
        time.sleep(seconds)
        if kind == "partition":
            self.cluster.ask("cluster", "plug", name)
        else:
            self.operator.restart(name)
        self.run.disturbed_until = time.monotonic() + 2
        deadline = time.monotonic() + STUCK_SECONDS
        while kind == "wipe" and self.promotions() == promotions:
            assert time.monotonic() < deadline, f"{name} has not become a voter again"
            time.sleep(0.2)

    def promotions(self) -> int:
        return sum(log.read_bytes().count(b"makes a learner a voter") for log in self.cluster.directory.glob("*/log"))
