"""Disruption budgets, quotas and autoscalers."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_object,
    build_selector,
    build_template,
    build_workload,
)
from orchestrator.client.kinds import PODS


def build_budget(number: int, **spec: int) -> Object:
    return build_object(
        "policy/v1", "PodDisruptionBudget", f"app-{number}", spec={"selector": build_selector(number), **spec}
    )


@register_axis("disruption-budgets", 150, covers=("disruption",))
async def create_budgets(size: int, measured: Measured) -> None:
    """ReplicaSets of one pod, each with a budget."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            for number in range(size):
                await cluster.apply([build_workload("ReplicaSet", number), build_budget(number, maxUnavailable=1)])
            await wait_for_count(cluster, "pdb", size, lambda budget: budget["status"]["disruptionsAllowed"])


@register_axis("evictions", 100, covers=("disruption", "resourcequota", "stale-disruption"))
async def evict_pods(size: int, measured: Measured) -> None:
    """The pods of one budget and one quota are evicted one by one, as by a drain."""
    pods = [build_object("v1", "Pod", f"app-{number}", **build_template(0)) for number in range(size)]
    quota = build_object("v1", "ResourceQuota", "team", spec={"hard": {"pods": "100k", "requests.cpu": "1k"}})
    async with build_cluster(pods=size) as cluster:
        await cluster.apply([*pods, build_budget(0, minAvailable=0)])
        await cluster.apply(quota)
        await wait_for_count(cluster, "pdb", 1, lambda budget: budget["status"]["currentHealthy"] == size)
        with measured():
            for name in (pod["metadata"]["name"] for pod in pods):
                await cluster.client.create_sub(
                    PODS, name, "default", "eviction", build_object("policy/v1", "Eviction", name)
                )
                await cluster.advance(0.25)
            await wait_for_count(cluster, "quota", 1, lambda item: item["status"]["used"]["pods"] == "0")


@register_axis("autoscalers", 100, covers=("horizontal-pod-autoscaler",))
async def run_autoscalers(size: int, measured: Measured) -> None:
    """Autoscalers are created, double their ReplicaSets, run for half a minute and are deleted."""
    async with build_cluster(pods=2 * size) as cluster:
        await cluster.apply([build_workload("ReplicaSet", number) for number in range(size)])
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            for number in range(size):
                target = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"app-{number}"}
                spec = {"scaleTargetRef": target, "minReplicas": 2, "maxReplicas": 2}
                await cluster.apply(
                    build_object("autoscaling/v2", "HorizontalPodAutoscaler", target["name"], spec=spec)
                )
            await cluster.advance(30)
            await wait_for_count(cluster, "hpa", size, lambda item: item["status"].get("currentReplicas") == 2)
            for number in range(size):
                await cluster.delete(f"hpa/app-{number}")
