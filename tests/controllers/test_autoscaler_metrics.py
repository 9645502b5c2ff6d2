"""Which pods, requests and values count for the metrics of an autoscaler."""

import pytest

from orchestrator.controllers.workloads.autoscaler_behavior import apply_scaling_limits
from orchestrator.controllers.workloads.autoscaler_metrics import MetricError, is_past_initialization
from tests.controllers.autoscaling import (
    HALF_CPU_METRIC,
    NOW,
    THREE_REPLICAS,
    FakeMetricsAdapter,
    cpu_metric,
    object_metric,
    pod,
    propose_from_adapter,
    propose_replicas,
)
from tests.controllers.reconciles.objects import apply_descriptions
from tests.controllers.views import view

CONTAINER_METRIC = {"type": "ContainerResource", "containerResource": HALF_CPU_METRIC["resource"] | {"container": "c"}}
PODS_METRIC = {"type": "Pods", "pods": {"metric": {"name": "hits"}, "target": {"averageValue": "10"}}}
TOTAL_METRIC = object_metric({"type": "Value", "value": "100"})


def build_pods(description):
    """Two pods that request 100m each. The description changes the second pod."""
    return [pod("a"), view(apply_descriptions(pod("b").object, [description], NOW))]


@pytest.mark.parametrize(
    ("metric", "description", "replicas"),
    [
        (HALF_CPU_METRIC, {}, 8),
        (HALF_CPU_METRIC, {"status.phase": "Pending"}, 4),
        (HALF_CPU_METRIC, {"status.startTime": None}, 4),
        (HALF_CPU_METRIC, {"status.startTime": "now-60", "conditions": {"Ready": True}}, 4),
        (HALF_CPU_METRIC, {"conditions": {"Ready": False}}, 8),
        (HALF_CPU_METRIC, {"spec.initContainers": [{"name": "init"}]}, 8),
        (HALF_CPU_METRIC, {"spec.resources.requests.cpu": "300m"}, 4),
        (CONTAINER_METRIC, {"spec.resources.requests.cpu": "300m"}, 8),
    ],
)
def test_the_usage_of_started_pods_counts_against_their_requests(metric, description, replicas):
    assert propose_replicas(metric, build_pods(description), [200, 200]) == replicas


@pytest.mark.parametrize(
    ("metric", "description", "message"),
    [
        (HALF_CPU_METRIC, {"status.phase": "Pending"}, "pods might be unready"),
        (CONTAINER_METRIC, {"spec.containers": [{"name": "other"}]}, "container c not found in Pod b"),
        (cpu_metric({"value": "1"}), {}, "found neither"),
        (cpu_metric({"averageValue": "1"}, name="storage"), {}, "expected cpu or memory"),
    ],
)
def test_an_unusable_resource_metric_is_an_error(metric, description, message):
    with pytest.raises(MetricError, match=message):
        propose_replicas(metric, build_pods(description), [None, 200])


@pytest.mark.parametrize(("start", "expected"), [("now-300", True), ("now-299", False), (None, False)])
def test_a_pod_initializes_for_five_minutes(start, expected):
    assert is_past_initialization(build_pods({"status.startTime": start})[1], NOW) is expected


@pytest.mark.parametrize(
    ("metric", "value", "replicas"), [(TOTAL_METRIC, "105", 3), (TOTAL_METRIC, "500", 5), (PODS_METRIC, "5", 2)]
)
async def test_a_lost_pod_neither_serves_nor_reports_a_value(metric, value, replicas):
    pods = build_pods({"status.phase": "Unknown"})
    assert (await propose_from_adapter(metric, FakeMetricsAdapter(a=value), THREE_REPLICAS, pods)).replicas == replicas


@pytest.mark.parametrize(("metric", "message"), [(TOTAL_METRIC, "expected one value"), (PODS_METRIC, "targeted pods")])
async def test_values_of_other_objects_are_an_error(metric, message):
    with pytest.raises(MetricError, match=message):
        await propose_from_adapter(metric, FakeMetricsAdapter(x="1", y="1"), THREE_REPLICAS, build_pods({}))


def test_scaling_up_can_be_disabled():
    spec = {"maxReplicas": 9, "behavior": {"scaleUp": {"selectPolicy": "Disabled"}}}
    assert apply_scaling_limits(spec, 2, 5, [], NOW).replicas == 2
