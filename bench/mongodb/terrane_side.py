"""Starts Terrane on loopback. Its servers end with the block, and also if this process is killed."""
import contextlib
import re
import subprocess
import time
from pathlib import Path
from typing import Any, Iterator

import pymongo
from mongodb_servers import START_SECONDS, ServerError, dying_with_parent, reserved_port


@contextlib.contextmanager
def terrane_node(terrane: Path, directory: Path, cache: str = "1GiB") -> Iterator[str]:
    """Yields the URI of `terrane serve`, which by default has as much cache as a mongod."""
    with contextlib.ExitStack() as stack:
        address, mongo_address = (f"127.0.0.1:{stack.enter_context(reserved_port())}" for _ in range(2))
        log = directory.with_suffix(".log")
        command = dying_with_parent(terrane, "serve", "--dir", directory, "--cache", cache,
                                    "--listen", address, "--mongo-listen", mongo_address, "--http-listen", "off")
        with log.open("wb") as output:
            process = stack.enter_context(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output))
        stack.callback(process.kill)
        deadline = time.monotonic() + START_SECONDS
        while not _answers_soon(mongo_address):
            if process.poll() is not None or time.monotonic() > deadline:
                raise ServerError(f"terrane serve did not start: {log.read_text(errors='replace')[-1000:]}")
        yield f"mongodb://{mongo_address}/"


def _answers_soon(address: str) -> bool:
    client: Any = pymongo.MongoClient(address, serverSelectionTimeoutMS=1000)
    with client, contextlib.suppress(pymongo.errors.ConnectionFailure):
        client.list_database_names()
        return True
    return False


@contextlib.contextmanager
def terrane_cluster(terrane: Path, directory: Path, shards: int, replicas: int, *flags: str) -> Iterator[str]:
    """Yields the URI of the proxy of `terrane cluster start`."""
    # The servers outlive that command. A shell stops them when its input ends; Ctrl-C does not reach its process group.
    stop = ["sh", "-c", 'read -r line; exec "$@"', "sh", str(terrane), "cluster", "stop", "--dir", str(directory)]
    start = dying_with_parent(terrane, "cluster", "start", "--dir", directory, "--shards", shards, "--replicas", replicas,
                              "--mongo", "--json", f"--wait={START_SECONDS}s", *flags)
    guard = subprocess.Popen(stop, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, process_group=0)
    try:
        started = subprocess.run(start, capture_output=True, text=True)
        uri = re.search(r'mongodb://[^\s"]+', started.stdout)
        if started.returncode or not uri:
            raise ServerError(f"terrane cluster start failed: {started.stderr or started.stdout}")
        yield uri[0]
    finally:
        guard.communicate()
