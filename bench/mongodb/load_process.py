"""Runs terrane-bench-load (load.cc), since Python cannot send requests as fast as the servers answer them."""
import dataclasses
import json
import subprocess
from pathlib import Path
from typing import Callable

from mongodb_servers import dying_with_parent


@dataclasses.dataclass(frozen=True)
class LoadResult:
    rate: float  # successful requests a second
    p99_ms: float
    longest_ms: float
    errors: int


@dataclasses.dataclass(frozen=True)
class LoadGenerator:
    program: Path
    uri: str
    orders: int

    def run(self, kind: str, clients: int, during: Callable[[], object], rate: int = 0) -> LoadResult:
        """Sends requests while `during` runs: `rate` a second, or as many as possible."""
        command = dying_with_parent(self.program, self.uri, kind, clients, self.orders, rate)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout
                if process.stdout.readline() == "ready\n":
                    during()
                output = process.communicate()[0]
            finally:
                process.kill()
        if process.returncode:
            raise ChildProcessError(f"{self.program.name} ended with code {process.returncode} in the load '{kind}'")
        return LoadResult(**json.loads(output))
