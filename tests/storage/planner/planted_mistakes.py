#!/usr/bin/python3 -B
"""Shows that the property test finds each mistake of planted/. Needs a current build of planner_test."""
import argparse
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "support"))
from planting import line_after, plant  # noqa: E402

PATCHES = {patch.stem: patch for patch in sorted(Path(__file__).resolve().parent.glob("planted/*.patch"))}
PROGRAM = "tests/bin/planner_test"
TEST = "--gtest_filter=PropertyTest.EveryPlanGivesTheAnswerOfAScan"


def is_found(patch: Path, build: Path, cache: Path) -> bool:
    """Some seed must fail with the mistake, and pass without it."""
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as name:
        plant(patch, build, [PROGRAM], Path(name), cache)
        output = subprocess.run([f"{name}/planner_test", TEST], capture_output=True, errors="replace").stdout
        seed = re.search(r"TERRANE_SEED=(\d+)", output)
    print(f"{patch.stem}: {line_after('mistake: ', patch.read_text())}: {seed[0] if seed else 'no seed'} fails", flush=True)
    if not seed:
        return False
    return subprocess.run([build / PROGRAM, TEST], env={**os.environ, "TERRANE_SEED": seed[1]}, capture_output=True).returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory, such as build/release")
    parser.add_argument("--only", nargs="+", choices=PATCHES, default=list(PATCHES))
    arguments = parser.parse_args()
    if not (arguments.build / PROGRAM).exists():
        parser.error(f"{arguments.build / PROGRAM} is missing; run ./dev build planner_test")
    with tempfile.TemporaryDirectory(prefix="terrane-planted-") as cache:
        missed = [name for name in arguments.only if not is_found(PATCHES[name], arguments.build.resolve(), Path(cache))]
    print(f"not found: {', '.join(missed)}" if missed else f"found: {', '.join(arguments.only)}")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
