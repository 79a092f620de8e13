#!/usr/bin/python3 -B
"""Shows that compare.py finds each mistake of planted/. Needs mongod and mongos on the PATH, and a build of the current sources.

It compiles a patched copy of one file and links it in front of the libraries. Sources and build stay as they are.
"""
import argparse
import json
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
PATCHES = {patch.stem: patch for patch in sorted(HERE.glob("planted/*.patch"))}
RELINKED = ("terrane-shard", "terrane-proxy")


def line_after(prefix: str, text: str) -> str:
    return next((line.removeprefix(prefix) for line in text.splitlines() if line.startswith(prefix)), "")


def compiler_of(source: Path, build: Path) -> list[str]:
    """The compiler with the flags of the file's library."""
    folder = f" -o src/{source.parts[1]}/CMakeFiles/{source.parts[1]}.dir/"
    command = next(entry["command"] for entry in json.loads((build / "compile_commands.json").read_text())
                   if folder in entry["command"] and entry["file"].endswith((".cc", "_cxx.cxx")))
    return shlex.split(command.partition(" -o ")[0])


def link_arguments(program: str, build: Path) -> list[str]:
    inputs, variables = re.findall(rf"^build bin/{program}: \S+ ([^|\n]*).*\n((?:  .*\n)+)", (build / "build.ninja").read_text(), re.M)[0]
    flags = " ".join(line_after(f"  {name} = ", variables) for name in ("FLAGS", "LINK_FLAGS", "LINK_LIBRARIES"))
    return [argument for argument in shlex.split(f"{inputs} {flags}") if "--dependency-file" not in argument]


def plant(patch: Path, build: Path, directory: Path) -> None:
    """Puts the programs with the mistake into the directory."""
    source = Path(line_after("+++ b/", patch.read_text()))
    (directory / source).parent.mkdir(parents=True)
    shutil.copy(HERE.parents[1] / source, directory / source)
    subprocess.run(["git", "apply", patch], cwd=directory, check=True)
    compiler, planted = compiler_of(source, build), directory / "planted.o"
    subprocess.run([*compiler, "-w", "-c", directory / source, "-o", planted], cwd=build, check=True)
    for program in RELINKED:
        subprocess.run([compiler[0], planted, *link_arguments(program, build), "-Wl,--allow-multiple-definition", "-s",
                        "-o", directory / program], cwd=build, check=True)
    for program in "terrane", "terrane-meta":
        shutil.copy(build / "bin" / program, directory)


def is_found(patch: Path, build: Path) -> bool:
    """The shrunk case must differ with the mistake, and not without it."""
    print(f"== {patch.stem}: {line_after('mistake: ', patch.read_text())}", flush=True)
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as name:
        directory, found = Path(name), Path(name) / "found.jsonl"
        plant(patch, build, directory)
        search = subprocess.run([HERE / "compare.py", "--terrane", directory / "terrane", "--commands", "20000", "--first",
                                 "--save", found, "--layouts", line_after("layout: ", patch.read_text())])
        if search.returncode != 1 or not found.exists():
            return False
        print("-- the same case without the mistake", flush=True)
        return subprocess.run([HERE / "compare.py", "--terrane", build / "bin/terrane", "--replay", found]).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory, such as build/release")
    parser.add_argument("--only", nargs="+", choices=PATCHES, default=list(PATCHES))
    arguments = parser.parse_args()
    for needed in "build.ninja", "compile_commands.json", "bin/terrane":
        if not (arguments.build / needed).exists():
            parser.error(f"{arguments.build / needed} is missing; run ./dev build")
    if not shutil.which("mongod") or not shutil.which("mongos"):
        parser.error("mongod and mongos must be on the PATH")
    missed = [name for name in arguments.only if not is_found(PATCHES[name], arguments.build.resolve())]
    print(f"not found: {', '.join(missed)}" if missed else f"found: {', '.join(arguments.only)}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
