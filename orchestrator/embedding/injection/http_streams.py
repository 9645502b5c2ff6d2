"""The open watches and streams of HTTPS clients, which faults can break, silence or end."""

import asyncio
from collections.abc import Callable

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.client.protocol import Verb
from orchestrator.cluster.identities import build_node_identity
from orchestrator.embedding.injection.active_faults import ClientCall
from orchestrator.http.http2.errors import REFUSED_STREAM
from orchestrator.http.server import get_http2_stream

SESSION_SUBRESOURCES = ("log", "exec", "attach", "portforward")
TORN_RESPONSE = b"HTTP/1.1"
"""What a client gets in an outage before its connection breaks. The port cannot refuse connections, because it takes
``heal`` too; and if a connection breaks before the first byte, client-go hides the outage by ten seconds of retries."""


class HttpStream:
    """A request whose handler writes the response itself. ``is_cut`` tells whether the link of a user is cut."""

    serving: asyncio.Task[web.StreamResponse]
    """The task of the handler."""

    def __init__(self, call: ClientCall, request: web.BaseRequest, is_cut: Callable[[str], bool]) -> None:
        self.call = call
        self.target = call.requests[0].target
        self._request = request
        self._is_cut = is_cut
        self.is_silent = False
        self.hang_up: Callable[[], None] | None = None
        self.node_user = ""
        """The user of the node at the other end."""

    @property
    def is_flowing(self) -> bool:
        """Whether the response has begun and goes on. Clients silently repeat a request that breaks before that."""
        return self._request.writer.output_size > 0 and not self.is_silent

    def connect_node(self, name: str) -> None:
        self.node_user = build_node_identity(name).user
        if self._is_cut(self.node_user):
            raise errors.status(500, "", f"error dialing backend: dial tcp {name}:10250: connect: no route to host")

    def silence(self) -> None:
        self.is_silent = True
        if self.target.subresource not in SESSION_SUBRESOURCES:  # A cancelled session would close its WebSocket.
            self.serving.cancel()

    def end(self) -> None:
        self.is_silent = True
        stream = get_http2_stream(self._request)
        if stream is not None and self.call.requests[0].verb == Verb.WATCH and self._request.writer.output_size:
            stream.truncate()  # client-go resumes the watch, as after a broken connection. A reset would make it list.
        else:
            drop_request(self._request)
        self.serving.cancel()


def drop_request(request: web.BaseRequest, *, is_outage: bool = False) -> None:
    """Break the request's HTTP/1.1 connection or HTTP/2 stream. client-go repeats a GET, except in an outage."""
    if (stream := get_http2_stream(request)) is not None:
        if request.method == "GET" and not is_outage and not stream.has_responded:
            stream.abort(REFUSED_STREAM)
        else:
            stream.abort()
    elif request.transport is not None:
        if is_outage:
            request.transport.write(TORN_RESPONSE)
        request.transport.abort()
