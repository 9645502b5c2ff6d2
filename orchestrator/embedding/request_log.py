"""A log of the requests that HTTPS clients sent to a cluster, for tests of these clients."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Request
from orchestrator.embedding.injection.active_faults import ClientCall, matches_call

MAX_LOGGED_REQUESTS = 10_000
"""Maximum number of requests in the log; the oldest are dropped."""


class LoggedRequest(msgspec.Struct, frozen=True):
    """One request. ``at`` is in seconds since the start, on the cluster's clock; ``code`` 0: it got no response.

    ``body`` is the object or patch that was sent; None for reads and for paths that are no resources.
    """

    at: float
    user: str
    agent: str
    verb: str
    path: str
    code: int
    body: Object | list[Object] | None = None

    def line(self) -> str:
        return f"{self.at:8.3f} s  {self.code or 'lost'}  {self.verb} {self.path}  by {self.agent or self.user}"


class RequestLog:
    """Keeps the newest requests."""

    def __init__(self) -> None:
        self._entries: deque[tuple[ClientCall, LoggedRequest]] = deque(maxlen=MAX_LOGGED_REQUESTS)

    def add(self, at: float, call: ClientCall, code: int, request: Request | None) -> None:
        """Record a call. ``request`` is None if the call was not for a resource, or was refused before decoding."""
        api_request = request or call.requests[0]
        body = msgspec.msgpack.decode(request.body) if request is not None and request.body else None
        self._entries.append(
            (call, LoggedRequest(at, call.user, call.agent, str(api_request.verb), call.text(), code, body))
        )

    def find(self, who: str, verb: str, path: str) -> Iterator[LoggedRequest]:
        return (logged for call, logged in self._entries if matches_call(call, who, verb, path))
