"""Delays the watch events of an actor, to simulate a slow watch."""

from collections import deque
from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase
from functools import cache
from typing import Any

from actors import Actor, Tell
from actors._core.accepted import find_accepted_types
from orchestrator.store.protocol import Changes, WatchEnded


class DeliverDelayed(Tell, wire_name="orchestrator.embedding.delayed_watcher.Due"):
    """Tells the actor to deliver the oldest delayed batch of watch events."""


class DelayedWatcher(Actor):
    """Passes each watch frame to ``inner`` after ``lag()`` seconds, in order. Flow control bounds the number of delayed
    frames. A message that ``inner`` does not accept is refused, as it is without the wrapper.

    Its start raises an error while ``start_fails()``. ``delayed_types`` are the messages that count as frames.
    """

    def __init__(
        self,
        inner: Actor,
        lag: Callable[[], float],
        start_fails: Callable[[], bool],
        delayed_types: tuple[type, ...] = (Changes, WatchEnded),
    ) -> None:
        self._inner = inner
        self._delayed_types = delayed_types
        inner_type: type = type(inner)
        self._accepted = _find_accepted_types(inner_type)
        self._lag = lag
        self._start_fails = start_fails
        self._delayed_frames: deque[object] = deque()
        self._last_due = 0.0
        """When the newest delayed frame is due."""

    async def start(self) -> None:
        self._inner.context = self.context  # ``stop`` needs it after a failed start too.
        if self._start_fails():
            raise RuntimeError(f"{self.context.path} was told not to start")
        await self._inner.start()

    async def receive(self, message: object) -> Any:
        match message:
            case DeliverDelayed():
                return await self._inner.receive(self._delayed_frames.popleft())
            case _ if isinstance(message, self._delayed_types):
                seconds = self._lag()
                if seconds > 0.0 or self._delayed_frames:
                    self._delay_frame(message, seconds)
                    return None
            case _ if not isinstance(message, self._accepted):
                return await super().receive(message)
        return await self._inner.receive(message)

    async def stop(self, exit: Any) -> None:
        await self._inner.stop(exit)

    def _delay_frame(self, message: object, seconds: float) -> None:
        now = self.context.clock.monotonic()
        self._last_due = max(self._last_due, now + seconds)
        self._delayed_frames.append(message)
        self.context.send_after(self._last_due - now, DeliverDelayed())


def find_longest_lag(lags: Mapping[str, float], kind: str) -> float:
    """The longest of the lags whose pattern matches ``kind``; 0 if there is none."""
    return max((seconds for pattern, seconds in lags.items() if fnmatchcase(kind, pattern)), default=0.0)


@cache
def _find_accepted_types(actor_type: type) -> tuple[type, ...]:
    return find_accepted_types(actor_type, Actor) or (object,)
