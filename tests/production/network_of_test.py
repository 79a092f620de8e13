"""Machines with names and addresses on one switch. Each is a network namespace."""
import concurrent.futures
import ctypes
import os
import socket
import subprocess
import sys

from site_of_test import Site, need_namespaces, wait_until


class Network:
    """It has no link to the namespace of the test, and ends with the processes that hold it. The machine "app" has the switch."""

    def __init__(self, site: Site, *machines: str) -> None:
        need_namespaces()
        self.site = site
        self.pids = {name: site.spawn(["unshare", "--net", "--mount", "sleep", "900"], "network.log").pid for name in ("app", *machines)}
        self.addresses = {name: f"10.9.0.{number}" for number, name in enumerate(self.pids, 1)}
        self._write_names()
        for name, pid in self.pids.items():
            wait_until(lambda: os.readlink(f"/proc/{pid}/exe").endswith("sleep"), "the namespaces exist")
            self.shell("app", "ip link add eth0 type bridge; ip link add apart up type bridge" if name == "app" else
                       f"ip link add {name} type veth peer name eth0 netns {pid}; ip link set {name} master eth0 up")
            self.shell(name, f"mount --bind {site.work}/hosts-{name} /etc/hosts; ip link set lo up;"
                       f"ip address add {self.addresses[name]}/24 dev eth0; ip link set eth0 up")
        # Otherwise the switch has the hardware address of one of its ports, and loses it with that port.
        self.shell("app", "ip link set eth0 address 02:00:00:00:00:01")

    def _write_names(self) -> None:
        for name in self.pids:
            # Debian gives a machine's own name a loopback address. The second name is as in a StatefulSet.
            hosts = [f"{'127.0.1.1' if other == name else address} {other}\n{address} {other}.terrane\n"
                     for other, address in self.addresses.items()]
            (self.site.work / f"hosts-{name}").write_text("".join(["127.0.0.1 localhost\n", *hosts]))

    def on(self, machine: str) -> tuple[str, ...]:
        return ("nsenter", "--net", "--mount", f"--target={self.pids[machine]}")

    def shell(self, machine: str, script: str) -> None:
        subprocess.run([*self.on(machine), "sh", "-ec", script], check=True)

    def enter(self) -> None:
        """This process continues on the machine "app". Call it before there are threads."""
        files = [os.open(f"/proc/{self.pids['app']}/ns/{kind}", os.O_RDONLY) for kind in ("net", "mnt")]
        for file in files:
            assert ctypes.CDLL(None, use_errno=True).setns(file, 0) == 0, os.strerror(ctypes.get_errno())
            os.close(file)

    def socket_on(self, machine: str, kind: socket.SocketKind) -> socket.socket:
        def make() -> socket.socket:
            with open(f"/proc/{self.pids[machine]}/ns/net", "rb") as file:
                assert ctypes.CDLL(None, use_errno=True).setns(file.fileno(), 0) == 0, os.strerror(ctypes.get_errno())
            return socket.socket(socket.AF_INET, kind)

        # Only this thread changes its namespace.
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            return thread.submit(make).result()

    def move(self, addresses: dict[str, str]) -> None:
        """The machines get these addresses, and their names follow."""
        for name, address in addresses.items():
            self.shell(name, f"ip address flush dev eth0; ip address add {address}/24 dev eth0")
        self.addresses |= addresses
        self._write_names()
        for name in self.pids:
            self.shell(name, "ip neighbour flush all")

    def set_apart(self, machines: list[str], apart: bool = True) -> None:
        """These machines then reach only each other. Nobody is told."""
        for name in machines:
            self.shell("app", f"ip link set {name} master {'apart' if apart else 'eth0'}")

    def start_service(self, machine: str, *words: str) -> "subprocess.Popen[bytes]":
        return self.start_program(machine, [str(self.site.terrane), *words])

    def start_program(self, machine: str, command: list[str], **variables: str) -> "subprocess.Popen[bytes]":
        """Returns when systemd would."""
        path = self.site.work / "notify"
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(str(path))
            manager.settimeout(60)
            process = self.site.spawn([*self.on(machine), *command], f"{machine}.log", NOTIFY_SOCKET=str(path), **variables)
            assert manager.recv(100) == b"READY=1"
        path.unlink()
        return process

    def insert_and_count(self, uri: str) -> int:
        program = f"import pymongo; c = pymongo.MongoClient('{uri}').shop.orders; c.insert_one({{}}); print(c.count_documents({{}}))"
        return int(subprocess.check_output([*self.on("app"), sys.executable, "-c", program]))
