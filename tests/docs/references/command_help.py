"""Reads the help of `terrane` (src/tools/help_text.cc) and of `terrane-mongod`."""
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from failure import match_whole
from programs import Programs

Row = tuple[str, str]  # what a user types, and what it means

INDENTED = r"(?:  [^\n]*\n)+"
HEAD = r"(?P<about>.+?)\nUsage: (?P<usage>[^\n]+)\n"
EXAMPLES = rf"(?:\nExamples?:\n(?P<examples>{INDENTED}))?"
GROUP = rf"{HEAD}(?P<rows>{INDENTED})\n[a-z -]+ COMMAND --help tells more\.(?:[ \n](?P<hint>[^\n]+))?\n{EXAMPLES}"
SINGLE = rf"{HEAD}(?:\n(?P<rows>{INDENTED}))?(?:\nWith every command:\n(?P<common>{INDENTED}))?{EXAMPLES}"
MONGOD = rf"{HEAD}\n(?P<rows>{INDENTED})\nAccepted without effect:\n(?P<ignored>{INDENTED})"


@dataclass
class Command:
    words: list[str]  # after `terrane`
    about: str
    usage: str
    is_group: bool
    rows: list[Row]  # the commands of a group, or else arguments and options
    common: list[Row]
    hint: str
    examples: list[str]
    below: list["Command"] = field(default_factory=list)

    @property
    def name(self) -> str:
        return " ".join(["terrane", *self.words])


@dataclass
class Mongod:
    about: str
    usage: str
    options: list[Row]
    ignored: list[str]


def rows_of(text: str | None, where: str) -> list[Row]:
    """Two spaces or a new line end the name of a row. Its text may continue on lines that are indented further."""
    entries = re.split(r"\n(?=  \S)", text.rstrip("\n")) if text else []
    matches = [match_whole(r"  (\S+(?: \S+)*)(?:\s{2,}(\S.*))?", entry.rstrip(), where) for entry in entries]
    return [(match[1], " ".join((match[2] or "").split())) for match in matches]


def read_command(programs: Programs, words: list[str]) -> Command:
    where = " ".join(["terrane", *words, "--help"])
    text = programs.output("terrane", *words, "--help")
    is_group = " COMMAND [OPTIONS]\n" in text
    parts = match_whole(GROUP if is_group else SINGLE, text, where).groupdict()
    return Command(words, " ".join(parts["about"].split()), parts["usage"], is_group, rows_of(parts["rows"], where),
                   rows_of(parts.get("common"), where), parts.get("hint") or "",
                   [line[2:] for line in (parts["examples"] or "").splitlines()])


def read_commands(programs: Programs) -> Command:
    """`terrane` with all commands that its help leads to."""
    root = read_command(programs, [])
    groups = [root]
    with ThreadPoolExecutor(8) as pool:
        while groups:
            asked = [(group, pool.submit(read_command, programs, [*group.words, name]))
                     for group in groups for names, _ in group.rows for name in names.split(", ")]
            for group, answer in asked:
                group.below.append(answer.result())
            groups = [command for group in groups for command in group.below if command.is_group]
    return root


def read_mongod(programs: Programs) -> Mongod:
    where = "terrane-mongod --help"
    parts = match_whole(MONGOD, programs.output("terrane-mongod", "--help"), where)
    return Mongod(parts["about"], parts["usage"], rows_of(parts["rows"], where), [name for name, _ in rows_of(parts["ignored"], where)])
