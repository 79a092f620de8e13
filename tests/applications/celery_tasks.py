"""Celery with a worker. The database is both broker and result backend."""
import os
import subprocess
import sys

from celery import Celery, chord

WAIT_SECONDS = 60
app = Celery("celery_tasks", broker=os.environ["DATABASE_URI"], backend=os.environ["DATABASE_URI"])


def quotient(dividend: int, divisor: int) -> int:
    return dividend // divisor


def sum_of(numbers: list[int]) -> int:
    return sum(numbers)


divide, total = app.task(quotient, name="divide"), app.task(sum_of, name="total")


def main() -> None:
    early = divide.delay(6, 3)
    assert early.state == "PENDING"
    # A tailable cursor on an empty collection ends at once, and the worker never opens another one.
    assert app.control.ping(timeout=0.1) == []
    worker = subprocess.Popen([sys.executable, "-m", "celery", "--app", "celery_tasks", "worker", "--hostname", "worker@test"])
    assert early.get(WAIT_SECONDS) == 2
    assert (divide.s(100, 5) | divide.s(4))().get(WAIT_SECONDS) == 5
    assert chord(divide.s(2 * n, 2) for n in range(10))(total.s()).get(WAIT_SECONDS) == 45
    assert isinstance(divide.delay(1, 0).get(WAIT_SECONDS, propagate=False), ZeroDivisionError)
    early.forget()
    assert app.AsyncResult(early.id).state == "PENDING"

    # Remote control goes through a capped collection, which the worker reads with a tailable cursor.
    inspector = app.control.inspect(["worker@test"], timeout=WAIT_SECONDS)
    assert inspector.ping() == {"worker@test": {"ok": "pong"}}
    executed = inspector.stats()["worker@test"]["total"]
    assert (executed["divide"], executed["total"]) == (14, 1), executed
    app.control.shutdown()
    assert worker.wait(WAIT_SECONDS) == 0


if __name__ == "__main__":
    main()
