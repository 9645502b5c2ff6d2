"""Reads the changes that the recorder could not write yet, as on a full disk, from the store's own last minutes."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from actors import Refused
from orchestrator.store.archive.files import describe_gap
from orchestrator.store.archive.protocol import NOT_KEPT, HistoryGap, HistoryPoint
from orchestrator.store.protocol import CommittedChange, Get, GetChangesUntil, Range, StatusReply, StoreStatus


@dataclass(frozen=True, slots=True)
class UnrecordedChanges:
    """The changes after ``recorded``, the end of the files; None if there is no file. ``now``: Unix milliseconds."""

    ask_store: Callable[[Any], Awaitable[Any]]
    recorded: HistoryPoint | None
    now: int

    @property
    def after(self) -> int:
        return self.recorded.revision if self.recorded else 0

    async def find_gap(self) -> HistoryGap | None:
        """The changes that the store has compacted since the end of the files."""
        status: StatusReply = await self.ask_store(StoreStatus())
        if self.recorded is None or status.compacted <= self.after:
            return None
        return HistoryGap(self.after, status.compacted, self.recorded.at, await self._read_time(status.compacted + 1))

    async def read_state(self, query: Get | Range) -> Any:
        try:
            return await self.ask_store(query)
        except Refused as error:
            if error.code not in ("compacted", "future"):
                raise
            gap = await self.find_gap() if error.code == "compacted" else None
            reason = f"revision {query.revision} is in a gap of the history: {describe_gap(gap)}" if gap else ""
            raise Refused(NOT_KEPT, reason or error.message) from None

    async def find_revision(self, revision: int) -> HistoryPoint:
        await self.read_state(Get([], revision))
        status: StatusReply = await self.ask_store(StoreStatus())
        return HistoryPoint(revision, await self._read_time(max(revision, status.compacted + 1)))

    async def find_time(self, timestamp: int) -> HistoryPoint | None:
        """The last revision up to the time ``timestamp``; None if the files have it."""
        status: StatusReply = await self.ask_store(StoreStatus())
        oldest = low = max(self.after, status.compacted)
        high = status.revision + 1
        while high - low > 1:
            middle = (low + high) // 2
            low, high = (middle, high) if await self._read_time(middle) <= timestamp else (low, middle)
        if low > oldest:
            return HistoryPoint(low, timestamp)
        if (gap := await self.find_gap()) and timestamp > gap.began:
            raise Refused(NOT_KEPT, f"that is in a gap of the history: {describe_gap(gap)}")
        return None

    async def _read_time(self, revision: int) -> int:
        changes: list[CommittedChange] = await self.ask_store(GetChangesUntil(revision, revision - 1))
        return changes[0].at if changes else self.now
