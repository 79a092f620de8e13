"""Each option and kind of index holds after a move, a rollback, a resharding, a failover and a restore."""
import itertools
import json
import random
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from rights import expect_code
from schemas import CASELESS
from site_of_test import Cluster, Site, wait_until

SIMPLE = {"locale": "simple"}
# Arguments of `terrane index create`, and a filter that this index must answer with document 7.
INDEXES: dict[str, tuple[list[Any], Any]] = {
    "hashed": ([{"h": "hashed"}], {"h": "H7"}),
    "wildcard": ([{"$**": 1}, "--wildcard-projection", {"free": 1}], {"free.f1": 7}),
    "position": ([{"list.1": 1}], {"list.1": 7}),
    "collated": ([{"name": 1}], {"name": "NAME7"}),
    "simple": ([{"s": 1}, "--collation", SIMPLE], {"s": 7}),
    "type": ([{"t": 1}, "--filter", {"name": {"$type": "string"}}], {"t": 7, "name": {"$type": "string"}}),
    "in": ([{"i": 1}, "--filter", {"odd": {"$in": [1, 2]}}], {"i": 7, "odd": 1}),
    "or": ([{"o": 1}, "--filter", {"$or": [{"odd": 1}, {"s": 2}]}], {"o": 7, "odd": 1}),
    "text": ([{"h": "text"}, "--search-options", {"default_language": "none"}, "--collation", SIMPLE], {"$text": {"$search": "H7"}}),
    "2d": ([{"xy": "2d"}, "--search-options", {"max": 2000}, "--collation", SIMPLE], {"xy": {"$near": [7, 1], "$maxDistance": 0.1}}),
    "2dsphere": ([{"at": "2dsphere"}], {"at": {"$geoWithin": {"$centerSphere": [[0.7, 1], 0.0001]}}}),
    "null": ([{"u": 1}, "--filter", {"gone": None}], {"u": 7, "gone": None})}
VALIDATOR = {"$jsonSchema": {"required": ["name"]}}
# Arguments of `terrane collection create`.
COLLECTIONS: dict[str, list[Any]] = {
    "c": ["--shard-key", {"k": "hashed"}, "--chunks", 2, "--collation", CASELESS, "--pre-images", "on"],
    "bare": ["--unsharded", "--validator", VALIDATOR], "names": ["--unsharded", "--collation", CASELESS],
    "the log": ["--capped-bytes", 99999, "--capped-documents", 12], "odd": ["--view-on", "shop.c", "--pipeline", [{"$match": {"odd": 1}}]]}


def words(values: list[Any]) -> list[str]:
    return [value if isinstance(value, str) else json.dumps(value) for value in values]


class Schemas:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.cluster = Cluster(site, "--replicas", "3", secured=False)
        self.cluster.run("balancer", "off")  # it would move the same chunks
        self.shop = self.cluster.mongo().shop
        for name, options in COLLECTIONS.items():
            self.cluster.run("collection", "create", f"shop.{name}", *words(options))
        self.shop.c.insert_many({"_id": n, "h": f"h{n}", "name": f"name{n}", "free": {f"f{n % 3}": n}, "list": [7, n], "odd": n % 2,
                                 "xy": [n, 1], "at": [n / 10, 1], **dict.fromkeys("kstiou", n)} for n in range(1200))
        self.shop.c.insert_one({"_id": "invalid, and without a key"})
        self.cluster.run("collection", "set", "shop.c", *words(["--validator", VALIDATOR]))
        for name, (options, _) in INDEXES.items():
            self.cluster.run("index", "create", "shop.c", *words(options), "--name", name)
        self.shop.names.insert_one({"_id": "ann"})
        self.shop.bare.insert_one({"name": "a"})
        site.refused("has documents", "collection", "set", "shop.bare", *words(["--collation", CASELESS]), "--dir", "cluster")
        for option, wrong, cause in ("--validator", '{"$x": 1}', "$x"), ("--collation", '{"locale": "zz"}', "zz"):
            site.refused(cause, "collection", "create", "shop.wrong", option, wrong, "--dir", "cluster")
        assert "wrong" not in self.shop.list_collection_names()
        self.cluster.run("export", "shop.c", "c.ndjson")
        for mode in "insert", "upsert":
            self.cluster.run("import", "other.c", "c.ndjson", "--create", "--shard-key", '{"k": 1}', "--allow-missing-key", "--mode", mode)
        for at in ["--at", '{"_id": 1}'], ["--key", '{"_id": 1}']:
            site.refused("is not sharded", "chunk", "split", "shop.the log", *at, "--dir", "cluster")
        self.random = random.Random(1)
        self.batches = itertools.cycle([5, 20])  # also more than the cap
        self.logged: list[Any] = []
        self.definitions = self.describe()

    def describe(self) -> Any:
        return {one["name"]: (one["options"], one["type"] == "view" or self.shop[one["name"]].index_information())
                for one in self.shop.list_collections()}

    def check(self) -> None:
        assert self.describe() == self.definitions
        for name, (_, match) in INDEXES.items():
            assert [one["_id"] for one in self.shop.c.find(match)] == [7], name
            assert self.shop.c.find(match).explain()["executionStats"]["totalDocsExamined"] == 1, name
        for n in range(8):
            expect_code(121, lambda: self.shop.c.insert_one({"k": n, "s": n}))
        expect_code(121, lambda: self.shop.bare.insert_one({}))
        expect_code(11000, lambda: self.shop.names.insert_one({"_id": "ANN"}))
        expect_code(166, lambda: self.shop.odd.insert_one({}))
        assert self.shop.c.count_documents({"k": None, "s": None}) == 1
        assert int(self.cluster.run("count", "shop.odd")) == 600
        log, added = self.shop["the log"], [{"_id": self.random.random()} for _ in range(next(self.batches))]
        with log.watch() as stream:
            log.insert_many(added)
            assert [next(stream)["fullDocument"] for _ in added] == added
        self.logged = [*self.logged, *added][-12:]
        self.logged[2]["changed"] = True
        log.replace_one({"_id": self.logged[2]["_id"]}, self.logged[2])
        assert list(log.find()) == self.logged
        with self.shop.c.aggregate([{"$changeStream": {"fullDocumentBeforeChange": "required"}}]) as stream:
            for n in range(8):
                before = self.shop.c.find_one_and_update({"_id": n}, {"$inc": {"changes": 1}})
                assert next(stream)["fullDocumentBeforeChange"] == before
        for name in "c", "the log":
            assert self.shop.command("validate", name)["valid"], name

    def move(self) -> None:
        for name in COLLECTIONS:
            chunk = self.cluster.ask("chunk", "list", f"shop.{name}")["chunks"][0]["chunk"]
            self.cluster.run("chunk", "move", f"shop.{name}", "--chunk", chunk["range"]["min"],
                             "--to", "s2" if chunk["shard"] == "s1" else "s1", "--reversible", "1h", "--wait")

    def roll_back(self) -> None:
        for move in self.cluster.ask("move", "list")["migrations"]:
            if move["stage"] == "REVERSIBLE":
                self.cluster.run("move", "rollback", str(move["id"]))
        wait_until(lambda: all(move["stage"] in ("DONE", "ROLLED_BACK") for move in self.cluster.ask("move", "list")["migrations"]),
                   "the moves have ended")

    def reshard(self) -> None:
        for name in "c", "bare":
            self.cluster.run("collection", "reshard", f"shop.{name}", "--shard-key", '{"s": "hashed", "k": 1}', "--chunks", "2",
                             "--allow-missing-key")
            indexes = self.definitions[name][1]  # the shard key is listed as one
            indexes.pop("k_hashed", None)
            indexes["s_hashed_k_1"] = {"v": 2, "key": [("s", "hashed"), ("k", 1)]}
        self.cluster.run("backup", "create", "backup")

    def fail_over(self) -> None:
        for name, process in self.cluster.processes.items():
            if process["role"] != "proxy":
                self.cluster.run("cluster", "kill", name)
                self.cluster.run("cluster", "restart", name)
        wait_until(self.cluster.is_healthy, "the cluster is healthy")

    def restore(self) -> None:
        """From the copy after the resharding, and the changes since."""
        self.cluster.run("backup", "create", "backup")
        self.cluster = Cluster(self.site, name="restored", secured=False)
        self.cluster.run("restore", "backup")
        self.shop = self.cluster.mongo().shop


def options_hold_wherever_the_data_goes(site: Site) -> None:
    schemas = Schemas(site)
    schemas.check()
    events: list[Callable[[], None]] = [schemas.move, schemas.roll_back, schemas.reshard, schemas.fail_over, schemas.restore]
    for event in events:
        print(event.__name__, flush=True)
        event()
        schemas.check()


def sizes_wait_for_a_restart(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    client = cluster.mongo()
    client.shop.c.insert_one({})
    shards = [name for name, process in cluster.processes.items() if process["role"] == "shard"]
    for name in shards:
        cluster.run("cluster", "kill", name)
    with ThreadPoolExecutor() as pool:
        stats = pool.submit(client.shop.command, "collStats", "c")
        wait_until(lambda: stats.done() or client.admin.command("currentOp", secs_running={"$gte": 1}, ns="shop.c")["inprog"],
                   "the command has waited a second")
        for name in shards:
            cluster.run("cluster", "restart", name)
        assert stats.result()["count"] == 1
