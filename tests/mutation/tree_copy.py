"""A copy of the tree with a build directory of its own, in which mistakes are made on purpose."""
import os
import shutil
import signal
import subprocess
import tempfile

PRESET = "release"
MEMORY_KB = 8000000  # a mistake may well be one that allocates for ever


def root():
    """The tree that is copied: the one that this file lies in."""
    return subprocess.check_output(["git", "rev-parse", "--show-toplevel"], cwd=os.path.dirname(os.path.abspath(__file__)),
                                   text=True).strip()


def run_limited(command, directory, seconds):
    """Runs a shell command: (exit code as of subprocess, output). None as the code: `seconds` were over.

    Whatever it has started ends with it.
    """
    process = subprocess.Popen(f"ulimit -v {MEMORY_KB}; {command}", cwd=directory, shell=True, text=True, errors="replace",
                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               executable="/bin/bash", start_new_session=True)
    try:
        output, _ = process.communicate(timeout=seconds)
        return process.returncode, output
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        return None, process.communicate()[0]


class TreeCopy:
    """Use as a context: the copy is removed at the end."""

    def __init__(self):
        self.path = tempfile.mkdtemp(prefix="terrane-mutants-")
        origin = root()
        listed = subprocess.check_output(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=origin)
        for name in listed.decode().split("\0"):
            if os.path.isfile(os.path.join(origin, name)):
                os.makedirs(os.path.dirname(self.file(name)), exist_ok=True)
                shutil.copy(os.path.join(origin, name), self.file(name))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        shutil.rmtree(self.path)

    def file(self, name):
        return os.path.join(self.path, name)

    def run(self, command, seconds):
        return run_limited(command, self.path, seconds)

    def configure(self):
        # File by file, because each mistake changes one.
        return self.run(f"cmake --preset {PRESET} -DTERRANE_UNITS=OFF", 600)

    def build(self, targets, seconds=3600):
        return self.run(f"ninja -C build/{PRESET} {' '.join(targets)}", seconds)

    def test_binary(self, name):
        """Path of the test binary <folder>_test, as ninja and a shell in the copy know it."""
        return f"build/{PRESET}/tests/bin/{name}"
