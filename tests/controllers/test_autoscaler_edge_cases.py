"""HorizontalPodAutoscaler: unusual pods, metrics and targets."""

import pytest

from orchestrator.api.usage import Measurement, ResourceAmount
from orchestrator.client.kinds import DEPLOYMENTS
from orchestrator.controllers.workloads.autoscaler import AutoscalerController, plan_scale
from orchestrator.controllers.workloads.autoscaler_behavior import ScalingHistory, apply_scaling_limits
from orchestrator.controllers.workloads.autoscaler_metrics import MetricError, Tolerances, propose_for_resource_metric
from orchestrator.controllers.workloads.autoscaler_sources import MetricReading, read_aggregated_metrics
from orchestrator.controllers.workloads.autoscaler_target import ScaleTarget
from podium import Behaviour, Cluster, Rule
from tests.controllers.autoscaling import (
    HALF_CPU_METRIC,
    NOW,
    THREE_REPLICAS,
    FakeMetricsAdapter,
    external_metric,
    get_replicas,
    measurement,
    object_metric,
    pod,
    propose_from_adapter,
    propose_replicas,
    start_autoscaler,
    three_pods,
)
from tests.controllers.harness import deployment
from tests.controllers.manifests import build_scalable_definition
from tests.controllers.views import view

SPEC = {"minReplicas": 1, "maxReplicas": 100, "metrics": [HALF_CPU_METRIC]}


async def test_a_total_gives_no_proposal_while_the_target_has_no_pods() -> None:
    metric = external_metric({"type": "Value", "value": "10"})
    with pytest.raises(MetricError, match="no pods returned by selector"):
        await propose_from_adapter(metric, FakeMetricsAdapter(a="500"), THREE_REPLICAS, [])


@pytest.mark.parametrize(("target_type", "replicas"), [("AverageValue", 6), ("Value", 18)])
async def test_the_type_of_an_object_target_selects_one_of_its_two_values(target_type: str, replicas: int) -> None:
    metric = object_metric({"type": target_type, "value": "10", "averageValue": "10"})
    proposal = await propose_from_adapter(metric, FakeMetricsAdapter(a="60"), THREE_REPLICAS, three_pods())
    assert proposal.replicas == replicas


async def test_the_plural_of_a_described_custom_kind_comes_from_its_definition() -> None:
    adapter, definition = FakeMetricsAdapter(a="1"), build_scalable_definition()
    established = [{"type": "Established", "status": "True"}]
    definition["status"] = {"conditions": established, "acceptedNames": definition["spec"]["names"]}
    spec = {"metrics": [object_metric({"type": "Value", "value": "1"}, "Proxy", "example.com/v1")]}
    await read_aggregated_metrics(spec, "default", "app=web", adapter, [view(definition)])
    assert adapter.asked[0][2] == "proxies.example.com"


def test_one_pod_may_request_no_cpu() -> None:
    assert propose_replicas(HALF_CPU_METRIC, [pod("a"), pod("b", request="0")], [50, 50]) == 4
    with pytest.raises(MetricError, match="found only zeros"):
        propose_replicas(HALF_CPU_METRIC, [pod("b", request="0")], [50])


def test_a_pod_of_unknown_readiness_counts_with_its_usage() -> None:
    unknown = pod("a").encoded.decode()
    unknown["status"]["conditions"][0]["status"] = "Unknown"
    assert propose_replicas(HALF_CPU_METRIC, [view(unknown), pod("b")], [150, 50]) == 4


def test_a_measurement_without_containers_is_missing_rather_than_zero() -> None:
    measured = {"default/a": measurement(10), "default/b": Measurement(NOW, 15.0, {})}
    assert (
        propose_for_resource_metric(HALF_CPU_METRIC, 2, [pod("a"), pod("b")], measured, Tolerances(), NOW).replicas == 2
    )


def test_cpu_usage_is_rounded_up_to_millicores() -> None:
    measured = {"default/a": Measurement(NOW, 15.0, {"c": ResourceAmount(200_000, 0)})}
    proposal = propose_for_resource_metric(HALF_CPU_METRIC, 1, [pod("a", request="10m")], measured, Tolerances(), NOW)
    assert proposal.status["resource"]["current"] == {"averageValue": "1m", "averageUtilization": 10}


@pytest.mark.parametrize(("direction", "percent", "recommended", "limit"), [("Up", 10, 99, 56), ("Down", 80, 1, 9)])
def test_percentages_are_rounded_as_in_kubernetes(direction: str, percent: int, recommended: int, limit: int) -> None:
    policies = [{"type": "Percent", "value": percent, "periodSeconds": 60}]
    spec = SPEC | {"behavior": {f"scale{direction}": {"policies": policies}}}
    assert apply_scaling_limits(spec, 50, recommended, [], NOW).replicas == limit


def test_a_malformed_selector_is_reported() -> None:
    planned = plan_scale(SPEC, ScaleTarget(2, 2, "app in web"), [], {}, ScalingHistory(), NOW)
    assert planned.conditions[-1][:3] == ("ScalingActive", False, "InvalidSelector")


def test_the_events_of_a_failed_metric_name_the_step_that_failed() -> None:
    cause = "failed to get cpu utilization: unable to get metrics for resource cpu: no metrics returned from resource"
    first, summary = plan_scale(SPEC, THREE_REPLICAS, three_pods(), {}, ScalingHistory(), NOW).warnings
    assert first[1].startswith(cause)
    assert f"first error is: failed to get cpu resource metric value: {cause}" in summary[1]


def test_an_idle_target_returns_to_a_raised_minimum_for_that_reason() -> None:
    spec = SPEC | {"metrics": [external_metric({"type": "Value", "value": "10"})]}
    target, readings = ScaleTarget(0, 0, "app=web"), {0: MetricReading({"": 0})}
    planned = plan_scale(spec, target, [], {}, ScalingHistory(), NOW, readings, idle=True)
    assert (planned.replicas, planned.rescale_reason) == (1, "Current number of replicas below Spec.MinReplicas")


async def test_a_target_that_changes_during_each_evaluation_is_still_scaled() -> None:
    class InterruptedController(AutoscalerController):
        async def _get_pod_usage(self):
            await client.patch(DEPLOYMENTS, "web", "default", {"metadata": {"annotations": {"at": str(self.now())}}})
            return await super()._get_pod_usage()

    async with start_autoscaler([HALF_CPU_METRIC], InterruptedController) as (system, client, load):
        load.milli = 100
        await system.clock.sleep(20.0)
        assert await get_replicas(client) == 4


@pytest.mark.parametrize("code", [403, 409, 500])
async def test_a_scale_that_is_refused_in_several_evaluations_is_written_afterwards(code: int) -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(cpu_curve=lambda age, now: 200), image="web:*"))
        await cluster.apply(deployment("web", replicas=1))
        await cluster.advance(seconds=90)
        await cluster.faults.refuse(code, verb="update", path="deployments/scale")
        await cluster.apply("""
            apiVersion: autoscaling/v2
            kind: HorizontalPodAutoscaler
            metadata: {name: web}
            spec:
              scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
              maxReplicas: 2
              metrics: [{type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 100m}}}]
        """)
        await cluster.advance(seconds=40)
        assert (await cluster.get("deployment/web")).spec.replicas == 1
        await cluster.faults.heal()
        await cluster.wait("deployment/web", lambda web: web.spec.replicas == 2, timeout=16)
