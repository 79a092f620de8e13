"""Collections with geo indexes, and searches in them. Most places are near a pole, the date line or a corner of S2's cube."""
import math
from random import Random
from typing import Any

INDEXES: dict[str, list[Any]] = {
    "shapes": [{"key": {"at": "2dsphere"}}], "points": [{"key": {"kind": 1, "at": "2dsphere", "n": 1}}],
    "pairs": [{"key": {"at": "2d", "n": 1}}]}
CENTERS = [[0.0, 89.9], [40.0, -89.9], [180.0, 10.0], [-179.9, -50.0], [45.0, 35.26], [9.2, 48.8]]
WINDING = {"type": "name", "properties": {"name": "urn:x-mongodb:crs:strictwinding:EPSG:4326"}}


def moved(start: list[float], angle: float, bearing: float) -> list[float]:
    latitude = math.radians(start[1])
    height = math.sin(latitude) * math.cos(angle) + math.cos(latitude) * math.sin(angle) * math.cos(bearing)
    east = math.atan2(math.sin(bearing) * math.sin(angle) * math.cos(latitude), math.cos(angle) - math.sin(latitude) * height)
    return [(start[0] + math.degrees(east) + 180) % 360 - 180, math.degrees(math.asin(height))]


def size(random: Random) -> float:
    return math.pow(10, random.uniform(-3, -0.4))


def position(random: Random) -> list[float]:
    return moved(random.choice(CENTERS), size(random), random.uniform(0, math.tau))


def ring(random: Random, center: list[float], radius: float) -> list[Any]:
    count = random.randint(5, 9)
    corners = [moved(center, radius * random.uniform(0.6, 1), math.tau * n / count) for n in range(count)]
    return [*corners, corners[0]][::random.choice([1, -1])]


def geometry(random: Random, kind: str = "") -> Any:
    kind = kind or random.choice(["Point"] * 4 + ["LineString", "Polygon"] * 2 + ["MultiPoint", "MultiLineString", "MultiPolygon", "all"])
    center, radius = position(random), size(random)
    coordinates: list[Any] = center
    if kind == "all":
        return {"type": "GeometryCollection", "geometries": [geometry(random, part) for part in ("Point", "LineString", "Polygon")]}
    if kind.startswith("Multi"):
        coordinates = [geometry(random, kind.removeprefix("Multi"))["coordinates"] for _ in range(2)]
    elif kind == "LineString":
        coordinates = ring(random, center, radius)[:random.randint(2, 4)]
    elif kind == "Polygon":
        coordinates = [ring(random, center, radius), ring(random, center, radius * 0.4)][:random.randint(1, 2)]
    return {"type": kind, "coordinates": coordinates}


def documents(random: Random, name: str, count: int) -> list[Any]:
    def place() -> Any:
        pair = position(random)
        choices: dict[str, list[Any]] = {"shapes": [geometry(random)], "points": [pair, geometry(random, "Point")],
                                         "pairs": [pair, dict(zip("xy", pair))]}
        return random.choice(choices[name]) if random.random() < 0.98 else None

    return [{"_id": n, "kind": n % 3, "n": random.randrange(100), "at": place()} for n in range(count)]


def region(random: Random) -> Any:
    (x, y), degrees = position(random), math.degrees(size(random))
    corners = [[x + random.uniform(-degrees, degrees), y + random.uniform(-degrees, degrees)] for _ in range(5)]
    large = {"type": "Polygon", "coordinates": [ring(random, [x, y], size(random))], "crs": WINDING}
    within = [{"$geometry": geometry(random, "Polygon")}] * 3 + [
        {"$geometry": geometry(random, "MultiPolygon")}, {"$geometry": large}, {"$centerSphere": [[x, y], size(random)]},
        {"$box": corners[:2]}, {"$polygon": corners}, {"$center": [[x, y], degrees]}]
    return {"$geoWithin": random.choice(within)} if random.random() < 0.6 else {"$geoIntersects": {"$geometry": geometry(random)}}


def search(random: Random, name: str) -> Any:
    others = {field: value for field, value in (("kind", random.randrange(3)), ("n", {"$lt": 50})) if random.random() < 0.3}
    find = {"find": name, "projection": {"_id": 1}}
    if random.random() < 0.5:
        match = {"at": region(random)} if random.random() < 0.9 else {"$or": [{"at": region(random)}, {"at": region(random)}]}
        return find | {"filter": match | others}
    if name == "points":  # MongoDB needs the first field of the index
        others["kind"] = random.randrange(3)
    unit = random.choice([1, 57 if name == "pairs" else 6378100])  # radians, degrees or meters
    near = geometry(random, "Point") if unit > 57 else position(random)
    least, greatest = sorted([size(random) * unit, size(random) * unit])
    limits = {option: value for option, value in (("minDistance", least), ("maxDistance", greatest)) if random.random() < 0.4}
    limit = random.choice([1, 5, 20, 20, 150])
    if random.random() < 0.5:
        stage = {"near": near, "spherical": unit != 57, "distanceField": "rank", "distanceMultiplier": 2, "query": others, **limits}
        return {"aggregate": name, "pipeline": [{"$geoNear": stage}, {"$limit": limit}, {"$project": {"rank": 1}}], "cursor": {}}
    limits = {f"${option}": value for option, value in limits.items()}
    operators: Any = {"$near": {"$geometry": near, **limits}} if unit > 57 else {"$near" if unit == 57 else "$nearSphere": near, **limits}
    return find | {"filter": {"at": operators} | others, "projection": {"_id": 1, "rank": {"$meta": "geoNearDistance"}}, "limit": limit}
