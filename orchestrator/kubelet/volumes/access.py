"""Reads from the security contexts of a pod who uses its volumes. Pure."""

from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object


class VolumeAccess(NamedTuple):
    """The group and user that access a pod's volumes.

    ``group`` is the pod's ``fsGroup``. ``user`` is set if all containers run as the same user.
    """

    group: int | None = None
    user: int | None = None
    on_mismatch: bool = False
    """Whether a volume is left alone whose root directory already has the right group and mode."""
    always: bool = False
    """Whether the pod names the policy ``Always``, the default except in the built-in provisioner's volumes."""


DEFAULT_ACCESS = VolumeAccess()


def read_volume_access(spec: Object) -> VolumeAccess:
    pod_context = spec.get("securityContext") or {}
    containers = [
        container
        for field in ("containers", "initContainers", "ephemeralContainers")
        for container in spec.get(field) or ()
    ]
    users = {
        (container.get("securityContext") or {}).get("runAsUser", pod_context.get("runAsUser"))
        for container in containers
    }
    return VolumeAccess(
        pod_context.get("fsGroup"),
        users.pop() if len(users) == 1 else None,
        pod_context.get("fsGroupChangePolicy") == "OnRootMismatch",
        pod_context.get("fsGroupChangePolicy") == "Always",
    )
