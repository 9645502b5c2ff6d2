"""Limits of ephemeral storage, for each container and for the pod with its volumes."""

from types import SimpleNamespace
from typing import Any

import pytest

from orchestrator.kubelet.eviction.disk_limits import check_storage_limits
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.runtime.runtime import RunState, RuntimeContainer
from orchestrator.kubelet.volumes.volume_manager import LocalVolumeManager
from tests.kubelet.pod_builders import NOW, UID, container, pod

MIB = 1024**2
POD_LIMIT_MESSAGE = "Pod ephemeral local storage usage exceeds the total limit of containers {}. "


def limited_container(name: str, limit: str) -> dict[str, Any]:
    return container(name, resources={"limits": {"ephemeral-storage": limit}})


@pytest.mark.parametrize(
    ("first", "volumes", "init", "expected"),
    [
        (2, 2, "1Mi", ""),
        (3, 0, "1Mi", 'Container a exceeded its local ephemeral storage limit "2Mi". '),
        (2, 3, "1Mi", POD_LIMIT_MESSAGE.format("5Mi")),
        (2, 3, "8Mi", ""),
        (2, 6, "8Mi", POD_LIMIT_MESSAGE.format("8Mi")),
    ],
)
async def test_volumes_count_towards_the_limit_of_the_pod(first: int, volumes: int, init: str, expected: str) -> None:
    async def get_used_bytes(name: str) -> int:
        return {"a": first, "b": 1, UID: volumes}[name] * MIB

    running = {name: RuntimeContainer(name, UID, name, 0, "", "", RunState.RUNNING) for name in "ab"}
    volume_manager = SimpleNamespace(**{name: get_used_bytes for name in dir(LocalVolumeManager) if name[0] != "_"})
    limited_pod = pod(
        limited_container("a", "2Mi"), limited_container("b", "3Mi"), initContainers=[limited_container("init", init)]
    )
    assert (
        await check_storage_limits(
            limited_pod,
            ObservedPod(NOW, containers=running),
            SimpleNamespace(disk_bytes=get_used_bytes),
            volume_manager,
        )
        == expected
    )
