"""Random pipelines: some stages that choose and reshape documents, then some that compute a result."""
import generate_data as data
from cases import COLLECTION
from generate_expressions import COMPARISONS, Expressions, field, safe
from generate_queries import Queries
from values import Document

Pipeline = list[Document]


def _page(queries: Queries) -> Pipeline:
    dice = queries.dice
    return [{"$sort": queries.sort()}, *({name: dice.randint(1, 5)} for name in dice.some(["$skip", "$limit"], 0, 2))]


def reshape(queries: Queries) -> Document:
    dice = queries.dice
    array = "$" + dice.pick(*data.ARRAY_PATHS, "mixed", "mixed.x")
    return dict(dice.call(
        lambda: {"$match": queries.filter()},
        lambda: {"$unwind": array},
        lambda: {"$unwind": {"path": array, **dice.maybe(0.6, preserveNullAndEmptyArrays=True, includeArrayIndex="place")}},
        lambda: {dice.pick("$set", "$addFields"): {dice.pick("absent", "mixed", "mixed.x", "ship.note", "items.note"): safe(dice)}},
        lambda: {"$unset": queries.separate_paths()},
        lambda: {"$project": queries.projection()}))


def accumulator(queries: Queries) -> Document:
    dice = queries.dice
    ranking = {"sortBy": {dice.choice(data.SCALAR_PATHS): dice.pick(1, -1), "_id": 1}, "output": field(dice)}
    return dict(dice.call(
        lambda: dice.pick({"$sum": 1}, {"$count": {}}),
        lambda: {dice.pick("$sum", "$avg"): dice.pick("$price", "$price", "$serial", field(dice))},
        lambda: {dice.pick("$sum", "$avg", "$stdDevPop", "$stdDevSamp"): dice.pick("$serial", "$ship.zip")},
        lambda: {dice.pick("$min", "$max", "$addToSet"): field(dice)},
        lambda: {dice.pick("$first", "$last", "$push"): safe(dice)},
        lambda: {dice.pick("$minN", "$maxN", "$firstN", "$lastN"): {"input": field(dice), "n": dice.randint(1, 3)}},
        lambda: dice.pick({dice.pick("$top", "$bottom"): ranking}, {dice.pick("$topN", "$bottomN"): {**ranking, "n": 2}})))


def _group(queries: Queries) -> Pipeline:
    dice = queries.dice
    outputs = {f"out{number}": accumulator(queries) for number in range(dice.randint(0, 3))}
    group = {"$group": {"_id": dice.pick(None, "$state", "$region", field(dice), safe(dice)), **outputs}}
    after = dice.pick([], [], [{"$sort": {"_id": dice.pick(1, -1)}}, {"$limit": 3}], [{"$match": {"out0": {"$gt": 1}}}])
    return [*dice.pick([], [{"$sort": queries.sort()}]), group, *after]


def summary(queries: Queries) -> Pipeline:
    dice = queries.dice
    output = dice.maybe(0.5, output={"out": accumulator(queries)})
    return [dice.pick({"$count": "total"}, {"$sortByCount": field(dice)},
                      {"$bucket": {"groupBy": dice.pick("$price", "$mixed"), "boundaries": [0, 2, 5.5, 100], "default": "other", **output}},
                      {"$bucketAuto": {"groupBy": "$" + dice.choice(data.SCALAR_PATHS), "buckets": dice.randint(1, 4), **output}})]


def _lookup(queries: Queries) -> Pipeline:
    dice = queries.dice
    local, foreign = dice.pick(("region", "_id"), ("scores", "serial"), ("tags", "items.sku"), ("name", "ship.city"), ("price", "scores"),
                               ("mixed", "mixed"))
    inner = [{"$match": {"$expr": {dice.choice(COMPARISONS): [f"${foreign}", "$$own"]}}}, *dice.pick([], _page(queries))]
    join = dice.pick({"localField": local, "foreignField": foreign}, {"let": {"own": f"${local}"}, "pipeline": inner})
    return [{"$lookup": {"from": COLLECTION, **join, "as": "joined"}}, {"$project": {"joined._id": 1}}]


def _window(queries: Queries) -> Pipeline:
    dice = queries.dice
    window = {dice.pick("documents", "documents", "range"): [dice.pick("unbounded", -2, 0), dice.pick("unbounded", 0, 1)]}
    output = dice.pick({dice.pick("$rank", "$denseRank", "$documentNumber"): {}}, {"$locf": field(dice)},
                       {"$shift": {"output": field(dice), "by": dice.randint(-2, 2), "default": "none"}},
                       {dice.pick("$sum", "$avg"): dice.pick("$region", "$ship.zip"), "window": window},
                       {dice.pick("$min", "$max", "$push", "$first", "$last"): field(dice), "window": window})
    return [{"$setWindowFields": {**dice.maybe(0.6, partitionBy="$state"), "sortBy": {"serial": 1}, "output": {"out": output}}},
            {"$project": {"out": 1}}]


def pipeline(queries: Queries) -> Pipeline:
    dice = queries.dice
    stages: Pipeline = [{"$match": queries.filter()}] if dice.chance(0.35) else []
    if dice.chance(0.45):
        return [*stages, {"$project": {"out": Expressions(dice, dice.pick(1, 1, 2, 2, 3)).output()}}]
    if dice.chance(0.2):
        stages += _page(queries)
    stages += dice.several(lambda: reshape(queries), 0, 2)
    if dice.chance(0.75):
        return [*stages, *dice.pick(_group, _group, _group, _group, _group, _page, _page, summary, summary, _window, _lookup)(queries)]
    return [*stages, dice.call(lambda: {"$match": queries.filter()}, lambda: reshape(queries),
                               lambda: {"$replaceWith": {"$mergeObjects": [{"out": safe(dice)}, "$ship"]}},
                               lambda: {"$unionWith": {"coll": COLLECTION, "pipeline": [{"$match": queries.filter()}]}},
                               lambda: {"$facet": {"page": _page(queries), "summary": summary(queries)}})]
