"""Orders with skewed values, random indexes, and the queries that applications send to them."""
import datetime
import random
from dataclasses import dataclass
from typing import Any

from values import Document

ORDERS = "orders"
EPOCH = datetime.datetime(2025, 1, 1)
STATUSES = {"done": 70, "sent": 20, "paid": 9, "new": 1}
# For each field, the conditions on it, with their weights.
LABEL = {"equal": 12, "$in": 4, "$ne": 1, "$nin": 1, "$expr equal": 1}
REFERENCE = {"equal": 12, "$in": 4, "$expr equal": 1}
MEASURE = {"between": 8, "beyond": 8, "equal": 1, "$not": 1, "$expr beyond": 1}
CONDITIONS = {
    "_id": {**MEASURE, **REFERENCE}, "customer": REFERENCE, "status": LABEL, "address.city": LABEL, "created": MEASURE, "total": MEASURE,
    "archived": {"equal": 4, "$ne": 1}, "email": {"equal": 4, "prefix": 3, "$regex": 1},
    "coupon": {"equal": 4, "$exists": 3, "null": 1, "not null": 2, "$type": 1},
    "tags": {"equal": 8, "$in": 4, "$all": 3, "$size": 1, "$ne": 1}, "items.sku": {"equal": 4, "$in": 2, "$elemMatch": 3}}
LABELS = ["customer", "status", "address.city", "archived", "coupon"]
SORTED = ["created", "total", "email", "_id"]
OPTIONAL = "coupon"
ARRAYS = ["tags", "items.sku"]
PARTIAL: list[Document] = [{"archived": False}, {"status": "new"}, {"total": {"$gte": 1000}}]


@dataclass
class Query:
    kind: str
    command: Document
    # The fields by which the answer is sorted.
    sort: list[str]


def values_at(value: Any, path: str) -> list[Any]:
    if isinstance(value, list):
        return [found for element in value for found in values_at(element, path)]
    name, _, rest = path.partition(".")
    return [value] if not path else values_at(value[name], rest) if name in value else []


class Shop:
    def __init__(self, seed: str) -> None:
        self._random = random.Random(seed)
        self.documents = [self._order(number) for number in range(self._random.randint(2000, 4000))]
        self._values = {path: sorted(values_at(self.documents, path)) for path in CONDITIONS}
        self._distinct = {path: sorted(set(values)) for path, values in self._values.items()}
        self.indexes = list({index["name"]: index for index in (self._index() for _ in range(self._random.randint(2, 7)))}.values())

    def _chance(self, share: float) -> bool:
        return self._random.random() < share

    def _weighted(self, weights: dict[str, int]) -> str:
        return self._random.choices(list(weights), list(weights.values()))[0]

    def _skewed(self, most: int) -> int:
        """As by Zipf's law."""
        return int(most ** self._random.random())

    def _order(self, number: int) -> Document:
        draw = self._random
        order = {"_id": number, "customer": self._skewed(800), "status": self._weighted(STATUSES), "archived": self._chance(0.1),
                 "created": EPOCH + datetime.timedelta(hours=number + draw.randrange(50)), "total": int(draw.lognormvariate(6, 1.2)),
                 "email": "".join(draw.choices("abcdefghijklmnop", k=6)) + "@example.org", "address": {"city": f"city {self._skewed(60)}"},
                 "tags": sorted({f"tag {self._skewed(100)}" for _ in range(draw.randint(1, 4))}),
                 "items": [{"sku": self._skewed(3000), "qty": self._skewed(8)} for _ in range(draw.randint(1, 3))]}
        return order | ({"coupon": f"code {self._skewed(20)}"} if self._chance(0.05) else {})

    def _index(self) -> Document:
        draw = self._random
        paths = [draw.choice([path for path in CONDITIONS if path != "_id"])]
        if paths == ["items.sku"] and self._chance(0.5):
            paths.append("items.qty")
        paths += [draw.choice(more) for more, share in ((LABELS, 0.3), (SORTED, 0.5), (["_id"], 0.25)) if self._chance(share)]
        key = {path: -1 if path in SORTED and self._chance(0.4) else 1 for path in paths}
        index: Document = {"key": key, "name": "_".join(f"{path}_{direction}" for path, direction in key.items())}
        if paths[0] == OPTIONAL and self._chance(0.5):
            index["sparse"] = True
        elif self._chance(0.1):
            index["partialFilterExpression"] = draw.choice(PARTIAL)
        return index

    def _value(self, path: str) -> Any:
        """Half of the time, frequent values are also asked for frequently."""
        return self._random.choice((self._values if self._chance(0.5) else self._distinct)[path])

    def _condition(self, path: str) -> Document:
        draw, values, value = self._random, self._values[path], self._value(path)
        width = self._skewed(len(values))
        start = draw.randrange(len(values) - width)
        side, edge = draw.choice([("$lt", values[width]), ("$lte", values[width]), ("$gt", values[-width]), ("$gte", values[-width])])
        kind = self._weighted(CONDITIONS[path])
        if kind.startswith("$expr"):
            return {"$expr": {"$eq": ["$" + path, value]} if kind == "$expr equal" else {side: ["$" + path, edge]}}
        if kind == "$elemMatch":
            return {"items": {"$elemMatch": {"sku": value, "qty": {"$gte": self._skewed(8)}}}}
        listed = [value, *(self._value(path) for _ in range(self._skewed(3 if path == "status" else 30)))]
        return {path: {
            "equal": value, "$in": {"$in": listed}, "$ne": {"$ne": value}, "$nin": {"$nin": listed}, "$all": {"$all": listed[:2]},
            "between": {"$gte": values[start], "$lt": values[start + width]}, "beyond": {side: edge}, "$not": {"$not": {side: edge}},
            "prefix": {"$regex": "^" + str(value)[:draw.randint(1, 3)]}, "$regex": {"$regex": str(value)[1:4], "$options": "i"},
            "$exists": {"$exists": self._chance(0.7)}, "null": None, "not null": {"$ne": None}, "$type": {"$type": "string"},
            "$size": {"$size": draw.randint(1, 4)}}[kind]}

    def _filter(self, may_branch: bool = True) -> tuple[Document, Document]:
        """Most filters are written for an index. Also returns the rest of its key."""
        draw = self._random
        index = draw.choice(self.indexes) if self._chance(0.75) else {"key": {}}
        key = [part for part in index["key"].items() if part[0] in CONDITIONS]
        used = 0 if not key or self._chance(0.1) else draw.randint(1, len(key))
        others = draw.sample(list(CONDITIONS), draw.choice([0, 0, 0, 1, 1, 2] if key else [0, 1, 1, 1, 2, 3]))
        parts = [self._condition(path) for path in dict.fromkeys([*dict(key[:used]), *others])]
        if "partialFilterExpression" in index and self._chance(0.8):
            parts.append(index["partialFilterExpression"])
        if may_branch and self._chance(0.12):
            branches = [self._filter(False)[0] or self._condition("_id") for _ in range(draw.randint(2, 3))]
            parts = [*parts[:draw.randint(0, 1)], {"$or": branches}]
        merged = {name: value for part in parts for name, value in part.items()}
        return merged if len(merged) == len(parts) else {"$and": parts}, dict(key[used:])

    def _sort(self, rest_of_key: Document, total: bool) -> Document:
        key = {path: direction for path, direction in rest_of_key.items() if path not in ARRAYS}
        sign = self._random.choice([1, -1])
        sort = {path: sign * way for path, way in (key if key and self._chance(0.7) else {self._random.choice(SORTED): 1}).items()}
        if total:
            sort.setdefault("_id", list(sort.values())[-1])
        return sort

    def _after(self, sort: Document) -> Document:
        """The next page, by the last document of the previous one."""
        last, paths = self._random.choice(self.documents), [path for path in sort if path != OPTIONAL]
        return {"$or": [{**{equal: values_at(last, equal)[0] for equal in paths[:number]},
                         path: {"$gt" if sort[path] > 0 else "$lt": values_at(last, path)[0]}} for number, path in enumerate(paths)]}

    def query(self) -> Query:
        draw = self._random
        match, rest_of_key = self._filter()
        kind = self._weighted({"find": 25, "sorted find": 10, "page": 20, "next page": 3, "count": 7, "countDocuments": 10, "distinct": 8,
                               "$group": 8, "page by pipeline": 7, "$unwind": 2})
        sort = self._sort(rest_of_key, "page" in kind) if "page" in kind or kind == "sorted find" else {}
        skip, limit = draw.choice([0, 0, 0, 0, 20, 100, 500]), draw.choice([1, 10, 20, 50, 100])
        field = draw.choice([*rest_of_key][:1] * 5 + LABELS + ARRAYS)
        find = {"find": ORDERS, "filter": match, "projection": dict.fromkeys([draw.choice(SORTED), *sort], 1)}
        if self._chance(0.1):
            find["projection"] = {"_id": 0, **dict.fromkeys([field, *sort], 1)}
        pipelines: dict[str, list[Document]] = {
            "countDocuments": [{"$group": {"_id": 1, "n": {"$sum": 1}}}],
            "$group": [{"$group": {"_id": "$" + field, **draw.choice([{}, {"n": {"$sum": 1}}, {"n": {"$sum": "$total"}}])}}],
            "page by pipeline": [{"$sort": sort}, {"$skip": skip}, {"$limit": limit}],
            "$unwind": [{"$unwind": "$tags"}, {"$group": {"_id": "$tags", "n": {"$max": "$total"}}}]}
        commands: dict[str, Document] = {
            "find": find, "sorted find": {**find, "sort": sort}, "count": {"count": ORDERS, "query": match},
            "page": {"find": ORDERS, "filter": match, "sort": sort, "skip": skip, "limit": limit},
            "next page": {"find": ORDERS, "filter": {"$and": [match, self._after(sort)]}, "sort": sort, "limit": limit},
            "distinct": {"distinct": ORDERS, "key": field, "query": match}}
        command = commands.get(kind) or {"aggregate": ORDERS, "pipeline": [{"$match": match}, *pipelines[kind]], "cursor": {}}
        return Query(kind + (" with $or" if "$or" in match else ""), command, list(sort))
