"""Runs the same work on both databases, one after the other, so that each has the whole machine."""
from collections.abc import Callable

from database import Database, Layout
from mongodb_database import MongoDB
from options import Options
from terrane_database import Terrane


def on_both(options: Options, layout: Layout, work: Callable[[Database], None]) -> None:
    """Terrane comes first."""
    for side in Terrane(options, layout), MongoDB(options, layout):
        if options.only in (None, side.name):
            with side:
                work(side)
