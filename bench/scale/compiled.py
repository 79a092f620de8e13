"""Compiles the C++ files of this folder into build/scale, so that the bench needs no build of the project."""
import functools
import hashlib
import os
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
CACHE = HERE.parents[1] / "build" / "scale"


def _compile(sources: list[Path], flags: list[str]) -> Path:
    """The first source is the unit; the others are the headers that it includes."""
    digest = hashlib.sha256(repr(([source.read_bytes() for source in sources], flags)).encode()).hexdigest()
    result = CACHE / f"{sources[0].stem}-{digest[:12]}"
    if not result.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        unfinished = result.with_suffix(f".{os.getpid()}")
        subprocess.run(["g++", "-std=c++23", "-O2", "-Wall", "-Wextra", "-pthread", sources[0], "-o", unfinished, *flags], check=True)
        unfinished.rename(result)
    return result


@functools.cache
def disk_shim() -> Path:
    return _compile([HERE / "disk_shim.cc"], ["-shared", "-fPIC", "-ldl"])


@functools.cache
def lock_shim() -> Path:
    return _compile([HERE / "lock_shim.cc"], ["-shared", "-fPIC", "-ldl"])


@functools.cache
def load_program() -> Path:
    driver = subprocess.check_output(["pkg-config", "--cflags", "--libs", "libmongoc-1.0"], text=True)
    return _compile([HERE / "load.cc", HERE.parent / "mongodb" / "shop_client.h"], driver.replace("-I/", "-isystem/").split())
