"""Runs a program that uses a MongoDB client, and keeps it in step with the faults of the test.

The program works in rounds without a pause. Before each round it reads the file `step` in its working directory. If the
number there is new, it creates the file `done-NUMBER` after that round. If the file says `stop`,
the program checks all its data and ends. It handles no error that it does not expect, and repeats nothing itself.
"""
import subprocess
from pathlib import Path

from cluster import wait_until


class Application:
    def __init__(self, command: list[str], directory: Path, environment: dict[str, str]) -> None:
        self._directory = directory
        self._step = 0
        self._announce("0")
        self._process = subprocess.Popen(command, cwd=directory, env=environment, stdin=subprocess.DEVNULL)

    def __enter__(self) -> "Application":
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    def _announce(self, step: str) -> None:
        (self._directory / "step.new").write_text(step)
        (self._directory / "step.new").replace(self._directory / "step")

    def await_round(self) -> None:
        """Waits for a whole round that begins after this call."""
        self._step += 1
        self._announce(str(self._step))
        done = self._directory / f"done-{self._step}"
        wait_until(lambda: done.exists() or self._process.poll() is not None, "the application finishes a round")
        assert done.exists(), f"the application ended early with exit code {self._process.returncode}"

    def finish(self) -> None:
        """Lets the program check its data. It creates `done-stop` if they are right."""
        self._announce("stop")
        assert self._process.wait() == 0, f"the application ended with exit code {self._process.returncode}"
        assert (self._directory / "done-stop").exists(), "the application ended before it had checked its data"
