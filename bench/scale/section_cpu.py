"""The sections that divide CPU time among threads: `cpu`, `ranges` and `replicas`."""
import dataclasses
import statistics
from collections.abc import Callable

from bulk_read import read_all
from database import Database, Layout
from load_generator import BULK_ORDERS
from options import Options
from process import Meter
from report import Report
from shop_orders import create_indexes
from sides import on_both
from slow_disk import APPLY, LOG_WRITER
from terrane_database import Terrane

CLIENTS = 64
TOTALS = 100_000  # values of the field `total`
# The greatest share of a write's CPU time that one serial stage may have.
OF_SINGLE_WRITES = 1 / 8
OF_BULKS = 1 / 5
OF_EARLIER_REPLICAS = 0.65

# Takes a name, the greatest share of a stage or 0, and work that returns its number of documents.
Measure = Callable[[str, float, Callable[[], int]], None]


def _earlier(options: Options, layout: Layout) -> Terrane:
    assert options.earlier
    release = Terrane(dataclasses.replace(options, programs=options.earlier), layout)
    release.name = "0913757"
    return release


def _send_each_kind(side: Database, count: int, measure: Measure) -> None:
    def bulk(documents: int, clients: int) -> int:
        return side.orders.add(documents, clients).requests * BULK_ORDERS

    def read_thrice() -> int:
        for _ in range(3):
            read_all(orders)
        return 3 * side.orders.count

    orders = side.db.orders
    measure("bulk insert", OF_BULKS, lambda: bulk(count, clients=1))
    create_indexes(orders)
    side.settle()
    measure("full read", 0, read_thrice)
    measure("updateMany", OF_BULKS, lambda: int(orders.update_many({"status": "sent"}, {"$set": {"seen": True}}).modified_count))
    for kind in "read", "update", "update-indexed", "insert":
        measure(kind, 0 if kind == "read" else OF_SINGLE_WRITES, lambda: side.orders.send(kind, CLIENTS, count // 10).requests)
    measure("bulk insert with four indexes", OF_BULKS, lambda: bulk(count // 2, clients=4))
    orders.create_index("email", unique=True)
    side.settle()
    measure("bulk insert with a unique fifth", OF_BULKS, lambda: bulk(count // 4, clients=4))


def cpu(options: Options, report: Report) -> None:
    """CPU time for each document, and the share of each serial stage. A stage with an eighth lets a shard use eight cores."""
    count = options.orders or 200_000
    layout = Layout(tickets=options.tickets, samples_locks=True)
    ratios: list[float] = []

    def work(side: Database, is_earlier: bool = False) -> None:
        def measure(name: str, most: float, run: Callable[[], int]) -> None:
            node = side.replicas[0]
            assert node.locks
            meter = Meter(node)
            node.locks.begin()
            documents = max(run(), 1)
            side.settle()  # the work that it leaves for later counts too
            used, locked = meter.read(), node.locks.busiest_share()
            if is_earlier:
                report.figure(side, name, used.cpu_us / documents, "us")
                if most and (ours := report.terranes(name)):
                    ratios.append(ours * documents / used.cpu_us)
                return
            report.versus(side, name, used.cpu_us / documents, "us", used.threads_text(documents) if isinstance(side, Terrane) else "")
            if most and isinstance(side, Terrane):
                shares = {thread: used.cpu_by_thread[thread] / used.cpu_us for thread in (APPLY, LOG_WRITER)} | {"one mutex": locked}
                # A share of 0 means that the thread has another name now, or that no sample was taken.
                report.demand(0 < min(shares.values()) and max(shares.values()) <= most,
                              f"{name}: at most {most:.1%} for " + ", ".join(f"{stage} ({share:.1%})" for stage, share in shares.items()))

        _send_each_kind(side, count, measure)

    on_both(options, layout, work)
    if options.earlier and options.only != "MongoDB":
        with _earlier(options, layout) as release:
            work(release, is_earlier=True)
        mean = statistics.geometric_mean(ratios)
        report.demand(mean <= 1, f"writes need no more CPU time than with 0913757; the geometric mean is {mean:.2f} times")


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


def _cost_of_inserts(terrane: Terrane, report: Report, most: int) -> dict[int, float]:
    """By the number of clients."""
    costs = {}
    terrane.orders.send("insert", 1, 1)  # creates the collection
    leader = terrane.leader()
    for clients, inserts in (1, most // 24), (16, most // 2), (CLIENTS, most):
        syncs = terrane.metric(leader, "raft_log_syncs_total")
        meters = {process: Meter(process) for process in terrane.processes}
        terrane.orders.send("insert", clients, inserts)
        used = {process: meter.read() for process, meter in meters.items()}
        syncs = terrane.metric(leader, "raft_log_syncs_total") - syncs
        costs[clients] = sum(one.cpu_us for one in used.values()) / inserts
        report.figure(terrane, f"replicas: {len(terrane.replicas)}, clients: {clients}", costs[clients], "us",
                      f"{inserts / syncs:.1f} writes in a sync")
        for process in *terrane.replicas, terrane.proxy:
            role = "leader" if process is leader else "proxy" if process is terrane.proxy else "follower"
            report.figure(terrane, f"  {role}", used[process].cpu_us / inserts, "us", used[process].threads_text(inserts))
    return costs


def replicas(options: Options, report: Report) -> None:
    """CPU time of an insert in all processes, with one replica and with three. Only Terrane."""
    most = options.orders or 24_000
    for count in 1, 3:
        with Terrane(options, Layout(shards=1, replicas=count)) as terrane:
            costs = _cost_of_inserts(terrane, report, most)
    if options.earlier:
        with _earlier(options, Layout(shards=1, replicas=3)) as release:
            for clients, cost in _cost_of_inserts(release, report, most).items():
                report.at_most(OF_EARLIER_REPLICAS, f"three replicas, clients: {clients}", costs[clients], cost, "us")
