#!/usr/bin/python3
"""Checks that each file also compiles alone: compile_each_file.py BUILD_DIRECTORY [FILE...]

The build compiles a folder as one unit, where a file can use what an earlier one has included. That breaks when the
earlier file changes or moves. The directory must be built already, for its precompiled headers.
"""
import json
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def commands_by_file(build: Path) -> dict[Path, str]:
    commands = {}
    for unit in json.loads((build / "compile_commands.json").read_text()):
        if Path(unit["file"]).parent.name != "Unity" or not (build / re.findall(r" -o (\S+)", unit["command"])[0]).exists():
            continue
        compiler = unit["command"].rpartition(" -o ")[0]
        for file in re.findall(r'^#include "(.*)"$', Path(unit["file"]).read_text(), re.M):
            commands[Path(file)] = compiler
    return commands


def main(build: Path, chosen: list[Path]) -> int:
    commands = commands_by_file(build)
    files = [file for file in commands if not chosen or file in chosen]

    def compiles(file: Path) -> bool:
        done = subprocess.run(["sh", "-c", commands[file] + ' -fsyntax-only -fmax-errors=3 "$0"', file], cwd=build,
                              stderr=subprocess.PIPE, text=True, check=False)
        if done.returncode:
            print(f"{file} does not compile alone:\n{done.stderr}", flush=True)
        return done.returncode == 0

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        passed = sum(pool.map(compiles, files))
    print(f"{passed} of {len(files)} files compile alone")
    return 0 if files and passed == len(files) else 1


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve(), [Path(file).resolve() for file in sys.argv[2:]]))
