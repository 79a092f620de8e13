"""Three nodes with default settings under checked traffic, on machines that can fall sick. They know each other by DNS names."""
import contextlib
import itertools
import json
import os
import shutil
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pymongo

from checked_traffic import Traffic
from machines import BareMachines
from site_of_test import SOURCE, Site, wait_until

sys.path.append(str(SOURCE / "tests/support"))
from machine_faults import (Disk, NameServer, Preload, complaints, data_files, flipped_bit, frozen, log_files, lost_calls,  # noqa: E402
                            preload_environment)

COLD_DOCUMENTS, COLD_BYTES = 100, 40_000


def place_of(content: bytes, files: list[Path]) -> tuple[Path, int] | None:
    """Looks for two parts of the content, because the header of a sector may cut one."""
    for file in files:
        with contextlib.suppress(FileNotFoundError):
            data = file.read_bytes()
            if (offset := max(data.find(content[start:start + 16]) for start in (1000, 1100))) >= 0:
                return file, offset
    return None


class SickMachines(BareMachines):
    """Each method that takes `victims` is a fault, which lasts for a `with` block."""

    def __init__(self, site: Site, own_disks: bool, preloads: bool) -> None:
        super().__init__(site, 3)
        addresses = self.network.addresses
        self.name_server = NameServer(addresses["app"], {f"{name}.shop.test": addresses[name] for name in self.names})
        (site.work / "resolv.conf").write_text(self.name_server.resolv_conf)
        for name in addresses:
            self.network.shell(name, f"mount --bind {site.work}/resolv.conf /etc/resolv.conf")
        self.preloads = {name: Preload(site.work / f"{name}.faults") for name in self.names if preloads}
        self.disks = {name: Disk(site.work / name, 8 << 30, self.network.pids[name]) for name in self.names if own_disks}
        self.damaged: list[Callable[[], bool]] = []  # each tells whether its file is gone
        self.readers: list[threading.Thread] = []
        self.start(*self.names)
        self.run("init", "--deadline", "60s")
        wait_until(lambda: self.has_all_copies(1), "the cluster is founded")
        self.traffic = Traffic(f"mongodb://{','.join(self.names)}", pause=0.05)
        site.ends.callback(self.traffic.stopped.set)

    def address_of(self, name: str) -> str:
        return f"{name}.shop.test:7420"

    def start(self, *names: str) -> None:
        for name in names:
            variables = preload_environment(self.site.terrane, self.preloads[name].file) if self.preloads else {}
            self.serve(name, "--advertise", self.address_of(name), "--join", ",".join(map(self.address_of, self.names)), **variables)

    def start_ended(self) -> list[str]:
        """As systemd would. Returns the nodes that had ended by themselves."""
        ended = [name for name, process in self.processes.items() if process.poll() is not None]
        self.start(*ended)
        return ended

    def complaints(self, at: list[str]) -> list[str]:
        """Those of `terrane status`, or its error."""
        done = self.attempt("status", "--json", "--deadline", "5s", at=at)
        lines: list[str] = complaints(json.loads(done.stdout or "{}"))
        return lines if lines or done.returncode == 0 else [f"error: {' '.join((done.stderr or done.stdout).split())}"]

    def data_of(self, name: str) -> Path:
        return self.site.work / name / "s1/data"

    def add_documents(self, count: int) -> list[bytes]:
        contents = [os.urandom(COLD_BYTES) for _ in range(count)]
        self.traffic.orders.insert_many({"_id": number, "content": content} for number, content in enumerate(contents))
        return contents

    def add_cold_documents(self) -> list[bytes]:
        """They lie in data files, and in no cache."""
        contents = self.add_documents(COLD_DOCUMENTS)
        self.run("collection", "compact", "shop.orders")
        for name in self.names:
            wait_until(lambda: place_of(contents[-1], data_files(self.data_of(name))), f"{name} has written a data file")
        return contents

    @contextlib.contextmanager
    def reading(self, contents: list[bytes]) -> Iterator[None]:
        """The application reads one cold document after the other, from the leader and from followers, and then changes it."""
        orders, ended = self.traffic.orders, threading.Event()
        followers = orders.with_options(read_preference=pymongo.ReadPreference.SECONDARY_PREFERRED)

        def read() -> None:
            for number, content in enumerate(contents):
                for collection in (orders, followers, followers, followers):
                    found = self.traffic.ask(collection.find_one, number)
                    if found is not False and (found or {}).get("content") != content:
                        self.traffic.wrong.append(f"document {number} has another content")
                self.traffic.ask(orders.update_one, {"_id": number}, {"$set": {"read": True}})
                if ended.wait(0.4):
                    return

        thread = threading.Thread(target=read, daemon=True)
        thread.start()
        self.site.ends.callback(ended.set)
        self.readers.append(thread)
        try:
            yield
        finally:
            ended.set()

    @contextlib.contextmanager
    def preloaded(self, victims: list[str], field: str, value: int) -> Iterator[None]:
        with contextlib.ExitStack() as faults:
            contents = self.add_cold_documents() if field == "read_ms" else []
            for name in victims:
                faults.enter_context(self.preloads[name].fault(field, value))
            if contents:
                faults.enter_context(self.reading(contents))
            yield
        assert field == "clock_seconds" or any(self.preloads[name].has_delayed() for name in victims), "no call has met the fault"

    def flip(self, faults: contextlib.ExitStack, victims: list[str], contents: list[bytes], files: Callable[[Path], list[Path]]) -> None:
        """Each victim in another document."""
        for name, content in zip(victims, contents):
            place = place_of(content, files(self.data_of(name)))
            assert place, f"no file of {name} has the document"
            self.damaged.append(faults.enter_context(flipped_bit(*place)))

    @contextlib.contextmanager
    def damaged_data(self, victims: list[str]) -> Iterator[None]:
        contents = self.add_cold_documents()
        with contextlib.ExitStack() as faults:
            self.flip(faults, victims, contents, data_files)
            faults.enter_context(self.reading(contents))
            yield

    @contextlib.contextmanager
    def damaged_log(self, victims: list[str]) -> Iterator[None]:
        """A node reads its log when it starts, so the victims crash as well."""
        contents = self.add_documents(len(victims))
        for name in victims:
            wait_until(lambda: place_of(contents[-1], log_files(self.data_of(name))), f"{name} has stored the entry")
        self.traffic.orders.insert_one({})
        self.kill(*victims)
        with contextlib.ExitStack() as faults:
            self.flip(faults, victims, contents, log_files)
            self.start(*victims)
            yield
        if victims == self.names:
            self.put_data_back()

    def put_data_back(self) -> None:
        """What `terrane status` advises if all have set their data aside."""
        self.kill(*self.names)
        for aside in (path for name in self.names for path in self.data_of(name).glob("*.damaged")):
            shutil.rmtree(aside.with_suffix(""))
            aside.rename(aside.with_suffix(""))
        self.start(*self.names)

    @contextlib.contextmanager
    def frozen(self, victims: list[str]) -> Iterator[None]:
        with contextlib.ExitStack() as faults:
            for name in victims:
                faults.enter_context(frozen(self.processes[name].pid))
            yield

    @contextlib.contextmanager
    def silent_names(self, victims: list[str]) -> Iterator[None]:
        """The leader changes too, so that the nodes need new connections."""
        with contextlib.ExitStack() as faults:
            for name in victims:
                faults.enter_context(self.name_server.silent_for(self.network.addresses[name]))
            self.attempt("shard", "step-down", "s1")
            yield

    @contextlib.contextmanager
    def one_way(self, victims: list[str], outgoing: bool) -> Iterator[None]:
        """The victim cannot call the other nodes, or they cannot call it. If all are victims, each cannot call one neighbor."""
        if victims == self.names:
            links = list(zip(victims, victims[1:] + victims[:1]))
        else:
            links = [(victim, other) for victim in victims for other in self.names if other != victim]
        with self.lost_links([link if outgoing else link[::-1] for link in links]):
            yield

    def apart(self, victims: list[str]) -> contextlib.AbstractContextManager[None]:
        """Only the application reaches the victims."""
        return self.lost_links([link for link in itertools.permutations(self.names, 2) if set(link) & set(victims)])

    @contextlib.contextmanager
    def lost_links(self, links: Sequence[tuple[str, ...]]) -> Iterator[None]:
        lost: dict[str, list[str]] = {}
        for caller, called in links:
            lost.setdefault(caller, []).append(f"{self.network.addresses[called]}:7420")
        with contextlib.ExitStack() as faults:
            for caller, endpoints in lost.items():
                faults.enter_context(lost_calls(self.network.on(caller), endpoints))
            yield

    @contextlib.contextmanager
    def killed(self, victims: list[str]) -> Iterator[None]:
        self.kill(*victims)
        yield
        self.start(*victims)

    @contextlib.contextmanager
    def without_power(self, victims: list[str]) -> Iterator[None]:
        for name in victims:
            self.processes[name].send_signal(signal.SIGSTOP)
        for name in victims:
            self.disks[name].cut_power()
        with self.killed(victims):
            yield
            for name in victims:
                self.disks[name].unmount()
                self.disks[name].mount()
