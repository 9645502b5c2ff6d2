"""Autoscalers in a whole cluster: the requests of their pods, custom targets, and shared pods."""

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import HORIZONTALPODAUTOSCALERS
from tests.controllers.manifests import (
    LABELS,
    build_container,
    build_object,
    build_scalable_definition,
    build_workload,
)


def build_autoscaler(name: str = "web", kind: str = "Deployment", api_version: str = "apps/v1", **spec: int) -> Object:
    target = {"apiVersion": api_version, "kind": kind, "name": name}
    return build_object("autoscaling/v2", "HorizontalPodAutoscaler", name, maxReplicas=9, scaleTargetRef=target, **spec)


async def get_active_reason(cluster: Cluster, name: str) -> str:
    status = (await cluster.client.get(HORIZONTALPODAUTOSCALERS, name, "default"))["status"]
    return next(condition["reason"] for condition in status["conditions"] if condition["type"] == "ScalingActive")


async def test_autoscalers_that_share_pods_stop_until_one_is_deleted(cluster: Cluster) -> None:
    pod = {"containers": [build_container(cpu="100m")]}
    await cluster.apply([build_workload("Deployment", pod=pod), build_autoscaler()])
    await cluster.apply(build_workload("Deployment", "canary", LABELS | {"track": "canary"}, pod))
    await cluster.advance(minutes=7)
    assert await get_active_reason(cluster, "web") == "ValidMetricFound"
    await cluster.apply(build_autoscaler("canary"))
    await cluster.advance(seconds=30)
    assert [await get_active_reason(cluster, name) for name in ("web", "canary")] == ["AmbiguousSelector"] * 2
    await cluster.delete("hpa/canary")
    await cluster.wait("hpa/web", "ScalingActive")


async def test_the_requests_of_sidecars_count_towards_utilization(cluster: Cluster) -> None:
    cluster.behave(Rule(Behaviour(cpu_millis=60), image="app:*"))
    sidecar = build_container("proxy", cpu="100m") | {"restartPolicy": "Always"}
    pod = {"containers": [build_container(cpu="100m")], "initContainers": [sidecar]}
    await cluster.apply([build_workload("Deployment", pod=pod), build_autoscaler()])
    autoscaler = await cluster.wait("hpa/web", "ScalingActive", timeout=120)
    assert autoscaler.status.currentMetrics[0].resource.current.averageUtilization == 60


async def test_a_custom_target_is_found_by_its_definition(cluster: Cluster) -> None:
    await cluster.apply([build_scalable_definition(), build_object("example.com/v1", "Proxy", replicas=1)])
    await cluster.apply(build_autoscaler(kind="Proxy", api_version="example.com/v1", minReplicas=2))
    await cluster.wait("hpa/web", "AbleToScale")
    assert (await cluster.get("proxies/web")).spec.replicas == 2
