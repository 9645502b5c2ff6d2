"""Moves each key of a draining node as soon as the key's running work has ended.

The node sends no ``LEAVE`` yet, so its peers go on forwarding, and a key can answer while a stream holds it:

| what the key has begun | its mailbox | its new streams |
|---|---|---|
| streams, ``later`` replies, work of children, queued tells | is handled | wait for the next holder, if they can |
| only a handler | is held | stay in the mailbox |
| nothing | moves with the key | move with the key |

Queued tells do not move, because nothing would report their loss if the heir stopped at the same time.
"""

import asyncio
from itertools import islice
from typing import TYPE_CHECKING, Any

from actors._core.cell import Cell, State
from actors._core.drain import has_work, walk_subtree
from actors.call import read_call
from actors.codec import Frame, UrgentFrame
from actors.ref import DEFAULT_ASK_SECONDS, Ref
from actors.streamed.slot import read_open_timeout

if TYPE_CHECKING:
    from actors._core.runtime import Runtime

WAIT_SHARE = 0.8
"""The part of its timeout for which a stream waits for the next holder. After that, this node serves the stream."""


class DrainingKey:
    """One instance of a key's actor, from the time at which it has an heir until it moves."""

    def __init__(self, cell: Cell) -> None:
        self._cell = cell
        self._actor: Any = cell.actor
        self._system: Runtime = cell.system
        self._is_held = self._is_closed = False
        self._observed_tasks: set[asyncio.Future[Any]] = set()
        self._empty_at = cell.system.clock.monotonic()  # No queued message has arrived before this time.
        self._waiting: list[tuple[Frame, float]] = []  # the streams, and until when each may wait
        self._admitted: set[int] = set()  # the correlation IDs of streams that cannot wait longer

    @property
    def is_running(self) -> bool:
        return self._cell.state is State.RUNNING and self._cell.actor is self._actor

    def postpone_stream(self, frame: Frame) -> bool:
        """Keep a new stream for the next holder. Returns False if the actor has to serve the stream now."""
        cell, correlation = self._cell, read_call(frame[1])[0]
        if correlation in self._admitted:
            self._admitted.remove(correlation)
            return False
        sender = self._system.codec.decode_sender(frame[0])
        is_part_of_running_work = f"{sender}/".startswith(f"{cell.path}/")
        if is_part_of_running_work or len(self._waiting) >= cell.box.capacity:
            return False
        self._waiting.append((frame, self._empty_at + WAIT_SHARE * read_open_timeout(frame, DEFAULT_ASK_SECONDS)))
        return True

    def advance(self) -> bool:
        """Let the actor take the messages that it should take now. Returns whether the key can move."""
        cell, now = self._cell, self._system.clock.monotonic()
        if not len(cell.box):
            self._empty_at = now
        if due := [frame for frame, deadline in self._waiting if deadline <= now]:
            self._waiting = [entry for entry in self._waiting if entry[1] > now]
            self._admitted.update(read_call(frame[1])[0] for frame in due)
            self._put_back(due)
        for task in cell.tasks or ():
            if task not in self._observed_tasks:
                self._observed_tasks.add(task)
                task.add_done_callback(self._on_task_done)
        self._set_held(not self._has_background_work())
        return self._is_held and cell.worker is None and not cell.signals

    def close(self) -> None:
        """Give the waiting streams to the key's actor, wherever it runs next, and let a running instance continue."""
        if self.is_running:
            self._set_held(False)
        self._is_closed = True
        frames, self._waiting = [frame for frame, _ in self._waiting], []
        self._put_back(frames)

    def _on_task_done(self, task: asyncio.Future[Any]) -> None:
        """Hold the mailbox before the asker of the last reply can send its next ask."""
        self._observed_tasks.discard(task)
        if self.is_running and not self._is_closed:
            self._set_held(not self._has_background_work())

    def _has_background_work(self) -> bool:
        cell = self._cell
        if cell.pending_replies > self._is_held * cell.spec.later or any((cell.tasks or {}).values()):
            return True
        if self._actor._has_work() or cell.box.has_tells():
            return True
        return any(map(has_work, islice(walk_subtree(cell), 1, None)))

    def _set_held(self, is_held: bool) -> None:
        if is_held and not self._is_held:
            self._cell.hold_messages()
        elif self._is_held and not is_held:
            self._cell.release_messages()
        self._is_held = is_held

    def _put_back(self, frames: list[Frame]) -> None:
        cell = self._cell
        if cell.closed:
            for frame in frames:
                Ref(self._system, cell.path)._deliver_frame(frame, isinstance(frame, UrgentFrame))
        elif frames:
            for frame in reversed(frames):
                cell.box.put_back([frame], urgent=isinstance(frame, UrgentFrame))
            cell.schedule()
