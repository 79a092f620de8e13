"""Reads a whole collection without decoding it, which would take Python longer than the server needs.

find_raw_batches does not serve: PyMongo 3.11 sends it as OP_QUERY, which MongoDB refuses.
"""
from typing import Any, Callable

import bson
from bson.raw_bson import DEFAULT_RAW_BSON_OPTIONS


def read_all(collection: Any, **options: object) -> Callable[[], int]:
    """Returns a function that counts the bytes of the documents that were read."""
    db = collection.database
    batches: list[tuple[Any, str]] = []
    command, field = {"find": collection.name, **options}, "firstBatch"
    with db.client.start_session(causal_consistency=False) as session:
        while True:
            cursor = db.command(command, session=session, codec_options=DEFAULT_RAW_BSON_OPTIONS)["cursor"]
            batches.append((cursor, field))
            cursor_id = _without_array(bytes(cursor.raw), field)["id"]
            if not cursor_id:
                return lambda: sum(len(document.raw) for batch, name in batches for document in batch[name])
            command, field = {"getMore": cursor_id, "collection": collection.name}, "nextBatch"


def _without_array(document: bytes, name: str) -> Any:
    """Decodes the other fields of a BSON document."""
    header = b"\x04" + name.encode() + b"\0"
    begin = document.index(header)
    array = begin + len(header)
    end = array + int.from_bytes(document[array:array + 4], "little")
    fields = document[4:begin] + document[end:]
    return bson.decode((4 + len(fields)).to_bytes(4, "little") + fields)
