"""The backup that follows a soak run."""
import subprocess

from dataset import STUCK_SECONDS
from run import Run


class ContinuousBackup:
    def __init__(self, run: Run) -> None:
        self.run, self.cluster = run, run.cluster
        self.archive = run.cluster.directory.parent / "archive"
        self.process: subprocess.Popen[bytes] | None = None

    def follow(self) -> None:
        """First completes a round, also if the last one was interrupted."""
        self.stop()
        done = self.cluster.run("backup", "create", self.archive)
        self.run.expect(done.returncode == 0, "backup", f"it failed: {done.stderr}")
        with (self.archive.parent / "backup.log").open("ab") as log:
            self.process = subprocess.Popen(self.cluster.command("backup", "create", self.archive, "--follow", "3s"),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.cluster.environment)

    def stop(self) -> None:
        if not self.process:
            return
        self.run.expect(self.process.poll() is None, "backup", "it has ended by itself; see backup.log")
        self.process.terminate()
        self.process.wait(STUCK_SECONDS)
        self.process = None
