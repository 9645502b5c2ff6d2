"""The UDP forwarder of one service port.

It keeps a session for each client address, to route the replies.
"""

import asyncio
import socket
from collections import OrderedDict
from collections.abc import Callable
from typing import Any, cast

from actors.patterns.tasks import RequestTasks
from orchestrator.network.proxy.balancer import EndpointBalancer
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.listening import bind_socket
from orchestrator.network.proxy.service_ports import ServicePort

MAX_SESSIONS = 1024
"""The most client sessions per forwarder; each has a socket. The least recently used session is closed first."""
MAX_BUFFERED_DATAGRAMS = 16
"""The most datagrams that are buffered until a session's socket is open. Further datagrams are dropped."""
IDLE_SECONDS = 60.0
"""Sessions without traffic for this long are closed (Linux forgets UDP flows a little sooner)."""

ClientAddress = tuple[Any, ...]


class UdpForwarder(asyncio.DatagramProtocol):
    """Forwards the UDP datagrams of one service port to its endpoints.

    When an endpoint leaves the Service, its sessions are closed at once, because nothing would reply.
    """

    def __init__(self, balancer: EndpointBalancer, now: Callable[[], float]) -> None:
        self.balancer = balancer
        self.accepted = 0
        self.refused = 0
        self._now = now
        self._transport: asyncio.DatagramTransport | None = None
        self._sessions: OrderedDict[ClientAddress, _UdpSession] = OrderedDict()
        self._tasks = RequestTasks()

    @property
    def connections(self) -> int:
        return len(self._sessions)

    async def open(self, bound_socket: socket.socket | None = None) -> None:
        """Start listening. ``bound_socket``, if given, is a socket that is already bound to the frontend's address and
        port."""
        frontend = self.balancer.service_port.frontend
        loop = asyncio.get_running_loop()
        if ":" in frontend.address:
            bound_socket = bind_socket(frontend.address, frontend.port, socket.SOCK_DGRAM)
        if bound_socket is not None:
            await loop.create_datagram_endpoint(lambda: self, sock=bound_socket)
        else:
            await loop.create_datagram_endpoint(lambda: self, local_addr=(frontend.address, frontend.port))

    def update(self, service_port: ServicePort) -> None:
        self.balancer.service_port = service_port
        for client, session in list(self._sessions.items()):
            if session.endpoint not in self.balancer.list_endpoints(str(client[0])):
                self._close_session(client)

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()
            self._transport = None
        for client in list(self._sessions):
            self._close_session(client)

    async def abort(self) -> None:
        self.close()
        await self._tasks.close()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: ClientAddress) -> None:
        now = self._now()
        self._close_idle_sessions(now)
        session = self._sessions.get(addr)
        if session is None:
            endpoint = self.balancer.pick_endpoint(str(addr[0]), now)
            if endpoint is None:
                self.refused += 1
                return
            session = self._open_session(addr, endpoint)
        session.last_active = now
        self._sessions.move_to_end(addr)
        session.send(data)

    def error_received(self, exc: Exception) -> None:
        """A reply could not be delivered: the client is gone."""

    def _open_session(self, client: ClientAddress, endpoint: Endpoint) -> _UdpSession:
        self.accepted += 1
        while len(self._sessions) >= MAX_SESSIONS:
            self._close_session(next(iter(self._sessions)))
        session = self._sessions[client] = _UdpSession(endpoint, lambda data: self._send_reply(client, data))
        self._tasks.start(session.open(), "proxy-udp")
        return session

    def _send_reply(self, client: ClientAddress, data: bytes) -> None:
        session = self._sessions.get(client)
        if self._transport is not None and session is not None:
            session.last_active = self._now()
            self._sessions.move_to_end(client)
            self._transport.sendto(data, client)

    def _close_idle_sessions(self, now: float) -> None:
        """Close idle sessions. They are ordered by last use, so the search ends at the first active one."""
        while self._sessions:
            client, session = next(iter(self._sessions.items()))
            if now - session.last_active < IDLE_SECONDS:
                return
            self._close_session(client)

    def _close_session(self, client: ClientAddress) -> None:
        self._sessions.pop(client).close()


class _UdpSession(asyncio.DatagramProtocol):
    """The socket to the endpoint."""

    def __init__(self, endpoint: Endpoint, on_reply: Callable[[bytes], None]) -> None:
        self.endpoint = endpoint
        self.last_active = 0.0
        self._on_reply = on_reply
        self._buffered: list[bytes] = []
        self._transport: asyncio.DatagramTransport | None = None
        self._closed = False

    async def open(self) -> None:
        remote = (self.endpoint.address, self.endpoint.port)
        try:
            await asyncio.get_running_loop().create_datagram_endpoint(lambda: self, remote_addr=remote)
        except OSError:
            self._buffered.clear()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        datagram_transport = cast(asyncio.DatagramTransport, transport)
        if self._closed:
            datagram_transport.close()
            return
        self._transport = datagram_transport
        for data in self._buffered:
            datagram_transport.sendto(data)
        self._buffered.clear()

    def send(self, data: bytes) -> None:
        if self._transport is not None:
            self._transport.sendto(data)
        elif len(self._buffered) < MAX_BUFFERED_DATAGRAMS:
            self._buffered.append(data)

    def datagram_received(self, data: bytes, addr: ClientAddress) -> None:
        self._on_reply(data)

    def error_received(self, exc: Exception) -> None:
        """The endpoint refuses datagrams: the client will time out."""

    def close(self) -> None:
        self._closed = True
        if self._transport is not None:
            self._transport.close()
