"""CPU and memory in the objects of metrics.k8s.io."""

from typing import Any

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.target import Target

Object = dict[str, Any]
MEBI = 2**20


def build_metrics_path(resource: str, namespace: str = "", name: str = "") -> str:
    return Target("metrics.k8s.io", "v1beta1", resource, namespace, name).path


def parse_usage(entry: Object) -> tuple[int, int]:
    """CPU in thousandths of a core, and memory in bytes."""
    used = entry.get("usage") or {}
    return Quantity.parse(used.get("cpu", "0")).milli(), Quantity.parse(used.get("memory", "0")).value()


def format_usage(used: tuple[int, int]) -> list[str]:
    return [f"{used[0]}m", f"{used[1] // MEBI}Mi"]
