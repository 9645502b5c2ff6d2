"""What has run before is not checked again, so that a refusal of a later release stops no workload. Pure."""

from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Pod

REFUSED_ID_PREFIX = "refused-"
"""Begins the ID of an attempt that no runtime has seen."""


def has_pod_run(pod: Pod, observed: ObservedPod) -> bool:
    if observed.containers or "containerStatuses" not in pod.status:
        return bool(observed.containers)
    return any(pod.last_container_status(container.name) for container in pod.all_containers())


def has_container_run(pod: Pod, observed: ObservedPod, name: str) -> bool:
    latest = observed.containers.get(name)
    container_id = latest.id if latest else pod.last_container_status(name).get("containerID", "").partition("://")[2]
    return bool(container_id) and not container_id.startswith(REFUSED_ID_PREFIX)
