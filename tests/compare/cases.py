"""A case is a command with the collection that it runs on."""
from dataclasses import dataclass
from typing import Any

from values import Document, is_document, long

COLLECTION = "c"
COMMANDS = ("find", "count", "distinct", "aggregate", "insert", "update", "delete", "findAndModify")
# No two documents have the same value in one of these fields, and it is never an array.
UNIQUE_FIELDS = ("_id", "serial")
# A field of a command that no server sees. It tells how to send the command.
SESSION, SESSIONS = "session", ("retryable", "transaction")


@dataclass(frozen=True)
class Layout:
    """The chunks between the borders lie on two shards in turn. Without a key, Terrane spreads them over three, and MongoDB has none."""
    key: Document
    borders: list[Document]
    field: str = ""  # not empty: Terrane spreads the collection by its hash, and change events count too


LAYOUTS = {
    "unsharded": Layout({}, []),
    "ranged": Layout({"_id": 1}, [{"_id": border} for border in (3, 6, 10)]),
    "compound": Layout({"region": 1, "_id": 1}, [{"region": region, "_id": 6} for region in (0, 2, 3)]),
    "hashed": Layout({"region": "hashed"}, [{"region": long(border)} for border in (-2**62, 0, 2**62)]),
    "spread": Layout({}, [{"_id": border} for border in (3, 6, 10)]),
    # The field `mail` has a unique index, and `aliases` is mostly an array.
    **{f"by_{field.lstrip('_')}": Layout({}, [], field) for field in ("owner", "mail", "aliases", "_id")},
}


@dataclass(frozen=True)
class Case:
    layout: str
    indexes: list[Document]
    documents: list[Document]
    command: Document

    @property
    def verb(self) -> str:
        return next(iter(self.command))

    @property
    def sharded(self) -> bool:
        return bool(LAYOUTS[self.layout].key)

    @property
    def spread(self) -> bool:
        return self.layout == "spread" or self.has_events

    @property
    def has_events(self) -> bool:
        return bool(LAYOUTS[self.layout].field)

    @property
    def unique_indexes(self) -> list[Document]:
        return [index for index in self.indexes if index.get("unique")]

    @property
    def writes(self) -> bool:
        return self.verb in ("insert", "update", "delete", "findAndModify")

    @staticmethod
    def from_json(line: Any) -> "Case":
        if not is_document(line) or not is_document(line.get("command")):
            raise ValueError("a case must be an object with a command")
        case = Case(line.get("layout", "unsharded"), line.get("indexes", []), line.get("documents", []), line["command"])
        if not isinstance(case.layout, str) or case.layout not in LAYOUTS:
            raise ValueError(f"the layout must be one of {', '.join(LAYOUTS)}")
        if not case.command or case.verb not in COMMANDS or case.command[case.verb] != COLLECTION:
            raise ValueError(f'the command must be one of {", ".join(COMMANDS)}, on the collection "{COLLECTION}"')
        if case.command.get(SESSION) not in (None, *SESSIONS):
            raise ValueError(f"{SESSION} must be one of {', '.join(SESSIONS)}")
        for name, parts, needed in ("documents", case.documents, "_id"), ("indexes", case.indexes, "key"):
            if not isinstance(parts, list) or not all(is_document(part) and needed in part for part in parts):
                raise ValueError(f"{name} must be a list of objects with the field {needed}")
        return case
