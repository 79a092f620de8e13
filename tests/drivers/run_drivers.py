#!/usr/bin/python3
"""Runs unchanged MongoDB clients against a local cluster.

usage: run_drivers.py TERRANE PACKAGES TEST [CYCLES]

PACKAGES is the directory that install.sh has filled. CYCLES makes the tests of transactions longer: each has 4 moves and 2 kills.
"""
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import pymongo

from application import Application
from changed_keys import meets_each_document_once
from cluster import Cluster
from order_of_writes import keeps_the_order_of_reads
from repeated_commit import repeats_commit_at_another_proxy
from resharded_collection import reshards_under_traffic
from retried_writes import applies_writes_once_when_proxy_is_killed
from watched_changes import watches_changes

HERE = Path(__file__).resolve().parent
TERRANE = Path(sys.argv[1]).resolve()
MODULES = Path(sys.argv[2]).resolve() / "node_modules"
MONGOSH_OFFLINE = {"enableTelemetry": False, "telemetryEndpoint": "", "updateURL": "", "snippetIndexSourceURLs": ""}
CYCLES = int(sys.argv[4]) if len(sys.argv) > 4 else 1
LIMIT = 840 * CYCLES  # seconds; less than ctest allows, so that the cluster is stopped


def node(script: str, *arguments: str) -> list[str]:
    return ["node", "--no-warnings", str(HERE / script), *arguments]


def mongosh(script: str) -> list[str]:
    return ["node", str(MODULES / "mongosh/bin/mongosh.js"), "--quiet", "--norc", "--file", str(HERE / script)]


def environment(home: Path) -> dict[str, str]:
    """Has none of the user's settings. mongosh gets a configuration with which it contacts only the cluster."""
    (home / ".mongodb/mongosh").mkdir(parents=True)
    (home / ".mongodb/mongosh/config").write_text(json.dumps(MONGOSH_OFFLINE))
    return {"PATH": os.environ["PATH"], "HOME": str(home), "NODE_PATH": str(MODULES)}


def start_application(cluster: Cluster, command: list[str]) -> Application:
    """Creates the sharded collections. Applications create the unsharded app.users by using it."""
    cluster.run("collection", "create", "app.products", "--shard-key", '{"_id": 1}', "--split-at", '{"_id": 300}')
    cluster.run("collection", "create", "app.orders", "--shard-key", '{"customer": "hashed"}', "--chunks", "2")
    cluster.run("collection", "create", "app.counters", "--chunks", "2")
    work = cluster.directory.parent
    return Application(command, work, environment(work))


def survives_moves_and_failovers(cluster: Cluster, command: list[str]) -> None:
    uri = cluster.start(replicas=3)
    with start_application(cluster, [*command, uri]) as application:
        application.await_round()
        # This splits the chunk in which the application's cursors stand.
        cluster.run("chunk", "split", "app.products", "--at", '{"_id": 100}')
        for victim in ("s1", "s2"):
            before = cluster.chunks()
            assert len(before) == 8, before
            moves = [cluster.begin_move(chunk) for chunk in before]
            cluster.kill_leader(victim)
            application.await_round()
            for move in moves:
                cluster.finish_move(move)
            for old, new in zip(before, cluster.chunks(), strict=True):
                assert old["chunk"]["shard"] != new["chunk"]["shard"], (old, new)
            application.await_round()
        application.finish()
    cluster.run("check")


def keeps_the_sum(cluster: Cluster, command: list[str], sharded: bool = False) -> None:
    """A sharded bank begins on two shards. The moves then join its chunks on one shard and part them again."""
    uri = cluster.start(replicas=3, proxies=2)
    if sharded:
        cluster.run("collection", "create", "app.bank", "--chunks", "2")
        assert len({info["chunk"]["shard"] for info in cluster.chunks("app.bank")}) == 2
    work = cluster.directory.parent
    with Application([*command, uri], work, environment(work)) as application:
        application.await_round()
        # One shard loses its leader between two moves, and the other right after the start of a move.
        for kill in ("before", "during", None, None) * CYCLES:
            bank = cluster.chunks("app.bank")[0]
            owner = bank["chunk"]["shard"]
            if kill == "before":
                cluster.run("cluster", "restart", cluster.kill_leader(owner))
                application.await_round()
            move = cluster.begin_move(bank)
            if kill == "during":
                cluster.run("cluster", "restart", cluster.kill_leader(owner))
            cluster.finish_move(move)
            assert cluster.chunks("app.bank")[0]["chunk"]["shard"] != owner
            application.await_round()
        application.finish()
    cluster.run("check")
    print(f"{4 * CYCLES} moves, {2 * CYCLES} leaders killed")


def mongosh_shows_and_changes_the_cluster(cluster: Cluster) -> None:
    uri = cluster.start()
    done = subprocess.run([*mongosh("mongosh_sharding.js"), uri], env=environment(cluster.directory.parent),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
    print(done.stdout, flush=True)
    assert done.returncode == 0, f"mongosh ended with exit code {done.returncode}"
    for collection, expected in (("shop.orders", [("s1", 100), ("s2", 150), ("s1", 350)]),
                                 ("shop.notes", [("s1", 7)]), ("shop.carts", [("s2", 7)])):
        found = [(info["chunk"]["shard"], info["digest"]["documents"]["count"]) for info in cluster.chunks(collection)]
        assert found == expected, (collection, found)
    assert all(cluster.chunks(name)[0]["chunk"]["pinned"] for name in ("shop.notes", "shop.carts"))
    cluster.run("check")


def keeps_mongo_ports_over_restarts(cluster: Cluster) -> None:
    assert "mongo_uri" not in cluster.ask("cluster", "start", "--proxies", "2")
    printed = cluster.run("cluster", "start", "--mongo")
    assert "p1 already runs without a MongoDB port" in printed and "mongodb://" not in printed, printed
    cluster.stop()
    printed = cluster.run("cluster", "start", "--mongo")
    uri = cluster.ask("cluster", "status")["mongo_uri"]
    hosts = re.fullmatch(r"mongodb://(127\.0\.0\.1:\d+),(127\.0\.0\.1:\d+)/", uri)
    assert hosts and uri in printed, (uri, printed)
    for command in (["restart"], ["restart", "p2"], ["start", "--mongo"]):
        cluster.run("cluster", *command)
        assert uri in cluster.run("cluster", "status"), command
        for host in hosts.groups():
            with pymongo.MongoClient(host) as client:
                assert client.is_mongos


TESTS: dict[str, Callable[[Cluster], None]] = {
    "OldestNodeDriverSurvivesMovesAndFailovers": lambda c: survives_moves_and_failovers(c, node("node_work.js", "mongodb-oldest")),
    "NewestNodeDriverSurvivesMovesAndFailovers": lambda c: survives_moves_and_failovers(c, node("node_work.js", "mongodb")),
    "MongooseSurvivesMovesAndFailovers": lambda c: survives_moves_and_failovers(c, node("mongoose_work.js")),
    "MongoshSurvivesMovesAndFailovers": lambda c: survives_moves_and_failovers(c, mongosh("mongosh_work.js")),
    "PyMongoSurvivesMovesAndFailovers": lambda c: survives_moves_and_failovers(c, [sys.executable, str(HERE / "pymongo_work.py")]),
    "NodeTransactionsSurviveMovesAndFailovers": lambda c: keeps_the_sum(c, node("node_bank.js")),
    "PyMongoTransactionsSurviveMovesAndFailovers": lambda c: keeps_the_sum(c, [sys.executable, str(HERE / "pymongo_bank.py")]),
    "PyMongoTransactionsCrossShards": lambda c: keeps_the_sum(c, [sys.executable, str(HERE / "pymongo_bank.py")], sharded=True),
    "RepeatsCommitAtAnotherProxy": repeats_commit_at_another_proxy,
    "MongoshShowsAndChangesTheCluster": mongosh_shows_and_changes_the_cluster,
    "AppliesWritesOnceWhenProxyIsKilled": applies_writes_once_when_proxy_is_killed,
    "PyMongoWatchesChanges": watches_changes,
    "WritesKeepTheOrderOfReads": keeps_the_order_of_reads,
    "MeetsEachDocumentOnceWhileKeysChange": meets_each_document_once,
    "ReshardsACollectionOfPyMongoUnderTraffic": reshards_under_traffic,
    "KeepsMongoPortsOverRestarts": keeps_mongo_ports_over_restarts,
}


def give_up(number: int, _: object) -> None:
    raise RuntimeError(f"ended by {signal.Signals(number).name}; a test may take {LIMIT} s")


def main() -> None:
    signal.signal(signal.SIGTERM, give_up)
    signal.signal(signal.SIGALRM, give_up)
    signal.alarm(LIMIT)
    with tempfile.TemporaryDirectory(prefix="terrane-drivers-") as work:
        cluster = Cluster(TERRANE, Path(work) / "cluster")
        try:
            TESTS[sys.argv[3]](cluster)
        except Exception:
            cluster.print_logs()
            raise
        finally:
            signal.alarm(0)
            cluster.stop()


if __name__ == "__main__":
    main()
