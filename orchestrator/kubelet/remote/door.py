"""The HTTPS port of a kubelet on another machine: its address, and mutual TLS authentication.

The kubelet's certificate must be signed by the authority that its Node object names: only the node itself, and
administrators, can write that object. The kubelet authenticates the API server by a certificate of the cluster's CA.
"""

from __future__ import annotations

import ssl
import tempfile
from collections.abc import Callable
from typing import Any

import aiohttp
import msgspec

from actors import Refused
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.joining import SERVING

CONNECT_SECONDS = 5.0
REQUEST_SECONDS = 60.0
MakePair = Callable[[], tuple[bytes, bytes]]
"""Returns certificate and key of the API server, as PEM."""


class Place(msgspec.Struct, frozen=True):
    host: str
    port: int
    authority: str

    def url(self, path: str) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"https://{host}:{self.port}/{path}"


def place_of(node: Object) -> Place | None:
    """Pure: where the kubelet of a Node listens; None if the node is not one that has joined, or not ready yet."""
    authority = (node["metadata"].get("annotations") or {}).get(SERVING)
    status = node.get("status") or {}
    addresses = [one["address"] for one in status.get("addresses") or () if one["type"] == "InternalIP"]
    port = ((status.get("daemonEndpoints") or {}).get("kubeletEndpoint") or {}).get("Port")
    return Place(addresses[0], int(port), authority) if authority and addresses and port else None


class KubeletDoor:
    """``find`` returns the current Node object; None: it is deleted."""

    def __init__(self, name: str, find: Callable[[], Object | None], make_pair: MakePair) -> None:
        self._name = name
        self._find = find
        self._make_pair = make_pair
        self._session: aiohttp.ClientSession | None = None
        self._place: Place | None = None

    async def request(self, method: str, path: str, query: dict[str, str] | None = None) -> bytes:
        """The body of a successful answer. Raises ``Refused``."""
        session, place = await self._open()
        try:
            async with session.request(method, place.url(path), params=query, server_hostname=self._name) as answer:
                body = await answer.read()
        except (aiohttp.ClientError, TimeoutError, OSError) as failure:
            raise self._silent(place, failure) from failure
        if answer.status >= 400:
            raise Refused("not-found" if answer.status == 404 else "failed", body.decode(errors="replace").strip())
        return body

    async def socket(self, path: str) -> aiohttp.ClientWebSocketResponse:
        """Raises ``Refused``."""
        session, place = await self._open()
        try:
            return await session.ws_connect(place.url(path), server_hostname=self._name, max_msg_size=0)
        except (aiohttp.ClientError, TimeoutError, OSError) as failure:
            raise self._silent(place, failure) from failure

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

    def _silent(self, place: Place, failure: Exception) -> Refused:
        reason = str(failure) or type(failure).__name__
        return Refused("failed", f"the kubelet of node {self._name} at {place.host}:{place.port}: {reason}")

    async def _open(self) -> tuple[aiohttp.ClientSession, Place]:
        node = self._find()
        place = None if node is None else place_of(node)
        if place is None:
            raise Refused("failed", f"node {self._name} has not named the port of its kubelet yet")
        if self._session is None or self._place != place:
            await self.close()
            timeout = aiohttp.ClientTimeout(total=REQUEST_SECONDS, sock_connect=CONNECT_SECONDS)
            connector = aiohttp.TCPConnector(ssl=_context(place.authority, *self._make_pair()), limit=0)
            self._session, self._place = aiohttp.ClientSession(connector=connector, timeout=timeout), place
        return self._session, place


def _context(authority: str, certificate: bytes, key: bytes) -> ssl.SSLContext:
    context: Any = ssl.create_default_context(cadata=authority)
    with tempfile.NamedTemporaryFile() as pair:  # OpenSSL reads keys only from a file
        pair.write(certificate + b"\n" + key)
        pair.flush()
        context.load_cert_chain(pair.name)
    made: ssl.SSLContext = context
    return made
