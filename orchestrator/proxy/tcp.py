"""The TCP forwarder of one portal (an address and port of a Service)."""

from __future__ import annotations

import asyncio
import socket
import struct
from collections.abc import Callable

from orchestrator.proxy.balancer import Balancer
from orchestrator.proxy.listening import place
from orchestrator.proxy.portals import Endpoint, Portal

MAX_CONNECTIONS = 4096
"""The most connections of one forwarder. Further ones are reset, so that clients fail fast and can retry elsewhere."""
BACKLOG = 1024
CONNECT_SECONDS = 5.0
"""Timeout for connecting to an endpoint, after which the next one is tried."""
MAX_ENDPOINTS_TRIED = 5
COPY_BYTES = 64 * 1024
"""Size of one read. The next read waits until the data is written, so no more than this is buffered."""
CLOSE_SECONDS = 1.0


class TcpPortal:
    """``close`` stops accepting; open connections continue until one of their ends closes them."""

    def __init__(self, balancer: Balancer, now: Callable[[], float]) -> None:
        self.balancer = balancer
        self.accepted = 0
        self.refused = 0
        self._now = now
        self._server: asyncio.Server | None = None
        self._connections: set[asyncio.Task[None]] = set()

    @property
    def connections(self) -> int:
        return len(self._connections)

    async def open(self, own: socket.socket | None = None) -> None:
        """Start listening. ``own``, if given, is a socket that is already bound to the portal's address and port.

        Raises ``OSError`` if the address is not local or is in use.
        """
        front = self.balancer.portal.front
        at = place(front.address, front.port) if own is None else {"sock": own}
        self._server = await asyncio.start_server(self._accept, **at, backlog=BACKLOG, limit=COPY_BYTES)

    def update(self, portal: Portal) -> None:
        self.balancer.portal = portal

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
            self._server = None

    async def abort(self) -> None:
        """Stop accepting and end open connections."""
        self.close()
        for connection in self._connections:
            connection.cancel()
        if self._connections:
            await asyncio.wait(self._connections, timeout=CLOSE_SECONDS)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= MAX_CONNECTIONS:
            self.refused += 1
            reset(writer)
            return
        self.accepted += 1
        task = asyncio.get_running_loop().create_task(self._serve(reader, writer), name="proxy-connection")
        self._connections.add(task)
        task.add_done_callback(self._connections.discard)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            upstream = await self._connect(_address(writer))
            if upstream is None:
                self.refused += 1
                reset(writer)
                return
            try:
                await copy_both(reader, writer, *upstream)
            finally:
                upstream[1].close()
        finally:
            writer.close()

    async def _connect(self, client: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        """Connect to the first endpoint that accepts; one that refuses is probably being removed from the Service."""
        tried: set[Endpoint] = set()
        while len(tried) < MAX_ENDPOINTS_TRIED:
            endpoint = self.balancer.pick(client, self._now(), tried)
            if endpoint is None:
                return None
            tried.add(endpoint)
            try:
                async with asyncio.timeout(CONNECT_SECONDS):
                    return await asyncio.open_connection(endpoint.address, endpoint.port, limit=COPY_BYTES)
            except (OSError, TimeoutError):
                continue
        return None


async def copy_both(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    upstream_reader: asyncio.StreamReader,
    upstream_writer: asyncio.StreamWriter,
) -> None:
    """Copy until both directions have ended. An error in one direction ends the other."""
    loop = asyncio.get_running_loop()
    both = {
        loop.create_task(_copy(reader, upstream_writer), name="proxy-up"),
        loop.create_task(_copy(upstream_reader, writer), name="proxy-down"),
    }
    try:
        await asyncio.wait(both, return_when=asyncio.FIRST_EXCEPTION)
    finally:
        for task in both:
            task.cancel()
        await asyncio.gather(*both, return_exceptions=True)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy one direction, then close only that direction (half-close): the other side may still send.

    TLS has no half-close, so that its connection ends.
    """
    while data := await reader.read(COPY_BYTES):
        writer.write(data)
        await writer.drain()
    if writer.can_write_eof():
        writer.write_eof()
    else:
        writer.close()


def reset(writer: asyncio.StreamWriter) -> None:
    """Close with RST, so that the client sees a refused connection and not an empty response."""
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    writer.transport.abort()


def _address(writer: asyncio.StreamWriter) -> str:
    peer = writer.get_extra_info("peername")
    return str(peer[0]) if peer else ""
