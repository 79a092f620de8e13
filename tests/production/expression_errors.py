"""The setting compatibility decides whether an error of $expr fails a driver's request."""
import json
import shutil
from typing import Any

from nodes_of_test import Node, driver
from site_of_test import SOURCE, Cluster, Site, wait_until

FAILED_CONVERSION = 241
PRICED: dict[str, Any] = {"$expr": {"$gt": [{"$toDouble": "$price"}, 5]}}
TOUCH = {"$set": {"seen": True}}


def fill(collection: Any) -> None:
    """PRICED matches none of them, and fails for the second."""
    collection.insert_many([{"_id": n, "n": n, "price": price, "words": "tea", "at": [n, 0]}
                            for n, price in enumerate(["1", "2,500.00", "3"])])


def code_of(database: Any, command: dict[str, Any], **options: Any) -> int:
    answer = database.command(command, check=False, **options)
    places = [answer, *answer.get("writeErrors", []), *answer.get("cursor", {}).get("firstBatch", [])]
    return int(max(place.get("code", 0) for place in places))


def finds_and_writes(name: str, query: dict[str, Any]) -> list[dict[str, Any]]:
    options: list[Any] = [{}, {"limit": 1, "singleBatch": True}, {"sort": {"n": -1}}, {"collation": {"locale": "de"}}]
    return [*({"find": name, "filter": query, **more} for more in options),
            *({"update": name, "updates": [{"q": query, "u": TOUCH, "multi": multi}] * count}
              for multi in (False, True) for count in (1, 2)),
            {"update": name, "updates": [{"q": query, "u": {"n": 9}}]},
            *({"delete": name, "deletes": [{"q": query, "limit": limit}]} for limit in (0, 1)),
            {"findAndModify": name, "query": query, "update": TOUCH},
            {"findAndModify": name, "query": query, "remove": True, "sort": {"n": 1}}]


def fail_every_kind_of_request(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    client = cluster.mongo()
    shop = client.shop
    client.admin.command("shardCollection", "shop.spread", key={"_id": "hashed"})
    shop.create_collection("capped", capped=True, size=4096)
    shop.create_collection("view", viewOn="plain", pipeline=[])
    for name in "plain", "spread", "capped":
        fill(shop[name])
    for key in ("n", 1), ("words", "text"), ("at", "2d"):
        shop.plain.create_index([key])
    tea = {"$text": {"$search": "tea"}}
    searches: list[list[Any]] = [
        [{"$match": {**tea, **PRICED}}], [{"$match": tea}, {"$match": PRICED}],
        [{"$geoNear": {"near": [0, 0], "distanceField": "far", "query": PRICED}}],
        [{"$unionWith": {"coll": "plain", "pipeline": [{"$match": {**tea, **PRICED}}]}}]]
    queries: list[Any] = [PRICED, {"_id": 1, **PRICED}, {"n": {"$gt": 0}, **PRICED}, {"$or": [{"n": 7}, PRICED]}]
    commands = [*(command for name in ("plain", "spread") for query in queries for command in finds_and_writes(name, query)),
                *({"aggregate": "plain", "pipeline": stages, "cursor": {}} for stages in searches),
                {"count": "plain", "query": {**tea, **PRICED}}, {"distinct": "plain", "key": "n", "query": {**tea, **PRICED}},
                {"find": "plain", "filter": {"at": {"$near": [0, 0]}, **PRICED}},
                {"find": "capped", "filter": PRICED, "tailable": True},
                {"listCollections": 1, "filter": {"$expr": {"$toInt": "$name"}}}]

    def expect(code: int) -> None:
        wrong = [(command, got) for command in commands if (got := code_of(shop, command)) != code]
        assert not wrong, wrong
        bulk = {"bulkWrite": 1, "ops": [{"delete": 0, "filter": PRICED}], "nsInfo": [{"ns": "shop.plain"}]}
        assert code_of(client.admin, bulk) == code
        for command in finds_and_writes("spread", PRICED):
            with client.start_session() as session:
                session.start_transaction()
                assert code_of(shop, command, session=session) == code, command
        for name in "plain", "spread":
            stats = shop[name].find(PRICED).explain()["executionStats"]
            assert (stats["executionSuccess"], stats.get("errorCode", 0), stats["totalDocsExamined"]) == (code == 0, code, 3), stats
            assert shop[name].find({"n": 0, **PRICED}).explain()["executionStats"]["executionSuccess"]
        for pattern, own_code in ({"$regex": "("}, 51091), ({"$regex": "a", "$options": "q"}, 51108):
            assert code_of(shop, {"find": "plain", "filter": {"price": pattern}}) == (own_code if code else 2)
        assert code_of(shop, {"count": "plain", "query": PRICED}) == FAILED_CONVERSION
        assert code_of(shop, {"find": "view", "filter": PRICED}) == FAILED_CONVERSION
        assert cluster.run("find", "shop.plain", json.dumps(PRICED)) == ""
        for verb in "find", "count", "delete":
            site.refused("$toDouble", verb, "shop.plain", json.dumps({**PRICED, "$exprErrors": "fail"}), "--proxy", cluster.proxy)

    expect(FAILED_CONVERSION)
    # Other conditions protect an expression, wherever they stand. So does an earlier match.
    for command in finds_and_writes("spread", {**PRICED, "price": {"$regex": "^[0-9]+$"}}):
        assert code_of(shop, command) == 0, command
    for name in "plain", "view":
        assert shop[name].find_one({"$or": [PRICED, {"n": {"$gt": 0}}]})["n"] == 1
    cheap = {"$expr": {"$not": PRICED["$expr"]}}
    assert shop.plain.find_one(cheap)["n"] == 0 and shop.plain.update_one(cheap, TOUCH).modified_count == 1
    for sort in {}, {"n": 1}:
        assert code_of(shop, {"find": "plain", "filter": cheap, "sort": sort, "limit": 1}) == 0
        assert code_of(shop, {"find": "plain", "filter": cheap, "sort": sort, "limit": 2}) == FAILED_CONVERSION
    assert not list(shop.plain.find({**PRICED, "$exprErrors": "skip"}))
    site.refused('needs "fail" or "skip"', "find", "shop.plain", '{"$exprErrors": true}', "--proxy", cluster.proxy)

    cluster.run("settings", "set", "compatibility", "0.1")
    expect(0)


def setting_survives_upgrades_and_restores(site: Site) -> None:
    def expect(node: Node, value: str) -> None:
        assert node.run("settings", "get", "compatibility") == value + "\n"
        wanted = FAILED_CONVERSION if value == "mongodb" else 0
        assert code_of(driver(site, node).shop, {"find": "orders", "filter": {"$expr": {"$toInt": "x"}}}) == wanted

    old = Node(site, "old", "--test-feature-level", "19").start()
    fill(driver(site, old).shop.orders)
    old.kill()
    old.flags.clear()
    expect(old.start(), "0.1")
    site.refused("upgrade finish", "settings", "set", "compatibility", "mongodb", "--proxy", old.address)
    wait_until(lambda: site.attempt("upgrade", "finish", "--proxy", old.address).returncode == 0, "the upgrade is finished")
    expect(old, "0.1")
    site.refused("must be 0.1 or mongodb", "settings", "set", "compatibility", "0.2", "--proxy", old.address)
    old.run("settings", "set", "compatibility", "mongodb")
    expect(old, "mongodb")
    old.run("backup", "create", "backup")
    old.kill()
    expect(old.start(), "mongodb")
    old.kill()

    new = Node(site, "new").start()
    shutil.copytree(SOURCE / "tests/fixtures/backup-format-1", site.work / "of-0.1")
    for words, value in (["of-0.1", "--only", "shop"], "mongodb"), (["of-0.1"], "0.1"), (["backup"], "mongodb"):
        new.run("restore", *words)
        expect(new, value)
        driver(site, new).drop_database("shop")
