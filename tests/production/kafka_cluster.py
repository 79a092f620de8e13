"""Kafka for one test: three brokers of librdkafka's mock cluster on loopback. They run in this process, and kcat reads them."""
import ctypes
import json
import subprocess
from typing import Any, NamedTuple

from site_of_test import Site

BROKERS = (1, 2, 3)
PARTITIONS = 4
PRODUCE = 0  # the number of this request in Kafka's protocol
TOO_LARGE, NOT_ENOUGH_REPLICAS, TOPIC_FORBIDDEN = 10, 19, 29  # its error codes


class Message(NamedTuple):
    partition: int
    key: str
    event: Any


class KafkaCluster:
    def __init__(self, site: Site) -> None:
        self.library = ctypes.CDLL("librdkafka.so.1")
        self.library.rd_kafka_new.restype = self.library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        self.library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        owner = ctypes.c_void_p(self.library.rd_kafka_new(0, None, None, ctypes.c_size_t(0)))
        self.cluster = ctypes.c_void_p(self.library.rd_kafka_mock_cluster_new(owner, len(BROKERS)))
        site.ends.callback(self.call, "cluster_destroy")
        self.brokers = str(self.call("cluster_bootstraps").decode())

    def call(self, function: str, *arguments: Any) -> Any:
        return getattr(self.library, f"rd_kafka_mock_{function}")(self.cluster, *arguments)

    def create(self, topic: str) -> str:
        """Returns the value for --to."""
        assert self.call("topic_create", topic.encode(), PARTITIONS, len(BROKERS)) == 0
        return f"kafka://{self.brokers}/{topic}"

    def set_running(self, running: bool) -> None:
        for broker in BROKERS:
            assert self.call("broker_set_up" if running else "broker_set_down", broker) == 0

    def choose_leaders(self, topic: str, shift: int) -> None:
        for partition in range(PARTITIONS):
            assert self.call("partition_set_leader", topic.encode(), partition, BROKERS[(partition + shift) % len(BROKERS)]) == 0

    def refuse_next_write(self, error: int) -> None:
        self.call("push_request_errors_array", PRODUCE, ctypes.c_size_t(1), ctypes.byref(ctypes.c_int(error)))

    def read(self, topic: str) -> list[Message]:
        """The messages of each partition are in their order."""
        done = subprocess.run(["kcat", "-C", "-b", self.brokers, "-t", topic, "-e", "-q", "-X", "fetch.wait.max.ms=10",
                               "-f", r"%p\t%k\t%s\n"], capture_output=True, encoding="utf-8", check=True)
        rows = (line.split("\t") for line in done.stdout.split("\n")[:-1])
        return [Message(int(partition), key, json.loads(value)) for partition, key, value in rows]
