"""Reads at one time, as a snapshot session of newer drivers does."""
from typing import Any


class Snapshot:
    def __init__(self, collection: Any) -> None:
        self._collection = collection
        self._concern: dict[str, Any] = {"level": "snapshot"}

    def find(self, query: dict[str, Any] | None = None, **options: Any) -> list[Any]:
        database, name = self._collection.database, self._collection.name
        with database.client.start_session(causal_consistency=False) as session:
            find = {"find": name, "filter": query or {}, "readConcern": self._concern, **options}
            cursor = database.command(find, session=session)["cursor"]
            self._concern["atClusterTime"] = cursor["atClusterTime"]
            documents = list(cursor["firstBatch"])
            while cursor["id"]:
                cursor = database.command("getMore", cursor["id"], collection=name, session=session)["cursor"]
                documents += cursor["nextBatch"]
        return documents
