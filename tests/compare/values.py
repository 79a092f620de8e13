"""BSON values as extended JSON. An int has 32 bits, a float is a double, and other types are a Scalar."""
import json
from collections.abc import Iterator
from typing import Any

Document = dict[str, Any]
WRAPPERS = {"$numberLong", "$numberDouble", "$numberDecimal", "$date", "$oid", "$binary", "$regularExpression", "$timestamp",
            "$minKey", "$maxKey", "$undefined"}


class Scalar(Document):
    """A value that JSON lacks, such as {"$numberLong": "5"}."""


def long(number: int) -> Scalar:
    return Scalar({"$numberLong": str(number)})


def decimal(digits: str) -> Scalar:
    return Scalar({"$numberDecimal": digits})


def date(milliseconds: int) -> Scalar:
    return Scalar({"$date": milliseconds})


def regex(pattern: str, options: str = "") -> Scalar:
    return Scalar({"$regularExpression": {"pattern": pattern, "options": options}})


def is_document(value: Any) -> bool:
    return type(value) is dict


def text(value: Any) -> str:
    """Compare values by this. Python's == ignores the order of fields, and takes 1, 1.0 and True for the same."""
    return json.dumps(value)


def parse(line: str) -> Any:
    return json.loads(line, object_hook=lambda found: Scalar(found) if len(found) == 1 and found.keys() <= WRAPPERS else found)


def fields_within(value: Any) -> Iterator[tuple[str, Any]]:
    """The fields at every depth."""
    if is_document(value):
        for name, inner in value.items():
            yield name, inner
            yield from fields_within(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from fields_within(inner)


def operators(value: Any) -> set[str]:
    return {name for name, _ in fields_within(value) if name.startswith("$")}
