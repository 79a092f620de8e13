"""Faults of a machine that runs a real server: disk, clock, process, name server and link.

The fault table (tests/production/faults.py) and the soak use them. Each lasts for a `with` block. `on` is a command that runs
another one on the machine, such as nsenter. Disks, name servers and links need root, and namespaces of the test's own.
"""
import contextlib
import ctypes
import fcntl
import ipaddress
import mmap
import os
import shutil
import signal
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

FOREVER_MS = 10**9
HOUR = 3600
STATUS_SECONDS = 30  # within which `terrane status` must name a fault
# What the line of `terrane status` says about each kind of fault, besides the machine.
SAYS = {
    "sync": r"the disk of .* (hangs|is slow)",
    "read": r"the disk of .* of its data",
    "damage": r"damage|whole copy|checksum|does not vote|learner",
    "clock": r"the clock of",
    "names": r"DNS|name server|resolve|look(s|ed)? ?up",
    "link": r"hear|reach|silent|answer|one way",
    "absent": r"silent|answer|reach|heard",
}


def complaints(status: dict[str, Any]) -> list[str]:
    """Of `terrane status --json`."""
    return [*status.get("problems", []), *(f"warning: {line}" for line in status.get("warnings", []))]


def _run(*words: object) -> None:
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, words))}: {done.stderr.strip()}")


def preload_environment(terrane: Path, file: Path) -> dict[str, str]:
    """For a process that shall obey the `Preload` of this file. The library lies beside `terrane`."""
    library = terrane.resolve().with_name("libfault_preload.so")
    if not library.exists():
        raise FileNotFoundError(f"{library} is missing: ./dev build fault_preload")
    return {"LD_PRELOAD": str(library), "TERRANE_FAULT_FILE": str(file)}


class Preload:
    """The test's side of fault_preload.c. Make it before the process starts."""
    FIELDS = ["sync_ms", "read_ms", "clock_seconds", "delayed_calls"]

    def __init__(self, file: Path) -> None:
        self.file = file
        file.write_bytes(bytes(8 * len(self.FIELDS)))
        with file.open("r+b") as opened:
            self._values = (ctypes.c_int64 * len(self.FIELDS)).from_buffer(mmap.mmap(opened.fileno(), 0))

    @contextlib.contextmanager
    def fault(self, field: str, value: int) -> Iterator[None]:
        self._values[self.FIELDS.index("delayed_calls")] = 0
        self._values[self.FIELDS.index(field)] = value
        try:
            yield
        finally:
            self._values[self.FIELDS.index(field)] = 0

    def has_delayed(self) -> bool:
        """Whether a call has met the latest fault of the disk."""
        return bool(self._values[self.FIELDS.index("delayed_calls")])


@contextlib.contextmanager
def frozen(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def flipped_bit(path: Path, offset: int) -> Iterator[Callable[[], bool]]:
    """Yields a function that tells whether the server has removed the file, or set it aside.

    Afterwards the bit is right again, also if the file was renamed, unless the server has overwritten that place.
    """
    def is_gone() -> bool:
        try:
            return not os.path.samestat(path.stat(), identity)
        except FileNotFoundError:
            return True

    with path.open("r+b", buffering=0) as file:
        identity = os.fstat(file.fileno())
        right = os.pread(file.fileno(), 64, offset)
        wrong = bytes([right[0] ^ 1]) + right[1:]
        os.pwrite(file.fileno(), wrong[:1], offset)
        try:
            yield is_gone
        finally:
            if os.pread(file.fileno(), len(wrong), offset) == wrong:
                os.pwrite(file.fileno(), right[:1], offset)


def data_files(directory: Path) -> list[Path]:
    """Of the replica of a shard. `directory` is its data/."""
    return sorted(directory.glob("store/db-*/*.sst"))


def log_files(directory: Path) -> list[Path]:
    """Of a replica of a shard or of the metadata service, oldest first."""
    return sorted([*directory.glob("raft/log/segment-*"), *directory.glob("log/segment-*")])


def use_own_mounts() -> None:
    """Later mounts are seen only by this process and its children, and end with them. Call it before there are threads."""
    clone_newns = 0x20000
    if ctypes.CDLL(None, use_errno=True).unshare(clone_newns) != 0:
        raise OSError(ctypes.get_errno(), "a mount namespace needs root")
    _run("mount", "--make-rprivate", "/")


class Disk:
    """An ext4 file system on a loop device, in the place of a directory, whose files it takes over.

    It is mounted in the mount namespace of the process `holder`, and `files` leads there from any other.
    """

    def __init__(self, directory: Path, size: int, holder: int | None = None) -> None:
        self.directory, self.image = directory, directory.with_name(f"{directory.name}.ext4")
        self.files = Path(f"/proc/{holder}/root{directory}") if holder else directory
        self._on = ["nsenter", "--mount", f"--target={holder}"] if holder else []
        directory.mkdir(exist_ok=True)
        with self.image.open("wb") as image:
            image.truncate(size)
        _run("mkfs.ext4", "-q", "-b", 4096, "-m", 0, "-N", 20000, "-E", "lazy_journal_init=1", "-d", directory, self.image)
        shutil.rmtree(directory)
        directory.mkdir()
        self.mount()
        (self.files / "lost+found").rmdir()

    def mount(self) -> None:
        """After a power cut, this replays the journal."""
        _run(*self._on, "mount", "-o", "loop,noinit_itable", self.image, self.directory)

    def unmount(self) -> None:
        """Waits for short visitors, such as a command that reads a file."""
        end = time.monotonic() + 10
        while time.monotonic() < end:
            with contextlib.suppress(RuntimeError):
                return _run(*self._on, "umount", self.directory)
            time.sleep(0.1)
        _run(*self._on, "umount", self.directory)

    def remove(self) -> None:
        """Gives the files back to the directory."""
        copy = self.image.with_suffix(".copy")
        _run("cp", "--archive", f"{self.files}/.", copy)
        self.unmount()
        copy.replace(self.directory)
        self.image.unlink()

    def cut_power(self) -> None:
        """Nothing more reaches the device: neither dirty pages nor the journal. Freeze the server first, or it sees errors."""
        shutdown, without_log_flush = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
        directory = os.open(self.files, os.O_RDONLY)
        try:
            fcntl.ioctl(directory, shutdown, struct.pack("I", without_log_flush))
        finally:
            os.close(directory)


@contextlib.contextmanager
def lost_calls(on: Sequence[str], endpoints: Iterable[str]) -> Iterator[None]:
    """The machine's packets to these ports vanish, as in a firewall. Connections that the other side opens still work.

    The endpoints are address:port, in the /24 network of the machine's eth0.
    """
    def ip(verb: str, commands: list[str]) -> None:
        _run(*on, "sh", "-ec", ";".join(f"ip {command.format(verb)}" for command in commands))

    pairs = [endpoint.split(":") for endpoint in endpoints]
    void = ipaddress.ip_network(f"{pairs[0][0]}/24", strict=False)[-2]  # a gateway that does not exist
    commands = [f"neighbour {{}} {void} lladdr 02:00:00:00:00:fe dev eth0", f"route {{}} default via {void} table 9",
                *(f"rule {{}} to {address} ipproto tcp dport {port} table 9" for address, port in pairs)]
    ip("add", commands)
    try:
        yield
    finally:
        ip("delete", commands[::-1])


class NameServer:
    """Answers questions for the IPv4 addresses of some names, on port 53 of `address`."""

    def __init__(self, address: str, names: dict[str, str]) -> None:
        self.resolv_conf = f"nameserver {address}\n"
        self._names = names
        self._ignored: set[str] = set()
        self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((address, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    @contextlib.contextmanager
    def silent_for(self, client: str) -> Iterator[None]:
        self._ignored.add(client)
        try:
            yield
        finally:
            self._ignored.remove(client)

    def _serve(self) -> None:
        while True:
            query, client = self._socket.recvfrom(4096)
            if client[0] not in self._ignored:
                self._socket.sendto(self._answer(query), client)

    def _answer(self, query: bytes) -> bytes:
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1:end + 1 + length].decode().lower())
            end += 1 + length
        address = self._names.get(".".join(labels))
        record = b""
        if address and query[end + 1:end + 3] == b"\0\1":  # type A
            record = struct.pack(">HHHIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(address)
        flags = 0x8580 if address else 0x8583  # no such name
        return query[:2] + struct.pack(">5H", flags, 1, bool(record), 0, 0) + query[12:end + 5] + record
