"""Collections with text indexes, and searches in them."""
from random import Random
from typing import Any

SCORE = {"$meta": "textScore"}
INDEXES: dict[str, list[Any]] = {
    "weighted": [{"key": {"title": "text", "body": "text", "notes.text": "text"}, "weights": {"title": 10, "notes.text": 3}}],
    "wildcard": [{"key": {"$**": "text"}, "weights": {"name": 5}}],
    "compound": [{"key": {"kind": 1, "title": "text", "n": -1}, "default_language": "none"}]}
NOTES = {"french": "Les élèves mangeaient des crêpes au Café", "german": "Die Häuser der Straße sind schön",
         "spanish": "Los niños corrían por la montaña", "russian": "Быстрые библиотеки для программ", "english": "A naïve café résumé",
         "turkish": "IŞIK kitapları", "none": "The running libraries"}


def documents(random: Random, texts: list[dict[str, str]]) -> list[Any]:
    return [{"_id": n, "kind": n % 3, "n": random.randrange(100), **text,
             "notes": [{"language": language, "text": NOTES[language]} for language in NOTES if random.random() < 0.01]}
            for n, text in enumerate(texts)]


def operator(random: Random, stored: list[Any]) -> Any:
    options: Any = {name: True for name in ("$caseSensitive", "$diacriticSensitive") if random.random() < 0.15}
    chosen = random.choice(stored)
    words = f"{chosen['title']} {chosen['name']} {chosen['body'][:200].rpartition(' ')[0]}".replace('"', " ").split()
    if random.random() < 0.1:
        options["$language"] = random.choice(list(NOTES))
        words = NOTES[options["$language"]].split()
    parts = []
    for number in range(random.randint(1, 3)):
        at = random.randrange(len(words))
        part = '"' + " ".join(words[at:at + 2]) + '"' if random.random() < 0.2 else words[at]
        part = random.choice([part, part, part, part.lower(), part.replace("é", "e").replace("ä", "a")])
        parts.append("-" + part if number and random.random() < 0.3 else part)
    return {"$search": " ".join(parts), **options}


def search(random: Random, name: str, stored: list[Any]) -> Any:
    match = {"$text": operator(random, stored)}
    if name == "compound" or random.random() < 0.2:
        match["kind"] = random.randrange(3)
    if random.random() < 0.3:
        match["n"] = {"$lt": random.randrange(100)}
    find = {"find": name, "filter": match, "projection": {"_id": 1, "rank": SCORE}}
    pipelines: list[list[Any]] = [
        [{"$sort": {"rank": SCORE}}, {"$limit": 7}, {"$project": {"rank": SCORE}}], [{"$group": {"_id": 1, "n": {"$sum": 1}}}],
        [{"$project": {"n": 1}}, {"$set": {"all": "$$ROOT", "rank": SCORE}}, {"$match": {"rank": {"$gt": 1.2345}}}],
        [{"$group": {"_id": "$kind", "rank": {"$max": SCORE}}}]]
    return random.choice([
        find, find | {"sort": {"rank": SCORE}}, find | {"sort": {"rank": SCORE}, "limit": 5, "projection": {"rank": SCORE, "body": 0}},
        find | {"sort": {"rank": SCORE, "_id": -1}, "limit": 9}, find | {"sort": {"n": 1, "_id": 1}, "skip": 1, "limit": 9},
        *({"aggregate": name, "pipeline": [{"$match": match}, *stages], "cursor": {}} for stages in pipelines)])
