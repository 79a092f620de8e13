"""The servers around an import. All listen on loopback."""
import contextlib
import select
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pymongo


def wait_for(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.05)


class Database:
    """One `terrane serve`, until `cleanup` is closed."""

    def __init__(self, program: str, cleanup: contextlib.ExitStack) -> None:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        process = cleanup.enter_context(subprocess.Popen(
            ["timeout", "300", program, "serve", "--dir", str(directory),
             "--listen", "127.0.0.1:0", "--mongo-listen", "127.0.0.1:0"]))
        cleanup.callback(process.terminate)
        wait_for(lambda: (directory / "endpoint").exists() or process.poll() is not None, "terrane serve")
        self.command = [program, "--proxy", (directory / "endpoint").read_text().strip()]
        self.port = int((directory / "mongo-endpoint").read_text().split(":")[1])
        self.uri = f"mongodb://127.0.0.1:{self.port}"
        self.mongo = cleanup.enter_context(pymongo.MongoClient(self.uri))

    def run(self, *words: str, code: int = 0) -> str:
        done = subprocess.run([*self.command, *words], capture_output=True, text=True, check=False)
        assert done.returncode == code, f"{words}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr


class Relay:
    """Forwards one connection. After `limit` bytes of answers it waits for `release`, and ends if `cut` is set."""

    def __init__(self, port: int, limit: int) -> None:
        listener = socket.create_server(("127.0.0.1", 0))
        self.uri = f"mongodb://127.0.0.1:{listener.getsockname()[1]}"
        self.release = threading.Event()
        self.cut = False
        threading.Thread(target=self._forward, args=(listener, port, limit), daemon=True).start()

    def _forward(self, listener: socket.socket, port: int, limit: int) -> None:
        with (contextlib.suppress(ConnectionError), listener, listener.accept()[0] as client,
              socket.create_connection(("127.0.0.1", port)) as server):
            while not self.cut:
                sender = select.select([client, server], [], [])[0][0]
                data = sender.recv(65536)
                if not data:
                    return
                (client if sender is server else server).sendall(data)
                limit -= len(data) if sender is server else 0
                if limit <= 0:
                    self.release.wait()
