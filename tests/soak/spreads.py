"""Gives spread collections other keys, and chooses the moment to kill a leader: in each stage of these reshardings in turn."""
import itertools
import os
import re
import signal
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random

from dataset import Doc, STUCK_SECONDS
from operations import Operator
from run import Run

STAGES = ["PREPARING", "CREATING", "COPYING", "CATCHING_UP", "SWITCHING", "SWITCHED"]
ROLES = ["metadata", "shard"]
KEYS = {"tickets": [["--by", "owner"], ["--by", "queue"], ["--by", "_id"], ["--by-ranges"]],
        "users": [["--by", "mail"], ["--by", "number"], ["--by-ranges"]]}


class StageLog:
    """What a metadata node logs about reshardings from now on."""

    def __init__(self, process: Doc) -> None:
        self.file = Path(process["directory"]) / "log"
        self.start = self.file.stat().st_size

    def stage(self) -> int:
        """The last one, as a place in STAGES."""
        with self.file.open("rb") as log:
            log.seek(self.start)
            entered = re.findall(r'component=resharding msg="enters a stage" .* stage=(\w+)\s', log.read().decode(errors="replace"))
        return max((STAGES.index(stage) for stage in entered if stage in STAGES), default=0)


class Spreads:
    def __init__(self, run: Run, operator: Operator) -> None:
        self.run, self.cluster, self.operator = run, run.cluster, operator
        self.turns = itertools.cycle(itertools.product(ROLES, range(len(STAGES))))
        self.turn = next(self.turns)
        self.keys = dict.fromkeys(KEYS, ["--by-ranges"])
        self.name = ""
        self.kills: Counter[tuple[str, str]] = Counter()
        self.spans: list[tuple[str, int, int]] = []  # a collection, and from when to when it was resharded, in milliseconds

    def leader_to_kill(self, processes: list[Doc], random: Random) -> Doc | None:
        status = self.cluster.try_to_ask("status")
        leaders = [node["endpoint"] for node in status.get("metadata", []) if node["leader"]]
        leaders += [shard["leader_endpoint"] for shard in status.get("shards", [])]
        candidates = [one for one in processes if one["role"] == self.turn[0] and one["endpoint"] in leaders]
        return random.choice(candidates) if candidates else None

    def begin_and_kill(self, victim: Doc, processes: list[Doc], random: Random) -> bool:
        """False: the cluster has refused the resharding, and the victim lives."""
        self.name = random.choice(["tickets", "tickets", "users"])
        key = random.choice([key for key in KEYS[self.name] if key != self.keys[self.name]])
        logs = [StageLog(process) for process in processes if process["role"] == "metadata"]
        self.run.reshardings[self.name] += 1
        self.run.resharded_until[self.name] = time.monotonic() + 2 * STUCK_SECONDS
        deadline = time.monotonic() + STUCK_SECONDS
        with ThreadPoolExecutor(1) as pool:
            beginning = pool.submit(self.operator.do, "spread", "collection", "spread", f"t.{self.name}", *key, "--background")
            while (stage := max(log.stage() for log in logs)) < max(self.turn[1], not beginning.done()) and time.monotonic() < deadline:
                if beginning.done() and not beginning.result():
                    break
                time.sleep(0.002)
            if not beginning.result():
                return False
        os.kill(victim["pid"], signal.SIGKILL)
        self.run.note(f"killed {victim['name']} in {STAGES[stage]}")
        self.kills[victim["role"], STAGES[stage]] += 1
        self.keys[self.name] = key
        if stage == self.turn[1] or random.random() < 0.5:  # a short stage is hard to hit
            self.turn = next(self.turns)
        return True

    def record(self) -> Doc:
        listed = (entry["collection"] for entry in self.cluster.try_to_ask("collection", "list").get("collections", []))
        return next((dict(one["resharding"]) for one in listed if one["name"] == f"t.{self.name}"), {})

    def await_switch(self) -> None:
        deadline = time.monotonic() + 2 * STUCK_SECONDS
        while (record := self.record()).get("stage", "PREPARING") in STAGES and time.monotonic() < deadline:
            time.sleep(0.3)
        self.run.expect(record.get("stage") in ("KEEPING_OLD", "DONE"), "stuck", f"the spread of {self.name}: {record}")
        self.spans.append((self.name, int(record["began_ms"]), int(record["stage_since_ms"])))

    def print_kills(self) -> None:
        for role in ROLES:
            print(f"kills of a {role} leader in a spread:", ", ".join(f"{stage} {self.kills[role, stage]}" for stage in STAGES))
