"""Which commands the audit log records, and how many lines a user can cause without changing anything."""
import contextlib
import json
import time
from collections.abc import Callable
from typing import Any

from pymongo.errors import OperationFailure

from database_users import create, log_in, node_with_boss
from site_of_test import Site

REPETITIONS = 300


def record_changes_and_no_flood(site: Site) -> None:
    node, boss = node_with_boss(site)
    log = site.ends.enter_context((node.directory / "audit.log").open())

    def events() -> list[Any]:
        return [json.loads(line) for line in log.readlines()]

    create(boss.admin, "nobody")
    create(boss.admin, "app", {"role": "dbOwner", "db": "shop"})
    app = log_in(node, "app").shop
    app.orders.insert_many({} for _ in range(5))
    cursor = app.command("find", "orders", batchSize=1)["cursor"]["id"]
    changes: list[tuple[str, dict[str, Any]]] = [
        ("admin", {"setParameter": 1, "ttlMonitorEnabled": False}), ("shop", {"profile": 1, "slowms": 7}),
        ("shop", {"killCursors": "orders", "cursors": [cursor]}), ("admin", {"killAllSessions": []}),
        ("admin", {"killAllSessionsByPattern": [{}]}), ("admin", {"killSessions": []}), ("admin", {"logRotate": "audit"}),
        ("admin", {"fsync": 1, "lock": True}), ("admin", {"fsyncUnlock": 1})]
    for database, command in changes:
        events()
        boss[database].command(command)
        name = next(iter(command))
        began, ended = (event for event in events() if event["command"] == name)
        assert (began["user"], began["arguments"]["database"], ended["result"]) == ("boss@admin", database, "OK"), (began, ended)
        assert began["arguments"].keys() == {*command, "database"}, began
    boss.shop.command("profile", -1)
    boss.admin.command("fsync")
    assert not events()

    nobody = log_in(node, "nobody").admin
    lsid = nobody.command("startSession")["id"]
    floods: list[Callable[[int], object]] = [
        lambda n: nobody.command("killOp", op=n + 1), lambda n: nobody.command("killSessions", [lsid]),
        lambda n: app.command("drop", f"missing{n}"), lambda n: app.command("create", "orders"),
        lambda n: app.command("collMod", "orders"), lambda n: app.command("profile", 1),
        lambda n: boss.admin.command("setParameter", 1, ttlMonitorEnabled=False), lambda n: boss.admin.command("balancerStop")]
    for idle in floods:
        began = time.monotonic()
        for number in range(REPETITIONS):
            with contextlib.suppress(OperationFailure):
                idle(number)
        lines, seconds = events(), time.monotonic() - began
        assert len(lines) <= 2 * (42 + 2 * seconds), f"{len(lines)} lines such as {lines[-2]} in {seconds:.1f} s"

    # No change hides behind a flood.
    for number in range(50):
        app.command("drop", "missing")
        app.command("create", f"new{number}")
    created = [event for event in events() if event["command"] == "CreateUnsharded" and event["event"] == "command"]
    assert [event["arguments"]["name"] for event in created] == [f"shop.new{number}" for number in range(50)]
    assert any(event.get("left_out_before") for event in created)
