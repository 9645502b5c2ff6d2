"""The downward API: values of ``fieldRef`` and ``resourceFieldRef``. Pure."""

import re

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.pods.pod import Pod

_SUBSCRIPT = re.compile(r"^metadata\.(labels|annotations)\['(.*)'\]$")


class PodPlacement(msgspec.Struct, frozen=True):
    """Information about the pod's node that is not in the pod. Its allocatable amounts replace limits that are not
    set."""

    node: str
    host_ip: str
    pod_ip: str
    cpu_millis: int
    memory_bytes: int
    storage_bytes: int = 0
    host_ipv6: str = ""
    pod_ipv6: str = ""


def resolve_field_ref(pod: Pod, path: str, placement: PodPlacement) -> str | None:
    """The text of a field. None for an unknown path."""
    meta = pod.metadata
    match = _SUBSCRIPT.match(path)
    if match:
        return ((meta.labels if match[1] == "labels" else meta.annotations) or {}).get(match[2], "")
    simple = {
        "metadata.name": meta.name,
        "metadata.namespace": meta.namespace,
        "metadata.uid": meta.uid,
        "metadata.labels": _format_map(meta.labels),
        "metadata.annotations": _format_map(meta.annotations),
        "spec.nodeName": pod.spec.node_name or placement.node,
        "spec.serviceAccountName": pod.spec.service_account_name,
        "status.hostIP": placement.host_ip,
        "status.hostIPs": _join_addresses(placement.host_ip, placement.host_ipv6),
        "status.podIP": placement.pod_ip,
        "status.podIPs": _join_addresses(placement.pod_ip, placement.pod_ipv6),
    }
    return simple.get(path)


def _join_addresses(first: str, second: str) -> str:
    return f"{first},{second}" if second else first


def _format_map(values: dict[str, str] | None) -> str:
    quoted = {
        key: value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n")
        for key, value in (values or {}).items()
    }
    return "\n".join(f'{key}="{quoted[key]}"' for key in sorted(quoted))


def resolve_resource_field_ref(pod: Pod, reference: Object, container: str, placement: PodPlacement) -> str | None:
    """A resource such as ``limits.cpu``, divided by the divisor and rounded up. None for an unknown container."""
    name = reference.get("containerName") or container
    container_spec = pod.container(name)
    section, _, resource = str(reference.get("resource", "")).partition(".")
    if container_spec is None or section not in ("limits", "requests"):
        return None
    limits = (container_spec.resources.limits or {}) if container_spec.resources else {}
    requests = (container_spec.resources.requests or {}) if container_spec.resources else {}
    amount = limits.get(resource) if section == "limits" else requests.get(resource, limits.get(resource))
    if amount is None and section == "limits" and pod.spec.resources is not None:
        amount = (pod.spec.resources.limits or {}).get(resource)
    millis = (
        Quantity.parse(str(amount)).milli()
        if amount is not None
        else _default_amount_millis(resource, section, placement)
    )
    divisor = Quantity.parse(str(reference.get("divisor") or "1")).milli() or 1000
    return str(-(-millis // divisor))


def _default_amount_millis(resource: str, section: str, placement: PodPlacement) -> int:
    if section == "requests":
        return 0
    amounts = {
        "cpu": placement.cpu_millis,
        "memory": placement.memory_bytes * 1000,
        "ephemeral-storage": placement.storage_bytes * 1000,
    }
    return amounts.get(resource, 0)
