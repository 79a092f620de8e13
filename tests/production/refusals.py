"""A proxy refuses requests under lasting overload, but none of the backlog after a stall."""
import collections
import resource
import selectors
import socket
import struct
from typing import cast

import bson

from monitoring import set_rules
from site_of_test import Cluster, Site, wait_until

CONNECTIONS = 1500  # a proxy always admits 1,000 requests
OVERLOADED = 462


class Crowd:
    """Connections that each wait for the answer to one insert."""

    def __init__(self, site: Site, address: str) -> None:
        host, port = address.split(":")
        self.selector = site.ends.enter_context(selectors.DefaultSelector())
        self.connections = [site.ends.enter_context(socket.create_connection((host, int(port)))) for _ in range(CONNECTIONS)]
        for connection in self.connections:
            self.selector.register(connection, selectors.EVENT_READ)
        body = b"\0" * 5 + bson.BSON.encode({"insert": "orders", "documents": [{}], "$db": "shop"})
        self.request = struct.pack("<iiii", 16 + len(body), 1, 0, 2013) + body

    def insert(self, times: int) -> collections.Counter[int]:
        """Each connection inserts so many times. Counts the codes of the answers; 0 is success."""
        left = dict.fromkeys(self.connections, times)
        codes: collections.Counter[int] = collections.Counter()
        for connection in self.connections:
            connection.sendall(self.request)
        while sum(codes.values()) < times * CONNECTIONS:
            ready = self.selector.select(90)
            assert ready, "the proxy does not answer"
            for key, _ in ready:
                connection = cast(socket.socket, key.fileobj)
                size, = struct.unpack("<i", connection.recv(4, socket.MSG_WAITALL))
                codes[bson.BSON(connection.recv(size - 4, socket.MSG_WAITALL)[17:]).decode().get("code", 0)] += 1
                left[connection] -= 1
                if left[connection] > 0:
                    connection.sendall(self.request)
        return codes


def spare_the_backlog_of_a_slow_disk(site: Site) -> None:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    cluster = Cluster(site, "--shards", "1", secured=False)
    rules = site.work / "disk-rules"
    rules.write_text("")
    cluster.restart_with("shard", f"--test-disk-faults={rules}")
    cluster.restart_with("proxy", "--max-queue-time=100ms")
    wait_until(cluster.is_healthy, "the shard is back")
    cluster.mongo().shop.orders.insert_one({})
    crowd = Crowd(site, cluster.processes["p1"]["mongo_endpoint"])

    # Requests take over four times max-queue-time, but not for long.
    set_rules(rules, "sync log delay 420ms")
    codes = crowd.insert(3)
    assert codes == {0: 3 * CONNECTIONS}, codes
    wait_until(lambda: crowd.insert(4)[OVERLOADED], "the lasting overload is refused")
    set_rules(rules, "")
    wait_until(lambda: crowd.insert(1) == {0: CONNECTIONS}, "the proxy admits all requests again")
