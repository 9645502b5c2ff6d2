"""The HTTP and HTTPS servers of the router."""

import asyncio
import socket
import ssl
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import Protocol

from actors.delays import iterate_delays
from orchestrator.http.limits.listener import Listener, bind_sockets
from orchestrator.http.proxying import RequestHandler
from orchestrator.http.server import DualProtocolServer
from orchestrator.network.proxy.listening import build_listen_arguments

HTTP_PORTS, HTTPS_PORTS = (80, 8080), (443, 8443)
"""The ports to try, in order. After them, the kernel chooses a free port."""
STOP_SECONDS = 5.0
"""How long open requests may still run when the router stops."""
FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS = 0.1, 5.0


class PodEntrance(Protocol):
    """Another network namespace, in which pods reach the Ingresses."""

    async def watch_restarts(self, on_started: Callable[[], object]) -> None:
        """Call ``on_started`` for each new namespace, including the first."""

    async def bind(self, port: int) -> socket.socket | None:
        """None while the namespace is not ready. Raises ``OSError``."""


async def listen_at(server: DualProtocolServer, address: str, port: int, tls: ssl.SSLContext | None) -> Listener:
    """Make ``server`` listen at another address. Raises ``OSError`` if the port is taken or forbidden."""
    return server.listen(await bind_sockets(**build_listen_arguments(address, port)), tls)


class IngressListener:
    """Listens on the same port at each address. ``http`` and ``https`` are the ports, 0 before ``open``."""

    def __init__(self, handle: RequestHandler, addresses: Sequence[str], tls: ssl.SSLContext) -> None:
        self._server = DualProtocolServer(handle)
        self._addresses = addresses
        self._tls = tls
        self.http = 0
        self.https = 0

    async def open(self, chosen: tuple[int, int] = (0, 0), previous: Sequence[int] = ()) -> None:
        """Start listening for HTTP and HTTPS. Raises ``OSError`` if an address does not belong to this machine.

        ``chosen`` and then ``previous`` are the HTTP port and the HTTPS port to try first; 0 stands for no choice.
        """
        http_ports = [port for port in (chosen[0], *previous[:1], *HTTP_PORTS) if port and port != chosen[1]]
        https_ports = [port for port in (chosen[1], *previous[1:], *HTTPS_PORTS) if port]
        self.http = await self._listen_on_first_free(http_ports, None)
        self.https = await self._listen_on_first_free(https_ports, self._tls)

    async def serve_pods(self, entrance: PodEntrance) -> None:
        """Listen at ``entrance`` too, until cancelled. Call it after ``open``, and cancel it before ``close``."""
        has_restarted = asyncio.Event()
        listeners: list[Listener] = []
        async with asyncio.TaskGroup() as group:
            group.create_task(entrance.watch_restarts(has_restarted.set))
            while True:
                await has_restarted.wait()
                has_restarted.clear()
                while listeners:
                    await self._server.stop_listening(listeners.pop())
                listeners.append(await self._listen_at_entrance(entrance, self.http, None))
                listeners.append(await self._listen_at_entrance(entrance, self.https, self._tls))

    async def _listen_at_entrance(self, entrance: PodEntrance, port: int, tls: ssl.SSLContext | None) -> Listener:
        delays = iterate_delays(FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS)
        while True:
            with suppress(OSError):  # The keeper of the network container reports why it does not answer.
                if (bound := await entrance.bind(port)) is not None:
                    return self._server.listen([bound], tls)
            await asyncio.sleep(next(delays))

    async def _listen_on_first_free(self, ports: Sequence[int], tls: ssl.SSLContext | None) -> int:
        for port in ports:
            if await self._try_port(port, tls):
                return port
        port = (await listen_at(self._server, self._addresses[0], 0, tls)).port
        for address in self._addresses[1:]:
            await listen_at(self._server, address, port, tls)
        return port

    async def _try_port(self, port: int, tls: ssl.SSLContext | None) -> bool:
        """Listen on ``port`` at all addresses, or at none if one is taken or not permitted."""
        listeners: list[Listener] = []
        for address in self._addresses:
            try:
                listeners.append(await listen_at(self._server, address, port, tls))
            except OSError:
                for listener in listeners:
                    await self._server.stop_listening(listener)
                return False
        return True

    def drain_stale_tls_connections(self, certificates: Collection[ssl.SSLContext]) -> None:
        """Ask HTTP/2 clients to reconnect if the certificate of their connection is no longer in use."""
        self._server.drain_stale_tls_connections(certificates)

    async def close(self) -> None:
        await self._server.close(STOP_SECONDS)
