"""A transaction that is open while its collection is spread."""
from pymongo.errors import DuplicateKeyError

from site_of_test import Cluster, Site


def outlast_a_spread(site: Site) -> None:
    cluster = Cluster(site, "--shards", "2", secured=False)
    cluster.run("balancer", "off")
    users = cluster.mongo().app.users
    users.create_index("mail", unique=True)
    users.insert_many({"_id": n, "mail": f"m{n}"} for n in range(100))
    with users.database.client.start_session() as session, session.start_transaction():
        users.insert_one({"_id": 100, "mail": "new"}, session=session)
        users.update_one({"_id": 1}, {"$set": {"mail": "changed"}}, session=session)
        users.update_one({"_id": 60}, {"$set": {"seen": True}}, session=session)
        users.delete_one({"_id": 2}, session=session)
        cluster.run("collection", "spread", "app.users")
        cluster.run("chunk", "split", "app.users", "--at", '{"_id": 50}')
        cluster.move("app.users", 1)
        users.update_one({"_id": 70}, {"$set": {"mail": "later"}}, session=session)

    holders = {"new": 100, "changed": 1, "m60": 60, "later": 70}
    assert {mail: users.find_one({"mail": mail})["_id"] for mail in holders} == holders
    refused = []
    for mail in *holders, "m1", "m2":
        try:
            users.insert_one({"mail": mail})
        except DuplicateKeyError:
            refused.append(mail)
    assert refused == list(holders)
    cluster.run("verify", "app.users")
