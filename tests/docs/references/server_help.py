"""Reads the settings of a server from its --help, which the library CLI11 prints."""
import re
from dataclasses import dataclass

from failure import match_whole
from programs import Programs

TEXT_COLUMN = 30
# CLI11 2.1 prints --name=default, and later versions --name [default].
NAME = r"  (?:-h,)?--(?P<name>[a-z0-9-]+)(?:=(?P<old>.+?)| \[(?P<new>.+)\])?(?P<required> +REQUIRED)?(?: \(Env:\w+\))? *"


@dataclass(frozen=True)
class Setting:
    name: str
    default: str
    required: bool
    meaning: str


def parse_settings(text: str, where: str) -> dict[str, Setting]:
    settings = {}
    options = match_whole(r".*?\nOptions:\n(.*?)\n*", text, where)[1]
    for entry in re.split(r"\n(?=  -)", options):
        left, newline, right = entry.partition("\n")
        if not newline:
            left, right = entry[:TEXT_COLUMN], entry[TEXT_COLUMN:]
        parts = match_whole(NAME, left, where)
        name = parts["name"]
        if name in {"help", "version"}:
            continue
        # The page states the rule for variables once, so each setting must follow it.
        variable = "" if name == "config" else rf" \[TERRANE_{name.upper().replace('-', '_')}\]"
        meaning = match_whole(rf" *([^\n]+){variable}", right, where)[1]
        settings[name] = Setting(name, parts["old"] or parts["new"] or "", parts["required"] is not None, meaning)
    return settings


def read_settings(programs: Programs, server: str) -> dict[str, Setting]:
    return parse_settings(programs.output(server, "--help"), f"{server} --help")
