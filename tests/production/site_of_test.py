"""The directory of one test, with its certificates and clusters. Everything that it starts ends with the test."""
import contextlib
import json
import os
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NoReturn, TypeVar, overload

import pymongo

SOURCE = Path(__file__).resolve().parents[2]
PASSWORD = "correct h\u00f6rse"  # of every user
T = TypeVar("T")
SKIPPED = 77


@overload
def wait_until(condition: Callable[[], T | None], what: str) -> T: ...


@overload
def wait_until(condition: Callable[[], Any], what: str) -> Any:
    """For a lambda whose value has no known type, such as the answer of a driver."""


def wait_until(condition: Callable[[], Any], what: str) -> Any:
    """Returns the first true value of the condition."""
    end = time.monotonic() + 90
    while not (value := condition()):
        assert time.monotonic() < end, f"gave up waiting until {what}"
        time.sleep(0.05)
    return value


def free_address() -> str:
    """Below the ports of outgoing connections and of local clusters, so that neither takes it meanwhile."""
    while True:
        port = 8000 + int.from_bytes(os.urandom(2), "big") % 2000
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            # Other tests see this name until the process ends, also while no server has the port.
            with socket.socket(socket.AF_UNIX) as claim:
                claim.bind(f"\0terrane-test-port-{port}")
                claim.detach()
            return f"127.0.0.1:{port}"


def skip(why: str) -> NoReturn:
    print(f"test: Skipped\n{why}")
    sys.exit(SKIPPED)


def need_namespaces() -> None:
    if subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
        skip("it needs root, to make namespaces")


def outside_program(variable: str) -> Path:
    """./dev test sets the variable."""
    return Path(os.environ.get(variable) or skip(f"it needs micromamba, or the variable {variable}"))


class Site:
    def __init__(self, terrane: Path, packages: Path, work: Path, ends: contextlib.ExitStack) -> None:
        self.terrane = terrane
        self.packages = packages
        self.work = work
        self.ends = ends
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(work), "TERRANE_PASSWORD": PASSWORD,
                            **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}
        (work / "password").write_text(PASSWORD + "\n", encoding="utf-8")
        self.run("certificates", "create", "certs")

    def attempt(self, *words: str, before: tuple[str, ...] = ()) -> subprocess.CompletedProcess[str]:
        return subprocess.run([*before, str(self.terrane), *words], capture_output=True, encoding="utf-8", cwd=self.work,
                              env=self.environment, stdin=subprocess.DEVNULL, check=False)

    def run(self, *words: str) -> str:
        done = self.attempt(*words)
        assert done.returncode == 0, f"terrane {' '.join(words)}: {done.stdout}{done.stderr}"
        return done.stdout

    def refused(self, cause: str, *words: str, before: tuple[str, ...] = ()) -> None:
        done = self.attempt(*words, before=before)
        assert done.returncode != 0 and cause in done.stderr, f"terrane {' '.join(words)}: {done.stdout}{done.stderr}"
        print(done.stderr.strip())

    def spawn(self, command: list[str], log: str, **variables: str) -> "subprocess.Popen[bytes]":
        with (self.work / log).open("ab") as output:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, cwd=self.work,
                                       env={**self.environment, **variables})
        self.ends.callback(process.wait)
        self.ends.callback(process.kill)
        return process

    def tls(self, holder: str = "", folder: str = "certs") -> list[str]:
        """The options for the files of this holder, such as client-admin. Without one, only the authority."""
        files = self.work / folder
        own = ["--tls-certificate", f"{files}/{holder}.pem", "--tls-key", f"{files}/{holder}.key"] if holder else []
        return ["--tls-ca", f"{files}/ca.pem", *own]

    def print_logs(self) -> None:
        for log in sorted(filter(Path.is_file, [*self.work.glob("*/*/log"), *self.work.glob("*.log")])):
            for line in log.read_text(errors="replace").splitlines()[-12:]:
                print(f"{log.relative_to(self.work)}: {line}")


class Cluster:
    """A local cluster. If it is secured, it has TLS and the user admin."""

    def __init__(self, site: Site, *shape: str, name: str = "cluster", secured: bool = True) -> None:
        self.site = site
        self.directory = site.work / name
        self.secured = secured
        site.ends.callback(site.attempt, "cluster", "stop", "--dir", str(self.directory))
        started = self.ask("cluster", "start", "--mongo", "--http", *shape, *(site.tls("node-localhost") if secured else []))
        self.processes = {process["name"]: process for process in started["processes"]}
        self.proxy = str(started["proxies"][0])
        if secured:
            self.add_user("admin", "admin")

    def run(self, *words: str) -> str:
        """With the certificate of the cluster's own processes, which may do everything."""
        return self.site.run(*words, "--dir", str(self.directory))

    def ask(self, *words: str) -> Any:
        return json.loads(self.run(*words, "--json"))

    def add_user(self, name: str, role: str) -> None:
        self.run("user", "create", name, "--role", role, "--new-password-file", "password")

    def login(self, user: str) -> list[str]:
        """The options of a client. Without a user, it does not log in."""
        return ["--proxy", self.proxy, *self.site.tls(), *(["--user", user] if user else [])]

    def mongo(self, user: str = "", proxy: str = "p1", **options: Any) -> Any:
        if self.secured:
            options = {"tls": True, "tlsCAFile": str(self.site.work / "certs/ca.pem"), **options}
        if user:
            options = {"username": user, "password": PASSWORD, **options}
        # Old drivers compare only names with the certificate, not addresses.
        client = pymongo.MongoClient(self.processes[proxy]["mongo_endpoint"].replace("127.0.0.1", "localhost"), **options)
        self.site.ends.callback(client.close)
        return client

    def restart_with(self, role: str, *flags: str) -> None:
        """Restarts the processes of a role. These flags replace those with the same names."""
        file = self.directory / "cluster"
        replaced = tuple(f"flag role={role} {flag.split('=')[0]}=" for flag in flags)
        kept = [line for line in file.read_text().splitlines() if not line.startswith(replaced)]
        file.write_text("\n".join([*kept, *(f"flag role={role} {flag}" for flag in flags), ""]))
        for name, process in self.processes.items():
            if process["role"] == role:
                self.run("cluster", "restart", name)

    def restart_one_with(self, name: str, flag: str) -> None:
        """Only this start of the process has the flag."""
        file = self.directory / "cluster"
        line = f"flag role={self.processes[name]['role']} {flag}\n"
        file.write_text(file.read_text() + line)
        self.run("cluster", "restart", name)
        file.write_text(file.read_text().replace(line, ""))

    def fill(self, collection: str, documents: int) -> None:
        with (self.site.work / "documents.ndjson").open("w") as file:
            for number in range(documents):
                file.write(f'{{"_id": {number}, "n": {number % 1000}, "pad": "{os.urandom(100).hex()}"}}\n')
        self.run("import", "--collection", collection, "documents.ndjson")

    def move(self, collection: str, chunk: int = 0) -> None:
        """Moves a chunk between s1 and s2."""
        moved = self.ask("chunk", "list", collection)["chunks"][chunk]["chunk"]
        self.run("chunk", "move", collection, "--chunk", moved["range"]["min"], "--to", "s2" if moved["shard"] == "s1" else "s1",
                 "--wait")

    def is_healthy(self) -> bool:
        return self.site.attempt("status", "--dir", str(self.directory)).returncode == 0

    def status(self) -> Any:
        """Also of a cluster that has problems."""
        def answer() -> Any:
            report = json.loads(self.site.attempt("status", "--json", "--dir", str(self.directory)).stdout or "{}")
            return report if "shards" in report and not report.get("partial") else None

        return wait_until(answer, "the cluster tells its status")

    def log(self, process: str) -> str:
        return (self.directory / process / "log").read_text(encoding="utf-8")
