"""Text and geo searches in all kinds of requests, beside a real MongoDB."""
import itertools
import os
import subprocess
import sys
from typing import Any

from compatibility import Both
from schemas import insert, update
from site_of_test import SOURCE, Cluster, Site, outside_program

SCORE = {"$meta": "textScore"}
CATS = {"$text": {"$search": "cats"}}


def point(x: float, y: float) -> Any:
    return {"type": "Point", "coordinates": [x, y]}


def polygon(*rings: Any) -> Any:
    return {"type": "Polygon", "coordinates": rings}


NEAR = {"at": {"$near": {"$geometry": point(3.2, 0)}}}
SQUARE = [[0, 0], [4, 0], [4, 4], [0, 4], [0, 0]]
INVALID = [point(0, 91), point(float("nan"), 0), polygon(SQUARE[:-1]), polygon([[0, 0], [4, 4], [4, 0], [0, 4], [0, 0]]), polygon(),
           polygon(SQUARE, [[5, 5], [6, 5], [6, 6], [5, 5]]), {"type": "LineString", "coordinates": [[1, 1], [1, 1]]}, {"type": "Circle"},
           [point(1, 1), point(2, 2)]]


def requests(name: str) -> list[Any]:
    indexes = [{"key": {"t": "text"}, "name": "t", "weights": {"u": 2}}, {"key": {"at": "2dsphere"}, "name": "at"}]
    find, create = {"find": name}, {"createIndexes": name, "indexes": indexes}
    nearest = [{"$geoNear": {"near": "$$at", "distanceField": "d", "includeLocs": "l"}}, {"$limit": 1}]
    mice = {"$match": {"$text": {"$search": "mouse"}}}
    others: list[list[Any]] = [[mice], [mice, {"$sort": {"t": 1}}, {"$project": {"t": 1}}]]
    pipelines: list[list[Any]] = [
        [{"$match": CATS}, {"$facet": {"best": [{"$sort": {"s": SCORE}}, {"$limit": 2}], "n": [{"$count": "n"}]}}],
        [{"$match": CATS | {"$expr": {"$gt": ["$_id", 1]}}}, {"$replaceWith": {"a": ["$t", 1]}}, {"$sort": {"s": SCORE}}],
        [{"$sort": {"_id": 1}}, {"$lookup": {"from": name, "let": {"at": "$at"}, "pipeline": nearest, "as": "same"}}],
        [{"$sort": {"_id": 1}}, {"$lookup": {"from": name, "as": "cats", "pipeline": [{"$match": CATS}, {"$sort": {"s": SCORE}}]}}],
        [{"$set": {"s": SCORE}}],
        [{"$match": {}}, {"$geoNear": {"near": point(2.1, 0), "distanceField": "d"}}],
        *([{"$match": CATS}, {"$unionWith": {"coll": name, "pipeline": other}}, {"$project": {"s": SCORE}}, {"$sort": {"_id": 1, "s": 1}}]
          for other in others)]
    return [
        find | {"filter": CATS}, find | {"filter": NEAR}, create, create, {"listIndexes": name},
        {"createIndexes": name, "indexes": [{"key": {"v": "text"}, "name": "v"}]}, find | {"projection": {"s": SCORE}},
        find | {"filter": CATS | {"_id": 2}, "projection": {"s": SCORE}}, find | {"filter": NEAR, "limit": 1},
        find | {"filter": NEAR, "sort": {"_id": -1}}, find | {"filter": {"$or": [CATS, {"_id": 0}]}, "sort": {"_id": 1}},
        find | {"filter": {"$nor": [CATS]}}, find | {"filter": CATS | NEAR}, {"count": name, "query": CATS},
        {"count": name, "query": NEAR}, find | {"filter": {"at": {"$near": {"$geometry": {"coordinates": [3.2, 0]}}}}},
        find | {"filter": {"$or": [CATS, {"_id": 0}]}, "sort": {"_id": 1}, "projection": {"s": SCORE}},
        {"distinct": name, "key": "_id", "query": CATS}, *({"aggregate": name, "pipeline": one, "cursor": {}} for one in pipelines),
        *(insert(name, {"_id": 99, "at": shape}) for shape in INVALID), insert(name, {"_id": 99, "language": "klingon"}),
        *(find | {"filter": {"at": {"$geoIntersects": {"$geometry": shape}}}} for shape in INVALID),
        update(name, CATS, {"$inc": {"n": 1}}, multi=True), update(name, NEAR, {"$set": {"t": "dog"}}),
        {"findAndModify": name, "query": CATS, "sort": {"s": SCORE}, "fields": {"s": SCORE}, "remove": True},
        {"findAndModify": name, "query": NEAR, "update": {"$set": {"at": point(50, 50)}}},
        {"delete": name, "deletes": [{"q": NEAR, "limit": 1}]}, find | {"filter": NEAR}, find | {"filter": CATS, "sort": {"s": SCORE}},
        {"dropIndexes": name, "index": {"_fts": "text", "_ftsx": 1}}, find | {"filter": CATS}]


def searches_in_every_request_like_mongodb(site: Site) -> None:
    both = Both(site)
    both.fill([{"t": "Cat " * n + "and mouse", "at": point(n, 0)} for n in range(8)])
    for command in *requests("c"), *requests("plain"):
        both.run(command, without=("createdCollectionAutomatically",))
    both.finish()


def unusual_indexes_search_like_mongodb(site: Site) -> None:
    both = Both(site)
    both.fill([{"t": "cats", "at": point(1, 1), "l": [1, 2], "m": [3, 4], "s": 1}, {"u": "cats", "at": point(5, 1), "l": 2, "m": 5, "s": 1},
               {"a": {"b": "cats"}}])
    for name in "c", "plain":
        both.run(insert(name, {"_id": 3, "a.b": "cats", "s": 1}, {"_id": 4, "u": "other cats"}, {"_id": 5, "u": "Other cats"}))
    inside = {"at": {"$geoWithin": {"$geometry": polygon(SQUARE)}}}
    wider = {"at": {"$geoWithin": {"$geometry": polygon([[2 * x, y] for x, y in SQUARE])}}}
    scores = {"filter": CATS, "projection": {"s": SCORE}}
    cases: list[tuple[Any, list[Any]]] = [
        ({"key": {"$**": "text"}, "weights": {"$**": 5, "t": 2}}, [scores]), ({"key": {"a.b": "text"}}, [scores]),
        ({"key": {"u": "text"}}, [{"filter": {"$text": {"$search": "cats -others", "$caseSensitive": exact}}} for exact in (False, True)]),
        ({"key": {"at": "2dsphere", "l": 1, "m": 1}}, [{"hint": "i"}, {"filter": wider | {"l": 2, "m": 3}}, {"filter": NEAR | {"m": 4}}]),
        ({"key": {"s": 1}, "partialFilterExpression": inside}, [{"hint": "i"}, *({"filter": one | {"s": 1}} for one in (inside, wider))])]
    for name, (index, finds) in itertools.product(("c", "plain"), cases):
        both.run({"createIndexes": name, "indexes": [{"name": "i", **index}]}, fields=("ok",))
        for find in finds:
            both.run({"find": name, "sort": {"_id": 1}, **find})
        both.run({"dropIndexes": name, "index": "*"}, fields=("ok",))
    both.finish()


def generated_searches_agree_with_mongodb(site: Site) -> None:
    subprocess.run([sys.executable, "-B", SOURCE / "tests/compare/compare.py", "--terrane", site.terrane, "--searches", "--commands=150"],
                   env=os.environ | {"PATH": f"{outside_program('TERRANE_MONGODB')}:{os.environ['PATH']}"}, check=True)


def ranked_cursors_survive_moves(site: Site) -> None:
    cluster = Cluster(site, secured=False)
    cluster.run("balancer", "off")
    cluster.run("collection", "create", "shop.c", "--shard-key", '{"_id": "hashed"}', "--chunks", "4")
    places = cluster.mongo().shop.c
    # Several pages of each shard, with many ties.
    places.insert_many(({"_id": n, "t": "cat" + " x" * (n // 50), "at": point(4 + n // 50, 0), "pad": bytes(8000)} for n in range(3000)),
                       ordered=False)
    for key in '{"t": "text"}', '{"at": "2dsphere"}':
        cluster.run("index", "create", "shop.c", key)
    cursors = [places.find(CATS, sort=[("s", SCORE)], batch_size=100), places.find(NEAR, batch_size=100),
               places.aggregate([{"$geoNear": {"near": point(0, 0), "distanceField": "d"}}], batchSize=100)]
    seen: list[list[int]] = [[] for _ in cursors]
    for chunk in range(3):
        for cursor, ids in zip(cursors, seen):
            ids += [next(cursor)["_id"] for _ in range(300)]
        cluster.move("shop.c", chunk)
    for cursor, ids in zip(cursors, seen):
        ids += [one["_id"] for one in cursor]
        assert sorted(ids) == list(range(3000)) and ids == sorted(ids, key=lambda n: n // 50)
    with places.database.client.start_session() as session, session.start_transaction():
        places.insert_one({"_id": -1, "t": "cat cat", "at": point(3, 0)}, session=session)
        assert places.find_one(NEAR, session=session)["_id"] == places.find_one(CATS, sort=[("s", SCORE)], session=session)["_id"] == -1
