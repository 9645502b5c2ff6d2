"""A kubelet that starts again while admission refuses its writes."""

import asyncio

import pytest

from orchestrator.client.kinds import NODES, PODS, Kind
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.status_report import find_unready_nodes

CONFIGURATIONS = Kind(
    "admissionregistration.k8s.io", "v1", "validatingwebhookconfigurations", "ValidatingWebhookConfiguration"
)
WEBHOOK = {
    "name": "policy.example.test",
    "clientConfig": {"service": {"namespace": "default", "name": "missing"}},
    "admissionReviewVersions": ["v1"],
    "sideEffects": "None",
    "rules": [{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["nodes", "leases"]}],
}


@pytest.mark.slow
async def test_the_node_stays_ready_runs_pods_and_sets_its_labels_later():
    async with ClusterRuntime(ClusterConfig(runtime="simulated", kubelet={"labels": {"zone": "a"}})) as cluster:
        client = cluster.client
        await asyncio.sleep(2)
        await client.patch(NODES, "node-1", document={"metadata": {"labels": {"zone": None}}})
        await client.create(CONFIGURATIONS, {"metadata": {"name": "policy"}, "webhooks": [WEBHOOK]})
        await asyncio.sleep(1)
        cluster.system.kill("nodes/node-1")
        await asyncio.sleep(120)
        spec = {"containers": [{"name": "app", "image": "web"}]}
        await client.create(PODS, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await asyncio.sleep(5)
        assert (await client.get(PODS, "web", "default"))["status"]["phase"] == "Running"
        assert find_unready_nodes([await client.get(NODES, "node-1")]) == []
        await client.delete(CONFIGURATIONS, "policy")
        await asyncio.sleep(20)
        assert (await client.get(NODES, "node-1"))["metadata"]["labels"]["zone"] == "a"
    cluster.node_factory.simulation.world.close()
