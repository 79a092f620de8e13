#!/usr/bin/python3 -B
"""Runs clang-tidy over C++ files.

clang-tidy spends most of its time in library headers, so source files with the same library and flags share one
translation unit. The unit holds their text and does not #include them, because some checks look only at the main file.
"""
import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

from inputs import hash_of, included_by

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.append(str(ROOT / "tests/build"))
from turns import TURNS, changes_of, turn_of  # noqa: E402

TIDY = "clang-tidy-22"
CONFIG = ROOT / ".clang-tidy"
RECORD_HEADER = "# The units that clang-tidy has passed: first file, and hash of all inputs. ./dev lint writes this file.\n"
# At an #undef, readability-duplicate-include forgets the includes that it has seen.
SEPARATOR = "#undef TERRANE_LINT_NEXT_FILE"
COMMENT_OR_LITERAL = re.compile(r'''//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])\'''', re.S)
USING_OR_ALIAS = re.compile(r"\busing\s+[\w:]*::(\w+)[^;]*;|\bnamespace\s+(\w+)\s*=[^;]*;")


@dataclass(frozen=True)
class Unit:
    files: list[Path]
    directory: str = ""
    command: tuple[str, ...] = ()  # without input and output

    @property
    def name(self) -> str:
        return os.path.relpath(self.files[0], ROOT)


def can_share(file: Path) -> bool:
    """False if the file's macros could change later files, or if those could hide its unused using or alias declaration."""
    code = COMMENT_OR_LITERAL.sub(" ", file.read_text())
    if re.search(r"^\s*#\s*(define|undef|pragma)\b", code, re.M):
        return False
    unqualified = set(re.findall(r"(?<!::)(?<!->)(?<!\.)\b\w+", USING_OR_ALIAS.sub(" ", code)))
    return all((using or alias) in unqualified for using, alias in USING_OR_ALIAS.findall(code))


def plan(build: Path, files: list[Path]) -> list[Unit]:
    """Returns the units, largest first. A file without a compile command, such as a header, is a unit by itself.

    It gets the command of a file in its folder. clang-tidy would take that of a file with a similar name, from any library.
    """
    sharing = {file: can_share(file) for file in files}
    groups: dict[tuple[str, str, tuple[str, ...]], set[Path]] = {}
    of_folder: dict[Path, tuple[str, tuple[str, ...]]] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = Path(entry["directory"], entry["file"]).resolve()
        words = shlex.split(entry["command"])
        command = tuple(words[:words.index("-o")])  # CMake ends each command with -o OUTPUT -c INPUT
        of_folder.setdefault(file.parent, (entry["directory"], command))
        if file in sharing:
            library = os.path.dirname(words[len(command) + 1].partition(".dir/")[0])
            groups.setdefault((library if sharing[file] else str(file), entry["directory"], command), set()).add(file)
    units = [Unit(sorted(group), directory, command) for (_, directory, command), group in groups.items()]
    units += [Unit([file], *of_folder.get(file.parent, ("", ()))) for file in sorted(set(files).difference(*groups.values()))]
    return sorted(units, key=lambda unit: -sum(file.stat().st_size for file in unit.files))


def due_units(units: list[Unit], changed: set[Path], turn: int) -> list[Unit]:
    """Those with a changed file or that include one themselves, and the others in turns. Changed checks concern all."""
    def is_due(unit: Unit) -> bool:
        own = {*unit.files, *(header for file in unit.files for header in included_by(ROOT, file) if header.suffix == ".h")}
        return bool(own & changed) or (zlib.crc32(unit.name.encode()) + turn) % TURNS == 0

    return units if CONFIG in changed else list(filter(is_due, units))


def with_precompiled(unit: Unit, headers: str | None) -> Unit:
    """clang refuses precompiled headers whose predefined macros differ, so the flags that define such macros go."""
    if not headers or "-std=c++23" not in unit.command:
        return unit
    flags = [word for word in unit.command if not re.fullmatch(r"-O.|-fPI[CE]|-pthread", word)]
    return replace(unit, command=(*flags, "-include-pch", headers))


def tidy(build: Path, options: list[str], file: Path) -> tuple[bool, str]:
    result = subprocess.run([TIDY, "-p", str(build), "--quiet", *options, str(file)],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    return result.returncode == 0, re.sub(r"(?m)^\d+ .* generated\.\n", "", result.stdout)


def tidy_as(unit: Unit, options: list[str], file: Path, *flags: str) -> tuple[bool, str]:
    """Checks the file with the command of the unit."""
    with tempfile.TemporaryDirectory() as work:
        entry = {"directory": unit.directory, "file": str(file), "arguments": [*unit.command, *flags, "-c", str(file)]}
        Path(work, "compile_commands.json").write_text(json.dumps([entry]))
        return tidy(Path(work), options, file)


def tidy_joined(options: list[str], unit: Unit) -> tuple[bool, str]:
    """Checks the files as one. The output names the real files and lines; clang-tidy would ignore #line."""
    lines, places = [], []
    for file in unit.files:
        for number, line in enumerate([*file.read_text().split("\n"), SEPARATOR], 1):
            lines.append(line + "\n")
            places.append(f"{file}:{number}")
    with tempfile.TemporaryDirectory() as work:
        joined = Path(work, "unit.cc")
        joined.write_text("".join(lines))
        shutil.copy(CONFIG, work)
        passed, output = tidy_as(unit, options, joined, *sorted({f"-iquote{file.parent}" for file in unit.files}))
    return passed, re.sub(re.escape(str(joined)) + r":(\d+)", lambda match: places[int(match[1]) - 1], output)


def check(build: Path, options: list[str], unit: Unit) -> bool:
    if not unit.command:
        passed, output = tidy(build, options, unit.files[0])
    elif len(unit.files) == 1:
        passed, output = tidy_as(unit, options, unit.files[0], *(["-xc++-header"] if unit.files[0].suffix == ".h" else []))
    else:
        passed, output = tidy_joined(options, unit)
        # The compiler may object only because the files were joined: two of them define the same name, for example.
        if errors := re.findall(r"(?m)^.*error: .*\[clang-diagnostic-(?!thread-safety).*$", output):
            print(f"lint: splitting a unit of {len(unit.files)} files: {errors[0].replace('error: ', '')}", flush=True)
            blamed = [file for file in unit.files if any(error.startswith(f"{file}:") for error in errors)]
            others = [file for file in unit.files if file not in blamed]
            parts = [blamed, others] if blamed and others else [[file] for file in unit.files]
            return all([check(build, options, replace(unit, files=part)) for part in parts])
    print(output, end="", flush=True)
    return passed


def checks_in_use() -> str:
    version = re.findall(r"version (\d+)", subprocess.check_output([TIDY, "--version"], text=True))
    return "".join([*version, CONFIG.read_text(), (HERE / "tidy.py").read_text(), (HERE / "own_code_plugin.cc").read_text()])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--plugin", help="own_code_plugin.cc, compiled")
    parser.add_argument("--precompiled", help="headers of libraries, compiled for C++23")
    parser.add_argument("--passed", type=Path, help="skip the units of this record, and write it anew")
    parser.add_argument("--turn", action="store_true", help="only the units that recent commits have changed, and a tenth of the others")
    parser.add_argument("build", type=Path)
    parser.add_argument("header_filter")
    parser.add_argument("files", type=Path, nargs="*")
    given = parser.parse_args()
    # By itself, clang would take the standard library of Debian's older GCC.
    libgcc = subprocess.check_output([os.environ.get("CXX", "c++"), "-print-libgcc-file-name"], text=True)
    options = [f"--header-filter={given.header_filter}", f"--extra-arg=--gcc-install-dir={os.path.dirname(libgcc)}"]
    if given.plugin:
        options += [f"--load={given.plugin}", "--checks=terrane-own-code"]
    os.environ.setdefault("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")  # syntax trees are quicker to walk in huge pages
    checks = checks_in_use() if given.passed else ""
    known = set(given.passed.read_text().splitlines(keepends=True)) if given.passed and given.passed.exists() else set()

    def line_if_passed(unit: Unit) -> str:
        line = f"{unit.name} {hash_of(ROOT, unit.files, unit.command, checks, given.header_filter)}\n"
        if line in known:
            return line
        start = time.monotonic()
        passed = check(given.build, options, with_precompiled(unit, given.precompiled))
        others = f" and {len(unit.files) - 1} more" if unit.files[1:] else ""
        print(f"lint: {'checked' if passed else 'failed'} {unit.name}{others} in {time.monotonic() - start:.0f} s\n", end="", flush=True)
        return line if passed else ""

    units = plan(given.build, [file.resolve() for file in given.files])
    if given.turn:
        due = due_units(units, {ROOT / name for files in changes_of("HEAD") for name in files}, turn_of("HEAD"))
        print(f"lint: {len(units) - len(due)} of {len(units)} units have not changed, and wait for their turn", flush=True)
        units = due
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        lines = list(pool.map(line_if_passed, units))
    if given.passed:
        given.passed.write_text(RECORD_HEADER + "".join(sorted(lines)))
        print(f"lint: {sum(line in known for line in lines)} of {len(lines)} units had passed clang-tidy with the same inputs")
    return 0 if all(lines) else 1


if __name__ == "__main__":
    sys.exit(main())
