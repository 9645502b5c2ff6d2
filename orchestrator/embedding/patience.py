"""Extends a ``wait`` in real time, because its virtual timeout may expire before HTTPS clients can react."""

from __future__ import annotations

import asyncio
import time

from orchestrator.embedding.served_door import ServedDoor

REACTION_SECONDS = 5.0
"""Real time that a ``wait`` continues after its virtual timeout while a connected client makes no request."""
LOOK_SECONDS = 0.05


class Patience:
    """Decides how long one ``wait`` continues in real time: at most ``timeout`` seconds after it began."""

    def __init__(self, door: ServedDoor | None, timeout: float) -> None:
        self._door = door
        self._began = time.monotonic()
        self._timeout = timeout
        self._heard = self._began
        self._requests = door.requests if door else 0

    async def lasts(self) -> bool:
        """Wait briefly in real time while virtual time stands still. Returns whether a client may still react."""
        now = time.monotonic()
        if self._door is None or not self._door.clients:
            return False
        if now > self._began + self._timeout or now > self._heard + REACTION_SECONDS:
            return False
        self._door.rest(2 * LOOK_SECONDS)
        await asyncio.sleep(LOOK_SECONDS)
        return True

    def renewed(self) -> bool:
        """Whether a client made a request since the last call. Its effects may need more virtual time."""
        assert self._door is not None, "only a served cluster has clients"
        before, self._requests = self._requests, self._door.requests
        if self._requests == before:
            return False
        self._heard = time.monotonic()
        return True
