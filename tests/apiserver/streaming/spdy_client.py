"""A SPDY client for the streaming subresources."""

import asyncio
import zlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from orchestrator.http.spdy import DICTIONARY, DataReceived, SpdyConnection
from tests.apiserver.streaming.harness import LOOPBACK, PODS, PodProxyHarness
from tests.http.spdy_frames import syn_stream

V4 = "v4.channel.k8s.io"


class SpdyClient:
    """Opens a stream for each name, with odd numbers, and collects what arrives."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._spdy, self._deflate = SpdyConnection(), zlib.compressobj(zdict=DICTIONARY)
        self._numbers: dict[str, int] = {}

    def open(self, name: str, **headers: str) -> None:
        number = self._numbers[name] = 2 * len(self._numbers) + 1
        self._writer.write(syn_stream(number, {"streamType": name, **headers}, self._deflate))

    def send(self, name: str, data: bytes, *, last: bool = False) -> None:
        self._writer.write(self._spdy.data_frame(self._numbers[name], data, last=last))

    async def until_ended(self, *names: str) -> dict[str, bytes]:
        """The data of all streams, once these have ended."""
        data_by_stream = dict.fromkeys(self._numbers, b"")
        names_by_number = {number: name for name, number in self._numbers.items()}
        remaining = set(names)
        async with asyncio.timeout(5):
            while remaining:
                data = await self._reader.read(65536)
                assert data, f"closed before the end of {remaining}"
                for event in self._spdy.receive(data):
                    if isinstance(event, DataReceived):
                        data_by_stream[names_by_number[event.stream]] += event.data
                        remaining -= {names_by_number[event.stream]} if event.ended else set()
        return data_by_stream


@asynccontextmanager
async def open_spdy_connection(
    harness: PodProxyHarness, path: str, protocols: str = V4
) -> AsyncIterator[tuple[str, SpdyClient]]:
    """Upgrade a connection to SPDY, and yield the head of the response and a client on the connection."""
    base = harness.session._base_url
    assert base is not None
    reader, writer = await asyncio.open_connection(LOOPBACK, base.port)
    offered = f"X-Stream-Protocol-Version: {protocols}\r\n" if protocols else ""
    head = f"POST {PODS}/web/{path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n{offered}\r\n"
    writer.write(head.encode())
    yield (await reader.readuntil(b"\r\n\r\n")).decode(), SpdyClient(reader, writer)
    writer.close()
