"""What an operator does during a soak run, and checks at its end."""
import re
import time
from collections import Counter
from contextlib import suppress
from datetime import datetime, timezone
from random import Random

from cluster import findings_in
from dataset import Doc, GROUP, GROUPS, INDEXES, KEYS, RACED, SHARDED, SHARDS, STILL, STUCK_SECONDS, UNSHARDED, key_of
from moments import DATABASE as MOMENTS, new_id
from owners import any_id
from run import Run

FAVORITES = ["accounts", "counters", "items", "still", "products", "products", "members", "members", "lists", "lists", "invoices",
             *RACED, *RACED]


class Operator:
    """Begins things without waiting for their end, so that they overlap. The cluster may refuse them."""

    def __init__(self, run: Run) -> None:
        self.run, self.cluster = run, run.cluster
        self.accepted: Counter[str] = Counter()
        self.name = "accounts"
        self.paused: set[str] = set()

    def do(self, label: str, *words: object) -> bool:
        done = self.cluster.run(*words)
        self.run.note(f"{' '.join(map(str, words))} -> {done.returncode} {done.stderr.strip():.300}")
        self.run.expect(done.returncode >= 0, "crash", f"terrane {words} got signal {-done.returncode}")
        self.accepted[label] += done.returncode == 0
        return done.returncode == 0

    def moves(self) -> list[Doc]:
        return list(self.cluster.ask("move", "list").get("migrations", []))

    def open_moves(self) -> list[Doc]:
        return [move for move in self.moves() if move.get("stage") not in ("DONE", "ABORTED", "ROLLED_BACK")]

    def step(self, random: Random) -> None:
        weights = {"move": 3, "reversible": 4, "rollback": 4, "split": 3, "merge": 3, "index": 3, "reshard": 2, "compact": 1,
                   "pause": 2, "verify": 2, "entries": 2, "moments": 3}
        kind = random.choices(list(weights), list(weights.values()))[0]
        if random.random() < 0.4:  # otherwise the next step meets the last one
            self.name = random.choice(SHARDED + UNSHARDED + FAVORITES)
        name, full = self.name, f"t.{self.name}"
        point = key_of(random.randrange(STILL if name == "still" else GROUPS * GROUP))
        if name in RACED:
            point["_id"] = any_id(random)
        key = {"_id": 0}
        with self.run.request("read config"):
            entry = self.run.db.client.config.collections.find_one({"_id": full})
            key = {field: point[field] for field in (entry["key"] if entry else key)}
        if kind in ("move", "reversible"):
            window = ["--reversible", f"{min(25, int(self.run.options.seconds / 4) + 1)}s"] if kind == "reversible" else []
            self.do(kind, "chunk", "move", full, "--key", key, "--to", random.choice(SHARDS), *window)
        elif kind == "rollback":
            ways_back = []
            with suppress(RuntimeError):  # the metadata service may be down
                ways_back = [move for move in self.open_moves() if int(move.get("reverses", 0))]
            if ways_back:
                verb = random.choice(["rollback", "rollback", "rollback", "rehearse", "finish"])
                self.do(verb, "move", verb, random.choice(ways_back)["reverses"])
        elif kind == "pause":
            self.do("move", "chunk", "move", full, "--key", key, "--to", random.choice(SHARDS))
            self.pause_a_move(random)
        elif kind == "verify":
            self.verify(full)
        elif kind == "entries":
            self.move_entries(random)
        elif kind == "moments":
            self.do("move under moments", "chunk", "move", f"{MOMENTS}.{random.choice(['sharded', 'spread', 'spread', 'large'])}",
                    "--key", {"_id": new_id(random)}, "--to", random.choice(SHARDS))
        elif kind == "compact":
            self.do(kind, "collection", "compact", full)
        elif kind == "split":
            self.do(kind, "chunk", "split", full, "--key", key)
        elif kind == "merge":
            self.do("unpin", "chunk", "unpin", full, "--key", key)
            self.do(kind, "chunk", "merge", full, "--key", key, "--detach")
        elif kind == "index":
            name, fields = random.choice([index for index in INDEXES if index[0] == name] or INDEXES)
            label = "_".join(fields)
            if random.random() < 0.4 or not self.drop_index(name, label):
                self.do("build index", "index", "create", f"t.{name}", fields, "--name", label, "--background")
        elif kind == "reshard" and name in SHARDED:
            new = random.choice([k for k in (KEYS[:2] if name == "seats" else KEYS) if not entry or k != entry["key"]])
            self.run.reshardings[name] += 1
            self.run.resharded_until[name] = time.monotonic() + STUCK_SECONDS
            missing = ["--allow-missing-key"] if name == "members" else []
            if not self.do(kind, "collection", "reshard", full, "--shard-key", new, "--chunks", 3, "--background", *missing):
                self.run.reshardings[name] -= 1

    def drop_index(self, name: str, label: str) -> bool:
        with self.run.fault("drop of an index"):
            return self.do("drop index", "index", "drop", f"t.{name}", label)

    def move_entries(self, random: Random) -> None:
        """Splits or moves a chunk of a global index."""
        indexes = []
        with suppress(RuntimeError):  # the metadata service may be down
            indexes = [info["index"] for info in self.cluster.ask("index", "list", f"t.{random.choice(RACED)}")["indexes"]]
        if hidden := [f"unique-{index['global']['entries']}" for index in indexes if "global" in index]:
            chunk = random.choice(hidden), "--key", f"hash:{random.randrange(16):x}"
            if random.random() < 0.2:
                self.do("split entries", "chunk", "split", *chunk)
            else:
                self.do("move entries", "chunk", "move", *chunk, "--to", random.choice(SHARDS))

    def pause_a_move(self, random: Random) -> None:
        moves = []
        with suppress(RuntimeError):  # the metadata service may be down
            moves = self.open_moves()
        if not moves:
            return
        move = random.choice(moves)["id"]
        self.paused.add(move)  # either command may lose its answer
        if self.do("pause", "move", "pause", move):
            self.run.stop.wait(random.uniform(0, 2))
        self.do("resume", "move", "resume", move)

    def verify(self, collection: str) -> None:
        """Faults and moves may keep a replica from being verified. But none may differ."""
        done = self.cluster.run("verify", collection)
        self.run.note(f"verify {collection} -> {done.returncode} {done.stderr.strip():.300}")
        self.accepted["verify"] += done.returncode == 0
        for text in findings_in(done.stdout):
            self.run.expect(re.search("not (be )?verified", text), "check", f"terrane verify: {text}")

    def drain(self, random: Random) -> None:
        """Lets a shard give chunks away for a while."""
        shard = random.choice(SHARDS)
        if self.run.stop.wait(random.uniform(0, min(60, self.run.options.seconds / 4))):
            return
        with self.run.fault("drain"):
            self.do("drain", "shard", "drain", shard, "--unpin")
            self.run.stop.wait(random.uniform(1, 15))
            self.do("cancel drain", "shard", "drain", shard, "--cancel")

    def restart(self, process: str) -> None:
        self.run.pids.append(self.cluster.ask("cluster", "restart", process)["pid"])

    def check_alive(self) -> list[Doc]:
        processes = self.cluster.processes()
        for process in processes:
            if not process["pid"]:
                self.run.expect(False, "crash", f"{process['name']} has ended by itself")
                self.restart(process["name"])
        return processes

    def unfinished(self) -> list[str]:
        work = [f"move {move['id']} in {move.get('stage')}" for move in self.open_moves()]
        for collection in (entry["collection"] for entry in self.cluster.ask("collection", "list")["collections"]):
            stage = collection.get("resharding", {}).get("stage", "DONE")
            if stage not in ("DONE", "KEEPING_OLD", "CANCELLED"):
                work.append(f"resharding of {collection['name']} in {stage}")
            work += [f"index {index['name']} of {collection['name']} in {index.get('state')}"
                     for index in collection.get("indexes", []) if index.get("state") != "READY"]
        if self.run.db.expiring.find_one({"at": {"$lt": datetime.now(timezone.utc)}}):
            work.append("expiry")
        return work

    def finish(self) -> None:
        if self.run.plant("crash"):
            self.cluster.run("cluster", "kill", "p2")
        self.check_alive()
        self.cluster.run("settings", "set", "balancer.enabled", "off")
        for paused in self.paused & {move["id"] for move in self.open_moves()}:
            self.do("resume", "move", "resume", paused)
        deadline = time.monotonic() + STUCK_SECONDS
        while (work := self.unfinished()) and time.monotonic() < deadline:
            time.sleep(0.5)
        if self.run.plant("stuck"):
            self.cluster.ask("settings", "set", "test.pause_at", "planned")
            for shard in SHARDS:
                self.cluster.run("chunk", "move", "t.sums", "--key", {"_id": 0}, "--to", shard)
            work = self.unfinished()
        self.run.expect(not work, "stuck", str(work))
        for move in self.moves():
            self.run.note(f"move {move['id']}: {move.get('stage')} {move.get('reason', '')}")
        verifications = [["verify", f"t.{name}"] for name in SHARDED + UNSHARDED]
        for words in [["check"], *verifications]:
            done = self.cluster.run(*words)
            self.run.expect(done.returncode == 0, "check", f"terrane {words}: {done.stderr} {done.stdout}")
