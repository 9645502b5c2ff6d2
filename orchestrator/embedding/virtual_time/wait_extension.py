"""Extends a ``wait`` in real time, because its virtual timeout may expire before HTTPS clients can react."""

import asyncio
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from orchestrator.embedding.https_server import EmbeddedServer

REACTION_SECONDS = 5.0
"""Real time that a ``wait`` continues after its virtual timeout while a connected client makes no request."""
POLL_SECONDS = 0.05


class WaitExtension:
    """Decides how long one ``wait`` continues in real time: at most ``timeout`` seconds after it began."""

    def __init__(self, server: EmbeddedServer | None, timeout: float) -> None:
        self._server = server
        self._start_time = asyncio.get_running_loop().time()
        self._timeout = timeout
        self._last_request_time = self._start_time
        self._requests = server.requests if server else 0

    async def wait_for_clients(self) -> bool:
        """Wait briefly in real time while virtual time stands still. Returns whether a client may still react."""
        now = asyncio.get_running_loop().time()
        if self._server is None or not self._server.clients:
            return False
        if now > self._start_time + self._timeout or now > self._last_request_time + REACTION_SECONDS:
            return False
        self._server.rest(2 * POLL_SECONDS)
        await asyncio.tasks.sleep(POLL_SECONDS)
        return True

    def has_new_requests(self) -> bool:
        """Whether a client made a request since the last call. Its effects may need more virtual time."""
        assert self._server is not None, "only a served cluster has clients"
        previous_count, self._requests = self._requests, self._server.requests
        if self._requests == previous_count:
            return False
        self._last_request_time = asyncio.get_running_loop().time()
        return True
