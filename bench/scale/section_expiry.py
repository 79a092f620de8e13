"""The section `expiry`."""
import json
import statistics

from database import Layout
from load_generator import Orders
from options import Options
from report import Report
from terrane_database import Terrane

LEAST_SHARE = 0.9
ROUNDS = 3
MINUTES_TO_EXPIRE = 31


def _retry_records(terrane: Terrane, collection: str) -> int:
    chunks = json.loads(terrane.cli("chunk", "list", f"shop.{collection}", "--json"))["chunks"]
    return sum(int(chunk["digest"]["retries"]["count"]) for chunk in chunks)


def expiry(options: Options, report: Report) -> None:
    """The rate of inserts while as many retry records expire, as under steady writes. Only Terrane."""
    seconds = options.seconds or 8
    with Terrane(options, Layout()) as terrane:
        node, minutes = terrane.replicas[0], 0

        def restart() -> None:
            node.restart()
            terrane.until("the restart", lambda: terrane.db.orders.find_one({"_id": -1}) is None)

        for kind, clients in ("insert", 64), ("bulk", 2):
            shares = []
            for number in range(ROUNDS):
                orders = Orders(terrane.uri, f"{kind}{number}")
                restart()
                quiet, old = orders.send_for(kind, clients, seconds), orders.count
                terrane.settle()
                minutes += MINUTES_TO_EXPIRE
                node.more_flags = [f"--test-clock-offset={minutes}m"]
                restart()
                before = _retry_records(terrane, orders.collection)
                expiring = orders.send_for(kind, clients, seconds)
                gone = before + orders.count - old - _retry_records(terrane, orders.collection)
                report.check_errors(terrane, kind, expiring)
                report.figure(terrane, f"{kind} while records expire", expiring.rate, "/s", f"before: {quiet.rate:,.0f}/s")
                report.demand(gone == old, f"all {old:,} records have expired meanwhile; {gone:,} have")
                shares.append(expiring.rate / quiet.rate)
                terrane.db[orders.collection].drop()
                terrane.settle()
            report.demand(statistics.median(shares) >= LEAST_SHARE,
                          f"{kind}: at least {LEAST_SHARE} of the rate; the median is {statistics.median(shares):.2f}")
