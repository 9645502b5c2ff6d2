"""The reminders of one instance: timers that are stored together with its state.

A due reminder is put into the mailbox like the message of a timer. The reminder is removed, or moved to its next
period, in the same commit as the changes of its handler.
"""

import asyncio
import math
from collections.abc import Callable

import msgspec

from actors._core.cell import Cell, State
from actors.call import TickCall, encode_call
from actors.clock_jumps import MAX_SKEW_SECONDS
from actors.durable.read_back import encode_stored_message
from actors.durable.schedule import Schedule, ScheduleTimer
from actors.durable.wakeups import Wakeup
from actors.encoding.supplement import split_record
from actors.errors import Refused
from actors.log import log
from actors.message import Tell, find_type, type_name
from actors.supervision import Backoff
from actors.timer import STATE_TIMEOUT, Reminder

RETRY_BACKOFF = Backoff(1.0, 300.0)
"""The delay before a reminder whose handler failed is delivered again."""
RECORD_BYTES = 64
"""An upper estimate of the size of a stored reminder without its name, type and message."""

POST_PREFIX = "//post/"
"""Begins the names of the records that ``posts`` keeps among the reminders. They are never delivered."""
WAKING_TYPE = "//post"
"""The type of those records whose due time starts the actor's key."""


class ReminderRecord(msgspec.Struct, frozen=True, array_like=True):
    """One reminder, as it is stored. Fields may be appended, with defaults."""

    type: str
    body: bytes
    due: float
    """Unix time."""
    every: float | None = None
    set_time: float = 0.0
    """The Unix time at which ``due`` or ``retry_time`` was set."""
    failures: int = 0
    retry_time: float = 0.0
    """The Unix time of the next attempt after a failure. ``due`` is kept, so that the period does not drift."""

    @property
    def next_time(self) -> float:
        return max(self.due, self.retry_time)


class Delivery:
    """The message of a due reminder until it is handled. The mailbox treats this object as the message's timer."""

    _counts_as_work = True

    def __init__(self, reminders: Reminders, name: str, record: ReminderRecord) -> None:
        self.reminders = reminders
        self.name = name
        self.record = record
        self.room: asyncio.Future[bool] | None = None  # set while the message waits for room in the mailbox
        self.cancelled = False
        self.stashed = False

    def _expire(self) -> None:
        self.cancelled = True
        if self.room is not None:
            self.room.cancel()
        self._settle()

    def _settle(self) -> None:
        self.stashed, self.room = False, None
        self.reminders.on_dequeued(self)

    def _unsettle(self) -> None:
        self.stashed = True


class Reminders:
    """The reminders of the current instance of ``cell``, whose messages may take ``max_bytes`` together.

    ``save_unhandled`` stores the changes that are made while no handler runs.
    """

    def __init__(self, cell: Cell, max_bytes: float, save_unhandled: Callable[[], object]) -> None:
        self._cell = cell
        self._max_bytes = max_bytes
        self._save_unhandled = save_unhandled
        self.records: dict[str, ReminderRecord] = {}
        self.size = 0
        """An estimate of the stored size of all reminders, in bytes."""
        self.unsaved: dict[str, ReminderRecord | None] = {}
        """The stored record of each reminder that has changed since the last save."""
        self._all = Schedule()
        self._undelivered = Schedule()
        self._timer = ScheduleTimer(cell, self._undelivered, self._deliver_next)
        self._deliveries: dict[str, Delivery] = {}
        self._queued: Delivery | None = None  # Only one is in the mailbox, so that other messages get their turn.

    def restore(self, records: dict[str, ReminderRecord]) -> None:
        """Begin with the stored reminders."""
        for name, record in records.items():
            self._replace(name, record)
        self.unsaved.clear()
        self._correct_periodic_reminders()

    def set(self, name: str, seconds: float, message: Tell, every: float | None) -> None:
        """Create or replace a reminder. Raises ``ValueError``, ``TypeError``, ``Unpackable`` and ``Refused``."""
        if not isinstance(name, str) or not isinstance(message, Tell):
            raise TypeError(f"expected a string and a Tell for a reminder, found {name!r} and {type(message).__name__}")
        if not math.isfinite(seconds) or (every is not None and not 0 < every < math.inf):
            raise ValueError(f"expected a finite delay and a period above 0 seconds, found {seconds} and {every}")
        if name.startswith(POST_PREFIX):
            raise ValueError(f"expected the name of a reminder that does not begin with {POST_PREFIX}, found {name!r}")
        system = self._cell.system
        body, now = encode_stored_message(system.codec, message), system.clock.time()
        record = ReminderRecord(type_name(type(message)), body, now + seconds, every, now)
        previous = self.records.get(name)
        is_repeated = (
            previous is not None
            and (previous.type, previous.every) == (record.type, every)
            and previous.body in (body, split_record(body)[0])  # Earlier releases stored no supplement.
        )
        if is_repeated and self._cell.state is State.STARTING:
            return  # Otherwise an actor that is started for a reminder would postpone that reminder every time.
        if self.size + _estimate_size(name, record) - _estimate_size(name, previous) > self._max_bytes:
            raise Refused("full", f"the reminders of {self._cell.path} would exceed {self._max_bytes:.0f} bytes")
        self._replace(name, record)

    def cancel(self, name: str) -> bool:
        """Delete a reminder. Returns whether it existed."""
        existed = name in self.records and not name.startswith(POST_PREFIX)
        if existed:
            self._replace(name, None)
        return existed

    def describe(self) -> dict[str, Reminder]:
        """The application's reminders by name."""
        return {
            name: Reminder(record.next_time, record.every, record.failures)
            for name, record in self.records.items()
            if name != STATE_TIMEOUT and not name.startswith(POST_PREFIX)
        }

    def find_wakeup(self) -> Wakeup | None:
        """When the actor must run next."""
        first = self._all.find_first()
        if first is None:
            return None
        record = self.records[first[1]]
        return Wakeup(first[0], 0.0 if record.every is None and record.type != WAKING_TYPE else record.set_time)

    def has_room(self) -> bool:
        return self.size < self._max_bytes

    def keep(self, name: str, record: ReminderRecord | None) -> None:
        """Store or delete a record of ``posts``."""
        previous = self._put(name, record)
        if record is None:
            if previous is not None and previous.type == WAKING_TYPE:
                self._all.set(name, None)
        elif record.type == WAKING_TYPE and (previous is None or previous.due != record.due):
            self._all.set(name, record.due)

    def _put(self, name: str, record: ReminderRecord | None) -> ReminderRecord | None:
        previous = self.records.pop(name, None)
        self.unsaved.setdefault(name, previous)
        self.size += _estimate_size(name, record) - _estimate_size(name, previous)
        if record is not None:
            self.records[name] = record
        return previous

    def _replace(self, name: str, record: ReminderRecord | None) -> None:
        if name.startswith(POST_PREFIX):
            self.keep(name, record)
            return
        self._put(name, record)
        for schedule in (self._all, self._undelivered):
            schedule.set(name, None if record is None else record.next_time)
        delivery = self._forget_delivery(name)
        if delivery is not None:
            delivery._expire()
        self._timer.update()

    def _forget_delivery(self, name: str) -> Delivery | None:
        delivery = self._deliveries.pop(name, None)
        if delivery is not None and self._cell.timers is not None:
            self._cell.timers.pop(delivery, None)
        return delivery

    def _correct_periodic_reminders(self) -> None:
        """Keep periodic reminders running after the wall clock was set back."""
        now = self._cell.system.clock.time()
        for name, record in list(self.records.items()):
            if record.every is not None and record.set_time > now + MAX_SKEW_SECONDS:
                due = now + record.next_time - record.set_time
                self._replace(name, msgspec.structs.replace(record, due=due, set_time=now, retry_time=0.0))

    # Delivery

    def _deliver_next(self) -> None:
        cell = self._cell
        if self._queued is not None or cell.state not in (State.RUNNING, State.STARTING):
            return
        name = self._undelivered.pop_due(cell.system.clock.time())
        if name is None:
            self._correct_periodic_reminders()
        else:
            self._enqueue(name, self.records[name])
        if self._queued is None:
            self._timer.update()
        if self.unsaved:
            self._save_unhandled()

    def _enqueue(self, name: str, record: ReminderRecord) -> None:
        cell, codec = self._cell, self._cell.system.codec
        try:
            cls = find_type(record.type)
            if cls is None:
                raise TypeError(f"the type {record.type} is not known: import its module")
            envelope = codec.encode_envelope(cls, cell.path)
            typed, body = codec.get_typed_codec(cls), record.body
            if typed.needs_supplement:  # Earlier releases stored no supplement, so the handler would validate again.
                body = codec.encode(typed.decode_stored(*split_record(body)))
            codec.resolve_route_for_receiver(cell.routes, envelope, type(cell.actor)).decode(body)  # type: ignore[misc]
        except Exception as error:  # Another version of the program may be able to handle the message.
            cause = str(error) or f"the actor has no case for {record.type}"
            log.error("a reminder cannot be delivered yet", actor=cell.path, reminder=name, error=cause)
            self._postpone(name, record)
            return
        call = TickCall(encode_call((0, 0.0, None)))
        delivery = self._queued = self._deliveries[name] = Delivery(self, name, record)
        call.timer = delivery
        if cell.timers is None:
            cell.timers = {}
        cell.timers[delivery] = None
        accepted = cell.put_tick((envelope, call, body))
        if not isinstance(accepted, bool):
            delivery.room = accepted

    def on_dequeued(self, delivery: Delivery) -> None:
        """Continue with the next reminder, because the message of ``delivery`` has left the mailbox."""
        if self._queued is delivery:
            self._queued = None
            if self._cell.state in (State.RUNNING, State.STARTING):
                self._timer.update()

    def complete(self, delivery: Delivery) -> None:
        """Remove a handled reminder or move it to its next period, unless the handler has replaced it."""
        record = delivery.record
        if self.records.get(delivery.name) is not record:
            return
        self._forget_delivery(delivery.name)  # The message is not cancelled, because it may have been forwarded.
        if record.every is None:
            self._replace(delivery.name, None)
            return
        now = self._cell.system.clock.time()
        missed_periods = max(0, math.floor((now - record.due) / record.every))
        due = min(record.due + (missed_periods + 1) * record.every, now + record.every)
        self._replace(delivery.name, ReminderRecord(record.type, record.body, due, record.every, now))

    def roll_back(self) -> None:
        """Undo the changes since the last save."""
        for name, record in list(self.unsaved.items()):
            self._replace(name, record)
        self.unsaved.clear()

    def retry(self, delivery: Delivery) -> None:
        """Deliver a reminder again after a back-off, unless the handler has replaced it."""
        if self.records.get(delivery.name) is delivery.record:
            self._postpone(delivery.name, delivery.record)

    def _postpone(self, name: str, record: ReminderRecord) -> None:
        system = self._cell.system
        now = system.clock.time()
        retry_time = now + RETRY_BACKOFF._compute_delay(record.failures, system.random)
        postponed = msgspec.structs.replace(record, set_time=now, failures=record.failures + 1, retry_time=retry_time)
        self._replace(name, postponed)


def _estimate_size(name: str, record: ReminderRecord | None) -> int:
    return 0 if record is None else RECORD_BYTES + len(name.encode()) + len(record.type) + len(record.body)
