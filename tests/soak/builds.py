"""The trial --builds: indexes are built and moved under writes, and a replica is killed in each build.

Twenty turns have each combination of a job, a step of its build, and a victim. After each turn, `terrane verify` compares the
indexes of every replica with its documents, and searches through each index must find what a scan finds and what was written.
"""
import argparse
import os
import re
import signal
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from datetime import datetime, timezone
from pathlib import Path
from random import Random

from pymongo import IndexModel
from pymongo.errors import DuplicateKeyError

from cluster import Cluster, findings_in
from dataset import Doc, STUCK_SECONDS
from products import FIELDS, Products, VALUES
from run import Run

JOBS = ["build", "move"]
STEPS = ["begin", "ingest", "end_ingest", "fold", "check"]
VICTIMS = ["leader", "follower"]
OPTIONS: dict[str, Doc] = {"tags": {}, "code": {"unique": True}, "price": {"partialFilterExpression": {"offered": True}},
                           "until": {"expireAfterSeconds": 0}}
# Slow syncs let a step last until the kill arrives.
SHARD_FLAGS = ["--test-sync-delay=5ms"]


class StepLog:
    """The steps that a replica proposes from now on."""

    def __init__(self, process: Doc) -> None:
        self.process, self.file = process, Path(process["directory"]) / "log"
        self.start = self.end = self.file.stat().st_size
        self.known: list[str] = []

    def steps(self) -> list[str]:
        if (size := self.file.stat().st_size) != self.end:
            self.end = size
            self.known = re.findall(r'msg="index build".* step=(\w+)\s', self.file.read_bytes()[self.start:].decode(errors="replace"))
        return self.known


class Builds:
    def __init__(self, run: Run) -> None:
        self.run, self.cluster = run, run.cluster
        self.random = Random(run.options.seed)
        self.products = Products(run)
        self.collection = self.products.collection
        self.kills: Counter[tuple[str, str, str]] = Counter()

    def turn(self, number: int) -> None:
        if number % (len(JOBS) * len(STEPS) * len(VICTIMS)) == 0:  # or retry records would make each move slower than the last
            self.collection.drop()
            self.products.fill(self.random)
        job, step, victim = JOBS[number % 2], STEPS[number % len(STEPS)], VICTIMS[number // 2 % 2]
        self.run.note(f"turn {number}: {job}, {step}, {victim}")
        # Each index has its own steps between these two. A busy machine may let the job end before the kill.
        occurrence = 1 if step in ("begin", "check") else self.random.randint(1, len(OPTIONS))
        killed = any(self.attempt(job, step, victim, nth) for nth in (occurrence, 1, 1))
        self.run.expect(killed, "step", f"no leader has logged {step} during a {job}")

    def attempt(self, job: str, step: str, victim: str, occurrence: int) -> bool:
        shard = self.cluster.ask("chunk", "list", self.collection.full_name)["chunks"][0]["chunk"]["shard"]
        if job == "move":
            shard = "s2" if shard == "s1" else "s1"
        else:
            self.collection.drop_indexes()
        logs = [StepLog(process) for process in self.cluster.processes() if process.get("shard") == shard]
        with ThreadPoolExecutor() as pool:
            running = pool.submit(self.move, shard) if job == "move" else pool.submit(self.build)
            writing = pool.submit(self.write, running, Random(self.random.random()))
            leader = None
            while not running.done() and not (leader := next((log for log in logs if log.steps().count(step) >= occurrence), None)):
                time.sleep(0.002)
            if leader:
                killed = leader if victim == "leader" else self.random.choice([log for log in logs if log is not leader])
                os.kill(killed.process["pid"], signal.SIGKILL)
                self.kills[job, victim, leader.steps()[-1]] += 1
                self.run.note(f"killed {killed.process['name']} after {leader.steps()}")
                if self.random.random() < 0.5:  # otherwise the replica returns into the build
                    running.result()
                self.cluster.ask("cluster", "restart", killed.process["name"])
            running.result()
            writing.result()
        self.check()
        return leader is not None

    def build(self) -> None:
        self.collection.create_indexes([IndexModel(field, name=field, **options) for field, options in OPTIONS.items()])

    def move(self, target: str) -> None:
        self.run.db.client.admin.command("moveCollection", self.collection.full_name, toShard=target)

    def write(self, job: Future[None], random: Random) -> None:
        while not job.done():
            self.products.write(random)
            if random.random() < 0.1:
                number = -1 - random.getrandbits(50)
                self.collection.insert_one({"_id": number, "code": number, "until": datetime.now(timezone.utc)})

    def verify(self) -> list[str]:
        """Returns the replicas that do not answer. The others need a moment to connect to a restarted one."""
        done = self.cluster.run("verify", self.collection.full_name)
        findings = findings_in(done.stdout)
        if findings and all(text.endswith("it does not answer") for text in findings):
            return findings
        self.run.expect(done.returncode == 0, "check", f"terrane verify: {done.stderr} {findings}")
        return []

    def check(self) -> None:
        self.await_none("silent replicas", self.verify)
        self.products.check(self.collection.find(hint=[("$natural", 1)]), self.products.model.values(), "in a scan")
        for field in FIELDS:
            border = self.random.randrange(1, VALUES)
            self.products.search(field, 0, border, field)
            query = self.products.search(field, border, VALUES, field)
            plan = str(self.collection.find(query, hint=field).explain())
            self.run.expect(f"'indexName': '{field}'" in plan, "index", f"{field} is not used: {plan}")
        code = self.random.choice(list(self.products.model.values()))["code"]
        try:
            self.collection.insert_one({"_id": -1, "code": code})
        except DuplicateKeyError:
            return
        self.run.expect(False, "unique", f"two products have the code {code}")

    def await_none(self, what: str, left: Callable[[], object]) -> None:
        deadline = time.monotonic() + STUCK_SECONDS
        while (rest := left()) and time.monotonic() < deadline:
            time.sleep(0.2)
        self.run.expect(not rest, "stuck", f"{what} stay: {rest}")

    def finish(self) -> None:
        self.await_none("expired documents", lambda: self.collection.find_one({"_id": {"$lt": 0}}))
        self.await_none("files", lambda: list(self.cluster.directory.glob("*/data/store/segments/*")))
        done = self.cluster.run("check")
        self.run.expect(done.returncode == 0, "check", f"terrane check: {done.stderr} {done.stdout}")

    def print_kills(self) -> None:
        """By the last step that the leader had logged when the kill was sent, which may be later than the one aimed at."""
        print(f"{'kills':16}", *(f"{step:>10}" for step in STEPS))
        for job in JOBS:
            for victim in VICTIMS:
                print(f"{job + ', ' + victim:16}", *(f"{self.kills[job, victim, step]:10}" for step in STEPS))


def examine_builds(directory: Path, options: argparse.Namespace) -> Run:
    with Cluster(options.terrane, directory / "live", options.replicas, [], small=True) as cluster:
        cluster.restart_with(SHARD_FLAGS, "shard")
        cluster.ask("settings", "set", "balancer.enabled", "off")
        run = Run(cluster, options)
        builds = Builds(run)
        for number in range(options.builds):
            builds.turn(number)
            if run.findings:  # the next turn would replace the wrong index
                break
        else:
            builds.finish()
        builds.print_kills()
    return run
