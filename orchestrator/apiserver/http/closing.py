"""Ends the connections of a server that stops."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress

from aiohttp import web


class StoppableWebServer(web.Server):
    """A server that can refuse connections which it accepted before its stop, but whose TLS handshake ends later."""

    stopping = False

    def connection_made(self, handler: web.RequestHandler, transport: asyncio.Transport) -> None:
        super().connection_made(handler, transport)
        if self.stopping:
            transport.abort()


def stop_accepting(server: web.Server | None) -> list[asyncio.Transport]:
    """Make a ``StoppableWebServer`` abort further connections. Returns the transports of those that are open.

    Call it before the server stops, because aiohttp then forgets them.
    """
    if isinstance(server, StoppableWebServer):
        server.stopping = True
    connections = server.connections if server is not None else ()
    return [handler.transport for handler in connections if handler.transport is not None]


def abort_idle_connections(transports: Iterable[asyncio.Transport]) -> None:
    """Abort connections with an empty write buffer, because asyncio waits 30 s for a silent client to close TLS."""
    for transport in transports:
        with suppress(AttributeError):  # asyncio's TLS transport has no connection left once it was closed twice
            if not transport.get_write_buffer_size():
                transport.abort()
