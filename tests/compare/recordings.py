"""Files of cases with MongoDB's answers: a JSON object on each line, compressed if the name ends with .xz."""
import lzma
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from cases import Case
from values import Document, is_document, parse, text

GENERATED = Path(__file__).with_name("fixtures") / "generated.jsonl.xz"  # Terrane gave the same answers
SHRUNK = GENERATED.with_name("shrunk.jsonl")  # shows each known difference; a case stays when its fault is fixed
Recording = tuple[Case, Document]


def write(path: Path, lines: Iterable[Document]) -> None:
    data = "".join(text(line) + "\n" for line in lines).encode()
    path.write_bytes(lzma.compress(data) if path.suffix == ".xz" else data)


def lines_of(recordings: Iterable[Recording], compact: bool = False) -> Iterable[Document]:
    """With `compact`, a line can refer to the collection of the line before it."""
    documents = None
    for case, answer in recordings:
        same = compact and case.documents is documents
        yield {**({"same_collection": True, "command": case.command} if same else vars(case)), "mongodb": answer}
        documents = case.documents


def read(path: Path) -> list[Recording]:
    data = path.read_bytes()
    recordings: list[Recording] = []
    for number, line in enumerate((lzma.decompress(data) if path.suffix == ".xz" else data).splitlines(), 1):
        if not line.strip():
            continue
        try:
            fields = parse(line.decode())
            case = Case.from_json(fields)
            if not is_document(answer := fields.get("mongodb", {})):
                raise ValueError("mongodb must be an object")
        except ValueError as error:
            raise ValueError(f"{path}, line {number}: {error}") from error
        if recordings and fields.get("same_collection"):
            case = replace(recordings[-1][0], command=case.command)
        recordings.append((case, answer))
    return recordings
