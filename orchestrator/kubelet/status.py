"""Computes the status of a pod from its observed state. Pure."""

from __future__ import annotations

from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.kubelet.conditions import conditions
from orchestrator.kubelet.container_status import container_status
from orchestrator.kubelet.observed import Observed
from orchestrator.kubelet.phase import initialized, phase_of
from orchestrator.kubelet.pod import Container, Pod
from orchestrator.kubelet.qos import qos_class
from orchestrator.kubelet.resize import whole_status

FOREIGN = ("nominatedNodeName", "resourceClaimStatuses", "resize", "extendedResourceClaimStatus", "allocatedResources")
"""Status fields that other components write. They are kept unchanged."""


class Host(msgspec.Struct, frozen=True):
    """The facts about the node that appear in the status of its pods."""

    ip: str
    runtime: str
    ipv6: str = ""
    """The IPv6 address of a dual-stack node. If it is empty, pods have no IPv6 address either."""


def pod_status(pod: Pod, observed: Observed, host: Host, now: float) -> Object:
    """The complete status. Timestamps change only with what they describe, so an unchanged pod needs no write."""
    phase = phase_of(pod, observed)
    status: Object = {"observedGeneration": pod.metadata.generation, "phase": phase}
    status["conditions"] = conditions(pod, observed, phase, now)
    _explain(status, pod, observed, phase)
    status["hostIP"] = host.ip
    status["hostIPs"] = [{"ip": host.ip}]
    ip = _ip(pod, observed, host)
    if ip:
        status["podIP"] = ip
        status["podIPs"] = [{"ip": ip}]
    if host.ipv6:
        _add_ipv6(status, pod, observed, host)
    status["startTime"] = pod.status.get("startTime") or rfc3339(observed.start_time)
    status["qosClass"] = qos_class(pod)
    # A pod that failed before its start has no containers. kubectl would show them as waiting in place of its reason.
    if phase != "Failed" or observed.containers or "containerStatuses" in pod.status:
        _containers(status, pod, observed, now, host.runtime)
    for field in FOREIGN:
        if field in pod.status:
            status[field] = pod.status[field]
    if pod.spec.resources is not None:
        status |= whole_status(pod.spec, observed.resize)
    return status


def _ip(pod: Pod, observed: Observed, host: Host) -> str:
    if pod.spec.host_network:
        return host.ip
    if observed.sandbox is not None and observed.sandbox.ip:
        return observed.sandbox.ip
    return str(pod.status.get("podIP") or "")


def _add_ipv6(status: Object, pod: Pod, observed: Observed, host: Host) -> None:
    status["hostIPs"] = [{"ip": host.ip}, {"ip": host.ipv6}]
    second = host.ipv6 if pod.spec.host_network else observed.sandbox.ipv6 if observed.sandbox is not None else ""
    if second:
        status["podIPs"] = [*status["podIPs"], {"ip": second}]
    elif (observed.sandbox is None or not observed.sandbox.ip) and pod.status.get("podIPs"):
        status["podIPs"] = pod.status["podIPs"]  # it has ended


def _explain(status: Object, pod: Pod, observed: Observed, phase: str) -> None:
    verdict = observed.verdict
    if verdict is not None and phase == "Failed":
        status["reason"], status["message"] = verdict.reason, verdict.message
        return
    for field in ("reason", "message"):
        if pod.status.get(field) and phase in ("Failed", "Succeeded"):
            status[field] = pod.status[field]


def _containers(status: Object, pod: Pod, observed: Observed, now: float, runtime: str) -> None:
    waiting = "ContainerCreating" if initialized(pod, observed) else "PodInitializing"

    def all_of(containers: list[Container], **options: Any) -> list[Object]:
        return [
            container_status(pod, one, observed, now, runtime=runtime, waiting=waiting, **options) for one in containers
        ]

    if pod.spec.init_containers:
        status["initContainerStatuses"] = all_of(pod.spec.init_containers, init=True)
    status["containerStatuses"] = all_of(pod.spec.containers)
    if pod.spec.ephemeral_containers:
        status["ephemeralContainerStatuses"] = all_of(pod.spec.ephemeral_containers)
