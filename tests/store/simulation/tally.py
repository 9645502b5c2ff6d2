"""Counts the faults and events of simulations by name, which shows those that never occur."""

from collections import Counter

EVENT_NAMES = (
    "message lost",
    "message doubled",
    "message overtaken",
    "message cut off",
    "connection broken",
    "partition both ways",
    "partition one way",
    "partition into two halves",
    "pause",
    "fast clock",
    "slow clock",
    "slow disk",
    "crash",
    "unsynced write lost",
    "unsynced write kept",
    "unsynced write in part",
    "unsynced write torn",
    "unsynced snapshot lost",
    "unsynced snapshot kept",
    "restart of one",
    "restart of all",
    "group of 1",
    "group of 2",
    "group of 3",
    "group of 4",
    "group of 5",
    "learner added",
    "learner promoted",
    "member removed",
    "snapshot written",
    "snapshot installed",
    "compaction",
    "leader changed",
    "leader transferred",
    "client retried",
    "proposal repeated in the log",
    "answers soon forgotten",
    "retry refused as too late",
    "read by lease",
    "read of an old leader",
    "store lease expired",
    "frame not taken by a watcher",
    "watch ended by a snapshot or as slow",
    "old entries come back",
    "log upgraded",
    "log not upgraded when the power went",
    "log upgraded when the power went",
    "older version refused a newer log",
    "message between versions",
    "word of a newer version",
)


class EventTally(Counter[str]):
    """How often each fault or event occurred."""

    def happened(self, event: str) -> None:
        self[event] += 1

    def missing(self) -> list[str]:
        return [event for event in EVENT_NAMES if not self[event]]
