"""Markdown as GitHub shows it."""
import re
from collections.abc import Iterable, Sequence

# Objects up to four levels deep.
JSON = r"\{(?:[^{}]|\{(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\})*\}"
# What a plain text has that reads better as code.
CODE = re.compile(rf"""( `[^`]+` | '{JSON}' | {JSON} | "\$\*\*"
                       | (?<![\w-])--[a-z](?:[\w-]*\w)?                # an option
                       | \$\w+ | \b_id\b(?:\.\w+)*                     # an operator or a field
                       | \b[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+\b             # a variable or a constant
                      )""", re.X)


def code(text: str) -> str:
    return f"`{text}`" if text else ""


def prose(text: str) -> str:
    """Turns a help text or a comment into Markdown."""
    parts = CODE.split(text)
    return "".join(code(part.strip("`")) if index % 2 else re.sub(r"([\\*<$~]|\b_|_\b)", r"\\\1", part)
                   for index, part in enumerate(parts))


def sentence(text: str) -> str:
    return text if not text or text.endswith(".") else text + "."


def link(text: str, heading: str) -> str:
    """A link to a heading of the same page."""
    anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
    return f"[{text}](#{anchor})"


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    def line(cells: Sequence[str]) -> str:
        return "|" + "".join(f" {cell} |" if cell else " |" for cell in (cell.replace("|", r"\|") for cell in cells))

    return "\n".join([line(header), "|" + "---|" * len(header), *map(line, rows)])


def block(lines: Iterable[str]) -> str:
    return "\n".join(["```sh", *lines, "```"])


def page(title: str, idea: str, origin: str, parts: Iterable[str]) -> str:
    note = f"This page is generated from {origin}. Do not edit it: change the code, then run `./dev docs`."
    return "\n\n".join(part for part in [f"# {title}", idea, note, *parts] if part) + "\n"
