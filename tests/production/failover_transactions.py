#!/usr/bin/python3
"""Eight writers run with_transaction with the driver's defaults, while the primary of three terrane-mongod fails again and again.
No writer may see an error, and each transaction must take effect once.

usage: failover_transactions.py TERRANE FAULTS

run_production.py has the short form, with one fault of each kind.
"""
import collections
import concurrent.futures
import contextlib
import os
import signal
import sys
import tempfile
import threading
from pathlib import Path
from typing import Any

import pymongo
from bson import Int64
from pymongo.errors import PyMongoError

from site_of_test import Site, wait_until
from stand_in import Mongod, code_of

WRITERS = 8
NO_SUCH_TRANSACTION = 251
OPTIONS = ("--replSet", "rs", "--wiredTigerCacheSizeGB", "0.25")
# Older drivers wait for a frozen server until it continues.
LEAVES_A_FROZEN_SERVER = pymongo.version_tuple >= (4, 7)


class Writers:
    """A transaction leaves a receipt with a new _id, so a second effect shows. Two writers share each counter."""

    def __init__(self, site: Site, client: Any) -> None:
        self.client = client
        self.shop = client.shop
        self.shop.counters.insert_many({"_id": number, "n": 0} for number in range(WRITERS // 2))
        self.shop.create_collection("receipts")
        self.committed = [0] * WRITERS
        self.stop = threading.Event()
        threads = concurrent.futures.ThreadPoolExecutor(WRITERS)
        site.ends.callback(self.stop.set)
        self.running = [threads.submit(self.write, writer) for writer in range(WRITERS)]

    def write(self, writer: int) -> None:
        def body(session: Any) -> None:
            self.shop.receipts.insert_one({"writer": writer, "number": self.committed[writer]}, session=session)
            self.shop.counters.update_one({"_id": writer // 2}, {"$inc": {"n": 1}}, session=session)

        with self.client.start_session() as session:
            while not self.stop.is_set():
                session.with_transaction(body)
                self.committed[writer] += 1

    def await_progress(self) -> None:
        def has_come() -> bool:
            for writer in self.running:
                if writer.done():
                    writer.result()
            return all(now >= then + 3 for now, then in zip(self.committed, before))

        before = list(self.committed)
        wait_until(has_come, "each writer has committed again")

    def finish(self) -> None:
        self.stop.set()
        for writer in self.running:
            writer.result()
        receipts = collections.Counter((one["writer"], one["number"]) for one in self.shop.receipts.find())
        expected = collections.Counter((writer, number) for writer, count in enumerate(self.committed) for number in range(count))
        assert receipts == expected, f"surplus: {receipts - expected}; missing: {expected - receipts}"
        counters = [one["n"] for one in self.shop.counters.find().sort("_id")]
        assert counters == [sum(self.committed[first:first + 2]) for first in range(0, WRITERS, 2)], counters


class ReplicaSet:
    def __init__(self, site: Site) -> None:
        self.site = site
        self.members = [Mongod(site, name).start(*OPTIONS) for name in "abc"]
        self.admins = {member: member.client(serverSelectionTimeoutMS=1000).admin for member in self.members}
        listed = [{"_id": number, "host": member.host} for number, member in enumerate(self.members)]
        self.members[0].client().admin.command("replSetInitiate", {"_id": "rs", "members": listed})
        self.uri = f"mongodb://{','.join(member.host for member in self.members)}/?replicaSet=rs"

    def primary(self, but: Mongod | None = None) -> Mongod:
        def find() -> Mongod | None:
            for member in self.members:
                with contextlib.suppress(PyMongoError):
                    if member is not but and self.admins[member].command("hello")["isWritablePrimary"]:
                        return member
            return None

        return wait_until(find, "a member is the primary")

    def await_health(self) -> None:
        """So that the next fault leaves a majority."""
        wait_until(lambda: all(self.site.attempt("status", "--dir", member.directory.name).returncode == 0
                               for member in self.members), "the set is healthy")

    def end(self, member: Mongod, number: signal.Signals, writers: Writers) -> None:
        member.process.send_signal(number)
        member.process.wait(60)
        writers.await_progress()
        member.start(*OPTIONS)

    def freeze(self, member: Mongod, writers: Writers, until_writers_leave: bool) -> None:
        """When the member continues, it finds the commits that drivers have sent to it."""
        member.process.send_signal(signal.SIGSTOP)
        try:
            # A driver would stop watching a server that the set no longer names, and wait for its answers for ever.
            assert member.host in self.admins[self.primary(but=member)].command("hello")["hosts"]
            if until_writers_leave:
                writers.await_progress()
        finally:
            member.process.send_signal(signal.SIGCONT)

    def step_down(self, member: Mongod) -> None:
        self.admins[member].command("replSetStepDown", 3, secondaryCatchUpPeriodSecs=2)
        self.primary(but=member)


def outlast_faults_of_the_primary(site: Site, faults: int = 4) -> None:
    servers = ReplicaSet(site)
    writers = Writers(site, pymongo.MongoClient(servers.uri))
    for fault in range(faults):
        servers.await_health()
        writers.await_progress()
        primary = servers.primary()
        kind = ("kill", "step down", "stop", "freeze")[fault % 4]
        print(f"{fault + 1}: {kind} {primary.directory.name}, after {sum(writers.committed)} transactions", flush=True)
        if kind == "step down":
            servers.step_down(primary)
        elif kind == "freeze":
            servers.freeze(primary, writers, until_writers_leave=LEAVES_A_FROZEN_SERVER and fault % 8 == 7)
        else:
            servers.end(primary, signal.SIGKILL if kind == "kill" else signal.SIGTERM, writers)
    writers.await_progress()
    writers.finish()
    print(f"{faults} faults, no error; each of {sum(writers.committed)} transactions has taken effect once", flush=True)


class OpenTransaction:
    """It locks a document through one member."""

    def __init__(self, member: Mongod, number: int) -> None:
        self.shop = member.client().shop
        self.session = self.shop.client.start_session()
        self.session.start_transaction()
        self.lock(number)

    def lock(self, number: int) -> None:
        self.shop.counters.update_one({"_id": number}, {"$inc": {"n": 1}}, session=self.session)

    def abort_at(self, member: Mongod) -> None:
        client = member.client()
        with client.start_session() as session:
            session.session_id.update(self.session.session_id)
            wait_until(lambda: code_of(client.admin, "abortTransaction", txnNumber=Int64(1), autocommit=False,
                                       session=session) == NO_SUCH_TRANSACTION, "the other member has aborted it")

    def assert_frees(self, *numbers: int) -> None:
        """Otherwise its locks would end after 60 s."""
        for number in numbers:
            self.shop.counters.find_one_and_update({"_id": number}, {"$inc": {"n": 10}}, maxTimeMS=30_000)
        try:
            self.session.commit_transaction()
        except PyMongoError as error:
            assert error.has_error_label("TransientTransactionError"), error
        else:
            raise AssertionError("it has committed")


def end_when_their_driver_leaves(site: Site) -> None:
    servers = ReplicaSet(site)
    servers.await_health()
    primary = servers.primary()
    secondary = next(member for member in servers.members if member is not primary)
    primary.client().shop.counters.insert_many({"_id": number, "n": 0} for number in range(4))

    aborted = OpenTransaction(primary, 0)
    aborted.abort_at(secondary)
    aborted.lock(1)  # as a statement that has waited in a frozen member
    aborted.assert_frees(1, 0)

    left, of_secondary = OpenTransaction(primary, 2), OpenTransaction(secondary, 3)
    servers.step_down(primary)
    left.assert_frees(2)
    of_secondary.session.commit_transaction()
    assert [one["n"] for one in of_secondary.shop.counters.find().sort("_id")] == [10, 10, 10, 1]


def main() -> None:
    with contextlib.ExitStack() as ends:
        work = Path(ends.enter_context(tempfile.TemporaryDirectory(prefix="terrane-failovers-")))
        site = Site(Path(sys.argv[1]).resolve(), work, work, ends)
        try:
            outlast_faults_of_the_primary(site, int(sys.argv[2]))
        except BaseException:
            site.print_logs()
            raise
    os._exit(0)  # as in run_production.py


if __name__ == "__main__":
    main()
