"""Connections that have switched from HTTP to another protocol, such as WebSocket or SPDY: bytes flow both ways."""

from __future__ import annotations

import asyncio
from typing import Any

BUFFER_BYTES = 64 * 1024
"""Size of a read, and of the data buffered per direction before reading pauses."""


class Taken(asyncio.StreamReaderProtocol):
    """Reads and writes a connection in place of aiohttp's protocol, until ``give_back``."""

    def __init__(self, transport: asyncio.Transport, before: Any) -> None:
        loop = asyncio.get_running_loop()
        self.reader = asyncio.StreamReader(BUFFER_BYTES, loop)
        super().__init__(self.reader, loop=loop)
        self._before = before
        self._taken = transport
        self._is_lost = False
        transport.set_protocol(self)
        self.connection_made(transport)
        self.writer = asyncio.StreamWriter(transport, self, self.reader, loop)

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_lost = True
        super().connection_lost(exc)

    def give_back(self) -> None:
        """Close the connection. aiohttp's protocol is notified, because it releases what belongs to the connection."""
        self._taken.set_protocol(self._before)
        self._taken.close()
        if self._is_lost:
            self._before.connection_lost(None)


class Early:
    """Receives what aiohttp has read after the end of the headers. It has the interface of aiohttp's parsers."""

    def __init__(self) -> None:
        self.data = bytearray()

    def feed_data(self, data: bytes) -> tuple[bool, bytes]:
        self.data += data
        return False, b""

    def feed_eof(self) -> None:
        """Does nothing, but aiohttp's parser interface requires it. ``Taken`` detects the end of the connection."""


async def join(client: Any, backend: Any) -> None:
    """Copy bytes between two connections until one side closes. Takes aiohttp's protocols of both and closes them."""
    from_client, from_backend = Early(), Early()
    client.set_parser(from_client)
    backend.set_parser(from_backend, None)
    if client.transport is None or backend.transport is None:
        return
    near, far = Taken(client.transport, client), Taken(backend.transport, backend)
    near.writer.write(bytes(from_backend.data))
    far.writer.write(bytes(from_client.data))
    copies = [
        asyncio.create_task(_copy(near.reader, far.writer), name="proxy input"),
        asyncio.create_task(_copy(far.reader, near.writer), name="proxy output"),
    ]
    try:
        await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for copy in copies:
            copy.cancel()
        await asyncio.gather(*copies, return_exceptions=True)
        far.give_back()
        near.give_back()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(BUFFER_BYTES):
        writer.write(data)
        await writer.drain()
