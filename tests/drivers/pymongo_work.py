"""Ordinary work with PyMongo, in the rounds of application.py. usage: pymongo_work.py URI"""
import sys
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from pathlib import Path
from unittest import TestCase

from pymongo import DeleteOne, MongoClient, ReplaceOne
from pymongo.errors import BulkWriteError, DuplicateKeyError

WORKERS = 4
PRODUCTS = 600
BATCH = 10
DB = MongoClient(sys.argv[1]).app
same = TestCase().assertEqual
raises = TestCase().assertRaises


def work(customer: int, number: int) -> int:
    """One worker's part of a round. Returns the ticket that it has drawn."""
    counted = DB.counters.update_one({"_id": customer}, {"$inc": {"n": 1}}, upsert=True)
    same((counted.upserted_id, counted.modified_count), (customer, 0) if number == 0 else (None, 1))
    same(DB.counters.find_one(customer), {"_id": customer, "n": number + 1})

    order = {"customer": customer, "round": number}
    with raises(BulkWriteError) as refused:
        DB.orders.insert_many([{**order, "line": line, "total": 1} for line in (0, 1, 1, 2)], ordered=False)
    same(refused.exception.details["nInserted"], 3)
    same([error["code"] for error in refused.exception.details["writeErrors"]], [11000])
    same(DB.orders.update_many(order, {"$inc": {"total": 1}}).modified_count, 3)
    bulk = DB.orders.bulk_write([ReplaceOne({**order, "line": 1}, {**order, "line": 1, "total": 3}), DeleteOne({**order, "line": 2})])
    same((bulk.modified_count, bulk.deleted_count), (1, 1))
    same(DB.orders.count_documents({"round": {"$lt": number}}), 2 * WORKERS * number)

    # All workers upsert the same user.
    DB.users.update_one({"email": f"{number}@example.com"}, {"$inc": {"visits": 1}}, upsert=True)
    with raises(DuplicateKeyError):
        DB.users.insert_one({"email": "0@example.com"})
    return int(DB.counters.find_one_and_update({"_id": "tickets"}, {"$inc": {"n": 1}})["n"])


def main() -> None:
    DB.products.insert_many({"_id": i, "price": i * 7 % PRODUCTS, "text": "x" * 8000} for i in range(PRODUCTS))
    DB.counters.insert_one({"_id": "tickets", "n": 0})
    DB.users.create_index("email", unique=True)
    DB.orders.create_index([("customer", 1), ("round", 1), ("line", 1)], unique=True)
    # Both cursors stay open during the whole test.
    more_ids = (product["_id"] for product in DB.products.find(batch_size=BATCH))
    more_prices = (product["price"] for product in DB.products.find(batch_size=BATCH).sort("price"))
    ids: list[int] = []
    prices: list[int] = []

    rounds, last = 0, ""
    with ThreadPoolExecutor(WORKERS) as pool:
        while (step := Path("step").read_text()) != "stop":
            tickets = pool.map(work, range(WORKERS), [rounds] * WORKERS)
            same(sorted(tickets), list(range(WORKERS * rounds, WORKERS * (rounds + 1))))
            if step != last:
                ids += islice(more_ids, 2 * BATCH)
                prices += islice(more_prices, 2 * BATCH)
                Path(f"done-{step}").touch()
            rounds, last = rounds + 1, step

    same(sorted([*ids, *more_ids]), list(range(PRODUCTS)))
    same([*prices, *more_prices], list(range(PRODUCTS)))
    spent = DB.orders.aggregate([{"$group": {"_id": "$customer", "total": {"$sum": "$total"}}}, {"$sort": {"_id": 1}}])
    same(list(spent), [{"_id": customer, "total": 5 * rounds} for customer in range(WORKERS)])
    same([user["visits"] for user in DB.users.find()], [WORKERS] * rounds)
    Path("done-stop").touch()
    print(f"{rounds} rounds of {WORKERS} workers were exact")


if __name__ == "__main__":
    main()
