"""The open watches and streams of HTTPS clients, which faults can break, silence or end."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.cluster.identities import build_node_identity
from orchestrator.embedding.injection.active_faults import ClientCall

SESSION_SUBRESOURCES = ("log", "exec", "attach", "portforward")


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
        abort_connection(self._request)
        self.serving.cancel()


def abort_connection(request: web.BaseRequest) -> None:
    """End the connection without a response."""
    if request.transport is not None:
        request.transport.abort()
