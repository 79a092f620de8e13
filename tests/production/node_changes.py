"""Machines come, go and move, and the cluster does the rest."""
import concurrent.futures
import json
import os
import shutil
import signal
import time
from typing import Any

from machines import REPLACE_AFTER, Machines, probe
from network_of_test import Network
from nodes_of_test import Node, Writer, driver, three_nodes
from site_of_test import Site, free_address, wait_until


def grow(machines: Machines, nodes: int) -> None:
    with machines.step(f"3 nodes become {nodes}", shards=2, nodes=nodes):
        machines.start(*machines.names[3:nodes])
    wait_until(lambda: min((int(shard["statistics"]["chunks"]) for shard in machines.status().get("shards", [])), default=0) > 0,
               "the new shard has chunks")


def grow_repair_move_and_retire(site: Site) -> None:
    machines = Machines(site, 7)
    grow(machines, 7)
    with machines.step("one dies for good", shards=2):
        dead = machines.holders("s2")[0]
        machines.kill(dead)
    with machines.step("another loses its disk", shards=2):
        wiped = machines.holders("")[0]
        machines.kill(wiped)
        shutil.rmtree(site.work / wiped)
        machines.start(wiped)
    with machines.step("all restart at new addresses", shards=2, without_errors=False):
        names = list(machines.processes)
        machines.kill(*names)
        # Two nodes of different shards swap theirs.
        addresses = {name: f"10.9.0.{100 + number}" for number, name in enumerate(names)}
        addresses |= {names[0]: machines.network.addresses[names[-1]], names[-1]: machines.network.addresses[names[0]]}
        machines.network.move(addresses)
        machines.start(*names)
    with machines.step("the first three retire", shards=1, nodes=4):
        first = machines.names[:3]
        assert "retired: " in machines.attempt("node", "retire", *map(machines.address_of, first), "--wait", at=first[:1]).stdout
        assert [machines.processes.pop(name).wait() for name in first] == [0, 0, 0]
    machines.start("db1")
    assert machines.processes.pop("db1").wait() == 4 and "no longer belongs to the cluster" in (site.work / "db1.log").read_text()
    machines.finish()


def restore_copies_without_a_spare(site: Site) -> None:
    machines = Machines(site, 6)
    grow(machines, 6)
    with machines.step("one of six dies for good", shards=1):
        dead = machines.holders("")[0]
        machines.kill(dead)
        problem, = wait_until(lambda: [one for one in machines.status().get("problems", []) if "has been silent" in one], "it is missed")
        assert machines.status()["problems"][1:] == [] and "the metadata service and shard s1" in problem
        # There is no spare, so retiring the node now would cost a shard.
        assert ("terrane node " in problem or "terrane serve --join" in problem) and "To do that now" not in problem, problem
    chunks = json.loads(machines.run("chunk", "list", "--json"))["chunks"]
    assert {info["chunk"]["shard"] for info in chunks} == {"s2"}
    wait_until(lambda: list(site.work.glob("db*/s1")) == [site.work / dead / "s1"], "the survivors have removed their copies")
    wait_until(lambda: "terrane node retire" in str(machines.status().get("warnings")), "the status says what is left to do")
    machines.run("node", "retire", machines.address_of(dead), "--wait")
    assert not machines.status()["warnings"]
    machines.finish()


def outlast_flapping_and_a_split(site: Site) -> None:
    machines = Machines(site, 7)
    grow(machines, 7)

    def changes() -> list[str]:
        """A learner gets its vote from its group's leader or from the planner, whichever sees first that it has caught up."""
        return [text for text in machines.history() if "takes the lead" not in text and "gets a vote" not in text]

    def longest_silence(seen_from: list[str]) -> int:
        listed = json.loads(machines.attempt("node", "list", "--json", at=seen_from).stdout or "{}")
        return max((int(node["silent_ms"]) for node in listed.get("nodes", [])), default=0)

    before = changes()
    with machines.step("a node flaps", shards=2):
        flapping = machines.holders("s2")[0]
        # Together the outages last longer than the cluster waits.
        machines.run("settings", "set", "nodes.replace_after_seconds", "12")
        for _ in range(4):
            machines.processes[flapping].send_signal(signal.SIGSTOP)
            wait_until(lambda: longest_silence([machines.names[0]]) > 3500, "it is missed")
            machines.processes[flapping].send_signal(signal.SIGCONT)
            wait_until(lambda: machines.has_all_copies(2), "it is back")
        machines.run("settings", "set", "nodes.replace_after_seconds", str(REPLACE_AFTER))
    assert changes() == before

    # The metadata service and s1 keep their majorities on the side of the application, s2 on the other.
    with machines.step("the network splits in half", shards=2, without_errors=False):
        apart = [machines.holders("")[0], *machines.holders("s2")[:2]]
        near = [name for name in machines.names if name not in apart]
        machines.network.set_apart(apart)
        wait_until(lambda: longest_silence(near) > 2000 * REPLACE_AFTER, "the split has lasted")
        assert "more than a third" in machines.attempt("node", "plan", at=near).stdout
        machines.network.set_apart(apart, False)
    assert changes() == before

    with machines.step("a node is replaced", shards=2):
        replaced = machines.holders("")[0]
        machines.kill(replaced)
    wait_until(lambda: len(changes()) >= len(before) + 4, "the history has the last step")
    repaired = changes()
    assert len(repaired) == len(before) + 4, repaired[len(before):]  # each of its groups gains a node and loses one
    with machines.step("the replaced node returns", shards=2):
        machines.start(replaced)
        wait_until(lambda: not (site.work / replaced / "s1").exists(), "it has removed its copy")
    assert machines.node_at(replaced)["roles"] == [] and not (site.work / replaced / "metadata").exists()
    with machines.step("and it dies again", shards=2):
        machines.kill(replaced)
        wait_until(lambda: longest_silence(list(machines.processes)) > 1500 * REPLACE_AFTER, "it counts as lost")
    assert changes() == repaired
    machines.finish()


def empty_node_inherits_a_living_address(site: Site) -> None:
    machines = Machines(site, 6)
    grow(machines, 6)
    with machines.step("a node loses its disk, and gets the address of one that starts late", shards=2, without_errors=False):
        _, wiped, late = machines.holders("s2")
        number = machines.node_at(late)["number"]
        machines.kill(wiped, late)
        shutil.rmtree(site.work / wiped)
        machines.network.move({wiped: machines.network.addresses[late], late: "10.9.0.99"})
        machines.start(wiped)
        assert machines.processes.pop(wiped).wait() == 1 and "s2 has no majority" in (site.work / f"{wiped}.log").read_text()
        problems = str(machines.status()["problems"])
        assert "without a majority cannot be repaired" in problems and "replaces it" not in problems, problems
        machines.start(wiped, late)
    assert machines.node_at(late)["number"] == number
    machines.finish()


def restart_one_after_the_other(site: Site) -> None:
    machines = Machines(site, 3)
    for name in machines.names:
        with machines.step(f"{name} restarts", shards=1):
            assert "may stop now" in machines.run("node", "maintain", machines.address_of(name), "--for", "7d", "--wait")
            other = machines.address_of(machines.names[machines.names.index(name) - 1])
            refused = machines.attempt("node", "maintain", other)
            assert refused.returncode == 1 and "is under maintenance" in refused.stdout, refused.stdout + refused.stderr
            wait_until(lambda: not any(role["leader"] for role in machines.node_at(name)["roles"]), "it leads nothing")
            machines.processes[name].terminate()
            assert machines.processes[name].wait() == 0
            machines.start(name)
    assert all(int(node["hold_left_ms"]) == 0 for node in machines.status()["nodes"])
    assert "only 2 living nodes would stay" in machines.attempt("node", "retire", "1").stderr
    machines.finish()


def older_cluster_waits_for_the_operator(site: Site) -> None:
    older = "--test-feature-level=15"
    first = Node(site, "n1", older).start()
    nodes = [first, *(Node(site, name, "--join", first.address, older).start() for name in ("n2", "n3"))]
    first.await_voters(3)
    writer = Writer(site, nodes)
    for node in nodes:
        node.process.terminate()
        node.process.wait()
        node.flags.remove(older)
        node.start().await_voters(3)
    site.refused("terrane upgrade finish", "node", "list", "--proxy", first.address)
    wait_until(lambda: site.attempt("upgrade", "finish", "--proxy", first.address).returncode == 0, "the last node has reported")
    wait_until(lambda: len(first.status()["nodes"]) == 3, "all nodes have registered")
    spare = Node(site, "n4", "--join", first.address).start()
    first.run("settings", "set", "nodes.replace_after_seconds", "5")
    nodes.pop().kill()
    wait_until(lambda: "node 4 joins shard s1" in first.run("node", "plan"), "the dry run shows the repair")
    assert "is off" in first.run("node", "plan") and "joins" not in first.run("node", "history")
    assert "terrane node retire 3" in first.status()["problems"][0]
    first.run("settings", "set", "nodes.automatic", "on")
    first.await_voters(3)
    writer.finish(site, [*nodes, spare])


def single_node_moves_to_another_machine(site: Site) -> None:
    first = Node(site, "n1").start()
    site.refused("First start 1 more", "node", "retire", "1", "--proxy", first.address)
    site.refused("there is no node 2", "node", "maintain", "2", "--proxy", first.address)
    second = Node(site, "n2", "--join", first.address).start()
    writer = Writer(site, [first, second])
    writer.await_progress()
    assert "would retire node 1" in first.run("node", "retire", "1", "--dry-run") and "retires" not in first.run("node", "list")
    first.run("node", "retire", "1", "--wait")
    assert first.process.wait() == 0
    writer.await_progress()
    writer.finish(site, [second])
    second.kill()
    assert int(second.start().run("count", "shop.orders")) == writer.acknowledged


def stopping_node_ends_its_requests(site: Site) -> None:
    http = free_address()
    first = Node(site, "n1", "--stop-grace", "60s", "--http-listen", http).start()
    second = Node(site, "n2", "--join", first.address, "--shard", "s2").start()
    first.run("collection", "create", "shop.orders", "--chunks", "2")
    assert "s2" in first.run("chunk", "list", "shop.orders")
    orders = driver(site, first).shop.orders
    orders.insert_many({"_id": number} for number in range(20))
    assert probe(http, "/ready") == (200, "ready\n")
    second.freeze()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(orders.update_many, {}, {"$inc": {"n": 1}})  # no driver repeats this
        wait_until(lambda: running.done() or "update" in first.run("operations", "list", "--deadline", "1s"),
                   "the request waits for the other shard")
        assert not running.done(), running.result().raw_result
        first.process.terminate()
        wait_until(lambda: probe(http, "/ready") == (503, "this process is stopping\n"), "the node is not ready")
        until = time.monotonic() + 2.5  # longer than the last steps of a stop take
        wait_until(lambda: running.done() or time.monotonic() > until, "the request has had to wait")
        assert probe(http, "/healthz")[0] == 200
        second.process.send_signal(signal.SIGCONT)
        assert running.result().modified_count == 20
    assert first.process.wait() == 0


def leaders_spread_over_hosts(site: Site) -> None:
    """Three shards of separate processes, each with a replica on three hosts."""
    hosts = ["db1", "db2", "db3"]
    network = Network(site, *hosts)
    network.enter()

    def start(host: str, program: str, port: int, *words: str) -> Any:
        return site.spawn([*network.on(host), str(site.terrane.with_name(f"terrane-{program}")), "--dir", str(site.work / f"{host}-{port}"),
                           "--listen", f"{network.addresses[host]}:{port}", "--insecure", *words], f"{host}-{port}.log")

    metadata = ("--metadata", f"{network.addresses['app']}:7000")
    start("app", "meta", 7000, "--cluster", "shop")
    start("app", "proxy", 7420, *metadata)
    for port, shard in enumerate(("s1", "s2", "s3"), 7001):
        members = ",".join(f"{number}={network.addresses[host]}:{port}" for number, host in enumerate(hosts, 1))
        for number, host in enumerate(hosts, 1):
            start(host, "shard", port, "--name", shard, "--cluster", "shop", "--replica", str(number), "--members", members, *metadata)
    proxy = ("--proxy", f"{network.addresses['app']}:7420")

    def leading_hosts() -> list[str]:
        shards = json.loads(site.attempt("status", "--json", *proxy).stdout or "{}").get("shards", [])
        return [shard["leader_endpoint"].split(":")[0] for shard in shards if shard["leader_endpoint"]]

    wait_until(lambda: len(leading_hosts()) == 3, "each shard has a leader")
    site.run("settings", "set", "nodes.automatic", "off", *proxy)
    for shard in ("s1", "s2", "s3"):
        wait_until(lambda: site.attempt("shard", "step-down", shard, "--to", "1", *proxy).returncode == 0, "the first host leads")
    wait_until(lambda: leading_hosts() == 3 * [network.addresses["db1"]], "the first host leads all")
    site.run("settings", "set", "nodes.replace_after_seconds", "5", *proxy)
    site.run("settings", "set", "nodes.automatic", "on", *proxy)
    wait_until(lambda: len(set(leading_hosts())) == 3, "each host leads one shard")
    wait_until(lambda: site.run("node", "history", *proxy).count("takes the lead") == 2, "two steps have done it")


def maintenance_waits_for_a_new_disk(site: Site) -> None:
    """The node lacks few entries, but those are large."""
    first, _, third = three_nodes(site)
    first.run("collection", "create", "shop.orders")
    driver(site, first).shop.orders.insert_many({"_id": n, "pad": os.urandom(8000)} for n in range(6000))
    first.run("index", "create", "shop.orders", '{"pad": 1}')

    def applied() -> list[int]:
        return [int(one["applied"]) for one in first.status()["shards"][0]["statistics"]["replicas"]]

    def may_stop() -> bool:
        return site.attempt("node", "maintain", "2", "--dry-run", "--proxy", first.address).returncode == 0

    first.run("verify", "shop.orders")
    written = max(applied())
    first.run("check")
    third.lose_disk()
    third.start()
    wait_until(may_stop, "another node may stop")
    assert min(applied()) >= written, (applied(), written)
