"""The controllers and the scheduler plugin of dynamic resource allocation."""

from bench.growth.axes.scheduling import build_long_queue
from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, wait_for_count
from bench.growth.objects import (
    build_object,
    build_pod,
)

RESOURCE, DRIVER = "resource.k8s.io/v1", "gpu.example.com"


@register_axis("devices", 40, covers=("DynamicResources", "resource-claim", "device-taint-eviction"))
async def allocate_devices(size: int, measured: Measured) -> None:
    """Pods wait for devices. Each node publishes a device, and later a rule for each device evicts its pod."""
    claim = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}}
    claims = [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]
    nodes = [f"node-{number + 1}" for number in range(size)]
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply([build_object(RESOURCE, "DeviceClass", "gpu", spec={}), *build_long_queue()])
        await cluster.apply(build_object(RESOURCE, "ResourceClaimTemplate", "gpu", spec={"spec": claim}))
        with measured():
            await cluster.apply([build_pod(number, resourceClaims=claims) for number in range(size)])
            await wait_for_count(cluster, "resourceclaims", size)
            for node in nodes:
                pool = {"name": node, "generation": 1, "resourceSliceCount": 1}
                spec = {"driver": DRIVER, "nodeName": node, "pool": pool, "devices": [{"name": "gpu"}]}
                await cluster.apply(build_object(RESOURCE, "ResourceSlice", node, spec=spec))
            await wait_for_count(cluster, "pods", size, lambda pod: pod["spec"].get("nodeName"))
            for node in nodes:
                rule = {"deviceSelector": {"pool": node}, "taint": {"key": "broken", "effect": "NoExecute"}}
                await cluster.apply(build_object(RESOURCE, "DeviceTaintRule", node, spec=rule))
            await wait_for_count(cluster, "resourceclaims", 0)
