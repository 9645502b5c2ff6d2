"""Delays commit notifications to other members briefly, so that the next append carries them.

In a busy group this saves half of the messages and replies. Only an append without entries is delayed, and only if the
member is not waiting for its commit index. To the Raft core, a delayed or dropped append looks like a slow or lossy
network, which it tolerates.
"""

from __future__ import annotations

from collections.abc import Callable

from actors.clock import Clock
from orchestrator.raft.messages import Append
from orchestrator.store.wire import Confirmed, Placed, Wire

HOLD_SECONDS = 0.002
"""About how long a notification is held, and how much longer watchers at other members wait.

A client that sends one put after another does not wait that long: the append of its next put carries the notification.
"""


class Notices:
    """Forwards a member's messages to ``send``, which transmits them to the other members."""

    def __init__(self, send: Callable[[Wire], None], clock: Clock) -> None:
        self._send = send
        self._clock = clock
        # The delayed append for each member, and since when there has been one.
        self._held: dict[int, tuple[Append, float]] = {}
        # For each member, the index of the last entry that it waits for. It is removed once the commit is announced.
        self._awaited: dict[int, int] = {}
        self._armed = False

    def send(self, message: Wire) -> None:
        match message:
            case Append(to=to, entries=[], commit=commit):
                if commit >= self._awaited.get(to, commit + 1):
                    self._tell(message)
                else:
                    self._hold(message)
                return
            case Append():
                self._tell(message)
                return
            case Placed(to=to, index=index) if index:
                self._awaited[to] = max(index, self._awaited.get(to, 0))
                self._release(to)
            case Confirmed(to=to):
                self._release(to)
            case _:
                pass
        self._send(message)

    def _tell(self, append: Append) -> None:
        """Sends ``append`` now and drops any delayed append for the same member, because ``append`` supersedes it."""
        self._held.pop(append.to, None)
        if append.commit >= self._awaited.get(append.to, 0):
            self._awaited.pop(append.to, None)
        self._send(append)

    def _hold(self, append: Append) -> None:
        now = self._clock.monotonic()
        since = self._held[append.to][1] if append.to in self._held else now
        self._held[append.to] = append, since
        if not self._armed:
            self._armed = True
            self._clock.call_later(HOLD_SECONDS, self._ring)

    def _release(self, to: int) -> None:
        held = self._held.get(to)
        if held is not None:
            self._tell(held[0])

    def _ring(self) -> None:
        self._armed = False
        now = self._clock.monotonic()
        for to, (_, since) in list(self._held.items()):
            if since + HOLD_SECONDS / 2 <= now:  # younger notices are held until the next timer
                self._release(to)
        if self._held:
            self._armed = True
            self._clock.call_later(HOLD_SECONDS, self._ring)
