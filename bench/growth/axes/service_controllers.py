"""The controllers of endpoints and of the addresses of Services."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_object,
    build_pod,
    build_selector,
    build_service,
    build_template,
)

SERVICE_VARIANTS: tuple[Object, ...] = ({"clusterIP": "None"}, {"type": "NodePort"}, {"type": "LoadBalancer"})


def count_ready_endpoints(endpoint_slice: Object) -> int:
    return sum(entry["conditions"]["ready"] for entry in endpoint_slice.get("endpoints") or () if "targetRef" in entry)


@register_axis("service-types", 100, covers=("endpoints", "endpointslice", "network-policy"))
async def create_services(size: int, measured: Measured) -> None:
    """Headless, NodePort and LoadBalancer Services with zone hints, each with a pod and a NetworkPolicy."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            for number in range(size):
                service = build_service(number, **SERVICE_VARIANTS[number % len(SERVICE_VARIANTS)])
                service["metadata"]["annotations"] = {"service.kubernetes.io/topology-mode": "Auto"}
                spec = {"podSelector": build_selector(number)}
                policy = build_object("networking.k8s.io/v1", "NetworkPolicy", f"app-{number}", spec=spec)
                await cluster.apply([service, policy, build_pod(number)])
            await wait_for_count(cluster, "endpointslices", size, count_ready_endpoints)


@register_axis(
    "service-addresses", 100, covers=("load-balancer", "ip-address", "service-cidr", "endpointslice-mirroring")
)
async def assign_addresses(size: int, measured: Measured) -> None:
    """Load balancers with manual Endpoints take addresses from a pool, and then leave a deleted ServiceCIDR."""
    subsets = [{"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 80}]}]
    async with build_cluster(load_balancer_addresses="198.18.0.0/16") as cluster:
        await cluster.apply(
            build_object("networking.k8s.io/v1", "ServiceCIDR", "more", spec={"cidrs": ["10.8.0.0/16"]})
        )
        await cluster.advance(1)
        with measured():
            for number in range(size):
                address = f"10.8.{number // 250}.{number % 250 + 1}"
                await cluster.apply(build_service(number, type="LoadBalancer", selector={}, clusterIP=address))
                await cluster.apply(build_object("v1", "Endpoints", f"app-{number}", subsets=subsets))
            await wait_for_count(cluster, "services", size, lambda service: service["status"]["loadBalancer"])
            await wait_for_count(cluster, "endpointslices", size, lambda item: "app-" in item["metadata"]["name"])
            await cluster.delete("servicecidr/more")
            for number in range(size):
                await cluster.delete(f"service/app-{number}")
            await wait_for_count(cluster, "servicecidrs", 1)


REPLACED_PODS = 4
WHOLE_SERVICE = "a sync writes one Endpoints object with up to 1,000 addresses"


@register_axis(
    "large-service",
    100,
    nonlinear_reason=WHOLE_SERVICE,
    known_scans={"_list_pod_uids": "a changed slice has up to 100 endpoints"},
)
async def change_large_service(size: int, measured: Measured) -> None:
    """The pods of one Service are replaced one by one, too slowly to share a sync."""
    pods = [build_object("v1", "Pod", f"app-{number}", **build_template(0)) for number in range(size + REPLACED_PODS)]
    async with build_cluster(pods=size) as cluster:
        await cluster.apply(pods[:size])
        await cluster.apply(build_service(0))
        await wait_for_count(cluster, "pods", size, is_running)
        with measured(units=REPLACED_PODS):
            for number in range(REPLACED_PODS):
                await cluster.delete(f"pod/app-{number}")
                await cluster.apply(pods[size + number])
                await cluster.advance(2)
        assert sum(map(count_ready_endpoints, await cluster.list("endpointslices"))) == size
