"""The section `memory`."""
import collections
import time

from database import Layout
from load_generator import ORDER_BYTES
from options import Options
from report import Report
from shop_orders import create_indexes
from terrane_database import Terrane

CLIENTS = 16
GROWTH = 10
MOST_MEMORY = 1.2
THREAD_LIMIT = 80
IDLE_THREAD_SECONDS = 10  # after which a thread of a pool ends
WATCH_SECONDS = 2


def memory(options: Options, report: Report) -> None:
    """The memory of a node with 50 and 500 MB of orders, the same cache and the same load; its idle threads. Only Terrane."""
    orders = (options.megabytes or 500) * 1_000_000 // ORDER_BYTES
    requests = orders // GROWTH  # enough to fill the cache and the write buffers
    with Terrane(options, Layout(cache_mib=32)) as terrane:
        create_indexes(terrane.db.orders)
        small = _peak_mb(terrane, report, orders // GROWTH, requests)
        large = _peak_mb(terrane, report, GROWTH * terrane.orders.count, requests)
        report.at_most(MOST_MEMORY, "memory with ten times the data", large, small, "MB")
        _count_idle_threads(terrane, report)


def _peak_mb(terrane: Terrane, report: Report, orders: int, requests: int) -> float:
    """A restart lets the node forget the loading, which takes longer for more data."""
    node = terrane.replicas[0]
    terrane.orders.add(orders - terrane.orders.count)
    terrane.flush()
    outcome = terrane.orders.send("mixed", CLIENTS, requests)
    peak = node.status("VmHWM") * 1024 / 1e6
    report.figure(terrane, f"peak memory with {terrane.orders.count * ORDER_BYTES / 1e6:,.0f} MB of orders", peak, "MB",
                  f"{requests:,} reads and updates at {outcome.rate:,.0f}/s; {node.status('RssAnon') * 1024 / 1e6:.0f} MB of it "
                  f"are anonymous at the end")
    return peak


def _count_idle_threads(terrane: Terrane, report: Report) -> None:
    node = terrane.replicas[0]
    busy = node.status("Threads")
    terrane.settle()
    time.sleep(IDLE_THREAD_SECONDS + 1)
    deadline, most = time.monotonic() + WATCH_SECONDS, node.living_threads()
    while time.monotonic() < deadline:
        most = max(most, node.living_threads(), key=len)
        time.sleep(0.2)
    names = collections.Counter(name for name, _ in most.values())
    report.figure(terrane, "an idle node has", len(most), "threads",
                  f"{busy} after the load; " + ", ".join(f"{name} {count}" for name, count in names.most_common()))
    report.demand(len(most) < THREAD_LIMIT, f"an idle node has under {THREAD_LIMIT} threads; it has {len(most)}")
