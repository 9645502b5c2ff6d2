"""HorizontalPodAutoscaler: metrics of pods, objects and external systems that adapters serve."""

import pytest

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEPLOYMENTS, HORIZONTALPODAUTOSCALERS
from orchestrator.controllers.workloads.autoscaler import plan_scale
from orchestrator.controllers.workloads.autoscaler_behavior import ScalingHistory
from orchestrator.controllers.workloads.autoscaler_metrics import MetricError
from orchestrator.controllers.workloads.autoscaler_sources import read_aggregated_metrics
from orchestrator.controllers.workloads.autoscaler_target import ScaleTarget
from tests.controllers.autoscaling import (
    HALF_CPU_METRIC,
    NOW,
    THREE_REPLICAS,
    FakeMetricsAdapter,
    external_metric,
    get_replicas,
    object_metric,
    pod,
    propose_from_adapter,
    start_autoscaler,
    three_pods,
)


def pods_metric(average: str) -> Object:
    target = {"type": "AverageValue", "averageValue": average}
    return {"type": "Pods", "pods": {"metric": {"name": "requests"}, "target": target}}


async def test_an_external_value_is_shared_by_the_ready_pods() -> None:
    adapter = FakeMetricsAdapter(a="30", b="30")
    metric = external_metric({"type": "Value", "value": "20"}, selector={"matchLabels": {"queue": "mail"}})
    proposal = await propose_from_adapter(
        metric, adapter, THREE_REPLICAS, [*three_pods()[:2], pod("late", ready=False)]
    )
    assert adapter.asked == [("external.metrics.k8s.io", "default", "queue_length", "", "", "labelSelector=queue=mail")]
    assert proposal.replicas == 6
    assert proposal.name == "external metric queue_length(queue=mail)"
    assert proposal.status["external"]["current"] == {"value": "60"}


@pytest.mark.parametrize(("value", "wanted"), [("100", 10), ("31", 3), ("0", 0), ("500m", 1)])
async def test_an_average_value_is_the_part_of_each_pod(value: str, wanted: int) -> None:
    proposal = await propose_from_adapter(
        external_metric({"type": "AverageValue", "averageValue": "10"}),
        FakeMetricsAdapter(a=value),
        THREE_REPLICAS,
        three_pods(),
    )
    assert proposal.replicas == wanted


async def test_a_metric_of_pods_counts_those_of_the_target() -> None:
    adapter = FakeMetricsAdapter(p0="20", p1="20", p2="20", stranger="900")
    proposal = await propose_from_adapter(pods_metric("10"), adapter, THREE_REPLICAS, three_pods())
    assert proposal.replicas == 6
    assert adapter.asked == [("custom.metrics.k8s.io", "default", "pods", "*", "requests", "labelSelector=app=web")]
    assert proposal.status["pods"]["current"] == {"averageValue": "20"}


@pytest.mark.parametrize(
    ("kind", "version", "asked"),
    [
        ("Service", "v1", ("services", "front", "hits")),
        ("Ingress", "networking.k8s.io/v1", ("ingresses.networking.k8s.io", "front", "hits")),
        ("Namespace", "v1", ("metrics", "hits", "")),
    ],
)
async def test_a_metric_can_describe_any_object(kind: str, version: str, asked: tuple[str, ...]) -> None:
    adapter = FakeMetricsAdapter(front="40")
    adapter.versions = ("v1beta1",)
    metric = object_metric({"type": "Value", "value": "10"}, kind, version)
    proposal = await propose_from_adapter(metric, adapter, THREE_REPLICAS, three_pods())
    assert (proposal.replicas, proposal.name) == (12, f"{kind} metric hits")
    assert adapter.asked == [("custom.metrics.k8s.io", "default", *asked)]


async def test_a_missing_adapter_is_named_in_the_reason() -> None:
    adapter = FakeMetricsAdapter()
    adapter.versions = ()
    with pytest.raises(
        MetricError, match="unable to get metric requests: unable to fetch metrics from custom"
    ) as raised:
        await propose_from_adapter(pods_metric("10"), adapter, THREE_REPLICAS, three_pods())
    assert raised.value.reason == "FailedGetPodsMetric"
    with pytest.raises(MetricError, match="no metrics returned from external metrics API"):
        await propose_from_adapter(
            external_metric({"type": "Value", "value": "1"}), FakeMetricsAdapter(), THREE_REPLICAS, three_pods()
        )


SPEC: Object = {"minReplicas": 0, "maxReplicas": 20, "metrics": [external_metric({"type": "Value", "value": "10"})]}


async def test_only_a_target_that_an_autoscaler_emptied_is_scaled_up_from_zero() -> None:
    readings = await read_aggregated_metrics(SPEC, "default", "app=web", FakeMetricsAdapter(a="25"))
    empty_target = ScaleTarget(0, 0, "app=web")
    assert plan_scale(SPEC, empty_target, [], {}, ScalingHistory(), NOW, readings, idle=True).replicas == 3
    assert plan_scale(SPEC, empty_target, [], {}, ScalingHistory(), NOW, readings).replicas is None
    raised = {**SPEC, "minReplicas": 5}
    assert plan_scale(raised, empty_target, [], {}, ScalingHistory(), NOW, readings, idle=True).replicas == 5


async def test_a_deployment_follows_its_queue_to_zero_and_back() -> None:
    adapter = FakeMetricsAdapter(a="0")
    async with start_autoscaler([HALF_CPU_METRIC], read_metrics=adapter) as (system, client, _):
        metric = external_metric({"type": "AverageValue", "averageValue": "5"})
        rules = {"scaleDown": {"stabilizationWindowSeconds": 0}}
        spec = {"minReplicas": 0, "metrics": [metric], "behavior": rules}
        await client.patch(HORIZONTALPODAUTOSCALERS, "web", "default", {"spec": spec})
        await system.clock.sleep(40.0)
        assert await get_replicas(client) == 0
        adapter.values["a"] = "12"
        await system.clock.sleep(40.0)
        assert await get_replicas(client) == 3
        status = (await client.get(HORIZONTALPODAUTOSCALERS, "web", "default"))["status"]
        conditions = {condition["type"]: condition["status"] for condition in status["conditions"]}
        assert (conditions["ScaledToZero"], conditions["ScalingActive"]) == ("False", "True")
        # A workload that a user has scaled to zero stays at zero.
        await client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 0}})
        await system.clock.sleep(40.0)
        assert await get_replicas(client) == 0
