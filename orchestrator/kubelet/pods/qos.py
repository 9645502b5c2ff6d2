"""The quality of service class of a pod. Pure."""

import msgspec

from orchestrator.api.pod import qos
from orchestrator.kubelet.pods.pod import Pod


def qos_class(pod: Pod) -> str:
    """Guaranteed, Burstable or BestEffort. Normally the API server has computed the class at creation."""
    if reported_class := pod.status.get("qosClass"):
        return str(reported_class)
    return qos.qos_class(msgspec.to_builtins(pod.spec))
