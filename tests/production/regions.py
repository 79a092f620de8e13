"""Nodes that name their regions, on loopback. far_regions.py has them apart."""
from typing import Any

import pymongo
from pymongo.read_preferences import Nearest, Secondary

from nodes_of_test import Node, Writer, driver
from site_of_test import Site, wait_until


def roles_by_region(node: Node) -> dict[str, list[str]]:
    """Such as "s1 leader", sorted."""
    regions: dict[str, list[str]] = {}
    for one in node.status().get("nodes", []):
        for role in one["roles"]:
            kind = "leader" if role["leader"] else "non-voter" if role["non_voter"] else "learner" if role["learner"] else "voter"
            regions.setdefault(one["region"], []).append(f"{role['shard'] or 'metadata'} {kind}")
    return {region: sorted(roles) for region, roles in regions.items()}


def place_voters_and_leaders(site: Site) -> None:
    # The first three begin the cluster, so eu has two voters until ap is there.
    first = Node(site, "eu1", "--region", "eu").start()
    eu2, us = (Node(site, name, "--region", name[:2], "--join", first.address).start() for name in ("eu2", "us1"))
    first.await_voters(3)
    writer = Writer(site, [first, eu2, us])
    writer.await_progress()  # the status reports a collection that is being created
    assert "the region us, but not eu" in first.run("status")
    held = site.attempt("region", "maintain", "eu", "--proxy", first.address)
    assert held.returncode == 1 and "has 2 of its 3 voters there" in held.stdout, held.stdout + held.stderr

    first.run("settings", "set", "regions.non_voters", "sa=1")
    first.run("settings", "set", "regions.voters", "eu,us,ap")
    ap, sa = (Node(site, name, "--region", name[:2], "--join", first.address).start() for name in ("ap1", "sa1"))
    wait_until(lambda: [len(roles) for _, roles in sorted(roles_by_region(us).items())] == [2, 2, 1, 2], "each region has its share")
    us.await_voters(3)
    assert roles_by_region(us)["sa"] == ["s1 non-voter"]
    assert "any one region (ap, eu, sa, us)" in us.run("status")
    site.refused("the limit is 10 copies", "settings", "set", "regions.non_voters", "sa=8", "--proxy", us.address)

    for region in ("ap", "us"):
        print(us.run("region", "shift", region))
        assert roles_by_region(us)[region] == ["metadata leader", "s1 leader"]
        writer.await_progress()
    site.refused("it has no voters", "region", "shift", "sa", "--proxy", us.address)
    site.refused("no node is in the region", "region", "shift", "mars", "--proxy", us.address)
    print(us.run("region", "list"))

    # The leaders go to the next choice, and return.
    print(us.run("region", "maintain", "us", "--wait"))
    assert roles_by_region(us)["ap"] == ["metadata leader", "s1 leader"]
    assert site.attempt("region", "maintain", "ap", "--proxy", us.address).returncode == 1
    us.run("region", "maintain", "us", "--end")
    wait_until(lambda: roles_by_region(us).get("us") == ["metadata leader", "s1 leader"], "the leaders are back")
    writer.finish(site, [first, sa])

    def read(preference: Any) -> Any:
        return driver(site, first).shop.get_collection("orders", read_preference=preference).find_one(0, max_time_ms=3000)

    def fails(preference: Any) -> bool:
        try:
            return not read(preference)
        except pymongo.errors.OperationFailure as error:
            print(error)
            return True

    assert read(Secondary([{"region": "sa"}])) and read(Nearest([{"region": "mars"}, {"region": "us"}]))
    assert fails(Secondary([{"region": "mars"}])) and fails(Secondary([{"rack": "1"}]))
    sa.kill()
    assert fails(Nearest([{"region": "sa"}])), "only that replica may answer"
    assert read(Nearest([{"region": "sa"}, {}]))
    assert first.run("find", "shop.orders", '{"_id": 0}', "--read", "nearest", "--region", "sa,ap").strip() == '{"_id": 0}'
    assert ap.run("check")
