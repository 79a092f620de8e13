"""$changeStreamSplitLargeEvent. The expected fragments are those of MongoDB 7.0."""
import functools
from typing import Any

from rights import expect_code
from site_of_test import Cluster, Site

SPLIT: dict[str, Any] = {"$changeStreamSplitLargeEvent": {}}
MIB = 1 << 20


def come_in_fragments_and_resume_between_them(site: Site) -> None:
    shop = Cluster(site, secured=False).mongo().shop
    shop.create_collection("notes", changeStreamPreAndPostImages={"enabled": True})
    shop.notes.insert_one({"_id": 1, "text": "a" * 9 * MIB})

    def read(stages: list[Any], **start: Any) -> list[Any]:
        options = {"fullDocument": "required", "fullDocumentBeforeChange": "required", **start}
        events: list[Any] = []
        with shop.notes.aggregate([{"$changeStream": options}, *stages]) as cursor:
            while not events or events[-1].get("operationType") != "insert":
                events.append(next(cursor))
        return events

    with shop.notes.watch() as stream:
        start = stream.resume_token
    shop.notes.update_one({"_id": 1}, {"$set": {"text": "b" * 9 * MIB}})
    shop.notes.insert_one({"_id": 2})
    stages = [{"$match": {"operationType": {"$ne": "delete"}}}, {"$addFields": {"mine": 1}}, SPLIT]
    events = read(stages, resumeAfter=start)
    assert [event.get("splitEvent") for event in events] == [{"fragment": number, "of": 3} for number in (1, 2, 3)] + [None]
    assert [set(event) - {"_id", "splitEvent"} for event in events[1:3]] == [{"fullDocumentBeforeChange"}, {"updateDescription"}]
    whole = events[0] | events[1] | events[2]
    assert (whole["operationType"], whole["mine"], whole["fullDocument"]["text"]) == ("update", 1, "b" * 9 * MIB)
    tokens = [event["_id"]["_data"] for event in events]
    assert tokens == sorted(set(tokens))
    for place, event in enumerate(events[:3]):
        assert read(stages, resumeAfter=event["_id"]) == events[place + 1:]

    for other in [], [{"$project": {"operationType": 1}}, SPLIT], [{"$match": {"operationType": "insert"}}, SPLIT]:
        expect_code(280, functools.partial(read, other, resumeAfter=events[0]["_id"]))
    expect_code(10334, lambda: read([], resumeAfter=start))
    for wrong in [SPLIT, {"$match": {}}], [SPLIT, SPLIT], [{"$changeStreamSplitLargeEvent": {"a": 1}}]:
        expect_code(2, functools.partial(read, wrong))
