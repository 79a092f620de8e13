"""16 clients race for unique values through two proxies, while indexes are built, chunks move and processes die.

TERRANE_LONG=1: for 10,000 values, on three replicas.
"""
import base64
import concurrent.futures
import contextlib
import functools
import itertools
import json
import math
import os
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from random import Random
from typing import Any

import bson
import pymongo
from grpc_client import GrpcClient
from pymongo.errors import DuplicateKeyError, PyMongoError
from site_of_test import SOURCE, Cluster, Site, wait_until

sys.path.append(str(SOURCE / "tests/support"))
from value_race import IDS, Race, Racer, fields_of, new_document  # noqa: E402

LONG = bool(os.environ.get("TERRANE_LONG"))
CLIENTS = 16
VALUES, RESTING, REPLICAS = (10_000, 2000, 3) if LONG else (300, 100, 1)  # resting documents get their entries only from builds
SHARDS = ["s1", "s2", "s3"]
USERS = "shop.users"


class Operator:
    def __init__(self, site: Site) -> None:
        self.cluster = Cluster(site, "--shards", str(len(SHARDS)), "--replicas", str(REPLICAS), "--proxies", "2", secured=False)
        self.cluster.run("balancer", "off")
        self.random = Random(1)
        self.disturbed_until = 0.0
        self.done: Counter[str] = Counter()

    def split(self, name: str) -> None:
        """Gives each shard a chunk of a spread collection."""
        for part in range(1, len(SHARDS)):
            self.cluster.run("chunk", "split", name, "--at", json.dumps({"_id": IDS * part // len(SHARDS)}))
        for chunk, shard in zip(self._chunks(name), SHARDS):
            if chunk["shard"] != shard:
                self._move(name, chunk, shard)

    def move_any(self, name: str) -> None:
        chunk = self.random.choice(self._chunks(name))
        self._move(name, chunk, self.random.choice([shard for shard in SHARDS if shard != chunk["shard"]]))

    def index(self, name: str) -> Any:
        return next(info["index"] for info in self.cluster.ask("index", "list", USERS)["indexes"] if info["index"]["name"] == name)

    def entries_of(self, index: str) -> str:
        return f"unique-{self.index(index)['global']['entries']}"

    def kill(self, role: str) -> None:
        """A process of this role, and of a shard its leader."""
        leaders = [shard["leader_endpoint"] for shard in self.cluster.status()["shards"]]
        name = self.random.choice([name for name, process in self.cluster.processes.items()
                                   if process["role"] == role and (role != "shard" or process["endpoint"] in leaders)])
        self.disturbed_until = math.inf
        self.cluster.run("cluster", "kill", name)
        self.cluster.run("cluster", "restart", name)
        self.disturbed_until = time.monotonic() + 2
        self.done[f"kills of a {role} process"] += 1

    def _chunks(self, name: str) -> list[Any]:
        return [info["chunk"] for info in self.cluster.ask("chunk", "list", name)["chunks"]]

    def _move(self, name: str, chunk: Any, shard: str) -> None:
        self.cluster.run("chunk", "move", name, "--chunk", chunk["range"]["min"], "--to", shard, "--wait")
        self.done["moves of documents" if "." in name else "moves of entries"] += 1


class Contest:
    def __init__(self, site: Site, spread: bool) -> None:
        self.operator = Operator(site)
        self.cluster = self.operator.cluster
        proxies = [self.cluster.processes[name]["mongo_endpoint"] for name in ("p1", "p2")]
        client: Any = pymongo.MongoClient(proxies, localThresholdMS=10_000, heartbeatFrequencyMS=500, socketTimeoutMS=90_000)
        site.ends.callback(client.close)
        self.users = client.shop.users
        self.race = Race(VALUES, VALUES // CLIENTS // 3, spread, self._request, self._expect)
        self.findings: list[str] = []
        self.excused: Counter[object] = Counter()
        self.stop = threading.Event()

    def _expect(self, good: object, text: str) -> None:
        if not good:
            self.findings.append(f"{text:.700}")

    @contextlib.contextmanager
    def _request(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        except PyMongoError as error:
            self._expect(began < self.operator.disturbed_until, f"{name}: {error}")
            self.excused[getattr(error, "code", type(error).__name__)] += 1

    def _repeat(self, step: Callable[[], None], pause: float = 0) -> None:
        try:
            while not self.stop.wait(pause):
                step()
        finally:
            self.stop.set()

    def _await_steps(self, count: int) -> None:
        goals = [(racer, racer.steps + count) for racer in self.race.racers]
        wait_until(lambda: self.stop.is_set() or all(racer.steps >= goal for racer, goal in goals), "each client gets on")

    def _replace_index(self, victim: str) -> None:
        old = self.race.guard
        new = "mail" if old == "number" else "number"
        self.cluster.run("index", "create", USERS, json.dumps({new: 1}), "--name", new, "--unique", "--background")
        if LONG:
            self._await_steps(self.operator.random.randrange(8))
        self.operator.kill(victim)
        wait_until(lambda: bool(self.operator.index(new)["state"] != "BUILDING"), "the build ends")
        assert self.operator.index(new)["state"] == "READY", self.operator.index(new)
        self.race.guard = new
        self._await_steps(1)
        self.users.drop_index(old)
        self.operator.done["builds"] += 1

    def _disturb(self) -> None:
        self._await_steps(5)
        if self.race.spread:
            self.cluster.run("collection", "spread", USERS)
            self.operator.split(USERS)
        for victim in itertools.cycle(["proxy", "shard", "metadata"]):
            self._replace_index(victim)
            self.operator.move_any(self.operator.entries_of(self.race.guard))
            self.operator.move_any(USERS)
            self._await_steps(100 if LONG else 5)
            self.operator.kill("proxy" if victim == "shard" else "shard")
            self._await_steps(100 if LONG else 5)
            if self.stop.is_set() or self.findings or self.race.position > VALUES:
                return

    def run(self) -> None:
        race, users, random = self.race, self.users, Random(2)
        if not race.spread:
            self.cluster.run("collection", "create", USERS, "--shard-key", '{"a": "hashed"}', "--chunks", "6")
        users.insert_many([new_document(VALUES + n, random) for n in range(RESTING)], ordered=False)
        users.create_index(race.guard, name=race.guard, unique=True)
        users.create_index("expires", expireAfterSeconds=0)
        racers = [Racer(race, users, Random(f"racer {n}")) for n in range(CLIENTS)]
        with concurrent.futures.ThreadPoolExecutor(CLIENTS + 1) as pool:
            running = [pool.submit(self._repeat, racer.step) for racer in racers]
            running.append(pool.submit(self._repeat, functools.partial(race.audit, users, random), 0.2))
            try:
                self._disturb()
            except AssertionError as error:
                self.findings.insert(0, str(error))
            finally:
                self.stop.set()
        for one in running:
            one.result()
        steps, refusals = sum(racer.steps for racer in racers), sum(racer.refusals for racer in racers)
        print(f"{steps} requests for {VALUES} values, {sum(map(len, race.history.tenures.values()))} owners, {refusals} refusals; "
              f"{dict(self.operator.done)}; snapshots: {dict(race.audits)}; errors by code: {dict(self.excused)}", flush=True)
        race.finish(users)
        assert not self.findings, "\n".join([f"{len(self.findings)} findings:", *self.findings[:20]])
        assert refusals > steps / 20, "the clients have hardly met"
        assert users.count_documents({"number": {"$gte": VALUES}}) == RESTING
        self.cluster.run("verify", USERS)


def leave_one_owner_in_a_spread_collection(site: Site) -> None:
    Contest(site, spread=True).run()


def leave_one_owner_in_a_sharded_collection(site: Site) -> None:
    Contest(site, spread=False).run()


def _upsert_together(operator: Operator, collections: list[Any]) -> None:
    """Each client would give the document another _id, and so perhaps another shard."""
    name, inserts, rounds = collections[0].full_name, [], 0
    start = threading.Barrier(CLIENTS)

    def upsert(client: int) -> None:
        users, query = collections[client % 2], {"mail": f"{rounds}@example.com"}
        update = {"$push": {"clients": client}, "$setOnInsert": {"_id": IDS * client // CLIENTS + rounds}}
        start.wait()
        if client % 3 == 0:
            inserted = users.find_one_and_update(query, update, upsert=True) is None
        else:
            inserted = (users.update_one if client % 4 else users.update_many)(query, update, upsert=True).upserted_id is not None
        if inserted:
            inserts.append(rounds)

    def grow() -> None:
        operator.cluster.run("collection", "spread", name)
        operator.split(name)

    with concurrent.futures.ThreadPoolExecutor(CLIENTS + 1) as pool:
        for action in grow, lambda: None, lambda: operator.move_any(name):
            meanwhile, least = pool.submit(action), rounds + (100 if LONG else 10)
            while rounds < least or not meanwhile.done():
                list(pool.map(upsert, range(CLIENTS)))
                rounds += 1
            meanwhile.result()
    wrong = [one for one in collections[0].find() if sorted(one["clients"]) != list(range(CLIENTS))]
    assert not wrong and collections[0].count_documents({}) == rounds, f"{name} after {rounds} rounds: {wrong}"
    assert inserts == list(range(rounds)), inserts
    operator.cluster.run("verify", name)
    print(f"{name}: {rounds} times, {CLIENTS} equal upserts have inserted once")


def of_equal_upserts_insert_once(site: Site) -> None:
    operator = Operator(site)
    shops = [operator.cluster.mongo(proxy=name).shop for name in ("p1", "p2")]
    shops[0].create_collection("plain")
    shops[0].unique.create_index("mail", unique=True)
    for name in "plain", "unique":
        _upsert_together(operator, [shop[name] for shop in shops])


def for_two_values_get_a_winner(site: Site) -> None:
    """Each write needs entries on two shards, so the writes could keep each other out for ever."""
    operator = Operator(site)
    cluster = operator.cluster
    cluster.run("collection", "create", USERS, "--shard-key", '{"_id": "hashed"}', "--chunks", "3")
    collections = [cluster.mongo(proxy=name).shop.users for name in ("p1", "p2")]
    for shard, name in zip(SHARDS, ("number", "mail")):
        collections[0].create_index(name, name=name, unique=True)
        for info in cluster.ask("chunk", "list", entries := operator.entries_of(name))["chunks"]:
            if info["chunk"]["shard"] != shard:
                cluster.run("chunk", "move", entries, "--chunk", info["chunk"]["range"]["min"], "--to", shard, "--wait")
    collections[0].insert_many([{"_id": client, **fields_of(-1 - client)} for client in range(CLIENTS)])

    def takes(value: int, client: int) -> bool:
        users = collections[client % 2]
        try:
            if value % 2:
                users.insert_one({"_id": value * CLIENTS + client, **fields_of(value)})
            else:
                users.find_one_and_update({"_id": client}, {"$set": fields_of(value)}, maxTimeMS=20_000)
        except DuplicateKeyError:
            return False
        return True

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool, collections[0].database.client.start_session() as session:
        for value in range(8):
            # An open transaction holds the second value. So each write claims both when it tries again.
            session.start_transaction()
            collections[0].insert_one(fields_of(value) | {"number": None}, session=session)
            writes = [pool.submit(takes, value, client) for client in range(CLIENTS)]
            assert not concurrent.futures.wait(writes, timeout=0.3).done
            session.abort_transaction()
            assert sum(write.result() for write in writes) == 1
    cluster.run("verify", USERS)


def let_an_insert_wait_for_a_long_transaction(site: Site) -> None:
    cluster = Operator(site).cluster
    cluster.restart_with("proxy", "--default-deadline=2s")
    cluster.run("collection", "create", USERS, "--shard-key", '{"_id": "hashed"}', "--chunks", "3")
    users, waiting = cluster.mongo().shop.users, cluster.mongo(proxy="p2", retryWrites=False).shop.users
    users.create_index("mail", unique=True)
    by_grpc = GrpcClient(site, cluster.proxy, secured=False)
    by_grpc.timeout = None
    with concurrent.futures.ThreadPoolExecutor() as pool, users.database.client.start_session() as session:
        session.start_transaction()
        users.insert_one(fields_of(0), session=session)
        writes = [pool.submit(waiting.insert_one, fields_of(0)), pool.submit(waiting.insert_many, [fields_of(n) for n in (1, 0, 2)])]
        of_grpc = pool.submit(by_grpc.call, "Documents/Insert",
                              {"collection": USERS, "documents": [base64.b64encode(bson.encode(fields_of(0))).decode()]})
        assert not (ended := concurrent.futures.wait([*writes, of_grpc], timeout=3).done), ended.pop().exception()
        session.commit_transaction()
        assert "unique index" in str(of_grpc.exception() or of_grpc.result())
        assert all("E11000" in str(write.exception()) for write in writes), [write.exception() for write in writes]
    assert sorted(users.distinct("number")) == [0, 1]


def end_a_build_or_refuse_the_duplicate(site: Site) -> None:
    """The duplicate arrives at ever later moments of the build, until it is refused."""
    cluster = Operator(site).cluster
    cluster.run("collection", "create", USERS, "--shard-key", '{"_id": "hashed"}', "--chunks", "3")
    here, there = (cluster.mongo(proxy=name).shop.users for name in ("p1", "p2"))
    here.insert_many([{"_id": n, "mail": f"{n}@example.com"} for n in range(2000)], ordered=False)
    random, delay, refusals = Random(1), 0.01, 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        while refusals < (20 if LONG else 1):
            second = {"_id": -random.randrange(IDS), "mail": f"{random.randrange(2000)}@example.com"}
            build = pool.submit(here.create_index, "mail", unique=True)
            concurrent.futures.wait([build], timeout=delay)
            try:
                there.insert_one(second)
            except DuplicateKeyError:
                here.drop_index(build.result())
                delay, refusals = delay / random.uniform(1, 3), refusals + 1
                continue
            error = build.exception()
            assert isinstance(error, DuplicateKeyError) and str(second["mail"]) in str(error), f"{second} after {delay} s: {error}"
            there.delete_one(second)
            delay *= 2
