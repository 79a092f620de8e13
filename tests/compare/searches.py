"""Sends text and geo searches to MongoDB, to one shard of Terrane and to three. The field `rank` has a score or distance."""
import json
import math
import re
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import generate_places
import generate_text
import pymongo
from servers import mongodb_uri, terrane_uri

sys.path.append(str(Path(__file__).resolve().parents[1] / "support"))
from package_texts import package_texts  # noqa: E402

PAIRS_ON_SPHERE = "pairs on the sphere"
WORD = re.compile(r"[\w']+")


def answer(db: Any, command: Any) -> list[Any]:
    with db.client.start_session() as session:
        cursor = db.command(command, session=session)["cursor"]
        found = list(cursor["firstBatch"])
        while cursor["id"]:
            cursor = db.command("getMore", cursor["id"], collection=next(iter(command.values())), session=session)["cursor"]
            found += cursor["nextBatch"]
    return found


def close(one: Any, other: Any) -> bool:
    """Within 1e-6 of the value, and of a meter."""
    return math.isclose(one.get("rank", 0), other.get("rank", 0), rel_tol=1e-6, abs_tol=1e-6)


def agree(command: Any, ours: list[Any], theirs: list[Any]) -> bool:
    """Ties may have any order, so a limit may choose among the last ones."""
    text = json.dumps(command)
    is_limited = 'limit":' in text
    if len(ours) != len(theirs) or ((is_limited or "sort" in command) and not all(map(close, ours, theirs))):
        return False
    if "_id" not in command.get("sort", {}):
        ours, theirs = (sorted((one for one in side if not (is_limited and close(one, theirs[-1]))), key=lambda one: int(one["_id"]))
                        for side in (ours, theirs))
    return all(map(close, ours, theirs)) and [one | {"rank": 0} for one in ours] == [one | {"rank": 0} for one in theirs]


def terms_in(plan: Any) -> Iterator[str]:
    if isinstance(plan, dict):
        yield from plan.get("parsedTextQuery", {}).get("terms", [])
        yield from (json.loads(point)[0] for point in plan.get("indexBounds", {}).get("_fts", []))
    for inner in plan.values() if isinstance(plan, dict) else plan if isinstance(plan, list) else []:
        yield from terms_in(inner)


def other_stems(sides: list[Any], words: list[str]) -> Iterator[str]:
    """Prints and yields the words whose terms differ. A plan of Terrane lists at most 20."""
    if len(words) <= 20:
        find = {"find": "stems", "filter": {"$text": {"$search": " ".join(words)}}}
        theirs, ours = (set(terms_in(db.command("explain", find, verbosity="queryPlanner"))) for db in sides)
        if theirs == ours:
            return
        if len(words) == 1:
            print(f"the term of {words[0]} is {sorted(theirs)} in MongoDB, and {sorted(ours)} in Terrane")
            yield words[0]
            return
    yield from other_stems(sides, words[::2])
    yield from other_stems(sides, words[1::2])


def fill(sides: list[Any], name: str, indexes: list[Any], documents: list[Any]) -> None:
    """The index is built over one half, and maintained for the other."""
    sides[2].client.admin.command("shardCollection", f"three.{name}", key={"_id": "hashed"})
    for db in sides:
        db[name].insert_many(documents[::2], ordered=False)
        db.command("createIndexes", name, indexes=[index | {"name": f"i{n}"} for n, index in enumerate(indexes)])
        db[name].insert_many(documents[1::2], ordered=False)


def for_mongodb(command: Any) -> Any:
    """On the sphere, its 2d index misses places across the date line and the poles. So it answers from a copy with a 2dsphere index."""
    verb, text = next(iter(command)), json.dumps(command)
    is_spherical = "Sphere" in text or '"spherical": true' in text
    return command | {verb: PAIRS_ON_SPHERE} if command[verb] == "pairs" and is_spherical else command


def survey(sides: list[Any], kind: str, count: int, draw: Callable[[], Any]) -> int:
    differences = found = 0
    for _ in range(count):
        command = draw()
        theirs = answer(sides[0], for_mongodb(command))
        found += bool(theirs)
        for db in sides[1:]:
            if not agree(command, ours := answer(db, command), theirs):
                differences += 1
                print(f"{json.dumps(command)}\n  only on {db.name} of Terrane: {[one for one in ours if one not in theirs][:3]}"
                      f"\n  only in MongoDB: {[one for one in theirs if one not in ours][:3]}", flush=True)
                break
    print(f"{kind}: {count} searches, {found} of them with matches, {differences} differences", flush=True)
    return differences


def run(program: Path, seed: int, count: int) -> int:
    random, size = Random(seed), min(1500, 200 + count)
    with terrane_uri(program, shards=3) as our_uri, mongodb_uri() as their_uri:
        ours = pymongo.MongoClient(our_uri)
        sides = [pymongo.MongoClient(their_uri).one, ours.one, ours.three]
        texts = package_texts(only_installed=True)
        texts = random.sample(texts, min(size, len(texts)))
        fill(sides, "stems", [{"key": {"text": "text"}}], [{"_id": 1}, {"_id": 2}])
        words = sorted({word for text in texts for word in WORD.findall(" ".join(text.values()).lower())})
        avoided = set(other_stems(sides[:2], words))
        print(f"{len(avoided)} of {len(words)} words have other terms, and are taken out of the texts")
        texts = [{name: WORD.sub(lambda word: "x" if word[0].lower() in avoided else word[0], value) for name, value in text.items()}
                 for text in texts]
        stored = generate_text.documents(random, texts)
        for name, indexes in generate_text.INDEXES.items():
            fill(sides, name, indexes, stored)
        differences = survey(sides, "text", count, lambda: generate_text.search(random, random.choice(list(generate_text.INDEXES)), stored))
        for name, indexes in generate_places.INDEXES.items():
            fill(sides, name, indexes, generate_places.documents(random, name, size // 2))
        sides[0].pairs.aggregate([{"$out": PAIRS_ON_SPHERE}])
        sides[0][PAIRS_ON_SPHERE].create_index([("at", "2dsphere")])
        differences += survey(sides, "geo", count, lambda: generate_places.search(random, random.choice(list(generate_places.INDEXES))))
    return 1 if differences else 0
