"""A server for HTTP/1.1 by aiohttp and for HTTP/2, on the same port."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Collection
from typing import TYPE_CHECKING, Any, cast

from aiohttp import web

from orchestrator.forwarding.http import Handle, ignoring_departures

if TYPE_CHECKING:
    from orchestrator.forwarding.http2.server import ServerConnection

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
"""The first bytes of a connection that speaks HTTP/2 without TLS (RFC 9113, section 3.4)."""
PROTOCOLS = ["h2", "http/1.1"]
"""The ALPN protocol names, for ``SSLContext.set_alpn_protocols``."""


class Server(web.Server):
    """Calls ``handle`` with each request, whatever protocol it came by."""

    def __init__(self, handle: Handle) -> None:
        super().__init__(ignoring_departures(handle), access_log=None, handler_cancellation=True)
        self._handle = handle
        self._silent: set[Door] = set()
        """Connections that have sent nothing yet."""
        self._http2: set[ServerConnection] = set()

    def __call__(self) -> Any:
        return Door(self, self._silent)

    def protocol(self, *, http2: bool) -> asyncio.Protocol:
        if not http2:
            return super().__call__()
        from orchestrator.forwarding.http2.server import ServerConnection  # most clients speak HTTP/1.1

        return ServerConnection(self._handle, self._http2)

    def renew(self, contexts: Collection[ssl.SSLContext]) -> None:
        """Ask HTTP/2 clients to reconnect if the TLS context of their connection is no longer in ``contexts``."""
        for one in self._http2:
            held = one.transport.get_extra_info("ssl_object")
            if held is not None and held.context not in contexts:
                one.leave()

    def pre_shutdown(self) -> None:
        super().pre_shutdown()
        for door in self._silent:
            door.transport.close()
        for one in self._http2:
            one.leave()

    async def shutdown(self, timeout: float | None = None) -> None:
        await asyncio.gather(super().shutdown(timeout), *(one.finish(timeout or 0) for one in self._http2))


class Door(asyncio.Protocol):
    """Detects whether a new connection speaks HTTP/1.1 or HTTP/2, and hands it to the matching asyncio protocol."""

    def __init__(self, server: Server, silent: set[Door]) -> None:
        self._server = server
        self._silent = silent
        self._early = b""
        self.transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        secured = self.transport.get_extra_info("ssl_object")
        if secured is None:
            self._silent.add(self)
        else:
            self._enter(http2=secured.selected_alpn_protocol() == "h2")

    def data_received(self, data: bytes) -> None:
        self._early += data
        if len(self._early) >= len(PREFACE) or not PREFACE.startswith(self._early):
            self._silent.discard(self)
            self._enter(http2=self._early.startswith(PREFACE)).data_received(self._early)

    def connection_lost(self, exc: Exception | None) -> None:
        self._silent.discard(self)

    def _enter(self, *, http2: bool) -> asyncio.Protocol:
        protocol = self._server.protocol(http2=http2)
        self.transport.set_protocol(protocol)
        protocol.connection_made(self.transport)
        return protocol
