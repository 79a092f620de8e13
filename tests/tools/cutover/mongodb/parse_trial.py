"""Parse Server moves to Terrane and back while clients use it."""
import contextlib
import itertools
import json
import os
import shutil
import subprocess
import time
import urllib.request
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from rig import HERE, Rig, dying_with_parent, reserved_port, wait_for
from writers import Threads


class ParseClients(Threads):
    """They sign up, log in, upload files, and store objects in ever new classes. A request that fails is not repeated."""

    def __init__(self, port: int) -> None:
        self.url, self.numbers = f"http://127.0.0.1:{port}/parse", itertools.count()
        self.objects: dict[str, int] = {}  # the acknowledged ones, by their path
        self.users: list[str] = []
        self.failed = 0
        super().__init__(3, self._step)

    def call(self, path: str, body: Any = None, method: str | None = None) -> Any:
        headers = {"X-Parse-Application-Id": "test", "X-Parse-Master-Key": "master", "Content-Type": "application/json"}
        request = urllib.request.Request(f"{self.url}/{path}", None if body is None else json.dumps(body).encode(), headers, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return json.load(answer)

    def _step(self, _: int) -> None:
        number = next(self.numbers)
        try:
            if number % 25 == 0:
                self.call("users", {"username": f"user{number}", "password": "secret", "email": f"u{number}@example.test"})
                self.users.append(f"user{number}")
                self.call(f"files/note{number}.txt", "a file in GridFS")
            path = f"classes/Item{number // 150}"
            path += "/" + self.call(path, {"n": 0, "tags": [number]})["objectId"]
            self.objects[path] = 0
            self.objects[path] = self.call(path, {"n": {"__op": "Increment", "amount": 5}}, "PUT")["n"]
        except OSError:
            self.failed += 1
            time.sleep(0.1)

    def await_objects(self, count: int) -> None:
        goal = len(self.objects) + count
        wait_for(lambda: len(self.objects) >= goal, "objects in Parse Server")

    def check(self) -> None:
        for path, count in list(self.objects.items()):
            assert self.call(path)["n"] in {count, 5}, path
        for name in self.users[:2] + self.users[-2:]:
            assert self.call("login", {"username": name, "password": "secret"})["username"] == name


def move_parse_server(rig: Rig, packages: Path) -> None:
    shutil.copy(HERE / "parse_server.mjs", rig.folder)
    (rig.folder / "node_modules").symlink_to(packages / "node_modules")
    port = rig.cleanup.enter_context(reserved_port())
    log = rig.cleanup.enter_context((rig.folder / "parse.log").open("ab"))
    clients = ParseClients(port)
    rig.cleanup.callback(clients.end)
    rig.write_plan()
    for uri, verb in ((rig.servers.uri, "switch"), (rig.target_uri, "back"), (rig.servers.uri, "")):
        environment = os.environ | {"DATABASE_URI": urlsplit(uri)._replace(path="/parse").geturl(), "FREE_PORT": str(port)}
        command = dying_with_parent("node", "parse_server.mjs")
        with subprocess.Popen(command, cwd=rig.folder, env=environment, stdout=log, stderr=log) as server, contextlib.ExitStack() as ends:
            ends.callback(server.kill)
            clients.await_objects(100)
            failed = clients.failed
            if rig.tool is None:
                rig.start()
            clients.await_objects(300)
            clients.check()
            rig.await_ready()
            assert "no differences" in rig.cutover("compare")
            assert clients.failed == failed, "requests have failed on the open side"
            if verb:
                rig.cutover(verb)
            else:
                clients.end()
    rig.assert_equal()
    print(f"{len(clients.objects)} objects and {len(clients.users)} users acknowledged, and all are there; "
          f"{clients.failed} requests failed until Parse Server had started on the open side")
