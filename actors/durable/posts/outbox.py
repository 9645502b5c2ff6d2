"""The posted messages of one instance, from the call of ``post`` until their channel is released."""

import asyncio
import math
import os
from collections.abc import Callable
from functools import partial
from typing import Any

from actors._core.cell import Cell
from actors._core.lifecycle import wait_until_done
from actors.clock_jumps import MAX_SKEW_SECONDS
from actors.codec import Frame
from actors.durable.journal import JournalEntry
from actors.durable.key import state_key
from actors.durable.posts import records
from actors.durable.posts.courier import Channel, Courier
from actors.durable.posts.records import CHANNEL, DELAYED, ChannelRecord, DelayedRecord, Letter
from actors.durable.posts.returned import describe_crash
from actors.durable.read_back import encode_stored_message
from actors.durable.reminders import RECORD_BYTES, WAKING_TYPE, Reminders
from actors.durable.schedule import Schedule, ScheduleTimer
from actors.durable.storage import require_storage
from actors.durable.wakeups import Wakeup
from actors.errors import OutboxFull, StoreFailed
from actors.exit import SHUTDOWN, describe_error
from actors.message import Ask, Parcel, Tell, type_name
from actors.ref import Ref

MAX_UNSENT = 10_000
MAX_UNSENT_BYTES = 8 << 20
"""With the events that follow them, the messages of one actor still fit into a frame for a worker process."""
CHANGE_SHARE = 0.25
"""The part of a store's largest change that the messages may take. Fields, reminders and replies join them."""
LETTER_BYTES = 4 * RECORD_BYTES
"""What a message counts toward the limit besides its type and body. It may need a channel of its own."""
LINGER_SECONDS = 2.0
"""An empty channel stays open for further letters at least this long, and at most twice as long."""
SAVE_SECONDS = 0.1
"""How long the news of a delivery waits for another save of the actor, which it then joins."""
SAVE = ""
"""The name of that time in the schedule."""


class Outbox:
    """What the current instance of ``cell`` has to send. ``save`` stores the actor's changes, unless a handler runs.

    The saver calls ``prepare_save`` and ``follow_save`` around each save.
    """

    def __init__(self, cell: Cell, reminders: Reminders, save: Callable[[], object]) -> None:
        self.cell = cell
        self.storage = storage = require_storage(cell.system)
        self.is_erased = False
        self._key = state_key(cell)  # In a worker process, it has the path by which others know the actor.
        self._reminders, self._save, self._clock = reminders, save, cell.system.clock
        change_bytes = min(storage.journal.max_change_bytes, storage.journal.parent_change_bytes)
        self._max_bytes = int(min(MAX_UNSENT_BYTES, change_bytes * CHANGE_SHARE))
        self._count = self._size = 0
        self._channels: dict[str, Channel] = {}  # by the name of the record
        self._routes: dict[tuple[str, str], Channel] = {}  # by node and path
        self._couriers: dict[Channel, asyncio.Task[None]] = {}
        self._changed: dict[Channel, None] = {}  # since the last save, by their couriers
        self._extended: dict[Channel, None] = {}  # since the last save, by new letters
        self._waiters: list[asyncio.Future[None]] = []
        self._schedule = Schedule()
        self._timer = ScheduleTimer(cell, self._schedule, self._do_due_work)
        self._latest_time = self._clock.time()  # at which a due time was set
        self._is_running = self._is_finishing = self._is_save_due = False
        self._restore()

    def _restore(self) -> None:
        stored, now = self._reminders.records, self._clock.time()
        letters = records.group_letters(stored)
        for channel_id, record in records.select_kind(stored, CHANNEL):
            state = records.decode_channel(record.body)
            channel = self._add_channel(Channel(channel_id, state, record.due, letters.get(channel_id, {})))
            is_waiting = state.attempts and record.set_time <= now + MAX_SKEW_SECONDS
            self._schedule.set(channel.name, record.due if is_waiting else now)
            for letter in channel.letters.values():
                self._count_letter(letter, 1)
        for name, record in records.select_kind(stored, DELAYED):
            self._schedule.set(DELAYED + name, record.due)
            self._count_letter(records.decode_delayed(record.body).letter, 1)

    def _add_channel(self, channel: Channel) -> Channel:
        self._channels[channel.name] = channel
        self._routes[self._find_route(channel)] = channel
        return channel

    def _find_route(self, channel: Channel) -> tuple[str, str]:
        state = channel.state
        return state.node if state.owner in ("", self.storage.home) else state.owner, state.path

    def _count_letter(self, letter: Letter, sign: int) -> None:
        self._count += sign
        self._size += sign * _estimate_size(letter)

    def __len__(self) -> int:
        """The number of open channels and unsent letters."""
        return len(self._channels) + self._count

    # Posting

    def post(self, to: Ref[Any], message: Tell | Ask[Any], delay_seconds: float) -> None:
        """Raises ``TypeError``, ``ValueError``, ``Unpackable`` and ``OutboxFull``."""
        if not isinstance(to, Ref) or not isinstance(message, Tell | Ask):
            raise TypeError(f"expected a Ref and a Tell or an Ask to post, found {to!r} and {type(message).__name__}")
        if not math.isfinite(delay_seconds):
            raise ValueError(f"expected a finite delay, found {delay_seconds}")
        letter = Letter(type_name(type(message)), encode_stored_message(self.cell.system.codec, message))
        if self._count >= MAX_UNSENT or self._size + _estimate_size(letter) > self._max_bytes:
            raise OutboxFull(self.cell.path, MAX_UNSENT, self._max_bytes)
        node, path = "" if self._is_at_home(to) else to.node, to.path
        if to == self.cell.ref or (not node and self._key in (path, f"/{self.storage.home}/{path}")):
            node = path = ""
        if self.is_erased and not path:
            return
        if delay_seconds > 0:
            name, due = DELAYED + _create_id(), self._clock.time() + delay_seconds
            self._reminders.keep(name, records.wrap_waking(DelayedRecord(node, path, letter), due))
            self._count_letter(letter, 1)
            self._set_due(name, due)
        else:
            self.append(node, path, letter)

    def _is_at_home(self, to: Ref[Any]) -> bool:
        """In a worker process, ``system.ref`` names the worker, although the actors have their names in the parent."""
        system = self.cell.system
        is_unknown_here = to.node == system.name and to.path.partition("/")[0] not in system.cells
        return to.node == self.storage.home or is_unknown_here

    def append(self, node: str, path: str, letter: Letter) -> None:
        """Add a letter to its channel. It is sent when the next save is stored."""
        now = self._clock.time()
        if (channel := self._routes.get((node, path))) is None:
            channel = self._add_channel(Channel(_create_id(), ChannelRecord(node, path), now, {}))
            self._reminders.keep(channel.name, records.wrap_waking(channel.state, now))
        channel.last += 1
        channel.letters[channel.last] = letter
        self._reminders.keep(records.format_letter_name(channel.id, channel.last), records.wrap_passive(letter, now))
        self._count_letter(letter, 1)
        self._extended[channel] = None

    def erase(self) -> None:
        """Drop the letters that the actor has addressed to itself. The others are still delivered."""
        self.is_erased = True
        if (channel := self._routes.get(("", ""))) is not None:
            if channel in self._couriers:
                self._couriers.pop(channel).cancel()
            for number in list(channel.letters):
                self.settle(channel, number)
            self.remove(channel)
        for name, record in list(records.select_kind(self._reminders.records, DELAYED)):
            if not records.decode_delayed(record.body).path:
                self._take_delayed(DELAYED + name)

    def encode_leftovers(self) -> bytes:
        """The state of the erased actor, which counts as saved from now on."""
        self.prepare_save()
        self._reminders.unsaved.clear()
        return records.encode_leftovers(self._reminders.records)

    def find_wakeup(self) -> Wakeup | None:
        """When the erased actor is needed next. Its reminders do not count."""
        waking = (record for record in self._reminders.records.values() if record.type == WAKING_TYPE)
        return min((Wakeup(record.due, record.set_time) for record in waking), default=None)

    def _take_delayed(self, name: str) -> DelayedRecord:
        delayed = records.decode_delayed(self._reminders.records[name].body)
        self._reminders.keep(name, None)
        self._schedule.set(name, None)
        self._count_letter(delayed.letter, -1)
        return delayed

    # Saving

    def settle(self, channel: Channel, number: int) -> None:
        """Delete the first letter of ``channel``, which has ``number``, with the next save."""
        self._count_letter(channel.letters.pop(number), -1)
        channel.settled.append(number)
        channel.state.delivered = number

    def note_change(self, channel: Channel) -> None:
        """Include the changes of a courier in a save that is made soon."""
        self._changed[channel] = None
        self.save_soon()

    def save_soon(self) -> None:
        if self._is_finishing:
            self._save()
        elif not self._is_save_due:
            self._is_save_due = True
            self._set_due(SAVE, self._clock.time() + SAVE_SECONDS)

    def store(self) -> asyncio.Future[None]:
        """Done when all changes so far are stored. If they cannot be, the instance ends and cancels its couriers."""
        self._waiters.append(stored := self.cell.system.loop.create_future())
        self._save()
        return stored

    def prepare_save(self) -> None:
        """Add the changes of the couriers. Until now they were kept apart, so that no handler seems to have any."""
        keep = self._reminders.keep
        for channel in self._changed:
            for number in channel.settled:
                keep(records.format_letter_name(channel.id, number), None)
            channel.settled.clear()
            is_open = channel.name in self._channels
            keep(channel.name, records.wrap_waking(channel.state, channel.due) if is_open else None)
        self._changed.clear()

    def record_crash(self, frame: Frame, error: Exception) -> bool:
        """The handler of ``frame`` has crashed. Returns whether the unsaved records were replaced by a change to write.

        Couriers end with the instance. The crash of a letter to the actor itself would thus never count, and two actors
        could crash on each other's letters again and again. The channel to the letter's sender therefore backs off.
        """
        codec = self.cell.system.codec
        if codec.find_message_type(frame) is not Parcel:
            return False
        sender = codec.decode_sender(frame[0]) or ""
        channel = self._routes.get(("", "" if sender == self.cell.path else sender))
        if channel is None or channel not in self._couriers:
            return False
        self._reminders.roll_back()
        if not (letters := records.group_letters(self._reminders.records).get(channel.id)):
            return False
        stored = Channel(channel.id, records.decode_channel(self._reminders.records[channel.name].body), 0.0, letters)
        parcel = codec.decode(frame)
        receipt = describe_crash(error) if (parcel.channel, parcel.number) == (channel.id, min(letters)) else None
        self._changed.clear()
        Courier(self, stored).handle_failure(receipt or error)
        self.prepare_save()
        return True

    def follow_save(self, entry: JournalEntry | None) -> None:
        """Send the new letters as soon as ``entry`` is stored."""
        if not self._extended and not self._waiters:
            return
        on_stored = partial(self._on_stored, {channel: channel.last for channel in self._extended}, self._waiters)
        self._extended, self._waiters = {}, []
        if entry is None:
            on_stored(None)
        else:
            entry.callbacks.append(on_stored)

    def _on_stored(
        self, numbers: dict[Channel, int], waiters: list[asyncio.Future[None]], failure: StoreFailed | None
    ) -> None:
        if failure is not None:
            return
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)
        for channel, number in numbers.items():
            channel.stored = number
            if not channel.state.attempts or channel.name not in self._schedule:
                self._start_courier(channel)

    # Couriers

    def begin(self) -> None:
        """Begin to deliver, because the instance has started."""
        self._is_running = True
        for channel in self._channels.values():
            if not channel.state.attempts and channel.has_stored_letters():
                self._start_courier(channel)
        self._timer.update()

    def _set_due(self, name: str, due: float | None) -> None:
        self._latest_time = max(self._latest_time, self._clock.time())
        self._schedule.set(name, due)
        if self._is_running and self.cell.exit is None:
            self._timer.update()

    def _do_due_work(self) -> None:
        now, self._is_save_due = self._clock.time(), False
        self._schedule.set(SAVE, None)
        if now < self._latest_time - MAX_SKEW_SECONDS:  # The clock was set back.
            self._latest_time = now
            for waiting in filter(self._schedule.__contains__, self._channels):
                self._schedule.set(waiting, now)
        while (name := self._schedule.pop_due(now)) is not None:
            if name in self._channels:
                self._start_courier(self._channels[name])
            else:
                delayed = self._take_delayed(name)
                self.append(delayed.node, delayed.path, delayed.letter)
        self._timer.update()
        if self._changed or self._reminders.unsaved:
            self._save()

    def _start_courier(self, channel: Channel) -> None:
        if not self._is_running or channel in self._couriers or channel.name not in self._channels:
            return
        self._schedule.set(channel.name, None)
        if self._is_finishing and self._is_stopping_relative(channel):
            return
        if channel.letters and not channel.has_stored_letters():  # Their commit starts the courier.
            return
        self._couriers[channel] = self.cell.system.create_task(self._run_courier(channel), f"{self.cell.path}: post")
        if self.cell.timers is not None:
            self.cell.timers[self] = None
        elif self.cell.exit is None:
            self.cell.timers = {self: None}

    async def _run_courier(self, channel: Channel) -> None:
        courier = Courier(self, channel)
        try:
            if channel.letters:
                await courier.deliver()
            if not channel.letters and (self._is_finishing or not courier.has_delivered):
                await courier.release()
        except Exception as error:
            self.cell.system.loops.absorb("posts", error)
            courier.postpone(describe_error(error))
        finally:
            self._couriers.pop(channel, None)
        if channel.state.attempts:
            self._set_due(channel.name, channel.due)
        elif channel.has_stored_letters():
            self._start_courier(channel)
        elif channel.name in self._channels and not channel.letters:
            self._set_due(channel.name, (self._clock.time() // LINGER_SECONDS + 2) * LINGER_SECONDS)  # with others

    def remove(self, channel: Channel) -> None:
        """Forget a released channel."""
        del self._channels[channel.name]
        self._schedule.set(channel.name, None)
        if self._routes.get(route := self._find_route(channel)) is channel:
            del self._routes[route]
        self.note_change(channel)

    @property
    def _counts_as_work(self) -> bool:
        """The instance has this object as a timer, so that its key is not stopped as idle during a delivery."""
        return bool(self._couriers)

    def _expire(self) -> None:
        """The couriers outlast the timers, until ``close``."""

    async def finish(self, seconds: float) -> None:
        """The actor ends in an orderly way: deliver and release what is possible within ``seconds``."""
        self._is_finishing, deadline = True, self._clock.monotonic() + seconds
        for channel in list(self._channels.values()):
            if channel.state.path and not channel.state.attempts and not channel.letters:
                self._start_courier(channel)
        while (remaining := deadline - self._clock.monotonic()) > 0:
            await wait_until_done(self._clock, remaining, [self.store()])
            channels = [item for item in self._couriers if item.state.path and not self._is_stopping_relative(item)]
            if not (couriers := [self._couriers[channel] for channel in channels]):
                return
            await wait_until_done(self._clock, deadline - self._clock.monotonic(), couriers)

    def _is_stopping_relative(self, channel: Channel) -> bool:
        """Whether the sender is stopped from above, and the receiver waits for that or is stopped too."""
        cell, path = self.cell, channel.state.path
        if cell.exit is None or cell.exit.reason != SHUTDOWN or channel.state.node:
            return False
        ancestor = cell.parent
        while ancestor is not None:
            if path == ancestor.path or (ancestor.exit is not None and path.startswith(f"{ancestor.path}/")):
                return True
            ancestor = ancestor.parent
        return not path

    def close(self) -> None:
        self._is_running = False
        for task in self._couriers.values():
            task.cancel()


def _estimate_size(letter: Letter) -> int:
    return LETTER_BYTES + len(letter.type) + len(letter.body)


def _create_id() -> str:
    """The system's generator would repeat its IDs in a later run with the same seed."""
    return os.urandom(10).hex()
