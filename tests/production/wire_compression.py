"""Drivers compress their messages, and a damaged one closes only its connection."""
import os
import socket
import struct
import zlib

import bson

from nodes_of_test import Node, driver
from site_of_test import Site, wait_until

OP_COMPRESSED, OP_MSG = 2012, 2013
NONE, SNAPPY, ZLIB, ZSTD = range(4)


def is_answered(node: Node, data: bytes, size: int, compressor: int, operation: int = OP_MSG) -> bool:
    host, port = node.mongo_address.split(":")
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(struct.pack("<6iB", 25 + len(data), 1, 0, OP_COMPRESSED, operation, size, compressor) + data)
        return bool(connection.recv(1))


def compresses_messages(site: Site) -> None:
    node = Node(site, "n").start()
    admin = driver(site, node).admin
    documents = [{"_id": n, "data": data} for n, data in enumerate(["", "word " * 1000, "word " * 1_000_000, os.urandom(100_000)])]
    for name in "snappy", "zlib", "zstd":
        before = admin.command("serverStatus")["network"]
        collection = driver(site, node, compressors=name).shop[name]
        for document in documents:
            collection.insert_one(document)
            assert collection.find_one(document["_id"]) == document
        after = admin.command("serverStatus")["network"]
        assert all(after[way] - before[way] < 500_000 for way in ("bytesIn", "bytesOut")), (name, before, after)

    # These arrive while a worker has the one before them.
    hasty = driver(site, node, compressors="zlib", w=0)
    for _ in range(20):
        hasty.shop.hasty.insert_one({"data": "word " * 100_000})
    hasty.close()
    wait_until(lambda: bool(admin.client.shop.hasty.count_documents({}) == 20), "all writes without an answer are stored")

    ping = bytes(5) + bson.encode({"ping": 1, "$db": "admin"})
    packed = zlib.compress(ping)
    for size in -1, 0, len(ping) - 1, len(ping) + 1, 1_000_000, 48_000_000:
        assert not is_answered(node, packed, size, ZLIB), size
    for compressor in NONE, SNAPPY, ZSTD, 4:
        assert not is_answered(node, packed, len(ping), compressor), compressor
    assert not is_answered(node, packed, len(ping), ZLIB, OP_COMPRESSED)
    assert is_answered(node, packed, len(ping), ZLIB) and is_answered(node, ping, len(ping), NONE)
