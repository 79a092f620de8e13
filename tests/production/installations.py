"""Drivers on another machine reach the installations of the manual. Each machine is a network namespace."""
import re
import shutil
from typing import Any

import yaml

from containers import entry_point
from machines import probe
from network_of_test import Network
from site_of_test import SOURCE, Site, wait_until

MACHINES = ("db1", "db2", "db3")


def drivers_reach_the_installations(site: Site) -> None:
    network = Network(site, *MACHINES)
    container = network.start_program("db1", entry_point(site))
    assert network.insert_and_count("mongodb://db1:27017") == 1
    container.terminate()
    container.wait()

    manual = (SOURCE / "docs/operations/install.md").read_text().split("## Several machines")[1].split("\n## ")[0]
    settings, = re.findall(r"```toml\n(.*?)```", manual, re.S)
    nodes = []
    for machine in MACHINES:
        (site.work / f"{machine}.toml").write_text(settings.replace("/var/lib/terrane", f"{site.work}/{machine}"))
        nodes.append(network.start_service(machine, "serve", "--config", f"{site.work}/{machine}.toml"))
    founded = site.attempt(*re.findall(r"`terrane (init[^`]*)`", manual)[0].split(), before=network.on("db2"))
    assert "of 3 nodes" in founded.stdout, founded.stderr
    uri, = re.findall(r"`(mongodb://[^`]+)`", manual)
    assert network.insert_and_count(uri) == 1
    nodes[0].kill()
    assert network.insert_and_count(uri) == 2


def run_containers(site: Site, network: Network, commands: dict[str, list[str]], init: list[str]) -> None:
    """Does what an orchestrator would: starts all, founds, and later brings them back at other addresses, one without its volume."""
    def start(name: str) -> Any:
        return network.start_service(name, *(word.replace("/data", f"{site.work}/{name}") for word in commands[name]))

    def await_ready() -> None:
        wait_until(lambda: all(probe(f"{name}:7480", "/ready")[0] == 200 for name in commands), "all are ready")

    first, second, third = names = list(commands)
    containers = [start(name) for name in names]
    assert [probe(f"{first}:7480", path)[0] for path in ("/healthz", "/ready")] == [200, 503]
    founded = site.attempt(*init, before=network.on(first))
    assert "of 3 nodes" in founded.stdout, founded.stderr
    await_ready()
    assert network.insert_and_count(f"mongodb://{second}") == 1
    for container in containers:
        container.terminate()
        assert container.wait() == 0
    network.move({first: network.addresses[second], second: network.addresses[first], third: "10.9.0.99"})
    shutil.rmtree(site.work / first)
    for name in names:
        start(name)
    await_ready()
    assert network.insert_and_count(f"mongodb://{first}") == 2
    wait_until(lambda: site.attempt("status", "--proxy", f"{third}:7420").returncode == 0, "the cluster is healthy")
    assert site.run("node", "list", "--proxy", f"{third}:7420").count("metadata") == 3


def runs_the_commands_of_the_compose_file(site: Site) -> None:
    services = yaml.safe_load((SOURCE / "packaging/compose.yaml").read_text())["services"]
    init = services.pop("init")["command"]
    network = Network(site, *services)
    network.enter()
    run_containers(site, network, {name: [*service["command"], "--advertise", service["environment"]["TERRANE_ADVERTISE"]]
                                   for name, service in services.items()}, init)
    for name, service in services.items():
        network.shell(name, service["healthcheck"]["test"][-1].join(("bash -c '", "'")))


def runs_the_commands_of_the_stateful_set(site: Site) -> None:
    objects = {one["kind"]: one for one in yaml.safe_load_all((SOURCE / "packaging/kubernetes.yaml").read_text())}
    specification = objects["StatefulSet"]["spec"]
    container, = specification["template"]["spec"]["containers"]
    assert [container[kind]["httpGet"]["path"] for kind in ("livenessProbe", "readinessProbe")] == ["/healthz", "/ready"]
    pods = [f"terrane-{ordinal}" for ordinal in range(specification["replicas"])]
    network = Network(site, *pods)
    network.enter()
    run_containers(site, network, {pod: [word.replace("$(POD)", pod).replace("$(HOST)", f"host-of-{pod}") for word in container["args"]]
                                   for pod in pods}, ["init"])
