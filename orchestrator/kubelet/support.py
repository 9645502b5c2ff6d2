"""Which fields of a pod spec a runtime supports. Pure.

A path names a field without positions, and all fields below it. ``containers`` stands for init and ephemeral containers
too. ``RUNTIME_INDEPENDENT_FIELDS`` has the fields that work the same on every runtime. Each runtime declares the others
in a ``RuntimeSupport``.
"""

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object

RUNTIME_INDEPENDENT_FIELDS = (
    *("affinity", "nodeName", "nodeSelector", "overhead", "preemptionPolicy", "priority", "priorityClassName"),
    *("schedulerName", "schedulingGates", "schedulingGroup", "tolerations", "topologySpreadConstraints"),
    *("automountServiceAccountToken", "serviceAccount", "serviceAccountName", "enableServiceLinks"),
    *(
        "activeDeadlineSeconds",
        "evictionResponders",
        "readinessGates",
        "restartPolicy",
        "terminationGracePeriodSeconds",
    ),
    *("volumes", "securityContext.fsGroup", "securityContext.fsGroupChangePolicy", "securityContext.runAsNonRoot"),
    *("containers.name", "containers.image", "containers.imagePullPolicy", "containers.env", "containers.envFrom"),
    *("containers.lifecycle", "containers.livenessProbe", "containers.readinessProbe", "containers.startupProbe"),
    *("containers.restartPolicy", "containers.restartPolicyRules", "containers.resources.requests"),
    *("containers.securityContext.runAsNonRoot", "resources.requests"),
    *("securityContext.windowsOptions", "containers.securityContext.windowsOptions"),  # Linux nodes ignore these.
)
"""The pod fields that the API server, the scheduler or the kubelet implement, whatever the runtime. Volume types that
the kubelet lacks fail to mount."""

HARMLESS_VALUES: Mapping[str, tuple[Any, ...]] = {
    "os.name": ("linux",),
    "securityContext.supplementalGroupsPolicy": ("Merge",),
    "securityContext.seccompProfile.type": ("Unconfined",),
    "securityContext.appArmorProfile.type": ("Unconfined", "RuntimeDefault"),
    "containers.resizePolicy.resourceName": ("cpu", "memory"),
    "containers.resizePolicy.restartPolicy": ("NotRequired",),
    "containers.securityContext.allowPrivilegeEscalation": (True,),
    "containers.securityContext.appArmorProfile.type": ("Unconfined", "RuntimeDefault"),
    "containers.securityContext.procMount": ("Default",),
    "containers.securityContext.seccompProfile.type": ("Unconfined",),
    "containers.volumeMounts.mountPropagation": ("None", "HostToContainer"),
    "containers.volumeMounts.recursiveReadOnly": ("Disabled", "IfPossible"),
}
"""Values that ask for nothing, in addition to false, 0 and empty ones."""

CLAIM_FIELDS = ("resourceClaims", "resources.claims", "containers.resources.claims")
"""The fields that need a runtime with the Container Device Interface (CDI)."""
INVERTED_FIELDS = ("hostUsers",)
"""Fields for which the value false requests a feature."""
TOKEN_VOLUME = "kube-api-access-"
"""The prefix of the volume that admission adds to every pod."""
CONTAINER_GROUPS = ("containers", "initContainers", "ephemeralContainers")


class RuntimeSupport(msgspec.Struct, frozen=True):
    """The pod fields that a runtime supports, refuses or does not enforce. ``refused`` and ``unenforced`` give reasons.

    A pod with a refused field does not start. A pod with an unenforced field runs and gets an Event, because such a
    field only restricts its programs. ``refused`` and ``unenforced`` override ``supported``, which runtimes may share.
    """

    supported: tuple[str, ...] = ()
    refused: Mapping[str, str] = {}
    unenforced: Mapping[str, str] = {}
    kernel_forwards_ports: bool = False
    """Whether the kernel forwards host ports to pods. It cannot forward between IP families, or from ::1."""

    def lift_refusals(self, paths: Collection[str]) -> RuntimeSupport:
        refused = {path: reason for path, reason in self.refused.items() if path not in paths}
        return msgspec.structs.replace(self, supported=tuple({*self.supported, *paths}), refused=refused)


def parse_engine_version(text: str) -> tuple[int, ...]:
    """The first three numbers of a version such as ``v1.7.24~ds1``."""
    return tuple(map(int, re.findall(r"\d+", text)[:3]))


def unsupported_fields(spec: Object, support: RuntimeSupport) -> list[str]:
    return list(_describe_set_fields(spec, support.refused))


def unenforced_fields(spec: Object, support: RuntimeSupport) -> list[str]:
    return list(_describe_set_fields(spec, support.unenforced))


def _describe_set_fields(spec: Object, declared: Mapping[str, str]) -> Iterator[str]:
    for path, reason in declared.items():
        group, _, subpath = path.partition(".")
        for name in CONTAINER_GROUPS if group == "containers" else (group,):
            if name in spec and _is_set(spec[name], subpath.split(".") if subpath else [], path):
                yield f"spec.{name}{'.' if subpath else ''}{subpath}: {reason}"


def _is_set(value: Any, subpath: list[str], path: str) -> bool:
    """Whether a value, or a field below it, asks for something."""
    if path in INVERTED_FIELDS:
        return value is False
    if isinstance(value, dict) and str(value.get("name")).startswith(TOKEN_VOLUME):
        return False
    if isinstance(value, list):
        return any(_is_set(child, subpath, path) for child in value)
    if subpath:
        return isinstance(value, dict) and subpath[0] in value and _is_set(value[subpath[0]], subpath[1:], path)
    if isinstance(value, dict):
        return any(_is_set(child, [], f"{path}.{key}") for key, child in value.items())
    return bool(value) and value not in HARMLESS_VALUES.get(path, ())
