"""What the built-in provisioner needs to stand in for Rancher's local-path-provisioner, which kind and k3d have."""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View

LOCAL_PATH_CLASS = "local-path"
LOCAL_PATH_PROVISIONER = "rancher.io/local-path"
LOCAL_PATH_FIELDS: Object = {
    "provisioner": LOCAL_PATH_PROVISIONER,
    "reclaimPolicy": "Delete",
    "volumeBindingMode": "WaitForFirstConsumer",
}
"""These fields are immutable, so they must be those of the real provisioner's manifest, which can then be applied."""


def has_real_provisioner(deployments: Iterable[View]) -> bool:
    """Whether a Deployment runs the real provisioner under its usual name, even if it has no pod yet."""
    return any(
        "local-path-provisioner" in container.get("image", "") and _has_usual_name(container)
        for deployment in deployments
        for container in deployment.spec["template"]["spec"]["containers"]
    )


def _has_usual_name(container: Object) -> bool:
    arguments = " ".join([*(container.get("command") or ()), *(container.get("args") or ())]).replace("=", " ").split()
    return "--provisioner-name" not in arguments or LOCAL_PATH_PROVISIONER in arguments
