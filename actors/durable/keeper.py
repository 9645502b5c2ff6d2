"""Loads the state of an actor's instance, writes its changes, and erases it. ``saver`` adds the messages."""

import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any

from actors._core.cell import Cell
from actors._core.interceptors import Saver
from actors.durable.fields import DurableFields
from actors.durable.journal import JournalEntry, wait_for_commit
from actors.durable.key import state_key
from actors.durable.posts.releases import begins_with_release
from actors.durable.reminders import POST_PREFIX, Reminders
from actors.durable.snapshot import LEFTOVERS_PREFIX, TOMBSTONE
from actors.durable.state import REPLY_EVENT_PREFIXES, ActorState
from actors.durable.storage import Storage
from actors.durable.store import Change, Stored
from actors.durable.wakeups import PREFIX, Wakeup, WakeupMark, parse_mark_key
from actors.errors import StateUnreadable, StoreFailed, Unpackable
from actors.exit import CRASHED, MOVED, NORMAL, SHUTDOWN, Exit, describe_error
from actors.log import log
from actors.supervision import Keyed

if TYPE_CHECKING:
    from actors.actor import Actor
    from actors.durable.erasure import Erasure
    from actors.durable.posts.outbox import Outbox
    from actors.durable.replies import Replies

LISTING_SECONDS = 1.0
"""How long an erasure waits for the list of what else it deletes, in order to do so in the same commit."""
TOMBSTONE_SECONDS = 20.0
"""After this time, a key whose erasure was interrupted is started to complete it."""
FINISH_SHARE = 0.1
"""The part of ``stop_seconds`` for which an actor that has ended itself still delivers its posted messages."""


class StateKeeper(Saver):
    """The state of one instance of an actor with ``Durable`` fields."""

    def __init__(self, cell: Cell, actor: Actor, fields: DurableFields) -> None:
        if (storage := cell.system.find_extension(Storage)) is None:
            raise RuntimeError(f"{type(actor).__qualname__} has durable fields, which need System(store=...)")
        self._cell = cell
        self._key = state_key(cell)
        self._actor = actor
        self._storage, self._journal = storage, storage.journal
        self._lease = self._journal.lease
        self._state = _choose_state_class(fields)(cell, self._key, actor, fields, self._create_reminders)
        self._is_large = bool(fields.large)
        self._mark: WakeupMark | None = None  # created on first use
        self._replies: Replies | None = None  # only if there are asks with IDs
        self._outbox: Outbox | None = None  # only if the actor has posted messages
        self._handling = False  # whether a hook or a handler runs, whose changes may be incomplete
        self._owes_save = False  # whether a save was requested while a handler ran, and none has followed
        self._has_started = False
        self._is_ending = False  # ``stop`` has begun
        self._entry: JournalEntry | None = None  # the last changes that were not stored immediately
        self._erase_pending = False  # ``erase`` was called, and the next save deletes the state
        self._erased = self._had_children = False
        self._has_tombstone = False  # in place of the state
        self._erasure: Erasure | None = None  # created on first use
        self._is_erasing = False
        """Whether the instance only deals with what an erased actor has left, and none of its own methods is called."""
        self._saving_disabled = True  # not loaded yet, has ended, or the fields may be half changed

    async def start(self, inner: Callable[[], Awaitable[None]]) -> None:
        await self._load()
        if not self._is_erasing:
            await inner()
            self._finish_start()
        self._has_started = True
        if self._outbox is not None:
            self._outbox.begin()

    async def stop(self, inner: Callable[[Exit], Awaitable[None]], exit_: Exit) -> None:
        """Save what the actor's ``stop`` changes, unless the instance ended abnormally."""
        self._is_ending, is_orderly = True, not exit_.abnormal and exit_.reason != MOVED
        self._handling = True
        if self._erase_pending and is_orderly and not self._saving_disabled:
            self._write_erasure()  # A task has requested it, and a failure of ``stop`` must not lose it.
        try:
            if not self._is_erasing:
                await inner(exit_)
            if is_orderly and not self._saving_disabled:
                self.save()
                if self._outbox and self._may_finish(exit_):
                    self._handling = False
                    await self._outbox.finish(self._cell.spec.stop_seconds * FINISH_SHARE)
        finally:
            self._saving_disabled = True
            self._state.close()
            if self._outbox is not None:
                self._outbox.close()
            if not self._is_erasing:
                await self._finish_erasure()

    def _may_finish(self, exit_: Exit) -> bool:
        """An actor that its parent stops may never start again, so that its receivers would keep its channels."""
        is_placed = self._cell.path in self._storage.state_keys  # It is not told whether its parent's system stops.
        return exit_.reason == NORMAL or (exit_.reason == SHUTDOWN and self._cell.system.running and not is_placed)

    async def _load(self) -> None:
        """Set the fields and save them after each message from now on. Raises ``StateUnreadable``, ``StoreFailed``."""
        self._journal.erasing.pop(self._key, None)
        stored = await self._journal.load(self._key)
        leftovers = stored.state if stored.state and stored.state.startswith(LEFTOVERS_PREFIX) else b""
        if leftovers or stored.state == TOMBSTONE:
            await self._complete_interrupted_erasure(leftovers)
            stored = Stored()
        if stored.state is None and not stored.events and self._is_local_key() and begins_with_release(self._cell):
            self._is_erasing = True
        self._state.set_defaults()
        self._handling = True
        try:
            if stored.events and any(event.startswith(REPLY_EVENT_PREFIXES) for event in stored.events):
                restore = partial(self.require_replies().restore, stored)
                await self._state.restore(await self._journal.compute(sum(map(len, stored.events)), restore))
            else:
                await self._state.restore(stored)
        except Exception as error:
            if stored.state is None and not stored.events:
                raise
            cause = str(error) if isinstance(error, ValueError | TypeError) else describe_error(error)
            raise StateUnreadable(self._cell.path, cause) from error
        self._erased = self._is_erasing
        if leftovers:
            self._restore_leftovers(leftovers)
        elif self._state.reminders is not None or self._key in self._journal.due_marks:
            self._write_reminders()  # The mark is rewritten, or deleted if stale.
        if self._state.reminders and any(name.startswith(POST_PREFIX) for name in self._state.reminders.records):
            self._require_outbox()
        self._saving_disabled = False
        if self._is_erasing:
            self._handling = False
            if not len(self._cell.box):
                self._cell.signal(lambda _: self._end_if_nothing_is_left())

    def _finish_start(self) -> None:
        """Check the fields after ``start``, and save the reminders that it has set. Raises ``Unpackable``."""
        self._handling = False
        self._state.check_fields()
        if self._erase_pending or (self._state.reminders is not None and self._state.reminders.unsaved):
            self.save()

    def require_replies(self) -> Replies:
        """The actor's stored replies. Most actors have none, so the object is created on first use."""
        if self._replies is None:
            from actors.durable.replies import Replies  # needed only here

            limit = min(self._journal.max_change_bytes, self._journal.parent_change_bytes)
            self._replies = Replies(self._key, limit, self._state.measure_events())
        return self._replies

    def post(self, to: Any, message: Any, delay_seconds: float) -> None:
        """Store ``message`` with the next save, and deliver it afterwards."""
        outbox = self._require_outbox()
        outbox.post(to, message, delay_seconds)
        if self._handling:
            self._owes_save = True
        else:
            outbox.save_soon()

    def _require_outbox(self) -> Outbox:
        if self._outbox is None:
            from actors.durable.posts.outbox import Outbox  # needed only here

            self._outbox = Outbox(self._cell, self.reminders, self._save_between_messages)
            self._outbox.is_erased = self._erased
            if self._has_started:
                self._outbox.begin()
        return self._outbox

    def has_unsaved_changes(self) -> bool:
        """Whether the next save changes the fields, events or reminders."""
        return self._erase_pending or self._state.has_unsaved_changes()

    def record(self, event: Any) -> None:
        """Apply ``event`` and store it with the next save."""
        self._state.record(event)

    @property
    def reminders(self) -> Reminders:
        """The actor's reminders."""
        return self._state.require_reminders()

    def _create_reminders(self) -> Reminders:
        # Half of a change is left for the fields, which are in the same snapshot.
        return Reminders(self._cell, self._journal.max_change_bytes / 2, self._save_between_messages)

    def _save_between_messages(self) -> None:
        if self._handling:
            self._owes_save = True
        elif self._cell.exit is None or self._cell.exit.reason == NORMAL or self._is_ending:
            self._save_or_crash()

    def _save_or_crash(self) -> None:
        if not self._saving_disabled:
            try:
                self.save()
            except Exception as error:
                self._saving_disabled = True
                self._cell.end(Exit(CRASHED, describe_error(error)), error)

    def save(self) -> JournalEntry | None:
        """Write what has changed. Returns the changes that are not stored yet, if any."""
        if self._saving_disabled:
            raise RuntimeError(f"{self._cell.path} has ended, so that nothing is saved any more")
        self._owes_save = False
        if self._erase_pending:
            self._write_erasure()
        if self._outbox is not None:
            self._outbox.prepare_save()
        change = self._collect_leftovers() if self._erased else self._state.collect_change()
        if self._replies is not None and not self._erased and (change is not None or self._replies.unsaved):
            change = self._add_replies(self._replies, change)
        entry = self._journal.find_pending_entry(self._key) if change is None else self._write_change(change)
        if self._outbox is not None:
            self._outbox.follow_save(entry)
            self._end_if_nothing_is_left()
        return entry

    def _add_replies(self, replies: Replies, change: Change | None) -> Change:
        replies.remove_expired(self._cell.system.clock.time(), getattr(self._cell.actor, "keep_replies_seconds", None))
        if replies.needs_snapshot() and (change is None or change.state is None):
            try:
                change = self._state.collect_snapshot()
            except Unpackable as error:
                log.error("events are not replaced by a snapshot", actor=self._key, error=str(error))
                replies.postpone_snapshot()
        return replies.add_to_change(change)

    def _write_reminders(self) -> None:
        change = self._state.collect_reminder_change([])
        self._write_change(change if self._replies is None else self._replies.append_events(change.events))

    def _write_change(self, change: Change, deletions: Sequence[Change] = ()) -> JournalEntry:
        if self._journal.lease != self._lease:
            raise StoreFailed(self._key, "the lease under which the state was loaded is over")
        entry = self._journal.write(change, [*self._move_mark(), *deletions])
        if entry is not self._entry:
            self._entry = entry
            entry.callbacks.append(self._crash_on_store_failure)
        return entry

    def _move_mark(self) -> list[Change]:
        reminders = self._state.reminders
        if self._mark is None:
            if reminders is None and not self._has_tombstone and self._key not in self._journal.due_marks:
                return []
            self._mark = WakeupMark(self._cell, self._journal, self._key)
        if self._has_tombstone:
            return self._mark.move(Wakeup(self._cell.system.clock.time() + TOMBSTONE_SECONDS))
        if self._erased:
            return self._mark.move(None if self._outbox is None else self._outbox.find_wakeup())
        return self._mark.move(None if reminders is None else reminders.find_wakeup())

    async def commit(self) -> None:
        """Save, and wait until everything is stored. Raises ``StoreFailed``."""
        if self._is_large and not self._saving_disabled:
            await self._state.prepare_save()
        if self._erase_pending:
            await self._require_erasure().find_remains(LISTING_SECONDS)
        entry = self.save()
        failure = None if entry is None else await wait_for_commit(entry)
        if failure is not None:
            raise failure

    async def wait_until_stored(self) -> None:
        """Wait for the changes that were saved before, and save no others. Raises ``StoreFailed``."""
        entry = self._journal.find_pending_entry(self._key)
        if entry is not None and (failure := await wait_for_commit(entry)) is not None:
            raise failure

    def erase(self) -> None:
        """Delete the stored state with the next save, or immediately in ``stop``. Later changes are not saved."""
        if self._is_ending:
            self._write_erasure()
        else:
            self._erase_pending = True

    def _require_erasure(self) -> Erasure:
        if self._erasure is None:
            from actors.durable.erasure import Erasure  # needed only here

            self._erasure = Erasure(self._cell, self._journal, self._key)
        return self._erasure

    def _write_erasure(self) -> None:
        erasure, self._erase_pending, self._erased = self._require_erasure(), False, True
        self._had_children = self._cell.restart_manager is not None  # They run until the instance ends.
        remains = erasure.remains
        self._has_tombstone = erasure.is_key and (self._had_children or remains is None or bool(remains.descendants))
        deletions = [Change(key, b"") for key in remains.subscriptions] if remains else []
        if self._outbox is not None:
            self._outbox.erase()
        self._write_change(self._build_erased_change(), deletions)
        erasure.remains = remains and remains._replace(subscriptions=[])
        if self._has_tombstone:
            self._journal.erasing[self._key] = self._cell

    def _build_erased_change(self) -> Change:
        leftovers = b"" if self._outbox is None else self._outbox.encode_leftovers()
        return Change(self._key, leftovers or (TOMBSTONE if self._has_tombstone else b""))

    def _collect_leftovers(self) -> Change | None:
        return self._build_erased_change() if self._outbox is not None and self.reminders.unsaved else None

    def _restore_leftovers(self, leftovers: bytes) -> None:
        """Go on with the posted messages of an erased actor. A new actor of the same name inherits them."""
        from actors.durable.posts.records import decode_leftovers  # needed only here

        self.reminders.restore(decode_leftovers(leftovers))
        self._require_outbox()
        self._write_change(self._build_erased_change() if self._is_erasing else self._state.collect_snapshot())

    def _is_local_key(self) -> bool:
        """The messages of a key in a worker process wait in the parent."""
        return self._cell.parent is not None and isinstance(self._cell.parent.spec.factory, Keyed)

    def _end_if_nothing_is_left(self) -> None:
        if self._is_erasing and not self._outbox and not self._is_ending:
            self._cell.end(Exit(NORMAL))

    async def _finish_erasure(self) -> None:
        """After ``stop``, delete what was not deleted together with the state."""
        if not self._erased:
            return
        erasure = self._require_erasure()
        if self._had_children:
            erasure.forget_remains()
        await erasure.find_remains(math.inf)
        with suppress(StoreFailed):
            if erasure.remains is not None:
                await self._delete_remains(erasure)
                return
        if not self._has_tombstone:  # Otherwise the key is started for another attempt.
            log.warning("the store does not answer, so an erased actor may stay subscribed", actor=self._key)

    async def _complete_interrupted_erasure(self, leftovers: bytes) -> None:
        erasure, self._erasure = self._require_erasure(), None
        await erasure.list_remains()
        marks = [key for key in await self._journal.list_below(PREFIX) if parse_mark_key(key) == self._key]
        self._journal.due_marks[self._key] = marks
        await erasure.delete_remains()
        if not leftovers:
            self._write_change(Change(self._key, b""))
        self._is_erasing = self._is_local_key() and not len(self._cell.box)

    async def _delete_remains(self, erasure: Erasure) -> None:
        await erasure.delete_remains()
        if self._has_tombstone:
            self._has_tombstone = False
            self._journal.erasing.pop(self._key, None)
            self._write_change(self._build_erased_change())

    def _crash_on_store_failure(self, failure: StoreFailed | None) -> None:
        """End the instance if its changes were lost: the next one begins with what is stored."""
        if failure is None:
            return
        self._saving_disabled = True
        if self._cell.actor is self._actor:
            self._cell.end(Exit(CRASHED, f"its state was not saved: {failure}"), failure)


def _choose_state_class(fields: DurableFields) -> type[ActorState]:
    if not fields.large:
        return ActorState
    from actors.durable.large.state import LargeState  # needed only here

    return LargeState
