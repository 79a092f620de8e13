"""Reads error codes and their comments from src/ and proto/. No program lists them."""
import re
from dataclasses import dataclass
from pathlib import Path

from failure import CannotGenerate, match_all, match_whole


@dataclass
class Constant:
    number: int
    comment: str


@dataclass
class Reason:
    name: str
    codes: list[str]
    meaning: str
    note: str  # from a comment about several reasons


@dataclass
class MongoCode:
    constant: str
    number: int
    name: str  # empty: MongoDB names it by its number
    causes: list[tuple[str, str]]  # Kind, Detail or General, and the constant
    repeat: str


@dataclass
class MistakeCodes:
    subjects: list[str]  # none: any
    codes: list[tuple[str, int, str]]  # flaw, code and operand


def body(source: Path, file: str, opening: str, closing: str) -> str:
    text = (source / file).read_text(encoding="utf-8")
    match = re.search(f"{re.escape(opening)}(.*?){re.escape(closing)}", text, re.S)
    if match is None:
        raise CannotGenerate(f"{file} has no {opening!r}. Adapt tests/docs/references/error_sources.py")
    return match[1]


def without_comment_lines(text: str) -> str:
    return re.sub(r"^ *//.*\n", "", text, flags=re.M)


def read_enum(source: Path, file: str, declaration: str) -> dict[str, Constant]:
    """The constants, without their k."""
    text = without_comment_lines(body(source, file, f"{declaration} {{\n", "};"))
    return {entry[1]: Constant(int(entry[2]), entry[3] or "") for entry in match_all(r"k(\w+) = (\d+),(?: +// (.*))?", text, file)}


def read_general_codes(source: Path) -> dict[str, str]:
    """What the caller should do after each code; empty where the name says it."""
    file = "src/common/base/status.h"
    meanings = {}
    for line in body(source, file, "The code tells the caller what to do next:\n", "#pragma").splitlines():
        parts = match_whole(r"// +(?:k(\w+) +(.+)|(k.+): as their names say)", line, file)
        meanings.update({parts[1]: parts[2]} if parts[1] else {name[1]: "" for name in match_all(r"k(\w+)", parts[3], file)})
    return meanings


def read_reasons(source: Path) -> list[Reason]:
    file = "proto/terrane/v1/common.proto"
    reasons = []
    notes: list[str] = []  # for the next reasons
    for line in body(source, file, "enum Reason {\n    UNKNOWN = 0;\n", "\n  }").splitlines():
        if line.lstrip().startswith("//"):
            note = match_whole(r" *// (.*)the next (two|three|four)(.*)", line, file)
            notes = [f"{note[1]}this error{note[3]}"] * {"two": 2, "three": 3, "four": 4}[note[2]]
            continue
        parts = match_whole(r" *(\w+) = \d+; +// ([A-Z_]+(?: or [A-Z_]+)?)(?:(?::|,) (.+))?", line, file)
        reasons.append(Reason(parts[1], parts[2].split(" or "), parts[3] or "", notes.pop() if notes else ""))
    return reasons


def read_mongo_codes(source: Path) -> list[MongoCode]:
    """Those that have a cause in the table, or that other code names."""
    file = "src/proxy/mongo/protocol/error_table.cc"
    constants = read_enum(source, "src/proxy/mongo/protocol/error_table.h", "enum class Code : int32_t")
    text = without_comment_lines(body(source, file, "std::vector<ErrorRow>{\n", "\n  };"))
    codes = []
    for row in match_all(r'\{Code::k(\w+),\s*"(\w*)"(?:,\s*\{([^{}]*)\})?(?:,\s*Repeat::k(\w+))?\}', text, file):
        causes = [(cause[1], cause[2]) for cause in match_all(r"(Kind|Detail|General)::k?(\w+)", row[3], file)] if row[3] else []
        codes.append(MongoCode(row[1], constants[row[1]].number, row[2], causes, row[4] or "Nothing"))
    without_row = constants.keys() - {code.constant for code in codes}
    codes += [MongoCode(name, constants[name].number, "", [], "Nothing") for name in without_row]
    used = {name for path in (source / "src").rglob("*") if path.suffix in {".cc", ".h"} and path != source / file
            for name in re.findall(r"Code::k(\w+)", path.read_text(encoding="utf-8"))}
    return sorted((code for code in codes if code.causes or code.constant in used), key=lambda code: code.number)


def read_mistake_codes(source: Path) -> list[MistakeCodes]:
    file = "src/proxy/mongo/protocol/mistake_codes.cc"
    text = without_comment_lines(body(source, file, "kRows[] = {\n", "\n  };"))
    return [MistakeCodes([subject[1] for subject in match_all(r'"([^"]+)"', row[1], file)] if row[1] else [],
                         [(one[1], int(one[2]), one[3] or "") for one in match_all(r'\{k(\w+),\s*(\d+)(?:,\s*"([^"]+)")?\}', row[2], file)])
            for row in match_all(r"\{\{([^{}]*)\},\s*\{((?:\s*\{[^{}]*\},?)+)\}\}", text, file)]


def read_mongod_exit_codes(source: Path) -> dict[str, Constant]:
    file = "src/server/mongod/main.cc"
    text = body(source, file, "// Those of mongod.\n", "\n\n")
    return {entry[1]: Constant(int(entry[2]), entry[3] or "")
            for entry in match_all(r"constexpr int k(\w+) = (\d+);(?: +// (.*))?", text, file)}
