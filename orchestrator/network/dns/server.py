"""The DNS actor: maintains the zone from informers and answers over UDP and TCP.

All its state can be listed again after a restart. Names in the cluster are answered at once from memory; forwarded
queries run in tasks of their own, limited by ``upstream.MAX_IN_FLIGHT``.
"""

import asyncio
import random
import socket
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, assert_never, cast

import msgspec
from dns.rcode import Rcode

from actors import Actor, Ask, Exit, Tell, child
from orchestrator.client.informers import Informers
from orchestrator.client.messages import Enqueue
from orchestrator.client.recorder import EventRecorder
from orchestrator.health import BackgroundWork
from orchestrator.http.limits.connections import ConnectionTable
from orchestrator.http.limits.listener import Listener, bind_sockets, make_stream_factory
from orchestrator.network.dns.aliases import find_unresolved_cname, follow_cnames
from orchestrator.network.dns.entry_names import EntryNames
from orchestrator.network.dns.messages import (
    ADDRESS_TYPES,
    MAX_TCP_BYTES,
    Query,
    Question,
    Record,
    Reply,
    encode_question,
    encode_reply,
    parse_answers,
    parse_query,
)
from orchestrator.network.dns.resolver import resolve_question
from orchestrator.network.dns.upstream import UpstreamResolver
from orchestrator.network.dns.zone import Zone, find_custom_host
from orchestrator.network.dns.zone_feed import ZoneFeed

if TYPE_CHECKING:
    from orchestrator.network.routes.sockets import ContainerSockets

MAX_TCP_CONNECTIONS = 1_024
MAX_ADDRESS_TCP_CONNECTIONS = 128
TCP_IDLE_SECONDS = 10.0
"""How long a client may take to send a query or to receive a reply."""
RETRY_SECONDS = 5.0
"""Delay between attempts to listen on an address that is in use."""
EPHEMERAL_PORT_ATTEMPTS = 20
"""The port that the kernel chooses for UDP may be in use for TCP."""
DNS_LISTENER = BackgroundWork(
    "dns-listener",
    "cluster DNS does not answer",
    "stop the program that uses the port, or make it listen only at its own addresses (dnsmasq: bind-interfaces)",
    min_failures=1,
    min_seconds=0,
)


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
    """The actor that serves cluster DNS over UDP and TCP.

    ``port`` 0 chooses a free port. ``upstream`` lists the name servers for names outside ``domain``. With ``sockets``,
    ``host`` is an address of the network container. ``hosts`` and ``servers_by_zone`` are those of the setting ``dns``.
    The servers of the zone "." replace ``upstream``.
    While a Service at ``host`` has ready endpoints, such as CoreDNS, all queries are forwarded to them.
    A ``NodeResolver`` listens at ``resolver_host``, if that is given.
    """

    _listener_name = ""

    def __init__(
        self,
        informers: Informers,
        *,
        domain: str,
        host: str,
        port: int = 53,
        upstream: Iterable[str] = (),
        sockets: ContainerSockets | None = None,
        hosts: Mapping[str, Sequence[str]] | None = None,
        servers_by_zone: Mapping[str, Sequence[str]] | None = None,
        recorder: EventRecorder | None = None,
        resolver_host: str = "",
        entry_names: EntryNames | None = None,
    ) -> None:
        self._entry_names = entry_names
        self._resolver_host = resolver_host
        self._recorder = recorder or EventRecorder(None)
        self._feed: ZoneFeed | None = None
        self._sockets = sockets
        self._informers = informers
        self._domain = domain
        self._host = host
        self._port = port
        self._upstreams_by_zone = {zone: UpstreamResolver(servers) for zone, servers in (servers_by_zone or {}).items()}
        self._upstream = self._upstreams_by_zone.pop(".", UpstreamResolver(upstream))
        self._replacement_servers: list[str] = []
        self._replacement = UpstreamResolver(self._replacement_servers)
        self._zone = Zone(hosts, self._upstreams_by_zone)
        self._questions = self._forwarded = self._failed = 0
        self._connection_table = ConnectionTable(MAX_TCP_CONNECTIONS, MAX_ADDRESS_TCP_CONNECTIONS)
        self._udp: asyncio.DatagramTransport | None = None
        self._tcp: Listener | None = None
        self._listen_failed = False

    async def start(self) -> None:
        self._feed = ZoneFeed(self._zone, self.context, self._recorder)
        await self._feed.subscribe(self._informers)
        if self._entry_names is not None:
            await self._entry_names.follow(self._informers)
        await self._start_listening()
        if self._resolver_host:
            await self.context.spawn(child(lambda: NodeResolver(self), name="node-resolver"))

    async def _start_listening(self) -> None:
        if self._sockets is None:
            await self._open_sockets()
        else:
            self.context.task(
                self._sockets.watch_restarts(lambda: self.context.send_after(0, Reopen())), "network container"
            )

    async def _open_sockets(self, attempts: int = EPHEMERAL_PORT_ATTEMPTS) -> None:
        """Open both sockets. If the address is in use, log it once and retry."""
        is_ephemeral = not self._port
        try:
            if self._udp is None:
                bind_options = await self._container_socket_option(socket.SOCK_DGRAM) or {
                    "local_addr": (self._host, self._port)
                }
                self._udp, _ = await asyncio.get_running_loop().create_datagram_endpoint(
                    lambda: _UdpServerProtocol(self), **bind_options
                )
                self._port = self._udp.get_extra_info("sockname")[1]
            if self._tcp is None:
                bind_options = await self._container_socket_option(socket.SOCK_STREAM) or {
                    "host": self._host,
                    "port": self._port,
                }
                make_protocol = make_stream_factory(self._handle_tcp_connection)
                self._tcp = Listener(await bind_sockets(**bind_options), make_protocol, self._connection_table)
        except OSError as error:
            if is_ephemeral and self._udp is not None and attempts > 1:
                await self._close_sockets()
                self._port = 0
                await self._open_sockets(attempts - 1)
                return
            if not self._listen_failed:
                self.context.log.warning("DNS cannot listen", address=f"{self._host}:{self._port}", reason=str(error))
            self._listen_failed = True
            DNS_LISTENER.report_failure(
                f"port {self._port} of {self._host}: {error.strerror or error}", subject=self._listener_name
            )
            self.context.send_after(RETRY_SECONDS, Listen())
        else:
            self._listen_failed = False
            DNS_LISTENER.report_success(subject=self._listener_name)

    async def _container_socket_option(self, kind: socket.SocketKind) -> dict[str, Any]:
        """The ``sock`` keyword argument with a socket in the network container; empty if there is no such container."""
        return {} if self._sockets is None else {"sock": await self._sockets.bind(self._host, self._port, kind)}

    async def stop(self, exit: Exit) -> None:
        await self._close_sockets()

    async def _close_sockets(self) -> None:
        if self._udp is not None:
            self._udp.close()
        if self._tcp is not None:
            await self._tcp.close()
        self._udp = self._tcp = None

    async def receive(self, message: Enqueue | Listen | Reopen | DnsStatus) -> Any:
        match message:
            case Enqueue():
                assert self._feed is not None
                self._feed.update_zone(message)
            case Listen():
                await self._open_sockets()
            case Reopen():
                await self._close_sockets()
                await self._open_sockets()
            case DnsStatus():
                return DnsStatistics(self._host, self._port, self._questions, self._forwarded, self._failed)
            case _:
                assert_never(message)
        self._replacement_servers[:] = self._zone.list_name_servers(self._host)
        return None

    # Queries

    def resolve_locally(self, data: bytes) -> tuple[Query, Reply | None] | None:
        """The parsed query with its reply, which is None if it must be forwarded; None if the data is not a query."""
        self._questions += 1
        query = parse_query(data)
        if query is None:
            self._failed += 1
            return None
        try:
            reply = (
                resolve_question(query.question, self._zone, self._domain) if self._answers(query.question) else None
            )
            if reply is None and self._entry_names is not None and not self._replacement_servers:
                reply = self._entry_names.resolve(query.question)
        except Exception as error:
            return query, self._report_exception(query.question, error)
        if reply is not None and reply.code == Rcode.NXDOMAIN and self._feed and not self._feed.is_complete:
            return query, Reply(query.question, Rcode.SERVFAIL)
        return query, reply

    def _answers(self, question: Question) -> bool:
        return not self._replacement_servers

    def _report_exception(self, question: Question, error: Exception) -> Reply:
        """Contain an exception within its query. Returns the reply."""
        self._failed += 1
        name = question.name.lower().removesuffix(f".{self._domain}")
        if self._feed is None or not self._feed.report_query_exception(name, error):
            self.context.log.debug("a DNS query has failed", name=name, exc_info=error)
        return Reply(question, Rcode.SERVFAIL)

    def _encode_reply(self, query: Query, reply: Reply, max_bytes: int) -> bytes:
        """Encode a reply. As in CoreDNS, its addresses are shuffled, because most clients use the first address."""
        addresses = [record for record in reply.answers if record.type in ADDRESS_TYPES]
        random.shuffle(addresses)
        reply.answers = [record for record in reply.answers if record.type not in ADDRESS_TYPES] + addresses
        try:
            return encode_reply(query, reply, max_bytes)
        except Exception as error:
            return encode_reply(query, self._report_exception(query.question, error), max_bytes)

    async def add_cname_addresses(self, reply: Reply) -> Reply:
        """Adds to ``reply`` the addresses of its final CNAME's target, as for an ExternalName Service."""
        try:
            await follow_cnames(reply, self._zone, self._domain, self._query_cname_target)
        except Exception as error:
            return self._report_exception(reply.question, error)
        return reply

    async def _query_cname_target(self, question: Question) -> list[Record]:
        data = await self._choose_upstream(question).forward_query(encode_question(question), any_size=True)
        return [] if data is None else parse_answers(data)

    def _choose_upstream(self, question: Question) -> UpstreamResolver:
        """The name servers for a query. Of several forwarded zones that have the name, the longest applies."""
        if self._replacement_servers:
            return self._replacement
        name = f".{question.name}".lower()
        zones = [zone for zone in self._upstreams_by_zone if name.endswith(f".{zone}")]
        return self._upstreams_by_zone[max(zones, key=len)] if zones else self._upstream

    async def forward_query(self, query: Query, data: bytes, *, any_size: bool) -> bytes:
        """Forward a query and return the upstream reply, or SERVFAIL.

        ``any_size``: the client accepts a reply of any size.
        """
        self._forwarded += 1
        reply = await self._choose_upstream(query.question).forward_query(data, any_size=any_size)
        if reply and self._entry_names and (corrected := self._entry_names.correct_reply(query.question, reply)):
            return self._encode_reply(query, corrected, query.max_udp_reply_bytes)
        return reply or encode_reply(query, Reply(query.question, Rcode.SERVFAIL), query.max_udp_reply_bytes)

    def answer_datagram(self, query: Query, reply: Reply | None, data: bytes, send: Any) -> None:
        """Send the reply, in a task of its own if another name server has to be asked."""

        async def resolve_and_send() -> None:
            if reply is None:
                send(await self.forward_query(query, data, any_size=False))
            else:
                send(self._encode_reply(query, await self.add_cname_addresses(reply), query.max_udp_reply_bytes))

        if reply is not None and not find_unresolved_cname(reply):
            send(self._encode_reply(query, reply, query.max_udp_reply_bytes))
        else:
            self.context.task(resolve_and_send(), "upstream")

    async def _handle_tcp_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Serve a TCP connection: a sequence of queries, each preceded by its length (RFC 7766)."""
        try:
            await self._answer_tcp_queries(reader, writer)
        except TimeoutError:
            writer.transport.abort()  # ``close`` would wait for a client that does not read.
        except asyncio.IncompleteReadError, OSError:
            pass  # The client closed the connection.
        finally:
            writer.close()

    async def _answer_tcp_queries(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.transport.set_write_buffer_limits(0)  # ``drain`` then waits until the kernel has the whole reply.
        while True:
            async with asyncio.timeout(TCP_IDLE_SECONDS):
                data = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            if not self._connection_table.identify(writer.transport):
                return
            resolved = self.resolve_locally(data)
            if resolved is None:
                return
            query, reply = resolved
            if reply is None:
                packed = await self.forward_query(query, data, any_size=True)
            else:
                packed = self._encode_reply(query, await self.add_cname_addresses(reply), MAX_TCP_BYTES)
            writer.write(len(packed).to_bytes(2, "big") + packed)
            async with asyncio.timeout(TCP_IDLE_SECONDS):
                await writer.drain()
            await asyncio.sleep(0)  # Thousands of buffered queries would otherwise hold the event loop.


class NodeResolver(DnsServer):
    """Adds the setting ``dns`` to the machine's name servers, for pods with ``dnsPolicy: Default``.

    CoreDNS is such a pod, so no query goes to the Service kube-dns. The zone is that of the parent actor.
    """

    _listener_name = "node resolver"

    def __init__(self, parent: DnsServer) -> None:
        host, port = parent._resolver_host, parent._port
        super().__init__(parent._informers, domain=parent._domain, host=host, port=port, sockets=parent._sockets)
        self._zone, self._upstream, self._upstreams_by_zone = parent._zone, parent._upstream, parent._upstreams_by_zone
        self._entry_names = parent._entry_names

    async def start(self) -> None:
        await self._start_listening()

    def _answers(self, question: Question) -> bool:
        zones = (self._domain, *self._zone.forwarded_zones)
        return find_custom_host(self._zone.hosts, question.name.lower(), zones) is not None


class _UdpServerProtocol(asyncio.DatagramProtocol):
    def __init__(self, server: DnsServer) -> None:
        self._server = server

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        resolved = self._server.resolve_locally(data)
        if resolved is None:
            return
        self._server.answer_datagram(*resolved, data, lambda packed: self._transport.sendto(packed, addr))
