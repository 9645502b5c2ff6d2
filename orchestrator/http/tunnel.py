"""Connections that have switched from HTTP to another protocol, such as WebSocket or SPDY: bytes flow both ways."""

import asyncio
from typing import Any

from actors.patterns.tasks import RequestTasks

BUFFER_BYTES = 64 * 1024
"""Size of a read, and of the data buffered per direction before reading pauses."""


class HijackedConnection(asyncio.StreamReaderProtocol):
    """Reads and writes a connection in place of aiohttp's protocol, until ``restore_and_close``."""

    def __init__(self, transport: asyncio.Transport, before: Any) -> None:
        loop = asyncio.get_running_loop()
        self.reader = asyncio.StreamReader(BUFFER_BYTES, loop)
        super().__init__(self.reader, loop=loop)
        self._original_protocol = before
        self._hijacked_transport = transport
        self._is_lost = False
        transport.set_protocol(self)
        self.connection_made(transport)
        self.writer = asyncio.StreamWriter(transport, self, self.reader, loop)

    def connection_lost(self, exc: Exception | None) -> None:
        self._is_lost = True
        super().connection_lost(exc)

    def pause_writing(self) -> None:
        super().pause_writing()
        self._original_protocol.pause_writing()  # The server limits the memory of blocked connections.

    def resume_writing(self) -> None:
        super().resume_writing()
        self._original_protocol.resume_writing()

    def restore_and_close(self) -> None:
        """Close the connection. aiohttp's protocol is notified, because it releases what belongs to the connection."""
        self._hijacked_transport.set_protocol(self._original_protocol)
        self._hijacked_transport.close()
        if self._is_lost:
            self._original_protocol.connection_lost(None)


class EarlyDataCollector:
    """Receives what aiohttp has read after the end of the headers. It has the interface of aiohttp's parsers."""

    def __init__(self) -> None:
        self.data = bytearray()

    def feed_data(self, data: bytes) -> tuple[bool, bytes]:
        self.data += data
        return False, b""

    def feed_eof(self) -> None:
        """Does nothing, but aiohttp's parser interface requires it. ``HijackedConnection`` detects the end of the
        connection."""


async def splice_connections(client: Any, backend: Any) -> None:
    """Copy bytes between two connections until one side closes. Takes aiohttp's protocols of both and closes them."""
    from_client, from_backend = EarlyDataCollector(), EarlyDataCollector()
    client.set_parser(from_client)
    backend.set_parser(from_backend, None)
    if client.transport is None or backend.transport is None:
        return
    client_side, backend_side = (
        HijackedConnection(client.transport, client),
        HijackedConnection(backend.transport, backend),
    )
    client_side.writer.write(bytes(from_backend.data))
    backend_side.writer.write(bytes(from_client.data))
    try:
        async with RequestTasks(OSError) as copies:
            copies.start(_copy_stream(client_side.reader, backend_side.writer), "proxy input")
            copies.start(_copy_stream(backend_side.reader, client_side.writer), "proxy output")
            await copies.wait_for_first()
    finally:
        backend_side.restore_and_close()
        client_side.restore_and_close()


async def _copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(BUFFER_BYTES):
        writer.write(data)
        await writer.drain()
