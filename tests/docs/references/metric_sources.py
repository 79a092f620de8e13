"""Finds the metrics in src/, as calls of metrics::Page. A running server shows some of them only after an event."""
import re
from dataclasses import dataclass
from pathlib import Path

from failure import CannotGenerate, match_all, match_whole

STRING = r'"(?:[^"\\]|\\.)*"'
CALL = re.compile(r"(?:->|\.)(Counter|Gauge|Histogram)\(")
ARGUMENTS = rf'\s*"(?P<name>\w+)",\s*(?P<meaning>(?:{STRING}\s*)+),\s*(?P<labels>\w+|\{{\}}|\{{\{{.*?\}}\}}),.*'


@dataclass(frozen=True)
class Metric:
    name: str
    type: str
    labels: tuple[str, ...]
    meaning: str


def labels_of(expression: str, text: str, position: int, where: str) -> tuple[str, ...]:
    """The names in a list of labels at `position`. For a variable, those of its definition; for a parameter, those of the caller."""
    if expression == "{}":
        return ()
    if expression.startswith("{"):
        return tuple(label[1] for label in match_all(r'\{"(\w+)",[^{}]+\}', expression[1:-1], where))
    function = text.rfind("\n}\n", 0, position) + 1
    if definitions := re.findall(rf"\bLabels {expression} = (\{{.*?\}});", text[function:position], re.S):
        return labels_of(definitions[-1], text, position, where)
    if signature := re.search(rf"(\w+)\(([^()]*)\bLabels& {expression}\b", text[function:position]):
        before = r"[^,;]+,\s*" * signature[2].count(",")
        calls = re.finditer(rf"^ +{signature[1]}\({before}(\w+)[,)]", text, re.M)
        if len(given := {labels_of(call[1], text, call.start(), where) for call in calls}) == 1:
            return given.pop()
    raise CannotGenerate(f"{where}: cannot tell which labels `{expression}` has. Define it in the same function")


def read_metrics(source: Path) -> list[Metric]:
    """In the order of the sources, because a meaning may refer to the metric before it."""
    metrics: dict[str, Metric] = {}
    for file in sorted((source / "src").rglob("*")):
        text = file.read_text(encoding="utf-8") if file.suffix in {".cc", ".h"} else ""
        if "metrics::" not in text:
            continue
        text = re.sub(r"^ *//.*$", "", text, flags=re.M)
        for call in CALL.finditer(text):
            line = text.count("\n", 0, call.start()) + 1
            where = f"{file.relative_to(source)}:{line}"
            parts = match_whole(ARGUMENTS, text[call.end():text.index(";\n", call.end())], where)
            meaning = "".join(re.sub(r"\\(.)", r"\1", piece[1:-1]) for piece in re.findall(STRING, parts["meaning"]))
            metric = Metric(parts["name"], call[1].lower(), labels_of(parts["labels"], text, call.start(), where), meaning)
            if metrics.setdefault(metric.name, metric) != metric:
                raise CannotGenerate(f"{where}: {metric.name} has another type, meaning or other labels elsewhere")
    return list(metrics.values())
