"""Small requests whose results are huge. A node with 2 GiB answers or refuses each, and keeps serving others."""
import collections
import concurrent.futures
import os
import random
import re
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from nodes_of_test import Node, driver
from resources import after_mount
from site_of_test import Site, skip

CAP = 2 << 30
AT_ONCE = 16
Command = dict[str, Any]


class SmallNode:
    """The node sees the cap as the limit of its cgroup. A thread kills it there, as the kernel would."""

    def __init__(self, site: Site) -> None:
        self.node = Node(site, "n", "--default-deadline", "250s", "--max-queue-time", "0ms").start(after_mount(
            f"mount -t tmpfs limits /sys/fs/cgroup; mkdir /sys/fs/cgroup/memory; echo {CAP} |"
            "tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes"))
        self.files = Path(f"/proc/{self.node.process.pid}")
        if "jemalloc" not in (self.files / "maps").read_text():
            skip("a build with sanitizers does not count memory")
        self.database = driver(site, self.node, retryReads=False, retryWrites=False).shop
        self.peak = 0
        ended = threading.Event()
        site.ends.enter_context(concurrent.futures.ThreadPoolExecutor()).submit(self._watch, ended)
        site.ends.callback(ended.set)

    def _watch(self, ended: threading.Event) -> None:
        while not ended.wait(0.02):
            self.check_peak()

    def check_peak(self) -> None:
        self.peak = int(re.findall(r"VmHWM:\s*(\d+)", (self.files / "status").read_text())[0]) << 10
        if self.peak >= CAP:
            print(f"the node is killed at {self.peak >> 20} MiB")
            self.node.process.kill()
        assert self.peak < CAP

    def outcome(self, command: Command) -> tuple[int, str]:
        """The code and the message of the error; 0 if there is none."""
        answer = self.database.command(command, check=False)
        if cursor := answer.get("cursor", {}).get("id"):
            self.database.command("killCursors", next(iter(command.values())), cursors=[cursor])
        error = answer.get("writeErrors", [answer])[0]
        return error.get("code", 0), error.get("errmsg", "")


def fields(count: int, value: Any) -> dict[str, Any]:
    return {f"f{number}": value for number in range(count)}


def pipeline(key: int, *stages: Any) -> Command:
    return {"aggregate": "c", "pipeline": [{"$match": {"_id": key}}, *stages], "cursor": {"batchSize": 2}}


def update(match: Any, change: Any, multi: bool = False) -> Command:
    return {"update": "c", "updates": [{"q": match, "u": change, "multi": multi}]}


def repeated(count: int) -> Any:
    return {"$map": {"input": {"$range": [0, count]}, "in": "$text"}}


# Each makes about n copies of the text of the document k. That also has n elements in `list`, and up to 50 small parts.
MULTIPLIERS: dict[str, Callable[[int, int, str], Command]] = {
    "$set": lambda k, n, text: update({"_id": k}, {"$set": {"list.$[]": text}}),
    "$push": lambda k, n, text: update({"_id": k}, {"$push": {"list.$[].inner": {"$each": [0] * (len(text) // 200)}}}),
    "updateMany": lambda k, n, text: update({"of": k}, {"$set": fields(2, text)}, multi=True),
    "update stages": lambda k, n, text: update({"_id": k}, [{"$set": {"copies": repeated(n)}}]),
    "findAndModify": lambda k, n, text: {"findAndModify": "c", "query": {"_id": k}, "update": [{"$set": {"list.copy": "$text"}}],
                                         "new": True},
    "projection": lambda k, n, text: {"find": "c", "filter": {"_id": k}, "projection": fields(n, "$text")},
    "$expr": lambda k, n, text: {"count": "c", "query": {"_id": k, "$expr": {"$size": repeated(n)}}},
    "$concat": lambda k, n, text: pipeline(k, {"$project": {"all": {"$concat": ["$text"] * n}}}),
    "stages": lambda k, n, text: pipeline(k, *[{"$replaceWith": {"text": "$text", "copy": "$text"}}] * min(n, 900)),
    "$group": lambda k, n, text: pipeline(k, {"$group": {"_id": 1, **fields(n, {"$first": "$text"})}}),
    "$bucketAuto": lambda k, n, text: pipeline(
        k, {"$bucketAuto": {"groupBy": "$_id", "buckets": 1, "output": fields(n, {"$push": "$text"})}}),
    "window": lambda k, n, text: pipeline(k, {"$setWindowFields": {"output": fields(n, {"$max": "$text"})}}),
    "$shift": lambda k, n, text: pipeline(
        k, {"$setWindowFields": {"sortBy": {"_id": 1}, "output": fields(n, {"$shift": {"output": "$text", "by": 0}})}}),
    "$unwind": lambda k, n, text: pipeline(k, {"$unwind": "$list"}),
    "$unwind, $group": lambda k, n, text: pipeline(k, {"$unwind": "$list"}, {"$group": {"_id": 1, "all": {"$push": "$text"}}}),
    "$unwind, $sort": lambda k, n, text: pipeline(k, {"$unwind": "$list"}, {"$sort": {"list": 1}}),
    "$facet": lambda k, n, text: pipeline(k, {"$facet": fields(min(n, 400), [{"$sort": {"text": 1}}])}),
    "$lookup": lambda k, n, text: pipeline(
        k, *({"$lookup": {"from": "c", "localField": "_id", "foreignField": "_id", "as": name}} for name in fields(min(n, 40), 0))),
    "$unionWith": lambda k, n, text: pipeline(
        k, {"$facet": fields(min(n, 150), [{"$limit": 1}, {"$project": {"_id": 1}},
                                           {"$unionWith": {"coll": "c", "pipeline": [{"$match": {"_id": k}}]}}])}),
}


def are_refused_while_they_grow(site: Site) -> None:
    small = SmallNode(site)
    stored = {"_id": 1, "text": "x" * 6_000_000, "list": [{}] * 5000}
    small.database.c.insert_one(stored)
    for name, count, words in (("$set", 1, "the limit is 16777216"), ("$group", 1000, "its limit of 100000000"),
                               ("stages", 900, "MiB of memory"), ("$bucketAuto", 1000, "memory"), ("$expr", 1000, " MiB")):
        _, message = small.outcome(MULTIPLIERS[name](1, count, "x" * 1_000_000))
        assert words in message, (name, message)
    small.database.tagged.create_index([("text", 1), ("tags", 1)])
    _, message = small.outcome({"insert": "tagged", "documents": [{"text": "x" * 16_000, "tags": list(range(100_000))}]})
    assert "more than 64 MiB" in message, message
    for tags in 20_000, 100_000:  # a log entry builds the index of the first, and the leader sorts for the second
        small.database[f"c{tags}"].insert_one({"text": "x" * 16_000, "tags": list(range(tags))})
        _, message = small.outcome({"createIndexes": f"c{tags}", "indexes": [{"name": "i", "key": {"text": 1, "tags": 1}}]})
        assert "more than 64 MiB" in message, message
    assert small.database.c.find_one() == stored
    assert small.outcome(update({"_id": 1}, [{"$set": {"copy": "$text"}}])) == (0, "")
    small.check_peak()
    print(f"at most {small.peak >> 20} MiB were resident")


def leave_the_node_below_its_memory(site: Site) -> None:
    """TERRANE_LONG=1 sends 2,000 requests."""
    requests = 2000 if os.environ.get("TERRANE_LONG") == "1" else 3 * len(MULTIPLIERS)
    small = SmallNode(site)
    documents = small.database.c
    documents.create_index("of")
    small.database.other.insert_one({"_id": 1, "n": 0})

    def send(seed: int) -> tuple[str, int]:
        rng = random.Random(seed)
        name = list(MULTIPLIERS)[seed % len(MULTIPLIERS)]
        count, text = rng.choice((3, 12, 60, 400, 1000)), "x" * rng.choice((10_000, 250_000, 1_000_000, 4_000_000))
        documents.insert_many([{"_id": seed, "of": seed, "text": text, "list": [{}] * count},
                               *({"of": seed} for _ in range(min(count, 50)))])
        code, message = small.outcome(MULTIPLIERS[name](seed, count, text))
        assert code == 0 or re.search("memory|MiB|the limit is|large answers|too large", message), (seed, name, code, message)
        documents.delete_many({"of": seed})
        return name, code

    began, pings = time.monotonic(), []
    pool = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
    site.ends.callback(pool.shutdown, wait=False, cancel_futures=True)
    sent = [pool.submit(send, seed) for seed in range(requests)]
    for one in sent:
        while concurrent.futures.wait([one], 0.05).not_done:
            asked = time.monotonic()
            small.database.command("ping")
            pings.append(time.monotonic() - asked)
            assert small.database.other.find_one_and_update({"_id": 1}, {"$inc": {"n": 1}})["n"] == len(pings) - 1
        one.result()
    small.check_peak()
    outcomes = [one.result() for one in sent]
    for name in MULTIPLIERS:
        print(f"{name}: {dict(collections.Counter(code or 'answered' for kind, code in outcomes if kind == name))}")
    answered = sum(code == 0 for _, code in outcomes)
    print(f"{requests} requests, {AT_ONCE} at once, in {time.monotonic() - began:.0f} s: {answered} answered, "
          f"{requests - answered} refused; at most {small.peak >> 20} of {CAP >> 20} MiB were resident; {len(pings)} pings, "
          f"median {sorted(pings)[len(pings) // 2]:.3f} s, longest {max(pings):.3f} s")
    assert 0 < answered < requests
