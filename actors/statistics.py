"""Statistics of actors and systems, as frozen records."""

import msgspec

from actors.encoding.report import Report


class Statistics(Report, frozen=True):
    """Statistics of one actor, counted since it was spawned, across its restarts."""

    mailbox: int
    """Messages waiting in the mailbox."""
    handled: int
    restarts: int
    crashes: int
    """Crashes of instances and of owned tasks."""
    dropped: int
    """Messages that were dropped or not taken because the mailbox was full."""
    busy_seconds: float
    """Time spent in handlers, including the time they were suspended."""
    tasks: int
    """Owned tasks that are running."""


class Totals(Report, frozen=True):
    """The summed counters of all actors of one class since the system started. They never decrease."""

    handled: int
    dropped: int
    restarts: int
    crashes: int
    busy_seconds: float


class Node(Report, frozen=True):
    """One actor in the tree returned by ``System.tree``."""

    path: str
    kind: str
    """The class of the actor; until it has had an instance, the name of its factory."""
    state: str
    statistics: Statistics
    children: tuple[Node, ...] = ()


class SystemStatistics(Report, frozen=True):
    """Statistics of a system, counted since it started."""

    actors: int
    spawned: int
    restarts: int
    crashes: int
    dead_letters: dict[str, int]
    """Undeliverable frames by reason."""
    asks: int
    """Asks waiting for a reply."""
    workers: int
    """Handlers that are suspended in an ``await``."""
    loop_failures: dict[str, int] = msgspec.field(default_factory=dict)
    """Failures of the library's own loops, such as "lease" or "commits", by loop. A loop goes on after a failure."""
