"""Forwards queries to the name servers that the machine itself uses."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import cast

from dns.rcode import Rcode

TIMEOUT_SECONDS = 2.0
"""Timeout for each name server; then the next one is asked."""
MAX_IN_FLIGHT = 256
"""The maximum number of queries that are forwarded at once. Further queries fail immediately."""
TRUNCATED_FLAG = 0x02
"""The flag in the third byte of a reply that did not fit into a datagram (RFC 1035, section 4.1.1)."""
RETRIED_CODES = (Rcode.SERVFAIL, Rcode.NOTIMP, Rcode.REFUSED)
"""The response codes after which the next name server is asked, as the resolver of glibc does."""
HEADER_BYTES = 12
RCODE_MASK = 0x0F
"""The response code in the fourth byte of a reply."""

Exchange = Callable[[str, int, bytes], Awaitable[bytes | None]]


class UpstreamResolver:
    """Forwards queries to a list of name servers.

    Each of ``servers`` is ``address`` or ``address:port``; the default port is 53. ``servers`` is iterated
    for each query, so its contents may change.
    """

    def __init__(self, servers: Iterable[str]) -> None:
        self._servers = servers
        self._in_flight = 0

    async def forward_query(self, query: bytes, *, any_size: bool = False) -> bytes | None:
        """The first answer, asking the name servers in order; otherwise the last failure, or None if none replied.

        ``any_size``: ask again over TCP if the reply is truncated. Without ``any_size``, the client retries over TCP
        itself.
        """
        if self._in_flight >= MAX_IN_FLIGHT:
            return None
        self._in_flight += 1
        try:
            reply = await self._try_servers(query, _exchange_udp)
            if any_size and reply is not None and reply[2] & TRUNCATED_FLAG:
                return await self._try_servers(query, _exchange_tcp) or reply
            return reply
        finally:
            self._in_flight -= 1

    async def _try_servers(self, query: bytes, exchange: Exchange) -> bytes | None:
        failure = None
        for server in self._servers:
            try:
                reply = await asyncio.wait_for(exchange(*_parse_server_address(server), query), TIMEOUT_SECONDS)
            except TimeoutError, OSError, ValueError, asyncio.IncompleteReadError:
                continue
            if reply is None or len(reply) < HEADER_BYTES:
                continue
            if reply[3] & RCODE_MASK not in RETRIED_CODES:
                return reply
            failure = reply
        return failure


class _UdpQueryProtocol(asyncio.DatagramProtocol):
    """Accepts only a reply with the ID of the query."""

    def __init__(self, query: bytes) -> None:
        self._query = query
        self.reply: asyncio.Future[bytes] = asyncio.get_running_loop().create_future()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        cast(asyncio.DatagramTransport, transport).sendto(self._query)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        if data[:2] == self._query[:2] and not self.reply.done():
            self.reply.set_result(data)

    def error_received(self, exc: Exception) -> None:
        if not self.reply.done():
            self.reply.set_exception(exc)


async def _exchange_udp(host: str, port: int, query: bytes) -> bytes | None:
    loop = asyncio.get_running_loop()
    transport, protocol = await loop.create_datagram_endpoint(
        lambda: _UdpQueryProtocol(query), remote_addr=(host, port)
    )
    try:
        return await protocol.reply
    finally:
        transport.close()


async def _exchange_tcp(host: str, port: int, query: bytes) -> bytes | None:
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write(len(query).to_bytes(2, "big") + query)
        size = int.from_bytes(await reader.readexactly(2), "big")
        reply = await reader.readexactly(size)
        return reply if reply[:2] == query[:2] else None
    finally:
        writer.close()


def _parse_server_address(server: str) -> tuple[str, int]:
    host, colon, port = server.rpartition(":")
    return (host, int(port)) if colon and ":" not in host else (server, 53)
