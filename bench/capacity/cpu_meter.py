"""Sends requests to a local cluster on many connections, and measures the CPU time of each of its processes."""
import selectors
import socket
import struct
import time
import uuid
from typing import NamedTuple

import bson

from application import Document
from site_of_test import Cluster
from spread_of_test import growth_of

CLIENTS_FOR_SHARD = 32
IDLE_MICROSECONDS_A_SECOND = 8000


class Cost(NamedTuple):
    """Of one request."""

    microseconds: float  # of all processes
    busiest_machine: float  # its shard's microseconds, and an equal part of the proxy's
    busiest_share: float  # of all shards' time
    shard_requests: float


class CpuMeter:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.shards = [process["pid"] for process in cluster.processes.values() if process["role"] == "shard"]
        host, port = cluster.processes["p1"]["mongo_endpoint"].rsplit(":", 1)
        self.connections = [cluster.site.ends.enter_context(socket.create_connection((host, int(port))))
                            for _ in range(CLIENTS_FOR_SHARD * len(self.shards))]
        self.idle_rates = [0.0] * (len(self.shards) + 1)

    def cpu_times(self) -> list[float]:
        """Microseconds of the proxy and of each shard. Linux derives the clock of a process from its id."""
        return [time.clock_gettime(~pid << 3 | 2) * 1e6 for pid in [self.cluster.processes["p1"]["pid"], *self.shards]]

    def learn_idle_rates(self) -> None:
        """First waits for the work that follows moves."""
        for _ in range(30):
            before = self.cpu_times()
            time.sleep(2)
            self.idle_rates = [(new - old) / 2 for old, new in zip(before, self.cpu_times())]
            if max(self.idle_rates) < IDLE_MICROSECONDS_A_SECOND:
                return

    def encode(self, database: str, commands: list[Document]) -> list[list[bytes]]:
        """The messages of each client. Writes are retryable, as with drivers."""
        clients = min(len(self.connections), len(commands))
        queues: list[list[bytes]] = [[] for _ in range(clients)]
        sessions = [bson.Binary(uuid.uuid4().bytes, 4) for _ in range(clients)]
        for number, command in enumerate(commands):
            retry = {} if "find" in command else {"txnNumber": bson.Int64(number + 1)}
            body = bson.encode(command | retry | {"lsid": {"id": sessions[number % clients]}, "$db": database})
            queues[number % clients].append(struct.pack("<iiiiIB", 21 + len(body), 1, 0, 2013, 0, 0) + body)
        return queues

    def send(self, queues: list[list[bytes]]) -> None:
        """Fails at the first error of a request."""
        with selectors.DefaultSelector() as selector:
            for connection, queue in zip(self.connections, queues):
                connection.sendall(queue.pop(0))
                selector.register(connection, selectors.EVENT_READ, (connection, queue))
            while selector.get_map():
                for ready, _ in selector.select():
                    connection, queue = ready.data
                    size, = struct.unpack("<i", connection.recv(4, socket.MSG_WAITALL))
                    answer = connection.recv(size - 4, socket.MSG_WAITALL)
                    assert b"errmsg" not in answer, bson.decode(answer[17:])
                    if queue:
                        connection.sendall(queue.pop(0))
                    else:
                        selector.unregister(connection)

    def measure(self, database: str, commands: list[Document]) -> Cost:
        queues = self.encode(database, commands)
        spent: list[float] = []

        def work() -> None:
            began, before = time.monotonic(), self.cpu_times()
            self.send(queues)
            seconds = time.monotonic() - began
            spent.extend(max(0, new - old - rate * seconds) / len(commands)
                         for old, new, rate in zip(before, self.cpu_times(), self.idle_rates))

        requests = sum(growth_of(self.cluster, "terrane_shard_(?:reads|writes)_total", work))
        proxy, *shards = spent
        return Cost(sum(spent), proxy / len(shards) + max(shards), max(shards) / sum(shards), requests / len(commands))
