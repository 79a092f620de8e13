"""Converts values to BSON and back. PyMongo's decoder reads undefined as null, hides repeated fields and refuses distant dates."""
import base64
import functools
import json
import math
import struct
from collections.abc import Callable
from typing import Any

from bson.decimal128 import Decimal128

from values import Document, Scalar, date, decimal, long, regex


def _int32(number: int) -> bytes:
    return struct.pack("<i", number)


def _binary(content: Document) -> bytes:
    data = base64.b64decode(content["base64"])
    return _int32(len(data)) + bytes.fromhex(content["subType"]) + data


def _double(data: bytes) -> Any:
    number = struct.unpack("<d", data)[0]
    return number if math.isfinite(number) else Scalar({"$numberDouble": json.dumps(number)})


_WRITERS: dict[str, tuple[int, Callable[[Any], bytes]]] = {
    "$numberDouble": (1, lambda content: struct.pack("<d", float(content))),
    "$binary": (5, _binary),
    "$undefined": (6, lambda _: b""),
    "$oid": (7, bytes.fromhex),
    "$date": (9, lambda content: struct.pack("<q", content)),
    "$regularExpression": (11, lambda content: f"{content['pattern']}\0{content['options']}\0".encode()),
    "$timestamp": (17, lambda content: struct.pack("<II", content["i"], content["t"])),
    "$numberLong": (18, lambda content: struct.pack("<q", int(content))),
    "$numberDecimal": (19, lambda content: bytes(Decimal128(content).bid)),
    "$maxKey": (127, lambda _: b""),
    "$minKey": (255, lambda _: b""),
}
# The types of a fixed size, with that size.
_READERS: dict[int, tuple[int, Callable[[bytes], Any]]] = {
    1: (8, _double),
    6: (0, lambda _: Scalar({"$undefined": True})),
    7: (12, lambda data: Scalar({"$oid": data.hex()})),
    8: (1, lambda data: data != b"\0"),
    9: (8, lambda data: date(struct.unpack("<q", data)[0])),
    10: (0, lambda _: None),
    16: (4, lambda data: struct.unpack("<i", data)[0]),
    17: (8, lambda data: Scalar({"$timestamp": dict(zip("ti", reversed(struct.unpack("<II", data))))})),
    18: (8, lambda data: long(struct.unpack("<q", data)[0])),
    19: (16, lambda data: decimal(str(Decimal128.from_bid(data)))),
    127: (0, lambda _: Scalar({"$maxKey": 1})),
    255: (0, lambda _: Scalar({"$minKey": 1})),
}


def _write(value: Any) -> tuple[int, bytes]:
    if isinstance(value, str):
        data = value.encode() + b"\0"
        return 2, _int32(len(data)) + data
    if isinstance(value, bool):
        return 8, bytes([value])
    if isinstance(value, int):
        return (16, _int32(value)) if -2**31 <= value < 2**31 else _write(long(value))
    if isinstance(value, float):
        return 1, struct.pack("<d", value)
    if isinstance(value, Scalar):
        (wrapper, content), = value.items()
        kind, writer = _WRITERS[wrapper]
        return kind, writer(content)
    if isinstance(value, list):
        return 4, encode({str(index): element for index, element in enumerate(value)})
    return (10, b"") if value is None else (3, encode(value))


def encode(document: Document) -> bytes:
    body = b""
    for name, value in document.items():
        kind, data = _write(value)
        body += b"%c%b\0%b" % (kind, name.encode(), data)
    return _int32(len(body) + 5) + body + b"\0"


def _read(kind: int, data: bytes, at: int) -> tuple[Any, int]:
    """Returns the value and where it ends."""
    if kind in _READERS:
        size, reader = _READERS[kind]
        return reader(data[at:at + size]), at + size
    if kind == 11:
        pattern, options, _ = data[at:].split(b"\0", 2)
        return regex(pattern.decode(), options.decode()), at + len(pattern) + len(options) + 2
    end = at + struct.unpack_from("<i", data, at)[0]
    if kind == 2:
        return data[at + 4:end + 3].decode(errors="surrogateescape"), end + 4
    if kind == 3:
        return decode(data[at:end]), end
    if kind == 4:
        return list(decode(data[at:end]).values()), end
    if kind == 5:
        return Scalar({"$binary": {"base64": base64.b64encode(data[at + 5:end + 5]).decode(), "subType": f"{data[at + 4]:02x}"}}), end + 5
    raise ValueError(f"an answer has the BSON type {kind}, which no case contains")


@functools.lru_cache(maxsize=4096)
def decode(data: bytes) -> Document:
    """Most documents come back many times, so results are shared. Do not change them."""
    document: Document = {}
    at = 4
    while data[at]:
        end = data.index(0, at + 1)
        name = data[at + 1:end].decode()
        while name in document:
            name += " (repeated)"
        document[name], at = _read(data[at], data, end + 1)
    return document
