"""A log of the requests that HTTPS clients and the program's controllers sent to a cluster, for their tests."""

from collections import deque
from collections.abc import Iterator

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.protocol import Request
from orchestrator.embedding.injection.active_faults import ClientCall, matches_call

MAX_LOGGED_REQUESTS = 10_000
"""Maximum number of requests in the log; the oldest are dropped."""
LARGE_BODY_BYTES = 16 << 10
MAX_LARGE_BYTES = 32 << 20
"""The limit for all bodies above ``LARGE_BODY_BYTES``. The oldest of their requests stay in the log without a body."""


class LoggedRequest(msgspec.Struct, frozen=True):
    """One request. ``at`` is in seconds since the start, on the cluster's clock; ``code`` 0: it got no response.

    ``body`` is the object or patch that was sent; None for reads and for paths that are no resources. Of the bodies
    above 16 KiB, only the newest 32 MiB are kept, and older bodies are None too.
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


class _Entry(msgspec.Struct):
    call: ClientCall
    logged: LoggedRequest


class RequestLog:
    """Keeps the newest requests."""

    def __init__(self) -> None:
        self._entries: deque[_Entry] = deque(maxlen=MAX_LOGGED_REQUESTS)
        self._large_entries: deque[tuple[_Entry, int]] = deque()
        self._large_bytes = 0

    def add(self, at: float, call: ClientCall, code: int, request: Request | None) -> None:
        """Record a call. ``request`` is None if the call was not for a resource, or was refused before decoding."""
        api_request = request or call.requests[0]
        body = msgspec.msgpack.decode(request.body) if request is not None and request.body else None
        logged = LoggedRequest(at, call.user, call.agent, str(api_request.verb), call.text(), code, body)
        without_bodies = [msgspec.structs.replace(sent, body=b"") for sent in call.requests]
        self._entries.append(_Entry(call._replace(requests=without_bodies), logged))
        if (size := len(api_request.body)) > LARGE_BODY_BYTES:
            self._large_entries.append((self._entries[-1], size))
            self._large_bytes += size
        while self._large_bytes > MAX_LARGE_BYTES:
            oldest, size = self._large_entries.popleft()
            oldest.logged = msgspec.structs.replace(oldest.logged, body=None)
            self._large_bytes -= size

    def find(self, who: str, verb: str, path: str) -> Iterator[LoggedRequest]:
        return (entry.logged for entry in self._entries if matches_call(entry.call, who, verb, path))
