"""The section `failover`."""
from concurrent.futures import ThreadPoolExecutor

from database import Database, Layout
from options import Options
from report import Report
from sides import on_both

CLIENTS = 64
LEAST = 3
LONGEST_SECONDS = 400
RETRY_SECONDS = 0.02


def failover(options: Options, report: Report) -> None:
    """Three replicas on slow disks take updates of cold documents. Then the leader is killed."""
    def work(side: Database) -> None:
        side.orders.words = 200
        side.orders.add(options.orders or 80_000)
        side.db.probes.insert_one({})
        side.settle()
        with side.slow_disks(options.delay_ms or 20), ThreadPoolExecutor(2) as threads:
            outcome = side.orders.send_for("update", CLIENTS, options.seconds or 15)
            backlog = side.backlog()
            side.leader().kill()
            write = threads.submit(side.until, "a write", lambda: side.db.probes.insert_one({}), LONGEST_SECONDS, RETRY_SECONDS)
            read = threads.submit(side.until, "a read", side.db.probes.find_one, LONGEST_SECONDS, RETRY_SECONDS)
            report.versus(side, "updates before the kill", outcome.rate, "/s", f"{outcome.errors} errors; {backlog}")
            report.versus(side, "first write after the kill", write.result(), "s", least=LEAST)
            report.versus(side, "first read after the kill", read.result(), "s")

    on_both(options, Layout(shards=1, replicas=3, cache_mib=32, tickets=options.tickets), work)
