"""Sends commands as they are written: without the sessions, retries and conversions of a driver."""
import socket
import struct
from urllib.parse import urlsplit

from codec import decode, encode
from values import Document, text

OP_MSG = 2013
HEADER = struct.Struct("<iiiiIB")


class ServerFailure(Exception):
    """The comparison cannot continue."""


class Connection:
    def __init__(self, name: str, uri: str) -> None:
        self.name = name
        address = urlsplit(uri)
        self._socket = socket.create_connection((address.hostname, address.port or 0), timeout=180)
        self._input = self._socket.makefile("rb")

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def ask(self, database: str, command: Document) -> Document:
        body = encode({**command, "$db": database})
        try:
            self._socket.sendall(HEADER.pack(HEADER.size + len(body), 1, 0, OP_MSG, 0, 0) + body)
            return decode(self._read(HEADER.unpack(self._read(HEADER.size))[0] - HEADER.size))
        except OSError as error:
            raise ServerFailure(f"{self.name} did not answer {text(command)}: {error}") from error

    def require(self, database: str, command: Document) -> Document:
        reply = self.ask(database, command)
        if not reply["ok"] or reply.get("writeErrors"):
            raise ServerFailure(f"{self.name} refused {text(command)}: {text(reply)}")
        return reply

    def _read(self, size: int) -> bytes:
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionError("it closed the connection")
        return data
