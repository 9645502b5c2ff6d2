"""The recorder: fetches committed changes from the store in batches and adds them to the recorded history.

It lags behind by up to ``FLUSH_SECONDS``. A read of a later moment fetches what is missing first. After a crash it
continues where it ended, since the store's own log has the changes of the last minutes. What the store has compacted in
the meantime is missing: then a new segment begins, and reads in between are refused.
"""

from __future__ import annotations

import asyncio
import sqlite3
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar, assert_never

from actors import Actor, AskTimeout, Exit, Ref, Refused
from orchestrator.store.archive.blocks import Blocks, decode
from orchestrator.store.archive.files import Files, NotKept, TooSmall
from orchestrator.store.archive.keeping import Keeping
from orchestrator.store.archive.protocol import NOT_KEPT, UNUSABLE, FindMoment, Moment, RecorderRequest
from orchestrator.store.errors import LogError, UnknownFormat
from orchestrator.store.protocol import (
    Committed,
    Get,
    GetReply,
    Range,
    RangeReply,
    Since,
    SinceReply,
    StatusReply,
    StoreRequest,
    StoreStatus,
    Until,
    Versions,
)
from orchestrator.store.sealing import load_keys

LOOK_SECONDS = 0.25
"""How often the recorder asks for changes. The store keeps its last thousand changes uncompressed."""
LEAST_CHANGES = 256
"""Fewer changes than this are fetched only after ``FLUSH_SECONDS``, so that an idle cluster hardly writes."""
FLUSH_SECONDS = 30.0
ASK_SECONDS = 30.0
PAGE = 500
"""The number of values read from the store at a time when a segment begins with the whole state."""
PAUSE_SECONDS = 0.01
"""The pause between two pages of the state, in which the store can serve its other clients."""
RETRY_SECONDS = 5.0
"""The delay before a retry after a failure, such as a full disk. The store keeps the changes of the last minutes."""

T = TypeVar("T")


class Recorder(Actor):
    """``key_file``: the encryption keys of the store, if it has any."""

    def __init__(self, store: Ref[StoreRequest], folder: Path, keeping: Keeping, key_file: Path | None = None) -> None:
        self._store = store
        self._folder = folder
        self._keeping = keeping
        self._key_file = key_file
        self._through = 0
        self._fetched_at = float("-inf")
        # One thread at a time may use the files, even if the task that waited for it has ended.
        self._turns, self._thread = asyncio.Lock(), threading.Lock()
        self._fetching = asyncio.Lock()
        self._ready = asyncio.Event()
        self._unusable = ""
        """The reason why the recorder cannot record; empty if it can."""

    async def start(self) -> None:
        blocks = Blocks(load_keys(self._key_file) if self._key_file else None)
        self._files = Files(self._folder, self._keeping, blocks)
        try:
            await self._with_files(self._files.open)
        except (UnknownFormat, OSError) as error:
            self._give_up(str(error))
            return
        for damaged in self._files.damaged:
            self.context.log.warning("a file of the recorded history is damaged and was set aside", reason=damaged)
        self.context.task(self._record(), "record")

    async def stop(self, exit: Exit) -> None:
        """Stop without a last fetch: the changes since the last batch are fetched after the next start."""
        await self._with_files(self._files.close)

    async def receive(self, message: RecorderRequest) -> Any:
        match message:
            case Get():
                return self.context.later(self._get(message))
            case Range():
                return self.context.later(self._range(message))
            case Versions():
                return self.context.later(self._versions(message))
            case Until(revision=revision, after=after):
                return self.context.later(self._read(revision, self._files.until, revision, after))
            case FindMoment():
                return self.context.later(self._moment(message))
            case _:
                assert_never(message)

    # Recording

    async def _record(self) -> None:
        clock = self.context.clock
        resumed = False
        while not self._unusable:
            due = clock.monotonic() - self._fetched_at >= FLUSH_SECONDS
            try:
                async with self._fetching:
                    if not resumed:
                        await self._resume()
                        resumed = True
                        self._ready.set()
                    more = await self._fetch(0 if due else LEAST_CHANGES)
            except TooSmall as error:
                self._give_up(str(error))
            except (Refused, AskTimeout, sqlite3.Error, OSError) as error:
                self.context.log.warning("changes cannot be recorded now", reason=str(error))
                await clock.sleep(RETRY_SECONDS)
            else:
                if not more:
                    await clock.sleep(LOOK_SECONDS)

    def _give_up(self, why: str) -> None:
        self._unusable = why
        self._ready.set()
        self.context.log.warning("no history is recorded", reason=why)

    async def _resume(self) -> None:
        """Continue the recorded history, or begin one."""
        await self._ask(Get([]))  # In a replicated store, this read makes the member catch up with the leader first.
        status: StatusReply = await self._ask(StoreStatus())
        through = self._files.through
        if not through:
            await self._begin(status.revision if status.compacted else 0)
        elif through < status.compacted:
            await self._skip(status.revision)
        else:
            shared = await self._shared(status.compacted, min(through, status.revision))
            if shared == through:
                self._through = through
                return
            self.context.log.warning("an earlier state of the store was restored", revision=shared)
            await self._with_files(self._files.cut, shared)
            await self._begin(shared)

    async def _shared(self, low: int, high: int) -> int:
        """The last revision up to ``high`` at which the files agree with the store. They agree at ``low``."""
        if low == high or await self._same(high):
            return high
        while high - low > 1:
            middle = (low + high) // 2
            if await self._same(middle):
                low = middle
            else:
                high = middle
        return low

    async def _same(self, revision: int) -> bool:
        reply: SinceReply = await self._ask(Since(revision - 1))
        changes = [change for change in decode(reply.encoded) if change.revision == revision]
        recorded = await self._with_files(self._files.get, [change.value.key for change in changes], revision)
        return recorded == [None if change.deleted else change.value for change in changes]

    async def _fetch(self, least: int) -> bool:
        """Add the next changes if at least ``least`` revisions are new. Returns whether there are more."""
        try:
            reply: SinceReply = await self._ask(Since(self._through, least))
        except Refused as refused:
            if refused.code != "compacted":
                raise
            await self._skip((await self._ask(StoreStatus())).revision)
            return True
        now = self._now()
        found = reply.through > self._through
        if found:
            await self._with_files(self._files.append, reply.encoded, reply.through, now)
            self._through = reply.through
            if await self._with_files(self._files.full, now):
                await self._begin(self._through)
        if found or not least:
            self._fetched_at = self.context.clock.monotonic()
        return reply.through < reply.revision and reply.revision - reply.through >= least

    async def _skip(self, revision: int) -> None:
        self.context.log.warning("changes are missing in the recorded history", after=self._through, until=revision)
        await self._begin(revision)

    async def _begin(self, revision: int) -> None:
        """Begin a segment with the state at ``revision``."""
        await self._with_files(self._files.begin, revision, self._now())
        after = ""
        while revision:
            page: RangeReply = await self._ask(Range("", after=after, limit=PAGE, revision=revision, counted=False))
            if page.values:
                await self._with_files(self._files.add_state, page.values)
                after = page.values[-1].key
            if not page.more:
                break
            await self.context.clock.sleep(PAUSE_SECONDS)
        await self._with_files(self._files.complete)
        self._through = revision

    async def _catch_up(self) -> None:
        """Fetch everything that was committed before the call."""
        await self._ready.wait()
        if self._unusable:
            raise Refused(UNUSABLE, f"no history is recorded: {self._unusable}")
        revision = (await self._ask(Get([]))).revision
        async with self._fetching:
            while self._through < revision:
                await self._fetch(0)

    # Reading

    async def _get(self, query: Get) -> GetReply:
        values = await self._read(query.revision, self._files.get, query.keys, query.revision)
        return GetReply(query.revision, values)

    async def _range(self, query: Range) -> RangeReply:
        return await self._read(query.revision, self._files.range, query)

    async def _versions(self, query: Versions) -> list[Committed]:
        return await self._read(
            query.before or self._through + 1, self._files.versions, query.key, query.before, query.limit
        )

    async def _moment(self, query: FindMoment) -> Moment:
        return await self._read(
            query.revision or self._through + 1, lambda: self._files.moment(revision=query.revision, at=query.at)
        )

    async def _read(self, revision: int, read: Callable[..., T], *args: Any) -> T:
        """Call ``read`` on the files, after fetching any missing changes up to ``revision``."""
        if revision > self._through or not self._ready.is_set():
            await self._catch_up()
        try:
            return await self._with_files(read, *args)
        except NotKept as error:
            raise Refused(NOT_KEPT, str(error)) from None
        except (LogError, sqlite3.Error) as error:
            raise Refused(UNUSABLE, f"the recorded history cannot be read: {error}") from error

    async def _with_files(self, work: Callable[..., T], *args: Any) -> T:
        def alone() -> T:
            with self._thread:
                return work(*args)

        async with self._turns:
            return await self.context.blocking(alone)

    async def _ask(self, message: Any) -> Any:
        return await self._store.ask(message, ASK_SECONDS)

    def _now(self) -> int:
        return round(self.context.clock.time() * 1000)
