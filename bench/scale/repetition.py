"""Work that threads repeat beside a measurement."""
import contextlib
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor


@contextlib.contextmanager
def repeating(works: Sequence[Callable[[], object]]) -> Iterator[None]:
    """Each work has a thread until the block ends. Their first error is raised then."""
    stop = threading.Event()

    def repeat(work: Callable[[], object]) -> None:
        while not stop.is_set():
            work()

    with ThreadPoolExecutor(len(works)) as threads:
        running = [threads.submit(repeat, work) for work in works]
        try:
            yield
        finally:
            stop.set()
    for one in running:
        one.result()
