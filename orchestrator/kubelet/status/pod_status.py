"""Computes the status of a pod from its observed state. Pure."""

from operator import itemgetter
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.pods.observed import ObservedPod
from orchestrator.kubelet.pods.pod import Container, Pod
from orchestrator.kubelet.pods.qos import qos_class
from orchestrator.kubelet.pods.resize import pod_level_status, sum_allocated_requests
from orchestrator.kubelet.status.conditions import build_pod_conditions
from orchestrator.kubelet.status.container_status import UNKNOWN_STATE, build_container_status
from orchestrator.kubelet.status.phase import compute_phase, is_terminal

FOREIGN_STATUS_FIELDS = (
    "nominatedNodeName",
    "resourceClaimStatuses",
    "resize",
    "extendedResourceClaimStatus",
    "allocatedResources",
)
"""Status fields that other components write. They are kept unchanged."""


class HostInfo(msgspec.Struct, frozen=True):
    """The information about the node that appears in the status of its pods."""

    ip: str
    runtime: str
    ipv6: str = ""
    """The IPv6 address of a dual-stack node. If it is empty, pods have no IPv6 address either."""
    reports_total_requests: bool = False
    """Whether pods without pod-level resources also get ``allocatedResources``."""


def build_pod_status(pod: Pod, observed: ObservedPod, host: HostInfo, now: float) -> Object:
    """The complete status. Timestamps change only with what they describe, so an unchanged pod needs no write."""
    if _is_status_final(pod):
        return pod.status
    phase = compute_phase(pod, observed)
    status: Object = {"observedGeneration": pod.metadata.generation, "phase": phase}
    status["conditions"] = build_pod_conditions(pod, observed, phase, now)
    _add_reason_and_message(status, pod, observed, phase)
    status["hostIP"] = host.ip
    status["hostIPs"] = [{"ip": host.ip}]
    ip = _pod_ip(pod, observed, host)
    if ip:
        status["podIP"] = ip
        status["podIPs"] = [{"ip": ip}]
    if host.ipv6:
        _add_ipv6(status, pod, observed, host)
    status["startTime"] = pod.status.get("startTime") or rfc3339(observed.start_time)
    status["qosClass"] = qos_class(pod)
    # A pod that was rejected has no containers. kubectl would show their states in place of the pod's reason.
    is_rejected = phase == "Failed" and not observed.containers and (observed.verdict is not None or is_terminal(pod))
    if not is_rejected or "containerStatuses" in pod.status:
        _add_container_statuses(status, pod, observed, now, host.runtime)
        if phase == "Failed" and not observed.has_running_container():
            _end_waiting_containers(status, pod, observed)
    for field in FOREIGN_STATUS_FIELDS:
        if field in pod.status:
            status[field] = pod.status[field]
    if pod.spec.resources is not None:
        status |= pod_level_status(pod.spec, observed.resize)
    elif host.reports_total_requests and (requests := sum_allocated_requests(pod.spec, observed.resize)):
        status["allocatedResources"] = requests
    return status


def _is_status_final(pod: Pod) -> bool:
    """Whether the status says that the pod, its containers and its sandbox have ended. Such a status is kept."""
    if not is_terminal(pod):
        return False
    conditions = {entry["type"]: entry.get("status") for entry in pod.status.get("conditions") or ()}
    is_running = any("running" in (entry.get("state") or ()) for entry in pod.status.get("containerStatuses") or ())
    return conditions.get("PodReadyToStartContainers") == "False" and not is_running


def _pod_ip(pod: Pod, observed: ObservedPod, host: HostInfo) -> str:
    if pod.spec.host_network:
        return host.ip
    if observed.sandbox is not None and observed.sandbox.ip:
        return observed.sandbox.ip
    return str(pod.status.get("podIP") or "")


def _add_ipv6(status: Object, pod: Pod, observed: ObservedPod, host: HostInfo) -> None:
    status["hostIPs"] = [{"ip": host.ip}, {"ip": host.ipv6}]
    pod_ipv6 = host.ipv6 if pod.spec.host_network else observed.sandbox.ipv6 if observed.sandbox is not None else ""
    if pod_ipv6:
        status["podIPs"] = [*status["podIPs"], {"ip": pod_ipv6}]
    elif (observed.sandbox is None or not observed.sandbox.ip) and pod.status.get("podIPs"):
        status["podIPs"] = pod.status["podIPs"]  # it has ended


def _add_reason_and_message(status: Object, pod: Pod, observed: ObservedPod, phase: str) -> None:
    verdict = observed.verdict
    if verdict is not None and phase == "Failed":
        status["reason"], status["message"] = verdict.reason, verdict.message
        return
    for field in ("reason", "message"):
        if pod.status.get(field) and phase in ("Failed", "Succeeded"):
            status[field] = pod.status[field]


def get_waiting_reason(pod: Pod) -> str:
    """The reason of a container that waits for its turn."""
    return "PodInitializing" if pod.spec.init_containers else "ContainerCreating"


def _end_waiting_containers(status: Object, pod: Pod, observed: ObservedPod) -> None:
    """In a pod that has ended, only the containers whose turn never came remain waiting."""
    tried = observed.containers.keys() | observed.container_states.keys()
    initialized = not pod.spec.init_containers or any(main.name in tried for main in pod.spec.containers)
    init = status.get("initContainerStatuses", [])
    reached = [number for number, entry in enumerate(init) if entry["lastState"] or "waiting" not in entry["state"]]
    for entry in (*init[: max(reached, default=0) + 1], *(status["containerStatuses"] if initialized else ())):
        if "waiting" in entry["state"]:
            entry["state"] = {"terminated": UNKNOWN_STATE}


def _add_container_statuses(status: Object, pod: Pod, observed: ObservedPod, now: float, runtime: str) -> None:
    waiting = get_waiting_reason(pod)

    def build_statuses(containers: list[Container], **options: Any) -> list[Object]:
        return [
            build_container_status(pod, container, observed, now, runtime=runtime, waiting=waiting, **options)
            for container in containers
        ]

    if pod.spec.init_containers:
        status["initContainerStatuses"] = build_statuses(pod.spec.init_containers, init=True)
    status["containerStatuses"] = sorted(build_statuses(pod.spec.containers), key=itemgetter("name"))
    if pod.spec.ephemeral_containers:
        status["ephemeralContainerStatuses"] = sorted(
            build_statuses(pod.ephemeral_containers()), key=itemgetter("name")
        )
        for entry in status["ephemeralContainerStatuses"]:  # An ephemeral container is not probed.
            entry["ready"] = False
            del entry["started"]
