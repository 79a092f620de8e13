"""Restores random moments of an application that changes its schema, with moves and with kills during backup and restore."""
import copy
import dataclasses
import json
import os
import random
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

from archives import moment
from site_of_test import Cluster, Site, wait_until

RESTORES = 30 if os.environ.get("TERRANE_LONG") else 3
SECONDS = 60 if os.environ.get("TERRANE_LONG") else 8  # of the application
BALLAST = 12_000  # documents; enough for segments
CAP = 20

Documents = dict[str, dict[int, Any]]


def schema_of(shop: Any) -> dict[str, Any]:
    def indexes(info: Any) -> list[Any]:
        return [] if info["type"] == "view" else sorted(shop[info["name"]].index_information().items())

    return {info["name"]: (info["options"], indexes(info)) for info in shop.list_collections()}


@dataclasses.dataclass
class Step:
    began_ms: int
    ended_ms: int
    effect: Callable[[Documents], object]
    schema: dict[str, Any]  # afterwards
    changes_schema: bool


class Application:
    """Each step begins after the last one was acknowledged. So a moment has the first N of them, and nothing else."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.random = cluster, random.Random(seed)
        self.shop = cluster.mongo().shop
        cluster.run("collection", "create", "shop.ballast", "--chunks", "4")
        self.first: Documents = {"ballast": {key: {"_id": key, "pad": os.urandom(500)} for key in range(BALLAST)}, "log": {}}
        self.shop.ballast.insert_many(self.first["ballast"].values())
        self.shop.create_collection("log", capped=True, size=1_000_000, max=CAP)
        self.documents = copy.deepcopy(self.first)
        self.steps = [Step(0, 0, lambda _: None, schema_of(self.shop), False)]

    def _do(self, action: Callable[[], object], effect: Callable[[Documents], object] = lambda _: None, ddl: bool = True) -> None:
        began = time.time_ns() // 10**6
        action()
        # After a failover, the cluster's time may be ahead of the clock.
        latest = self.shop.command("ping")["operationTime"]
        ended = max(time.time_ns() // 10**6, 1000 * latest.time + (latest.inc >> 16))
        effect(self.documents)
        self.steps.append(Step(began, ended, effect, schema_of(self.shop) if ddl else self.steps[-1].schema, ddl))

    def _has_index(self, name: str, index: str) -> bool:
        return index in dict(self.steps[-1].schema[name][1])

    def _write(self, name: str) -> None:
        number, dice = len(self.steps), self.random
        key = dice.randrange(BALLAST + 100 if name == "ballast" else 12)
        document = {"_id": key, "u": number if self._has_index(name, "u_1") else dice.choice((0, number)), "n": number}
        if name == "log":
            def append(documents: Documents) -> None:
                documents["log"] = dict([*documents["log"].items(), (-number, {"_id": -number})][-CAP:])
            self._do(lambda: self.shop.log.insert_one({"_id": -number}), append, ddl=False)
        elif dice.random() < 0.2:
            self._do(lambda: self.shop[name].delete_one({"_id": key}), lambda documents: documents[name].pop(key, None), ddl=False)
        elif name == "ballast" and dice.random() < 0.5:
            several = {other: {"_id": other, "n": number} for other in dice.sample(range(BALLAST), 4)}

            def replace_all(session: Any) -> None:
                for other, version in several.items():
                    self.shop.ballast.replace_one({"_id": other}, version, upsert=True, session=session)
            with self.shop.client.start_session() as session:
                self._do(lambda: session.with_transaction(replace_all), lambda documents: documents[name].update(several), ddl=False)
        else:
            self._do(lambda: self.shop[name].replace_one({"_id": key}, document, upsert=True),
                     lambda documents: documents[name].update({key: document}), ddl=False)

    def _change_schema(self) -> None:
        shop, dice = self.shop, self.random
        name, other = dice.sample("abcd", 2)
        values = [document["u"] for document in self.documents.get(name, {}).values()]
        choice = dice.randrange(12)
        if name not in self.documents:
            self._do(lambda: self.cluster.run("collection", "create", f"shop.{name}", "--chunks", "2") if choice % 2 else
                     shop.create_collection(name), lambda documents: documents.update({name: {}}))
        elif choice == 0:
            self._do(shop[name].drop, lambda documents: documents.pop(name))
        elif choice == 1:
            self._do(lambda: shop[name].rename(other, dropTarget=True), lambda documents: documents.update({other: documents.pop(name)}))
        elif choice == 2:
            self._do(lambda: shop.command("collMod", name, validator={"n": {"$ne": -len(self.steps)}}))
        elif choice == 3:
            self._do(shop.view.drop if "view" in self.steps[-1].schema else
                     lambda: shop.command("create", "view", viewOn=name, pipeline=[]))
        elif choice == 4 and self._has_index(name, "at_1"):
            self._do(lambda: shop.command("collMod", name, index={"name": "at_1", "expireAfterSeconds": len(self.steps)}))
        elif choice in (4, 5):
            self._do(lambda: shop[name].drop_index("at_1") if self._has_index(name, "at_1") else
                     shop[name].create_index("at", expireAfterSeconds=9))
        elif self._has_index(name, "u_1"):
            self._do(lambda: shop[name].drop_index("u_1"))
        elif len(set(values)) == len(values):
            self._do(lambda: shop[name].create_index("u", unique=True))

    def step(self) -> None:
        self._change_schema() if self.random.random() < 0.1 else self._write(self.random.choice(list(self.documents)))

    def check(self, shop: Any, ms: int) -> int:
        """Returns how many steps the restored moment has."""
        schema = schema_of(shop)
        found = {name: [*shop[name].find()] for name in schema if name != "view"}
        documents = copy.deepcopy(self.first)
        differences = []
        for count, (step, following) in enumerate(zip(self.steps, [*self.steps[1:], None])):
            step.effect(documents)
            if step.began_ms > ms:
                break
            if following and following.ended_ms < ms:
                continue
            differ = [name for name in {*found, *documents}
                      if {one["_id"]: one for one in found.get(name, [{"_id": None}])} != documents.get(name)]
            if not differ and schema == step.schema and found["log"] == list(documents["log"].values()):
                return count
            differences.append((count, differ, step.schema if schema != step.schema else ""))
        raise AssertionError(f"{moment(ms)} has {schema}. Steps, documents that differ, and their schemas: {differences}")


class Background:
    """Repeats an action until it is stopped."""

    def __init__(self, action: Callable[[], object]) -> None:
        self.stop, self.rounds = threading.Event(), 0
        self.failure: BaseException | None = None
        self.thread = threading.Thread(target=self._run, args=[action], daemon=True)
        self.thread.start()

    def _run(self, action: Callable[[], object]) -> None:
        try:
            while not self.stop.is_set():
                action()
                self.rounds += 1
        except BaseException as failure:
            self.failure = failure

    def finish(self) -> int:
        self.stop.set()
        self.thread.join()
        if self.failure:
            raise self.failure
        return self.rounds


def kill_a_replica(cluster: Cluster, dice: random.Random) -> None:
    """Mostly a leader."""
    leaders = [shard["leader_endpoint"] for shard in cluster.status()["shards"]]
    replicas = [name for name, process in cluster.processes.items() if process["role"] == "shard"]
    name = dice.choices(replicas, [4 if cluster.processes[name]["endpoint"] in leaders else 1 for name in replicas])[0]
    cluster.run("cluster", "kill", name)
    cluster.run("cluster", "restart", name)


def restore_with_a_kill(target: Cluster, ms: int, dice: random.Random) -> str:
    site = target.site
    command = [str(target.site.terrane), "restore", "backup", "--to", moment(ms), "--key-file", "key", "--dir", str(target.directory),
               f"--through-command={'true' if dice.random() < 0.3 else 'false'}"]
    (site.work / "restore.log").write_text("")
    running = site.spawn([*command, "--max-rate", "4MB"], "restore.log")
    shop = target.mongo().shop
    wait_until(lambda: running.poll() is not None or shop.list_collection_names(), "the restore begins")
    time.sleep(dice.random())  # a random step of it
    kills = dice.choice(("the command", "a replica"))
    if running.poll() is not None:
        kills = "nothing"
    elif kills == "the command":
        running.kill()
        running.wait()
        if target.run("settings", "get", "restore.unfinished").strip():
            running = site.spawn([*command, "--resume"], "restore.log")
        else:
            return "nothing"
    else:
        kill_a_replica(target, dice)
    assert running.wait() == 0 and "warning" not in (site.work / "restore.log").read_text()
    return kills


def have_their_own_documents_and_schemas(site: Site) -> None:
    seed = int(os.environ.get("TERRANE_SEED", "1"))
    dice = random.Random(seed)
    source = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    application = Application(source, seed)
    (site.work / "key").write_text(os.urandom(16).hex())
    create = [str(site.terrane), "backup", "create", "backup", "--key-file", "key", "--dir", "cluster"]

    def back_up_and_kill() -> None:
        renews = ["--new-base"] if dice.random() < 0.3 else []
        command = site.spawn([*create, "--follow", "300ms", "--max-rate", "3MB", *renews], "backup.log")
        time.sleep(dice.random())
        kill_a_replica(source, dice)
        wait_until(source.is_healthy, "the replica is back")
        time.sleep(2 * dice.random())
        assert command.poll() is None, "the backup has ended"
        command.send_signal(signal.SIGKILL)
        command.wait()

    def bases() -> list[Any]:
        listed = site.attempt("backup", "list", "backup", "--json").stdout
        return [base for base in json.loads(listed or '{"bases": []}')["bases"] if base["finished"]]

    background = [Background(back_up_and_kill), Background(lambda: source.move("shop.ballast", dice.randrange(4))),
                  Background(application.step)]
    wait_until(lambda: bases() or any(one.failure for one in background), "the first base is finished")
    earlier = len(application.steps)
    time.sleep(SECONDS)  # how long the application runs
    wait_until(lambda: any(step.changes_schema for step in application.steps[earlier + 1:]) or background[2].failure, "the schema changes")
    kills, moves, steps = (one.finish() for one in background)
    subprocess.run(create, cwd=site.work, check=True)
    assert "gap" not in (site.work / "backup.log").read_text()
    first_ms, last_ms = bases()[0]["from_ms"], bases()[-1]["until_ms"]
    changes = [step for step in application.steps if step.changes_schema and step.began_ms >= first_ms]
    print(f"{steps} steps, {len(changes)} changes of the schema, {moves} moves, {len(bases())} bases;",
          f"{kills} kills of a replica and of the backup")
    source.run("cluster", "stop")

    target = Cluster(site, "--shards", "3", "--replicas", "3", name="target", secured=False)
    shop = target.mongo().shop
    for number in range(RESTORES):
        change = dice.choice(changes)
        ms = dice.randint(first_ms, last_ms) if number % 2 else min(dice.randint(change.began_ms, change.ended_ms + 20), last_ms)
        killed = restore_with_a_kill(target, ms, dice)
        print(f"{moment(ms)}: exactly {application.check(shop, ms)} steps; killed {killed}", flush=True)
        wait_until(target.is_healthy, "the replica is back")
        target.run("check")
        shop.client.drop_database("shop")
