"""Random filters, sorts and projections. They favour the fields of indexes and values that the collection holds."""
from typing import Any

import generate_data as data
from cases import LAYOUTS, UNIQUE_FIELDS
from generate_data import Dice
from generate_expressions import COMPARISONS, safe_condition
from values import Document, is_document

TYPES = ["number", "int", "long", "double", "decimal", "string", "array", "object", "null", "bool", "date", 2, ["null", "string"]]


class Queries:
    def __init__(self, dice: Dice, layout: str, indexes: list[Document], documents: list[Document]) -> None:
        self.dice = dice
        self.indexes = indexes
        self.documents = documents
        self.shard_key = list(LAYOUTS[layout].key)
        self._keys: list[Document] = [dict.fromkeys(self.shard_key or ["_id"], 1), *(index["key"] for index in indexes)]

    def operand(self, path: str) -> Any:
        dice = self.dice
        if dice.chance(0.1):
            return dice.pick(None, data.anything(dice))
        found: Any = dice.choice(self.documents)
        for name in path.split("."):
            found = found.get(name) if is_document(found) else None
            if isinstance(found, list) and found and dice.chance(0.85):
                found = dice.choice(found)
        return data.element(dice, path) if found is None or dice.chance(0.2) else found

    def comparison(self, path: str) -> Document:
        dice = self.dice
        return dict(dice.call(
            lambda: {dice.choice(COMPARISONS): self.operand(path)},
            lambda: {dice.choice(COMPARISONS): self.operand(path)},
            lambda: {dice.pick("$gt", "$gte"): self.operand(path), dice.pick("$lt", "$lte"): self.operand(path)},
            lambda: {dice.pick("$in", "$in", "$nin"): dice.several(lambda: self.operand(path), 0, 4)}))

    def on_element(self, path: str) -> Document:
        if path == "items" or path == "mixed" and self.dice.chance(0.5):
            return {name: self.comparison(f"{path}.{name}") for name in self.dice.some(["sku", "qty"] if path == "items" else "xy", 1, 2)}
        return self.comparison(path)

    def _condition(self, path: str) -> Document:
        dice = self.dice
        if dice.chance(0.55):
            return self.comparison(path)
        if path in (*data.ARRAY_PATHS, "mixed", "mixed.x") and dice.chance(0.6):
            return dict(dice.call(lambda: {"$elemMatch": self.on_element(path)}, lambda: {"$elemMatch": self.on_element(path)},
                                  lambda: {"$size": dice.randint(0, 3)},
                                  lambda: {"$all": dice.several(lambda: self.operand(path), 0, 2)}))
        if dice.chance(0.4):
            if isinstance(self.operand(path), str):
                return dict(dice.pick({"$regex": dice.choice(data.PATTERNS)}, {"$in": [dice.choice(data.PATTERNS), self.operand(path)]}))
            return {"$mod": [dice.pick(2, 3, -2), dice.pick(0, 1, -1)]}
        return dict(dice.call(lambda: {"$exists": dice.chance(0.6)}, lambda: {"$type": dice.choice(TYPES)},
                              lambda: {"$not": self._condition(path)}))

    def filter(self, depth: int = 2) -> Document:
        dice = self.dice
        if depth and dice.chance(0.2):
            beside = self.filter(0) if dice.chance(0.2) else {}
            return {**beside, dice.pick("$or", "$or", "$and", "$nor"): dice.several(lambda: self.filter(depth - 1), 1, 3)}
        if dice.chance(0.05):
            return {"$expr": safe_condition(dice)}
        count = dice.pick(1, 1, 1, 2)
        paths = list(dice.choice(self._keys))[:count] if dice.chance(0.45) else dice.sample(data.PATHS + data.POSITION_PATHS, count)
        return {path: self.operand(path) if dice.chance(0.25) else self._condition(path) for path in paths}

    def wide_filter(self) -> Document:
        return {} if self.dice.chance(0.25) else self.filter()

    def sort(self) -> Document:
        """Leaves no ties."""
        dice = self.dice
        if dice.chance(0.4):
            turn = dice.pick(1, -1)
            order = {path: direction * turn for path, direction in list(dice.choice(self._keys).items())[dice.pick(0, 0, 1):]}
        else:
            order = {path: dice.pick(1, -1) for path in dice.some(data.SCALAR_PATHS[2:], 0, 1) + dice.some(data.PATHS, 0, 1)}
        return order if order.keys() & UNIQUE_FIELDS else {**order, dice.choice(UNIQUE_FIELDS): dice.pick(1, -1)}

    def separate_paths(self) -> list[str]:
        paths = self.dice.some(data.PATHS[1:], 1, 4)
        return [path for path in dict.fromkeys(paths) if not any(path.startswith(other + ".") for other in paths)]

    def projection(self) -> Document:
        return {**dict.fromkeys(self.separate_paths(), self.dice.pick(1, 1, 0)), **self.dice.maybe(0.3, _id=0)}

    def array_projection(self) -> Document:
        dice = self.dice
        path = dice.pick(*data.ARRAY_PATHS, "mixed")
        part = dice.pick({"$slice": dice.randint(-2, 2)}, {"$slice": [dice.randint(-3, 2), 2]}, {"$elemMatch": self.on_element(path)})
        return {path: part, **dice.maybe(0.5, name=1)}
