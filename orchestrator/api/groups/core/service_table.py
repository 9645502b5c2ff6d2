"""The table columns of Service and Endpoints."""

from typing import Any

from orchestrator.api.table_cells import NONE, format_labels, format_object_age, name_of, parse_columns
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.apimachinery.encoded import Object

SERVICE_COLUMNS = parse_columns("Name", "Type", "Cluster-IP", "External-IP", "Port(s)", "Age", "Selector*")
ENDPOINTS_COLUMNS = parse_columns("Name", "Endpoints", "Age")
_MAX_LISTED_ENDPOINTS = 3


def build_service_row(obj: Object, now: float) -> list[Any]:
    spec = obj.get("spec") or {}
    addresses = spec.get("clusterIPs") or [spec.get("clusterIP") or NONE]
    ports = ",".join(map(_format_port, spec.get("ports") or ()))
    return [
        name_of(obj),
        spec.get("type") or "",
        addresses[0],
        _format_external_ips(spec, obj.get("status") or {}),
        ports or NONE,
        format_object_age(obj, now),
        format_labels(spec.get("selector")),
    ]


def _format_port(port: Object) -> str:
    number = f"{port['port']}:{port['nodePort']}" if port.get("nodePort") else str(port.get("port"))
    return f"{number}/{port.get('protocol', '')}"


def balancer_addresses(status: Object) -> list[str]:
    """The addresses and host names of the load balancer, sorted."""
    ingress = (status.get("loadBalancer") or {}).get("ingress") or ()
    return sorted({entry.get("ip") or entry.get("hostname") or "" for entry in ingress} - {""})


def _format_external_ips(spec: Object, status: Object) -> str:
    kind, external = spec.get("type"), list(spec.get("externalIPs") or ())
    if kind == "ExternalName":
        return str(spec.get("externalName") or "")
    if kind == "LoadBalancer":
        return ",".join([*balancer_addresses(status), *external]) or "<pending>"
    return ",".join(external) or NONE


def build_endpoints_row(obj: Object, now: float) -> list[Any]:
    return [name_of(obj), _format_endpoints(obj.get("subsets") or ()), format_object_age(obj, now)]


def _format_endpoints(subsets: Any) -> str:
    if not subsets:
        return NONE
    listed: list[str] = []
    for subset in subsets:
        addresses = [address.get("ip", "") for address in subset.get("addresses") or ()]
        ports = subset.get("ports") or ()
        if not ports:
            listed.extend(addresses)
        for port in ports:
            listed.extend(_join_host_port(address, port.get("port", 0)) for address in addresses)
    text = ",".join(listed[:_MAX_LISTED_ENDPOINTS])
    return f"{text} + {len(listed) - _MAX_LISTED_ENDPOINTS} more..." if len(listed) > _MAX_LISTED_ENDPOINTS else text


def _join_host_port(address: str, port: int) -> str:
    return f"{format_url_host(address)}:{port}"
