"""A log in memory. It survives restarts of the store's actor, but not of the process."""

from collections.abc import AsyncIterator, Iterable

from orchestrator.store.log.interface import LogStatistics, RecoveredLog
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition


class MemoryLog:
    """The simplest ``StoreLog``."""

    def __init__(self) -> None:
        self._state = HardState()
        self._snapshot_position = LogPosition()
        self._chunks: list[bytes] = []
        self._entries: list[LogEntry] = []
        self._bytes = 0
        self._appends = 0

    async def open(self) -> RecoveredLog:
        self._appends = 0
        return RecoveredLog(self._state, self._snapshot_position, list(self._entries))

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        self._state = state
        self._appends += 1
        if not entries:
            return
        while self._entries and self._entries[-1].index >= entries[0].index:
            self._bytes -= len(self._entries.pop().payload)
        self._entries.extend(entries)
        self._bytes += sum(len(entry.payload) for entry in entries)

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        self._chunks = list(chunks)
        self._snapshot_position = position

    async def read_snapshot(self) -> AsyncIterator[bytes]:
        for chunk in list(self._chunks):
            yield chunk

    async def count_missing_bytes(self, size: int) -> int:
        return 0

    async def truncate(self, through: int) -> None:
        remaining = [entry for entry in self._entries if entry.index > through]
        self._bytes -= sum(len(entry.payload) for entry in self._entries) - sum(
            len(entry.payload) for entry in remaining
        )
        self._entries = remaining

    async def checkpoint(self) -> None:
        return None

    @property
    def needs_checkpoint(self) -> bool:
        return False

    async def close(self) -> None:
        return None

    def statistics(self) -> LogStatistics:
        return LogStatistics(len(self._entries), self._bytes, self._appends)
