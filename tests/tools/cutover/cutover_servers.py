"""The servers around a cutover. All listen on loopback, and end by themselves at the latest."""
import contextlib
import getpass
import os
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymongo
import pymysql

LONG = os.environ.get("TERRANE_LONG") == "1"
LIFETIME = "14000" if LONG else "400"
PASSWORD = "a long password"
SYSTEM_ZONE = "America/New_York"  # of MySQL's machine; it counts after SET GLOBAL time_zone = 'SYSTEM'
MYSQLD = os.environ.get("TERRANE_MYSQLD")  # MySQL's server; without it, Debian's MariaDB


def wait_for(condition: Callable[[], bool], what: str) -> None:
    deadline = time.monotonic() + (900 if LONG else 60)
    while not condition():
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.02)


def freeze(process: subprocess.Popen[bytes]) -> None:
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)  # its threads run on for a moment


class Mysql:
    """A server with a binary log."""

    def __init__(self, cleanup: contextlib.ExitStack) -> None:
        self.directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.data = self.directory / "data"
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        # A server that starts deletes all temporary tables in its tmpdir, also those of other servers.
        self.options = ["--no-defaults", f"--user={getpass.getuser()}", f"--datadir={self.data}", f"--tmpdir={self.directory}"]
        if MYSQLD:
            subprocess.run([MYSQLD, *self.options, "--initialize-insecure"], check=True, capture_output=True)
        else:
            subprocess.run(["mariadb-install-db", *self.options, "--auth-root-authentication-method=normal", "--skip-test-db",
                            "--innodb-log-file-size=16M"], check=True, capture_output=True)
        self.start()
        cleanup.callback(self.stop)

    def start(self, *more: str) -> None:
        own = ["--mysqlx=OFF"] if MYSQLD else [f"--innodb-log-file-size={256 if LONG else 16}M"]
        self.process = subprocess.Popen(
            ["timeout", LIFETIME, MYSQLD or "/usr/sbin/mariadbd", *self.options, *own, *more, "--bind-address=127.0.0.1",
             f"--port={self.port}", f"--socket={self.directory}/socket", f"--log-error={self.directory}/log", "--log-bin=binlog",
             "--server-id=1", "--binlog-format=ROW", "--sync-binlog=1", "--log-bin-trust-function-creators=1",
             "--default-time-zone=+00:00", "--character-set-server=utf8mb4", "--max-allowed-packet=20M",
             f"--innodb-buffer-pool-size={1024 if LONG else 64}M"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=dict(os.environ, TZ=SYSTEM_ZONE))

        def answers() -> bool:
            assert self.process.poll() is None, (self.directory / "log").read_text()
            with contextlib.suppress(pymysql.OperationalError):
                self.root = self.connect(None)
                return True
            return False
        wait_for(answers, "MySQL")

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def connect(self, database: str | None) -> Any:
        return pymysql.connect(unix_socket=str(self.directory / "socket"), user="root", database=database, autocommit=True)

    def save(self) -> None:
        self.stop()
        shutil.copytree(self.data, self.directory / "saved")
        self.start()

    def restore(self) -> None:
        self.stop()
        shutil.rmtree(self.data)
        (self.directory / "saved").rename(self.data)
        self.start()


class Terrane:
    """One `terrane serve` with the users admin and app."""

    def __init__(self, program: str, cleanup: contextlib.ExitStack, feature_level: int | None = None) -> None:
        directory = Path(cleanup.enter_context(tempfile.TemporaryDirectory()))
        password = directory / "password"
        password.touch(0o600)
        password.write_text(PASSWORD)
        self.node, self.cleanup = directory / "node", cleanup.enter_context(contextlib.ExitStack())  # the clients close first
        self.serve = ["timeout", LIFETIME, program, "serve", "--dir", str(self.node), "--http-listen", "off",
                      "--admin-password-file", str(password), *([f"--test-feature-level={feature_level}"] if feature_level else [])]
        self.endpoint = self.address = "127.0.0.1:0"
        self._start()
        self.command = [program, "--proxy", self.endpoint, "--user", "admin", "--password-file", str(password)]
        self.admin = cleanup.enter_context(pymongo.MongoClient(self.address, username="admin", password=PASSWORD))
        self.admin.admin.command("createUser", "app", pwd=PASSWORD, roles=["readWriteAnyDatabase"])
        self.app = cleanup.enter_context(pymongo.MongoClient(self.address, username="app", password=PASSWORD))

    def _start(self) -> None:
        (self.node / "endpoint").unlink(missing_ok=True)
        self.process = self.cleanup.enter_context(subprocess.Popen(
            [*self.serve, "--listen", self.endpoint, "--mongo-listen", self.address], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.cleanup.callback(self.process.terminate)
        wait_for(lambda: (self.node / "endpoint").exists() or self.process.poll() is not None, "terrane serve")
        self.endpoint, self.address = ((self.node / name).read_text().strip() for name in ("endpoint", "mongo-endpoint"))

    @contextlib.contextmanager
    def away(self) -> Iterator[None]:
        """Afterwards it returns with its data and its addresses."""
        self.process.terminate()
        self.process.wait()
        try:
            with contextlib.ExitStack() as reservations:
                for address in (self.endpoint, self.address):
                    reserved = reservations.enter_context(socket.socket())
                    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                    reserved.bind(("127.0.0.1", int(address.split(":")[1])))
                yield
        finally:
            self._start()
            for client in (self.admin, self.app):
                client.list_database_names()  # the driver repeats it, and drops its old connections


class Relay:
    """Forwards connections to a server. It can call `action` just before the server gets a certain statement."""

    def __init__(self, port: int, cleanup: contextlib.ExitStack) -> None:
        listener = cleanup.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.port = listener.getsockname()[1]
        self.awaited: list[bytes] = []  # parts of statements, in their order; the last one brings the action
        self.action: Callable[[], Any] = lambda: None
        threading.Thread(target=self._accept, args=(listener, port), daemon=True).start()

    def _accept(self, listener: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._forward, args=(listener.accept()[0], port), daemon=True).start()

    def _forward(self, client: socket.socket, port: int) -> None:
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", port)) as server:
            for side in (client, server):
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while True:
                sender = select.select([client, server], [], [])[0][0]
                data = sender.recv(1 << 20)
                if not data:
                    return
                if sender is client and self.awaited and self.awaited[0] in data:
                    self.awaited.pop(0)
                    if not self.awaited:
                        self.action()
                (client if sender is server else server).sendall(data)
