"""Users and groups in the security contexts of a pod."""

from typing import Any

import pytest

from orchestrator.kubelet.volumes.access import VolumeAccess, read_volume_access


@pytest.mark.parametrize(
    ("pod", "containers", "expected"),
    [
        ({}, [{}], VolumeAccess()),
        ({"runAsUser": 1, "fsGroup": 2}, [{}, {}], VolumeAccess(group=2, user=1)),
        ({"runAsUser": 1}, [{}, {"runAsUser": 3}], VolumeAccess()),
        ({}, [{"runAsUser": 3}, {}], VolumeAccess()),
        ({}, [{"runAsUser": 3}, {"runAsUser": 3}], VolumeAccess(user=3)),
        ({"fsGroupChangePolicy": "OnRootMismatch"}, [{}], VolumeAccess(on_mismatch=True)),
    ],
)
def test_volume_access_follows_the_security_contexts(
    pod: dict[str, Any], containers: list[dict[str, Any]], expected: VolumeAccess
) -> None:
    spec = {"securityContext": pod, "containers": [{"securityContext": context} for context in containers]}
    assert read_volume_access(spec) == expected
