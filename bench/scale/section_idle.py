"""The section `idle`, about clients that wait."""
import contextlib
import resource
import socket
import struct
from collections.abc import Iterator

import bson
import pymongo
from database import Database, Layout
from mongodb_servers import ServerError
from options import Options
from report import Report
from section_streams import PERCENT, idle_streams, percents
from sides import on_both

CONNECTIONS = 5000
CONNECTIONS_AT_ONCE = 50
OP_MSG = 2013
INSERTS_AT_ONCE = 20_000


@contextlib.contextmanager
def _idle_connections(address: tuple[str, int]) -> Iterator[None]:
    """Each has sent one command."""
    body = bytes(5) + bson.encode({"ping": 1, "$db": "admin"})
    with contextlib.ExitStack() as stack:
        for _ in range(CONNECTIONS // CONNECTIONS_AT_ONCE):
            batch = [stack.enter_context(socket.create_connection(address, timeout=60)) for _ in range(CONNECTIONS_AT_ONCE)]
            for connection in batch:
                connection.sendall(struct.pack("<4i", 16 + len(body), 1, 0, OP_MSG) + body)
            if not all(connection.recv(4096) for connection in batch):
                raise ServerError("the server closed a connection")
        yield


def _outlived_inserts(side: Database, most: int) -> tuple[int, str]:
    """How many inserts into another collection an open transaction survives, and its error."""
    with side.client.start_session() as session:
        session.start_transaction()
        side.db.orders.find_one({"_id": 0}, session=session)
        for first in range(0, most, INSERTS_AT_ONCE):
            side.db.other.insert_many([{"_id": number} for number in range(first, min(first + INSERTS_AT_ONCE, most))])
            try:
                side.db.orders.find_one({"_id": first // INSERTS_AT_ONCE + 1}, session=session)
            except pymongo.errors.OperationFailure as error:
                return first, f"then: {error!s:.130}"
    return most, "all that were sent"


def idle(options: Options, report: Report) -> None:
    """5,000 idle connections, 200 idle change streams, and an open transaction beside writes to another collection."""
    def work(side: Database) -> None:
        def busy(name: str) -> None:
            report.versus(side, name, percents([node], options.seconds or 3)[0], PERCENT)

        node = side.replicas[0]
        side.orders.add(1000)
        side.settle()
        busy("without clients")
        before = node.status("VmRSS")
        with _idle_connections(pymongo.uri_parser.parse_uri(side.uri)["nodelist"][0]):
            grown = max(node.status("VmRSS") - before, 0)
            report.versus(side, "memory for a connection", grown / CONNECTIONS, "KiB", f"{node.status('Threads')} threads")
            busy(f"{CONNECTIONS:,} idle connections")
        with idle_streams(side, ["orders"] * 200):
            busy("200 idle change streams")
        inserts, end = _outlived_inserts(side, options.orders or 260_000)
        report.figure(side, "a transaction outlives", inserts, "inserts elsewhere", end)

    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    on_both(options, Layout(tickets=options.tickets), work)
