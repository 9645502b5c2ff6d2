"""Rules of the ``proxy`` subresources: the form of names, the port that a name selects, and allowed addresses. Pure."""

import ipaddress
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.limits import is_decimal
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.endpoints import SERVICE_NAME

SCHEMES = ("", "http", "https")
MAX_PORT = 65535
NOT_ALLOWED = "address not allowed"
UNREACHABLE = "error trying to reach service: "
"""The beginning of the message when a backend cannot be reached."""
METADATA_SERVERS = frozenset(map(ipaddress.ip_address, ("fd00:ec2::254", "100.100.100.200", "168.63.129.16")))
"""Metadata servers of clouds outside the link-local range: AWS over IPv6, Alibaba and Azure."""


class ProxyTarget(NamedTuple):
    """The parts of ``[SCHEME:]NAME[:PORT]``; ``port`` is a number, a name or empty."""

    scheme: str
    name: str
    port: str


class EndpointCandidate(NamedTuple):
    """An endpoint of a Service and the name of its pod."""

    address: str
    port: int
    pod: str


def parse_proxy_target(resource: str, text: str) -> ProxyTarget:
    """Parse the name in the URL. A scheme requires the second colon, as in ``https:web:``. Raises BadRequest."""
    parts = text.split(":")
    match parts:
        case [name]:
            target = ProxyTarget("", name, "")
        case [name, port]:
            target = ProxyTarget("", name, port)
        case [scheme, name, port]:
            target = ProxyTarget(scheme, name, port)
        case _:
            target = ProxyTarget("", "", "")
    if not target.name or target.scheme not in SCHEMES:
        raise errors.bad_request(f"invalid {resource.removesuffix('s')} request {quote(text)}")
    return target


def is_number(port: str) -> bool:
    return is_decimal(port)


def select_pod_port(pod: Mapping[str, Any], target: ProxyTarget) -> int:
    """The requested port, else the pod's first declared one, else the default of the scheme.

    Raises ServiceUnavailable if ``target.port`` is not a port number.
    """
    if target.port:
        if not is_number(target.port):
            raise errors.service_unavailable(f"{UNREACHABLE}dial tcp: lookup tcp/{target.port}: unknown port")
        if not 0 < int(target.port) <= MAX_PORT:
            raise errors.service_unavailable(f"{UNREACHABLE}dial tcp: address {target.port}: invalid port")
        return int(target.port)
    declared = [
        port["containerPort"] for container in pod["spec"]["containers"] for port in container.get("ports") or ()
    ]
    return declared[0] if declared else 443 if target.scheme == "https" else 80


def find_service_port_name(service: Mapping[str, Any], target: ProxyTarget) -> str:
    """The name of the Service's port with the requested number. Raises ServiceUnavailable."""
    for port in service["spec"].get("ports") or ():
        if port["port"] == int(target.port):
            return port.get("name") or ""
    raise errors.service_unavailable(f"no service port {int(target.port)} found for service {quote(target.name)}")


def iter_endpoint_candidates(
    slices: Sequence[Mapping[str, Any]], service: str, port: str
) -> Iterator[EndpointCandidate]:
    """The ready endpoints of a Service that belong to pods of its namespace, from the namespace's EndpointSlices."""
    for endpoint_slice in slices:
        metadata = endpoint_slice["metadata"]
        if (metadata.get("labels") or {}).get(SERVICE_NAME) != service:
            continue
        ports = [
            slice_port["port"]
            for slice_port in endpoint_slice.get("ports") or ()
            if (slice_port.get("name") or "") == port
        ]
        for endpoint in endpoint_slice.get("endpoints") or ():
            target = endpoint.get("targetRef") or {}
            is_pod = target.get("kind") == "Pod" and target.get("namespace") == metadata["namespace"]
            if is_pod and (endpoint.get("conditions") or {}).get("ready") is not False:
                yield from (EndpointCandidate(endpoint["addresses"][0], number, target["name"]) for number in ports)


def pod_addresses(pod: Mapping[str, Any]) -> list[str]:
    status = pod.get("status") or {}
    return [entry["ip"] for entry in status.get("podIPs") or ()] or [ip for ip in (status.get("podIP"),) if ip]


def is_allowed_address(address: str, node_addresses: Iterable[str]) -> bool:
    """Whether requests may be sent to this address of a pod.

    As upstream, it must be a global unicast address. A loopback address is allowed if the pod's node has one too: then
    the node is this machine, where pods of the process runtime have loopback addresses.
    """
    ip = _parse_address(address)
    if ip is None or ip in METADATA_SERVERS:
        return False
    if ip.is_loopback:
        return any(node is not None and node.is_loopback for node in map(_parse_address, node_addresses))
    broadcast = ip == ipaddress.IPv4Address("255.255.255.255")
    return not (ip.is_unspecified or ip.is_multicast or ip.is_link_local or broadcast)


def _parse_address(address: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address | None:
    try:
        ip = ipaddress.ip_address(address)
    except ValueError:
        return None
    return getattr(ip, "ipv4_mapped", None) or ip
