"""The names in the cluster: Services and their endpoints. Pure."""

import re
from collections.abc import Container, Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery.encoded import Object

HEADLESS = "None"
SERVICE_LABEL = "kubernetes.io/service-name"
PORT_NUMBERS = range(1, 2**16)
MAX_LABEL_LENGTH = 63
"""Kubernetes does not apply this limit of DNS to the labels of an external name."""
IPV4_TEXT = re.compile(r"\d+(\.\d+){3}")


class ZonePort(msgspec.Struct, frozen=True):
    name: str
    protocol: str
    number: int | None
    """None if the object gives no usable number."""


NO_PORT = ZonePort("", "", None)


class ZoneService(msgspec.Struct, frozen=True):
    """The fields of a Service that DNS needs. ``addresses`` is empty for a headless Service."""

    namespace: str
    name: str
    addresses: tuple[str, ...] = ()
    external_name: str = ""
    ports: tuple[ZonePort, ...] = ()


class ZoneEndpoint(msgspec.Struct, frozen=True):
    """A ready endpoint. With ``is_alias``, ``address`` is a host name."""

    address: str
    hostname: str
    ports: tuple[ZonePort, ...]
    is_alias: bool = False

    @property
    def label(self) -> str:
        """The first part of the endpoint's name: its hostname, or its address with dashes. No label ends in a dash."""
        return self.hostname or self.address.replace(".", "-").replace(":", "-") + "0" * self.address.endswith(":")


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
        self._endpoints_by_address: dict[str, dict[str, list[ZoneEndpoint]]] = {}
        """For each address, its endpoints by the key of their slice."""
        self._endpoints_by_label: dict[str, dict[str, list[ZoneEndpoint]]] = {}
        """For each slice, its endpoints by the first part of their names."""
        self._service_counts: dict[str, int] = {}
        self.namespaces: set[str] = set()

    def get_service(self, namespace: str, name: str) -> ZoneService | None:
        return self._services.get((namespace, name))

    def has_namespace(self, namespace: str) -> bool:
        return namespace in self.namespaces or namespace in self._service_counts

    def list_endpoints(self, service: ZoneService) -> list[ZoneEndpoint]:
        """The ready endpoints. Those of a Service with ``publishNotReadyAddresses`` are all marked as ready."""
        slice_keys = self._slice_keys_by_service.get((service.namespace, service.name), ())
        return [endpoint for key in slice_keys for endpoint in self._slices[key][1]]

    def find_endpoints(self, service: ZoneService, label: str) -> list[ZoneEndpoint]:
        """The ready endpoints whose names begin with this label."""
        slice_keys = self._slice_keys_by_service.get((service.namespace, service.name), ())
        return [endpoint for key in slice_keys for endpoint in self._endpoints_by_label[key].get(label, ())]

    def list_endpoint_names(self, address: str) -> list[str]:
        """The names of the ready endpoints with this address, without the cluster's domain."""
        names: dict[str, None] = {}
        for key, endpoints in self._endpoints_by_address.get(address, {}).items():
            namespace, service = self._slices[key][0]
            names |= dict.fromkeys(f"{endpoint.label}.{service}.{namespace}.svc" for endpoint in endpoints)
        return list(names)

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
            if ZonePort(target.name, "UDP", 53) in service.ports
            and target.number
            and IPV4_TEXT.fullmatch(endpoint.address)
        ]

    def put_service(self, service: ZoneService) -> None:
        self.drop_service(service.namespace, service.name)
        key = (service.namespace, service.name)
        self._services[key] = service
        self._service_counts[service.namespace] = self._service_counts.get(service.namespace, 0) + 1
        for address in service.addresses:
            self._services_by_address.setdefault(address, {})[key] = None

    def drop_service(self, namespace: str, name: str) -> None:
        service = self._services.pop((namespace, name), None)
        if service is None:
            return
        self._service_counts[namespace] -= 1
        if not self._service_counts[namespace]:
            del self._service_counts[namespace]
        for address in service.addresses:
            keys = self._services_by_address[address]
            del keys[(namespace, name)]
            if not keys:
                del self._services_by_address[address]

    def put_slice(self, key: str, service: tuple[str, str], endpoints: tuple[ZoneEndpoint, ...]) -> None:
        self.drop_slice(key)
        self._slices[key] = (service, endpoints)
        self._endpoints_by_label[key] = {}
        for endpoint in endpoints:
            self._endpoints_by_label[key].setdefault(endpoint.label, []).append(endpoint)
            self._endpoints_by_address.setdefault(endpoint.address, {}).setdefault(key, []).append(endpoint)
        self._slice_keys_by_service.setdefault(service, {})[key] = None

    def drop_slice(self, key: str) -> None:
        entry = self._slices.pop(key, None)
        if entry is not None:
            del self._endpoints_by_label[key]
            for address in {endpoint.address for endpoint in entry[1]}:
                del self._endpoints_by_address[address][key]
                if not self._endpoints_by_address[address]:
                    del self._endpoints_by_address[address]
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
        external.removesuffix(".") if _is_host_name(external) else "",
        _parse_ports(spec.get("ports") or ()),
    )


def parse_endpoints(rest: Object) -> tuple[ZoneEndpoint, ...]:
    """The ready endpoints of an EndpointSlice; ``rest`` is the object without its metadata."""
    ports, is_alias = _parse_ports(rest.get("ports") or ()), rest.get("addressType") == "FQDN"
    return tuple(
        ZoneEndpoint(address.removesuffix("."), endpoint.get("hostname") or "", ports, is_alias)
        for endpoint in rest.get("endpoints") or ()
        if (endpoint.get("conditions") or {}).get("ready") is not False
        for address in endpoint["addresses"]
        if not is_alias or _is_host_name(address)
    )


def is_dns_name(text: str) -> bool:
    """Whether a DNS message can hold the name."""
    return all(0 < len(label) <= MAX_LABEL_LENGTH for label in text.removesuffix(".").split("."))


def _is_host_name(text: str) -> bool:
    return is_dns_name(text) and not IPV4_TEXT.fullmatch(text)


def _parse_ports(ports: Iterable[Object]) -> tuple[ZonePort, ...]:
    return tuple(
        ZonePort(
            port.get("name") or "",
            port.get("protocol") or "TCP",
            port["port"] if (port.get("port") or 0) in PORT_NUMBERS else None,
        )
        for port in ports
    )
