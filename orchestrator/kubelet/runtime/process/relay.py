"""Forwards TCP connections and UDP datagrams from a port of the node to a port of a pod."""

import asyncio
import contextlib
import socket
from collections import OrderedDict
from typing import Any, cast

from actors.patterns.tasks import RequestTasks
from actors.remoting.late_connections import abort_late_connections

CONNECT_SECONDS = 10.0
COPY_BYTES = 64 * 1024
MAX_CONNECTIONS = 4096
"""The most TCP connections of one port. Further ones are closed at once."""
MAX_CLIENTS = 1024
"""The most UDP clients of one port, each with a socket for replies. Beyond it, the longest idle client is dropped."""
MAX_DATAGRAMS = 16
"""The most datagrams of one client that are queued until its socket is open."""

Address = tuple[str, int]


class TcpRelay:
    """Listens from ``open`` to ``close``, which also ends the open connections.

    Each connection to ``frontend`` is forwarded to the first address in ``backends`` that accepts it, because the
    program may listen on only one IP family.
    """

    def __init__(self, frontend: Address, *backends: Address) -> None:
        self._frontend = frontend
        self._backends = backends
        self._server: asyncio.Server | None = None
        self._connections = RequestTasks()

    async def open(self) -> None:
        """Start listening. Raises ``OSError`` if the port is in use."""
        self._server = abort_late_connections(
            await asyncio.start_server(self._on_connection, *self._frontend, limit=COPY_BYTES)
        )

    def close(self) -> None:
        if self._server is not None:
            self._server.close()
        self._connections.cancel()

    def _on_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= MAX_CONNECTIONS:
            writer.transport.abort()
            return
        self._connections.start(self._relay_connection(reader, writer), "host port")

    async def _relay_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                backend_reader, backend_writer = await self._connect_to_backend()
        except OSError:  # TimeoutError is one.
            writer.transport.abort()
            return
        try:
            await asyncio.gather(_copy_stream(reader, backend_writer), _copy_stream(backend_reader, writer))
        except OSError:
            writer.transport.abort()
        finally:
            backend_writer.close()
            writer.close()

    async def _connect_to_backend(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        for backend in self._backends[:-1]:
            with contextlib.suppress(ConnectionRefusedError):
                return await asyncio.open_connection(*backend, limit=COPY_BYTES)
        return await asyncio.open_connection(*self._backends[-1], limit=COPY_BYTES)


async def _copy_stream(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(COPY_BYTES):
        writer.write(data)
        await writer.drain()
    if writer.can_write_eof():
        writer.write_eof()


class UdpRelay(asyncio.DatagramProtocol):
    """Forwards datagrams from ``frontend`` to a pod, through one socket for each client so that replies can be routed
    back.

    UDP does not tell whether a program receives the datagrams, so only the first address in ``backends`` is used.
    """

    def __init__(self, frontend: Address, *backends: Address) -> None:
        self._frontend = frontend
        self._backend = backends[0]
        self._transport: asyncio.DatagramTransport | None = None
        self._clients: OrderedDict[Any, _UdpClientSocket] = OrderedDict()
        self._opening = RequestTasks()

    async def open(self) -> None:
        """Start listening. Raises ``OSError`` if the port is in use."""
        listener = _bind_udp_socket(self._frontend)
        await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, sock=listener)

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()
        for client in self._clients.values():
            client.close()
        self._clients.clear()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: Any) -> None:
        client = self._clients.get(addr)
        if client is None:
            if len(self._clients) >= MAX_CLIENTS:
                self._clients.popitem(last=False)[1].close()
            client = self._clients[addr] = _UdpClientSocket(self, addr)
            self._opening.start(client.open(self._backend), "host port")
        self._clients.move_to_end(addr)
        client.send(data)

    def reply(self, data: bytes, addr: Any) -> None:
        if self._transport is not None:
            self._transport.sendto(data, addr)


def _bind_udp_socket(frontend: Address) -> socket.socket:
    """A UDP socket bound to ``frontend``. As for TCP, ``::`` covers only IPv6, because IPv4 may have its own host
    port."""
    sock = socket.socket(socket.AF_INET6 if ":" in frontend[0] else socket.AF_INET, socket.SOCK_DGRAM)
    try:
        sock.setblocking(False)
        if sock.family == socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        sock.bind(frontend)
    except OSError:
        sock.close()
        raise
    return sock


class _UdpClientSocket(asyncio.DatagramProtocol):
    def __init__(self, relay: UdpRelay, addr: Any) -> None:
        self._relay = relay
        self._addr = addr
        self._waiting: list[bytes] = []
        self._transport: asyncio.DatagramTransport | None = None
        self._closed = False

    async def open(self, backend: Address) -> None:
        await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, remote_addr=backend)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)
        if self._closed:
            self._transport.close()
            return
        for data in self._waiting:
            self._transport.sendto(data)
        self._waiting.clear()

    def send(self, data: bytes) -> None:
        if self._transport is not None:
            self._transport.sendto(data)
        elif len(self._waiting) < MAX_DATAGRAMS:
            self._waiting.append(data)

    def datagram_received(self, data: bytes, addr: Any) -> None:
        self._relay.reply(data, self._addr)

    def close(self) -> None:
        self._closed = True
        if self._transport is not None:
            self._transport.close()
