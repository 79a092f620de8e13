"""The part `writes`: batches, large documents and changes of many documents, by one client."""
from typing import Any

import pymongo
from contest import Contest
from shop_orders import create_indexes, ids, insert


def writes(contest: Contest) -> None:
    orders = contest.setup.orders
    inserts, updates, steps = (200, 100, 10) if contest.setup.quick else (min(20_000, orders), 2000, 200)

    def insert_indexed(db: Any) -> None:
        create_indexes(db.more)
        insert(db.more, contest.orders[:inserts])

    def bulk_update(db: Any) -> object:
        batch = [pymongo.UpdateOne({"_id": i * 37 % orders}, {"$inc": {"views": 1}}) for i in range(updates)]
        return db.orders.bulk_write(batch).modified_count

    def take_jobs(db: Any) -> object:
        jobs = (db.orders.find_one_and_update({"status": "paid"}, {"$set": {"status": "sent"}}, sort=[("created", -1)])
                for _ in range(steps))
        return ids(job for job in jobs if job)

    def change_large_document(db: Any) -> object:
        db.large.insert_one({"_id": 1, "n": 0, "lines": contest.orders[:2000]})
        return sum(db.large.update_one({"_id": 1}, {"$inc": {"n": 1}}).modified_count for _ in range(steps))

    def create_and_drop(db: Any) -> None:
        db.test.create_index("email", unique=True)
        db.test.insert_one({"email": "a"})
        db.test.drop()

    def update_many(db: Any) -> object:
        return db.orders.update_many({"status": "sent", "_id": {"$lt": orders * 9 // 10}}, {"$set": {"seen": True}}).modified_count

    contest.timed(f"insertMany of {inserts:,}, ordered, four indexes", insert_indexed, rounds=1)
    contest.timed(f"bulkWrite of {updates:,} updates, ordered", bulk_update, rounds=3)
    if not contest.setup.shards:  # MongoDB 7.0 refuses it without the shard key
        contest.timed(f"take {steps} jobs from a queue", take_jobs, rounds=3)
    contest.timed(f"{steps} small changes of a 1 MB document", change_large_document, rounds=1)
    contest.timed("create, index, insert, drop", create_and_drop)
    contest.timed("updateMany of 20 %", update_many, rounds=1)
    contest.timed("deleteMany of 20 %", lambda db: db.orders.delete_many({"_id": {"$lt": orders // 5}}).deleted_count, rounds=1)
    contest.timed("oldest document after that", lambda db: ids(db.orders.find().sort("_id").limit(1)))
