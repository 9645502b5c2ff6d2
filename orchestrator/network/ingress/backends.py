"""The endpoints behind a port of a Service, from the caches."""

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from aiohttp import web

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.client.view import View
from orchestrator.http.grpc import is_grpc
from orchestrator.network.dns.zone import find_custom_host
from orchestrator.network.ingress.guard import BackendGuard, Network
from orchestrator.network.ingress.table import ServiceBackend
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import SERVICE_LABEL, list_port_endpoints

BY_SERVICE = "ingress-service"
HTTP2_APP_PROTOCOLS = frozenset(("kubernetes.io/h2c", "h2c", "http2", "grpc"))
"""Values of a port's ``appProtocol`` that mean HTTP/2 without TLS."""
TLS_PROTOCOLS = frozenset(("https", "grpcs", "kubernetes.io/wss"))
"""Values of ``appProtocol`` and of the annotation ``backend-protocol`` that mean TLS."""
MAX_ALIASES = 8
MAX_CACHED_BACKENDS = 1024


class ClusterNames(NamedTuple):
    """The names that only cluster DNS knows: those of Services in ``domain``, and the custom ``hosts``."""

    domain: str = "cluster.local"
    hosts: Mapping[str, Sequence[str]] = {}
    zones: Sequence[str] = ()
    """The zones that cluster DNS forwards."""


class BackendResolver:
    def __init__(self, services: Cache, slices: Cache, guard: BackendGuard, names: ClusterNames | None = None) -> None:
        self._names = names or ClusterNames()
        self._guard = guard
        self.services = services
        self._slices = slices
        self._endpoints: dict[tuple[str, str], tuple[Sequence[View], tuple[Endpoint, ...]]] = {}
        """The endpoints of each Service and port name, with the Service and the slices from which they were read."""
        self._unguarded: dict[ServiceBackend, tuple[Endpoint, ...]] = {}
        """The last endpoints of each backend that had no guarded address."""

    @classmethod
    async def from_informers(
        cls, informers: Informers, allowed: Sequence[Network], names: ClusterNames | None = None
    ) -> BackendResolver:
        return cls(
            await informers.cache(SERVICES),
            await informers.cache(ENDPOINTSLICES, {BY_SERVICE: _index_by_service}),
            BackendGuard(informers, allowed),
            names,
        )

    def speaks_http2(self, backend: ServiceBackend, request: web.BaseRequest) -> bool:
        """Whether to send a request by HTTP/2. gRPC needs it."""
        if backend.http2 or (request.version.major > 1 and is_grpc(request.headers)):
            return True
        return self._has_app_protocol(backend, HTTP2_APP_PROTOCOLS)

    def speaks_tls(self, backend: ServiceBackend, protocol: str) -> bool:
        """Whether to connect by TLS. ``protocol`` is the annotation ``backend-protocol``, which overrides the port."""
        return protocol.lower() in TLS_PROTOCOLS if protocol else self._has_app_protocol(backend, TLS_PROTOCOLS)

    def _has_app_protocol(self, backend: ServiceBackend, protocols: frozenset[str]) -> bool:
        service = self.services.get(backend.namespace, backend.service)
        ports = () if service is None else service.spec.get("ports") or ()
        return any(
            port.get("appProtocol", "").lower() in protocols
            for port in ports
            if "appProtocol" in port and backend.port in (port["port"], port.get("name"))
        )

    async def resolve_endpoints(self, backend: ServiceBackend) -> tuple[Endpoint, ...]:
        """The endpoints to which a router may connect. All have IP addresses."""
        if max(len(self._endpoints), len(self._unguarded)) >= MAX_CACHED_BACKENDS:
            self._endpoints, self._unguarded = {}, {}
        endpoints = self._list_endpoints(backend)
        if endpoints is not self._unguarded.get(backend):
            if self._guard.guards_any(endpoints):
                return await self._guard.select_endpoints(backend.namespace, endpoints)
            self._unguarded[backend] = endpoints
        return endpoints

    def describe_missing_endpoints(self, backend: ServiceBackend) -> str:
        text = f"service/{backend.service} in {backend.namespace} has no endpoint for port {backend.port}"
        if self._list_endpoints(backend):
            return f"{text} whose address is known and is neither a loopback nor a link-local address."
        return f"{text}."

    def _list_endpoints(self, backend: ServiceBackend, aliases: int = 0) -> tuple[Endpoint, ...]:
        key = f"{backend.namespace}/{backend.service}"
        service = self.services.get_key(key)
        if service is None:
            return ()
        ports = [port for port in service.spec.get("ports") or () if backend.port in (port["port"], port.get("name"))]
        if service.spec.get("type") == "ExternalName":  # It need not list its ports.
            number = ports[0]["port"] if ports else backend.port
            return self._follow_name(service.spec["externalName"], number, aliases) if isinstance(number, int) else ()
        if not ports:
            return ()
        port_name, slices = ports[0].get("name", ""), self._slices.by_index(BY_SERVICE, key)
        sources, endpoints = self._endpoints.get((key, port_name), ((), ()))
        if sources != [service, *slices]:
            families = service.spec.get("ipFamilies") or ()
            endpoints = endpoints_of_first_family(families, [view.object for view in slices], port_name)
            self._endpoints[key, port_name] = [service, *slices], endpoints
        return endpoints

    def _follow_name(self, name: str, port: int, aliases: int) -> tuple[Endpoint, ...]:
        """Resolve the names of the cluster. Other names are left to the machine's resolver."""
        if aliases == MAX_ALIASES:
            return ()
        key = name.lower().removesuffix(".")
        if (targets := find_custom_host(self._names.hosts, key, (self._names.domain, *self._names.zones))) is not None:
            return tuple(found for target in targets for found in self._follow_name(target, port, aliases + 1))
        service, _, rest = key.partition(".")
        namespace, _, zone = rest.partition(".")
        if zone in ("svc", f"svc.{self._names.domain}"):
            return self._list_endpoints(ServiceBackend(namespace, service, port), aliases + 1)
        return (Endpoint(name, port),)


def endpoints_of_first_family(
    families: Sequence[str], slices: Sequence[Object], port_name: str
) -> tuple[Endpoint, ...]:
    """The endpoints of the first IP family that has any, because many programs listen only on their IPv4 address."""
    for family in families:
        family_endpoints = list_port_endpoints(
            [endpoint_slice for endpoint_slice in slices if endpoint_slice.get("addressType") == family], port_name
        )
        if family_endpoints:
            return family_endpoints
    return list_port_endpoints(slices, port_name)


def _index_by_service(view: View) -> Iterable[str]:
    name = view.labels.get(SERVICE_LABEL)
    return (f"{view.namespace}/{name}",) if name else ()
