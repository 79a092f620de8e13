#!/usr/bin/python3 -B
"""Makes an archive of the programs with their own libraries: archive.py BUILD_DIRECTORY VERSION OUTPUT_DIRECTORY

It runs wherever it is unpacked. Of the system's libraries it needs only glibc and the libgcc_s that comes with it. An archive
that is made on Debian 12 needs glibc 2.34.
"""
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from older_glibc import needed_glibc, supply_arc4random

ROOT = Path(__file__).resolve().parents[1]
PROGRAMS = ("terrane", "terrane-meta", "terrane-mongod", "terrane-node", "terrane-proxy", "terrane-shard")
LIBSTDCXX = "libstdc++.so.6"  # the compiler's, which the build has copied
MARIADB_PLUGINS = "libmariadb3/plugin"  # beside libmariadb; MySQL 8 needs one to log in


def run(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def loaded_at_run_time() -> dict[str, Path]:
    """ldd does not know what the programs open with dlopen."""
    names = [name for source in ROOT.glob("src/**/*.cc") for name in re.findall(r'dlopen\("([^"]+)"', source.read_text())]
    # The name of ICU ends with its version.
    names = [name + run("pkg-config", "--modversion", "icu-i18n").split(".")[0] if name.endswith(".") else name for name in names]
    found = {name: Path(run("c++", f"-print-file-name={name}").strip()).resolve(strict=True) for name in names}
    plugins = (found["libmariadb.so.3"].parent / MARIADB_PLUGINS).glob("*.so")
    return found | {f"{MARIADB_PLUGINS}/{plugin.name}": plugin for plugin in plugins}


def libraries_of(programs: list[Path]) -> dict[str, Path]:
    """Those of Debian, by their names in lib/."""
    libraries = loaded_at_run_time()
    for name, path in re.findall(r"^\s+(\S+) => (\S+)", run("ldd", *programs, *libraries.values()), re.M):
        if not path.startswith("/"):
            sys.exit(f"archive: the library {name} is missing")
        libraries[name] = Path(path).resolve()
    of_the_system = {Path(line).name for line in run("dpkg-query", "--listfiles", "libc6", "libgcc-s1").splitlines()}
    return {name: path for name, path in libraries.items() if Path(name).name not in {*of_the_system, LIBSTDCXX}}


def add_licenses(libraries: list[Path], changes: str, folder: Path) -> None:
    owners = run("dpkg-query", "--search", *(f"*/{path.parent.name}/{path.name}" for path in libraries))
    # The first two are compiled into the programs.
    packages = sorted({"librocksdb-dev", "liblingua-stopwords-perl", *re.findall(r"^([^\s:]+):", owners, re.M)})
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")
    for package in packages:
        shutil.copy(f"/usr/share/doc/{package}/copyright", folder / package)
    shutil.copy("/usr/share/doc/libstdc++6/copyright", folder / "libstdc++")  # the license is the same in each release
    sources = run("dpkg-query", "--show", "--showformat=${Package}: ${source:Package} ${source:Version}\n", *packages)
    (folder / "README").write_text(f"libstdc++ is that of GCC {run('c++', '-dumpfullversion').strip()}. The other libraries are "
                                   f"Debian's builds of these source packages. {changes}\n\n{sources}")


def fill(build: Path, top: Path) -> None:
    programs = [build / "bin" / name for name in PROGRAMS]
    (top / "bin").mkdir(parents=True)
    for program in programs:
        run("strip", "-o", top / "bin" / program.name, program)
        # Unlike a RUNPATH, an RPATH also holds for the libraries of libraries.
        run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib", top / "bin" / program.name)
    libraries = libraries_of(programs)
    for name, path in libraries.items():
        (top / "lib" / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, top / "lib" / name)
    shutil.copy(build / "packaging" / LIBSTDCXX, top / "lib")
    is_changed = supply_arc4random(top / "lib" / LIBSTDCXX)
    changes = "libstdc++ takes arc4random from a library of Terrane; nothing else is changed." if is_changed else "They are unchanged."
    add_licenses(list(libraries.values()), changes, top / "licenses")
    print(f"archive: it needs glibc {needed_glibc([*top.glob('bin/*'), *top.glob('lib/**/*.so*')])} or newer")
    for name in ("README.md", "CONTRIBUTING.md", "LICENSE", "NOTICE"):
        shutil.copy(ROOT / name, top)
    shutil.copytree(ROOT / "docs", top / "docs")


def main(build: Path, version: str, output: Path) -> None:
    name = f"terrane-{version}-linux-{platform.machine()}"
    with tempfile.TemporaryDirectory() as work:
        fill(build, Path(work, name))
        run("tar", "-czf", output.resolve() / f"{name}.tar.gz", "--owner=0", "--group=0", "--mode=a+rX", "--sort=name", "-C", work, name)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3]))
