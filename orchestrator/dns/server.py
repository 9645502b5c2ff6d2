"""The DNS actor: maintains the zone from informers and answers over UDP and TCP.

All its state can be listed again after a restart. Names in the cluster are answered at once from memory; forwarded
queries run in tasks of their own, limited by ``upstream.MAX_IN_FLIGHT``.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, assert_never, cast

import msgspec
from dnslib import RCODE, DNSError, DNSRecord

from actors import Actor, Ask, Exit, Tell
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import View
from orchestrator.dns.aliases import complete, open_alias
from orchestrator.dns.answer import answer, pack_for_udp
from orchestrator.dns.upstream import Upstream
from orchestrator.dns.zone import SERVICE_LABEL, Zone, endpoints_of, service_of

if TYPE_CHECKING:
    from orchestrator.routing.sockets import ContainerSockets

MAX_TCP_CONNECTIONS = 128
TCP_IDLE_SECONDS = 10.0
RETRY_SECONDS = 5.0
"""Delay between attempts to listen on an address that is in use."""


class DnsStatistics(msgspec.Struct, frozen=True):
    address: str
    port: int
    questions: int
    forwarded: int
    failed: int


class DnsStatus(Ask[DnsStatistics], wire_name="orchestrator.dns.server.DnsStatus"):
    """Ask for the statistics and the address of the server."""


class Listen(Tell, wire_name="orchestrator.dns.server.Listen"):
    """Try again to open the sockets."""


class Reopen(Tell, wire_name="orchestrator.dns.server.Reopen"):
    """The network container has started: open new sockets, because those in the previous container receive nothing."""


class DnsServer(Actor):
    """``port`` 0 chooses a free one. ``upstream`` are the name servers for names outside ``domain``. With ``sockets``,
    ``host`` is an address of the network container."""

    def __init__(
        self,
        informers: Informers,
        *,
        domain: str,
        host: str,
        port: int = 53,
        upstream: Sequence[str] = (),
        sockets: ContainerSockets | None = None,
    ) -> None:
        self._sockets = sockets
        self._informers = informers
        self._domain = domain
        self._host = host
        self._port = port
        self._upstream = Upstream(upstream)
        self._zone = Zone()
        self._questions = self._forwarded = self._failed = 0
        self._connections = 0
        self._udp: asyncio.DatagramTransport | None = None
        self._tcp: asyncio.Server | None = None
        self._refused = False

    async def start(self) -> None:
        self._services = await self._informers.subscribe(SERVICES, self.context.ref, _keys)
        self._slices = await self._informers.subscribe(ENDPOINTSLICES, self.context.ref, _keys)
        if self._sockets is None:
            await self._listen()
        else:
            self.context.task(self._sockets.watch(lambda: self.context.send_after(0, Reopen())), "network container")

    async def _listen(self) -> None:
        """Open both sockets. If the address is in use, log it once and retry."""
        try:
            if self._udp is None:
                at = await self._bound(socket.SOCK_DGRAM) or {"local_addr": (self._host, self._port)}
                self._udp, _ = await asyncio.get_running_loop().create_datagram_endpoint(lambda: _Datagrams(self), **at)
                self._port = self._udp.get_extra_info("sockname")[1]
            if self._tcp is None:
                at = await self._bound(socket.SOCK_STREAM) or {"host": self._host, "port": self._port}
                self._tcp = await asyncio.start_server(self._serve, **at)
        except OSError as error:
            if not self._refused:
                self.context.log.warning("DNS cannot listen", address=f"{self._host}:{self._port}", reason=str(error))
            self._refused = True
            self.context.send_after(RETRY_SECONDS, Listen())
        else:
            self._refused = False

    async def _bound(self, kind: socket.SocketKind) -> dict[str, Any]:
        """The ``sock`` keyword argument with a socket in the network container; empty if there is no such container."""
        return {} if self._sockets is None else {"sock": await self._sockets.bound(self._host, self._port, kind)}

    async def stop(self, exit: Exit) -> None:
        self._close()

    def _close(self) -> None:
        if self._udp is not None:
            self._udp.close()
        if self._tcp is not None:
            self._tcp.close()
        self._udp = self._tcp = None

    async def receive(self, message: Enqueue | Listen | Reopen | DnsStatus) -> Any:
        match message:
            case Enqueue(kind=SERVICES.label):
                self._update_services(self._services, message.keys)
            case Enqueue():
                self._update_slices(self._slices, message.keys)
            case Listen():
                await self._listen()
            case Reopen():
                self._close()
                await self._listen()
            case DnsStatus():
                return DnsStatistics(self._host, self._port, self._questions, self._forwarded, self._failed)
            case _:
                assert_never(message)
        return None

    def _update_services(self, cache: Cache, keys: Iterable[str]) -> None:
        for key in keys:
            view = cache.get_key(key)
            namespace, _, name = key.partition("/")
            if view is None:
                self._zone.drop_service(namespace, name)
            else:
                self._zone.put_service(service_of(namespace, name, view.spec))

    def _update_slices(self, cache: Cache, keys: Iterable[str]) -> None:
        for key in keys:
            view = cache.get_key(key)
            service = view.labels.get(SERVICE_LABEL) if view is not None else None
            if view is None or service is None:
                self._zone.drop_slice(key)
            else:
                self._zone.put_slice(key, (view.namespace, service), endpoints_of(view.rest))

    # Queries

    def local(self, data: bytes) -> tuple[DNSRecord, DNSRecord | None] | None:
        """The parsed query with its reply, which is None if it must be forwarded; None if the data is not a query."""
        self._questions += 1
        try:
            query = DNSRecord.parse(data)
            if query.header.qr or not query.questions:
                raise DNSError("not a question")
            return query, answer(query, self._zone, self._domain)
        except (DNSError, ValueError, IndexError):
            self._failed += 1
            return None

    async def completed(self, reply: DNSRecord) -> DNSRecord:
        """Adds to ``reply`` the addresses of its final CNAME's target, as for an ExternalName Service."""
        if open_alias(reply):
            await complete(reply, self._zone, self._domain, partial(self._upstream.ask, whole=True))
        return reply

    async def forwarded(self, query: DNSRecord, data: bytes, *, whole: bool) -> bytes:
        """Forward a query and return the upstream reply, or SERVFAIL.

        ``whole``: the client accepts a reply of any size.
        """
        self._forwarded += 1
        reply = await self._upstream.ask(data, whole=whole)
        if reply is not None:
            return reply
        refused = query.reply(ra=1)
        refused.header.rcode = RCODE.SERVFAIL
        packed: bytes = refused.pack()
        return packed

    def answer_datagram(self, query: DNSRecord, reply: DNSRecord | None, data: bytes, send: Any) -> None:
        """Send the reply, in a task of its own if another name server has to be asked."""

        async def later() -> None:
            if reply is None:
                send(await self.forwarded(query, data, whole=False))
            else:
                send(pack_for_udp(query, await self.completed(reply)))

        if reply is not None and not open_alias(reply):
            send(pack_for_udp(query, reply))
        else:
            self.context.task(later(), "upstream")

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a TCP connection: a sequence of queries, each preceded by its length (RFC 7766)."""
        self._connections += 1
        try:
            if self._connections <= MAX_TCP_CONNECTIONS:
                await self._answer_all(reader, writer)
        except (asyncio.IncompleteReadError, TimeoutError, OSError):
            pass  # the client closed the connection or was idle for too long
        finally:
            self._connections -= 1
            writer.close()

    async def _answer_all(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            size = await asyncio.wait_for(reader.readexactly(2), TCP_IDLE_SECONDS)
            data = await asyncio.wait_for(reader.readexactly(int.from_bytes(size, "big")), TCP_IDLE_SECONDS)
            found = self.local(data)
            if found is None:
                return
            query, reply = found
            if reply is None:
                packed = await self.forwarded(query, data, whole=True)
            else:
                packed = (await self.completed(reply)).pack()
            writer.write(len(packed).to_bytes(2, "big") + packed)
            await writer.drain()


class _Datagrams(asyncio.DatagramProtocol):
    def __init__(self, server: DnsServer) -> None:
        self._server = server

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        found = self._server.local(data)
        if found is None:
            return
        self._server.answer_datagram(*found, data, lambda packed: self._transport.sendto(packed, addr))


def _keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (view.key,) if view is not None else ()
