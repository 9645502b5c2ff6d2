"""The names in the cluster: Services and their endpoints. Pure."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object

HEADLESS = "None"
SERVICE_LABEL = "kubernetes.io/service-name"


class ZonePort(msgspec.Struct, frozen=True):
    name: str
    protocol: str
    number: int


class ZoneService(msgspec.Struct, frozen=True):
    """The fields of a Service that DNS needs. ``addresses`` is empty for a headless Service."""

    namespace: str
    name: str
    addresses: tuple[str, ...] = ()
    external_name: str = ""
    ports: tuple[ZonePort, ...] = ()
    publish_not_ready: bool = False


class ZoneEndpoint(msgspec.Struct, frozen=True):
    address: str
    hostname: str
    ready: bool
    ports: tuple[ZonePort, ...]

    @property
    def label(self) -> str:
        """The first part of the endpoint's name: its hostname, or its address with dashes."""
        return self.hostname or self.address.replace(".", "-").replace(":", "-")


def find_custom_host(hosts: Mapping[str, Sequence[str]], name: str, zones: Container[str]) -> Sequence[str] | None:
    """The entry for ``name``, or for the longest wildcard. No wildcard reaches into one of ``zones`` from above."""
    targets = hosts.get(name)
    while targets is None and name and name not in zones:
        name = name.partition(".")[2]
        targets = hosts.get(f"*.{name}")
    return targets


class Zone:
    """All Services and EndpointSlices by key; an update replaces the previous entry."""

    def __init__(self, hosts: Mapping[str, Sequence[str]] | None = None, forwarded_zones: Iterable[str] = ()) -> None:
        self.forwarded_zones = tuple(forwarded_zones)
        self.hosts = hosts or {}
        """Custom names, each with its addresses or with the one name that it stands for."""
        self._services: dict[tuple[str, str], ZoneService] = {}
        self._slices: dict[str, tuple[tuple[str, str], tuple[ZoneEndpoint, ...]]] = {}
        self._slice_keys_by_service: dict[tuple[str, str], dict[str, None]] = {}
        self._services_by_address: dict[str, dict[tuple[str, str], None]] = {}
        self._namespaces: dict[str, int] = {}

    def get_service(self, namespace: str, name: str) -> ZoneService | None:
        return self._services.get((namespace, name))

    def has_namespace(self, namespace: str) -> bool:
        return namespace in self._namespaces

    def list_endpoints(self, service: ZoneService) -> list[ZoneEndpoint]:
        """The endpoints of a headless Service without duplicates; unready ones only if the Service publishes them."""
        key = (service.namespace, service.name)
        unique: dict[tuple[str, str], ZoneEndpoint] = {}
        for slice_key in self._slice_keys_by_service.get(key, ()):
            for endpoint in self._slices[slice_key][1]:
                if endpoint.ready or service.publish_not_ready:
                    unique.setdefault((endpoint.address, endpoint.hostname), endpoint)
        return list(unique.values())

    def services_with_address(self, address: str) -> list[ZoneService]:
        """The Services with this ClusterIP."""
        return [self._services[key] for key in self._services_by_address.get(address, ())]

    def list_name_servers(self, address: str) -> list[str]:
        """The ready IPv4 endpoints, as ``address:port``, behind UDP port 53 of the ClusterIP ``address``."""
        return [
            f"{endpoint.address}:{target.number}"
            for service in self.services_with_address(address)
            for endpoint in self.list_endpoints(service)
            for target in endpoint.ports
            if ZonePort(target.name, "UDP", 53) in service.ports and ":" not in endpoint.address
        ]

    def put_service(self, service: ZoneService) -> None:
        self.drop_service(service.namespace, service.name)
        key = (service.namespace, service.name)
        self._services[key] = service
        self._namespaces[service.namespace] = self._namespaces.get(service.namespace, 0) + 1
        for address in service.addresses:
            self._services_by_address.setdefault(address, {})[key] = None

    def drop_service(self, namespace: str, name: str) -> None:
        service = self._services.pop((namespace, name), None)
        if service is None:
            return
        self._namespaces[namespace] -= 1
        if not self._namespaces[namespace]:
            del self._namespaces[namespace]
        for address in service.addresses:
            keys = self._services_by_address[address]
            del keys[(namespace, name)]
            if not keys:
                del self._services_by_address[address]

    def put_slice(self, key: str, service: tuple[str, str], endpoints: tuple[ZoneEndpoint, ...]) -> None:
        self.drop_slice(key)
        self._slices[key] = (service, endpoints)
        self._slice_keys_by_service.setdefault(service, {})[key] = None

    def drop_slice(self, key: str) -> None:
        entry = self._slices.pop(key, None)
        if entry is not None:
            slices = self._slice_keys_by_service[entry[0]]
            del slices[key]
            if not slices:
                del self._slice_keys_by_service[entry[0]]


def parse_service(namespace: str, name: str, spec: Object) -> ZoneService:
    addresses = spec.get("clusterIPs") or [spec.get("clusterIP") or HEADLESS]
    external = spec.get("externalName", "") if spec.get("type") == "ExternalName" else ""
    return ZoneService(
        namespace,
        name,
        () if external else tuple(address for address in addresses if address and address != HEADLESS),
        external,
        _parse_ports(spec.get("ports") or ()),
        bool(spec.get("publishNotReadyAddresses")),
    )


def parse_endpoints(rest: Object) -> tuple[ZoneEndpoint, ...]:
    """The endpoints of an EndpointSlice; ``rest`` is the object without its metadata."""
    ports = _parse_ports(rest.get("ports") or ())
    return tuple(
        ZoneEndpoint(address, endpoint.get("hostname") or "", _is_ready(endpoint), ports)
        for endpoint in rest.get("endpoints") or ()
        for address in endpoint["addresses"]
    )


def _is_ready(endpoint: Object) -> bool:
    return bool((endpoint.get("conditions") or {}).get("ready", True))


def _parse_ports(ports: Iterable[Object]) -> tuple[ZonePort, ...]:
    return tuple(
        ZonePort(port.get("name") or "", port.get("protocol") or "TCP", port.get("port") or 0) for port in ports
    )
