"""Forwards the connections of TCPRoutes and TLSRoutes as plain byte streams."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable, Sequence
from functools import lru_cache

from orchestrator.ingress.certificates import asked_host, note_host
from orchestrator.proxy.listening import place
from orchestrator.proxy.portals import Endpoint
from orchestrator.proxy.tcp import CONNECT_SECONDS, copy_both, reset

HELLO_SECONDS = 10.0
"""How long a client may take to send the TLS ClientHello that names its host."""
MAX_HELLO_BYTES = 64 * 1024
READ_BYTES = 16 * 1024
MAX_TRIED = 3

Choose = Callable[[str], Sequence[Endpoint]]
"""Returns the endpoints for a host, in the order to try them. The host is "" if the client names none."""


class Streams:
    """The server of one port. With ``tls`` it terminates TLS; with ``named`` it reads the host name from the TLS
    ClientHello and passes the connection through."""

    def __init__(self, choose: Choose, *, named: bool, tls: ssl.SSLContext | None) -> None:
        self._choose = choose
        self._named = named
        self._tls = tls
        self._servers: list[asyncio.Server] = []
        self._connections: set[asyncio.Task[None]] = set()

    async def open(self, address: str) -> int:
        """Listen on a free port of ``address`` too, and return the port."""
        self._servers.append(await asyncio.start_server(self._accept, **place(address, 0), ssl=self._tls))
        return int(self._servers[-1].sockets[0].getsockname()[1])

    async def close(self) -> None:
        for server in self._servers:
            server.close()
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.get_running_loop().create_task(self._serve(reader, writer), name="gateway-stream")
        self._connections.add(task)
        task.add_done_callback(self._connections.discard)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            early, host = b"", asked_host(writer.get_extra_info("ssl_object")) or ""
            if self._named:
                async with asyncio.timeout(HELLO_SECONDS):
                    early, host = await _read_hello(reader)
            upstream = await _connect(self._choose(host))
            if upstream is None:
                reset(writer)
                return
            try:
                upstream[1].write(early)
                await copy_both(reader, writer, *upstream)
            finally:
                upstream[1].close()
        except (OSError, TimeoutError, ValueError):
            reset(writer)
        finally:
            writer.close()


async def _connect(endpoints: Sequence[Endpoint]) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
    for endpoint in endpoints[:MAX_TRIED]:
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                return await asyncio.open_connection(endpoint.address, endpoint.port)
        except (OSError, TimeoutError):
            continue
    return None


async def _read_hello(reader: asyncio.StreamReader) -> tuple[bytes, str]:
    """Read a TLS ClientHello. Returns the bytes read and its host name. Raises ``ValueError`` if it is not TLS."""
    early = b""
    while len(early) < MAX_HELLO_BYTES:
        data = await reader.read(READ_BYTES)
        if not data:
            break
        early += data
        host = host_of_hello(early)
        if host is not None:
            return early, host
    raise ValueError("expected the begin of a TLS connection")


def host_of_hello(early: bytes) -> str | None:
    """The host that the first message of a TLS client names, "" for none; None if the message is not complete.

    Raises ``ValueError`` if it is not TLS.
    """
    incoming = ssl.MemoryBIO()
    incoming.write(early)
    connection = _reader().wrap_bio(incoming, ssl.MemoryBIO(), server_side=True)
    try:
        connection.do_handshake()
    except ssl.SSLWantReadError:
        return None
    except ssl.SSLError as error:
        host = asked_host(connection)
        if host is None:
            raise ValueError("expected the begin of a TLS connection") from error
        return host
    raise AssertionError("the handshake is never completed")


@lru_cache(1)
def _reader() -> ssl.SSLContext:
    """A TLS context that records the host name in the ClientHello and then aborts the handshake."""

    def note(connection: ssl.SSLObject, name: str | None, _: ssl.SSLContext) -> int:
        note_host(connection, name)
        return int(ssl.ALERT_DESCRIPTION_INTERNAL_ERROR)

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.sni_callback = note
    return context
