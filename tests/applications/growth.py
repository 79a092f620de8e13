"""Unmodified applications take sign-ups and logins while one shard becomes three. The only action is to start nodes."""
import argparse
import collections
import contextlib
import json
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "production"))
from nodes_of_test import Node, driver, three_nodes  # noqa: E402
from site_of_test import Site, free_address  # noqa: E402
from spreading import documents_by_shard, unevenness  # noqa: E402

APPLICATIONS = {"parse": ("growth_parse.mjs", "_User"), "better-auth": ("growth_better_auth.mjs", "user")}
LIMIT_SECONDS = 1200  # a chunk may rest for ten minutes between two moves
LOAD_WINDOW_SECONDS = 25


def shares(amounts: Mapping[str, float]) -> str:
    return ", ".join(f"{shard} {amount:.0f} ({amount / sum(amounts.values()):.0%})" for shard, amount in sorted(amounts.items()))


class Growth:
    def __init__(self, site: Site, name: str, users: int) -> None:
        script, collection = APPLICATIONS[name]
        self.site, self.loaded = site, users + 1
        nodes = three_nodes(site)
        self.first = nodes[0]
        self.users = driver(site, *nodes).application[collection]
        # Node.js looks for packages beside the script.
        for file in (script, "growth_visitors.mjs"):
            shutil.copy(HERE / file, site.work)
        (site.work / "node_modules").symlink_to(site.packages / "node_modules")
        self.process = site.spawn(["node", script], "application.log",
                                  DATABASE_URI=f"mongodb://{','.join(node.mongo_address for node in nodes)}/application",
                                  FREE_PORT=free_address().split(":")[1], USERS=str(users))

    def wait_until(self, condition: Callable[[], bool], what: str) -> None:
        began = time.monotonic()
        while not condition():
            assert self.process.poll() is None, "the application has ended"
            assert time.monotonic() < began + LIMIT_SECONDS, f"gave up waiting until {what}"
            time.sleep(1)
        print(f"  {what} after {time.monotonic() - began:.0f} s", flush=True)

    def is_settled(self) -> bool:
        plan = self.first.ask("balancer", "plan")
        is_idle = not plan["steps"] and not int(plan["running_moves"])
        return is_idle and unevenness(documents_by_shard(self.first, self.users.full_name), 3) <= 0.2

    def grow(self) -> None:
        self.wait_until((self.site.work / "loaded").exists, f"{self.loaded} users are on one shard")
        for number in range(4, 10):
            Node(self.site, f"n{number}", "--join", self.first.address).launch()
        self.wait_until(self.is_settled, "six more nodes have started, and the users are even")

    def report(self) -> None:
        name = self.users.full_name
        before = documents_by_shard(self.first, name)
        time.sleep(LOAD_WINDOW_SECONDS)
        after = documents_by_shard(self.first, name)
        print(f"  users: {shares(after)}; at most {unevenness(after, 3):.1%} from even")
        print(f"  new users: {shares({shard: after[shard] - before[shard] for shard in after})}")
        load = {shard["name"]: shard["requests_per_second"] for shard in self.first.ask("balancer", "status")["shards"]}
        print(f"  requests/s: {shares(load)}")
        for line in self.first.run("balancer", "history", "--limit", "500").splitlines():
            if " is spread " in line:
                print(f"  history: {line}")
        print("  explain:", *self.first.ask("balancer", "explain", name)["sentences"], flush=True)
        assert unevenness(after, 3) <= 0.2

    def check(self) -> None:
        (self.site.work / "stop").touch()
        assert self.process.wait(LIMIT_SECONDS) == 0, "the application has failed"
        visits = json.loads((self.site.work / "visits.json").read_text())
        emails = collections.Counter(user["email"] for user in self.users.find({}, {"email": 1}))
        duplicates, lost = emails.total() - len(emails), self.loaded + visits["signUps"] - emails.total()
        print(f"  {visits['signUps']} sign-ups, {visits['refused']} refused as duplicates, {visits['logins']} logins, "
              f"{visits['edits']} edits of profiles; {len(visits['errors'])} errors, {duplicates} duplicates, {lost} lost")
        assert not visits["errors"] and duplicates == lost == 0, visits["errors"][:10]
        self.first.run("verify", self.users.full_name)


def passes(name: str, options: argparse.Namespace) -> bool:
    """After a failure, the directory stays."""
    print(name, flush=True)
    work = Path(tempfile.mkdtemp(prefix=f"terrane-growth-{name}-"))
    with contextlib.ExitStack() as ends:
        try:
            growth = Growth(Site(options.terrane.resolve(), options.packages.resolve(), work, ends), name, options.users)
            growth.grow()
            growth.report()
            growth.check()
        except AssertionError as error:
            print(f"FAILED: {error}; see {work}", flush=True)
            return False
    shutil.rmtree(work)
    return True


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev compare --applications --growth", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=APPLICATIONS, default=list(APPLICATIONS), help="default: both")
    parser.add_argument("--users", type=int, default=40_000, help="at the start (default 40000; fewer need no second shard)")
    parser.add_argument("--terrane", type=Path, required=True, help=argparse.SUPPRESS)
    parser.add_argument("--packages", type=Path, required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results = [passes(name, options) for name in options.only]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
