"""Tells a client that reads slowly from a client that has stopped reading.

A blocked write cannot tell them apart. The kernel buffers megabytes, and accepts more only when a third has been sent,
which takes a slow link many seconds. Progress is therefore observed in the queues behind the write.
"""

import asyncio
import math
import sys
from collections.abc import Callable

from orchestrator.http.limits.timeouts import STALL_SECONDS

OBSERVATION_SECONDS = 5.0
"""How often a ``StallTimer`` looks for progress."""
SIOCOUTQ = 0x5411
SIOCOUTQNSD = 0x894B
"""The ioctls of Linux for the bytes of a TCP socket that are not acknowledged, and that are not even sent."""

FindProgress = Callable[[], float]
"""Returns the time of a client's last progress on the event loop's clock, or minus infinity."""


def count_kernel_bytes(transport: asyncio.BaseTransport, request: int) -> int:
    """The result of the ioctl ``request`` for the socket of ``transport``; 0 where the system does not tell."""
    if sys.platform != "linux" or transport.is_closing():
        return 0
    try:
        import fcntl

        count = fcntl.ioctl(transport.get_extra_info("socket").fileno(), request, bytes(4))
    except ImportError, OSError:
        return 0
    return int.from_bytes(count, sys.byteorder)


def count_unsent_bytes(transport: asyncio.Transport) -> int:
    return transport.get_write_buffer_size() + count_kernel_bytes(transport, SIOCOUTQNSD)


class ReadProgress:
    """When a position in the data for a client last rose.

    A rise between two observations gets the time of the earlier observation. What a client read before anybody looked
    therefore never counts as recent.
    """

    __slots__ = ("_observed_at", "_position", "moved_at")

    def __init__(self) -> None:
        self.moved_at = self._observed_at = self._position = -math.inf

    def observe(self, position: int) -> float:
        """Returns ``moved_at``."""
        if position > self._position:
            self._position, self.moved_at = position, max(self.moved_at, self._observed_at)
        self._observed_at = asyncio.get_running_loop().time()
        return self.moved_at

    def mark_moved(self) -> None:
        """Let the next observation count as a rise, whatever its position."""
        self._position = -math.inf


class StallTimer:
    """Calls ``on_stalled`` once a client has made no progress for ``STALL_SECONDS``, unless it is cancelled."""

    __slots__ = ("_find_progress", "_on_stalled", "_started_at", "_timer")

    def __init__(self, find_progress: FindProgress, on_stalled: Callable[[], None]) -> None:
        loop = asyncio.get_running_loop()
        self._find_progress = find_progress
        self._on_stalled = on_stalled
        self._started_at = loop.time()
        self._timer: asyncio.TimerHandle | None = loop.call_later(OBSERVATION_SECONDS, self._check_progress)

    def cancel(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _check_progress(self) -> None:
        loop, self._timer = asyncio.get_running_loop(), None
        remaining = max(self._started_at, self._find_progress()) + STALL_SECONDS - loop.time()
        if remaining > 0:
            self._timer = loop.call_later(min(remaining, OBSERVATION_SECONDS), self._check_progress)
        else:
            self._on_stalled()
