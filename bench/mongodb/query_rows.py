"""The part `queries`: finds, counts and pipelines of one client. Reads of all documents are compared by their size."""
from typing import Any

from bulk_read import read_all
from contest import Contest
from shop_orders import ids


def newest(db: Any, status: object = "sent", skip: int = 0) -> list[Any]:
    return ids(db.orders.find({"status": status}).sort("created", -1).skip(skip).limit(20))


def found(db: Any, query: object, projection: object = None) -> list[Any]:
    return sorted(ids(db.orders.find(query, projection)))


def queries(contest: Contest) -> None:
    def count(name: str, query: object) -> None:
        contest.timed(name, lambda db: db.orders.count_documents(query))

    def find(name: str, query: object, projection: object = None) -> None:
        contest.timed(name, lambda db: found(db, query, projection))

    def pipeline(name: str, *stages: object) -> None:
        contest.timed(name, lambda db: list(db.orders.aggregate(list(stages))))

    orders = contest.setup.orders
    skip = min(10_000, orders // 10)
    top = [{"$sort": {"n": -1, "_id": 1}}, {"$limit": 10}]
    count("countDocuments of all", {})
    count("count 9 % by an index", {"status": "paid"})
    count("count 20 % by an index", {"total": {"$lt": 20000}})
    contest.timed("distinct of an indexed field", lambda db: sorted(db.orders.distinct("status")))
    contest.timed("findOne by a frequent value", lambda db: (db.orders.find_one({"status": "paid"}) or {}).get("status"))
    contest.timed("newest 20 of a status", newest)
    contest.timed(f"the same after skip {skip:,}", lambda db: newest(db, skip=skip))
    contest.timed("newest 20 of two statuses", lambda db: newest(db, {"$in": ["sent", "paid"]}))
    pipeline("newest 20 as a pipeline", {"$match": {"status": "sent"}}, {"$sort": {"created": -1}}, {"$limit": 20})
    find("$or of two indexed fields", {"$or": [{"customer": 17}, {"items.sku": 99}]})
    find("frequent value and narrow range", {"status": "done", "total": {"$gte": 500, "$lt": 510}})
    count("$nin that leaves 1 %", {"status": {"$nin": ["done", "sent", "paid"]}})
    find("$in of 1,000 ids", {"_id": {"$in": list(range(0, orders, orders // 1000))}}, {"total": 1})
    find("scan with a filter", {"address.zip": 4711})
    count("scan with a regular expression", {"note": {"$regex": "abc", "$options": "i"}})
    contest.timed("read all documents", lambda db: read_all(db.orders))
    contest.timed("top 10 without an index", lambda db: ids(db.orders.find().sort([("address.zip", 1), ("_id", 1)]).limit(10)))
    contest.timed("sort all without an index", lambda db: read_all(db.orders, sort={"address.zip": 1}))
    pipeline("$group into 300", {"$group": {"_id": "$address.city", "n": {"$sum": "$total"}}}, *top)
    pipeline("$group into a tenth", {"$group": {"_id": "$customer", "n": {"$sum": "$total"}}}, *top)
    pipeline("$unwind and $group", {"$unwind": "$items"}, {"$group": {"_id": "$items.sku", "n": {"$sum": "$items.qty"}}}, *top)
    pipeline("$lookup of 1 % by _id", {"$match": {"status": "new"}},
             {"$lookup": {"from": "customers", "localField": "customer", "foreignField": "_id", "as": "c"}},
             {"$unwind": "$c"}, {"$count": "n"})
    pipeline("$lookup with let, for 20", {"$match": {"_id": {"$lt": 20}}},
             {"$lookup": {"from": "orders", "let": {"c": "$customer"}, "as": "o",
                          "pipeline": [{"$match": {"$expr": {"$eq": ["$customer", "$$c"]}}}]}},
             {"$unwind": "$o"}, {"$count": "n"})
    pipeline("$match after $addFields", {"$addFields": {"lines": {"$size": "$items"}}}, {"$match": {"customer": 17}}, {"$sort": {"_id": 1}})
    pipeline("$sample of 10", {"$sample": {"size": 10}}, {"$count": "n"})
