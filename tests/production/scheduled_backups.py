"""The cluster backs itself up, other commands ask the running backup, and a backup that stops raises an alarm."""
import os
import signal
import time
from typing import Any

from archives import moment
from outside_servers import start_minio
from s3_setups import error, serve
from site_of_test import Cluster, Site, wait_until

IS_LONG = bool(os.environ.get("TERRANE_LONG"))
KILLS = 20 if IS_LONG else 2
OUTAGE_SECONDS = 3780 if IS_LONG else 0  # at least


def job_of(cluster: Cluster) -> Any:
    return cluster.ask("job", "show", "backup:1")


def await_round(cluster: Cluster) -> Any:
    """Returns the job, once a runner has finished another round."""
    before = int(job_of(cluster)["archive"]["archived_ms"])
    return wait_until(lambda: (job := job_of(cluster))["runner"] and int(job["archive"]["archived_ms"]) > before and job,
                      "a round has ended")


def warnings_of(cluster: Cluster) -> str:
    return "\n".join(warning for warning in cluster.status()["warnings"] if "backup" in warning)


def restored(cluster: Cluster, place: str, *options: str) -> int:
    cluster.run("restore", place, "--only", "shop.orders", "--as", "shop.restored", "--replace", *options)
    return int(cluster.run("count", "shop.restored"))


def outlasts_kills_and_its_store(site: Site) -> None:
    start_minio(site)
    is_down = False
    port = serve(site, lambda request, body: error(503, "SlowDown") if is_down else None,
                 site.environment["AWS_ENDPOINT_URL"].removeprefix("http://"))
    (site.work / "key").write_text(os.urandom(16).hex())
    site.environment |= {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}", "TERRANE_BACKUP_KEY_FILE": str(site.work / "key")}
    if not IS_LONG:
        site.environment["TERRANE_KEEP_CHANGES"] = "1s"  # in the place of an hour
    cluster = Cluster(site, "--shards", "1", "--replicas", "3", "--proxies", "3")
    cluster.run("collection", "create", "shop.orders")
    place = "s3://bucket/shop"
    cluster.run("backup", "schedule", place, "--keep", "24h", "--every", "500ms", "--encrypt", "--wait")
    written = 0

    def write(documents: int, orders: Any = None) -> None:
        nonlocal written
        orders = cluster.mongo("admin").shop.orders if orders is None else orders
        for _ in range(documents):
            orders.insert_one({})
        written += documents

    for _ in range(KILLS):
        runner = await_round(cluster)["runner"]
        name, = (name for name, process in cluster.processes.items() if runner == f"proxy {process['endpoint']}")
        cluster.run("cluster", "kill", name)
        cluster.run("cluster", "restart", name)
        write(10)
    await_round(cluster)
    assert not warnings_of(cluster)

    is_down = True
    end = time.monotonic() + OUTAGE_SECONDS
    write(1500)  # a shard removes at least 1,000 entries at a time
    middle_ms, middle = int(cluster.mongo("admin").admin.command("ping")["operationTime"].time) * 1000 + 999, written
    wait_until(lambda: f"backups have stopped: {place}" in warnings_of(cluster), "status warns")
    assert "SlowDown" in wait_until(lambda: (job := job_of(cluster))["is_failing"] and job, "the job tells why")["reason"]
    steady = cluster.mongo("admin").shop.orders
    while time.monotonic() < end:
        write(10, steady)
        time.sleep(1)
    # The followers must have kept the changes too.
    leader, = (one["endpoint"] for one in cluster.status()["replicas"] if one["shard"] == "s1" and one["leader"])
    cluster.run("cluster", "kill", next(name for name, process in cluster.processes.items() if process["endpoint"] == leader))
    write(10)
    is_down = False
    await_round(cluster)
    assert not warnings_of(cluster)
    cluster.run("backup", "create", place)
    assert len(cluster.ask("backup", "list", place)["bases"]) == 1, "the archive has a gap"
    assert restored(cluster, place, "--key-file", "key") == written
    assert restored(cluster, place, "--key-file", "key", "--to", moment(middle_ms)) == middle
    print(f"{KILLS} kills, {OUTAGE_SECONDS} s without the store, {written} writes, one base")


def is_steered_and_asked(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.orders")
    cluster.fill("shop.orders", 100)
    cluster.add_user("admin", "admin")
    site.environment["TERRANE_USER"] = "admin"
    cluster.add_user("saver", "backup")
    schedule = ("backup", "schedule", "--dir", "cluster")
    (site.work / "full/other").mkdir(parents=True)
    site.refused("--keep", *schedule, "saved")
    site.refused("longer than the pause", *schedule, "saved", "--keep", "1s")
    site.refused("saver", *schedule, "saved", "--keep", "1h", "--user", "saver")
    site.refused("holds no archive. Nothing is scheduled", *schedule, "full", "--keep", "1h")
    site.refused("lacks the setting backup-key-file", *schedule, "saved", "--keep", "1h", "--encrypt")
    assert not cluster.ask("job", "list")["jobs"]

    # No round would come by itself.
    print(cluster.run("backup", "schedule", "saved/", "--keep", "2h", "--every", "1h", "--verify-every", "300ms", "--wait"))
    cluster.run("insert", "shop.orders", "{}")
    assert cluster.ask("backup", "create", "./saved", "--user", "saver")["changes"] == 1
    assert restored(cluster, "saved") == 101
    assert cluster.ask("backup", "create", "saved", "--new-base")["base"] == 2
    site.refused("leave out --follow", "backup", "create", "saved", "--follow", "--dir", "cluster")

    wait_until(lambda: "verified" in job_of(cluster)["progress"], "the archive is verified")
    assert not warnings_of(cluster)
    damaged = max((site.work / "saved/base-2").glob("documents-*"), key=lambda file: file.stat().st_size)
    damaged.write_bytes(damaged.read_bytes()[::-1])
    wait_until(lambda: "is damaged" in warnings_of(cluster), "status warns")
    assert damaged.name in job_of(cluster)["reason"]
    wait_until(lambda: job_of(cluster)["archive"]["content"]["base"] == 3, "a sound base follows")
    options = job_of(cluster)["archive"]["schedule"]
    site.refused("keeps its earlier options", *schedule, "saved", "--encrypt")
    assert job_of(cluster)["archive"]["schedule"] == options
    cluster.run("backup", "schedule", "saved", "--keep", "1s", "--every", "200ms")
    wait_until(lambda: not damaged.exists() and not warnings_of(cluster), "the damaged base is pruned")

    assert cluster.ask("job", "pause", "backup:1")["state"] == "PAUSED"
    site.run("backup", "prune", "saved", "--keep", "0")
    cluster.run("job", "resume", "backup:1")
    await_round(cluster)
    assert cluster.ask("job", "cancel", "backup:1")["state"] == "UNDONE" and not cluster.ask("job", "list")["jobs"]


def removal_of_a_shard_makes_no_silent_gap(site: Site) -> None:
    cluster = Cluster(site, "--shards", "3", secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.orders", "--chunks", "3")
    cluster.run("backup", "schedule", "saved", "--keep", "2h", "--every", "1h", "--wait")
    cluster.run("job", "pause", "backup:1")
    cluster.fill("shop.orders", 100)
    assert cluster.ask("shard", "move", "s3", "--to", "s1", "--reversible", "0s", "--wait")["state"] == "DONE"
    site.refused("would get a gap", "shard", "remove", "s3", "--dir", "cluster")
    cluster.run("job", "resume", "backup:1")
    await_round(cluster)
    cluster.run("shard", "remove", "s3")

    # The removal asks for the round, which would otherwise come in an hour.
    cluster.run("shard", "add")
    cluster.run("shard", "move", "s2", "--to", "s4", "--reversible", "0s", "--wait")
    site.run("shard", "remove", "s2", "--proxy", cluster.proxy)
    cluster.run("backup", "create", "saved")
    assert len(cluster.ask("backup", "list", "saved")["bases"]) == 1 and not warnings_of(cluster)
    cluster.run("cluster", "stop")
    cluster.run("cluster", "start")

    cluster.run("job", "pause", "backup:1")
    cluster.run("cluster", "kill", "s4-a")
    wait_until(lambda: site.attempt("shard", "remove", "s4", "--dead", "--lose-chunks", "1", "--dir", "cluster").returncode == 0,
               "s4 is gone")
    cluster.run("job", "resume", "backup:1")
    wait_until(lambda: "has a gap from" in warnings_of(cluster), "status tells of the gap")


def command_that_follows_is_a_job(site: Site) -> None:
    cluster = Cluster(site, "--shards", "1", secured=False)
    cluster.run("collection", "create", "shop.orders")

    def follow() -> Any:
        process = site.spawn([str(site.terrane), "backup", "create", "saved", "--follow", "1h", "--dir", "cluster"], "follow.log")
        wait_until(lambda: any(f"process {process.pid} " in job["runner"] and job["done"] for job in cluster.ask("job", "list")["jobs"]),
                   "the command is a job")
        return process

    follower = follow()
    cluster.run("insert", "shop.orders", "{}")
    assert cluster.ask("backup", "create", "saved")["changes"] == 1 and follower.poll() is None
    site.refused("End that command first", "backup", "schedule", "saved", "--keep", "1h", "--dir", "cluster")
    site.refused("End that command first", "job", "cancel", "backup:1", "--dir", "cluster")
    follower.send_signal(signal.SIGINT)
    assert follower.wait() == 0 and not cluster.ask("job", "list")["jobs"]

    follower = follow()
    follower.kill()
    cluster.run("insert", "shop.orders", "{}")
    assert cluster.ask("backup", "create", "saved")["changes"] == 1
    assert job_of(cluster)["reason"] == "its command does not answer"
    cluster.run("job", "cancel", "backup:1")
    assert not cluster.ask("job", "list")["jobs"] and "old, in" in cluster.run("status")
