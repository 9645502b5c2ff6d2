"""What the rules need to know of a pod. Pure."""

from collections.abc import Iterator, Mapping
from enum import IntEnum
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View

TERMINAL_PHASES = ("Succeeded", "Failed")


class NamedPort(msgspec.Struct, frozen=True, gc=False):
    name: str
    protocol: str
    number: int


class AddressClaim(IntEnum):
    """The evidence that a pod has its addresses. If several pods show one address, the highest claim counts."""

    FORMER = 0
    """The status shows the addresses, but also that the pod has lost its sandbox."""
    REPORTED = 1
    ANNOUNCED = 2
    """A kubelet of this machine has given the addresses to this pod, and to no pod since."""


class PolicyPod(msgspec.Struct, frozen=True):
    """A running pod with an address of its own."""

    namespace: str
    labels: tuple[tuple[str, str], ...]
    """Sorted."""
    addresses: tuple[str, ...]
    ports: tuple[NamedPort, ...] = ()
    claim: AddressClaim = AddressClaim.REPORTED


def read_policy_pod(view: View) -> PolicyPod | None:
    """The pod's data for the rules; None if the pod has ended, has no address yet, or uses the host network."""
    pod = read_pod_without_ports(view)
    return pod and msgspec.structs.replace(pod, ports=tuple(_iter_named_ports(view.spec)))


def read_pod_without_ports(view: View) -> PolicyPod | None:
    """As ``read_policy_pod``, but only what is needed to isolate the pod."""
    status = view.status
    spec = view.spec
    if spec.get("hostNetwork") or status.get("phase") in TERMINAL_PHASES:
        return None
    addresses = tuple(pod_ip["ip"] for pod_ip in status.get("podIPs") or () if pod_ip.get("ip"))
    if not addresses and status.get("podIP"):
        addresses = (status["podIP"],)
    if not addresses:
        return None
    conditions = ((condition.get("type"), condition.get("status")) for condition in status.get("conditions") or ())
    claim = AddressClaim.FORMER if ("PodReadyToStartContainers", "False") in conditions else AddressClaim.REPORTED
    return PolicyPod(view.namespace, sort_labels(view.labels), addresses, claim=claim)


def sort_labels(labels: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    return tuple(sorted(labels.items()))


def _iter_named_ports(spec: Object) -> Iterator[NamedPort]:
    sidecars = [
        container for container in spec.get("initContainers") or () if container.get("restartPolicy") == "Always"
    ]
    containers: list[Any] = [*(spec.get("containers") or ()), *sidecars]
    for container in containers:
        for port in container.get("ports") or ():
            if port.get("name"):
                yield NamedPort(port["name"], port.get("protocol") or "TCP", port["containerPort"])
