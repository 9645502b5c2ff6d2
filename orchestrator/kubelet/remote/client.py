"""The HTTPS port of a kubelet on another machine: its address, and mutual TLS authentication.

The kubelet's certificate must be signed by the authority that its Node object names: only the node itself, and
administrators, can write that object. The kubelet authenticates the API server by a certificate of the cluster's CA.
"""

import socket
import ssl
from collections.abc import Callable
from contextlib import suppress
from functools import lru_cache

import aiohttp
import msgspec

from actors import Refused
from actors.remoting.reloading import ReloadingContext
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.http.client_response import LosslessResponse
from orchestrator.pki.client_context import create_client_context
from orchestrator.pki.loading import load_certificate_and_key

CONNECT_SECONDS = 5.0
REQUEST_SECONDS = 60.0
KEEPALIVE_OPTIONS = {"TCP_KEEPIDLE": 15, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 3}
"""A quiet stream, such as that of ``logs -f``, ends 30 s after its connection has been lost without a reset."""
MAX_CONTEXTS = 256
KeyPairFactory = Callable[[], tuple[bytes, bytes]]
"""Returns the current certificate and key of the API server, as PEM."""


class KubeletEndpoint(msgspec.Struct, frozen=True):
    host: str
    port: int
    authority: str

    def url(self, path: str) -> str:
        host = format_url_host(self.host)
        return f"https://{host}:{self.port}/{path}"


def kubelet_endpoint(node: Object) -> KubeletEndpoint | None:
    """Pure: where the kubelet of a Node listens; None if the node is not one that has joined, or not ready yet."""
    authority = (node["metadata"].get("annotations") or {}).get(KUBELET_AUTHORITY_ANNOTATION)
    status = node.get("status") or {}
    addresses = [address["address"] for address in status.get("addresses") or () if address["type"] == "InternalIP"]
    port = ((status.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}).get("Port")
    return KubeletEndpoint(addresses[0], int(port), authority) if authority and addresses and port else None


class KubeletClient:
    """An HTTPS client for the kubelet of one node. ``find_node`` returns the current Node object, or None if it is
    deleted."""

    def __init__(self, name: str, find_node: Callable[[], Object | None], make_pair: KeyPairFactory) -> None:
        self._name = name
        self._find_node = find_node
        self._make_pair = make_pair
        self._session: aiohttp.ClientSession | None = None
        self._endpoint: KubeletEndpoint | None = None

    async def request(self, method: str, path: str, query: dict[str, str] | None = None) -> bytes:
        """The body of a successful response. Raises ``Refused``."""
        session, endpoint = await self._ensure_session()
        try:
            async with session.request(
                method, endpoint.url(path), params=query, server_hostname=self._name
            ) as response:
                body = await response.read()
        except (aiohttp.ClientError, TimeoutError, OSError) as failure:
            raise self._unreachable_error(endpoint, failure) from failure
        if response.status >= 400:
            raise Refused("not-found" if response.status == 404 else "failed", body.decode(errors="replace").strip())
        return body

    async def open_websocket(self, path: str) -> aiohttp.ClientWebSocketResponse:
        """Open a WebSocket to ``path`` of the kubelet. Raises ``Refused``."""
        session, endpoint = await self._ensure_session()
        try:
            websocket = await session.ws_connect(endpoint.url(path), server_hostname=self._name, max_msg_size=0)
        except (aiohttp.ClientError, TimeoutError, OSError) as failure:
            raise self._unreachable_error(endpoint, failure) from failure
        if (connection := websocket.get_extra_info("socket")) is not None:
            _enable_keepalive(connection)
        return websocket

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

    def _unreachable_error(self, endpoint: KubeletEndpoint, failure: Exception) -> Refused:
        reason = str(failure) or type(failure).__name__
        return Refused("failed", f"the kubelet of node {self._name} at {endpoint.host}:{endpoint.port}: {reason}")

    async def _ensure_session(self) -> tuple[aiohttp.ClientSession, KubeletEndpoint]:
        node = self._find_node()
        endpoint = None if node is None else kubelet_endpoint(node)
        if endpoint is None:
            raise Refused("failed", f"node {self._name} has not named the port of its kubelet yet")
        if self._session is None or self._endpoint != endpoint:
            await self.close()
            timeout = aiohttp.ClientTimeout(total=REQUEST_SECONDS, sock_connect=CONNECT_SECONDS)
            tls = ReloadingContext(lambda: _make_tls_context(endpoint.authority, *self._make_pair()))
            connector = aiohttp.TCPConnector(ssl=tls, limit=0)
            self._session = aiohttp.ClientSession(connector=connector, timeout=timeout, response_class=LosslessResponse)
            self._endpoint = endpoint
        return self._session, endpoint


def _enable_keepalive(connection: socket.socket) -> None:
    """The kernel answers these probes. A ping would go unanswered while the kubelet waits for a slow container."""
    with suppress(OSError):  # The connection has ended already.
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in KEEPALIVE_OPTIONS.items():
            if hasattr(socket, name):
                connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


@lru_cache(MAX_CONTEXTS)
def _make_tls_context(authority: str, certificate: bytes, key: bytes) -> ssl.SSLContext:
    context = create_client_context(authority)
    load_certificate_and_key(context, certificate + b"\n" + key)
    return context
