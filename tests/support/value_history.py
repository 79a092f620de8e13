"""Judges what clients have seen of unique values, by when each of them has asked for a value and given it up."""
import itertools
import math
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Span:
    """Of a request. One whose outcome is unknown never ends."""
    began: float
    ended: float = math.inf


@dataclass
class Tenure:
    """A client has had the value, in one of these documents at each moment."""
    ids: set[int]
    taken: Span
    given_up: Span = Span(math.inf)

    def may_meet(self, span: Span) -> bool:
        return self.taken.began < span.ended and span.began < self.given_up.ended

    def covers(self, span: Span) -> bool:
        return self.taken.ended < span.began and span.ended < self.given_up.began


@dataclass(frozen=True)
class Sighting:
    """The request has found an owner of one of the values, or none."""
    request: str
    span: Span
    values: list[int]
    found: bool
    owner: int | None = None
    ticket: int | None = None  # that it has added to the owner


@dataclass
class History:
    tenures: dict[int, list[Tenure]] = field(default_factory=lambda: defaultdict(list))
    sightings: list[Sighting] = field(default_factory=list)
    tickets: dict[int, list[int]] = field(default_factory=dict)  # of each document whose last version is known

    def findings(self) -> Iterator[str]:
        for value, tenures in self.tenures.items():
            certain = sorted((one for one in tenures if one.taken.ended < one.given_up.began), key=lambda one: one.taken.ended)
            for earlier, later in itertools.pairwise(certain):
                if later.taken.ended < earlier.given_up.began:
                    yield f"{value} has had two owners: {earlier} and {later}"
        holders = defaultdict(list)
        for owner, tickets in self.tickets.items():
            for ticket in tickets:
                holders[ticket].append(owner)
        yield from (f"the write with ticket {ticket} has changed {owners}" for ticket, owners in holders.items() if len(owners) > 1)
        for sighting in self.sightings:
            tenures = [one for value in sighting.values for one in self.tenures.get(value, []) if one.may_meet(sighting.span)]
            if problem := self._judge(sighting, tenures, [] if sighting.ticket is None else holders[sighting.ticket]):
                yield f"{problem}: {sighting} beside {tenures}"

    def _judge(self, sighting: Sighting, tenures: list[Tenure], changed: list[int]) -> str | None:
        if not sighting.found:
            if changed:
                return f"a write without a match has changed {changed}"
            return "the owner was not found" if any(one.covers(sighting.span) for one in tenures) else None
        owners = {owner for one in tenures for owner in one.ids if sighting.owner in (None, owner)}
        if not owners or not owners.issuperset(changed):
            return "a free value was refused, or found in a document that did not have it"
        if sighting.ticket is not None and not changed and all(owner in self.tickets for owner in owners):
            return "an acknowledged write is lost"
        return None
