"""What `terrane status`, the console, the alert rules and `terrane diagnose` tell about faults."""
import json
import re
import shutil
import signal
import subprocess
import tarfile
import time
from pathlib import Path
from typing import Any

from pymongo.errors import PyMongoError

from monitoring import ALERT_RULES, fetch, set_rules
from nodes_of_test import Node, Writer
from site_of_test import PASSWORD, Cluster, Site, free_address, wait_until


def read_archive(file: Path) -> dict[str, str]:
    with tarfile.open(file) as archive:
        return {member.name.removeprefix("diagnosis/"): content.read().decode()
                for member in archive if (content := archive.extractfile(member))}


def await_problem(node: Node, *parts: str) -> str:
    def find() -> str:
        return next((line for line in node.status().get("problems", []) if all(part in line for part in parts)), "")

    problem = wait_until(find, f"status has a problem with {parts}")
    print(problem)
    return problem


def leader_of(status: Any, shard: str, nodes: list[Node]) -> Node:
    address = next(one["endpoint"] for one in status["replicas"] if one["shard"] == shard and one["leader"])
    return next(node for node in nodes if node.address == address)


def console_text(site: Site, http: str) -> str:
    """Of a newly opened page, after its first calls have ended."""
    return subprocess.run([shutil.which("chromium") or "chromium", "--headless", "--no-sandbox", "--disable-gpu", "--no-proxy-server",
                           "--disable-background-networking", f"--user-data-dir={site.work}/chromium", "--virtual-time-budget=900",
                           "--dump-dom", f"http://{http}/"], capture_output=True, text=True, check=True).stdout


def check_slow_disk(site: Site, nodes: list[Node], http: dict[Node, str]) -> None:
    writer = Writer(site, nodes)
    status: Any = wait_until(nodes[0].status, "the cluster answers")
    slow = next(node for node in nodes if node is not leader_of(status, "s1", nodes))
    set_rules(slow.directory.with_suffix(".rules"), "sync log delay 400ms")
    await_problem(nodes[0], slow.address, "is slow", "Check")
    wait_until(lambda: any(re.search(r"^terrane_cluster_problems [1-9]", fetch(f"http://{one}/metrics"), re.M) for one in http.values()),
               "the metric counts it")
    set_rules(slow.directory.with_suffix(".rules"), "")
    writer.finish(site, nodes)
    nodes[0].await_voters(3)


def check_frozen_leader(nodes: list[Node]) -> None:
    frozen = leader_of(wait_until(nodes[0].status, "the cluster answers"), "", nodes)
    other = next(node for node in nodes if node is not frozen)
    frozen.freeze()
    await_problem(other, frozen.address, "It is missing in")
    status: Any = wait_until(other.status, "the cluster answers")
    silent_ms = next(one["silent_ms"] for one in status["nodes"] if one["address"] == frozen.address)
    assert ("retire" in str(status["problems"])) == (silent_ms >= 10_000), status["problems"]
    frozen.process.send_signal(signal.SIGCONT)
    other.await_voters(3)


def check_survivor(site: Site, survivor: Node, dead: list[Node]) -> None:
    began = time.monotonic()
    done = site.attempt("status", "--proxy", survivor.address, "--deadline", "2m")
    print(f"after {time.monotonic() - began:.1f} s:\n{done.stdout}")
    assert done.returncode == 1 and time.monotonic() - began < 60, done.stderr
    for part in ("has no majority", "terrane metadata recover", *(node.address for node in dead)):
        assert part in done.stdout, part
    status = json.loads(site.attempt("status", "--json", "--proxy", survivor.address).stdout)
    assert status["partial"] and [one["reachable"] for one in status["metadata"]].count(True) == 1
    own = [one for one in status["replicas"] if one["answers"]]
    assert own and all(one["endpoint"] == survivor.address and one["last"] > 0 and one["condition"]["version"] for one in own)

    file = survivor.ask("diagnose", f"{time.monotonic_ns()}.tar.gz")["file"]
    files = read_archive(site.work / file)
    assert "has no majority" in files["summary.txt"] and f"left out: the process at {dead[0].address}" in files["summary.txt"]
    assert "msg=serving" in files[f"processes/{survivor.address.replace(':', '_')}/log.txt"]


def status_names_faults_also_without_a_majority(site: Site) -> None:
    http: dict[Node, str] = {}
    for name in ("n1", "n2", "n3"):
        (site.work / f"{name}.rules").write_text("")
        address = free_address()
        join = ["--join", next(iter(http)).address] if http else []
        http[Node(site, name, "--http-listen", address, f"--test-disk-faults={site.work}/{name}.rules", *join).start()] = address
    survivor, *others = nodes = list(http)
    survivor.await_voters(3)
    views = wait_until(lambda: [one for one in survivor.status()["replicas"] if "condition" in one][5:], "all six replicas have reported")
    assert views[0]["condition"]["version"] in site.attempt("status", "--proxy", survivor.address).stdout

    check_slow_disk(site, nodes, http)
    check_frozen_leader(nodes)
    for node in others:
        node.kill()
    check_survivor(site, survivor, others)
    page = wait_until(lambda: (text := console_text(site, http[survivor])) and "has no majority" in text and text, "the console shows it")
    assert all(node.address in str(page) for node in nodes)
    # Now its proxy knows neither routes nor users.
    survivor.kill()
    survivor.launch()
    wait_until(lambda: "has no majority" in site.attempt("status", "--proxy", survivor.address).stdout, "the survivor answers again")


def diagnosis_has_no_documents_or_secrets(site: Site) -> None:
    planted = "Zebulon"
    cluster = Cluster(site)
    cluster.add_user(f"{planted}User", "readWrite:shop")
    cluster.restart_with("proxy", "--slow-request=1ms")
    cluster.run("collection", "create", "shop.orders", "--shard-key", '{"name": 1}')
    orders = cluster.mongo(f"{planted}User", appname=planted).shop.orders
    orders.insert_many([{"_id": f"{planted}{number}", "name": f"{planted}{number}", "same": planted} for number in range(2000)])
    list(orders.find({f"{planted}Field": planted}, comment=planted).sort(f"{planted}Sort"))
    try:
        orders.create_index([("name", 1)], unique=True)
        orders.insert_one({"name": f"{planted}1"})
        raise AssertionError("the key is not unique")
    except PyMongoError as error:
        assert planted in str(error)
    key = json.dumps({"name": f"{planted}5"})
    cluster.run("chunk", "split", "shop.orders", "--at", key)
    owner = cluster.ask("chunk", "list", "shop.orders")["chunks"][1]["chunk"]["shard"]
    cluster.run("settings", "set", "test.pause_at", "verifying")
    cluster.run("chunk", "move", "shop.orders", "--key", key, "--to", "s2" if owner == "s1" else "s1")
    cluster.run("backup", "create", f"{planted}Backups")
    # The places from which the archive is made do have the values.
    assert planted in cluster.log("p1") and planted.encode().hex() in json.dumps(cluster.status())

    wait_until(lambda: bool(cluster.status().get("documents")), "a heartbeat has counted the documents")
    site.refused("may not run", "diagnose", "refused.tar.gz", *cluster.login(f"{planted}User"))
    assert not (site.work / "refused.tar.gz").exists()
    print(site.run("diagnose", "report.tar.gz", *cluster.login("admin")))
    site.refused("exists", "diagnose", "report.tar.gz", *cluster.login("admin"))
    assert (site.work / "report.tar.gz").stat().st_mode & 0o777 == 0o600
    files = read_archive(site.work / "report.tar.gz")
    private_key = (site.work / "certs/node-localhost.key").read_text().splitlines()[1]
    for name, text in files.items():
        for secret in (planted, planted.encode().hex(), PASSWORD, private_key):
            assert secret.lower() not in text.lower(), f"{name} has {secret}: {text}"
    assert "left out" not in files["summary.txt"] and "test.pause_at=verifying" in files["settings.txt"]
    assert json.loads(files["moves.json"])["migrations"][0]["source"] == owner and json.loads(files["status.json"])["documents"] > 0
    for process in cluster.processes.values():
        folder = f"processes/{process['endpoint'].replace(':', '_')}"
        assert "terrane_build_info" in files[f"{folder}/metrics.txt"] and "tls-key=" in files[f"{folder}/settings.txt"]
        assert "msg=starting version=" in files[f"{folder}/log.txt"]
    assert "component=slow" in files[f"processes/{cluster.proxy.replace(':', '_')}/log.txt"]


# For each alert, a series with values that are just harmless, and with values that must raise it. It is read once a minute.
ALERTS = {
    "TerraneProcessDown": [("up", "1", "0")],
    "TerraneGroupHasNoLeader": [("terrane_raft_leader", "1", "0")],
    "TerraneMetadataServiceDown": [("up", "leads", "1")],
    "TerraneChunksUnavailable": [("terrane_cluster_unavailable_chunks", "0", "1")],
    "TerraneRequestsFail": [("terrane_proxy_failed_requests_total", "7", "7+1")],
    "TerraneDataLost": [("terrane_cluster_losses", "0", "1")],
    "TerraneDiskDamagesData": [("terrane_replica_recent_damage", "0", "1")],
    "TerraneNameServerFails": [("terrane_replica_name_server_fails", "0", "1")],
    "TerraneProofFailed": [("terrane_cluster_failed_proofs", "0", "1")],
    "TerraneHasProblems": [("terrane_cluster_problems", "0", "1")],
    "TerraneElectsOften": [("terrane_raft_term", "5+1", "5+2")],
    "TerraneReplicaSilent": [("terrane_raft_member_silence_seconds", "9", "11")],
    "TerraneReplicaLags": [("terrane_raft_member_lag_seconds", "14", "16")],
    "TerraneReplicaLacksData": [("terrane_replica_lacks_state", "0", "1")],
    "TerraneCopyWaits": [("terrane_replica_copy_waiting", "0", "1")],
    "TerraneFileDamaged": [("terrane_replica_damaged", "0", "1")],
    "TerraneDiskSlow": [("terrane_replica_sync_delay_seconds", "0.2", "0.4"), ("terrane_replica_store_wait_seconds", "0.9", "2")],
    "TerraneDiskHangs": [("terrane_replica_sync_delay_seconds", "9", "11"), ("terrane_replica_store_wait_seconds", "9", "11")],
    "TerraneDiskFills": [("terrane_replica_disk_free_bytes", "31", "29")],
    "TerraneDiskAlmostFull": [("terrane_replica_disk_free_bytes", "11", "9")],
    "TerraneClockWrong": [("terrane_clock_machine_seconds", "0+60", "3600+60"),
                          ("terrane_clock_suspect", "0", "1"), ("terrane_clock_offset_seconds", "0.5", "-2")],
    "TerraneBackupOld": [("terrane_cluster_backup_age_seconds", "90000", "100000")],
    "TerraneBackupStopped": [("terrane_cluster_backup_overdue", "0", "1")],
    "TerraneBackupDamaged": [("terrane_cluster_backup_damaged", "0", "1")],
    "TerraneCertificateExpires": [("terrane_certificate_expiry_timestamp_seconds", "1300000", "1200000")],
}


def alert_rules_fire_only_on_faults(site: Site) -> None:
    def case(alert: str, metric: str, value: str, fires: bool) -> dict[str, Any]:
        labels = '{job="terrane", instance="db1:7480", group="s1"}'
        series = {"terrane_replica_disk_size_bytes": "100+0", metric: value if "+" in value else f"{value}+0"}
        if value == "leads":  # the process answers, and has the metrics of a leader
            series |= {metric: "1+0", "terrane_cluster_problems": "0+0"}
        return {"name": f"{alert} at {value}", "interval": "1m",
                "input_series": [{"series": name + labels, "values": f"{values}x20"} for name, values in series.items()],
                "promql_expr_test": [{"expr": f'count(ALERTS{{alertname="{alert}", alertstate="firing"}})', "eval_time": "20m",
                                      "exp_samples": [{"labels": "{}", "value": 1}] if fires else []}]}

    assert set(re.findall(r"- alert: (\w+)", ALERT_RULES.read_text())) == set(ALERTS)
    cases = [case(alert, metric, value, value == bad) for alert, rows in ALERTS.items() for metric, good, bad in rows
             for value in (good, bad)]
    (site.work / "alerts.json").write_text(json.dumps({"rule_files": [str(ALERT_RULES)], "tests": cases}))
    subprocess.run(["promtool", "check", "rules", ALERT_RULES], check=True)
    subprocess.run(["promtool", "test", "rules", site.work / "alerts.json"], check=True)
