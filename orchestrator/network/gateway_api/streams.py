"""Forwards the connections of TCPRoutes and TLSRoutes as plain byte streams."""

import asyncio
import ssl
from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache

from actors.patterns.tasks import RequestTasks
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.limits.listener import Listener, bind_sockets, make_stream_factory
from orchestrator.network.ingress.certificates import get_sni_host, record_sni_host
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.listening import build_listen_arguments
from orchestrator.network.proxy.userspace.tcp import CONNECT_SECONDS, copy_both_directions, reset_connection

HELLO_SECONDS = 10.0
"""How long a client may take to send the TLS ClientHello that names its host."""
MAX_HELLO_BYTES = 64 * 1024
READ_BYTES = 16 * 1024
MAX_ATTEMPTS = 3

EndpointChooser = Callable[[str], Awaitable[Sequence[Endpoint]]]
"""Returns the endpoints for a host, in the order to try them. The host is "" if the client names none."""


class StreamProxyServer:
    """The server of one port. With ``tls`` it terminates TLS; with ``passthrough`` it reads the host name from the TLS
    ClientHello and passes the connection through."""

    def __init__(self, choose: EndpointChooser, *, passthrough: bool, tls: ssl.SSLContext | None) -> None:
        self._choose = choose
        self._passthrough = passthrough
        self._tls = tls
        self._listeners: list[Listener] = []
        self._connection_table = ConnectionTable()
        self._connections = RequestTasks()

    async def open(self, address: str) -> int:
        """Listen on a free port of ``address`` too, and return the port."""
        sockets = await bind_sockets(**build_listen_arguments(address, 0))
        self._listeners.append(
            Listener(sockets, make_stream_factory(self._on_connection), self._connection_table, self._tls)
        )
        return self._listeners[-1].port

    async def close(self) -> None:
        for listener in self._listeners:
            await listener.close()
        await self._connections.close()

    def _on_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._connections.start(self._proxy_connection(reader, writer), "gateway-stream")

    async def _proxy_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            hello_bytes, host = b"", get_sni_host(writer.get_extra_info("ssl_object")) or ""
            if self._passthrough:
                async with asyncio.timeout(HELLO_SECONDS):
                    hello_bytes, host = await _read_client_hello(reader)
            is_admitted = self._connection_table.identify(writer.transport)
            upstream = await _connect_first_reachable(await self._choose(host)) if is_admitted else None
            if upstream is None:
                reset_connection(writer)
                return
            try:
                upstream[1].write(hello_bytes)
                await copy_both_directions(reader, writer, *upstream)
            finally:
                upstream[1].close()
        except OSError, TimeoutError, ValueError:
            reset_connection(writer)
        finally:
            writer.close()


async def _connect_first_reachable(
    endpoints: Sequence[Endpoint],
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
    for endpoint in endpoints[:MAX_ATTEMPTS]:
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                return await asyncio.open_connection(endpoint.address, endpoint.port)
        except OSError, TimeoutError:
            continue
    return None


async def _read_client_hello(reader: asyncio.StreamReader) -> tuple[bytes, str]:
    """Read a TLS ClientHello. Returns the bytes read and its host name. Raises ``ValueError`` if it is not TLS."""
    received = b""
    while len(received) < MAX_HELLO_BYTES:
        data = await reader.read(READ_BYTES)
        if not data:
            break
        received += data
        host = parse_sni_host(received)
        if host is not None:
            return received, host
    raise ValueError("expected the begin of a TLS connection")


def parse_sni_host(data: bytes) -> str | None:
    """The host that the first message of a TLS client names, "" for none; None if the message is not complete.

    Raises ``ValueError`` if it is not TLS.
    """
    incoming = ssl.MemoryBIO()
    incoming.write(data)
    connection = _sni_probe_context().wrap_bio(incoming, ssl.MemoryBIO(), server_side=True)
    try:
        connection.do_handshake()
    except ssl.SSLWantReadError:
        return None
    except ssl.SSLError as error:
        host = get_sni_host(connection)
        if host is None:
            raise ValueError("expected the begin of a TLS connection") from error
        return host
    raise AssertionError("the handshake is never completed")


@lru_cache(1)
def _sni_probe_context() -> ssl.SSLContext:
    """A TLS context that records the host name in the ClientHello and then aborts the handshake."""

    def record_host_and_abort(connection: ssl.SSLObject, name: str | None, _: ssl.SSLContext) -> int:
        record_sni_host(connection, name)
        return int(ssl.ALERT_DESCRIPTION_INTERNAL_ERROR)

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.sni_callback = record_host_and_abort
    return context
