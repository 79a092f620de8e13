"""Connections between nodes outlast changes of roles, frozen processes, lost packets and a silent name server."""
import contextlib
import signal
import socket
import struct
import threading
import time
from collections.abc import Callable
from typing import Any

from network_of_test import Network
from nodes_of_test import Node, driver, three_nodes
from site_of_test import Site, wait_until

DOCUMENTS = 20
# gRPC's pings find a silent peer after 3 to 8 s, and an administrative call waits 7 s.
FAILOVER = 6  # seconds


class _Application:
    """Has a cursor, a change stream and a transaction open at one node."""

    def __init__(self, site: Site, node: Node) -> None:
        client = driver(site, node, directConnection=True)
        self.name = node.directory.name
        self.written = client.shop[self.name]
        self.written.insert_one({"_id": "first"})
        self.cursor = client.shop.orders.find(sort=[("_id", 1)], batch_size=2)
        self.changes = self.written.watch()
        self.session = client.start_session()
        self.rounds = 0
        self._begin()

    def _begin(self) -> None:
        assert [next(self.cursor)["_id"] for _ in range(2)] == [2 * self.rounds, 2 * self.rounds + 1]
        self.session.start_transaction()
        self.written.insert_one({"_id": self.rounds}, session=self.session)

    def proceed(self) -> None:
        assert self.written.find_one(self.rounds, session=self.session)
        self.session.commit_transaction()
        assert next(self.changes)["documentKey"] == {"_id": self.rounds}
        self.rounds += 1
        self._begin()


def sessions_outlive_changes_of_roles(site: Site) -> None:
    first, *_ = three_nodes(site)
    driver(site, first).shop.orders.insert_many({"_id": number} for number in range(DOCUMENTS))
    spares = [Node(site, name, "--join", first.address).start() for name in ("n4", "n5")]
    applications = [_Application(site, node) for node in (first, *spares)]

    def proceed() -> None:
        for application in applications:
            application.proceed()

    spares.append(Node(site, "n6", "--join", first.address).start())
    first.await_voters(3, 3)
    applications.append(_Application(site, spares[-1]))
    proceed()

    # A transaction does not outlive the shard on which it began, so the next ones begin on s2.
    first.run("shard", "drain", "s1", "--wait")
    proceed()

    # Without spares, s1 drains and the first node gives it up. Two others join the metadata service.
    first.run("node", "retire", "2", "3", "--wait")
    wait_until(lambda: not (first.directory / "s1").exists(), "the first node has removed its copy")
    first.await_voters(3)
    assert sum((node.directory / "metadata").exists() for node in spares) == 2
    proceed()
    assert [node.log().count(" serves at ") for node in (first, *spares)] == [1, 1, 1, 1]


def _seconds(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def _start_on_machines(site: Site, network: Network, addresses: dict[str, str]) -> dict[str, Node]:
    nodes = {name: Node(site, name, "--advertise", f"{address}:7420", "--join", ",".join(f"{one}:7420" for one in addresses.values()),
                        "--insecure") for name, address in addresses.items()}
    for name, node in nodes.items():
        node.address, node.mongo_address = "0.0.0.0:7420", "0.0.0.0:27017"
        node.launch(network.on(name))
        node.address, node.mongo_address = f"{network.addresses[name]}:7420", f"{network.addresses[name]}:27017"
    nodes["db1"].run("init", "--deadline", "60s")
    nodes["db1"].await_voters(3)
    return nodes


def frozen_nodes_and_lost_packets_cost_a_failover(site: Site) -> None:
    names = ["db1", "db2", "db3"]
    network = Network(site, *names)
    network.enter()
    nodes = _start_on_machines(site, network, {name: network.addresses[name] for name in names})
    shops = {name: driver(site, node, directConnection=True).shop for name, node in nodes.items()}
    shops["db1"].orders.insert_one({"_id": 0})

    def leader_of(shard: str) -> str:
        nodes["db1"].await_voters(3)
        status = nodes["db1"].status()
        address, = (node["address"] for node in status["nodes"] for role in node["roles"] if role["shard"] == shard and role["leader"])
        return next(name for name in names if nodes[name].address == address)

    def check_all_but(sick: str, fault: str, begin: Callable[[], object]) -> None:
        others = [shops[name] for name in names if name != sick]
        with others[0].orders.watch() as changes:
            begin()
            # Each creates a collection, which needs the metadata service and new routes.
            waits = [_seconds(lambda: shop[f"{fault} {number}"].insert_one({})) for number, shop in enumerate(others)]
            waits += [_seconds(lambda: shop.orders.insert_one({})) for shop in others]
            waits += [_seconds(lambda: next(changes))]
        print(fault, [round(wait, 2) for wait in waits])
        assert max(waits) < FAILOVER

    leader = leader_of("s1")
    follower = next(name for name in names if name != leader)
    reads = driver(site, nodes[leader], directConnection=True, readPreference="secondaryPreferred").shop.orders
    nodes[follower].freeze()
    slow = [wait for wait in (_seconds(lambda: reads.find_one(0)) for _ in range(30)) if wait > 0.9]
    assert len(slow) < 5, slow
    nodes[follower].process.send_signal(signal.SIGCONT)

    for shard in ("", "s1"):
        frozen = nodes[leader := leader_of(shard)]
        check_all_but(leader, f"frozen leader of {shard or 'metadata'}", frozen.freeze)
        frozen.process.send_signal(signal.SIGCONT)

    leader = leader_of("")
    deaf = next(name for name in names if name != leader)
    lose = f"ip neighbour replace {network.addresses[deaf]} lladdr 02:00:00:00:00:99 dev eth0 nud permanent"
    check_all_but(deaf, "lost packets", lambda: network.shell(leader, lose))


class _NameServer:
    """Answers for NAME.cluster on the loopback of a machine."""

    def __init__(self, network: Network, machine: str) -> None:
        self.network = network
        self.silent = False
        self.socket = network.socket_on(machine, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        settings = network.site.work / "resolv.conf"
        settings.write_text("nameserver 127.0.0.1\n")
        network.shell(machine, f"mount --bind {settings} /etc/resolv.conf")
        threading.Thread(target=self._answer, daemon=True).start()

    def _answer(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(999)
            end = query.index(0, 12) + 5
            address = self.network.addresses.get(query[13:13 + query[12]].decode())
            wants_ipv4 = query[end - 4:end - 2] == b"\0\1"
            record = struct.pack(">HHHIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(address) if address and wants_ipv4 else b""
            if not self.silent:
                with contextlib.suppress(OSError):
                    self.socket.sendto(query[:2] + struct.pack(">5H", 0x8580, 1, bool(record), 0, 0) + query[12:end] + record, sender)


def nodes_outlast_a_silent_name_server(site: Site) -> None:
    names = ["db1", "db2", "db3"]
    network = Network(site, *names)
    network.enter()
    servers = [_NameServer(network, name) for name in names]
    nodes = _start_on_machines(site, network, {name: f"{name}.cluster" for name in names})
    orders: list[Any] = [driver(site, node, directConnection=True).shop.orders for node in nodes.values()]
    orders[0].insert_one({})
    for server in servers:
        server.silent = True
    for node in nodes.values():
        node.run("shard", "step-down", "s1")
        waits = [_seconds(lambda: one.insert_one({})) for one in orders]
        assert max(waits) < FAILOVER, waits
    nodes["db1"].kill()
    for number, one in enumerate(orders[1:]):
        one.database[f"after a failover {number}"].insert_one({})
