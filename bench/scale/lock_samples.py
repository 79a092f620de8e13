"""Reads how much of the CPU time of one process is spent under its busiest mutex (lock_shim.cc)."""
import ctypes
import mmap
from pathlib import Path

from compiled import lock_shim


class _Mutex(ctypes.Structure):
    _fields_ = [("address", ctypes.c_uint64), ("samples", ctypes.c_int64)]


class _SharedPage(ctypes.Structure):
    _fields_ = [("samples", ctypes.c_int64), ("mutexes", _Mutex * 4096)]


class LockSamples:
    def __init__(self, file: Path) -> None:
        with file.open("w+b") as opened:
            opened.truncate(ctypes.sizeof(_SharedPage))
            self._page = _SharedPage.from_buffer(mmap.mmap(opened.fileno(), ctypes.sizeof(_SharedPage)))
        self.library = lock_shim()
        self.environment = {"LOCK_SHIM_FILE": str(file)}

    def begin(self) -> None:
        ctypes.memset(ctypes.addressof(self._page), 0, ctypes.sizeof(_SharedPage))

    def samples(self) -> int:
        return int(self._page.samples)

    def busiest_share(self) -> float:
        return int(max(mutex.samples for mutex in self._page.mutexes)) / max(1, self.samples())
