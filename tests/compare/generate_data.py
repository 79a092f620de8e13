"""Random documents and indexes. Values come from small pools, so that conditions match and ties occur."""
import random
from collections.abc import Callable, Sequence
from typing import Any

from cases import LAYOUTS
from values import Document, Scalar, date, decimal, long, regex

WORDS = ["", "a", "ab", "abc", "b", "B", "Ab c", " pad ", "x,y,z", "12", "-3.5", "Köln", "日本", "a\nb"]
STATES = ["new", "open", "paid", "sent"]
TAGS = ["red", "green", "blue", "Red", "a"]
DATES = [date(moment) for moment in (0, -86_400_001, 951_782_400_000, 1_609_459_199_999, 1_706_704_215_250, 1_711_846_800_000,
                                     1_730_611_800_000, 1_735_516_800_000)]
NUMBERS = [-3, -1, 0, 1, 1, 2, 2, 3, 5, 7, 10, 100, 1.0, 2.0, 2.5, -1.5, 0.25, 12.75, long(2), long(5), long(-7)]
RARE_NUMBERS = [2**31 - 1, -2**31, long(2**31), long(2**53 + 1), long(2**63 - 1), long(-2**63), 2.0**53, -0.0, 0.1, 1e300,
                decimal("2"), decimal("2.50"), decimal("-0.1"), decimal("19.99"), decimal("1E+3"),
                *(Scalar({"$numberDouble": name}) for name in ("NaN", "Infinity", "-Infinity"))]
OBJECT_IDS = [Scalar({"$oid": f"65ba3d570000000000000{number:03}"}) for number in range(2)]
RARE_VALUES = [*OBJECT_IDS, Scalar({"$timestamp": {"t": 1_700_000_000, "i": 2}}), Scalar({"$minKey": 1}), Scalar({"$maxKey": 1}),
               Scalar({"$binary": {"base64": "AAE=", "subType": "00"}}), Scalar({"$binary": {"base64": "/w==", "subType": "80"}})]
PATTERNS = [regex("^a"), regex("^ab?"), regex("b$"), regex("^r", "i"), regex("e{2}|ue"), regex("^b", "m"), regex("a.b", "s"),
            regex(r"\d+"), regex("^(op|pa)"), regex("(.)(l)")]

SCALAR_PATHS = ["_id", "serial", "region", "state", "price", "name", "when", "ship.city", "ship.zip"]
ARRAY_PATHS = ["tags", "scores", "items"]
MULTIKEY_PATHS = ["tags", "scores", "items.sku", "items.qty", "mixed", "mixed", "mixed.x", "mixed.x.y"]
PATHS = [*SCALAR_PATHS, *MULTIKEY_PATHS, "ship", "items", "absent"]
POSITION_PATHS = ["tags.0", "scores.1", "items.0.qty", "mixed.0"]


class Dice(random.Random):
    def chance(self, probability: float) -> bool:
        return self.random() < probability

    def pick(self, *options: Any) -> Any:
        return self.choice(options)

    def call(self, *makers: Callable[[], Any]) -> Any:
        return self.choice(makers)()

    def several(self, make: Callable[[], Any], least: int, most: int) -> list[Any]:
        return [make() for _ in range(self.randint(least, most))]

    def some(self, options: Sequence[Any], least: int, most: int) -> list[Any]:
        return self.sample(options, self.randint(least, most))

    def maybe(self, probability: float, **options: Any) -> Document:
        return {name: value for name, value in options.items() if self.chance(probability)}


def number(dice: Dice) -> Any:
    return dice.choice(RARE_NUMBERS if dice.chance(0.06) else NUMBERS)


def anything(dice: Dice, depth: int = 2) -> Any:
    if depth and dice.chance(0.25):
        return dice.several(lambda: anything(dice, depth - 1), 0, 3)
    if depth and dice.chance(0.3):
        return {name: anything(dice, depth - 1) for name in dice.pick("x", "x", "y", "xy", "yx", "")}
    return number(dice) if dice.chance(0.4) else dice.choice(dice.pick(WORDS, WORDS, DATES, RARE_VALUES, [None], [True, False]))


def element(dice: Dice, path: str) -> Any:
    """A value that suits the path, or an element of the array there."""
    name = [part for part in path.split(".") if not part.isdigit() and not part.startswith("$")][-1]
    pools: dict[str, Sequence[Any]] = {"_id": range(14), "serial": range(20), "region": range(5), "state": STATES, "name": WORDS,
                                       "when": DATES, "city": WORDS, "zip": range(4), "tags": TAGS, "sku": TAGS, "qty": range(1, 6)}
    if name in pools:
        return dice.choice(pools[name])
    if name in ("items", "ship"):
        return {inner: element(dice, inner) for inner in (("sku", "qty") if name == "items" else ("city", "zip")) if dice.chance(0.85)}
    return number(dice) if name in ("price", "scores") else anything(dice)


def value(dice: Dice, path: str) -> Any:
    return dice.several(lambda: element(dice, path), 0, 4) if path in ARRAY_PATHS else element(dice, path)


def document(dice: Dice, identity: Any, serial: int) -> Document:
    names = ["price", "name", "when", "ship", *ARRAY_PATHS, "mixed"]
    if dice.chance(0.2):
        dice.shuffle(names)
    return {"_id": identity, "serial": serial, "region": value(dice, "region"), "state": value(dice, "state"),
            **{name: None if dice.chance(0.03) else value(dice, name) for name in names if dice.chance(0.85)}}


def documents(dice: Dice) -> list[Document]:
    ids = dice.some([*range(12), long(12), 13.0, 2.5, "a", OBJECT_IDS[0], {"x": 1}], 5, 14)
    return [document(dice, identity, serial) for identity, serial in zip(ids, dice.sample(range(20), len(ids)))]


def indexes(dice: Dice, layout: str) -> list[Document]:
    chosen: dict[str, Document] = {}
    for _ in range(dice.pick(0, 1, 2, 3, 4)):
        paths = dice.some(SCALAR_PATHS[2:], 0, 2)
        if not paths or dice.chance(0.5):
            paths.insert(dice.randint(0, len(paths)), dice.choice(MULTIKEY_PATHS))
        paths += dice.pick([], ["_id"], ["serial"])
        partial = dice.pick({"price": {"$gt": 1}}, {"state": "open"}, {paths[0]: {"$exists": True}})
        options = dice.pick({}, {}, {}, {}, {"sparse": True}, {"partialFilterExpression": partial})
        if paths != list(LAYOUTS[layout].key):
            chosen["_".join(paths)] = {"key": {path: dice.pick(1, 1, -1) for path in paths}, **options}
    if layout == "unsharded" and dice.chance(0.3):
        chosen["serial"] = {"key": {"serial": 1}, "unique": True}
    return [{"name": name, **index} for name, index in chosen.items()]
