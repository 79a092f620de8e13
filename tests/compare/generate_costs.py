"""Cases for the hunt for cliffs. They combine the parts of the other generators with loops, long lists, joins and windows.

A cliff often needs several parts that name the same fields. So each case has a focus, the fields of one index, which its parts prefer.
"""
import itertools
from collections.abc import Iterator
from typing import Any

import generate_data as data
import generate_pipelines as pipelines
from cases import COLLECTION
from cost_cases import ADDED, COUNT, NEW_DOCUMENTS, NUMBERS, POSITION, WORDS, CostCase, Sizes, document
from generate_data import Dice
from generate_expressions import COMPARISONS, DATE_PARTS, Expressions
from generate_pipelines import Pipeline
from generate_queries import Queries
from values import Document

CASES_PER_COLLECTION = 125
FEW_VALUES, MANY_VALUES = ["region", "state", "ship.zip"], ["serial", "when"]
SPECIAL_KEYS = [None, {"text": "text"}, {"scores": 1}, None, {"text": 1}, {"ship.$**": 1}, {"scores": 1}]


class LongExpressions(Expressions):
    """Adds loops over the stored arrays, and constant lists. In a loop, $$this is a position in each stored array."""

    def __init__(self, dice: Dice, depth: int, in_loop: bool = False) -> None:
        super().__init__(dice, 0)
        self._depth, self._in_loop = depth, in_loop
        if depth:
            self._operands = LongExpressions(dice, depth - 1, in_loop)

    def _position(self) -> Any:
        return "$$this" if self._in_loop and self._dice.chance(0.8) else self._dice.pick("$region", -1)

    def _long_array(self) -> Any:
        return self._dice.pick("$scores", "$scores", "$tags", "$items", NUMBERS, WORDS) if self._dice.chance(0.9) else self._sure_array()

    def access(self) -> Any:
        """Reads a little of a long array."""
        dice, array, at = self._dice, self._long_array(), self._position()
        few = dice.pick([at], [at] if self._in_loop else "$scores")
        return dice.pick({"$arrayElemAt": [array, at]}, {"$arrayElemAt": [array, at]}, {dice.pick("$size", "$first", "$last"): [array]},
                         {"$slice": [array, at, 2]}, {dice.pick("$firstN", "$lastN"): {"input": array, "n": 2}},
                         dice.pick({"$in": [at, array]}, {"$indexOfArray": [array, at]}),
                         {dice.pick("$setIsSubset", "$setIsSubset", "$setIntersection", "$setDifference"): [few, array]})

    def loop(self) -> Any:
        dice = self._dice
        inner = LongExpressions(dice, min(self._depth, 1), in_loop=True)
        over, part = dice.pick("$scores", {"$range": [0, {"$size": "$scores"}]}), dice.call(inner.access, inner.access, inner.any)
        name = {"$toString": "$$this"}
        join, first, piece = dice.pick(("$concatArrays", [], [dice.pick("$$this", part, {"$last": "$$value"})]), ("$concat", "", name),
                                       ("$setUnion", [], ["$$this"]), ("$mergeObjects", {}, {"$arrayToObject": [[[name, 1]]]}))
        joined = {join: dice.pick(["$$value", piece], ["$$value", piece], [piece, "$$value"])}
        return dice.pick({"$map": {"input": over, "in": part}}, {"$filter": {"input": over, "cond": part}},
                         {"$reduce": {"input": over, "initialValue": first, "in": dice.pick(joined, {"$cond": [part, joined, "$$value"]})}})

    def number(self) -> Any:
        return "$$this" if self._in_loop and self._dice.chance(0.3) else super().number()

    def string(self) -> Any:
        return "$text" if self._dice.chance(0.05) else super().string()

    def any(self) -> Any:
        return self.access() if self._dice.chance(0.1) else super().any()


class Costs:
    """The parts of one case."""

    def __init__(self, queries: Queries, key: Document) -> None:
        self._queries, self._dice, self._key = queries, queries.dice, key

    def _field(self) -> str:
        return self._dice.choice(list(self._key) if self._dice.chance(0.8) else data.SCALAR_PATHS)

    def _order(self) -> Document:
        turn = self._dice.pick(1, 1, -1)
        return {path: way * turn for path, way in self._key.items()} if self._dice.chance(0.8) else self._queries.sort()

    def _value(self) -> Any:
        dice = self._dice
        expressions = LongExpressions(dice, dice.pick(1, 1, 2))
        return dice.call(expressions.loop, expressions.loop, expressions.access, expressions.any, expressions.any,
                         lambda: {dice.choice(DATE_PARTS): "$when"}, lambda: f"${self._field()}")

    def _filter(self) -> Document:
        dice, path = self._dice, self._dice.pick(next(iter(self._key)), self._field())
        operand = self._queries.operand(path)
        return dict(dice.call(self._queries.filter, self._queries.filter,
                              lambda: {path: dice.pick(operand, {dice.pick("$gte", "$lt"): operand})},
                              lambda: {path: {dice.pick("$gte", "$gte", "$lt"): operand}},
                              lambda: {"$expr": {dice.pick("$eq", dice.choice(COMPARISONS)): [f"${path}", {"$literal": operand}]}},
                              lambda: dice.pick({dice.pick("serial", "scores"): {dice.pick("$in", "$in", "$nin"): NUMBERS}},
                                                {"tags": {dice.pick("$in", "$all"): WORDS}}, {"$expr": self._value()})))

    def _projection(self) -> Document:
        return {"_id": 0, **dict.fromkeys(self._dice.pick(self._key, [self._field()]), 1)}

    def _window(self) -> Pipeline:
        dice, value = self._dice, self._dice.pick("$price", "$serial")
        function = dice.pick({dice.pick("$avg", "$sum", "$min", "$stdDevPop"): value}, {dice.pick("$push", "$addToSet", "$last"): value},
                             {dice.pick("$minN", "$maxN"): {"input": value, "n": 3}},
                             {"$median": {"input": value, "method": "approximate"}})
        output = {"out": {**function, "window": {"documents": dice.pick([-5, 0], [-5, 0], [0, COUNT])}}}
        order = {dice.pick("_id", *MANY_VALUES): 1}
        if dice.chance(0.15):
            return [{"$fill": {"sortBy": order, "output": {"out": {"method": "locf"}}}}]
        return [{"$setWindowFields": {**dice.maybe(0.4, partitionBy="$region"), "sortBy": order, "output": output}}]

    def _lookup(self) -> Pipeline:
        dice = self._dice
        paths = dice.some(list(dict.fromkeys([*self._key, *dice.some(MANY_VALUES, 1, 1)])), 1, min(2, len(self._key)))
        tests = [{dice.pick("$eq", "$eq", "$eq", "$lt"): [f"${path}", f"$$v{index}"]} for index, path in enumerate(paths)]
        inner = [*dice.call(list, list, self._group, self._stages), {"$match": {"$expr": {"$and": tests}}},
                 *dice.pick([], [{"$sort": self._order()}]), dice.pick({"$limit": 1}, {"$count": "n"})]
        join = {"let": {f"v{index}": f"${path}" for index, path in enumerate(paths)}, "pipeline": inner}
        if dice.chance(0.25):
            join = {"localField": dice.pick("serial", "scores"), "foreignField": dice.pick("_id", "serial")}
        return [{"$limit": dice.pick(5, 20)}, {"$lookup": {"from": COLLECTION, **join, "as": "out"}}]

    def _stages(self) -> Pipeline:
        dice = self._dice
        return list(dice.call(lambda: [{"$match": self._filter()}], lambda: [{"$match": self._filter()}],
                              lambda: [{"$set": {f"new{index}": dice.pick(True, "$price")}} for index in range(dice.pick(1, 1, 8))],
                              lambda: [{"$sort": self._order()}], lambda: [{"$sort": self._order()}],
                              lambda: [{"$unwind": "$" + dice.choice(data.ARRAY_PATHS)}],
                              lambda: [dice.pick({"$skip": dice.pick(80, COUNT)}, pipelines.reshape(self._queries))]))

    def _group(self) -> Pipeline:
        dice, paths = self._dice, [f"${path}" for path in self._key]
        plain = {dice.pick("$first", "$last", "$last", "$sum", "$addToSet"): dice.pick(paths[-1], f"${self._field()}")}
        output = dice.pick(plain, plain, pipelines.accumulator(self._queries), {dice.pick("$max", "$sum"): self._value()})
        group = {"$group": {"_id": dice.pick(None, paths[0], paths[0], f"${self._field()}"), "out": output}}
        return [group, {"$project": {"out": {"$size": "$out"}}}] if output.keys() & {"$push", "$addToSet"} else [group]

    def _end(self) -> Pipeline:
        """Its results are small, so the time goes into computing them."""
        dice = self._dice
        return list(dice.call(self._group, self._group, self._group, lambda: [{"$project": {"out": self._value()}}],
                              lambda: [{"$group": {"_id": None, "out": {"$max": self._value()}}}],
                              lambda: dice.pick([{"$limit": 10}], [{"$project": self._projection()}], pipelines.summary(self._queries))))

    def aggregate(self) -> Document:
        dice = self._dice
        stages = [stage for _ in range(dice.pick(0, 1, 1, 2, 2, 3)) for stage in self._stages()]
        if dice.chance(0.2):
            use = dice.pick({"$project": {"out": 1}}, {"$group": {"_id": None, "out": {"$last": "$out"}}})
            stages = [*stages[:1], *dice.call(self._window, self._lookup), *dice.pick([], [], [{"$limit": 10}]), use]
        else:
            stages += self._end()
        collation = {"collation": {"locale": "en", "strength": 2}} if dice.chance(0.04) else {}
        return {"aggregate": COLLECTION, "pipeline": stages, "cursor": {}, **collation}

    def find(self) -> Document:
        dice = self._dice
        page = dice.pick({"limit": 1}, {"limit": 10, **dice.maybe(0.5, skip=dice.pick(80, COUNT))}, {"projection": self._projection()})
        return {"find": COLLECTION, "filter": self._filter() if dice.chance(0.85) else {}, **dice.maybe(0.35, sort=self._order()), **page}

    def count(self) -> Document:
        return {**self._dice.pick({"count": COLLECTION}, {"distinct": COLLECTION, "key": self._field()}), "query": self._filter()}

    def write(self) -> Document:
        """Changes nothing that a later case reads, or can be undone."""
        dice = self._dice
        if dice.chance(0.1):
            return {"insert": COLLECTION, "documents": NEW_DOCUMENTS}
        counted = {"$inc": {"views": 1}}
        change = dice.pick(counted, counted, {"$push": {"scores": ADDED}}, [{"$set": {"views": {"$add": ["$views", 1]}}}])
        match = dice.pick({"_id": 1}, {"_id": 1}, self._filter(), self._filter(), {dice.pick("_id", "serial"): POSITION})
        return {"update": COLLECTION, "updates": [{"q": match, "u": counted if POSITION in match.values() else change}]}


def _indexes(dice: Dice, number: int, time_series: bool) -> list[Document]:
    """The first three may be a focus."""
    many = dice.some(MANY_VALUES, 2, 2)
    keys: list[Document | None] = [{dice.choice(FEW_VALUES): 1, many[0]: dice.pick(1, -1)}, {many[0]: 1}, {many[1]: 1}]
    others = [] if time_series else data.indexes(dice, "unsharded")[:2]
    keys.append(None if time_series else SPECIAL_KEYS[number % len(SPECIAL_KEYS)])
    return [*({"name": f"key{index}", "key": key} for index, key in enumerate(keys) if key),
            *(index for index in others if index["key"] not in keys)]


def generate(seed: int) -> Iterator[CostCase]:
    examples = [document(Sizes(), number) for number in range(0, Sizes().documents, 10)]
    for number in itertools.count():
        dice, time_series = Dice(f"costs {seed}/{number}"), number % 10 == 9
        indexes = _indexes(dice, number, time_series)
        queries = Queries(dice, "unsharded", indexes[:3], examples)
        for _ in range(CASES_PER_COLLECTION):
            costs = Costs(queries, indexes[dice.pick(0, 0, 1, 2)]["key"])
            kinds = [costs.aggregate, costs.find, costs.count, costs.write]
            command = dice.choices(kinds, [68, 18, 5, 0 if time_series else 9])[0]()
            is_update = "update" in command
            yield CostCase(indexes, command, time_series, is_update and dice.chance(0.7 if POSITION in repr(command) else 0.1))
