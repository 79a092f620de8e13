"""Metrics with a real Prometheus, the list of running requests, the log of slow ones, and limits."""
import concurrent.futures
import json
import re
import ssl
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from pymongo.errors import OperationFailure

from rights import expect_code
from site_of_test import SOURCE, Cluster, Site, free_address, wait_until

ALERT_RULES = SOURCE / "packaging/prometheus-alerts.yml"


def fetch(url: str, context: ssl.SSLContext | None = None) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(url, timeout=30) as answer:
        return str(answer.read().decode())


def start_prometheus(site: Site, cluster: Cluster) -> str:
    certs = site.work / "certs"
    job = {"job_name": "terrane", "scheme": "https",
           "static_configs": [{"targets": [process["http_endpoint"] for process in cluster.processes.values()]}],
           "tls_config": {"ca_file": f"{certs}/ca.pem", "cert_file": f"{certs}/client-prometheus.pem",
                          "key_file": f"{certs}/client-prometheus.key"}}
    (site.work / "prometheus.yml").write_text(json.dumps({"global": {"scrape_interval": "1s"}, "scrape_configs": [job]}))
    address = free_address()
    site.spawn(["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", f"--web.listen-address={address}"],
               "prometheus.log")
    return address


def has_data(prometheus: str, query: str) -> bool:
    try:
        answer = json.loads(fetch(f"http://{prometheus}/api/v1/query?{urllib.parse.urlencode({'query': query})}"))
    except urllib.error.URLError as error:
        assert getattr(error, "code", 503) == 503, f"{query}: {error}"  # it is starting
        return False
    return any(series["value"][1] != "NaN" for series in answer["data"]["result"])


def prometheus_answers_the_dashboard(site: Site) -> None:
    cluster = Cluster(site, "--replicas", "3")
    site.run("certificates", "create", "certs", "--client", "prometheus")
    prometheus = start_prometheus(site, cluster)
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 1000)
    cluster.move("shop.orders")
    cluster.run("backup", "schedule", "saved", "--keep", "1h", "--wait")
    application = cluster.mongo("admin")

    dashboard = json.loads((SOURCE / "packaging/grafana-dashboard.json").read_text())
    queries = [target["expr"].replace("$__rate_interval", "1m") for panel in dashboard["panels"] for target in panel["targets"]]
    for query in queries:
        wait_until(lambda: application.shop.orders.find_one({"_id": 1}) and has_data(prometheus, query), f"{query} has data")
    print(f"{len(queries)} queries have data")
    for metric in set(re.findall(r"\bterrane_\w+", ALERT_RULES.read_text())):
        wait_until(lambda: has_data(prometheus, metric), f"{metric} of the alert rules exists")

    context = ssl.create_default_context(cafile=site.work / "certs/ca.pem")
    try:
        fetch(f"https://{cluster.processes['p1']['http_endpoint']}/metrics", context)
        raise AssertionError("the metrics need no certificate")
    except urllib.error.HTTPError as error:
        assert error.code == 403
    context.load_cert_chain(site.work / "certs/client-prometheus-with-key.pem")
    manual = (SOURCE / "docs/reference/metrics.md").read_text()
    for name, process in cluster.processes.items():
        page = fetch(f"https://{process['http_endpoint']}/metrics", context)
        checked = subprocess.run(["promtool", "check", "metrics"], input=page, capture_output=True, text=True, check=False)
        assert checked.returncode == 0, f"{name}: {checked.stdout}{checked.stderr}"
        for metric in re.findall(r"^# TYPE (\S+)", page, re.M):
            assert f"`{metric}`" in manual, f"docs/reference/metrics.md lacks {metric}"


def slow_cluster(site: Site, *proxy_flags: str) -> tuple[Cluster, Path]:
    """Returns the file with the rules for the disk of its only shard."""
    cluster = Cluster(site, "--shards", "1")
    rules = site.work / "disk-rules"
    rules.write_text("")
    cluster.restart_with("shard", f"--test-disk-faults={rules}")
    if proxy_flags:
        cluster.restart_with("proxy", *proxy_flags)
    wait_until(cluster.is_healthy, "the shard is back")
    cluster.add_user("app", "readWrite:shop")
    cluster.add_user("other", "read")
    cluster.run("collection", "create", "shop.orders", "--chunks", "1")
    return cluster, rules


def set_rules(file: Path, rules: str) -> None:
    file.with_suffix(".new").write_text(rules)
    file.with_suffix(".new").replace(file)


def running(cluster: Cluster, user: str, name: str) -> list[Any]:
    listed = json.loads(cluster.site.run("operations", "list", "--json", *cluster.login(user)))["operations"]
    return [operation for operation in listed if operation["name"] == name]


def lists_cancels_and_traces_requests(site: Site) -> None:
    cluster, rules = slow_cluster(site)
    cluster.fill("shop.orders", 50_000)
    set_rules(rules, "sync log delay 250ms")  # so a change of all documents takes at least 24 s
    threads = site.ends.enter_context(concurrent.futures.ThreadPoolExecutor())
    hostile = "<script>\u202e\x1b[2J\nlevel=error"

    update = threads.submit(site.attempt, "update", "shop.orders", json.dumps({hostile: {"$ne": "secret"}}), '{"$inc": {"n": 1}}',
                            "--multi", *cluster.login("app"))
    [operation] = wait_until(lambda: running(cluster, "admin", "UpdateMany"), "the update runs")
    assert (operation["user"], operation["collection"]) == ("app", "shop.orders") and "secret" not in operation["filter"]
    assert "\x1b" not in site.run("operations", "list", *cluster.login("app"))
    assert not running(cluster, "other", "UpdateMany")
    site.refused("no request", "operations", "cancel", operation["id"], *cluster.login("other"))
    for process in ("p1", "s1-a"):
        wait_until(lambda: f"request={operation['id']}" in cluster.log(process), f"the log of {process} has the request")
        assert all(line.startswith("time=") and "\x1b" not in line and "secret" not in line for line in cluster.log(process).splitlines())
    # The command may fall between two steps.
    wait_until(lambda: site.attempt("operations", "cancel", operation["id"], *cluster.login("admin")).returncode == 0, "it is cancelled")
    assert "an operator has cancelled the request" in update.result().stderr

    driver = cluster.mongo("app")
    many = threads.submit(driver.shop.orders.update_many, {"n": {"$gte": 0}}, {"$set": {"seen": True}})
    [current] = wait_until(lambda: list(driver.admin.command("currentOp", 1, ns="shop.orders")["inprog"]), "the driver's update runs")
    assert current["queryShape"] == '{"n": {"$gte": ?}}' and current["effectiveUsers"][0]["user"] == "app"
    driver.admin.command("killOp", 1, op=current["opid"])
    expect_code(11601, many.result)
    assert driver.shop.orders.count_documents({"seen": True}) < 50_000

    set_rules(rules, "")
    cluster.restart_with("proxy", "--max-request-time=500ms")
    site.ends.callback(set_rules, rules, "")
    set_rules(rules, "sync log stall")
    site.refused("max-request-time", "update", "shop.orders", '{"_id": 1}', '{"$inc": {"n": 1}}', *cluster.login("app"))


def stays_healthy_while_a_collection_is_created(site: Site) -> None:
    cluster, rules = slow_cluster(site)
    threads = site.ends.enter_context(concurrent.futures.ThreadPoolExecutor())
    site.ends.callback(set_rules, rules, "")
    set_rules(rules, "sync log stall")
    creation = threads.submit(cluster.run, "collection", "create", "shop.new", "--chunks", "1")
    reports = []

    def names_it() -> bool:
        reports.append(cluster.status())
        return "shop.new is not usable yet" in str(reports[-1])

    wait_until(names_it, "status names the collection")
    assert "shop.new" not in str(reports[-1].get("problems")), reports[-1]
    set_rules(rules, "")
    creation.result()


def answers_overload_by_name(site: Site) -> None:
    cluster, rules = slow_cluster(site, "--max-requests=3", "--max-requests-per-user=2", "--max-mongo-connections=12",
                                  "--default-deadline=2m")
    app, admin = cluster.mongo("app"), cluster.mongo("admin")
    threads = site.ends.enter_context(concurrent.futures.ThreadPoolExecutor())
    site.ends.callback(set_rules, rules, "")
    set_rules(rules, "sync log stall")
    writes = [threads.submit(app.shop.orders.insert_one, {}) for _ in range(2)]
    wait_until(lambda: len(running(cluster, "admin", "insert")) == 2, "two writes wait for the disk")
    site.refused("overloaded: user app has 2 running requests", "count", "shop.orders", "--deadline", "2s", *cluster.login("app"))
    writes.append(threads.submit(admin.shop.orders.insert_one, {}))
    wait_until(lambda: len(running(cluster, "admin", "insert")) == 3, "three writes wait for the disk")
    try:
        admin.shop.orders.find_one()
        raise AssertionError("the read was not refused")
    except OperationFailure as error:
        assert error.code == 462 and "(max-requests)" in str(error) and error.has_error_label("SystemOverloadedError")
    # Terrane's own client waits and tries again.
    patient = threads.submit(site.run, "insert", "shop.orders", "{}", "--deadline", "1m", *cluster.login("app"))
    set_rules(rules, "")
    for write in [*writes, patient]:
        write.result()
    assert app.shop.orders.count_documents({}) == 4

    try:
        for _ in range(12):
            cluster.mongo(serverSelectionTimeoutMS=2000).admin.command("ping")
        raise AssertionError("no connection was refused")
    except Exception as error:  # the driver's error depends on which of its connections is refused
        assert "max-mongo-connections" in str(error), error
    assert app.shop.orders.count_documents({}) == 4
