"""Compares what containers and pods have written with their limits of ephemeral storage."""

from typing import Protocol, runtime_checkable

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod, is_sidecar
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager

RESOURCE = "ephemeral-storage"


@runtime_checkable
class DiskUsageRuntime(Protocol):
    """A runtime whose containers write to a disk."""

    async def disk_bytes(self, container_id: str) -> int:
        """The disk space of the files that a container has written, without volumes. Raises ``RuntimeFailure``."""


async def check_storage_limits(pod: Pod, observed: ObservedPod, runtime: object, volume_manager: object) -> str:
    """Why a pod must be evicted; empty if it keeps its limits. Raises ``RuntimeFailure``.

    Each container is checked against its own limit. The total of the containers and the ``emptyDir`` volumes is checked
    against the sum of the limits.
    """
    limits = {
        container.name: Quantity.parse(str(container.resources.limits[RESOURCE]))
        for container in pod.all_containers()
        if container.resources is not None and container.resources.limits and RESOURCE in container.resources.limits
    }
    if not limits or not isinstance(runtime, DiskUsageRuntime):
        return ""
    used = {name: await runtime.disk_bytes(status.id) for name, status in observed.containers.items()}
    for name, limit in limits.items():
        if limit and used.get(name, 0) > limit.value():
            return f'Container {name} exceeded its local ephemeral storage limit "{limit}". '
    pod_limit = _pod_storage_limit(pod, limits)
    volumes = await volume_manager.local_bytes(pod.uid) if isinstance(volume_manager, LocalVolumeManager) else 0
    if pod_limit and sum(used.values()) + volumes > pod_limit.value():
        return f"Pod ephemeral local storage usage exceeds the total limit of containers {pod_limit}. "
    return ""


def _pod_storage_limit(pod: Pod, limits: dict[str, Quantity]) -> Quantity:
    """The sum of the limits of containers that run together, or the largest init container's limit if higher."""
    sequential = {container.name for container in pod.init_containers() if not is_sidecar(container)}
    concurrent = [limit for name, limit in limits.items() if name not in sequential]
    total = sum(concurrent[1:], concurrent[0]) if concurrent else Quantity.from_units(0)
    return max([total, *(limit for name, limit in limits.items() if name in sequential)])
