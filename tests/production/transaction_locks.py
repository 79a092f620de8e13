"""A driver's transaction locks what it writes, as in MongoDB. The locks outlast moves and failovers, but not their proxy."""
import contextlib
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from bson import Int64
from pymongo import UpdateOne

from rights import expect_code
from site_of_test import Cluster, Site, wait_until

CONFLICT, TIME_LIMIT = 112, 50
ADD = {"$inc": {"n": 1}}


def _start(site: Site, *shape: str) -> tuple[Cluster, Any, Any]:
    """With the invoices as seen through each of two proxies."""
    cluster = Cluster(site, "--shards", "2", "--proxies", "2", *shape, secured=False)
    cluster.run("balancer", "off")
    here, there = (cluster.mongo(proxy=proxy).shop.invoices for proxy in ("p1", "p2"))
    here.insert_many({"_id": number, "paid": False, "n": 0} for number in range(20))
    return cluster, here, there


@contextlib.contextmanager
def _locked(invoices: Any, match: Any, update: Any = None) -> Iterator[Any]:
    """Commits at the end, unless the transaction has ended before."""
    with invoices.database.client.start_session() as session, session.start_transaction():
        assert invoices.update_many(match, update or ADD, session=session).matched_count > 0
        yield session


def _expect_lock(invoices: Any, match: Any) -> None:
    with invoices.database.client.start_session() as session, session.start_transaction():
        expect_code(CONFLICT, lambda: invoices.update_one(match, ADD, session=session))
        session.abort_transaction()
    expect_code(TIME_LIMIT, lambda: invoices.find_one_and_update(match, ADD, maxTimeMS=300))


def _await_waiting(invoices: Any, writes: int) -> None:
    wait_until(lambda: len(invoices.database.client.admin.command("currentOp", ns=invoices.full_name)["inprog"]) >= writes, "they wait")


def stop_other_writers(site: Site) -> None:
    _, here, there = _start(site, "--replicas", "1")
    here.create_index("code", unique=True, sparse=True)
    unpaid = {"_id": 1, "paid": False}
    writes: list[Callable[[], int]] = [
        lambda: int(there.update_one(unpaid, ADD).matched_count), lambda: int(there.delete_one(unpaid).deleted_count),
        lambda: int(there.update_many({"paid": False, "_id": {"$lt": 3}}, ADD).matched_count),
        lambda: int(there.bulk_write([UpdateOne({"_id": 5}, ADD), UpdateOne(unpaid, ADD)]).matched_count)]
    with ThreadPoolExecutor(8) as pool:
        with _locked(here, {"_id": 1}, {"$set": {"paid": True, "code": "a"}}):
            _expect_lock(there, {"_id": 1})
            assert there.find_one(unpaid) and there.update_one({"_id": 1}, {"$set": {"paid": False}}).matched_count == 1
            with there.database.client.start_session() as session, session.start_transaction():
                expect_code(CONFLICT, lambda: there.insert_one({"code": "a"}, session=session))
                session.abort_transaction()
            waiting = [pool.submit(write) for write in writes]
            duplicate = pool.submit(there.insert_one, {"code": "a"})
            _await_waiting(there, len(writes) + 1)
            there.update_one({"_id": 9}, ADD)
            assert not any(one.done() for one in [*waiting, duplicate])
        assert [one.result() for one in waiting] == [0, 0, 2, 1], "each has evaluated its filter anew"
        expect_code(11000, duplicate.result)
    with _locked(here, {"_id": 7}) as session:
        session.abort_transaction()
        with _locked(there, {"_id": 7}):
            pass
    assert here.find_one({"_id": 7})["n"] == 1


def outlast_moves_and_failovers(site: Site) -> None:
    cluster, here, there = _start(site, "--replicas", "3")
    with _locked(here, {"_id": {"$lt": 10}}):
        cluster.move("shop.invoices")
        _expect_lock(there, {"_id": 1})
        owner = cluster.ask("chunk", "list", "shop.invoices")["chunks"][0]["chunk"]["shard"]
        assert there.find_one_and_update({"_id": 15}, ADD)
        cluster.run("shard", "step-down", owner)
        _expect_lock(there, {"_id": 2})
    assert there.count_documents({"n": 1}) == 11


def charge_each_invoice_once_while_it_moves(site: Site) -> None:
    cluster, here, there = _start(site, "--replicas", "1")
    charged: list[int] = []

    def work(invoices: Any, first: int) -> None:
        def pay(session: Any, number: int) -> None:
            if invoices.find_one_and_update({"_id": number, "paid": False}, {"$set": {"lock": uuid.uuid4().hex}}, session=session):
                charged.append(number)
                time.sleep(0.03)  # the card's bank answers
                invoices.update_one({"_id": number}, {"$set": {"paid": True}}, session=session)

        for number in range(first, first + 20):
            with invoices.database.client.start_session() as session:
                session.with_transaction(lambda inside: pay(inside, number))

    with ThreadPoolExecutor(4) as pool:
        for moves in range(6):
            if moves > 0:
                here.insert_many({"_id": 20 * moves + number, "paid": False} for number in range(20))
            workers = [pool.submit(work, invoices, 20 * moves) for invoices in (here, there) * 2]
            cluster.move("shop.invoices")
            for worker in workers:
                worker.result()
    assert sorted(charged) == list(range(120)), charged


def end_with_their_proxy_or_session(site: Site) -> None:
    cluster, _, _ = _start(site, "--replicas", "1")
    cluster.restart_with("proxy", "--default-deadline=1s")
    here, there = (cluster.mongo(proxy=proxy, retryWrites=False).shop.invoices for proxy in ("p1", "p2"))
    with ThreadPoolExecutor() as pool:
        with _locked(here, {"_id": 1}):
            waiting = pool.submit(there.update_one, {"_id": 1}, ADD)
            until = time.monotonic() + 4  # longer than the deadline, and than a lease
            wait_until(lambda: waiting.done() or time.monotonic() > until, "the write has waited")
            assert not waiting.done(), waiting.exception()
        assert waiting.result().modified_count == 1

    # Writes without the shard key run as transactions of the proxy, one after the other.
    here.database.client.admin.command("shardCollection", "shop.keyed", key={"k": "hashed"})
    here.database.keyed.insert_one({"_id": 1, "k": 1, "n": 0})
    keyed = cluster.mongo(proxy="p2").shop.keyed
    with ThreadPoolExecutor() as pool:
        with _locked(here.database.keyed, {"k": 1}):
            keyless = [pool.submit(keyed.update_one, {"n": {"$gte": 0}}, ADD) for _ in range(2)]
            _await_waiting(keyed, 2)
            expect_code(TIME_LIMIT, lambda: keyed.find_one_and_update({"n": {"$gte": 0}}, ADD, maxTimeMS=2500))
        assert [one.result().modified_count for one in keyless] == [1, 1] and keyed.find_one()["n"] == 3

    # A driver that loses its connection repeats the transaction at another proxy.
    def begin(invoices: Any, session: Any, number: int, *ids: int) -> None:
        command = {"update": "invoices", "updates": [{"q": {"_id": {"$in": list(ids)}}, "u": ADD, "multi": True}],
                   "txnNumber": Int64(number), "startTransaction": True, "autocommit": False}
        assert invoices.database.command(command, session=session)["n"] == len(ids)

    with here.database.client.start_session() as first, there.database.client.start_session() as second:
        second._server_session.session_id = first.session_id
        begin(here, first, 100, 2, 3)
        begin(there, second, 101, 2)
        assert here.find_one_and_update({"_id": 3}, ADD, maxTimeMS=2000)["n"] == 0
        expect_code(TIME_LIMIT, lambda: here.find_one_and_update({"_id": 2}, ADD, maxTimeMS=300))
        cluster.run("cluster", "kill", "p2")
        assert here.find_one_and_update({"_id": 2}, ADD, maxTimeMS=10_000)["n"] == 0
        cluster.run("cluster", "restart", "p2")


def make_a_new_validator_wait(site: Site) -> None:
    _, here, there = _start(site, "--replicas", "1")
    with ThreadPoolExecutor() as pool:
        with _locked(here, {"_id": 1}):
            tightening = pool.submit(there.database.command, "collMod", "invoices", validator={"n": 0})
            until = time.monotonic() + 1
            wait_until(lambda: tightening.done() or time.monotonic() > until, "collMod has waited")
            assert not tightening.done(), tightening.exception()
        tightening.result()
    assert here.count_documents({"n": 1}) == 1
    expect_code(121, lambda: here.insert_one({"n": 1}))


def stop_no_plain_write_in_an_upgraded_cluster(site: Site) -> None:
    cluster, _, _ = _start(site, "--replicas", "1")
    cluster.run("settings", "set", "compatibility", "0.1")
    cluster.run("cluster", "restart", "p1")
    here, there = (cluster.mongo(proxy=proxy).shop.invoices for proxy in ("p1", "p2"))
    with _locked(here, {"_id": 1}) as session:
        assert there.find_one_and_update({"_id": 1}, ADD, maxTimeMS=10_000)["n"] == 0
        expect_code(CONFLICT, session.commit_transaction)
