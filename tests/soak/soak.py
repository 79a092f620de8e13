"""Uses all features of Terrane at once, as a black box, and checks every answer.

A seed repeats each thread's choices, not their order. The last line is the verdict. After a finding the directory stays, with
the logs, and with the operator's steps in `journal`. An error of a request is a finding, also during a fault,
unless excuses.py names that fault and its code.
"""
import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from datetime import datetime, timedelta, timezone
from functools import partial
from pathlib import Path
from random import Random
from typing import Any

from builds import examine_builds
from capped import CappedLog
from cluster import NEED_NETWORK, Cluster
from continuous_backup import ContinuousBackup
from dataset import (ACCOUNTS, BALANCE, Doc, Dump, GROUP, GROUPS, INDEXES, KEYS, OPTIONS, RACED, SHARDED, STILL, STUCK_SECONDS,
                     UNSHARDED, key_of, still_document)
from faults import FAULTS, NEED_PEERS, Faults
from lists import Lists, Rows
from members import Members, PreImages
from moments import Idioms, LargeCommits
from names import Names
from operations import Operator
from owners import Owners
from payments import Invoices, Outbox, report
from products import Products
from run import CHECKS, Run
from stream import Stream
from tickets import Tickets
from workloads import Bank, Counters, Items, Unique, read_slowly, write_expiring, write_output

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from machine_faults import use_own_mounts  # noqa: E402

RESTORES_WITHIN_SPREADS = 10


def fill(run: Run, products: Products, log: CappedLog) -> None:
    db, random = run.db, Random(run.options.seed)
    for name in SHARDED:
        key = KEYS[1] if name == "seats" else random.choice([KEYS[1], KEYS[3]])
        run.cluster.ask("collection", "create", f"t.{name}", "--shard-key", key, "--chunks", 3, *OPTIONS.get(name, []))
    for setting, value in ("rest_seconds", 10), ("merge_after_seconds", 30), ("least_mb", 1), ("fold_after_seconds", 2):
        run.cluster.ask("settings", "set", f"balancer.{setting}", value)
    db.accounts.insert_many([key_of(n) | {"balance": BALANCE} for n in range(ACCOUNTS)], ordered=False)
    # The changes of the large ones are logged as patches.
    db.counters.insert_many([key_of(n) | {"group": n // GROUP, "n": 0, "pad": "." * (5000 if n % 4 == 0 else 0)}
                             for n in range(GROUPS * GROUP)], ordered=False)
    db.still.insert_many(map(still_document, range(STILL)), ordered=False)
    products.fill(random)
    log.fill(random)
    for name in UNSHARDED:
        if name != "log":
            db.create_collection(name)
    db.names.create_index("values", unique=True)
    db.seats.create_index([("a", 1), ("values", 1)], unique=True)
    db.expiring.create_index("at", expireAfterSeconds=0)
    for name, fields in INDEXES:
        db[name].create_index(list(fields.items()), name="_".join(fields))


def dump(run: Run, db: Any) -> Dump:
    data: Dump = defaultdict(dict)
    for name in db.list_collection_names(filter={"type": "collection"}):
        documents = list(db[name].find())
        data[name] = {document["_id"]: document for document in documents}
        counts = len(documents), len(data[name]), db[name].estimated_document_count()
        run.expect(len(set(counts)) == 1 or name == "expiring", "cursor", f"{name}: found, distinct, counted: {counts}")
    return data


def compare(run: Run, seen: Dump, right: Dump, check: str, text: str, without: str = "") -> None:
    for name in sorted((seen.keys() | right.keys()) - {without}):
        lasting = [document for document in right[name].values() if "expires" not in document]
        run.expect_same(seen[name].values(), lasting, check, f"{name} {text}")
    run.expect(list(seen["log"]) == list(right["log"]), check, f"the order of log {text}")


def indexes_of(db: Any) -> list[tuple[str, Doc]]:
    return [(name, dict(index)) for name in [*SHARDED, "names", "users"] for index in db[name].list_indexes()]


def options_of(db: Any) -> list[tuple[str, Doc]]:
    return [(collection["name"], collection["options"]) for collection in db.list_collections() if collection["options"]]


def bound(step: Callable[[Random], None]) -> Callable[[Random], Callable[[], None]]:
    return lambda random: partial(step, random)


def moment_within(from_ms: int, until_ms: int, random: Random) -> datetime:
    return datetime.fromtimestamp(0, timezone.utc) + timedelta(milliseconds=random.randint(from_ms, until_ms))


def restore_within_spreads(run: Run, cluster: Cluster, archive: Path, stream: Stream, spans: list[tuple[str, int, int]]) -> None:
    """Each collection must equal the stream up to a moment at which it was being resharded."""
    random = Random(run.options.seed)
    chosen = random.sample(spans, min(len(spans), RESTORES_WITHIN_SPREADS))
    db = cluster.connect()
    for name, from_ms, until_ms in chosen:
        moment = moment_within(from_ms, until_ms, random)
        cluster.ask("restore", archive, "--only", f"t.{name}", "--replace", "--to", moment.isoformat(timespec="milliseconds"))
        lasting = [[document for document in documents if "expires" not in document]
                   for documents in (db[name].find(), stream.rebuild(moment)[name].values())]
        run.expect_same(lasting[0], lasting[1], "backup", f"{name} as of {moment}, within its resharding")
    db.client.close()
    print(f"restores from within a resharding: {len(chosen)}")


def examine(directory: Path, options: argparse.Namespace) -> Run:
    with Cluster(options.terrane, directory / "live", options.replicas, options.faults) as cluster, ExitStack() as ends:
        run = Run(cluster, options)
        backup, tickets = ContinuousBackup(run), Tickets(run)
        ends.callback(backup.stop)
        stream, operator, bank, unique, items = Stream(run), Operator(run), Bank(run), Unique(run), Items(run)
        counters = [Counters(run, group, db) for group, db in enumerate([run.db, run.db_without_retries, run.db, run.db_of_set])]
        names = Names(run)
        renewed: set[int] = set()
        products, members, log = Products(run), Members(run), CappedLog(run)
        lists, rows, invoices, outbox = Lists(run), Rows(run), Invoices(run), Outbox(run)
        faults = Faults(run, operator, backup)
        faults.set_clocks_apart(Random(options.seed))
        fill(run, products, log)
        lists.fill()
        tickets.fill(Random(options.seed))
        invoices.fill()
        raced = [Owners(run, name, spread=name in UNSHARDED) for name in RACED]
        for owners in raced:
            owners.fill()
        moments, large = [Idioms(run, spread) for spread in (False, True)], LargeCommits(run)
        for idioms in moments:
            idioms.fill(Random(options.seed))
        large.fill()
        pre_images = PreImages(run, members)
        members.fill(Random(options.seed))
        declared = options_of(run.db)
        backup.follow()
        if run.plant("error"):
            with run.request("planted"):
                run.db.command("noSuchCommand")
        steps: list[tuple[Callable[[Random], None], float]] = [
            (partial(bank.transfer, run.db), 0.3), (partial(bank.transfer, run.db_of_set), 0.3), (bank.audit, 1),
            (counters[0].step, 0.2), (counters[1].step, 0.2), (names.rotate, 10),
            (counters[2].step_by_key, 0.1), (counters[3].step_by_key, 0.1),
            (items.step, 1), (products.step, 2), (partial(read_slowly, run), 1), (partial(read_slowly, run), 1),
            (partial(write_output, run), 15), (partial(write_expiring, run, renewed), 1),
            (lambda _: stream.read(), 1), (operator.step, 1), (operator.step, 1), (operator.drain, 1), (faults.step, 1),
            (members.step, 2), (lambda _: pre_images.read(), 10), (log.step, 1), (rows.insert, 4), (rows.upsert, 1), (rows.upsert, 1),
            (outbox.step, 2), (partial(report, run), 1), *((owners.audit, 2) for owners in raced),
            *((idioms.step, 3) for idioms in moments), (large.step, 1), (tickets.step, 0.5)]
        threads = [run.repeat(f"thread {n}", bound(step), slowness)
                   for n, (step, slowness) in enumerate(steps)]
        threads += [run.repeat(f"racer {n}", unique.racer, 0.2) for n in range(3)]
        threads += [run.repeat(f"appender {n}", partial(lists.client, db), 0.3)
                    for n, db in enumerate([run.connect(), run.connect(), run.db_of_set])]
        threads += [run.repeat(f"writer {n}", partial(names.writer, proxy), 0.5) for n, proxy in enumerate(cluster.routers)]
        threads.append(run.repeat("relay", lists.relay, 0.1))
        threads += [run.repeat(f"charger {n}", partial(invoices.worker, db), 1) for n, db in enumerate([run.connect(), run.db_of_set])]
        threads += [run.repeat(f"owner {n}", owners.racer, 0.2) for n, owners in enumerate(raced * 3)]
        try:
            cores = run.pace()
        finally:  # a thread could start a server again after the cluster has stopped
            run.stop.set()
            deadline = time.monotonic() + STUCK_SECONDS
            for thread in threads:
                thread.join(max(deadline - time.monotonic(), 0))
                run.expect(not thread.is_alive(), "stuck", thread.name)
        print(f"requests: {dict(run.done)}\noperator: {dict(operator.accepted)}\n"
              f"excused errors: {dict(run.excused)}; {cores:.2f} cores", flush=True)
        faults.spreads.print_kills()
        busy_until_ms = int(time.time() * 1000)

        operator.finish()
        for owners in raced:
            owners.race.finish(owners.collection)
        names.finish()
        stream.read_to_end()
        data, indexes = dump(run, run.db), indexes_of(run.db)
        bank.finish(data)
        lists.check(data["lists"].values())
        rows.check(data["rows"].values())
        tickets.finish(data["tickets"].values())
        outbox.check(stream.events)
        for group in counters:
            group.check([d for d in data["counters"].values() if d["group"] == group.group], "at the end")
        items.check(data["items"].values(), items.model.values(), "at the end")
        products.check(data["products"].values(), products.model.values(), "at the end")
        members.check_tickets(data["members"].values())
        members.check_schema(run.db, list(data["members"].values()), Random(options.seed))
        log.check(data["log"].values(), "at the end")
        run.expect_same(options_of(run.db), declared, "check", "options at the end")
        run.expect_same(data["still"].values(), map(still_document, range(STILL)), "cursor", "at the end")
        run.expect_same(renewed & data["expiring"].keys(), renewed, "ttl", "renewed documents")
        compare(run, stream.rebuild(), data, "stream", f"rebuilt from {len(stream.events)} events")
        if run.plant("backup"):
            run.db.still.delete_one(key_of(6))
        backup.stop()
        cluster.ask("backup", "create", backup.archive)
        bases = cluster.ask("backup", "list", backup.archive)["bases"]
        operator.check_alive()
        for client in run.clients:
            client.close()

    # The last moment must equal the cluster. One from the busy time must equal the stream up to there.
    spans = [(base["from_ms"], min(base["until_ms"], busy_until_ms)) for base in bases if base["finished"]]
    moment = moment_within(*max(spans, key=lambda span: int(span[1] - span[0])), Random(options.seed))
    restores: dict[str, list[str]] = {"last": [], "earlier": ["--to", moment.isoformat(timespec="milliseconds")]}
    for name, to in restores.items():
        with Cluster(options.terrane, directory / name, 1, []) as cluster:
            cluster.ask("restore", backup.archive, *to)
            db = cluster.connect()
            for owners in raced:
                owners.race.probe(db[owners.collection.name])
            restored = dump(run, db)
            if to:
                compare(run, restored, stream.rebuild(moment), "backup", f"as of {moment}", without="expiring")
                bank.check_balances(restored, f"as of {moment}")
            else:
                compare(run, restored, data, "backup", "restored")
                run.expect_same(indexes_of(db), indexes, "backup", "restored indexes")
            run.expect_same(options_of(db), declared, "backup", f"options of the {name} restore")
            members.check_schema(db, list(restored["members"].values()), Random(options.seed))
            if to:
                restore_within_spreads(run, cluster, backup.archive, stream, faults.spreads.spans)
            db.client.close()
    return run


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=60, help="of traffic; the checks add about a minute")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--replicas", type=int, default=3, choices=[1, 3, 5])
    parser.add_argument("--cores", type=float, default=1.5, help="the pace to aim at, for all processes together")
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--dir", help="where to make the directory of the run")
    parser.add_argument("--keep", action="store_true", help="keep the directory of a clean run too")
    parser.add_argument("--faults", nargs="*", choices=FAULTS, metavar="FAULT",
                        help=f"{', '.join(FAULTS)}; default: all that the number of replicas allows")
    parser.add_argument("--plant", action="store_true", help="plant a mistake for each check, and fail if one is not found")
    parser.add_argument("--builds", type=int, metavar="N", help="instead: N index builds and moves under writes, with a kill in each")
    options = parser.parse_args()
    if options.builds is not None:
        if options.builds < 1 or options.replicas == 1 or options.plant or options.faults:
            parser.error("--builds must be greater than 0, needs --replicas 3 or 5, and takes neither --plant nor --faults")
        options.faults = []
    if options.faults is None:
        options.faults = [] if options.plant else [fault for fault in FAULTS if fault not in NEED_PEERS or options.replicas > 1]
    if options.replicas == 1 and (impossible := NEED_PEERS & {*options.faults}):
        parser.error(f"--faults {' '.join(sorted(impossible))} needs --replicas 3 or 5")
    if not (options.seconds > 0 and options.cores > 0):
        parser.error("--seconds and --cores must be greater than 0")
    if {"power", *NEED_NETWORK} & {*options.faults} and subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        print("soak: Skipped\nthe faults partition, one-way, no-metadata and power need root; --faults chooses others")
        return 77
    if "power" in options.faults:
        use_own_mounts()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    directory = Path(tempfile.mkdtemp(prefix=f"terrane-soak-{options.seed}-", dir=options.dir))
    try:
        run = (examine_builds if options.builds else examine)(directory, options)
    except (Exception, KeyboardInterrupt):
        traceback.print_exc(file=sys.stdout)
        print(f"FAILED: seed {options.seed} did not reach its end; see {directory}")
        return 2
    wrong = [f"no {check}" for check in CHECKS if not run.findings[check]] if options.plant else dict(run.findings)
    if wrong:
        print(f"FAILED: seed {options.seed} found {wrong}; see {directory}")
        return 1
    if not options.keep:
        shutil.rmtree(directory)
    print(f"all {len(CHECKS)} planted mistakes are found" if options.plant else f"CLEAN: seed {options.seed}, {run.done.total()} requests")
    return 0


if __name__ == "__main__":
    sys.exit(main())
