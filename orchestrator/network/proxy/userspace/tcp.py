"""The TCP forwarder of one service port."""

import asyncio
import socket
import struct
from collections.abc import Callable

from actors.patterns.tasks import RequestTasks
from actors.remoting.late_connections import abort_late_connections
from orchestrator.network.proxy.balancer import EndpointBalancer
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.listening import build_listen_arguments
from orchestrator.network.proxy.service_ports import ServicePort

MAX_CONNECTIONS = 4096
"""The most connections of one forwarder. Further ones are reset, so that clients fail fast and can retry elsewhere."""
BACKLOG = 1024
CONNECT_SECONDS = 5.0
"""Timeout for connecting to an endpoint, after which the next one is tried."""
MAX_ENDPOINTS_TRIED = 5
COPY_BYTES = 64 * 1024
"""Size of one read. The next read waits until the data is written, so no more than this is buffered."""
CLOSE_SECONDS = 1.0


class TcpForwarder:
    """Forwards the TCP connections of one service port to its endpoints.

    ``close`` stops accepting; open connections continue until one of their ends closes them.
    """

    def __init__(self, balancer: EndpointBalancer, now: Callable[[], float]) -> None:
        self.balancer = balancer
        self.accepted = 0
        self.refused = 0
        self._now = now
        self._server: asyncio.Server | None = None
        self._connections = RequestTasks()

    @property
    def connections(self) -> int:
        return len(self._connections)

    async def open(self, bound_socket: socket.socket | None = None) -> None:
        """Start listening. ``bound_socket``, if given, is a socket that is already bound to the frontend's address and
        port.

        Raises ``OSError`` if the address is not local or is in use.
        """
        frontend = self.balancer.service_port.frontend
        listen_arguments = (
            build_listen_arguments(frontend.address, frontend.port) if bound_socket is None else {"sock": bound_socket}
        )
        self._server = abort_late_connections(
            await asyncio.start_server(self._accept_connection, **listen_arguments, backlog=BACKLOG, limit=COPY_BYTES)
        )

    def update(self, service_port: ServicePort) -> None:
        self.balancer.service_port = service_port

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
            self._server = None

    async def abort(self) -> None:
        """Stop accepting and end open connections."""
        self.close()
        self._connections.cancel()
        if self._connections:
            await asyncio.wait(self._connections, timeout=CLOSE_SECONDS)

    def _accept_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= MAX_CONNECTIONS:
            self.refused += 1
            reset_connection(writer)
            return
        self.accepted += 1
        self._connections.start(self._forward_connection(reader, writer), "proxy-connection")

    async def _forward_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            upstream = await self._connect_to_endpoint(_peer_address(writer))
            if upstream is None:
                self.refused += 1
                reset_connection(writer)
                return
            try:
                await copy_both_directions(reader, writer, *upstream)
            finally:
                upstream[1].close()
        finally:
            writer.close()

    async def _connect_to_endpoint(self, client: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        """Connect to the first endpoint that accepts; one that refuses is probably being removed from the Service."""
        tried: set[Endpoint] = set()
        while len(tried) < MAX_ENDPOINTS_TRIED:
            endpoint = self.balancer.pick_endpoint(client, self._now(), tried)
            if endpoint is None:
                return None
            tried.add(endpoint)
            try:
                async with asyncio.timeout(CONNECT_SECONDS):
                    return await asyncio.open_connection(endpoint.address, endpoint.port, limit=COPY_BYTES)
            except OSError, TimeoutError:
                continue
        return None


async def copy_both_directions(
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    upstream_reader: asyncio.StreamReader,
    upstream_writer: asyncio.StreamWriter,
) -> None:
    """Copy until both directions have ended. An error in one direction ends the other."""
    async with RequestTasks(OSError, RuntimeError) as copies:  # uvloop raises RuntimeError on a closed transport.
        copies.start(_copy_stream(reader, upstream_writer), "proxy-up")
        copies.start(_copy_stream(upstream_reader, writer), "proxy-down")
        await asyncio.wait(copies, return_when=asyncio.FIRST_EXCEPTION)


async def _copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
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


def reset_connection(writer: asyncio.StreamWriter) -> None:
    """Close with RST, so that the client sees a refused connection and not an empty response."""
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    writer.transport.abort()


def _peer_address(writer: asyncio.StreamWriter) -> str:
    peer = writer.get_extra_info("peername")
    return str(peer[0]) if peer else ""
