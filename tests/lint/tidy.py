#!/usr/bin/env python3
"""Runs clang-tidy over C++ files: tidy.py BUILD_DIRECTORY HEADER_FILTER FILE...

clang-tidy spends most of its time in library headers, so source files with the same folder and flags share one
translation unit. The unit holds their text and does not #include them, because some checks look only at the main file.
"""
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path

CONFIG = Path(__file__).resolve().parents[2] / ".clang-tidy"
# At an #undef, readability-duplicate-include forgets the includes that it has seen.
SEPARATOR = "#undef TERRANE_LINT_NEXT_FILE"
COMMENT_OR_LITERAL = re.compile(r'''//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\])\'''', re.S)
USING_OR_ALIAS = re.compile(r"\busing\s+[\w:]*::(\w+)[^;]*;|\bnamespace\s+(\w+)\s*=[^;]*;")


@dataclass(frozen=True)
class Unit:
    files: list[Path]
    directory: str = ""
    command: tuple[str, ...] = ()  # without input and output


def can_share(file: Path) -> bool:
    """False if the file's macros could change later files, or if those could hide its unused using or alias declaration."""
    code = COMMENT_OR_LITERAL.sub(" ", file.read_text())
    if re.search(r"^\s*#\s*(define|undef|pragma)\b", code, re.M):
        return False
    unqualified = set(re.findall(r"(?<!::)(?<!->)(?<!\.)\b\w+", USING_OR_ALIAS.sub(" ", code)))
    return all((using or alias) in unqualified for using, alias in USING_OR_ALIAS.findall(code))


def plan(build: Path, files: list[Path]) -> list[Unit]:
    """Returns the units, largest first. A file without a compile command, such as a header, is a unit by itself."""
    sharing = set(filter(can_share, files))
    groups: dict[tuple[Path, str, tuple[str, ...]], set[Path]] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        file = Path(entry["directory"], entry["file"]).resolve()
        if file in sharing:
            words = shlex.split(entry["command"])
            command = tuple(words[:words.index("-o")])  # CMake ends each command with -o OUTPUT -c INPUT
            groups.setdefault((file.parent, entry["directory"], command), set()).add(file)
    units = [Unit(sorted(group), directory, command) for (_, directory, command), group in groups.items()]
    units += [Unit([file]) for file in sorted(set(files).difference(*groups.values()))]
    return sorted(units, key=lambda unit: -sum(file.stat().st_size for file in unit.files))


def tidy(build: Path, header_filter: str, file: Path) -> tuple[bool, str]:
    result = subprocess.run(["clang-tidy", "-p", str(build), "--quiet", f"--header-filter={header_filter}", str(file)],
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    return result.returncode == 0, re.sub(r"(?m)^\d+ .* generated\.\n", "", result.stdout)


def tidy_joined(header_filter: str, unit: Unit) -> tuple[bool, str]:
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
        arguments = [*unit.command, "-iquote", str(unit.files[0].parent), "-c", str(joined)]
        entry = {"directory": unit.directory, "file": str(joined), "arguments": arguments}
        Path(work, "compile_commands.json").write_text(json.dumps([entry]))
        passed, output = tidy(Path(work), header_filter, joined)
    return passed, re.sub(re.escape(str(joined)) + r":(\d+)", lambda match: places[int(match[1]) - 1], output)


def check(build: Path, header_filter: str, unit: Unit) -> bool:
    if len(unit.files) == 1:
        passed, output = tidy(build, header_filter, unit.files[0])
    else:
        passed, output = tidy_joined(header_filter, unit)
        # The compiler may object only because the files were joined: two of them define the same name, for example.
        if errors := re.findall(r"(?m)^.*error: .*\[clang-diagnostic-.*$", output):
            print(f"lint: splitting a unit of {len(unit.files)} files: {errors[0].replace('error: ', '')}", flush=True)
            blamed = [file for file in unit.files if any(error.startswith(f"{file}:") for error in errors)]
            others = [file for file in unit.files if file not in blamed]
            parts = [blamed, others] if blamed and others else [[file] for file in unit.files]
            return all([check(build, header_filter, replace(unit, files=part)) for part in parts])
    print(output, end="", flush=True)
    return passed


def main() -> int:
    build, header_filter = Path(sys.argv[1]), sys.argv[2]
    units = plan(build, [Path(name).resolve() for name in sys.argv[3:]])
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(lambda unit: check(build, header_filter, unit), units))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
