"""What a name in the cluster's domain leads to, by the rules of CoreDNS with ``pods insecure``. Pure.

| name, without the domain | targets |
|---|---|
| ``SERVICE.NAMESPACE.svc`` | the ClusterIPs, the ready endpoints of a headless Service, or the external name |
| ``ENDPOINT.SERVICE.NAMESPACE.svc`` | the ready endpoints with that host name, or with that address in dashes |
| ``_PORT._PROTOCOL.SERVICE.NAMESPACE.svc`` | as for the Service, but only with that port |
| ``ADDRESS.NAMESPACE.pod`` | the address, whether a pod has it or not |
"""

import ipaddress
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from orchestrator.network.dns.zone import NO_PORT, Zone, ZonePort, ZoneService

MAX_SUBDOMAIN_LABELS = 2


class NameNotFound(Exception):
    """The name does not exist: NXDOMAIN."""


class Target(NamedTuple):
    """An address and a port behind a name. With ``is_alias``, ``address`` is another name."""

    address: str
    name: str
    """The name that an SRV record gives for the address, without the cluster's domain."""
    port: int | None
    is_alias: bool = False


def find_targets(labels: Sequence[str], zone: Zone) -> list[Target]:
    """The targets of a name, given its labels before the domain. Raises ``NameNotFound``.

    A name that only has other names below it, such as that of a namespace, exists but has no targets.
    """
    if not labels:
        return []
    *rest, kind = labels
    if kind not in ("svc", "pod") or (rest and not zone.has_namespace(rest[-1])):
        raise NameNotFound
    if len(rest) < 2:
        return []
    *subdomain, name, namespace = rest
    if len(subdomain) > MAX_SUBDOMAIN_LABELS:
        raise NameNotFound
    if kind == "pod":
        return [Target(_parse_dashed_address(name), f"{name}.{namespace}.pod", 0)]
    service = zone.get_service(namespace, name)
    if service is None or not (targets := list(_iter_service_targets(service, subdomain, zone))):
        raise NameNotFound
    return targets


def _parse_dashed_address(label: str) -> str:
    is_ipv4 = label.count("-") == 3 and "--" not in label
    try:
        return str(ipaddress.ip_address(label.replace("-", "." if is_ipv4 else ":")))
    except ValueError:
        raise NameNotFound from None


def _iter_service_targets(service: ZoneService, subdomain: Sequence[str], zone: Zone) -> Iterator[Target]:
    name = f"{service.name}.{service.namespace}.svc"
    if service.external_name:
        if not subdomain:
            yield Target(service.external_name, name, None, is_alias=True)
    elif service.addresses and len(subdomain) != 1:
        for port in _select_ports(service.ports, subdomain):
            yield from (Target(address, name, port.number) for address in service.addresses)
    else:
        endpoints = zone.find_endpoints(service, subdomain[0]) if len(subdomain) == 1 else zone.list_endpoints(service)
        for endpoint in endpoints:
            for port in _select_ports(endpoint.ports, subdomain):
                yield Target(endpoint.address, f"{endpoint.label}.{name}", port.number, endpoint.is_alias)


def _select_ports(ports: Sequence[ZonePort], subdomain: Sequence[str]) -> Sequence[ZonePort]:
    if len(subdomain) < 2:
        return ports or (NO_PORT,)
    name, protocol = (label.removeprefix("_") for label in subdomain)
    return [port for port in ports if name in ("", port.name) and protocol in ("", port.protocol.lower())]


def list_reverse_names(name: str, zone: Zone) -> list[str]:
    """The names, without the domain, to which a name in ``in-addr.arpa`` or ``ip6.arpa`` points."""
    if name.endswith(".in-addr.arpa"):
        address = ".".join(reversed(name.removesuffix(".in-addr.arpa").split(".")))
    elif name.endswith(".ip6.arpa"):
        address = _ipv6_from_hex("".join(reversed(name.removesuffix(".ip6.arpa").split("."))))
    else:
        return []
    services = [f"{service.name}.{service.namespace}.svc" for service in zone.services_with_address(address)]
    return services or zone.list_endpoint_names(address)


def _ipv6_from_hex(text: str) -> str:
    """The IPv6 address with these 32 hexadecimal digits; "" if the digits are not valid."""
    try:
        return str(ipaddress.IPv6Address(bytes.fromhex(text)))
    except ValueError:
        return ""
