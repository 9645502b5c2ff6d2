"""The HTTP and HTTPS servers of the router."""

from __future__ import annotations

import ssl
from collections.abc import Collection, Sequence

from aiohttp import web

from orchestrator.http.proxying import RequestHandler
from orchestrator.http.server import DualProtocolServer
from orchestrator.network.proxy.listening import create_site

HTTP_PORTS, HTTPS_PORTS = (80, 8080, 0), (443, 8443, 0)
"""The ports to try, in order. 0 lets the kernel choose a free port."""
STOP_SECONDS = 5.0
"""How long open requests may still run when the router stops."""


async def open_site(runner: web.ServerRunner, address: str, port: int, tls: ssl.SSLContext | None) -> int:
    """Make ``runner`` listen at another address and return the port. Raises ``OSError`` if it is taken or forbidden."""
    await create_site(runner, address, port, tls).start()
    return int(runner.addresses[-1][1])


class IngressListener:
    """Listens on the same port at each address. ``http`` and ``https`` are the ports, 0 before ``open``."""

    def __init__(self, handle: RequestHandler, addresses: Sequence[str], tls: ssl.SSLContext) -> None:
        self._server = DualProtocolServer(handle)
        self._runner = web.ServerRunner(self._server, handle_signals=False, shutdown_timeout=STOP_SECONDS)
        self._addresses = addresses
        self._tls = tls
        self.http = 0
        self.https = 0

    async def open(self) -> None:
        """Start listening for HTTP and HTTPS. Raises ``OSError`` if an address does not belong to this machine."""
        await self._runner.setup()
        self.http = await self._listen_on_first_free(HTTP_PORTS, None)
        self.https = await self._listen_on_first_free(HTTPS_PORTS, self._tls)

    async def _listen_on_first_free(self, ports: Sequence[int], tls: ssl.SSLContext | None) -> int:
        for port in ports[:-1]:
            if await self._try_port(port, tls):
                return port
        port = await open_site(self._runner, self._addresses[0], ports[-1], tls)
        for address in self._addresses[1:]:
            await open_site(self._runner, address, port, tls)
        return port

    async def _try_port(self, port: int, tls: ssl.SSLContext | None) -> bool:
        """Listen on ``port`` at all addresses, or at none if one is taken or not permitted."""
        existing_sites = self._runner.sites
        for address in self._addresses:
            try:
                await open_site(self._runner, address, port, tls)
            except OSError:
                for new_site in self._runner.sites - existing_sites:
                    await new_site.stop()
                return False
        return True

    def drain_stale_tls_connections(self, certificates: Collection[ssl.SSLContext]) -> None:
        """Ask HTTP/2 clients to reconnect if the certificate of their connection is no longer in use."""
        self._server.drain_stale_tls_connections(certificates)

    async def close(self) -> None:
        await self._runner.cleanup()
