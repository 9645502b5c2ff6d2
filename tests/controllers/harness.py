"""The harness of controller tests: the real API server, informers and the tested controllers."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Self

from actors import Ref, child
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.bootstrap.objects import AUTH_CONFIG
from orchestrator.apiserver.config import ADMISSION_ORDER, ServerConfig
from orchestrator.client.informer import Informer
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import CONFIGMAPS, PODS, Kind
from orchestrator.client.recorder import EventRecorder
from orchestrator.controllers.framework.controller import Controller
from orchestrator.store.protocol import Changes
from tests.controllers.control_plane import ControlPlaneHarness

OMITTED_PLUGINS = (
    "ServiceAccount",
    "TaintNodesByCondition",
    "DefaultTolerationSeconds",
    "StorageObjectInUseProtection",
)
"""Admission plugins that count on controllers which most tests do not start."""
ADMISSION = (
    *(name for name in ADMISSION_ORDER if name not in OMITTED_PLUGINS),
    "OwnerReferencesPermissionEnforcement",
)
API_SERVICE = ("default", "kubernetes")


class ControllerHarness(ControlPlaneHarness):
    """An API server with informers and an event recorder, in which a test starts controllers.

    ``actors`` has every controller instance that was created, including those of restarts.
    """

    SETTLE_SECONDS = 1.0
    informers: Informers
    recorder: EventRecorder
    actors: list[Controller]

    @classmethod
    @asynccontextmanager
    async def start(cls, *, lag_seconds: float = 0.0) -> AsyncIterator[Self]:
        """Run the harness with caches that show each change after ``lag_seconds``."""
        async with super().start(ServerConfig(admission=ADMISSION)) as harness:
            harness.recorder = await harness.start_recorder("test")
            harness.informers = harness.create_informers(lambda informer: delay_informer(informer, lag_seconds))
            harness.actors = []
            await harness.client.delete(CONFIGMAPS, AUTH_CONFIG, "kube-system")
            yield harness

    async def start_controller(self, controller: type[Controller], *args: Any, **options: Any) -> Ref[Any]:
        client = self.create_controller_client(controller)

        def create_controller() -> Controller:
            self.actors.append(controller(client, self.informers, self.recorder, *args, **options))
            return self.actors[-1]

        return await self.system.spawn(child(create_controller), name=controller.__name__)

    async def objects(self, kind: Kind, namespace: str | None = None) -> list[Object]:
        """The objects of ``kind``, without the API server's own Service and endpoints."""
        listed = await super().objects(kind, namespace)
        return [obj for obj in listed if (obj["metadata"].get("namespace"), obj["metadata"]["name"]) != API_SERVICE]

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


def finished_job_status(now: float, outcome: str = "Complete") -> Object:
    timestamp = rfc3339(now)
    types = ("SuccessCriteriaMet" if outcome == "Complete" else "FailureTarget", outcome)
    conditions = [{"type": name, "status": "True", "lastTransitionTime": timestamp} for name in types]
    completion = {"completionTime": timestamp} if outcome == "Complete" else {}
    return {"conditions": conditions, "startTime": timestamp, **completion}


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


def template(app: str, image: str, **spec: Any) -> Object:
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [{"name": "c", "image": image}], **spec}}


def service(name: str = "web", **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "selector": {"app": name},
            "ports": [{"port": 80, "targetPort": 8080}],
            **spec,
        },
    }


def bare_pod(name: str, labels: dict[str, str], **spec: Any) -> Object:
    """A pod without a grace period, so that its deletion needs no kubelet."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "labels": labels},
        "spec": {"containers": [{"name": "c", "image": "web:1"}], "terminationGracePeriodSeconds": 0, **spec},
    }
