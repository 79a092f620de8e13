"""Text and geo searches: places around 50 towns of very different sizes, each with two titles of Debian's packages."""
import math
from random import Random
from typing import Any

from contest import Contest
from package_texts import package_texts
from shop_orders import insert

SCORE = {"$meta": "textScore"}
TOWN = [9.2, 48.8]  # the largest one


def make_places(count: int) -> list[Any]:
    random, titles = Random(1), [text["title"] for text in package_texts()]
    towns = [TOWN, *([random.uniform(-170, 170), random.uniform(-60, 60)] for _ in range(49))]
    return [{"_id": n, "text": ". ".join(random.choices(titles, k=2)) + (" quagga" if n % 10_000 == 0 else ""),
             "at": {"type": "Point", "coordinates": [random.gauss(x, 0.2), random.gauss(y, 0.2)]}}
            for n, (x, y) in enumerate(random.choices(towns, [1 / rank for rank in range(1, 51)], k=count))]


def searches(contest: Contest) -> None:
    places = make_places(contest.setup.orders)
    for side in contest.sides:
        insert(side.db.places, places, ordered=False)
    contest.timed("build a text index", lambda db: db.places.create_index([("text", "text")]), rounds=1)
    contest.timed("build a 2dsphere index", lambda db: db.places.create_index([("at", "2dsphere")]), rounds=1)

    def ids(db: Any, match: Any, limit: int = 0) -> list[int]:
        return [one["_id"] for one in db.places.find(match, limit=limit)]

    def best_scores(db: Any) -> list[float]:
        best = db.places.find({"$text": {"$search": "library development"}}, {"score": SCORE}, sort=[("score", SCORE)], limit=20)
        return [round(one["score"], 6) for one in best]

    ring = [[TOWN[0] + 0.03 * math.cos(n % 7 * math.tau / 7), TOWN[1] + 0.03 * math.sin(n % 7 * math.tau / 7)] for n in range(8)]
    near = {"at": {"$near": {"$geometry": {"type": "Point", "coordinates": TOWN}}}}
    within = {"at": {"$geoWithin": {"$geometry": {"type": "Polygon", "coordinates": [ring]}}}}
    contest.timed("a rare word", lambda db: sorted(ids(db, {"$text": {"$search": "quagga"}})), rounds=101)
    contest.timed("two frequent words, the best 20", best_scores)
    contest.timed("the nearest 20", lambda db: ids(db, near, 20), rounds=101)
    contest.timed("within a polygon", lambda db: sorted(ids(db, within)), rounds=51)
