"""The cases of a seed. A longer run begins with the cases of a shorter one."""
import itertools
from collections.abc import Iterator, Sequence

import generate_data as data
import generate_owners as owners
import generate_unique as unique
import generate_writes as writes
from cases import COLLECTION, LAYOUTS, Case
from generate_expressions import safe
from generate_pipelines import pipeline
from generate_queries import Queries
from promises import PLAIN_FIELDS, promises_of
from values import Document

COMMANDS_PER_COLLECTION = 125
COLLECTIONS_PER_BUILD = 4  # of global indexes
# A sharded command costs MongoDB several times as much.
USUAL_LAYOUTS = ("unsharded", "ranged", "unsharded", "unsharded", "compound", "unsharded", "unsharded", "hashed", "unsharded", "spread")


def _find(queries: Queries) -> Document:
    dice = queries.dice
    command: Document = {"find": COLLECTION, "filter": queries.filter(), **dice.maybe(0.1, batchSize=dice.randint(0, 3))}
    if dice.chance(0.4):
        command["projection"] = dice.call(queries.projection, queries.projection, queries.array_projection, lambda: {"out": safe(dice)})
    if dice.chance(0.5):
        command.update(dice.maybe(0.4, skip=dice.randint(0, 3), limit=dice.randint(1, 6)))
        command.update(filter=queries.wide_filter(), sort=queries.sort())
        if dice.chance(0.1):
            names = dice.some(PLAIN_FIELDS, 1, 2)
            command.update(sort={name: dice.pick(1, -1) for name in names}, projection={"_id": 0, **dict.fromkeys(names, 1)})
    elif dice.chance(0.05):
        array = dice.choice(data.ARRAY_PATHS)
        command.update(filter={array: {"$elemMatch": queries.on_element(array)}}, projection={f"{array}.$": 1})
    elif dice.chance(0.05):
        command = {"find": COLLECTION, "filter": queries.filter(), "sort": queries.sort(),
                   "collation": {"locale": "en", "strength": dice.randint(1, 3), **dice.maybe(0.3, numericOrdering=True)}}
    return command


def _count(queries: Queries) -> Document:
    return {"count": COLLECTION, "query": queries.filter(), **queries.dice.maybe(0.15, skip=2, limit=3)}


def _distinct(queries: Queries) -> Document:
    return {"distinct": COLLECTION, "key": queries.dice.choice(data.PATHS + data.POSITION_PATHS), "query": queries.wide_filter()}


def _aggregate(queries: Queries) -> Document:
    return {"aggregate": COLLECTION, "pipeline": pipeline(queries), "cursor": queries.dice.maybe(0.05, batchSize=2)}


SHARES = {_find: 34, _count: 6, _distinct: 4, _aggregate: 36, writes.update: 13, writes.find_and_modify: 4, writes.delete: 2,
          writes.insert: 1}


def generate(seed: int, layouts: Sequence[str] = USUAL_LAYOUTS) -> Iterator[Case]:
    for number, layout in enumerate(itertools.cycle(layouts)):
        dice = data.Dice(f"{seed}/{number}")
        if layout == "spread" or LAYOUTS[layout].field:
            turn = number if layout == "spread" else number // len(layouts)
            indexes = unique.indexes(data.Dice(f"{seed}/indexes/{turn // COLLECTIONS_PER_BUILD}"))
            documents, shares = unique.documents(dice, indexes), SHARES | unique.SHARES
            if LAYOUTS[layout].field == owners.FIELD:
                documents, shares = owners.with_owners(dice, documents), shares | owners.SHARES
        else:
            indexes, documents, shares = data.indexes(dice, layout), data.documents(dice), SHARES
        queries = Queries(dice, layout, indexes, documents)
        for make in dice.choices(list(shares), list(shares.values()), k=COMMANDS_PER_COLLECTION):
            attempts = (Case(layout, indexes, documents, make(queries)) for _ in itertools.count())
            yield next(filter(promises_of, attempts))
