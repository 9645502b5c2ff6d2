"""The fields of a pod spec that the cri runtime supports."""

from __future__ import annotations

import msgspec

from orchestrator.kubelet.runtime.docker.support import SUPPORT as DOCKER
from orchestrator.kubelet.support import RuntimeSupport

GROUPS_POLICY = "securityContext.supplementalGroupsPolicy"
SUPPORT = RuntimeSupport(
    supported=DOCKER.supported,
    refused={
        "hostUsers": "user namespaces are not set up for pods",
        "os": "the node runs Linux",
        "resourceClaims": "the node has no drivers for resource claims",
        "resources.claims": "the node has no drivers for resource claims",
        GROUPS_POLICY: "the runtime always adds the groups of the image; containerd 2 can leave them out",
        "securityContext.windowsOptions": "the node runs Linux",
        "containers.resources.claims": "the node has no drivers for resource claims",
        "containers.securityContext.windowsOptions": "the node runs Linux",
        "containers.volumeMounts.bindMountOptions": "the runtime does not take them",
        "containers.volumeMounts.recursiveReadOnly": "mounts below a read-only mount stay writable",
    },
    unenforced=DOCKER.unenforced,
    kernel_forwards_ports=True,
)


def support_for_features(*, groups_policy: bool, pod_limits: bool) -> RuntimeSupport:
    """The supported fields.

    ``groups_policy`` says that the runtime implements ``supplementalGroupsPolicy``, ``pod_limits`` that pods have their
    own control groups.
    """
    refused = {
        path: reason for path, reason in SUPPORT.refused.items() if not (groups_policy and path == GROUPS_POLICY)
    }
    return msgspec.structs.replace(SUPPORT, refused=refused, unenforced={} if pod_limits else SUPPORT.unenforced)
