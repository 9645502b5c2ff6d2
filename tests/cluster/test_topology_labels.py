"""Pods get the zone of their node as a label."""

import pytest

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import NODES
from tests.cluster.workloads import deployment

ZONE = "topology.kubernetes.io/zone"


def labelled_pod(number: int) -> Object:
    """Pods that differ only in their labels must not get the same result from the server's cache of equal writes."""
    metadata = {"name": f"p{number}", "labels": {"own": f"p{number}"}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": metadata,
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }


@pytest.mark.slow
async def test_each_pod_of_a_burst_gets_the_zone_of_its_own_node() -> None:
    zones = {"node-1": "a", "node-2": "b"}
    async with Cluster(nodes=3, clock="virtual") as cluster:
        for node, zone in zones.items():
            await cluster.client.patch(NODES, node, document={"metadata": {"labels": {ZONE: zone, "other": "x"}}})
        await cluster.apply([deployment(30), *map(labelled_pod, range(12))])
        await cluster.wait("deployment/web", lambda obj: obj["status"].get("readyReplicas") == 30)
        pods = await cluster.list("pods")
        assert {pod["spec"]["nodeName"] for pod in pods} == {*zones, "node-3"}
        for pod in pods:
            name, labels = pod["metadata"]["name"], dict(pod["metadata"]["labels"])
            assert labels.pop(ZONE, None) == zones.get(pod["spec"]["nodeName"])
            assert labels.keys() == {"app", "pod-template-hash"} if name.startswith("web") else labels == {"own": name}


@pytest.mark.slow
async def test_no_pod_gets_the_zone_while_the_gate_is_off() -> None:
    async with Cluster(nodes=1, clock="virtual", version="1.34") as cluster:
        await cluster.client.patch(NODES, "node-1", document={"metadata": {"labels": {ZONE: "a"}}})
        await cluster.apply([labelled_pod(0)])
        pod = await cluster.wait("pod/p0", "Ready")
        assert pod["metadata"]["labels"] == {"own": "p0"}
