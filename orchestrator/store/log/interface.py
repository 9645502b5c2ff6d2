"""The interface of the store's log, independent of where it is kept.

After ``close`` the same object can be opened again, so that a supervisor can restart the store.
"""

from collections.abc import AsyncIterator, Iterable
from typing import Protocol

import msgspec

from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition


class RecoveredLog(msgspec.Struct, frozen=True):
    """What ``open`` found. The entries are consecutive, and begin right after ``snapshot`` or earlier."""

    state: HardState
    snapshot: LogPosition
    entries: list[LogEntry]
    torn_tail: str = ""
    """Describes the incompletely written data that was cut off the log's end. None of it was acknowledged."""


class LogStatistics(msgspec.Struct, frozen=True):
    entries: int
    bytes: int
    """The size of the stored entries with their headers, without the snapshot."""
    appends: int
    """The number of durable appends since ``open``."""
    rewrite: bool = False
    """Whether a snapshot is due regardless of size, because stored data must be encoded differently."""


class StoreLog(Protocol):
    """A durable sequence of entries, one snapshot, and the hard state.

    A method that changes the log returns when the change would survive a power cut. If it raises ``LogFailed``, the
    outcome of the change is unknown, and the log must be closed and opened before the next call. After ``LogFull``,
    the call can be repeated instead. Calls must not overlap.
    """

    async def open(self) -> RecoveredLog: ...

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        """Writes ``state`` and ``entries`` at once.

        Existing entries at the same indices, and all after them, are replaced.
        """

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        """Replaces the snapshot. Until this returns, ``open`` finds the previous one.

        ``append`` may be called meanwhile: it waits for one chunk at most.
        """

    async def count_missing_bytes(self, size: int) -> int:
        """How much more space the disk needs for a snapshot of ``size`` bytes; 0 if the snapshot fits."""

    def read_snapshot(self) -> AsyncIterator[bytes]:
        """The chunks of the snapshot that ``open`` found or ``save_snapshot`` completed last."""

    async def truncate(self, through: int) -> None:
        """Removes the entries up to ``through``, which the snapshot covers."""

    async def checkpoint(self) -> None:
        """Does maintenance that would delay an append. Called when nothing waits, and after ``LogFull``."""

    @property
    def needs_checkpoint(self) -> bool:
        """Whether ``checkpoint`` is due even if appends wait."""

    async def close(self) -> None:
        """Waits for calls that are running. Safe to call twice, and after a failure."""

    def statistics(self) -> LogStatistics: ...
