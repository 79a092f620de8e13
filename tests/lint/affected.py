#!/usr/bin/env python3
"""Prints those FILEs for which clang-tidy may say something else than at COMMIT: affected.py COMMIT FILE...

These are the changed files, and all that include one, directly or not. A file that a folder's CMakeLists.txt may compile
in another way counts as changed. All files are printed if the checks have changed, or if the history lacks the commit.
Run it in the root of the checkout.
"""
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path

CONCERN_ALL = (".clang-tidy", "tests/lint/tidy.py", "tests/lint/exempt.txt", "packages.txt", "CMakePresets.json", "cmake/")
INCLUDE = re.compile(r'^\s*(?:#\s*include|import(?:\s+public)?)\s*["<]([^">]+)[">]', re.M)


def git(*arguments: str) -> list[str]:
    return subprocess.run(["git", *arguments], check=True, capture_output=True, text=True).stdout.splitlines()


def includers_by_name(sources: list[str]) -> dict[str, set[str]]:
    """The names have no folder, so two headers with one name count as one. A generated header has the name of its proto."""
    includers = defaultdict(set)
    for source in sources:
        for name in INCLUDE.findall(Path(source).read_text(errors="replace")):
            includers[re.sub(r"(\.grpc)?\.pb\.h$", ".proto", Path(name).name)].add(source)
    return includers


def affected(commit: str, files: list[str]) -> list[str]:
    try:
        changed = set(git("diff", "--name-only", "--no-renames", commit, "--") + git("ls-files", "--others", "--exclude-standard"))
    except subprocess.CalledProcessError:
        return files
    if any(path.startswith(CONCERN_ALL) for path in changed):
        return files
    known = git("ls-files", "--cached", "--others", "--exclude-standard", "*.cc", "*.h", "*.inc", "*.proto")
    sources = [path for path in known if Path(path).is_file()]
    folders = tuple(path.removesuffix("CMakeLists.txt") for path in changed if path.endswith("CMakeLists.txt"))
    changed.update(source for source in sources if source.startswith(folders))
    includers = includers_by_name(sources)
    waiting = list(changed)
    while waiting:
        new = includers[Path(waiting.pop()).name] - changed
        changed |= new
        waiting += new
    return [file for file in files if file in changed]


if __name__ == "__main__":
    sys.stdout.writelines(f"{file}\n" for file in affected(sys.argv[1], sys.argv[2:]))
