"""Runs Terrane's programs, without the settings of the caller's environment."""
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from failure import CannotGenerate

PATIENCE_SECONDS = 120


class Programs:
    def __init__(self, folder: Path) -> None:
        self.folder = folder.resolve()
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("TERRANE_")}

    def output(self, program: str, *arguments: str) -> str:
        done = subprocess.run([self.folder / program, *arguments], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, encoding="utf-8", timeout=PATIENCE_SECONDS, check=False)
        if done.returncode != 0:
            raise CannotGenerate(f"{program} {' '.join(arguments)} has ended with {done.returncode}: {done.stderr}")
        return done.stdout

    @contextmanager
    def new_cluster(self) -> Iterator[Path]:
        """Runs one node on a free port of loopback, and yields its directory."""
        with tempfile.TemporaryDirectory(prefix="terrane-references-") as work, open(Path(work, "log"), "wb") as log:
            directory = Path(work, "node")
            ports = ["--listen", "127.0.0.1:0", "--mongo-listen", "off", "--http-listen", "off"]
            node = subprocess.Popen([self.folder / "terrane", "serve", "--dir", directory, *ports], env=self.environment,
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            try:
                limit = time.monotonic() + PATIENCE_SECONDS
                while not (directory / "endpoint").exists():
                    if node.poll() is not None or time.monotonic() > limit:
                        raise CannotGenerate(f"terrane serve does not start:\n{Path(log.name).read_text(errors='replace')}")
                    time.sleep(0.02)
                yield directory
            finally:
                node.kill()
                node.wait()
