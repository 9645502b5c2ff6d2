"""A client's connection that has switched from HTTP to SPDY."""

from collections.abc import AsyncIterator
from typing import Any, Self, cast

from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.http.headers import get_upgrade_protocol
from orchestrator.http.tunnel import BUFFER_BYTES, EarlyDataCollector, HijackedConnection

SPDY = "SPDY/3.1"
UPGRADE_REQUIRED = "Upgrade request required: this server speaks WebSocket and SPDY/3.1"
VERSIONS = "X-Stream-Protocol-Version"
"""The header in which the client lists the protocols above SPDY, and the server names the one it has chosen."""


def is_spdy(request: web.BaseRequest) -> bool:
    return get_upgrade_protocol(request.headers).upper() == SPDY


def negotiate_protocol(request: web.BaseRequest, supported: tuple[str, ...]) -> str:
    """The first of the client's protocols that is ``supported``; a client that names none speaks the last one.

    Raises Forbidden if there is none, as upstream.
    """
    offered = [name.strip() for line in request.headers.getall(VERSIONS, []) for name in line.split(",")]
    if not offered:
        return supported[-1]
    for name in offered:
        if name in supported:
            return name
    raise errors.status(403, "Forbidden", f"unable to upgrade: unable to negotiate protocol: client supports {offered}")


class UpgradedConnection:
    """The upgraded connection. It provides the WebSocket methods that are used to send frames."""

    def __init__(self, response: web.StreamResponse, taken: HijackedConnection, early: bytes) -> None:
        self.response = response
        self._taken = taken
        self._early = early

    @classmethod
    async def accept(cls, request: web.BaseRequest, protocol: str) -> Self:
        """Respond to the request and take over its connection. Raises ConnectionError if the client has gone."""
        headers = {"Connection": "Upgrade", "Upgrade": SPDY, VERSIONS: protocol}
        response = web.StreamResponse(status=101, reason="Switching Protocols", headers=headers)
        response.force_close()
        await response.prepare(request)
        early, protocol_of_http = EarlyDataCollector(), cast(Any, request.protocol)
        protocol_of_http.set_parser(early)  # ``early`` receives the bytes that aiohttp has already read
        if request.transport is None:
            raise ConnectionResetError("the client has closed the connection")
        return cls(response, HijackedConnection(request.transport, protocol_of_http), bytes(early.data))

    @property
    def closed(self) -> bool:
        return self._taken.writer.is_closing()

    async def iter_received(self) -> AsyncIterator[bytes]:
        """The bytes of the client until it closes the connection."""
        if self._early:
            yield self._early
        while data := await self._taken.reader.read(BUFFER_BYTES):
            yield data

    async def send_bytes(self, data: bytes) -> None:
        """Send bytes to the client. Raises ConnectionError if the client has gone."""
        self._taken.writer.write(data)
        await self._taken.writer.drain()

    async def close(self) -> None:
        """Close the connection once everything is sent."""
        self._taken.restore_and_close()
