"""Nodes of terrane serve, and an application that writes to them."""
import concurrent.futures
import json
import os
import shutil
import signal
import subprocess
import threading
from typing import Any

import pymongo

from site_of_test import Site, free_address, wait_until


class Node:
    """It keeps its addresses and settings over all starts."""

    def __init__(self, site: Site, name: str, *flags: str) -> None:
        self.site = site
        self.directory = site.work / name
        self.address, self.mongo_address = free_address(), free_address()
        self.flags = list(flags)

    def launch(self, before: tuple[str, ...] = ()) -> "Node":
        (self.directory / "endpoint").unlink(missing_ok=True)
        http = [] if "--http-listen" in self.flags else ["--http-listen", "off"]
        self.process: subprocess.Popen[bytes] = self.site.spawn(
            [*before, str(self.site.terrane), "serve", "--dir", str(self.directory), "--listen", self.address, "--mongo-listen",
             self.mongo_address, *http, *self.flags], f"{self.directory.name}.log")
        return self

    def start(self, before: tuple[str, ...] = ()) -> "Node":
        greetings = self.log().count(" serves at ")
        self.launch(before)
        wait_until(lambda: self.log().count(" serves at ") > greetings or self.process.poll() is not None, "the node serves")
        assert self.process.poll() is None, self.log()[-1000:]
        return self

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)  # its threads run on for a moment

    def lose_disk(self) -> None:
        self.kill()
        shutil.rmtree(self.directory)

    def log(self) -> str:
        file = self.directory.with_suffix(".log")
        return file.read_text(errors="replace") if file.exists() else ""

    def run(self, *words: str) -> str:
        return self.site.run(*words, "--proxy", self.address)

    def ask(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json"))

    def status(self) -> Any:
        """Empty if the node or the metadata service does not answer."""
        status = json.loads(self.site.attempt("status", "--json", "--proxy", self.address).stdout or "{}")
        return {} if status.get("partial") else status

    def await_voters(self, *shards: int) -> None:
        """Until the shards have so many voters, the metadata service has three, and all are up to date."""
        def has_them() -> bool:
            status = self.status()
            groups = [status.get("metadata", []), *(shard["statistics"]["replicas"] for shard in status.get("shards", []))]
            voters = [sum(not one["learner"] and int(one.get("silent_ms", 0)) < 300 for one in group) for group in groups]
            return voters == [3, *shards] and not status["problems"]

        wait_until(has_them, f"the shards have {shards} voters")


def driver(site: Site, *nodes: Node, **options: Any) -> Any:
    client = pymongo.MongoClient([node.mongo_address for node in nodes], **options)
    # Closing waits 30 s for a node that is gone.
    site.ends.callback(threading.Thread(target=client.close, daemon=True).start)
    return client


def three_nodes(site: Site) -> list[Node]:
    """The first founds the cluster, and the others name it."""
    first = Node(site, "n1").start()
    nodes = [first, *(Node(site, name, "--join", first.address).start() for name in ("n2", "n3"))]
    first.await_voters(3)
    return nodes


class Writer:
    """Inserts numbers into shop.orders and reads earlier ones. Any error fails the test."""

    def __init__(self, site: Site, nodes: list[Node]) -> None:
        self.orders = driver(site, *nodes, heartbeatFrequencyMS=500, localThresholdMS=1000).shop.orders
        self.acknowledged = 0
        self._stop = threading.Event()
        self._running = site.ends.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(self._write)
        site.ends.callback(self._stop.set)

    def _write(self) -> None:
        while not self._stop.wait(0.02):
            self.orders.insert_one({"_id": self.acknowledged})
            assert self.orders.find_one(self.acknowledged // 2), f"{self.acknowledged // 2} is missing"
            self.acknowledged += 1

    def await_progress(self) -> None:
        goal = self.acknowledged + 20
        wait_until(lambda: self._running.result() if self._running.done() else self.acknowledged >= goal, "more writes")

    def finish(self, site: Site, nodes: list[Node]) -> None:
        self._stop.set()
        self._running.result()
        for node in nodes:
            found = driver(site, node).shop.orders.find({"_id": {"$gte": 0}})
            assert sorted(one["_id"] for one in found) == list(range(self.acknowledged))
        print(f"each node finds all {self.acknowledged} acknowledged writes")
