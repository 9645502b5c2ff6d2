"""Keep-alive timers, which exist only to detect failures: heartbeats, their checks, and the progress of watches.

In a simulated cluster nothing fails unless a fault is injected, so ``embedding.virtual_time.idle`` pauses these timers
while the cluster is healthy. In every other cluster they always run.
"""

import math
from collections.abc import Callable
from weakref import WeakKeyDictionary

from actors import Context, System, Tell, Timer


class KeepAlives:
    """Whether the keep-alive timers of one actor system are paused. A timer stops at its first tick during a pause."""

    __slots__ = ("_stopped_timers", "is_paused", "live_nodes", "resumed_at")

    def __init__(self) -> None:
        self.is_paused = False
        self.live_nodes: frozenset[str] = frozenset()
        """The nodes that count as alive during the pause, although they send no heartbeats."""
        self.resumed_at = -math.inf
        """The monotonic time at which the last pause ended. Silence before this time means nothing."""
        self._stopped_timers: dict[Callable[[], None], None] = {}

    def pause(self, live_nodes: frozenset[str]) -> None:
        self.is_paused, self.live_nodes = True, live_nodes

    def resume(self, now: float) -> None:
        if self.is_paused:
            restarts, self._stopped_timers = self._stopped_timers, {}
            self.is_paused, self.resumed_at = False, now
            for restart in restarts:
                restart()
            self.live_nodes = frozenset()

    def call_on_resume(self, restart: Callable[[], None]) -> None:
        """Call ``restart`` once when the pause ends. ``live_nodes`` still has its value during the call."""
        self._stopped_timers[restart] = None

    def forget(self, restart: Callable[[], None]) -> None:
        self._stopped_timers.pop(restart, None)


_KEEP_ALIVES: WeakKeyDictionary[System, KeepAlives] = WeakKeyDictionary()


def get_keep_alives(system: System) -> KeepAlives:
    return _KEEP_ALIVES.get(system) or _KEEP_ALIVES.setdefault(system, KeepAlives())


class KeepAliveTimer:
    """A periodic timer of an actor. The actor calls ``stop_if_paused`` after each tick, and ``close`` when it stops."""

    __slots__ = ("_context", "_keep_alives", "_message", "_seconds", "_timer")

    def __init__(self, context: Context, seconds: float, message: Tell) -> None:
        self._context = context
        self._seconds = seconds
        self._message = message
        self._keep_alives = get_keep_alives(context.system)
        self._timer: Timer | None = context.send_every(seconds, message)

    def stop_if_paused(self) -> None:
        if self._keep_alives.is_paused and self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._keep_alives.call_on_resume(self.restart)

    def close(self) -> None:
        self._keep_alives.forget(self.restart)

    def restart(self) -> None:
        """Start the timer again if it has stopped, with an immediate tick."""
        if self._timer is None:
            self._timer = self._context.send_every(self._seconds, self._message, first=0.0)
