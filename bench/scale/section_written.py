"""The section `written`."""
from database import Database, Layout
from load_generator import Orders
from options import Options
from report import Report
from shop_orders import create_indexes
from sides import on_both

MOST_OF_MONGODBS = 1.5


def written(options: Options, report: Report) -> None:
    """The bytes that are written and stored for loaded orders with four indexes, and for small updates of 3 KB documents."""
    count = options.orders or 200_000

    def work(side: Database) -> None:
        node = side.replicas[0]
        create_indexes(side.db.orders)
        before = node.written_bytes()
        loaded = side.orders.add(count).inserted_bytes
        side.flush()
        report.versus(side, "written for a loaded byte", (node.written_bytes() - before) / loaded, "bytes", f"{loaded / 1e6:.0f} MB")
        report.versus(side, "stored for a loaded byte", node.table_bytes() / loaded, "bytes", "with the oplog")
        larger = Orders(side.uri, "larger", words=400)
        larger.add(count // 40)
        side.flush()
        before = node.written_bytes()
        updates = larger.send("update", 32, count // 20).requests
        side.flush()
        report.versus(side, "written for an $inc in a 3 KB document", (node.written_bytes() - before) / updates, "bytes",
                      least=1 / MOST_OF_MONGODBS)

    on_both(options, Layout(tickets=options.tickets), work)
