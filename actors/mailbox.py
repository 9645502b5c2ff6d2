"""Mailboxes: their capacity, and what happens to messages that exceed it."""

import asyncio
from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator
from enum import Enum
from itertools import chain
from typing import Any, Final

import msgspec

from actors.call import TickCall, is_cancelled_tick, read_call
from actors.codec import Frame
from actors.message import Message, Postal

DEFAULT_CAPACITY = 1024
"""Default capacity of a mailbox, in messages."""


class Policy(Enum):
    """What happens to a message for a full mailbox."""

    WAIT = "wait"
    """The sender waits for room, in order of arrival; ``tell_nowait`` returns False."""
    FAIL = "fail"
    """The sender gets ``MailboxFull``."""
    DROP_OLDEST = "drop_oldest"
    DROP_NEWEST = "drop_newest"
    KEEP_LATEST = "keep_latest"
    """A message replaces the queued one with the same key. If none matches, a full mailbox drops its oldest message."""


class Overflow(msgspec.Struct, frozen=True):
    policy: Policy
    key: Callable[[Message], Any] | None = None

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "policy", Policy(self.policy))


wait: Final = Overflow(Policy.WAIT)
fail: Final = Overflow(Policy.FAIL)
drop_oldest: Final = Overflow(Policy.DROP_OLDEST)
drop_newest: Final = Overflow(Policy.DROP_NEWEST)


def keep_latest(key: Callable[[Message], Any]) -> Overflow:
    """Keep only the latest message of each ``key(message)``; it takes the queue position of the one it replaces."""
    return Overflow(Policy.KEEP_LATEST, key)


class Mailbox(msgspec.Struct, frozen=True):
    """The capacity and overflow policy of a mailbox. Urgent and normal messages have ``capacity`` places each."""

    capacity: int = DEFAULT_CAPACITY
    overflow: Overflow = wait

    def __post_init__(self) -> None:
        if self.capacity < 1:
            raise ValueError(f"expected a capacity of at least 1, found {self.capacity}")


EMPTY_QUEUE: Final[deque[Any]] = deque(maxlen=0)
"""Shared queue of actors without messages: an empty deque of its own would double the memory of an idle actor."""


class MailboxQueue:
    """The queued messages of one actor; they survive restarts. Each of the two priorities has the full capacity."""

    __slots__ = ("capacity", "check", "dropped", "limit", "normal", "open_limit", "overflow", "urgent", "waiting")

    def __init__(self, spec: Mailbox, observed: bool = False) -> None:
        self.capacity = spec.capacity
        self.overflow = overflow = spec.overflow
        keyed = overflow.key is not None
        self.normal: deque[Frame] = KeyedQueue() if keyed else EMPTY_QUEUE
        self.open_limit = 0 if keyed or observed else spec.capacity
        # While the normal queue is shorter than this, senders append to it directly; 0 makes all use ``offer``.
        self.limit = 0
        self.urgent: deque[Frame] | None = None
        # the senders that wait for room: (normal, urgent)
        self.waiting: tuple[deque[WaitingSender], deque[WaitingSender]] | None = None
        self.check: Callable[[Frame], object] | None = None  # validates each frame; its error reaches the sender
        self.dropped = 0

    def __len__(self) -> int:
        return len(self.normal) + (len(self.urgent) if self.urgent else 0)

    def has_tells(self) -> bool:
        """Whether a queued message expects no reply. Those of timers do not count."""
        calls = (frame[1] for frame in chain(self.normal, self.urgent or ()))
        return any(not isinstance(call, TickCall) and not read_call(call)[0] for call in calls)

    def offer(self, frame: Frame, message: Message, urgent: bool) -> Frame | Policy | None:
        """Enqueue ``frame``. Returns None, or the frame that the overflow policy dropped.

        Returns the policy ``WAIT`` or ``FAIL`` if the mailbox is full and the caller has to apply that policy.
        """
        if self.check is not None:
            self.check(frame)
        queue = self._get_queue(urgent)
        if isinstance(queue, KeyedQueue):
            assert self.overflow.key is not None, "keep_latest has a key"
            key = object() if isinstance(message, Postal) else self.overflow.key(message)
            return self._count_dropped(queue.put(key, frame, self.capacity))
        if len(queue) < self.capacity and not (self.waiting and self.waiting[urgent]):
            queue.append(frame)
            return None
        policy = self.overflow.policy
        if policy is Policy.DROP_NEWEST:
            return self._count_dropped(frame)
        if policy in (Policy.DROP_OLDEST, Policy.KEEP_LATEST):
            oldest = _remove_oldest(queue)
            queue.append(frame)
            return self._count_dropped(oldest)
        return policy

    def append_tick(self, frame: Frame) -> None:
        """Enqueue the message of a timer, even beyond the capacity. Each timer has at most one queued message."""
        if self.check is not None:
            self.check(frame)
        self._get_queue(False).append(frame)

    def remove_cancelled_ticks(self) -> None:
        """Remove the queued messages of cancelled timers."""
        queue = self.normal
        if isinstance(queue, KeyedQueue):
            queue.remove_cancelled_ticks()
        elif any(is_cancelled_tick(frame[1]) for frame in queue):
            frames = [frame for frame in queue if not is_cancelled_tick(frame[1])]
            queue.clear()
            queue.extend(frames)
        self.admit_waiting()

    def is_full(self, urgent: bool) -> bool:
        """Whether the next message would be dropped, refused or have to wait."""
        return bool(self.waiting and self.waiting[urgent]) or len(self._get_queue(urgent)) >= self.capacity

    def refuses(self, urgent: bool) -> bool:
        """Whether a message that cannot wait would be refused. Other threads may call it, as it changes nothing."""
        queue = self.urgent if urgent else self.normal
        full = queue is not None and len(queue) >= self.capacity
        return full and self.overflow.policy in (Policy.WAIT, Policy.FAIL)

    def close(self) -> None:
        """Disable the fast path for senders. The slow path finds out that the actor accepts no more messages."""
        self.limit = self.open_limit = 0

    def set_frame_check(self, check: Callable[[Frame], object]) -> None:
        """Call ``check`` with each new frame. What it raises reaches the sender, and the frame is not enqueued."""
        self.check = check
        self.open_limit = 0
        self._update_fast_path_limit()

    def release_empty_queue(self) -> None:
        """Release the empty queue of an actor that rarely gets messages."""
        if not self.normal and not isinstance(self.normal, KeyedQueue):
            self.normal = EMPTY_QUEUE
            self.limit = 0

    def _update_fast_path_limit(self) -> None:
        self.limit = 0 if self.waiting or self.normal is EMPTY_QUEUE else self.open_limit

    def _count_dropped(self, dropped: Frame | None) -> Frame | None:
        if dropped is not None:
            self.dropped += 1
        return dropped

    def _get_queue(self, urgent: bool) -> deque[Frame]:
        if not urgent:
            if self.normal is EMPTY_QUEUE:
                self.normal = deque()
                self._update_fast_path_limit()
            return self.normal
        if self.urgent is None:
            self.urgent = deque()
        return self.urgent

    def wait_for_room(
        self, frame: Frame, urgent: bool, room: asyncio.Future[bool], asker: asyncio.Future[Any] | None
    ) -> None:
        """Add a sender that waits for room. Senders that gave up (their future is done) are skipped."""
        if self.waiting is None:
            self.waiting = deque(), deque()
        self.waiting[urgent].append((frame, room, asker))
        self.limit = 0

    def admit_waiting(self) -> None:
        """Enqueue the messages of waiting senders while there is room, first come first served in each priority."""
        if self.waiting is None:
            return
        normal, urgent = self.waiting
        if urgent:
            self._admit_senders(urgent, self._get_queue(True))
        if normal:
            self._admit_senders(normal, self._get_queue(False))
        if not normal and not urgent:
            self.waiting = None
            self._update_fast_path_limit()

    def _admit_senders(self, waiting: deque[WaitingSender], queue: deque[Frame]) -> None:
        while waiting:
            frame, room, asker = waiting[0]
            gave_up = room.cancelled() or (asker is not None and asker.done())
            if not gave_up and len(queue) >= self.capacity:
                return
            waiting.popleft()
            if not gave_up:
                queue.append(frame)
                room.set_result(True)

    def put_back(self, frames: Iterable[Frame], *, urgent: bool = False) -> None:
        """Return frames to the front of the queue in the given order, even beyond the capacity."""
        self._get_queue(urgent).extendleft(reversed(list(frames)))

    def drain(self) -> Iterator[Frame]:
        """Remove and yield all frames; waiting senders are told that their messages were not accepted."""
        while self.urgent:
            yield self.urgent.popleft()
        while self.normal:
            yield self.normal.popleft()
        waiting, self.waiting = self.waiting, None
        for frame, room, _ in chain(*reversed(waiting or ())):
            if not room.done():
                room.set_result(False)
                yield frame


def _remove_oldest(queue: deque[Frame]) -> Frame | None:
    """Remove and return the oldest frame that is not from a timer."""
    for index, frame in enumerate(queue):
        if not isinstance(frame[1], TickCall):
            del queue[index]
            return frame
    return None


WaitingSender = tuple[Frame, "asyncio.Future[bool]", "asyncio.Future[Any] | None"]


class KeyedQueue(deque[Frame]):
    """A queue in which a new frame replaces the queued one with the same key."""

    def __init__(self) -> None:
        super().__init__()
        self._frames: OrderedDict[Any, Frame] = OrderedDict()

    def __len__(self) -> int:
        return len(self._frames)

    def __bool__(self) -> bool:
        return bool(self._frames)

    def __iter__(self) -> Iterator[Frame]:
        return iter(self._frames.values())

    def popleft(self) -> Frame:
        return self._frames.popitem(last=False)[1]

    def append(self, frame: Frame) -> None:
        """Enqueue a frame without a key, so that no other frame replaces it."""
        self._frames[object()] = frame

    def remove_cancelled_ticks(self) -> None:
        for key in [key for key, frame in self._frames.items() if is_cancelled_tick(frame[1])]:
            del self._frames[key]

    def extendleft(self, frames: Iterable[Frame]) -> None:
        """Put stashed frames back in front; they have lost their keys and are not replaced any more."""
        for frame in frames:
            key = object()
            self._frames[key] = frame
            self._frames.move_to_end(key, last=False)

    def put(self, key: Any, frame: Frame, capacity: int) -> Frame | None:
        """Enqueue ``frame``. Returns the frame dropped for it: the one it replaces, or the oldest of a full queue."""
        if key in self._frames:
            dropped = self._frames[key]
            self._frames[key] = frame
            return dropped
        dropped_oldest = self._remove_oldest() if len(self._frames) >= capacity else None
        self._frames[key] = frame
        return dropped_oldest

    def _remove_oldest(self) -> Frame | None:
        for key, frame in self._frames.items():
            if not isinstance(frame[1], TickCall):
                return self._frames.pop(key)
        return None
