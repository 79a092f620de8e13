"""PyMongo sends a commit to a second proxy, because the proxy that held the transaction was killed."""
from typing import Any

from pymongo import MongoClient

from cluster import Cluster, wait_until
from pymongo_bank import Transfer, check_books, open_accounts


def client_that_prefers_p1(cluster: Cluster, uri: str) -> Any:
    port = int((cluster.directory / "p1/mongo-endpoint").read_text().split(":")[1])
    client = MongoClient(uri, server_selector=lambda servers: [server for server in servers if server.address[1] == port] or servers)
    wait_until(lambda: len(client.nodes) == 2, "the driver knows both proxies")
    return client


def repeats_commit_at_another_proxy(cluster: Cluster) -> None:
    uri = cluster.start(proxies=2)
    committed, interrupted = Transfer("committed", 0, 1, 10), Transfer("interrupted", 1, 2, 20)
    with client_that_prefers_p1(cluster, uri) as client, client.start_session() as session:
        open_accounts(client)
        session.with_transaction(committed.run)
        cluster.run("cluster", "kill", "p1")
        # The driver sends what it would send if the first answer had been lost.
        session.commit_transaction()
        # The outcome moves with the collection.
        cluster.finish_move(cluster.begin_move(cluster.chunks("app.bank")[0]))
        session.commit_transaction()
        check_books(client, [committed])

    def kill_proxy_before_first_commit(session: Any) -> None:
        interrupted.run(session)
        if interrupted.tries == 1:
            cluster.run("cluster", "kill", "p1")

    cluster.run("cluster", "restart", "p1")
    with client_that_prefers_p1(cluster, uri) as client, client.start_session() as session:
        session.with_transaction(kill_proxy_before_first_commit)
        assert interrupted.tries > 1, "p2 has acknowledged a transaction that only p1 knew"
        check_books(client, [committed, interrupted])
