"""Keeps the lease while a handler goes through a long ``LargeDict`` without a pause, and so holds the event loop.

Only the library's own work on entries has this effect. A handler that hangs still loses the lease.
"""

import asyncio
import math
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from actors._core.runtime import Runtime

HELD_SHARE = 1 / 8
"""The part of a lease for which the loop is held before a thread renews it, and between two such renewals."""


class HeldLoop:
    """Runs ``renew`` in an event loop of its own while the system's loop is held by work that makes progress."""

    def __init__(self, system: Runtime, lease_seconds: float, renew: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._system = system
        self._seconds = lease_seconds * HELD_SHARE
        self._renew = renew
        self._due_at = math.inf  # finite until the loop has its next turn
        self._thread: threading.Thread | None = None

    def note_progress(self) -> None:
        now = self._system.clock.monotonic()
        if self._due_at == math.inf:
            self._due_at = now + self._seconds
            if not self._system.loop.is_closed():  # The application may have kept a mapping.
                self._system.loop.call_soon_threadsafe(self._note_turn)
        elif now > self._due_at and not (self._thread and self._thread.is_alive()):
            self._due_at = now + self._seconds
            self._thread = threading.Thread(target=lambda: asyncio.run(self._renew()), name="actors lease", daemon=True)
            self._thread.start()

    def _note_turn(self) -> None:
        self._due_at = math.inf
