"""Pods, metrics and their sources for the tests of the HorizontalPodAutoscaler."""

from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from typing import Any

from actors import System, child
from orchestrator.api.usage import Measurement, ResourceAmount, Usage
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.errors import service_unavailable
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.kinds import DEPLOYMENTS, HORIZONTALPODAUTOSCALERS, PODS, SERVICEACCOUNTS
from orchestrator.client.protocol import Target as Place
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.workloads.autoscaler import AutoscalerController
from orchestrator.controllers.workloads.autoscaler_metrics import (
    ReplicaProposal,
    Tolerances,
    propose_for_resource_metric,
)
from orchestrator.controllers.workloads.autoscaler_sources import propose_for_aggregated_metric, read_aggregated_metrics
from orchestrator.controllers.workloads.autoscaler_target import ScaleTarget
from tests.controllers.control_plane import ControlPlaneHarness
from tests.controllers.harness import deployment

NOW = 1_000_000.0
MILLI = 1_000_000


def cpu_metric(target: Object, **fields: Any) -> Object:
    return {"type": "Resource", "resource": {"name": "cpu", "target": target, **fields}}


HALF_CPU_METRIC = cpu_metric({"type": "Utilization", "averageUtilization": 50})


def pod(name: str, *, request: str = "100m", ready: bool = True, phase: str = "Running", age: float = 3600) -> View:
    condition = {
        "type": "Ready",
        "status": "True" if ready else "False",
        "lastTransitionTime": rfc3339(NOW - age),
    }
    obj = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "uid": name},
        "spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": request, "memory": "100Mi"}}}]},
        "status": {"phase": phase, "startTime": rfc3339(NOW - age), "conditions": [condition]},
    }
    return View(encode(obj, 1), PartDecoder())


def measurement(milli: int, memory: int = 0, *, at: float = NOW) -> Measurement:
    return Measurement(at, 15.0, {"c": ResourceAmount(milli * MILLI, memory)})


def propose_replicas(metric: Object, pods: list[View], usages: list[int | None], current: int | None = None) -> int:
    measured = {view.key: measurement(usage) for view, usage in zip(pods, usages, strict=True) if usage is not None}
    return propose_for_resource_metric(metric, current or len(pods), pods, measured, Tolerances(), NOW).replicas


def three_pods(**options: Any) -> list[View]:
    return [pod(f"p{number}", **options) for number in range(3)]


class FakeLoad:
    """The usage of all pods in the cluster."""

    milli = 0

    def __init__(self, client: Client, now: Callable[[], float]) -> None:
        self._client = client
        self._now = now

    async def measure(self) -> Usage:
        pods = await self._client.list(PODS)
        keys = [f"default/{item['metadata']['name']}" for item in pods.objects()]
        return Usage({key: measurement(self.milli, at=self._now()) for key in keys}, {})


@asynccontextmanager
async def start_autoscaler(
    metrics: list[Object], controller: type[AutoscalerController] = AutoscalerController, **options: Any
) -> AsyncIterator[tuple[System, Client, FakeLoad]]:
    """A Deployment with two ready pods, and an autoscaler with its own identity in front of the real API server."""
    async with ControlPlaneHarness.start() as harness:
        system, client, controller_client = harness.system, harness.client, harness.create_controller_client(controller)
        await client.create(DEPLOYMENTS, deployment(replicas=2))
        await client.create(SERVICEACCOUNTS, {"metadata": {"name": "default", "namespace": "default"}}, "default")
        for name in ("one", "two"):
            await client.create(PODS, plain_pod(name))
            status = {**pod(name).status, "startTime": rfc3339(system.clock.time() - 3600)}
            status["conditions"] = [{**status["conditions"][0], "lastTransitionTime": status["startTime"]}]
            await client.patch(PODS, name, "default", {"status": status}, subresource="status")
        await client.create(HORIZONTALPODAUTOSCALERS, autoscaler(metrics))
        load = FakeLoad(client, system.clock.time)
        informers = harness.create_informers()
        await system.spawn(
            child(lambda: controller(controller_client, informers, measure=load.measure, **options)), name="autoscaler"
        )
        yield system, client, load


def plain_pod(name: str) -> Object:
    container = {"name": "c", "image": "web:1", "resources": {"requests": {"cpu": "100m"}}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "labels": {"app": "web"}},
        "spec": {"containers": [container]},
    }


def autoscaler(metrics: list[Object]) -> Object:
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
            "minReplicas": 1,
            "maxReplicas": 10,
            "metrics": metrics,
        },
    }


async def get_replicas(client: Client) -> int:
    return int((await client.get(DEPLOYMENTS, "web", "default"))["spec"]["replicas"])


def external_metric(target: Object, **fields: Any) -> Object:
    return {"type": "External", "external": {"metric": {"name": "queue_length", **fields}, "target": target}}


def object_metric(target: Object, kind: str = "Service", version: str = "v1") -> Object:
    described = {"apiVersion": version, "kind": kind, "name": "front"}
    return {"type": "Object", "object": {"metric": {"name": "hits"}, "describedObject": described, "target": target}}


class FakeMetricsAdapter:
    """A metrics adapter that returns ``values``, each for the pod of that name, and records the requested paths."""

    def __init__(self, **values: str) -> None:
        self.values = values
        self.asked: list[tuple[str, ...]] = []
        self.versions = ("v1beta1", "v1beta2")

    async def __call__(self, place: Place, query: Mapping[str, str]) -> Object:
        if place.version not in self.versions:
            raise service_unavailable("service unavailable")
        parts = (place.group, place.namespace, place.resource, place.name, place.subresource)
        self.asked.append((*parts, *(f"{key}={value}" for key, value in sorted(query.items()))))
        return {"items": [{"describedObject": {"name": name}, "value": value} for name, value in self.values.items()]}


async def propose_from_adapter(
    metric: Object, adapter: FakeMetricsAdapter, target: ScaleTarget, pods: list[View]
) -> ReplicaProposal:
    readings = await read_aggregated_metrics({"metrics": [metric]}, "default", "app=web", adapter)
    return propose_for_aggregated_metric(metric, target, pods, readings[0], Tolerances(), NOW)


THREE_REPLICAS = ScaleTarget(3, 3, "app=web")
