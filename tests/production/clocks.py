"""Wrong wall clocks, and hybrid time that has run ahead."""
import datetime
import mmap
import re
import struct
import time
from typing import Any

from bson import Timestamp

from monitoring import fetch
from nodes_of_test import Node, Writer, driver
from site_of_test import Cluster, Site, free_address, wait_until

HOUR = 3600
STAMPS = {"$currentDate": {"date": True, "timestamp": {"$type": "timestamp"}}}


class NodeWithAClock(Node):
    def __init__(self, site: Site, name: str, *flags: str) -> None:
        self.http = free_address()
        super().__init__(site, name, "--test-clock-jump", "../" + name + ".clock", "--http-listen", self.http, *flags)
        self.clock = site.work / f"{name}.clock"
        self.clock.write_bytes(bytes(8))

    def set_clock(self, seconds: int) -> None:
        with self.clock.open("r+b") as file, mmap.mmap(file.fileno(), 8) as shared:
            shared[:] = struct.pack("q", 1000 * seconds)

    def metric(self, name: str) -> float:
        return max(map(float, re.findall(rf"^terrane_{name}\S* (\S+)$", fetch(f"http://{self.http}/metrics"), re.M)))

    def await_offset(self, seconds: int) -> None:
        wait_until(lambda: abs(self.metric("clock_offset_seconds") - seconds) < 0.5 and self.metric("clock_suspect") == bool(seconds),
                   f"the node knows that its clock is {seconds} s ahead")


def stamp(shop: Any) -> tuple[float, float]:
    """Returns how far the server's date and its hybrid time are ahead, in seconds. The time that the request takes is left out."""
    before = time.time()
    made = shop.stamps.find_one_and_update({"_id": 1}, STAMPS, upsert=True, return_document=True)
    after = time.time()
    date, hybrid = made["date"].replace(tzinfo=datetime.timezone.utc).timestamp(), made["timestamp"].time
    return date - min(max(date, before), after), hybrid - min(max(hybrid, before - 1), after)


def assert_right_stamps(shop: Any) -> None:
    date, hybrid = stamp(shop)
    assert abs(date) < 1 and abs(hybrid) < 1, (date, hybrid)


def assert_only_old_sessions_expire(shop: Any) -> None:
    now = datetime.datetime.now(datetime.timezone.utc)
    shop.sessions.insert_one({"_id": "old", "at": now - datetime.timedelta(minutes=31)})
    wait_until(lambda: not shop.sessions.find_one("old"), "the old session expires")
    assert shop.sessions.find_one("fresh")


def add_fresh_session(shop: Any) -> None:
    shop.sessions.create_index("at", expireAfterSeconds=1800)
    shop.sessions.insert_one({"_id": "fresh", "at": datetime.datetime.now(datetime.timezone.utc)})


def wrong_clocks_are_outvoted(site: Site) -> None:
    first = NodeWithAClock(site, "n1")
    nodes = [first, *(NodeWithAClock(site, name, "--join", first.address) for name in ("n2", "n3"))]
    for node in nodes:
        node.start()
    first.await_voters(3)
    shop = driver(site, first).shop
    add_fresh_session(shop)
    writer = Writer(site, list(nodes))

    for seconds in HOUR, -HOUR, 0:
        for node in nodes:
            node.set_clock(seconds)
        for node in nodes:
            node.await_offset(seconds)
        writer.await_progress()
        assert_right_stamps(shop)
    writer.finish(site, list(nodes))

    def leader() -> NodeWithAClock | None:
        shards = first.status().get("shards", [{}])
        return next((node for node in nodes if node.address == shards[0].get("leader_endpoint")), None)

    wrong = wait_until(leader, "the shard has a leader")
    wrong.set_clock(HOUR)
    wrong.await_offset(HOUR)
    assert_right_stamps(shop)
    assert_only_old_sessions_expire(shop)

    # It starts first, so it may lead before it has heard another clock.
    for node in nodes:
        node.kill()
    for node in sorted(nodes, key=lambda node: node is not wrong):
        node.launch()
    shop = driver(site, wrong).shop
    assert_right_stamps(shop)
    wrong.await_offset(HOUR)
    with shop.orders.watch() as stream:
        shop.orders.insert_one({"_id": -1})
        assert abs(stream.next()["clusterTime"].time - time.time()) < HOUR / 2
    assert shop.sessions.find_one("fresh")


def works_while_hybrid_time_is_ahead(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "1", "--metadata", "1", "--proxies", "1", secured=False)
    client = cluster.mongo()
    shop = client.shop
    client.admin.command("shardCollection", "shop.accounts", key={"_id": "hashed"})
    shop.accounts.insert_many([{"_id": number, "n": 0} for number in range(20)])

    def restart_all(offset: str) -> None:
        cluster.run("cluster", "stop")
        file = cluster.directory / "cluster"
        kept = [line for line in file.read_text().splitlines() if "--test-clock-offset" not in line]
        roles = {process["role"] for process in cluster.processes.values()}
        file.write_text("\n".join([*kept, *(f"flag role={role} --test-clock-offset={offset}" for role in roles), ""]))
        cluster.run("cluster", "start")

    restart_all("1h")
    assert stamp(shop)[0] > HOUR - 1  # only one of the two shards writes this time
    restart_all("0ms")
    add_fresh_session(shop)

    with shop.accounts.watch() as stream, client.start_session() as session:
        with session.start_transaction():
            shop.accounts.update_many({}, {"$inc": {"n": 1}}, session=session)
        cluster.move("shop.accounts")
        shop.accounts.insert_one({"_id": 20})
        events = [stream.next() for _ in range(21)]
        assert events[0]["clusterTime"] < events[20]["clusterTime"] and events[20]["operationType"] == "insert"
    cluster.run("backup", "create", "backup")
    cluster.run("restore", "backup", "--only", "shop.accounts", "--as", "shop.restored")
    assert shop.restored.count_documents({"n": 1}) == 20

    date, hybrid = stamp(shop)
    assert abs(date) < 1 and HOUR / 2 < hybrid < HOUR + 1, (date, hybrid)
    future = Timestamp(int(time.time()) + 2 * HOUR, 1)
    shop.command("find", "accounts", readConcern={"afterClusterTime": future})
    assert stamp(shop)[1] < HOUR + 1
    assert_only_old_sessions_expire(shop)
