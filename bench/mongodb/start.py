#!/usr/bin/python3
"""Times terrane-mongod and mongod from their start in an empty directory to the first acknowledged write. They take turns."""
import argparse
import socket
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

import pymongo


def await_line(server: "subprocess.Popen[str]", text: str) -> None:
    if not any(text in line for line in server.stdout or ()):
        raise SystemExit(f"{server.args!r} has ended without the line '{text}'")


def time_to_first_write(program: str, as_set: bool) -> float:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port = probe.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="terrane-start-") as directory:
        command = [program, "--dbpath", directory, "--port", str(port), "--nounixsocket", *(["--replSet", "rs"] if as_set else [])]
        began = time.monotonic()
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as server:
            try:
                await_line(server, "Waiting for connections")
                with pymongo.MongoClient("127.0.0.1", port, directConnection=True) as client:
                    if as_set:
                        client.admin.command("replSetInitiate")
                        await_line(server, "database writes are now permitted")
                    client.shop.orders.insert_one({})
                    return time.monotonic() - began
            finally:
                server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True)
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    programs = (str(options.programs / "terrane-mongod"), "mongod")
    print(f"| start to first write, median of {options.rounds} | Terrane | MongoDB | ratio (goal: at most 0.5) |\n|---|--:|--:|--:|")
    for name, as_set in ("single server", False), ("replica set of one", True):
        rounds = [[time_to_first_write(program, as_set) for program in programs] for _ in range(options.rounds)]
        ours, theirs = (statistics.median(times[side] for times in rounds) for side in (0, 1))
        print(f"| {name} | {ours * 1000:.0f} ms | {theirs * 1000:.0f} ms | {ours / theirs:.2f} |")


if __name__ == "__main__":
    main()
