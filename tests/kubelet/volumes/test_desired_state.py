"""Which volumes a pod waits for."""

import pytest

from orchestrator import Cluster
from orchestrator.client.kinds import PODS
from orchestrator.kubelet.runtime.errors import PodRejection
from orchestrator.kubelet.volumes.simulated_volume_manager import SimulatedVolumeManager

MOUNTS = [{"name": "v", "mountPath": "/v"}]


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        yield cluster


def build_pod(name, mounts, **source):
    containers = [{"name": "main", "image": "nginx", "volumeMounts": mounts}]
    spec = {"nodeName": "node-1", "containers": containers, "volumes": [{"name": "v", **source}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


async def list_phases(cluster):
    await cluster.advance(40)
    return [pod.status.phase for pod in await cluster.list("pods")]


async def test_a_missing_secret_blocks_only_the_container_that_begins_to_use_its_volume(cluster):
    await cluster.apply(build_pod("p", [], secret={"secretName": "absent"}))
    assert await list_phases(cluster) == ["Running"]
    spec = {"ephemeralContainers": [{"name": "debug", "image": "nginx", "volumeMounts": MOUNTS}]}
    await cluster.client.patch(PODS, "p", "default", document={"spec": spec}, subresource="ephemeralcontainers")
    await cluster.advance(5)
    (status,) = (await cluster.get("pod/p")).status.ephemeralContainerStatuses
    assert '"absent" not found' in status.state.waiting.message


async def test_a_claim_for_one_pod_goes_to_the_next_pod_only_after_the_first_has_ended(cluster):
    spec = {"accessModes": ["ReadWriteOncePod"], "resources": {"requests": {"storage": "1Gi"}}}
    await cluster.apply({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "c"}, "spec": spec})
    for name in "ba":
        await cluster.apply(build_pod(name, MOUNTS, persistentVolumeClaim={"claimName": "c"}))
    assert await list_phases(cluster) == ["Pending", "Running"]
    await cluster.faults.kill("nodes/node-1")
    assert await list_phases(cluster) == ["Pending", "Running"]
    await cluster.delete("pod/b")
    assert await list_phases(cluster) == ["Running"]


async def test_a_pod_fails_if_a_volume_rejects_it(cluster, monkeypatch):
    async def reject(*arguments):
        raise PodRejection("VolumeAttachmentLimitExceeded", "full")

    monkeypatch.setattr(SimulatedVolumeManager, "_check_volume_source", reject)
    await cluster.apply(build_pod("p", MOUNTS, emptyDir={}))
    assert await list_phases(cluster) == ["Failed"]
    assert (await cluster.get("pod/p")).status.reason == "VolumeAttachmentLimitExceeded"
