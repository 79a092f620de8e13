"""Makes a difference smaller, step by step, as long as it keeps its aspect."""
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any

from cases import Case
from comparison import Difference
from promises import promises_of
from values import Document, is_document, operators, text

Check = Callable[[Case], Difference | None]
MOST_ATTEMPTS = 400
# Without these a command fails for a new reason.
REQUIRED = {"cursor", "key", "pipeline", "updates", "deletes", "documents", "q", "u", "update", "remove", "input", "in", "as", "from"}


def shorter(elements: list[Any]) -> Iterator[list[Any]]:
    """Leaves out everything, then halves, quarters and so on."""
    size = len(elements)
    while size:
        for start in range(0, len(elements), size):
            yield elements[:start] + elements[start + size:]
        size = (size + 1) // 2 if size > 1 else 0


def _operands(value: Document) -> Iterator[Any]:
    """What could take the place of an operator."""
    for name, inner in value.items():
        if name.startswith("$"):
            named = is_document(inner) and not any(key.startswith("$") for key in inner)
            for operand in inner if isinstance(inner, list) else inner.values() if named else [inner]:
                if is_document(operand) or isinstance(operand, str) and operand.startswith("$"):
                    yield operand


def simpler_values(value: Any, whole: bool = False) -> Iterator[Any]:
    """`whole` marks a stage or an update, whose operands cannot stand alone."""
    if isinstance(value, list):
        for index in range(len(value)):
            yield value[:index] + value[index + 1:]
        for index, element in enumerate(value):
            yield from ([*value[:index], simpler, *value[index + 1:]] for simpler in simpler_values(element, whole))
    elif is_document(value):
        if not whole:
            yield from _operands(value)
        if len(value) > 1 or not operators(value):
            yield from ({key: inner for key, inner in value.items() if key != name} for name in value if name not in REQUIRED)
        for name, inner in value.items():
            if name != "$literal":
                yield from ({**value, name: simpler} for simpler in simpler_values(inner, name in ("pipeline", "u", "update")))


def _plainer_collection(case: Case) -> Iterator[Case]:
    yield replace(case, layout="unsharded", indexes=[])
    yield replace(case, indexes=[])
    yield replace(case, layout="unsharded")


def _fewer_documents(case: Case) -> Iterator[Case]:
    return (replace(case, documents=documents) for documents in shorter(case.documents) if documents or len(case.documents) == 1)


def _fewer_indexes(case: Case) -> Iterator[Case]:
    return (replace(case, indexes=indexes) for indexes in shorter(case.indexes))


def _simpler_command(case: Case) -> Iterator[Case]:
    return (replace(case, command=command) for command in simpler_values(case.command) if case.verb in command)


def _filters_by_id(case: Case) -> Iterator[Case]:
    """A unique index may only be needed to name the document."""
    if case.unique_indexes and case.verb == "update" and len(case.documents) == 1:
        updates = [{**statement, "q": {"_id": case.documents[0]["_id"]}} for statement in case.command["updates"]]
        yield replace(case, indexes=[], command={**case.command, "updates": updates})


def _simpler_documents(case: Case) -> Iterator[Case]:
    needed = {"_id", *(["region"] if case.sharded else []), *(path.split(".")[0] for one in case.unique_indexes for path in one["key"])}
    mentioned = text([case.command, case.indexes])
    yield replace(case, documents=[{name: value for name, value in document.items() if name in needed or name in mentioned}
                                   for document in case.documents])
    for index, document in enumerate(case.documents):
        for simpler in simpler_values(document):
            if all(simpler.get(name) is document.get(name) for name in needed):
                yield replace(case, documents=[*case.documents[:index], simpler, *case.documents[index + 1:]])


def _updates_of_the_result(difference: Difference) -> Iterator[Case]:
    """The other statements of a bulk may only be needed to prepare a document."""
    case, stored = difference.case, difference.mongodb.get("stored")
    if stored and len(updates := case.command.get("updates", [])) > 1:
        yield from (replace(case, documents=stored, command={**case.command, "updates": [one]}) for one in updates)


def _same_cause(old: Difference, new: Difference) -> bool:
    return new.aspect == old.aspect and (new.codes == old.codes or old.may_depend_on_order and new.case.command is old.case.command)


def shrink(difference: Difference, check: Check) -> Difference:
    tried = {text(vars(difference.case))}

    def first_of(candidates: Iterator[Case]) -> Difference | None:
        for case in candidates:
            if len(tried) > MOST_ATTEMPTS:
                break
            if (line := text(vars(case))) not in tried and promises_of(case):
                tried.add(line)
                if (found := check(case)) and _same_cause(difference, found):
                    return found
        return None

    while True:
        before = difference
        for step in _plainer_collection, _fewer_documents, _simpler_command, _fewer_indexes, _filters_by_id, _simpler_documents:
            while smaller := first_of(step(difference.case)):
                difference = smaller
        difference = first_of(_updates_of_the_result(difference)) or difference
        if difference is before:
            return difference
