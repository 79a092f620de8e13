"""Ordinary regular expressions that one of the two libraries finds hard."""
import random
import re
from pathlib import Path
from typing import Any

from bson import Regex

from nodes_of_test import Node, driver
from site_of_test import Site


def matches(collection: Any, pattern: str) -> list[int]:
    return sorted(one["_id"] for one in collection.find({"text": Regex(pattern)}, {"_id": 1}))


def compile_cheaply(site: Site) -> None:
    node = Node(site, "n").start()
    names = driver(site, node).shop.names
    texts = ["Zo\u00eb 7", "Zo\u00eb\n", "Zo\u00eb!", "", "\u017f", "\u00e9" * 300, "a" * 60 + "!"]
    names.insert_many({"_id": number, "text": text} for number, text in enumerate(texts))

    def cpu_ticks() -> int:
        return sum(map(int, Path(f"/proc/{node.process.pid}/stat").read_text().split()[13:15]))

    def cost(letters: str) -> int:
        before = cpu_ticks()
        for most in range(240, 256):
            assert names.find_one({"_id": 0, "text": Regex(f"^[{letters} ]{{1,{most}}}$")})
        return cpu_ticks() - before

    listed, by_property = cost("a-zA-Z0-9\u00eb"), cost(r"\p{L}\p{N}")
    print(f"CPU time of 16 finds: {listed} ticks with listed letters, {by_property} with properties")
    assert by_property < 10 * (listed + 5)
    for _ in range(2):
        assert matches(names, r"^[\p{L}\p{N} ]{1,50}$") == [0, 1, 4]
        assert matches(names, r"^Zo\p{Latin}{1,9}$") == [1]
        assert matches(names, r"^(\p{L}{1,9})+$") == [1, 4, 5]  # backtracking would never end
        names.create_index("text")
    found = names.find_one(0, {"m": {"$regexFind": {"input": "$text", "regex": r"(\p{Ll}{1,9}) (x)?"}}})
    assert found["m"] == {"match": "o\u00eb ", "idx": 1, "captures": ["o\u00eb", None]}
    for pattern, words in ((r"\p{L}" * 60_000, "the limit is 262144"), (r"\p{L}" * 50_000, "too large")):
        message = names.database.command("find", "names", filter={"text": Regex(pattern)}, check=False)["errmsg"]
        assert "field 'text'" in message and words in message and len(message) < 2000, message[-200:]


def look_around_in_long_texts(site: Site) -> None:
    shop = driver(site, Node(site, "n", "--default-deadline", "250s").start()).shop

    def compare_with_python(collection: Any, texts: list[str], patterns: list[str]) -> None:
        collection.insert_many({"_id": number, "text": text} for number, text in enumerate(texts))
        for pattern in patterns:
            expected = {number: match.start() for number, text in enumerate(texts) if (match := re.search(pattern, text))}
            found = collection.find({"text": Regex(pattern)}, {"m": {"$regexFind": {"input": "$text", "regex": pattern}}})
            assert {one["_id"]: one["m"]["idx"] for one in found} == expected, pattern[:100]

    prose = "lorem ipsum dolor sit amet, " * 110
    words = "|".join(f"word{number}" for number in range(1500))
    compare_with_python(shop.long, [prose, prose + "foo bar", "bar FOO foo word1499 " + prose],
                        ["(?=.*foo)(?!.*bar)", "(?i)(?=.*foo)(?=.*amet)", "(?=.*(foo|baz))", rf"(?<![\w|*])(?:{words})(?!\w+)"])
    shop.huge.insert_many([{"_id": 0, "text": prose * 100 + "foo bar"}, {"_id": 1, "text": prose * 100 + "bar foo"}])
    assert matches(shop.huge, "(?=.*foo)(?!.*bar)") == [1]
    rng = random.Random(1)
    conditions = [f"(?{sign}.*{wanted})" for sign in "=!" for wanted in ("a", "?b", "ab", "[bc]$", r"\bc", "b*", r"a\sb", "^a")]
    compare_with_python(shop.short, ["".join(rng.choices("abcA \n", k=rng.randrange(12))) + "c" for _ in range(60)],
                        [rng.choice(("", "(?i)", "(?s)", "(?m)")) + "".join(rng.choices(conditions, k=rng.randint(1, 3)))
                         + rng.choice(("", ".*", "b", "?c", "|c", "(.)\\1")) for _ in range(150)])
    refusal = shop.command("find", "long", filter={"text": Regex(rf"(?!{words})(.+)+\d\d\d\d\d")}, check=False)
    assert refusal["code"] == 51156, refusal
