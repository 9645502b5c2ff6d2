"""Compares what containers and pods have written with their limits of ephemeral storage."""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.materials import Claims
from orchestrator.kubelet.observed import Observed
from orchestrator.kubelet.pod import Pod, is_sidecar

RESOURCE = "ephemeral-storage"


@runtime_checkable
class Disks(Protocol):
    """A runtime whose containers write to a disk."""

    async def disk_bytes(self, container_id: str) -> int:
        """The disk space of the files that a container has written, without volumes. Raises ``RuntimeFailure``."""


async def over_limit(pod: Pod, observed: Observed, runtime: object, materials: object) -> str:
    """Why a pod must be evicted; empty if it keeps its limits. Raises ``RuntimeFailure``.

    Each container is checked against its own limit. The total of the containers and the ``emptyDir`` volumes is checked
    against the sum of the limits.
    """
    limits = {
        one.name: Quantity.parse(str(one.resources.limits[RESOURCE]))
        for one in pod.every_container()
        if one.resources is not None and one.resources.limits and RESOURCE in one.resources.limits
    }
    if not limits or not isinstance(runtime, Disks):
        return ""
    used = {name: await runtime.disk_bytes(seen.id) for name, seen in observed.containers.items()}
    for name, limit in limits.items():
        if limit and used.get(name, 0) > limit.value():
            return f'Container {name} exceeded its local ephemeral storage limit "{limit}". '
    whole = _limit_of_pod(pod, limits)
    volumes = await materials.local_bytes(pod.uid) if isinstance(materials, Claims) else 0
    if whole and sum(used.values()) + volumes > whole.value():
        return f"Pod ephemeral local storage usage exceeds the total limit of containers {whole}. "
    return ""


def _limit_of_pod(pod: Pod, limits: dict[str, Quantity]) -> Quantity:
    """The sum of the limits of containers that run together, or the largest init container's limit if higher."""
    alone = {one.name for one in pod.init_containers() if not is_sidecar(one)}
    together = [limit for name, limit in limits.items() if name not in alone]
    total = sum(together[1:], together[0]) if together else Quantity.of(0)
    return max([total, *(limit for name, limit in limits.items() if name in alone)])
