"""Decides which pods the process runtime confines strictly."""

import msgspec

from orchestrator.kubelet.pods.pod import Pod, is_static_uid
from orchestrator.kubelet.volumes.sources import VolumeSources

ENFORCE_LABEL = "pod-security.kubernetes.io/enforce"


class StrictnessPolicy(msgspec.Struct, frozen=True):
    """Selects the pods of namespaces that enforce ``baseline`` or ``restricted``, or with ``everywhere`` all pods."""

    everywhere: bool = False
    enforced_by_default: bool = False
    """Whether admission enforces one of these levels in namespaces without a label."""
    exempt_namespaces: frozenset[str] = frozenset()
    secrets_in_memory: bool = True
    """False if the pods of such namespaces could not read their private files in a tmpfs."""

    async def is_required_for(self, pod: Pod, sources: VolumeSources) -> bool:
        """Whether Pod Security selects the pod. Raises ``RuntimeFailure`` if its namespace cannot be read."""
        if is_static_uid(pod.uid) or pod.metadata.namespace in self.exempt_namespaces:
            return False  # A static pod needs no API server.
        namespace = await sources.get_namespace(pod.metadata.namespace)
        if namespace is None:
            return True
        level = (namespace["metadata"].get("labels") or {}).get(ENFORCE_LABEL)
        return self.enforced_by_default if level is None else level != "privileged"
