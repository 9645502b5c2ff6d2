"""Stories of Services."""

from tests.sweep.stories.story import (
    build_object,
    build_pod,
    story,
)

PORTS = [{"port": 80}]


def build_service(**spec):
    return build_object("v1/Service", "web", spec={"ports": PORTS, **spec})


@story()
async def service(cluster):
    await cluster.set_up(build_pod("web"))
    await cluster.apply(
        build_service(selector={"app": "web"}, type="LoadBalancer", allocateLoadBalancerNodePorts=False)
    )
    await cluster.apply(build_object("networking.k8s.io/v1/NetworkPolicy", "web", spec={"podSelector": {}}))
    await cluster.reach("service/web", lambda service: service.status.loadBalancer.ingress)
    await cluster.delete("service/web")
    await cluster.reach("endpoints/web", "deleted")


@story()
async def busy_service(cluster):
    """More events than the steps of a back-off arrive within an outage."""
    await cluster.set_up([build_pod("web"), build_service(selector={"app": "web"})])
    await cluster.patch("pod/web", {"metadata": {"labels": {"app": "other"}}})
    for number in range(24):
        await cluster.advance(0.3)
        await cluster.patch("service/web", {"spec": {"selector": {"version": str(number)}}})
    await cluster.reach("endpoints/web", lambda endpoints: not endpoints.get("subsets"))


@story()
async def mirrored_endpoints(cluster):
    await cluster.set_up(build_service())
    for addresses in (["192.0.2.1"], ["192.0.2.1", "192.0.2.2"]):
        subset = {"addresses": [{"ip": address} for address in addresses], "ports": PORTS}
        await cluster.apply(build_object("v1/Endpoints", "web", subsets=[subset]))
        await cluster.reach("endpoints/web", "exists")
    await cluster.delete("endpoints/web")
    await cluster.reach("endpoints/web", "deleted")


@story()
async def service_range(cluster):
    await cluster.apply(build_object("networking.k8s.io/v1/ServiceCIDR", "more", spec={"cidrs": ["192.0.2.0/24"]}))
    await cluster.reach("servicecidr/more")
    await cluster.delete("servicecidr/more")
    await cluster.reach("servicecidr/more", "deleted")
