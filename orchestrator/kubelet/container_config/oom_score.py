"""Which containers the kernel kills first when memory runs out, as ``pkg/kubelet/qos/policy.go`` says. Pure.

Kubernetes protects guaranteed pods with -997. Here they keep 0, because a score below that of the engine needs a
privilege that some machines withhold. The order among pods is the same.
"""

import msgspec

from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.pods.pod import Container, Pod, Resources, is_sidecar
from orchestrator.kubelet.pods.qos import qos_class
from orchestrator.kubelet.pods.resize import pod_requests, spec_resources

GUARANTEED_SCORE = 0
BEST_EFFORT_SCORE = 1000
"""The score of best-effort pods."""
MIN_BURSTABLE_SCORE = 3
"""The lowest score of burstable pods."""


def oom_score(pod: Pod, container: Container, capacity_bytes: int) -> int:
    """The ``oom_score_adj`` of a container. The more memory a burstable one requests, the lower it is."""
    qos = qos_class(pod)
    if qos == "Guaranteed":
        return GUARANTEED_SCORE
    if qos == "BestEffort":
        return BEST_EFFORT_SCORE
    memory = _requested_memory(container.resources)
    if is_sidecar(container):
        # A sidecar is not killed before the containers that need it.
        memory = max(memory, min(_requested_memory(main_container.resources) for main_container in pod.spec.containers))
    memory += _pod_level_memory_share(pod)
    return min(
        max(BEST_EFFORT_SCORE - BEST_EFFORT_SCORE * memory // capacity_bytes, MIN_BURSTABLE_SCORE),
        BEST_EFFORT_SCORE - 1,
    )


def _pod_level_memory_share(pod: Pod) -> int:
    """Each container's equal share of the pod-level memory request that exceeds the sum of the containers' requests."""
    pod_request = _requested_memory(pod.spec.resources)
    if not pod_request:
        return 0
    containers_only = msgspec.structs.replace(pod.spec, resources=None, overhead=None)
    summed = pod_requests(containers_only, spec_resources(containers_only))["memory"]
    return max(pod_request - summed, 0) // (len(pod.spec.containers) + len(pod.init_containers()))


def _requested_memory(resources: Resources | None) -> int:
    requests = (resources.requests if resources is not None else None) or {}
    return int(Quantity.parse(str(requests.get("memory", 0))).milli()) // 1000
