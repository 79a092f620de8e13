#!/usr/bin/python3 -B
"""Shows that compare.py finds each mistake of planted/. Needs mongod and mongos on the PATH, and a build of the current sources."""
import argparse
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from planting import line_after, plant  # noqa: E402

HERE = Path(__file__).resolve().parent
PATCHES = {patch.stem: patch for patch in sorted(HERE.glob("planted/*.patch")) if line_after("mistake: ", patch.read_text())}
RELINKED = ("bin/terrane-shard", "bin/terrane-proxy")


def is_found(patch: Path, build: Path, cache: Path) -> bool:
    """The shrunk case must differ with the mistake, and not without it."""
    print(f"== {patch.stem}: {line_after('mistake: ', patch.read_text())}", flush=True)
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as name:
        directory, found = Path(name), Path(name) / "found.jsonl"
        plant(patch, build, RELINKED, directory, cache)
        for program in "terrane", "terrane-meta":
            shutil.copy(build / "bin" / program, directory)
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
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as cache:
        missed = [name for name in arguments.only if not is_found(PATCHES[name], arguments.build.resolve(), Path(cache))]
    print(f"not found: {', '.join(missed)}" if missed else f"found: {', '.join(arguments.only)}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
