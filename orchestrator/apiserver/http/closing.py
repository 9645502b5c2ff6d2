"""Ends the connections of a server that stops."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress

from aiohttp import web


def transports_of(server: web.Server | None) -> list[asyncio.Transport]:
    """The transports of the open connections. Call it before the server stops, because aiohttp then forgets them."""
    connections = server.connections if server is not None else ()
    return [handler.transport for handler in connections if handler.transport is not None]


def abort_silent(transports: Iterable[asyncio.Transport]) -> None:
    """Abort connections with an empty write buffer, because asyncio waits 30 s for a silent client to close TLS."""
    for transport in transports:
        with suppress(AttributeError):  # asyncio's TLS transport has no connection left once it was closed twice
            if not transport.get_write_buffer_size():
                transport.abort()
