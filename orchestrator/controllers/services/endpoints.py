"""Endpoints (the older API): one object for each Service with a selector, which lists ready and other addresses."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import ENDPOINTS, PODS, SERVICES
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create, delete, update
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome
from orchestrator.controllers.framework.pace import BUILT_IN_BURST
from orchestrator.controllers.services.membership import (
    HEADLESS_LABEL,
    WITH_SELECTOR,
    ServiceMember,
    find_affected_services,
    get_ip_families,
    has_selector,
    index_services_with_selector,
    is_headless,
    list_service_members,
    select_service_pods,
)

MAX_ADDRESSES = 1000
"""Maximum of addresses in one Endpoints object; if there are more, an annotation says that it is truncated."""
OVER_CAPACITY = "endpoints.kubernetes.io/over-capacity"
MANAGED_BY_LABEL = "endpoints.kubernetes.io/managed-by"
MANAGER = "endpoint-controller"

Ports = tuple[tuple[str, int, str, str], ...]


def plan_endpoints(service: View, pods: Sequence[View], existing: View | None) -> Object | None:
    """Build the Endpoints object of a Service; None if ``existing`` is up to date. Pure."""
    live_members = list_service_members(service, pods, get_ip_families(service)[0])
    live_members = [member for member in live_members if _is_listed(member, service)]
    listed_members = sorted(live_members, key=lambda member: (not member.ready, member.address))[:MAX_ADDRESSES]
    subsets = _build_subsets(listed_members)
    labels = {**service.labels, MANAGED_BY_LABEL: MANAGER}
    if is_headless(service):
        labels[HEADLESS_LABEL] = ""
    annotations = {OVER_CAPACITY: "truncated"} if len(live_members) > len(listed_members) else {}
    if existing is not None:
        metadata_matches = existing.labels == labels and existing.annotations.get(OVER_CAPACITY) == annotations.get(
            OVER_CAPACITY
        )
        if metadata_matches and (existing.rest.get("subsets") or []) == subsets:
            return None
        kept_annotations = {name: value for name, value in existing.annotations.items() if name != OVER_CAPACITY}
        metadata = {**existing.metadata, "labels": labels, "annotations": {**kept_annotations, **annotations}}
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


def _build_subsets(listed_members: Sequence[ServiceMember]) -> list[Object]:
    groups: dict[Ports, tuple[list[Object], list[Object]]] = {}
    for member in sorted(listed_members, key=lambda member: member.address):
        ready, not_ready = groups.setdefault(member.ports, ([], []))
        (ready if member.ready else not_ready).append(_build_address(member))
    subsets = []
    for ports, (ready, not_ready) in sorted(groups.items()):
        subset: Object = {}
        if ready:
            subset["addresses"] = ready
        if not_ready:
            subset["notReadyAddresses"] = not_ready
        if ports:
            subset["ports"] = [_build_port(port) for port in ports]
        subsets.append(subset)
    return subsets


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
    _burst = BUILT_IN_BURST

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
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
        return find_affected_services(self.cache(SERVICES), old, new)

    async def reconcile(self, key: str) -> Outcome:
        service = self.cache(SERVICES).get_key(key)
        existing = self.cache(ENDPOINTS).get_key(key)
        if service is None:
            return await self._delete_abandoned(key, existing)
        self._abandoned_uids.pop(key, None)
        if not has_selector(service):
            return DONE
        desired = plan_endpoints(service, select_service_pods(self.cache(PODS), service), existing)
        if desired is None:
            return DONE
        build_request = update if existing is not None else create
        return await self._write_or_retry(
            key, ENDPOINTS, build_request(ENDPOINTS, desired, want=ResponseDetail.REVISION)
        )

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
