"""Marks in the store that start a key without a message when its stored work is due.

The actor of a key is normally created by a message, which may never come. An actor with reminders or unfinished jobs
therefore keeps one mark with its earliest due time. Each system scans the marks and starts the keys that are due.

The store key of a mark is ``//wake/<due time in binary digits>/<key of the actor's state>``. A few prefixes therefore
cover all marks up to a given time, and a scan does not have to read the marks that are due later.
"""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import msgspec

from actors._core.cell import Cell, State
from actors._core.lifecycle import wait_until_done
from actors._core.runtime import Runtime
from actors.clock_jumps import MAX_SKEW_SECONDS
from actors.durable.journal import NOTIFICATIONS_PER_TURN, Journal
from actors.durable.key import _find_parent_process_key
from actors.durable.schedule import Schedule
from actors.durable.storage import require_storage
from actors.durable.store import Change
from actors.errors import StoreFailed
from actors.log import warn_once
from actors.supervision import Keyed

PREFIX = "//wake/"
"""No state has a key that begins like this."""
TOPIC_SUFFIX = "//subscribers/"
"""Follows the path of a topic in the key of its mark, and in the keys of its subscriptions."""
CALL_PREFIX = "//calls/"
"""Begins the key of a *call*: a mark with which a node asks any system that runs some ``Keyed`` actor to connect."""
BUCKET_SECONDS = 8
BUCKET_DIGITS = 32
SCAN_SECONDS = 10.0
"""The interval at which a system looks for marks, unless its lease is shorter."""
FULL_SCAN_MARKS = 256
"""Up to this number of marks, reading all of them in one call is cheaper than a call for each prefix."""
FULL_SCAN_SECONDS = 3600.0
"""The interval at which all marks are read even if there are more."""
SPAWN_SECONDS = 60.0
"""How long a program may take to spawn all its ``Keyed`` actors, before due marks without a ``Keyed`` are reported."""


class Wakeup(NamedTuple):
    """The value of a mark. Both fields are Unix times."""

    due: float
    set_time: float = 0.0
    """For a periodic reminder or a channel, when ``due`` was set. An earlier clock reading means a step back."""


_decode_wakeup = msgspec.msgpack.Decoder(Wakeup).decode


class WakeupMark:
    """The mark of one actor. An actor that cannot belong to a key stores no mark."""

    def __init__(self, cell: Cell, journal: Journal, state_key: str) -> None:
        self._state_key = state_key
        self._is_needed = _may_belong_to_key(cell)
        self._wakeup: Wakeup | None = None
        # A crash in the middle of a move leaves two marks. The scan finds the extra mark, and the next move deletes it.
        self._stored_keys = journal.due_marks.pop(self._state_key, [])

    def move(self, wakeup: Wakeup | None) -> list[Change]:
        """Return the changes that set the mark to ``wakeup``, or delete it."""
        if not self._is_needed or (wakeup == self._wakeup and (wakeup is not None or not self._stored_keys)):
            return []
        keys = [] if wakeup is None else [format_mark_key(wakeup.due, self._state_key)]
        changes = [Change(key, msgspec.msgpack.encode(wakeup)) for key in keys]
        changes += [Change(key, b"") for key in self._stored_keys if key not in keys]
        self._wakeup, self._stored_keys = wakeup, keys
        return changes


class MarkScanner:
    """Starts the due keys of all ``Keyed`` actors of one system. Its task runs while there is such an actor."""

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._storage = require_storage(system)
        self._journal = self._storage.journal
        self._wakers: dict[str, Callable[[str], object]] = {}  # by the state key of each ``Keyed``
        self._task: asyncio.Task[None] | None = None
        self._rescan: asyncio.Future[None] = system.loop.create_future()
        self._next_full_scan = 0.0  # on the monotonic clock
        self._scan_seconds = min(SCAN_SECONDS, self._storage.lease_seconds)
        self._grace_end = system.clock.monotonic() + SPAWN_SECONDS

    async def serve(self, keyed: Cell, wake: Callable[[str], object]) -> None:
        """Until cancelled, call ``wake`` with the name of each child of ``keyed`` with a due mark at or below it."""
        key = _find_parent_process_key(keyed) or keyed.path
        self._wakers[key] = wake
        self._request_scan()
        if self._task is None:
            self._system.clock_jumps.add_listener(self._on_clock_jump)
            self._task = self._system.loops.start("wake-ups", self._run_scans, f"{self._system.name}: wake keys")
        try:
            await self._system.loop.create_future()
        finally:
            self._wakers.pop(key, None)
            if not self._wakers and self._task is not None:
                self._system.clock_jumps.remove_listener(self._on_clock_jump)
                self._task.cancel()
                self._task = None

    def _on_clock_jump(self, seconds: float) -> None:
        self._next_full_scan = 0.0
        self._request_scan()

    def _request_scan(self) -> None:
        if not self._rescan.done():
            self._rescan.set_result(None)

    async def _run_scans(self) -> None:
        while True:
            self._rescan = self._system.loop.create_future()
            next_scan = self._system.clock.monotonic() + self._scan_seconds
            await self._wake_due_keys(await self._scan_marks(), next_scan)

    async def _scan_marks(self) -> Schedule:
        """The state keys that are due before the next scan."""
        clock = self._system.clock
        now = self._system.clock_jumps.time()
        if clock.monotonic() >= self._next_full_scan:
            marks = await self._journal.scan(PREFIX)
            self._next_full_scan = clock.monotonic() + FULL_SCAN_SECONDS if len(marks) > FULL_SCAN_MARKS else 0.0
        else:
            prefixes = _list_prefixes_before(now + SCAN_SECONDS + BUCKET_SECONDS)
            marks = [mark for prefix in prefixes for mark in await self._journal.scan(prefix)]
        schedule, due_marks = Schedule(), dict[str, list[str]]()
        for mark_key, value in reversed(marks):  # The earliest mark of an actor is set last.
            key = parse_mark_key(mark_key)
            try:
                wakeup = _decode_wakeup(value)
            except msgspec.DecodeError as error:  # The key's actor knows the due time.
                self._system.loops.absorb("wake-ups", error)
                wakeup = Wakeup(now)
            due = now if wakeup.set_time > now + MAX_SKEW_SECONDS else wakeup.due
            if due <= now + SCAN_SECONDS:
                schedule.set(key, due)
                due_marks.setdefault(key, []).append(mark_key)
        self._journal.due_marks = due_marks
        return schedule

    async def _wake_due_keys(self, schedule: Schedule, next_scan: float) -> None:
        clock, woken_count = self._system.clock, 0
        while True:
            while (key := schedule.pop_due(clock.time())) is not None:
                if not key.startswith(CALL_PREFIX):
                    self._wake_ancestors(key)
                elif self._storage.answer_call is not None:
                    self._storage.answer_call(*key.removeprefix(CALL_PREFIX).removesuffix("/").split("/", 1))
                woken_count += 1
                if woken_count % NOTIFICATIONS_PER_TURN == 0:
                    await asyncio.sleep(0)
            first, remaining = schedule.find_first(), max(0.0, next_scan - clock.monotonic())
            seconds = remaining if first is None else min(remaining, max(0.0, first[0] - clock.time()))
            if await wait_until_done(clock, seconds, [self._rescan]) or seconds == remaining:
                return

    def _wake_ancestors(self, state_key: str) -> None:
        key, is_served = state_key, False
        while key:
            key, _, name = key.rpartition("/")
            if key in self._wakers:
                self._wakers[key](name)
                is_served = True
                if state_key.endswith(TOPIC_SUFFIX) and (cell := self._system.cells.get(f"{key}/{name}")) is not None:
                    cell.signal(partial(_drop_unused_topic_mark, state_key))
        # Other systems of a shared store, or other processes of one parent, may have the ``Keyed``.
        is_alone = self._system.placement is None and not self._storage.state_keys
        if not is_served and is_alone and self._system.clock.monotonic() >= self._grace_end:
            event = "stored work is due, but no Keyed is spawned under its name"
            warn_once(event, state_key.partition("/")[0], actor=state_key.rstrip("/"))


async def wake_marked_keys(keyed: Cell, wake: Callable[[str], object]) -> None:
    """Until cancelled, let the scanner of the system start the due keys of ``keyed`` by calling ``wake``."""
    journal = require_storage(keyed.system).journal
    if key := _find_parent_process_key(keyed):  # This read makes the parent adopt imported keys, with their marks.
        with suppress(StoreFailed):
            await journal.load(key)
    if journal.mark_scanner is None:
        journal.mark_scanner = MarkScanner(keyed.system)
    await journal.mark_scanner.serve(keyed, wake)


def format_mark_key(due: float, state_key: str) -> str:
    return f"{PREFIX}{_format_bucket(due)}/{state_key}"


def parse_mark_key(mark_key: str) -> str:
    """The state key in the result of ``format_mark_key``."""
    return mark_key[len(PREFIX) + BUCKET_DIGITS + 1 :]


def build_call(node: str, keyed_path: str) -> Change:
    """The mark that makes a system with the ``Keyed`` actor at ``keyed_path`` connect to ``node``."""
    return Change(format_mark_key(0.0, f"{CALL_PREFIX}{node}/{keyed_path}/"), msgspec.msgpack.encode(Wakeup(0.0)))


def _drop_unused_topic_mark(state_key: str, cell: Cell) -> None:
    """Delete a topic's mark if the started actor of its key has no such topic. The topic's start sets it again."""
    system, path = cell.system, state_key.removesuffix(TOPIC_SUFFIX)
    nearest = path
    while nearest not in system.cells:
        nearest = nearest.rpartition("/")[0]
    owner, storage = system.cells[nearest], require_storage(system)
    if owner.state is not State.RUNNING or not (system.placement and system.placement.holds(cell)):
        return
    if not (storage.topics.get(path) is owner.actor if nearest == path else isinstance(owner.spec.factory, Keyed)):
        storage.journal.write(Change(format_mark_key(0.0, state_key), b""))


def _format_bucket(time: float) -> str:
    return f"{min(max(0, int(time // BUCKET_SECONDS)), 2**BUCKET_DIGITS - 1):0{BUCKET_DIGITS}b}"


def _list_prefixes_before(time: float) -> list[str]:
    """The prefixes that together cover all buckets before the bucket of ``time``, in order."""
    digits = _format_bucket(time)
    return [f"{PREFIX}{digits[:index]}0" for index, digit in enumerate(digits) if digit == "1"]


def _may_belong_to_key(cell: Cell) -> bool:
    """Whether ``cell`` is below a ``Keyed``, or runs in a worker process, which does not know its parent's tree."""
    ancestor = cell.parent
    while ancestor is not None and not isinstance(ancestor.spec.factory, Keyed):
        ancestor = ancestor.parent
    return ancestor is not None or _find_parent_process_key(cell) is not None
