"""The fields of a pod spec that the process runtime supports."""

import msgspec

from orchestrator.kubelet.support import CLAIM_FIELDS, RuntimeSupport

NOT_CONFINED = "the kernel offers neither namespaces nor Landlock"
READ_ONLY_ROOT = "containers.securityContext.readOnlyRootFilesystem"
PLAIN_VOLUMES = "volumes are plain bind mounts or symbolic links"
READ_ONLY_FIELDS = ("containers.volumeMounts.readOnly", "containers.volumeMounts.recursiveReadOnly")
NO_PROFILES = "security profiles are not applied to processes"

SUPPORT = RuntimeSupport(
    supported=(
        *("dnsConfig", "dnsPolicy", "hostAliases", "hostNetwork", "hostname", "hostnameOverride"),
        *("setHostnameAsFQDN", "subdomain"),
        # The containers of a pod always see each other's processes, and no image is pulled.
        *("hostIPC", "hostPID", "imagePullSecrets", "shareProcessNamespace"),
        *("securityContext.runAsGroup", "securityContext.runAsUser", "securityContext.supplementalGroups"),
        "securityContext.supplementalGroupsPolicy",
        *("containers.args", "containers.command", "containers.workingDir", "containers.ports"),
        "containers.resizePolicy",
        *("containers.resources.limits.memory", "containers.securityContext.allowPrivilegeEscalation"),
        *("containers.securityContext.capabilities", "containers.securityContext.privileged"),
        *("containers.securityContext.procMount", "containers.targetContainerName"),
        *("containers.securityContext.runAsGroup", "containers.securityContext.runAsUser"),
        *("containers.stdin", "containers.stdinOnce", "containers.tty"),
        *("containers.terminationMessagePath", "containers.terminationMessagePolicy"),
        *("containers.volumeMounts.mountPath", "containers.volumeMounts.name"),
        *("containers.volumeMounts.subPath", "containers.volumeMounts.subPathExpr"),
    ),
    refused={
        "hostUsers": "a pod cannot choose its user namespace",
        "os": "the node runs Linux",
        **dict.fromkeys(CLAIM_FIELDS, "CDI devices need a container engine"),
        "runtimeClassName": "there are no other runtimes for processes",
        "securityContext.sysctls": "processes share the kernel's settings with the machine",
        "securityContext.appArmorProfile": NO_PROFILES,
        "securityContext.seccompProfile.localhostProfile": NO_PROFILES,
        "containers.securityContext.appArmorProfile": NO_PROFILES,
        "containers.securityContext.seccompProfile.localhostProfile": NO_PROFILES,
        READ_ONLY_ROOT: NOT_CONFINED,
        "containers.volumeDevices": "block volumes are not mapped for processes",
        "containers.volumeMounts.bindMountOptions": PLAIN_VOLUMES,
        "containers.volumeMounts.mountPropagation": PLAIN_VOLUMES,
    },
    unenforced={
        "resources.limits": "only the memory of single containers is limited",
        "securityContext.seLinuxChangePolicy": NO_PROFILES,
        "securityContext.seLinuxOptions": NO_PROFILES,
        "securityContext.seccompProfile.type": NO_PROFILES,
        "containers.resources.limits.cpu": "the CPU time of processes is not limited",
        "containers.resources.limits.ephemeral-storage": "only files below the working directory count",
        "containers.securityContext.seLinuxOptions": NO_PROFILES,
        "containers.securityContext.seccompProfile.type": NO_PROFILES,
        **dict.fromkeys(READ_ONLY_FIELDS, NOT_CONFINED),
    },
)

NO_NETWORK = "it needs a network namespace, for which Podium needs pasta or root"

SUPPORT_WITHOUT_NETWORK = msgspec.structs.replace(
    SUPPORT,
    supported=tuple(path for path in SUPPORT.supported if path not in ("dnsConfig", "hostAliases")),
    refused={**SUPPORT.refused, "dnsConfig": NO_NETWORK, "hostAliases": NO_NETWORK},
)
"""The fields that are supported for pods that share the network and the files of the machine."""


def select_support(*, own_network: bool, confined: bool) -> RuntimeSupport:
    """The supported fields on a machine whose pods may have a network of their own, and may be confined."""
    support = SUPPORT if own_network else SUPPORT_WITHOUT_NETWORK
    if not confined:
        return support
    support = support.lift_refusals([READ_ONLY_ROOT])
    unenforced = {path: reason for path, reason in support.unenforced.items() if path not in READ_ONLY_FIELDS}
    return msgspec.structs.replace(support, supported=(*support.supported, *READ_ONLY_FIELDS), unenforced=unenforced)
