"""Keeps Ingresses and Gateways from the machine's loopback and link-local addresses.

The routers run on the machine's network. Without this guard, an ExternalName or a hand-written endpoint would publish
a server that listens only on localhost, or the metadata service of a cloud.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Iterable, Sequence

from actors import AskTimeout
from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import PODS
from orchestrator.client.view import View
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import CACHE_SIZE

Network = ipaddress.IPv4Network | ipaddress.IPv6Network

GUARDED_NETWORKS = tuple(
    ipaddress.ip_network(text)
    # A connection to the unspecified address reaches the loopback interface.
    for text in ("127.0.0.0/8", "0.0.0.0/8", "169.254.0.0/16", "::1/128", "::/128", "fe80::/10")
)
BY_ADDRESS = "ingress-pod-address"
NAME_TTL_SECONDS = 10.0
MAX_CACHED_NAMES = 1024


@bounded_cache(CACHE_SIZE)
def parse_address(host: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    """The address that a connection to ``host`` reaches; None if ``host`` must be resolved first."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return None
    return (address.ipv4_mapped or address) if isinstance(address, ipaddress.IPv6Address) else address


@bounded_cache(CACHE_SIZE)
def is_guarded(host: str, allowed: tuple[Network, ...] = ()) -> bool:
    """Whether ``host`` is not known to be an address outside of ``GUARDED_NETWORKS`` or inside of ``allowed``."""
    address = parse_address(host)
    if address is None:
        return True
    return any(address in network for network in GUARDED_NETWORKS) and not any(address in net for net in allowed)


class BackendGuard:
    """Selects the endpoints to which a router may connect. ``allowed`` has the administrator's exceptions."""

    def __init__(self, informers: Informers, allowed: Sequence[Network]) -> None:
        self._informers = informers
        self._allowed = tuple(allowed)
        self._names: dict[str, tuple[float, list[str]]] = {}
        """For each resolved name, the time at which the entry expires and the addresses."""

    def guards_any(self, endpoints: Iterable[Endpoint]) -> bool:
        return any(is_guarded(endpoint.address, self._allowed) for endpoint in endpoints)

    async def select_endpoints(self, namespace: str, endpoints: tuple[Endpoint, ...]) -> tuple[Endpoint, ...]:
        """The permitted endpoints of a Service in ``namespace``.

        Names are replaced with their addresses, so that a second DNS response cannot lead the connection elsewhere.
        """
        return tuple(
            [
                Endpoint(address, endpoint.port, endpoint.pod)
                for endpoint in endpoints
                for address in await self._resolve_host(endpoint.address)
                if not is_guarded(address, self._allowed) or await self._has_pod_at(namespace, address)
            ]
        )

    async def _resolve_host(self, host: str) -> list[str]:
        if parse_address(host) is not None:
            return [host]
        loop = asyncio.get_running_loop()
        expiry, addresses = self._names.get(host, (0.0, []))
        if host in self._names and loop.time() < expiry:
            return addresses
        try:
            records = await loop.getaddrinfo(host, None, type=socket.SOCK_STREAM)
        except OSError, UnicodeError:
            return []
        # Many programs listen only on IPv4, so IPv6 addresses are used only if the name has no others.
        ipv4_records = [record for record in records if record[0] == socket.AF_INET]
        addresses = list(dict.fromkeys(str(record[4][0]) for record in ipv4_records or records))
        if len(self._names) >= MAX_CACHED_NAMES:
            del self._names[next(iter(self._names))]
        self._names[host] = loop.time() + NAME_TTL_SECONDS, addresses
        return addresses

    async def _has_pod_at(self, namespace: str, address: str) -> bool:
        """Pods have loopback addresses if the daemon may not create networks. Only their node reports the address."""
        pods = await self._informers.cache(PODS, {BY_ADDRESS: _index_by_address})
        if not pods.synced:
            try:
                await self._informers.synced(PODS)
            except AskTimeout:
                return False
        return pods.count(BY_ADDRESS, f"{namespace}/{address}") > 0


def _index_by_address(view: View) -> Iterable[str]:
    return [f"{view.namespace}/{entry.get('ip')}" for entry in view.status.get("podIPs") or ()]
