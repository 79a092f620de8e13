"""Lets the archive's libraries run with glibc 2.34, which RHEL 9 has. On Debian 12, only libstdc++ can be in the way."""
import re
import subprocess
from pathlib import Path

OLDEST = "GLIBC_2.34"
WITH_ARC4RANDOM = "GLIBC_2.36"
SUPPLEMENT = "libterrane-arc4random.so"


def version_needs(file: Path) -> dict[str, int]:
    """The versions of libc that an ELF file demands, each with the offset of its record (Elf64_Vernaux)."""
    text = subprocess.check_output(["readelf", "--wide", "--version-info", file], text=True, env={"LC_ALL": "C", "PATH": "/usr/bin"})
    section = re.search(r"^Version needs section.*\n.*Offset: (\w+).*((?:\n.+)+)", text, re.M)
    if section is None:
        return {}
    return {name: int(section[1], 16) + int(offset, 16) for offset, name in re.findall(r"(\w+): +Name: (GLIBC_[\d.]+)", section[2])}


def needed_glibc(files: list[Path]) -> str:
    """The oldest version with which all files load, such as "2.34"."""
    versions = {name.removeprefix("GLIBC_") for file in files for name in version_needs(file)}
    return max(versions, key=lambda version: [int(part) for part in version.split(".")])


def supply_arc4random(libstdcxx: Path) -> bool:
    """Lets the library take this function from a small one beside it. Does nothing if that would not be enough."""
    needs = version_needs(libstdcxx)
    if OLDEST not in needs or f"GLIBC_{needed_glibc([libstdcxx])}" != WITH_ARC4RANDOM:
        return False
    subprocess.run(["cc", "-shared", "-fPIC", "-O2", "-s", "-o", libstdcxx.with_name(SUPPLEMENT), Path(__file__).with_name("arc4random.c")],
                   check=True)
    # The loader checks each record, also one that no symbol uses, and patchelf removes none. So this one repeats an older one.
    content = bytearray(libstdcxx.read_bytes())
    for field in (0, 8):  # the hash and the name
        source, target = needs[OLDEST] + field, needs[WITH_ARC4RANDOM] + field
        content[target:target + 4] = content[source:source + 4]
    libstdcxx.write_bytes(content)
    subprocess.run(["patchelf", "--clear-symbol-version", "arc4random", libstdcxx], check=True)
    subprocess.run(["patchelf", "--add-needed", SUPPLEMENT, libstdcxx], check=True)
    return True
