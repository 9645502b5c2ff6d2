"""Which containers the kernel kills first when memory runs out, as ``pkg/kubelet/qos/policy.go`` says. Pure.

Kubernetes protects guaranteed pods with -997. Here they keep 0, because a score below that of the engine needs a
privilege that some machines withhold. The order among pods is the same.
"""

from __future__ import annotations

import msgspec

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.pod import Container, Pod, Resources, is_sidecar
from orchestrator.kubelet.qos import qos_class
from orchestrator.kubelet.resize import requested, sizes

PROTECTED = 0
FIRST = 1000
"""The score of best-effort pods."""
LEAST = 3
"""The lowest score of burstable pods."""


def oom_score(pod: Pod, container: Container, capacity_bytes: int) -> int:
    """The ``oom_score_adj`` of a container. The more memory a burstable one requests, the lower it is."""
    quality = qos_class(pod)
    if quality == "Guaranteed":
        return PROTECTED
    if quality == "BestEffort":
        return FIRST
    memory = _requested(container.resources)
    if is_sidecar(container):
        # A sidecar is not killed before the containers that need it.
        memory = max(memory, min(_requested(one.resources) for one in pod.spec.containers))
    memory += _share(pod)
    return min(max(FIRST - FIRST * memory // capacity_bytes, LEAST), FIRST - 1)


def _share(pod: Pod) -> int:
    """Each container's equal share of the pod-level memory request that exceeds the sum of the containers' requests."""
    whole = _requested(pod.spec.resources)
    if not whole:
        return 0
    alone = msgspec.structs.replace(pod.spec, resources=None, overhead=None)
    summed = requested(alone, sizes(alone))["memory"]
    return max(whole - summed, 0) // (len(pod.spec.containers) + len(pod.init_containers()))


def _requested(resources: Resources | None) -> int:
    requests = (resources.requests if resources is not None else None) or {}
    return int(Quantity.parse(str(requests.get("memory", 0))).milli()) // 1000
