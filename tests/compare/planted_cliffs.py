#!/usr/bin/python3 -B
"""Shows that one hunt of compare.py --cliffs finds all cliffs of planted/. Needs MongoDB 7.0 on the PATH, and a current build."""
import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from values import parse

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from planting import line_after, plant  # noqa: E402

HERE = Path(__file__).resolve().parent
PATCHES = sorted(HERE.glob("planted/cliff_*.patch"))


def plant_all(build: Path, directory: Path) -> None:
    together = directory / "all.patch"
    together.write_text("".join(patch.read_text() for patch in PATCHES))
    plant(together, build, ["bin/terrane-node"], directory, cache=directory)
    shutil.copy(build / "bin/terrane", directory)


def cliffs_found(terrane: Path, directory: Path, *arguments: str | Path) -> list[str]:
    saved = directory / "found.jsonl"
    if subprocess.run([HERE / "compare.py", "--terrane", terrane, "--cliffs", "--save", saved, *arguments]).returncode not in (0, 1):
        sys.exit("error: the hunt has failed")
    return [line for line in saved.read_text().splitlines() if parse(line)["verdict"] == "cliff"]


def is_found(patch: Path, cliffs: list[str], build: Path, directory: Path) -> bool:
    """A shrunk case with the planted operator must be a cliff with the patch, and none without it."""
    head = patch.read_text()
    print(f"== {patch.stem}: {line_after('cliff: ', head)}", flush=True)
    fitting = [line for line in cliffs if parse(line)["dimension"] == line_after("dimension: ", head)
               and re.search(line_after("operator: ", head), line)]
    (directory / "fitting.jsonl").write_text("".join(line + "\n" for line in fitting))
    return bool(fitting) and len(cliffs_found(build / "bin/terrane", directory, "--replay", directory / "fitting.jsonl")) < len(fitting)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory, such as build/release")
    parser.add_argument("--cases", type=int, default=5000, metavar="N", help="how many to generate (default 5000)")
    arguments = parser.parse_args()
    build = arguments.build.resolve()
    for needed in "build.ninja", "compile_commands.json", "bin/terrane", "bin/terrane-node":
        if not (build / needed).exists():
            parser.error(f"{arguments.build / needed} is missing; run ./dev build")
    if not shutil.which("mongod") or not shutil.which("mongos"):
        parser.error("mongod and mongos must be on the PATH")
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as name:
        directory = Path(name)
        plant_all(build, directory)
        cliffs = cliffs_found(directory / "terrane", directory, "--cases", str(arguments.cases))
        missed = [patch.stem for patch in PATCHES if not is_found(patch, cliffs, build, directory)]
    print(f"not found: {', '.join(missed)}" if missed else f"found: {', '.join(patch.stem for patch in PATCHES)}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
