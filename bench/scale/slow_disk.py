"""Steers the slow disk of one process, and reads its counters (disk_shim.cc)."""
import collections
import ctypes
import mmap
from pathlib import Path

from compiled import disk_shim

# Terrane's names of threads, without the number that a member of a pool has.
APPLY = "apply"
WORKERS = "shard"
APPLY_HELPERS = "apply-help"
LOG_WRITER = "log-writer"
QUERY_READERS = "query-read"
KNOWN_THREADS = (APPLY, WORKERS, APPLY_HELPERS, QUERY_READERS)
OTHER_THREADS = "other"


class _ThreadKind(ctypes.Structure):
    _fields_ = [("name", ctypes.c_char * 16), ("seen", ctypes.c_int64), ("reads", ctypes.c_int64)]


class _SharedPage(ctypes.Structure):
    _fields_ = [("delay_us", ctypes.c_int64), ("reads", ctypes.c_int64), ("kinds", _ThreadKind * len(KNOWN_THREADS))]


class SlowDisk:
    def __init__(self, file: Path) -> None:
        with file.open("w+b") as opened:
            opened.truncate(mmap.PAGESIZE)
            self._page = _SharedPage.from_buffer(mmap.mmap(opened.fileno(), mmap.PAGESIZE))
        self._kinds = dict(zip(KNOWN_THREADS, self._page.kinds))
        for name, kind in self._kinds.items():
            kind.name = name.encode()
        self.environment = {"LD_PRELOAD": str(disk_shim()), "DISK_SHIM_FILE": str(file)}

    def slow_down(self, delay_ms: float) -> None:
        """Counts the reads from 0."""
        self._page.reads = 0
        for kind in self._kinds.values():
            kind.reads = 0
        self._page.delay_us = max(1, round(delay_ms * 1000))

    def speed_up(self) -> None:
        """The counters keep their values."""
        self._page.delay_us = 0

    def reads(self) -> int:
        return int(self._page.reads)

    def reads_by_thread(self) -> collections.Counter[str]:
        reads = collections.Counter({name: int(kind.reads) for name, kind in self._kinds.items()})
        reads[OTHER_THREADS] = self.reads() - reads.total()
        return +reads

    def has_seen(self, thread: str) -> bool:
        """Whether a thread has ever had this name. If not, its count of reads says nothing."""
        return bool(self._kinds[thread].seen)
