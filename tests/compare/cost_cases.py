"""A case of the hunt for cliffs: a command whose data and lists can have any size."""
import functools
from dataclasses import dataclass, replace
from typing import Any

import generate_data as data
from cases import COLLECTION
from values import Document, date, is_document, operators

# These texts stand in a command for what depends on the sizes.
NUMBERS, WORDS, COUNT = "<numbers>", "<words>", "<count>"  # lists, and their length
POSITION = "<position>"  # an update with it is sent <count> times in one command
NEW_DOCUMENTS = "<documents>"
# A command has so many of other updates, and of new documents. One alone is within the noise.
WRITES = 10
# Only writes store this, or less, in `_id` or in an array. So they can be undone.
ADDED = -1


@dataclass(frozen=True)
class Sizes:
    documents: int = 500
    fields: int = 0  # in addition to the usual ones
    words: int = 4  # of the field `text`
    elements: int = 3
    listed: int = 20  # values and statements of the command

    @property
    def database(self) -> str:
        return f"cliffs_{self.documents}_{self.fields}_{self.words}_{self.elements}"


@dataclass(frozen=True)
class Dimension:
    small: Sizes
    large: Sizes
    text: str


DIMENSIONS = {
    "collection": Dimension(Sizes(), Sizes(documents=8000), "500 and 8,000 documents"),
    "document": Dimension(Sizes(100, 10, 100, 20), Sizes(100, 400, 5000, 20), "documents of 2 and 45 KB"),
    "array": Dimension(Sizes(2, elements=100), Sizes(2, elements=1600), "arrays of 100 and 1,600 elements"),
    "list": Dimension(Sizes(), Sizes(listed=1000), "lists of 20 and 1,000 in the command"),
}


def word(number: int) -> str:
    return f"w{number:04}x"


def document(sizes: Sizes, number: int) -> Document:
    """It has the fields of generate_data, but none is missing, so few expressions fail. Later ones have a later `when`."""
    dice = data.Dice(number)
    first, last = data.DATES[3]["$date"], data.DATES[-1]["$date"]
    numbers = [dice.randrange(sizes.elements) for _ in range(sizes.elements)]
    return {"_id": number, "serial": number, "region": number % 5, "state": dice.choice(data.STATES), "price": dice.choice(data.NUMBERS),
            **{f"field{index}": index for index in range(sizes.fields)},
            "name": dice.choice(data.WORDS), "when": date(first + (last - first) * number // sizes.documents + number),
            "ship": {"city": dice.choice(data.WORDS), "zip": dice.randrange(4)}, "views": 0, "mixed": dice.choice(data.TAGS),
            "tags": [dice.choice(data.TAGS), *map(word, numbers[1:])], "scores": numbers,
            "items": [{"sku": dice.choice(data.TAGS), "qty": 1 + one % 5} for one in numbers],
            "text": " ".join(word((number + index) % 500) for index in range(sizes.words))}


@functools.cache
def _shuffled(count: int) -> list[int]:
    return data.Dice(count).sample(range(count), count)


def _filled(value: Any, sizes: Sizes, position: int = 0) -> Any:
    if isinstance(value, list):
        return [_filled(inner, sizes, position) for inner in value]
    if is_document(value):
        return {name: _filled(inner, sizes, position) for name, inner in value.items()}
    if value in (NUMBERS, WORDS):
        return [number if value == NUMBERS else word(number) for number in _shuffled(sizes.listed)]
    if value == NEW_DOCUMENTS:
        return [document(sizes, ADDED - number) for number in range(WRITES)]
    return sizes.listed if value == COUNT else position % sizes.documents if value == POSITION else value


@dataclass(frozen=True)
class CostCase:
    indexes: list[Document]
    command: Document
    time_series: bool = False
    in_transaction: bool = False

    def mentions(self, *texts: str) -> bool:
        return any(text in repr(self.command) for text in texts)

    @property
    def dimensions(self) -> list[str]:
        return [name for name in DIMENSIONS if name != "list" or self.mentions(NUMBERS, WORDS, COUNT, POSITION)]

    @property
    def features(self) -> frozenset[str]:
        """What a case must also have if its cost has the same cause."""
        flags = {"time series": self.time_series, "transaction": self.in_transaction}
        return frozenset({*self.command, *operators(self.command), *(name for name, holds in flags.items() if holds)})

    def most_ms(self, dimension: str) -> float:
        """If the small size costs more, the large one might take minutes. Loops over arrays can take cubic time."""
        return 3 if dimension == "array" and self.features & {"$map", "$filter", "$reduce", "$unwind"} else 25

    def command_for(self, sizes: Sizes) -> Document:
        command: Document = _filled(self.command, sizes)
        if "update" in command:
            count = sizes.listed if self.mentions(POSITION) else WRITES
            command["updates"] = [_filled(self.command["updates"][0], sizes, position) for position in range(count)]
        return command

    def undo(self) -> Document | None:
        """The command that gives the collection its sizes back."""
        if "insert" in self.command:
            return {"delete": COLLECTION, "deletes": [{"q": {"_id": {"$lte": ADDED}}, "limit": 0}]}
        if "update" in self.command and "$push" in operators(self.command):
            return {"update": COLLECTION, "updates": [{"q": {"scores": ADDED}, "u": {"$pull": {"scores": ADDED}}, "multi": True}]}
        return None

    def with_filter(self, condition: Document) -> "CostCase":
        """Of an update."""
        return replace(self, command={**self.command, "updates": [{**self.command["updates"][0], "q": condition}]})
