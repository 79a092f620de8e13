"""The errors that an application may see, each with the fault that causes it and its code. All others are findings."""
import threading
from collections.abc import Collection
from dataclasses import dataclass

from pymongo import monitoring
from pymongo.errors import BulkWriteError, ConnectionFailure, PyMongoError

NETWORK = "network"  # stands for the code, if the connection has failed
HOST_UNREACHABLE, CURSOR_NOT_FOUND, OPERATION_FAILED, SNAPSHOT_TOO_OLD = 6, 43, 96, 239
ONLY_REPLICA = "loss of the only replica"
SNAPSHOTS = ("snapshot", "audit owners")
# These send commands by name, which no driver repeats.
BY_NAME = (*SNAPSHOTS, "watch pre-images")
NEED_METADATA = ("read config", "watch", "$out", "$merge", "rename", "names")


@dataclass(frozen=True)
class Excuse:
    fault: str
    code: int | str
    requests: tuple[str, ...] = ("",)  # the beginnings of their names
    says: str = ""  # a part of the message
    unless_repeated: bool = False  # only for commands that the driver does not repeat
    lingers: float = 2  # so many seconds after the end of the fault


EXCUSES = [
    # As with a mongos, a command and a cursor end with their proxy (drivers.md).
    Excuse("kill-proxy", NETWORK, unless_repeated=True),
    Excuse("kill-proxy", CURSOR_NOT_FOUND),
    Excuse("kill-proxy", NETWORK, ("relayed", "names")),  # these clients know only one proxy
    # A proxy without the metadata service knows no new names, and cannot follow changes (limits.md).
    Excuse("no-metadata", HOST_UNREACHABLE, NEED_METADATA),
    Excuse(ONLY_REPLICA, HOST_UNREACHABLE),
    # As on MongoDB, a snapshot ends with a resharding (transactions.md).
    Excuse("resharding", SNAPSHOT_TOO_OLD, SNAPSHOTS),
    # The next resharding or a drain removes the documents in their old order (resharding.md).
    Excuse("second resharding", OPERATION_FAILED, ("cursor",), "old order is no longer kept"),
    Excuse("drain", OPERATION_FAILED, ("cursor",), "old order is no longer kept"),
    # A cursor ends with its index (indexes.md).
    Excuse("drop of an index", HOST_UNREACHABLE, ("cursor",), "the index that this search read was dropped"),
]


class LastCommand(monitoring.CommandListener, threading.local):  # type: ignore[misc]
    """Knows whether the driver would repeat the command that has failed last on this thread."""
    is_repeatable = False  # also if no connection could be made
    _running_is_repeatable = False

    def started(self, event: monitoring.CommandStartedEvent) -> None:
        writes = any("$out" in stage or "$merge" in stage for stage in event.command.get("pipeline", []))
        reads = event.command_name in ("find", "count", "distinct", "aggregate") and not writes
        self._running_is_repeatable = reads or "txnNumber" in event.command

    def succeeded(self, _: monitoring.CommandSucceededEvent) -> None:
        self.is_repeatable = False

    def failed(self, _: monitoring.CommandFailedEvent) -> None:
        self.is_repeatable = self._running_is_repeatable


def code_of(error: PyMongoError) -> int | str | None:
    if isinstance(error, BulkWriteError):
        errors = [*error.details["writeConcernErrors"], *error.details["writeErrors"]]
        return int(next((one for one in errors if one["code"] != 11000), errors[0])["code"])
    details = getattr(error, "details", None)
    if isinstance(details, dict) and "code" in details:
        return int(details["code"])
    return getattr(error, "code", NETWORK if isinstance(error, ConnectionFailure) else None)


def excuses_for(request: str, error: PyMongoError, is_repeatable: bool) -> Collection[Excuse]:
    """Those that hold if their fault has met the request."""
    is_repeated = is_repeatable and not request.startswith(BY_NAME)
    return [excuse for excuse in EXCUSES if excuse.code == code_of(error) and request.startswith(excuse.requests)
            and excuse.says in str(error) and not (excuse.unless_repeated and is_repeated)]
