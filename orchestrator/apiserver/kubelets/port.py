"""``KubeletPort``: the actor that serves the HTTPS API of one node's kubelet at a port of its own.

Until the first client connects there is only the listening socket: certificate and HTTP server are made then.
"""

import asyncio
import socket
import ssl
from collections.abc import Callable
from typing import Any

from aiohttp import web

from actors import Actor, Exit, Ref, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.frontend_messages import Backend
from orchestrator.apiserver.kubelets.access import check_kubelet_access
from orchestrator.apiserver.kubelets.paths import serve_kubelet
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import ApiRequest
from orchestrator.http.limits.web_server import LimitedWebServer
from orchestrator.http.proxying import ignore_disconnects

STOP_SECONDS = 1.0
"""How long open requests may still run when the actor stops."""
CHECK_SECONDS = 3.0
"""The interval at which the port looks for retired certificate authorities."""


class _CheckAuthorities(Tell, wire_name="orchestrator.apiserver.kubelets.port._CheckAuthorities"):
    """A timer message: end the connections of clients whose certificate authority was retired."""


class _FirstConnection(Tell, wire_name="orchestrator.apiserver.kubelets.port._Called"):
    """A message that says that the first client has connected to the listening socket."""


class LazyHttpsPort(Actor):
    """Serves HTTPS on the socket ``listener``, which stays open when the actor stops.

    ``make_tls`` builds the TLS context and may be slow.
    """

    def __init__(self, listener: socket.socket, make_tls: Callable[[], ssl.SSLContext]) -> None:
        self._listener = listener
        self._make_tls = make_tls
        self._server: LimitedWebServer | None = None
        self._tls: ssl.SSLContext
        self._issuers: set[object] = set()

    async def start(self) -> None:
        reference = self.context.ref
        asyncio.get_running_loop().add_reader(self._listener, lambda: self._on_first_connection(reference))

    def _on_first_connection(self, reference: Ref[_FirstConnection]) -> None:
        asyncio.get_running_loop().remove_reader(self._listener)
        reference.tell_nowait(_FirstConnection())

    async def receive(self, message: _FirstConnection | _CheckAuthorities) -> Any:
        if isinstance(message, _FirstConnection):
            await self._start_http_server()
            return
        assert self._server is not None
        previous, self._issuers = self._issuers, self._list_issuers()
        if previous - self._issuers:
            self._server.abort_unverified_connections(self._issuers)

    def _list_issuers(self) -> set[object]:
        return {authority["subject"] for authority in self._tls.get_ca_certs()}

    async def _start_http_server(self) -> None:
        self._tls = await self.context.blocking(self._make_tls)
        self._issuers = self._list_issuers()
        self._server = LimitedWebServer(ignore_disconnects(self._handle_request))
        self._server.listen([self._listener.dup()], self._tls)
        self.context.send_every(CHECK_SECONDS, _CheckAuthorities())

    async def stop(self, exit: Exit) -> None:
        asyncio.get_running_loop().remove_reader(self._listener)
        if self._server is not None:
            await self._server.close(STOP_SECONDS)

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        raise NotImplementedError


class KubeletPort(LazyHttpsPort):
    """Serves one kubelet's HTTPS API. ``client`` is the kubelet's API client."""

    def __init__(
        self,
        api: Ref[ApiRequest],
        client: Client,
        backend: Backend,
        listener: socket.socket,
        make_tls: Callable[[], ssl.SSLContext],
    ) -> None:
        self._api = api
        self._client = client
        self._backend = backend
        super().__init__(listener, make_tls)

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        assert self._server is not None
        try:
            error_response = await check_kubelet_access(
                self._client, self._backend.node, request, self._server.connection_table
            )
        except (StatusError, TransportError) as failure:
            self.context.log.warning("a client of the kubelet could not be reviewed", reason=str(failure))
            return web.Response(status=500, text="Authorization error\n")
        if error_response is not None:
            return error_response
        return await serve_kubelet(self, self._api, request, self._backend, request.path)
