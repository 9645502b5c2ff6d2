"""The hint of an answer leads to the repair."""

from podium import Cluster
from tests.controllers.manifests import build_object, build_pod


async def test_a_pod_that_waits_for_a_static_volume_is_told_to_create_the_volume():
    storage_class = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "manual"}}
    storage_class |= {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    claim = {"storageClassName": "manual", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply([storage_class, build_object("v1", "PersistentVolumeClaim", "data", **claim)])
        await cluster.apply(build_pod(volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
        await cluster.advance(30)
        assert "Next: Create a volume that fits." in await cluster.why("pod/web")


async def test_a_misspelt_selector_is_compared_with_the_most_similar_label():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        for name in ("db", "web", "zoo"):
            await cluster.apply(build_pod() | {"metadata": {"name": name, "labels": {"app": name}}})
        await cluster.apply(build_object("v1", "Service", selector={"app": "wbe"}, ports=[{"port": 80}]))
        await cluster.advance(30)
        assert "pod/web has app=web" in await cluster.why("service/web")
