"""Builds the Endpoints and EndpointSlices of the Service ``default/kubernetes``."""

from collections.abc import Iterable
from itertools import groupby
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object

NAME = "kubernetes"
NAMESPACE = "default"
SERVICE_LABEL = "kubernetes.io/service-name"


class ServerAddress(NamedTuple):
    """The address of an API server. Sorts by port first, since endpoints are grouped by port."""

    port: int
    address: str


def build_api_endpoints(servers: Iterable[ServerAddress]) -> list[Object]:
    """An Endpoints object, and one EndpointSlice per port and address family.

    The first slice has the Service's name, as in Kubernetes. Names of further slices add the port and address family.
    """
    grouped = [
        (port, [server.address for server in port_servers])
        for port, port_servers in groupby(sorted(servers), lambda server: server.port)
    ]
    subsets = [
        {"addresses": [{"ip": address} for address in addresses], "ports": [_build_https_port(port)]}
        for port, addresses in grouped
    ]
    endpoints: Object = {
        "apiVersion": "v1",
        "kind": "Endpoints",
        "metadata": {
            "name": NAME,
            "namespace": NAMESPACE,
            "labels": {"endpointslice.kubernetes.io/skip-mirror": "true"},
        },
        "subsets": subsets,
    }
    slices: list[Object] = []
    for port, addresses in grouped:
        for family in ("IPv4", "IPv6"):
            family_addresses = [address for address in addresses if (":" in address) == (family == "IPv6")]
            if family_addresses:
                name = NAME if not slices else f"{NAME}-{port}-{family.lower()}"
                slices.append(_build_endpoint_slice(name, family, port, family_addresses))
    return [endpoints, *slices]


def _build_endpoint_slice(name: str, family: str, port: int, addresses: list[str]) -> Object:
    return {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {SERVICE_LABEL: NAME}},
        "addressType": family,
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in addresses],
        "ports": [_build_https_port(port)],
    }


def _build_https_port(port: int) -> Object:
    return {"name": "https", "port": port, "protocol": "TCP"}
