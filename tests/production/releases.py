"""The earlier releases, whose programs tests/real_cluster/old_programs.sh provides."""
from pathlib import Path

from site_of_test import Site, skip

FIRST = "5bbd9fd"
LAST_OF_01 = "0913757"
NEWEST = "e06f74c"


def command_of(site: Site, release: str) -> Path:
    """The release's `terrane`. Call it while the site has the current one. Without the programs, it skips the test."""
    program = site.terrane.parent.parent / "releases" / release / "terrane"
    if not program.exists():
        skip(f"the programs of {release} are missing; run this test with ./dev test -R")
    return program
