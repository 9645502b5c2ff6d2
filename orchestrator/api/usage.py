"""Resource usage of pods and nodes, and its objects in ``metrics.k8s.io``. Pure."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity, QuantityFormat
from orchestrator.apimachinery.timestamps import rfc3339

GROUP_VERSION = "metrics.k8s.io/v1beta1"


class ResourceAmount(msgspec.Struct, frozen=True):
    """An amount of CPU and memory. ``cpu_nanocores`` is the average over the measured window, ``memory_bytes`` the
    value at its end."""

    cpu_nanocores: int
    memory_bytes: int


class Measurement(msgspec.Struct, frozen=True):
    """The usage of a pod by container name, or of a node as a single entry."""

    taken_at: float
    window_seconds: float
    amounts: Mapping[str, ResourceAmount]


class Usage(msgspec.Struct, frozen=True):
    """Usage of ``pods`` by ``namespace/name`` and of ``nodes`` by name."""

    pods: Mapping[str, Measurement]
    nodes: Mapping[str, Measurement]


UsageProvider = Callable[[], Awaitable[Usage]]
"""Returns recent usage."""


def build_pod_metrics(metadata: Mapping[str, Any], measured: Measurement) -> Object:
    containers = [{"name": name, "usage": _format_usage(amount)} for name, amount in sorted(measured.amounts.items())]
    return {**_build_metrics_header("PodMetrics", metadata, measured), "containers": containers}


def build_node_metrics(metadata: Mapping[str, Any], measured: Measurement) -> Object:
    amounts = measured.amounts.values()
    total = ResourceAmount(
        sum(amount.cpu_nanocores for amount in amounts), sum(amount.memory_bytes for amount in amounts)
    )
    return {**_build_metrics_header("NodeMetrics", metadata, measured), "usage": _format_usage(total)}


def _build_metrics_header(kind: str, metadata: Mapping[str, Any], measured: Measurement) -> Object:
    identity: Object = {name: metadata[name] for name in ("name", "namespace", "labels") if metadata.get(name)}
    timestamp = rfc3339(measured.taken_at)
    return {
        "kind": kind,
        "apiVersion": GROUP_VERSION,
        "metadata": identity | {"creationTimestamp": timestamp},
        "timestamp": timestamp,
        "window": f"{measured.window_seconds:.3f}s",
    }


def _format_usage(amount: ResourceAmount) -> Object:
    cpu = f"{amount.cpu_nanocores}n" if amount.cpu_nanocores else "0"
    return {"cpu": cpu, "memory": str(Quantity.from_units(amount.memory_bytes // 1024 * 1024, QuantityFormat.BINARY))}
