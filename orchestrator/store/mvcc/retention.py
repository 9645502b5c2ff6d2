"""Decides how much history is kept, and removes the rest in small steps, so that no commit waits for a long one."""

import msgspec

from orchestrator.store.mvcc.history import History

COMPACT_SECONDS = 5.0
"""The interval between checks for old history."""
COMPACT_REVISIONS = 4096
COMPACT_MAX_SECONDS = 60.0
"""Fewer than ``COMPACT_REVISIONS`` are compacted only once in this interval, so that an idle store hardly writes."""
STEP_RECORDS = 1024
"""The number of history records removed by one compaction.

That takes about a millisecond, during which the store does nothing else.
"""
CATCH_UP_STEPS = 16
"""Records beyond the limit are removed within about this many compaction commands, however fast new records arrive."""
KEPT_SHARE = 7 / 8
"""The share of a limit in bytes that a compaction leaves in use, so that not every write needs a compaction."""


class Retention(msgspec.Struct, frozen=True):
    """How much history is kept: the oldest records are removed when any of the limits is exceeded."""

    seconds: float = 480.0
    """A kube-apiserver keeps a revision for 5 to 10 minutes, and clients rely on both limits.

    Here a revision may be kept up to ``COMPACT_MAX_SECONDS`` longer than this value.
    """
    records: int = 200_000
    check_seconds: float = COMPACT_SECONDS
    memory_bytes: int = 96 << 20
    """The memory of the replaced values. A snapshot that is being written needs as much again."""
    old_bytes: int = 1 << 30
    """The uncompressed size of the replaced values, which they have in a snapshot."""

    def find_oversize_revision(self, history: History, quota_bytes: int = 0) -> int:
        """The revision at which to compact because the history has too many bytes; 0 if it has not.

        Of the room that the current values leave in a quota, half stays free for the writes until the next compaction.
        """
        old_bytes = self.old_bytes
        if (room := quota_bytes - (history.bytes - history.old_bytes)) > 0:
            old_bytes = min(old_bytes, room // 2)
        if history.old_bytes <= old_bytes and history.memory_bytes <= self.memory_bytes:
            return 0
        return history.revision_within(int(old_bytes * KEPT_SHARE), int(self.memory_bytes * KEPT_SHARE))


DEFAULT_RETENTION = Retention()


class CompactionPlanner:
    """Chooses the part of a ``History`` to remove. The leader asks it, and proposes a compaction to all members."""

    def __init__(self, retention: Retention) -> None:
        self._retention = retention
        # The revision up to which records may be removed, as of the last check.
        self._target = 0
        self._last_check_time = 0

    def update_target(self, history: History, now: int) -> None:
        """Checks for old records. To be called every ``check_seconds``. ``now``: Unix milliseconds."""
        due = abs(now - self._last_check_time) >= COMPACT_MAX_SECONDS * 1000
        if not due and len(history) < COMPACT_REVISIONS:
            return
        by_age = history.revision_before(now - round(self._retention.seconds * 1000))
        revision = max(by_age, history.revision_keeping_last(self._retention.records))
        if revision - history.compacted >= (1 if due else COMPACT_REVISIONS):
            self._last_check_time = now
            self._target = max(self._target, revision)

    def next_compaction_revision(self, history: History, quota_bytes: int = 0) -> int:
        """The revision at which to compact now, 0 for none. Call it again when that is done."""
        if oversize := self._retention.find_oversize_revision(history, quota_bytes):
            if 0 < quota_bytes <= history.bytes:  # Writes would be refused between the steps.
                return oversize
            self._target = max(self._target, oversize)
        extra = len(history) - self._retention.records
        target = self._target
        if extra >= STEP_RECORDS:
            target = max(target, history.revision_keeping_last(self._retention.records))
        if target <= history.compacted:
            return 0
        records = max(STEP_RECORDS, extra // CATCH_UP_STEPS)
        return min(target, history.revision_keeping_last(max(0, len(history) - records)))
