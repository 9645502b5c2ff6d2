"""The harness of controller tests: a system with the fake API server, informers and the tested controllers."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Self

from actors import Ref, child
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.informer import Informer
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import PODS
from orchestrator.client.recorder import EventRecorder
from orchestrator.controllers.framework.controller import Controller
from orchestrator.store.protocol import Changes
from tests.harness import FakeApiHarness


class ControllerHarness(FakeApiHarness):
    """A fake API server with informers and an event recorder, in which a test starts controllers.

    ``actors`` has every controller instance that was created, including those of restarts.
    """

    informers: Informers
    recorder: EventRecorder
    actors: list[Controller]

    @classmethod
    @asynccontextmanager
    async def start(cls, *, lag_seconds: float = 0.0) -> AsyncIterator[Self]:
        """Run the harness with caches that show each change after ``lag_seconds``."""
        async with super().start() as harness:
            harness.recorder = await harness.start_recorder("test")
            harness.informers = harness.create_informers(lambda informer: delay_informer(informer, lag_seconds))
            harness.actors = []
            yield harness

    async def start_controller(self, controller: type[Controller], *args: Any, **options: Any) -> Ref[Any]:
        def create_controller() -> Controller:
            self.actors.append(controller(self.client, self.informers, self.recorder, *args, **options))
            return self.actors[-1]

        return await self.system.spawn(child(create_controller), name=controller.__name__)

    async def make_ready(self, *, when: Callable[[Object], bool] = lambda pod: True) -> int:
        """Do a kubelet's work: pods without conditions become Running and Ready. Returns their number."""
        count = 0
        for pod in await self.objects(PODS):
            if not pod.get("status", {}).get("conditions") and when(pod):
                await self.client.update_status(PODS, {**pod, "status": ready_status(self.system.clock.time(), count)})
                count += 1
        return count


def ready_status(now: float, number: int = 0) -> Object:
    timestamp = rfc3339(now)
    return {
        "phase": "Running",
        "podIP": f"10.0.{number // 250}.{number % 250 + 1}",
        "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": timestamp}],
    }


def delay_informer(informer: Informer, seconds: float) -> Informer:
    receive = informer.receive

    async def receive_late(message: Any) -> Any:
        if seconds and isinstance(message, Changes):
            await informer.context.clock.sleep(seconds)
        return await receive(message)

    informer.receive = receive_late  # type: ignore[method-assign]
    return informer


def deployment(name: str = "web", replicas: int = 3, image: str = "web:1", **spec: Any) -> Object:
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": template(name, image),
            "progressDeadlineSeconds": 600,
            **spec,
        },
    }


def replicaset(name: str = "web", replicas: int = 3, **spec: Any) -> Object:
    return {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "replicas": replicas,
            "selector": {"matchLabels": {"app": name}},
            "template": template(name, "web:1"),
            **spec,
        },
    }


def template(app: str, image: str) -> Object:
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "c", "image": image}]}}


def service(name: str = "web", **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "selector": {"app": name},
            "clusterIP": "10.96.0.1",
            "ports": [{"port": 80, "targetPort": 8080}],
            **spec,
        },
    }


def bare_pod(name: str, labels: dict[str, str], **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "labels": labels},
        "spec": {"containers": [{"name": "c", "image": "web:1"}], **spec},
    }
