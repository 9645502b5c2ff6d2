"""How long a client may take for each part of a request. The times are on the event loop's clock."""

import asyncio
from collections.abc import Callable

HEAD_SECONDS = 32.0
"""The time for the TLS handshake, and again for the request line and the headers, as in kube-apiserver."""
STALL_SECONDS = 60.0
"""How long a client may pause while it sends a request body or receives a response."""
IDLE_SECONDS = 120.0
"""How long a connection stays open between requests. Go clients close theirs first, after 90 s."""


class Deadline:
    """Calls ``on_expired`` when the time that was set last has passed.

    A connection moves its deadline several times for each request. Moving the deadline to a later time therefore
    creates no timer: the existing timer fires early and is then set again.
    """

    __slots__ = ("_expires_at", "_loop", "_on_expired", "_timer", "_timer_at")

    def __init__(self, on_expired: Callable[[], None]) -> None:
        self._on_expired = on_expired
        self._loop = asyncio.get_running_loop()
        self._expires_at: float | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0

    def set(self, seconds: float) -> None:
        self._expires_at = expires_at = self._loop.time() + seconds
        if self._timer is None or expires_at < self._timer_at:
            self._start_timer(expires_at)

    def suspend(self) -> None:
        """Let nothing expire until the next ``set``."""
        self._expires_at = None

    def cancel(self) -> None:
        """Like ``suspend``, but also release the timer, which refers to the connection."""
        self._expires_at = None
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def close(self) -> None:
        """Cancel for good, and drop the callback, so that its owner is freed without the garbage collector."""
        self.cancel()
        self._on_expired = _do_nothing

    def _start_timer(self, timer_at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._timer_at = self._loop.call_at(timer_at, self._check_expiry), timer_at

    def _check_expiry(self) -> None:
        self._timer = None
        if self._expires_at is None:
            return
        if self._expires_at > self._timer_at:
            self._start_timer(self._expires_at)
        else:
            self._expires_at = None
            self._on_expired()


def _do_nothing() -> None:
    pass
