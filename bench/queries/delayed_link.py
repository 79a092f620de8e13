"""A TCP relay on loopback that delays what clients send. It ends with the process."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable


def _spawn(work: Callable[[], None]) -> None:
    threading.Thread(target=work, daemon=True).start()


def _relay(source: socket.socket, target: socket.socket, seconds: float) -> None:
    on_the_way: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

    def receive() -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                on_the_way.put((time.monotonic() + seconds, data))
        on_the_way.put((0, b""))

    def send() -> None:
        with contextlib.suppress(OSError):
            for due, data in iter(on_the_way.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    _spawn(receive)
    _spawn(send)


def delayed_link(endpoint: str, seconds: float) -> str:
    """Returns the address to use instead of `endpoint`."""
    listener = socket.create_server(("127.0.0.1", 0))
    host, _, port = endpoint.rpartition(":")

    def accept() -> None:
        while True:
            client, _ = listener.accept()
            try:
                server = socket.create_connection((host, int(port)))
            except OSError:
                client.close()
                continue
            _relay(client, server, seconds)
            _relay(server, client, 0)

    _spawn(accept)
    return f"127.0.0.1:{listener.getsockname()[1]}"
