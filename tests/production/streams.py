"""terrane stream, into files and into Kafka."""
import collections
import concurrent.futures
import json
import os
import random
import signal
import subprocess
import threading
import time
from pathlib import Path
from typing import Any

from kafka_cluster import NOT_ENOUGH_REPLICAS, PARTITIONS, TOO_LARGE, TOPIC_FORBIDDEN, KafkaCluster, Message
from site_of_test import Cluster, Site, wait_until

KILLS = 60 if os.environ.get("TERRANE_LONG") else 10  # of each of the two streams
History = dict[tuple[int, int], list[tuple[str, int | None]]]  # for each customer and _id: operations, and the version after each


def token_of(event: Any) -> str:
    return str(event["_id"]["_data"])


def events_in(file: Path) -> list[Any]:
    return [json.loads(line) for line in file.read_bytes().splitlines()]


def history_of(events: list[Any]) -> History:
    history: History = collections.defaultdict(list)
    for event in events:
        key = event["documentKey"]
        history[key["customer"], key["_id"]].append((event["operationType"], event.get("fullDocument", {}).get("version")))
    return history


def without_repeats(messages: list[Message]) -> list[Any]:
    """By the rule that the manual gives to consumers."""
    greatest: dict[int, str] = collections.defaultdict(str)
    events = []
    for message in messages:
        if token_of(message.event) > greatest[message.partition]:
            greatest[message.partition] = token_of(message.event)
            events.append(message.event)
    return events


def write_orders(orders: Any, writer: int, stop: threading.Event) -> History:
    """Returns the acknowledged writes. Each writer has its own documents."""
    history: History = collections.defaultdict(list)
    chance = random.Random(writer)
    version = 0
    while not stop.wait(0.002):
        version += 1
        number = writer * 100 + chance.randrange(40)
        key = {"customer": number % 17, "_id": number}
        past = history[key["customer"], number]
        if not past or past[-1][0] == "delete":
            orders.insert_one({**key, "version": version})
            past.append(("insert", version))
        elif chance.random() < 0.2:
            assert orders.delete_one(key).deleted_count == 1
            past.append(("delete", None))
        else:
            assert orders.update_one(key, {"$set": {"version": version}}).modified_count == 1
            past.append(("update", version))
    return history


class Stream:
    """A command that runs in the background."""

    def __init__(self, cluster: Cluster, name: str, *words: str) -> None:
        self.cluster = cluster
        self.words = ["stream", "run", *words]
        self.log = cluster.site.work / f"{name}.log"
        self.start()

    def start(self) -> None:
        site = self.cluster.site
        self.log.write_bytes(b"")
        self.process = site.spawn([str(site.terrane), *self.words, "--proxy", self.cluster.proxy], self.log.name)
        self.await_line(" -> ")

    def await_line(self, text: str) -> None:
        wait_until(lambda: self.process.poll() is not None or text in self.log.read_text(), f"{self.log.name} has '{text}'")
        assert text in self.log.read_text(), self.log.read_text()

    def end(self, by: signal.Signals) -> int:
        assert self.process.poll() is None, self.log.read_text()
        self.process.send_signal(by)
        return self.process.wait()


def lose_nothing_when_killed(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", "--replicas", "3", secured=False)
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"customer": "hashed"}')
    kafka = KafkaCluster(site)
    file = site.work / "orders.ndjson"
    to_file = Stream(cluster, "file", "--to", file.name, "--full-document")
    to_kafka = Stream(cluster, "kafka", "shop.orders", "--to", kafka.create("orders"), "--full-document")
    orders = cluster.mongo().shop.orders
    stop = threading.Event()

    def kill_leader() -> None:
        leader = cluster.status()["shards"][0]["leader_endpoint"]
        cluster.run("cluster", "kill", next(name for name, process in cluster.processes.items() if process["endpoint"] == leader))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(write_orders, orders, writer, stop) for writer in range(3)]
        try:
            for kill in range(KILLS):
                if kill == 2:
                    cluster.move("shop.orders")
                elif kill == 4:
                    kafka.set_running(False)  # the stream is killed with events that Kafka has not acknowledged
                    to_kafka.await_line("waiting for kafka://")
                elif kill == 6:
                    kill_leader()
                elif kill % 2 == 1:
                    kafka.refuse_next_write(NOT_ENOUGH_REPLICAS)
                    kafka.choose_leaders("orders", kill)
                size = file.stat().st_size
                wait_until(lambda: file.stat().st_size > size, "the file grows")
                time.sleep(random.uniform(0, 0.5))  # chooses the moment of the kill
                for stream in (to_kafka, to_file):
                    stream.end(signal.SIGKILL)
                kafka.set_running(True)
                if kill % 4 == 0:
                    # The kernel ends this run in the middle of a line.
                    size = file.stat().st_size + 77
                    site.attempt(*to_file.words, "--proxy", cluster.proxy, before=("prlimit", "--core=0", f"--fsize={size}"))
                    assert file.stat().st_size == size
                for stream in (to_file, to_kafka):
                    stream.start()
        finally:
            stop.set()
        acknowledged = {key: past for writer in writers for key, past in writer.result().items()}
    for stream in (to_file, to_kafka):
        assert stream.end(signal.SIGTERM) == 0
        cluster.run(*stream.words, "--until-now")

    lines = events_in(file)
    assert history_of(lines) == acknowledged
    assert [token_of(event) for event in lines] == sorted({token_of(event) for event in lines})
    messages = kafka.read("orders")
    assert history_of(without_repeats(messages)) == acknowledged
    assert all(json.loads(message.key) == message.event["documentKey"] for message in messages)
    assert len({(message.key, message.partition) for message in messages}) == len(acknowledged)
    assert {message.partition for message in messages} == set(range(PARTITIONS))
    print(f"{sum(map(len, acknowledged.values()))} writes to {len(acknowledged)} documents, {KILLS} kills of each stream:",
          f"{len(lines)} lines, {len(messages)} messages, of which {len(messages) - len(lines)} are repeats")


def check_files(site: Site, cluster: Cluster) -> None:
    at = ("--proxy", cluster.proxy)
    file = site.work / "a.ndjson"
    run = ("stream", "run", "shop.a", "--to", file.name, "--until-now")
    cluster.run("insert", "shop.a", '{"_id": 1}')
    site.refused("$group is not allowed", *run, "--pipeline", '[{"$group": {"_id": 1}}]', *at)
    assert cluster.ask("stream", "status")["streams"] == []
    assert [cluster.ask(*run, "--since", "10m")["events"] for _ in range(2)] == [1, 0]
    site.refused("reads shop.a, not shop", "stream", "run", "shop", "--to", file.name, *at)

    older = file.read_bytes()
    cluster.run("insert", "shop.a", '{"_id": 2}')
    cluster.run(*run)
    file.write_bytes(older)
    site.refused("lacks events", *run, *at)
    cluster.run("stream", "forget", file.name)
    assert cluster.ask(*run)["events"] == 1

    stream = Stream(cluster, "first", "shop.a", "--to", file.name)
    site.refused("another stream is writing", *run, *at)
    moved = file.rename(site.work / "a.1.ndjson")
    wait_until(file.exists, "the stream begins a new file")
    cluster.run("insert", "shop.a", '{"_id": 3}')
    wait_until(lambda: file.read_bytes().endswith(b"\n"), "the new file has the event")
    assert [[event["documentKey"]["_id"] for event in events_in(one)] for one in (moved, file)] == [[1, 2], [3]]
    cluster.run("stream", "run", "shop.a", "--to", "elsewhere.ndjson", "--name", file.name, "--until-now")
    cluster.run("insert", "shop.a", '{"_id": 4}')
    stream.await_line("another run has taken over")
    assert stream.process.wait() == 1


def check_kafka(site: Site, cluster: Cluster) -> None:
    at = ("--proxy", cluster.proxy)
    kafka = KafkaCluster(site)
    run = ("stream", "run", "shop.b", "--to", kafka.create("b"), "--until-now")
    cluster.run(*run)
    orders = cluster.mongo().shop.b
    orders.insert_one({"_id": "large", "text": "x" * 1_000_000})
    orders.drop()
    orders.insert_one({"_id": "after the drop"})
    site.refused("must keep documentKey", *run, "--pipeline", '[{"$unset": "documentKey"}]', *at)
    cluster.run(*run)
    messages = kafka.read("b")
    for partition in range(PARTITIONS):
        kinds = [message.event["operationType"] for message in messages if message.partition == partition]
        assert [kind for kind in kinds if kind != "insert"] == ["drop", "invalidate"]
    large, small = sorted((message.event for message in messages if "documentKey" in message.event), key=token_of)
    assert large["tooLarge"] and "fullDocument" not in large and small["fullDocument"] == {"_id": "after the drop"}

    orders.insert_one({"_id": "refused at first"})
    for error, cause in ((TOO_LARGE, "Set message.max.bytes"), (TOPIC_FORBIDDEN, "authorization failed")):
        kafka.refuse_next_write(error)
        site.refused(cause, *run, *at)
    kafka.set_running(False)
    site.refused("Connection refused", *run, "--deadline", "1s", *at)
    kafka.set_running(True)
    assert cluster.ask(*run)["events"] == 1
    assert len(kafka.read("b")) == len(messages) + 1


def check_restored_position(site: Site, cluster: Cluster) -> None:
    cluster.run("backup", "create", "backup")
    restored = Cluster(site, "--shards", "1", name="restored", secured=False)
    restored.run("restore", "backup")
    site.refused("a restore does not bring", "stream", "run", "shop.a", "--to", "elsewhere.ndjson", "--name", "a.ndjson", "--until-now",
                 "--proxy", restored.proxy)
    assert "the position is lost" in site.attempt("stream", "status", "--proxy", restored.proxy).stdout


def check_lost_position(site: Site, cluster: Cluster) -> None:
    run = ("stream", "run", "shop.a", "--to", "late.ndjson", "--until-now")
    cluster.run(*run)
    assert not cluster.ask("stream", "status", "late.ndjson")["streams"][0]["lost"]
    cluster.restart_with("shard", "--keep-changes=1s")
    filled = cluster.mongo().shop.a
    for _ in range(1100):  # a shard removes at least 1,000 entries at a time
        filled.insert_one({})

    def status_after_a_write() -> subprocess.CompletedProcess[str]:
        cluster.run("insert", "shop.a", "{}")
        return site.attempt("stream", "status", "late.ndjson", "--proxy", cluster.proxy)

    wait_until(lambda: "the position is lost" in status_after_a_write().stdout, "the shard removes the changes")
    assert status_after_a_write().returncode == 1
    site.refused("terrane stream forget late.ndjson", *run, "--proxy", cluster.proxy)
    assert (site.work / "late.ndjson").read_bytes() == b""


def leave_no_silent_gap(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.a")
    check_files(site, cluster)
    check_restored_position(site, cluster)
    check_kafka(site, cluster)
    check_lost_position(site, cluster)
