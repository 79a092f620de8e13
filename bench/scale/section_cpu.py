"""The sections that divide CPU time among threads: `cpu`, `ranges` and `replicas`."""
from collections.abc import Callable

from database import Database, Layout
from load_generator import BULK_ORDERS
from options import Options
from process import Meter
from report import Report
from shop_orders import create_indexes
from sides import on_both
from slow_disk import APPLY
from terrane_database import Terrane

CLIENTS = 64
TOTALS = 100_000  # values of the field `total`


def _measure(side: Database, report: Report, name: str, run: Callable[[], int]) -> None:
    """`run` returns its number of documents. The work that it leaves for later counts too."""
    meter = Meter(side.replicas[0])
    documents = max(run(), 1)
    side.settle()
    used, details = meter.read(), ""
    if isinstance(side, Terrane):
        details = used.threads_text(documents)
        if (serial_us := used.cpu_by_thread[APPLY]) > used.cpu_us / 50:
            details += f"; the apply thread allows {documents / serial_us * 1e6:,.0f}/s and {used.cpu_us / serial_us:.1f} cores"
    report.versus(side, name, used.cpu_us / documents, "us", details)


def _demand_apply_thread(terrane: Terrane, report: Report) -> None:
    if not all(replica.disk.has_seen(APPLY) for replica in terrane.replicas):
        report.fail(f"the shim found no thread named {APPLY}; slow_disk.py has the names")


def cpu(options: Options, report: Report) -> None:
    """CPU time for each document. All of it, divided by that of the apply thread, is the most cores that a shard can use."""
    count = options.orders or 200_000

    def work(side: Database) -> None:
        def bulk(documents: int, clients: int) -> int:
            return side.orders.add(documents, clients).requests * BULK_ORDERS

        def read_all() -> int:
            for _ in orders.find_raw_batches():
                pass
            return side.orders.count

        if isinstance(side, Terrane):
            _demand_apply_thread(side, report)
        orders = side.db.orders
        _measure(side, report, "bulk insert", lambda: bulk(count, clients=1))
        create_indexes(orders)
        side.settle()
        _measure(side, report, "full read", lambda: sum(read_all() for _ in range(3)))
        _measure(side, report, "updateMany", lambda: int(orders.update_many({"status": "sent"}, {"$set": {"seen": True}}).modified_count))
        for kind in "read", "update", "update-indexed", "insert":
            _measure(side, report, kind, lambda: side.orders.send(kind, CLIENTS, count // 20).requests)
        _measure(side, report, "bulk insert with four indexes", lambda: bulk(count // 2, clients=4))
        orders.create_index("email", unique=True)
        side.settle()
        _measure(side, report, "bulk insert with a unique fifth", lambda: bulk(count // 10, clients=4))

    on_both(options, Layout(tickets=options.tickets), work)


def ranges(options: Options, report: Report) -> None:
    """updateMany by ranges of an index, in a million documents. The CPU time for a document should not grow with the range."""
    def work(side: Database) -> None:
        def update(width: int) -> int:
            return int(side.db.orders.update_many({"total": {"$gte": width, "$lt": 2 * width}}, {"$inc": {"views": 1}}).modified_count)

        side.orders.words = 0
        side.orders.add(options.orders or 1_000_000)
        side.db.orders.create_index("total")
        side.settle()
        side.db.orders.find_one({"city": "none"})  # fills the cache
        for width in 400, 1600, 3200:
            meter = Meter(side.replicas[0])
            documents = max(update(width), 1)
            used = meter.read()
            report.versus(side, f"updateMany of {width / TOTALS:.1%}, each", used.cpu_us / documents, "us",
                          f"{documents:,} documents" + (f"; {used.threads_text(documents)}" if isinstance(side, Terrane) else ""))

    on_both(options, Layout(tickets=options.tickets), work)


def replicas(options: Options, report: Report) -> None:
    """CPU time of an insert in all processes, with one replica and with three. Only Terrane."""
    most = options.orders or 12_000
    for count in 1, 3:
        with Terrane(options, Layout(shards=1, replicas=count)) as terrane:
            _demand_apply_thread(terrane, report)
            terrane.orders.send("insert", 1, 1)  # creates the collection
            leader = terrane.leader()
            for clients, inserts in (1, most // 24), (16, most // 2), (CLIENTS, most):
                syncs = terrane.metric(leader, "raft_log_syncs_total")
                meters = {process: Meter(process) for process in terrane.processes}
                terrane.orders.send("insert", clients, inserts)
                used = {process: meter.read() for process, meter in meters.items()}
                syncs = terrane.metric(leader, "raft_log_syncs_total") - syncs
                report.figure(terrane, f"replicas: {count}, clients: {clients}", sum(one.cpu_us for one in used.values()) / inserts, "us",
                              f"{inserts / syncs:.1f} writes in a sync")
                for process in *terrane.replicas, terrane.proxy:
                    role = "leader" if process is leader else "proxy" if process is terrane.proxy else "follower"
                    report.figure(terrane, f"  {role}", used[process].cpu_us / inserts, "us", used[process].threads_text(inserts))
