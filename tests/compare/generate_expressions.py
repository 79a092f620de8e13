"""Random expressions. Most operands have the type that their operator needs, so that few cases end with an error."""
from typing import Any

import generate_data as data
from generate_data import Dice
from values import Document

COMPARISONS = ["$eq", "$ne", "$gt", "$gte", "$lt", "$lte"]
UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"]
DATE_PARTS = ["$year", "$month", "$dayOfMonth", "$hour", "$minute", "$second", "$millisecond", "$dayOfWeek", "$dayOfYear", "$week",
              "$isoWeek", "$isoDayOfWeek", "$isoWeekYear"]


def field(dice: Dice) -> str:
    return "$" + dice.choice(data.PATHS)


def safe_condition(dice: Dice) -> Document:
    path = dice.choice(data.PATHS)
    return {dice.choice(COMPARISONS): [f"${path}", field(dice) if dice.chance(0.3) else {"$literal": data.value(dice, path)}]}


def safe(dice: Dice) -> Any:
    """Cannot fail. This matters wherever a server is free to skip the evaluation."""
    return dice.call(lambda: field(dice), lambda: field(dice), lambda: safe_condition(dice),
                     lambda: {"$type": field(dice)},
                     lambda: {"$ifNull": [field(dice), "none"]},
                     lambda: {"$cond": [safe_condition(dice), field(dice), dice.pick(0, "$$REMOVE")]},
                     lambda: {"x": field(dice), "y": field(dice)})


class Expressions:
    """Each method returns an expression of one type, with at most `depth` levels of operators."""

    def __init__(self, dice: Dice, depth: int) -> None:
        self._dice = dice
        self._operands = Expressions(dice, depth - 1) if depth else self

    def _ends(self) -> bool:
        return self._operands is self or self._dice.chance(0.1)

    def _leaf(self, constant: Any, *fields: str) -> Any:
        if self._dice.chance(0.01):
            return self._dice.pick("$mixed", "$absent")
        return {"$literal": constant} if self._dice.chance(0.25) else self._dice.pick(*fields)

    def _zone(self) -> Document:
        return self._dice.maybe(0.4, timezone=self._dice.pick("Europe/Berlin", "America/New_York", "+05:30", "UTC"))

    def _sure_array(self) -> Any:
        return {"$ifNull": [self.array(), []]} if self._dice.chance(0.95) else self.array()

    def number(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(data.number(dice), "$price", "$price", "$serial", "$ship.zip")
        return dice.call(
            lambda: {dice.pick("$add", "$multiply"): dice.several(of.number, 2, 3)},
            lambda: {dice.pick("$add", "$subtract"): [of.number(), of.number()]},
            lambda: {dice.pick("$divide", "$mod"): [of.number(), of.number() if dice.chance(0.2) else dice.pick(2, -3, 2.5)]},
            lambda: {dice.pick("$abs", "$ceil", "$floor"): of.number()},
            lambda: {dice.pick("$round", "$trunc"): [of.number(), dice.randint(-1, 2)]},
            lambda: {"$pow": [of.number(), dice.randint(0, 3)]},
            lambda: {dice.pick("$sum", "$avg", "$min", "$max"): dice.pick("$scores", "$items.qty", [of.number(), of.number()])},
            lambda: {dice.pick("$toInt", "$toLong", "$toDouble", "$toDecimal"): of.number()},
            lambda: {dice.pick("$bitAnd", "$bitOr", "$bitXor"): ["$serial", dice.pick("$ship.zip", "$region", 6)]},
            lambda: {"$size": of._sure_array()},
            lambda: {"$cmp": [of.any(), of.any()]},
            lambda: {"$strcasecmp": [of.string(), of.string()]},
            lambda: {dice.pick("$strLenCP", "$strLenBytes", "$binarySize"): {"$ifNull": [of.string(), ""]}},
            lambda: {dice.pick("$indexOfCP", "$indexOfBytes"): [of.string(), dice.choice(data.WORDS), *dice.some(range(4), 0, 2)]},
            lambda: {"$indexOfArray": [of.array(), of.any()]},
            lambda: {dice.choice(DATE_PARTS): {"date": of.date(), **self._zone()}},
            lambda: {"$dateDiff": {"startDate": of.date(), "endDate": of.date(), "unit": dice.choice(UNITS), **self._zone()}},
            lambda: {"$reduce": {"input": "$scores", "initialValue": of.number(), "in": {"$add": ["$$value", "$$this"]}}})

    def string(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(dice.choice(data.WORDS), "$name", "$state", "$ship.city")
        return dice.call(
            lambda: {"$concat": dice.several(of.string, 1, 3)},
            lambda: {dice.pick("$toLower", "$toUpper"): of.string()},
            lambda: {dice.pick("$substrCP", "$substrCP", "$substrBytes"): [of.string(), dice.randint(0, 3), dice.randint(0, 4)]},
            lambda: {dice.pick("$trim", "$ltrim", "$rtrim"): {"input": of.string(), **dice.maybe(0.5, chars=of.string())}},
            lambda: {dice.pick("$replaceOne", "$replaceAll"): {"input": of.string(), "find": dice.choice("ab,ö"), "replacement": "$state"}},
            lambda: {"$toString": dice.call(of.number, of.date, of.boolean)},
            lambda: {"$type": [of.any()]},
            lambda: {"$dateToString": {"date": of.date(), "format": dice.pick("%Y-%m-%d", "%H:%M:%S.%L%z", "%G-%V-%u", "%j %U %w %b"),
                                       **self._zone(), **dice.maybe(0.3, onNull="never")}})

    def boolean(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return safe_condition(dice)
        return dice.call(
            lambda: {dice.choice(COMPARISONS): dice.several(dice.pick(of.any, of.number, of.string), 2, 2)},
            lambda: {dice.pick("$and", "$or"): dice.several(lambda: safe(dice), 1, 3)},
            lambda: {dice.pick("$not", "$isArray", "$isNumber", "$toBool"): [of.any()]},
            lambda: {"$in": [of.any(), of._sure_array()]},
            lambda: {dice.pick("$setEquals", "$setIsSubset"): [of._sure_array(), of._sure_array()]},
            lambda: {dice.pick("$anyElementTrue", "$allElementsTrue"): [of._sure_array()]},
            lambda: {"$regexMatch": {"input": of.string(), "regex": dice.choice(data.PATTERNS)}})

    def date(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(dice.choice(data.DATES), "$when")
        unit = {"unit": dice.choice(UNITS), **self._zone()}
        return dice.call(
            lambda: {dice.pick("$dateAdd", "$dateSubtract"): {"startDate": of.date(), "amount": dice.pick(1, -1, 13, "$serial"), **unit}},
            lambda: {"$dateTrunc": {"date": of.date(), **unit, **dice.maybe(0.3, binSize=dice.randint(1, 5), startOfWeek="monday")}},
            lambda: {dice.pick("$add", "$subtract"): [of.date(), dice.pick(86_400_000, "$serial", "$ship.zip", data.number(dice))]},
            lambda: {"$dateFromParts": {"year": 2024, "month": "$serial", "day": dice.randint(-1, 32), "hour": "$region", **self._zone()}},
            lambda: {"$toDate": {dice.pick("$toString", "$toLong"): of.date()}})

    def array(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(dice.several(lambda: data.anything(dice, 1), 0, 3), "$tags", "$scores", "$items", "$items.qty")
        return dice.call(
            lambda: dice.several(of.any, 0, 3),
            lambda: {"$concatArrays": dice.several(of.array, 1, 3)},
            lambda: {"$reverseArray": [of.array()]},
            lambda: {"$slice": [of.array(), dice.randint(-3, 3), *dice.some([1, 2], 0, 1)]},
            lambda: {"$map": {"input": of.array(), "in": dice.pick("$$this.qty", {"$type": "$$this"}, ["$$this", safe(dice)])}},
            lambda: {"$filter": {"input": of.array(), "cond": {dice.choice(COMPARISONS): ["$$this", safe(dice)]},
                                 **dice.maybe(0.2, limit=2)}},
            lambda: {"$sortArray": {"input": dice.pick("$tags", "$items", "$items.qty"), "sortBy": dice.pick(1, -1)}},
            lambda: {"$range": ["$region", dice.randint(-2, 6), dice.pick(1, 2, -1)]},
            lambda: {"$zip": {"inputs": [of.array(), of.array()], **dice.maybe(0.5, useLongestLength=True)}},
            lambda: {"$split": [of.string(), dice.choice(", ab")]},
            lambda: {"$objectToArray": of.object()},
            lambda: {"$regexFindAll": {"input": of.string(), "regex": dice.choice(data.PATTERNS)}},
            lambda: {dice.pick("$firstN", "$lastN"): {"input": of._sure_array(), "n": dice.randint(1, 3)}})

    def object(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(data.value(dice, "ship"), "$ship")
        return dice.call(
            lambda: {"$mergeObjects": [of.object(), {dice.pick("zip", "x"): of.any()}]},
            lambda: {"$arrayToObject": [[["$state", of.any()], ["new", 1]]]},
            lambda: {"$setField": {"field": dice.pick("city", "x"), "input": of.object(), "value": safe(dice)}},
            lambda: {"$dateToParts": {"date": of.date(), **self._zone(), **dice.maybe(0.3, iso8601=True)}},
            lambda: {"$regexFind": {"input": of.string(), "regex": dice.choice(data.PATTERNS)}})

    def any(self) -> Any:
        dice, of = self._dice, self._operands
        if self._ends():
            return self._leaf(data.anything(dice), field(dice))
        if dice.chance(0.8):
            return dice.call(self.number, self.number, self.number, self.string, self.boolean, self.date, self.array, self.object)
        return dice.call(
            lambda: {"$cond": [of.boolean(), of.any(), of.any()]},
            lambda: {"$ifNull": [of.any(), of.any()]},
            lambda: {"$switch": {"branches": dice.several(lambda: {"case": of.boolean(), "then": of.any()}, 1, 2), "default": "other"}},
            lambda: {"$arrayElemAt": [of.array(), dice.randint(-3, 3)]},
            lambda: {dice.pick("$first", "$last"): [of.array()]},
            lambda: {"$getField": {"field": "city", "input": of.object()}},
            lambda: {"$let": {"vars": {"it": of.any()}, "in": ["$$it", "$$it.x"]}},
            lambda: {"$convert": {"input": field(dice), "to": dice.pick("int", "long", "double", "decimal", "string", "bool", "objectId"),
                                  "onError": "failed", **dice.maybe(0.5, onNull="none")}})

    def output(self) -> Any:
        """For a field of a result. Sets and inexact numbers occur only here, where the comparison can allow for them."""
        dice, of = self._dice, self._operands
        if dice.chance(0.9):
            return self.any()
        return dice.call(lambda: {dice.pick("$setUnion", "$setIntersection", "$setDifference"): [of.array(), of.array()]},
                         lambda: {dice.pick("$sqrt", "$exp", "$ln", "$log10", "$sin", "$cos", "$atan", "$tanh"): of.number()})
