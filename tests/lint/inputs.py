"""Hashes what clang-tidy reads of this project for a translation unit. The hash is the same in each checkout."""
import hashlib
import os
import re
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

INCLUDE = re.compile(r'^\s*(?:#\s*include|import(?:\s+public)?)\s*["<]([^">]+)[">]', re.M)
INCLUDE_ROOTS = ("src", "tests", "proto", "bench")
STRING_OR_COMMENT = re.compile(rb'("[^"\n]*")| *//.*')
# Paths and the optimizer change no finding.
RELEVANT_FLAG = re.compile(r"-(D|U|W|std=|f(?!file-prefix-map|diagnostics))")


@cache
def included_by(root: Path, file: Path) -> set[Path]:
    """A proto stands for the headers that are generated from it."""
    names = [re.sub(r"\.(stubs|(grpc\.)?pb)\.h$", ".proto", name) for name in INCLUDE.findall(file.read_text(errors="replace"))]
    folders = [file.parent, file.parent.parent, *(root / folder for folder in INCLUDE_ROOTS)]
    return {(folder / name).resolve() for name in names for folder in folders if (folder / name).is_file()}


def content_of(file: Path) -> bytes:
    """The comments of a proto change no generated code."""
    return STRING_OR_COMMENT.sub(rb"\1", file.read_bytes()) if file.suffix == ".proto" else file.read_bytes()


def hash_of(root: Path, files: Iterable[Path], command: Sequence[str], checks: str, header_filter: str) -> str:
    waiting = list(files)
    read = set(waiting)
    while waiting:
        new = included_by(root, waiting.pop()) - read
        read |= new
        waiting += new
    flags = sorted({word.replace(str(root), "") for word in command if RELEVANT_FLAG.match(word)})
    digest = hashlib.sha256(repr((checks, flags)).encode())
    for file in sorted(read):
        name, content = os.path.relpath(file, root), content_of(file)
        digest.update(repr((name, len(content), bool(re.search(header_filter, name)))).encode() + content)
    return digest.hexdigest()[:20]
