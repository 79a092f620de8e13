#!/usr/bin/python3
"""Checks the manual: links and anchors lead somewhere, the index names every page, and nothing is missing that the tree has:
traps, libraries, packages. The pages for users stay short, and pages name no commits.

usage: check_pages.py SOURCE
"""
import re
import subprocess
import sys
from pathlib import Path

SOURCE = Path(sys.argv[1]).resolve()
DOCS = SOURCE / "docs"
MOST_WORDS = 25_000  # in docs/guide and docs/operations together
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


def named_commits(text: str) -> list[str]:
    """Ids and digests look like hashes too. So a hash counts if the text calls it a commit or a release, or if git knows it."""
    commits = set(re.findall(r"\b(?:[Cc]ommit|[Rr]elease)s? `?([0-9a-f]{7,40})\b", text))
    if candidates := re.findall(r"\b[0-9a-f]{7,40}\b", text):
        known = subprocess.run(["git", "-C", SOURCE, "cat-file", "--batch-check=%(objecttype)"], input="\n".join(candidates) + "\n",
                               capture_output=True, text=True, check=False)  # no answers in an unpacked archive
        commits |= {candidate for candidate, kind in zip(candidates, known.stdout.splitlines()) if kind == "commit"}
    return sorted(commits)


def check_commits(page: Path) -> None:
    if page == DOCS / "internals/data-layout.md":
        return
    problems.extend(f"{page.relative_to(SOURCE)} names the commit {commit}. Only docs/internals/data-layout.md names commits"
                    for commit in named_commits(page.read_text()))


def sources() -> list[Path]:
    listed = subprocess.run(["git", "-C", SOURCE, "ls-files", "-z"], capture_output=True, text=True, check=False)
    if listed.returncode != 0:  # an unpacked archive
        return [path for top in ("src", "proto", "tests", "cmake") for path in (SOURCE / top).rglob("*") if path.is_file()]
    return [SOURCE / name for name in listed.stdout.split("\0") if name and not name.startswith("docs/")]


pages = sorted(DOCS.rglob("*.md"))
index = (DOCS / "README.md").read_text()
for page in [*pages, *sorted(SOURCE.glob("*.md"))]:
    check_links(page)
    check_commits(page)
    if page in pages and page.name != "README.md" and f"]({page.relative_to(DOCS)})" not in index:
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

code_map = (DOCS / "internals/code-map.md").read_text()
libraries = sorted(path.parent.relative_to(SOURCE / "src") for path in (SOURCE / "src").glob("*/**/CMakeLists.txt"))
problems += [f"docs/internals/code-map.md does not name the library src/{folder}" for folder in libraries if f"`{folder}`" not in code_map]

dependencies = (DOCS / "internals/dependencies.md").read_text()
for line in "".join(path.read_text() for path in (SOURCE / "packages").glob("*.txt")).splitlines():
    problems += [f"docs/internals/dependencies.md does not name the package {package.split(':')[0]}"
                 for package in line.split("#")[0].split()[:1] if package.split(":")[0] not in dependencies]

words = sum(len(page.read_text().split()) for folder in ("guide", "operations") for page in (DOCS / folder).rglob("*.md"))
if words > MOST_WORDS:
    problems.append(f"docs/guide and docs/operations have {words} words, and may have {MOST_WORDS}. Move details to docs/reference")

print("\n".join(problems) or f"{len(pages)} pages are in order")
sys.exit(1 if problems else 0)
