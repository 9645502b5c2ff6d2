"""The pods that belong to a Service, with their addresses, ports and conditions. Pure."""

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import NOTHING, Selector, SelectorError, from_label_selector
from orchestrator.client.cache import Cache, mark_spec_index
from orchestrator.client.view import View
from orchestrator.controllers.framework.pods import PodInfo, get_pod_info

IPV4, IPV6 = "IPv4", "IPv6"
HEADLESS_LABEL = "service.kubernetes.io/headless"
WITH_SELECTOR = "with-selector"
SERVICE_BURST = 22
"""The burst of a Service. It covers the rollout of a small workload, so that the endpoints list a pod before its
Deployment is available, as in Kubernetes. A pod causes two or four runs: its changes, and the events of the writes."""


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


class Entry[Group: Hashable](NamedTuple):
    """What a controller writes about a pod. ``name`` is unique within ``group``."""

    pod_key: str
    group: Group
    name: str
    content: Object


class _TrackedService[Group: Hashable](msgspec.Struct):
    inputs: object
    groups: dict[Group, dict[str, Object]] = {}
    names_by_pod: dict[str, list[tuple[Group, str]]] = {}
    changed_pods: dict[str, None] = {}


class EntryTracker[Group: Hashable]:
    """Keeps the entries of each Service, so that a reconcile reads only the pods that have changed.

    ``build_entries`` gets a Service and some of its pods. A caller may replace the content of an entry with an equal
    object, but must change nothing else.
    """

    def __init__(self, build_entries: Callable[[View, Sequence[View]], Iterable[Entry[Group]]]) -> None:
        self._build_entries = build_entries
        self._by_key: dict[str, _TrackedService[Group]] = {}

    def record_change(self, services: Cache, old: View | None, new: View | None) -> Iterable[str]:
        """Record the change of a pod. Returns the keys of the affected Services."""
        keys = find_affected_services(services, old, new)
        for key in keys:
            if key in self._by_key and (pod := new or old) is not None:
                self._by_key[key].changed_pods[pod.key] = None
        return keys

    def forget(self, key: str) -> None:
        self._by_key.pop(key, None)

    def refresh(self, service: View, pods: Cache) -> Mapping[Group, dict[str, Object]]:
        """Return the content of the Service's entries, by group and name. No group is empty."""
        # An informer that has crashed lists again, and may not have reported its last changes.
        inputs, selector = (service, pods.relisted_at), service.memoize(_read_selector)
        tracked = self._by_key.pop(service.key, None)  # After an exception, the entries are built again.
        if tracked is None or tracked.inputs != inputs:
            tracked, unread_pods = _TrackedService(inputs), pods.select(selector, service.namespace)
        else:
            changed_pods = map(pods.get_key, tracked.changed_pods)
            unread_pods = [pod for pod in changed_pods if pod is not None and selector.matches(pod.labels)]
        for pod_key in tracked.changed_pods:
            for group, name in tracked.names_by_pod.pop(pod_key, ()):
                del tracked.groups[group][name]
                if not tracked.groups[group]:
                    del tracked.groups[group]
        for entry in self._build_entries(service, unread_pods) if unread_pods else ():
            tracked.names_by_pod.setdefault(entry.pod_key, []).append((entry.group, entry.name))
            tracked.groups.setdefault(entry.group, {})[entry.name] = entry.content
        tracked.changed_pods = {}
        self._by_key[service.key] = tracked
        return tracked.groups


def has_selector(service: View) -> bool:
    spec = service.spec
    return bool(spec.get("selector")) and spec.get("type") != "ExternalName"


@mark_spec_index
def index_services_with_selector(service: View) -> Iterable[str]:
    return (WITH_SELECTOR,) if has_selector(service) else ()


def _read_selector(service: View) -> Selector:
    try:
        return from_label_selector({"matchLabels": service.spec["selector"]}) if has_selector(service) else NOTHING
    except SelectorError:  # No pod has an invalid label.
        return NOTHING


def find_affected_services(services: Cache, old: View | None, new: View | None) -> Iterable[str]:
    """The keys of the Services whose endpoints a change of this pod affects."""
    view = new or old
    assert view is not None, "a change has a before or an after"
    if not affects_endpoints(old, new):
        return ()
    keys = services.find_selecting_keys(_read_selector, view)
    if old is not None and new is not None and old.meta.labels != new.meta.labels:
        keys = list(dict.fromkeys([*services.find_selecting_keys(_read_selector, old), *keys]))
    return keys


def affects_endpoints(old: View | None, new: View | None) -> bool:
    """Whether a change of a pod affects the endpoints of a Service. A pod without an address has none."""
    if not ((old is not None and get_pod_info(old).ips) or (new is not None and get_pod_info(new).ips)):
        return False
    if old is None or new is None:
        return True
    return (
        old.meta.labels != new.meta.labels
        or old.uid != new.uid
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
