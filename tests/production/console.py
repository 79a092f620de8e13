"""The web console in Chromium. console_walk.js acts as its user. TEST_COLLECTIONS in the environment adds so many."""
import concurrent.futures
import datetime
import http.client
import json
import os
import shutil
import subprocess
import threading
from pathlib import Path
from typing import Any

import bson

from site_of_test import Cluster, Site

HOSTILE: dict[str, Any] = {
    "_id": 1, "script": "<script>window.hacked = true</script><img src=x onerror='window.hacked = true'>",
    "arabic": "\u0645\u0631\u062d\u0628\u0627 \u05e9\u05dc\u05d5\u05dd 123", "override": "a\u202egnp.exe", "long": "w" * 100_000}

KINDS = {"_id": bson.ObjectId("65a000000000000000000001"), "at": datetime.datetime(2026, 1, 31, 12), "big": 2**53 + 1, "name": "O'Neil",
         "price": bson.Decimal128("1.10"), "deep": {"list": [0.5, None]}}


def write_until(stop: threading.Event, client: Any) -> None:
    while not stop.wait(0.005):
        client.shop.orders.update_one({"_id": 1}, {"$inc": {"n": 1}})


def check_other_pages_are_refused(site: Site) -> None:
    """Without TLS and users, only the browser's rules keep other web pages out."""
    address = Cluster(site, "--shards", "1", name="open", secured=False).processes["p1"]["http_endpoint"]
    for status, headers in ((200, {"Content-Type": "application/json"}), (415, {"Content-Type": "text/plain"}),
                            (421, {"Content-Type": "application/json", "Host": "rebound.example"})):
        connection = http.client.HTTPConnection(address)
        connection.request("POST", "/api/Status", "{}", headers)
        assert connection.getresponse().status == status, headers


def shows_and_moves_chunks(site: Site) -> None:
    check_other_pages_are_refused(site)
    cluster = Cluster(site, "--shards", "3", "--replicas", "3")
    cluster.add_user("reader", "read:shop")
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 20_000)
    client = cluster.mongo("admin")
    client.shop.texts.insert_one(HOSTILE)
    client.shop.texts.create_index("<b>bold</b>", name="<img src=x onerror=alert(1)>")
    client.hidden.secrets.insert_one({})
    client.shop.kinds.insert_many([KINDS, *({"_id": number} for number in range(60))])
    for number in range(int(os.environ.get("TEST_COLLECTIONS", 30))):
        client[f"tenant{number:04}"].create_collection("things")
    reports = cluster.mongo("admin", appname="<b>reports</b>")
    for number in range(20):
        list(reports.shop.orders.find({"n": number, "<i>": {"$ne": 1}}))
    cluster.run("backup", "create", "saved")
    assert json.loads(cluster.run("export", "shop.texts", "-")) == {**HOSTILE, "_id": {"$numberInt": "1"}}

    modules = site.packages / "node_modules"
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as threads:
        load = threads.submit(write_until, stop, client)
        try:
            subprocess.run(["node", Path(__file__).with_name("console_walk.js"),
                            f"https://{cluster.processes['p1']['http_endpoint']}/", site.terrane, shutil.which("chromium") or "chromium"],
                           cwd=site.work, env={**site.environment, "NODE_PATH": str(modules)}, check=True)
        finally:
            stop.set()
        load.result()
    assert '"event": "command", "user": "admin"' in next(
        line for line in (cluster.directory / "p1/audit.log").read_text(encoding="utf-8").splitlines() if "MoveChunk" in line)
