#!/usr/bin/python3
"""Checks the manual: links and anchors lead somewhere, the index names every page, and nothing is missing that the tree has:
settings with their defaults, traps, libraries, packages.

usage: check_pages.py SOURCE PROGRAM...      the programs are asked for their --help
"""
import re
import subprocess
import sys
from pathlib import Path

SOURCE = Path(sys.argv[1]).resolve()
DOCS = SOURCE / "docs"
problems: list[str] = []


def anchors(page: Path) -> set[str]:
    """The anchors that GitHub gives to the headings of a page."""
    headings = re.findall(r"^#+ (.*)$", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def check_links(page: Path) -> None:
    text = re.sub(r"^```.*?^```", "", page.read_text(), flags=re.M | re.S)
    for target, anchor in re.findall(r"\]\(([^)#\s]*)(?:#([^)\s]*))?\)", text):
        if "://" in target:
            continue
        linked = (page.parent / target).resolve() if target else page
        if not linked.exists():
            problems.append(f"{page.name} links to {target}, which does not exist")
        elif anchor and anchor not in anchors(linked):
            problems.append(f"{page.name} links to {linked.name}#{anchor}, which has no such heading")


def sources() -> list[Path]:
    listed = subprocess.run(["git", "-C", SOURCE, "ls-files", "-z"], capture_output=True, text=True, check=False)
    if listed.returncode != 0:  # an unpacked archive
        return [path for top in ("src", "proto", "tests", "cmake") for path in (SOURCE / top).rglob("*") if path.is_file()]
    return [SOURCE / name for name in listed.stdout.split("\0") if name and not name.startswith("docs/")]


pages = sorted(DOCS.rglob("*.md"))
index = (DOCS / "README.md").read_text()
for page in [*pages, SOURCE / "README.md"]:
    check_links(page)
    if page.name != "README.md" and f"]({page.relative_to(DOCS)})" not in index:
        problems.append(f"docs/README.md does not name {page.name}")

traps = set(re.findall(r"^- \*\*(T\d\d)\*\*", (DOCS / "internals/traps.md").read_text(), re.M))
for path in sources():
    if path.suffix not in {".cc", ".h", ".py", ".sh", ".txt", ".cmake", ".proto", ".json", ""} or not path.is_file():
        continue
    text = path.read_text(errors="replace")
    name = path.relative_to(SOURCE)
    problems += [f"{name} names docs/{page}, which does not exist"
                 for page in set(re.findall(r"\bdocs/([\w/-]+\.md)", text)) if not (DOCS / page).exists()]
    problems += [f"{name} names trap {trap}, which docs/internals/traps.md does not have"
                 for trap in set(re.findall(r"\btrap (T\d\d)\b", text)) - traps]

architecture = (DOCS / "internals/architecture.md").read_text()
problems += [f"docs/internals/architecture.md does not name the library src/{folder.name}"
             for folder in sorted((SOURCE / "src").iterdir()) if folder.is_dir() and f"`{folder.name}`" not in architecture]

dependencies = (DOCS / "internals/dependencies.md").read_text()
for line in "".join(path.read_text() for path in (SOURCE / "packages").glob("*.txt")).splitlines():
    problems += [f"docs/internals/dependencies.md does not name the package {package.split(':')[0]}"
                 for package in line.split("#")[0].split()[:1] if package.split(":")[0] not in dependencies]

rows = [line for line in (DOCS / "reference/configuration.md").read_text().splitlines() if line.startswith("|")]
for program in sys.argv[2:]:
    help_text = subprocess.run([program, "--help"], capture_output=True, text=True, check=True).stdout
    settings = re.findall(r"^  (?:-\w,)?--([a-z][a-z-]+)(?:=(\S+(?: \S+)*))?", help_text, re.M)
    if not settings:
        problems.append(f"{program} --help lists no settings")
    for setting, default in settings:
        if setting in {"help", "version", "config"}:
            continue
        described = [row for row in rows if f"`{setting}`" in row.split("|")[1]]
        if not described:
            problems.append(f"docs/reference/configuration.md does not describe --{setting} of {Path(program).name}")
        elif default and f"`{default}`" not in described[0]:
            problems.append(f"docs/reference/configuration.md does not say that --{setting} is {default} by default")

print("\n".join(problems) or f"{len(pages)} pages are in order")
sys.exit(1 if problems else 0)
