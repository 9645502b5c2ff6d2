"""Endpoints (the older API): one object for each Service with a selector, which lists ready and other addresses."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, PODS, SERVICES
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create, delete, update
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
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

MAX_ADDRESSES = 1000
"""Maximum of addresses in one Endpoints object; if there are more, an annotation says that it is truncated."""
OVER_CAPACITY = "endpoints.kubernetes.io/over-capacity"
MANAGED_BY_LABEL = "endpoints.kubernetes.io/managed-by"
MANAGER = "endpoint-controller"

Ports = tuple[tuple[str, int, str, str], ...]
AddressGroup = tuple[Ports, str]
"""The ports of a subset, and the field that lists the addresses."""
AddressGroups = Mapping[AddressGroup, Mapping[str, Object]]
READY, NOT_READY = "addresses", "notReadyAddresses"


def build_entries(service: View, pods: Sequence[View]) -> Iterable[Entry[AddressGroup]]:
    """The names of the entries sort by address."""
    for member in list_service_members(service, pods, get_ip_families(service)[0]):
        if _is_listed(member, service):
            key, group = member.view.key, (member.ports, READY if member.ready else NOT_READY)
            yield Entry(key, group, f"{member.address} {key}", _build_address(member))


def plan_endpoints(
    service: View, groups: AddressGroups, existing: View | None, existing_subsets: list[Object]
) -> Object | None:
    """Build the Endpoints object of a Service; None if ``existing`` is up to date. Pure."""
    is_truncated = sum(map(len, groups.values())) > MAX_ADDRESSES
    subsets = _build_subsets(_truncate_groups(groups) if is_truncated else groups)
    labels = {**service.labels, MANAGED_BY_LABEL: MANAGER}
    if is_headless(service):
        labels[HEADLESS_LABEL] = ""
    annotations = {OVER_CAPACITY: "truncated"} if is_truncated else {}
    if existing is not None:
        metadata_matches = existing.labels == labels and existing.annotations.get(OVER_CAPACITY) == annotations.get(
            OVER_CAPACITY
        )
        if metadata_matches and existing_subsets == subsets:
            return None
        kept_annotations = {name: value for name, value in existing.annotations.items() if name != OVER_CAPACITY}
        metadata = {**existing.metadata, "labels": labels, "annotations": {**kept_annotations, **annotations}}
        metadata.pop("managedFields", None)  # The server keeps its own, and would have to check these.
    else:
        metadata = {"name": service.name, "namespace": service.namespace, "labels": labels, "annotations": annotations}
    metadata = {name: value for name, value in metadata.items() if value}
    endpoints: Object = {"apiVersion": "v1", "kind": "Endpoints", "metadata": metadata}
    return {**endpoints, "subsets": subsets} if subsets else endpoints


def _is_listed(member: ServiceMember, service: View) -> bool:
    """Whether a pod belongs in the Endpoints. ``publishNotReadyAddresses`` keeps it there while it terminates."""
    if member.terminating and not service.spec.get("publishNotReadyAddresses"):
        return False
    return bool(member.ports) or not service.spec.get("ports")


def _truncate_groups(groups: AddressGroups) -> AddressGroups:
    """Keep the lowest addresses, and prefer those that are ready."""
    ranked = sorted((group[1] != READY, name, group) for group, addresses in groups.items() for name in addresses)
    kept: dict[AddressGroup, dict[str, Object]] = {}
    for _, name, group in ranked[:MAX_ADDRESSES]:
        kept.setdefault(group, {})[name] = groups[group][name]
    return kept


def _build_subsets(groups: AddressGroups) -> list[Object]:
    subsets: dict[Ports, Object] = {}
    for (ports, field), addresses in sorted(groups.items()):
        subsets.setdefault(ports, {})[field] = list(map(addresses.get, sorted(addresses)))
    for ports in filter(None, subsets):
        subsets[ports]["ports"] = [_build_port(port) for port in ports]
    return list(subsets.values())


def _build_address(member: ServiceMember) -> Object:
    view = member.view
    address: Object = {"ip": member.address}
    if member.hostname:
        address["hostname"] = member.hostname
    if member.node:
        address["nodeName"] = member.node
    address["targetRef"] = {"kind": "Pod", "namespace": view.namespace, "name": view.name, "uid": view.uid}
    return address


def _build_port(port: tuple[str, int, str, str]) -> Object:
    name, number, protocol, application = port
    entry: Object = {"name": name} if name else {}
    entry.update({"port": number, "protocol": protocol})
    if application:
        entry["appProtocol"] = application
    return entry


class EndpointsController(Controller, kind=SERVICES):
    """Maintains the Endpoints of each Service with a selector, and deletes the Endpoints of any deleted Service."""

    pace_seconds: ClassVar[float] = 0.5
    _burst = SERVICE_BURST

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._entries = EntryTracker(build_entries)
        self._written: dict[str, tuple[object, list[Object]]] = {}
        """By key, the version and the subsets of the last write. After a restore, revisions are used again."""
        self._abandoned_uids: dict[str, str] = {}
        """By key, the uids of the Endpoints that existed when their Service was deleted."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(SERVICES, self._keys_for_service, {WITH_SELECTOR: index_services_with_selector}),
            WatchedKind(PODS, IdleFilteredKeys(self._has_no_selector_services, self._keys_for_pod)),
            WatchedKind(ENDPOINTS, own_keys),
        ]

    def _keys_for_service(self, old: View | None, new: View | None) -> Iterable[str]:
        if old is not None and new is None and (endpoints := self.cache(ENDPOINTS).get_key(old.key)) is not None:
            self._abandoned_uids[old.key] = endpoints.uid
        return own_keys(old, new)

    def _has_no_selector_services(self) -> bool:
        return self.cache(SERVICES).empty(WITH_SELECTOR)

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        return self._entries.record_change(self.cache(SERVICES), old, new)

    async def reconcile(self, key: str) -> Outcome:
        service = self.cache(SERVICES).get_key(key)
        existing = self.cache(ENDPOINTS).get_key(key)
        if service is None or not has_selector(service):
            self._entries.forget(key)
            self._written.pop(key, None)
        if service is None:
            return await self._delete_abandoned(key, existing)
        self._abandoned_uids.pop(key, None)
        if not has_selector(service):
            return DONE
        desired = plan_endpoints(
            service, self._entries.refresh(service, self.cache(PODS)), existing, self._read_subsets(existing)
        )
        if desired is None:
            return DONE
        build_request = update if existing is not None else create
        [response] = await self.write(key, ENDPOINTS, [build_request(ENDPOINTS, desired, want=ResponseDetail.REVISION)])
        for _, reason, message in list_failed_writes([response]):
            return DONE if reason == "NotFound" else retry(message)
        self._written[key] = (response.revision, self.cache(ENDPOINTS).relisted_at), desired.get("subsets", [])
        return DONE

    def _read_subsets(self, endpoints: View | None) -> list[Object]:
        """The stored subsets. The controller's own last write, with up to 1,000 addresses, need not be decoded."""
        if endpoints is None:
            return []
        version, subsets = self._written.get(endpoints.key, (None, []))
        is_own_write = version == (endpoints.revision, self.cache(ENDPOINTS).relisted_at)
        return subsets if is_own_write else endpoints.rest.get("subsets") or []

    async def _delete_abandoned(self, key: str, endpoints: View | None) -> Outcome:
        """Delete Endpoints without a Service, unless a user has created them ahead of their Service."""
        if endpoints is None or (
            endpoints.labels.get(MANAGED_BY_LABEL) != MANAGER and self._abandoned_uids.get(key) != endpoints.uid
        ):
            self._abandoned_uids.pop(key, None)
            return DONE
        return await self._write_or_retry(
            key, ENDPOINTS, delete(ENDPOINTS, endpoints.name, endpoints.namespace, uid=endpoints.uid)
        )
