"""EndpointSlice: the slices of a Service list each of its pods once, with its conditions, at most 100 in a slice.

As few slices as possible are changed, because every watcher receives a changed slice as a whole: new endpoints go into
slices that change anyway.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import repeat
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import ENDPOINTSLICES, NODES, PODS, SERVICES
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, update
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.services.membership import (
    HEADLESS_LABEL,
    SERVICE_BURST,
    WITH_SELECTOR,
    Entry,
    EntryTracker,
    ServiceMember,
    get_ip_families,
    has_selector,
    index_services_with_selector,
    is_headless,
    list_service_members,
)
from orchestrator.controllers.services.zone_hints import (
    ZONE_LABEL,
    allocate_zones,
    compute_zone_shares,
    has_automatic_hints,
    read_zone_cpu,
)

MAX_ENDPOINTS = 100
"""Maximum of endpoints in one slice (kube-controller-manager's default)."""
SERVICE_LABEL = "kubernetes.io/service-name"
MANAGED_BY_LABEL = "endpointslice.kubernetes.io/managed-by"
MANAGER = "endpointslice-controller.k8s.io"
BY_SERVICE = "managed-for-service"
AUTOMATIC_HINTS = "automatic-hints"
NO_ZONES: Mapping[str, float] = {}
_RESERVED_LABELS = (SERVICE_LABEL, MANAGED_BY_LABEL, HEADLESS_LABEL)

Ports = tuple[tuple[str, int, str, str], ...]
EndpointGroup = tuple[str, Ports]
"""The address family and the ports, which all endpoints of a slice share."""
EndpointsByPorts = dict[Ports, dict[str, Object]]
"""The endpoints of one address family, by their ports and their pods' UIDs."""


class EndpointSlicePlan(msgspec.Struct, frozen=True):
    create: list[Object]
    update: list[Object]
    """The slices to update, as complete objects with their ``resourceVersion``."""
    delete: list[View]
    hint_problems: dict[str, str] = {}
    """For a Service with topology aware routing: by address family, why it gets no hints, or "" if it gets them."""


def index_by_service(view: View) -> Iterable[str]:
    """Index: the Service of each slice that this controller manages."""
    labels = view.labels
    if labels.get(MANAGED_BY_LABEL) != MANAGER or SERVICE_LABEL not in labels:
        return ()
    return (f"{view.namespace}/{labels[SERVICE_LABEL]}",)


def index_by_automatic_hints(service: View) -> Iterable[str]:
    """Index: the Services with topology aware routing."""
    return (AUTOMATIC_HINTS,) if has_automatic_hints(service) else ()


def build_entries(
    service: View, pods: Sequence[View], zones: Mapping[str, str | None]
) -> Iterable[Entry[EndpointGroup]]:
    """Build the endpoints of the pods. ``zones`` has the zone of each node."""
    distribution = None if has_automatic_hints(service) else service.spec.get("trafficDistribution")
    for family in get_ip_families(service):
        for member in list_service_members(service, pods, family):
            endpoint = build_endpoint(member, zones)
            if distribution and member.ready:
                endpoint.update(_build_hints(endpoint, distribution))
            yield Entry(member.view.key, (family, member.ports), member.view.uid, endpoint)


def plan_slices(
    service: View,
    endpoints: Mapping[EndpointGroup, dict[str, Object]],
    slices: Sequence[View],
    shares: Mapping[str, float] = NO_ZONES,
) -> EndpointSlicePlan:
    """Plan the changes to the slices of a Service. ``slices`` are the managed slices with the Service's name,
    and ``shares`` has each zone's fraction of the CPU."""
    result = EndpointSlicePlan([], [], [])
    by_family: dict[str, list[View]] = {family: [] for family in get_ip_families(service)}
    for view in slices:
        is_owned = any(owner.uid == service.uid for owner in view.meta.ownerReferences)
        family = view.rest.get("addressType", "")
        (by_family[family] if is_owned and family in by_family else result.delete).append(view)
    for family, family_slices in by_family.items():
        groups = {ports: group for (group_family, ports), group in endpoints.items() if group_family == family}
        if has_automatic_hints(service):
            result.hint_problems[family] = _add_zone_hints(groups, shares)
        _plan_family(service, groups, family_slices, family, result)
    return result


def _add_zone_hints(groups: EndpointsByPorts, shares: Mapping[str, float]) -> str:
    """Add the hints of topology aware routing to the ready endpoints. Returns why that is not possible, or ""."""
    entries = (item for group in groups.values() for item in group.items())
    home_zones = {uid: entry.get("zone", "") for uid, entry in entries if entry["conditions"]["ready"]}
    allocation = allocate_zones(home_zones, shares)
    hints = {uid: {"hints": {"forZones": [{"name": zone}]}} for uid, zone in allocation.zones.items()}
    for ports, group in groups.items():
        groups[ports] = {uid: entry | hints.get(uid, {}) for uid, entry in group.items()}
    return allocation.problem


def _plan_family(
    service: View,
    groups: EndpointsByPorts,
    slices: Sequence[View],
    family: str,
    result: EndpointSlicePlan,
) -> None:
    by_ports: dict[Ports, list[View]] = {}
    for view in slices:
        by_ports.setdefault(_read_slice_ports(view), []).append(view)
    spare: list[View] = []
    for ports, port_slices in by_ports.items():
        if ports not in groups:
            spare.extend(port_slices)
    if not groups:
        _plan_placeholder_slice(service, family, spare, result)
        return
    created_count = len(result.create)
    for ports, endpoints in groups.items():
        _plan_port_group(service, family, ports, endpoints, by_ports.get(ports, []), result)
    while spare and len(result.create) > created_count:  # One update replaces a deletion and a creation, as upstream.
        new_slice = result.create.pop()
        reused_slice = _build_updated_slice(spare.pop(), service, new_slice["endpoints"])
        result.update.append(reused_slice | {"ports": new_slice["ports"]})
    result.delete.extend(spare)


def _plan_placeholder_slice(service: View, family: str, slices: Sequence[View], result: EndpointSlicePlan) -> None:
    """A Service without endpoints has one empty slice, which tells readers that the Service was processed."""
    if not slices:
        result.create.append(build_slice(service, family, (), []))
        return
    first, *others = slices
    if first.rest.get("endpoints") or first.rest.get("ports") or _build_slice_labels(service) != first.labels:
        result.update.append(_build_updated_slice(first, service, []) | {"ports": []})
    result.delete.extend(others)


def _plan_port_group(
    service: View,
    family: str,
    ports: Ports,
    endpoints: dict[str, Object],
    slices: Sequence[View],
    result: EndpointSlicePlan,
) -> None:
    unplaced = dict(endpoints)
    existing: list[tuple[View, list[Object], bool]] = []
    labels = _build_slice_labels(service)
    for view in slices:
        retained, changed = _retain_desired_endpoints(view, unplaced)
        if not changed:  # Identical objects take less memory than equal objects, and are compared faster.
            endpoints.update(zip(view.memoize(_list_pod_uids), view.rest.get("endpoints") or (), strict=True))
        existing.append((view, retained, changed or labels != view.labels))
    new_endpoints = list(unplaced.values())
    for position, (view, retained, changed) in enumerate(existing):
        if changed and retained and new_endpoints:
            existing[position] = (view, retained + _pop_endpoints(new_endpoints, MAX_ENDPOINTS - len(retained)), True)
    if new_endpoints and len(new_endpoints) < MAX_ENDPOINTS:
        _fill_fullest_slice(existing, new_endpoints)
    for position, (view, retained, _) in enumerate(existing):
        if not retained and new_endpoints:
            existing[position] = (view, _pop_endpoints(new_endpoints, MAX_ENDPOINTS), True)
    for view, retained, changed in existing:
        if not retained:
            result.delete.append(view)
        elif changed:
            result.update.append(_build_updated_slice(view, service, retained))
    while new_endpoints:
        result.create.append(build_slice(service, family, ports, _pop_endpoints(new_endpoints, MAX_ENDPOINTS)))


def _retain_desired_endpoints(view: View, unplaced: dict[str, Object]) -> tuple[list[Object], bool]:
    """The wanted endpoints of a slice in their new form, and whether any changed. Removes them from ``unplaced``."""
    retained = list(filter(None, map(unplaced.pop, view.memoize(_list_pod_uids), repeat(None))))
    return retained, retained != (view.rest.get("endpoints") or [])


def _list_pod_uids(view: View) -> list[str]:
    return [(endpoint.get("targetRef") or {}).get("uid", "") for endpoint in view.rest.get("endpoints") or ()]


def _fill_fullest_slice(existing: list[tuple[View, list[Object], bool]], new_endpoints: list[Object]) -> None:
    """If all new endpoints fit into one existing slice, add them to the fullest such slice."""
    best = -1
    for position, (_, retained, _) in enumerate(existing):
        if (
            retained
            and len(retained) + len(new_endpoints) <= MAX_ENDPOINTS
            and (best < 0 or len(retained) > len(existing[best][1]))
        ):
            best = position
    if best >= 0:
        view, retained, _ = existing[best]
        existing[best] = (view, retained + _pop_endpoints(new_endpoints, MAX_ENDPOINTS), True)


def _pop_endpoints(new_endpoints: list[Object], count: int) -> list[Object]:
    taken = new_endpoints[:count]
    del new_endpoints[:count]
    return taken


def build_endpoint(member: ServiceMember, zones: Mapping[str, str | None]) -> Object:
    view = member.view
    entry: Object = {
        "addresses": [member.address],
        "conditions": {"ready": member.ready, "serving": member.serving, "terminating": member.terminating},
    }
    if member.hostname:
        entry["hostname"] = member.hostname
    if member.node:
        entry["nodeName"] = member.node
        if zones.get(member.node):
            entry["zone"] = zones[member.node]
    entry["targetRef"] = {"kind": "Pod", "namespace": view.namespace, "name": view.name, "uid": view.uid}
    return entry


def _build_hints(endpoint: Object, distribution: str) -> Object:
    """The hints that say which clients should use an endpoint: those in its zone, and with PreferSameNode first those
    on its node."""
    hints: Object = {}
    if "zone" in endpoint:
        hints["forZones"] = [{"name": endpoint["zone"]}]
    if distribution == "PreferSameNode" and "nodeName" in endpoint:
        hints["forNodes"] = [{"name": endpoint["nodeName"]}]
    return {"hints": hints} if hints else {}


def build_slice(service: View, family: str, ports: Ports, endpoints: list[Object]) -> Object:
    return {
        "apiVersion": ENDPOINTSLICES.api_version,
        "kind": ENDPOINTSLICES.kind,
        "metadata": {
            "generateName": f"{service.name}-",
            "namespace": service.namespace,
            "labels": _build_slice_labels(service),
            "ownerReferences": [build_controller_reference(service)],
        },
        "addressType": family,
        "endpoints": endpoints,
        "ports": [_build_port(port) for port in ports],
    }


def _build_updated_slice(view: View, service: View, endpoints: list[Object]) -> Object:
    metadata = {**view.metadata, "labels": _build_slice_labels(service)}
    metadata.pop("managedFields", None)  # The server keeps its own, and would have to check these.
    return {**view.rest, "metadata": metadata, "endpoints": endpoints}


def _build_slice_labels(service: View) -> dict[str, str]:
    labels = {name: value for name, value in service.labels.items() if name not in _RESERVED_LABELS}
    if is_headless(service):
        labels[HEADLESS_LABEL] = ""
    return {**labels, SERVICE_LABEL: service.name, MANAGED_BY_LABEL: MANAGER}


def _build_port(port: tuple[str, int, str, str]) -> Object:
    name, number, protocol, application = port
    entry: Object = {"name": name, "port": number, "protocol": protocol}
    if application:
        entry["appProtocol"] = application
    return entry


def _read_slice_ports(view: View) -> Ports:
    return tuple(
        (port.get("name", ""), port.get("port", 0), port.get("protocol", "TCP"), port.get("appProtocol", ""))
        for port in view.rest.get("ports") or ()
    )


class EndpointSliceController(Controller, kind=SERVICES):
    """Maintains the slices of each Service with a selector."""

    pace_seconds: ClassVar[float] = 0.1
    _burst = SERVICE_BURST

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._entries = EntryTracker(self._build_entries)
        self._used_zones: dict[str, dict[str, str | None]] = {}
        """By key of a Service, the zone that each node had when the Service's entries were built."""
        self._hint_problems: dict[str, dict[str, str]] = {}
        """By key of a Service, the ``hint_problems`` that its last Events reported."""
        self._zone_shares = NO_ZONES
        self._node_changes = (0, 0)
        """The events and relists of the node cache that ``_zone_shares`` includes."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(
                SERVICES,
                own_keys,
                {WITH_SELECTOR: index_services_with_selector, AUTOMATIC_HINTS: index_by_automatic_hints},
            ),
            WatchedKind(
                NODES, IdleFilteredKeys(lambda: self.cache(SERVICES).empty(AUTOMATIC_HINTS), self._keys_for_node)
            ),
            WatchedKind(PODS, IdleFilteredKeys(self._has_no_selector_services, self._keys_for_pod)),
            WatchedKind(ENDPOINTSLICES, self._keys_for_slice, {BY_SERVICE: index_by_service}),
        ]

    def _keys_for_node(self, old: View | None, new: View | None) -> Iterable[str]:
        """The Services with topology aware routing, if the node changes the CPU of a zone."""
        before, after = (node.memoize(read_zone_cpu) if node is not None else None for node in (old, new))
        return self.cache(SERVICES).index(AUTOMATIC_HINTS).get(AUTOMATIC_HINTS, ()) if before != after else ()

    def _has_no_selector_services(self) -> bool:
        return self.cache(SERVICES).empty(WITH_SELECTOR)

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        return self._entries.record_change(self.cache(SERVICES), old, new)

    def _keys_for_slice(self, old: View | None, new: View | None) -> Iterable[str]:
        return dict.fromkeys(key for view in (old, new) if view is not None for key in index_by_service(view))

    async def reconcile(self, key: str) -> Outcome:
        service = self.cache(SERVICES).get_key(key)
        if service is None or service.deleting or not has_selector(service):
            self._hint_problems.pop(key, None)
            self._forget_entries(key)
            return DONE
        if (zones := self._used_zones.get(key)) and zones != find_node_zones(self.cache(NODES), zones):
            self._forget_entries(key)
        slices = self.cache(ENDPOINTSLICES).by_index(BY_SERVICE, key)
        shares = self._get_zone_shares() if has_automatic_hints(service) else NO_ZONES
        planned = plan_slices(service, self._entries.refresh(service, self.cache(PODS)), slices, shares)
        self._report_hints(service, planned.hint_problems)
        requests: list[Request] = [
            *(create(ENDPOINTSLICES, manifest, want=ResponseDetail.REVISION) for manifest in planned.create),
            *(update(ENDPOINTSLICES, manifest, want=ResponseDetail.REVISION) for manifest in planned.update),
            *(delete(ENDPOINTSLICES, view.name, view.namespace, uid=view.uid) for view in planned.delete),
        ]
        if not requests:
            return DONE
        failures = list_failed_writes(await self.write(key, ENDPOINTSLICES, requests))
        persistent = [message for _, reason, message in failures if reason != "NotFound"]
        return retry(persistent[0]) if persistent else DONE

    def _build_entries(self, service: View, pods: Sequence[View]) -> Iterable[Entry[EndpointGroup]]:
        zones = find_node_zones(self.cache(NODES), {get_pod_info(pod).node for pod in pods})
        self._used_zones.setdefault(service.key, {}).update(zones)
        return build_entries(service, pods, zones)

    def _forget_entries(self, key: str) -> None:
        self._entries.forget(key)
        self._used_zones.pop(key, None)

    def _get_zone_shares(self) -> Mapping[str, float]:
        statistics = self.cache(NODES).statistics()
        if (changes := (statistics.events, statistics.relists)) != self._node_changes:
            self._zone_shares, self._node_changes = compute_zone_shares(self.cache(NODES).list()), changes
        return self._zone_shares

    def _report_hints(self, service: View, problems: dict[str, str]) -> None:
        """Record an Event for each address family whose topology aware routing has started or stopped."""
        reported = self._hint_problems.pop(service.key, {})
        if problems:
            self._hint_problems[service.key] = problems
        for family, problem in problems.items():
            if reported.get(family) != problem:
                reason = "TopologyAwareHintsDisabled" if problem else "TopologyAwareHintsEnabled"
                text = f"{problem or 'Topology Aware Hints has been enabled'}, addressType: {family}"
                self.event(SERVICES, service, reason, text, warning=bool(problem))


def find_node_zones(nodes: Cache, names: Iterable[str]) -> dict[str, str | None]:
    """The zone of each node: "" if the node has no zone, and None if the node does not exist."""
    return {name: None if (node := nodes.get_key(name)) is None else node.labels.get(ZONE_LABEL, "") for name in names}
