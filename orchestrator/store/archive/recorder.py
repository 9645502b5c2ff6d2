"""The recorder: fetches committed changes from the store in batches and adds them to the recorded history.

It lags behind by up to ``FLUSH_SECONDS``. A read of a later revision fetches what is missing first. After a crash it
continues where it ended, since the store's own log has the changes of the last minutes. What the store has compacted in
the meantime is missing: then a new segment begins, and reads in between are refused. While the files cannot be
written, the store answers for the changes that they lack.
"""

import asyncio
import sqlite3
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, assert_never, cast

from actors import Actor, ActorError, AskTimeout, Exit, Ref, Refused
from actors.delays import align_delay
from orchestrator.health import BackgroundWork
from orchestrator.store.archive.blocks import BlockCodec, decode_changes
from orchestrator.store.archive.files import MIN_FREE_BYTES, ArchiveFiles, ArchiveTooSmall, NotRecorded
from orchestrator.store.archive.protocol import (
    NOT_KEPT,
    UNUSABLE,
    FindHistoryPoint,
    HistoryGap,
    HistoryPoint,
    ListGaps,
    RecorderRequest,
)
from orchestrator.store.archive.retention import ArchiveRetention
from orchestrator.store.archive.unrecorded import UnrecordedChanges
from orchestrator.store.errors import LogError, UnknownFormat
from orchestrator.store.free_space import measure_free_bytes
from orchestrator.store.log.encryption import load_keys
from orchestrator.store.mvcc.recent_changes import measure_change, take_key_changes
from orchestrator.store.protocol import (
    ChangesAvailable,
    ChangesSinceReply,
    CommittedChange,
    Get,
    GetChangesSince,
    GetChangesUntil,
    GetKeyChanges,
    GetReply,
    Range,
    RangeReply,
    StatusReply,
    StoreRequest,
    StoreStatus,
)

POLL_SECONDS = 1.0
"""The store announces changes. The recorder also asks at this interval, because a restarted store does not know it."""
MIN_CHANGES = 256
"""Fewer small changes than this are fetched only after ``FLUSH_SECONDS``, so that an idle cluster hardly writes."""
FLUSH_SECONDS = 240.0
"""Half of the time for which the store keeps a change."""
ASK_SECONDS = 30.0
LAST_FETCH_SECONDS = 3.0
PAGE_SIZE = 500
"""The number of values read from the store at a time when a segment begins with the whole state."""
PAGE_BYTES = 1 << 20
PAUSE_SECONDS = 0.01
"""The pause between two pages of the state, in which the store can serve its other clients."""
RETRY_SECONDS = 5.0
"""The delay before a retry after a failure, such as a full disk. The store keeps the changes of the last minutes."""
NEWEST = 1 << 63
"""A revision after all real revisions."""
WRITE_ERRORS = (sqlite3.Error, OSError)

RECORDING = BackgroundWork(
    "history",
    "changes are not recorded in the history",
    "check the store, and the space and permissions of the folder `history` in the data directory",
)
RECORDER_START = BackgroundWork(
    "history-disabled",
    "no history is recorded",
    "remove the cause or turn the setting `history` off, then restart the cluster",
    min_failures=1,
    min_seconds=0,
)


class HistoryRecorder(Actor):
    """The actor that records the store's changes in files and serves reads of them.

    ``key_file`` holds the encryption keys of the store, if it has any. ``on_etcd`` says that the store forgets the
    times of its changes when it stops.
    """

    def __init__(
        self,
        store: Ref[StoreRequest],
        folder: Path,
        retention: ArchiveRetention,
        key_file: Path | None = None,
        on_etcd: bool = False,
    ) -> None:
        self._store = store
        self._folder = folder
        self._retention = retention
        self._key_file = key_file
        self._on_etcd = on_etcd
        self._files = ArchiveFiles(folder, retention)
        """``start`` replaces this value when it has read the keys. ``stop`` also runs if the keys cannot be read."""
        self._through = 0
        self._fetched_at = float("-inf")
        # One thread at a time may use the files, even if the task that waited for it has ended.
        self._files_lock, self._thread_lock = asyncio.Lock(), threading.Lock()
        self._fetching = asyncio.Lock()
        self._is_open = self._is_resumed = False
        self._fetch_due = asyncio.Event()
        self._disabled_reason = ""
        """The reason why the recorder cannot record; empty if it can."""

    async def start(self) -> None:
        blocks = BlockCodec(load_keys(self._key_file) if self._key_file else None)
        self._files = ArchiveFiles(self._folder, self._retention, blocks)
        with suppress(*WRITE_ERRORS):  # The loop tries again.
            await self._open_files()
        self.context.task(self._run_record_loop(), "record")

    async def _open_files(self) -> None:
        """Raises one of ``WRITE_ERRORS`` if the disk is full. Any other failure disables the recording."""
        try:
            await self._run_on_files(self._files.open)
        except (UnknownFormat, *WRITE_ERRORS) as error:
            if not isinstance(error, UnknownFormat) and measure_free_bytes(self._folder.parent) < MIN_FREE_BYTES:
                raise
            self._disable_recording(str(error))
            return
        self._is_open = True
        RECORDER_START.report_success()
        for damaged in self._files.damaged:
            self.context.log.warning("a file of the recorded history is damaged and was set aside", reason=damaged)

    async def stop(self, exit: Exit) -> None:
        """The changes since the last batch are fetched after the next start, unless they would lose their times."""
        try:
            if self._on_etcd and self._is_resumed and not (exit.abnormal or self._disabled_reason):
                with suppress(TimeoutError, ActorError, ArchiveTooSmall, *WRITE_ERRORS):
                    async with asyncio.timeout(LAST_FETCH_SECONDS):
                        await self._fetch_committed_changes()
        finally:
            await self._run_on_files(self._files.close)

    async def receive(self, message: RecorderRequest | ChangesAvailable) -> Any:
        match message:
            case ChangesAvailable():
                self._fetch_due.set()
                return None
            case Get():
                return self.context.later(self._handle_get(message))
            case Range():
                return self.context.later(self._handle_range(message))
            case GetKeyChanges():
                return self.context.later(self._handle_key_changes(message))
            case GetChangesUntil():
                return self.context.later(self._handle_changes_until(message))
            case ListGaps(key=key):
                return self.context.later(self._handle_list_gaps(key))
            case FindHistoryPoint():
                return self.context.later(self._handle_find_point(message))
            case _:
                assert_never(message)

    # Recording

    async def _run_record_loop(self) -> None:
        clock = self.context.clock
        while not self._disabled_reason:
            due = clock.monotonic() - self._fetched_at >= FLUSH_SECONDS
            self._fetch_due.clear()
            try:
                async with self._fetching:
                    await self._prepare_recording()
                    has_fetched = self._is_resumed and await self._fetch_changes(0 if due else MIN_CHANGES)
            except ArchiveTooSmall as error:
                self._disable_recording(str(error))
            except (Refused, AskTimeout, *WRITE_ERRORS) as error:
                self.context.log.warning("changes cannot be recorded now", reason=str(error))
                RECORDING.report_failure(error)
                self._fetched_at = float("-inf")  # The next attempt writes what there is, and so tests the files.
                await clock.sleep(RETRY_SECONDS)
            else:
                RECORDING.report_success()
                if not has_fetched:
                    await self._wait_for_changes()

    async def _wait_for_changes(self) -> None:
        clock = self.context.clock
        timer = clock.call_later(align_delay(clock.monotonic(), POLL_SECONDS), self._fetch_due.set)
        try:
            await self._fetch_due.wait()
        finally:
            timer.cancel()

    def _disable_recording(self, reason: str) -> None:
        self._disabled_reason = reason
        self.context.log.warning("no history is recorded", reason=reason)
        RECORDING.report_success()
        RECORDER_START.report_failure(reason)

    async def _prepare_recording(self) -> None:
        if not self._is_open and not self._disabled_reason:
            await self._open_files()
        if self._is_open and not self._is_resumed:
            await self._resume_recording()
            self._is_resumed = True

    async def _resume_recording(self) -> None:
        """Continue the recorded history, or begin one."""
        await self._ask_store(
            Get([])
        )  # In a replicated store, this read makes the member catch up with the leader first.
        status: StatusReply = await self._ask_store(StoreStatus())
        through = self._files.last_revision
        if not through:
            await self._begin_segment(status.revision if status.compacted else 0)
        elif through < status.compacted:
            self._through = through
            await self._skip_to_revision(status.revision)
        else:
            common_revision = await self._find_common_revision(status.compacted, min(through, status.revision))
            self._through = common_revision
            if common_revision == through:
                return
            self.context.log.warning("recorded changes were undone by a restore or a crash", revision=common_revision)
            await self._run_on_files(self._files.truncate_after, common_revision)
            await self._begin_segment(common_revision)

    async def _find_common_revision(self, low: int, high: int) -> int:
        """The last revision up to ``high`` at which the files agree with the store. They agree at ``low``."""
        if low == high or await self._matches_store_at(high):
            return high
        while high - low > 1:
            middle = (low + high) // 2
            if await self._matches_store_at(middle):
                low = middle
            else:
                high = middle
        return low

    async def _matches_store_at(self, revision: int) -> bool:
        reply: ChangesSinceReply = await self._ask_store(GetChangesSince(revision - 1))
        changes = [change for change in decode_changes(reply.encoded) if change.revision == revision]
        try:
            recorded = await self._run_on_files(self._files.get, [change.value.key for change in changes], revision)
        except NotRecorded:  # The store has gone back to before the recorded history, or into a gap.
            return False
        return recorded == [None if change.deleted else change.value for change in changes]

    async def _fetch_changes(self, min_revisions: int) -> bool:
        """Add the next changes if at least ``min_revisions`` revisions are new. Returns whether there were any."""
        query = GetChangesSince(self._through, min_revisions, self.context.ref)
        try:
            reply: ChangesSinceReply = await self._ask_store(query)
        except Refused as error:
            if error.code != "compacted":
                raise
            await self._skip_to_revision((await self._ask_store(StoreStatus())).revision)
            return True
        now = self._now_milliseconds()
        has_changes = reply.through > self._through
        if has_changes:
            await self._run_on_files(self._files.append, reply.encoded, reply.through, now)
            self._through = reply.through
            if await self._run_on_files(self._files.needs_new_segment, now):
                with suppress(*WRITE_ERRORS):  # The last segment goes on until there is room for the state.
                    await self._begin_segment(self._through)
        if has_changes or not min_revisions:
            self._fetched_at = self.context.clock.monotonic()
        return has_changes

    async def _skip_to_revision(self, revision: int) -> None:
        after = self._through
        await self._begin_segment(revision)
        self.context.log.warning("changes are missing in the recorded history", after=after, until=revision)

    async def _begin_segment(self, revision: int) -> None:
        """Begin a segment with the state at ``revision``. After a failure, nothing of it is left."""
        try:
            await self._write_segment(revision)
        except Refused, AskTimeout, sqlite3.Error, OSError:
            await self._run_on_files(self._files.abandon_segment)
            raise

    async def _write_segment(self, revision: int) -> None:
        await self._run_on_files(self._files.begin_segment, revision, self._now_milliseconds())
        after = ""
        while revision:
            page: RangeReply = await self._ask_store(
                Range("", after=after, limit=PAGE_SIZE, revision=revision, counted=False, max_bytes=PAGE_BYTES)
            )
            if page.values:
                await self._run_on_files(self._files.add_state, page.values)
                after = page.values[-1].key
            if not page.more:
                break
            await self.context.clock.sleep(PAUSE_SECONDS)
        await self._run_on_files(self._files.complete_segment)
        self._through = revision

    async def _catch_up(self, revision: int = NEWEST) -> UnrecordedChanges | None:
        """Fetch any missing changes up to ``revision``. Returns them instead if they cannot be written."""
        if self._is_resumed and revision <= self._through:
            return None
        if not self._disabled_reason:
            try:
                await self._fetch_committed_changes()
            except ArchiveTooSmall as error:
                self._disable_recording(str(error))
            except WRITE_ERRORS as error:
                if not self._is_open:
                    raise Refused(UNUSABLE, f"the recorded history cannot be read: {error}") from error
                return await self._describe_unrecorded() if revision > self._through else None
        if self._disabled_reason:
            raise Refused(UNUSABLE, f"no history is recorded: {self._disabled_reason}")
        return None

    async def _fetch_committed_changes(self) -> None:
        revision = (await self._ask_store(Get([]))).revision
        async with self._fetching:
            await self._prepare_recording()
            while self._is_resumed and self._through < revision:
                await self._fetch_changes(0)

    async def _describe_unrecorded(self) -> UnrecordedChanges:
        recorded = None
        with suppress(Refused):  # The files are empty, or the store has gone back to before them.
            recorded = await self._read_files(self._files.find_time, self._through)
        return UnrecordedChanges(self._ask_store, recorded, self._now_milliseconds())

    # Reading

    async def _handle_get(self, query: Get) -> GetReply:
        if unrecorded := await self._catch_up(query.revision):
            return cast("GetReply", await unrecorded.read_state(query))
        return GetReply(query.revision, await self._read_files(self._files.get, query.keys, query.revision))

    async def _handle_range(self, query: Range) -> RangeReply:
        if unrecorded := await self._catch_up(query.revision):
            return cast("RangeReply", await unrecorded.read_state(query))
        return await self._read_files(self._files.read_range, query)

    async def _handle_key_changes(self, query: GetKeyChanges) -> list[CommittedChange]:
        before, recent = query.before, []
        if unrecorded := await self._catch_up(before - 1 if before else NEWEST):
            before = unrecorded.after + 1
            recent = [change for change in await self._ask_store(query) if change.revision >= before]
            if len(recent) == query.limit or 0 < query.max_bytes <= sum(map(measure_change, recent)):
                return recent
        limit = query.limit - len(recent)
        recorded = await self._read_files(self._files.list_key_changes, query.key, before, limit, query.max_bytes)
        return take_key_changes(recent + recorded, query.limit, query.max_bytes)

    async def _handle_changes_until(self, query: GetChangesUntil) -> list[CommittedChange]:
        revision = query.revision
        if unrecorded := await self._catch_up(revision):
            recent = await self._ask_store(GetChangesUntil(revision, max(query.after, unrecorded.after)))
            if recent:
                return cast("list[CommittedChange]", recent)
            revision = unrecorded.after
        return await self._read_files(self._files.list_changes_until, revision, query.after)

    async def _handle_find_point(self, query: FindHistoryPoint) -> HistoryPoint:
        if unrecorded := await self._catch_up(query.revision or NEWEST):
            if query.revision:
                return await unrecorded.find_revision(query.revision)
            if point := await unrecorded.find_time(query.at):
                return point
        return await self._read_files(
            lambda: self._files.find_history_point(revision=query.revision, timestamp=query.at)
        )

    async def _handle_list_gaps(self, key: str) -> list[HistoryGap]:
        unrecorded = await self._catch_up()
        gaps = await self._read_files(self._files.list_gaps)
        if unrecorded and (last_gap := await unrecorded.find_gap()):
            gaps.append(last_gap)
        return [gap for gap in gaps if not (key and await self._is_unchanged(key, gap))]

    async def _is_unchanged(self, key: str, gap: HistoryGap) -> bool:
        """Whether the key has one value throughout the gap. A missing key may have been created and deleted."""
        try:
            before, after = [(await self._handle_get(Get([key], end))).values[0] for end in (gap.after, gap.until)]
        except Refused as error:  # An end of the gap was removed meanwhile.
            if error.code != NOT_KEPT:
                raise
            return False
        return before is not None and before == after

    async def _read_files[T](self, read: Callable[..., T], *args: Any) -> T:
        try:
            return await self._run_on_files(read, *args)
        except NotRecorded as error:
            raise Refused(NOT_KEPT, str(error)) from None
        except (LogError, sqlite3.Error) as error:
            raise Refused(UNUSABLE, f"the recorded history cannot be read: {error}") from error

    async def _run_on_files[T](self, work: Callable[..., T], *args: Any) -> T:
        def run_locked() -> T:
            with self._thread_lock:
                return work(*args)

        async with self._files_lock:
            return await self.context.blocking(run_locked)

    async def _ask_store(self, message: Any) -> Any:
        return await self._store.ask(message, ASK_SECONDS)

    def _now_milliseconds(self) -> int:
        return round(self.context.clock.time() * 1000)
