"""The section `scans`."""
import contextlib
import time

from database import Database, Layout
from load_generator import Orders
from options import Options
from report import Report
from sides import on_both

SHORT_REQUESTS = ("read", "read-email", "update", "update-email")
CLIENTS = 2  # of each kind
PAUSE_MS = 20
HEAD_START_SECONDS = 1  # in which the aggregations reach the shard and become long requests


def scans(options: Options, report: Report) -> None:
    """Short requests to a small collection, while 8 and 32 aggregations read another one. All data is cached."""
    def probe(side: Database, small: Orders, when: str, least: float) -> None:
        with contextlib.ExitStack() as stack:
            loads = {kind: stack.enter_context(small.start(kind, CLIENTS, pause_ms=PAUSE_MS)) for kind in SHORT_REQUESTS}
            time.sleep(options.seconds or (6 if least else 2))
            for load in loads.values():
                load.stop()
            for kind, load in loads.items():
                outcome = load.outcome()
                report.versus(side, f"{kind}, {when}, p50", outcome.p50_ms, "ms", f"{outcome.requests} requests", least=least)
                report.versus(side, f"{kind}, {when}, p99", outcome.p99_ms, "ms", least=least)
                report.check_errors(side, f"{kind}, {when}", outcome)

    def work(side: Database) -> None:
        side.orders.add(options.orders or 200_000)
        small = Orders(side.uri, "small")
        small.add(1000)
        side.db.small.create_index("email")
        side.settle()
        probe(side, small, "alone", least=0)
        for count in 8, 32:
            with side.orders.start("aggregate", count) as aggregations:
                time.sleep(HEAD_START_SECONDS)
                probe(side, small, f"beside {count} aggregations", least=1)
                outcome = aggregations.finish()
            report.versus(side, f"{count} aggregations at once", outcome.rate, "/s", f"p50 {outcome.p50_ms:,.0f} ms")
            report.check_errors(side, f"{count} aggregations", outcome)

    on_both(options, Layout(tickets=options.tickets, refuses_overload=True), work)
