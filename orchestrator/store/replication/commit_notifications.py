"""Delays commit notifications to other members briefly, so that the next append carries them.

In a busy group this saves half of the messages and replies. Only an append without entries is delayed, and only if the
member is not waiting for its commit index. To the Raft core, a delayed or dropped append looks like a slow or lossy
network, which it tolerates.
"""

from collections.abc import Callable

from actors.clock import Clock
from orchestrator.store.raft.messages import AppendEntries
from orchestrator.store.replication.wire import ForwardReply, MemberMessage, ReadIndexReply

DELAY_SECONDS = 0.002
"""About how long a notification is delayed, and how much longer watchers at other members wait.

A client that sends one put after another does not wait that long: the append of its next put carries the notification.
"""


class CommitNotificationBuffer:
    """Forwards a member's messages to ``send``, which transmits them to the other members."""

    def __init__(self, send: Callable[[MemberMessage], None], clock: Clock) -> None:
        self._send = send
        self._clock = clock
        # The delayed append for each member, and since when there has been one.
        self._delayed: dict[int, tuple[AppendEntries, float]] = {}
        # For each member, the index of the last entry that it waits for. It is removed once the commit is announced.
        self._awaited: dict[int, int] = {}
        self._timer_armed = False

    def send(self, message: MemberMessage) -> None:
        match message:
            case AppendEntries(to=to, entries=[], commit=commit):
                if commit >= self._awaited.get(to, commit + 1):
                    self._send_append_now(message)
                else:
                    self._delay_append(message)
                return
            case AppendEntries():
                self._send_append_now(message)
                return
            case ForwardReply(to=to, index=index) if index:
                self._awaited[to] = max(index, self._awaited.get(to, 0))
                self._flush_member(to)
            case ReadIndexReply(to=to):
                self._flush_member(to)
            case _:
                pass
        self._send(message)

    def _send_append_now(self, append: AppendEntries) -> None:
        """Sends ``append`` now and drops any delayed append for the same member, because ``append`` supersedes it."""
        self._delayed.pop(append.to, None)
        if append.commit >= self._awaited.get(append.to, 0):
            self._awaited.pop(append.to, None)
        self._send(append)

    def _delay_append(self, append: AppendEntries) -> None:
        now = self._clock.monotonic()
        since = self._delayed[append.to][1] if append.to in self._delayed else now
        self._delayed[append.to] = append, since
        if not self._timer_armed:
            self._timer_armed = True
            self._clock.call_later(DELAY_SECONDS, self._on_timer)

    def _flush_member(self, to: int) -> None:
        delayed = self._delayed.get(to)
        if delayed is not None:
            self._send_append_now(delayed[0])

    def _on_timer(self) -> None:
        self._timer_armed = False
        now = self._clock.monotonic()
        for to, (_, since) in list(self._delayed.items()):
            if since + DELAY_SECONDS / 2 <= now:  # newer notifications are delayed until the next timer
                self._flush_member(to)
        if self._delayed:
            self._timer_armed = True
            self._clock.call_later(DELAY_SECONDS, self._on_timer)
