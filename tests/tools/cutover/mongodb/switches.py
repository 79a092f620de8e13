"""Switches and ways back under writers, with a kill of the tool at a chosen step."""
import json
import subprocess

from rig import Relay, Rig, wait_for
from writers import Counters

BLOCK, MARK, EVENTS, FLAG, COMMIT = b"setUserWriteBlockMode\0", b"$inc\0", b"getMore\0", b"blocking\0", b"commitTransaction\0"
IS_BLOCKED = b"user_writes_critical_sections\0"
# The tool dies when it has sent the last command of a list, after the others. A text stands for a line of its output.
Step = list[bytes] | str
STEPS_OF_SWITCH: list[Step] = [[b"$currentOp\0"], "now switching", [b"$currentOp\0", FLAG], [BLOCK], "MongoDB is closed", [BLOCK, MARK],
                               [BLOCK, EVENTS], "now switched", [BLOCK, IS_BLOCKED], [b"sessions\0", b"$changeStream\0"]]
STEPS_OF_BACK: list[Step] = [[b"killSessions\0"], [b"transactions\0"], [COMMIT], "now going back", "Terrane is closed", "now following",
                             [FLAG, FLAG], [BLOCK], [BLOCK, FLAG], [b"transactions\0", b"updates\0"]]


class Switches:
    """The tool reaches one server of MongoDB, and does so through a relay."""

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        servers = rig.servers.members.get("mongos") or rig.servers.members["rs"]
        leader = next(server for server in servers if server.command("hello")["isWritablePrimary"])
        self.relay = Relay(int(leader.address.split(":")[1]), rig.cleanup)
        rig.write_plan(source=f"mongodb://cutover@127.0.0.1:{self.relay.port}/?directConnection=true")

    def change(self, verb: str) -> None:
        self.rig.await_ready()
        self.rig.cutover(verb)

    def change_with_kill(self, verb: str, step: Step) -> None:
        """With no other tool running, the command does the work itself. The next tool continues, or is asked again."""
        rig = self.rig
        rig.await_ready()
        rig.stop()
        command = [*rig.command, "cutover", verb, str(rig.file)]
        self.relay.awaited = [] if isinstance(step, str) else list(step)
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              env=rig.environment) as process:
            self.relay.action, output = process.kill, ""
            for line in process.stdout or []:
                output += line
                if isinstance(step, str) and step in line:
                    process.kill()
        assert process.returncode == -9 or (isinstance(step, str) and step in output), f"{verb} has not reached {step!r}:\n{output}"
        rig.start()
        wait_for(lambda: rig.state()["settled"], "an open side")
        self.change(verb)

    def there_and_back(self, writers: Counters, steps: tuple[Step, Step] | None = None) -> None:
        for verb, side, step in zip(("switch", "back"), ("terrane", "mongodb"), steps or (None, None)):
            self.change(verb) if step is None else self.change_with_kill(verb, step)
            assert json.loads(self.rig.cutover("status", "--json"))["phase"] == ("switched" if verb == "switch" else "following")
            writers.await_writes(side)
