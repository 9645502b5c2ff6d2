"""Manifests of the endpoints, policies and routes of numbered applications."""

from collections.abc import Iterable, Sequence
from ipaddress import IPv4Network

from bench.growth.objects import Object, build_object, build_pod, build_selector, build_service
from orchestrator.client.client import Client
from orchestrator.client.kinds import ENDPOINTSLICES, NETWORKPOLICIES, PODS, SERVICES, Kind
from orchestrator.client.requests import create
from orchestrator.network.gateway_api.cluster_info import GROUP

NAMESPACE = "default"
ADDRESSES = IPv4Network("198.18.0.0/16")
"""The addresses of endpoints and pods."""
BACKEND_PORT = 18080
BATCH_SIZE = 50
GATEWAY_KINDS = {
    kind: Kind(GROUP, "v1", resource, kind, kind != "GatewayClass")
    for kind, resource in (
        ("GatewayClass", "gatewayclasses"),
        ("Gateway", "gateways"),
        ("HTTPRoute", "httproutes"),
        ("ReferenceGrant", "referencegrants"),
    )
}


def get_address(number: int) -> str:
    return str(ADDRESSES[number + 2])


async def create_objects(client: Client, kind: Kind, objects: Iterable[Object]) -> None:
    requests = [create(kind, item, NAMESPACE if kind.namespaced else "") for item in objects]
    for start in range(0, len(requests), BATCH_SIZE):
        for response in await client.batch(requests[start : start + BATCH_SIZE]):
            assert response.code == 201, response.body


def build_slice(number: int, endpoints: Sequence[int]) -> Object:
    """Build a slice of one application's Service. The slice is named after its first endpoint."""
    return build_object(
        "discovery.k8s.io/v1",
        "EndpointSlice",
        f"slice-{endpoints[0]}",
        metadata={"labels": {"kubernetes.io/service-name": f"app-{number}"}},
        addressType="IPv4",
        ports=[{"name": "", "port": BACKEND_PORT}],
        endpoints=[{"addresses": [get_address(endpoint)], "hostname": f"pod-{endpoint}"} for endpoint in endpoints],
    )


async def create_services(client: Client, numbers: Sequence[int]) -> None:
    """Create Services without selectors, each with the endpoint of its own number."""
    await create_objects(client, SERVICES, (build_service(number, selector={}) for number in numbers))
    await create_objects(client, ENDPOINTSLICES, (build_slice(number, [number]) for number in numbers))


async def move_endpoint(client: Client, old: int, new: int) -> None:
    await client.patch(ENDPOINTSLICES, f"slice-{old}", NAMESPACE, {"endpoints": [{"addresses": [get_address(new)]}]})


async def create_addressed_pods(client: Client, numbers: Sequence[int]) -> None:
    """Create pods that have addresses, but that no kubelet runs."""
    await create_objects(client, PODS, (build_pod(number, schedulerName="none") for number in numbers))
    for number in numbers:
        status = {"podIP": get_address(number), "podIPs": [{"ip": get_address(number)}]}
        await client.patch(PODS, f"app-{number}", NAMESPACE, {"status": status}, subresource="status")


async def create_policies(client: Client, numbers: Iterable[int]) -> None:
    """Let each application accept only the next application."""

    def build_policy(number: int) -> Object:
        rule = {"from": [{"podSelector": build_selector(number + 1)}], "ports": [{"port": BACKEND_PORT}]}
        spec = {"podSelector": build_selector(number), "ingress": [rule]}
        return build_object("networking.k8s.io/v1", "NetworkPolicy", f"app-{number}", spec=spec)

    await create_objects(client, NETWORKPOLICIES, map(build_policy, numbers))


def get_host_and_path(number: int) -> tuple[str, str]:
    """Half of the applications have their own host, and the other half have a path on a shared host."""
    return (f"app-{number}.test", "/") if number % 2 else ("shop.test", f"/app-{number}")


def build_ingress(number: int) -> Object:
    host, path = get_host_and_path(number)
    entry = {"path": path, "pathType": "Prefix", "backend": {"service": {"name": "app-0", "port": {"number": 80}}}}
    spec = {"ingressClassName": "podium", "rules": [{"host": host, "http": {"paths": [entry]}}]}
    return build_object(
        "networking.k8s.io/v1", "Ingress", f"app-{number}", metadata={"namespace": NAMESPACE}, spec=spec
    )


def build_route(number: int) -> Object:
    host, path = get_host_and_path(number)
    rule = {"matches": [{"path": {"value": path}}], "backendRefs": [{"name": "app-0", "port": 80}]}
    spec = {"parentRefs": [{"name": "front"}], "hostnames": [host], "rules": [rule]}
    return build_object(f"{GROUP}/v1", "HTTPRoute", f"app-{number}", metadata={"namespace": NAMESPACE}, spec=spec)


def build_gateway() -> Object:
    spec = {"gatewayClassName": "podium", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]}
    return build_object(f"{GROUP}/v1", "Gateway", "front", metadata={"namespace": NAMESPACE}, spec=spec)


def build_gateway_definition(kind: Kind) -> Object:
    """Build a definition of Gateway API without its schema."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {
        "group": GROUP,
        "names": {"kind": kind.kind, "plural": kind.resource},
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}],
    }
    metadata = {"annotations": {"api-approved.kubernetes.io": "unapproved, for a benchmark"}}
    return build_object(
        "apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{kind.resource}.{GROUP}", metadata=metadata, spec=spec
    )
