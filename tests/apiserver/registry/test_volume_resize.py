"""The subresource ``resize`` changes the size of volumes in memory while the gate is on."""

import pytest

from orchestrator import Cluster
from orchestrator.api.features.declared import MEMORY_VOLUME_RESIZE
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import NODES, PODS
from tests.controllers.manifests import build_pod

CACHE = {"name": "cache", "emptyDir": {"medium": "Memory", "sizeLimit": "10Mi"}}
DISK = {"name": "disk", "emptyDir": {"sizeLimit": "10Mi"}}
GATE_ON = f"{MEMORY_VOLUME_RESIZE}=true"


def change_source(volume, **source):
    return volume | {"emptyDir": volume["emptyDir"] | source}


async def start_pod(cluster):
    await cluster.apply(build_pod(volumes=[CACHE, DISK], automountServiceAccountToken=False))
    await cluster.wait("pod/web")


async def resize_volumes(cluster, *volumes):
    await cluster.client.patch(PODS, "web", "default", {"spec": {"volumes": list(volumes)}}, subresource="resize")


@pytest.mark.parametrize(("gates", "size_limit"), [(GATE_ON, "20Mi"), ("", "10Mi")])
async def test_the_size_changes_only_with_the_gate(gates, size_limit):
    async with Cluster(clock="virtual", feature_gates=gates) as cluster:
        await start_pod(cluster)
        await resize_volumes(cluster, change_source(CACHE, sizeLimit="20Mi"), DISK)
        await cluster.advance(seconds=5)
        pod = await cluster.client.get(PODS, "web", "default")
        assert pod["spec"]["volumes"][0]["emptyDir"]["sizeLimit"] == size_limit
        assert pod["status"]["observedGeneration"] == pod["metadata"]["generation"]
        assert not [condition for condition in pod["status"]["conditions"] if "Resize" in condition["type"]]
        node = await cluster.client.get(NODES, pod["spec"]["nodeName"])
        assert (MEMORY_VOLUME_RESIZE in node["status"]["declaredFeatures"]) is bool(gates)


async def test_other_changes_of_volumes_are_refused():
    async with Cluster(clock="virtual", feature_gates=GATE_ON) as cluster:
        await start_pod(cluster)
        for volumes, message in (
            ([CACHE], "may not be added or removed"),
            ([DISK, CACHE], "may not be renamed or reordered"),
            ([change_source(CACHE, medium=""), DISK], "only sizeLimit of memory-backed"),
            ([CACHE, change_source(DISK, sizeLimit="20Mi")], "only mutable for memory-backed"),
        ):
            with pytest.raises(StatusError, match=message):
                await resize_volumes(cluster, *volumes)
