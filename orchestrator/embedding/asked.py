"""What clients over HTTPS asked of a cluster, for tests of these clients."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Request
from orchestrator.embedding.standing import Call, is_for

MAX_ASKED = 10_000
"""Maximum number of requests in the log; the oldest are dropped."""


class Asked(msgspec.Struct, frozen=True):
    """One request. ``at`` is in seconds since the start, on the cluster's clock; ``code`` 0: it got no answer.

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


class AskedLog:
    """Keeps the newest requests."""

    def __init__(self) -> None:
        self._held: deque[tuple[Call, Asked]] = deque(maxlen=MAX_ASKED)

    def add(self, at: float, call: Call, code: int, request: Request | None) -> None:
        """Record a call. ``request`` is None if the call was not for a resource, or was refused before decoding."""
        one = request or call.requests[0]
        body = msgspec.msgpack.decode(request.body) if request is not None and request.body else None
        self._held.append((call, Asked(at, call.user, call.agent, str(one.verb), call.text(), code, body)))

    def find(self, who: str, verb: str, path: str) -> Iterator[Asked]:
        return (asked for call, asked in self._held if is_for(call, who, verb, path))
