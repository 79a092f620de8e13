#!/usr/bin/python3 -B
"""Builds programs with a planted mistake. Sources and build stay as they are.

It compiles patched copies of the files, and links them in front of the libraries of a current build.
"""
import argparse
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]
# The rest of a unit must not inline the correct code, which -fPIC forbids. With -fPIC, gcc also leaves out the precompiled
# headers, on which it could crash with another -O.
REPLACEABLE = ("-fPIC", "-O1")


class Unit(NamedTuple):
    """One run of the compiler in the build."""
    compiler: list[str]
    source: Path
    output: str

    def unites(self, file: Path) -> bool:
        return self.source.suffix == ".cxx" and f'"{file}"' in self.source.read_text()


def line_after(prefix: str, text: str) -> str:
    return next((line.removeprefix(prefix) for line in text.splitlines() if line.startswith(prefix)), "")


def patched_files(patch: Path) -> list[str]:
    return re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.MULTILINE)


def ninja_tool(build: Path, *arguments: str) -> str:
    return subprocess.run(["ninja", "-t", *arguments], cwd=build, check=True, stdout=subprocess.PIPE, text=True).stdout


def steps_of(program: str, build: Path) -> tuple[list[Unit], list[str]]:
    """The units that the program is made of, and the command that links it."""
    *commands, last = ninja_tool(build, "commands", program).splitlines()
    link = shlex.split(last.removeprefix(": && ").removesuffix(" && :"))
    inputs = set(link)
    for command in commands:
        if (archive := re.search(r" qc (\S+) (.*?) &&", command)) and archive[1] in inputs:
            inputs.update(archive[2].split())
    compiles = (re.fullmatch(r"(.*) -MD .* -o (\S+) -c (\S+)", command) for command in commands)
    return [Unit(shlex.split(found[1]), Path(found[3]), found[2]) for found in compiles if found and found[2] in inputs], link


def compile_once(unit: Unit, source: Path, output: Path, build: Path, *flags: str) -> str:
    if not output.exists():
        subprocess.run([*unit.compiler, "-g0", "-w", *flags, "-c", source, "-o", output], cwd=build, check=True)
    return str(output)


def plant(patch: Path, build: Path, programs: Iterable[str], directory: Path, cache: Path) -> None:
    """Puts the programs into the directory. They are named as in the build, such as bin/terrane-shard.

    `cache` is a folder for what all patches share. It must not outlive a change of the sources.
    """
    files = patched_files(patch)
    for file in files:
        (directory / file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / file, directory / file)
    subprocess.run(["git", "apply", patch], cwd=directory, check=True,
                   env={**os.environ, "GIT_CEILING_DIRECTORIES": str(directory.parent)})
    headers = [file.removeprefix("src/") for file in files if file.endswith(".h")]
    overlay = ("-iquote", str(directory / "src"))
    for program in programs:
        units, link = steps_of(program, build)
        patched, others = [], []
        for unit in units:
            name = unit.output.replace("/", "_")
            own = [file for file in files if unit.source == ROOT / file or unit.unites(ROOT / file)]
            patched += [compile_once(unit, directory / file, directory / f"{file}.o", build, *overlay) for file in own]
            if headers and any(f"/{header}\n" in ninja_tool(build, "deps", unit.output) for header in headers):
                others.append(compile_once(unit, unit.source, directory / name, build, *REPLACEABLE, *overlay))
            elif own and unit.source.suffix == ".cxx":
                others.append(compile_once(unit, unit.source, cache / name, build, *REPLACEABLE))
            elif not own:
                continue
            link = [argument for argument in link if argument != unit.output]
        link[link.index("-o") + 1] = str(directory / Path(program).name)
        subprocess.run([link[0], *patched, *others, *link[1:], "-Wl,--allow-multiple-definition", "-s"], cwd=build, check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in "patch", "build", "directory", "cache":
        parser.add_argument(name, type=lambda text: Path(text).resolve())
    parser.add_argument("programs", nargs="+")
    plant(**vars(parser.parse_args()))


if __name__ == "__main__":
    main()
