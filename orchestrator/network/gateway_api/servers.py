"""The servers of one Gateway, and the Service that leads to them.

The Service has the Gateway's address and ports. Its endpoints are the ports at which this process listens for the
Gateway.
"""

import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from hashlib import sha256
from typing import NamedTuple

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.http.proxying import RequestHandler as HandleAtPort
from orchestrator.http.server import DualProtocolServer
from orchestrator.network.gateway_api.cluster_info import GROUP
from orchestrator.network.gateway_api.streams import EndpointChooser, StreamProxyServer
from orchestrator.network.ingress.certificates import CertificateSelector, make_server_context
from orchestrator.network.ingress.listener import listen_at
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import SERVICE_LABEL

PortRequestHandler = Callable[[int, web.BaseRequest], Awaitable[web.StreamResponse]]
"""Serves a request that arrived at a port of the Gateway."""
PortEndpointChooser = Callable[[int, str], Awaitable[Sequence[Endpoint]]]
"""Returns the endpoints for a connection, given the Gateway's port and the host that the client asks for."""

MAX_NAME_LENGTH = 63
SERVICE_SUFFIX = "-podium"
STOP_SECONDS = 5.0
"""How long open requests may still run when a port closes."""


class PortConfig(NamedTuple):
    """What a port of a Gateway serves."""

    http: bool
    """Whether the port serves HTTP; other connections are passed on unchanged."""
    certificates: Mapping[str, ssl.SSLContext] | None
    """The certificates by hostname, if the Gateway terminates TLS."""
    tls_passthrough: bool = False
    """Whether the backends terminate TLS. The host name is then read from the first bytes of a connection."""

    @property
    def fixed_settings(self) -> tuple[bool, bool, bool]:
        """The settings that a running server cannot change: if they differ, the port needs a new server."""
        return self.http, self.certificates is not None, self.tls_passthrough


class PortServer:
    """The server for one port of a Gateway."""

    def __init__(
        self,
        config: PortConfig,
        handle: HandleAtPort,
        choose: EndpointChooser,
        default_pair: Callable[[], tuple[bytes, bytes]],
    ) -> None:
        self.fixed_settings = config.fixed_settings
        self.local_ports: tuple[int, ...] = ()
        """The local port on which the server listens, for each address."""
        self._certificates = (
            CertificateSelector(make_server_context(*default_pair()), default_pair)
            if config.certificates is not None
            else None
        )
        tls = self._certificates.default_context if self._certificates is not None else None
        self._streams = None if config.http else StreamProxyServer(choose, passthrough=config.tls_passthrough, tls=tls)
        self._server = DualProtocolServer(handle)

    async def open(self, addresses: Sequence[str]) -> None:
        if self._streams is not None:
            self.local_ports = tuple([await self._streams.open(address) for address in addresses])
            return
        tls = self._certificates.default_context if self._certificates is not None else None
        self.local_ports = tuple([(await listen_at(self._server, address, 0, tls)).port for address in addresses])

    def set_certificates(self, hosts: Mapping[str, ssl.SSLContext]) -> None:
        """Serve these TLS certificates from now on."""
        assert self._certificates is not None, "this port does not end TLS"
        self._certificates.hosts = hosts
        self._server.drain_stale_tls_connections(self._certificates.list_current_contexts())

    async def close(self) -> None:
        if self._streams is not None:
            await self._streams.close()
        else:
            await self._server.close(STOP_SECONDS)


class GatewayServers:
    """Listens at ``addresses``, with one server for each port of the Gateway."""

    def __init__(
        self,
        addresses: Sequence[str],
        handle: PortRequestHandler,
        choose: PortEndpointChooser,
        default_pair: Callable[[], tuple[bytes, bytes]],
    ) -> None:
        self._addresses = addresses
        self._handle = handle
        self._choose = choose
        self._default_pair = default_pair
        """Returns the current certificate and key for clients that name no known host."""
        self._servers: dict[int, PortServer] = {}

    @property
    def ports(self) -> dict[int, tuple[int, ...]]:
        """The local ports for each port of the Gateway, one at each address."""
        return {number: port.local_ports for number, port in self._servers.items()}

    async def sync_ports(self, wanted: Mapping[int, PortConfig]) -> None:
        """Open, replace and close servers so that they match the ``wanted`` ports."""
        for number, port in list(self._servers.items()):
            if number not in wanted or port.fixed_settings != wanted[number].fixed_settings:
                del self._servers[number]
                await port.close()
        for number, config in wanted.items():
            if number not in self._servers:
                port = PortServer(
                    config, partial(self._handle, number), partial(self._choose, number), self._default_pair
                )
                await port.open(self._addresses)
                self._servers[number] = port
            if config.certificates is not None:
                self._servers[number].set_certificates(config.certificates)

    async def close(self) -> None:
        await self.sync_ports({})


def service_name(gateway: str) -> str:
    """The name of the Gateway's Service; a long one is cut and made unique by a hash."""
    if len(gateway) + len(SERVICE_SUFFIX) <= MAX_NAME_LENGTH:
        return gateway + SERVICE_SUFFIX
    digest = sha256(gateway.encode()).hexdigest()[:8]
    return f"{gateway[: MAX_NAME_LENGTH - len(SERVICE_SUFFIX) - 9].rstrip('-.')}-{digest}{SERVICE_SUFFIX}"


def list_slice_names(gateway: str, count: int) -> list[str]:
    name = service_name(gateway)
    return [name if index == 0 else f"{name}-{index + 1}" for index in range(count)]


def gateway_addresses(service: Object, *, has_pool: bool) -> tuple[str, ...]:
    """The addresses of a Gateway: its Service's load balancer addresses.

    Until those are assigned, the ClusterIPs take their place, unless the address will come from a pool.
    """
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    assigned = tuple(entry["ip"] for entry in ingress if "ip" in entry)
    return assigned if assigned or has_pool else tuple(service["spec"].get("clusterIPs") or ())


def build_service_and_slices(
    gateway: Object, addresses: Sequence[str], ports: Mapping[int, Sequence[int]]
) -> tuple[Object, list[Object]]:
    """Builds a Gateway's Service and its EndpointSlices, which point to the local ``ports`` at ``addresses``."""
    metadata = gateway["metadata"]
    name = service_name(metadata["name"])
    owner = {
        "apiVersion": gateway["apiVersion"],
        "kind": "Gateway",
        "name": metadata["name"],
        "uid": metadata["uid"],
        "controller": True,
    }
    infrastructure = gateway["spec"].get("infrastructure") or {}
    common: Object = {
        "name": name,
        "namespace": metadata["namespace"],
        "ownerReferences": [owner],
        "annotations": infrastructure.get("annotations") or {},
    }
    labels = (infrastructure.get("labels") or {}) | {f"{GROUP}/gateway-name": metadata["name"]}
    service = {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": common | {"labels": labels},
        "spec": {
            "type": "LoadBalancer",
            "allocateLoadBalancerNodePorts": False,
            "ipFamilyPolicy": "PreferDualStack" if len(addresses) > 1 else "SingleStack",
            "ports": [{"name": f"port-{port}", "port": port, "protocol": "TCP"} for port in sorted(ports)],
        },
    }
    managed = {SERVICE_LABEL: name, "endpointslice.kubernetes.io/managed-by": "gateway.podium.dev"}
    slice_names = list_slice_names(metadata["name"], len(addresses))
    slices = [
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": common | {"name": slice_names[index], "labels": labels | managed},
            "addressType": "IPv6" if ":" in address else "IPv4",
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
            "ports": [
                {"name": f"port-{port}", "port": ports[port][index], "protocol": "TCP"} for port in sorted(ports)
            ],
        }
        for index, address in enumerate(addresses)
    ]
    return service, slices
