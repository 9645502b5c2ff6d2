"""Keeps entries that may be lost in memory until the next durable append, so that an idle store hardly writes.

Only a group of one member defers entries, because other members would remember what this member can forget. Entries
reach the disk in order, so a crash loses only deferred entries at the end of the log. Clients may have seen the
revisions of these entries. The store therefore skips ``MAX_DEFERRED_CHANGES`` revisions after a crash.

``close`` marks a complete log by a commit index that equals the last index. No entry is deferred after such an append.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import suppress

from orchestrator.store.commands import Command, WriteCommand, encode_command
from orchestrator.store.errors import LogError
from orchestrator.store.log.interface import LogStatistics, RecoveredLog, StoreLog
from orchestrator.store.raft.entry import HardState, LogEntry, LogPosition

MAX_DEFERRED_CHANGES = 256
"""The most changes that wait in memory: some 200 kB, or the heartbeats of one node for 40 minutes."""


class DeferringLog:
    """A ``StoreLog`` that collects the commands passed to ``allow_deferral`` before it appends them to ``log``.

    ``may_defer`` returns whether deferring is safe at present, which requires that this is the only member.
    """

    def __init__(self, log: StoreLog, may_defer: Callable[[], bool]) -> None:
        self._log = log
        self._may_defer = may_defer
        self._append_lock = asyncio.Lock()
        self._deferrable: dict[bytes, int] = {}
        """The number of changes in each command that may be deferred and was not appended yet, by its payload."""
        self._deferred: list[LogEntry] = []
        self._deferred_changes = 0
        self._state = HardState()
        self._last_index = 0
        self._is_marked_incomplete = False
        """Whether the last append has succeeded and tells the next ``open`` that entries may be missing."""
        self.may_have_lost_entries = False
        """Whether the log was not closed in order. The owner resets this when it has skipped the lost revisions."""

    def allow_deferral(self, command: Command) -> None:
        """Declare that a crash may lose ``command``, which is about to be proposed."""
        if len(self._deferrable) < MAX_DEFERRED_CHANGES and self._may_defer():
            self._deferrable[encode_command(command)] = len(command.changes) if isinstance(command, WriteCommand) else 1

    async def open(self) -> RecoveredLog:
        recovered = await self._log.open()
        last_index = recovered.entries[-1].index if recovered.entries else recovered.snapshot.index
        self.may_have_lost_entries = recovered.state.commit < last_index
        return recovered

    async def append(self, state: HardState, entries: list[LogEntry]) -> None:
        async with self._append_lock:
            changes = self._count_deferrable_changes(entries)
            self._state = state
            self._last_index = entries[-1].index if entries else self._last_index
            if changes and self._deferred_changes + changes <= MAX_DEFERRED_CHANGES:
                self._deferred += entries
                self._deferred_changes += changes
            else:
                await self._flush_entries(entries)

    def _count_deferrable_changes(self, entries: list[LogEntry]) -> int:
        """The number of changes in ``entries`` if all of them may be deferred, else 0."""
        if not self._deferrable:
            return 0
        counts = [self._deferrable.pop(entry.payload, 0) for entry in entries]
        if all(counts) and self._is_marked_incomplete and self._may_defer():
            return sum(counts)
        self._deferrable.clear()
        return 0

    async def _flush_entries(self, new_entries: Iterable[LogEntry] = ()) -> None:
        """Appends the deferred entries and ``new_entries``. After a failure, the deferred entries still wait."""
        entries = [*self._deferred, *new_entries]
        self._is_marked_incomplete = False
        await self._log.append(self._state, entries)
        self._deferred, self._deferred_changes = [], 0
        self._is_marked_incomplete = bool(entries) and self._state.commit < self._last_index

    async def save_snapshot(self, position: LogPosition, chunks: Iterable[bytes]) -> None:
        async with self._append_lock:
            if self._deferred:  # The snapshot must not be ahead of the log.
                await self._flush_entries()
        await self._log.save_snapshot(position, chunks)

    def read_snapshot(self) -> AsyncIterator[bytes]:
        return self._log.read_snapshot()

    async def count_missing_bytes(self, size: int) -> int:
        return await self._log.count_missing_bytes(size)

    async def truncate(self, through: int) -> None:
        await self._log.truncate(through)

    async def checkpoint(self) -> None:
        await self._log.checkpoint()

    @property
    def needs_checkpoint(self) -> bool:
        return self._log.needs_checkpoint

    async def close(self) -> None:
        try:
            if self._is_marked_incomplete and not self.may_have_lost_entries and self._may_defer():
                self._state = HardState(self._state.term, self._state.vote, self._last_index)
                with suppress(LogError):  # The next start then treats the stop as a crash.
                    await self._flush_entries()
        finally:
            await self._log.close()

    def statistics(self) -> LogStatistics:
        return self._log.statistics()
