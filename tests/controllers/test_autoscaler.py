"""HorizontalPodAutoscaler: proposals of metrics, stabilization and policies, scaling of the target."""

import pytest

from orchestrator.api.usage import Measurement, ResourceAmount
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apiserver.registry.scale import build_scale
from orchestrator.client.kinds import DEPLOYMENTS, HORIZONTALPODAUTOSCALERS, PODS
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.framework.outcome import Outcome
from orchestrator.controllers.workloads.autoscaler import STEADY_CHECK_KEY, AutoscalerController, plan_scale
from orchestrator.controllers.workloads.autoscaler_behavior import (
    ScalingHistory,
    TimedReplicas,
    apply_scaling_limits,
    stabilize_recommendation,
)
from orchestrator.controllers.workloads.autoscaler_metrics import MetricError, Tolerances, propose_for_resource_metric
from orchestrator.controllers.workloads.autoscaler_target import (
    ScaleTarget,
    parse_scale,
    read_workload_scale,
)
from tests.controllers.autoscaling import (
    HALF_CPU_METRIC,
    MILLI,
    NOW,
    autoscaler,
    cpu_metric,
    get_replicas,
    measurement,
    plain_pod,
    pod,
    propose_replicas,
    start_autoscaler,
    three_pods,
)
from tests.controllers.harness import deployment


@pytest.mark.parametrize(
    ("figures", "wanted"),
    [([100, 100, 100], 6), ([20, 30, 25], 2), ([52, 54, 50], 3), ([46, 46, 46], 3)],
    ids=["above", "below", "a little above", "a little below"],
)
def test_replicas_follow_the_ratio_of_utilization_to_its_target(figures: list[int | None], wanted: int) -> None:
    assert propose_replicas(HALF_CPU_METRIC, three_pods(), figures) == wanted


def test_an_average_value_is_a_target_for_each_pod() -> None:
    metric = cpu_metric({"type": "AverageValue", "averageValue": "30m"})
    assert propose_replicas(metric, three_pods(), [60, 60, 60]) == 6


def test_memory_is_compared_in_bytes() -> None:
    target = {"type": "Utilization", "averageUtilization": 50}
    metric = {"type": "Resource", "resource": {"name": "memory", "target": target}}
    proposal = propose_for_resource_metric(
        metric, 1, [pod("p")], {"default/p": measurement(0, 100 * 1024 * 1024)}, Tolerances(), NOW
    )
    assert proposal.replicas == 2
    assert proposal.status["resource"]["current"] == {"averageUtilization": 100, "averageValue": "100Mi"}


def test_a_container_metric_uses_only_that_container() -> None:
    target = {"type": "Utilization", "averageUtilization": 50}
    metric = {"type": "ContainerResource", "containerResource": {"name": "cpu", "container": "c", "target": target}}
    measured = Measurement(NOW, 15.0, {"c": ResourceAmount(100 * MILLI, 0), "sidecar": ResourceAmount(900 * MILLI, 0)})
    assert propose_for_resource_metric(metric, 1, [pod("p")], {"default/p": measured}, Tolerances(), NOW).replicas == 2


def test_a_pod_without_metrics_counts_as_idle_when_scaling_up() -> None:
    assert propose_replicas(HALF_CPU_METRIC, three_pods(), [100, 100, None]) == 4


def test_a_pod_without_metrics_counts_as_busy_when_scaling_down() -> None:
    assert propose_replicas(HALF_CPU_METRIC, three_pods(), [10, 10, None]) == 3


def test_a_pod_that_is_not_ready_counts_as_idle_when_scaling_up() -> None:
    pods = [*three_pods()[:2], pod("late", phase="Pending")]
    assert propose_replicas(HALF_CPU_METRIC, pods, [80, 80, None]) == 3


def test_the_cpu_usage_of_a_starting_pod_is_ignored() -> None:
    pods = [pod("old"), pod("young", age=20, ready=False)]
    assert propose_replicas(HALF_CPU_METRIC, pods, [50, 1000]) == 2


def test_a_failed_pod_is_ignored() -> None:
    pods = [pod("good"), pod("bad", phase="Failed")]
    assert propose_replicas(HALF_CPU_METRIC, pods, [100, None], current=1) == 2


def test_utilization_needs_a_request() -> None:
    bare = View(
        encode(
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": "p", "namespace": "default"},
                "spec": {"containers": [{"name": "c"}]},
                "status": pod("p").status,
            },
            1,
        ),
        PartDecoder(),
    )
    with pytest.raises(MetricError, match="missing request for cpu in container c of Pod p"):
        propose_replicas(HALF_CPU_METRIC, [bare], [10])


def test_an_unsupported_metric_type_is_refused() -> None:
    with pytest.raises(MetricError) as failure:
        propose_replicas({"type": "External", "external": {}}, three_pods(), [1, 1, 1])
    assert failure.value.reason == "FailedGetExternalMetric"


SPEC: Object = {"minReplicas": 1, "maxReplicas": 20, "metrics": [HALF_CPU_METRIC]}


def test_scaling_down_stops_at_the_highest_recommendation_of_five_minutes() -> None:
    recommendations = [TimedReplicas(NOW - 400, 10), TimedReplicas(NOW - 200, 6)]
    recommendation = stabilize_recommendation(SPEC, 10, 2, recommendations, NOW)
    assert (recommendation.replicas, recommendation.reason) == (6, "ScaleDownStabilized")


def test_scaling_up_waits_for_its_stabilization_window() -> None:
    spec = {**SPEC, "behavior": {"scaleUp": {"stabilizationWindowSeconds": 60}}}
    recommendation = stabilize_recommendation(spec, 3, 8, [TimedReplicas(NOW - 30, 4)], NOW)
    assert (recommendation.replicas, recommendation.reason) == (4, "ScaleUpStabilized")


@pytest.mark.parametrize(
    ("current", "wanted", "replicas", "reason"),
    [
        (1, 20, 4, "ScaleUpLimit"),
        (6, 20, 12, "ScaleUpLimit"),
        (12, 30, 20, "TooManyReplicas"),
        (3, 0, 1, "TooFewReplicas"),
        (3, 4, 4, ""),
    ],
)
def test_a_change_stays_within_bounds_and_policies(current: int, wanted: int, replicas: int, reason: str) -> None:
    limited = apply_scaling_limits(SPEC, current, wanted, [], NOW)
    assert (limited.replicas, limited.reason) == (replicas, reason)


def test_earlier_changes_in_the_period_count_against_the_policy() -> None:
    rules = {"scaleUp": {"policies": [{"type": "Pods", "value": 4, "periodSeconds": 60}], "selectPolicy": "Max"}}
    spec = {**SPEC, "behavior": rules}
    assert apply_scaling_limits(spec, 5, 20, [TimedReplicas(NOW - 30, 3)], NOW).replicas == 6
    assert apply_scaling_limits(spec, 5, 20, [TimedReplicas(NOW - 90, 3)], NOW).replicas == 9


def test_a_disabled_policy_prevents_scaling() -> None:
    spec = {**SPEC, "behavior": {"scaleDown": {"selectPolicy": "Disabled"}}}
    assert apply_scaling_limits(spec, 5, 1, [], NOW).replicas == 5


def test_an_unreadable_metric_prevents_scaling_down() -> None:
    spec = {**SPEC, "metrics": [HALF_CPU_METRIC, {"type": "External", "external": {}}]}
    measured = {view.key: measurement(1) for view in three_pods()}
    plan = plan_scale(spec, ScaleTarget(3, 3, "app=web"), three_pods(), measured, ScalingHistory(), NOW)
    assert plan.replicas is None
    assert plan.conditions[1][:3] == ("ScalingActive", False, "FailedGetExternalMetric")
    measured = {view.key: measurement(100) for view in three_pods()}
    assert plan_scale(spec, ScaleTarget(3, 3, "app=web"), three_pods(), measured, ScalingHistory(), NOW).replicas == 6


def test_a_repeated_recommendation_stays_in_every_window() -> None:
    history = ScalingHistory([TimedReplicas(NOW - 400, 10)])
    for ago in (300, 200, 100):
        history.record_recommendation(NOW - ago, 6)
    history.record_recommendation(NOW, 2)
    assert [(NOW - recommendation.at, recommendation.replicas) for recommendation in history.recommendations] == [
        (400, 10),
        (100, 6),
        (0, 2),
    ]
    history.drop_expired(NOW + 3550)
    assert [recommendation.replicas for recommendation in history.recommendations] == [2]


@pytest.mark.parametrize(
    "selector",
    [
        {"matchLabels": {"b": "1", "a": "2"}},
        {"matchExpressions": [{"key": "a", "operator": "Exists"}]},
        {"a": "1"},
        None,
    ],
)
def test_a_target_is_the_same_from_the_cache_and_from_its_scale(selector: Object | None) -> None:
    workload: Object = {
        "metadata": {"name": "w", "namespace": "default", "resourceVersion": "7"},
        "spec": {"replicas": 3} | ({"selector": selector} if selector is not None else {}),
        "status": {"replicas": 2},
    }
    view = View(encode(workload, 7), PartDecoder())
    assert read_workload_scale(view) == parse_scale(build_scale(workload))


def test_a_target_of_zero_replicas_is_left_alone() -> None:
    plan = plan_scale(SPEC, ScaleTarget(0, 0, "app=web"), [], {}, ScalingHistory(), NOW)
    assert (plan.replicas, plan.conditions[1][2]) == (None, "ScalingDisabled")


def test_a_scale_out_of_bounds_is_corrected_without_metrics() -> None:
    assert plan_scale(SPEC, ScaleTarget(30, 30, "app=web"), [], {}, ScalingHistory(), NOW).replicas == 20


async def test_a_busy_deployment_is_scaled_up_with_an_event() -> None:
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, load):
        load.milli = 100
        await system.clock.sleep(20.0)
        assert await get_replicas(client) == 4
        status = (await client.get(HORIZONTALPODAUTOSCALERS, "web", "default"))["status"]
        assert status["desiredReplicas"] == 4
        assert status["currentMetrics"][0]["resource"]["current"]["averageUtilization"] == 100
        conditions = {
            condition["type"]: (condition["status"], condition["reason"]) for condition in status["conditions"]
        }
        assert conditions["ScalingActive"] == ("True", "ValidMetricFound")


async def test_an_idle_deployment_is_scaled_down_after_five_minutes() -> None:
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, load):
        load.milli = 1
        await system.clock.sleep(200.0)
        assert await get_replicas(client) == 2
        await system.clock.sleep(130.0)
        assert await get_replicas(client) == 1


async def test_an_autoscaler_at_rest_follows_each_change_at_once() -> None:
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, load):
        load.milli = 50
        await system.clock.sleep(1200.0)
        assert await get_replicas(client) == 2
        load.milli = 100
        await system.clock.sleep(20.0)
        assert await get_replicas(client) == 4
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, load):
        load.milli = 50
        await system.clock.sleep(1200.0)
        change = {"spec": {"minReplicas": 3}}
        await client.patch(HORIZONTALPODAUTOSCALERS, "web", "default", change)
        await system.clock.sleep(1.0)
        assert await get_replicas(client) == 3


async def test_an_autoscaler_at_rest_counts_a_new_pod_and_a_scale_by_hand() -> None:
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, load):
        load.milli = 50
        await system.clock.sleep(1200.0)
        await client.patch(DEPLOYMENTS, "web", "default", {"spec": {"replicas": 12}})
        await system.clock.sleep(20.0)
        assert await get_replicas(client) == 10


async def test_autoscalers_at_rest_are_compared_together_and_not_evaluated() -> None:
    reconciled_keys: list[str] = []

    class RecordingAutoscalers(AutoscalerController, kind=HORIZONTALPODAUTOSCALERS):
        async def reconcile(self, key: str) -> Outcome:
            reconciled_keys.append(key)
            return await super().reconcile(key)

    # The second one asks for more than its maximum all the time.
    async with start_autoscaler([HALF_CPU_METRIC], RecordingAutoscalers) as (system, client, load):
        load.milli = 50
        full = autoscaler([cpu_metric({"type": "Utilization", "averageUtilization": 10})])
        full["metadata"]["name"], full["spec"]["maxReplicas"] = "full", 2
        full["spec"]["scaleTargetRef"]["name"] = "full"
        await client.create(DEPLOYMENTS, deployment("full", replicas=2))
        original = await client.get(PODS, "one", "default")
        await client.create(
            PODS, plain_pod("three") | {"metadata": {"name": "three", "labels": {"app": "full"}}}, "default"
        )
        await client.patch(PODS, "three", "default", {"status": original["status"]}, subresource="status")
        await client.create(HORIZONTALPODAUTOSCALERS, full)
        await system.clock.sleep(1200.0)
        reconciled_keys.clear()
        await system.clock.sleep(600.0)
        assert reconciled_keys == [STEADY_CHECK_KEY] * 40
        load.milli = 4
        await system.clock.sleep(15.0)
        assert set(reconciled_keys) == {STEADY_CHECK_KEY, "default/web", "default/full"}


async def test_a_missing_target_is_reported() -> None:
    async with start_autoscaler([HALF_CPU_METRIC]) as (system, client, _):
        await client.delete(DEPLOYMENTS, "web", "default")
        await system.clock.sleep(20.0)
        status = (await client.get(HORIZONTALPODAUTOSCALERS, "web", "default"))["status"]
        assert [condition["reason"] for condition in status["conditions"] if condition["type"] == "AbleToScale"] == [
            "FailedGetScale"
        ]


def test_a_failed_metric_is_reported_and_keeps_its_place_among_the_current_metrics() -> None:
    pods = three_pods()
    missing = {"type": "Resource", "resource": {**HALF_CPU_METRIC["resource"], "name": "ephemeral-storage"}}
    spec = {"maxReplicas": 10, "metrics": [missing, HALF_CPU_METRIC]}
    measured = {view.key: measurement(100) for view in pods}
    planned = plan_scale(spec, ScaleTarget(3, 3, "app=web"), pods, measured, ScalingHistory(), NOW)
    assert planned.replicas == 6
    assert [metric["type"] for metric in planned.metrics] == ["", "Resource"]
    assert [reason for reason, _ in planned.warnings] == ["FailedGetResourceMetric"]


def test_a_target_without_a_selector_is_reported() -> None:
    planned = plan_scale({"maxReplicas": 10}, ScaleTarget(3, 3, ""), [], {}, ScalingHistory(), NOW)
    assert [reason for reason, _ in planned.warnings] == ["SelectorRequired", "FailedComputeMetricsReplicas"]


async def test_an_autoscaler_without_metrics_desires_no_replicas_and_writes_its_status_once() -> None:
    metric = {
        "type": "Pods",
        "pods": {"metric": {"name": "m"}, "target": {"type": "AverageValue", "averageValue": "1"}},
    }
    async with start_autoscaler([metric]) as (system, client, _):
        await system.clock.sleep(20.0)
        first = await client.get(HORIZONTALPODAUTOSCALERS, "web", "default")
        assert (first["status"]["desiredReplicas"], first["status"]["currentMetrics"]) == (0, [{"type": ""}])
        await system.clock.sleep(40.0)
        assert await client.get(HORIZONTALPODAUTOSCALERS, "web", "default") == first
