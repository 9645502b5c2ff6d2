"""The servers of one Gateway, and the Service that leads to them.

The Service has the Gateway's address and ports. Its endpoints are the ports at which this process listens for the
Gateway.
"""

from __future__ import annotations

import ssl
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from hashlib import sha256
from typing import NamedTuple

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.forwarding.http import Handle as HandleAtPort
from orchestrator.forwarding.server import Server
from orchestrator.gateway.facts import GROUP
from orchestrator.gateway.streams import Choose, Streams
from orchestrator.ingress.certificates import Certificates
from orchestrator.ingress.listener import open_site
from orchestrator.proxy.portals import SERVICE_LABEL, Endpoint

Handle = Callable[[int, web.BaseRequest], Awaitable[web.StreamResponse]]
"""Serves a request that arrived at a port of the Gateway."""
ChooseAtPort = Callable[[int, str], Sequence[Endpoint]]
"""Returns the endpoints for a connection, given the Gateway's port and the host that the client asks for."""

MAX_NAME = 63
SUFFIX = "-podium"
STOP_SECONDS = 5.0
"""How long open requests may still run when a port closes."""


class Opening(NamedTuple):
    """What a port of a Gateway serves."""

    http: bool
    """Whether the port serves HTTP; other connections are passed on unchanged."""
    certificates: Mapping[str, ssl.SSLContext] | None
    """The certificates by hostname, if the Gateway terminates TLS."""
    named: bool = False
    """Whether the backends terminate TLS. The host name is then read from the first bytes of a connection."""

    @property
    def kind(self) -> tuple[bool, bool, bool]:
        """The settings that a running server cannot change: if they differ, the port needs a new server."""
        return self.http, self.certificates is not None, self.named


class Port:
    """The server for one port of a Gateway."""

    def __init__(
        self, opening: Opening, handle: HandleAtPort, choose: Choose, default: Callable[[], ssl.SSLContext]
    ) -> None:
        self.kind = opening.kind
        self.local: tuple[int, ...] = ()
        """The local port on which the server listens, for each address."""
        self._certificates = Certificates(default()) if opening.certificates is not None else None
        tls = self._certificates.server if self._certificates is not None else None
        self._streams = None if opening.http else Streams(choose, named=opening.named, tls=tls)
        self._server = Server(handle)
        self._runner = web.ServerRunner(self._server, handle_signals=False, shutdown_timeout=STOP_SECONDS)

    async def open(self, addresses: Sequence[str]) -> None:
        if self._streams is not None:
            self.local = tuple([await self._streams.open(address) for address in addresses])
            return
        await self._runner.setup()
        tls = self._certificates.server if self._certificates is not None else None
        self.local = tuple([await open_site(self._runner, address, 0, tls) for address in addresses])

    def renew(self, hosts: Mapping[str, ssl.SSLContext]) -> None:
        """Serve these TLS certificates from now on."""
        assert self._certificates is not None, "this port does not end TLS"
        self._certificates.hosts = hosts
        self._server.renew({self._certificates.server, *hosts.values()})

    async def close(self) -> None:
        if self._streams is not None:
            await self._streams.close()
        else:
            await self._runner.cleanup()


class Entrance:
    """Listens at ``addresses``, with one server for each port of the Gateway."""

    def __init__(
        self, addresses: Sequence[str], handle: Handle, choose: ChooseAtPort, default: Callable[[], ssl.SSLContext]
    ) -> None:
        self._addresses = addresses
        self._handle = handle
        self._choose = choose
        self._default = default
        """Makes the TLS context of a port. Its certificate is for clients that name no known host."""
        self._open: dict[int, Port] = {}

    @property
    def ports(self) -> dict[int, tuple[int, ...]]:
        """The local ports for each port of the Gateway, one at each address."""
        return {number: port.local for number, port in self._open.items()}

    async def follow(self, wanted: Mapping[int, Opening]) -> None:
        """Open, replace and close servers so that they match the ``wanted`` ports."""
        for number, port in list(self._open.items()):
            if number not in wanted or port.kind != wanted[number].kind:
                del self._open[number]
                await port.close()
        for number, opening in wanted.items():
            if number not in self._open:
                port = Port(opening, partial(self._handle, number), partial(self._choose, number), self._default)
                await port.open(self._addresses)
                self._open[number] = port
            if opening.certificates is not None:
                self._open[number].renew(opening.certificates)

    async def close(self) -> None:
        await self.follow({})


def service_name(gateway: str) -> str:
    """The name of the Gateway's Service; a long one is cut and made unique by a hash."""
    if len(gateway) + len(SUFFIX) <= MAX_NAME:
        return gateway + SUFFIX
    digest = sha256(gateway.encode()).hexdigest()[:8]
    return f"{gateway[: MAX_NAME - len(SUFFIX) - 9].rstrip('-.')}-{digest}{SUFFIX}"


def addresses_of(service: Object) -> tuple[str, ...]:
    """The addresses of a Gateway: its Service's load balancer addresses, or the ClusterIPs until those are assigned."""
    ingress = ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    return tuple(one["ip"] for one in ingress if "ip" in one) or tuple(service["spec"].get("clusterIPs") or ())


def objects(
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
    slices = [
        {
            "apiVersion": "discovery.k8s.io/v1",
            "kind": "EndpointSlice",
            "metadata": common | {"name": name if at == 0 else f"{name}-{at + 1}", "labels": labels | managed},
            "addressType": "IPv6" if ":" in address else "IPv4",
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}}],
            "ports": [{"name": f"port-{port}", "port": ports[port][at], "protocol": "TCP"} for port in sorted(ports)],
        }
        for at, address in enumerate(addresses)
    ]
    return service, slices
