"""The part `requests`: small requests a second. shop_client.h defines the kinds."""
from contest import Contest


def requests(contest: Contest) -> None:
    for kind in ("read", "update"):
        contest.rate(kind, clients=1)
    for kind in ("read", "list", "range", "insert", "update", "update-indexed", "hot", "transaction"):
        contest.rate(kind, clients=16)
