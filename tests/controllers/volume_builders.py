"""Builds claims, volumes and their pods, and reads their state."""

from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
)
from orchestrator.client.metrics.components import collect_local_metrics
from tests.controllers.harness import ControllerHarness, bare_pod


def claim(name: str = "data", size: str = "1Gi", **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": "default"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}, **spec},
        "status": {"phase": "Pending"},
    }


def volume(name: str, size: str = "1Gi", labels: dict[str, str] | None = None, **spec: Any) -> Object:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name, "labels": labels or {}},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": size},
            "hostPath": {"path": f"/{name}"},
            "persistentVolumeReclaimPolicy": "Retain",
            **spec,
        },
    }


def node(name: str) -> Object:
    labels = {"kubernetes.io/hostname": name}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "spec": {}}


def pod_with_claim(name: str = "user", **spec: Any) -> Object:
    return bare_pod(name, {}, volumes=[{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}], **spec)


async def get_claim_binding(harness: ControllerHarness, name: str = "data") -> tuple[str, str]:
    """The phase of the claim, and its volume."""
    stored_claim = await harness.client.get(PERSISTENTVOLUMECLAIMS, name, "default")
    return stored_claim["status"]["phase"], stored_claim["spec"].get("volumeName", "")


async def get_volume_phase(harness: ControllerHarness, name: str) -> str:
    return str((await harness.client.get(PERSISTENTVOLUMES, name))["status"]["phase"])


def read_samples(harness, name):
    """The values of a metric by their first two labels. A histogram gives its count and its sum in whole seconds."""
    samples = (sample for component in collect_local_metrics(harness.system) for sample in component.samples)
    values = {sample.label_values[:2]: sample.value for sample in samples if sample.metric.name == name}
    return {
        labels: (sum(value.counts), int(value.total)) if hasattr(value, "counts") else value
        for labels, value in values.items()
    }
