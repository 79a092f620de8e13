"""Drivers on another machine reach the installations of the manual. Each machine is a network namespace."""
import os
import re
import runpy
import socket
import subprocess
import sys

from site_of_test import SOURCE, Site, need_namespaces, wait_until

MACHINES = ("app", "db1", "db2", "db3")


class Network:
    """It has no link to the namespace of the test, and ends with the processes that hold it."""

    def __init__(self, site: Site) -> None:
        need_namespaces()
        self.site = site
        self.pids = {name: site.spawn(["unshare", "--net", "--mount", "sleep", "300"], "network.log").pid for name in MACHINES}
        for number, (name, pid) in enumerate(self.pids.items(), 1):
            wait_until(lambda: os.readlink(f"/proc/{pid}/exe").endswith("sleep"), "the namespaces exist")
            # Debian gives a machine's own name a loopback address.
            hosts = [f"{'127.0.1.1' if other == name else f'10.9.0.{n}'} {other}\n" for n, other in enumerate(MACHINES, 1)]
            (site.work / f"hosts-{name}").write_text("".join(["127.0.0.1 localhost\n", *hosts]))
            self.shell("app", "ip link add eth0 type bridge" if name == "app" else
                       f"ip link add {name} type veth peer name eth0 netns {pid}; ip link set {name} master eth0 up")
            self.shell(name, f"mount --bind {site.work}/hosts-{name} /etc/hosts; ip link set lo up;"
                       f"ip address add 10.9.0.{number}/24 dev eth0; ip link set eth0 up")

    def on(self, machine: str) -> tuple[str, ...]:
        return ("nsenter", "--net", "--mount", f"--target={self.pids[machine]}")

    def shell(self, machine: str, script: str) -> None:
        subprocess.run([*self.on(machine), "sh", "-ec", script], check=True)

    def start_service(self, machine: str, *words: str) -> "subprocess.Popen[bytes]":
        """Returns when systemd would."""
        path = self.site.work / "notify"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(path))
            manager.settimeout(60)
            process = self.site.spawn([*self.on(machine), str(self.site.terrane), *words], f"{machine}.log", NOTIFY_SOCKET=str(path))
            assert manager.recv(100) == b"READY=1"
        path.unlink()
        return process

    def insert_and_count(self, uri: str) -> int:
        program = f"import pymongo; c = pymongo.MongoClient('{uri}').shop.orders; c.insert_one({{}}); print(c.count_documents({{}}))"
        return int(subprocess.check_output([*self.on("app"), sys.executable, "-c", program]))


def drivers_reach_the_installations(site: Site) -> None:
    network = Network(site)
    command = runpy.run_path(str(SOURCE / "packaging/image.py"))["COMMAND"]
    container = network.start_service("db1", *(word.replace("/data", f"{site.work}/data") for word in command))
    assert network.insert_and_count("mongodb://db1:27017") == 1
    container.terminate()
    container.wait()

    manual = (SOURCE / "docs/operations/install.md").read_text().split("## Several machines")[1].split("\n## ")[0]
    settings, = re.findall(r"```toml\n(.*?)```", manual, re.S)
    nodes = []
    for machine in MACHINES[1:]:
        (site.work / f"{machine}.toml").write_text(settings.replace("/var/lib/terrane", f"{site.work}/{machine}"))
        nodes.append(network.start_service(machine, "serve", "--config", f"{site.work}/{machine}.toml"))
    founded = site.attempt(*re.findall(r"`terrane (init[^`]*)`", manual)[0].split(), before=network.on("db2"))
    assert "of 3 nodes" in founded.stdout, founded.stderr
    uri, = re.findall(r"`(mongodb://[^`]+)`", manual)
    assert network.insert_and_count(uri) == 1
    nodes[0].kill()
    assert network.insert_and_count(uri) == 2
