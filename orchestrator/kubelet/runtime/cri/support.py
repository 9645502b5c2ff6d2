"""The fields of a pod spec that the cri runtime supports."""

from collections.abc import Collection

import msgspec

from orchestrator.kubelet.runtime.docker.support import SUPPORT as DOCKER
from orchestrator.kubelet.runtime.runtime import RuntimeHandler
from orchestrator.kubelet.support import CLAIM_FIELDS, RuntimeSupport

GROUPS_POLICY = "securityContext.supplementalGroupsPolicy"
RECURSIVE_READ_ONLY = "containers.volumeMounts.recursiveReadOnly"
SUPPORT = RuntimeSupport(
    supported=DOCKER.supported,
    refused={
        "hostUsers": "user namespaces need containerd 2, runc 1.2 and Linux 6.3",
        "os": "the node runs Linux",
        **dict.fromkeys(CLAIM_FIELDS, "CDI devices need containerd 2, or 1.7.2 with enable_cdi"),
        GROUPS_POLICY: "the runtime always adds the groups of the image; containerd 2 can leave them out",
        "containers.volumeMounts.bindMountOptions": "the runtime does not take them",
        RECURSIVE_READ_ONLY: "recursive read-only mounts need containerd 2, runc 1.1 and Linux 5.12",
    },
    unenforced=DOCKER.unenforced,
    kernel_forwards_ports=True,
)


def support_for_features(
    *, groups_policy: bool, pod_limits: bool, cdi: bool = False, handlers: Collection[RuntimeHandler] = ()
) -> RuntimeSupport:
    """The supported fields.

    ``groups_policy`` says that the runtime implements ``supplementalGroupsPolicy``, ``pod_limits`` that pods have their
    own control groups.
    """
    features = {
        GROUPS_POLICY: groups_policy,
        "hostUsers": any(handler.user_namespaces for handler in handlers),
        RECURSIVE_READ_ONLY: any(handler.recursive_read_only_mounts for handler in handlers),
        **dict.fromkeys(CLAIM_FIELDS, cdi),
    }
    support = SUPPORT.lift_refusals([path for path, is_present in features.items() if is_present])
    return msgspec.structs.replace(support, unenforced={} if pod_limits else SUPPORT.unenforced)
