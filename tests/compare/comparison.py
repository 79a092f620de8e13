"""Decides whether two answers differ, and in which aspect."""
from dataclasses import dataclass, replace
from decimal import Context, Decimal
from typing import Any

from cases import Case
from promises import Promises, promises_of
from values import Document, Scalar, is_document, operators, text

ASPECTS = ("accepted", "refused", "error code", "order", "field order", "number type", "result")
_EXACT = Context(prec=800)
_ROUNDED = Context(prec=11)


@dataclass(frozen=True)
class Difference:
    case: Case
    aspect: str
    mongodb: Document
    terrane: Document

    @property
    def codes(self) -> tuple[int, int]:
        return self.mongodb.get("error", 0), self.terrane.get("error", 0)

    @property
    def kind(self) -> str:
        """Groups shrunk differences that are not known."""
        if any(self.codes):
            return f"{self.aspect}: MongoDB {self.codes[0] or 'ok'}, Terrane {self.codes[1] or 'ok'}"
        needs = ["sharded"] * self.case.sharded + ["spread"] * self.case.spread + ["indexed"] * bool(self.case.indexes)
        return " ".join([f"{self.aspect}:", *needs, self.case.verb, *sorted(operators(self.case.command))])

    @property
    def may_depend_on_order(self) -> bool:
        """If documents fail for different reasons, the server may report any of them."""
        return self.aspect == "error code" and len(self.case.documents) > 1 and 11000 not in self.codes

    def __str__(self) -> str:
        return f"  case     {text(vars(self.case))}\n  MongoDB  {text(self.mongodb)}\n  Terrane  {text(self.terrane)}"


def _number(value: Any) -> tuple[str, Decimal] | None:
    if type(value) in (int, float):
        return "int" if isinstance(value, int) else "$numberDouble", Decimal(value)
    if isinstance(value, Scalar) and (wrapper := next(iter(value))).startswith("$number"):
        return wrapper, Decimal(value[wrapper])
    return None


def _normal(value: Any, promises: Promises, name: str = "answer", by_value: bool = False, rounded: bool = False) -> Any:
    """The same for all values that keep the promises."""
    by_value, rounded = by_value or name in promises.by_value, rounded or name in promises.rounded
    if is_document(value):
        names = value if promises.field_order and name not in ("answer", "lastErrorObject") else sorted(value)
        return {inner: _normal(value[inner], promises, inner, by_value, rounded) for inner in names}
    if isinstance(value, list):
        elements = [_normal(element, promises, "", by_value, rounded) for element in value]
        return sorted(elements, key=text) if name in promises.unordered else elements
    if (by_value or rounded) and (number := _number(value)):
        kind, amount = number
        context = _ROUNDED if rounded and kind in ("$numberDouble", "$numberDecimal") else _EXACT
        return {"$number" if by_value else kind: str(context.normalize(amount)) if amount else "0"}
    return value


def _outcome(case: Case, answer: Document) -> Document:
    if "error" in answer and any(statement.get("multi") for statement in case.command.get("updates", [])):
        return {}  # it stops after any of its documents
    return {name: value for name, value in answer.items() if name not in ("error", "message")}


def _aspect(case: Case, mongodb: Document, terrane: Document) -> str | None:
    if ("error" in mongodb) != ("error" in terrane):
        return "accepted" if "error" in mongodb else "refused"
    theirs, ours = _outcome(case, mongodb), _outcome(case, terrane)

    def agree(promises: Promises) -> bool:
        return text(_normal(theirs, promises)) == text(_normal(ours, promises))

    if text(theirs) == text(ours) or agree(given := promises_of(case) or Promises()):
        return "error code" if mongodb.get("error") != terrane.get("error") else None
    weaker = {"order": replace(given, unordered=given.unordered | {"documents"}),
              "field order": replace(given, field_order=False),
              "number type": replace(given, by_value={"answer"})}
    return next((aspect for aspect, promises in weaker.items() if agree(promises)), "result")


def compare(case: Case, mongodb: Document, terrane: Document) -> Difference | None:
    aspect = _aspect(case, mongodb, terrane)
    return Difference(case, aspect, mongodb, terrane) if aspect else None
