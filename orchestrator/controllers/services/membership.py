"""The pods that belong to a Service, with their addresses, ports and conditions. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Cache, mark_metadata_index
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PodInfo, get_pod_info

IPV4, IPV6 = "IPv4", "IPv6"
HEADLESS_LABEL = "service.kubernetes.io/headless"
BY_LABEL = "labels"
BY_SELECTOR = "selector"
UNINDEXED_LABEL = "pod-template-hash"
"""Services hardly ever select by this label alone, so pods are not indexed by it."""


class ServiceMember(msgspec.Struct, frozen=True):
    """A pod of a Service, in one address family."""

    view: View
    address: str
    ports: tuple[tuple[str, int, str, str], ...]
    """Name, number, protocol and application protocol of each port."""
    ready: bool
    serving: bool
    terminating: bool
    node: str
    hostname: str


@mark_metadata_index
def index_by_labels(view: View) -> Iterable[str]:
    """Index of pods: each label, within the namespace."""
    return view.memoize(_format_label_pairs)


def _format_label_pairs(view: View) -> tuple[str, ...]:
    namespace = view.meta.namespace
    return tuple([f"{namespace}\n{name}={value}" for name, value in view.labels.items() if name != UNINDEXED_LABEL])


def index_by_selector(view: View) -> Iterable[str]:
    """Index of Services: one label of the selector. A pod's labels then lead to all Services that may select it."""
    selector: dict[str, str] = view.spec.get("selector") or {}
    if not selector or view.spec.get("type") == "ExternalName":
        return ()
    indexed = [name for name in selector if name != UNINDEXED_LABEL]
    name = min(indexed) if indexed else UNINDEXED_LABEL
    return (f"{view.namespace}\n{name}={selector[name]}",)


def find_selecting_services(services: Cache, view: View) -> list[str]:
    """The keys of the Services that select this pod."""
    pairs: list[str] = list(view.memoize(_format_label_pairs))
    unindexed = view.labels.get(UNINDEXED_LABEL)
    if unindexed is not None:
        pairs.append(f"{view.namespace}\n{UNINDEXED_LABEL}={unindexed}")
    keys: list[str] = []
    for pair in pairs:
        if services.count(BY_SELECTOR, pair):
            candidates = services.by_index(BY_SELECTOR, pair)
            labels = view.labels.items()
            keys += [service.key for service in candidates if (service.spec.get("selector") or {}).items() <= labels]
    return keys


def find_affected_services(services: Cache, old: View | None, new: View | None) -> Iterable[str]:
    """The keys of the Services whose endpoints a change of this pod affects."""
    view = new or old
    assert view is not None, "a change has a before or an after"
    if old is not None and new is not None and not affects_endpoints(old, new):
        return ()
    keys = find_selecting_services(services, view)
    if old is not None and new is not None and old.meta.labels != new.meta.labels:
        keys = list(dict.fromkeys([*find_selecting_services(services, old), *keys]))
    return keys


def select_service_pods(pods: Cache, service: View) -> list[View]:
    """The pods that a Service selects."""
    selector: dict[str, str] = service.spec.get("selector") or {}
    pair = next(iter(index_by_selector(service)), "")
    indexed = pair and not pair.split("\n", 1)[1].startswith(UNINDEXED_LABEL + "=")
    candidates = pods.by_index(BY_LABEL, pair) if indexed else pods.list(service.namespace)
    return [view for view in candidates if selector.items() <= view.labels.items()]


def affects_endpoints(old: View | None, new: View | None) -> bool:
    """Whether a change of a pod affects the endpoints of a Service."""
    if old is None or new is None:
        return True
    return (
        old.meta.labels != new.meta.labels
        or old.deleting != new.deleting
        or _get_endpoint_fields(get_pod_info(old)) != _get_endpoint_fields(get_pod_info(new))
    )


def _get_endpoint_fields(pod_info: PodInfo) -> tuple[Any, ...]:
    return pod_info.ips, pod_info.ready, pod_info.node, pod_info.finished, pod_info.hostname


def get_ip_families(service: View) -> list[str]:
    declared = service.spec.get("ipFamilies")
    if declared:
        return list(declared)
    return [IPV6 if ":" in (service.spec.get("clusterIP") or "") else IPV4]


def is_headless(service: View) -> bool:
    return service.spec.get("clusterIP") == "None"


def list_service_members(service: View, pods: Iterable[View], family: str) -> list[ServiceMember]:
    """Unfinished pods with an address of this family; those being deleted are included."""
    spec = service.spec
    ports: Sequence[Object] = spec.get("ports") or ()
    publish = bool(spec.get("publishNotReadyAddresses"))
    has_named_target = any(isinstance(port.get("targetPort"), str) for port in ports)
    fixed = () if has_named_target else tuple(_build_port_tuple(port, _get_target_port(port)) for port in ports)
    result = []
    for view in pods:
        pod_info = get_pod_info(view)
        address = next((ip for ip in pod_info.ips if (":" in ip) == (family == IPV6)), "")
        if pod_info.finished or not address:
            continue
        numbers = _resolve_pod_ports(ports, view) if has_named_target else fixed
        ready = publish or (pod_info.ready and not view.deleting)
        hostname = pod_info.hostname if pod_info.subdomain == service.name else ""
        result.append(
            ServiceMember(view, address, numbers, ready, pod_info.ready, view.deleting, pod_info.node, hostname)
        )
    return result


def _get_target_port(port: Object) -> int:
    target = port.get("targetPort")
    return target if isinstance(target, int) and target else int(port["port"])


def _build_port_tuple(port: Object, number: int) -> tuple[str, int, str, str]:
    return port.get("name", ""), number, port.get("protocol", "TCP"), port.get("appProtocol", "")


def _resolve_pod_ports(ports: Sequence[Object], view: View) -> tuple[tuple[str, int, str, str], ...]:
    """The ports of one pod, where Service ports have named targets; names that the pod lacks are left out."""
    resolved = []
    for port in ports:
        target = port.get("targetPort")
        number: int | None = (
            _get_target_port(port) if not isinstance(target, str) else _find_named_port(view, target, port)
        )
        if number is not None:
            resolved.append(_build_port_tuple(port, number))
    return tuple(resolved)


def _find_named_port(view: View, name: str, port: Object) -> int | None:
    protocol = port.get("protocol", "TCP")
    for container in [*view.spec.get("containers", ()), *_list_sidecars(view)]:
        for container_port in container.get("ports") or ():
            if container_port.get("name") == name and container_port.get("protocol", "TCP") == protocol:
                number: int = container_port["containerPort"]
                return number
    return None


def _list_sidecars(view: View) -> list[Object]:
    return [
        container for container in view.spec.get("initContainers") or () if container.get("restartPolicy") == "Always"
    ]
