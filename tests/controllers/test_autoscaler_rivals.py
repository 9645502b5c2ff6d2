"""Autoscalers that name the same workload."""

from __future__ import annotations

from orchestrator import Cluster
from orchestrator.client.kinds import HORIZONTALPODAUTOSCALERS
from tests.diagnostics.parts import autoscaler_manifest
from tests.diagnostics.situations import workload


async def test_two_autoscalers_of_one_workload_leave_it_alone(cluster: Cluster) -> None:
    await cluster.apply(autoscaler_manifest("minReplicas: 2"))
    await cluster.apply(autoscaler_manifest("minReplicas: 3").replace("{name: web}", "{name: other}"))
    await cluster.apply(workload())
    await cluster.advance(seconds=60)
    assert (await cluster.get("deployment/web")).spec.replicas == 1
    status = (await cluster.client.get(HORIZONTALPODAUTOSCALERS, "web", "default"))["status"]
    assert "AmbiguousSelector" in [condition["reason"] for condition in status["conditions"]]
    await cluster.delete("hpa/other")
    await cluster.wait("deployment/web", lambda deployment: deployment.spec.replicas == 2)
