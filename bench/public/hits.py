"""Seeded stand-ins for ClickBench's hits, with the columns that its queries and indexes use.

The values that the queries ask for are frequent enough for each query to have an answer from 300,000 hits on.
"""
import datetime
import hashlib
import random
from typing import Any, Iterator

from bson import Int64

SEED = 62
JULY = datetime.datetime(2013, 7, 1)
ASKED_COUNTER = 62
ASKED_USER = 435090932899640449
ASKED_URL_HASH = 2868770270353813622
ASKED_REFERER_HASH = 3594120000172545465
WORDS = ("погода", "новости", "купить", "квартира", "фильм", "онлайн", "москва", "авто", "работа", "игры", "рецепт", "карта",
         "phone", "hotel", "music", "video", "shop", "news", "photo", "travel", "sport", "book", "forum")
PHONES = ("iPad", "iPhone", "GT-I9300", "Lumia 920", "One X", "Nexus 7", "Xperia Z", "GT-P5100", "iPod", "N8-00", "Desire", "A500")
WIDTHS = (1368, 1638, 1996, 1087, 1750, 1917, 1250, 1828, 508, 362, 2560)


def _hash(value: object) -> int:
    return int.from_bytes(hashlib.blake2b(str(value).encode(), digest_size=8).digest(), "little", signed=True)


def _words(number: int) -> str:
    """Another text for each number."""
    rest, word = divmod(number, len(WORDS))
    return f"{WORDS[word]} {_words(rest)}" if rest else WORDS[word]


def _url(page: int) -> str:
    host = "www.google.com" if page % 401 == 37 else f"site{page % 499}.example"
    origin = "&utm_source=google" if page % 211 == 17 else ""
    return f"http://{host}/catalog/{page % 37}/item?id={page}&session={_hash(page) % 16**12:x}{origin}"


def _referer(source: int) -> str:
    host = "www.search.example" if source % 5 < 3 else f"blog{source % 997}.example"
    return f"http{'s' if source % 7 == 6 else ''}://{host}/page/{source}?from={_hash(source) % 16**10:x}"


def make_hits(count: int) -> Iterator[dict[str, Any]]:
    rng = random.Random(SEED)

    def chance(share: float) -> bool:
        return rng.random() < share

    def skewed(values: int, power: int = 3) -> int:
        """Below `values`. Small ones are more frequent."""
        return int(values * rng.random() ** power)

    for _ in range(count):
        user = skewed(count // 4, 2)
        user_id = ASKED_USER if user == 20 else _hash(user)
        traits = _hash(user_id) % 2**60
        page = 0 if chance(0.14) else skewed(count // 3)
        source = 0 if chance(0.05) else skewed(count // 3)
        referer = _referer(source) if chance(0.8) else ""
        searched, mobile = chance(0.13), traits % 17 == 0
        day = JULY + datetime.timedelta(days=rng.randrange(31))
        yield {
            "WatchID": Int64(rng.getrandbits(62) + 2**62),
            "Title": _words(page + 600) + (" - Google" if page % 53 == 11 else " - каталог и отзывы") if chance(0.9) else "",
            "EventTime": day + datetime.timedelta(seconds=rng.randrange(86400)),
            "EventDate": day,
            "CounterID": ASKED_COUNTER if chance(0.4) else 100 + skewed(2000),
            "ClientIP": (traits >> 8) % 2**32 - 2**31 if chance(0.9) else rng.getrandbits(31),
            "RegionID": int(3000 * (traits % 10007 / 10007) ** 5),
            "UserID": Int64(user_id),
            "URL": _url(page) if chance(0.999) else "",
            "Referer": referer,
            "IsRefresh": int(chance(0.07)),
            "ResolutionWidth": WIDTHS[int(len(WIDTHS) * (traits % 1009 / 1009) ** 2)],
            "MobilePhone": 1 + traits % 7 if mobile else 0,
            "MobilePhoneModel": PHONES[int(len(PHONES) * (traits % 1013 / 1013) ** 3)] if mobile else "",
            "TraficSourceID": 3 if searched else rng.choice((-1, -1, -1, 0, 1, 1, 2, 5, 6)),
            "SearchEngineID": 1 + skewed(30) if searched else 0,
            "SearchPhrase": _words(30 + skewed(count // 10)) if searched else "",
            "AdvEngineID": 1 + skewed(18) if chance(0.007) else 0,
            "WindowClientWidth": 600 + (traits >> 20) % 1300 - rng.randrange(40),
            "WindowClientHeight": 400 + (traits >> 40) % 700,
            "IsLink": int(chance(0.07)),
            "IsDownload": int(chance(0.005)),
            "DontCountHits": int(chance(0.08)),
            "RefererHash": Int64(ASKED_REFERER_HASH if referer and source == 0 else _hash(referer)),
            "URLHash": Int64(ASKED_URL_HASH if page == 0 else _hash(-page)),
        }
