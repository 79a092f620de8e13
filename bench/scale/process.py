"""One server on a slow disk of its own, and what the kernel knows of it."""
import collections
import contextlib
import dataclasses
import os
import re
import signal
import subprocess
import time
from pathlib import Path

from lock_samples import LockSamples
from mongodb_servers import ServerError, dying_with_parent
from slow_disk import SlowDisk

ENDED_THREADS = "ended threads"
STOP_SECONDS = 120


def _number_in(text: str, name: str) -> int:
    return int(re.findall(rf"(?m)^{name}:\s*(\d+)", text)[0])


@dataclasses.dataclass(frozen=True)
class Usage:
    cpu_us: float  # also of threads that have ended
    cpu_by_thread: collections.Counter[str]  # microseconds, by names without their numbers
    written_bytes: int
    dirtied_bytes: int

    def threads_text(self, divisor: float) -> str:
        return ", ".join(f"{name} {us / divisor:.1f}" for name, us in self.cpu_by_thread.most_common(10) if us > self.cpu_us / 150)


class Process:
    def __init__(self, directory: Path, address: str, command: list[object], samples_locks: bool = False) -> None:
        self.directory, self.address = directory, address
        self.disk = SlowDisk(directory.with_suffix(".shim"))
        self.locks = LockSamples(directory.with_suffix(".locks")) if samples_locks else None
        self._environment = os.environ | self.disk.environment
        if self.locks:
            self._environment |= self.locks.environment | {"LD_PRELOAD": f"{self._environment['LD_PRELOAD']} {self.locks.library}"}
        self.more_flags: list[str] = []  # for the next start
        self._log = directory.with_suffix(".log")
        self._command = dying_with_parent(*command)
        self._written_by_earlier_runs = 0
        self.killed = False
        directory.mkdir()
        self._start()

    def _start(self) -> None:
        # In its own session, as a service runs: the kernel shares the cores among sessions first.
        with self._log.open("ab") as log:
            self._child = subprocess.Popen([*self._command, *self.more_flags], env=self._environment, stdin=subprocess.DEVNULL,
                                           stdout=log, stderr=log, start_new_session=True)
        self._proc = Path(f"/proc/{self._child.pid}")

    def kill(self) -> None:
        self.killed = True
        self._child.kill()
        self._child.wait()

    def restart(self) -> None:
        """Stops the server cleanly, and starts it with empty caches."""
        deadline = time.monotonic() + STOP_SECONDS
        with (self._proc / "io").open() as counters:  # only root could open it after the end
            self._child.send_signal(signal.SIGTERM)
            while not os.waitid(os.P_PID, self._child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                if time.monotonic() > deadline:
                    raise TimeoutError(f"{self.directory.name} has not ended {STOP_SECONDS} s after SIGTERM")
                time.sleep(0.05)
            self._written_by_earlier_runs += _number_in(counters.read(), "wchar")
        self._child.wait()
        self._start()

    def check_alive(self) -> None:
        if not self.killed and (code := self._child.poll()) is not None:
            raise ServerError(f"{self.directory.name} ended with code {code}: {self._log.read_text(errors='replace')[-1500:]}")

    def status(self, name: str) -> int:
        """A number of /proc/PID/status. Sizes are in KiB."""
        return self._number("status", name)

    def written_bytes(self) -> int:
        """To all files, since the first start. The servers write to sockets with calls that do not count here."""
        return self._written_by_earlier_runs + self._number("io", "wchar")

    def dirtied_bytes(self) -> int:
        """The whole pages, or groups of pages, that writes have touched since the last start."""
        return self._number("io", "write_bytes")

    def table_bytes(self) -> int:
        size = 0
        for folder, _, names in os.walk(self.directory):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    size += Path(folder, name).stat().st_size if name.endswith((".sst", ".wt")) else 0
        return size

    def cpu_us(self) -> float:
        self.check_alive()
        return time.clock_gettime(~self._child.pid << 3 | 2) * 1e6  # the clock of clock_getcpuclockid(3)

    def living_threads(self) -> dict[str, tuple[str, int]]:
        """Name and microseconds of CPU time, by id."""
        threads = {}
        for task in (self._proc / "task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                name = (task / "comm").read_text().strip().rstrip("-0123456789")
                threads[task.name] = name, int((task / "schedstat").read_text().split()[0]) // 1000
        return threads

    def _number(self, file: str, name: str) -> int:
        self.check_alive()
        return _number_in((self._proc / file).read_text(), name)


class Meter:
    """What a process has used since this object was made."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self._threads = process.living_threads()
        self._cpu_us = process.cpu_us()
        self._written_bytes = process.written_bytes()
        self._dirtied_bytes = process.dirtied_bytes()

    def read(self) -> Usage:
        cpu_us = self._process.cpu_us() - self._cpu_us
        by_thread: collections.Counter[str] = collections.Counter()
        for thread, (name, us) in self._process.living_threads().items():
            by_thread[name] += us - self._threads.get(thread, (name, 0))[1]
        by_thread[ENDED_THREADS] = round(cpu_us) - by_thread.total()
        return Usage(cpu_us, +by_thread, self._process.written_bytes() - self._written_bytes,
                     self._process.dirtied_bytes() - self._dirtied_bytes)
