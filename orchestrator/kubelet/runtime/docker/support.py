"""The fields of a pod spec that the docker runtime supports."""

from collections.abc import Collection, Mapping
from typing import Any

import msgspec

from orchestrator.kubelet.support import CLAIM_FIELDS, RuntimeSupport, parse_engine_version

SUPPORT = RuntimeSupport(
    supported=(
        *("dnsConfig", "dnsPolicy", "hostAliases", "hostIPC", "hostNetwork", "hostPID", "hostname", "hostnameOverride"),
        *("imagePullSecrets", "runtimeClassName", "setHostnameAsFQDN", "shareProcessNamespace", "subdomain"),
        *("securityContext.appArmorProfile", "securityContext.runAsGroup", "securityContext.runAsUser"),
        *("securityContext.seLinuxChangePolicy", "securityContext.seLinuxOptions", "securityContext.seccompProfile"),
        *("securityContext.supplementalGroups", "securityContext.supplementalGroupsPolicy", "securityContext.sysctls"),
        "resources.limits",
        *("containers.args", "containers.command", "containers.workingDir", "containers.ports"),
        "containers.resizePolicy",
        *("containers.resources.limits.cpu", "containers.resources.limits.memory"),
        "containers.resources.limits.ephemeral-storage",
        *("containers.securityContext.allowPrivilegeEscalation", "containers.securityContext.appArmorProfile"),
        *("containers.securityContext.capabilities", "containers.securityContext.privileged"),
        *("containers.securityContext.procMount", "containers.securityContext.readOnlyRootFilesystem"),
        *("containers.securityContext.runAsGroup", "containers.securityContext.runAsUser"),
        *("containers.securityContext.seLinuxOptions", "containers.securityContext.seccompProfile"),
        *("containers.stdin", "containers.stdinOnce", "containers.tty", "containers.targetContainerName"),
        *("containers.terminationMessagePath", "containers.terminationMessagePolicy"),
        *("containers.volumeDevices", "containers.volumeMounts.mountPath", "containers.volumeMounts.mountPropagation"),
        *("containers.volumeMounts.name", "containers.volumeMounts.readOnly"),
        *("containers.volumeMounts.subPath", "containers.volumeMounts.subPathExpr"),
    ),
    refused={
        "hostUsers": "Docker has no user namespaces for single pods",
        "os": "the node runs Linux",
        **dict.fromkeys(CLAIM_FIELDS, "CDI devices need Podman 5.4, Docker 28.2, or Docker 25 with the feature cdi"),
        "containers.volumeMounts.bindMountOptions": "Docker does not take them",
        "containers.volumeMounts.recursiveReadOnly": "Docker mounts below a read-only mount stay writable",
    },
    unenforced={
        "resources.limits": "each container is limited by itself, because Podium does not manage control groups here",
    },
)

ROOTLESS_LIMITS = {
    "containers.securityContext.privileged": "a rootless engine grants only the privileges of its user",
    "hostNetwork": "with a rootless engine, the pod reaches neither Services nor cluster DNS",
}


def build_support(
    missing_controllers: Collection[str], *, limits_pods: bool, is_rootless: bool, may_mount: bool
) -> RuntimeSupport:
    """The support on one machine. ``limits_pods`` says that each pod has its own control group."""
    unenforced = {} if limits_pods or len(missing_controllers) > 1 else dict(SUPPORT.unenforced)
    for name in missing_controllers:
        reason = f"the rootless engine may not use the cgroup controller {name}"
        unenforced |= dict.fromkeys((f"resources.limits.{name}", f"containers.resources.limits.{name}"), reason)
        if name == "cpu":
            unenforced["containers.resources.requests.cpu"] = reason
    if is_rootless:
        unenforced |= ROOTLESS_LIMITS
    if not may_mount:
        unenforced["volumes.emptyDir.medium"] = "without root, only the eviction of the pod enforces the volume's size"
    return msgspec.structs.replace(SUPPORT, unenforced=unenforced)


def supports_cdi(info: Mapping[str, Any]) -> bool:
    """Whether an engine with this response to ``/info`` takes CDI devices. An older Podman ignores them silently."""
    if "BuildahVersion" in info:
        return parse_engine_version(info.get("ServerVersion") or "") >= (5, 4)
    return bool(info.get("CDISpecDirs"))
