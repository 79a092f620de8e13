"""Compiles a patched copy of the sources, and links it in front of the libraries. Sources and build stay as they are."""
import json
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# Their files call each other, and the build has inlined these calls. So a patched file alone would have no effect.
WHOLE_LIBRARIES = ("search",)


def line_after(prefix: str, text: str) -> str:
    return next((line.removeprefix(prefix) for line in text.splitlines() if line.startswith(prefix)), "")


def compiler_of(source: Path, build: Path) -> list[str]:
    """The compiler with the flags of the file's library."""
    folder = f" -o src/{source.parts[1]}/CMakeFiles/{source.parts[1]}.dir/"
    command = next(entry["command"] for entry in json.loads((build / "compile_commands.json").read_text())
                   if folder in entry["command"] and entry["file"].endswith((".cc", "_cxx.cxx")))
    return shlex.split(command.partition(" -o ")[0])


def link_arguments(program: str, build: Path) -> list[str]:
    inputs, variables = re.findall(rf"^build {program}: \S+ ([^|\n]*).*\n((?:  .*\n)+)", (build / "build.ninja").read_text(), re.M)[0]
    flags = " ".join(line_after(f"  {name} = ", variables) for name in ("FLAGS", "LINK_FLAGS", "LINK_LIBRARIES"))
    return [argument for argument in shlex.split(f"{inputs} {flags}") if "--dependency-file" not in argument]


def plant(patch: Path, build: Path, programs: Iterable[str], directory: Path) -> None:
    """Puts the programs with the mistake into the directory. They are named as in the build, such as bin/terrane-shard."""
    source = Path(line_after("+++ b/", patch.read_text()))
    shutil.copytree(ROOT / source.parent, directory / source.parent, ignore=shutil.ignore_patterns("*.h"))
    subprocess.run(["git", "apply", patch], cwd=directory, check=True)
    files = sorted((directory / source.parent).glob("*.cc" if source.parts[1] in WHOLE_LIBRARIES else source.name))
    compiler, unit, planted = compiler_of(source, build), directory / "planted.cc", directory / "planted.o"
    unit.write_text("".join(f'#include "{file}"\n' for file in files))
    subprocess.run([*compiler, "-w", "-O0", "-g0", "-c", unit, "-o", planted], cwd=build, check=True)
    for program in programs:
        subprocess.run([compiler[0], planted, *link_arguments(program, build), "-Wl,--allow-multiple-definition", "-s",
                        "-o", directory / Path(program).name], cwd=build, check=True)
