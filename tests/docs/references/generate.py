#!/usr/bin/python3
"""Writes the pages of docs/reference that come from the code, or checks that they are current. ./dev docs runs it."""
import argparse
import difflib
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import commands_page
import errors_page
import metrics_page
import settings_page
from failure import CannotGenerate
from programs import Programs


def generate(source: Path, programs: Programs) -> dict[str, str]:
    """The text of each page, by its path in the repository."""
    with ThreadPoolExecutor() as pool:
        pages = {"commands": pool.submit(commands_page.write, programs),
                 "settings": pool.submit(settings_page.write, programs),
                 "metrics": pool.submit(metrics_page.write, source),
                 "errors": pool.submit(errors_page.write, source)}
        return {f"docs/reference/{name}.md": page.result() for name, page in pages.items()}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("source", type=Path, help="the root of the repository")
    parser.add_argument("programs", type=Path, help="the folder with terrane and its servers")
    parser.add_argument("--check", action="store_true", help="write nothing; print the differences, and fail if there are any")
    arguments = parser.parse_args()
    try:
        pages = generate(arguments.source, Programs(arguments.programs))
    except (CannotGenerate, OSError) as error:
        sys.exit(f"cannot generate the references: {error}")

    stale = []
    for name, text in pages.items():
        file = arguments.source / name
        present = file.read_text(encoding="utf-8") if file.exists() else ""
        if present == text:
            continue
        stale.append(name)
        if arguments.check:
            print(*difflib.unified_diff(present.split("\n"), text.split("\n"), name, "what the code says", n=1, lineterm=""), sep="\n")
        else:
            file.write_text(text, encoding="utf-8")
            print(f"wrote {name}")
    if not stale:
        print(f"{len(pages)} generated pages are current")
    elif arguments.check:
        print(f"\nStale: {', '.join(stale)}. Run ./dev docs and commit the result.\n"
              "To change a text, edit it in the code or in tests/docs/references, not in the page.")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
